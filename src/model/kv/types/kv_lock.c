/* kv_lock.c - locks: who holds them, under which tokens.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A lock is a key with the list of its holders, in its head: token u64 | ttl_ms u64 | value lp, for each, the longest holding
 * first. A holder's token is a timestamp that nobody else was given, so tokens rise for ever, also over a lock that was deleted.
 *
 * No op looks at a clock: a holder is one until an op takes it away, its own UNLOCK or one that the partition's leader proposes
 * when it has not renewed in time (replica/hold.c). */
#include "base/mutation.h"
#include "model/kv/kv_internal.h"

struct holder {
    uint64_t token, ttl_ms;
    struct bytes value;
};

static struct holder take_holder(struct reader *r)
{
    struct holder h = {.token = reader_u64(r), .ttl_ms = reader_u64(r)};
    h.value = reader_lp(r);
    return h;
}

static void put_holder(struct buf *text, const struct holder *h)
{
    buf_put_u64(text, h->token);
    buf_put_u64(text, h->ttl_ms);
    buf_put_lp(text, h->value);
}

static uint64_t count_holders(struct bytes text)
{
    uint64_t n = 0;
    for (struct reader r = reader_of(text); reader_left(&r) != 0; n++) take_holder(&r);
    return n;
}

static bool find_holder(struct bytes text, uint64_t token, struct holder *out)
{
    for (struct reader r = reader_of(text); reader_left(&r) != 0;) {
        *out = take_holder(&r);
        if (out->token == token) return true;
    }
    return false;
}

bool kv_lock_held(struct bytes text, uint64_t token)
{
    struct holder h;
    return find_holder(text, token, &h) || (text.n != 0 && MUTATION("fence_not_compared"));
}

static bool tell(struct kv_run *run, struct bytes key, const struct holder *h, enum op_held what)
{
    struct op_view *v = run->view;
    return v->held != NULL && v->held(v->held_ctx, key, h->token, h->ttl_ms, what);
}

struct wish {
    struct kv_key k;
    struct holder holder;
    uint32_t holders_max;
    bool answered; /* the result is there already */
};

/* LOCK, LOCK_FREE: takes the body, and opens the lock. */
static enum status take_wish(struct kv_run *run, struct wish *w)
{
    struct bytes key = reader_lp(&run->body);
    w->holder = (struct holder){.ttl_ms = reader_u64(&run->body)};
    w->holders_max = reader_u32(&run->body);
    w->holder.value = reader_bytes(&run->body, reader_left(&run->body));
    w->answered = run->body.failed || w->holder.ttl_ms == 0 || w->holder.ttl_ms > KV_LOCK_MS_MAX ||
                  w->holders_max == 0 || w->holders_max > KV_LOCK_HOLDERS_MAX || w->holder.value.n > KV_LOCK_VALUE_MAX;
    if (w->answered) return kv_malformed(run);
    enum status st = kv_open(run, &w->k, key);
    if (st != ST_OK) return st;
    w->answered = !kv_may_be(&w->k, KV_TYPE_LOCK);
    if (w->answered) return kv_wrong_type(run);
    w->answered = count_holders(w->k.head.text) >= w->holders_max;
    if (w->answered) result_nil(run->out);
    return ST_OK;
}

static uint64_t new_token(struct kv_run *run, const struct kv_key *k)
{
    if (MUTATION("lock_token_counted")) return count_holders(k->head.text) + 1;
    return kv_incarnation(run);
}

enum status kv_op_lock(struct kv_run *run)
{
    struct wish w;
    enum status st = take_wish(run, &w);
    if (st != ST_OK || w.answered) return st;
    struct buf *text = kv_temp(run);
    buf_put_bytes(text, w.k.head.text);
    w.holder.token = new_token(run, &w.k);
    put_holder(text, &w.holder);
    if (text->n > KV_INLINE_MAX) return kv_error(run, "ERR not executed: the values of this lock's holders are 64 KiB");
    kv_store(run, &w.k, &(struct kv_head){.type = KV_TYPE_LOCK, .text = buf_view(text)});
    tell(run, w.k.key, &w.holder, HELD_FROM_NOW);
    char token[24]; /* a text: there are clients whose numbers have 53 bits */
    result_bulk(run->out, bytes_of(token, i64_to_text((int64_t)w.holder.token, token)));
    return ST_OK;
}

enum status kv_op_lock_free(struct kv_run *run)
{
    struct wish w;
    enum status st = take_wish(run, &w);
    return st != ST_OK || w.answered ? st : kv_int(run, 1);
}

/* UNLOCK, LOCK_RENEW: the holder that the body names. */
static enum status open_holder(struct kv_run *run, struct kv_key *k, struct holder *out, bool *out_answered)
{
    struct bytes key = reader_lp(&run->body);
    uint64_t token = reader_u64(&run->body);
    *out_answered = !reader_done(&run->body);
    if (*out_answered) return kv_malformed(run);
    enum status st = kv_open(run, k, key);
    if (st != ST_OK) return st;
    *out_answered = true;
    if (!kv_may_be(k, KV_TYPE_LOCK)) return kv_wrong_type(run);
    if (!find_holder(k->head.text, token, out)) return kv_int(run, 0);
    *out_answered = false;
    return ST_OK;
}

enum status kv_op_unlock(struct kv_run *run)
{
    struct kv_key k;
    struct holder leaving;
    bool answered;
    enum status st = open_holder(run, &k, &leaving, &answered);
    if (st != ST_OK || answered) return st;
    struct buf *text = kv_temp(run);
    for (struct reader r = reader_of(k.head.text); reader_left(&r) != 0;) {
        struct holder h = take_holder(&r);
        if (h.token != leaving.token) put_holder(text, &h);
    }
    if (text->n != 0) kv_store(run, &k, &(struct kv_head){.type = KV_TYPE_LOCK, .text = buf_view(text)});
    else kv_delete(run, &k);
    tell(run, k.key, &leaving, HELD_NO_MORE);
    return kv_int(run, 1);
}

/* Not logged, and changes no row: the leader counts anew. */
enum status kv_op_lock_renew(struct kv_run *run)
{
    struct kv_key k;
    struct holder h;
    bool answered;
    if (run->writing) return kv_malformed(run); /* its answer is for the leader to give */
    enum status st = open_holder(run, &k, &h, &answered);
    return st != ST_OK || answered ? st : kv_int(run, tell(run, k.key, &h, HELD_RENEWED));
}

enum status kv_op_lock_holders(struct kv_run *run)
{
    struct kv_key k;
    enum status st = kv_open(run, &k, run->op->body);
    if (st != ST_OK) return st;
    if (!kv_may_be(&k, KV_TYPE_LOCK)) return kv_wrong_type(run);
    result_array(run->out, count_holders(k.head.text));
    for (struct reader r = reader_of(k.head.text); reader_left(&r) != 0;) {
        struct holder h = take_holder(&r);
        char token[24];
        result_map(run->out, 4);
        result_bulk(run->out, BYTES_LIT("token"));
        result_bulk(run->out, bytes_of(token, i64_to_text((int64_t)h.token, token)));
        result_bulk(run->out, BYTES_LIT("value"));
        result_bulk(run->out, h.value);
        result_bulk(run->out, BYTES_LIT("since"));
        result_int(run->out, (int64_t)hlc_ms(h.token));
        result_bulk(run->out, BYTES_LIT("ttl"));
        result_int(run->out, (int64_t)h.ttl_ms);
    }
    return ST_OK;
}

/* ---- finding locks ---- */

#define SEEKS_MAX 256

struct find {
    const struct op_view *view;
    struct buf *keys; /* of the locks found, lp each */
    struct buf *next; /* a row to go on from */
    uint64_t left;
    bool jump, corrupt;
};

/* Where the locks of a point would be. */
static void put_target(const struct op_view *v, const struct point *at, struct buf *out)
{
    buf_clear(out);
    row_prefix(out, v->table, at, SPACE_EXPIRY);
    buf_put_be64(out, KV_LOCK_EXPIRY_MS);
}

static bool find_each(void *ctx, struct bytes row, struct bytes value)
{
    struct find *f = ctx;
    struct row_parts p;
    (void)value;
    f->corrupt = !row_parse(row, &p);
    if (f->corrupt) return false;
    bool lock = p.space == SPACE_EXPIRY && p.expiry_ms == KV_LOCK_EXPIRY_MS;
    if (lock && f->left != 0) {
        buf_put_lp(f->keys, p.rest);
        f->left--;
        return true;
    }
    f->jump = true;
    if (lock) {
        buf_clear(f->next);
        buf_put_bytes(f->next, row);
        return false;
    }
    put_target(f->view, &p.at, f->next);
    if (bytes_compare(row, buf_view(f->next)) > 0) { /* behind them: to the next slot */
        struct point behind = point_of_slot(p.at.slot + 1u);
        put_target(f->view, &behind, f->next);
    }
    return false;
}

static enum status tell_of(struct kv_run *run, struct bytes key)
{
    struct kv_key k;
    enum status st = kv_open(run, &k, key);
    if (st != ST_OK || k.head.type != KV_TYPE_LOCK) return st;
    for (struct reader r = reader_of(k.head.text); reader_left(&r) != 0;) {
        struct holder h = take_holder(&r);
        tell(run, key, &h, HELD_FOUND);
    }
    return ST_OK;
}

enum status kv_op_lock_find(struct kv_run *run)
{
    struct op_view *v = run->view;
    struct bytes from = reader_lp(&run->body);
    struct find f = {.view = v, .keys = kv_temp(run), .next = kv_temp(run), .left = reader_u32(&run->body)};
    struct buf *lo = kv_temp(run), *hi = kv_temp(run);
    if (!reader_done(&run->body) || f.left == 0) return kv_malformed(run);
    if (v->lo->slot == SLOT_ORDERED) {
        row_range_of_space(lo, hi, v->table, v->lo, v->hi, SPACE_EXPIRY);
    } else {
        put_target(v, v->lo, lo);
        row_prefix(hi, v->table, v->hi, 0);
    }
    if (bytes_compare(from, buf_view(lo)) > 0) {
        buf_clear(lo);
        buf_put_bytes(lo, from);
    }
    bool ended = false;
    for (int seeks = 0; seeks < SEEKS_MAX && f.left != 0 && !ended; seeks++) {
        f.jump = false;
        ended = bytes_compare(buf_view(lo), buf_view(hi)) >= 0;
        enum status st = ended ? ST_OK : v->scan(v->ctx, buf_view(lo), buf_view(hi), false, find_each, &f);
        if (st != ST_OK || f.corrupt) return st != ST_OK ? st : ST_CORRUPT;
        ended = !f.jump;
        buf_clear(lo);
        buf_put_bytes(lo, buf_view(f.next));
    }
    for (struct reader r = reader_of(buf_view(f.keys)); reader_left(&r) != 0;) {
        enum status st = tell_of(run, reader_lp(&r));
        if (st != ST_OK) return st;
    }
    result_bulk(run->out, ended ? BYTES_LIT("") : buf_view(lo));
    return ST_OK;
}
