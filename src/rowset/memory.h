/* memory.h - counts the memory of rows against the limit of a statement or command, and the budget of the node.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   tells a holder of rows when to spill: when three quarters of either are in use, unless it holds little itself.
 * Threading: all shards use the budget; a struct exec_memory belongs to one fiber. */
#ifndef CAIRN_ROWSET_MEMORY_H
#define CAIRN_ROWSET_MEMORY_H

#include "base/arena.h"

enum memory_kind { MEMORY_PINNED, MEMORY_SPILLABLE, MEMORY_KINDS };

/* The memory for the operators of all statements on one node. All its shards use it. */
struct query_budget {
    size_t bytes_max;
    _Atomic size_t bytes[MEMORY_KINDS];
    struct arena_budget values; /* beside the operators' memory: for plans, constants and the values being computed */
};

struct exec_memory {
    struct query_budget *budget; /* the node's; may be NULL */
    size_t bytes_max;
    size_t bytes[MEMORY_KINDS], reported[MEMORY_KINDS]; /* and how much of them the budget knows of */
};

/* Counts the change of one operator's memory, from *counted to `bytes`. */
void exec_memory_set(struct exec_memory *memory, enum memory_kind kind, size_t *counted, size_t bytes);
bool exec_memory_is_short(const struct exec_memory *memory, size_t own_bytes);
size_t exec_memory_of_node(const struct exec_memory *memory, enum memory_kind kind); /* it must have a budget */

#endif
