/* bind_stored.c - resolves SQL that is to be stored: binds it while taking notes, and prints it with those notes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A bound expression does not say which syntax it came from, and the binder coerces it long after it was made. So
 * while notes are taken, each syntax node gets an expression of its own, by whose address bind_coerce finds the note.
 *
 * What is written, and below each how it is stored:
 *   A relation, an enum, or a sequence in a constant
 *       With its schema
 *   A literal
 *       Its value, with its type. Times are in UTC, and `'now'` is the time of the statement
 *   A column in a query
 *       After the name of its FROM item, which no enclosing query uses
 *   `*`, NATURAL
 *       The columns that they stand for
 *   A result's name in ORDER BY or GROUP BY
 *       Its expression, or its number
 *   IN, BETWEEN, LIKE, implicit casts
 *       The operators and casts that PostgreSQL shows
 *   An operator
 *       In parentheses */
#include "sql/bind/print/print_internal.h"
#include "sql/bind/stored/stored_query.h"

struct note *bind_note(struct binder *binder, const void *syntax)
{
    if (binder->notes == NULL || binder->view_depth != 0) return NULL;
    struct note *note = map_get(&binder->notes->of_syntax, (uintptr_t)syntax);
    if (note != NULL) return note;
    note = ARENA_NEW(binder->arena, struct note);
    map_set(&binder->notes->of_syntax, (uintptr_t)syntax, note);
    return note;
}

struct expr *bind_note_expr(struct binder *binder, const PgQuery__Node *node, struct expr *expr)
{
    struct note *note = expr != NULL ? bind_note(binder, node) : NULL;
    if (note == NULL) return expr;
    note->type = expr->type;
    note->typmod = expr->typmod;
    note->has_columns = expr->columns.count != 0;
    note->is_repeatable = (expr->flags & EXPR_VOLATILE) == 0;
    note->coercion_count = 0;                       /* a named window is bound for each of its uses */
    if (NODE_IS(node, COLLATE_CLAUSE)) return expr; /* its operand's note gets the coercions */
    expr = arena_copy(binder->arena, expr, sizeof *expr);
    map_set(&binder->notes->of_expr, (uintptr_t)expr, note);
    return expr;
}

void note_add_coercion(struct binder *binder, struct note *note, struct coercion coercion)
{
    if (note == NULL) return;
    note->coercions = arena_grow(binder->arena, note->coercions, note->coercion_count, sizeof coercion);
    note->coercions[note->coercion_count++] = coercion;
}

void bind_note_columns(struct binder *binder, const void *syntax, const struct named_column *columns, size_t count)
{
    struct note *note = bind_note(binder, syntax);
    if (note == NULL) return;
    note->columns = (struct named_columns){0};
    for (size_t i = 0; i < count; i++) named_columns_add(binder, &note->columns, columns[i]);
}

void bind_note_item(struct binder *binder, const void *syntax, const struct from_item *item)
{
    struct note *note = bind_note(binder, syntax);
    if (note != NULL) note->item = (struct from_item *)item;
}

bool print_resolved(struct builder *builder, struct notes *notes, bool bound, struct printer printer,
                    const PgQuery__Node *node, const char **out)
{
    printer.context = &builder->context;
    printer.notes = notes;
    bool ok = bound && !builder->failed && printer_run(&printer, node, out);
    map_deinit(&notes->of_syntax);
    map_deinit(&notes->of_expr);
    return ok;
}

static bool resolve_query(struct builder *builder, const PgQuery__Node *select, const struct resolve_options *options,
                          bool is_stored, const char **out)
{
    struct notes notes = {.are_of_policy = options->is_policy};
    struct bound_statement statement = {0};
    struct binder binder = {builder, builder->arena, .statement = &statement, .no_parameters = true, .notes = &notes};
    struct bound_query query;
    binder.no_files = options->no_files;
    binder.is_stored = is_stored;
    bool bound = bind_query(&binder, select, (struct select_options){0}, &query) &&
                 (statement.modifying_cte_count == 0 ||
                  bind_false(&binder, -1, "0A000", "views must not contain data-modifying statements in WITH"));
    struct printer printer = {.rename = options->rename.name != NULL ? &options->rename : NULL,
                              .has_stored_notes = is_stored};
    return print_resolved(builder, &notes, bound, printer, select, out);
}

bool bind_resolve_query(struct builder *builder, const PgQuery__Node *select, const struct resolve_options *options,
                        const char **out)
{
    return resolve_query(builder, select, options, false, out);
}

bool bind_resolve_stored_query(struct builder *builder, const PgQuery__Node *select,
                               const struct resolve_options *options, const char **out)
{
    return resolve_query(builder, select, options, true, out);
}

bool bind_resolve_expression(struct builder *builder, const PgQuery__Node *node,
                             const struct row_expression_options *options, const char **out)
{
    struct notes notes = {0};
    bool bound = bind_noted_row_expression(builder, node, options, &notes) != NULL;
    return print_resolved(builder, &notes, bound, (struct printer){.has_stored_notes = options->is_stored}, node, out);
}
