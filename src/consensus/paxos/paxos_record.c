/* paxos_record.c - data and outcomes as a register's value.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   nothing (never changed), or: format u8 (1) | version varint | outcomes u8
 *   | outcomes × (id u64, flags u8 (1 never), lp result), by version | data: the rest */
#include "consensus/paxos/paxos_record.h"

#include <string.h>

#include "base/mutation.h"
#include "base/status.h"

enum { FORMAT = 1 };

void paxos_record_encode(const struct paxos_record *r, struct buf *out)
{
    ASSERT(r->count <= PAXOS_OUTCOMES && r->count <= r->version);
    if (r->version == 0) return;
    buf_put_u8(out, FORMAT);
    buf_put_varint(out, r->version);
    buf_put_u8(out, r->count);
    for (unsigned i = 0; i < r->count; i++) {
        buf_put_u64(out, r->outcome[i].id);
        buf_put_u8(out, r->outcome[i].never);
        buf_put_lp(out, r->outcome[i].result);
    }
    buf_put_bytes(out, r->data);
}

bool paxos_record_decode(struct bytes value, struct paxos_record *out)
{
    struct reader r = reader_of(value);
    struct paxos_record got = {0};
    if (value.n == 0) {
        *out = got;
        return true;
    }
    if (reader_u8(&r) != FORMAT) return false;
    got.version = reader_varint(&r);
    got.count = reader_u8(&r);
    if (r.failed || got.version == 0 || got.count > PAXOS_OUTCOMES || got.count != MIN(got.version, PAXOS_OUTCOMES))
        return false;
    for (unsigned i = 0; i < got.count; i++) {
        struct paxos_outcome *o = &got.outcome[i];
        o->id = reader_u64(&r);
        uint8_t flags = reader_u8(&r);
        o->never = flags & 1;
        o->result = reader_lp(&r);
        if (r.failed || flags > 1 || o->result.n > PAXOS_RESULT_MAX) return false;
    }
    got.data = reader_bytes(&r, reader_left(&r));
    *out = got;
    return true;
}

enum paxos_known paxos_record_find(const struct paxos_record *r, uint64_t id, uint64_t since, struct bytes *out_result)
{
    for (unsigned i = 0; i < r->count && !MUTATION("paxos_outcomes_ignored"); i++) {
        if (r->outcome[i].id != id) continue;
        *out_result = r->outcome[i].result;
        return r->outcome[i].never ? PAXOS_NEVER : PAXOS_APPLIED;
    }
    return r->version > since && r->version - since > r->count ? PAXOS_FORGOTTEN : PAXOS_NEW;
}

void paxos_record_change(struct paxos_record *r, const struct paxos_outcome *outcome, struct bytes data)
{
    ASSERT(outcome->result.n <= PAXOS_RESULT_MAX);
    if (r->count == PAXOS_OUTCOMES) memmove(r->outcome, r->outcome + 1, --r->count * sizeof r->outcome[0]);
    r->outcome[r->count++] = *outcome;
    r->version++;
    r->data = data;
}
