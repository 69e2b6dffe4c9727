/* current_of.h - WHERE CURRENT OF.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a cursor's query gives the keys of its tables' rows after its results. The portal keeps them from its client, and
 *            remembers those of its current row (sql/session/cursor_row.h). WHERE CURRENT OF compares a row's key with one of them. */
#ifndef CAIRN_SQL_BIND_MODIFY_CURRENT_OF_H
#define CAIRN_SQL_BIND_MODIFY_CURRENT_OF_H

#include "sql/parse/parse.h"

struct binder;
struct from_item;
struct function;
struct plan;

/* For sql/built_in. The function takes a cursor's name and a table. It gives the row's key, or NULL if the row is gone. */
void current_of_register(const struct function *function);

/* Notes the row keys of the current scope, if it is the query of a cursor. */
void bind_cursor_keys(struct binder *binder, const PgQuery__SelectStmt *syntax, const struct plan *lock);
struct expr *bind_current_of(struct binder *binder, const PgQuery__CurrentOfExpr *syntax,
                             const struct from_item *table);

#endif
