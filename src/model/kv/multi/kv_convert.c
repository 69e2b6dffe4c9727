/* kv_convert.c - keys as values that merge, and back: for tables whose replication changes.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   string      a value; a whole number: a count, so that INCR goes on; bit 0 alone: a flag, so that SETBIT does
 *   hash, set   fields, members
 *   a ONCE's id  a claim (kv_claim.h)
 * All else has no value that merges: streams, locks, and keys that expire. */
#include <stdlib.h>

#include "base/mem.h"
#include "model/kv/kv_build_types.h"
#include "model/kv/kv_once.h"
#include "model/kv/multi/crdt.h"
#include "model/kv/multi/kv_claim.h"
#include "model/kv/multi/kv_merge.h"

#define GIVEN_ACTOR 1u          /* replicas' are times */
#define MERGED_MAX  (64u << 20) /* as what replicas write themselves */
#define TOO_LARGE   "it has more than 64 MiB"

/* ---- to a value that merges ---- */

static enum status string_to(struct kv_run *run, const struct kv_key *k, const struct crdt_dot *dot, struct buf *out)
{
    uint8_t count[8];
    int64_t number;
    struct buf *text = kv_temp(run);
    struct crdt_entry e = {.kind = CRDT_VALUE};
    enum status st = kv_through(run, kv_length(k));
    if (st == ST_OK) st = kv_read(run, k, 0, kv_length(k), text);
    if (st != ST_OK) return st;
    e.value = buf_view(text);
    if (bytes_to_i64(e.value, &number)) {
        put_u64(count, (uint64_t)number);
        e = (struct crdt_entry){.kind = CRDT_COUNT, .value = bytes_of(count, sizeof count)};
    } else if (bytes_equal(e.value, CRDT_FLAG_STRING)) {
        e = (struct crdt_entry){.kind = CRDT_FLAG};
    }
    crdt_make(dot, &e, 1, out);
    return ST_OK;
}

static enum status elements_to(struct kv_run *run, const struct kv_key *k, const struct crdt_dot *dot, struct buf *out,
                               const char **out_refusal)
{
    bool set = k->head.type == KV_TYPE_SET;
    struct buf *all = kv_temp(run);
    struct result field, value = {0};
    size_t n = 0;
    enum status st = kv_elements_put(run, k, set ? KV_HASH_FIELDS : KV_HASH_FIELDS | KV_HASH_VALUES, all);
    if (st == ST_NO_MEMORY || all->n > MERGED_MAX) {
        *out_refusal = TOO_LARGE;
        return ST_OK;
    }
    if (st != ST_OK) return st;
    struct crdt_entry *entries = mem_alloc((k->head.count + 1) * sizeof *entries);
    for (struct reader r = reader_of(buf_view(all)); n < k->head.count && result_next(&r, &field); n++) {
        if (!set) result_next(&r, &value);
        entries[n] = (struct crdt_entry){.kind = set ? CRDT_MEMBER : CRDT_FIELD,
                                         .name = field.bytes,
                                         .value = set ? (struct bytes){0} : value.bytes};
    }
    crdt_make(dot, entries, n, out);
    mem_free(entries);
    return ST_OK;
}

/* False: the key is no id. */
static bool id_to(struct kv_run *run, const struct kv_head *h, const struct crdt_dot *dot, struct buf *out)
{
    static const uint8_t states[] = {
        [OUTCOME_OPEN] = CLAIM_HELD, [OUTCOME_CLOSED] = CLAIM_CLOSED, [OUTCOME_EXECUTED] = CLAIM_EXECUTED};
    struct kv_outcome o;
    if (h->type != KV_STRING || !h->has_expiry || !kv_outcome_decode(h->text, h->version, &o)) return false;
    uint64_t ttl_ms = MIN(h->expiry_ms - hlc_ms(dot->ts), KV_ONCE_MS_MAX);
    const struct kv_claim claim = {.attempt = 1, states[o.is], ttl_ms, o.ts, o.result};
    const struct crdt_change c = kv_claim_change(&claim, kv_temp(run));
    crdt_make(dot, &(struct crdt_entry){.kind = c.kind, .name = c.name, .value = c.value}, 1, out);
    return true;
}

enum status kv_to_merged(struct kv_run *run, const struct kv_key *k, struct buf *out, const char **out_refusal)
{
    const struct crdt_dot dot = {.ts = MAX(k->stored.version, 1), .actor = GIVEN_ACTOR};
    const uint8_t type = k->head.type;
    *out_refusal = NULL;
    if (k->key.n != 0 && id_to(run, &k->head, &dot, out)) return ST_OK;
    *out_refusal = k->key.n == 0                                  ? "the empty key of a multi table is its own"
                   : k->head.has_expiry                           ? "it expires"
                   : k->head.deadlines.count != 0                 ? "it has fields that expire"
                   : kv_is_string(k) && kv_length(k) > MERGED_MAX ? TOO_LARGE
                                                                  : NULL;
    if (*out_refusal != NULL) return ST_OK;
    if (kv_is_string(k)) return string_to(run, k, &dot, out);
    if (type == KV_HASH || type == KV_TYPE_SET) return elements_to(run, k, &dot, out, out_refusal);
    *out_refusal = type == KV_STREAM      ? "it is a stream"
                   : type == KV_TYPE_LOCK ? "it is a lock"
                   : type == KV_TYPE_JSON ? "it is a JSON document"
                                          : "it is a list or a sorted set";
    return ST_OK;
}

/* ---- and back ---- */

/* All replicas have given what they had, so a write that was MADE is in the table. False: the value is no id. */
static bool id_from(struct kv_run *run, struct kv_key *k, struct bytes value)
{
    struct kv_claims id;
    if (!kv_claims_read(value, 0, &id)) return false;
    struct kv_outcome o = {.is = OUTCOME_EXECUTED, .result = id.other.result};
    struct buf *text = kv_temp(run);
    if (id.other.state == CLAIM_HELD) o.is = OUTCOME_OPEN;
    if (id.other.state == CLAIM_CLOSED) o.is = OUTCOME_CLOSED;
    kv_outcome_encode(&o, text);
    if (id.expiry_ms <= run->now_ms) kv_delete(run, k);
    else kv_set_string(run, k, buf_view(text), &id.expiry_ms);
    return true;
}

static void elements_from(struct kv_run *run, struct kv_key *k, struct bytes value, uint8_t kind)
{
    struct crdt_walk walk;
    struct kv_head h = {.type = kind == CRDT_MEMBER ? KV_TYPE_SET : KV_HASH, .incarnation = kv_incarnation(run)};
    crdt_walk_init(&walk, value);
    for (struct crdt_entry e; crdt_next_shown(&walk, &e);) {
        if (kind == CRDT_MEMBER) {
            kv_set_put(run, k, &h, e.name);
        } else {
            kv_element_put(run, k, &h, e.name, e.value);
            h.count++;
        }
    }
    kv_store(run, k, &h);
}

void kv_from_merged(struct kv_run *run, struct kv_key *k, struct bytes value)
{
    char text[CRDT_TOTAL_TEXT];
    struct crdt_entry e;
    uint8_t kind = crdt_kind(value);
    if (kind == CRDT_FIELD && id_from(run, k, value)) return;
    switch (kind) {
    case CRDT_COUNT: kv_set_string(run, k, crdt_total_text(value, text), NULL); break;
    case CRDT_MEMBER:
    case CRDT_FIELD: elements_from(run, k, value, kind); break;
    case CRDT_VALUE:
        (void)crdt_newest(value, kind, (struct bytes){0}, &e);
        kv_set_string(run, k, e.value, NULL);
        break;
    case CRDT_FLAG: kv_set_string(run, k, CRDT_FLAG_STRING, NULL); break;
    default: kv_delete(run, k); break;
    }
}
