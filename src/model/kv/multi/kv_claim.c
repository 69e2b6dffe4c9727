/* kv_claim.c - see kv_claim.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   field: MARK | attempt u64      value: state u8 | ttl_ms u64 | ts u64 | key lp | result… */
#include "model/kv/multi/kv_claim.h"

#include "model/kv/kv_build.h"
#include "model/kv/kv_once.h"
#include "model/result.h"

#define MARK BYTES_LIT("\0claim")

static bool decode(const struct crdt_entry *e, struct kv_claim *out)
{
    struct reader name = reader_of(e->name), r = reader_of(e->value);
    if (e->kind != CRDT_FIELD || !bytes_equal(reader_bytes(&name, MARK.n), MARK)) return false;
    *out = (struct kv_claim){.attempt = reader_u64(&name), .state = reader_u8(&r), .dot = e->dot};
    out->ttl_ms = reader_u64(&r);
    out->ts = reader_u64(&r);
    out->key = reader_lp(&r);
    out->result = reader_bytes(&r, reader_left(&r));
    if (!reader_done(&name) || r.failed || out->attempt == 0 || out->ttl_ms > KV_ONCE_MS_MAX) return false;
    if (out->state == CLAIM_HELD || out->state == CLAIM_CLOSED) return out->result.n == 0;
    return out->state == (out->key.n != 0 ? CLAIM_MADE : CLAIM_EXECUTED) && out->result.n != 0 &&
           out->result.n <= KV_ONCE_RESULT_MAX && result_check(out->result);
}

struct crdt_change kv_claim_change(const struct kv_claim *claim, struct buf *room)
{
    ASSERT(room->n == 0 && claim->attempt != 0);
    buf_put_bytes(room, MARK);
    buf_put_u64(room, claim->attempt);
    size_t name = room->n;
    buf_put_u8(room, claim->state);
    buf_put_u64(room, claim->ttl_ms);
    buf_put_u64(room, claim->ts);
    buf_put_lp(room, claim->key);
    kv_once_keep(room, claim->result);
    return (struct crdt_change){CRDT_FIELD, claim->state == CLAIM_NONE, bytes_of(room->p, name),
                                bytes_of(room->p + name, room->n - name)};
}

static bool is_ahead(const struct kv_claim *a, const struct kv_claim *b)
{
    return a->state != b->state ? a->state > b->state : crdt_dot_compare(&a->dot, &b->dot) > 0;
}

bool kv_claims_read(struct bytes value, uint64_t attempt, struct kv_claims *out)
{
    struct crdt c;
    struct kv_claim claim;
    *out = (struct kv_claims){0};
    if (!crdt_read(value, &c)) return false;
    for (struct crdt_entry e; crdt_next(&c, &e) && e.kind != CRDT_LOST;) {
        if (!decode(&e, &claim)) return false;
        out->expiry_ms = MAX(out->expiry_ms, hlc_ms(e.dot.ts) + claim.ttl_ms);
        if (claim.attempt == attempt && claim.state == CLAIM_HELD) out->own = claim;
        else if (is_ahead(&claim, &out->other)) out->other = claim;
    }
    return true;
}

size_t kv_claim_admit(struct bytes value, uint64_t actor, const struct crdt_change *wanted, struct crdt_change out[2])
{
    struct crdt c;
    struct kv_claim next, claim;
    struct bytes held = {0}; /* the name of the one that this replica holds */
    size_t others = 0, n = 0;
    out[0] = *wanted;
    if (wanted->removes) return 1;
    if (!decode(&(struct crdt_entry){wanted->kind, {0}, wanted->name, wanted->value}, &next)) return 0;
    if (next.state == CLAIM_EXECUTED) return 1;
    (void)crdt_read(value, &c);
    for (struct crdt_entry e; crdt_next(&c, &e) && decode(&e, &claim);) {
        if (claim.state == CLAIM_HELD && e.dot.actor == actor) held = e.name;
        else others++;
    }
    bool holds_it = bytes_equal(held, wanted->name);
    if (next.state != CLAIM_HELD) return holds_it;
    if (holds_it) return 0;
    if (held.n != 0) out[n++] = (struct crdt_change){.kind = CRDT_FIELD, .removes = true, .name = held};
    if (others == 0) out[n++] = *wanted;
    return n;
}
