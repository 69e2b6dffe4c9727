/* segment_scan.c - goes through the keys of a table: by segments where they are exact, and by rows elsewhere.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Other scans, on any shard, change the cache meanwhile. So a scan holds the segment that it works on, and looks for the next one
 * afresh. */
#include "sql/storage/segments/segment_scan.h"

#include "base/mem.h"
#include "scalar/expr/builder.h"
#include "sql/catalog/partitions/partition_columns.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/placement/regional.h"
#include "sql/catalog/txn/usage.h"
#include "sql/storage/scan/pruning.h"
#include "sql/storage/scan/scan_internal.h"
#include "sql/storage/segments/segment_scan_internal.h"

enum {
    SCANS_AFTER_WASTE = 4,
    KEPT_CHANGE_BYTES_MAX = 256 << 10, /* of a view, outside the cache */
    SURELY_STORED_BYTES = 1 << 20,     /* a larger segment lacks a file only if the disk has failed */
};

#define WATCH_AGAIN_NS NS_PER_S

typedef const struct relation *relation_pointer;

/* What a view points into. */
struct kept_view {
    struct cached_segment *segment;
    struct buf changes;
    struct arena change_arena;
};

static struct bytes lower_end(struct bytes a, struct bytes b) { return a.n != 0 && is_below(a, b) ? a : b; }

static struct table_scans *own_scans(const struct sql_runtime *runtime, const struct segment_table *table)
{
    return &table->scans[runtime->engine->options.shard];
}

bool segment_scan_pause(struct segment_scan *scan, struct sql_error *err)
{
    return runtime_ok(scan->runtime, data_sleep(scan->runtime->data, SEGMENT_SCAN_PAUSE_NS, scan->runtime->data_error),
                      err);
}

/* ---- opening ---- */

static void add_relation(struct segment_scan *scan, const struct relation *relation)
{
    object_ref(relation);
    buf_put(&scan->relations, (const void *)&relation, sizeof(relation_pointer));
}

static bool add_guarded_relations(struct segment_scan *scan, struct sql_txn *txn, struct table_scan_options options,
                                  struct sql_error *err)
{
    const struct relation *relation = options.relation, **partitions;
    size_t count;
    if (!sql_check_stack(err) || !scan_check_snapshot(txn, relation, err)) return false;
    catalog_guard_read(txn, relation);
    if (!relation_is_partitioned(relation)) {
        add_relation(scan, relation);
        return true;
    }
    if (!prune_partitions(&txn->names, &options, &scan->arena, &partitions, &count)) return sql_txn_stale(txn, err);
    for (size_t i = 0; i < count; i++) {
        if (partition_is_reordered(partitions[i])) return sql_txn_stale(txn, err); /* the plan predates it */
        options.relation = partitions[i];
        if (!add_guarded_relations(scan, txn, options, err)) return false;
    }
    return true;
}

static bool add_relations(struct segment_scan *scan, const struct table_scan_options *options, struct sql_error *err)
{
    struct sql_txn *txn;
    if (scan->runtime->is_worker && !scan_needs_txn(options)) {
        add_relation(scan, options->relation);
        return true;
    }
    return runtime_require_txn(scan->runtime, "open this scan", &txn, err) &&
           add_guarded_relations(scan, txn, *options, err);
}

bool segment_scan_open(struct sql_runtime *runtime, const struct table_scan_options *options, bool at_once,
                       struct segment_scan **out, struct sql_error *err)
{
    ASSERT(options->authorized && options->range_count == 0 && !options->backward);
    struct segment_scan *scan = mem_alloc(sizeof *scan);
    *scan = (struct segment_scan){runtime,
                                  options->wanted,
                                  at_once,
                                  options->wanted,
                                  .by_primary_key = options->index != NULL,
                                  .is_of_worker = options->share != NULL};
    size_t count = options->share != NULL ? options->share->count : 1;
    struct data_range *ranges = ARENA_ARRAY(&scan->arena, struct data_range, count);
    for (size_t i = 0; options->share != NULL && i < count; i++)
        ranges[i] = (struct data_range){arena_bytes(&scan->arena, options->share->ranges[i].lo),
                                        arena_bytes(&scan->arena, options->share->ranges[i].hi)};
    scan->share = (struct table_share){ranges, count};
    if (options->may_leave_out != NULL)
        scan->only_tested = arena_copy(&scan->arena, options->may_leave_out, options->relation->column_count);
    bool ok = add_relations(scan, options, err);
    if (ok) *out = scan;
    else segment_scan_close(scan);
    return ok;
}

static void release_segment(struct segment_scan *scan)
{
    if (scan->segment != NULL) cache_item_release(&scan->segment->item);
    scan->segment = NULL;
    buf_clear(&scan->changes);
    arena_deinit(&scan->change_arena);
}

void segment_scan_close_rows(struct segment_scan *scan)
{
    table_scan_close(scan->rows);
    scan->rows = NULL;
    scan->page_left = 0;
}

static void release_table(struct segment_scan *scan)
{
    if (scan->table != NULL) cache_item_release(&scan->table->item);
    scan->table = NULL;
}

void segment_scan_close(struct segment_scan *scan)
{
    if (scan == NULL) return;
    segment_scan_close_rows(scan);
    segment_scan_release_kept(scan);
    release_segment(scan);
    release_table(scan);
    for (size_t i = 0; i < BUF_COUNT(scan->relations, relation_pointer); i++)
        object_unref(BUF_ITEMS(scan->relations, relation_pointer)[i]);
    struct buf *buffers[] = {&scan->relations, &scan->at,      &scan->end,     &scan->rows_lo,
                             &scan->rows_hi,   &scan->changes, &scan->own_keys};
    for (size_t i = 0; i < ARRAY_COUNT(buffers); i++) buf_deinit(buffers[i]);
    arena_deinit(&scan->arena);
    arena_deinit(&scan->scratch);
    arena_deinit(&scan->writes.arena);
    mem_free(scan);
}

static bool counts_for_index(const struct segment_scan *scan)
{
    return scan->derived != NULL && scan->derived->index != NULL;
}

static void count_reading(struct segment_scan *scan, const struct relation *relation, uint64_t scans, uint64_t rows)
{
    const struct index *index = scan->by_primary_key ? relation_primary(relation) : NULL;
    if (counts_for_index(scan))
        index = partition_parent_oid(relation) != 0 ? partition_index(relation, scan->derived->index)
                                                    : scan->derived->index;
    uint64_t values = 0; /* packed ones have no size of their own, so each counts as eight bytes */
    for (size_t c = 0; rows != 0 && c < relation->column_count; c++) values += scan->wanted[c] ? rows : 0;
    usage_add_reading(scan->runtime, relation, index, (struct usage_reading){scans, rows, rows, 8 * values});
}

static size_t rows_in_view(const struct segment_view *view)
{
    size_t rows = view->end_row - view->first_row;
    for (size_t i = 0; i < view->changes.count; i++)
        rows = rows + (view->changes.items[i]->values != NULL) - view->changes.items[i]->masks;
    return rows;
}

/* The segments of an index serve any snapshot. But the files of an earlier definition would replace those of today's. */
static bool may_serve_past(const struct segment_scan *scan, const struct sql_txn *txn)
{
    if (!counts_for_index(scan)) return false;
    const struct relation *today = schema_view_object(txn->database->view, scan->relation->oid);
    return today != NULL && today->version == scan->relation->version;
}

static bool may_use_segments(const struct segment_scan *scan)
{
    const struct sql_txn *txn = runtime_txn(scan->runtime);
    const struct relation *relation = scan->relation;
    if (table_is_global(relation)) return false; /* only its leader could say that a segment is current */
    if (txn == NULL) return true;                /* a gather shares only the newest definitions */
    bool is_replaced = txn->catalog.pinned != NULL && schema_view_object(txn->catalog.base, relation->oid) != relation;
    return !txn->run->read_latest && (!(txn->historic || is_replaced) || may_serve_past(scan, txn));
}

/* A scan drops only what nobody has used since the table's previous scan began. So a table that is too large for the cache keeps
 * the part that it has, and tables that are read in turn do not push each other out. */
static bool begin_table(struct segment_scan *scan, struct sql_error *err)
{
    struct sql_runtime *runtime = scan->runtime;
    const struct relation *relation = BUF_ITEMS(scan->relations, relation_pointer)[scan->next_relation++];
    release_table(scan);
    scan->relation = relation;
    scan->all = catalog_rows_range(&scan->all_key, relation);
    scan->next_range = 0;
    if (!runtime_attach_to_read(runtime, relation, &scan->rows_table, err)) return false;
    if (!scan->only_prepares) count_reading(scan, relation, 1, 0);
    if (!may_use_segments(scan)) return true;
    uint64_t now = column_cache_clock(runtime->engine->column_cache);
    struct segment_table *table = scan->table = segment_table_of(
        runtime, scan->rows_table, relation, scan->derived != NULL ? scan->derived->name : (struct bytes){0});
    if (scan->only_prepares) return true;
    struct table_scans *scans = own_scans(runtime, table);
    scan->used_before = scans->began_at != 0 ? scans->began_at : now;
    scan->may_build = ++scans->count >= scans->builds_from || scan->at_once;
    scans->began_at = now;
    segment_table_lock(table);
    for (size_t c = 0; c < table->column_count; c++) table->needed[c] |= scan->wanted[c];
    segment_table_unlock(table);
    return true;
}

/* A list that begins after a scan's snapshot is of no use to the next scan: writes in between are missing from it. */
bool segment_scan_watch(struct sql_runtime *runtime, const struct relation *relation, struct sql_error *err)
{
    uint32_t rows_table;
    struct catalog_key key;
    const struct sql_txn *txn = runtime_txn(runtime);
    if (txn == NULL || txn_snapshot_time(txn->data) != 0 || txn->historic || relation_is_partitioned(relation) ||
        table_is_global(relation))
        return true;
    if (!runtime_attach_to_read(runtime, relation, &rows_table, err)) return false;
    struct segment_table *table = segment_table_of(runtime, rows_table, relation, (struct bytes){0});
    uint64_t now_ns = runtime_clock_ns(runtime);
    struct table_scans *scans = own_scans(runtime, table);
    bool is_due = scans->watched_ns == 0 || now_ns > scans->watched_ns + WATCH_AGAIN_NS;
    if (is_due) scans->watched_ns = now_ns;
    cache_item_release(&table->item);
    if (is_due) data_watch_writes(runtime->data, rows_table, catalog_rows_range(&key, relation));
    return true;
}

static void begin_range(struct segment_scan *scan)
{
    struct data_range own = scan->share.ranges[scan->next_range++];
    arena_deinit(&scan->writes.arena);
    scan->writes = (struct range_writes){RANGE_NOT_ASKED};
    set_key(&scan->at, bytes_compare(own.lo, scan->all.lo) > 0 ? own.lo : scan->all.lo);
    set_key(&scan->end, lower_end(own.hi, scan->all.hi));
    scan->has_keys_left = is_below(buf_view(&scan->at), buf_view(&scan->end));
}

/* The next stretch begins at `hi`. */
static void pass_keys(struct segment_scan *scan, struct bytes hi)
{
    scan->has_keys_left = hi.n != 0 && is_below(hi, buf_view(&scan->end));
    set_key(&scan->at, hi);
}

/* ---- rows ---- */

const bool *segment_scan_spare_columns(const struct segment_scan *scan, struct arena *arena)
{
    if (scan->derived != NULL) return NULL;
    bool *spare = ARENA_ARRAY(arena, bool, scan->relation->column_count);
    for (size_t c = 0; c < scan->relation->column_count; c++)
        spare[c] = !scan->wanted[c] || (scan->only_tested != NULL && scan->only_tested[c]);
    return spare;
}

static bool has_wanted_columns(const struct segment_scan *scan)
{
    const struct column_segment *columns = &scan->segment->columns;
    for (size_t c = 0; c < columns->column_count; c++)
        if (scan->wanted[c] && !columns->has[c]) return false;
    return true;
}

/* For a segment that this scan has just made. Only a value that storage has left out can have cost it a wanted column. */
static bool new_segment_serves(struct segment_scan *scan)
{
    const struct column_segment *columns = &scan->segment->columns;
    if (has_wanted_columns(scan)) return true;
    segment_table_lock(scan->table);
    for (size_t c = 0; c < columns->column_count; c++) scan->table->is_long[c] |= scan->wanted[c] && !columns->has[c];
    segment_table_unlock(scan->table);
    return false;
}

/* Whether scan->segment lacks a column that is only tested for NULL, and that has long values. The rows answer without reading those. */
static bool lacks_long_column(const struct segment_scan *scan)
{
    bool lacks = false;
    segment_table_lock(scan->table);
    for (size_t c = 0; scan->only_tested != NULL && c < scan->relation->column_count; c++)
        lacks |= scan->only_tested[c] && scan->table->is_long[c] && !scan->segment->columns.has[c];
    segment_table_unlock(scan->table);
    return lacks;
}

static bool open_rows(struct segment_scan *scan, struct bytes hi, bool builds, struct sql_error *err)
{
    set_key(&scan->rows_lo, buf_view(&scan->at));
    set_key(&scan->rows_hi, hi);
    struct data_range range = {buf_view(&scan->rows_lo), buf_view(&scan->rows_hi)};
    builds = builds && segment_build_has_room(scan);
    scan->rows_use = builds ? ROWS_BUILD : ROWS_GIVEN;
    pass_keys(scan, range.hi);
    struct table_scan_options options = {scan->relation, .share = &(struct table_share){&range, 1},
                                         .wanted = builds ? NULL : scan->wanted_of_rows, .authorized = true,
                                         .counting = NOT_COUNTED};
    options.may_leave_out = builds ? segment_scan_spare_columns(scan, &scan->arena) : scan->only_tested;
    if (!scan->only_prepares) return runtime_scan_open(scan->runtime, &options, &scan->rows, err);
    struct sql_txn *txn;
    if (!runtime_require_txn(scan->runtime, "prepare segments", &txn, err)) return false;
    scan->rows = scan_open(txn, &options, DATA_BACKGROUND);
    return true;
}

/* Without room for a segment, the rest of the stretch is given as rows. */
static bool next_of_rows(struct segment_scan *scan, struct scan_stretch *out, struct sql_error *err)
{
    enum build_outcome outcome = BUILD_NO_ROOM;
    if (scan->rows_use == ROWS_BUILD && !segment_build_next(scan, &outcome, err)) return false;
    if (outcome == BUILD_MADE && !new_segment_serves(scan)) outcome = BUILD_FOR_OTHERS;
    switch (outcome) {
    case BUILD_MADE:
        out->view = (struct segment_view){&scan->segment->columns, change_list_of(&scan->changes),
                                          .end_row = scan->segment->columns.row_count};
        return true;
    case BUILD_FOR_OTHERS:
        segment_scan_close_rows(scan);
        set_key(&scan->at, buf_view(&scan->segment->lo));
        return open_rows(scan, buf_view(&scan->segment->hi), false, err);
    case BUILD_BY_OTHER:
        segment_scan_close_rows(scan);
        set_key(&scan->at, buf_view(&scan->rows_lo));
        scan->has_keys_left = true;
        return true;
    case BUILD_NO_ROOM: break;
    }
    scan->rows_use = ROWS_GIVEN;
    out->rows = scan->page;
    out->row_count = scan->page_left;
    scan->page_left = 0;
    if (out->row_count == 0 && !table_scan_next(scan->rows, &out->rows, &out->row_count, err)) return false;
    if (out->row_count == 0) segment_scan_close_rows(scan);
    return true;
}

struct first_span {
    struct buf *hi;
    bool found;
};

static void take_first_span(void *ctx, struct data_range span, uint64_t leader_node)
{
    struct first_span *first = ctx;
    if (!first->found) set_key(first->hi, span.hi);
    first->found = true;
}

/* No segment has the keys from scan->at up to `hi`. New ones end with their partitions, as do the shares of workers. */
static bool open_gap(struct segment_scan *scan, struct bytes hi, struct sql_error *err)
{
    struct buf end = {0}, partition_end = {0}, no_keys = {0};
    enum written_outcome outcome;
    struct bytes at = buf_view(&scan->at);
    data_spans(data_of(scan->runtime->data), scan->rows_table, (struct data_range){at, hi}, take_first_span,
               &(struct first_span){&partition_end});
    set_key(&end, is_below(at, buf_view(&partition_end)) ? lower_end(buf_view(&partition_end), hi) : hi);
    bool ok = segment_ask_written(scan, (struct data_range){at, buf_view(&end)}, 0, &no_keys, &outcome, err) &&
              open_rows(scan, buf_view(&end), scan->may_build && outcome != WRITTEN_PRIVATE, err);
    buf_deinit(&end);
    buf_deinit(&partition_end);
    buf_deinit(&no_keys);
    return ok;
}

/* ---- segments ---- */

static struct bytes end_of_segment(const struct segment_scan *scan)
{
    return lower_end(buf_view(&scan->segment->hi), buf_view(&scan->end));
}

/* A segment that is too far behind the snapshot goes. One that is ahead of it is of use to others. */
static bool drop_if_outdated(struct segment_scan *scan)
{
    struct cached_segment *segment = scan->segment;
    struct table_scans *scans = own_scans(scan->runtime, scan->table);
    segment_table_lock(scan->table);
    bool is_outdated = snapshot_of(scan) >= segment->as_of;
    /* A table that changes too much between its scans is not worth packing each time. */
    if (is_outdated && segment->hits == 0) scans->builds_from = scans->count + SCANS_AFTER_WASTE;
    if (is_outdated) cached_segment_drop(segment);
    segment_table_unlock(scan->table);
    return is_outdated;
}

/* scan->segment has the key scan->at. Gives no view if it has dropped the segment, or has opened the rows in its place. */
static bool read_segment(struct segment_scan *scan, struct segment_view *out, struct sql_error *err)
{
    struct cached_segment *segment = scan->segment;
    enum written_outcome outcome;
    if (!cached_segment_read(store_of(scan), segment, scan->wanted, false)) {
        cached_segment_drop(segment);
        return true;
    }
    bool ok = segment_catch_up(scan, &outcome, err);
    segment_table_lock(scan->table);
    cached_segment_recount(segment, scan->used_before);
    segment->hits += ok && outcome == WRITTEN_LISTED;
    segment_table_unlock(scan->table);
    if (!ok || (outcome == WRITTEN_UNKNOWN && drop_if_outdated(scan))) return ok;
    struct bytes hi = end_of_segment(scan);
    bool serves = outcome == WRITTEN_LISTED;
    if (serves && (!segment_fold_if_due(scan, err) || !segment_lay_over(scan, buf_view(&scan->own_keys), &serves, err)))
        return false;
    if (!serves) return open_rows(scan, hi, false, err);
    *out = segment_view_of(&segment->columns, change_list_of(&scan->changes), buf_view(&scan->at), hi);
    pass_keys(scan, hi);
    return true;
}

/* As read_segment, for one that lacks a wanted column. If that does not fit in, smaller segments take its place. */
static bool read_incomplete_segment(struct segment_scan *scan, struct segment_view *out, struct sql_error *err)
{
    struct buf no_keys = {0};
    enum written_outcome written;
    enum build_outcome built;
    if (lacks_long_column(scan)) return open_rows(scan, end_of_segment(scan), false, err);
    bool ok = segment_ask_written(scan, cached_segment_range(scan->segment), 0, &no_keys, &written, err);
    buf_deinit(&no_keys);
    if (!ok) return false;
    if (written == WRITTEN_PRIVATE) return open_rows(scan, end_of_segment(scan), false, err);
    if (!segment_add_columns(scan, &built, err)) return false;
    if (built == BUILD_NO_ROOM) cached_segment_drop(scan->segment);
    if (built != BUILD_MADE) return true;
    return new_segment_serves(scan) ? read_segment(scan, out, err) : open_rows(scan, end_of_segment(scan), false, err);
}

/* ---- going through the keys ---- */

/* What has the key scan->at: one of these. They are valid while the caller has the lock. */
struct stretch_source {
    struct cached_segment *cached;
    struct stored_segment *stored;
    struct bytes gap_end;
};

static struct stretch_source find_source(struct segment_scan *scan)
{
    struct bytes at = buf_view(&scan->at), end = buf_view(&scan->end);
    struct cached_segment *cached = segment_table_find(scan->table, at);
    if (cached != NULL && bytes_compare(buf_view(&cached->lo), at) <= 0) return (struct stretch_source){cached};
    struct stored_segment *stored = segment_store_find(store_of(scan), segment_table_key(scan->table), at);
    if (stored != NULL && bytes_compare(buf_view(&stored->header.lo), at) <= 0)
        return (struct stretch_source){.stored = stored};
    if (cached != NULL) end = lower_end(buf_view(&cached->lo), end);
    return (struct stretch_source){.gap_end = stored != NULL ? lower_end(buf_view(&stored->header.lo), end) : end};
}

/* Sets scan->segment to the one that has the key scan->at. If there is none, sets the end of the gap. Returns whether the segment is
 * new, and only in its file. */
static bool find_segment(struct segment_scan *scan, struct buf *out_gap_end)
{
    segment_store_await_opening(store_of(scan));
    segment_table_lock(scan->table);
    struct stretch_source source = find_source(scan);
    scan->segment = source.stored != NULL ? cached_segment_of_file(scan->table, source.stored) : source.cached;
    if (source.cached != NULL) cache_item_hold(&source.cached->item);
    if (source.stored != NULL && !scan->only_prepares) cached_segment_list(scan->segment);
    buf_put_bytes(out_gap_end, source.gap_end);
    segment_table_unlock(scan->table);
    return source.stored != NULL;
}

static bool begin_stretch(struct segment_scan *scan, struct segment_view *out, struct sql_error *err)
{
    if (scan->table == NULL) return open_rows(scan, buf_view(&scan->end), false, err);
    struct buf gap_end = {0};
    find_segment(scan, &gap_end);
    bool ok = scan->segment == NULL      ? open_gap(scan, buf_view(&gap_end), err)
              : has_wanted_columns(scan) ? read_segment(scan, out, err)
                                         : read_incomplete_segment(scan, out, err);
    buf_deinit(&gap_end);
    return ok;
}

bool segment_scan_next(struct segment_scan *scan, struct scan_stretch *out, struct sql_error *err)
{
    bool ok = true;
    *out = (struct scan_stretch){0};
    while (ok && out->view.segment == NULL && out->row_count == 0) {
        release_segment(scan);
        if (scan->rows != NULL) ok = next_of_rows(scan, out, err);
        else if (scan->has_keys_left) ok = begin_stretch(scan, &out->view, err);
        else if (scan->relation != NULL && scan->next_range < scan->share.count) begin_range(scan);
        else if (scan->next_relation < BUF_COUNT(scan->relations, relation_pointer)) ok = begin_table(scan, err);
        else return true;
    }
    if (ok)
        count_reading(scan, scan->relation, 0,
                      out->view.segment != NULL && !counts_for_index(scan) ? rows_in_view(&out->view) : out->row_count);
    return ok;
}

/* ---- with a derived column ---- */

void segment_scan_derive(struct segment_scan *scan, const struct derived_column *column)
{
    ASSERT(scan->relation == NULL && column->name.n != 0);
    scan->derived = column;
    scan->wanted = column->wanted;
}

bool segment_scan_add_derived(struct segment_scan *scan, struct value **row, struct sql_error *err)
{
    if (scan->derived == NULL) return true;
    size_t count = scan->relation->column_count;
    struct value *wider = arena_alloc(&scan->scratch, (count + 1) * sizeof *wider);
    *row = memcpy(wider, *row, count * sizeof *wider);
    return scan->derived->compute(scan->derived, scan->runtime, wider, &scan->scratch, &wider[count], err) &&
           runtime_poll(scan->runtime, err);
}

const struct relation *segment_scan_relation(const struct segment_scan *scan) { return scan->relation; }

struct summary_job {
    const struct derived_column *derived;
    const struct column_segment *segment;
    struct buf summary;
};

static void summarize(void *ctx)
{
    struct summary_job *job = ctx;
    const struct column_segment *segment = job->segment;
    job->derived->summarize(job->derived, &segment->columns[segment->column_count - 1], segment->row_count,
                            &job->summary);
}

/* Only a segment that stays in memory is worth a summary. */
bool segment_scan_summary(struct segment_scan *scan, struct bytes *out, struct sql_error *err)
{
    struct cached_segment *segment = scan->segment;
    struct sql_runtime *runtime = scan->runtime;
    enum status st = ST_OK;
    segment_table_lock(scan->table);
    if (!segment->has_summary && !segment->is_being_summarized && cache_item_is_listed(&segment->item)) {
        struct summary_job job = {scan->derived, &segment->columns};
        segment->is_being_summarized = true;
        segment_table_unlock(scan->table);
        st = data_offload(runtime->data, summarize, &job, runtime->data_error);
        segment_table_lock(scan->table);
        segment->is_being_summarized = false;
        segment->has_summary = st == ST_OK || job.summary.n != 0;
        segment->summary = job.summary;
        cached_segment_recount(segment, scan->used_before);
    }
    *out = buf_view(&segment->summary);
    segment_table_unlock(scan->table);
    return runtime_ok(runtime, st, err);
}

/* The other half of the cache leaves room for drafts. */
bool segment_scan_keep(struct segment_scan *scan)
{
    const struct sql_engine_options *options = &scan->runtime->engine->options;
    struct kept_view view = {scan->segment, scan->changes, scan->change_arena};
    size_t bytes = scan->kept_bytes + view.segment->item.bytes;
    if (!cache_item_is_listed(&view.segment->item) || view.change_arena.bytes > KEPT_CHANGE_BYTES_MAX ||
        bytes > options->column_cache_bytes * options->shard_count / 2)
        return false;
    buf_put(&scan->kept, &view, sizeof view);
    scan->kept_bytes = bytes;
    scan->segment = NULL;
    scan->changes = (struct buf){0};
    scan->change_arena = (struct arena){0};
    return true;
}

void segment_scan_release_kept(struct segment_scan *scan)
{
    for (size_t i = 0; i < BUF_COUNT(scan->kept, struct kept_view); i++) {
        struct kept_view *view = BUF_ITEMS(scan->kept, struct kept_view) + i;
        cache_item_release(&view->segment->item);
        buf_deinit(&view->changes);
        arena_deinit(&view->change_arena);
    }
    buf_deinit(&scan->kept);
    scan->kept_bytes = 0;
}

struct bytes segment_scan_row_key(struct arena *arena, struct bytes rotated)
{
    return placed_key_from_stored(arena, rotated);
}

bool segment_scan_fetch(struct segment_scan *scan, const struct relation *relation, const struct bytes *keys,
                        size_t count, struct arena *arena, struct scan_stretch *out, struct sql_error *err)
{
    struct bytes *row_keys = ARENA_ARRAY(arena, struct bytes, count);
    struct data_value *found = ARENA_ARRAY(arena, struct data_value, count);
    struct table_row *rows = ARENA_ARRAY(arena, struct table_row, count), *row = rows;
    for (size_t i = 0; i < count; i++)
        row_keys[i] = placement_rotates_keys(&relation->placement) ? placed_key_from_stored(arena, keys[i])
                                                                   : arena_bytes(arena, keys[i]);
    if (!storage_get_fields(scan->runtime, row_keys, count, DATA_NO_LOCK, 0,
                            fields_of(relation, scan->wanted_of_rows, arena), found, err))
        return false;
    for (size_t i = 0; i < count; i++) {
        if (!found[i].found) continue; /* a routine of this statement has deleted it */
        *row = (struct table_row){row_keys[i], .version = found[i].version};
        if (!row_decode(relation, arena_bytes(arena, found[i].value), scan->wanted_of_rows, arena, &row->values, err))
            return false;
        row++;
    }
    *out = (struct scan_stretch){.rows = rows, .row_count = (size_t)(row - rows)};
    if (counts_for_index(scan)) count_reading(scan, relation, 0, out->row_count);
    return true;
}

/* ---- preparing for later scans ---- */

static void give_up_range(struct segment_scan *scan)
{
    segment_scan_close_rows(scan);
    scan->has_keys_left = false;
}

static bool prepare_from_rows(struct segment_scan *scan, struct sql_error *err)
{
    struct scan_stretch unused = {0};
    bool has_room = segment_store_has_spare_room(store_of(scan), segment_draft_bytes_max(scan));
    if (has_room && !next_of_rows(scan, &unused, err)) return false;
    const struct cached_segment *made = scan->segment;
    if (!has_room || scan->rows_use != ROWS_BUILD ||
        (made != NULL && made->stored == NULL && made->columns.bytes > SURELY_STORED_BYTES))
        give_up_range(scan);
    if (made != NULL) stored_segment_mark_unused(made->stored);
    return true;
}

/* If no watch reaches back to the file, leaves the keys that differ as its proof. Their rows are for a real scan to fetch. */
static bool prepare_file(struct segment_scan *scan, bool replaces_stale, struct sql_error *err)
{
    struct cached_segment *segment = scan->segment;
    struct stored_segment *stored = segment->stored;
    struct buf keys = {0};
    enum written_outcome outcome;
    bool ok = segment_ask_written(scan, cached_segment_range(segment), segment->as_of, &keys, &outcome, err);
    if (ok && (segment->as_of == 0 || outcome != WRITTEN_LISTED)) {
        ok = segment_compare_versions(scan, &keys, &outcome, err);
        if (ok && outcome == WRITTEN_LISTED) stored_segment_note_proof(stored, snapshot_of(scan), buf_view(&keys));
        stored_segment_mark_unused(stored);
    }
    if (ok && outcome == WRITTEN_LISTED) {
        pass_keys(scan, buf_view(&segment->hi));
    } else if (ok && replaces_stale) {
        stored_segment_unlist(stored);
    } else if (stored_segment_is_listed(stored)) { /* a damaged one is gone, and is made again */
        give_up_range(scan);
    }
    buf_deinit(&keys);
    return ok;
}

/* A segment in memory is left to the scans that use it. */
static bool prepare_stretch(struct segment_scan *scan, bool replaces_stale, struct sql_error *err)
{
    struct buf gap_end = {0};
    bool ok = true;
    if (find_segment(scan, &gap_end)) ok = prepare_file(scan, replaces_stale, err);
    else if (scan->segment == NULL) ok = open_gap(scan, buf_view(&gap_end), err);
    else pass_keys(scan, buf_view(&scan->segment->hi));
    buf_deinit(&gap_end);
    return ok;
}

bool segment_scan_prepare(struct sql_txn *txn, const struct segment_preparation *preparation, struct sql_error *err)
{
    const struct relation *relation = preparation->relation;
    struct table_scan_options options = {relation, .share = &(struct table_share){&preparation->range, 1},
                                         .wanted = ARENA_ARRAY(&txn->arena, bool, relation->column_count + 1),
                                         .authorized = true};
    struct segment_scan *scan;
    ASSERT(!relation_is_partitioned(relation) && txn_snapshot_time(txn->data) != 0);
    if (!segment_scan_open(&txn->runtime, &options, true, &scan, err)) return false;
    scan->only_prepares = scan->may_build = true;
    bool ok = begin_table(scan, err);
    if (ok && scan->table != NULL) {
        struct table_scans *scans = own_scans(&txn->runtime, scan->table);
        if (scans->count == 0) scans->builds_from = 1; /* the first scan makes what is too small for a file */
        begin_range(scan);
    }
    while (ok && (scan->rows != NULL || scan->has_keys_left) && preparation->may_go_on(preparation->ctx)) {
        ASSERT(scan->table != NULL);
        ok = scan->rows != NULL ? prepare_from_rows(scan, err)
                                : prepare_stretch(scan, preparation->replaces_stale, err);
        release_segment(scan);
    }
    segment_scan_close(scan);
    return ok;
}
