/* query.h - the query engine as a session sees it: prepare a statement, run it, take its rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   SELECT, VALUES, INSERT, UPDATE, DELETE and EXPLAIN of them; expressions over the columns of one relation.
 * Ownership: a query is immutable and counts its references, so a plan cache and several cursors may share it. It
 *            keeps nothing of the syntax tree, and points into the schema view that it was prepared with.
 * Threading: the fibers of one shard; calls that read or write rows block the calling fiber.
 * Errors:    false, with the error in `err`. After an error a cursor can only be closed. */
#ifndef CAIRN_QUERY_EXEC_QUERY_H
#define CAIRN_QUERY_EXEC_QUERY_H

#include "query/catalog/schema.h"
#include "query/expr/host.h"
#include "query/sql/parse.h"

/* ---- statements ---- */

enum query_kind { QUERY_SELECT, QUERY_INSERT, QUERY_UPDATE, QUERY_DELETE, QUERY_EXPLAIN };

struct query_column {
    const char *name;
    uint32_t type;
    int32_t typmod;
    uint32_t relation_oid; /* if it is a plain column of a table or view; else 0 */
    int16_t column_number;
};

/* A relation that a statement names, itself or through a view. */
struct query_dependency {
    const struct relation *relation;
    bool direct;  /* not only through a view */
    bool written; /* rows are changed or locked */
    bool inserted, updated, deleted;
    bool scanned;             /* its rows are read: it is not only the target of a plain INSERT */
    const bool *used_columns; /* for each of its columns: whether the statement itself names it */
};

struct query_description {
    enum query_kind kind;
    bool returns_rows; /* also with no columns: `SELECT;` */
    bool writes;       /* changes or locks rows, in a WITH clause too */
    bool point;        /* touches one row of one table, by its whole primary key */
    bool reads_files;  /* its columns were inferred from files, so it is planned anew each time */
    const struct query_column *columns;
    size_t column_count;
    const uint32_t *parameter_types;
    size_t parameter_count;
    const struct query_dependency *dependencies;
    size_t dependency_count;
};

struct query_options {
    const uint32_t *parameter_types; /* as the client declared them; 0 is inferred, as are further ones */
    size_t parameter_count;
    bool no_parameters; /* $1 is an error (simple protocol, views) */
    bool describe_only; /* binds but does not plan (CREATE VIEW): the query can't be opened */
};

struct query;

bool query_handles(const PgQuery__Node *statement);
/* Ignores a SELECT's INTO clause: that is the caller's. An error's position is a byte offset in the parsed text. */
bool query_prepare(struct sql_session *session, const PgQuery__Node *statement, const struct query_options *options,
                   struct query **out, struct sql_error *err);
const struct query_description *query_describe(const struct query *query);
size_t query_size_bytes(const struct query *query);
struct query *query_ref(struct query *query);
void query_unref(struct query *query); /* NULL is fine */

/* The text to store for a view: its SELECT with every `*` spelled out and every relation qualified, so that later
 * changes of tables or of search_path do not change its meaning. Rewrites the tree. */
bool query_view_text(struct sql_session *session, PgQuery__Node *select, struct arena *arena, const char **out,
                     struct sql_error *err);

/* ---- running ---- */

/* Rows by column: columns[c][r]. */
struct query_batch {
    const struct value *const *columns;
    size_t row_count;
};

struct query_cursor;

/* Does no work yet. There is one parameter for each of parameter_types; they are copied. */
struct query_cursor *query_open(struct sql_session *session, struct query *query, const struct value *parameters);
/* The next rows, valid until the next call; row_count is 0 at the end. A statement that changes rows makes all its
 * changes in the first call. */
bool query_next(struct query_cursor *cursor, struct query_batch *out, struct sql_error *err);
uint64_t query_rows_changed(const struct query_cursor *cursor); /* for the command tag of INSERT, UPDATE, DELETE */
void query_close(struct query_cursor *cursor);                  /* NULL is fine */

/* ---- expressions over one row: defaults, checks, generated columns, index keys, arguments of EXECUTE ---- */

struct row_expression_options {
    const struct relation *relation; /* whose columns it may name; NULL: none */
    const char *clause;              /* for errors: "check constraints", "DEFAULT expressions" */
    uint32_t type;                   /* casts the result, as an assignment does; 0: leaves it */
    int32_t typmod;                  /* with type; -1: none */
    const char *column_name;         /* with type, for the error; NULL: the expression is a condition */
};

struct row_expression_description {
    uint32_t type;
    int32_t typmod;
    bool immutable;           /* depends on the row alone */
    bool is_volatile;         /* may differ from row to row of one statement: random(), nextval() */
    const bool *used_columns; /* for each column of the relation */
    const char *name;         /* what a SELECT would call it */
};

struct row_expression;

/* The result lies in the arena. Subqueries, aggregates and parameters are errors. */
bool row_expression_bind(struct sql_session *session, const PgQuery__Node *node,
                         const struct row_expression_options *options, struct arena *arena,
                         const struct row_expression **out, struct sql_error *err);
bool row_expression_parse(struct sql_session *session, const char *text, const struct row_expression_options *options,
                          struct arena *arena, const struct row_expression **out, struct sql_error *err);
const struct row_expression_description *row_expression_describe(const struct row_expression *expression);
/* `row` has a value for each column of the relation. The result may point into the row, the expression or `scratch`. */
bool row_expression_eval(struct sql_session *session, const struct row_expression *expression, const struct value *row,
                         struct arena *scratch, struct value *out, struct sql_error *err);

/* The type that a type name means (not `serial`: that is the caller's). 42704 if there is none. */
bool query_resolve_type(struct sql_session *session, const PgQuery__TypeName *name, uint32_t *out_type,
                        int32_t *out_typmod, struct sql_error *err);

#endif
