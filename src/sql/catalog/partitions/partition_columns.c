/* partition_columns.c - see partition_columns.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The partition stores the numbers of its columns in the parent's order, once, when it is attached. Later changes need no upkeep:
 * both tables lose a dropped column, and both get a new one at their end. */
#include "sql/catalog/partitions/partition_columns.h"

#include "scalar/value/value.h"
#include "sql/catalog/object.h"
#include "sql/catalog/partitions/partition_directory.h"

bool has_reordered_partitions(struct sql_names *names, const struct relation *table)
{
    return relation_is_partitioned(table) && partition_directory_of(names, table)->has_reordered;
}

void partition_set_order(struct relation *partition, const struct relation *parent)
{
    ASSERT(partition->column_count == parent->column_count);
    int16_t *numbers = ARENA_ARRAY(object_arena(partition), int16_t, parent->column_count + 1);
    bool differs = false;
    for (size_t i = 0; i < parent->column_count; i++) {
        int position = relation_find_column(partition, parent->columns[i].name);
        ASSERT(position >= 0);
        numbers[i] = partition->columns[position].number;
        differs |= position != (int)i;
    }
    ASSERT(!differs || !relation_is_partitioned(partition));
    partition->partitioning->column_order = numbers;
    partition->partitioning->column_order_count = differs ? parent->column_count : 0;
}

/* -1 if the column was dropped. Numbers rise with positions. */
static int position_of(const struct relation *table, int16_t number)
{
    size_t low = 0, high = table->column_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (table->columns[middle].number < number) low = middle + 1;
        else high = middle;
    }
    return low < table->column_count && table->columns[low].number == number ? (int)low : -1;
}

int partition_column(const struct relation *partition, int in_parent)
{
    if (!partition_is_reordered(partition) || in_parent < 0) return in_parent;
    int passed = 0;
    for (size_t i = 0; i < partition->partitioning->column_order_count; i++) {
        int position = position_of(partition, partition->partitioning->column_order[i]);
        if (position >= 0 && passed++ == in_parent) return position;
    }
    return in_parent;
}

const int *partition_columns(struct arena *arena, const struct relation *partition)
{
    int *positions = ARENA_ARRAY(arena, int, partition->column_count + 1);
    size_t count = 0;
    for (size_t i = 0; partition_is_reordered(partition) && i < partition->partitioning->column_order_count; i++) {
        int position = position_of(partition, partition->partitioning->column_order[i]);
        ASSERT(position < 0 || count < partition->column_count);
        if (position >= 0) positions[count++] = position;
    }
    for (; count < partition->column_count; count++) positions[count] = (int)count;
    return positions;
}

static struct value *new_row(struct arena *arena, const struct relation *table)
{
    struct value *row = ARENA_ARRAY(arena, struct value, table->column_count + 1);
    row[table->column_count] = value_null();
    return row;
}

const struct value *row_for_partition(struct arena *arena, const struct relation *partition, const struct value *row)
{
    if (row == NULL || !partition_is_reordered(partition)) return row;
    const int *positions = partition_columns(arena, partition);
    struct value *copy = new_row(arena, partition);
    for (size_t i = 0; i < partition->column_count; i++) copy[positions[i]] = row[i];
    return copy;
}

const struct value *row_for_parent(struct arena *arena, const struct relation *partition, const struct value *row)
{
    if (row == NULL || !partition_is_reordered(partition)) return row;
    const int *positions = partition_columns(arena, partition);
    struct value *copy = new_row(arena, partition);
    for (size_t i = 0; i < partition->column_count; i++) copy[i] = row[positions[i]];
    return copy;
}

const bool *flags_for_partition(struct arena *arena, const struct relation *partition, const bool *flags)
{
    if (flags == NULL || !partition_is_reordered(partition)) return flags;
    const int *positions = partition_columns(arena, partition);
    bool *copy = ARENA_ARRAY(arena, bool, partition->column_count + 1);
    for (size_t i = 0; i < partition->column_count; i++) copy[positions[i]] = flags[i];
    return copy;
}

void row_reorder_for_parent(struct arena *scratch, const struct relation *partition, struct value *row)
{
    const struct value *copy = row_for_parent(scratch, partition, row);
    if (copy != row) memcpy(row, copy, partition->column_count * sizeof *row);
}
