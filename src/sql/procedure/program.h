/* program.h - the syntax tree of a PL/pgSQL body.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the parser resolves the names of variables that are assigned to, and keeps expressions, statements and
 *            types as SQL text. Those are bound when they first run, so a body may name what does not exist yet.
 * Ownership: all of a program lies in one arena, and does not change once it is parsed.
 * Threading: pure. */
#ifndef CAIRN_SQL_PROCEDURE_PROGRAM_H
#define CAIRN_SQL_PROCEDURE_PROGRAM_H

#include "sql/bind/routines/variables.h"
#include "sql/catalog/objects/routine.h"
#include "sql/parse/conditions.h"

enum { VARIABLES_MAX = 10000, NO_VARIABLE = -1 };

/* A scope is a list of names, innermost first. A label comes behind the names that it qualifies. */
struct name {
    const char *text; /* of a block without a label: "" */
    int variable;     /* NO_VARIABLE: it is a label */
    const struct name *outer;
};

struct sql_text {
    const char *text; /* a whole statement: an expression has SELECT before it */
    const struct name *scope;
    size_t number;         /* in its program */
    struct sql_text *next; /* in a list of arguments */
    struct sql_text *next_in_program;
    size_t added_bytes; /* at its start, which errors leave out */
    int32_t offset;     /* added to a position in the text, it gives that in the body */
};

enum type_source {
    TYPE_FROM_CALLER,
    TYPE_FROM_VALUE,
    TYPE_FROM_NAME,
    TYPE_FROM_COLUMN,
    TYPE_FROM_TABLE,
    TYPE_FROM_VARIABLE
};

struct declaration {
    const char *name;
    enum type_source source;
    const char *type_text;
    int32_t type_offset;              /* in the body */
    const char *path[3], *type_field; /* of %TYPE and %ROWTYPE */
    size_t path_length;
    int type_variable;
    bool is_array;                            /* of the type that %TYPE or %ROWTYPE gives */
    const char *collation, *collation_schema; /* of COLLATE; or NULL */
    bool constant, not_null;
    struct sql_text *initial;
    struct sql_text *cursor_query; /* of a bound cursor, whose arguments are the variables that follow it */
    size_t cursor_arguments;
    bool is_cursor_argument;
};

struct target {
    int variable;
    const char *field; /* or NULL */
    struct sql_text *subscripts;
    struct target *next;
};

/* A statement whose rows a step reads. With a bound cursor, `arguments` are in the order of its declaration. */
struct row_source {
    struct sql_text *text; /* the statement; or, if it is dynamic, an expression that gives its text */
    bool dynamic;
    struct sql_text *arguments;
};

struct option {
    const char *name;
    struct sql_text *value; /* of RAISE */
    struct target *target;  /* of GET DIAGNOSTICS */
    struct option *next;
};

/* A branch of IF or CASE, or an exception handler. */
struct branch {
    struct sql_text *condition; /* NULL: ELSE */
    struct option *sqlstates;   /* their names; an empty one is OTHERS */
    struct step *body;
    struct branch *next;
};

enum step_kind {
    STEP_BLOCK,
    STEP_ASSIGN,
    STEP_IF,
    STEP_CASE,
    STEP_LOOP,
    STEP_FOR_INTEGERS,
    STEP_FOR_ROWS,
    STEP_FOR_CURSOR,
    STEP_FOREACH,
    STEP_EXIT,
    STEP_CONTINUE,
    STEP_RETURN,
    STEP_RETURN_NEXT,
    STEP_RETURN_QUERY,
    STEP_RAISE,
    STEP_ASSERT,
    STEP_SQL,
    STEP_PERFORM,
    STEP_DIAGNOSTICS,
    STEP_OPEN,
    STEP_FETCH,
    STEP_CLOSE,
    STEP_COMMIT,
    STEP_ROLLBACK,
    STEP_NOTHING,
};

struct step {
    enum step_kind kind;
    int line;
    struct step *next, *body;
    const struct step *leaves; /* of EXIT and CONTINUE: the loop or block */
    struct sql_text *value;    /* the first expression: a value, a condition, a lower bound, a format */
    struct sql_text *upper, *stride, *message;
    struct row_source query;
    struct target *into;
    struct branch *branches;
    struct option *options;
    int variable;       /* a loop's counter, a cursor, the value of CASE, or the first that a block declares */
    int variable_count; /* of a block. If it has handlers, SQLSTATE and SQLERRM are the two before its first */
    int slice;
    const char *level, *sqlstate, *condition; /* of RAISE */
    bool strict, backward, stacked;
    bool may_end_early;              /* of a loop: an EXIT or RETURN inside leaves it */
    bool absolute, all, counts_rows; /* of FETCH and MOVE: `value` is the distance, or else it is 1 */
};

struct program {
    struct declaration *variables; /* the parameters come first, in their order */
    size_t variable_count;
    int found, first_special; /* FOUND; and NEW, after which come the others of enum special_variable */
    const struct name *scope; /* of the parameters */
    struct step *body;
    struct sql_text *texts;
    size_t text_count;
    enum variable_conflict conflict;
    bool names_conflict; /* by #variable_conflict */
};

enum special_variable {
    SPECIAL_NEW,
    SPECIAL_OLD,
    SPECIAL_NAME,
    SPECIAL_WHEN,
    SPECIAL_LEVEL,
    SPECIAL_OP,
    SPECIAL_RELID,
    SPECIAL_RELNAME,
    SPECIAL_TABLE_NAME,
    SPECIAL_TABLE_SCHEMA,
    SPECIAL_NARGS,
    SPECIAL_ARGV,
    SPECIAL_COUNT,
};

/* Of a routine in SQL it gives the parameters alone. Errors: 42601, and a few that PostgreSQL has for single mistakes. */
bool program_parse(const struct routine *routine, const char *name, struct arena *arena, struct program *out,
                   struct sql_error *err);
/* The variable that the first names mean, or NO_VARIABLE. *out_used says how many names that took: 2 with a label. */
int scope_find(const struct name *scope, const char *const *names, size_t count, size_t *out_used);

#endif
