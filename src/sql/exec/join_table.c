/* join_table.c - the right rows of a join, found by their keys.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A search of a large table waits for memory, so the table is as small as it can be, and is reached without pointers.
 * It is indexed only when all rows are there: then the size of the index and the range of the keys are known. */
#include "sql/exec/join_table.h"

#include "base/mem.h"

enum {
    INDEXED_AT_ONCE = 64,
    PACKED_ROWS_MIN = 16384, /* fewer stay in the processor's caches as they are */
};

static struct stored_keys stored_keys(const struct join_table *table)
{
    return (struct stored_keys){.packed = table->keys};
}

static bool has_null(const struct value *keys, size_t count)
{
    for (size_t k = 0; k < count; k++)
        if (keys[k].null) return true;
    return false;
}

void join_table_clear(struct join_table *table)
{
    key_index_clear(&table->index);
    arena_deinit(&table->arena);
    packed_rows_clear(&table->packed);
    mem_free(table->keys);
    mem_free(table->values);
    mem_free(table->matched);
    mem_free(table->next_rows);
    mem_free(table->first_rows);
    table->keys = table->values = NULL;
    table->matched = NULL;
    table->next_rows = table->first_rows = NULL;
    table->count = table->capacity = 0;
    table->key_range = 0;
    exec_memory_set(&table->execution->memory, table->memory_kind, &table->counted_bytes, 0);
}

/* ---- filling ---- */

static void reserve(struct join_table *table, size_t count)
{
    if (count <= table->capacity) return;
    table->capacity = MAX(count, 2 * table->capacity);
    table->keys = mem_realloc(table->keys, MAX(table->capacity * table->index.key_count, 1) * sizeof *table->keys);
    table->values = mem_realloc(table->values, MAX(table->capacity * table->width, 1) * sizeof *table->values);
}

/* It counts the index before that is made. Spare capacity has not been touched, so it takes next to no memory. */
static bool check_memory(struct join_table *table)
{
    size_t key_count = table->index.key_count;
    size_t row_bytes = (key_count + table->width) * sizeof(struct value) + sizeof(uint32_t) + sizeof(bool);
    size_t index_bytes = key_count != 0 ? key_index_slots_for(table->count) * sizeof(struct key_slot) : 0;
    return exec_memory_count_rows(table->execution, table->memory_kind, table->count, &table->counted_bytes,
                                  table->arena.bytes + table->count * row_bytes + index_bytes);
}

/* Copies some rows of `width` columns to `out`, row after row. */
static void copy_rows(struct join_table *table, const struct value *const *columns, size_t width, const uint32_t *rows,
                      size_t count, struct value *out)
{
    for (size_t c = 0; c < width; c++) {
        const struct value *column = columns[c];
        for (size_t i = 0; i < count; i++) out[i * width + c] = value_copy(&table->arena, column[rows[i]]);
    }
}

static void append(struct join_table *table, const struct batch *batch, const uint32_t *rows, size_t count)
{
    size_t key_count = table->index.key_count;
    if (count == 0) return;
    reserve(table, table->count + count);
    copy_rows(table, batch->columns, key_count, rows, count, table->keys + table->count * key_count);
    copy_rows(table, batch->columns + key_count, table->width, rows, count,
              table->values + table->count * table->width);
    table->count += count;
}

/* Here the index has to grow with the table. */
static void append_new_keys(struct join_table *table, const struct batch *batch, const uint32_t *rows, size_t count,
                            struct arena *scratch)
{
    struct key_index *index = &table->index;
    uint32_t *found = arena_alloc(scratch, batch->count * sizeof *found);
    struct value *keys = ARENA_ARRAY(scratch, struct value, index->key_count);
    const uint32_t *hashes = key_index_find_all(index, stored_keys(table), batch->columns, batch->count, scratch,
                                                found);
    for (const uint32_t *row = rows; row < rows + count; row++) {
        if (found[*row] != NO_ROW) continue;
        batch_read_row(batch->columns, index->key_count, *row, keys);
        if (key_index_find(index, stored_keys(table), keys, hashes[*row]) != NO_ROW) continue;
        key_index_add(index, hashes[*row], (uint32_t)table->count);
        append(table, batch, row, 1);
    }
}

bool join_table_add(struct join_table *table, const struct batch *batch, struct arena *scratch)
{
    uint32_t *rows = arena_alloc(scratch, batch->count * sizeof *rows);
    size_t count = batch->count;
    for (uint32_t r = 0; r < count; r++) rows[r] = r;
    for (size_t k = 0; k < table->index.key_count && !table->tracks_matches; k++) {
        const struct value *column = batch->columns[k];
        size_t kept = 0;
        for (size_t i = 0; i < count; i++)
            if (!column[rows[i]].null) rows[kept++] = rows[i];
        count = kept;
    }
    if (table->one_row_per_key) append_new_keys(table, batch, rows, count, scratch);
    else append(table, batch, rows, count);
    return check_memory(table);
}

bool join_table_is_full(const struct join_table *table)
{
    return table->memory_kind == MEMORY_SPILLABLE && table->count != 0 &&
           exec_memory_is_short(&table->execution->memory, table->counted_bytes);
}

/* ---- indexing: from the last row to the first, so that each row goes in front of the later ones ---- */

static uint32_t *new_row_numbers(size_t count)
{
    return memset(mem_alloc(count * sizeof(uint32_t)), 0xff, count * sizeof(uint32_t)); /* all NO_ROW */
}

static void link_rows(struct join_table *table, size_t row, uint32_t next)
{
    if (next == NO_ROW) return;
    if (table->next_rows == NULL) table->next_rows = new_row_numbers(table->count);
    table->next_rows[row] = next;
}

/* Sets the range of the keys if an array over it is no larger than the index would be. */
static bool find_dense_range(struct join_table *table)
{
    if (table->index.key_count != 1 || table->index.representations[0] != REPR_INTEGER) return true;
    size_t range_max = key_index_slots_for(table->count) * sizeof(struct key_slot) / sizeof *table->first_rows;
    int64_t low = INT64_MAX, high = INT64_MIN;
    for (size_t first = 0; first < table->count; first += BATCH_ROWS) {
        size_t count = MIN(BATCH_ROWS, table->count - first);
        for (const struct value *key = table->keys + first, *end = key + count; key < end; key++) {
            if (key->null) continue;
            low = MIN(low, key->i);
            high = MAX(high, key->i);
        }
        if (low <= high && (uint64_t)high - (uint64_t)low >= range_max) return true;
        if (!evaluator_work(&table->execution->evaluator, count)) return false;
    }
    table->key_min = (uint64_t)low;
    table->key_range = low <= high ? (uint64_t)high - (uint64_t)low + 1 : 0;
    return true;
}

static bool pack_values(struct join_table *table)
{
    if (table->count < PACKED_ROWS_MIN || table->width == 0) return true;
    if (!packed_rows_fill(&table->packed, &table->execution->evaluator, table->values, table->width, table->count))
        return false;
    if (table->packed.bytes == NULL) return true;
    mem_free(table->values);
    table->values = NULL;
    return true;
}

static void index_by_value(struct join_table *table, size_t first, size_t end)
{
    for (size_t row = end; row-- > first;) {
        if (table->keys[row].null) continue;
        uint32_t *first_row = &table->first_rows[(uint64_t)table->keys[row].i - table->key_min];
        link_rows(table, row, *first_row);
        *first_row = (uint32_t)row;
    }
}

static void index_by_hash(struct join_table *table, size_t first, size_t end)
{
    struct key_index *index = &table->index;
    uint32_t hashes[INDEXED_AT_ONCE] = {0};
    for (size_t row = first; row < end; row++) {
        hashes[row - first] = key_index_hash(index, table->keys + row * index->key_count);
        key_index_prefetch(index, hashes[row - first]);
    }
    for (size_t row = end; row-- > first;)
        if (!has_null(table->keys + row * index->key_count, index->key_count))
            link_rows(table, row, key_index_replace(index, stored_keys(table), hashes[row - first], (uint32_t)row));
}

bool join_table_index(struct join_table *table)
{
    if (table->count == 0) return true;
    if (table->tracks_matches) table->matched = mem_zalloc(table->count * sizeof *table->matched);
    if (!pack_values(table) || !find_dense_range(table)) return false;
    if (table->key_range != 0) {
        key_index_clear(&table->index);
        table->first_rows = new_row_numbers(table->key_range);
    } else if (table->index.key_count == 0 || table->one_row_per_key) {
        return true;
    } else {
        key_index_reserve(&table->index, table->count);
    }
    for (size_t end = table->count, count; end != 0; end -= count) {
        count = MIN(end, INDEXED_AT_ONCE);
        if (table->first_rows != NULL) index_by_value(table, end - count, end);
        else index_by_hash(table, end - count, end);
        if (!evaluator_work(&table->execution->evaluator, count)) return false;
    }
    return true;
}

/* ---- searching ---- */

uint32_t *join_table_find_all(const struct join_table *table, const struct value *const *keys, size_t count,
                              struct arena *arena)
{
    uint32_t *rows = arena_alloc(arena, count * sizeof *rows);
    if (table->index.key_count == 0) {
        for (size_t r = 0; r < count; r++) rows[r] = table->count != 0 ? 0 : NO_ROW;
    } else if (table->first_rows != NULL) {
        const struct value *column = keys[0];
        const uint32_t *first_rows = table->first_rows;
        uint64_t key_min = table->key_min, key_range = table->key_range;
        for (size_t r = 0; r < count; r++) {
            uint64_t offset = (uint64_t)column[r].i - key_min;
            rows[r] = !column[r].null && offset < key_range ? first_rows[offset] : NO_ROW;
        }
    } else {
        key_index_find_all(&table->index, stored_keys(table), keys, count, arena, rows);
    }
    return rows;
}

const struct value *join_table_gather(const struct join_table *table, size_t column, const uint32_t *rows, size_t count,
                                      struct arena *arena)
{
    struct value *out = arena_alloc(arena, count * sizeof *out);
    if (table->packed.bytes != NULL) {
        packed_rows_gather(&table->packed, column, rows, count, out);
        return out;
    }
    const struct value *values = table->values;
    size_t width = table->width;
    for (size_t i = 0; i < count; i++) out[i] = rows[i] != NO_ROW ? values[rows[i] * width + column] : value_null();
    return out;
}
