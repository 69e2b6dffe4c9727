/* routed_scan.c - reads a table with PARTITION BY: its partitions one after the other, or merged in the order of an index.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A stream is a list of partitions that are read in turn. Without an order there is one stream. With an order, ranges that follow
 * each other in it share a stream, and every other partition has its own.
 *
 * A search for unique keys in a table by region begins at home, and ends once it has found them all. A statement that has no snapshot
 * takes one if its key is not at home, and looks there again, as the row may be on its way from one region to another. */
#include "base/mem.h"
#include "data/txn/regional.h"
#include "scalar/expr/builder.h"
#include "sql/catalog/indexes/key_forms.h"
#include "sql/catalog/indexes/outdated.h"
#include "sql/catalog/partitions/partition_columns.h"
#include "sql/catalog/partitions/partition_order.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/placement/regional.h"
#include "sql/storage/rows/routing.h"
#include "sql/storage/scan/extent_scan.h"
#include "sql/storage/scan/inverted.h"
#include "sql/storage/scan/pruning.h"
#include "sql/storage/storage_internal.h"

enum { STARTED_PARTS_MAX = 64 };

struct part {
    const struct relation *table; /* with a reference, as a cursor can outlive the session's view */
    const struct index *index;
    struct table_scan *scan;
};

struct stream {
    struct part *part, *end;      /* those that have not ended */
    const struct table_row *rows; /* of the first of them, not yet given */
    size_t row_count;
    struct buf key; /* by which rows[0] is sorted */
};

struct routed_scan {
    struct sql_txn *txn;
    struct arena arena, scratch;
    struct part *parts;
    size_t part_count;
    size_t started; /* the parts before this one have been started together */
    bool starts_together, backward;
    struct stream *streams;
    size_t stream_count;
    struct stream **heap; /* the streams that have not ended; only the first may be without rows */
    size_t heap_count;
    size_t missing;                 /* of a search: the keys that it has yet to find; else SIZE_MAX */
    const struct part *snapshot_at; /* it takes the snapshot before it reads this part; or NULL */
    struct table_row *merged;       /* NULL until the first rows are merged */
};

/* ---- opening ---- */

/* The same search in a partition's own indexes. A term whose index the partition lacks finds all rows. */
static struct term_search *search_of_partition(struct arena *arena, const struct term_search *search,
                                               const struct relation *parent, const struct relation *partition)
{
    struct sql_error too_deep;
    if (search == NULL || !sql_check_stack(&too_deep)) return NULL;
    if (search->kind == SEARCH_SOME) {
        struct search_builder some = {0};
        for (size_t i = 0; i < search->count; i++)
            search_add(arena, &some, search_of_partition(arena, search->children[i], parent, partition));
        return search_of_some(arena, &some, search->needed);
    }
    const struct index *index = NULL;
    for (size_t i = 0; i < parent->index_count; i++)
        if (parent->indexes[i].storage_id == search->storage_id)
            index = partition_index(partition, &parent->indexes[i]);
    if (index == NULL || !index->inverted) return NULL;
    struct term_search *own = arena_copy(arena, search, sizeof *search);
    own->storage_id = index->storage_id;
    return own;
}

/* A merge computes each row's entry, so it reads the columns that make up the keys. */
static const bool *wanted_for_merge(struct arena *arena, const struct table_scan_options *options)
{
    const struct index *index = options->index;
    if (options->wanted == NULL || index->predicate_sql != NULL) return NULL;
    bool *wanted = arena_copy(arena, options->wanted, options->relation->column_count);
    for (size_t k = 0; k < index->key_count; k++) {
        if (index->keys[k].column < 0) return NULL;
        wanted[index->keys[k].column] = true;
    }
    return wanted;
}

static const struct column_limit *limits_of_partition(struct arena *arena, const struct table_scan_options *options,
                                                      const struct relation *partition)
{
    if (options->limit_count == 0 || !partition_is_reordered(partition)) return options->limits;
    struct column_limit *limits = arena_copy(arena, options->limits, options->limit_count * sizeof *limits);
    for (size_t i = 0; i < options->limit_count; i++) limits[i].column = partition_column(partition, limits[i].column);
    return limits;
}

/* `own` are the parent's options, which it changes into the partition's. */
static bool open_part(struct routed_scan *scan, struct table_scan_options own, const struct relation *table,
                      struct sql_error *err)
{
    const struct relation *parent = own.relation;
    if (own.ordered && !partition_has_order(parent, own.index, table)) return sql_txn_stale(scan->txn, err);
    own.relation = table;
    own.authorized = true;
    bool uses_sort_keys = own.index != NULL && !index_has_other_icu(own.index);
    const struct index *of_parent = own.index;
    if (own.index != NULL) own.index = partition_index(table, of_parent);
    if (own.index != NULL && !index_layouts_agree(own.index, of_parent)) own.index = NULL;
    if (own.index != NULL && uses_sort_keys && !index_check_icu(own.index, err)) return false;
    /* After CREATE INDEX ON ONLY a partition may lack the index. The scan's filter then does its work. */
    if (own.index != NULL &&
        placement_leading_keys(table, own.index) > (own.range_count > 0 ? own.ranges[0].equal_count : 0))
        own.index = NULL;
    if (own.index == NULL) own.range_count = 0;
    own.search = search_of_partition(&scan->scratch, own.search, parent, table);
    own.wanted = flags_for_partition(&scan->scratch, table, own.wanted);
    own.may_leave_out = flags_for_partition(&scan->scratch, table, own.may_leave_out);
    own.limits = limits_of_partition(&scan->scratch, &own, table);
    struct part part = {table, own.index};
    if (!table_scan_open(scan->txn, &own, &part.scan, err)) return false;
    object_ref(table);
    scan->parts[scan->part_count++] = part;
    return true;
}

/* How many of the first partitions are read in turn. Puts those in the order of the scan. */
static size_t order_partitions(const struct table_scan_options *options, const struct relation **tables, size_t count)
{
    if (!options->ordered) return count;
    if (!partitions_follow_order((struct partitioned_index){options->relation, options->index, options->constant_keys}))
        return MIN(count, (size_t)1);
    if (count > 1 && tables[count - 1]->partitioning->bound.is_default) count--;
    bool falling = options->backward != options->index->keys[options->constant_keys].descending;
    for (size_t i = 0; falling && i < count / 2; i++) {
        const struct relation *first = tables[i];
        tables[i] = tables[count - 1 - i];
        tables[count - 1 - i] = first;
    }
    return count;
}

static bool is_search(const struct table_scan_options *options)
{
    if (!index_crosses_regions(options->relation, options->index) || (options->ordered && options->range_count > 1))
        return false;
    for (size_t i = 0; i < options->range_count; i++)
        if (!index_keys_are_unique(options->index, options->ranges[i].equal, options->ranges[i].equal_count))
            return false;
    return options->range_count != 0;
}

/* Its caller locks the rows that it finds. Locks on absent keys would deadlock with a search from another region. */
static bool open_search(struct routed_scan *scan, struct table_scan_options own, const struct relation **tables,
                        size_t count, struct sql_error *err)
{
    struct sql_run *run = scan->txn->run;
    size_t here = tables_here_first(scan->txn, tables, count);
    bool read_latest = run->read_latest, ok = true, has_keys = true;
    for (size_t i = 0; i < count; i++) has_keys = has_keys && partition_index(tables[i], own.index) != NULL;
    own.will_lock = own.ordered = false;
    scan->missing = has_keys ? own.range_count : SIZE_MAX;
    scan->parts = ARENA_ARRAY(&scan->arena, struct part, here + count + 1);
    for (size_t i = 0; ok && read_latest && has_keys && i < here; i++) ok = open_part(scan, own, tables[i], err);
    if (read_latest) scan->snapshot_at = scan->parts + scan->part_count;
    run->read_latest = false;
    for (size_t i = 0; ok && i < count; i++) ok = open_part(scan, own, tables[i], err);
    run->read_latest = read_latest;
    scan->stream_count = 1;
    scan->streams = ARENA_NEW(&scan->arena, struct stream);
    *scan->streams = (struct stream){scan->parts, scan->parts + scan->part_count};
    return ok;
}

bool routed_scan_open(struct sql_txn *txn, const struct table_scan_options *options, struct routed_scan **out,
                      struct sql_error *err)
{
    struct routed_scan *scan = *out = mem_zalloc(sizeof *scan);
    const struct relation **tables;
    size_t count;
    ASSERT(options->share == NULL);
    scan->txn = txn;
    scan->backward = options->backward;
    catalog_guard_read(txn, options->relation);
    if (!prune_partitions(&txn->names, options, &scan->scratch, &tables, &count)) return sql_txn_stale(txn, err);
    scan->missing = SIZE_MAX;
    if (count > 1 && is_search(options)) return open_search(scan, *options, tables, count, err);
    size_t in_turn = order_partitions(options, tables, count);
    scan->stream_count = 1 + count - in_turn;
    scan->starts_together = options->ordered ? in_turn == 1 : options->range_count == 1 && options->rows_hint == 0;
    struct table_scan_options own = *options;
    if (scan->stream_count > 1) {
        own.wanted = wanted_for_merge(&scan->scratch, options);
        own.may_leave_out = NULL;
    }
    /* Twice its share, so that most partitions need no second round trip. */
    if (scan->stream_count > 2 && own.rows_hint > 1) own.rows_hint = 2 * own.rows_hint / scan->stream_count + 2;
    scan->parts = ARENA_ARRAY(&scan->arena, struct part, count + 1);
    for (size_t i = 0; i < count; i++)
        if (!open_part(scan, own, tables[i], err)) return false;
    scan->streams = ARENA_ARRAY(&scan->arena, struct stream, scan->stream_count);
    for (size_t i = 0; i < scan->stream_count; i++)
        scan->streams[i] = (struct stream){scan->parts + (i == 0 ? 0 : in_turn + i - 1), scan->parts + in_turn + i};
    arena_deinit(&scan->scratch);
    scan->scratch = (struct arena){0};
    return true;
}

void routed_scan_narrow(struct routed_scan *scan, const struct extent_search *search)
{
    for (size_t i = 0; i < scan->part_count; i++)
        if (scan->parts[i].index != NULL) table_scan_narrow(scan->parts[i].scan, search);
}

void routed_scan_close(struct routed_scan *scan)
{
    if (scan == NULL) return;
    for (size_t i = 0; i < scan->part_count; i++) {
        table_scan_close(scan->parts[i].scan);
        object_unref(scan->parts[i].table);
    }
    for (size_t i = 0; scan->streams != NULL && i < scan->stream_count; i++) buf_deinit(&scan->streams[i].key);
    arena_deinit(&scan->arena);
    arena_deinit(&scan->scratch);
    mem_free(scan);
}

/* ---- reading ---- */

static bool start_parts(struct routed_scan *scan, struct sql_error *err)
{
    struct table_scan *scans[STARTED_PARTS_MAX];
    size_t count = 0;
    while (count < STARTED_PARTS_MAX && scan->started < scan->part_count)
        scans[count++] = scan->parts[scan->started++].scan;
    return count < 2 || table_scans_start(scans, count, err);
}

static bool take_snapshot(struct routed_scan *scan, struct sql_error *err)
{
    struct sql_txn *txn = scan->txn;
    uint32_t table;
    for (const struct part *part = scan->snapshot_at; part < scan->parts + scan->part_count; part++) {
        if (!placement_table(txn, part->table, &table, err)) return false;
        txn_expect_read(txn->data, table, (struct data_range){0});
    }
    scan->snapshot_at = NULL;
    return sql_txn_ok(txn, txn_snapshot(txn->data, NULL, 0, &txn->data_error), err);
}

/* The stream has no rows afterwards only if it has ended. */
static bool refill(struct routed_scan *scan, struct stream *stream, struct sql_error *err)
{
    for (stream->row_count = 0; stream->part < stream->end && scan->missing != 0; stream->part++) {
        if (stream->part == scan->snapshot_at && !take_snapshot(scan, err)) return false;
        if (scan->starts_together && stream->part == scan->parts + scan->started && !start_parts(scan, err))
            return false;
        if (!table_scan_next(stream->part->scan, &stream->rows, &stream->row_count, err)) return false;
        if (scan->missing != SIZE_MAX) scan->missing -= MIN(scan->missing, stream->row_count);
        if (stream->row_count != 0) break;
        table_scan_close(stream->part->scan);
        stream->part->scan = NULL;
    }
    return true;
}

static bool compute_key(struct routed_scan *scan, struct stream *stream, struct sql_error *err)
{
    const struct part *part = stream->part;
    enum entry_kind kind;
    return index_entry(scan->txn, part->table, part->index, stream->rows->values, stream->rows->key, &scan->scratch,
                       &stream->key, &kind, err);
}

static bool comes_before(const struct routed_scan *scan, const struct stream *a, const struct stream *b)
{
    int order = bytes_compare(key_without_prefix(buf_view(&a->key)), key_without_prefix(buf_view(&b->key)));
    return scan->backward ? order > 0 : order < 0;
}

static void sift_down(struct routed_scan *scan, size_t at)
{
    struct stream **heap = scan->heap;
    for (size_t child; (child = 2 * at + 1) < scan->heap_count; at = child) {
        if (child + 1 < scan->heap_count && comes_before(scan, heap[child + 1], heap[child])) child++;
        if (!comes_before(scan, heap[child], heap[at])) return;
        struct stream *parent = heap[at];
        heap[at] = heap[child];
        heap[child] = parent;
    }
}

static bool begin_merge(struct routed_scan *scan, struct sql_error *err)
{
    scan->merged = arena_alloc(&scan->arena, TABLE_BATCH_ROWS * sizeof *scan->merged);
    scan->heap = ARENA_ARRAY(&scan->arena, struct stream *, scan->stream_count);
    for (struct stream *stream = scan->streams; stream < scan->streams + scan->stream_count; stream++) {
        if (!refill(scan, stream, err) || (stream->row_count != 0 && !compute_key(scan, stream, err))) return false;
        if (stream->row_count != 0) scan->heap[scan->heap_count++] = stream;
    }
    for (size_t at = scan->heap_count / 2; at-- > 0;) sift_down(scan, at);
    return true;
}

/* A stream's rows are valid only until it is read again, so a batch ends when one stream runs out of them. */
static bool merge_rows(struct routed_scan *scan, size_t *out_count, struct sql_error *err)
{
    if (scan->merged == NULL && !begin_merge(scan, err)) return false;
    if (scan->heap_count != 0 && scan->heap[0]->row_count == 0) {
        if (!refill(scan, scan->heap[0], err)) return false;
        if (scan->heap[0]->row_count == 0) scan->heap[0] = scan->heap[--scan->heap_count];
        else if (!compute_key(scan, scan->heap[0], err)) return false;
        sift_down(scan, 0);
    }
    for (*out_count = 0; scan->heap_count != 0 && *out_count < TABLE_BATCH_ROWS;) {
        struct stream *first = scan->heap[0];
        row_reorder_for_parent(&scan->scratch, first->part->table, first->rows->values);
        scan->merged[(*out_count)++] = *first->rows++;
        if (--first->row_count == 0) break;
        if (!compute_key(scan, first, err)) return false;
        sift_down(scan, 0);
    }
    return true;
}

bool routed_scan_next(struct routed_scan *scan, const struct table_row **out_rows, size_t *out_count,
                      struct sql_error *err)
{
    bool merges = scan->stream_count > 1;
    arena_reset(&scan->scratch);
    if (!(merges ? merge_rows(scan, out_count, err) : refill(scan, scan->streams, err))) return false;
    *out_rows = merges ? scan->merged : scan->streams->rows;
    if (merges) return true;
    *out_count = scan->streams->row_count;
    for (size_t i = 0; i < *out_count && partition_is_reordered(scan->streams->part->table); i++)
        row_reorder_for_parent(&scan->scratch, scan->streams->part->table, (*out_rows)[i].values);
    return true;
}
