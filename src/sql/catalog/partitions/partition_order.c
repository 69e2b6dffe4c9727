/* partition_order.c - which scans of a table with PARTITION BY can keep the order of an index.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/partitions/partition_order.h"
#include "sql/catalog/indexes/key_forms.h"
#include "sql/catalog/partitions/partition_directory.h"

enum { MERGED_SCANS_MAX = 256 }; /* each holds a page */
#define LACKS_ORDER SIZE_MAX

bool partitions_follow_order(struct partitioned_index scan)
{
    const struct partitioning *partitioning = scan.parent->partitioning;
    if (partitioning->strategy != BY_RANGE || partitioning->key_count != 1 ||
        scan.constant_keys >= scan.index->key_count)
        return false;
    const struct index_key *key = &scan.index->keys[scan.constant_keys];
    return key->column == partition_key_column(scan.parent, 0) && key->sort_locale == NULL;
}

bool partition_has_order(const struct relation *parent, const struct index *index, const struct relation *partition)
{
    const struct index *own = partition_index(partition, index), *primary = relation_primary(parent);
    return own != NULL && index_layouts_agree(own, index) && own->buckets == 0 && own->local_id == 0 &&
           partition->placement.kind != PLACED_BY_HASH &&
           (primary == NULL || partition_index(partition, primary) != NULL);
}

static size_t count_merged(struct sql_names *names, struct partitioned_index scan);

static size_t add_up_merged(struct sql_names *names, struct partitioned_index scan)
{
    bool follow = partitions_follow_order(scan);
    size_t in_turn = 0, merged = 0;
    for (size_t i = 0; i < partition_count(scan.parent); i++) {
        const struct relation *partition = partition_at(names, scan.parent, i);
        if (partition == NULL || !partition_has_order(scan.parent, scan.index, partition)) return LACKS_ORDER;
        struct partitioned_index below = {partition, partition_index(partition, scan.index), scan.constant_keys};
        size_t count = relation_is_partitioned(partition) ? count_merged(names, below) : 1;
        if (count == LACKS_ORDER) return LACKS_ORDER;
        if (follow && !partition->partitioning->bound.is_default) in_turn = MAX(in_turn, count);
        else merged += count;
    }
    return MAX(in_turn + merged, (size_t)1);
}

/* How many tables are read at the same time if none is pruned. */
static size_t count_merged(struct sql_names *names, struct partitioned_index scan)
{
    struct map *known = &partition_directory_of(names, scan.parent)->merged_counts;
    uint64_t key = (uint64_t)scan.index->oid << 32 | scan.constant_keys;
    if (map_get(known, key) == NULL) map_set(known, key, (void *)(uintptr_t)add_up_merged(names, scan));
    return (uintptr_t)map_get(known, key);
}

bool partitions_can_merge(struct sql_names *names, struct partitioned_index scan, double kept_fraction)
{
    size_t count = count_merged(names, scan);
    return count != LACKS_ORDER && (double)count * kept_fraction <= MERGED_SCANS_MAX;
}
