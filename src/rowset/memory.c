/* memory.c - see memory.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "rowset/memory.h"

#define REPORTED_STEP ((size_t)256 << 10) /* so that small statements never touch the node's counters */

void exec_memory_set(struct exec_memory *memory, enum memory_kind kind, size_t *counted, size_t bytes)
{
    memory->bytes[kind] = memory->bytes[kind] - *counted + bytes;
    *counted = bytes;
    size_t reported = memory->bytes[kind] / REPORTED_STEP * REPORTED_STEP;
    if (memory->budget == NULL || reported == memory->reported[kind]) return;
    query_budget_add(memory->budget, kind, reported - memory->reported[kind]);
    memory->reported[kind] = reported;
}

bool exec_memory_is_short(const struct exec_memory *memory, size_t own_bytes)
{
    if (own_bytes > memory->bytes_max / 32 &&
        memory->bytes[MEMORY_PINNED] + memory->bytes[MEMORY_SPILLABLE] > memory->bytes_max / 4 * 3)
        return true;
    for (const struct query_budget *budget = memory->budget; own_bytes > REPORTED_STEP && budget != NULL;
         budget = budget->parent)
        if (own_bytes > budget->bytes_max / 256 && query_budget_used(budget) > budget->bytes_max / 4 * 3) return true;
    return false;
}
