/* txn_erase.c - deletes retired keys, and history that is over, by range.
 * SPDX-License-Identifier: Apache-2.0
 *
 * ERASE writes no history, and that harms no reader. Only a snapshot from before the keys were retired can lead to them, and the
 * op waits until the watermark has passed that time: so retention, pins and a backup's hold all delay it. A reader whose pin was
 * lost finds last_delete above its snapshot, turns to the history, and is told that its snapshot is too old.
 *
 * The partition's count of keys has to stay exact, so the op reads the heads that it deletes, on a worker. It need not if the
 * range covers the whole partition. Retired keys that lie between live ones are deleted one by one.
 *
 * A partition also refuses ERASE while a transaction that was prepared before the retirement has intents in the range.
 * Each op counts up to 65,536 heads and deletes them with one range tombstone, or deletes 2,048 keys one by one, as in
 * a partitioned SQL table that was truncated and filled again.
 *
 * A flush, five seconds later, writes the tombstone to a file. Files of the last level that hold no live row are then
 * deleted unread (store/engine/engine_rocks_dead.cc). The range alone does not decide that, since a partitioned table
 * may have written to it again. Files with tombstones are marked for compaction until these have reached the last
 * level, which gives the remaining space back. The store then measures its partitions again, and emptied ones merge. */
#include "model/txn/txn_erase.h"

#include "base/mutation.h"
#include "model/txn/txn_internal.h"
#include "model/txn/txn_sorted.h"
#include "model/view/history_blocks.h"
#include "model/view/version_notes.h"

#define SINGLE_SHARE 32u /* of rows_max: how many rows one op deletes one by one */
#define RANGE_SHARE  64u /* of rows_max: fewer neighbours are not worth a range tombstone, which every read pays for */
#define BYTES_MAX    (16u << 20) /* that one op reads */

/* The stretch of rows that one op deals with. It begins with a *run* of rows that all go. */
struct stretch {
    struct op_view *view;
    uint64_t rows_max, seen, bytes;
    uint64_t run, run_behind_mark; /* rows of the run that nothing else hangs on */
    struct buf *singles;           /* lp: those rows as long as they are few, and such rows behind the run */
    uint64_t single_count;
    struct buf *end; /* the first row that is left; empty: none */
    bool run_ended, corrupt;
    /* ERASE */
    struct bytes suffix;
    struct buf *key, *mark;
    struct buf *owners; /* lp: keys that have elements or an expiry row */
    uint64_t owner_count;
};

static uint64_t singles_max(const struct stretch *s) { return s->rows_max / SINGLE_SHARE + 1; }
static bool is_worth_a_range(const struct stretch *s) { return s->run > s->rows_max / RANGE_SHARE; }

static bool stretch_end(struct stretch *s, struct bytes row)
{
    buf_put_bytes(s->end, row);
    return false;
}

static bool stretch_is_full(const struct stretch *s)
{
    return s->seen == s->rows_max || s->bytes >= BYTES_MAX || s->owner_count == singles_max(s) ||
           (s->run_ended && s->single_count >= singles_max(s));
}

static void stretch_add(struct stretch *s, struct bytes row)
{
    s->run += !s->run_ended;
    if (is_worth_a_range(s)) return;
    buf_put_lp(s->singles, row);
    s->single_count++;
}

/* Returns the number of rows. */
static uint64_t stretch_delete(const struct stretch *s, struct bytes lo, struct bytes hi)
{
    struct op_view *view = s->view;
    if (is_worth_a_range(s)) {
        view->del_range(view->ctx, lo, s->end->n != 0 ? buf_view(s->end) : hi);
        return s->run;
    }
    for (struct reader in = reader_of(buf_view(s->singles)); reader_left(&in) != 0;)
        view->del(view->ctx, reader_lp(&in));
    return s->single_count;
}

static bool stretch_init(struct txn_run *run, struct stretch *out)
{
    struct kv_run *kv = &run->kv;
    *out = (struct stretch){
        .view = kv->view, .rows_max = reader_varint(&kv->body), .singles = kv_temp(kv), .end = kv_temp(kv)};
    return out->rows_max != 0 && out->rows_max <= ERASE_ROWS_MAX && kv->view->del_range != NULL &&
           place_ordered(kv->view->by);
}

/* ---- keys ---- */

static bool ends_with(struct bytes key, struct bytes suffix)
{
    return key.n >= suffix.n && bytes_equal(bytes_of(key.p + key.n - suffix.n, suffix.n), suffix);
}

static bool visit_head(void *ctx, struct bytes row, struct bytes value)
{
    struct stretch *s = ctx;
    struct kv_head head;
    struct row_parts parts;
    if (stretch_is_full(s)) return stretch_end(s, row);
    s->corrupt = !kv_head_decode(value, &head);
    if (s->corrupt) return false;
    bool stands_alone = head.type == KV_STRING && !head.has_expiry && head.seal == 0;
    struct bytes key = BYTES_LIT("");
    if (s->suffix.n != 0 || !stands_alone) {
        s->corrupt = !row_parse(row, &parts);
        if (s->corrupt) return false;
        key = row_key_of(&parts, s->key);
    }
    if (!ends_with(key, s->suffix)) {
        if (is_worth_a_range(s)) return stretch_end(s, row);
        s->run_ended = true;
    } else if (stands_alone) {
        stretch_add(s, row);
        s->run_behind_mark += s->mark->n != 0 && bytes_compare(row, buf_view(s->mark)) >= 0;
    } else {
        buf_put_lp(s->owners, key);
        s->owner_count++;
    }
    s->seen++;
    s->bytes += row.n + value.n;
    return true;
}

static enum status erase_stretch(struct txn_run *run, struct stretch *s, struct intent rows)
{
    struct kv_run *kv = &run->kv;
    struct op_view *view = kv->view;
    s->key = kv_temp(kv);
    s->mark = kv_temp(kv);
    s->owners = kv_temp(kv);
    if (view->mark != NULL) row_prefix(s->mark, view->table, view->mark, SPACE_HEAD);
    enum status st = view->scan(view->ctx, rows.lo, rows.hi, false, visit_head, s);
    if (st != ST_OK || s->corrupt) return st != ST_OK ? st : ST_CORRUPT;
    for (struct reader in = reader_of(buf_view(s->owners)); reader_left(&in) != 0;) {
        struct kv_key k;
        st = kv_open_stored(kv, &k, reader_lp(&in));
        if (st != ST_OK) return st;
        kv_delete(kv, &k);
    }
    uint64_t count = stretch_delete(s, rows.lo, rows.hi);
    op_count(view, view->lo, -(int64_t)(count - s->run_behind_mark), 0, 0);
    if (view->mark != NULL) op_count(view, view->mark, -(int64_t)s->run_behind_mark, 0, 0);
    run->number = count + s->owner_count;
    return ST_OK;
}

static bool covers_partition(struct txn_run *run, struct intent rows)
{
    struct intent all = txn_range_rows(run, BYTES_LIT(""), BYTES_LIT(""));
    return bytes_equal(rows.lo, all.lo) && bytes_equal(rows.hi, all.hi);
}

static bool note_row(void *found, struct bytes row, struct bytes value)
{
    *(bool *)found = true;
    return false;
}

/* The change feed stays: its rows are not in the order of their keys. */
static enum status erase_partition(struct txn_run *run)
{
    static const enum space spaces[ERASE_RANGES_MAX] = {SPACE_HEAD,    SPACE_ELEMENT, SPACE_HISTORY,
                                                        SPACE_GARBAGE, SPACE_EXPIRY,  SPACE_ELEMENT_HISTORY};
    struct op_view *view = run->kv.view;
    const struct op_counters *counters = view->counters;
    for (size_t i = 0; i < ARRAY_COUNT(spaces); i++) {
        struct buf *lo = kv_temp(&run->kv), *hi = kv_temp(&run->kv);
        bool found = false;
        row_range_of_space(lo, hi, view->table, view->lo, view->hi, spaces[i]);
        enum status st = view->scan(view->ctx, buf_view(lo), buf_view(hi), false, note_row, &found);
        if (st != ST_OK) return st;
        if (found) view->del_range(view->ctx, buf_view(lo), buf_view(hi));
    }
    run->number = (uint64_t)counters->keys;
    op_count(view, view->lo, -counters->keys, -counters->expires, -counters->garbage);
    return ST_OK;
}

static enum status put_next_key(struct txn_run *run, const struct stretch *s, struct bytes hi)
{
    struct row_parts parts;
    struct bytes boundary = point_unit(run->kv.view->hi); /* empty at the end of the table */
    if (s->end->n != 0 && !row_parse(buf_view(s->end), &parts)) return ST_CORRUPT;
    if (s->end->n != 0) buf_put_bytes(&run->rest, row_key_of(&parts, s->key));
    else if (hi.n == 0 || bytes_compare(boundary, hi) < 0) buf_put_bytes(&run->rest, boundary);
    return ST_OK;
}

enum status txn_op_erase(struct txn_run *run)
{
    struct reader *body = &run->kv.body;
    struct op_view *view = run->kv.view;
    struct stretch s;
    bool well_formed = stretch_init(run, &s);
    struct bytes lo = reader_lp(body), hi = reader_lp(body);
    s.suffix = reader_lp(body);
    hlc_t retired = run->header.above;
    if (!well_formed || !reader_done(body) || retired == 0) return txn_malformed(run);
    if (!erase_is_due(view->counters, retired) && !MUTATION("erased_above_a_snapshot")) return ST_LOCKED;
    if (view->budget != NULL) return ST_TOO_LARGE;
    struct intent rows = txn_range_rows(run, lo, hi);
    if (bytes_compare(rows.lo, rows.hi) >= 0) return put_next_key(run, &s, hi);
    /* A transaction that was prepared before the keys were retired may have yet to write some. Later ones write none. */
    rows.mode = INTENT_DELETE;
    intents_add(&run->intents, rows);
    enum status st = txn_check_others(run, retired);
    if (!txn_going(run, st)) return st;
    bool whole = s.suffix.n == 0 && view->mark == NULL && view->counters->keys > (int64_t)(s.rows_max / RANGE_SHARE) &&
                 covers_partition(run, rows);
    st = whole ? erase_partition(run) : erase_stretch(run, &s, rows);
    if (st != ST_OK) return st;
    if (run->number != 0 && !MUTATION("erase_leaves_no_time")) view->counters->last_delete = view->ts;
    struct version_writer log = version_notes_begin(view);
    if (run->number != 0) version_writer_note(&log, &(struct version_note){NOTE_ERASED, lo, hi, s.suffix});
    version_writer_end(&log);
    return put_next_key(run, &s, hi);
}

/* ---- history ---- */

static bool visit_history(void *ctx, struct bytes row, struct bytes value)
{
    struct stretch *s = ctx;
    struct row_parts parts;
    s->corrupt = !row_parse(row, &parts);
    if (s->corrupt) return false;
    if (stretch_is_full(s) || !kv_history_may_go(s->view, &parts)) return stretch_end(s, row);
    stretch_add(s, row);
    s->seen++;
    s->bytes += row.n + value.n;
    return true;
}

enum status txn_op_erase_history(struct txn_run *run)
{
    struct op_view *view = run->kv.view;
    struct stretch s;
    struct row_parts parts;
    if (run->header.flags & TXN_FLAG_SORTED && reader_done(&run->kv.body) && place_ordered(view->by))
        return view->budget != NULL ? ST_TOO_LARGE : history_blocks_unpack_at_mark(view);
    bool well_formed = stretch_init(run, &s);
    struct bytes first = reader_lp(&run->kv.body);
    if (!well_formed || !reader_done(&run->kv.body) || !row_parse(first, &parts) || parts.table != view->table)
        return txn_malformed(run);
    if (!op_here(view, &parts.at)) return ST_STALE;
    if (view->budget != NULL) return ST_TOO_LARGE;
    struct buf *lo = kv_temp(&run->kv), *hi = kv_temp(&run->kv);
    row_range_of_space(lo, hi, view->table, view->lo, view->hi, (enum space)parts.space);
    enum status st = view->scan(view->ctx, first, buf_view(hi), false, visit_history, &s);
    if (st != ST_OK || s.corrupt) return st != ST_OK ? st : ST_CORRUPT;
    run->number = stretch_delete(&s, first, buf_view(hi));
    return ST_OK;
}
