/* bind_declared.h - a function in FROM with a column definition list.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_BIND_QUERY_BIND_DECLARED_H
#define CAIRN_SQL_BIND_QUERY_BIND_DECLARED_H

#include "sql/bind/binder_internal.h"

/* The call, as a record that has the declared columns as its shape. `out_typmods` gets one for each. */
struct expr *bind_declared_record(struct binder *binder, const PgQuery__Node *node, PgQuery__Node **definitions,
                                  size_t count, int32_t **out_typmods);

#endif
