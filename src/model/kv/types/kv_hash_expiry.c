/* kv_hash_expiry.c - the ops that set and show when the fields of a hash expire.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/types/kv_hash.h"
#include "model/view/row_tree.h"

/* What HEXPIRE and HTTL answer for a field. */
enum { FIELD_ABSENT = -2, FIELD_LASTS = -1, FIELD_UNCHANGED = 0, FIELD_CHANGED = 1, FIELD_DELETED = 2 };

/* The front of a write's body, and its hash. */
struct field_write {
    struct bytes name;
    uint8_t flags;
    struct kv_when when;
    uint64_t deadline_ms; /* HASH_NO_DEADLINE unless `when` is a time to come */
    bool passed;          /* `when` is a time that has passed */
    struct kv_key key;
    struct hash hash;
};

static bool take_front(struct kv_run *run, struct field_write *w)
{
    w->name = reader_lp(&run->body);
    w->flags = reader_u8(&run->body);
    w->deadline_ms = HASH_NO_DEADLINE;
    if (!kv_take_when(run, &w->when)) return false;
    bool timed = w->when.mode == KV_WHEN_RELATIVE || w->when.mode == KV_WHEN_ABSOLUTE;
    w->passed = timed && !kv_when_ms(run, w->when, &w->deadline_ms);
    return true;
}

/* False: *out_st is the op's end. */
static bool open_write(struct kv_run *run, struct field_write *w, bool sets_deadlines, enum status *out_st)
{
    bool takes = true;
    if (!hash_open(run, &w->hash, &w->key, w->name, out_st)) return false;
    if (sets_deadlines) *out_st = hash_takes_deadlines(&w->hash, &takes);
    if (*out_st == ST_OK && !takes) kv_error(run, FIELD_RESERVED);
    return *out_st == ST_OK && takes;
}

/* ---- HEXPIRE, HPERSIST ---- */

/* No deadline counts as one infinitely late, and a time that has passed as 0. */
static bool may_expire(const struct field_write *w, uint64_t old_ms)
{
    bool had = old_ms != HASH_NO_DEADLINE;
    return !(w->flags & KV_EXPIRE_NX && had) && !(w->flags & KV_EXPIRE_XX && !had) &&
           !(w->flags & KV_EXPIRE_GT && (!had || w->deadline_ms <= old_ms)) &&
           !(w->flags & KV_EXPIRE_LT && had && w->deadline_ms >= old_ms);
}

static enum status expire_field(struct field_write *w, struct bytes field, int64_t *out)
{
    struct bytes value;
    uint64_t old_ms;
    enum status st = hash_get(&w->hash, field, &value, &old_ms);
    *out = FIELD_ABSENT;
    if (st != ST_OK) return st == ST_NOT_FOUND ? ST_OK : st;
    *out = w->when.mode == KV_WHEN_PERSIST && old_ms == HASH_NO_DEADLINE ? FIELD_LASTS
           : !may_expire(w, old_ms)                                      ? FIELD_UNCHANGED
           : w->passed                                                   ? FIELD_DELETED
                                                                         : FIELD_CHANGED;
    if (*out == FIELD_DELETED) return hash_remove(&w->hash, field, old_ms);
    if (*out != FIELD_CHANGED) return ST_OK;
    w->hash.changed = true;
    return hash_set_deadline(&w->hash, field, old_ms, w->deadline_ms);
}

/* `out` may be NULL. */
static enum status expire_fields(struct field_write *w, struct reader fields, uint64_t count, struct buf *out)
{
    for (uint64_t i = 0; i < count; i++) {
        int64_t answer;
        enum status st = expire_field(w, reader_lp(&fields), &answer);
        if (st != ST_OK) return st;
        if (out != NULL) result_int(out, answer);
    }
    return hash_store(&w->hash);
}

static bool take_expiry(struct kv_run *run, struct field_write *w, struct reader *out_fields, uint64_t *out_count)
{
    if (!take_front(run, w)) return false;
    *out_fields = kv_take_list(&run->body, out_count);
    return reader_done(&run->body) && w->when.mode != KV_WHEN_NONE && w->when.mode != KV_WHEN_KEEP;
}

enum status kv_op_hexpire(struct kv_run *run)
{
    struct field_write w;
    struct reader fields;
    uint64_t count;
    enum status st;
    if (!take_expiry(run, &w, &fields, &count)) return kv_malformed(run);
    if (!open_write(run, &w, w.deadline_ms != HASH_NO_DEADLINE, &st)) return st;
    result_array(run->out, count);
    return expire_fields(&w, fields, count, run->out);
}

/* ---- HGETEX, HGETDEL ---- */

/* All is answered before anything is written, since the answer may turn out too large. */
static enum status answer_values(struct field_write *w, struct reader fields, uint64_t count)
{
    struct kv_run *run = w->hash.run;
    struct row_tree deleted = {0};
    enum status st = ST_OK;
    result_array(run->out, count);
    for (uint64_t i = 0; i < count && st == ST_OK; i++) {
        struct bytes field = reader_lp(&fields);
        if (row_tree_find(&deleted, field) != NULL) result_nil(run->out);
        else st = hash_answer_field(&w->hash, field);
        if (w->passed) row_tree_put(&deleted, field, (struct bytes){0});
    }
    row_tree_deinit(&deleted);
    return st;
}

enum status kv_op_hgetex(struct kv_run *run)
{
    struct field_write w;
    struct reader fields;
    uint64_t count;
    enum status st;
    if (!take_expiry(run, &w, &fields, &count)) return kv_malformed(run);
    if (!open_write(run, &w, w.deadline_ms != HASH_NO_DEADLINE, &st)) return st;
    st = answer_values(&w, fields, count);
    return st == ST_OK ? expire_fields(&w, fields, count, NULL) : st;
}

/* ---- HSETEX ---- */

struct field_pair {
    struct bytes field, value;
    uint64_t deadline_ms;
    bool passed;
};

static struct field_pair take_pair(struct kv_run *run, const struct field_write *w, struct reader *pairs)
{
    struct field_pair pair = {.field = reader_lp(pairs), .deadline_ms = w->deadline_ms, .passed = w->passed};
    pair.value = reader_lp(pairs);
    if (!(w->flags & KV_HSETEX_EACH)) return pair;
    pair.deadline_ms = reader_u64(pairs);
    pair.passed = pair.deadline_ms != HASH_NO_DEADLINE && pair.deadline_ms <= run->now_ms;
    return pair;
}

static enum status conditions_hold(struct field_write *w, struct reader pairs, uint64_t count, bool *out)
{
    bool exists = w->key.head.type != KV_NONE;
    *out = !(w->flags & (exists ? KV_HSETEX_NX : KV_HSETEX_XX));
    for (uint64_t i = 0; i < count && *out && w->flags & (KV_HSETEX_FNX | KV_HSETEX_FXX); i++) {
        struct bytes value;
        uint64_t deadline_ms;
        enum status st = hash_get(&w->hash, take_pair(w->hash.run, w, &pairs).field, &value, &deadline_ms);
        if (st != ST_OK && st != ST_NOT_FOUND) return st;
        *out = !(w->flags & (st == ST_OK ? KV_HSETEX_FNX : KV_HSETEX_FXX));
    }
    return ST_OK;
}

static enum status set_field(struct field_write *w, struct field_pair pair)
{
    struct bytes old;
    uint64_t old_ms = HASH_NO_DEADLINE;
    bool keeps = w->when.mode == KV_WHEN_KEEP, added;
    enum status st = keeps || pair.passed ? hash_get(&w->hash, pair.field, &old, &old_ms) : ST_NOT_FOUND;
    if (st != ST_OK && st != ST_NOT_FOUND) return st;
    if (pair.passed) return st == ST_OK ? hash_remove(&w->hash, pair.field, old_ms) : ST_OK;
    return hash_put(&w->hash, pair.field, pair.value, keeps ? old_ms : pair.deadline_ms, &added);
}

enum status kv_op_hsetex(struct kv_run *run)
{
    struct field_write w;
    bool fits = true, reserved = false, sets_deadlines = false, holds;
    enum status st;
    if (!take_front(run, &w)) return kv_malformed(run);
    uint64_t count = reader_varint(&run->body);
    struct reader pairs = run->body;
    for (uint64_t i = 0; i < count && !run->body.failed; i++) {
        struct field_pair pair = take_pair(run, &w, &run->body);
        fits = fits && pair.field.n <= KV_KEY_MAX;
        reserved = reserved || hash_name_is_reserved(pair.field);
        sets_deadlines = sets_deadlines || pair.deadline_ms != HASH_NO_DEADLINE;
    }
    if (!reader_done(&run->body)) return kv_malformed(run);
    if (!fits) return kv_error(run, FIELD_TOO_LONG);
    if (!open_write(run, &w, sets_deadlines, &st)) return st;
    if (reserved && (sets_deadlines || w.key.head.deadlines.count != 0)) return kv_error(run, FIELD_RESERVED);
    st = conditions_hold(&w, pairs, count, &holds);
    for (uint64_t i = 0; i < count && st == ST_OK && holds; i++) st = set_field(&w, take_pair(run, &w, &pairs));
    if (st == ST_OK) st = hash_store(&w.hash);
    return st == ST_OK ? kv_int(run, holds) : st;
}

/* ---- reads ---- */

enum status kv_op_httl(struct kv_run *run)
{
    struct kv_key k;
    struct hash h;
    struct bytes key = reader_lp(&run->body);
    uint8_t mode = reader_u8(&run->body);
    uint64_t count;
    struct reader fields = kv_take_list(&run->body, &count);
    enum status st;
    if (!reader_done(&run->body) || mode > KV_TTL_AT_MS) return kv_malformed(run);
    if (!hash_open(run, &h, &k, key, &st)) return st;
    result_array(run->out, count);
    for (uint64_t i = 0; i < count; i++) {
        struct bytes value;
        uint64_t deadline_ms;
        st = hash_get(&h, reader_lp(&fields), &value, &deadline_ms);
        if (st != ST_OK && st != ST_NOT_FOUND) return st;
        result_int(run->out, st == ST_NOT_FOUND                ? FIELD_ABSENT
                             : deadline_ms == HASH_NO_DEADLINE ? FIELD_LASTS
                                                               : kv_ttl_of(run, mode, deadline_ms));
    }
    return ST_OK;
}

static enum status answer_item(void *ctx, struct bytes item)
{
    struct kv_run *run = ctx;
    enum status st = kv_answers(run, item.n);
    if (st == ST_OK) result_bulk(run->out, item);
    return st;
}

enum status kv_op_hdeadlines(struct kv_run *run)
{
    struct kv_key k;
    struct hash h;
    enum status st;
    if (!hash_open(run, &h, &k, run->op->body, &st)) return st;
    uint64_t count = k.head.deadlines.count;
    result_array(run->out, count);
    if (count == 0) return ST_OK;
    rank_tree_init_beside_fields(&h.order, run, &k, k.head.incarnation, count);
    return rank_tree_walk(&h.order, 0, count, false, answer_item, run);
}
