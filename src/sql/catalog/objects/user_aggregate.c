/* user_aggregate.c - runs users' aggregates.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An aggregate is a transition function and perhaps a final function, each a routine or built in. It never runs in
 * phases, so its state stays on one node. */
#include "scalar/func/registry.h"
#include "sql/catalog/names/overloads.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/roles/past_grants.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/txn/txn.h"

struct user_aggregate {
    struct aggregate class;
    struct resolved_call step, final; /* final.function may be NULL */
    uint32_t state_type;
    const char *initial_state;
};

/* The values of a group's state. STATE_MEMORY is the room for the bytes of STATE_VALUE, and is used again for each row. */
enum { STATE_PHASE, STATE_VALUE, STATE_MEMORY, STATE_COUNT };
enum { PHASE_NEW, PHASE_WITHOUT_VALUE, PHASE_RUNNING };

static const struct user_aggregate *aggregate_of(const struct call *call)
{
    return CONTAINER_OF(call->function->aggregate, struct user_aggregate, class);
}

static bool keep_state(struct call *call, struct value *state, struct value value)
{
    struct value *memory = &state[STATE_MEMORY];
    state[STATE_VALUE] = value;
    if (value.n == 0) return true;
    if (value.n > memory->n) {
        uint32_t room = value.n + value.n / 2;
        if (!arena_check(call->state_arena, room, call->context->error)) return false;
        *memory = (struct value){.p = arena_alloc(call->state_arena, room), .n = room};
    }
    state[STATE_VALUE].p = memmove((void *)memory->p, value.p, value.n);
    return sql_work(call->context, value.n);
}

/* As in PostgreSQL, it is the aggregate's owner who must be allowed to call its functions. */
static bool check_owner_may_call(struct sql_context *context, const struct routine *aggregate, uint32_t oid)
{
    struct sql_txn *txn = context->txn;
    const struct relation *part = oid >= OID_FIRST_USER ? schema_object(&txn->names, oid) : NULL;
    if (part == NULL || !privileges_are_enforced(txn) ||
        !(part->routine->restricted || grants_present_form(txn, part)->routine->restricted))
        return true;
    if (privileges_role_id(txn, aggregate->owner) != aggregate->owner_role) /* the owner is gone */
        return privileges_check_execute(txn, part, context->error);
    return privileges_role_administers(txn, aggregate->owner) ||
           (privileges_of_user(txn, aggregate->owner, privileges_object(txn, part)) & MAY_EXECUTE) != 0 ||
           sql_fail(context->error, "42501", "permission denied for function %s", part->name);
}

static bool check_execute(struct sql_context *context, const struct relation *object)
{
    return privileges_check_execute(context->txn, object, context->error) &&
           check_owner_may_call(context, object->routine, object->routine->step_oid) &&
           check_owner_may_call(context, object->routine, object->routine->final_oid);
}

static bool first_state(struct call *call, struct value *out)
{
    const struct user_aggregate *aggregate = aggregate_of(call);
    const struct relation *object = schema_object(&call->context->txn->names, (uint32_t)call->function->variant);
    *out = value_null();
    return (object == NULL || check_execute(call->context, object)) &&
           (aggregate->initial_state == NULL ||
            value_from_text(call->context, aggregate->state_type, -1, bytes_str(aggregate->initial_state), out));
}

static bool apply(const struct call *outer, const struct resolved_call *resolved, const struct value *arguments,
                  size_t count, struct value *out)
{
    struct call call = {outer->context, resolved->function, resolved->argument_types, count, resolved->result_type};
    return function_call(&call, arguments, out);
}

/* A strict transition function skips the rows that have a NULL, and without an initial state it starts from the first other. */
static bool take_row(struct call *call, struct value *state, const struct value *arguments)
{
    const struct user_aggregate *aggregate = aggregate_of(call);
    bool strict = (aggregate->step.function->flags & FUNCTION_TAKES_NULL) == 0;
    struct value inputs[FUNCTION_PARAMETERS_MAX], next;
    if (state[STATE_PHASE].i == PHASE_NEW) {
        if (!first_state(call, &next) || !keep_state(call, state, next)) return false;
        state[STATE_PHASE].i = next.null ? PHASE_WITHOUT_VALUE : PHASE_RUNNING;
    }
    inputs[0] = state[STATE_VALUE];
    for (size_t i = 0; i < call->argument_count; i++) {
        if (strict && arguments[i].null) return true;
        inputs[1 + i] = arguments[i];
    }
    bool starts = strict && state[STATE_PHASE].i == PHASE_WITHOUT_VALUE;
    state[STATE_PHASE].i = PHASE_RUNNING;
    if (starts) return keep_state(call, state, arguments[0]);
    return apply(call, &aggregate->step, inputs, 1 + call->argument_count, &next) && keep_state(call, state, next);
}

static bool step(struct call *call, struct value *state, const struct value *arguments)
{
    struct arena *scratch = call->context->arena;
    struct arena_mark mark = arena_mark(scratch);
    ASSERT(scratch != call->state_arena);
    ASSERT(call->argument_count < FUNCTION_PARAMETERS_MAX);
    bool ok = take_row(call, state, arguments);
    arena_release(scratch, mark);
    return ok;
}

static bool finish(struct call *call, const struct value *state, struct value *out)
{
    const struct user_aggregate *aggregate = aggregate_of(call);
    struct value last = state[STATE_VALUE];
    if (state[STATE_PHASE].i == PHASE_NEW && !first_state(call, &last)) return false;
    *out = last;
    return aggregate->final.function == NULL || apply(call, &aggregate->final, &last, 1, out);
}

/* ---- resolving ---- */

static bool is_candidate(const struct relation *object, size_t count, uint32_t *out_types)
{
    const struct routine *routine = object->routine;
    return routine_input_types(routine, out_types) == count && !routine->is_procedure && routine->step_oid == 0;
}

bool aggregate_find_function(struct sql_context *context, uint32_t oid, const char *schema, const char *name,
                             const uint32_t *types, size_t count, struct resolved_call *out)
{
    struct sql_names *names = &context->txn->names;
    const struct relation *known = oid >= OID_FIRST_USER ? schema_object(names, oid) : NULL;
    size_t found = known != NULL, candidates = 0;
    const struct relation *const *objects = oid != 0
                                                ? &known
                                                : schema_find_routines(names, context->arena, schema, name, &found);
    struct function *functions = ARENA_ARRAY(context->arena, struct function, found + 1);
    for (size_t i = 0; i < found; i++) {
        uint32_t *parameters = ARENA_ARRAY(context->arena, uint32_t, FUNCTION_ARGUMENTS_MAX + 1);
        if (!is_candidate(objects[i], count, parameters)) continue;
        functions[candidates++] = (struct function){.name = arena_strdup(context->arena, objects[i]->name),
                                                    .flags = FUNCTION_ROUTINE,
                                                    .result = TYPE_VOID,
                                                    .variant = (int)objects[i]->oid,
                                                    .routine_parameters = parameters};
    }
    if (known != NULL) name = known->name;
    if (name == NULL) {
        (void)sql_txn_stale(context->txn, context->error);
        return false;
    }
    struct user_choices choices = {functions, candidates, .without_built_in = known != NULL};
    if (oid == 0) choices.order = overload_order(names, context->arena, schema, false);
    if (!function_resolve_with(context, name, choices, types, count, out) ||
        ((out->function->flags & FUNCTION_ROUTINE) != 0 &&
         !routine_describe_call(context, schema_object(names, (uint32_t)out->function->variant)->routine, out)))
        return false;
    if (out->function->kind != FUNCTION_SCALAR || strcmp(out->function->name, name) != 0)
        return sql_fail(context->error, "42804", "function %s does not return one value for each call", name);
    for (size_t i = 0; i < count; i++)
        if (out->argument_types[i] != types[i] && (types[i] != TYPE_VARCHAR || out->argument_types[i] != TYPE_TEXT))
            return sql_fail(context->error, "42804", "function %s requires run-time type coercion", name);
    return true;
}

static void adopt_part(const struct function *aggregate, const struct function *part)
{
    if (part == NULL || (part->flags & FUNCTION_ROUTINE) == 0) return;
    ((struct function *)part)->collation = aggregate->collation;
    ((struct function *)part)->flags |= FUNCTION_OF_AGGREGATE;
}

bool aggregate_describe_call(struct sql_context *context, const struct routine *routine, struct resolved_call *call)
{
    struct function *function = (struct function *)call->function;
    struct user_aggregate *aggregate = ARENA_NEW(context->arena, struct user_aggregate);
    uint32_t types[FUNCTION_PARAMETERS_MAX] = {routine_actual_type(routine, routine->state_type, call->argument_types)};
    if (types[0] == TYPE_NONE)
        return sql_fail(context->error, "42804", "could not determine the type of the aggregate's state");
    for (size_t i = 0; i < routine->parameter_count; i++) types[1 + i] = call->argument_types[i];
    *aggregate = (struct user_aggregate){{STATE_COUNT, step, NULL, finish}, .state_type = types[0]};
    if (routine->initial_state != NULL) aggregate->initial_state = arena_strdup(context->arena, routine->initial_state);
    if (!aggregate_find_function(context, routine->step_oid, NULL, routine->step_name, types,
                                 1 + routine->parameter_count, &aggregate->step) ||
        (routine->final_oid != 0 &&
         !aggregate_find_function(context, routine->final_oid, NULL, routine->final_name, types, 1, &aggregate->final)))
        return false;
    if (aggregate->step.result_type != types[0] &&
        (type_category(types[0]) != 'S' || aggregate->step.result_type != TYPE_TEXT))
        return sql_fail(context->error, "42804", "return type of transition function %s is not %s",
                        aggregate->step.function->name, type_format(context, types[0], -1));
    if ((aggregate->step.function->flags & FUNCTION_TAKES_NULL) == 0 && routine->initial_state == NULL &&
        types[1] != types[0])
        return sql_fail(
            context->error, "42P13",
            "must not omit initial value when transition function is strict and transition type is not compatible with input type");
    unsigned flags = aggregate->step.function->flags | (routine->final_oid != 0 ? aggregate->final.function->flags : 0);
    adopt_part(function, aggregate->step.function);
    adopt_part(function, aggregate->final.function);
    function->kind = FUNCTION_AGGREGATE;
    function->flags |= FUNCTION_SESSION | FUNCTION_TAKES_NULL | (flags & (FUNCTION_STABLE | FUNCTION_VOLATILE));
    function->aggregate = &aggregate->class;
    call->result_type = routine->final_oid != 0 ? aggregate->final.result_type : types[0];
    return true;
}
