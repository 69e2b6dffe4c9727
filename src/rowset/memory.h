/* memory.h - counts the memory of rows against the limit of a statement or command, and the budget of the node.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   tells a holder of rows when to spill: when three quarters of either are in use, unless it holds little itself.
 * Threading: all shards use the budget; a struct exec_memory belongs to one fiber. */
#ifndef CAIRN_ROWSET_MEMORY_H
#define CAIRN_ROWSET_MEMORY_H

#include "data/query_budget.h"

struct exec_memory {
    struct query_budget *budget; /* the share's or the node's; may be NULL */
    size_t bytes_max;
    size_t bytes[MEMORY_KINDS], reported[MEMORY_KINDS]; /* and how much of them the budget knows of */
};

/* Counts the change of one operator's memory, from *counted to `bytes`. */
void exec_memory_set(struct exec_memory *memory, enum memory_kind kind, size_t *counted, size_t bytes);
bool exec_memory_is_short(const struct exec_memory *memory, size_t own_bytes);

#endif
