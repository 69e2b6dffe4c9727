/* nested.h - statements that a routine runs, inside the session's own.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: the caller releases each statement and closes each portal. A named portal is the session's, as a cursor is.
 * Errors:    their positions are in the nested text, and would be taken for the client's. The caller passes them to nested_blame. */
#ifndef CAIRN_SQL_SESSION_NESTED_H
#define CAIRN_SQL_SESSION_NESTED_H

#include "sql/bind/routines/variables.h"
#include "sql/parse/parse.h"

struct expr;
struct portal;
struct statement;

/* Makes the text, without its first `skipped` bytes, the error's internal query. False if the error has no position there, or the
 * text is too long. Either way it has no other position afterwards. */
bool nested_blame(struct sql_txn *txn, struct sql_error *err, const char *text, size_t skipped);
/* For a routine that is being defined: if the client's statement holds the text, the error gets a position in that instead. */
bool nested_blame_in_statement(struct sql_txn *txn, struct sql_error *err, const char *body);

/* The array lies in the arena. */
bool nested_parse(struct sql_txn *txn, struct bytes text, struct arena *arena, struct statement ***out,
                  size_t *out_count, struct sql_error *err);
void nested_release(struct statement *statement);       /* NULL is fine */
size_t nested_bytes(const struct statement *statement); /* with all others of its text, and without plans */
const PgQuery__Node *nested_syntax(const struct statement *statement);
bool nested_send_notices(struct sql_txn *txn, struct sql_error *err);         /* waits for a client that reads slowly */
void nested_log_message(struct sql_txn *txn, const struct sql_error *raised); /* of RAISE LOG */

/* If an expression only appends to this array or string, nested_evaluate gives what it appends, and sets the other fields. */
struct nested_append {
    int variable;
    const struct function *function;
    uint32_t type; /* that of the array, or of an element; text for a string */
};

/* Computes `SELECT expression` if that needs no executor; else out_column->type is TYPE_NONE. Before it calls a user's
 * function, it calls `prepare`. */
bool nested_evaluate(struct sql_txn *txn, struct statement *statement, struct variable_source *variables,
                     bool (*prepare)(struct variable_source *variables), struct nested_append *append,
                     struct arena *arena, struct query_column *out_column, struct value *out, struct sql_error *err);
/* What nested_evaluate last computed, if that depends on no user's object; else NULL. Valid until the statement is used again. */
const struct expr *nested_built_in_expression(struct sql_txn *txn, const struct statement *statement,
                                              const struct variable_use **out_variables);

/* When a SELECT with FOR UPDATE or its kin locks its rows. Other statements may run between two steps of a portal that has not
 * locked them all. */
enum nested_locking {
    LOCKS_AT_ONCE,
    LOCKS_IN_BATCHES, /* as PostgreSQL's FOR loop fetches them: 10, and then 50 at a time */
    LOCKS_EACH_ROW,
    LOCKS_AT_FETCH, /* each row too, and none before the first step */
};

struct nested_options {
    struct variable_source *variables;
    bool read_only;      /* it must change nothing, and reads at the snapshot of the statement around it */
    bool stored;         /* all rows are computed now, so that other statements may run while they are read */
    bool first_row_only; /* a SELECT computes and locks no other */
    bool may_stop_early; /* it is planned as a cursor is, for its first rows; the same in each run of a statement */
    const char *cursor;  /* the name of a cursor that it is to be, or NULL */
    enum nested_locking locking;
    const char *loop_cursor; /* the name by which WHERE CURRENT OF finds the portal of a loop over a cursor; or NULL */
};

bool nested_run(struct sql_txn *txn, struct statement *statement, struct nested_options options, struct portal **out,
                struct sql_error *err);
bool nested_run_script(struct sql_txn *txn, struct bytes text, struct sql_error *err); /* discards the rows */
/* Binds a query without running it, and gives the types of its results; *out_count is SIZE_MAX if it has none. */
bool nested_describe(struct sql_txn *txn, struct statement *statement, struct variable_source *variables,
                     struct arena *arena, uint32_t **out_types, size_t *out_count, struct sql_error *err);
bool nested_columns(const struct portal *portal, const struct query_column **out,
                    size_t *out_count); /* false: it returns no rows */
bool nested_step(struct sql_txn *txn, struct portal *portal, bool forward, const struct value **out_row,
                 struct sql_error *err); /* NULL: beyond the end */
uint64_t nested_position(const struct portal *portal);
uint64_t nested_rows_changed(const struct portal *portal);
const struct query_description *nested_description(const struct portal *portal); /* NULL unless it is a query */
struct portal *nested_find_cursor(struct sql_txn *txn, const char *name);        /* or NULL */
void nested_close(struct sql_txn *txn, struct portal *portal);                   /* NULL is fine */

/* Runs `body`. If it fails, all that it did to the transaction is undone. */
bool nested_try(struct sql_txn *txn, bool (*body)(void *ctx), void *ctx);
bool nested_end_transaction(struct sql_txn *txn, bool commit, struct sql_error *err);
void nested_settings_changed(struct sql_txn *txn);

#endif
