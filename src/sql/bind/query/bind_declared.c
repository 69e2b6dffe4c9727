/* bind_declared.c - a function in FROM with a column definition list: one that returns `record`, or json_to_record and its kin.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The call's result goes through a function that is made for the statement, and that knows the declared columns. */
#include "sql/bind/query/bind_declared.h"

#include "scalar/func/registry.h"
#include "scalar/func/types/json_populate.h"
#include "scalar/value/array.h"
#include "scalar/value/jsonb.h"
#include "scalar/value/row_types.h"
#include "sql/bind/names/bind_schemas.h"

enum { CASTS_FIELDS = 1 }; /* the variant for the result of a user's function */

struct declared_function {
    struct function base;
    struct row_type row;
};

static bool from_json(struct call *call, const struct value *args, struct value *out)
{
    struct row_type row = ((const struct declared_function *)call->function)->row;
    struct value *fields = ARENA_ARRAY(call->context->arena, struct value, row.count);
    struct bytes json;
    if (!json_as_text(call->context, call->argument_types[0], args[0], &json)) return false;
    if (json_text_kind(json) != JSON_KIND_OBJECT)
        return sql_fail(call->context->error, "22023", "cannot fill a row from a JSON value that is not an object");
    return fields_from_json(call->context, row, value_null(), json, fields) &&
           composite_make(call->context, row, fields, out);
}

static bool from_record(struct call *call, const struct value *args, struct value *out)
{
    struct row_type row = ((const struct declared_function *)call->function)->row;
    struct value *fields = ARENA_ARRAY(call->context->arena, struct value, row.count);
    bool fits = record_count(args[0]) == row.count;
    for (size_t i = 0; fits && i < row.count; i++) {
        uint32_t type = record_type_at(args[0], i);
        fits = call->function->variant == CASTS_FIELDS ? cast_allowed(type, row.fields[i].type, CAST_ASSIGNMENT)
                                                       : type == row.fields[i].type || record_at(args[0], i).null;
        if (fits && !value_cast(call->context, type, row.fields[i].type, row.fields[i].modifier, CAST_ASSIGNMENT,
                                record_at(args[0], i), &fields[i]))
            return false;
    }
    return fits ? composite_make(call->context, row, fields, out)
                : sql_fail(call->context->error, "42804",
                           "the record that the function returned does not match the column definition list");
}

/* The JSON value of each row, if the call is json_to_record or one of its kin. Else NULL, perhaps with an error. */
static struct expr *bind_json_rows(struct binder *binder, const PgQuery__Node *node)
{
    static const struct {
        const char *name, *elements;
        uint32_t type;
    } kin[] = {{"json_to_record", NULL, TYPE_JSON},
               {"jsonb_to_record", NULL, TYPE_JSONB},
               {"json_to_recordset", "json_array_elements", TYPE_JSON},
               {"jsonb_to_recordset", "jsonb_array_elements", TYPE_JSONB}};
    const PgQuery__FuncCall *call = NODE_IS(node, FUNC_CALL) ? node->func_call : NULL;
    if (call == NULL || call->n_args != 1 ||
        (call->n_funcname > 1 && strcmp(node_string(call->funcname[0]), "pg_catalog") != 0))
        return NULL;
    for (size_t i = 0; i < ARRAY_COUNT(kin); i++) {
        if (strcmp(bind_result_name(node), kin[i].name) != 0) continue;
        if (bind_routine_hides_syntax(binder, call)) return NULL;
        if (kin[i].elements == NULL)
            return bind_require(binder, bind_expr(binder, call->args[0]), kin[i].type, kin[i].name);
        return bind_call(binder, call_of_built_in(binder, call, kin[i].elements));
    }
    return NULL;
}

struct expr *bind_declared_record(struct binder *binder, const PgQuery__Node *node, PgQuery__Node **definitions,
                                  size_t count, int32_t **out_typmods)
{
    if (count > RELATION_COLUMNS_MAX)
        return bind_fail(binder, -1, "54011", "column definition lists can have at most %d entries",
                         RELATION_COLUMNS_MAX);
    struct row_field *fields = ARENA_ARRAY(binder->arena, struct row_field, count);
    struct record_shape shape = {ARENA_ARRAY(binder->arena, const char *, count),
                                 ARENA_ARRAY(binder->arena, uint32_t, count), count};
    *out_typmods = ARENA_ARRAY(binder->arena, int32_t, count);
    for (size_t i = 0; i < count; i++) {
        const PgQuery__ColumnDef *column = definitions[i]->column_def;
        if (column->coll_clause != NULL)
            return bind_unsupported(binder, column->location, "COLLATE in a column definition list");
        if (!bind_type(binder, column->type_name, &shape.types[i], &(*out_typmods)[i])) return NULL;
        if (type_category(shape.types[i]) == 'P')
            return bind_fail(binder, column->location, "42P16", "column \"%s\" has a pseudo-type", column->colname);
        for (size_t k = 0; k < i; k++)
            if (strcmp(shape.names[k], column->colname) == 0)
                return bind_fail(binder, -1, "42701", "column name \"%s\" specified more than once", column->colname);
        shape.names[i] = arena_strdup(binder->arena, column->colname);
        fields[i] = (struct row_field){shape.names[i], shape.types[i], (*out_typmods)[i]};
    }
    binder->scope->clause = (struct clause){"functions in FROM", .sets = true};
    struct expr *json = bind_json_rows(binder, node);
    struct expr *value = json != NULL || binder->builder->failed ? json : bind_expr(binder, node);
    if (value == NULL) return NULL;
    if (json == NULL && (value->type != TYPE_RECORD || value->shape != NULL))
        return bind_fail(binder, -1, "42601",
                         "a column definition list is only allowed for functions returning \"record\"");
    bool is_users = NODE_IS(node, FUNC_CALL) && older_function_named(bind_result_name(node)) == NULL;
    struct declared_function *function = ARENA_NEW(binder->arena, struct declared_function);
    function->base = (struct function){.name = "declared_columns",
                                       .flags = FUNCTION_STABLE | FUNCTION_SESSION,
                                       .result = TYPE_RECORD,
                                       .parameters = {value->type},
                                       .variant = is_users ? CASTS_FIELDS : 0,
                                       .scalar = json != NULL ? from_json : from_record};
    function->row = (struct row_type){fields, count};
    struct expr *record = expr_call(binder->builder, EXPR_CALL,
                                    &(struct resolved_call){&function->base, TYPE_RECORD, function->base.parameters},
                                    &value, 1);
    record->shape = arena_copy(binder->arena, &shape, sizeof shape);
    return record;
}
