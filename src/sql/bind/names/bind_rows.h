/* bind_rows.h - what bind_name.c knows of references to whole rows.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_BIND_NAMES_BIND_ROWS_H
#define CAIRN_SQL_BIND_NAMES_BIND_ROWS_H

#include "sql/bind/binder_internal.h"

bool ends_in_star(const PgQuery__Node *node); /* t.* or (value).* */
/* Gives a row of bind_row the type of the rows of this table, view or composite type, if it has their fields. */
struct expr *bind_as_row_of(struct binder *binder, uint32_t oid, struct expr *row);
/* The object whose rows a call returns, or 0. */
uint32_t bind_returned_rows(struct binder *binder, const struct resolved_call *call);

/* Of the row of a FROM item that an outer join may miss: the row of its columns, which are all NULL then. Else the record. */
struct expr *bind_present_row(struct expr *record);

#endif
