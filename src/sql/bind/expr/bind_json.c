/* bind_json.c - IS JSON, and the constructors of SQL/JSON.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/expr/bind_json.h"

#include "scalar/func/types/json_build.h"
#include "sql/bind/names/bind_schemas.h"

const struct json_syntax *bind_json_syntax(struct binder *binder, const PgQuery__FuncCall *call)
{
    const struct json_syntax *syntax = json_syntax_read(binder->arena, call);
    if (syntax == NULL)
        return bind_fail(binder, call->location, "42601",
                         "%s() takes no WITHIN GROUP, and only an aggregate takes FILTER or OVER",
                         json_form_names[json_form_of(call)]);
    return syntax;
}

struct resolved_call json_resolved(struct binder *binder, const struct function *function, uint32_t type,
                                   struct expr *const *args, size_t count)
{
    uint32_t *types = ARENA_ARRAY(binder->arena, uint32_t, count + 1);
    for (size_t i = 0; i < count; i++) types[i] = args[i] != NULL ? args[i]->type : TYPE_NONE;
    return (struct resolved_call){function, type, types};
}

struct expr *json_call(struct binder *binder, const struct function *function, uint32_t type, struct expr *const *args,
                       size_t count)
{
    struct resolved_call call = json_resolved(binder, function, type, args, count);
    return expr_call(binder->builder, EXPR_CALL, &call, args, count);
}

struct expr *json_stable(struct binder *binder, struct expr *expr)
{
    return expr != NULL ? json_call(binder, &sql_json_functions[SQL_JSON_STABLE], expr->type, &expr, 1) : NULL;
}

bool json_text_is_immutable(uint32_t type)
{
    return cast_is_immutable(type_is_array(type) ? type_element(type) : type, TYPE_TEXT);
}

static bool is_json_type(uint32_t type) { return type == TYPE_JSON || type == TYPE_JSONB; }
static bool is_string_type(uint32_t type) { return type_category(type) == 'S'; }

static struct expr *convert_encoding(struct binder *binder, const char *function, struct expr *expr,
                                     enum json_format format)
{
    const char *name = format == FORMAT_UTF16 ? "UTF16" : format == FORMAT_UTF32 ? "UTF32" : "UTF8";
    struct expr *args[] = {expr, expr_constant(binder->builder, TYPE_UNKNOWN, value_string(name))};
    if (expr != NULL && format > FORMAT_UTF8)
        return bind_fail(binder, expr->location, "22023", "invalid source encoding name \"%s\"", name);
    return expr != NULL ? bind_plain_call(binder, function, args, 2, expr->location) : NULL;
}

struct expr *bind_json_format(struct binder *binder, struct expr *expr, enum json_format format)
{
    if ((expr = bind_known(binder, expr)) == NULL) return NULL;
    if (format > FORMAT_JSON && expr->type != TYPE_BYTEA)
        return bind_fail(binder, expr->location, "42804", "JSON ENCODING clause is only allowed for bytea input type");
    if (format == FORMAT_NOT_GIVEN || is_json_type(expr->type)) return expr;
    if (expr->type != TYPE_BYTEA && !is_string_type(expr->type))
        return bind_fail(binder, expr->location, "42804", "cannot use non-string types with FORMAT JSON clause");
    if (expr->type == TYPE_BYTEA) expr = convert_encoding(binder, "convert_from", expr, format);
    return expr != NULL ? bind_cast(binder, expr, TYPE_JSON, -1, expr->location) : NULL;
}

bool bind_json_type(struct binder *binder, const struct json_syntax *syntax, uint32_t *out_type, int32_t *out_typmod)
{
    int location = syntax->type->location;
    if (!bind_type(binder, syntax->type, out_type, out_typmod)) return false;
    if (syntax->type->setof || type_category(*out_type) == 'P' || *out_type == TYPE_UNKNOWN)
        return bind_false(binder, location, "0A000", "returning %s is not supported in SQL/JSON functions",
                          syntax->type->setof ? "SETOF types" : "pseudo-types");
    if (syntax->form >= FORM_EXISTS && syntax->type_format != FORMAT_NOT_GIVEN && *out_type != TYPE_BYTEA &&
        !is_json_type(*out_type) && !is_string_type(*out_type))
        return bind_false(binder, location, "0A000", "cannot use JSON format with non-string output types");
    if (syntax->type_format > FORMAT_JSON && *out_type != TYPE_BYTEA)
        return bind_false(binder, location, "0A000", "cannot set JSON encoding for non-bytea output types");
    return syntax->type_format <= FORMAT_UTF8 || bind_false(binder, location, "0A000", "unsupported JSON encoding");
}

/* ---- constructors ---- */

static struct expr *convert_result(struct binder *binder, struct expr *json, uint32_t type, int32_t typmod,
                                   int location)
{
    if (json == NULL) return NULL;
    if (type == TYPE_BYTEA && !modifier_is_domain(typmod))
        return convert_encoding(binder, "convert_to", bind_coerce(binder, json, TYPE_TEXT, -1, CAST_ASSIGNMENT),
                                FORMAT_UTF8);
    if (!cast_allowed(json->type, type, CAST_ASSIGNMENT))
        return bind_fail(binder, location, "42846", "cannot cast type %s to %s", bind_type_name(binder, json->type),
                         type_format(&binder->builder->context, type, typmod));
    json = bind_coerce(binder, json, type, typmod, CAST_ASSIGNMENT);
    return modifier_is_domain(typmod) ? bind_cast(binder, json, type, typmod, location) : json; /* for its collation */
}

/* Text, json or jsonb. */
static struct expr *bind_unparsed(struct binder *binder, struct expr *expr, enum json_format format)
{
    if (expr == NULL || expr->type == TYPE_BYTEA) return convert_encoding(binder, "convert_from", expr, format);
    if (format > FORMAT_JSON)
        return bind_fail(binder, expr->location, "0A000",
                         "cannot use JSON FORMAT ENCODING clause for non-bytea input types");
    return expr->type == TYPE_UNKNOWN || is_string_type(expr->type)
               ? bind_coerce(binder, expr, TYPE_TEXT, -1, CAST_IMPLICIT)
               : expr;
}

static struct expr *bind_predicate(struct binder *binder, const struct json_syntax *syntax, struct expr *operand)
{
    struct expr *args[] = {bind_unparsed(binder, operand, FORMAT_NOT_GIVEN),
                           expr_constant(binder->builder, TYPE_INT4, value_int(syntax->shape)),
                           expr_constant(binder->builder, TYPE_BOOL, value_bool(syntax->unique_keys))};
    if (args[0] != NULL && args[0]->type != TYPE_TEXT && !is_json_type(args[0]->type))
        return bind_fail(binder, syntax->location, "42804", "cannot use type %s in IS JSON predicate",
                         bind_type_name(binder, args[0]->type));
    return json_call(binder, &sql_json_functions[SQL_JSON_IS], TYPE_BOOL, args, ARRAY_COUNT(args));
}

static struct expr *bind_parse(struct binder *binder, const struct json_syntax *syntax, struct expr *operand)
{
    enum json_format format = syntax->operands.items[0].format;
    if (syntax->unique_keys) {
        struct expr *text = bind_unparsed(binder, operand, format);
        if (text != NULL && text->type != TYPE_TEXT)
            return bind_fail(binder, syntax->location, "42804",
                             "cannot use non-string types with WITH UNIQUE KEYS clause");
        struct expr *json = bind_cast(binder, text, TYPE_JSON, -1, syntax->location);
        return json_call(binder, &sql_json_functions[SQL_JSON_UNIQUE], TYPE_JSON, &json, 1);
    }
    if (operand->type == TYPE_BYTEA || format > FORMAT_JSON)
        operand = bind_json_format(binder, operand, MAX(format, (enum json_format)FORMAT_JSON));
    return bind_cast(binder, operand, TYPE_JSON, -1, syntax->location);
}

static struct expr *bind_serialize(struct binder *binder, const struct json_syntax *syntax, struct expr *operand)
{
    uint32_t type = TYPE_TEXT;
    int32_t typmod = -1;
    struct expr *json = bind_json_format(binder, operand,
                                         MAX(syntax->operands.items[0].format, (enum json_format)FORMAT_JSON));
    if (json == NULL || (syntax->type != NULL && !bind_json_type(binder, syntax, &type, &typmod))) return NULL;
    if (type == TYPE_BYTEA || is_string_type(type)) return convert_result(binder, json, type, typmod, syntax->location);
    bind_error(binder, syntax->location, "42804", "cannot use type %s in RETURNING clause of JSON_SERIALIZE()",
               bind_type_name(binder, type));
    sql_error_hint(binder->builder->error, "Try returning a string type or bytea.");
    return NULL;
}

static struct expr *as_argument(struct binder *binder, struct expr *expr, enum json_format format)
{
    expr = bind_json_format(binder, expr, format);
    return expr == NULL || json_text_is_immutable(expr->type) ? expr : json_stable(binder, expr);
}

/* The operands of an array or an object. Of the aggregate that bind_array_of_query makes, the one column of its FROM item. */
static bool bind_members(struct binder *binder, const struct json_syntax *syntax, struct expr *first,
                         struct expr_list *out)
{
    for (size_t i = 0; i < syntax->operands.count; i++) {
        const struct json_input *input = &syntax->operands.items[i];
        struct expr *member = i == 0 ? first : bind_expr(binder, input->node);
        bool is_key = i % 2 == 0 && (syntax->form == FORM_OBJECT || syntax->form == FORM_OBJECTAGG);
        if (is_key && member != NULL)
            member = arena_copy(binder->arena, member, sizeof *member); /* so it is stored without a type */
        expr_list_add(binder->builder, out, as_argument(binder, member, input->format));
        if (out->items[i] == NULL) return false;
    }
    return true;
}

static struct expr *bind_container(struct binder *binder, const PgQuery__FuncCall *call,
                                   const struct json_syntax *syntax, struct expr *first, const size_t *references)
{
    static const enum json_constructor kinds[] = {[FORM_OBJECT] = JSON_OF_PAIRS,
                                                  [FORM_ARRAY] = JSON_OF_ELEMENTS,
                                                  [FORM_OBJECTAGG] = JSON_OF_PAIR_ROWS,
                                                  [FORM_ARRAYAGG] = JSON_OF_ELEMENT_ROWS};
    const struct function *function = json_constructor(kinds[syntax->form], syntax->skips_nulls, syntax->unique_keys);
    struct expr_list args = {0};
    uint32_t type = TYPE_JSON;
    int32_t typmod = -1;
    if (!bind_members(binder, syntax, first, &args)) return NULL;
    for (size_t i = 0; i < args.count; i++)
        if (args.items[i]->type == TYPE_JSONB && !modifier_is_domain(args.items[i]->typmod)) type = TYPE_JSONB;
    if (syntax->type != NULL && !bind_json_type(binder, syntax, &type, &typmod)) return NULL;
    uint32_t built = type == TYPE_JSONB ? TYPE_JSONB : TYPE_JSON;
    if (function->kind != FUNCTION_AGGREGATE)
        return convert_result(binder, json_call(binder, function, built, args.items, args.count), type, typmod,
                              syntax->location);
    struct pending_call *pending = ARENA_NEW(binder->arena, struct pending_call);
    PgQuery__FuncCall *written = arena_copy(binder->arena, call, sizeof *call);
    written->n_agg_order = syntax->order_count;
    pending->location = syntax->location;
    pending->call.resolved = json_resolved(binder, function, built, args.items, args.count);
    pending->call.args = args;
    pending->call.argument_count = args.count;
    return convert_result(binder, bind_aggregate_call(binder, written, references, pending), type, typmod,
                          syntax->location);
}

#define KEPT(binder, value) arena_copy((binder)->arena, &(value), sizeof(value))

static PgQuery__Node **list_of(struct binder *binder, PgQuery__Node node)
{
    PgQuery__Node *kept = KEPT(binder, node);
    return arena_copy(binder->arena, &kept, sizeof(void *));
}

/* JSON_ARRAY(query) is (SELECT JSON_ARRAYAGG(its column) FROM (query)). The aggregate has the call's own arguments, which say so. */
__attribute__((noinline)) static struct expr *bind_array_of_query(struct binder *binder, const PgQuery__FuncCall *call,
                                                                  const struct json_syntax *syntax)
{
    const PgQuery__Node *operand = syntax->operands.items[0].node;
    if (!NODE_IS(operand, SUB_LINK) || operand->sub_link->sub_link_type != PG_QUERY__SUB_LINK_TYPE__EXPR_SUBLINK)
        return bind_fail(binder, syntax->location, "42601", "syntax error in the query of JSON_ARRAY");
    PgQuery__String name = PG_QUERY__STRING__INIT;
    PgQuery__FuncCall aggregate = *call;
    PgQuery__ResTarget target = PG_QUERY__RES_TARGET__INIT;
    PgQuery__RangeSubselect rows = PG_QUERY__RANGE_SUBSELECT__INIT;
    PgQuery__SelectStmt select = PG_QUERY__SELECT_STMT__INIT;
    PgQuery__SubLink link = *operand->sub_link;
    name.sval = SQL_RESERVED("json_arrayagg");
    aggregate.funcname = list_of(
        binder, (PgQuery__Node){.node_case = PG_QUERY__NODE__NODE_STRING, .string = KEPT(binder, name)});
    target.val = *list_of(
        binder, (PgQuery__Node){.node_case = PG_QUERY__NODE__NODE_FUNC_CALL, .func_call = KEPT(binder, aggregate)});
    rows.subquery = link.subselect;
    select.op = PG_QUERY__SET_OPERATION__SETOP_NONE;
    select.n_target_list = select.n_from_clause = 1;
    select.target_list = list_of(
        binder, (PgQuery__Node){.node_case = PG_QUERY__NODE__NODE_RES_TARGET, .res_target = KEPT(binder, target)});
    select.from_clause = list_of(binder, (PgQuery__Node){.node_case = PG_QUERY__NODE__NODE_RANGE_SUBSELECT,
                                                         .range_subselect = KEPT(binder, rows)});
    link.subselect = *list_of(
        binder, (PgQuery__Node){.node_case = PG_QUERY__NODE__NODE_SELECT_STMT, .select_stmt = KEPT(binder, select)});
    return bind_sublink(binder, KEPT(binder, link));
}

static struct expr *bind_first_operand(struct binder *binder, const struct json_syntax *syntax)
{
    if (!syntax->is_query) return bind_expr(binder, syntax->operands.items[0].node);
    struct named_columns columns = binder->scope->items[0]->columns;
    return columns.count == 1 ? columns.items[0].value
                              : bind_fail(binder, syntax->location, "42601", "subquery must return only one column");
}

/* json_array(t) selects a field of that name, if the row has one. */
static bool names_field(const struct binder *binder, const struct json_syntax *syntax, const struct expr *operand)
{
    if (!syntax->is_plain || syntax->operands.count != 1 || binder->is_stored || binder->view_depth > 0) return false;
    for (size_t i = 0; operand->shape != NULL && type_is_row(operand->type) && i < operand->shape->count; i++)
        if (strcmp(operand->shape->names[i], json_form_names[syntax->form]) == 0) return true;
    return false;
}

static struct expr *bind_construct(struct binder *binder, const PgQuery__FuncCall *call,
                                   const struct json_syntax *syntax, const size_t *references)
{
    if (syntax->form == FORM_TABLE)
        return bind_fail(binder, syntax->location, "42601", "JSON_TABLE can stand only in FROM, by itself");
    if (syntax->form >= FORM_EXISTS && syntax->form <= FORM_QUERY) return bind_json_query(binder, syntax);
    if (syntax->form == FORM_ARRAY && syntax->is_query) return bind_array_of_query(binder, call, syntax);
    if (syntax->operands.count == 0) return bind_container(binder, call, syntax, NULL, references);
    struct expr *operand = bind_first_operand(binder, syntax);
    if (operand == NULL) return NULL;
    if (names_field(binder, syntax, operand)) /* bind_call_as_field goes on */
        return bind_fail(binder, syntax->location, "42883", "function %s(%s) does not exist",
                         json_form_names[syntax->form], bind_type_name(binder, operand->type));
    switch (syntax->form) {
    case FORM_PREDICATE: return bind_predicate(binder, syntax, operand);
    case FORM_JSON: return bind_parse(binder, syntax, operand);
    case FORM_SERIALIZE: return bind_serialize(binder, syntax, operand);
    case FORM_SCALAR:
        operand = as_argument(binder, operand, FORMAT_NOT_GIVEN);
        return json_call(binder, json_constructor(JSON_OF_VALUE, false, false), TYPE_JSON, &operand, 1);
    default: return bind_container(binder, call, syntax, operand, references);
    }
}

bool bind_is_json_call(struct binder *binder, const PgQuery__FuncCall *call)
{
    return json_form_of(call) != FORM_NONE &&
           (sql_is_reserved(node_string(call->funcname[0])) || !bind_routine_hides_syntax(binder, call));
}

struct expr *bind_json_call(struct binder *binder, const PgQuery__FuncCall *call, const size_t *references)
{
    const struct json_syntax *syntax = bind_json_syntax(binder, call);
    struct expr *result = syntax != NULL ? bind_construct(binder, call, syntax, references) : NULL;
    struct note *note = result != NULL ? bind_note(binder, call) : NULL;
    if (note != NULL) *note = (struct note){result->type, result->typmod};
    return result;
}
