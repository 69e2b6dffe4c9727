/* memory.c - counts the memory of operators against the limit of the statement and the budget of the node.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An operator that can spill does so when rowset/memory.h says so. Any other fails when such operators together pass the
 * limit or the budget. */
#include "data/query_budget.h"
#include "sql/exec/operator.h"

#define OVERDRAFT ((size_t)32 << 20) /* the last batch before a spill may have large values */

void exec_memory_init(struct execution *execution)
{
    struct query_budget *budget = runtime_budget(execution->runtime);
    size_t bytes_max = runtime_memory_bytes_max(execution->runtime);
    execution->memory = (struct exec_memory){budget,
                                             budget != NULL ? MIN(bytes_max, (size_t)budget->bytes_max) : bytes_max};
}

bool exec_memory_check(struct execution *execution, enum memory_kind kind, size_t own_bytes)
{
    const struct exec_memory *memory = &execution->memory;
    struct sql_error *error = execution->evaluator.context.error;
    bool over_limit = kind == MEMORY_SPILLABLE ? own_bytes > memory->bytes_max + OVERDRAFT
                                               : memory->bytes[kind] > memory->bytes_max;
    const struct query_budget *full = kind == MEMORY_PINNED && memory->reported[kind] != 0 ? memory->budget : NULL;
    while (full != NULL && full->bytes[kind] <= full->bytes_max) full = full->parent;
    if (!over_limit && full == NULL) return true;
    sql_error_set(error, "53200", "out of memory");
    sql_error_detail(error, "Rows that can't be moved to disk need more than %zu kB.",
                     (over_limit ? memory->bytes_max : full->bytes_max) >> 10);
    return sql_hint(
        error,
        "The limits are cairn.statement_memory, %sand --query-memory for all statements of a node, or less near its --memory-limit.",
        memory->budget != NULL && memory->budget->parent != NULL ? "the memory of the role's share, " : "");
}

bool exec_memory_count_rows(struct execution *execution, enum memory_kind kind, size_t row_count, size_t *counted,
                            size_t bytes)
{
    if (row_count > NO_ROW / 2)
        return sql_fail(execution->evaluator.context.error, "54000", "too many rows in one sort, join or group");
    exec_memory_set(&execution->memory, kind, counted, bytes);
    return exec_memory_check(execution, kind, bytes);
}
