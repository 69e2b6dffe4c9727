/* row_table.c - rows kept in memory, with a hash index and sorting.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "query/exec/exec_internal.h"

#define INSERTION_SORT_ROWS 8
#define PREFETCHED_ROWS_MIN 4096 /* a smaller table stays in the processor's caches */

struct row_table *row_table_new(struct execution *execution, size_t width, size_t key_count)
{
    struct row_table *table = ARENA_NEW(execution->arena, struct row_table);
    *table = (struct row_table){execution, execution->tables, width, .key_count = key_count,
                                .representations = ARENA_ARRAY(execution->arena, enum representation, key_count)};
    execution->tables = table;
    struct sql_context *context = &execution->evaluator.context;
    /* With a secret seed, no data can be made to collide. No result depends on it. */
    if (key_count != 0 && execution->hash_seed == 0 && context->hooks != NULL && context->hooks->random != NULL) {
        context->hooks->random(context, &execution->hash_seed, sizeof execution->hash_seed);
        execution->hash_seed |= 1;
    }
    return table;
}

void row_table_set_key(struct row_table *table, size_t key, uint32_t type)
{
    table->representations[key] = type_representation(type);
}

void row_table_clear(struct row_table *table)
{
    mem_free(table->rows);
    mem_free(table->buckets);
    mem_free(table->chain);
    mem_free(table->hashes);
    arena_deinit(&table->arena);
    table->rows = NULL;
    table->buckets = table->chain = table->hashes = NULL;
    exec_memory_set(&table->execution->memory, table->memory_kind, &table->counted_bytes, 0);
    table->count = table->capacity = table->bucket_count = 0;
}

bool row_table_check_memory(struct row_table *table)
{
    size_t per_row = 2 * sizeof *table->rows +
                     (table->key_count != 0 ? 3 * sizeof(uint32_t) : 0); /* with room to sort */
    if (table->count > NO_ROW / 2)
        return sql_fail(table->execution->evaluator.context.error, "54000", "too many rows in one sort, join or group");
    exec_memory_set(&table->execution->memory, table->memory_kind, &table->counted_bytes,
                    table->arena.bytes + table->capacity * per_row);
    return exec_memory_check(table->execution, table->memory_kind, table->counted_bytes);
}

uint32_t row_table_hash(const struct row_table *table, const struct value *keys)
{
    uint64_t hash = table->execution->hash_seed;
    for (size_t k = 0; k < table->key_count; k++) hash = value_hash_as(table->representations[k], keys[k], hash);
    return (uint32_t)(hash ^ hash >> 32);
}

/* A lookup is a chain of loads that each wait for the last. Each loop here takes one step for the whole batch, so that its
 * cache misses overlap. */
static void prefetch_rows(const struct row_table *table, const uint32_t *hashes, size_t count, uint32_t *rows)
{
    for (size_t r = 0; r < count; r++) rows[r] = table->buckets[hashes[r] & (table->bucket_count - 1)];
    for (size_t r = 0; r < count; r++) {
        if (rows[r] == NO_ROW) continue;
        __builtin_prefetch(&table->hashes[rows[r]]);
        __builtin_prefetch(&table->chain[rows[r]]);
    }
    for (size_t r = 0; r < count; r++) {
        while (rows[r] != NO_ROW && table->hashes[rows[r]] != hashes[r]) rows[r] = table->chain[rows[r]];
        if (rows[r] != NO_ROW) __builtin_prefetch((const void *)&table->rows[rows[r]]);
    }
    for (size_t r = 0; r < count; r++) {
        if (rows[r] == NO_ROW) continue;
        __builtin_prefetch(table->rows[rows[r]]);
        __builtin_prefetch(table->rows[rows[r]] + table->width); /* the bytes of its first key */
    }
}

uint32_t *row_table_hash_all(const struct row_table *table, const struct value *const *keys, size_t count,
                             struct arena *arena)
{
    uint32_t *hashes = arena_alloc(arena, 2 * count * sizeof *hashes);
    for (size_t r = 0; r < count; r++) {
        uint64_t hash = table->execution->hash_seed;
        for (size_t k = 0; k < table->key_count; k++) hash = value_hash_as(table->representations[k], keys[k][r], hash);
        hashes[r] = (uint32_t)(hash ^ hash >> 32);
    }
    if (table->key_count != 0 && table->count >= PREFETCHED_ROWS_MIN)
        prefetch_rows(table, hashes, count, hashes + count);
    return hashes;
}

static void link_row(struct row_table *table, uint32_t row)
{
    uint32_t *bucket = &table->buckets[table->hashes[row] & (table->bucket_count - 1)];
    table->chain[row] = *bucket;
    *bucket = row;
}

static void grow(struct row_table *table)
{
    table->capacity = MAX(16, table->capacity * 2);
    table->rows = mem_realloc(table->rows, table->capacity * sizeof *table->rows);
    if (table->key_count == 0) return;
    table->chain = mem_realloc(table->chain, table->capacity * sizeof *table->chain);
    table->hashes = mem_realloc(table->hashes, table->capacity * sizeof *table->hashes);
    mem_free(table->buckets);
    table->bucket_count = table->capacity;
    table->buckets = mem_alloc(table->bucket_count * sizeof *table->buckets);
    memset(table->buckets, 0xff, table->bucket_count * sizeof *table->buckets);
    for (uint32_t row = 0; row < table->count; row++) link_row(table, row);
}

struct value *row_table_add(struct row_table *table, const struct value *row, uint32_t hash)
{
    if (table->count == table->capacity) grow(table);
    struct value *copy = arena_alloc(&table->arena, table->width * sizeof *copy);
    for (size_t c = 0; c < table->width; c++) copy[c] = value_copy(&table->arena, row[c]);
    table->rows[table->count] = copy;
    if (table->key_count != 0) {
        table->hashes[table->count] = hash;
        link_row(table, (uint32_t)table->count);
    }
    table->count++;
    return copy;
}

bool row_table_add_batch(struct row_table *table, const struct batch *batch, const int *slots)
{
    ASSERT(table->key_count == 0);
    for (size_t r = 0; r < batch->count; r++) {
        if (table->count == table->capacity) grow(table);
        struct value *row = table->rows[table->count++] = arena_alloc(&table->arena, table->width * sizeof *row);
        for (size_t c = 0; c < table->width; c++)
            row[c] = value_copy(&table->arena, batch->columns[slots != NULL ? (size_t)slots[c] : c][r]);
        if (table->arena.bytes > table->counted_bytes && !row_table_check_memory(table)) return false;
    }
    return row_table_check_memory(table);
}

static bool same_keys(const struct row_table *table, const struct value *a, const struct value *b)
{
    for (size_t k = 0; k < table->key_count; k++) {
        bool plain = table->representations[k] == REPR_INTEGER && !a[k].null && !b[k].null;
        if (plain ? a[k].i != b[k].i : value_compare_as(table->representations[k], a[k], b[k]) != 0) return false;
    }
    return true;
}

uint32_t row_table_find(const struct row_table *table, const struct value *keys, uint32_t hash, uint32_t after)
{
    if (table->key_count == 0) {
        uint32_t next = after == NO_ROW ? 0 : after + 1;
        return next < table->count ? next : NO_ROW;
    }
    if (table->count == 0) return NO_ROW;
    uint32_t row = after == NO_ROW ? table->buckets[hash & (table->bucket_count - 1)] : table->chain[after];
    while (row != NO_ROW && (table->hashes[row] != hash || !same_keys(table, table->rows[row], keys)))
        row = table->chain[row];
    return row;
}

struct value *row_table_intern(struct row_table *table, const struct value *row, bool *out_added)
{
    uint32_t hash = row_table_hash(table, row), found = row_table_find(table, row, hash, NO_ROW);
    *out_added = found == NO_ROW;
    return found != NO_ROW ? table->rows[found] : row_table_add(table, row, hash);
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

int row_compare(const struct row_order *order, size_t count, const struct value *a, const struct value *b)
{
    for (const struct row_order *key = order; key < order + count; key++) {
        struct value x = a[key->slot], y = b[key->slot];
        if (x.null || y.null) {
            if (x.null != y.null) return x.null == key->nulls_first ? -1 : 1;
            continue;
        }
        int result = key->representation == REPR_INTEGER ? (x.i > y.i) - (x.i < y.i)
                                                         : value_compare_as(key->representation, x, y);
        if (result != 0) return (result < 0) != key->descending ? -1 : 1;
    }
    return 0;
}

struct sorter {
    struct evaluator *evaluator;
    const struct row_order *order;
    size_t key_count;
    struct value **spare;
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
        return evaluator_work(sorter->evaluator, count);
    }
    size_t half = count / 2, left = 0, right = half, at = 0;
    if (!merge_sort(sorter, rows, half) || !merge_sort(sorter, rows + half, count - half)) return false;
    if (row_compare(sorter->order, sorter->key_count, rows[half - 1], rows[half]) <= 0) return true;
    memcpy(sorter->spare, rows, half * sizeof *rows);
    while (left < half) {
        bool from_right = right < count &&
                          row_compare(sorter->order, sorter->key_count, rows[right], sorter->spare[left]) < 0;
        rows[at++] = from_right ? rows[right++] : sorter->spare[left++];
        if (!evaluator_work(sorter->evaluator, 1)) return false;
    }
    return true;
}

bool row_table_sort(struct row_table *table, const struct row_order *order, size_t count)
{
    struct sorter sorter = {&table->execution->evaluator, order, count,
                            mem_alloc((table->count / 2 + 1) * sizeof *table->rows)};
    bool ok = merge_sort(&sorter, table->rows, table->count);
    mem_free(sorter.spare);
    return ok;
}
