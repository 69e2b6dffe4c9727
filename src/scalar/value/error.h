/* error.h - an error as a SQL client sees it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   holds a SQLSTATE and the fields of PostgreSQL's ErrorResponse, in fixed buffers; it never allocates.
 * Errors:    from this layer upward, a function that can fail returns false after filling one of these. Every
 *            function here returns false, so that `return sql_fail(...)` reports and leaves in one statement. */
#ifndef CAIRN_SCALAR_VALUE_ERROR_H
#define CAIRN_SCALAR_VALUE_ERROR_H

#include <stdbool.h>
#include <stdint.h>

#include "base/arena.h"

#define SQL_NAME_MAX 63 /* bytes of an identifier */

/* Empty strings and a position of 0 mean that the field is absent. */
struct sql_error {
    char sqlstate[6];
    int32_t position; /* 1 + the byte offset in the statement's text */
    char message[512];
    char detail[512];
    char hint[256];
    char context[1024];        /* one line for each thing that was under way, the innermost first */
    char internal_query[512];  /* a statement that is not the client's, such as one of a function */
    int32_t internal_position; /* as `position`, in that */
    char schema[SQL_NAME_MAX + 1];
    char table[SQL_NAME_MAX + 1];
    char column[SQL_NAME_MAX + 1];
    char data_type[SQL_NAME_MAX + 1];
    char constraint[SQL_NAME_MAX + 1];
    char routine[24]; /* the function of PostgreSQL that raises this error, where drivers tell errors apart by it */
};

/* Sets the SQLSTATE and message, and clears every other field. Long text is cut between characters. */
void sql_error_set(struct sql_error *error, const char *sqlstate, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void sql_error_detail(struct sql_error *error, const char *format, ...) __attribute__((format(printf, 2, 3)));
void sql_error_hint(struct sql_error *error, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Adds a line to the context. */
void sql_error_context(struct sql_error *error, const char *format, ...) __attribute__((format(printf, 2, 3)));

static inline bool sql_failed(void) { return false; }

/* Macros, so that the compiler and the analyzers see that the result is false. */
#define sql_fail(error, sqlstate, ...) (sql_error_set(error, sqlstate, __VA_ARGS__), sql_failed())
#define sql_detail(error, ...)         (sql_error_detail(error, __VA_ARGS__), sql_failed())
#define sql_hint(error, ...)           (sql_error_hint(error, __VA_ARGS__), sql_failed())

/* Error 0A000: "WHAT is not supported". */
static inline bool sql_unsupported(struct sql_error *error, const char *what)
{
    return sql_fail(error, "0A000", "%s is not supported", what);
}

/* Sets the position from a parser location (a byte offset, or -1), unless the error has a position already. */
static inline bool sql_at(struct sql_error *error, int location)
{
    if (error->position == 0 && location >= 0) error->position = location + 1;
    return false;
}

/* Fails with 53200 if the arena, with `more` bytes added, is over its limit or its budget. */
bool arena_check(const struct arena *arena, size_t more, struct sql_error *error);
bool arena_budget_fail(const struct arena_budget *budget, struct sql_error *error); /* sets 53200 */

#endif
