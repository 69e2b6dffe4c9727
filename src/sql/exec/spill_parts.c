/* spill_parts.c - divides rows by hash into parts on disk, for joins, groups and DISTINCT.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/hash.h"
#include "base/mem.h"
#include "sql/exec/spill.h"

enum { FAN_OUT = 16 };

bool spill_parts_input(struct exec_operator *op, struct spill_parts *parts, size_t input, size_t width, size_t wanted,
                       struct batch *out)
{
    if (parts->current.depth == 0) return exec_input(op, input, wanted, out);
    struct row_run *run = &parts->current.inputs[input];
    struct arena *arena = &parts->batch_arenas[input];
    arena_reset(arena);
    out->columns = ARENA_ARRAY(arena, const struct value *, width);
    if (!row_run_load(op, &parts->file, run)) return false;
    ASSERT(row_bytes_get_batch(&run->stored.unread, width, wanted, arena, out));
    return evaluator_work(exec_evaluator(op), out->count);
}

bool spill_parts_add(struct exec_operator *op, struct spill_parts *parts, size_t input, uint32_t hash,
                     const struct value *row, size_t width)
{
    if (parts->filling == NULL) parts->filling = mem_zalloc(FAN_OUT * sizeof *parts->filling);
    size_t part = hash_u64((uint64_t)parts->current.depth << 32 | hash) % FAN_OUT;
    return row_run_add(op, &parts->file, &parts->filling[part].inputs[input], row, width);
}

static void clear_part(struct spill_part *part)
{
    spill_run_clear(&part->inputs[0].stored);
    spill_run_clear(&part->inputs[1].stored);
}

static bool end_filling(struct exec_operator *op, struct spill_parts *parts)
{
    for (struct spill_part *part = parts->filling; part < parts->filling + FAN_OUT; part++) {
        if (!row_run_finish(op, &parts->file, &part->inputs[0]) || !row_run_finish(op, &parts->file, &part->inputs[1]))
            return false;
        part->depth = parts->current.depth + 1;
        if (part->inputs[0].row_count + part->inputs[1].row_count != 0) buf_put(&parts->waiting, part, sizeof *part);
        *part = (struct spill_part){0};
    }
    mem_free(parts->filling);
    parts->filling = NULL;
    return true;
}

static bool take_waiting(struct spill_parts *parts)
{
    clear_part(&parts->current);
    if (parts->waiting.n == 0) return false;
    parts->waiting.n -= sizeof parts->current;
    memcpy(&parts->current, parts->waiting.p + parts->waiting.n, sizeof parts->current);
    return true;
}

bool spill_parts_next(struct exec_operator *op, struct spill_parts *parts, bool *out_found)
{
    if (parts->filling != NULL && !end_filling(op, parts)) return false;
    *out_found = take_waiting(parts);
    if (!*out_found) spill_parts_clear(op, parts);
    return true;
}

void spill_parts_clear(struct exec_operator *op, struct spill_parts *parts)
{
    if (parts->filling == NULL && parts->current.depth == 0 && parts->file.file == NULL) return;
    while (take_waiting(parts)) continue;
    for (size_t i = 0; parts->filling != NULL && i < FAN_OUT; i++) clear_part(&parts->filling[i]);
    mem_free(parts->filling);
    buf_deinit(&parts->waiting);
    arena_deinit(&parts->batch_arenas[0]);
    arena_deinit(&parts->batch_arenas[1]);
    spill_file_clear(exec_data(op), &parts->file);
    *parts = (struct spill_parts){0};
}
