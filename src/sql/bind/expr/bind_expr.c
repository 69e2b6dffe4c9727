/* bind_expr.c - expressions other than operators, calls and subqueries.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/types/row_functions.h"
#include "scalar/geometry/shape_functions.h"
#include "scalar/value/array.h"
#include "scalar/value/stacking.h"
#include "sql/bind/expr/bind_collation.h"
#include "sql/bind/expr/bind_composite.h"
#include "sql/bind/names/bind_rows.h"
#include "sql/bind/names/bind_xmin.h"

#define PARAMETERS_MAX 65535

/* Only for a node that was just made. */
static struct expr *located(struct expr *expr, int location)
{
    if (expr != NULL) expr->location = location;
    return expr;
}

static struct expr *bind_constant(struct binder *binder, const PgQuery__AConst *syntax)
{
    uint32_t type = TYPE_UNKNOWN;
    struct value value = value_null();
    switch (syntax->val_case) {
    case PG_QUERY__A__CONST__VAL_IVAL:
        type = TYPE_INT4;
        value = value_int(syntax->ival->ival);
        break;
    case PG_QUERY__A__CONST__VAL_BOOLVAL:
        type = TYPE_BOOL;
        value = value_bool(syntax->boolval->boolval != 0);
        break;
    case PG_QUERY__A__CONST__VAL_FVAL:
        if (!value_from_number_literal(&binder->builder->context, syntax->fval->fval, &type, &value))
            return bind_failed_at(binder, syntax->location);
        break;
    case PG_QUERY__A__CONST__VAL_SVAL: value = value_string(arena_strdup(binder->arena, syntax->sval->sval)); break;
    case PG_QUERY__A__CONST__VAL_BSVAL:
        type = TYPE_BIT;
        if (!value_from_text(&binder->builder->context, type, -1, bytes_str(syntax->bsval->bsval), &value))
            return bind_failed_at(binder, syntax->location);
        break;
    default: break;
    }
    return located(expr_constant(binder->builder, type, value), syntax->location);
}

static struct expr *bind_parameter(struct binder *binder, const PgQuery__ParamRef *syntax)
{
    if (binder->variables != NULL && binder->view_depth == 0) return bind_numbered_variable(binder, syntax);
    if (binder->no_parameters || syntax->number < 1 || syntax->number > PARAMETERS_MAX)
        return bind_fail(binder, syntax->location, "42P02", "there is no parameter $%d", syntax->number);
    struct bound_statement *statement = binder->statement;
    size_t *count = &statement->description.parameter_count;
    for (; *count < (size_t)syntax->number; (*count)++)
        statement->parameter_types = arena_grow(binder->arena, statement->parameter_types, *count, sizeof(uint32_t));
    uint32_t type = statement->parameter_types[syntax->number - 1];
    struct expr model = {.kind = EXPR_PARAMETER,
                         .type = type != TYPE_NONE ? type : TYPE_UNKNOWN,
                         .typmod = -1,
                         .location = syntax->location,
                         .number = syntax->number - 1};
    struct expr *parameter = expr_make(binder->builder, &model, NULL, 0);
    int32_t modifier = (size_t)model.number < statement->declared_count ? statement->declared_modifiers[model.number]
                                                                        : -1;
    return modifier_is_domain(modifier) ? bind_cast(binder, parameter, type, modifier, syntax->location) : parameter;
}

static bool bind_all(struct binder *binder, PgQuery__Node **nodes, size_t count, struct expr_list *out)
{
    for (size_t i = 0; i < count; i++) {
        struct expr *expr = bind_expr(binder, nodes[i]);
        if (expr == NULL) return false;
        expr_list_add(binder->builder, out, expr);
    }
    return true;
}

static struct expr *bind_connective(struct binder *binder, const PgQuery__BoolExpr *syntax)
{
    bool is_and = syntax->boolop == PG_QUERY__BOOL_EXPR_TYPE__AND_EXPR,
         is_or = syntax->boolop == PG_QUERY__BOOL_EXPR_TYPE__OR_EXPR;
    struct expr_list args = {0};
    for (size_t i = 0; i < syntax->n_args; i++) {
        struct expr *arg = bind_require(binder, bind_expr(binder, syntax->args[i]), TYPE_BOOL,
                                        is_and  ? "AND"
                                        : is_or ? "OR"
                                                : "NOT");
        if (arg == NULL) return NULL;
        expr_list_add(binder->builder, &args, arg);
    }
    return expr_node(binder->builder,
                     is_and  ? EXPR_AND
                     : is_or ? EXPR_OR
                             : EXPR_NOT,
                     TYPE_BOOL, args.items, args.count);
}

/* A record is null if all its fields are, and not null if none is. */
static struct expr *bind_null_test(struct binder *binder, const PgQuery__NullTest *syntax)
{
    struct builder *builder = binder->builder;
    struct expr *arg = bind_expr(binder, syntax->arg);
    if (arg == NULL) return NULL;
    if (arg->type == TYPE_RECORD && arg->shape == NULL) {
        const struct function *test =
            &row_functions[syntax->nulltesttype == PG_QUERY__NULL_TEST_TYPE__IS_NULL ? ROW_IS_NULL : ROW_IS_NOT_NULL];
        return expr_call(builder, EXPR_CALL, &(struct resolved_call){test, TYPE_BOOL, (uint32_t *)test->parameters},
                         &arg, 1);
    }
    struct expr_list tests = {0}, shared = {0};
    if (arg->shape != NULL && arg->kind != EXPR_ROW) arg = bind_share(binder, &shared, arg);
    for (size_t i = 0; i < (arg->shape != NULL ? arg->shape->count : 1); i++) {
        struct expr *test = expr_test(builder, EXPR_IS_NULL, arg->shape != NULL ? bind_field(binder, arg, i) : arg);
        if (syntax->nulltesttype == PG_QUERY__NULL_TEST_TYPE__IS_NOT_NULL) test = expr_test(builder, EXPR_NOT, test);
        expr_list_add(builder, &tests, test);
    }
    return bind_shared_body(binder, shared, expr_combine(builder, EXPR_AND, tests));
}

static struct expr *bind_boolean_test(struct binder *binder, const PgQuery__BooleanTest *syntax)
{
    static const char *const names[] = {"IS TRUE",      "IS NOT TRUE", "IS FALSE",
                                        "IS NOT FALSE", "IS UNKNOWN",  "IS NOT UNKNOWN"};
    size_t test = (size_t)syntax->booltesttype - PG_QUERY__BOOL_TEST_TYPE__IS_TRUE;
    struct expr *expr = bind_require(binder, bind_expr(binder, syntax->arg), TYPE_BOOL, names[test]);
    if (test / 2 == 1) expr = expr_test(binder->builder, EXPR_NOT, expr);
    expr = expr_test(binder->builder, test / 2 == 2 ? EXPR_IS_NULL : EXPR_IS_TRUE, expr);
    return test % 2 == 1 ? expr_test(binder->builder, EXPR_NOT, expr) : expr;
}

static bool check_no_sets(struct binder *binder, size_t sets_before, const char *construct)
{
    const struct pending_calls *sets = &binder->scope->sets;
    if (sets->count == sets_before) return true;
    return bind_false(binder, sets->items[sets->count - 1].location, "0A000",
                      "set-returning functions are not allowed in %s", construct);
}

static struct expr *bind_case(struct binder *binder, const PgQuery__CaseExpr *syntax)
{
    struct builder *builder = binder->builder;
    size_t sets_before = binder->scope->sets.count, count = syntax->n_args;
    struct expr_list shared = {0};
    struct expr *operand = NULL;
    if (syntax->arg != NULL) {
        operand = bind_share(binder, &shared, bind_known(binder, bind_expr(binder, syntax->arg)));
        if (operand == NULL) return NULL;
    }
    struct expr **args = ARENA_ARRAY(binder->arena, struct expr *, 2 * count + 1);
    struct expr **results = ARENA_ARRAY(binder->arena, struct expr *, count + 1); /* ELSE first: it weighs most */
    for (size_t i = 0; i < count; i++) {
        const PgQuery__CaseWhen *when = syntax->args[i]->case_when;
        struct expr *condition = bind_expr(binder, when->expr);
        if (operand != NULL) condition = bind_operator(binder, "=", operand, condition, when->location);
        args[2 * i] = bind_require(binder, condition, TYPE_BOOL, "CASE/WHEN");
        results[i + 1] = bind_expr(binder, when->result);
        if (args[2 * i] == NULL || results[i + 1] == NULL) return NULL;
    }
    results[0] = syntax->defresult != NULL ? bind_expr(binder, syntax->defresult)
                                           : expr_constant(builder, TYPE_UNKNOWN, value_null());
    struct expr model = {.kind = EXPR_CASE, .location = syntax->location};
    if (!bind_unify(binder, "CASE", results, count + 1, &model.type, &model.typmod) ||
        !check_no_sets(binder, sets_before, "CASE"))
        return NULL;
    for (size_t i = 0; i < count; i++) args[2 * i + 1] = results[i + 1];
    args[2 * count] = results[0];
    return bind_shared_body(binder, shared, expr_make(builder, &model, args, 2 * count + 1));
}

/* COALESCE, GREATEST and LEAST. */
static struct expr *bind_choice(struct binder *binder, PgQuery__Node **nodes, size_t count, int direction, int location)
{
    const char *construct = direction == 0 ? "COALESCE" : direction > 0 ? "GREATEST" : "LEAST";
    size_t sets_before = binder->scope->sets.count;
    struct expr model = {
        .kind = direction == 0 ? EXPR_COALESCE : EXPR_EXTREME, .location = location, .number = direction};
    struct expr_list args = {0};
    if (!bind_all(binder, nodes, count, &args) ||
        !bind_unify(binder, construct, args.items, count, &model.type, &model.typmod))
        return NULL;
    ASSERT(args.items != NULL);
    if (direction == 0 ? !check_no_sets(binder, sets_before, construct)
                       : !bind_check_ordered(binder, args.items[0], "a comparison function"))
        return NULL;
    struct expr chosen = {
        .type = model.type, .typmod = model.typmod, .collation = expr_result_collation(model.type, args.items, count)};
    if (bind_derives_all_collations(binder)) (void)expr_common_collation(args.items, count, &chosen.collation_explicit);
    bool keyed = false;
    if (direction != 0 && !bind_extreme_keys(binder, args.items, count, &keyed)) return NULL;
    if (!keyed) return expr_make(binder->builder, &model, args.items, count);
    model.type = TYPE_BYTEA;
    model.typmod = -1;
    return bind_value_of_key(binder, expr_make(binder->builder, &model, args.items, count), &chosen);
}

/* `type` is that of a cast around it, or TYPE_NONE. */
static struct expr *bind_array(struct binder *binder, const PgQuery__AArrayExpr *syntax, uint32_t type, int32_t typmod)
{
    struct expr_list elements = {0};
    struct expr model = {.kind = EXPR_ARRAY, .type = type, .typmod = typmod, .location = syntax->location};
    if (!builder_step(binder->builder)) return NULL;
    for (size_t i = 0; i < syntax->n_elements; i++) {
        const PgQuery__Node *node = syntax->elements[i];
        struct expr *element = NODE_IS(node, A_ARRAY_EXPR)
                                   ? bind_array(binder, node->a_array_expr, type, typmod)
                                   : bind_expr_for(binder, node, type_element(type), CAST_EXPLICIT);
        if (element == NULL) return NULL;
        model.number |= type_stacks(element->type);
        expr_list_add(binder->builder, &elements, element);
    }
    if (type != TYPE_NONE) {
        for (size_t i = 0; i < elements.count; i++)
            elements.items[i] = bind_cast(binder, elements.items[i], model.number ? type : type_element(type),
                                          model.number ? typmod : modifier_of_element(typmod), syntax->location);
        return expr_make(binder->builder, &model, elements.items, elements.count);
    }
    if (elements.count == 0) {
        bind_error(binder, syntax->location, "42P18", "cannot determine type of empty array");
        sql_error_hint(binder->builder->error, "Explicitly cast to the desired type, for example ARRAY[]::integer[].");
        return NULL;
    }
    if (!bind_unify(binder, "ARRAY", elements.items, elements.count, &type, &model.typmod)) return NULL;
    model.type = model.number ? type : type_array_of(type);
    model.typmod = modifier_of_array(model.number ? modifier_of_element(model.typmod) : model.typmod);
    if (model.type == TYPE_NONE)
        return bind_fail(binder, syntax->location, "42704", "could not find array type for data type %s",
                         bind_type_name(binder, type));
    return expr_make(binder->builder, &model, elements.items, elements.count);
}

static struct expr *bind_type_cast(struct binder *binder, const PgQuery__TypeCast *syntax)
{
    uint32_t type;
    int32_t typmod;
    if (!bind_type(binder, syntax->type_name, &type, &typmod)) return NULL;
    if (NODE_IS(syntax->arg, A_ARRAY_EXPR) && type_stacks(type)) {
        struct expr *array = bind_coerce(
            binder, bind_array(binder, syntax->arg->a_array_expr, type, modifier_of_array(modifier_of_element(typmod))),
            type, typmod, CAST_EXPLICIT);
        return bind_derives_all_collations(binder) ? bind_with_domain_collation(binder, array, typmod) : array;
    }
    return bind_cast(binder, bind_expr_for(binder, syntax->arg, type, CAST_EXPLICIT), type, typmod, syntax->location);
}

struct expr *bind_row(struct binder *binder, struct named_columns fields)
{
    struct record_shape *shape = ARENA_NEW(binder->arena, struct record_shape);
    *shape = (struct record_shape){ARENA_ARRAY(binder->arena, const char *, fields.count),
                                   ARENA_ARRAY(binder->arena, uint32_t, fields.count), fields.count};
    struct expr **args = ARENA_ARRAY(binder->arena, struct expr *, fields.count);
    for (size_t i = 0; i < fields.count; i++) {
        args[i] = bind_known(binder, fields.items[i].value);
        if (args[i] == NULL) return NULL;
        shape->names[i] = fields.items[i].name != NULL ? fields.items[i].name
                                                       : arena_printf(binder->arena, "f%zu", i + 1);
        shape->types[i] = args[i]->type;
    }
    shape->fields = args;
    struct expr model = {.kind = EXPR_ROW,
                         .type = TYPE_RECORD,
                         .typmod = -1,
                         .location = fields.count != 0 ? args[0]->location : -1,
                         .shape = shape,
                         .collation = bind_record_collation(binder, shape)};
    return expr_make(binder->builder, &model, args, fields.count);
}

static struct expr *bind_row_constructor(struct binder *binder, const PgQuery__RowExpr *syntax)
{
    struct named_columns fields = {0};
    for (size_t i = 0; i < syntax->n_args; i++)
        if (!bind_target(binder, syntax->args[i], "", &fields)) return NULL;
    for (size_t i = 0; i < fields.count; i++) fields.items[i].name = NULL;
    return located(bind_row(binder, fields), syntax->location);
}

struct expr *bind_field(struct binder *binder, struct expr *record, size_t position)
{
    record = bind_present_row(record);
    if (record->kind == EXPR_ROW && (record->type == TYPE_RECORD || record->shape->fields != NULL))
        return record->args[position];
    uint32_t collation = bind_field_collation(binder, record, position);
    if (record->kind == EXPR_ROW) return bind_with_collation(binder, record->args[position], collation);
    struct expr model = {.kind = EXPR_FIELD,
                         .type = record->shape->types[position],
                         .typmod = bind_field_modifier(binder, record, position),
                         .location = record->location,
                         .number = (int)position};
    struct expr *field = expr_make(binder->builder, &model, &record, 1);
    return collation != 0 ? bind_with_collation(binder, field, collation) : field;
}

static struct expr *bind_named_field(struct binder *binder, struct expr *record, const char *name)
{
    if ((record = bind_shaped(binder, record)) == NULL) return NULL;
    if (!type_is_row(record->type))
        return bind_fail(binder, record->location, "42809",
                         "column notation .%s applied to type %s, which is not a composite type", name,
                         bind_type_name(binder, record->type));
    for (size_t i = 0; record->shape != NULL && i < record->shape->count; i++)
        if (strcmp(record->shape->names[i], name) == 0) return bind_field(binder, record, i);
    if (record->type != TYPE_RECORD)
        return bind_fail(binder, record->location, "42703", "column \"%s\" not found in data type %s", name,
                         bind_type_name(binder, record->type));
    return bind_fail(binder, record->location, "42703", "could not identify column \"%s\" in record data type", name);
}

static struct expr *bind_subscript(struct binder *binder, const PgQuery__Node *node, int32_t otherwise)
{
    if (node == NULL) return expr_constant(binder->builder, TYPE_INT4, value_int(otherwise));
    struct expr *index = bind_expr(binder, node);
    if (index != NULL && index->type != TYPE_UNKNOWN && index->type != TYPE_INT4 &&
        !cast_allowed(index->type, TYPE_INT4, CAST_ASSIGNMENT))
        return bind_fail(binder, index->location, "42804", "array subscript must have type integer");
    return bind_coerce(binder, index, TYPE_INT4, -1, CAST_ASSIGNMENT);
}

bool bind_subscripts(struct binder *binder, PgQuery__Node **indices, size_t count, bool slice, struct expr_list *out)
{
    if (count > ARRAY_DIMENSIONS_MAX)
        return bind_false(binder, -1, "54000", "number of array dimensions (%zu) exceeds the maximum allowed (%d)",
                          count, ARRAY_DIMENSIONS_MAX);
    for (size_t i = 0; i < count; i++) {
        const PgQuery__AIndices *index = indices[i]->a_indices;
        if (slice)
            expr_list_add(binder->builder, out, bind_subscript(binder, index->lidx, index->is_slice ? INT32_MIN : 1));
        expr_list_add(binder->builder, out, bind_subscript(binder, index->uidx, INT32_MAX));
    }
    return !binder->builder->failed;
}

static struct expr *bind_element(struct binder *binder, struct expr *container, PgQuery__Node **indices, size_t count)
{
    bool slice = false;
    for (size_t i = 0; i < count; i++) slice |= indices[i]->a_indices->is_slice != 0;
    if (container->type == TYPE_HSTORE) {
        if (slice || count != 1)
            return bind_fail(binder, container->location, "0A000", "hstore allows only one subscript");
        return bind_operator(
            binder, "pg_catalog.->", container,
            bind_require(binder, bind_expr(binder, indices[0]->a_indices->uidx), TYPE_TEXT, "a subscript"), -1);
    }
    if (container->type == TYPE_JSONB) {
        if (slice) return bind_fail(binder, container->location, "42804", "jsonb subscript does not support slices");
        struct expr_list path = {0};
        for (size_t i = 0; i < count; i++) {
            struct expr *step = bind_expr(binder, indices[i]->a_indices->uidx);
            if (step != NULL && !cast_allowed(step->type, TYPE_TEXT, CAST_IMPLICIT) &&
                !cast_allowed(step->type, TYPE_INT4, CAST_IMPLICIT) && step->type != TYPE_INT8)
                return bind_fail(binder, step->location, "42804", "subscript type %s is not supported",
                                 bind_type_name(binder, step->type));
            expr_list_add(binder->builder, &path, bind_cast(binder, step, TYPE_TEXT, -1, -1));
        }
        return bind_operator(binder, "pg_catalog.#>", container,
                             expr_node(binder->builder, EXPR_ARRAY, TYPE_TEXT_ARRAY, path.items, count), -1);
    }
    if (container->type == TYPE_NAME && count == 1 && !slice) { /* a name is an array of "char", counted from 0 */
        struct expr *one = expr_constant(binder->builder, TYPE_INT4, value_int(1));
        struct expr *args[] = {
            container,
            bind_operator(binder, "pg_catalog.+", bind_subscript(binder, indices[0]->a_indices->uidx, 0), one, -1),
            one};
        return bind_cast(binder, bind_plain_call(binder, "substr", args, 3, -1), TYPE_CHAR, -1, -1);
    }
    const struct function *of_shape = shape_subscript_function(container->type);
    if (of_shape != NULL) {
        if (slice || count != 1)
            return bind_unsupported(binder, container->location, "a slice or a second subscript of a shape");
        struct expr *args[] = {container, bind_subscript(binder, indices[0]->a_indices->uidx, 0)};
        uint32_t *types = arena_copy(binder->arena, of_shape->parameters, sizeof of_shape->parameters);
        return expr_call(binder->builder, EXPR_CALL, &(struct resolved_call){of_shape, of_shape->result, types}, args,
                         2);
    }
    uint32_t element = type_element(container->type);
    if (element == TYPE_NONE)
        return bind_fail(binder, container->location, "42804",
                         "cannot subscript type %s because it does not support subscripting",
                         bind_type_name(binder, container->type));
    struct expr_list args = {0};
    expr_list_add(binder->builder, &args, container);
    if (!bind_subscripts(binder, indices, count, slice, &args)) return NULL;
    struct expr model = {.kind = slice ? EXPR_SLICE : EXPR_SUBSCRIPT,
                         .type = slice ? type_array_of(element) : element,
                         .typmod = slice ? modifier_of_array(modifier_of_element(container->typmod))
                                         : modifier_of_element(container->typmod),
                         .location = container->location};
    return expr_make(binder->builder, &model, args.items, args.count);
}

/* (t).a is the column t.a. */
static void note_field_of_item(struct binder *binder, const PgQuery__AIndirection *syntax)
{
    if (!NODE_IS(syntax->arg, COLUMN_REF) || syntax->n_indirection == 0 || !NODE_IS(syntax->indirection[0], STRING))
        return;
    const struct note *row = bind_note(binder, syntax->arg->column_ref);
    for (size_t i = 0; row != NULL && row->item != NULL && i < row->columns.count; i++) {
        if (strcmp(row->columns.items[i].name, node_string(syntax->indirection[0])) != 0) continue;
        bind_note_columns(binder, syntax, &row->columns.items[i], 1);
        return;
    }
}

static struct expr *bind_indirection(struct binder *binder, const PgQuery__AIndirection *syntax)
{
    struct expr *expr = bind_expr(binder, syntax->arg);
    note_field_of_item(binder, syntax);
    for (size_t i = 0, next; expr != NULL && i < syntax->n_indirection; i = next) {
        const PgQuery__Node *step = syntax->indirection[i];
        next = i + 1;
        if (NODE_IS(step, A_STAR)) return bind_unsupported(binder, expr->location, "row expansion via \"*\" here");
        if (NODE_IS(step, STRING)) {
            expr = bind_named_field(binder, expr, node_string(step));
            continue;
        }
        while (next < syntax->n_indirection && NODE_IS(syntax->indirection[next], A_INDICES)) next++;
        expr = bind_element(binder, expr, syntax->indirection + i, next - i);
    }
    return expr;
}

static struct expr *bind_selection(struct binder *binder, const PgQuery__Node *node)
{
    const PgQuery__AIndirection *syntax = node->a_indirection;
    struct expr *expr = bind_indirection(binder, syntax);
    if (expr != NULL || syntax->n_indirection == 0) return expr;
    PgQuery__Node *row = arena_copy(binder->arena, node, sizeof *node);
    row->a_indirection = arena_copy(binder->arena, syntax, sizeof *syntax);
    size_t last = --row->a_indirection->n_indirection;
    return bind_field_as_call(binder, node, last != 0 ? row : syntax->arg, syntax->indirection[last]);
}

static struct expr *bind_value_function(struct binder *binder, const PgQuery__SQLValueFunction *syntax)
{
    static const struct {
        const char *function;
        uint32_t type;
        bool has_precision;
    } meanings[] = {
        {"now", TYPE_DATE},
        {"now", TYPE_TIMETZ},
        {"now", TYPE_TIMETZ, true},
        {"now", TYPE_TIMESTAMPTZ},
        {"now", TYPE_TIMESTAMPTZ, true},
        {"now", TYPE_TIME},
        {"now", TYPE_TIME, true},
        {"now", TYPE_TIMESTAMP},
        {"now", TYPE_TIMESTAMP, true},
        {"current_user", TYPE_NAME},
        {"current_user", TYPE_NAME},
        {"current_user", TYPE_NAME},
        {"session_user", TYPE_NAME},
        {"current_database", TYPE_NAME},
        {"current_schema", TYPE_NAME},
    };
    size_t at = (size_t)syntax->op - PG_QUERY__SQLVALUE_FUNCTION_OP__SVFOP_CURRENT_DATE;
    ASSERT(at < ARRAY_COUNT(meanings));
    struct expr *call = bind_plain_call(binder, meanings[at].function, NULL, 0, syntax->location);
    return bind_coerce(binder, call, meanings[at].type, meanings[at].has_precision ? MIN(syntax->typmod, 6) : -1,
                       CAST_EXPLICIT);
}

static struct expr *bind_node(struct binder *binder, const PgQuery__Node *node)
{
    if (!builder_step(binder->builder)) return NULL;
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_A_CONST: return bind_constant(binder, node->a_const);
    case PG_QUERY__NODE__NODE_PARAM_REF: return bind_parameter(binder, node->param_ref);
    case PG_QUERY__NODE__NODE_COLUMN_REF: return bind_column_ref(binder, node);
    case PG_QUERY__NODE__NODE_A_EXPR: return bind_operator_expr(binder, node->a_expr);
    case PG_QUERY__NODE__NODE_FUNC_CALL: {
        struct expr *call = bind_call(binder, node->func_call);
        return call != NULL ? call : bind_call_as_field(binder, node);
    }
    case PG_QUERY__NODE__NODE_GROUPING_FUNC: return bind_grouping(binder, node->grouping_func);
    case PG_QUERY__NODE__NODE_SUB_LINK: return bind_sublink(binder, node->sub_link);
    case PG_QUERY__NODE__NODE_BOOL_EXPR: return bind_connective(binder, node->bool_expr);
    case PG_QUERY__NODE__NODE_NULL_TEST: return bind_null_test(binder, node->null_test);
    case PG_QUERY__NODE__NODE_BOOLEAN_TEST: return bind_boolean_test(binder, node->boolean_test);
    case PG_QUERY__NODE__NODE_CASE_EXPR: return bind_case(binder, node->case_expr);
    case PG_QUERY__NODE__NODE_COALESCE_EXPR:
        return bind_choice(binder, node->coalesce_expr->args, node->coalesce_expr->n_args, 0,
                           node->coalesce_expr->location);
    case PG_QUERY__NODE__NODE_MIN_MAX_EXPR:
        return bind_choice(binder, node->min_max_expr->args, node->min_max_expr->n_args,
                           node->min_max_expr->op == PG_QUERY__MIN_MAX_OP__IS_GREATEST ? 1 : -1,
                           node->min_max_expr->location);
    case PG_QUERY__NODE__NODE_A_ARRAY_EXPR: return bind_array(binder, node->a_array_expr, TYPE_NONE, -1);
    case PG_QUERY__NODE__NODE_TYPE_CAST: return bind_type_cast(binder, node->type_cast);
    case PG_QUERY__NODE__NODE_ROW_EXPR: return bind_row_constructor(binder, node->row_expr);
    case PG_QUERY__NODE__NODE_A_INDIRECTION: return bind_selection(binder, node);
    case PG_QUERY__NODE__NODE_COLLATE_CLAUSE: return bind_collate(binder, node->collate_clause);
    case PG_QUERY__NODE__NODE_SQLVALUE_FUNCTION: return bind_value_function(binder, node->sqlvalue_function);
    case PG_QUERY__NODE__NODE_SET_TO_DEFAULT:
        return bind_fail(binder, node->set_to_default->location, "42601", "DEFAULT is not allowed in this context");
    case PG_QUERY__NODE__NODE_XML_EXPR:
    case PG_QUERY__NODE__NODE_XML_SERIALIZE: return bind_unsupported(binder, -1, "XML");
    default: return bind_unsupported(binder, -1, "this kind of expression");
    }
}

struct expr *bind_expr(struct binder *binder, const PgQuery__Node *node)
{
    struct expr *expr = bind_shaped(binder, bind_node(binder, node));
    if (NODE_IS(node, FUNC_CALL) || NODE_IS(node, TYPE_CAST)) expr = bind_id_check(binder, expr);
    if (expr != NULL && NODE_IS(node, FUNC_CALL) && (expr->kind == EXPR_CALL || expr->location < 0))
        expr->location = node->func_call->location;
    return binder->notes == NULL ? expr : bind_note_expr(binder, node, expr);
}

struct expr *bind_in_clause(struct binder *binder, const PgQuery__Node *node, struct clause clause)
{
    struct clause enclosing = binder->scope->clause;
    binder->scope->clause = clause;
    struct expr *expr = bind_expr(binder, node);
    binder->scope->clause = enclosing;
    return expr;
}

struct expr *bind_condition(struct binder *binder, const PgQuery__Node *node, const char *clause)
{
    return bind_require(binder, bind_in_clause(binder, node, (struct clause){clause}), TYPE_BOOL, clause);
}
