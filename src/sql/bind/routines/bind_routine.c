/* bind_routine.c - calls of users' functions and procedures, and the variables of a routine's statements.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/added_types.h"
#include "sql/bind/expr/bind_collation.h"
#include "sql/bind/expr/bind_json.h"
#include "sql/bind/expr/bind_user_operator.h"
#include "sql/bind/names/bind_schemas.h"
#include "sql/bind/routines/owned_calls.h"
#include "sql/bind/routines/variables.h"
#include "sql/bind/stored/immutable.h"
#include "sql/catalog/names/collations.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/txn/txn.h"

/* The binder takes the collation of a record's field from the expression that the field was made of. */
static const struct record_shape *shape_with_collations(struct binder *binder, const struct record_shape *shape,
                                                        struct bytes collations)
{
    if (shape == NULL || collations.n == 0) return shape;
    struct record_shape *copy = arena_copy(binder->arena, shape, sizeof *shape);
    struct expr **fields = ARENA_ARRAY(binder->arena, struct expr *, shape->count);
    for (size_t i = 0; i < shape->count; i++)
        fields[i] = bind_with_collation(binder, expr_constant(binder->builder, shape->types[i], value_null()),
                                        field_collation(collations, i));
    copy->fields = fields;
    return copy;
}

/* ---- variables ---- */

static struct expr *variable_parameter(struct binder *binder, struct variable_use use, int location)
{
    if (binder->inlined_call != NULL) return bind_inlined_argument(binder, &use);
    struct bound_statement *statement = binder->statement;
    struct query_description *description = &statement->description;
    size_t at = 0;
    while (at < description->parameter_count && (description->variables[at].number != use.number ||
                                                 description->variables[at].field != NULL || use.field != NULL))
        at++;
    if (at == description->parameter_count) {
        struct variable_use *uses = arena_grow(binder->arena, (void *)description->variables, at, sizeof use);
        statement->parameter_types = arena_grow(binder->arena, statement->parameter_types, at, sizeof(uint32_t));
        uses[at] = use;
        statement->parameter_types[at] = use.type;
        description->variables = uses;
        description->parameter_count++;
    }
    struct expr model = {.kind = EXPR_PARAMETER,
                         .type = use.type,
                         .typmod = use.typmod,
                         .location = location,
                         .number = (int)at,
                         .shape = shape_with_collations(binder, use.shape, use.field_collations),
                         .collation = use.collation};
    return expr_make(binder->builder, &model, NULL, 0);
}

bool bind_variable(struct binder *binder, const PgQuery__ColumnRef *ref, bool names_column, struct expr **out)
{
    struct variable_source *source = binder->variables;
    const char *names[3];
    size_t count = ref->n_fields - NODE_IS(ref->fields[ref->n_fields - 1], A_STAR);
    if (count == 0 || count > ARRAY_COUNT(names) || (names_column && source->conflict == VARIABLE_CONFLICT_COLUMN))
        return false;
    for (size_t i = 0; i < count; i++) names[i] = node_string(ref->fields[i]);
    struct variable_use use = {0};
    *out = NULL;
    if (!source->find(source, names, count, binder->arena, &use, binder->builder->error)) {
        if (!names_column) bind_failed_at(binder, ref->location);
        return !names_column;
    }
    if (use.type == TYPE_NONE || (count < ref->n_fields && use.shape == NULL)) return false;
    if (!names_column || source->conflict == VARIABLE_CONFLICT_VARIABLE) {
        *out = variable_parameter(binder, use, ref->location);
        return true;
    }
    bind_error(binder, ref->location, "42702", "column reference \"%s\" is ambiguous", names[count - 1]);
    sql_error_detail(binder->builder->error, "It could refer to either a PL/pgSQL variable or a table column.");
    return true;
}

struct expr *bind_numbered_variable(struct binder *binder, const PgQuery__ParamRef *syntax)
{
    const char *name = arena_printf(binder->arena, "$%d", syntax->number);
    struct variable_use use = {0};
    if (!binder->variables->find(binder->variables, &name, 1, binder->arena, &use, binder->builder->error))
        return bind_failed_at(binder, syntax->location);
    if (use.type == TYPE_NONE) return bind_fail(binder, syntax->location, "42P02", "there is no parameter %s", name);
    return variable_parameter(binder, use, syntax->location);
}

/* ---- calls ---- */

/* How the arguments of a call would go to one routine's parameters. */
struct match {
    const struct relation *object;
    size_t *parameter_of; /* for each argument */
    uint32_t *types;      /* that each argument must have */
    bool spreads;         /* the last arguments are the elements of a variadic parameter */
    bool ambiguous;
};

static uint32_t variadic_element(uint32_t type)
{
    return type == TYPE_ANYARRAY             ? TYPE_ANYELEMENT
           : type == TYPE_ANYCOMPATIBLEARRAY ? TYPE_ANYCOMPATIBLE
                                             : type_element(type);
}

static size_t parameter_named(const struct routine *routine, const char *name)
{
    size_t at = 0;
    while (at < routine->parameter_count &&
           (!parameter_is_passed(routine, &routine->parameters[at]) || strcmp(routine->parameters[at].name, name) != 0))
        at++;
    return at;
}

static bool match_arguments(struct binder *binder, const PgQuery__FuncCall *syntax, const struct relation *object,
                            struct match *out)
{
    const struct routine *routine = object->routine;
    size_t count = routine->parameter_count, next = 0;
    bool *given = ARENA_ARRAY(binder->arena, bool, count);
    *out = (struct match){object, ARENA_ARRAY(binder->arena, size_t, syntax->n_args),
                          ARENA_ARRAY(binder->arena, uint32_t, syntax->n_args + 1)};
    for (size_t i = 0; i < syntax->n_args; i++) {
        while (next < count && !parameter_is_passed(routine, &routine->parameters[next])) next++;
        bool named = NODE_IS(syntax->args[i], NAMED_ARG_EXPR);
        size_t at = named ? parameter_named(routine, syntax->args[i]->named_arg_expr->name) : next;
        if (at == count) return false;
        bool spread = routine->parameters[at].mode == MODE_VARIADIC && !syntax->func_variadic;
        if (spread ? named : given[at]) return false;
        given[at] = true;
        out->parameter_of[i] = at;
        out->types[i] = spread ? variadic_element(routine->parameters[at].type) : routine->parameters[at].type;
        out->spreads |= spread;
        next += !spread && !named;
    }
    for (size_t i = 0; i < count; i++)
        if (!given[i] && parameter_is_passed(routine, &routine->parameters[i]) &&
            routine->parameters[i].default_sql == NULL)
            return false;
    return true;
}

/* Of routines that take the same types, the one earlier in the path wins, and then the one that is not variadic. */
static size_t add_match(struct match *matches, size_t count, struct match match, size_t argument_count)
{
    for (struct match *other = matches; other < matches + count; other++) {
        if (memcmp(other->types, match.types, argument_count * sizeof *match.types) != 0) continue;
        if (other->object->namespace_oid != match.object->namespace_oid) return count;
        if (other->spreads == match.spreads) other->ambiguous = true;
        else if (other->spreads) *other = match;
        return count;
    }
    matches[count] = match;
    return count + 1;
}

/* Gives the call one argument for each passed parameter, in their order. */
static bool arrange_arguments(struct binder *binder, const struct match *match, struct expr_list written,
                              struct plan_call *call)
{
    const struct routine *routine = match->object->routine;
    uint32_t *types = ARENA_ARRAY(binder->arena, uint32_t, routine->parameter_count + 1);
    for (size_t p = 0; p < routine->parameter_count; p++) {
        const struct routine_parameter *parameter = &routine->parameters[p];
        struct expr_list own = {0};
        if (!parameter_is_passed(routine, parameter)) continue;
        for (size_t i = 0; i < written.count; i++)
            if (match->parameter_of[i] == p) expr_list_add(binder->builder, &own, written.items[i]);
        struct expr *value;
        if (own.count == 0) {
            const struct relation *holder = binder->holder;
            if (holder == NULL || privileges_owner_grant(holder) == NULL) bind_enter_holder(binder, match->object);
            value = bind_stored_expr(binder, parameter->default_sql, NULL);
            binder->holder = holder;
            uint32_t type = routine_actual_type(routine, parameter->type, types);
            if (value != NULL && type != TYPE_NONE && type_is_polymorphic(parameter->type) && expr_is_null(value))
                value = expr_constant(binder->builder, type, value_null()); /* a bare NULL is stored as text */
            value = type != TYPE_NONE ? bind_assign(binder, value, type, -1, parameter->name)
                                      : bind_known(binder, value);
        } else if (parameter->mode == MODE_VARIADIC && match->spreads) {
            value = expr_node(binder->builder, EXPR_ARRAY, type_array_of(own.items[0]->type), own.items, own.count);
        } else {
            value = own.items[0];
        }
        if (value == NULL) return false;
        types[call->args.count] = value->type;
        expr_list_add(binder->builder, &call->args, value);
    }
    call->argument_count = call->args.count;
    call->resolved.argument_types = types;
    return true;
}

/* An argument is cast to its parameter's domain only when the routine runs, but has that domain's collation at once. */
static void take_parameter_collations(struct binder *binder, const struct routine *routine, struct expr_list args)
{
    for (size_t p = 0, i = 0; p < routine->parameter_count && i < args.count; p++) {
        const struct routine_parameter *parameter = &routine->parameters[p];
        if (!parameter_is_passed(routine, parameter)) continue;
        if (args.items[i]->typmod != parameter->domain)
            args.items[i] = bind_with_domain_collation(binder, args.items[i], parameter->domain);
        i++;
    }
}

static bool is_in_from(const struct binder *binder)
{
    const char *clause = binder->scope != NULL ? binder->scope->clause.name : NULL;
    return clause != NULL && strcmp(clause, "functions in FROM") == 0;
}

/* A polymorphic output has the collation of the arguments. PostgreSQL does this only for a call in FROM. */
static void give_outputs_collation(const struct routine *routine, struct function_column *columns, uint32_t collation)
{
    for (size_t p = 0; p < routine->parameter_count; p++) {
        if (!parameter_is_output(&routine->parameters[p])) continue;
        if (type_is_polymorphic(routine->parameters[p].type) && type_is_collatable(columns->type))
            columns->collation = collation != COLLATION_DEFAULT ? collation : 0;
        columns++;
    }
}

static bool describe_routine(struct binder *binder, const struct match *match, struct plan_call *call)
{
    const struct routine *routine = match->object->routine;
    if (bind_derives_all_collations(binder)) take_parameter_collations(binder, routine, call->args);
    uint32_t collation = expr_common_collation(call->args.items, call->args.count, NULL);
    if (collation == COLLATION_MISMATCH)
        return bind_false(binder, -1, "42P21", "collation mismatch between explicit collations");
    /* As in PostgreSQL, a resolved body has had its collations since it was created. */
    if (collation != COLLATION_UNDECIDED && (collation != COLLATION_DEFAULT || bind_derives_all_collations(binder)) &&
        !routine->body_resolved)
        ((struct function *)call->resolved.function)->collation = collation;
    if (!(routine->step_oid != 0 ? aggregate_describe_call : routine_describe_call)(&binder->builder->context, routine,
                                                                                    &call->resolved)) {
        bind_failed_at(binder, -1);
        return false;
    }
    if (call->resolved.function->columns != NULL && call->resolved.result_type == TYPE_RECORD &&
        routine->result_relation == 0 && is_in_from(binder) && bind_derives_all_collations(binder))
        give_outputs_collation(routine, (struct function_column *)call->resolved.function->columns, collation);
    if (routine->volatility != ROUTINE_IMMUTABLE && routine_body_is_immutable(binder, match->object))
        ((struct function *)call->resolved.function)->flags &= ~(unsigned)(FUNCTION_STABLE | FUNCTION_VOLATILE);
    binder->statement->description.calls_routines = true;
    binder->statement->description.calls_volatile |= (call->resolved.function->flags & FUNCTION_VOLATILE) != 0;
    return true;
}

static bool bind_written_arguments(struct binder *binder, const PgQuery__FuncCall *syntax, struct expr_list *out,
                                   uint32_t *out_types)
{
    for (size_t i = 0; i < syntax->n_args; i++) {
        bool named = NODE_IS(syntax->args[i], NAMED_ARG_EXPR);
        if (!named && i > 0 && NODE_IS(syntax->args[i - 1], NAMED_ARG_EXPR))
            return bind_false(binder, syntax->location, "42601", "positional argument cannot follow named argument");
        struct expr *argument = bind_expr(binder, named ? syntax->args[i]->named_arg_expr->arg : syntax->args[i]);
        if (argument == NULL) return false;
        expr_list_add(binder->builder, out, argument);
        out_types[i] = argument->type;
    }
    return true;
}

bool bind_may_call_routine(struct binder *binder, const PgQuery__FuncCall *syntax)
{
    struct sql_txn *txn = binder->builder->txn;
    ASSERT(syntax->n_funcname == 1);
    if (txn == NULL || txn->names.view == NULL || binder->view_depth > 0 || binder->is_stored) return false;
    size_t count;
    const struct relation *const *objects = schema_find_routines(&txn->names, binder->arena, NULL,
                                                                 node_string(syntax->funcname[0]), &count);
    struct match match;
    for (size_t i = 0; i < count; i++)
        if (match_arguments(binder, syntax, objects[i], &match)) return true;
    return false;
}

bool bind_routine_call(struct binder *binder, const PgQuery__FuncCall *syntax, bool is_call, struct plan_call *out)
{
    const char *name = node_string(syntax->funcname[syntax->n_funcname - 1]);
    const char *schema = syntax->n_funcname > 1 ? node_string(syntax->funcname[syntax->n_funcname - 2]) : NULL;
    struct sql_txn *txn = binder->builder->txn;
    /* Stored text gives each routine its schema, so a bare name there is a built-in function. */
    if (txn == NULL || txn->names.view == NULL || (schema == NULL && (binder->view_depth > 0 || binder->is_stored)))
        return true;
    size_t found, count = 0;
    const struct relation *const *objects = schema_find_routines(&txn->names, binder->arena, schema, name, &found);
    struct match *matches = ARENA_ARRAY(binder->arena, struct match, found), match;
    for (size_t i = 0; i < found; i++)
        if (match_arguments(binder, syntax, objects[i], &match))
            count = add_match(matches, count, match, syntax->n_args);
    if (count == 0 && !is_call && (found == 0 || function_named(name) != NULL)) return true;

    struct function *functions = ARENA_ARRAY(binder->arena, struct function, count);
    for (size_t i = 0; i < count; i++)
        functions[i] = (struct function){.name = arena_strdup(binder->arena, name),
                                         .flags = FUNCTION_ROUTINE,
                                         .result = TYPE_VOID,
                                         .variant = (int)matches[i].object->oid,
                                         .routine_parameters = matches[i].types};
    struct expr_list written = {0};
    uint32_t *types = ARENA_ARRAY(binder->arena, uint32_t, syntax->n_args);
    if (!bind_written_arguments(binder, syntax, &written, types)) return false;
    if (!bind_choose_function(binder, syntax, is_call, functions, count, types, &out->resolved)) return false;
    if (out->resolved.function == NULL) return true;
    for (size_t i = 0; i < written.count; i++)
        written.items[i] = bind_coerce(binder, written.items[i], out->resolved.argument_types[i], -1, CAST_IMPLICIT);
    if (binder->builder->failed) return false;
    if ((out->resolved.function->flags & FUNCTION_ROUTINE) == 0) {
        out->args = written;
        out->argument_count = written.count;
        return true;
    }
    match = matches[out->resolved.function - functions];
    const struct routine *routine = match.object->routine;
    if (match.ambiguous) return bind_false(binder, syntax->location, "42725", "function %s is not unique", name);
    if (routine->is_procedure != is_call) {
        bind_error(binder, syntax->location, "42809", "%s is %sa procedure",
                   routine_signature(&binder->builder->context, match.object), is_call ? "not " : "");
        return sql_hint(binder->builder->error,
                        is_call ? "To call a function, use SELECT." : "To call a procedure, use CALL.");
    }
    if (routine->result == TYPE_TRIGGER || routine->result == TYPE_EVENT_TRIGGER)
        return bind_false(binder, syntax->location, "0A000", "trigger functions can only be called as triggers");
    struct note *note = bind_note(binder, syntax);
    if (note != NULL) note->routine = match.object;
    if (txn->names.called != NULL && binder->view_depth == 0)
        buf_put(txn->names.called, &match.object->oid, sizeof(uint32_t));
    if (!bind_check_schema_of(binder, match.object, syntax->location) ||
        !arrange_arguments(binder, &match, written, out) || !describe_routine(binder, &match, out))
        return false;
    /* Defaults have no say in the result's collation, so they are given the one that it must get from them. */
    uint32_t declared = bind_declared_collation(binder, &out->resolved, written);
    for (size_t i = 0; declared != 0 && i < out->args.count; i++)
        if (type_is_collatable(out->args.items[i]->type))
            out->args.items[i] = bind_with_collation(binder, out->args.items[i], declared);
    return true;
}

bool bind_known_routine(struct binder *binder, uint32_t oid, const uint32_t *types, struct expr_list args,
                        struct resolved_call *out)
{
    const struct relation *object = schema_object(&binder->builder->txn->names, oid);
    ASSERT(object != NULL && object->routine != NULL);
    struct function *function = ARENA_NEW(binder->arena, struct function);
    uint32_t *copies = arena_copy(binder->arena, types, args.count * sizeof *types);
    *function = (struct function){.name = arena_strdup(binder->arena, object->name),
                                  .flags = FUNCTION_ROUTINE,
                                  .result = TYPE_VOID,
                                  .variant = (int)oid,
                                  .routine_parameters = copies};
    struct plan_call call = {.resolved = {function, TYPE_VOID, copies}, .args = args, .argument_count = args.count};
    if (!describe_routine(binder, &(struct match){object}, &call)) return false;
    *out = call.resolved;
    out->function = bind_owned_call(binder, out->function);
    return true;
}

struct expr *bind_routine_result(struct binder *binder, const struct plan_call *call)
{
    struct expr *expr = expr_call(binder->builder, EXPR_CALL, &call->resolved, call->args.items, call->args.count);
    const struct function_column *columns = call->resolved.function->columns;
    if (expr != NULL && (call->resolved.function->flags & FUNCTION_ROUTINE) != 0)
        expr->typmod = schema_object(&binder->builder->txn->names, (uint32_t)call->resolved.function->variant)
                           ->routine->result_domain;
    uint32_t collation = expr != NULL && type_is_collatable(expr->type) ? bind_call_collation(binder, call) : 0;
    if (collation != 0) expr->collation = collation;
    if (expr == NULL || columns == NULL) return expr;
    struct record_shape *shape = ARENA_NEW(binder->arena, struct record_shape);
    while (columns[shape->count].name != NULL) shape->count++;
    shape->names = ARENA_ARRAY(binder->arena, const char *, shape->count);
    shape->types = ARENA_ARRAY(binder->arena, uint32_t, shape->count);
    struct bytes collations = {0};
    for (size_t i = 0; i < shape->count; i++) {
        shape->names[i] = columns[i].name;
        shape->types[i] = columns[i].type;
        field_collation_set(binder->arena, &collations, shape->count, i, columns[i].collation);
    }
    expr->shape = shape_with_collations(binder, shape, collations);
    return expr;
}

const char *bind_routine_column_name(struct binder *binder, const struct expr *expr)
{
    const struct pending_calls *sets = &binder->scope->sets;
    const struct function *function = expr->kind == EXPR_COLUMN && sets->count != 0
                                          ? sets->items[sets->count - 1].call.resolved.function
                                          : expr->function;
    if (function == NULL || (function->flags & FUNCTION_ROUTINE) == 0) return NULL;
    const struct routine *routine = schema_object(&binder->builder->txn->names, (uint32_t)function->variant)->routine;
    for (size_t i = 0; i < routine->parameter_count; i++)
        if (parameter_is_output(&routine->parameters[i]) && *routine->parameters[i].name != 0)
            return routine->parameters[i].name;
    return NULL;
}

bool bind_procedure_call(struct binder *binder, const PgQuery__CallStmt *syntax, struct bound_query *out)
{
    struct builder *builder = binder->builder;
    struct scope scope = {.clause = {"CALL arguments", .no_subqueries = true}};
    struct plan_call call = {0};
    binder->scope = &scope;
    bool ok = bind_routine_call(binder, syntax->funccall, true, &call);
    binder->scope = NULL;
    struct expr *result = ok && call.resolved.function != NULL ? bind_routine_result(binder, &call) : NULL;
    if (result == NULL) return false;
    binder->statement->description.procedure_oid = (uint32_t)call.resolved.function->variant;
    struct plan_mapper once = {builder, plan_one_row(builder)};
    struct expr *column = plan_mapper_column(&once, result);
    struct plan_mapper fields = {builder, plan_mapper_finish(&once)};
    column->shape = result->shape;
    for (size_t i = 0; result->shape != NULL && i < result->shape->count; i++)
        named_columns_add(
            binder, &out->results,
            (struct named_column){result->shape->names[i], plan_mapper_column(&fields, bind_field(binder, column, i))});
    if (result->shape == NULL) named_columns_add(binder, &out->results, (struct named_column){"", column});
    out->plan = plan_mapper_finish(&fields);
    return true;
}
