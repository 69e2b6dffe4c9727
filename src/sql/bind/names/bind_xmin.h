/* bind_xmin.h - the system column xmin, and its comparisons.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: a row's xmin is its stamp (storage/rows/row_stamp.h), or without one a hash of its values. A scan is bound before the names that
 *          read it, so a statement that turns out to name xmin is bound again, with scans that produce stamps. Others pay nothing.
 * Order:   neither has one. But the time of a row's commit tells on which side of a transaction's id it lies, which answers
 *          `xmin::text::bigint < id`. Other orderings are refused.
 * Checks:  an xid from a table, a variable or a routine may be a stamp or a transaction's id, and only its value tells. So a
 *          statement that orders such a number is bound again too, with a check that refuses the values of stamps.
 *          A number that is made of text may be anything, so it is checked only as an xid8, or beside a transaction's id. */
#ifndef CAIRN_SQL_BIND_NAMES_BIND_XMIN_H
#define CAIRN_SQL_BIND_NAMES_BIND_XMIN_H

#include "sql/parse/parse.h"

#define XMIN_COMPARISON "pg_compare_xmin"
#define ID_CHECK        "pg_checked_id"

struct binder;
struct bound_statement;
struct builder;
struct expr;
struct from_item;

struct expr *bind_new_stamp(struct binder *binder, const struct from_item *item); /* a column; NULL if it gets none */
struct expr *bind_xmin(struct binder *binder, const struct from_item *item, struct expr *row, int location);
bool expr_is_xmin(const struct expr *expr);     /* perhaps under casts */
bool expr_may_be_xmin(const struct expr *expr); /* it makes a number of an xid, or an xid8 of text or by a routine */
bool expr_is_number_of_text(const struct expr *expr);                 /* which may be an xmin that was stored as text */
struct expr *bind_id_check(struct binder *binder, struct expr *expr); /* `expr`, with the check if it needs one */

/* False if it is no such comparison. Otherwise *out is NULL after an error. */
bool bind_xmin_comparison(struct binder *binder, const char *name, const PgQuery__AExpr *syntax, struct expr **out);
/* The comparison reads the snapshot, so it would miss that a row has changed while the statement waited for its lock. */
bool bind_check_xmin(const struct bound_statement *statement, struct sql_error *err);
/* xmin_order.c. For a statement that was bound without stamps. */
bool bind_check_xmin_order(struct builder *builder, const struct bound_statement *statement, bool *out_checks_ids);
bool refuse_xmin_order(struct sql_error *err);

#endif
