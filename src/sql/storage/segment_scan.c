/* segment_scan.c - goes through the keys of a table: by segments where they are exact, and by rows elsewhere.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each call that waits lets other scans of the shard change the cache. So a scan holds the segment that it works on, takes its
 * changes and their time together before it waits, and looks for the next segment afresh. */
#include "sql/storage/segment_scan.h"

#include <stdlib.h>

#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "data/txn/written.h"
#include "scalar/expr/builder.h"
#include "sql/catalog/grant_changes.h"
#include "sql/catalog/partition_columns.h"
#include "sql/catalog/partitions.h"
#include "sql/catalog/regional.h"
#include "sql/catalog/usage.h"
#include "sql/storage/pruning.h"
#include "sql/storage/segment_cache.h"
#include "sql/storage/segment_compare.h"
#include "sql/storage/storage_internal.h"

enum {
    DRAFT_BYTES_MAX = 32 << 20, /* of a segment before it is packed; less in a small cache */
    FETCHED_KEYS = 512,
    FOLDED_ROWS = 256,  /* at a time */
    FOLDS_PER_SCAN = 2, /* that could wait: segments that fill up together should not all delay one query */
    SCANS_AFTER_WASTE = 4,
    PACKED_ON_LOOP_BYTES = 64 << 10,   /* a worker packs a larger draft */
    KEPT_CHANGE_BYTES_MAX = 256 << 10, /* of a view, outside the cache */
    SURELY_STORED_BYTES = 1 << 20,     /* a larger segment lacks a file only if the disk has failed */
};

#define WATCH_AGAIN_NS   NS_PER_S
#define LOOK_AGAIN_NS    (4 * NS_PER_MS) /* for the end of another scan's work */
#define BUILD_AWAITED_NS (2 * NS_PER_S)

typedef const struct relation *relation_pointer;

/* What a view points into. */
struct kept_view {
    struct cached_segment *segment;
    struct buf changes;
    struct arena change_arena;
};

struct segment_scan {
    struct sql_txn *txn;
    const bool *wanted;
    bool at_once;
    const bool *wanted_of_rows;
    const struct derived_column *derived; /* or NULL */
    struct arena arena, scratch;
    struct buf relations; /* relation_pointer, each with a reference: the tables that have the rows */
    size_t next_relation;
    struct table_share share;
    unsigned folds;
    bool by_primary_key; /* the plan relies on its order, so the scan counts as one of that index */
    bool only_prepares;  /* see segment_scan_prepare */
    struct buf kept;     /* struct kept_view */
    size_t kept_bytes;

    /* The table at hand. */
    const struct relation *relation;
    struct segment_table *table; /* NULL: it is read by rows alone */
    uint32_t rows_table;
    struct catalog_key all_key;
    struct data_range all; /* of its stored keys */
    size_t next_range;     /* of the share */
    uint64_t used_before;  /* it may drop what has not been used since */
    bool may_build;

    /* The keys of the share's range that no stretch has begun on. */
    struct buf at, end;
    bool has_keys_left;

    /* The stretch at hand. */
    struct table_scan *rows;
    struct buf rows_lo, rows_hi;  /* what is left of it */
    const struct table_row *page; /* read for a segment, and not yet put there */
    size_t page_left;
    enum { ROWS_GIVEN, ROWS_BUILD } rows_use;
    struct cached_segment *segment;
    struct buf changes;        /* change_pointer: the segment's, at the snapshot */
    struct arena change_arena; /* those that the segment has not taken over */
    bool
        has_own_changes; /* some are the transaction's own writes, so none may reach the segment, which other scans share */
};

static void set_key(struct buf *to, struct bytes key)
{
    buf_clear(to);
    buf_put_bytes(to, key);
}

static bool is_below(struct bytes key, struct bytes hi) { return hi.n == 0 || bytes_compare(key, hi) < 0; }
static struct bytes lower_end(struct bytes a, struct bytes b) { return a.n != 0 && is_below(a, b) ? a : b; }
static hlc_t snapshot_of(const struct segment_scan *scan) { return txn_snapshot_time(scan->txn->data); }
static bool is_placed(const struct segment_scan *scan) { return placement_rotates_keys(&scan->relation->placement); }

static struct change_list list_of(const struct buf *changes)
{
    return (struct change_list){BUF_ITEMS(*changes, const change_pointer), BUF_COUNT(*changes, change_pointer)};
}

static size_t draft_bytes_max(const struct segment_scan *scan)
{
    return MIN(scan->txn->engine->options.column_cache_bytes / 4, (size_t)DRAFT_BYTES_MAX);
}

/* ---- opening ---- */

static bool add_relations(struct segment_scan *scan, struct table_scan_options options, struct sql_error *err)
{
    const struct relation *relation = options.relation, **partitions;
    size_t count;
    if (!sql_check_stack(err) || !scan_check_snapshot(scan->txn, relation, err)) return false;
    catalog_guard_read(scan->txn, relation);
    if (!relation_is_partitioned(relation)) {
        object_ref(relation);
        buf_put(&scan->relations, (const void *)&relation, sizeof(relation_pointer));
        return true;
    }
    if (!prune_partitions(&scan->txn->names, &options, &scan->arena, &partitions, &count))
        return sql_txn_stale(scan->txn, err);
    for (size_t i = 0; i < count; i++) {
        if (partition_is_reordered(partitions[i])) return sql_txn_stale(scan->txn, err); /* the plan predates it */
        options.relation = partitions[i];
        if (!add_relations(scan, options, err)) return false;
    }
    return true;
}

bool segment_scan_open(struct sql_txn *txn, const struct table_scan_options *options, bool at_once,
                       struct segment_scan **out, struct sql_error *err)
{
    ASSERT(options->authorized && options->range_count == 0 && !options->backward);
    struct segment_scan *scan = mem_alloc(sizeof *scan);
    *scan = (struct segment_scan){txn, options->wanted, at_once, options->wanted,
                                  .by_primary_key = options->index != NULL};
    size_t count = options->share != NULL ? options->share->count : 1;
    struct data_range *ranges = ARENA_ARRAY(&scan->arena, struct data_range, count);
    for (size_t i = 0; options->share != NULL && i < count; i++)
        ranges[i] = (struct data_range){arena_bytes(&scan->arena, options->share->ranges[i].lo),
                                        arena_bytes(&scan->arena, options->share->ranges[i].hi)};
    scan->share = (struct table_share){ranges, count};
    bool ok = add_relations(scan, *options, err);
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

static void close_rows(struct segment_scan *scan)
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
    close_rows(scan);
    segment_scan_release_kept(scan);
    release_segment(scan);
    release_table(scan);
    for (size_t i = 0; i < BUF_COUNT(scan->relations, relation_pointer); i++)
        object_unref(BUF_ITEMS(scan->relations, relation_pointer)[i]);
    struct buf *buffers[] = {&scan->relations, &scan->at, &scan->end, &scan->rows_lo, &scan->rows_hi, &scan->changes};
    for (size_t i = 0; i < ARRAY_COUNT(buffers); i++) buf_deinit(buffers[i]);
    arena_deinit(&scan->arena);
    arena_deinit(&scan->scratch);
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
    usage_add_reading(scan->txn, relation, index, (struct usage_reading){scans, rows, rows});
}

static size_t rows_in_view(const struct segment_view *view)
{
    size_t rows = view->end_row - view->first_row;
    for (size_t i = 0; i < view->changes.count; i++)
        rows = rows + (view->changes.items[i]->values != NULL) - view->changes.items[i]->masks;
    return rows;
}

/* The segments of an index serve any snapshot. But the files of an earlier definition would replace those of today's. */
static bool may_serve_past(const struct segment_scan *scan)
{
    if (!counts_for_index(scan)) return false;
    const struct relation *today = schema_view_object(scan->txn->database->view, scan->relation->oid);
    return today != NULL && today->version == scan->relation->version;
}

/* A scan drops only what nobody has used since the table's previous scan began. So a table that is too large for the cache keeps
 * the part that it has, and tables that are read in turn do not push each other out. */
static bool begin_table(struct segment_scan *scan, struct sql_error *err)
{
    struct sql_txn *txn = scan->txn;
    const struct relation *relation = BUF_ITEMS(scan->relations, relation_pointer)[scan->next_relation++];
    release_table(scan);
    scan->relation = relation;
    scan->all = catalog_rows_range(&scan->all_key, relation);
    scan->next_range = 0;
    if (!table_attach_to_read(txn, relation, &scan->rows_table, err)) return false;
    if (!scan->only_prepares) count_reading(scan, relation, 1, 0);
    bool is_replaced = txn->catalog.pinned != NULL && schema_view_object(txn->catalog.base, relation->oid) != relation;
    if (((txn->historic || is_replaced) && !may_serve_past(scan)) || txn->run->read_latest) return true;
    if (table_is_global(relation)) return true; /* only its leader could say that a segment is current */
    uint64_t now = column_cache_clock(txn->engine->column_cache);
    struct segment_table *table = scan->table = segment_table_of(
        txn, scan->rows_table, relation, scan->derived != NULL ? scan->derived->name : (struct bytes){0});
    if (scan->only_prepares) return true;
    scan->used_before = table->scanned_at != 0 ? table->scanned_at : now;
    scan->may_build = ++table->scans >= table->builds_from || scan->at_once;
    table->scanned_at = now;
    for (size_t c = 0; c < table->column_count; c++) table->needed[c] |= scan->wanted[c];
    return true;
}

/* A list that begins after a scan's snapshot is of no use to the next scan: writes in between are missing from it. */
bool segment_scan_watch(struct sql_txn *txn, const struct relation *relation, struct sql_error *err)
{
    uint32_t rows_table;
    struct catalog_key key;
    if (txn_snapshot_time(txn->data) != 0 || txn->historic || relation_is_partitioned(relation) ||
        table_is_global(relation))
        return true;
    if (!table_attach_to_read(txn, relation, &rows_table, err)) return false;
    struct segment_table *table = segment_table_of(txn, rows_table, relation, (struct bytes){0});
    uint64_t now_ns = sql_txn_clock_ns(txn);
    bool is_due = table->watched_ns == 0 || now_ns > table->watched_ns + WATCH_AGAIN_NS;
    if (is_due) table->watched_ns = now_ns;
    cache_item_release(&table->item);
    if (is_due) data_watch_writes(txn->data, rows_table, catalog_rows_range(&key, relation));
    return true;
}

static void begin_range(struct segment_scan *scan)
{
    struct data_range own = scan->share.ranges[scan->next_range++];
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

static bool ask_written(struct segment_scan *scan, struct data_range range, hlc_t copy_ts, struct buf *out_keys,
                        enum written_outcome *out, struct sql_error *err)
{
    struct sql_txn *txn = scan->txn;
    struct buf own = {0};
    bool overlays = copy_ts != 0 && scan->derived == NULL; /* a new segment must have only committed rows */
    struct data_written request = {scan->rows_table, scan->all, range, copy_ts, overlays ? &own : NULL};
    enum status st = data_written(txn->data, &request, out_keys, out, &txn->data_error);
    scan->has_own_changes = own.n != 0;
    buf_put_bytes(out_keys, buf_view(&own));
    buf_deinit(&own);
    if (!sql_txn_ok(txn, st, err)) return false;
    if (scan->has_own_changes && *out == WRITTEN_UNKNOWN) *out = WRITTEN_PRIVATE; /* a comparison would see them too */
    txn->schema_checked |= *out != WRITTEN_PRIVATE;
    return true;
}

/* ---- making segments ---- */

struct build {
    struct cached_segment *segment; /* NULL: none is being made */
    struct segment_draft draft;
    size_t rows_max;
    struct link in_table; /* while it reads rows */
};

static void end_build(struct build *build)
{
    if (build->segment != NULL) cache_item_release(&build->segment->item);
    build->segment = NULL;
    segment_draft_deinit(&build->draft);
}

/* The draft counts against the cache with its largest size. False if there is no room for that. A segment that will have a file is
 * worth making even if it has to push out one that has just been used. */
static bool begin_build(struct segment_scan *scan, struct bytes lo, const bool *has, struct build *build)
{
    build->segment = cached_segment_new(scan->table, lo);
    bool will_be_stored = segment_store_has_room(scan->txn->engine->segment_store, segment_table_key(scan->table),
                                                 draft_bytes_max(scan));
    if (!cache_item_resize(&build->segment->item, draft_bytes_max(scan),
                           will_be_stored ? UINT64_MAX : scan->used_before)) {
        end_build(build);
        return false;
    }
    segment_draft_init(&build->draft, scan->table->types, scan->table->column_count, has, scan->table->needed);
    return true;
}

static bool build_is_full(const struct segment_scan *scan, const struct build *build)
{
    size_t rows = build->draft.segment.row_count;
    return rows == build->rows_max || (rows != 0 && build->draft.bytes >= draft_bytes_max(scan));
}

static void pack_draft(void *ctx)
{
    struct build *build = ctx;
    segment_draft_pack(&build->draft, &build->segment->columns);
}

/* The segment is listed only if the transaction has still written nothing in its range: a routine may have, since the rows' scan
 * was opened. */
static bool finish_build(struct segment_scan *scan, struct build *build, struct bytes hi, struct sql_error *err)
{
    struct sql_txn *txn = scan->txn;
    struct cached_segment *segment = build->segment;
    bool shared;
    set_key(&segment->hi, hi);
    segment->as_of = snapshot_of(scan);
    if (build->draft.bytes <= PACKED_ON_LOOP_BYTES) pack_draft(build);
    else if (!sql_txn_ok(txn, data_offload(txn->data, pack_draft, build, &txn->data_error), err)) return false;
    diag(DIAG_DEBUG, "columns.packed oid=%u rows=%zu", scan->relation->oid, segment->columns.row_count);
    enum status st = txn_share_range(txn->data, scan->rows_table,
                                     range_without_marker(scan->relation, cached_segment_range(segment)), &shared,
                                     &txn->data_error);
    if (!sql_txn_ok(txn, st, err)) return false;
    if (cached_segment_recount(segment, scan->used_before) && shared && !scan->only_prepares)
        cached_segment_list(segment);
    if (shared)
        segment->stored = segment_store_add(txn->engine->segment_store, segment_table_key(scan->table),
                                            cached_segment_range(segment), &segment->columns);
    return true;
}

static struct bytes stored_key(struct segment_scan *scan, struct bytes key)
{
    return is_placed(scan) ? placed_key_to_stored(&scan->scratch, key) : key;
}

/* Replaces the row by a copy that ends with the derived column, if there is one. */
static bool add_derived(struct segment_scan *scan, struct value **row, struct sql_error *err)
{
    if (scan->derived == NULL) return true;
    size_t count = scan->relation->column_count;
    struct value *wider = arena_alloc(&scan->scratch, (count + 1) * sizeof *wider);
    *row = memcpy(wider, *row, count * sizeof *wider);
    return scan->derived->compute(scan->derived, scan->txn, wider, &scan->scratch, &wider[count], err) &&
           sql_txn_poll(scan->txn, err);
}

/* Ends with the first row that does not fit, or with the stretch. */
static bool fill_from_rows(struct segment_scan *scan, struct build *build, struct sql_error *err)
{
    for (;; scan->page++, scan->page_left--) {
        if (scan->page_left == 0) {
            arena_reset(&scan->scratch);
            if (!sql_txn_poll(scan->txn, err) || !table_scan_next(scan->rows, &scan->page, &scan->page_left, err))
                return false;
        }
        if (scan->page_left == 0) {
            close_rows(scan);
            return finish_build(scan, build, buf_view(&scan->rows_hi), err);
        }
        struct bytes key = stored_key(scan, scan->page->key);
        if (build_is_full(scan, build)) {
            set_key(&scan->rows_lo, key);
            return finish_build(scan, build, key, err);
        }
        struct value *values = scan->page->values;
        struct arena_mark mark = arena_mark(&scan->scratch);
        if (!add_derived(scan, &values, err)) return false;
        segment_draft_add(&build->draft, key, scan->page->version, values);
        if (scan->derived != NULL) arena_release(&scan->scratch, mark);
    }
}

static bool pause_for_other_scan(struct segment_scan *scan, struct sql_error *err)
{
    return sql_txn_ok(scan->txn, data_sleep(scan->txn->data, LOOK_AGAIN_NS, &scan->txn->data_error), err);
}

static bool is_being_built(const struct segment_table *table, struct bytes lo)
{
    for (struct link *k = list_first(&table->builds); k != NULL; k = list_next(&table->builds, k))
        if (bytes_equal(buf_view(&CONTAINER_OF(k, struct build, in_table)->segment->lo), lo)) return true;
    return false;
}

/* A dashboard starts many reports at once, and each would read and pack the same rows. So a scan waits for a segment that another
 * is making, and gives up its rows if the cache has their segment by now. The other scan needs nothing from this one or from its own
 * client to finish. But its user's weight may be low, so the wait is limited. */
static bool defer_to_other_scans(struct segment_scan *scan, struct sql_error *err)
{
    struct bytes lo = buf_view(&scan->rows_lo);
    for (uint64_t waited_ns = 0; waited_ns < BUILD_AWAITED_NS && is_being_built(scan->table, lo);
         waited_ns += LOOK_AGAIN_NS)
        if (!pause_for_other_scan(scan, err)) return false;
    const struct cached_segment *made = segment_table_find(scan->table, lo);
    if (made == NULL || bytes_compare(buf_view(&made->lo), lo) > 0) return true;
    close_rows(scan);
    set_key(&scan->at, lo);
    scan->has_keys_left = true;
    return true;
}

/* Without room for a segment, the rest of the stretch is given as rows. */
static bool next_of_rows(struct segment_scan *scan, struct scan_stretch *out, struct sql_error *err)
{
    struct build build = {.rows_max = PACKED_ROWS_MAX};
    if (scan->rows_use == ROWS_BUILD && !defer_to_other_scans(scan, err)) return false;
    if (scan->rows == NULL) return true;
    if (scan->rows_use == ROWS_BUILD && begin_build(scan, buf_view(&scan->rows_lo), NULL, &build)) {
        list_push_back(&scan->table->builds, &build.in_table);
        bool ok = fill_from_rows(scan, &build, err);
        link_remove(&build.in_table);
        if (ok) {
            cache_item_hold(&build.segment->item);
            scan->segment = build.segment;
            out->view = (struct segment_view){&scan->segment->columns, .end_row = scan->segment->columns.row_count};
        }
        end_build(&build);
        return ok;
    }
    scan->rows_use = ROWS_GIVEN;
    out->rows = scan->page;
    out->row_count = scan->page_left;
    scan->page_left = 0;
    if (out->row_count == 0 && !table_scan_next(scan->rows, &out->rows, &out->row_count, err)) return false;
    if (out->row_count == 0) close_rows(scan);
    return true;
}

static bool open_rows(struct segment_scan *scan, struct bytes hi, bool builds, struct sql_error *err)
{
    set_key(&scan->rows_lo, buf_view(&scan->at));
    set_key(&scan->rows_hi, hi);
    struct data_range range = {buf_view(&scan->rows_lo), buf_view(&scan->rows_hi)};
    struct build trial = {0};
    builds = builds && begin_build(scan, range.lo, NULL, &trial);
    end_build(&trial);
    scan->rows_use = builds ? ROWS_BUILD : ROWS_GIVEN;
    pass_keys(scan, range.hi);
    struct table_scan_options options = {scan->relation, .share = &(struct table_share){&range, 1},
                                         .wanted = builds ? NULL : scan->wanted_of_rows, .authorized = true,
                                         .counting = NOT_COUNTED};
    if (!scan->only_prepares) return table_scan_open(scan->txn, &options, &scan->rows, err);
    scan->rows = scan_open(scan->txn, &options, DATA_BACKGROUND);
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
    data_spans(data_of(scan->txn->data), scan->rows_table, (struct data_range){at, hi}, take_first_span,
               &(struct first_span){&partition_end});
    set_key(&end, is_below(at, buf_view(&partition_end)) ? lower_end(buf_view(&partition_end), hi) : hi);
    bool ok = ask_written(scan, (struct data_range){at, buf_view(&end)}, 0, &no_keys, &outcome, err) &&
              open_rows(scan, buf_view(&end), scan->may_build && outcome != WRITTEN_PRIVATE, err);
    buf_deinit(&end);
    buf_deinit(&partition_end);
    buf_deinit(&no_keys);
    return ok;
}

/* ---- folding a segment's changes into new segments ---- */

static bool fold_rows(struct segment_scan *scan, const struct value *cells, size_t count, struct build *build,
                      struct sql_error *err)
{
    const struct column_segment *old = &scan->segment->columns;
    struct value *row = ARENA_ARRAY(&scan->scratch, struct value, old->column_count + SEGMENT_OWN_COLUMNS);
    for (size_t r = 0; r < count && build->segment != NULL; r++) {
        for (size_t c = 0; c < old->column_count + SEGMENT_OWN_COLUMNS; c++)
            if (old->has[c]) row[c] = cells[c * count + r];
        struct bytes key = value_view(row[old->column_count]);
        if (build_is_full(scan, build)) {
            if (!finish_build(scan, build, key, err)) return false;
            end_build(build);
            if (!begin_build(scan, key, old->has, build)) break;
        }
        segment_draft_add(&build->draft, key, (uint64_t)row[old->column_count + 1].i, row);
    }
    return sql_txn_poll(scan->txn, err);
}

/* The scan goes on with the old segment. */
static bool fold(struct segment_scan *scan, struct sql_error *err)
{
    const struct column_segment *old = &scan->segment->columns;
    struct segment_view view = {old, list_of(&scan->changes), .end_row = old->row_count};
    size_t width = old->column_count + SEGMENT_OWN_COLUMNS;
    if (!cached_segment_read(scan->segment, NULL, true)) return true;
    arena_reset(&scan->scratch);
    uint32_t *rows = ARENA_ARRAY(&scan->scratch, uint32_t, segment_view_rows_max(&view) + 1);
    size_t count = segment_view_list(&view, rows), pieces = count / (PACKED_ROWS_MAX + 1) + 1;
    struct build build = {.rows_max = MIN(count / pieces + 1, (size_t)PACKED_ROWS_MAX)};
    if (!begin_build(scan, buf_view(&scan->segment->lo), old->has, &build)) return true;
    const struct value **others = ARENA_ARRAY(&scan->scratch, const struct value *, width);
    struct value *cells = ARENA_ARRAY(&scan->scratch, struct value, width * FOLDED_ROWS);
    for (size_t c = 0; c < width; c++)
        if (old->has[c]) others[c] = segment_view_others(&view, c, &scan->scratch);
    bool ok = true;
    for (size_t first = 0; ok && first < count && build.segment != NULL; first += FOLDED_ROWS) {
        size_t some = MIN(count - first, (size_t)FOLDED_ROWS);
        for (size_t c = 0; c < width; c++)
            if (old->has[c]) packed_column_read(&old->columns[c], others[c], rows + first, some, cells + c * some);
        ok = fold_rows(scan, cells, some, &build, err);
    }
    ok = ok && (build.segment == NULL || finish_build(scan, &build, buf_view(&scan->segment->hi), err));
    end_build(&build);
    return ok;
}

static bool is_due_for_folding(struct segment_scan *scan)
{
    const struct cached_segment *segment = scan->segment;
    size_t rows = segment->columns.row_count;
    bool is_kept = cache_item_is_listed(&segment->item) || (segment->stored != NULL && segment->stored->table != NULL);
    if (!is_kept || scan->has_own_changes || segment->as_of != snapshot_of(scan)) return false;
    if (segment->change_total > rows / 4 + 8 || segment->arena.bytes > draft_bytes_max(scan)) return true;
    return segment->change_total > rows / 16 + 4 && scan->folds++ < FOLDS_PER_SCAN;
}

/* ---- bringing a segment to the snapshot ---- */

static int by_key(const void *a, const void *b)
{
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

/* The keys of the table's rows among those that were written: sorted, and each once. */
static size_t sort_row_keys(struct segment_scan *scan, struct bytes written, struct buf *out)
{
    for (struct reader in = reader_of(written); reader_left(&in) != 0;) {
        struct bytes key = reader_lp(&in);
        if (!is_placed(scan) || placed_key_belongs(key, scan->relation->storage_id)) buf_put(out, &key, sizeof key);
    }
    struct bytes *keys = BUF_ITEMS(*out, struct bytes);
    size_t count = 0;
    if (out->n != 0) qsort(keys, BUF_COUNT(*out, struct bytes), sizeof *keys, by_key);
    for (size_t i = 0; i < BUF_COUNT(*out, struct bytes); i++)
        if (count == 0 || !bytes_equal(keys[count - 1], keys[i])) keys[count++] = keys[i];
    return count;
}

static bool fetch_changes(struct segment_scan *scan, const struct bytes *keys, size_t count, struct buf *out,
                          struct sql_error *err)
{
    struct sql_txn *txn = scan->txn;
    const struct column_segment *columns = &scan->segment->columns;
    arena_reset(&scan->scratch);
    struct data_value *found = ARENA_ARRAY(&scan->scratch, struct data_value, count);
    struct table_row *rows = ARENA_ARRAY(&scan->scratch, struct table_row, count);
    enum status st = data_get(txn->data, scan->rows_table, keys, count, DATA_NO_LOCK, storage_read_flags(txn, 0), found,
                              &txn->data_error);
    if (!sql_txn_ok(txn, st, err)) return false;
    for (size_t i = 0; i < count; i++) {
        struct value *values = NULL;
        ASSERT(scan->has_own_changes || found[i].version != DATA_OWN_VERSION);
        if (found[i].found && !row_decode(scan->relation, found[i].value, scan->derived != NULL ? NULL : columns->has,
                                          &scan->scratch, &values, err))
            return false;
        rows[i] = (struct table_row){keys[i], values, found[i].version};
        /* Computing may use the session, which owns the values. */
        for (size_t c = 0; values != NULL && scan->derived != NULL && c < scan->relation->column_count; c++)
            values[c] = value_copy(&scan->scratch, values[c]);
    }
    for (struct table_row *row = rows; row < rows + count; row++) {
        if (row->values != NULL && !add_derived(scan, &row->values, err)) return false;
        change_pointer change = segment_change_new(&scan->change_arena, columns, row->key, row->version, row->values);
        buf_put(out, (const void *)&change, sizeof(change_pointer));
    }
    return sql_txn_poll(txn, err);
}

/* Later scans then start from this one's snapshot. */
static void leave_changes(struct segment_scan *scan, size_t new_count)
{
    struct cached_segment *segment = scan->segment;
    if (scan->has_own_changes || snapshot_of(scan) <= segment->as_of) return;
    set_key(&segment->changes, buf_view(&scan->changes));
    buf_clear(&segment->stale_keys);
    segment->as_of = snapshot_of(scan);
    segment->change_total += new_count;
    arena_adopt(&segment->arena, &scan->change_arena);
    cached_segment_recount(segment, scan->used_before);
}

static size_t changes_max(const struct cached_segment *segment)
{
    return segment->columns.row_count / 2 + FETCHED_KEYS; /* beyond that, a scan costs less */
}

/* Lists the keys at which the segment, without its changes, differs from the snapshot. */
static bool compare_versions(struct segment_scan *scan, struct buf *out_keys, enum written_outcome *out,
                             struct sql_error *err)
{
    struct cached_segment *segment = scan->segment;
    struct segment_comparison comparison = {
        scan->relation,    scan->rows_table,     cached_segment_range(segment),
        &segment->columns, changes_max(segment), scan->only_prepares ? DATA_BACKGROUND : 0u};
    size_t count = 0;
    buf_clear(out_keys);
    *out = WRITTEN_UNKNOWN;
    if (!cached_segment_read(segment, scan->wanted, true)) return true;
    bool is_believed = MUTATION("stale_file_believed") && segment->as_of == 0;
    if (!is_believed && !segment_compare(scan->txn, &comparison, out_keys, &count, err)) return false;
    diag(DIAG_DEBUG, "columns.compared oid=%u changed=%zu", scan->relation->oid, count);
    if (count <= comparison.count_max) *out = WRITTEN_LISTED;
    return true;
}

/* Appends the segment's changes to `older`, and to `written` the keys that may differ from those at the snapshot. WRITTEN_UNKNOWN: the
 * leaders can't tell. A comparison reads every key, so while another scan makes one, this waits for its result. */
static bool list_written(struct segment_scan *scan, struct buf *older, struct buf *written, enum written_outcome *out,
                         struct sql_error *err)
{
    struct cached_segment *segment = scan->segment;
    for (;;) {
        hlc_t as_of = segment->as_of;
        set_key(older, buf_view(&segment->changes));
        set_key(written, buf_view(&segment->stale_keys));
        if (!ask_written(scan, cached_segment_range(segment), as_of, written, out, err)) return false;
        if (*out != WRITTEN_PRIVATE && as_of == 0) *out = WRITTEN_UNKNOWN;
        if (*out == WRITTEN_UNKNOWN && as_of == snapshot_of(scan)) *out = WRITTEN_LISTED;
        if (*out != WRITTEN_UNKNOWN || (!segment->is_being_compared && segment->as_of == as_of)) return true;
        while (segment->is_being_compared)
            if (!pause_for_other_scan(scan, err)) return false;
    }
}

/* Sets scan->changes. WRITTEN_UNKNOWN: the segment is not worth bringing up to date. */
static bool catch_up(struct segment_scan *scan, enum written_outcome *out, struct sql_error *err)
{
    struct cached_segment *segment = scan->segment;
    struct buf older = {0}, written = {0}, keys = {0}, newer = {0};
    bool ok = list_written(scan, &older, &written, out, err), compares = ok && *out == WRITTEN_UNKNOWN;
    if (compares) {
        buf_clear(&older);
        segment->is_being_compared = true;
        ok = compare_versions(scan, &written, out, err);
    }
    size_t count = ok && *out == WRITTEN_LISTED ? sort_row_keys(scan, buf_view(&written), &keys) : 0;
    if (count > changes_max(segment)) *out = WRITTEN_UNKNOWN;
    for (size_t i = 0; ok && *out == WRITTEN_LISTED && i < count; i += FETCHED_KEYS) {
        if (scan->change_arena.bytes > draft_bytes_max(scan)) *out = WRITTEN_UNKNOWN;
        else
            ok = fetch_changes(scan, BUF_ITEMS(keys, struct bytes) + i, MIN(count - i, (size_t)FETCHED_KEYS), &newer,
                               err);
    }
    if (ok && *out == WRITTEN_LISTED) {
        segment_changes_merge(list_of(&older), list_of(&newer), &scan->changes);
        leave_changes(scan, count);
    }
    if (compares) segment->is_being_compared = false;
    buf_deinit(&older);
    buf_deinit(&written);
    buf_deinit(&keys);
    buf_deinit(&newer);
    return ok;
}

static bool has_wanted_columns(const struct segment_scan *scan, const struct cached_segment *segment)
{
    for (size_t c = 0; c < segment->columns.column_count; c++)
        if (scan->wanted[c] && !segment->columns.has[c]) return false;
    return true;
}

static void drop_segment(struct cached_segment *segment)
{
    stored_segment_unlist(segment->stored);
    cache_item_unlist(&segment->item);
}

/* Takes over the caller's hold of the segment, which has the key scan->at. Gives no view if it has dropped the segment, or has opened the rows in its place. */
static bool read_segment(struct segment_scan *scan, struct cached_segment *segment, struct segment_view *out,
                         struct sql_error *err)
{
    enum written_outcome outcome;
    size_t bytes_before = segment->columns.bytes;
    scan->segment = segment;
    if (!cached_segment_read(segment, scan->wanted, segment->as_of == 0)) {
        drop_segment(segment);
        return true;
    }
    if (!catch_up(scan, &outcome, err)) return false;
    if (segment->columns.bytes != bytes_before) cached_segment_recount(segment, scan->used_before);
    struct bytes hi = lower_end(buf_view(&segment->hi), buf_view(&scan->end));
    if (outcome == WRITTEN_UNKNOWN && !scan->has_own_changes && snapshot_of(scan) >= segment->as_of) {
        /* A table that changes too much between its scans is not worth packing each time. */
        if (segment->hits == 0) scan->table->builds_from = scan->table->scans + SCANS_AFTER_WASTE;
        drop_segment(segment);
        return true;
    }
    if (outcome != WRITTEN_LISTED) return open_rows(scan, hi, false, err);
    segment->hits++;
    if (is_due_for_folding(scan) && !fold(scan, err)) return false;
    *out = segment_view_of(&segment->columns, list_of(&scan->changes), buf_view(&scan->at), hi);
    pass_keys(scan, hi);
    return true;
}

/* ---- going through the keys ---- */

/* What has the key scan->at: one of these. None is held. */
struct stretch_source {
    struct cached_segment *cached;
    struct stored_segment *stored;
    struct bytes gap_end;
};

static struct stretch_source find_source(struct segment_scan *scan)
{
    struct bytes at = buf_view(&scan->at), end = buf_view(&scan->end);
    struct stored_segment *stored = segment_store_find(scan->txn->engine->segment_store, segment_table_key(scan->table),
                                                       at);
    struct cached_segment *cached = segment_table_find(scan->table, at);
    if (cached != NULL && bytes_compare(buf_view(&cached->lo), at) <= 0) return (struct stretch_source){cached};
    if (stored != NULL && bytes_compare(buf_view(&stored->header.lo), at) <= 0)
        return (struct stretch_source){.stored = stored};
    if (cached != NULL) end = lower_end(buf_view(&cached->lo), end);
    return (struct stretch_source){.gap_end = stored != NULL ? lower_end(buf_view(&stored->header.lo), end) : end};
}

static bool begin_stretch(struct segment_scan *scan, struct segment_view *out, struct sql_error *err)
{
    if (scan->table == NULL) return open_rows(scan, buf_view(&scan->end), false, err);
    struct stretch_source source = find_source(scan);
    struct cached_segment *segment = source.cached;
    if (segment != NULL) {
        cache_item_hold(&segment->item);
    } else if (source.stored != NULL) {
        segment = cached_segment_of_file(scan->table, source.stored);
        cached_segment_list(segment);
    } else {
        return open_gap(scan, source.gap_end, err);
    }
    if (has_wanted_columns(scan, segment)) return read_segment(scan, segment, out, err);
    drop_segment(segment);
    cache_item_release(&segment->item);
    return true;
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
    struct sql_txn *txn = scan->txn;
    enum status st = ST_OK;
    if (!segment->has_summary && !segment->is_being_summarized && cache_item_is_listed(&segment->item)) {
        struct summary_job job = {scan->derived, &segment->columns};
        segment->is_being_summarized = true;
        st = data_offload(txn->data, summarize, &job, &txn->data_error);
        segment->is_being_summarized = false;
        segment->has_summary = st == ST_OK || job.summary.n != 0;
        segment->summary = job.summary;
        cached_segment_recount(segment, scan->used_before);
    }
    *out = buf_view(&segment->summary);
    return sql_txn_ok(txn, st, err);
}

/* The other half of the cache leaves room for drafts. */
bool segment_scan_keep(struct segment_scan *scan)
{
    struct kept_view view = {scan->segment, scan->changes, scan->change_arena};
    size_t bytes = scan->kept_bytes + view.segment->item.bytes;
    if (!cache_item_is_listed(&view.segment->item) || view.change_arena.bytes > KEPT_CHANGE_BYTES_MAX ||
        bytes > scan->txn->engine->options.column_cache_bytes / 2)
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

bool segment_scan_fetch(struct segment_scan *scan, const struct relation *relation, const struct bytes *keys,
                        size_t count, struct arena *arena, struct scan_stretch *out, struct sql_error *err)
{
    struct bytes *row_keys = ARENA_ARRAY(arena, struct bytes, count);
    struct data_value *found = ARENA_ARRAY(arena, struct data_value, count);
    struct table_row *rows = ARENA_ARRAY(arena, struct table_row, count), *row = rows;
    for (size_t i = 0; i < count; i++)
        row_keys[i] = placement_rotates_keys(&relation->placement) ? placed_key_from_stored(arena, keys[i])
                                                                   : arena_bytes(arena, keys[i]);
    if (!storage_get(scan->txn, row_keys, count, DATA_NO_LOCK, storage_read_flags(scan->txn, 0), found, err))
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
    close_rows(scan);
    scan->has_keys_left = false;
}

static bool prepare_from_rows(struct segment_scan *scan, struct sql_error *err)
{
    struct scan_stretch unused = {0};
    bool has_room = segment_store_has_spare_room(scan->txn->engine->segment_store, draft_bytes_max(scan));
    if (has_room && !next_of_rows(scan, &unused, err)) return false;
    const struct cached_segment *made = scan->segment;
    if (!has_room || scan->rows_use != ROWS_BUILD ||
        (made != NULL && made->stored == NULL && made->columns.bytes > SURELY_STORED_BYTES))
        give_up_range(scan);
    if (made != NULL) stored_segment_mark_unused(made->stored);
    return true;
}

/* If no watch reaches back to the file, leaves the keys that differ as its proof. Their rows are for a real scan to fetch. */
static bool prepare_file(struct segment_scan *scan, struct stored_segment *stored, bool replaces_stale,
                         struct sql_error *err)
{
    struct cached_segment *segment = scan->segment = cached_segment_of_file(scan->table, stored);
    struct buf keys = {0};
    enum written_outcome outcome;
    bool ok = ask_written(scan, cached_segment_range(segment), segment->as_of, &keys, &outcome, err);
    if (ok && (segment->as_of == 0 || outcome != WRITTEN_LISTED)) {
        ok = compare_versions(scan, &keys, &outcome, err);
        if (ok && outcome == WRITTEN_LISTED) stored_segment_note_proof(stored, snapshot_of(scan), buf_view(&keys));
        stored_segment_mark_unused(stored);
    }
    if (ok && outcome == WRITTEN_LISTED) {
        pass_keys(scan, buf_view(&segment->hi));
    } else if (ok && replaces_stale) {
        stored_segment_unlist(stored);
    } else if (stored->table != NULL) { /* a damaged one is gone, and is made again */
        give_up_range(scan);
    }
    buf_deinit(&keys);
    return ok;
}

/* A segment in memory is left to the scans that use it. */
static bool prepare_stretch(struct segment_scan *scan, bool replaces_stale, struct sql_error *err)
{
    struct stretch_source source = find_source(scan);
    if (source.stored != NULL) return prepare_file(scan, source.stored, replaces_stale, err);
    if (source.cached == NULL) return open_gap(scan, source.gap_end, err);
    pass_keys(scan, buf_view(&source.cached->hi));
    return true;
}

bool segment_scan_prepare(struct sql_txn *txn, const struct segment_preparation *preparation, struct sql_error *err)
{
    const struct relation *relation = preparation->relation;
    struct table_scan_options options = {relation, .share = &(struct table_share){&preparation->range, 1},
                                         .wanted = ARENA_ARRAY(&txn->arena, bool, relation->column_count + 1),
                                         .authorized = true};
    struct segment_scan *scan;
    ASSERT(!relation_is_partitioned(relation) && txn_snapshot_time(txn->data) != 0);
    if (!segment_scan_open(txn, &options, true, &scan, err)) return false;
    scan->only_prepares = scan->may_build = true;
    bool ok = begin_table(scan, err);
    if (ok && scan->table != NULL) {
        if (scan->table->scans == 0)
            scan->table->builds_from = 1; /* the first scan makes what is too small for a file */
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
