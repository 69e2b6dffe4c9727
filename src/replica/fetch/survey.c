/* survey.c - finds all rows that an op will miss, in one pass.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The op goes on because the view *guesses*: it says that the missing row is absent. It does so only where absence is an ordinary
 * state, or one that ops report as damage: for a key, for an element of a collection, and for history. Any other miss ends the op, as
 * it did before. The catalog and multi-master tables have rules between their keys, so nothing is guessed there.
 *
 * A guess can end an op early, as when a commit finds that a key has lost its version. So the rows that op_reads tells are named
 * first. What hangs on a missing row, such as the fields of a hash, is found in the next round. */
#include "replica/fetch/survey.h"

#include "base/hash.h"
#include "base/map.h"
#include "model/txn/txn_tuples.h"
#include "replica/host/host_internal.h"
#include "store/rows/history.h"

#define GUESSES_MAX       (4 * ROW_NAMES_MAX) /* so an op ends whatever it makes of them */
#define RESULT_BYTES_MAX  (4u << 20)
#define FIRST_RANGE_BYTES (8u << 10)
#define RANGE_ROWS        16u /* that are looked for in each range of a SCAN that has several */

struct survey {
    struct op_view view;
    const struct op_view *base;
    struct op_counters counters;
    uint64_t budget, range_bytes;
    struct row_names *names;
    struct map missed; /* hashes of what has been named. A row stays missing, even if it arrives during the survey */
    unsigned guesses_left;
    bool head_was_guessed; /* the last one that was asked for */
};

static uint8_t space_of(struct bytes row)
{
    return row.n > HISTORY_SPACE_AT && get_be32(row.p) < TABLE_SYSTEM ? row.p[HISTORY_SPACE_AT] : 0;
}

static bool may_guess(struct survey *s)
{
    if (s->guesses_left == 0) return false;
    s->guesses_left--;
    return true;
}

static enum status get(struct survey *s, struct bytes row, struct bytes *out, bool whole)
{
    uint64_t hash = hash64(row, 0);
    uint8_t space = space_of(row);
    enum status st = ST_NOT_READY;
    if (map_get(&s->missed, hash) == NULL) st = (whole ? s->base->get : s->base->get_front)(s->base->ctx, row, out);
    if (space == SPACE_HEAD) s->head_was_guessed = st == ST_NOT_READY;
    if (st != ST_NOT_READY) return st;
    if (map_get(&s->missed, hash) == NULL) {
        if (!row_names_add(s->names, row)) return ST_NOT_READY;
        map_set(&s->missed, hash, s);
    }
    return (space == SPACE_HEAD || space == SPACE_ELEMENT) && may_guess(s) ? ST_NOT_FOUND : ST_NOT_READY;
}

static enum status view_get(void *survey, struct bytes row, struct bytes *out) { return get(survey, row, out, true); }
static enum status view_get_front(void *survey, struct bytes row, struct bytes *out)
{
    return get(survey, row, out, false);
}

struct watched_scan {
    bool (*each)(void *ctx, struct bytes row, struct bytes value);
    void *ctx;
    struct buf last;
};

static bool watch_row(void *ctx, struct bytes row, struct bytes value)
{
    struct watched_scan *w = ctx;
    buf_clear(&w->last);
    buf_put_bytes(&w->last, row);
    return w->each(w->ctx, row, value);
}

/* A range is named from where the scan has stopped. */
static enum status view_scan(void *survey, struct bytes lo, struct bytes hi, bool reverse,
                             bool (*each)(void *each_ctx, struct bytes row, struct bytes value), void *each_ctx)
{
    struct survey *s = survey;
    bool is_history = space_of(lo) == SPACE_HISTORY || space_of(lo) == SPACE_ELEMENT_HISTORY;
    /* An absent key may have been deleted, so the op looks for its history. But this key is most likely there. */
    if (is_history && s->head_was_guessed) return may_guess(s) ? ST_OK : ST_NOT_READY;
    struct watched_scan w = {each, each_ctx};
    enum status st = s->base->scan(s->base->ctx, lo, hi, reverse, watch_row, &w);
    if (st == ST_NOT_READY) {
        if (w.last.n != 0) *(reverse ? &hi : &lo) = buf_view(&w.last);
        bool is_new = map_set(&s->missed, hash64(lo, 1 + hash64(hi, 0)), s) == NULL;
        bool is_named = !is_new || row_names_add_range(s->names, lo, hi, reverse, s->range_bytes);
        if (is_named && is_history && may_guess(s)) st = ST_OK;
    }
    buf_deinit(&w.last);
    return st;
}

static enum status limit_result(void *ctx, uint64_t bytes) { return bytes <= RESULT_BYTES_MAX ? ST_OK : ST_TOO_LARGE; }

/* The view has nothing by which an op could change or tell anything outside the survey. */
static void survey_init(struct survey *s, const struct op_view *base, struct survey_bounds bounds,
                        struct row_names *names)
{
    bool has_rules = base->table == TABLE_CATALOG || base->by.kind == EVERYWHERE;
    *s = (struct survey){.view = {.ctx = s,
                                  .table = base->table,
                                  .by = base->by,
                                  .lo = base->lo,
                                  .hi = base->hi,
                                  .mark = base->mark,
                                  .ts = base->ts,
                                  .keep_history = base->keep_history,
                                  .counters = &s->counters,
                                  .budget = bounds.budget != 0 ? &s->budget : NULL,
                                  .get = view_get,
                                  .get_front = view_get_front,
                                  .scan = view_scan,
                                  .answers = limit_result,
                                  .intents_up_to = base->intents_up_to,
                                  .deleted_at = base->deleted_at,
                                  .deleted_after = base->deleted_after,
                                  .deleted_at_ctx = base->deleted_at_ctx,
                                  .deleted_after_ctx = base->deleted_after_ctx},
                         .base = base,
                         .counters = *base->counters,
                         .budget = bounds.budget,
                         .range_bytes = (uint64_t)FIRST_RANGE_BYTES << 2 * MIN(bounds.round, 4u),
                         .names = names,
                         .guesses_left = has_rules ? 0 : GUESSES_MAX};
}

/* ---- what op_reads tells ---- */

static void keep_hint(void *keys, struct bytes lo, struct bytes hi, bool more)
{
    struct buf *kept = keys;
    if (hi.n == 0 && kept->n < ROW_NAMES_BYTES_MAX) buf_put_lp(kept, lo);
}

/* op_reads may have borrowed a row from the view, so the hints are looked for afterwards. */
static void look_for_hints(struct survey *s, const struct op *op)
{
    struct buf keys = {0};
    struct bytes value;
    op_reads(op, &s->view, keep_hint, &keys);
    for (struct reader in = reader_of(buf_view(&keys)); reader_left(&in) != 0;)
        get(s, reader_lp(&in), &value, s->counters.retention_ms != 0);
    s->head_was_guessed = false;
    buf_deinit(&keys);
}

void survey_hints(const struct op *op, const struct op_view *view, struct row_names *out)
{
    struct survey s;
    survey_init(&s, view, (struct survey_bounds){0}, out);
    look_for_hints(&s, op);
    map_deinit(&s.missed);
}

/* ---- reads ---- */

/* The bounds of a SCAN that has several ranges; else nothing. */
static struct reader ranges_of(const struct op *op, struct txn_header *out_header)
{
    struct reader in = reader_of(op->body);
    if (op->opcode != TXN_OP_SCAN || !txn_header_get(&in, out_header) || out_header->flags & TXN_FLAG_FOLLOWS)
        return reader_of(BYTES_LIT(""));
    txn_read_options_get(op->opcode, out_header->flags, &in);
    reader_varint(&in); /* the time */
    reader_varint(&in); /* the most rows */
    struct reader rest = in;
    reader_lp(&rest);
    reader_lp(&rest);
    return !rest.failed && reader_left(&rest) != 0 ? in : reader_of(BYTES_LIT(""));
}

bool survey_passes_ranges(const struct op *op)
{
    struct txn_header header;
    struct reader ranges = ranges_of(op, &header);
    return op->opcode == TXN_OP_READ || op->opcode == TXN_OP_LOCK || reader_left(&ranges) != 0;
}

static bool count_down(void *rows_left, struct bytes row, struct bytes value) { return --*(unsigned *)rows_left != 0; }

/* Such a SCAN tries to cover all its ranges in one pass, so running it would name only one. */
static void look_for_ranges(struct survey *s, struct reader ranges, bool reverse)
{
    struct buf lo = {0}, hi = {0};
    while (reader_left(&ranges) != 0 && s->budget >= OP_ROW_COST) {
        struct bytes first = reader_lp(&ranges), end = reader_lp(&ranges);
        unsigned rows_left = RANGE_ROWS;
        if (ranges.failed || bytes_compare(first, end) >= 0) break;
        s->budget -= OP_ROW_COST;
        buf_clear(&lo);
        buf_clear(&hi);
        row_head(&lo, s->view.table, s->view.by, first);
        row_head(&hi, s->view.table, s->view.by, end);
        view_scan(s, buf_view(&lo), buf_view(&hi), reverse, count_down, &rows_left);
    }
    buf_deinit(&lo);
    buf_deinit(&hi);
}

void survey_read(const struct op *op, const struct op_view *view, hlc_t read_ts, hlc_t newest,
                 struct survey_bounds bounds, struct row_names *out)
{
    struct survey s;
    struct buf result = {0};
    struct txn_header header;
    struct reader ranges = ranges_of(op, &header);
    survey_init(&s, view, bounds, out);
    if (reader_left(&ranges) != 0 && place_ordered(view->by))
        look_for_ranges(&s, ranges, header.flags & TXN_FLAG_REVERSE);
    s.budget = bounds.budget;
    if (out->count == 0) (void)replica_run_read(op, &s.view, read_ts, newest, &result);
    buf_deinit(&result);
    map_deinit(&s.missed);
}

/* ---- entries ---- */

/* Each op runs on the rows as they are before the entry, because one that has stopped half way leaves no valid state. */
static void run_write(struct survey *s, const struct op *op, struct stage *stage, bool is_alone)
{
    struct buf result = {0};
    struct op_view staged, view = s->view;
    stage_view(stage, true, &staged);
    view.ctx = stage;
    view.get = staged.get;
    view.get_front = staged.get_front;
    view.scan = staged.scan;
    view.put = staged.put;
    view.del = staged.del;
    view.del_range = is_alone ? stage_del_range : NULL;
    stage->stable = op->body;
    stage->fresh = view.ts;
    (void)op_run(op, &view, &result);
    s->counters = *s->base->counters;
    stage_clear(stage);
    buf_deinit(&result);
}

void survey_entry(struct bytes data, const struct op_view *view, struct survey_bounds bounds, struct row_names *out)
{
    struct survey s;
    struct stage stage;
    struct op op;
    struct reader in = reader_of(data);
    uint64_t count = reader_varint(&in);
    survey_init(&s, view, bounds, out);
    stage_init(&stage, NULL);
    stage.base_get = view_get;
    stage.base_get_front = view_get_front;
    stage.base_scan = view_scan;
    stage.base_ctx = &s;
    for (uint64_t i = 0; i < count && op_decode(reader_lp(&in), &op); i++) {
        look_for_hints(&s, &op);
        if (bounds.budget != 0) run_write(&s, &op, &stage, count == 1);
        s.view.ts += op_timestamps(&op);
    }
    stage_deinit(&stage);
    map_deinit(&s.missed);
}
