/* history_blocks.c - the history of neighbouring heads that one commit has changed, many in a row.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/view/history_blocks.h"

#include "base/mutation.h"
#include "store/rows/history.h"

/* A reader of one key goes through a whole block. */
#define BLOCK_BYTES (16u << 10)
#define BLOCK_ROWS  256u
#define STAMP       8u

static void set_row(struct buf *out, struct bytes row, enum space space)
{
    ASSERT(row.p != NULL && row.n >= HISTORY_KEY_MIN);
    buf_clear(out);
    buf_put_bytes(out, row);
    out->p[HISTORY_SPACE_AT] = (uint8_t)space;
}

static bool is_ordered(struct bytes row, enum space space)
{
    return row.n >= HISTORY_KEY_MIN && get_be16(row.p + 4) == SLOT_ORDERED && row.p[HISTORY_SPACE_AT] == space;
}

static bool is_block(struct bytes row)
{
    size_t at = row_unit_end(row);
    return at != 0 && row.n == at + 8 + STAMP && get_be64(row.p + at) == 0;
}

static hlc_t stamp_of(struct bytes row) { return get_be64(row.p + row.n - STAMP); }

/* Without its time. */
static struct bytes first_row_of(struct bytes block)
{
    struct reader in = reader_of(block);
    reader_u8(&in);
    reader_varint(&in);
    return reader_lp(&in);
}

/* Calls each for the rows where blocks lie, from the key of a row on to the partition's end. */
static enum status scan_blocks_from(struct op_view *view, struct bytes row,
                                    bool (*each)(void *ctx, struct bytes row, struct bytes value), void *ctx)
{
    struct buf lo = {0}, hi = {0};
    size_t unit_end = row_unit_end(row);
    row_range_of_space(&lo, &hi, view->table, view->lo, view->hi, SPACE_ELEMENT_HISTORY);
    set_row(&lo, bytes_of(row.p, unit_end != 0 ? unit_end : row.n), SPACE_ELEMENT_HISTORY);
    enum status st = ST_OK;
    if (bytes_compare(buf_view(&lo), buf_view(&hi)) < 0)
        st = view->scan(view->ctx, buf_view(&lo), buf_view(&hi), false, each, ctx);
    buf_deinit(&lo);
    buf_deinit(&hi);
    return st;
}

/* ---- writing ---- */

static bool check_room(void *ctx, struct bytes row, struct bytes value)
{
    struct block_writer *w = ctx;
    struct bytes first = is_block(row) ? first_row_of(value) : bytes_of(row.p, row_unit_end(row));
    set_row(&w->key, first.n >= HISTORY_KEY_MIN ? first : bytes_of(row.p, HISTORY_KEY_MIN), SPACE_HISTORY);
    w->packs = bytes_compare(buf_view(&w->last), buf_view(&w->key)) < 0 || MUTATION("history_blocks_overlap");
    return false;
}

enum status block_writer_begin(struct block_writer *w, struct op_view *view, struct bytes first, struct bytes last,
                               hlc_t superseded)
{
    ASSERT(is_ordered(first, SPACE_HEAD) && bytes_compare(first, last) <= 0);
    *w = (struct block_writer){.view = view, .superseded = superseded, .packs = true};
    if (view->mark != NULL) row_prefix(&w->mark, view->table, view->mark, SPACE_HEAD);
    set_row(&w->last, last, SPACE_HISTORY);
    enum status st = scan_blocks_from(view, first, check_room, w); /* invariant 1 */
    buf_clear(&w->last);
    return st;
}

static void close_block(struct block_writer *w)
{
    if (w->count == 0) return;
    set_row(&w->key, buf_view(&w->last), SPACE_ELEMENT_HISTORY);
    buf_put_be64(&w->key, 0);
    buf_put_be64(&w->key, w->superseded);
    w->view->put(w->view->ctx, buf_view(&w->key), buf_view(&w->value));
    buf_clear(&w->last);
    buf_clear(&w->value);
    w->count = 0;
}

void block_writer_add(struct block_writer *w, struct bytes head_row, struct bytes old_value)
{
    if (w->mark.n != 0 && bytes_compare(head_row, buf_view(&w->mark)) >= 0) { /* invariant 2 */
        close_block(w);
        buf_clear(&w->mark);
    }
    if (w->count == BLOCK_ROWS || w->value.n + old_value.n > BLOCK_BYTES) close_block(w);
    set_row(&w->key, head_row, SPACE_HISTORY);
    if (!w->packs) {
        buf_put_be64(&w->key, w->superseded);
        buf_clear(&w->value);
        history_value(&w->value, true, old_value);
        w->view->put(w->view->ctx, buf_view(&w->key), buf_view(&w->value));
        return;
    }
    size_t shared = 0;
    while (shared < w->last.n && shared < w->key.n && w->last.p[shared] == w->key.p[shared]) shared++;
    if (w->count++ == 0) buf_put_u8(&w->value, 1);
    buf_put_varint(&w->value, shared);
    buf_put_lp(&w->value, bytes_of(w->key.p + shared, w->key.n - shared));
    buf_put_varint(&w->value, 1 + old_value.n);
    history_value(&w->value, true, old_value);
    struct buf spare = w->last;
    w->last = w->key;
    w->key = spare;
}

void block_writer_end(struct block_writer *w)
{
    close_block(w);
    buf_deinit(&w->mark);
    buf_deinit(&w->last);
    buf_deinit(&w->key);
    buf_deinit(&w->value);
}

/* ---- reading ---- */

/* A copy of a block, and the history row of it that comes next. */
struct block_reader {
    struct buf block_row, block;
    struct reader in;
    struct buf row; /* empty: there is none left */
    struct bytes value;
};

static void block_next(struct block_reader *b)
{
    if (reader_left(&b->in) == 0) {
        buf_clear(&b->row);
        return;
    }
    uint64_t shared = reader_varint(&b->in);
    struct bytes rest = reader_lp(&b->in);
    b->value = reader_lp(&b->in);
    b->in.failed = b->in.failed || shared > b->row.n;
    b->row.n = b->in.failed ? 0 : shared;
    if (b->in.failed) return;
    buf_put_bytes(&b->row, rest);
    buf_put_be64(&b->row, stamp_of(buf_view(&b->block_row)));
}

static void block_open(struct block_reader *b, struct bytes row, struct bytes value)
{
    set_row(&b->block_row, row, SPACE_ELEMENT_HISTORY);
    buf_clear(&b->block);
    buf_put_bytes(&b->block, value);
    b->in = reader_of(buf_view(&b->block));
    reader_u8(&b->in);
    block_next(b);
}

static void block_reader_deinit(struct block_reader *b)
{
    buf_deinit(&b->block_row);
    buf_deinit(&b->block);
    buf_deinit(&b->row);
}

struct merge {
    struct block_reader block;
    struct bytes hi;
    hlc_t after;
    bool (*each)(void *ctx, struct bytes row, struct bytes value);
    void *ctx;
    bool stopped;
};

static bool open_next_block(void *ctx, struct bytes row, struct bytes value)
{
    struct merge *m = ctx;
    if (!is_block(row) || bytes_compare(first_row_of(value), m->hi) >= 0) return false;
    if (stamp_of(row) <= m->after || bytes_compare(row, buf_view(&m->block.block_row)) <= 0) return true;
    block_open(&m->block, row, value);
    return false;
}

static void give_packed_below(struct merge *m, struct bytes end)
{
    struct block_reader *b = &m->block;
    for (; !m->stopped && b->row.n != 0 && bytes_compare(buf_view(&b->row), end) < 0; block_next(b))
        m->stopped = !m->each(m->ctx, buf_view(&b->row), b->value);
}

static bool give_merged(void *ctx, struct bytes row, struct bytes value)
{
    struct merge *m = ctx;
    give_packed_below(m, row);
    m->stopped = m->stopped || !m->each(m->ctx, row, value);
    return !m->stopped;
}

/* A scan's callback must not call the view, so this takes turns: one block, then the ordinary rows up to that block's end. */
enum status history_scan(struct op_view *view, struct bytes lo, struct bytes hi, hlc_t after,
                         bool (*each)(void *ctx, struct bytes row, struct bytes value), void *ctx)
{
    if (!is_ordered(lo, SPACE_HISTORY)) return view->scan(view->ctx, lo, hi, false, each, ctx);
    struct merge m = {.hi = hi, .after = after, .each = each, .ctx = ctx};
    struct block_reader *b = &m.block;
    struct buf at = {0}, end = {0};
    enum status st = ST_OK;
    buf_put_bytes(&at, lo);
    while (st == ST_OK && !m.stopped && bytes_compare(buf_view(&at), hi) < 0) {
        st = scan_blocks_from(view, buf_view(&at), open_next_block, &m);
        if (st != ST_OK) break;
        while (b->row.n != 0 && bytes_compare(buf_view(&b->row), buf_view(&at)) < 0) block_next(b);
        bool has_block = b->block.n != 0;
        if (has_block) {
            set_row(&end, bytes_of(b->block_row.p, b->block_row.n - 8 - STAMP), SPACE_HISTORY);
            buf_put_be64(&end, UINT64_MAX);
        }
        struct bytes to = has_block && bytes_compare(buf_view(&end), hi) < 0 ? buf_view(&end) : hi;
        if (bytes_compare(to, buf_view(&at)) > 0) {
            st = view->scan(view->ctx, buf_view(&at), to, false, give_merged, &m);
            if (st == ST_OK) give_packed_below(&m, to);
            buf_clear(&at);
            buf_put_bytes(&at, to);
        }
        if (st == ST_OK && b->in.failed) st = ST_CORRUPT;
        buf_clear(&b->block);
        buf_clear(&b->row);
    }
    block_reader_deinit(b);
    buf_deinit(&at);
    buf_deinit(&end);
    return st;
}

static bool raise_start(void *start, struct bytes row, struct bytes value)
{
    struct buf first = {0};
    if (!is_block(row) || first_row_of(value).n < HISTORY_KEY_MIN) return false;
    set_row(&first, first_row_of(value), SPACE_HEAD);
    if (bytes_compare(buf_view(&first), buf_view(start)) > 0) set_row(start, buf_view(&first), SPACE_HEAD);
    buf_deinit(&first);
    return false;
}

enum status history_blocks_narrow(struct op_view *view, struct buf *start, struct bytes hi)
{
    struct buf from = {0}, to = {0};
    if (!is_ordered(buf_view(start), SPACE_HEAD)) return ST_OK;
    set_row(&from, buf_view(start), SPACE_ELEMENT_HISTORY);
    set_row(&to, hi, is_ordered(hi, SPACE_HEAD) ? SPACE_ELEMENT_HISTORY : SPACE_ELEMENT_HISTORY + 1);
    enum status st = view->scan(view->ctx, buf_view(&from), buf_view(&to), true, raise_start, start);
    buf_deinit(&from);
    buf_deinit(&to);
    return st;
}

/* ---- splits ---- */

bool history_block_spans(struct bytes row, struct bytes value, const struct point *at)
{
    struct row_parts first;
    return is_block(row) && row_parse(first_row_of(value), &first) && point_compare(&first.at, at) < 0;
}

struct unpacking {
    const struct point *mark;
    struct block_reader block;
};

static bool open_if_spans(void *ctx, struct bytes row, struct bytes value)
{
    struct unpacking *u = ctx;
    if (history_block_spans(row, value, u->mark)) block_open(&u->block, row, value);
    return false;
}

enum status history_blocks_unpack_at_mark(struct op_view *view)
{
    struct unpacking u = {.mark = view->mark};
    struct block_reader *b = &u.block;
    struct buf mark = {0};
    if (view->mark == NULL) return ST_OK;
    row_prefix(&mark, view->table, view->mark, SPACE_HEAD);
    enum status st = scan_blocks_from(view, buf_view(&mark), open_if_spans, &u);
    for (; st == ST_OK && b->row.n != 0; block_next(b)) view->put(view->ctx, buf_view(&b->row), b->value);
    if (st == ST_OK && b->block.n != 0) view->del(view->ctx, buf_view(&b->block_row));
    if (b->in.failed) st = ST_CORRUPT;
    block_reader_deinit(b);
    buf_deinit(&mark);
    return st;
}
