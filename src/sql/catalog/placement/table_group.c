/* table_group.c - see table_group.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/placement/table_group.h"

#include "scalar/value/value.h"
#include "sql/catalog/indexes/exclusions.h"
#include "sql/catalog/placement/placement.h"

uint16_t placed_hash(const struct relation *table, const struct index *primary, const struct value *values)
{
    uint64_t hash = 0;
    for (size_t i = 0; i < table->placement.key_count; i++) {
        int column = relation_column_by_number(table, table->placement.key_numbers[i]);
        size_t at = primary != NULL ? 0 : i;
        while (primary != NULL && primary->keys[at].column != column) at++;
        hash = value_hash(table->columns[column].type, values[at], hash);
    }
    return placement_hash_of(hash);
}

void group_put_head(const struct placement *placement, uint32_t bucket, uint32_t id, uint8_t out[GROUP_HEAD_BYTES])
{
    ASSERT(bucket < placement->partitions);
    put_be16(out, placement_first_hash(placement->partitions, bucket));
    out[2] = GROUP_RANGE_MARK;
    put_be32(out + 3, id);
}

/* ---- indexes ---- */

/* A key with a collation of its own may call values equal whose hashes differ. */
static bool begins_with_partition_key(const struct relation *table, const struct index *index)
{
    size_t count = table->placement.key_count;
    for (size_t i = 0; i < count; i++) {
        size_t at = placement_key_position(table, index, i);
        if (at >= MIN(count, index->key_count) || index->keys[at].sort_locale != NULL) return false;
    }
    return true;
}

static bool may_be_local_by_itself(const struct relation *table, const struct index *index)
{
    return !index->primary && index->method == INDEX_BTREE && index->buckets == 0 && !index_is_of_elements(index) &&
           exclusion_of_index(table, index) == NULL;
}

static bool is_local_by_itself(const struct relation *table, const struct index *index)
{
    return table_is_in_group(table) && may_be_local_by_itself(table, index) && begins_with_partition_key(table, index);
}

uint16_t group_key_that_localizes(const struct relation *table, const struct index *index)
{
    const struct index_key *first = &index->keys[0];
    bool may = may_be_local_by_itself(table, index) && first->column >= 0 && first->sort_locale == NULL;
    return may ? (uint16_t)table->columns[first->column].number : 0;
}

void group_localize_index(const struct relation *table, struct index *index)
{
    if (is_local_by_itself(table, index)) index->local_id = index->oid;
}

void group_localize_indexes(struct relation *table)
{
    for (size_t i = 0; i < table->index_count; i++) group_localize_index(table, &table->indexes[i]);
}

void group_reset_indexes(struct relation *table)
{
    for (size_t i = 0; i < table->index_count; i++)
        if (is_local_by_itself(table, &table->indexes[i])) table->indexes[i].local_id = 0;
}

/* ---- ranges ---- */

uint32_t rows_range_count(const struct relation *table)
{
    return table_is_in_group(table) ? table->placement.partitions : 1;
}

struct data_range rows_range(struct rows_range_keys *space, const struct relation *table, uint32_t position)
{
    const struct placement *placement = &table->placement;
    if (table_is_in_group(table)) {
        group_put_head(placement, position, placement->member_id, space->lo);
        group_put_head(placement, position, placement->member_id + 1, space->hi);
        return (struct data_range){bytes_of(space->lo, GROUP_HEAD_BYTES), bytes_of(space->hi, GROUP_HEAD_BYTES)};
    }
    if (placement_rotates_keys(placement)) return (struct data_range){0};
    put_be32(space->lo, table->storage_id);
    put_be32(space->hi, table->storage_id + 1);
    return (struct data_range){bytes_of(space->lo, sizeof(uint32_t)), bytes_of(space->hi, sizeof(uint32_t))};
}

enum status rows_cursor_next(struct rows_cursor *cursor, const struct data_row **out_rows, size_t *out_count,
                             struct error *err)
{
    for (*out_count = 0;; rows_cursor_close(cursor)) {
        struct rows_range_keys space;
        if (cursor->open == NULL) {
            if (cursor->next_range == rows_range_count(cursor->table)) return ST_OK;
            struct data_range range = rows_range(&space, cursor->table, cursor->next_range++);
            if (bytes_compare(cursor->from, range.lo) > 0) range.lo = cursor->from;
            if (range.hi.n != 0 && bytes_compare(range.lo, range.hi) >= 0) continue;
            cursor->open = data_scan(cursor->data, cursor->rows_table, range, cursor->flags, cursor->expected_rows);
        }
        enum status st = data_next(cursor->open, out_rows, out_count, err);
        if (st != ST_OK || *out_count != 0) return st;
    }
}

void rows_cursor_close(struct rows_cursor *cursor)
{
    data_cursor_close(cursor->open);
    cursor->open = NULL;
}
