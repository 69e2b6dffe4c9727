/* query_budget.h - the memory that the statements of a node, or of one share on it, may hold together.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: all shards use a budget. rowset/memory.h does the counting. */
#ifndef CAIRN_DATA_QUERY_BUDGET_H
#define CAIRN_DATA_QUERY_BUDGET_H

#include "base/arena.h"

enum memory_kind { MEMORY_PINNED, MEMORY_SPILLABLE, MEMORY_KINDS };

struct query_budget {
    _Atomic size_t bytes_max;
    _Atomic size_t bytes[MEMORY_KINDS]; /* of operators */
    struct arena_budget values;  /* beside the operators' memory: for plans, constants and the values being computed */
    _Atomic uint64_t failures;   /* attempts of statements that have run out of memory */
    struct query_budget *parent; /* of a share's budget: the node's, which counts the same bytes too */
};

/* Gives memory back with a negated size. */
static inline void query_budget_add(struct query_budget *budget, enum memory_kind kind, size_t bytes)
{
    for (; budget != NULL; budget = budget->parent) budget->bytes[kind] += bytes;
}

static inline size_t query_budget_used(const struct query_budget *budget)
{
    return budget->bytes[MEMORY_PINNED] + budget->bytes[MEMORY_SPILLABLE];
}

/* The budget of the user for whom the current fiber works; the node's if that user has no share. Also while the fiber is away. */
struct query_budget *share_budget(struct query_budget *of_node);
struct arena_budget *share_values_budget(struct arena_budget *of_node);

#endif
