/* bind_json_query.c - JSON_EXISTS, JSON_VALUE and JSON_QUERY.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The expression of DEFAULT must be computed only where it applies, but a function gets all its arguments computed. So the function
 * gives NULL there, and a second call tells why:
 *
 *     COALESCE(json_value(...), CASE WHEN json_meets(..., ON EMPTY) THEN a WHEN json_meets(..., ON ERROR) THEN b END) */
#include <stdio.h>

#include "scalar/search/json_path.h"
#include "sql/bind/expr/bind_json.h"
#include "sql/catalog/names/collations.h"
#include "sql/catalog/names/user_types.h"
#include "sql/catalog/txn/txn.h"

enum { ARGUMENT_DOCUMENT, ARGUMENT_PATH, ARGUMENT_VARIABLES, ARGUMENT_OPTIONS, ARGUMENT_EVENT };

/* FORMAT JSON on a type that is no string is left to the cast, as it is in PostgreSQL. */
static struct expr *bind_input(struct binder *binder, const struct json_input *input)
{
    struct expr *expr = bind_known(binder, bind_expr(binder, input->node));
    bool is_read = expr != NULL &&
                   (input->format > FORMAT_JSON || expr->type == TYPE_BYTEA || type_category(expr->type) == 'S');
    return is_read ? bind_json_format(binder, expr, input->format) : expr;
}

struct expr *bind_json_document(struct binder *binder, const struct json_syntax *syntax)
{
    struct expr *expr = bind_input(binder, &syntax->operands.items[0]);
    return expr != NULL && expr->type != TYPE_JSONB ? bind_cast(binder, expr, TYPE_JSONB, -1, expr->location) : expr;
}

struct expr *bind_json_path(struct binder *binder, const PgQuery__Node *node)
{
    struct expr *path = bind_expr(binder, node);
    if (path != NULL && !cast_allowed(path->type, TYPE_JSONPATH, CAST_EXPLICIT))
        return bind_fail(binder, path->location, "42804",
                         "JSON path expression must be of type jsonpath, not of type %s",
                         bind_type_name(binder, path->type));
    return bind_coerce(binder, path, TYPE_JSONPATH, -1, CAST_EXPLICIT);
}

bool bind_json_variables(struct binder *binder, const struct json_syntax *syntax, struct json_variables *out)
{
    struct builder *builder = binder->builder;
    struct expr_list args = {0};
    uint32_t type = TYPE_JSONB;
    *out = (struct json_variables){expr_constant(builder, TYPE_BYTEA, value_string("")),
                                   ARENA_ARRAY(binder->arena, struct path_variable, syntax->variables.count),
                                   syntax->variables.count};
    for (size_t i = 0; i < out->count; i++) {
        struct expr *value = bind_input(binder, &syntax->variables.items[i]);
        if (value == NULL) return false;
        out->items[i] = (struct path_variable){arena_strdup(binder->arena, syntax->variables.items[i].name),
                                               value->type};
        expr_list_add(builder, &args, expr_constant(builder, TYPE_TEXT, value_string(out->items[i].name)));
        bool is_moment = type_category(value->type) == 'D',
             is_printed = !is_moment && !json_text_is_immutable(value->type);
        if (is_moment) type = TYPE_BYTEA;
        expr_list_add(builder, &args, is_printed ? json_stable(binder, value) : value);
    }
    if (out->count != 0)
        out->values = json_call(binder, &sql_json_functions[SQL_JSON_VARIABLES], type, args.items, args.count);
    return out->values != NULL;
}

enum json_operation json_operation_of(const struct json_syntax *syntax, uint32_t type)
{
    if (syntax->form != FORM_VALUE) return syntax->form == FORM_EXISTS ? JSON_EXISTS_OPERATION : JSON_QUERY_OPERATION;
    bool is_formatted = syntax->type_format != FORMAT_NOT_GIVEN || syntax->has_wrapper || syntax->has_quotes ||
                        type == TYPE_JSON || type == TYPE_JSONB || type_is_array(type) || type_is_row(type);
    return syntax->parent != NULL && is_formatted ? JSON_QUERY_OPERATION : JSON_VALUE_OPERATION;
}

static bool check_behavior(struct binder *binder, const struct json_syntax *syntax, enum json_operation operation,
                           enum json_event event)
{
    static const char *const allowed[] = {"ERROR, TRUE, FALSE, or UNKNOWN", "ERROR, NULL, or DEFAULT expression",
                                          "ERROR, NULL, EMPTY ARRAY, EMPTY OBJECT, or DEFAULT expression"};
    const struct json_response *response = &syntax->responses[event];
    enum json_behavior behavior = response->behavior;
    bool is_truth = behavior >= JSON_GIVES_TRUE && behavior <= JSON_GIVES_UNKNOWN;
    bool is_container = behavior == JSON_GIVES_ARRAY || behavior == JSON_GIVES_OBJECT;
    if (!response->given || behavior == JSON_GIVES_ERROR ||
        (is_truth == (operation == JSON_EXISTS_OPERATION) && (!is_container || operation == JSON_QUERY_OPERATION)))
        return true;
    bind_error(binder, response->location, "42601", "invalid ON %s behavior%s",
               event == JSON_ON_EMPTY ? "EMPTY" : "ERROR",
               syntax->name != NULL ? arena_printf(binder->arena, " for column \"%s\"", syntax->name) : "");
    return sql_detail(binder->builder->error, "Only %s is allowed there.", allowed[operation]);
}

static bool bind_options(struct binder *binder, const struct json_syntax *syntax, struct json_options *out)
{
    _Static_assert(offsetof(struct json_options, column) == 8 + 5, "equal options must have equal bytes");
    out->type = syntax->form == FORM_EXISTS ? TYPE_BOOL : syntax->form == FORM_VALUE ? TYPE_TEXT : TYPE_JSONB;
    out->typmod = -1;
    if (syntax->form == FORM_VALUE && syntax->parent == NULL && syntax->type_format != FORMAT_NOT_GIVEN)
        return bind_false(binder, syntax->type->location, "42601",
                          "cannot specify FORMAT JSON in RETURNING clause of JSON_VALUE()");
    if (syntax->omits_quotes && syntax->wrapper != JSON_NO_WRAPPER)
        return bind_false(binder, syntax->location, "42601",
                          "SQL/JSON QUOTES behavior must not be specified when WITH WRAPPER is used");
    if (syntax->type != NULL && !bind_json_type(binder, syntax, &out->type, &out->typmod)) return false;
    enum json_operation operation = json_operation_of(syntax, out->type);
    out->operation = (uint8_t)operation;
    out->wrapper = (uint8_t)syntax->wrapper;
    out->omits_quotes = syntax->omits_quotes;
    for (enum json_event event = JSON_ON_EMPTY; event <= JSON_ON_ERROR; event++) {
        if (!check_behavior(binder, syntax, operation, event)) return false;
        bool is_false = !syntax->responses[event].given && operation == JSON_EXISTS_OPERATION;
        out->behaviors[event] = (uint8_t)(is_false ? JSON_GIVES_FALSE : syntax->responses[event].behavior);
    }
    snprintf(out->column, sizeof out->column, "%s", syntax->name != NULL ? syntax->name : "");
    return true;
}

static bool check_default(struct binder *binder, const struct expr *value, const struct json_options *options)
{
    if (value->columns.count != 0 || (value->flags & EXPR_HAS_SUBQUERY) != 0)
        return bind_false(binder, value->location, "42804",
                          "DEFAULT expression must not contain column references, aggregates, sets or subqueries");
    if (!type_is_collatable(options->type) || value->collation == 0 || value->type == TYPE_NAME) return true;
    uint32_t wanted = modifier_is_domain(options->typmod)
                          ? domain_collation(&binder->builder->txn->names, options->typmod)
                          : 0;
    return value->collation == (wanted != 0 ? wanted : COLLATION_DEFAULT) ||
           bind_false(binder, value->location, "42P21",
                      "collation of DEFAULT expression conflicts with RETURNING clause");
}

/* The value has the result's base type. What is jsonb is converted as an item is. */
static struct expr *bind_default(struct binder *binder, const PgQuery__Node *node, const struct json_options *options,
                                 struct expr *const *args)
{
    struct expr *value = bind_expr(binder, node);
    if (value == NULL || !check_default(binder, value, options)) return NULL;
    char category = type_category(options->type);
    enum cast_context where = category == 'S' || category == 'V' ? CAST_ASSIGNMENT : CAST_EXPLICIT;
    if (value->type != TYPE_JSONB && !cast_allowed(value->type, options->type, where))
        return bind_fail(binder, value->location, "42846", "cannot cast behavior expression of type %s to %s",
                         bind_type_name(binder, value->type), bind_type_name(binder, options->type));
    if (value->type != TYPE_JSONB)
        value = bind_coerce(binder, value, options->type, modifier_declared(options->typmod), where);
    if (value == NULL || (value->type == options->type && !modifier_is_domain(options->typmod))) return value;
    return json_call(binder, &sql_json_functions[SQL_JSON_DEFAULT], options->type,
                     (struct expr *[]){value, args[ARGUMENT_OPTIONS], args[ARGUMENT_EVENT]}, 3);
}

static struct expr *with_defaults(struct binder *binder, const struct json_syntax *syntax,
                                  const struct json_options *options, struct expr **args)
{
    struct builder *builder = binder->builder;
    const struct function *function = &sql_json_functions[SQL_JSON_EXISTS + options->operation];
    struct expr_list shared = {0}, cases = {0};
    if (syntax->responses[JSON_ON_EMPTY].value == NULL && syntax->responses[JSON_ON_ERROR].value == NULL)
        return json_call(binder, function, options->type, args, ARGUMENT_EVENT);
    for (size_t i = 0; i < ARGUMENT_OPTIONS; i++) args[i] = bind_share(binder, &shared, args[i]);
    for (enum json_event event = JSON_ON_EMPTY; event <= JSON_ON_ERROR; event++) {
        if (syntax->responses[event].value == NULL) continue;
        args[ARGUMENT_EVENT] = expr_constant(builder, TYPE_INT4, value_int(event));
        struct expr *value = bind_default(binder, syntax->responses[event].value, options, args);
        if (value == NULL) return NULL;
        expr_list_add(builder, &cases,
                      json_call(binder, &sql_json_functions[SQL_JSON_MEETS], TYPE_BOOL, args, ARGUMENT_EVENT + 1));
        expr_list_add(builder, &cases, value);
    }
    expr_list_add(builder, &cases, expr_constant(builder, options->type, value_null()));
    struct expr *choices[] = {json_call(binder, function, options->type, args, ARGUMENT_EVENT),
                              expr_node(builder, EXPR_CASE, options->type, cases.items, cases.count)};
    return bind_shared_body(binder, shared,
                            expr_node(builder, EXPR_COALESCE, options->type, choices, ARRAY_COUNT(choices)));
}

/* PostgreSQL looks only at the path. But the text of a date, for example, may be 'today', which an index can't hold. */
static bool is_immutable(struct binder *binder, const struct json_options *options, const struct expr *path,
                         const struct json_variables *variables)
{
    struct json_path parsed;
    bool gives_moment;
    if (path->kind != EXPR_CONSTANT || !json_text_is_immutable(options->type)) return false;
    return path->value.null || (json_path_parse(&binder->builder->context, value_view(path->value), &parsed) &&
                                !json_path_needs_zone(&parsed, variables->items, variables->count, &gives_moment) &&
                                !(gives_moment && options->operation == JSON_VALUE_OPERATION));
}

struct expr *bind_json_operation(struct binder *binder, const struct json_syntax *syntax, struct expr *document,
                                 struct expr *path, const struct json_variables *variables)
{
    struct json_options *options = ARENA_NEW(binder->arena, struct json_options);
    if (document == NULL || path == NULL || !bind_options(binder, syntax, options)) return NULL;
    size_t size = offsetof(struct json_options, column) + strlen(options->column);
    struct expr *args[ARGUMENT_EVENT + 1] = {
        is_immutable(binder, options, path, variables) ? document : json_stable(binder, document), path,
        variables->values, expr_constant(binder->builder, TYPE_BYTEA, value_bytes(bytes_of(options, size)))};
    struct expr *result = with_defaults(binder, syntax, options, args);
    if (result == NULL) return NULL;
    /* The function has checked the domain. The cast tells the planner that there is one. */
    if (modifier_is_domain(options->typmod))
        return bind_cast(binder, result, options->type, options->typmod, syntax->location);
    result->typmod = options->typmod;
    return result;
}

struct expr *bind_json_query(struct binder *binder, const struct json_syntax *syntax)
{
    struct json_variables variables;
    struct expr *document = bind_json_document(binder, syntax);
    struct expr *path = document != NULL ? bind_json_path(binder, syntax->path) : NULL;
    return path != NULL && bind_json_variables(binder, syntax, &variables)
               ? bind_json_operation(binder, syntax, document, path, &variables)
               : NULL;
}
