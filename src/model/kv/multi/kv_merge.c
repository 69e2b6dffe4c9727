/* kv_merge.c - keys of multi tables: strings that hold a crdt.h value, and merge.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each replica of a multi table is a partition of its own with one copy, so it may be written to without the others.
 *
 * What was deleted stays as a value without entries, so that a replica that has not heard of it does not bring it back. It may go once
 * nobody can: all replicas have had it (1), and then refuse values that were put together before that (2, the fence). In this order
 * nothing older than the deletion is left, neither on a replica nor on its way. */
#include "model/kv/multi/kv_merge.h"

#include "base/mutation.h"
#include "model/kv/multi/kv_claim.h"
#include "model/kv/multi/kv_mergeable.h"

#define NO_CRDT "ERR this key holds no value that can be merged"
#define NO_COUNTER \
    "WRONGTYPE with conflicts merge a key keeps its type, and SET made this one a register: DEL it, and begin the counter with INCRBY"
#define CHANGES_MAX 65536u
#define VALUE_MAX   (64u << 20) /* as written; merged with others it may be larger */

enum status kv_merge_load(struct kv_run *run, const struct kv_key *k, struct buf *out)
{
    return kv_is_string(k) ? kv_read(run, k, 0, kv_length(k), out) : ST_OK;
}

static bool is_crdt(struct bytes value)
{
    struct crdt c;
    return crdt_read(value, &c);
}

/* Makes `value` the key's; `before` is the sum of what it was. */
static enum status store(struct kv_run *run, struct kv_key *k, struct kv_own *own, uint64_t before, struct bytes value)
{
    enum status st = kv_tree_change(run, own, k->key, before, kv_merge_sum(k->key, value));
    if (st == ST_OK) kv_set_string(run, k, value, NULL);
    return st;
}

/* ---- writing ---- */

/* A MERGE_WRITE being applied. */
struct writing {
    struct bytes key, known;
    uint64_t fence;
    struct kv_merge_write is;
    struct kv_own own;
    struct bytes value; /* the key's: merged with `known`, then written */
    hlc_t ts;
    struct buf *reply;
};

/* False: it is malformed. */
static bool take_write(struct kv_run *run, struct writing *w)
{
    struct reader *r = &run->body;
    w->key = reader_lp(r);
    struct bytes empty = reader_lp(r);
    w->fence = reader_u64(r);
    w->known = reader_lp(r);
    w->is.context = reader_lp(r);
    w->is.how = reader_u8(r);
    w->is.count = reader_varint(r);
    if (r->failed || w->key.n == 0 || empty.n != 0 || w->is.count > CHANGES_MAX) return false;
    struct crdt_change *changes = (void *)buf_extend(kv_temp(run), (w->is.count + 1) * sizeof *changes);
    for (size_t i = 0; i < w->is.count; i++) {
        uint8_t kind = reader_u8(r), removes = reader_u8(r);
        struct bytes name = reader_lp(r);
        changes[i] = (struct crdt_change){kind, removes != 0, name, reader_lp(r)};
        if (r->failed || removes > 1) return false;
    }
    w->is.changes = changes;
    if (reader_left(r) != 0) w->is.reply = reader_u8(r);
    if (reader_left(r) != 0) {
        w->is.id = reader_lp(r);
        w->is.attempt = reader_u64(r);
        if (w->key.n > KV_CLAIM_KEY_MAX || w->is.id.n > KV_KEY_MAX || bytes_equal(w->key, w->is.id)) return false;
    }
    if (w->is.count != 0 && !crdt_write_valid(&(struct crdt_write){.changes = changes, .count = w->is.count}))
        return false;
    return reader_done(r) && w->is.how <= KV_MERGE_LOSERS_BUT_VALUES && w->is.reply <= KV_REPLY_EXISTED &&
           is_crdt(w->known) && is_crdt(w->is.context);
}

/* Why the write can't be made, as far as this replica knows the key; NULL: it can. */
static const char *refusal_of(const struct writing *w)
{
    const uint8_t is = crdt_kind(w->value), kind = w->is.changes[0].kind;
    bool counts_value = kind == CRDT_COUNT && is == CRDT_VALUE, replaces = kind == CRDT_VALUE || counts_value;
    bool fits = is == 0 || kind == is || (replaces && w->is.how != KV_MERGE_REGISTER) || kind == CRDT_LOST;
    if (replaces && w->is.how == KV_MERGE_ALONE && crdt_conflicts(w->value)) return KV_MERGE_CONFLICT;
    if (counts_value && !fits) return NO_COUNTER;
    if (counts_value && !crdt_integer(w->value, &(int64_t){0})) return "ERR value is not an integer or out of range";
    if (!fits || (w->is.reply == KV_REPLY_BEFORE && (is == CRDT_MEMBER || is == CRDT_FIELD))) return KV_MERGE_WRONGTYPE;
    return w->value.n > VALUE_MAX ? "ERR the key's value has more than 64 MiB: use more keys" : NULL;
}

/* An increment is refused if its replica's share would saturate, or its answer be no i64. */
static bool overflows(const struct crdt_change *c, struct bytes was, struct bytes is)
{
    int64_t base;
    if (c->kind != CRDT_COUNT || c->removes) return false;
    __int128 total = (crdt_integer(was, &base) ? base : crdt_total(was)) + (int64_t)get_u64(c->value.p);
    return total != crdt_total(is) || total < INT64_MIN || total > INT64_MAX;
}

/* *value becomes what the write makes of it, under the replica's next dot. */
static enum status write_value(struct kv_run *run, const struct kv_own *own, struct crdt_write *write,
                               struct bytes *value, int64_t *out_differ, struct error *err)
{
    struct crdt now;
    struct buf *next = kv_temp(run);
    (void)crdt_read(*value, &now);
    write->dot = (struct crdt_dot){MAX(run->view->ts, crdt_now(&now, own->actor)), own->actor};
    /* It takes the place of a value, and has to hide what that hid. */
    if (write->changes->kind == CRDT_COUNT && crdt_kind(*value) == CRDT_VALUE)
        write->dot.ts = MAX(write->dot.ts, crdt_latest(*value) + 1);
    enum status st = crdt_write(*value, write, next, out_differ, err);
    if (st == ST_OK && overflows(write->changes, *value, buf_view(next)))
        st = error_set(err, ST_INVALID, "increment or decrement would overflow");
    if (st == ST_OK) *value = buf_view(next);
    return st;
}

/* *id stays as it is if it is no id, or the claim is not admitted. False then. */
static bool write_claim(struct kv_run *run, const struct kv_own *own, const struct crdt_change *claim, struct bytes *id)
{
    struct crdt seen;
    struct kv_claims claims;
    struct crdt_change changes[2];
    int64_t differ;
    if (!kv_claims_read(*id, 0, &claims)) return false;
    (void)crdt_read(*id, &seen);
    struct crdt_write write = {.shown = &seen, changes, kv_claim_admit(*id, own->actor, claim, changes)};
    return write.count != 0 && write_value(run, own, &write, id, &differ, NULL) == ST_OK;
}

/* Sets w->value, w->ts and w->reply. False: the reply is an error, and the value is unchanged. */
static bool make_write(struct kv_run *run, struct writing *w)
{
    struct crdt shown;
    struct error err;
    int64_t differ;
    const struct bytes was = w->value;
    if (w->is.count == 0 || w->is.how == KV_MERGE_CLAIM) {
        result_int(w->reply, w->is.count != 0 && write_claim(run, &w->own, w->is.changes, &w->value));
        return true;
    }
    struct crdt_write write = {.changes = w->is.changes, w->is.count};
    if (w->is.how == KV_MERGE_LOSERS) write.drops = CRDT_LOSERS_ALL;
    if (w->is.how == KV_MERGE_LOSERS_BUT_VALUES) write.drops = CRDT_LOSERS_BUT_VALUES;
    if (w->is.how == KV_MERGE_KNOWING && crdt_read(w->is.context, &shown)) write.shown = &shown;
    const char *refusal = refusal_of(w);
    if (refusal != NULL || write_value(run, &w->own, &write, &w->value, &differ, &err) != ST_OK) {
        if (refusal != NULL) result_error(w->reply, "%s", refusal);
        else result_error(w->reply, "ERR %s", err.text);
        return false;
    }
    w->ts = write.dot.ts;
    switch (w->is.reply) {
    case KV_REPLY_CHANGED: result_int(w->reply, differ); break;
    case KV_REPLY_OK: result_ok(w->reply); break;
    case KV_REPLY_TOTAL: result_int(w->reply, (int64_t)crdt_total(w->value)); break;
    case KV_REPLY_BEFORE: kv_mergeable_get(was, CONFLICTS_LWW, w->reply); break;
    case KV_REPLY_EXISTED: result_int(w->reply, crdt_kind(was) != 0); break;
    }
    return true;
}

/* The write and its claim change in one op. A claim that was used before answers as it did then; an error is an outcome, too.
 * *out_made is false if this replica does not hold the claim. */
static enum status make_claimed_write(struct kv_run *run, struct writing *w, bool *out_made)
{
    struct kv_key k;
    struct kv_claims id;
    struct buf *had = kv_temp(run);
    enum status st = kv_open(run, &k, w->is.id);
    if (st == ST_OK) st = kv_merge_load(run, &k, had);
    if (st != ST_OK) return st;
    struct bytes value = buf_view(had);
    bool is_id = kv_claims_read(value, w->is.attempt, &id);
    *out_made = is_id && id.other.attempt == w->is.attempt &&
                (id.other.state == CLAIM_EXECUTED ||
                 (id.other.state == CLAIM_MADE && id.other.dot.actor == w->own.actor));
    if (*out_made) {
        w->ts = id.other.ts;
        buf_put_bytes(w->reply, id.other.result);
        return ST_OK;
    }
    if (is_id && id.own.state == CLAIM_HELD && w->is.count != 0) {
        (void)make_write(run, w);
        const struct kv_claim made = {
            .attempt = w->is.attempt, CLAIM_MADE, id.own.ttl_ms, w->ts, buf_view(w->reply), w->key};
        const struct crdt_change change = kv_claim_change(&made, kv_temp(run));
        *out_made = write_claim(run, &w->own, &change, &value);
    }
    if (*out_made && MUTATION("claim_not_marked")) return ST_OK;
    if (*out_made) return store(run, &k, &w->own, kv_merge_sum(w->is.id, buf_view(had)), value);
    buf_clear(w->reply);
    result_error(w->reply, "STALE this replica does not hold the claim");
    return ST_OK;
}

enum status kv_op_merge_write(struct kv_run *run)
{
    struct kv_key k;
    struct error err;
    struct writing w = {.ts = run->view->ts, .reply = kv_temp(run)};
    bool made = false;
    if (!take_write(run, &w)) return kv_malformed(run);
    struct buf *had = kv_temp(run), *merged = kv_temp(run);
    enum status st = kv_may_give(run);
    if (st == ST_OK) st = kv_open(run, &k, w.key);
    if (st == ST_OK) st = kv_merge_load(run, &k, had);
    if (st == ST_OK) st = kv_own_open(run, &w.own);
    if (st != ST_OK) return st;
    if (w.known.n != 0 && w.fence != w.own.fence) return kv_int(run, -(int64_t)w.own.fence);
    if (!kv_may_be_string(&k) || !is_crdt(buf_view(had))) return kv_error(run, NO_CRDT);
    if (crdt_merge(buf_view(had), w.known, merged, &err) != ST_OK) {
        result_error(run->out, "ERR %s", err.text);
        return ST_OK;
    }
    w.value = buf_view(merged);
    if (w.is.id.n != 0) st = make_claimed_write(run, &w, &made);
    else made = make_write(run, &w);
    if (st == ST_OK && made && !bytes_equal(w.value, buf_view(had)))
        st = store(run, &k, &w.own, kv_merge_sum(w.key, buf_view(had)), w.value);
    if (st != ST_OK) return st;
    if (made) result_array(run->out, 3);
    buf_put_bytes(run->out, buf_view(w.reply));
    if (!made) return ST_OK;
    result_int(run->out, (int64_t)w.ts);
    result_bulk(run->out, w.value);
    kv_gave(run, w.value.n);
    return ST_OK;
}

/* ---- merging ---- */

enum status kv_op_merge(struct kv_run *run)
{
    struct kv_key k;
    struct kv_own own;
    struct error err;
    struct bytes key = reader_lp(&run->body), empty = reader_lp(&run->body);
    uint64_t fence = reader_u64(&run->body);
    struct bytes more = reader_bytes(&run->body, reader_left(&run->body));
    if (run->body.failed || key.n == 0 || empty.n != 0 || !is_crdt(more)) return kv_malformed(run);
    struct buf *value = kv_temp(run), *both = kv_temp(run);
    enum status st = kv_open(run, &k, key);
    if (st == ST_OK) st = kv_merge_load(run, &k, value);
    if (st == ST_OK) st = kv_own_open(run, &own);
    if (st != ST_OK) return st;
    if (fence != own.fence) return kv_int(run, -(int64_t)own.fence);
    if (!kv_may_be_string(&k) || !is_crdt(buf_view(value))) return kv_error(run, NO_CRDT);
    if (crdt_merge(buf_view(value), more, both, &err) != ST_OK) {
        result_error(run->out, "ERR %s", err.text);
        return ST_OK;
    }
    if (bytes_equal(buf_view(value), buf_view(both))) return kv_int(run, 0);
    st = store(run, &k, &own, kv_merge_sum(key, buf_view(value)), buf_view(both));
    return st == ST_OK ? kv_int(run, 1) : st;
}

enum status kv_merge_take(struct kv_run *run, struct bytes key, struct bytes value, bool gathers)
{
    struct kv_key k;
    struct kv_own own;
    struct error err;
    struct buf *had = kv_temp(run), *both = kv_temp(run);
    enum status st = kv_open(run, &k, key);
    if (st == ST_OK) st = kv_merge_load(run, &k, had);
    if (st == ST_OK) st = kv_own_open(run, &own);
    if (st != ST_OK) return st;
    if (gathers) {
        if (!is_crdt(buf_view(had))) return ST_CORRUPT;
        if (crdt_merge(buf_view(had), value, both, &err) != ST_OK) {
            result_error(run->out, "ERR %s", err.text);
            return ST_OK;
        }
        value = buf_view(both);
    }
    if (bytes_equal(buf_view(had), value)) return ST_OK;
    if (value.n != 0) return store(run, &k, &own, kv_merge_sum(key, buf_view(had)), value);
    st = kv_tree_change(run, &own, key, kv_merge_sum(key, buf_view(had)), 0);
    if (st == ST_OK) kv_delete(run, &k);
    return st;
}

enum status kv_merge_lacks(struct kv_run *run, struct bytes key, struct bytes value, bool *out)
{
    struct kv_key k;
    struct buf *had = kv_temp(run), *both = kv_temp(run);
    enum status st = kv_open(run, &k, key);
    if (st == ST_OK) st = kv_merge_load(run, &k, had);
    if (st != ST_OK) return st;
    *out = !is_crdt(buf_view(had)) || crdt_merge(buf_view(had), value, both, NULL) != ST_OK ||
           !bytes_equal(buf_view(had), buf_view(both));
    return ST_OK;
}

/* ---- forgetting what was deleted ---- */

bool kv_merge_is_spent(struct bytes value, uint64_t now_ms)
{
    struct kv_claims id;
    return crdt_is_deleted(value) || (kv_claims_read(value, 0, &id) && id.expiry_ms != 0 && id.expiry_ms <= now_ms);
}

enum status kv_op_merge_fence(struct kv_run *run)
{
    struct kv_own own;
    bool good = reader_lp(&run->body).n == 0 && reader_done(&run->body);
    if (!good) return kv_malformed(run);
    enum status st = kv_own_open(run, &own);
    if (st != ST_OK) return st;
    kv_own_set_fence(run, &own, own.fence + 1);
    return kv_int(run, (int64_t)own.fence);
}

enum status kv_op_merge_forget(struct kv_run *run)
{
    struct kv_key k;
    struct kv_own own;
    int64_t forgotten = 0;
    uint64_t count = reader_varint(&run->body);
    struct reader check = run->body;
    for (uint64_t i = 0; i < count && i <= CHANGES_MAX && !check.failed; i++) {
        struct bytes key = reader_lp(&check), sum = reader_lp(&check);
        if (key.n == 0 || sum.n != 8) return kv_malformed(run);
    }
    if (!reader_done(&check) || count > CHANGES_MAX) return kv_malformed(run);
    /* Who takes the keys over may have what was deleted, and has to be told. */
    if (run->view->counters->handover.state != HANDOVER_NONE) return kv_int(run, 0);
    enum status st = kv_own_open(run, &own);
    for (uint64_t i = 0; i < count && st == ST_OK; i++) {
        struct bytes key = reader_lp(&run->body);
        uint64_t sum = get_u64(reader_lp(&run->body).p);
        st = kv_open(run, &k, key);
        if (st != ST_OK || k.head.type != KV_STRING || !kv_merge_is_spent(k.head.text, run->now_ms) ||
            kv_merge_sum(key, k.head.text) != sum)
            continue;
        st = kv_tree_change(run, &own, key, sum, 0);
        if (st != ST_OK) break;
        kv_delete(run, &k);
        forgotten++;
    }
    return st == ST_OK ? kv_int(run, forgotten) : st;
}
