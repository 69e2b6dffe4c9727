/* segment_build.c - makes column segments: from rows, from a segment and its changes, or from a segment that lacks columns.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A new segment has the committed rows of its range at the scan's snapshot, except at its stale keys. There it may have an outdated
 * row, or none. A comparison finds these keys too, also in a file, as an outdated row has its old version or NO_VERSION. */
#include "base/diag.h"
#include "base/mutation.h"
#include "sql/catalog/grant_changes.h"
#include "sql/storage/segments/segment_scan_internal.h"

enum {
    DRAFT_BYTES_MAX = 32 << 20,      /* of a segment before it is packed; less in a small cache */
    PACKED_ON_LOOP_BYTES = 64 << 10, /* a worker packs a larger draft */
    FOLDS_PER_SCAN = 2, /* that could wait: segments that fill up together should not all delay one query */
    /* A column that no scan has wanted is left out if its values are longer than this on average. Once reports have come back for
     * one such column, they are likely to want others, which cost less to take along than to read the rows for again. */
    FIRST_VALUE_BYTES = 64,
    LATER_VALUE_BYTES = 256,
};

#define BUILD_AWAITED_NS (2 * NS_PER_S)
#define NO_VERSION       DATA_OWN_VERSION /* no committed row has it */

struct build {
    struct cached_segment *segment; /* NULL: none is being made */
    struct segment_draft draft;
    size_t rows_max;
    struct buf stale_keys;               /* each lp, beside the transaction's own */
    const struct column_segment *others; /* has the columns that the draft lacks; or NULL */
};

/* Tells other scans that the segment which begins at a key is being made. */
struct claim {
    struct link in_table;
    struct buf lo;
    bool is_held;
};

size_t segment_draft_bytes_max(const struct segment_scan *scan)
{
    return MIN(scan->runtime->engine->options.column_cache_bytes / 4, (size_t)DRAFT_BYTES_MAX);
}

/* ---- drafts ---- */

/* The draft counts against the cache with its largest size. NULL if there is no room for that. A segment that will have a file is
 * worth making even if it has to push out one that has just been used. */
static struct cached_segment *reserve_segment(struct segment_scan *scan, struct bytes lo)
{
    struct cached_segment *segment = cached_segment_new(scan->table, lo);
    size_t bytes = segment_draft_bytes_max(scan);
    bool will_be_stored = segment_store_has_room(store_of(scan), segment_table_key(scan->table), bytes);
    if (cache_item_resize(&segment->item, bytes, will_be_stored ? UINT64_MAX : scan->used_before)) return segment;
    cache_item_release(&segment->item);
    return NULL;
}

bool segment_build_has_room(struct segment_scan *scan)
{
    struct cached_segment *trial = reserve_segment(scan, BYTES_LIT(""));
    if (trial != NULL) cache_item_release(&trial->item);
    return trial != NULL;
}

static bool begin_build(struct segment_scan *scan, struct bytes lo, const bool *has, struct build *build)
{
    struct segment_table *table = scan->table;
    build->segment = reserve_segment(scan, lo);
    if (build->segment == NULL) return false;
    segment_table_lock(table);
    segment_draft_init(&build->draft, table->types, table->column_count, has, table->needed,
                       has != NULL ? LATER_VALUE_BYTES : FIRST_VALUE_BYTES);
    segment_table_unlock(table);
    return true;
}

static void end_build(struct build *build)
{
    if (build->segment != NULL) cache_item_release(&build->segment->item);
    build->segment = NULL;
    segment_draft_deinit(&build->draft);
    buf_deinit(&build->stale_keys);
}

/* How many rows to add next, judged by the size of those that it has. 0: it is full. */
static size_t build_room(const struct segment_scan *scan, const struct build *build)
{
    size_t rows = build->draft.segment.row_count, bytes = build->draft.bytes, bytes_max = segment_draft_bytes_max(scan);
    if (rows == 0) return 1;
    if (bytes >= bytes_max) return 0;
    return MIN(MIN((bytes_max - bytes) / (bytes / rows) + 1, build->rows_max - rows), (size_t)DRAFT_ROWS);
}

static void pack_draft(void *ctx)
{
    struct build *build = ctx;
    segment_draft_pack(&build->draft, &build->segment->columns);
    if (build->others != NULL) column_segment_fill_up(&build->segment->columns, build->others);
}

static void put_keys_within(struct bytes keys, struct data_range range, struct buf *out)
{
    for (struct reader in = reader_of(keys); reader_left(&in) != 0;) {
        struct bytes key = reader_lp(&in);
        if (bytes_compare(key, range.lo) >= 0 && is_below(key, range.hi)) buf_put_lp(out, key);
    }
}

/* The transaction's own keys are listed again: a routine may have written more since the rows' scan was opened. The earlier list
 * counts too, as that scan may have seen writes that a savepoint has undone. */
static bool list_stale_keys(struct segment_scan *scan, struct build *build, bool *out_shared, struct sql_error *err)
{
    struct sql_runtime *runtime = scan->runtime;
    struct data_range range = cached_segment_range(build->segment);
    struct buf own = {0};
    enum status st = txn_share_unwritten(runtime->data, scan->rows_table, range_without_marker(scan->relation, range),
                                         &own, out_shared, runtime->data_error);
    put_keys_within(buf_view(&own), range, &build->stale_keys);
    put_keys_within(buf_view(&scan->own_keys), range, &build->stale_keys);
    buf_deinit(&own);
    return runtime_ok(runtime, st, err);
}

static bool finish_build(struct segment_scan *scan, struct build *build, struct bytes hi, struct sql_error *err)
{
    struct sql_runtime *runtime = scan->runtime;
    struct cached_segment *segment = build->segment;
    bool shared;
    set_key(&segment->hi, hi);
    if (build->draft.bytes <= PACKED_ON_LOOP_BYTES && build->others == NULL) pack_draft(build);
    else if (!runtime_ok(runtime, data_offload(runtime->data, pack_draft, build, runtime->data_error), err))
        return false;
    diag(DIAG_DEBUG, "columns.%s oid=%u rows=%zu", build->others != NULL ? "added" : "packed", scan->relation->oid,
         segment->columns.row_count);
    if (!list_stale_keys(scan, build, &shared, err)) return false;
    segment->as_of = snapshot_of(scan);
    set_key(&segment->stale_keys, buf_view(&build->stale_keys));
    if (cached_segment_recount(segment, scan->used_before) && shared && !scan->only_prepares)
        cached_segment_list(segment);
    if (!shared) return true;
    struct stored_segment *stored = segment_store_add(store_of(scan), segment_table_key(scan->table),
                                                      cached_segment_range(segment), &segment->columns);
    segment_table_lock(scan->table);
    segment->stored = stored;
    segment_table_unlock(scan->table);
    return true;
}

static void take_segment(struct segment_scan *scan, struct build *build)
{
    if (scan->segment != NULL) cache_item_release(&scan->segment->item);
    scan->segment = build->segment;
    build->segment = NULL;
}

/* ---- one scan builds for all ---- */

static bool is_claimed(const struct segment_table *table, struct bytes lo)
{
    for (struct link *k = list_first(&table->builds); k != NULL; k = list_next(&table->builds, k))
        if (bytes_equal(buf_view(&CONTAINER_OF(k, struct claim, in_table)->lo), lo)) return true;
    return false;
}

/* A dashboard starts many reports at once, and each would read and pack the same rows. So a scan waits for a segment that another
 * is making. The other scan needs nothing from this one or from its own client to finish. But its user's weight may be low, so the
 * wait is limited. There is no claim if the cache has a segment at `lo` by then, other than scan->segment. */
static bool claim_build(struct segment_scan *scan, struct bytes lo, struct claim *claim, struct sql_error *err)
{
    struct segment_table *table = scan->table;
    for (uint64_t waited_ns = 0;; waited_ns += SEGMENT_SCAN_PAUSE_NS) {
        segment_table_lock(table);
        const struct cached_segment *made = segment_table_find(table, lo);
        bool is_made = made != NULL && made != scan->segment && bytes_compare(buf_view(&made->lo), lo) <= 0;
        bool waits = !is_made && waited_ns < BUILD_AWAITED_NS && is_claimed(table, lo);
        claim->is_held = !is_made && !waits;
        if (claim->is_held) {
            buf_put_bytes(&claim->lo, lo);
            list_push_back(&table->builds, &claim->in_table);
        }
        segment_table_unlock(table);
        if (!waits) return true;
        if (!segment_scan_pause(scan, err)) return false;
    }
}

static void end_claim(struct segment_scan *scan, struct claim *claim)
{
    segment_table_lock(scan->table);
    link_remove(&claim->in_table);
    segment_table_unlock(scan->table);
    buf_deinit(&claim->lo);
}

/* ---- from rows ---- */

static struct bytes stored_key(struct segment_scan *scan, struct bytes key)
{
    return placement_rotates_keys(&scan->relation->placement) ? placed_key_to_stored(&scan->scratch, key) : key;
}

/* Takes so many rows of the page. */
static bool add_rows(struct segment_scan *scan, struct build *build, size_t count, struct sql_error *err)
{
    struct draft_row rows[DRAFT_ROWS], *next = rows;
    arena_reset(&scan->scratch);
    for (; count != 0; count--, scan->page++, scan->page_left--) {
        struct value *values = scan->page->values;
        if (scan->page->version == DATA_OWN_VERSION) continue;
        if (!segment_scan_add_derived(scan, &values, err)) return false;
        *next++ = (struct draft_row){stored_key(scan, scan->page->key), values, scan->page->version};
    }
    segment_draft_add(&build->draft, rows, (size_t)(next - rows));
    return true;
}

/* Ends with the first row that does not fit, or with the stretch. */
static bool fill_from_rows(struct segment_scan *scan, struct build *build, struct sql_error *err)
{
    for (;;) {
        if (scan->page_left == 0 &&
            (!runtime_poll(scan->runtime, err) || !table_scan_next(scan->rows, &scan->page, &scan->page_left, err)))
            return false;
        if (scan->page_left == 0) {
            segment_scan_close_rows(scan);
            return finish_build(scan, build, buf_view(&scan->rows_hi), err);
        }
        size_t room = build_room(scan, build);
        if (room == 0) {
            set_key(&scan->rows_lo, stored_key(scan, scan->page->key));
            return finish_build(scan, build, buf_view(&scan->rows_lo), err);
        }
        if (!add_rows(scan, build, MIN(room, scan->page_left), err)) return false;
    }
}

bool segment_build_next(struct segment_scan *scan, enum build_outcome *out, struct sql_error *err)
{
    struct build build = {.rows_max = PACKED_ROWS_MAX};
    struct claim claim = {0};
    ASSERT(scan->segment == NULL && scan->rows != NULL);
    *out = BUILD_BY_OTHER;
    if (!claim_build(scan, buf_view(&scan->rows_lo), &claim, err)) return false;
    if (!claim.is_held) return true;
    *out = begin_build(scan, buf_view(&scan->rows_lo), NULL, &build) ? BUILD_MADE : BUILD_NO_ROOM;
    bool ok = *out != BUILD_MADE || fill_from_rows(scan, &build, err);
    end_claim(scan, &claim);
    if (ok && *out == BUILD_MADE) {
        bool fits;
        take_segment(scan, &build);
        ok = segment_lay_over(scan, buf_view(&build.stale_keys), &fits, err);
        if (!fits) *out = BUILD_FOR_OTHERS;
    }
    end_build(&build);
    return ok;
}

/* ---- adding columns ---- */

/* The draft gets one row for each of the old segment's. Where the table has another version of it by now, or none, the new columns
 * have NULL, and the key is stale. So this pass is a comparison too, and the old segment's changes play no part. */
struct widening {
    struct build build;
    const struct value *nulls;
    struct draft_row rows[DRAFT_ROWS];
    size_t row_count;   /* of those, which the draft does not have yet */
    size_t next_row;    /* of the old segment */
    size_t stale_count; /* of the build's keys */
};

static void flush_rows(struct widening *w)
{
    segment_draft_add(&w->build.draft, w->rows, w->row_count);
    w->row_count = 0;
}

static void note_stale(struct widening *w, struct bytes key)
{
    buf_put_lp(&w->build.stale_keys, key);
    w->stale_count++;
}

/* `row` has the stored key. It is NULL at the end of the range. */
static void widen_up_to(struct widening *w, const struct draft_row *row)
{
    const struct column_segment *old = w->build.others;
    int order = -1;
    while (order < 0 && w->next_row < old->row_count) {
        struct bytes key = segment_key_at(old, w->next_row);
        order = row != NULL ? bytes_compare(key, row->key) : -1;
        if (order > 0) break;
        bool is_same = order == 0 && row->version == segment_version_at(old, w->next_row) && row->version != NO_VERSION;
        if (!is_same && !MUTATION("added_column_hides_changes")) note_stale(w, key);
        w->rows[w->row_count++] = (struct draft_row){key, is_same ? row->values : w->nulls,
                                                     is_same ? row->version : NO_VERSION};
        w->next_row++;
        if (w->row_count == DRAFT_ROWS) flush_rows(w);
    }
    if (order != 0 && row != NULL) note_stale(w, row->key);
}

/* *out_fits is false if the result would be too large or too stale. */
static bool widen(struct segment_scan *scan, struct widening *w, const bool *missing, bool *out_fits,
                  struct sql_error *err)
{
    struct data_range range = cached_segment_range(scan->segment);
    struct table_scan_options options = {
        scan->relation,          .share = &(struct table_share){&range, 1},
        .wanted = missing,       .authorized = true,
        .counting = NOT_COUNTED, .may_leave_out = segment_scan_spare_columns(scan, &scan->scratch)};
    struct table_scan *rows;
    size_t bytes_max = segment_draft_bytes_max(scan);
    if (!runtime_scan_open(scan->runtime, &options, &rows, err)) return false;
    bool ok = true;
    *out_fits = true;
    for (size_t count = 1; ok && *out_fits && count != 0;) {
        const struct table_row *page;
        arena_reset(&scan->scratch);
        ok = runtime_poll(scan->runtime, err) && table_scan_next(rows, &page, &count, err);
        for (size_t i = 0; ok && i < count; i++)
            widen_up_to(w, &(struct draft_row){stored_key(scan, page[i].key), page[i].values, page[i].version});
        if (ok && count == 0) widen_up_to(w, NULL);
        flush_rows(w);
        *out_fits = w->build.draft.bytes <= bytes_max && w->stale_count <= segment_changes_max(scan->segment);
    }
    table_scan_close(rows);
    return ok;
}

bool segment_add_columns(struct segment_scan *scan, enum build_outcome *out, struct sql_error *err)
{
    struct cached_segment *old = scan->segment;
    struct widening w = {{.others = &old->columns}};
    struct claim claim = {0};
    struct arena arena = {0};
    size_t count = old->columns.column_count;
    *out = BUILD_BY_OTHER;
    if (!claim_build(scan, buf_view(&old->lo), &claim, err)) return false;
    if (!claim.is_held) return true;
    bool *missing = ARENA_ARRAY(&arena, bool, count + 1);
    struct value *nulls = ARENA_ARRAY(&arena, struct value, count);
    for (size_t c = 0; c < count; c++) {
        missing[c] = !old->columns.has[c];
        nulls[c] = value_null();
    }
    w.nulls = nulls;
    bool fits = cached_segment_read(store_of(scan), old, NULL, true) && cached_segment_recount(old, UINT64_MAX) &&
                old->item.bytes <= segment_draft_bytes_max(scan) &&
                begin_build(scan, buf_view(&old->lo), missing, &w.build);
    bool ok = !fits || widen(scan, &w, missing, &fits, err);
    ok = ok && (!fits || finish_build(scan, &w.build, buf_view(&old->hi), err));
    end_claim(scan, &claim);
    *out = fits ? BUILD_MADE : BUILD_NO_ROOM;
    if (ok && fits) take_segment(scan, &w.build);
    end_build(&w.build);
    arena_deinit(&arena);
    return ok;
}

/* ---- folding a segment's changes into new segments ---- */

/* `cells` has room for DRAFT_ROWS rows. */
static void fold_rows(const struct column_segment *old, const struct value *const *others, const uint32_t *numbers,
                      size_t count, struct value *cells, struct build *build)
{
    size_t width = old->column_count + SEGMENT_OWN_COLUMNS;
    struct value column[DRAFT_ROWS];
    struct draft_row rows[DRAFT_ROWS];
    for (size_t c = 0; c < width; c++) {
        if (!old->has[c]) continue;
        packed_column_read(&old->columns[c], others[c], numbers, count, column);
        for (size_t r = 0; r < count; r++) cells[r * width + c] = column[r];
    }
    for (size_t r = 0; r < count; r++, cells += width)
        rows[r] = (struct draft_row){value_view(cells[old->column_count]), cells,
                                     (uint64_t)cells[old->column_count + 1].i};
    segment_draft_add(&build->draft, rows, count);
}

static bool fold(struct segment_scan *scan, struct sql_error *err)
{
    const struct column_segment *old = &scan->segment->columns;
    struct segment_view view = {old, change_list_of(&scan->changes), .end_row = old->row_count};
    size_t width = old->column_count + SEGMENT_OWN_COLUMNS;
    if (!cached_segment_read(store_of(scan), scan->segment, NULL, true)) return true;
    arena_reset(&scan->scratch);
    uint32_t *rows = ARENA_ARRAY(&scan->scratch, uint32_t, segment_view_rows_max(&view) + 1);
    size_t count = segment_view_list(&view, rows), pieces = count / (PACKED_ROWS_MAX + 1) + 1;
    struct build build = {.rows_max = MIN(count / pieces + 1, (size_t)PACKED_ROWS_MAX)};
    if (!begin_build(scan, buf_view(&scan->segment->lo), old->has, &build)) return true;
    const struct value **others = ARENA_ARRAY(&scan->scratch, const struct value *, width);
    struct value *cells = ARENA_ARRAY(&scan->scratch, struct value, width * DRAFT_ROWS);
    for (size_t c = 0; c < width; c++)
        if (old->has[c]) others[c] = segment_view_others(&view, c, &scan->scratch);
    bool ok = true;
    for (size_t first = 0, some; ok && first < count && build.segment != NULL; first += some) {
        some = MIN(count - first, build_room(scan, &build));
        if (some != 0) {
            fold_rows(old, others, rows + first, some, cells, &build);
            ok = runtime_poll(scan->runtime, err);
            continue;
        }
        struct value key;
        packed_column_read(&old->columns[old->column_count], others[old->column_count], rows + first, 1, &key);
        ok = finish_build(scan, &build, value_view(key), err);
        end_build(&build);
        if (ok) begin_build(scan, value_view(key), old->has, &build);
    }
    ok = ok && (build.segment == NULL || finish_build(scan, &build, buf_view(&scan->segment->hi), err));
    end_build(&build);
    return ok;
}

/* The caller has the lock. */
static bool is_due_for_folding(struct segment_scan *scan)
{
    const struct cached_segment *segment = scan->segment;
    size_t rows = segment->columns.row_count;
    bool is_kept = cache_item_is_listed(&segment->item) || stored_segment_is_listed(segment->stored);
    if (!is_kept || segment->is_being_folded || segment->as_of != snapshot_of(scan)) return false;
    if (segment->change_total > rows / 4 + 8 || segment->arena.bytes > segment_draft_bytes_max(scan)) return true;
    return segment->change_total > rows / 16 + 4 && scan->folds++ < FOLDS_PER_SCAN;
}

bool segment_fold_if_due(struct segment_scan *scan, struct sql_error *err)
{
    segment_table_lock(scan->table);
    bool is_due = is_due_for_folding(scan);
    scan->segment->is_being_folded |= is_due;
    segment_table_unlock(scan->table);
    if (!is_due) return true;
    bool ok = fold(scan, err);
    segment_table_lock(scan->table);
    scan->segment->is_being_folded = false;
    segment_table_unlock(scan->table);
    return ok;
}
