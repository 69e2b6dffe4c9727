/* cold_rows.c - names the rows of a large write, if a sample of them shows that it would wait for the disk.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/fetch/cold_rows.h"

#include "model/txn/txn.h"
#include "model/txn/txn_new_key.h"
#include "replica/host/host_internal.h"

#define SAMPLES           32u
#define MANY_ROWS         128u /* an op that runs on the loop and names fewer holds up its partition only for a few reads */
#define SAMPLE_STEP       16u          /* among the rows of such an op */
#define RUN_KEYS          1024u        /* of a piece, for which one range is read */
#define PROBED_KEYS       16u          /* at the start of each run */
#define ROWS_PER_KEY      4u           /* in a range of neighbours, at most */
#define HISTORY_BYTES     (256u << 10) /* of one read */
#define HISTORY_READS_MAX 4u           /* for a piece; if those are not enough, its heads are read instead */

struct look {
    struct rows *rows;
    struct row_names *names;
    struct buf samples; /* lp each */
    bool may_name_history;
};

/* ---- a step of a large commit, which a worker runs on the engine ---- */

bool entry_is_bulk_step(const struct entry *e, struct op *out)
{
    struct reader in = reader_of(entry_data(e));
    return reader_varint(&in) == 1 && op_decode(reader_lp(&in), out) && txn_bulk_attempt(out) != 0;
}

static enum status get_or_name(void *ctx, struct bytes row, struct bytes *out)
{
    struct look *look = ctx;
    enum status st = rows_get(look->rows, row, out);
    if (st == ST_NOT_READY) row_names_add(look->names, row);
    return st;
}

static void ignore_hint(void *ctx, struct bytes lo, struct bytes hi, bool more) {}

/* The samples lie at even distances in the bytes of the items. */
static bool piece_is_cold(struct rows *rows, const struct op_view *view, struct bytes items)
{
    struct txn_item item;
    struct buf row = {0};
    bool is_cold = false;
    size_t next_at = 0;
    for (struct reader in = reader_of(items); !is_cold && txn_item_get(&in, &item);) {
        size_t at = items.n - reader_left(&in);
        if (at < next_at || !txn_item_reads_head(item.kind) || txn_item_is_new_key(&item)) continue;
        next_at = at + items.n / SAMPLES;
        buf_clear(&row);
        row_head(&row, view->table, view->by, item.key);
        is_cold = !rows_engine_has_at_hand(rows, buf_view(&row));
    }
    buf_deinit(&row);
    return is_cold;
}

static void name_row(void *names, struct bytes lo, struct bytes hi, bool more) { row_names_add(names, lo); }

struct run {
    struct bytes first, last; /* of the keys that its range covers */
    unsigned covered, keys;
};

static void name_run(const struct run *run, const struct op_view *view, struct row_names *out)
{
    struct buf lo = {0}, hi = {0};
    if (run->covered == 0) return;
    row_head(&lo, view->table, view->by, run->first);
    row_head(&hi, view->table, view->by, run->last);
    buf_put_u8(&hi, 0);
    if (bytes_compare(buf_view(&lo), buf_view(&hi)) < 0)
        row_names_add_run(out, buf_view(&lo), buf_view(&hi), run->covered * ROWS_PER_KEY);
    buf_deinit(&lo);
    buf_deinit(&hi);
}

/* Names a range for the first covered_max keys of each run. */
static void name_runs(struct bytes items, const struct op_view *view, unsigned covered_max, struct row_names *out)
{
    struct run run = {0};
    struct txn_item item;
    struct bytes previous = {0};
    for (struct reader in = reader_of(items); txn_item_get(&in, &item);) {
        if (!txn_item_reads_head(item.kind) || txn_item_is_new_key(&item)) continue;
        int order = run.keys != 0 ? bytes_compare(item.key, previous) : 1;
        if (order == 0) continue;
        previous = item.key;
        if (order < 0 || run.keys == RUN_KEYS) {
            name_run(&run, view, out);
            run = (struct run){0};
        }
        if (run.keys++ >= covered_max) continue;
        if (run.covered++ == 0) run.first = item.key;
        run.last = item.key;
    }
    name_run(&run, view, out);
}

static enum cold_stage next_stage(const struct cold_search *search, struct rows *rows, const struct op_view *view,
                                  struct bytes items)
{
    if (search->stage == COLD_UNSEEN && !piece_is_cold(rows, view, items)) return COLD_SCANNABLE;
    if (search->stage == COLD_UNSEEN) return view->by.kind == ORDERED ? COLD_PROBING : COLD_KEYS_NAMED;
    ASSERT(search->stage == COLD_PROBING || search->stage == COLD_READING);
    if (fetch_set_has_long_run(search->rows)) return COLD_KEYS_NAMED;
    return search->stage == COLD_PROBING ? COLD_READING : COLD_SCANNABLE;
}

static enum status scan_or_name(void *ctx, struct bytes lo, struct bytes hi, bool reverse,
                                bool (*each)(void *each_ctx, struct bytes row, struct bytes value), void *each_ctx)
{
    struct look *look = ctx;
    enum status st = rows_scan(look->rows, lo, hi, reverse, each, each_ctx);
    if (st == ST_NOT_READY && look->may_name_history) row_names_add_range(look->names, lo, hi, reverse, HISTORY_BYTES);
    return st;
}

static bool name_piece(struct look *look, const struct op *op, struct op_view *view, uint32_t earlier,
                       struct cold_search *search)
{
    struct buf room = {0};
    view->get = get_or_name;
    view->scan = scan_or_name;
    look->may_name_history = search->stage == COLD_UNSEEN && search->history_reads < HISTORY_READS_MAX;
    struct bytes items = txn_step_items(op, view, earlier, ignore_hint, NULL);
    if (look->names->count != 0) return false;
    items = txn_step_items_read(op, view, items, &room);
    if (look->names->count != 0) search->history_reads++;
    else search->stage = next_stage(search, look->rows, view, items);
    if (search->stage == COLD_PROBING) name_runs(items, view, PROBED_KEYS, look->names);
    if (search->stage == COLD_READING) name_runs(items, view, RUN_KEYS, look->names);
    if (search->stage == COLD_KEYS_NAMED) txn_name_heads(items, view, name_row, look->names);
    buf_deinit(&room);
    return search->stage >= COLD_SCANNABLE || look->names->count == 0;
}

/* ---- any other op ---- */

static enum status get_front(void *look, struct bytes row, struct bytes *out)
{
    return rows_get_front(((struct look *)look)->rows, row, out);
}

static void name_and_sample(void *ctx, struct bytes lo, struct bytes hi, bool more)
{
    struct look *look = ctx;
    if (hi.n != 0 || !row_names_add(look->names, lo)) return;
    if (look->names->count % SAMPLE_STEP == 0 && look->names->count <= SAMPLES * MANY_ROWS)
        buf_put_lp(&look->samples, lo);
}

static void name_op(struct look *look, const struct op *op, struct op_view *view, bool whole)
{
    struct bytes value;
    bool is_cold = false;
    view->get = get_front;
    op_reads(op, view, name_and_sample, look);
    struct reader in = reader_of(buf_view(&look->samples));
    while (look->names->count >= MANY_ROWS && !is_cold && reader_left(&in) != 0) {
        struct bytes row = reader_lp(&in);
        is_cold = (whole ? rows_get : rows_get_front)(look->rows, row, &value) == ST_NOT_READY &&
                  !rows_engine_has_at_hand(look->rows, row);
    }
    if (!is_cold) row_names_deinit(look->names);
    buf_deinit(&look->samples);
}

bool cold_rows_name(struct replica *r, const struct op *op, uint32_t earlier, struct cold_search *search,
                    struct row_names *out)
{
    struct look look = {r->host->rows, out};
    struct op_view view = {
        .ctx = &look, .table = r->table, .by = r->by, .lo = &r->lo, .hi = &r->hi, .counters = &r->counters};
    ASSERT(out->count == 0);
    if (txn_bulk_attempt(op) != 0) return name_piece(&look, op, &view, earlier, search);
    name_op(&look, op, &view, r->counters.retention_ms != 0);
    return true;
}
