/* row_table.c - rows kept in memory, with a hash index and sorting.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "env/fiber.h"
#include "sql/exec/operator.h"

#define INSERTION_SORT_ROWS 8

struct row_table *row_table_new(struct execution *execution, size_t width, size_t key_count)
{
    struct row_table *table = ARENA_NEW(execution->arena, struct row_table);
    *table = (struct row_table){execution, execution->tables, width, .index = exec_key_index(execution, key_count)};
    execution->tables = table;
    return table;
}

void row_table_set_key(struct row_table *table, size_t key, uint32_t type)
{
    table->index.representations[key] = type_representation(type);
}

void row_table_clear(struct row_table *table)
{
    mem_free(table->rows);
    key_index_clear(&table->index);
    arena_deinit(&table->arena);
    table->rows = NULL;
    exec_memory_set(&table->execution->memory, table->memory_kind, &table->counted_bytes, 0);
    table->count = table->capacity = 0;
}

bool row_table_check_memory(struct row_table *table)
{
    size_t pointer_bytes = 2 * table->capacity * sizeof *table->rows; /* with room to sort */
    return exec_memory_count_rows(table->execution, table->memory_kind, table->count, &table->counted_bytes,
                                  table->arena.bytes + pointer_bytes +
                                      table->index.slot_count * sizeof(struct key_slot));
}

static void grow(struct row_table *table)
{
    table->capacity = MAX(16, table->capacity * 2);
    table->rows = mem_realloc(table->rows, table->capacity * sizeof *table->rows);
}

/* Large values make a batch take long, so the fiber yields whenever they have filled another block of the arena. */
static inline struct value keep_value(struct row_table *table, struct value value)
{
    if (value.n > table->arena.left && fiber_current() != NULL) fiber_yield();
    return value_copy(&table->arena, value);
}

struct value *row_table_add(struct row_table *table, const struct value *row, uint32_t hash)
{
    if (table->count == table->capacity) grow(table);
    struct value *copy = arena_alloc(&table->arena, table->width * sizeof *copy);
    for (size_t c = 0; c < table->width; c++) copy[c] = keep_value(table, row[c]);
    table->rows[table->count] = copy;
    if (table->index.key_count != 0) key_index_add(&table->index, hash, (uint32_t)table->count);
    table->count++;
    return copy;
}

bool row_table_add_batch(struct row_table *table, const struct batch *batch, const int *slots)
{
    ASSERT(table->index.key_count == 0);
    for (size_t r = 0; r < batch->count; r++) {
        if (table->count == table->capacity) grow(table);
        struct value *row = table->rows[table->count++] = arena_alloc(&table->arena, table->width * sizeof *row);
        for (size_t c = 0; c < table->width; c++)
            row[c] = keep_value(table, batch->columns[slots != NULL ? (size_t)slots[c] : c][r]);
        if (table->arena.bytes > table->counted_bytes && !row_table_check_memory(table)) return false;
    }
    return row_table_check_memory(table);
}

uint32_t row_table_find(const struct row_table *table, const struct value *keys, uint32_t hash)
{
    if (table->index.key_count == 0) return table->count != 0 ? 0 : NO_ROW;
    return key_index_find(&table->index, (struct stored_keys){table->rows}, keys, hash);
}

const uint32_t *row_table_find_all(const struct row_table *table, const struct value *const *keys, size_t count,
                                   struct arena *arena, uint32_t *out_rows)
{
    const uint32_t *hashes = key_index_find_all(&table->index, (struct stored_keys){table->rows}, keys, count, arena,
                                                out_rows);
    for (size_t r = 0; table->index.key_count == 0 && r < count; r++) out_rows[r] = row_table_find(table, NULL, 0);
    return hashes;
}

struct value *row_table_intern(struct row_table *table, const struct value *row, bool *out_added)
{
    uint32_t hash = row_table_hash(table, row), found = row_table_find(table, row, hash);
    *out_added = found == NO_ROW;
    return found != NO_ROW ? table->rows[found] : row_table_add(table, row, hash);
}

uint32_t row_table_add_unindexed(struct row_table *table, const struct value *const *keys, size_t row)
{
    size_t key_count = table->index.key_count;
    if (table->count == table->capacity) grow(table);
    struct value *copy = table->rows[table->count] = arena_alloc(&table->arena, table->width * sizeof *copy);
    for (size_t c = 0; c < table->width; c++)
        copy[c] = c < key_count ? keep_value(table, keys[c][row]) : (struct value){0};
    return (uint32_t)table->count++;
}

uint32_t row_table_intern_keys(struct row_table *table, const struct value *const *keys, size_t row, uint32_t hash)
{
    uint32_t number = key_index_intern(&table->index, (struct stored_keys){table->rows}, keys, row, hash,
                                       (uint32_t)table->count);
    return number != table->count ? number : row_table_add_unindexed(table, keys, row);
}

void row_table_give(const struct row_table *table, size_t width, size_t *position, size_t wanted, struct arena *arena,
                    struct batch *out)
{
    size_t count = out->count = MIN(wanted, table->count - *position);
    struct value *values = batch_allocate(arena, out->columns, width, count);
    for (size_t r = 0; r < count; r++) {
        const struct value *row = table->rows[*position + r];
        for (size_t c = 0; c < width; c++) values[c * count + r] = row[c];
    }
    *position += count;
}

struct row_order *row_order_of(struct arena *arena, struct sort_keys keys)
{
    struct row_order *order = ARENA_ARRAY(arena, struct row_order, keys.count);
    for (size_t i = 0; i < keys.count; i++) {
        const struct sort_key *key = &keys.items[i];
        ASSERT(key->column->kind == EXPR_INPUT);
        order[i] = (struct row_order){key->column->slot, type_representation(key->column->type), key->descending,
                                      key->nulls_first};
    }
    return order;
}

struct sorter {
    struct evaluator *evaluator;
    const struct row_order *order;
    size_t key_count;
    struct value **spare;
    size_t work; /* of one comparison */
};

static bool merge_sort(struct sorter *sorter, struct value **rows, size_t count)
{
    if (count <= INSERTION_SORT_ROWS) {
        for (size_t i = 1; i < count; i++) {
            struct value *row = rows[i];
            size_t at = i;
            for (; at > 0 && row_compare(sorter->order, sorter->key_count, rows[at - 1], row) > 0; at--)
                rows[at] = rows[at - 1];
            rows[at] = row;
        }
        return evaluator_work(sorter->evaluator, count * sorter->work);
    }
    size_t half = count / 2, left = 0, right = half, at = 0;
    if (!merge_sort(sorter, rows, half) || !merge_sort(sorter, rows + half, count - half)) return false;
    if (row_compare(sorter->order, sorter->key_count, rows[half - 1], rows[half]) <= 0) return true;
    memcpy(sorter->spare, rows, half * sizeof *rows);
    while (left < half) {
        bool from_right = right < count &&
                          row_compare(sorter->order, sorter->key_count, rows[right], sorter->spare[left]) < 0;
        rows[at++] = from_right ? rows[right++] : sorter->spare[left++];
        if (!evaluator_work(sorter->evaluator, sorter->work)) return false;
    }
    return true;
}

bool row_table_check_keys(struct row_table *table, const struct row_order *order, size_t count,
                          struct value *const *rows, size_t row_count)
{
    struct execution *execution = table->execution;
    for (const struct row_order *key = order; key < order + count; key++) {
        if (!may_hold_rows(key->representation) || table->width == 0) continue;
        if (table->sorted_types == NULL)
            table->sorted_types = ARENA_ARRAY(execution->arena, struct row_types, table->width);
        for (size_t r = 0; r < row_count; r++) {
            row_types_note(&execution->row_checker, &table->sorted_types[key->slot], key->representation,
                           rows[r][key->slot]);
            if (!evaluator_work(&execution->evaluator, 1 + rows[r][key->slot].n / 64)) return false;
        }
    }
    return row_checker_ok(&execution->row_checker, &execution->evaluator.context);
}

bool row_table_sort(struct row_table *table, const struct row_order *order, size_t count)
{
    if (!row_table_check_keys(table, order, count, table->rows, table->count)) return false;
    struct sorter sorter = {&table->execution->evaluator, order, count,
                            mem_alloc((table->count / 2 + 1) * sizeof *table->rows),
                            1 + table->arena.bytes / (table->count + 1) / 1024};
    bool ok = merge_sort(&sorter, table->rows, table->count);
    mem_free(sorter.spare);
    return ok;
}
