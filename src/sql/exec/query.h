/* query.h - the query engine as a session sees it: prepare a statement, run it, take its rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   SELECT, VALUES, INSERT, UPDATE, DELETE and EXPLAIN of them.
 * Ownership: a query is immutable and counts its references, so a plan cache and several cursors may share it. It
 *            keeps nothing of the syntax tree, and points into the schema view that it was prepared with.
 * Threading: the fibers of one shard; calls that read or write rows block the calling fiber.
 * Errors:    false, with the error in `err`. After an error a cursor can only be closed. */
#ifndef CAIRN_SQL_EXEC_QUERY_H
#define CAIRN_SQL_EXEC_QUERY_H

#include "sql/bind/stored/row_expression.h"
#include "sql/catalog/description.h"

/* ---- statements ---- */

struct expr;
struct query;

bool query_handles(const PgQuery__Node *statement);
bool statement_is_query(const PgQuery__Node *node); /* the same, but false for NULL and for SELECT INTO */
/* Ignores a SELECT's INTO clause: that is the caller's. An error's position is a byte offset in the parsed text. */
bool query_prepare(struct sql_txn *txn, const PgQuery__Node *statement, const struct query_options *options,
                   struct query **out, struct sql_error *err);
/* Whether the query might get a much better plan from query_prepare_for. */
bool query_wants_values(const struct query *query);
struct query_values {
    const struct query_description *description; /* of the same statement, prepared without values */
    const struct value *parameters;
};
/* Whether computing an expression caused the error, and not the transaction or the cluster. */
bool sql_error_is_of_values(const struct sql_error *error);
/* As query_prepare, but for one run. */
bool query_prepare_for(struct sql_txn *txn, const PgQuery__Node *statement, const struct query_options *options,
                       const struct query_values *values, struct query **out, struct sql_error *err);
const struct query_description *query_describe(const struct query *query);
/* With the option gives_row_keys, its batches have a further column for each of these tables (sql/bind/modify/current_of.h). */
const uint32_t *query_keyed_tables(const struct query *query, size_t *out_count);
size_t query_size_bytes(const struct query *query);
struct query *query_ref(struct query *query);
void query_unref(struct query *query); /* NULL is fine */

/* ---- running ---- */

/* Rows by column: columns[c][r]. */
struct query_batch {
    const struct value *const *columns;
    size_t row_count;
};

struct query_cursor;

/* Does no work yet. There is one parameter for each of parameter_types; their bytes are copied, unless it `borrows` them. */
struct query_cursor *query_open(struct sql_txn *txn, struct query *query, const struct value *parameters, bool borrows);
/* A SELECT then computes and locks no further rows, as with LIMIT. A statement that changes rows still runs to its end. */
void query_limit(struct query_cursor *cursor, uint64_t rows_max);
/* The next rows, valid until the next call; row_count is 0 at the end. A statement that changes rows makes all its
 * changes in the first call. */
bool query_next(struct query_cursor *cursor, struct query_batch *out, struct sql_error *err);
uint64_t query_rows_changed(const struct query_cursor *cursor); /* for the command tag of INSERT, UPDATE, DELETE */
void query_close(struct query_cursor *cursor);                  /* NULL is fine */

/* The one expression of `SELECT expression`, which needs no operator and no subquery; else NULL. */
const struct expr *query_lone_expression(const struct query *query);

#endif
