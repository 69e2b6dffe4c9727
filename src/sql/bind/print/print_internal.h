/* print_internal.h - what the files of the printer share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors: the first one sets `failed`, and all later calls return at once. */
#ifndef CAIRN_SQL_BIND_PRINT_PRINT_INTERNAL_H
#define CAIRN_SQL_BIND_PRINT_PRINT_INTERNAL_H

#include "scalar/value/scalar.h"
#include "sql/bind/binder_internal.h"
#include "sql/bind/print/print.h"
#include "sql/catalog/txn/txn.h"

enum { INDENT_CLAUSE = 8, INDENT_ITEM = 4 };

/* The names that the enclosing queries have given, innermost first. */
struct taken_name {
    const char *name;
    const struct taken_name *next;
    const char *wanted; /* what the syntax calls it */
};

struct printer {
    struct sql_context *context;
    struct sql_print_options options;
    const struct notes *notes;          /* if not NULL, the tree is printed as the binder resolved it */
    const struct column_rename *rename; /* or NULL */
    bool has_stored_notes;              /* the notes are of text that was stored already */
    struct buf out;
    int indent;
    const struct taken_name *item_names, *cte_names;
    size_t and_end, or_end; /* where in `out` the last AND, and the last OR, ended */
    bool in_key;            /* of ORDER BY or GROUP BY, where a constant must not come to look like a number */
    bool failed;
    uintptr_t stack_start; /* where the stack stood when printer_run began */
};

static inline bool printer_reads_stored_text(const struct printer *printer)
{
    return printer->options.for_reader || printer->has_stored_notes;
}

/* ---- bind_stored.c ---- */

/* Prints a node with the notes of its binding, unless that has failed, and frees them. */
bool print_resolved(struct builder *builder, struct notes *notes, bool bound, struct printer printer,
                    const PgQuery__Node *node, const char **out);

/* ---- print.c ---- */

/* Prints the node, and gives the text. */
bool printer_run(struct printer *printer, const PgQuery__Node *node, const char **out);
bool printer_step(struct printer *printer); /* before each level of recursion */
void print_unsupported(struct printer *printer);
const struct note *printer_note(const struct printer *printer, const void *syntax); /* or NULL */
static inline void print_text(struct printer *printer, const char *text) { buf_put_text(&printer->out, text); }
void print_name(struct printer *printer, const char *name);
void print_names(struct printer *printer, PgQuery__Node *const *names, size_t count, const char *separator);
/* Starts a line with the text. The indentation changes before and after it; `extra` is for this line alone. */
void print_line(struct printer *printer, const char *text, int before, int after, int extra);
void print_string(struct printer *printer, const char *text);
void print_type(struct printer *printer, uint32_t type, int32_t typmod);
void print_type_name(struct printer *printer, const PgQuery__TypeName *name);
/* A quoted literal or NULL, as the constant of this type that it stands for in the context. */
void print_literal(struct printer *printer, const PgQuery__AConst *literal, uint32_t type, int32_t typmod);
void print_constant(struct printer *printer, const PgQuery__AConst *constant);
/* 'text'::type without the binder's notes. */
void print_cast_literal(struct printer *printer, const PgQuery__TypeCast *cast);

/* ---- print_expr.c ---- */

void print_expr(struct printer *printer, const PgQuery__Node *node);      /* with its implicit cast */
void print_bare_expr(struct printer *printer, const PgQuery__Node *node); /* without */
void print_exprs(struct printer *printer, PgQuery__Node *const *nodes, size_t count);
void print_column(struct printer *printer, const struct named_column *column);
/* One of the values that an item of a select list or of ROW() stands for: several if the binder expanded a `*`. */
size_t print_value_count(const struct printer *printer, const PgQuery__Node *node);
void print_value(struct printer *printer, const PgQuery__Node *node, size_t position);
void print_indirection(struct printer *printer, PgQuery__Node *const *steps, size_t count);
/* If what was printed from `start` on is an unquoted constant of resolved text, adds a cast to its own type. */
void print_label(struct printer *printer, size_t start);
void print_direction(struct printer *printer, const PgQuery__SortBy *by);
void print_sort_keys(struct printer *printer, PgQuery__Node *const *order, size_t count); /* an aggregate's ORDER BY */
void print_test(struct printer *printer, const PgQuery__Node *arg, const char *test);     /* such as " IS NULL" */
void print_window(struct printer *printer, const PgQuery__WindowDef *window);

/* ---- print_query.c ---- */

/* With `named`, something outside the query can see the names of its results. */
void print_query(struct printer *printer, const PgQuery__Node *node, bool named);

#endif
