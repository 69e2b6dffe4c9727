/* table.c - see table.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/record/table.h"

#include <stdlib.h>

#include "base/buf_array.h"
#include "base/status.h"

enum { NEAREST_INTERVAL_MS = 5000, BYTES_BESIDE_ENTRY = 80 }; /* the second is for the map and the list */

struct entry {
    struct record_row row;
    uint8_t *body; /* its figures or its note */
    size_t body_bytes_max;
};

void record_table_clear(struct record_table *table)
{
    arena_deinit(&table->arena);
    bytes_map_deinit(&table->by_key);
    buf_deinit(&table->entries);
    buf_deinit(&table->scratch);
    table->bytes = 0;
    table->is_cut = false;
}

static uint64_t interval_of(struct record_intervals intervals, const struct record_row *row)
{
    uint64_t middle_ms = row->first_ms / 2 + row->last_ms / 2;
    if (record_is_note(row->part)) return 0;
    if (record_is_before(row, intervals.since_ms))
        return UINT64_MAX - (uint64_t)__builtin_clzll((intervals.since_ms - row->last_ms) / NEAREST_INTERVAL_MS | 1);
    return intervals.step_ms != 0 ? middle_ms / intervals.step_ms : 0;
}

static struct entry *find(struct record_table *table, const struct record_row *row)
{
    buf_clear(&table->scratch);
    record_row_put_key(row, &table->scratch);
    buf_put_u64(&table->scratch, interval_of(table->intervals, row));
    return bytes_map_get(&table->by_key, buf_view(&table->scratch));
}

static struct bytes copy(struct record_table *table, struct bytes text)
{
    table->bytes += text.n;
    return text.n != 0 ? bytes_of(arena_copy(&table->arena, text.p, text.n), text.n) : text;
}

static void set_body(struct record_table *table, struct entry *entry, struct bytes body)
{
    if (body.n > entry->body_bytes_max) {
        entry->body_bytes_max = entry->body == NULL ? body.n : 2 * body.n;
        entry->body = arena_alloc(&table->arena, entry->body_bytes_max);
        table->bytes += entry->body_bytes_max;
    }
    if (body.n != 0) memcpy(entry->body, body.p, body.n);
    *(record_is_note(entry->row.part) ? &entry->row.text : &entry->row.figures) = bytes_of(entry->body, body.n);
}

/* The scratch buffer has its key. */
static void insert(struct record_table *table, const struct record_row *row)
{
    if (table->bytes >= (table->bytes_max != 0 ? table->bytes_max : RECORD_TABLE_BYTES)) {
        table->is_cut = true;
        return;
    }
    struct entry *entry = ARENA_NEW(&table->arena, struct entry);
    struct record_row *kept = &entry->row;
    *kept = *row;
    struct bytes *texts[] = {&kept->user, &kept->database, &kept->name, &kept->code, &kept->object, &kept->prefix};
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) *texts[i] = copy(table, *texts[i]);
    if (!record_is_note(row->part)) kept->text = copy(table, row->text);
    set_body(table, entry, record_is_note(row->part) ? row->text : row->figures);
    bytes_map_add(&table->by_key, copy(table, buf_view(&table->scratch)), entry);
    buf_put(&table->entries, (const void *)&kept, sizeof(struct record_row *));
    table->bytes += sizeof *entry + BYTES_BESIDE_ENTRY;
}

void record_table_add(struct record_table *table, const struct record_row *row)
{
    struct entry *entry = find(table, row);
    if (entry == NULL) {
        insert(table, row);
        return;
    }
    if (!record_is_note(row->part)) {
        struct record_figures sum = {0};
        record_figures_add(&sum, entry->row.figures);
        record_figures_add(&sum, row->figures);
        buf_clear(&table->scratch);
        record_figures_put(&sum, &table->scratch);
        set_body(table, entry, buf_view(&table->scratch));
    } else if (row->last_ms > entry->row.last_ms) {
        set_body(table, entry, row->text);
    }
    entry->row.first_ms = MIN(entry->row.first_ms, row->first_ms);
    entry->row.last_ms = MAX(entry->row.last_ms, row->last_ms);
}

void record_table_add_figures(struct record_table *table, struct record_row row, const struct record_figures *figures)
{
    struct buf encoded = {0};
    record_figures_put(figures, &encoded);
    row.figures = buf_view(&encoded);
    record_table_add(table, &row);
    buf_deinit(&encoded);
}

void record_table_count(struct record_table *table, struct record_row row, uint64_t count)
{
    record_table_add_figures(table, row, &(struct record_figures){.of[FIGURE_COUNT] = count});
}

void record_table_add_all(struct record_table *table, struct bytes rows)
{
    struct record_row row;
    for (struct reader in = reader_of(rows); record_row_next(&in, &row);) record_table_add(table, &row);
}

size_t record_table_size(const struct record_table *table) { return BUF_COUNT(table->entries, struct record_row *); }

const struct record_row *record_table_at(const struct record_table *table, size_t index)
{
    ASSERT(index < record_table_size(table));
    return BUF_ITEMS(table->entries, struct record_row *)[index];
}

const struct record_row *record_table_find(struct record_table *table, const struct record_row *key)
{
    const struct entry *entry = find(table, key);
    return entry != NULL ? &entry->row : NULL;
}

struct bytes record_table_note(struct record_table *table, enum record_part note, const struct record_row *row)
{
    struct record_row key = {note, row->project, .query_id = row->query_id,
                             .plan_id = note != RECORD_TEXT ? row->plan_id : 0};
    const struct record_row *found = record_table_find(table, &key);
    return found != NULL ? found->text : (struct bytes){0};
}

struct order {
    int (*compare)(const struct record_row *, const struct record_row *);
};

static int in_order(const void *a, const void *b, void *order)
{
    return ((struct order *)order)->compare(*(struct record_row *const *)a, *(struct record_row *const *)b);
}

void record_table_sort(struct record_table *table, int (*compare)(const struct record_row *, const struct record_row *))
{
    if (table->entries.n != 0)
        qsort_r(table->entries.p, record_table_size(table), sizeof(struct record_row *), in_order,
                &(struct order){compare});
}

void record_table_put(const struct record_table *table, struct buf *out)
{
    for (size_t i = 0; i < record_table_size(table); i++) record_row_put(record_table_at(table, i), out);
}
