/* scan_open.c - opens a scan: turns its ranges of values into spans of stored keys.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "scalar/expr/builder.h"
#include "sql/catalog/grant_changes.h"
#include "sql/catalog/indexes/covering.h"
#include "sql/catalog/indexes/key_forms.h"
#include "sql/catalog/old_snapshot.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/placement/regional.h"
#include "sql/catalog/placement/table_group.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/storage/rows/routing.h"
#include "sql/storage/scan/extent_scan.h"
#include "sql/storage/scan/inverted.h"
#include "sql/storage/scan/pruning.h"
#include "sql/storage/scan/scan_internal.h"
#include "sql/storage/scan/skipping.h"

/* No key encoding begins with 0xff, so `prefix + 0xff` lies after all keys that continue the prefix with a value. A
 * hidden row id does not begin with it either. But an entry of a secondary index ends with its row's key, which in a
 * hashed table begins with two bytes of any value. */
static struct bytes bound_key(struct table_scan *scan, struct buf *key, const struct index_key *part,
                              const struct value *value, bool after)
{
    size_t length = key->n;
    if (value != NULL) index_put_key(part, *value, key);
    if (after) buf_put(key, "\xff\xff\xff", scan->through != NULL ? 3 : 1);
    struct bytes copy = arena_bytes(&scan->arena, buf_view(key));
    key->n = length;
    return copy;
}

static struct span span_of(struct table_scan *scan, const struct index *index, const struct table_range *range,
                           struct buf *key)
{
    buf_clear(key);
    index_put_keys(scan->relation, index, range->equal, index != NULL ? range->equal_count : 0, key);
    if (index == NULL && range->equal_count != 0) placed_put_head(scan->relation, NULL, range->equal, key);
    if (index != NULL && index_keys_are_unique(index, range->equal, range->equal_count))
        return (struct span){.range.lo = arena_bytes(&scan->arena, buf_view(key)), .single = true};
    if (index == NULL || (range->low == NULL && range->high == NULL && !range->not_null))
        return (struct span){
            .range = {bound_key(scan, key, NULL, NULL, false), bound_key(scan, key, NULL, NULL, true)}};
    if ((range->low != NULL && range->low->null) || (range->high != NULL && range->high->null)) return (struct span){0};

    const struct index_key *part = range->equal_count < index->key_count ? &index->keys[range->equal_count]
                                                                         : &relation_primary(scan->relation)->keys[0];
    const struct value *first = part->descending ? range->high : range->low,
                       *last = part->descending ? range->low : range->high;
    bool first_inclusive = part->descending ? range->high_inclusive : range->low_inclusive;
    bool last_inclusive = part->descending ? range->low_inclusive : range->high_inclusive;
    const struct value null = value_null();
    struct span span = {0};
    if (first != NULL) span.range.lo = bound_key(scan, key, part, first, !first_inclusive);
    else span.range.lo = bound_key(scan, key, part, part->nulls_first ? &null : NULL, part->nulls_first);
    if (last != NULL) span.range.hi = bound_key(scan, key, part, last, last_inclusive);
    else span.range.hi = bound_key(scan, key, part, part->nulls_first ? NULL : &null, part->nulls_first);
    return span;
}

static void reserve_spans(struct table_scan *scan, size_t capacity)
{
    struct span *spans = arena_alloc(&scan->arena, capacity * sizeof *spans);
    if (scan->span_count != 0) memcpy(spans, scan->spans, scan->span_count * sizeof *spans);
    scan->spans = spans;
    scan->span_capacity = capacity;
}

static void add_span(struct table_scan *scan, struct span span)
{
    if (!span.single && span.range.hi.n != 0 && bytes_compare(span.range.lo, span.range.hi) >= 0) return;
    if (scan->span_count == scan->span_capacity) reserve_spans(scan, 2 * scan->span_count + 1);
    scan->spans[scan->span_count++] = span;
}

/* Different values may have the same extent or hash, and their entries must be read only once. */
static bool is_repeated(struct bytes_map *seen, struct table_scan *scan, struct span span)
{
    if (bytes_map_get(seen, span.range.lo) != NULL) return true;
    bytes_map_add(seen, span.range.lo, scan);
    return false;
}

static void add_share_of_span(struct table_scan *scan, struct span span, const struct table_share *share)
{
    bool placed = scan->placed || (scan->buckets.index != NULL && scan->buckets.index->local_id != 0);
    struct bytes key = span.single && placed ? placed_key_to_stored(&scan->arena, span.range.lo) : span.range.lo;
    for (const struct data_range *own = share->ranges; own < share->ranges + share->count; own++) {
        bool from_own = bytes_compare(own->lo, key) > 0;
        if (own->hi.n != 0 && bytes_compare(own->hi, key) <= 0) continue;
        struct span part = span;
        if (from_own) part.range.lo = arena_bytes(&scan->arena, own->lo);
        if (own->hi.n != 0 && (span.range.hi.n == 0 || bytes_compare(own->hi, span.range.hi) < 0))
            part.range.hi = arena_bytes(&scan->arena, own->hi);
        if (!span.single || !from_own) add_span(scan, part);
    }
}

static void prepare_buckets(struct table_scan *scan, const struct table_scan_options *options)
{
    scan->buckets = (struct bucket_scan){scan->relation, options->index, .flags = scan->flags,
                                         .rows_hint = scan->rows_hint};
    if (options->share == NULL) return;
    struct data_range *ranges = ARENA_ARRAY(&scan->arena, struct data_range, options->share->count);
    for (size_t i = 0; i < options->share->count; i++)
        ranges[i] = (struct data_range){arena_bytes(&scan->arena, options->share->ranges[i].lo),
                                        arena_bytes(&scan->arena, options->share->ranges[i].hi)};
    scan->buckets.share = arena_copy(&scan->arena, &(struct table_share){ranges, options->share->count},
                                     sizeof(struct table_share));
}

/* Adds the spans of all rows of a table whose buckets also hold local indexes or other tables. False if they hold neither. */
static bool add_span_of_each_bucket(struct table_scan *scan, const struct table_share *share)
{
    const struct relation *table = scan->relation;
    uint32_t count = 0;
    for (size_t i = 0; i < table->index_count; i++)
        if (table->indexes[i].local_id != 0) count = table->placement.partitions + 1;
    if (table_is_in_group(table)) count = rows_range_count(table);
    for (uint32_t i = 0; i < count; i++) {
        struct span span = {table_is_in_group(table)
                                ? rows_range(ARENA_NEW(&scan->arena, struct rows_range_keys), table, i)
                                : bucket_gap(&scan->arena, table, i)};
        if (share != NULL) add_share_of_span(scan, span, share);
        else add_span(scan, span);
    }
    return count != 0;
}

/* The keys may come from a client, who must not reach the rows of another table, or the entries of an index. */
static void add_spans_of_rows(struct table_scan *scan, const struct bytes *keys, size_t count)
{
    scan->counting = NOT_COUNTED; /* as in PostgreSQL */
    for (size_t i = 0; i < count; i++) {
        if (i % 1024 == 1023) fiber_yield();
        if (keys[i].n > PREFIX_BYTES && keys[i].n <= DATA_KEY_MAX && get_be32(keys[i].p) == scan->relation->storage_id)
            add_span(scan, (struct span){.range.lo = arena_bytes(&scan->arena, keys[i]), .single = true});
    }
}

static struct system_lookup lookup_of(struct arena *arena, const struct table_scan_options *options)
{
    struct value *values = ARENA_ARRAY(arena, struct value, options->range_count);
    bool is_prefix = options->ranges[0].equal_count == 0;
    for (size_t i = 0; i < options->range_count; i++)
        values[i] = value_copy(arena, is_prefix ? *options->ranges[i].low : options->ranges[i].equal[0]);
    const bool *wanted = options->wanted != NULL ? arena_copy(arena, options->wanted, options->relation->column_count)
                                                 : NULL;
    return (struct system_lookup){options->system_key, values, options->range_count, is_prefix, wanted};
}

/* How many leading keys have to be decoded for these columns. NULL stands for all that keys give. */
static size_t keys_for_columns(const struct index *index, const bool *wanted)
{
    size_t count = 0;
    for (size_t k = 0; index != NULL && k < index->key_count && index_key_gives_column(&index->keys[k]); k++)
        if (wanted == NULL || wanted[index->keys[k].column]) count = k + 1;
    return count;
}

static struct table_scan *new_scan(struct sql_runtime *runtime, const struct table_scan_options *options,
                                   unsigned flags)
{
    const struct relation *relation = options->relation;
    struct table_scan *scan = mem_zalloc(sizeof *scan);
    scan->runtime = runtime;
    scan->relation = relation;
    if (options->index != NULL && !options->index->primary) scan->through = options->index;
    if (options->index_only && index_covers(relation, options->index, options->wanted)) scan->covering = options->index;
    if (options->will_lock && scan->through == NULL) scan->lock = options->will_delete ? DATA_EXCLUSIVE : DATA_UPDATE;
    scan->flags = flags | (options->backward ? DATA_REVERSE : 0u);
    scan->rows_hint = (size_t)options->rows_hint;
    scan->only_reads = options->authorized && !options->will_lock;
    if (options->system_key != NULL) scan->computed.lookup = lookup_of(&scan->arena, options);
    else if (relation->kind == OBJECT_VIRTUAL && options->wanted != NULL && relation->column_count > 0)
        scan->computed.lookup.wanted = arena_copy(&scan->arena, options->wanted, relation->column_count);
    if (relation->kind != OBJECT_TABLE) return scan;
    if (options->wanted != NULL && relation->column_count > 0)
        scan->wanted = arena_copy(&scan->arena, options->wanted, relation->column_count);
    if (scan->covering == NULL)
        scan->fields = fields_with_marks(runtime->data, relation, scan->wanted, options->may_leave_out, &scan->arena);

    if (options->limit_count != 0 && scan->through != NULL && scan->covering == NULL)
        scan->limits = limits_for_entries(options, &scan->arena, &scan->limit_count);
    if (scan->covering != NULL || scan->limit_count != 0) {
        const bool *decoded = scan->covering != NULL ? scan->wanted : NULL;
        scan->entry_keys = keys_for_columns(scan->through, decoded);
        scan->owner_keys = keys_for_columns(relation_primary(relation), decoded);
    }

    static const struct table_range whole = {0};
    bool by_hash = relation->placement.kind == PLACED_BY_HASH && relation_primary(relation) == NULL;
    size_t count = options->index != NULL || by_hash ? options->range_count : 0;
    struct buf key = {0};
    scan->counting = options->counting;
    scan->counted_index = options->counting == COUNTED_BY_INDEX ? options->index : NULL;
    scan->uncounted_scans = scan->counted_index != NULL ? MAX(count, (size_t)1)
                                                        : 1; /* as PostgreSQL: one for each key */
    scan->placed = placement_rotates_keys(&relation->placement) && scan->through == NULL;
    if (scan->placed && relation->placement.replicas == PLACEMENT_ALL_NODES) scan->flags |= DATA_NEARBY;
    if (options->row_keys != NULL) {
        add_spans_of_rows(scan, options->row_keys, options->row_key_count);
        return scan;
    }
    if (index_has_buckets(options->index)) prepare_buckets(scan, options);
    if (options->limit_count != 0 && options->index != NULL && !scan->placed && scan->buckets.index == NULL)
        scan->skipping = skipping_of(options, &scan->arena);
    if (scan->placed && count == 0 && add_span_of_each_bucket(scan, options->share)) return scan;
    if (count > 1) reserve_spans(scan, count);
    bool may_repeat = count > 1 && index_has_extents(options->index);
    struct bytes_map seen = {0};
    for (size_t i = 0; i < MAX(count, (size_t)1); i++) {
        if (i % 1024 == 1023) fiber_yield(); /* an IN list can have millions of keys */
        struct span span = span_of(scan, options->index, count > 0 ? &options->ranges[i] : &whole, &key);
        if (!span.single && bytes_compare(span.range.lo, span.range.hi) >= 0) continue;
        if (may_repeat && is_repeated(&seen, scan, span)) continue;
        if (!span.single && scan->placed)
            span.range = count == 0 ? (struct data_range){BYTES_LIT(""), BYTES_LIT("")}
                                    : (struct data_range){key_without_prefix(span.range.lo),
                                                          key_without_prefix(span.range.hi)};
        bool in_buckets = !span.single && scan->buckets.index != NULL; /* the cursor takes the share of those */
        span.all_buckets = in_buckets && placement_buckets_read(relation, options->index,
                                                                count > 0 ? options->ranges[i].equal_count : 0) > 1;
        if (options->share != NULL && !in_buckets) add_share_of_span(scan, span, options->share);
        else add_span(scan, span);
    }
    if (options->share != NULL) scan->uncounted_scans = MIN(scan->uncounted_scans, MAX(scan->span_count, (size_t)1));
    bytes_map_deinit(&seen);
    buf_deinit(&key);
    return scan;
}

struct table_scan *scan_open(struct sql_txn *txn, const struct table_scan_options *options, unsigned flags)
{
    const struct relation *relation = options->relation;
    struct table_scan *scan = new_scan(&txn->runtime, options, flags);
    /* A SERIALIZABLE statement that waits for its row takes its snapshot afterwards, and so does not fail. */
    if (options->locks_if_free)
        scan->waiting = txn->settings->isolation == SQL_SERIALIZABLE ? WAITS_FOR_ROWS : WAITS_FOR_NONE;
    catalog_guard_for_locks(txn, true);
    if (relation->kind != OBJECT_VIRTUAL) (scan->only_reads ? catalog_guard_read : catalog_guard)(txn, relation);
    catalog_guard_for_locks(txn, false);
    if (txn->settings->isolation == SQL_SERIALIZABLE && relation->kind == OBJECT_TABLE)
        write_sampling_note_validated_read(txn, &txn->storage->sampling, relation);
    return scan;
}

void table_scan_narrow(struct table_scan *scan, const struct extent_search *search)
{
    ASSERT(scan->extents == NULL && scan->table == 0);
    struct sql_txn *txn = runtime_txn(scan->runtime); /* a worker reads all entries, and the filter decides */
    if (scan->routed != NULL) routed_scan_narrow(scan->routed, search);
    else if (txn != NULL) scan->extents = extent_cursor_open(txn, scan->through, search, scan->flags, &scan->arena);
}

static void list_searched_indexes(struct table_scan *scan, const struct term_search *search)
{
    struct sql_error too_deep;
    if (search == NULL || !sql_check_stack(&too_deep)) return;
    if (search->kind == SEARCH_SOME) {
        for (size_t i = 0; i < search->count; i++) list_searched_indexes(scan, search->children[i]);
        return;
    }
    for (size_t i = 0; i < scan->searched_count; i++)
        if (scan->searched[i]->storage_id == search->storage_id) return;
    for (size_t i = 0; i < scan->relation->index_count; i++) {
        if (scan->relation->indexes[i].storage_id != search->storage_id) continue;
        scan->searched = arena_grow(&scan->arena, scan->searched, scan->searched_count, sizeof(const struct index *));
        scan->searched[scan->searched_count++] = &scan->relation->indexes[i];
    }
}

static bool fail_old_snapshot(const struct relation *relation, struct sql_error *err)
{
    return sql_fail(err, "40001", "table \"%s\" was created or altered after the snapshot of this transaction",
                    relation->name);
}

bool scan_check_snapshot(struct sql_txn *txn, const struct relation *relation, struct sql_error *err)
{
    bool own_rows_only;
    return snapshot_check_table(txn, relation, &own_rows_only, err) &&
           (!own_rows_only || fail_old_snapshot(relation, err));
}

/* The planner has chosen among these already. Other front ends name their indexes themselves. */
static bool can_use_indexes(struct sql_txn *txn, const struct table_scan *scan)
{
    bool can = scan->through == NULL || snapshot_can_use_index(txn, scan->relation, scan->through);
    for (size_t i = 0; can && i < scan->searched_count; i++)
        can = snapshot_can_use_index(txn, scan->relation, scan->searched[i]);
    return can;
}

bool table_scan_open(struct sql_txn *txn, const struct table_scan_options *options, struct table_scan **out,
                     struct sql_error *err)
{
    if (!options->authorized && !privileges_check_open(txn, options->relation, false, err)) return false;
    const struct relation *relation = options->relation;
    bool own_rows_only;
    if (!snapshot_check_table(txn, relation, &own_rows_only, err)) return false;
    if (relation_is_partitioned(relation)) {
        struct table_scan *scan = mem_zalloc(sizeof *scan);
        scan->runtime = &txn->runtime;
        bool ok = routed_scan_open(txn, options, &scan->routed, err);
        if (ok) *out = scan;
        else table_scan_close(scan);
        return ok;
    }
    /* Invariant 2: writes are passed on early only if the statement does not read their table. */
    ASSERT(!txn->storage->streaming || relation->kind != OBJECT_TABLE ||
           relation->storage_id != txn->storage->streamed_id);
    *out = scan_open(txn, options, txn->run->read_latest ? DATA_LATEST : 0u);
    list_searched_indexes(*out, options->search);
    (*out)->own_rows_only = own_rows_only;
    if ((can_use_indexes(txn, *out) || fail_old_snapshot(relation, err)) &&
        (options->search == NULL ||
         term_cursor_open(txn, relation, options->search, (*out)->flags, &(*out)->arena, &(*out)->terms, err)))
        return true;
    table_scan_close(*out);
    *out = NULL;
    return false;
}

bool scan_needs_txn(const struct table_scan_options *options)
{
    return options->relation->kind != OBJECT_TABLE || relation_is_partitioned(options->relation) ||
           !options->authorized || options->will_lock || options->search != NULL;
}

/* A worker checks and guards nothing: see sql_txn_share. */
bool runtime_scan_open(struct sql_runtime *runtime, const struct table_scan_options *options, struct table_scan **out,
                       struct sql_error *err)
{
    struct sql_txn *txn;
    if (runtime->is_worker && !scan_needs_txn(options)) {
        *out = new_scan(runtime, options, 0);
        return true;
    }
    return runtime_require_txn(runtime, "open this scan", &txn, err) && table_scan_open(txn, options, out, err);
}

void table_scan_close(struct table_scan *scan)
{
    if (scan == NULL) return;
    routed_scan_close(scan->routed);
    data_cursor_close(scan->cursor);
    for (size_t i = scan->next_span; i < scan->opened_spans; i++) data_cursor_close(scan->spans[i].cursor);
    bucket_cursor_close(scan->bucket_cursor);
    extent_cursor_close(scan->extents);
    buf_deinit(&scan->computed.rows);
    arena_deinit(&scan->arena);
    arena_deinit(&scan->batch_arena);
    mem_free(scan);
}
