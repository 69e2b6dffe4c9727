/* immutable.h - whether a result depends only on the inputs, as that of an index's expression must.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_BIND_STORED_IMMUTABLE_H
#define CAIRN_SQL_BIND_STORED_IMMUTABLE_H

#include <stdbool.h>

struct binder;
struct expr;
struct relation;

bool bound_expr_is_immutable(const struct expr *expr);

/* PostgreSQL replaces the call of a SQL function by its body if that is one expression. The body's volatility then
 * counts, whatever the function declares. Cairn mostly keeps the call (inlining.h), and takes over that it is immutable. */
bool routine_body_is_immutable(struct binder *caller, const struct relation *object);

#endif
