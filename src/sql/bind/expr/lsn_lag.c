/* lsn_lag.c - see lsn_lag.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/expr/lsn_lag.h"

#include "sql/bind/binder_internal.h"

enum { OPERAND_DEPTH_MAX = 8 }; /* monitors put the call under a CASE or a cast */

static bool is_built_in(const struct function *function, const char *name)
{
    return (function->flags & FUNCTION_ROUTINE) == 0 && strcmp(function->name, name) == 0;
}

static bool calls_current_lsn(const struct expr *expr, unsigned depth)
{
    if (expr == NULL || depth > OPERAND_DEPTH_MAX) return false;
    if (expr->kind == EXPR_CALL &&
        (is_built_in(expr->function, "pg_current_wal_lsn") || is_built_in(expr->function, "pg_current_wal_flush_lsn") ||
         is_built_in(expr->function, "pg_current_wal_insert_lsn")))
        return true;
    for (size_t i = 0; i < expr->arg_count; i++)
        if (calls_current_lsn(expr->args[i], depth + 1)) return true;
    return false;
}

void bind_lsn_lag(struct binder *binder, struct resolved_call *call, struct expr *const *args)
{
    const struct function *function = call->function;
    if (is_built_in(function, "pg_get_replication_slots") || is_built_in(function, "pg_stat_get_slot_senders"))
        binder->statement->names_slots = true;
    bool subtracts = is_built_in(function, "pg_wal_lsn_diff") ||
                     (is_built_in(function, "-") && function->parameters[1] == TYPE_PG_LSN);
    if (subtracts && (binder->statement->names_slots || calls_current_lsn(args[0], 0) || calls_current_lsn(args[1], 0)))
        call->function = bind_hidden_function(LSN_LAG);
}
