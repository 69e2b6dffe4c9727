/* pruning.c - compares what a scan wants of the partition key with the bounds of the partitions, and checks index entries.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Both are turned into the bytes that partitions.h describes. No value's encoding begins with 0xff, so `key + 0xff` lies after all
 * keys that begin with `key`. Keeping a partition too many is harmless, since the scan's filter has all its conditions. */
#include "sql/storage/scan/pruning.h"

#include <stdlib.h>

#include "scalar/value/row_types.h"
#include "sql/catalog/indexes/covering.h"
#include "sql/storage/rows/row.h"

#define COMPARISONS_MAX 200000 /* of intervals with partitions */
#define ENTRY_LIST_MAX  64     /* values that each entry is compared with */

struct key_interval {
    struct bytes lo, hi; /* lo is in it, hi is not */
};

/* The keys that the wanted rows can have. */
struct key_set {
    struct key_interval *intervals;
    size_t count;
    bool whole_keys; /* each interval holds one key, its `lo` */
};

static struct bytes extend_key(struct arena *arena, struct bytes prefix, uint32_t type, const struct value *value,
                               bool after)
{
    struct buf key = {0};
    buf_put_bytes(&key, prefix);
    if (value != NULL) value_encode_key(type, *value, 0, &key);
    if (after) buf_put_u8(&key, 0xff);
    struct bytes copy = arena_bytes(arena, buf_view(&key));
    buf_deinit(&key);
    return copy;
}

/* The shortest list of the column's values, or NULL. Those of an index's ranges count too: a look-up join has no others. */
static const struct column_limit *find_list(struct arena *arena, const struct table_scan_options *options, int column)
{
    const struct column_limit *best = NULL;
    for (size_t i = 0; i < options->limit_count; i++) {
        const struct column_limit *limit = &options->limits[i];
        if (limit->column == column && limit->is_list && (best == NULL || limit->count < best->count)) best = limit;
    }
    if (options->index == NULL || options->range_count == 0 || (best != NULL && best->count <= options->range_count))
        return best;
    size_t k = 0, equal_count = options->ranges[0].equal_count;
    while (k < equal_count && options->index->keys[k].column != column) k++;
    if (k == equal_count || options->index->keys[k].sort_key_version != 0) return best;
    struct value *values = ARENA_ARRAY(arena, struct value, options->range_count);
    for (size_t i = 0; i < options->range_count; i++) values[i] = options->ranges[i].equal[k];
    struct column_limit list = {column, true, values, options->range_count};
    return arena_copy(arena, &list, sizeof list);
}

/* Narrows an interval, whose keys all begin with its `lo`, by the bounds of the next column. */
static struct key_interval bound_interval(struct arena *arena, const struct table_scan_options *options, int column,
                                          struct key_interval interval)
{
    if ((size_t)column >= options->relation->column_count) return interval; /* the key is an expression */
    uint32_t type = options->relation->columns[column].type;
    struct bytes prefix = interval.lo;
    for (size_t i = 0; i < options->limit_count; i++) {
        const struct column_limit *limit = &options->limits[i];
        if (limit->column != column || limit->is_list) continue;
        struct bytes lo = extend_key(arena, prefix, type, limit->low, limit->low != NULL && !limit->low_inclusive);
        struct bytes hi = extend_key(arena, prefix, type,
                                     limit->high != NULL ? limit->high : &(struct value){.null = true},
                                     limit->high != NULL && limit->high_inclusive);
        if (bytes_compare(lo, interval.lo) > 0) interval.lo = lo;
        if (bytes_compare(hi, interval.hi) < 0) interval.hi = hi;
    }
    return interval;
}

static struct key_set wanted_keys(struct arena *arena, const struct table_scan_options *options)
{
    const struct relation *parent = options->relation;
    struct key_interval all = {BYTES_LIT(""), BYTES_LIT("\xff")};
    struct key_set set = {arena_copy(arena, &all, sizeof all), 1, true};
    size_t count_max = COMPARISONS_MAX / (partition_count(parent) + 16);
    for (size_t k = 0; k < parent->partitioning->key_count && set.whole_keys; k++) {
        int column = partition_key_column(parent, k);
        const struct column_limit *list = find_list(arena, options, column);
        set.whole_keys = list != NULL && list->count * set.count <= count_max;
        if (!set.whole_keys) {
            for (size_t i = 0; i < set.count; i++)
                set.intervals[i] = bound_interval(arena, options, column, set.intervals[i]);
            break;
        }
        struct key_interval *longer = ARENA_ARRAY(arena, struct key_interval, set.count * list->count);
        for (size_t i = 0; i < set.count * list->count; i++) {
            struct bytes hi = extend_key(arena, set.intervals[i / list->count].lo, parent->columns[column].type,
                                         &list->values[i % list->count], true);
            longer[i] = (struct key_interval){bytes_of(hi.p, hi.n - 1), hi};
        }
        set = (struct key_set){longer, set.count * list->count, true};
    }
    return set;
}

static bool is_within(struct bytes key, struct key_interval interval)
{
    return bytes_compare(interval.lo, key) <= 0 && bytes_compare(key, interval.hi) < 0;
}

static bool may_hold(enum partition_strategy strategy, const struct partition_bound *bound,
                     struct key_interval interval, bool whole_key)
{
    if (strategy == BY_HASH) return !whole_key || partition_bound_holds(strategy, bound, interval.lo, true);
    if (strategy == BY_RANGE)
        return bytes_compare(bound->keys[0], interval.hi) < 0 && bytes_compare(interval.lo, bound->keys[1]) < 0;
    for (size_t i = 0; i < bound->key_count; i++)
        if (is_within(bound->keys[i], interval)) return true;
    return false;
}

/* Whether these partitions, in their order, leave no key of the interval to the default partition. */
static bool are_covering(const struct partitioning *parent, const struct relation *const *partitions, size_t count,
                         struct key_interval interval, bool whole_key)
{
    /* A key with a NULL is in no range. Only bounds on a single column are sure to rule that out. */
    struct buf null = {0};
    value_encode_key(TYPE_INT4, value_null(), 0, &null);
    bool may_be_null = parent->key_count > 1 || is_within(buf_view(&null), interval);
    buf_deinit(&null);
    if (parent->strategy == BY_RANGE ? may_be_null : !whole_key) return false;
    for (size_t i = 0; i < count; i++) {
        const struct partition_bound *bound = &partitions[i]->partitioning->bound;
        if (!may_hold(parent->strategy, bound, interval, whole_key)) continue;
        if (parent->strategy != BY_RANGE) return true;
        if (bytes_compare(bound->keys[0], interval.lo) > 0) return false;
        interval.lo = bound->keys[1];
        if (bytes_compare(interval.lo, interval.hi) >= 0) return true;
    }
    return bytes_compare(interval.lo, interval.hi) >= 0;
}

static int by_first_key(const void *a, const void *b)
{
    return bytes_compare((*(const struct relation *const *)a)->partitioning->bound.keys[0],
                         (*(const struct relation *const *)b)->partitioning->bound.keys[0]);
}

bool prune_partitions(struct sql_names *names, const struct table_scan_options *options, struct arena *arena,
                      const struct relation ***out, size_t *out_count)
{
    const struct partitioning *parent = options->relation->partitioning;
    const struct relation **kept = ARENA_ARRAY(arena, const struct relation *, parent->partition_count),
                          *fallback = NULL;
    struct key_set set = wanted_keys(arena, options);
    size_t count = 0;
    for (size_t p = 0; p < parent->partition_count; p++) {
        const struct relation *partition = partition_at(names, options->relation, p);
        if (partition == NULL || partition_parent_oid(partition) != options->relation->oid) return false;
        const struct partition_bound *bound = &partition->partitioning->bound;
        bool needed = false;
        if (bound->is_default) fallback = partition;
        for (size_t i = 0; i < set.count && !needed && !bound->is_default; i++)
            needed = may_hold(parent->strategy, bound, set.intervals[i], set.whole_keys);
        if (needed) kept[count++] = partition;
    }
    if (parent->strategy == BY_RANGE && count > 1)
        qsort((void *)kept, count, sizeof(const struct relation *), by_first_key);
    bool covered = true;
    for (size_t i = 0; i < set.count && covered && fallback != NULL; i++)
        covered = are_covering(parent, kept, count, set.intervals[i], set.whole_keys);
    if (!covered) kept[count++] = fallback;
    *out = kept;
    *out_count = count;
    return true;
}

/* ---- index entries ---- */

static bool ranges_limit_column(const struct table_scan_options *options, int column)
{
    if (options->range_count == 0) return false;
    const struct table_range *range = options->ranges;
    size_t count = range->equal_count + (range->low != NULL || range->high != NULL);
    for (size_t k = 0; k < MIN(count, options->index->key_count); k++)
        if (options->index->keys[k].column == column) return true;
    return false;
}

static const struct value *copy_values(struct arena *arena, const struct value *values, size_t count)
{
    if (values == NULL) return NULL;
    struct value *copies = ARENA_ARRAY(arena, struct value, count);
    for (size_t i = 0; i < count; i++) copies[i] = value_copy(arena, values[i]);
    return copies;
}

const struct column_limit *limits_for_entries(const struct table_scan_options *options, struct arena *arena,
                                              size_t *out_count)
{
    struct column_limit *kept = ARENA_ARRAY(arena, struct column_limit, options->limit_count);
    *out_count = 0;
    for (size_t i = 0; i < options->limit_count; i++) {
        struct column_limit limit = options->limits[i];
        if (limit.count > ENTRY_LIST_MAX ||
            may_hold_rows(type_representation(options->relation->columns[limit.column].type)) ||
            !index_gives_column(options->relation, options->index, (size_t)limit.column) ||
            ranges_limit_column(options, limit.column))
            continue;
        limit.values = copy_values(arena, limit.values, limit.count);
        limit.low = copy_values(arena, limit.low, 1);
        limit.high = copy_values(arena, limit.high, 1);
        kept[(*out_count)++] = limit;
    }
    return kept;
}

bool limit_admits(const struct column_limit *limit, const struct relation *table, const struct value *row)
{
    uint32_t type = table->columns[limit->column].type;
    struct value value = row[limit->column];
    if (value.null) return false;
    for (size_t i = 0; limit->is_list && i < limit->count; i++)
        if (value_compare(type, value, limit->values[i]) == 0) return true;
    return !limit->is_list &&
           (limit->low == NULL || value_compare(type, value, *limit->low) >= !limit->low_inclusive) &&
           (limit->high == NULL || value_compare(type, *limit->high, value) >= !limit->high_inclusive);
}
