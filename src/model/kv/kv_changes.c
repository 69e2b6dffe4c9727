/* kv_changes.c - which keys have changed since a time.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/kv_changes.h"

#include <stdlib.h>

#include "base/mutation.h"
#include "model/kv/kv_internal.h"
#include "model/view/version_log.h"
#include "store/rows/history.h"

#define SEEN_MAX 100000u /* rows of others that an answer goes through, at most, before it says how far it came */
#define ROW_COST 512u    /* in budget, of a row */

const char *kv_change_name(uint8_t what)
{
    if (what == KV_CHANGE_DELETED) return "deleted";
    if (what == KV_CHANGE_SALTED) return "salted";
    return what == KV_CHANGE_EXPIRED ? "expired" : kv_type_name(what);
}

/* ---- bodies ---- */

static void put_ask(struct buf *body, const struct kv_changes *c)
{
    buf_put_lp(body, c->text);
    buf_put_u8(body, c->how);
    buf_put_u64(body, c->from);
    buf_put_u32(body, c->count_max);
    buf_put_u32(body, c->bytes_max);
}

void kv_build_key_changes(struct buf *body, const struct kv_changes *c) { put_ask(body, c); }

void kv_build_changes(struct buf *body, const struct kv_changes *c)
{
    put_ask(body, c);
    buf_put_u8(body, c->only);
    point_put(&c->first, body);
    point_put(&c->end, body);
}

static struct kv_changes take_ask(struct reader *r)
{
    struct kv_changes c = {.text = reader_lp(r), .how = reader_u8(r)};
    c.from = reader_u64(r);
    c.count_max = reader_u32(r);
    c.bytes_max = reader_u32(r);
    if (c.count_max == 0 || c.bytes_max == 0 || c.how > KV_CHANGES_NONE || c.from > INT64_MAX) r->failed = true;
    return c;
}

bool kv_changes_awaits(const struct op *op, struct bytes *out_prefix)
{
    struct reader r = reader_of(op->body);
    if (op->opcode != KV_CHANGES && op->opcode != KV_KEY_CHANGES) return false;
    *out_prefix = reader_lp(&r);
    return !r.failed && reader_left(&r) != 0;
}

void kv_changes_none(struct op *op)
{
    struct bytes prefix;
    bool ok = kv_changes_awaits(op, &prefix);
    ASSERT(ok);
    *(uint8_t *)(prefix.p + prefix.n) = KV_CHANGES_NONE;
}

/* ---- rows ---- */

#define ROW_MAX (7 + 2 * POINT_UNIT_MAX + 2 + 12)

static void log_row(struct buf *out, uint32_t table, const struct point *at, hlc_t ts)
{
    buf_clear(out);
    row_prefix(out, table, at, SPACE_CHANGE);
    buf_put_be64(out, ts);
}

void kv_change_put(struct op_view *v, uint32_t number, uint8_t what, struct bytes key)
{
    uint8_t fixed[ROW_MAX], small[256];
    bool fits = key.n < sizeof small;
    struct buf row = {.p = fixed, .cap = sizeof fixed},
               value = {.p = fits ? small : NULL, .cap = fits ? sizeof small : 0};
    struct point at = place_changes(v->lo->slot < SLOT_ORDERED, v->lo);
    log_row(&row, v->table, &at, v->ts);
    buf_put_be32(&row, number);
    buf_put_u8(&value, what);
    buf_put_bytes(&value, key);
    v->put(v->ctx, buf_view(&row), buf_view(&value));
    if (!fits) buf_deinit(&value);
}

bool kv_change_row(const struct row_parts *p, struct bytes value, hlc_t *out_ts, uint8_t *out_what,
                   struct bytes *out_key)
{
    if (p->space != SPACE_CHANGE || p->rest.n != 12 || value.n == 0) return false;
    *out_ts = get_be64(p->rest.p);
    *out_what = value.p[0];
    *out_key = bytes_of(value.p + 1, value.n - 1);
    return true;
}

/* ---- answers ---- */

struct found {
    hlc_t ts;
    size_t at, n; /* in text */
};

/* What is gathered for an answer. */
struct answer {
    struct kv_run *run;
    struct kv_changes ask;
    hlc_t closed, floor;
    bool more;
    struct buf *list; /* struct found */
    struct buf *text; /* time, what, key: encoded */
    uint64_t count, bytes;
    enum status status;
};

/* False: there is nothing to look for. */
static bool begin(struct answer *a, struct kv_run *run)
{
    const struct op_counters *c = run->view->counters;
    a->run = run;
    a->list = kv_temp(run);
    a->text = kv_temp(run);
    a->closed = MAX(a->ask.from, run->view->ts);
    if (c->retention_ms == 0) a->floor = UINT64_MAX;
    else if (a->ask.how != KV_CHANGES_NONE && a->ask.from < c->watermark) a->floor = c->watermark;
    return a->floor == 0 && a->ask.how != KV_CHANGES_NONE;
}

static void add(struct answer *a, hlc_t ts, uint8_t what, struct bytes key)
{
    struct found f = {.ts = ts, .at = a->text->n};
    result_int(a->text, (int64_t)ts);
    result_int(a->text, what);
    result_bulk(a->text, key);
    f.n = a->text->n - f.at;
    buf_put(a->list, &f, sizeof f);
    a->count++;
    a->bytes += f.n;
}

static bool is_full(const struct answer *a) { return a->count >= a->ask.count_max || a->bytes >= a->ask.bytes_max; }

static int by_time(const void *x, const void *y)
{
    const struct found *a = x, *b = y;
    if (a->ts != b->ts) return a->ts < b->ts ? -1 : 1;
    return a->at < b->at ? -1 : a->at > b->at;
}

/* all: the op was asked for nothing that is in another partition. */
static enum status reply(struct answer *a, bool all)
{
    struct buf *out = a->run->out;
    struct found *list = (struct found *)(void *)a->list->p;
    size_t n = a->list->n / sizeof *list, count = 0;
    if (n != 0) qsort(list, n, sizeof *list, by_time);
    while (count < n && list[count].ts <= a->closed) count++;
    if (a->ask.how == KV_CHANGES_WAIT && count == 0 && a->floor == 0 && !a->more && all) {
        result_nil(out);
        return ST_OK;
    }
    bool begins = a->ask.how == KV_CHANGES_NONE;
    result_array(out, 4 + begins);
    result_int(out, (int64_t)a->closed);
    result_int(out, (int64_t)a->floor);
    result_int(out, a->more);
    result_array(out, 3 * count);
    for (size_t i = 0; i < count; i++) buf_put(out, a->text->p + list[i].at, list[i].n);
    if (begins) result_int(out, (int64_t)a->run->view->counters->watermark); /* no follower can begin before it */
    return ST_OK;
}

/* ---- CHANGES ---- */

/* A pass over what was written at each point, one after the other. */
struct pass {
    struct answer a;
    struct point at; /* whose changes these are; in slot 0: none yet */
    hlc_t last;      /* the time of the last one there that was looked at */
    uint64_t seen;   /* there */
    struct buf *next;
    bool jump;
};

static bool go_on_at(struct pass *s, const struct row_parts *p, hlc_t ts)
{
    log_row(s->next, p->table, &p->at, ts);
    s->jump = true;
    return false;
}

static bool is_wanted(const struct pass *s, struct bytes key)
{
    const struct kv_changes *ask = &s->a.ask;
    if (MUTATION("changes_of_keys_here_only")) {
        struct point at;
        place_of(s->a.run->view->by, key, &at);
        if (!op_here(s->a.run->view, &at)) return false;
    }
    return key.n >= ask->text.n && (!ask->only || key.n == ask->text.n) && memcmp(key.p, ask->text.p, ask->text.n) == 0;
}

static bool pass_each(void *ctx, struct bytes row, struct bytes value)
{
    struct pass *s = ctx;
    struct answer *a = &s->a;
    struct row_parts p;
    struct bytes key = {0};
    struct version_mark mark;
    hlc_t ts = 0, from = a->ask.from + !MUTATION("changes_from_inclusive");
    uint8_t what = 0;
    bool parsed = row_parse(row, &p), of_log = parsed && version_row(&p, &mark);
    if (of_log) ts = version_mark_ts(&mark);
    if (!of_log && (!parsed || !kv_change_row(&p, value, &ts, &what, &key))) {
        a->status = ST_CORRUPT;
        return false;
    }
    if (!point_equal(&p.at, &s->at)) {
        s->at = p.at;
        s->last = s->seen = a->count = a->bytes = 0;
    }
    if (ts < from) return go_on_at(s, &p, from);
    if (ts != s->last && ts <= a->closed && (is_full(a) || s->seen >= SEEN_MAX)) {
        a->closed = s->last;
        a->more = true;
    }
    if (ts > a->closed) return go_on_at(s, &p, UINT64_MAX);
    a->status = kv_through(a->run, ROW_COST + row.n + value.n);
    if (a->status != ST_OK) return false;
    s->last = ts;
    s->seen++;
    if (!of_log && is_wanted(s, key)) add(a, ts, what, key);
    return true;
}

enum status kv_op_changes(struct kv_run *run)
{
    struct op_view *v = run->view;
    struct pass s = {.a.ask = take_ask(&run->body)};
    struct kv_changes *ask = &s.a.ask;
    ask->only = reader_u8(&run->body) != 0;
    ask->first = point_get(&run->body);
    ask->end = point_get(&run->body);
    if (!reader_done(&run->body) || !point_interval(&ask->first, &ask->end)) return kv_malformed(run);
    if (!op_here(v, &ask->first)) return ST_STALE;
    bool hashed = v->lo->slot < SLOT_ORDERED, all = point_compare(&ask->end, v->hi) <= 0;
    struct point first = place_changes(hashed, &ask->first), end = place_changes(hashed, all ? &ask->end : v->hi);
    struct buf *lo = kv_temp(run), *hi = kv_temp(run);
    s.next = kv_temp(run);
    row_range_of_space(lo, hi, v->table, &first, &end, SPACE_CHANGE);
    s.jump = begin(&s.a, run);
    while (s.jump) {
        s.jump = false;
        enum status st = v->scan(v->ctx, buf_view(lo), buf_view(hi), false, pass_each, &s);
        if (st == ST_OK) st = s.a.status;
        if (st != ST_OK) return st;
        buf_clear(lo);
        buf_put_bytes(lo, buf_view(s.next));
    }
    return reply(&s.a, all);
}

/* ---- KEY_CHANGES ----
 *
 * What a key was is in its history, each time under that of the next change; what it is, in its head. Each head's version is the time
 * at which it came to be. So a change after which there was no head is one that no later head has as its version. */

struct key_pass {
    struct answer a;
    const struct kv_key *key;
    hlc_t gone; /* the head passed last went then; 0: none has */
    uint8_t how;
};

/* False: that is enough. */
static bool happened(struct key_pass *s, hlc_t ts, uint8_t what)
{
    struct answer *a = &s->a;
    if (ts <= a->ask.from) return true;
    if (ts > a->closed) return false;
    add(a, ts, what, s->key->key);
    if (!is_full(a)) return true;
    a->more = ts < a->closed; /* perhaps */
    a->closed = ts;
    return false;
}

static bool pass_head(struct key_pass *s, const struct kv_head *h)
{
    hlc_t gone = s->gone;
    s->gone = 0;
    if (gone != 0 && gone != h->version && !happened(s, gone, s->how)) return false;
    return happened(s, h->version, h->seal != 0 ? KV_CHANGE_SALTED : h->type == KV_LONG ? KV_STRING : h->type);
}

static bool key_each(void *ctx, struct bytes row, struct bytes value)
{
    struct key_pass *s = ctx;
    struct bytes old;
    struct kv_head h;
    bool present;
    if (!history_is_of(row, SPACE_HISTORY, s->key->row)) return true; /* of a longer key */
    s->a.status = kv_through(s->a.run, ROW_COST + row.n + value.n);
    if (s->a.status != ST_OK) return false;
    if (!history_value_decode(value, &present, &old) || !present || !kv_head_decode(old, &h)) {
        s->a.status = ST_CORRUPT;
        return false;
    }
    if (!pass_head(s, &h)) return false;
    s->gone = get_be64(row.p + row.n - 8);
    s->how = kv_head_expired(&h, hlc_ms(s->gone)) ? KV_CHANGE_EXPIRED : KV_CHANGE_DELETED;
    return true;
}

enum status kv_op_key_changes(struct kv_run *run)
{
    struct op_view *v = run->view;
    struct kv_key k;
    struct key_pass s = {.a.ask = take_ask(&run->body), .key = &k};
    if (!reader_done(&run->body)) return kv_malformed(run);
    if (!kv_place(run, &k, s.a.ask.text)) return ST_STALE;
    if (!begin(&s.a, run)) return reply(&s.a, true);
    struct buf *lo = kv_temp(run), *hi = kv_temp(run);
    struct bytes value;
    struct kv_head h;
    history_key(lo, k.row, SPACE_HISTORY, s.a.ask.from + 1);
    history_key(hi, k.row, SPACE_HISTORY, UINT64_MAX);
    enum status st = v->scan(v->ctx, buf_view(lo), buf_view(hi), false, key_each, &s);
    if (st == ST_OK) st = s.a.status;
    if (st == ST_OK) st = v->get_front(v->ctx, k.row, &value);
    if (st != ST_OK && st != ST_NOT_FOUND) return st;
    if (st == ST_OK && !kv_head_decode(value, &h)) return ST_CORRUPT;
    /* Where the pass has ended early, nothing that follows is at or below `closed`. */
    if (st == ST_OK) pass_head(&s, &h);
    else if (s.gone != 0) happened(&s, s.gone, s.how);
    return reply(&s.a, true);
}
