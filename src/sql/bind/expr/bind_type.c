/* bind_type.c - type names, casts, and the types of literals and parameters.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/added_types.h"
#include "sql/bind/binder_internal.h"
#include "sql/bind/expr/bind_collation.h"
#include "sql/bind/expr/bind_json.h"
#include "sql/bind/expr/bind_user_operator.h"
#include "sql/bind/expr/lsn_as_text.h"
#include "sql/bind/names/bind_schemas.h"
#include "sql/bind/names/bind_xmin.h"
#include "sql/catalog/names/user_operators.h"
#include "sql/catalog/names/user_types.h"
#include "sql/catalog/txn/txn.h"

static bool bind_type_modifier(struct binder *binder, const PgQuery__TypeName *name, uint32_t type, int32_t *out)
{
    int32_t numbers[4];
    if (name->n_typmods > ARRAY_COUNT(numbers))
        return bind_false(binder, name->location, "22023", "invalid type modifier");
    for (size_t i = 0; i < name->n_typmods; i++) {
        const PgQuery__Node *node = name->typmods[i];
        if (!NODE_IS(node, A_CONST) || node->a_const->val_case != PG_QUERY__A__CONST__VAL_IVAL)
            return bind_false(binder, name->location, "42601",
                              "type modifiers must be simple constants or identifiers");
        numbers[i] = node->a_const->ival->ival;
    }
    if (type_modifier(type, numbers, name->n_typmods, out, binder->builder->error)) return true;
    bind_failed_at(binder, name->location);
    return false;
}

/* The views of information_schema have the base types in the place of its domains, so a cast to one gives that type too. */
static struct type_use standard_domain_base(const char *name)
{
    static const struct {
        const char *name;
        struct type_use base;
    } domains[] = {{"sql_identifier", {TYPE_NAME, -1}},
                   {"character_data", {TYPE_VARCHAR, -1}},
                   {"cardinal_number", {TYPE_INT4, -1}},
                   {"yes_or_no", {TYPE_VARCHAR, 4 + 3}},
                   {"time_stamp", {TYPE_TIMESTAMPTZ, 2}}};
    for (size_t i = 0; i < ARRAY_COUNT(domains); i++)
        if (strcmp(domains[i].name, name) == 0) return domains[i].base;
    return (struct type_use){TYPE_NONE, -1};
}

bool bind_type(struct binder *binder, const PgQuery__TypeName *name, uint32_t *out_type, int32_t *out_typmod)
{
    const char *last = node_string(name->names[name->n_names - 1]);
    const char *schema = name->n_names > 1 ? node_string(name->names[name->n_names - 2]) : NULL;
    struct sql_names *names = &binder->builder->txn->names;
    struct type_use found;
    if (!bind_find_type(binder, name, &found)) return false;
    if (found.type == TYPE_NONE && schema != NULL && strcmp(schema, "information_schema") == 0)
        found = standard_domain_base(last);
    uint32_t type = found.type;
    if (binder->statement != NULL && type_is_enum(type) && found.modifier == -1)
        bind_depend_on(binder, schema_object(names, type));
    if (type == TYPE_NONE &&
        (type_name_is_unsupported(last) || (schema != NULL && strcmp(schema, "information_schema") == 0)))
        return bind_false(binder, name->location, "0A000", "type %s is not supported", last);
    if (type == TYPE_NONE && schema != NULL && schema_find_namespace(names, schema) == 0)
        return bind_false(binder, name->location, "3F000", "schema \"%s\" does not exist", schema);
    if (type == TYPE_NONE) return bind_false(binder, name->location, "42704", "type \"%s\" does not exist", last);
    if (name->n_typmods != 0 && (modifier_is_domain(found.modifier) || type >= TYPE_FIRST_USER))
        return bind_false(binder, name->location, "42601", "type modifier is not allowed for type \"%s\"", last);
    if (name->n_typmods != 0 && !bind_type_modifier(binder, name, type, &found.modifier)) return false;
    if (name->n_array_bounds != 0 && modifier_is_domain(found.modifier) && type_is_array(type))
        return bind_false(binder, name->location, "0A000", "an array of a domain over an array is not supported");
    if (name->n_array_bounds != 0) found = type_use_array(found);
    *out_type = found.type;
    *out_typmod = found.modifier;
    struct note *note = bind_note(binder, name);
    if (note != NULL) *note = (struct note){*out_type, *out_typmod};
    return *out_type != TYPE_NONE || bind_false(binder, name->location, "42704", "type \"%s[]\" does not exist", last);
}

/* A literal that names its zone has the same value in any two zones; one that does not has two values. */
static bool needs_time_zone(struct binder *binder, uint32_t type, struct bytes text)
{
    struct sql_error ignored;
    struct sql_context context = binder->builder->context;
    const struct time_zone zones[] = {{.offset_s = 0}, {.offset_s = 3600}};
    struct value values[2];
    context.error = &ignored;
    for (size_t i = 0; i < ARRAY_COUNT(zones); i++) {
        context.time_zone = &zones[i];
        if (!value_from_text(&context, type, -1, text, &values[i])) return true;
    }
    return value_compare(type, values[0], values[1]) != 0;
}

/* Whether a literal means something else at another time, so that a plan must not keep it. A plan is used only in the
 * time zone that it was made in (plan_hash). */
static bool literal_is_late(struct binder *binder, uint32_t type, struct bytes text)
{
    uint32_t element = type_is_array(type) ? type_element(type) : type;
    if (type_category(element) != 'D' && !type_is_composite(element) && type_category(element) != 'R') return false;
    const char *string = arena_string(binder->arena, text);
    if (strcasestr(string, "now") != NULL || strcasestr(string, "day") != NULL ||
        strcasestr(string, "tomorrow") != NULL)
        return true;
    /* A time takes the offset that its zone has today, unless the offset is written as a number. */
    return element == TYPE_TIMETZ &&
           (string[strspn(string, "0123456789:.+-, {}\"")] != '\0' || needs_time_zone(binder, type, text));
}

static struct expr *make_cast(struct binder *binder, struct expr *expr, uint32_t type, int32_t typmod,
                              enum cast_context where)
{
    struct expr model = {
        .kind = EXPR_CAST, .type = type, .typmod = typmod, .location = expr->location, .number = (int)where};
    if (type == TYPE_RECORD && type_is_composite(expr->type)) {
        model.shape = expr->shape;
        if (expr->kind == EXPR_ROW && expr->shape->fields != NULL) { /* its fields stay visible to collations */
            model.kind = EXPR_ROW;
            model.number = 0;
            model.collation = bind_record_collation(binder, expr->shape);
            return expr_make(binder->builder, &model, expr->args, expr->arg_count);
        }
    }
    return expr_make(binder->builder, &model, &expr, 1);
}

/* Whether it is written as PostgreSQL's `(page,item)`, alone or first in an array. */
static bool looks_like_tid(struct binder *binder, struct bytes text)
{
    const char *at = arena_string(binder->arena, bytes_of(text.p, MIN(text.n, (size_t)64)));
    at += strspn(at, "{\" ");
    size_t inside = *at == '(' ? strspn(at + 1, "0123456789, ") : 0;
    return inside >= 3 && at[1 + inside] == ')';
}

static bool may_be_ctid(const struct binder *binder, uint32_t type)
{
    return binder->names_ctid && (type == TYPE_BYTEA || type_element(type) == TYPE_BYTEA);
}

static struct expr *type_literal(struct binder *binder, struct expr *literal, uint32_t type, int32_t typmod)
{
    /* The fields of an interval decide how it is read: INTERVAL '1' DAY. */
    struct expr model = {.kind = EXPR_CONSTANT,
                         .type = type,
                         .typmod = type == TYPE_INTERVAL ? base_modifier(&binder->builder->txn->names, typmod) : -1,
                         .location = literal->location,
                         .collation = literal->collation,
                         .collation_explicit = literal->collation_explicit,
                         .value = value_null()};
    if (literal->value.null) return expr_make(binder->builder, &model, NULL, 0);
    struct bytes text = value_view(literal->value);
    if (binder->builder->failed) return NULL;
    if (may_be_ctid(binder, type) && looks_like_tid(binder, text))
        return bind_unsupported(binder, literal->location, "a ctid as a page and an item");
    if (!literal_in_text(&binder->builder->context, type, model.typmod, text, binds_stored_text(binder), &model.value))
        return bind_failed_at(binder, literal->location);
    if (literal_is_late(binder, type, text)) return make_cast(binder, literal, type, -1, CAST_EXPLICIT);
    return expr_make(binder->builder, &model, NULL, 0);
}

static struct expr *type_parameter(struct binder *binder, const struct expr *parameter, uint32_t type)
{
    uint32_t *known = &binder->statement->parameter_types[parameter->number];
    if (*known != TYPE_NONE && *known != type) {
        bind_error(binder, parameter->location, "42P08", "inconsistent types deduced for parameter $%d",
                   parameter->number + 1);
        sql_error_detail(binder->builder->error, "%s versus %s", bind_type_name(binder, *known),
                         bind_type_name(binder, type));
        return NULL;
    }
    *known = type;
    struct expr model = *parameter;
    model.type = type;
    struct expr *typed = expr_make(binder->builder, &model, NULL, 0);
    return may_be_ctid(binder, type) ? bind_plain_call(binder, "pg_checked_ctid", &typed, 1, parameter->location)
                                     : typed;
}

/* PostgreSQL would call the cast's function for each element. */
static bool check_element_cast(struct binder *binder, const struct expr *expr, uint32_t type)
{
    const struct relation *cast = type_is_array(expr->type) && type_is_array(type)
                                      ? bind_find_user_cast(binder, type_element(expr->type), type_element(type))
                                      : NULL;
    return cast == NULL || (cast->operation->routine_oid == 0 && cast->operation->built_in == NULL) ||
           bind_false(binder, expr->location, "0A000", "the %s is not supported for the elements of an array",
                      operator_signature(&binder->builder->context, cast));
}

struct expr *bind_coerce(struct binder *binder, struct expr *expr, uint32_t type, int32_t typmod,
                         enum cast_context where)
{
    if (expr == NULL || type == TYPE_UNKNOWN || type == TYPE_ANY) return expr;
    if (binder->notes != NULL)
        note_add_coercion(binder, map_get(&binder->notes->of_expr, (uintptr_t)expr),
                          (struct coercion){type, typmod, where == CAST_IMPLICIT});
    if (expr->type == TYPE_UNKNOWN && expr->kind == EXPR_CONSTANT) expr = type_literal(binder, expr, type, typmod);
    else if (expr->type == TYPE_UNKNOWN && expr->kind == EXPR_PARAMETER) expr = type_parameter(binder, expr, type);
    const struct relation *cast = expr != NULL ? bind_find_user_cast(binder, expr->type, type) : NULL;
    if (cast != NULL && user_cast_allows(cast, where)) expr = bind_user_cast(binder, cast, expr);
    else if (expr != NULL && !check_element_cast(binder, expr, type)) return NULL;
    if (expr == NULL || (expr->type == type && (typmod == -1 || typmod == expr->typmod))) return expr;
    return make_cast(binder, expr, type, typmod, where);
}

static bool can_coerce(struct binder *binder, const struct expr *expr, uint32_t type, enum cast_context where)
{
    const struct relation *cast = bind_find_user_cast(binder, expr->type, type);
    if (cast != NULL) return user_cast_allows(cast, where);
    /* Earlier releases gave LSNs as text, also to the columns of CREATE TABLE AS. */
    if (expr->type == TYPE_PG_LSN && type_category(type) == 'S') return true;
    if (type == TYPE_PG_LSN && type_category(expr->type) == 'S') return where != CAST_IMPLICIT;
    return expr->type == TYPE_UNKNOWN || expr->type == type || cast_allowed(expr->type, type, where);
}

struct expr *bind_cast(struct binder *binder, struct expr *expr, uint32_t type, int32_t typmod, int location)
{
    if (expr != NULL && expr->type == TYPE_PG_LSN && type == TYPE_BYTEA) /* as when LSNs were text */
        expr = bind_coerce(binder, expr, TYPE_TEXT, -1, CAST_IMPLICIT);
    if (expr == NULL) return NULL;
    if (type_category(type) == 'N' && expr_is_xmin(expr))
        return bind_unsupported(binder, location,
                                "xmin as a number, unless a statement compares it with a transaction's id,");
    if (!can_coerce(binder, expr, type, CAST_EXPLICIT))
        return bind_fail(binder, location, "42846", "cannot cast type %s to %s", bind_type_name(binder, expr->type),
                         bind_type_name(binder, type));
    bool keeps_collation = expr->type == type && expr->typmod == typmod && bind_derives_all_collations(binder);
    expr = expr->type == type && expr->typmod != typmod ? make_cast(binder, expr, type, typmod, CAST_EXPLICIT)
                                                        : bind_coerce(binder, expr, type, typmod, CAST_EXPLICIT);
    return keeps_collation ? expr : bind_with_domain_collation(binder, expr, typmod);
}

struct expr *bind_assign(struct binder *binder, struct expr *expr, uint32_t type, int32_t typmod, const char *column)
{
    if (expr == NULL) return NULL;
    if (can_coerce(binder, expr, type, CAST_ASSIGNMENT))
        return bind_coerce(binder, expr, type, typmod, CAST_ASSIGNMENT);
    bind_error(binder, expr->location, "42804", "column \"%s\" is of type %s but expression is of type %s", column,
               bind_type_name(binder, type), bind_type_name(binder, expr->type));
    sql_error_hint(binder->builder->error, "You will need to rewrite or cast the expression.");
    return NULL;
}

struct expr *bind_require(struct binder *binder, struct expr *expr, uint32_t type, const char *construct)
{
    if (expr == NULL) return NULL;
    if (can_coerce(binder, expr, type, CAST_ASSIGNMENT)) return bind_coerce(binder, expr, type, -1, CAST_ASSIGNMENT);
    return bind_fail(binder, expr->location, "42804", "argument of %s must be type %s, not type %s", construct,
                     bind_type_name(binder, type), bind_type_name(binder, expr->type));
}

struct expr *bind_known(struct binder *binder, struct expr *expr)
{
    return expr != NULL && expr->type == TYPE_UNKNOWN ? bind_coerce(binder, expr, TYPE_TEXT, -1, CAST_IMPLICIT) : expr;
}

/* The domain that an argument binds a polymorphic parameter's element type to: its modifier, or -1 for a plain type. 0 if the
 * parameter is not polymorphic. A domain over an array is taken as its base type where an array is wanted. */
static int32_t bound_domain(struct binder *binder, uint32_t parameter, const struct expr *argument)
{
    int32_t modifier = modifier_is_domain(argument->typmod) ? argument->typmod : -1;
    if (parameter == TYPE_ANYARRAY || parameter == TYPE_ANYCOMPATIBLEARRAY) {
        modifier = modifier_below_domains(&binder->builder->txn->names, modifier);
        return modifier_is_domain(modifier) ? modifier_of_element(modifier) : -1;
    }
    return parameter == TYPE_ANYELEMENT || parameter == TYPE_ANYNONARRAY || parameter == TYPE_ANYCOMPATIBLE ? modifier
                                                                                                            : 0;
}

/* These functions only pass on values of their arguments, so a domain that all of those have holds for the result. A user's
 * function may return anything, and so gives the base type, which is checked when it is stored. */
int32_t bind_result_domain(struct binder *binder, const struct function *function, struct expr *const *args,
                           size_t count)
{
    if (function == NULL || (function->flags & FUNCTION_ROUTINE) != 0) return -1;
    bool gives_array = function->result == TYPE_ANYARRAY || function->result == TYPE_ANYCOMPATIBLEARRAY;
    /* json_populate_record and its kin make new values of their first argument's type. */
    bool makes_values = function->parameters[0] == TYPE_ANYELEMENT && function->kind != FUNCTION_AGGREGATE &&
                        function->kind != FUNCTION_WINDOW;
    if (!gives_array && function->result != TYPE_ANYCOMPATIBLE && (function->result != TYPE_ANYELEMENT || makes_values))
        return -1;
    int32_t domain = 0;
    for (size_t i = 0; i < count && i < FUNCTION_PARAMETERS_MAX; i++) {
        int32_t own = bound_domain(binder, function->parameters[i], args[i]);
        if (own != 0) domain = domain == 0 || domain == own ? own : -1;
    }
    if (!modifier_is_domain(domain)) return -1;
    return gives_array ? modifier_of_array(domain) : domain;
}

struct expr *bind_typed_call(struct binder *binder, enum expr_kind kind, const struct resolved_call *call,
                             struct expr *const *args, size_t count)
{
    struct expr *result = expr_call(binder->builder, kind, call, args, count);
    if (result != NULL && kind == EXPR_CALL) result->typmod = bind_result_domain(binder, call->function, args, count);
    return result;
}

static bool is_row_of_relation(struct binder *binder, uint32_t type)
{
    const struct relation *object = type_is_composite(type)
                                        ? schema_object(&binder->builder->txn->names, type_object(type))
                                        : NULL;
    return object != NULL && object->kind != OBJECT_COMPOSITE;
}

/* Stored views may combine the rows of different tables, which earlier versions all took for records. */
static void mix_rows_as_records(struct binder *binder, uint32_t *types, size_t count)
{
    uint32_t first = TYPE_NONE;
    bool mixed = false;
    for (size_t i = 0; i < count; i++) {
        if (types[i] != TYPE_RECORD && !is_row_of_relation(binder, types[i])) continue;
        if (first == TYPE_NONE) first = types[i];
        mixed |= types[i] != first;
    }
    for (size_t i = 0; mixed && i < count; i++)
        if (is_row_of_relation(binder, types[i])) types[i] = TYPE_RECORD;
}

bool bind_unify(struct binder *binder, const char *construct, struct expr **exprs, size_t count, uint32_t *out_type,
                int32_t *out_typmod)
{
    uint32_t *types = ARENA_ARRAY(binder->arena, uint32_t, count);
    for (size_t i = 0; i < count; i++) {
        if (exprs[i] == NULL) return false;
        types[i] = exprs[i]->type;
    }
    if (binder->builder->failed) return false;
    mix_rows_as_records(binder, types, count);
    if (!unify_lsns_with_text(binder, construct, types, exprs, count)) return false;
    if (!common_type(&binder->builder->context, construct, types, count, out_type)) {
        bind_failed_at(binder, exprs[count - 1]->location);
        return false;
    }
    *out_typmod = exprs[0]->typmod;
    for (size_t i = 0; i < count; i++) {
        if (!can_coerce(binder, exprs[i], *out_type, CAST_IMPLICIT))
            return bind_false(binder, exprs[i]->location, "42846", "%s could not convert type %s to %s", construct,
                              bind_type_name(binder, types[i]), bind_type_name(binder, *out_type));
        exprs[i] = bind_coerce(binder, exprs[i], *out_type, -1, CAST_IMPLICIT);
        if (exprs[i] == NULL || !builder_step(binder->builder)) return false;
        if (exprs[i]->typmod != *out_typmod) *out_typmod = -1;
    }
    return true;
}

bool bind_check_ordered(struct binder *binder, const struct expr *expr, const char *operator_kind)
{
    if (expr == NULL) return false;
    if (type_is_ordered(expr->type)) return true;
    return bind_false(binder, expr->location, "42883", "could not identify %s for type %s", operator_kind,
                      bind_type_name(binder, expr->type));
}
