/* bind_rows.h - what bind_name.c knows of references to whole rows.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_QUERY_SQL_BIND_ROWS_H
#define CAIRN_QUERY_SQL_BIND_ROWS_H

#include "query/sql/binder_internal.h"

bool ends_in_star(const PgQuery__Node *node); /* t.* or (value).* */
/* `row` is what the node was bound as. If that is a whole row of a user's table or view, it gets the type of those rows in
 * place of `record`. */
struct expr *bind_with_row_type(struct binder *binder, const PgQuery__Node *node, struct expr *row);

#endif
