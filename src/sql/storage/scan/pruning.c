/* pruning.c - compares what a scan wants of the partition key with the bounds of the partitions, and checks index entries.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Both are turned into the bytes that partitions.h describes. No value's encoding begins with 0xff, so `key + 0xff` lies after all
 * keys that begin with `key`. Keeping a partition too many is harmless, since the scan's filter has all its conditions. */
#include "sql/storage/scan/pruning.h"

#include "scalar/value/row_types.h"
#include "sql/catalog/indexes/covering.h"
#include "sql/catalog/partitions/partition_directory.h"
#include "sql/storage/rows/row.h"

#define INTERVALS_MAX   8192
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
    /* With several keys, each interval may reach into all partitions. */
    size_t count_max = parent->partitioning->key_count == 1 ? INTERVALS_MAX
                                                            : COMPARISONS_MAX / (partition_count(parent) + 16);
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

/* A bit for each of a directory's partitions. */
struct chosen {
    uint64_t *words;
    size_t count;
};

static void choose(struct chosen *chosen, size_t rank)
{
    chosen->count += (chosen->words[rank / 64] >> rank % 64 & 1) == 0;
    chosen->words[rank / 64] |= (uint64_t)1 << rank % 64;
}

/* Whether these ranges leave no key of the interval to the default partition. */
static bool ranges_cover(const struct partition_directory *directory, struct partition_span span,
                         struct key_interval interval)
{
    /* A key with a NULL is in no range. Only bounds on a single column are sure to rule that out. */
    struct buf null = {0};
    value_encode_key(TYPE_INT4, value_null(), 0, &null);
    bool may_be_null = directory->parent->partitioning->key_count > 1 || is_within(buf_view(&null), interval);
    buf_deinit(&null);
    for (size_t i = span.first; i < span.end && !may_be_null; i++) {
        const struct partition_bound *bound = &directory->partitions[i]->partitioning->bound;
        if (bytes_compare(bound->keys[0], interval.lo) > 0) return false;
        interval.lo = bound->keys[1];
    }
    return !may_be_null && bytes_compare(interval.lo, interval.hi) >= 0;
}

/* Chooses the partitions that may hold a key of the interval. Returns true if the default partition may hold one. */
static bool choose_for_interval(const struct partition_directory *directory, struct key_interval interval,
                                bool whole_key, struct chosen *chosen)
{
    enum partition_strategy strategy = directory->parent->partitioning->strategy;
    if (strategy != BY_RANGE && whole_key) {
        const struct partition_entry *entry = partition_directory_find(directory, interval.lo, true);
        if (entry != NULL) choose(chosen, entry->rank);
        return entry == NULL;
    }
    struct partition_span span = strategy == BY_HASH ? (struct partition_span){0, directory->entry_count}
                                                     : partition_directory_span(directory, interval.lo, interval.hi);
    for (size_t i = span.first; i < span.end; i++) choose(chosen, directory->entries[i].rank);
    return directory->fallback != NULL && (strategy != BY_RANGE || !ranges_cover(directory, span, interval));
}

bool prune_partitions(struct sql_names *names, const struct table_scan_options *options, struct arena *arena,
                      const struct relation ***out, size_t *out_count)
{
    struct key_set set = wanted_keys(arena, options);
    const struct partition_directory *directory = partition_directory_of(names, options->relation);
    if (!directory->is_whole) return false;
    struct chosen chosen = {ARENA_ARRAY(arena, uint64_t, directory->count / 64 + 1)};
    bool needs_fallback = false;
    for (size_t i = 0; i < set.count; i++)
        needs_fallback |= choose_for_interval(directory, set.intervals[i], set.whole_keys, &chosen);
    const struct relation **kept = ARENA_ARRAY(arena, const struct relation *, chosen.count + 1);
    size_t count = 0;
    for (size_t w = 0; count < chosen.count; w++)
        for (uint64_t word = chosen.words[w]; word != 0; word &= word - 1)
            kept[count++] = directory->partitions[w * 64 + (size_t)__builtin_ctzll(word)];
    if (needs_fallback && directory->fallback != NULL) kept[count++] = directory->fallback;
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
