/* bind_xmin.h - `xmin::text::bigint < id`, and the other comparisons.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: a row stores no transaction id, so its xmin is a hash. But the time of its commit tells on which side of an id it lies. */
#ifndef CAIRN_SQL_BIND_BIND_XMIN_H
#define CAIRN_SQL_BIND_BIND_XMIN_H

#include "sql/bind/parse.h"

#define XMIN_COMPARISON "pg_compare_xmin"

struct binder;
struct bound_statement;
struct expr;

/* False if it is no such comparison. Otherwise *out is NULL after an error. */
bool bind_xmin_comparison(struct binder *binder, const char *name, const PgQuery__AExpr *syntax, struct expr **out);
/* The comparison reads the snapshot, so it would miss that a row has changed while the statement waited for its lock. */
bool bind_check_xmin(const struct bound_statement *statement, struct sql_error *err);

#endif
