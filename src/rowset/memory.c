/* memory.c - see memory.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "rowset/memory.h"

#include <stdatomic.h>

#define REPORTED_STEP ((size_t)256 << 10) /* so that small statements never touch the node's counters */

void exec_memory_set(struct exec_memory *memory, enum memory_kind kind, size_t *counted, size_t bytes)
{
    memory->bytes[kind] = memory->bytes[kind] - *counted + bytes;
    *counted = bytes;
    size_t reported = memory->bytes[kind] / REPORTED_STEP * REPORTED_STEP;
    if (memory->budget == NULL || reported == memory->reported[kind]) return;
    atomic_fetch_add_explicit(&memory->budget->bytes[kind], reported - memory->reported[kind], memory_order_relaxed);
    memory->reported[kind] = reported;
}

size_t exec_memory_of_node(const struct exec_memory *memory, enum memory_kind kind)
{
    return atomic_load_explicit(&memory->budget->bytes[kind], memory_order_relaxed);
}

bool exec_memory_is_short(const struct exec_memory *memory, size_t own_bytes)
{
    if (own_bytes > memory->bytes_max / 32 &&
        memory->bytes[MEMORY_PINNED] + memory->bytes[MEMORY_SPILLABLE] > memory->bytes_max / 4 * 3)
        return true;
    return memory->budget != NULL && own_bytes > REPORTED_STEP && own_bytes > memory->budget->bytes_max / 256 &&
           exec_memory_of_node(memory, MEMORY_PINNED) + exec_memory_of_node(memory, MEMORY_SPILLABLE) >
               memory->budget->bytes_max / 4 * 3;
}
