/* sizes.c - finds the ranges that hold a table's rows or an index's entries, and samples them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/storage/sizes.h"

#include "rowset/estimate_ranges.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/placement/table_group.h"
#include "sql/storage/large_objects.h"
#include "sql/storage/rows/buckets.h"
#include "sql/storage/statistics.h"

static bool estimate(struct sql_txn *txn, struct estimated_keys keys, uint64_t *out, struct sql_error *err)
{
    struct range_size size;
    if (!sql_txn_ok(txn, ranges_estimate(txn->side, keys, keys.table, &size, &txn->data_error), err)) return false;
    *out = size.key_bytes + size.value_bytes;
    return true;
}

static bool estimate_prefix(struct sql_txn *txn, uint32_t table, uint32_t storage_id, uint64_t *out,
                            struct sql_error *err)
{
    struct catalog_key key;
    struct data_range range = catalog_range(&key, storage_id);
    return estimate(txn, (struct estimated_keys){table, &range, 1}, out, err);
}

static bool has_local_index(const struct relation *table)
{
    for (size_t i = 0; i < table->index_count; i++)
        if (table->indexes[i].local_id != 0) return true;
    return false;
}

static struct data_range range_in_bucket(struct arena *arena, const struct relation *table, uint32_t bucket,
                                         uint32_t id)
{
    struct rows_range_keys *keys = ARENA_NEW(arena, struct rows_range_keys);
    group_put_head(&table->placement, bucket, id, keys->lo);
    group_put_head(&table->placement, bucket, id + 1, keys->hi);
    return (struct data_range){bytes_of(keys->lo, sizeof keys->lo), bytes_of(keys->hi, sizeof keys->hi)};
}

/* Such keys end with their storage id (placed.c), and those of a truncated table lie among them until they are collected. */
static bool estimate_rotated(struct sql_txn *txn, const struct relation *table, const struct index *index,
                             uint32_t rows_table, uint64_t *out, struct sql_error *err)
{
    struct arena arena = {0};
    uint8_t suffix[sizeof(uint32_t)];
    uint32_t id = index != NULL ? index->local_id : table->placement.member_id;
    uint32_t count = id != 0                  ? table->placement.partitions
                     : has_local_index(table) ? table->placement.partitions + 1
                                              : 1;
    struct data_range *ranges = ARENA_ARRAY(&arena, struct data_range, count);
    put_be32(suffix, index != NULL ? index->storage_id : table->storage_id);
    for (uint32_t i = 0; i < count; i++)
        ranges[i] = id != 0      ? range_in_bucket(&arena, table, i, id)
                    : count != 1 ? bucket_gap(&arena, table, i)
                                 : (struct data_range){0};
    bool ok = estimate(txn, (struct estimated_keys){rows_table, ranges, count, bytes_of(suffix, sizeof suffix)}, out,
                       err);
    arena_deinit(&arena);
    return ok;
}

bool table_part_bytes(struct sql_txn *txn, const struct relation *table, const struct index *index, uint64_t *out,
                      struct sql_error *err)
{
    uint32_t storage_id = index != NULL ? index->storage_id : table->storage_id, rows_table;
    *out = 0;
    if (table->kind != OBJECT_TABLE || relation_is_partitioned(table) || storage_id == 0) return true;
    if (!placement_table(txn, table, &rows_table, err)) return false;
    if (!placement_rotates_keys(&table->placement)) return estimate_prefix(txn, rows_table, storage_id, out, err);
    if (index != NULL && index->local_id == 0) return estimate_prefix(txn, txn->database->table, storage_id, out, err);
    return estimate_rotated(txn, table, index, rows_table, out, err);
}

bool table_add_bytes(struct sql_txn *txn, const struct relation *table, unsigned parts, uint64_t *sum,
                     struct sql_error *err)
{
    uint64_t bytes = 0;
    if ((parts & PART_ROWS) != 0 && !statistics_recent_bytes(txn, table, NULL, &bytes, err)) return false;
    *sum += bytes;
    for (size_t i = 0; (parts & PART_INDEXES) != 0 && i < table->index_count; i++) {
        if (!statistics_recent_bytes(txn, table, &table->indexes[i], &bytes, err)) return false;
        *sum += bytes;
    }
    return true;
}

bool large_objects_bytes(struct sql_txn *txn, uint64_t *out, struct sql_error *err)
{
    uint64_t headers, pages;
    if (!estimate_prefix(txn, txn->database->table, PREFIX_LARGE_OBJECT, &headers, err) ||
        !estimate_prefix(txn, txn->database->table, PREFIX_LARGE_PAGE, &pages, err))
        return false;
    *out = headers + pages;
    return true;
}

bool database_bytes(struct sql_txn *txn, uint64_t *out, struct sql_error *err)
{
    size_t count;
    const struct relation *const *objects = schema_objects(&txn->names, &count);
    bool ok = large_objects_bytes(txn, out, err);
    for (size_t i = 0; ok && i < count; i++) ok = table_add_bytes(txn, objects[i], PART_ROWS | PART_INDEXES, out, err);
    return ok;
}
