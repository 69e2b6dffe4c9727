/* routines.h - users' functions in a continuous view.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a row must give the same result when it goes as when it came (invariant 2), and IMMUTABLE is only a promise. So the
 *            definitions of a function and of those that it may call count in the view's fingerprint, it runs with fixed settings,
 *            and it can't read stored data. A view's job has the rights of the node, so the function runs as the view's owner.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_CONTINUOUS_COMPILE_ROUTINES_H
#define CAIRN_SQL_CONTINUOUS_COMPILE_ROUTINES_H

#include "scalar/expr/builder.h"
#include "sql/catalog/description.h"

/* Whether a built-in function can give another result for the same arguments. A view's time zone is fixed, so that may matter. */
bool function_changes_by_itself(const struct function *function);

/* Prepares one call site of a user's function, and gives a hash of its definitions. If the view can't call it, the builder fails. */
uint64_t view_routine_prepare(struct builder *builder, const struct relation *view, const struct function *function);

struct routine_scope {
    struct sql_context context;
    size_t undo_count;
};

/* Such functions can be called only between these two. Whatever the first returns, the second must follow. */
bool view_routines_enter(struct routine_scope *scope, struct sql_txn *txn, const struct relation *view,
                         struct sql_error *err);
void view_routines_leave(const struct routine_scope *scope, struct sql_txn *txn);

/* For each query that any routine runs. Fails if it would read stored data for a view. */
bool view_routines_allow(const struct sql_txn *txn, const struct query_description *query, struct sql_error *err);

#endif
