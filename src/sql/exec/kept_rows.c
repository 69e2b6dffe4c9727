/* kept_rows.c - see kept_rows.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/exec/kept_rows.h"

enum { SPOOLED_BATCH_BYTES = 256 << 10 };

struct kept_rows kept_rows_new(struct execution *execution, const struct plan *plan, size_t width)
{
    struct kept_rows rows = {
        row_table_new(execution, width, 0), {width}, .row = ARENA_ARRAY(execution->arena, struct value, width + 1)};
    rows.table->memory_kind = MEMORY_SPILLABLE;
    if (plan != NULL && execution->counts != NULL) rows.spilled_bytes = &execution->counts[plan->number].spilled_bytes;
    return rows;
}

void kept_rows_clear(struct kept_rows *rows)
{
    row_table_clear(rows->table);
    row_spool_clear(&rows->spool);
    rows->spills = false;
}

bool kept_rows_check_memory(struct kept_rows *rows)
{
    if (!row_table_check_memory(rows->table)) return false;
    rows->spills = rows->spills || row_table_is_full(rows->table);
    return true;
}

bool kept_rows_add(struct kept_rows *rows, const struct value *row)
{
    if (!rows->spills) {
        row_table_add(rows->table, row, 0);
        return rows->table->arena.bytes <= rows->table->counted_bytes || kept_rows_check_memory(rows);
    }
    struct execution *execution = rows->table->execution;
    uint64_t before = record_spool_file_bytes(&rows->spool.records);
    if (!row_spool_add(&rows->spool, row, (struct spool_owner){execution->runtime->data},
                       execution->evaluator.context.error))
        return false;
    if (rows->spilled_bytes != NULL) *rows->spilled_bytes += record_spool_file_bytes(&rows->spool.records) - before;
    return true;
}

bool kept_rows_add_batch(struct kept_rows *rows, const struct batch *batch, const int *slots)
{
    for (size_t r = 0; r < batch->count; r++) {
        for (size_t c = 0; c < rows->table->width; c++) rows->row[c] = batch->columns[slots[c]][r];
        if (!kept_rows_add(rows, rows->row)) return false;
    }
    return kept_rows_check_memory(rows);
}

bool kept_rows_give(const struct kept_rows *rows, struct kept_reader *reader, size_t width, size_t wanted,
                    struct arena *arena, struct batch *out)
{
    if (reader->position < rows->table->count) {
        row_table_give(rows->table, width, &reader->position, wanted, arena, out);
        return true;
    }
    size_t room = MIN(wanted, kept_rows_count(rows) - reader->position), bytes = 0;
    struct value *values = batch_allocate(arena, out->columns, width, room);
    for (out->count = 0; out->count < room && bytes < SPOOLED_BATCH_BYTES; out->count++) {
        const struct value *row;
        if (!row_spool_read(&rows->spool, &reader->spooled, reader->position++ - rows->table->count, &row,
                            rows->table->execution->evaluator.context.error))
            return false;
        for (size_t c = 0; c < width; c++) values[c * room + out->count] = value_copy(arena, row[c]);
        bytes += reader->spooled.row.n;
    }
    return true;
}

void kept_reader_clear(struct kept_reader *reader)
{
    reader->position = 0;
    spool_reader_clear(&reader->spooled);
}
