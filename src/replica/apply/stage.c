/* stage.c - the rows that one entry writes, before they are put into the table of newest rows all together.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/apply/stage.h"

#include <stdlib.h>

#include "base/buf_array.h"
#include "base/hash.h"
#include "base/mem.h"
#include "model/txn/txn_parts.h"
#include "store/rows/rows_brief.h"
#include "table/place.h"

_Static_assert(ROWS_FRONT_BYTES >= OP_FRONT_BYTES && ROWS_WHOLE_BYTES >= OP_WHOLE_BYTES, "what ops are promised");

#define STAGE_KEEP  (1u << 20) /* of text */
#define INDEX_KEEP  1024u      /* slots */
#define STAGE_LARGE 4096       /* a value that is worth leaving where it is */
#define PURGE_ROWS  256        /* of an entry whose deleted keys are unlikely to be used again */
#define ROW_COST    64         /* of one more row to write, in bytes */

static enum status rows_base_get(void *ctx, struct bytes row, struct bytes *out) { return rows_get(ctx, row, out); }

static enum status rows_base_get_front(void *ctx, struct bytes row, struct bytes *out)
{
    return rows_get_front(ctx, row, out);
}

static enum status rows_base_scan(void *ctx, struct bytes lo, struct bytes hi, bool reverse,
                                  bool (*each)(void *each_ctx, struct bytes row, struct bytes value), void *each_ctx)
{
    return rows_scan(ctx, lo, hi, reverse, each, each_ctx);
}

void stage_init(struct stage *o, struct rows *rows)
{
    *o = (struct stage){.rows = rows,
                        .fresh = UINT64_MAX,
                        .base_get = rows_base_get,
                        .base_get_front = rows_base_get_front,
                        .base_scan = rows_base_scan,
                        .base_ctx = rows};
}

void stage_deinit(struct stage *o)
{
    buf_deinit(&o->text);
    buf_deinit(&o->ranges);
    buf_deinit(&o->sorted);
    buf_deinit(&o->missing);
    buf_deinit(&o->missing_hi);
    mem_free(o->list);
    mem_free(o->index);
    *o = (struct stage){0};
}

void stage_clear(struct stage *o)
{
    /* After a large entry, each small one would have to clear all its index. */
    if (o->count != 0 && o->index_cap > MAX(16 * o->count, INDEX_KEEP)) {
        mem_free(o->index);
        o->index = NULL;
        o->index_cap = 0;
    } else if (o->count != 0) {
        memset(o->index, 0, o->index_cap * sizeof *o->index);
    }
    o->count = o->ranges.n = o->sorted.n = 0;
    o->fresh = UINT64_MAX;
    o->stable = (struct bytes){0};
    buf_clear_keep(&o->text, STAGE_KEEP);
}

static struct bytes key_of(const struct stage *o, const struct stage_row *r)
{
    return bytes_of(o->text.p + r->key_at, r->key_size);
}

static struct bytes value_of(const struct stage *o, const struct stage_row *r)
{
    return bytes_of(r->outside != NULL ? r->outside : o->text.p + r->value_at, r->value_size);
}

static size_t slot_of(const struct stage *o, struct bytes key)
{
    size_t i = hash64(key, 0) & (o->index_cap - 1);
    while (o->index[i] != 0 && !bytes_equal(key_of(o, &o->list[o->index[i] - 1]), key))
        i = (i + 1) & (o->index_cap - 1);
    return i;
}

static const struct stage_row *find(const struct stage *o, struct bytes key)
{
    if (o->count == 0) return NULL;
    uint32_t at = o->index[slot_of(o, key)];
    return at != 0 ? &o->list[at - 1] : NULL;
}

static void grow_index(struct stage *o)
{
    o->index_cap = o->index_cap != 0 ? o->index_cap * 2 : 64;
    mem_free(o->index);
    o->index = mem_zalloc(o->index_cap * sizeof *o->index);
    for (size_t i = 0; i < o->count; i++) o->index[slot_of(o, key_of(o, &o->list[i]))] = (uint32_t)i + 1;
}

static struct stage_row *find_or_add(struct stage *o, struct bytes key)
{
    if ((o->count + 1) * 2 > o->index_cap) grow_index(o);
    size_t slot = slot_of(o, key);
    if (o->index[slot] != 0) {
        struct stage_row *again = &o->list[o->index[slot] - 1];
        if (again->writer != o->writer) again->writer = UINT32_MAX;
        return again;
    }
    if (o->count == o->cap) {
        o->cap = o->cap != 0 ? o->cap * 2 : 32;
        o->list = mem_realloc(o->list, o->cap * sizeof *o->list);
    }
    struct stage_row *r = &o->list[o->count++];
    *r = (struct stage_row){.key_at = o->text.n, .key_size = (uint32_t)key.n, .writer = o->writer};
    buf_put_bytes(&o->text, key);
    o->index[slot] = (uint32_t)o->count;
    return r;
}

#define SLOT_AT  4 /* after the table */
#define SPACE_AT 6

/* Is it an element of an incarnation that the entry makes? */
static bool is_fresh(const struct stage *o, struct bytes row)
{
    if (o->fresh == UINT64_MAX || row.n <= SPACE_AT || row.p[SPACE_AT] != SPACE_ELEMENT) return false;
    size_t at = row_rest_at(row);
    return at != 0 && row.n >= at + 8 && get_be64(row.p + at) >= o->fresh;
}

static enum status get(struct stage *o, struct bytes row, struct bytes *out,
                       enum status (*base_get)(void *ctx, struct bytes row, struct bytes *out))
{
    const struct stage_row *r = find(o, row);
    if (r != NULL) {
        if (r->deleted) return ST_NOT_FOUND;
        *out = value_of(o, r);
        return ST_OK;
    }
    if (is_fresh(o, row)) return ST_NOT_FOUND;
    enum status st = base_get(o->base_ctx, row, out);
    if (st == ST_NOT_READY) {
        buf_clear(&o->missing);
        buf_clear(&o->missing_hi);
        buf_put_bytes(&o->missing, row);
    }
    return st;
}

static enum status view_get(void *ctx, struct bytes row, struct bytes *out)
{
    return get(ctx, row, out, ((struct stage *)ctx)->base_get);
}

static enum status view_get_front(void *ctx, struct bytes row, struct bytes *out)
{
    return get(ctx, row, out, ((struct stage *)ctx)->base_get_front);
}

static void view_put(void *ctx, struct bytes row, struct bytes value)
{
    struct stage *o = ctx;
    if (o->diverts != NULL && o->diverts(o->diverts_ctx, row, value)) return;
    struct stage_row *r = find_or_add(o, row);
    r->deleted = false;
    r->value_size = (uint32_t)value.n;
    bool stays = value.n >= STAGE_LARGE && value.p >= o->stable.p && value.p + value.n <= o->stable.p + o->stable.n;
    r->outside = stays ? value.p : NULL;
    if (stays) return;
    if (value.n > r->value_room) { /* else over the one before: a transaction may write a piece thousands of times */
        r->value_at = o->text.n;
        r->value_room = (uint32_t)value.n;
        buf_extend(&o->text, value.n);
    }
    if (value.n != 0) memmove(o->text.p + r->value_at, value.p, value.n);
}

static void view_del(void *ctx, struct bytes row) { find_or_add(ctx, row)->deleted = true; }

void stage_del_range(void *stage, struct bytes lo, struct bytes hi)
{
    struct stage *o = stage;
    buf_put_lp(&o->ranges, lo);
    buf_put_lp(&o->ranges, hi);
}

/* A scan that merges the stage's rows of the range into those of the table. */
struct merge {
    struct stage *o;
    const struct stage_row **own; /* of the range, in scan order */
    size_t own_count, own_at;
    bool reverse, stopped;
    bool (*each)(void *ctx, struct bytes row, struct bytes value);
    void *each_ctx;
};

static bool merge_own(struct merge *m)
{
    const struct stage_row *r = m->own[m->own_at++];
    if (!r->deleted && !m->each(m->each_ctx, key_of(m->o, r), value_of(m->o, r))) m->stopped = true;
    return !m->stopped;
}

static bool merge_row(void *ctx, struct bytes row, struct bytes value)
{
    struct merge *m = ctx;
    if (is_fresh(m->o, row)) return true;
    while (m->own_at < m->own_count) {
        int c = bytes_compare(key_of(m->o, m->own[m->own_at]), row);
        if (m->reverse) c = -c;
        if (c > 0) break;
        if (!merge_own(m)) return false;
        if (c == 0) return true; /* the stage's version replaces this row */
    }
    if (!m->each(m->each_ctx, row, value)) m->stopped = true;
    return !m->stopped;
}

static __thread const struct stage *sorting; /* qsort takes no context */

static int compare_rows(const void *a, const void *b)
{
    return bytes_compare(key_of(sorting, *(const struct stage_row *const *)a),
                         key_of(sorting, *(const struct stage_row *const *)b));
}

/* How many of the sorted rows are below the key. */
static size_t sorted_below(const struct stage *o, struct bytes key)
{
    size_t lo = 0, hi = BUF_COUNT(o->sorted, uint32_t);
    while (lo < hi) {
        size_t middle = lo + (hi - lo) / 2;
        if (bytes_compare(stage_key(o, BUF_ITEMS(o->sorted, uint32_t)[middle]), key) < 0) lo = middle + 1;
        else hi = middle;
    }
    return lo;
}

/* Each scan sorts a few more rows. So a lone scan sorts next to nothing, and many scans don't each look at all rows. */
static void sort_some(struct stage *o)
{
    enum { AT_ONCE = 8 };
    size_t first = BUF_COUNT(o->sorted, uint32_t);
    for (size_t i = first; i < MIN(o->count, first + AT_ONCE); i++) {
        size_t at = sorted_below(o, stage_key(o, i));
        buf_extend(&o->sorted, sizeof(uint32_t));
        uint32_t *places = BUF_ITEMS(o->sorted, uint32_t);
        memmove(places + at + 1, places + at, (i - at) * sizeof *places);
        places[at] = (uint32_t)i;
    }
}

/* Leaves m->own in any order. */
static void find_own_rows(struct merge *m, struct bytes lo, struct bytes hi)
{
    struct stage *o = m->o;
    sort_some(o);
    const uint32_t *places = BUF_ITEMS(o->sorted, uint32_t);
    size_t sorted = BUF_COUNT(o->sorted, uint32_t), first = sorted_below(o, lo), end = first;
    while (end < sorted && bytes_compare(stage_key(o, places[end]), hi) < 0) end++;
    if (end == first && sorted == o->count) return;
    m->own = mem_alloc((end - first + o->count - sorted) * sizeof *m->own);
    for (size_t i = first; i < end; i++) m->own[m->own_count++] = &o->list[places[i]];
    for (size_t i = sorted; i < o->count; i++) {
        struct bytes key = stage_key(o, i);
        if (bytes_compare(key, lo) >= 0 && bytes_compare(key, hi) < 0) m->own[m->own_count++] = &o->list[i];
    }
}

static enum status view_scan(void *ctx, struct bytes lo, struct bytes hi, bool reverse,
                             bool (*each)(void *each_ctx, struct bytes row, struct bytes value), void *each_ctx)
{
    struct stage *o = ctx;
    struct merge m = {.o = o, .reverse = reverse, .each = each, .each_ctx = each_ctx};
    find_own_rows(&m, lo, hi);
    if (m.own_count > 1) {
        sorting = o;
        qsort(m.own, m.own_count, sizeof *m.own, compare_rows);
    }
    for (size_t i = 0; reverse && i < m.own_count / 2; i++) {
        const struct stage_row *swap = m.own[i];
        m.own[i] = m.own[m.own_count - 1 - i];
        m.own[m.own_count - 1 - i] = swap;
    }
    enum status st = o->base_scan(o->base_ctx, lo, hi, reverse, merge_row, &m);
    while (st == ST_OK && !m.stopped && m.own_at < m.own_count) merge_own(&m);
    mem_free(m.own);
    if (st == ST_NOT_READY) {
        buf_clear(&o->missing);
        buf_clear(&o->missing_hi);
        buf_put_bytes(&o->missing, lo);
        buf_put_bytes(&o->missing_hi, hi);
    }
    return st;
}

struct bytes stage_key(const struct stage *o, size_t at) { return key_of(o, &o->list[at]); }

void stage_view(struct stage *o, bool writable, struct op_view *out)
{
    *out = (struct op_view){.ctx = o, .get = view_get, .get_front = view_get_front, .scan = view_scan};
    if (writable) {
        out->put = view_put;
        out->del = view_del;
    }
}

size_t stage_bytes(const struct stage *o)
{
    size_t outside = 0;
    for (size_t i = 0; i < o->count; i++) outside += o->list[i].outside != NULL ? o->list[i].value_size : 0;
    return o->text.n + outside + o->count * ROW_COST;
}

static bool may_go_early(const struct stage *o, const struct stage_row *r)
{
    return !r->deleted && (o->unseen || is_fresh(o, key_of(o, r)) || txn_is_part_row(key_of(o, r)));
}

enum status stage_put_early(struct stage *o, size_t bytes_max, size_t *at, struct error *err)
{
    size_t i = *at, bytes = 0;
    rows_through_begin(o->rows);
    for (; i < o->count && bytes < bytes_max; i++) {
        struct stage_row *r = &o->list[i];
        if (!may_go_early(o, r)) continue;
        rows_through_put(o->rows, key_of(o, r), value_of(o, r));
        bytes += r->key_size + r->value_size + ROW_COST;
    }
    enum status st = rows_through_end(o->rows, err);
    if (st != ST_OK) return st;
    for (size_t k = *at; k < i; k++) {
        struct stage_row *r = &o->list[k];
        r->early = may_go_early(o, r);
    }
    *at = i;
    return ST_OK;
}

static void commit_past(struct stage *o)
{
    enum { AT_ONCE = 32 };
    uint32_t hints[AT_ONCE];
    for (size_t first = 0; first < o->count; first += AT_ONCE) {
        size_t count = MIN(o->count - first, (size_t)AT_ONCE);
        for (size_t i = 0; i < count; i++) hints[i] = rows_hint(o->rows, stage_key(o, first + i));
        rows_warm(o->rows, hints, count);
        for (const struct stage_row *r = o->list + first; r < o->list + first + count; r++) {
            struct bytes value = value_of(o, r);
            if (!r->early) rows_write_past(o->rows, key_of(o, r), r->deleted ? NULL : &value);
        }
    }
}

/* Rows that are only ever scanned would make the row cache grow with the writes instead of the data. History is of that kind, and so
 * are the entries of an index that is never read by keys. */
static bool is_brief(const struct stage *o, const struct stage_row *r)
{
    struct bytes row = key_of(o, r);
    uint8_t space = row.n > SPACE_AT && get_be32(row.p) < TABLE_SYSTEM ? row.p[SPACE_AT] : 0;
    if (space == SPACE_HISTORY || space == SPACE_ELEMENT_HISTORY || space == SPACE_CHANGE) return true;
    if (o->brief) return !r->deleted;
    if (space != SPACE_HEAD || get_be16(row.p + SLOT_AT) != SLOT_ORDERED) return false;
    return r->deleted ? o->count >= PURGE_ROWS : !rows_may_keep_group_of(o->rows, row);
}

void stage_commit(struct stage *o)
{
    for (struct reader in = reader_of(buf_view(&o->ranges)); reader_left(&in) != 0;) {
        struct bytes lo = reader_lp(&in);
        rows_delete_range(o->rows, lo, reader_lp(&in));
    }
    if (o->past) commit_past(o);
    for (size_t i = 0; !o->past && i < o->count; i++) {
        const struct stage_row *r = &o->list[i];
        if (r->early) continue;
        bool brief = is_brief(o, r);
        if (r->deleted) (brief ? rows_delete_brief : rows_delete)(o->rows, key_of(o, r));
        else if (brief) rows_put_brief(o->rows, key_of(o, r), value_of(o, r));
        else if (o->cold) rows_put_cold(o->rows, key_of(o, r), value_of(o, r));
        else rows_put(o->rows, key_of(o, r), value_of(o, r));
    }
    stage_clear(o);
}
