/* print_json.c - SQL/JSON as text.
 * SPDX-License-Identifier: Apache-2.0
 *
 * With the binder's notes, what was left to a default is written out as PostgreSQL writes it: the result's type, the wrapper and
 * quotes of a query, and the paths of JSON_TABLE and their names. Without notes, nothing is added. */
#include "sql/bind/expr/bind_json.h"
#include "sql/bind/print/print_internal.h"

#define PATH_NAME_PREFIX "json_table_path_"

static void print_format(struct printer *printer, enum json_format format)
{
    static const char *const clauses[] = {"", " FORMAT JSON", " FORMAT JSON ENCODING UTF8",
                                          " FORMAT JSON ENCODING UTF16", " FORMAT JSON ENCODING UTF32"};
    print_text(printer, clauses[format]);
}

static void print_input(struct printer *printer, const struct json_input *input)
{
    print_expr(printer, input->node);
    print_format(printer, input->format);
}

/* A literal gets no cast, which JSON_TABLE would refuse. */
static void print_path(struct printer *printer, const PgQuery__Node *node)
{
    struct value path;
    if (printer->notes == NULL || !NODE_IS(node, A_CONST) || node->a_const->val_case != PG_QUERY__A__CONST__VAL_SVAL)
        print_bare_expr(printer, node);
    else if (value_from_text(printer->context, TYPE_JSONPATH, -1, bytes_str(node->a_const->sval->sval), &path))
        print_string(printer, arena_string(printer->context->arena, value_view(path)));
    else printer->failed = true;
}

static void print_variables(struct printer *printer, const struct json_syntax *syntax)
{
    bool has_lines = syntax->form == FORM_TABLE;
    for (size_t i = 0; i < syntax->variables.count; i++) {
        if (i == 0 && has_lines) print_line(printer, "PASSING", 0, 0, 0);
        else print_text(printer, i == 0 ? " PASSING " : ", ");
        if (has_lines) print_line(printer, "", 0, 0, INDENT_ITEM);
        print_input(printer, &syntax->variables.items[i]);
        print_text(printer, " AS ");
        print_name(printer, syntax->variables.items[i].name);
    }
}

static void print_returning(struct printer *printer, const struct json_syntax *syntax, const struct note *note)
{
    if (syntax->type == NULL && note == NULL) return;
    print_text(printer, " RETURNING ");
    if (syntax->type != NULL) print_type_name(printer, syntax->type);
    else print_type(printer, note->type, note->typmod);
    print_format(printer, syntax->type_format);
}

static void print_options(struct printer *printer, const struct json_syntax *syntax, bool is_resolved_query)
{
    static const char *const wrappers[] = {" WITHOUT WRAPPER", " WITH CONDITIONAL WRAPPER",
                                           " WITH UNCONDITIONAL WRAPPER"};
    static const char *const behaviors[] = {" NULL",    " ERROR",       " TRUE",         " FALSE",
                                            " UNKNOWN", " EMPTY ARRAY", " EMPTY OBJECT", " DEFAULT "};
    if (syntax->has_wrapper || is_resolved_query) print_text(printer, wrappers[syntax->wrapper]);
    if (syntax->has_quotes || is_resolved_query)
        print_text(printer, syntax->omits_quotes ? " OMIT QUOTES" : " KEEP QUOTES");
    enum json_behavior implied = syntax->form == FORM_EXISTS  ? JSON_GIVES_FALSE
                                 : syntax->form == FORM_TABLE ? JSON_GIVES_ARRAY
                                                              : JSON_GIVES_NULL;
    /* ON ERROR may be all that tells JSON_EXISTS from a call of a user's function. */
    bool omits_implied = printer->notes != NULL && (syntax->form != FORM_EXISTS || syntax->parent != NULL);
    for (enum json_event event = JSON_ON_EMPTY; event <= JSON_ON_ERROR; event++) {
        const struct json_response *response = &syntax->responses[event];
        if (!response->given || (omits_implied && response->behavior == implied)) continue;
        print_text(printer, behaviors[response->behavior]);
        if (response->value != NULL) print_bare_expr(printer, response->value);
        print_text(printer, event == JSON_ON_EMPTY ? " ON EMPTY" : " ON ERROR");
    }
}

/* ---- JSON_TABLE ---- */

static bool has_numbered_name(const struct json_syntax *item)
{
    for (; item != NULL; item = item->next)
        if ((item->name != NULL && strncmp(item->name, PATH_NAME_PREFIX, strlen(PATH_NAME_PREFIX)) == 0) ||
            has_numbered_name(item->columns))
            return true;
    return false;
}

/* `number` is that of the next path without a name, or NULL if those get none. */
static void print_named_path(struct printer *printer, const struct json_syntax *level, int *number)
{
    print_path(printer, level->path);
    if (level->name == NULL && number == NULL) return;
    print_text(printer, " AS ");
    if (level->name != NULL) print_name(printer, level->name);
    else buf_printf(&printer->out, PATH_NAME_PREFIX "%d", (*number)++);
}

static void print_table_column(struct printer *printer, const struct json_syntax *column)
{
    print_name(printer, column->name);
    print_text(printer, column->form == FORM_ORDINALITY ? " FOR ORDINALITY" : " ");
    if (column->form == FORM_ORDINALITY) return;
    const struct note *type = printer_note(printer, column->type);
    bool is_query = type != NULL && json_operation_of(column, type->type) == JSON_QUERY_OPERATION;
    bool is_text = is_query && type_category(type->type) == 'S';
    print_type_name(printer, column->type);
    print_format(printer, is_text ? FORMAT_JSON : column->type_format);
    if (column->form == FORM_EXISTS) print_text(printer, " EXISTS");
    if (column->path != NULL || type != NULL) print_text(printer, " PATH ");
    if (column->path != NULL) print_path(printer, column->path);
    else if (type != NULL) print_string(printer, json_column_path(printer->context->arena, column->name));
    print_options(printer, column, is_query);
}

/* The columns of NESTED come last, as they do in the result. */
static void print_table_columns(struct printer *printer, const struct json_syntax *level, int *number)
{
    const char *separator = "";
    print_line(printer, "COLUMNS (", 0, INDENT_ITEM, 0);
    for (int nested = 0; nested < 2; nested++) {
        for (const struct json_syntax *item = level->columns; item != NULL && printer_step(printer);
             item = item->next) {
            if ((item->form == FORM_NESTED) != nested) continue;
            print_text(printer, separator);
            separator = ",";
            print_line(printer, nested ? "NESTED PATH " : "", 0, 0, 0);
            if (nested) print_named_path(printer, item, number);
            if (nested) print_table_columns(printer, item, number);
            else print_table_column(printer, item);
        }
    }
    print_line(printer, ")", -INDENT_ITEM, 0, 0);
}

static void print_table(struct printer *printer, const struct json_syntax *syntax)
{
    int next_number = 0, *number = printer->notes != NULL && !has_numbered_name(syntax) ? &next_number : NULL;
    print_line(printer, "", INDENT_ITEM, 0, 0);
    print_input(printer, &syntax->operands.items[0]);
    print_text(printer, ", ");
    print_named_path(printer, syntax, number);
    print_variables(printer, syntax);
    print_table_columns(printer, syntax, number);
    print_options(printer, syntax, false);
    print_line(printer, "", -INDENT_ITEM, 0, 0);
}

/* ---- the others ---- */

static void print_predicate(struct printer *printer, const struct json_syntax *syntax)
{
    static const char *const shapes[] = {"", " SCALAR", " ARRAY", " OBJECT"};
    print_test(printer, syntax->operands.items[0].node,
               arena_printf(printer->context->arena, " IS JSON%s%s", shapes[syntax->shape],
                            syntax->unique_keys ? " WITH UNIQUE KEYS" : ""));
}

static void print_path_query(struct printer *printer, const struct json_syntax *syntax, const struct note *note)
{
    print_input(printer, &syntax->operands.items[0]);
    print_text(printer, ", ");
    print_path(printer, syntax->path);
    print_variables(printer, syntax);
    if (syntax->form != FORM_EXISTS) print_returning(printer, syntax, note);
    print_options(printer, syntax, note != NULL && syntax->form == FORM_QUERY);
}

static void print_constructor(struct printer *printer, const PgQuery__FuncCall *call, const struct json_syntax *syntax,
                              const struct note *note)
{
    bool is_object = syntax->form == FORM_OBJECT || syntax->form == FORM_OBJECTAGG;
    bool is_array = syntax->form == FORM_ARRAY || syntax->form == FORM_ARRAYAGG;
    for (size_t i = 0; i < syntax->operands.count; i++) {
        const struct json_input *input = &syntax->operands.items[i];
        if (i > 0) print_text(printer, is_object && i % 2 != 0 ? " : " : ", ");
        if (!syntax->is_query) print_expr(printer, input->node);
        else if (NODE_IS(input->node, SUB_LINK)) print_query(printer, input->node->sub_link->subselect, false);
        else print_unsupported(printer);
        print_format(printer, input->format);
    }
    if (syntax->order_count != 0) print_text(printer, " ");
    print_sort_keys(printer, call->agg_order, syntax->order_count);
    if (syntax->skips_nulls != is_array) print_text(printer, is_array ? " NULL ON NULL" : " ABSENT ON NULL");
    if (syntax->unique_keys) print_text(printer, " WITH UNIQUE KEYS");
    if (syntax->form >= FORM_SERIALIZE) print_returning(printer, syntax, note);
}

bool print_json_call(struct printer *printer, const PgQuery__FuncCall *call)
{
    const struct note *note = printer_note(printer, call);
    if (json_form_of(call) == FORM_NONE || (note != NULL && note->routine != NULL)) return false;
    const struct json_syntax *syntax = json_syntax_read(printer->context->arena, call);
    if (syntax == NULL) {
        print_unsupported(printer);
    } else if (syntax->form == FORM_PREDICATE) {
        print_predicate(printer, syntax);
    } else {
        bool is_cast = syntax->form == FORM_JSON && syntax->is_plain; /* which releases have shown in lower case */
        for (const char *at = json_form_names[syntax->form]; *at != '\0'; at++)
            buf_put_u8(&printer->out, is_cast ? (uint8_t)*at : ascii_upper((uint8_t)*at));
        print_text(printer, "(");
        if (syntax->form == FORM_TABLE) print_table(printer, syntax);
        else if (syntax->form >= FORM_EXISTS) print_path_query(printer, syntax, note);
        else print_constructor(printer, call, syntax, note);
        print_text(printer, ")");
    }
    return true;
}
