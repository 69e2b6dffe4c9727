/* segments.c - divides a sorted input where its leading keys change.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/exec/segments.h"

void segments_rewind(struct exec_operator *op, struct segment_reader *reader)
{
    ASSERT(op->plan->presorted.count != 0);
    if (reader->run_keys == NULL) {
        reader->run_keys = row_table_new(op->execution, op->plan->presorted.count, 0);
        reader->columns = ARENA_ARRAY(op->execution->arena, const struct value *, op->plan->inputs[0]->layout.count);
    }
    *reader = (struct segment_reader){.run_keys = reader->run_keys, .columns = reader->columns};
}

static bool fill(struct exec_operator *op, struct segment_reader *reader)
{
    if (reader->position < reader->pending.count || reader->input_ended) return true;
    if (!exec_input(op, 0, reader->ask, &reader->pending)) return false;
    reader->position = 0;
    reader->input_ended = reader->pending.count == 0;
    reader->ask = MIN(2 * reader->ask, BATCH_ROWS);
    return true;
}

bool segments_next(struct exec_operator *op, struct segment_reader *reader, size_t wanted, bool *out_found)
{
    ASSERT(reader->state == SEGMENT_ENDED);
    reader->ask = MAX(reader->ask, MIN(wanted + 1, BATCH_ROWS)); /* one more row shows where the last run ends */
    if (!fill(op, reader)) return false;
    *out_found = !reader->input_ended;
    if (*out_found) reader->state = SEGMENT_BEGINS;
    return true;
}

static void remember_run(struct exec_operator *op, struct segment_reader *reader, size_t row)
{
    struct sort_keys keys = op->plan->presorted;
    struct row_table *table = reader->run_keys;
    table->count = 0;
    arena_reset(&table->arena);
    struct value *values = ARENA_ARRAY(&table->arena, struct value, keys.count);
    for (size_t k = 0; k < keys.count; k++) values[k] = reader->pending.columns[keys.items[k].column->slot][row];
    row_table_add(table, values, 0);
}

static bool is_in_run(const struct exec_operator *op, const struct segment_reader *reader, size_t row)
{
    struct sort_keys keys = op->plan->presorted;
    for (size_t k = 0; k < keys.count; k++) {
        const struct expr *column = keys.items[k].column;
        struct row_order order = {0, type_representation(column->type)};
        if (row_compare(&order, 1, &reader->run_keys->rows[0][k], &reader->pending.columns[column->slot][row]) != 0)
            return false;
    }
    return true;
}

/* The first pending row that is in the run, or the first that is not. The run lies at one end of these rows. */
static size_t find_edge(const struct exec_operator *op, const struct segment_reader *reader, bool in_run)
{
    size_t low = reader->position, high = reader->pending.count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (is_in_run(op, reader, middle) == in_run) high = middle;
        else low = middle + 1;
    }
    return low;
}

bool segments_input(struct exec_operator *op, struct segment_reader *reader, struct batch *out)
{
    *out = (struct batch){reader->columns};
    if (reader->state == SEGMENT_ENDED) return true;
    if (!fill(op, reader)) return false;
    size_t end;
    if (reader->state == SEGMENT_BEGINS) { /* the batch's last run may go on in the next batch */
        remember_run(op, reader, reader->pending.count - 1);
        end = find_edge(op, reader, true);
        reader->state = end == reader->position ? SEGMENT_IN_RUN : SEGMENT_ENDED;
        if (reader->state == SEGMENT_IN_RUN) end = reader->pending.count;
    } else {
        end = find_edge(op, reader, false);
        if (reader->input_ended || end < reader->pending.count) reader->state = SEGMENT_ENDED;
    }
    out->count = end - reader->position;
    for (size_t c = 0; c < op->plan->inputs[0]->layout.count && out->count != 0; c++)
        out->columns[c] = reader->pending.columns[c] + reader->position;
    reader->position = end;
    return true;
}
