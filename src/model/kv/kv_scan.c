/* kv_scan.c - going through a partition's keys: SCAN, KEYS, DBSIZE, RANDOMKEY, FLUSH.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Heads lie in the order (slot, hash48, key), each slot's heads before its other rows. A pass over them therefore runs
 * from slot to slot, and begins anew behind a slot's other rows. In an ordered table all heads lie together, in the order of keys. */
#include "model/kv/multi/crdt.h"
#include "model/kv/multi/kv_merge.h"

#define POSITION_OF(slot, hash48) ((uint64_t)(slot) << 48 | (hash48))
#define HASH48_MAX                ((1ull << 48) - 1)

/* A pass over heads from a position. */
struct heads {
    struct kv_run *run;
    uint64_t position; /* where to go on, in a hashed table */
    struct bytes from; /* in an ordered one: the key to begin with; without it all are gone through */
    struct buf *key;   /* … and the last one seen */
    uint64_t jumps;    /* slots whose other rows were jumped over */
    bool end;          /* the partition's end was reached */
    bool stopped;      /* each wanted no more */
    bool corrupt;
    bool jump;
    /* Returns false to stop before this head: the pass can go on at its position. */
    bool (*each)(void *ctx, uint64_t position, struct bytes key, const struct kv_head *h);
    void *ctx;
};

static bool heads_row(void *ctx, struct bytes row, struct bytes value)
{
    struct heads *s = ctx;
    struct row_parts p;
    struct kv_head h;
    if (!row_parse(row, &p)) {
        s->corrupt = true;
        return false;
    }
    if (p.space != SPACE_HEAD) {
        s->position = POSITION_OF(p.at.slot + 1u, 0);
        s->jump = true;
        return false;
    }
    s->position = p.at.slot < SLOTS ? POSITION_OF(p.at.slot, p.hash48) : 0;
    if (!kv_head_decode(value, &h)) {
        s->corrupt = true;
        return false;
    }
    if (!s->each(s->ctx, s->position, row_key_of(&p, s->key), &h)) {
        s->stopped = true;
        return false;
    }
    return true;
}

static enum status walk_ordered(struct heads *s)
{
    struct op_view *v = s->run->view;
    struct buf *lo = kv_temp(s->run), *hi = kv_temp(s->run);
    row_range_of_space(lo, hi, v->table, v->lo, v->hi, SPACE_HEAD);
    if (s->from.n != 0) {
        buf_clear(lo);
        row_head(lo, v->table, v->by, s->from);
    }
    s->key = kv_temp(s->run);
    enum status st = v->scan(v->ctx, buf_view(lo), buf_view(hi), false, heads_row, s);
    s->end = !s->stopped;
    return st == ST_OK && s->corrupt ? ST_CORRUPT : st;
}

/* Runs until each stops it, the partition ends, or jumps_max slots' other rows were jumped over. */
static enum status heads_walk(struct heads *s, uint64_t jumps_max)
{
    struct op_view *v = s->run->view;
    if (place_ordered(v->by)) return walk_ordered(s);
    struct buf *lo = kv_temp(s->run), *hi = kv_temp(s->run);
    row_prefix(hi, v->table, v->hi, 0);
    for (;;) {
        uint64_t slot = s->position >> 48;
        if (slot >= v->hi->slot) {
            s->end = true;
            return ST_OK;
        }
        buf_clear(lo);
        row_head_at(lo, v->table, (uint16_t)slot, s->position & HASH48_MAX, BYTES_LIT(""));
        s->jump = false;
        enum status st = v->scan(v->ctx, buf_view(lo), buf_view(hi), false, heads_row, s);
        if (st != ST_OK) return st;
        if (s->corrupt) return ST_CORRUPT;
        if (s->stopped) return ST_OK;
        if (!s->jump) {
            s->end = true;
            return ST_OK;
        }
        if (++s->jumps >= jumps_max) return ST_OK;
    }
}

struct scan {
    struct kv_run *run;
    struct buf *keys;
    struct bytes pattern;
    uint8_t type;
    uint64_t found, seen, count_max, last;
    uint64_t end; /* the first position that is not wanted */
    enum status status;
};

static bool type_matches(uint8_t wanted, uint8_t type)
{
    return wanted == KV_NONE || wanted == type || (wanted == KV_STRING && type == KV_LONG);
}

/* Keys of one (slot, hash48) stay together: the cursor can't tell them apart. */
static bool scan_each(void *ctx, uint64_t position, struct bytes key, const struct kv_head *h)
{
    struct scan *s = ctx;
    if (position >= s->end || (s->seen >= s->count_max && position != s->last)) return false;
    s->seen++;
    s->last = position;
    if (kv_head_expired(h, s->run->now_ms) || !type_matches(s->type, kv_head_type(h))) return true;
    if (!kv_glob(s->pattern, key)) return true;
    s->status = kv_answers(s->run, key.n);
    if (s->status != ST_OK) return false;
    result_bulk(s->keys, key);
    s->found++;
    return true;
}

static enum status start(struct kv_run *run, uint64_t cursor, uint64_t *out_position)
{
    if (cursor == 0) {
        *out_position = POSITION_OF(run->view->lo->slot, 0);
        return ST_OK;
    }
    uint64_t slot = cursor >> 48;
    if (slot < run->view->lo->slot || slot >= run->view->hi->slot) return ST_STALE;
    *out_position = cursor;
    return ST_OK;
}

/* Before up to count_max of the partition's heads are gone through. */
static enum status through_heads(struct kv_run *run, uint64_t count_max)
{
    return kv_through_rows(run, MIN(count_max, (uint64_t)run->view->counters->keys));
}

#define JUMPS_MIN 128

enum status kv_op_scan(struct kv_run *run)
{
    uint64_t cursor = reader_u64(&run->body), count = reader_u64(&run->body);
    uint8_t type = reader_u8(&run->body);
    if (run->body.failed) return kv_malformed(run);
    if (place_ordered(run->view->by))
        return kv_error(run, "ERR SCAN is not for ordered tables, whose keys no cursor can name: use RANGE with LIMIT");
    bool placed = run->op->flags & OP_PLACED;
    if (placed && cursor >> 48 != run->op->slot) return kv_malformed(run);
    if (placed && !op_here(run->view, &(struct point){.slot = run->op->slot})) return ST_STALE;
    struct scan s = {.run = run, .keys = kv_temp(run), .type = type, .count_max = MAX(count, 1)};
    s.pattern = reader_bytes(&run->body, reader_left(&run->body));
    s.end = POSITION_OF(placed ? run->op->slot + 1u : SLOTS, 0);
    struct heads walk = {.run = run, .each = scan_each, .ctx = &s, .position = cursor};
    /* A cursor beyond the last slot, which SCAN never gave, is at the end. */
    enum status st = cursor < s.end ? start(run, cursor, &walk.position) : ST_OK;
    if (st == ST_OK) st = through_heads(run, s.count_max);
    if (st == ST_OK && cursor < s.end) st = heads_walk(&walk, placed ? 1 : MAX(s.count_max, JUMPS_MIN));
    if (st == ST_OK) st = s.status;
    if (st != ST_OK) return st;
    uint64_t next = walk.end ? POSITION_OF(run->view->hi->slot, 0) : walk.position;
    if (next >= s.end) next = 0;
    char text[24];
    result_array(run->out, 2);
    result_bulk(run->out, bytes_of(text, u64_to_text(next, text)));
    result_array(run->out, s.found);
    buf_put_bytes(run->out, buf_view(s.keys));
    return ST_OK;
}

enum status kv_op_keys(struct kv_run *run)
{
    struct scan s = {
        .run = run, .keys = kv_temp(run), .pattern = run->op->body, .count_max = UINT64_MAX, .end = UINT64_MAX};
    struct heads walk = {.run = run, .each = scan_each, .ctx = &s, .position = POSITION_OF(run->view->lo->slot, 0)};
    enum status st = through_heads(run, UINT64_MAX);
    if (st == ST_OK) st = heads_walk(&walk, UINT64_MAX);
    if (st == ST_OK) st = s.status;
    if (st != ST_OK) return st;
    result_array(run->out, s.found);
    buf_put_bytes(run->out, buf_view(s.keys));
    return ST_OK;
}

static bool count_each(void *ctx, uint64_t position, struct bytes key, const struct kv_head *h)
{
    (void)position;
    (void)key;
    (void)h;
    ++*(int64_t *)ctx;
    return true;
}

enum status kv_op_dbsize(struct kv_run *run)
{
    if (run->op->body.n != 0) {
        result_array(run->out, 2);
        result_int(run->out, run->view->counters->keys);
        return kv_int(run, run->view->counters->expires);
    }
    if (!run->view->as_of) return kv_int(run, run->view->counters->keys);
    int64_t keys = 0; /* the counter is of now */
    struct heads walk = {.run = run, .each = count_each, .ctx = &keys, .position = POSITION_OF(run->view->lo->slot, 0)};
    enum status st = through_heads(run, UINT64_MAX);
    if (st == ST_OK) st = heads_walk(&walk, UINT64_MAX);
    return st == ST_OK ? kv_int(run, keys) : st;
}

struct pick {
    struct kv_run *run;
    struct buf *key;
    bool found;
};

static bool pick_each(void *ctx, uint64_t position, struct bytes key, const struct kv_head *h)
{
    struct pick *p = ctx;
    if (kv_head_expired(h, p->run->now_ms)) return true;
    buf_clear(p->key);
    buf_put_bytes(p->key, key);
    p->found = true;
    return false;
}

static bool end_each(void *ctx, struct bytes row, struct bytes value)
{
    struct row_parts p;
    struct pick *pick = ctx;
    (void)value;
    pick->found = row_parse(row, &p);
    if (pick->found) row_key_of(&p, pick->key);
    return false;
}

/* A place between the partition's first and its last key, as if they were spread evenly there. */
static enum status random_between(struct kv_run *run, uint64_t random, struct buf *out)
{
    struct op_view *v = run->view;
    struct pick ends[2] = {{.run = run, .key = kv_temp(run)}, {.run = run, .key = kv_temp(run)}};
    struct buf *lo = kv_temp(run), *hi = kv_temp(run);
    uint64_t numbers[2];
    size_t same = 0;
    row_range_of_space(lo, hi, v->table, v->lo, v->hi, SPACE_HEAD);
    for (int i = 0; i < 2; i++) {
        enum status st = v->scan(v->ctx, buf_view(lo), buf_view(hi), i == 1, end_each, &ends[i]);
        if (st != ST_OK || !ends[i].found) return st;
    }
    struct bytes a = buf_view(ends[0].key), b = buf_view(ends[1].key);
    while (same < a.n && same < b.n && a.p[same] == b.p[same]) same++;
    for (int i = 0; i < 2; i++) {
        uint8_t next[8] = {0};
        struct bytes key = buf_view(ends[i].key);
        if (key.n > same) memcpy(next, key.p + same, MIN(key.n - same, sizeof next));
        numbers[i] = get_be64(next);
    }
    uint64_t width = numbers[1] - numbers[0];
    buf_put(out, a.p, same);
    buf_put_be64(out, numbers[0] + (width != UINT64_MAX ? random % (width + 1) : random));
    return ST_OK;
}

/* The first key at or behind a random place; around the end if there is none. */
enum status kv_op_randomkey(struct kv_run *run)
{
    uint64_t random = reader_u64(&run->body);
    if (!reader_done(&run->body)) return kv_malformed(run);
    uint32_t lo = run->view->lo->slot, slots = run->view->hi->slot - lo;
    if (run->view->by.kind == SINGLE) slots = 1; /* where all keys are */
    struct pick pick = {.run = run, .key = kv_temp(run)};
    uint64_t places[2] = {POSITION_OF(lo + (random >> 48) % MAX(slots, 1), random & HASH48_MAX), POSITION_OF(lo, 0)};
    struct buf *from = kv_temp(run);
    enum status st = place_ordered(run->view->by) ? random_between(run, random, from) : ST_OK;
    if (st != ST_OK) return st;
    for (int i = 0; i < 2 && !pick.found; i++) {
        struct heads walk = {.run = run, .each = pick_each, .ctx = &pick, .position = places[i]};
        if (i == 0) walk.from = buf_view(from);
        st = heads_walk(&walk, UINT64_MAX);
        if (st != ST_OK) return st;
    }
    if (pick.found) result_bulk(run->out, buf_view(pick.key));
    else result_nil(run->out);
    return ST_OK;
}

struct flush {
    struct buf *keys; /* slot u16, lp */
    uint64_t count, count_max;
    bool sealed; /* it has met such a key, whose value is elsewhere */
};

static bool flush_each(void *ctx, uint64_t position, struct bytes key, const struct kv_head *h)
{
    struct flush *f = ctx;
    f->sealed = h->seal != 0;
    if (f->count == f->count_max || f->sealed) return false;
    buf_put_u16(f->keys, (uint16_t)(position >> 48));
    buf_put_lp(f->keys, key);
    f->count++;
    return true;
}

/* Deletes heads from the cursor on; elements become garbage. One pass over the partition takes several such ops: a key
 * made behind the cursor meanwhile stays. */
enum status kv_op_flush(struct kv_run *run)
{
    uint64_t cursor = reader_u64(&run->body);
    struct flush f = {.keys = kv_temp(run), .count_max = reader_u32(&run->body)};
    struct heads walk = {.run = run, .each = flush_each, .ctx = &f};
    bool ordered = place_ordered(run->view->by);
    walk.from = reader_bytes(&run->body, reader_left(&run->body));
    if (run->body.failed || f.count_max == 0 || (ordered ? cursor != 0 : walk.from.n != 0)) return kv_malformed(run);
    struct point at;
    place_of(run->view->by, walk.from, &at);
    if (ordered && walk.from.n != 0 && !op_here(run->view, &at)) return ST_STALE;
    enum status st = start(run, cursor, &walk.position);
    if (st != ST_OK) return st;
    st = heads_walk(&walk, MAX(f.count_max, JUMPS_MIN));
    if (st != ST_OK) return st;
    if (f.sealed) return kv_error(run, "ERR the flush has stopped at a salted key: TABLE UNSALT it, and flush again");
    struct reader r = reader_of(buf_view(f.keys));
    while (reader_left(&r) != 0) {
        struct kv_key k;
        uint16_t slot = reader_u16(&r);
        st = kv_open_at(run, &k, slot, reader_lp(&r));
        if (st != ST_OK) return st;
        kv_delete(run, &k);
    }
    if (!ordered || walk.end) return kv_int(run, walk.end ? -1 : (int64_t)walk.position);
    result_bulk(run->out, buf_view(walk.key));
    return ST_OK;
}

/* ---- comparing the replicas of a multi table ---- */

struct page {
    struct buf *found;
    uint8_t which; /* enum kv_page_of */
    uint64_t now_ms, end, seen, count, most, last;
};

/* A long string's bytes are elsewhere: it may be anything but deleted. */
static bool is_listed(const struct page *p, const struct kv_head *h)
{
    struct crdt c;
    if (p->which == KV_PAGE_DELETED) return h->type == KV_STRING && kv_merge_is_spent(h->text, p->now_ms);
    if (p->which == KV_PAGE_ALL || p->which == KV_PAGE_REGISTERS || h->type != KV_STRING) return true;
    return crdt_read(h->text, &c) && (p->which == KV_PAGE_SHOWN ? crdt_kind(h->text) != 0 : crdt_has_losers(h->text));
}

static bool page_each(void *ctx, uint64_t position, struct bytes key, const struct kv_head *h)
{
    struct page *p = ctx;
    if (position >= p->end || (p->seen >= p->most && position != p->last)) return false;
    p->last = position;
    p->seen++;
    if (key.n == 0) return true; /* the replica's own */
    if (!is_listed(p, h)) return true;
    result_bulk(p->found, key);
    if (h->type != KV_STRING) result_int(p->found, 0);
    else if (p->which == KV_PAGE_REGISTERS) result_int(p->found, (int64_t)kv_register_sum(key, h->text));
    else result_int(p->found, (int64_t)kv_merge_sum(key, h->text));
    p->count++;
    return true;
}

enum status kv_op_merge_page(struct kv_run *run)
{
    uint64_t from = reader_u64(&run->body), end = reader_u64(&run->body), slot = run->op->slot;
    uint8_t which = reader_u8(&run->body);
    uint64_t count = reader_u64(&run->body);
    if (!reader_done(&run->body) || from >= end || end > HASH48_MAX + 1 || which > KV_PAGE_REGISTERS || count == 0 ||
        !(run->op->flags & OP_PLACED))
        return kv_malformed(run);
    if (slot < run->view->lo->slot || slot >= run->view->hi->slot) return ST_STALE;
    struct page p = {
        .found = kv_temp(run), .which = which, .now_ms = run->now_ms, .end = POSITION_OF(slot, 0) + end, .most = count};
    struct heads walk = {.run = run, .each = page_each, .ctx = &p, .position = POSITION_OF(slot, from)};
    enum status st = through_heads(run, count);
    if (st == ST_OK) st = heads_walk(&walk, 1);
    if (st != ST_OK) return st;
    bool more = !walk.end && walk.position < p.end;
    result_array(run->out, 2);
    result_int(run->out, more ? (int64_t)(walk.position & HASH48_MAX) : -1);
    result_array(run->out, 2 * p.count);
    buf_put_bytes(run->out, buf_view(p.found));
    return ST_OK;
}
