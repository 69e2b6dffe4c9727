/* routine.c - finds routines, and derives the types of their calls.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/objects/routine.h"

#include "scalar/value/range.h"
#include "sql/catalog/names/overloads.h"
#include "sql/catalog/names/user_types.h"
#include "sql/catalog/txn/txn.h"

enum form { NOT_POLYMORPHIC, ELEMENT, ARRAY, RANGE, MULTIRANGE };

static enum form form_of(uint32_t type)
{
    switch (type) {
    case TYPE_ANYELEMENT:
    case TYPE_ANYNONARRAY:
    case TYPE_ANYENUM:
    case TYPE_ANYCOMPATIBLE:
    case TYPE_ANYCOMPATIBLENONARRAY: return ELEMENT;
    case TYPE_ANYARRAY:
    case TYPE_ANYCOMPATIBLEARRAY: return ARRAY;
    case TYPE_ANYRANGE:
    case TYPE_ANYCOMPATIBLERANGE: return RANGE;
    case TYPE_ANYMULTIRANGE:
    case TYPE_ANYCOMPATIBLEMULTIRANGE: return MULTIRANGE;
    default: return NOT_POLYMORPHIC;
    }
}

bool type_is_polymorphic(uint32_t type) { return form_of(type) != NOT_POLYMORPHIC; }

static bool is_compatible_family(uint32_t type) { return type >= TYPE_ANYCOMPATIBLEMULTIRANGE; }

uint32_t routine_actual_type(const struct routine *routine, uint32_t declared, const uint32_t *argument_types)
{
    enum form wanted = form_of(declared);
    if (wanted == NOT_POLYMORPHIC) return declared;
    for (size_t i = 0; argument_types != NULL && i < routine->parameter_count; i++) {
        if (!parameter_is_passed(routine, &routine->parameters[i])) continue;
        uint32_t own = routine->parameters[i].type, actual = *argument_types++;
        enum form form = form_of(own);
        const struct range_kind *kind = form >= RANGE ? range_kind_of(actual) : NULL;
        if (actual == TYPE_NONE || form == NOT_POLYMORPHIC ||
            is_compatible_family(own) != is_compatible_family(declared) || (kind == NULL && MAX(form, wanted) >= RANGE))
            continue;
        if (kind != NULL && wanted >= RANGE) return wanted == RANGE ? kind->range : kind->multirange;
        if (form == wanted) return actual;
        uint32_t element = kind != NULL ? kind->element : form == ARRAY ? type_element(actual) : actual;
        return wanted == ARRAY ? type_array_of(element) : element;
    }
    return TYPE_NONE;
}

size_t routine_input_types(const struct routine *routine, uint32_t out[FUNCTION_ARGUMENTS_MAX])
{
    size_t count = 0;
    for (size_t i = 0; i < routine->parameter_count && count < FUNCTION_ARGUMENTS_MAX; i++)
        if (parameter_is_input(&routine->parameters[i]))
            out[count++] = type_declared(routine->parameters[i].type, routine->parameters[i].domain);
    return count;
}

const struct function_column *routine_result_columns(struct sql_names *names, const struct routine *routine,
                                                     const uint32_t *argument_types, struct arena *arena)
{
    uint32_t result = routine_actual_type(routine, routine->result, argument_types);
    uint32_t table_oid = type_is_composite(result) ? type_object(result) : routine->result_relation;
    const struct relation *table = table_oid != 0 ? schema_object(names, table_oid) : NULL;
    size_t count = 0, room = table != NULL ? table->column_count : routine->parameter_count;
    struct function_column *columns = ARENA_ARRAY(arena, struct function_column, room + 1);
    for (; table != NULL && count < room; count++)
        columns[count] = (struct function_column){arena_strdup(arena, table->columns[count].name),
                                                  table->columns[count].type, table->columns[count].collation};
    if (table != NULL) return columns;
    for (size_t i = 0; i < room; i++) {
        const struct routine_parameter *parameter = &routine->parameters[i];
        if (!parameter_is_output(parameter)) continue;
        columns[count].name = *parameter->name != 0 ? arena_strdup(arena, parameter->name)
                                                    : arena_printf(arena, "column%zu", count + 1);
        columns[count].collation = domain_collation(names, parameter->domain);
        columns[count++].type = routine_actual_type(routine, parameter->type, argument_types);
    }
    return count > (routine->is_procedure ? 0 : 1) ? columns : NULL;
}

static const struct routine_runner *registered_runner;

void routine_runner_register(const struct routine_runner *runner) { registered_runner = runner; }

const struct routine_runner *routine_runner(void)
{
    ASSERT(registered_runner != NULL && "sql_register_built_ins was not called");
    return registered_runner;
}

bool routine_describe_call(struct sql_context *context, const struct routine *routine, struct resolved_call *call)
{
    struct function *function = (struct function *)call->function;
    function->kind = routine->returns_set ? FUNCTION_SET : FUNCTION_SCALAR;
    function->flags |= FUNCTION_SESSION | (routine->strict ? 0u : FUNCTION_TAKES_NULL) |
                       (routine->volatility == ROUTINE_VOLATILE ? FUNCTION_VOLATILE
                        : routine->volatility == ROUTINE_STABLE ? FUNCTION_STABLE
                                                                : 0u);
    function->scalar = routine_runner()->call;
    function->next = routine_runner()->next;
    function->columns = routine_result_columns(&context->txn->names, routine, call->argument_types, context->arena);
    call->result_type = routine_actual_type(routine, routine->result, call->argument_types);
    return call->result_type != TYPE_NONE ||
           sql_fail(context->error, "42804", "could not determine polymorphic type because input has type unknown");
}

const char *routine_signature(struct sql_context *context, const struct relation *object)
{
    uint32_t types[FUNCTION_ARGUMENTS_MAX];
    const char *list = "";
    for (size_t i = 0, count = routine_input_types(object->routine, types); i < count; i++)
        list = arena_printf(context->arena, "%s%s%s", list, i > 0 ? "," : "", type_format(context, types[i], -1));
    return arena_printf(context->arena, "%s(%s)", object->name, list);
}

const struct relation *schema_find_routine(struct sql_names *names, struct arena *arena, const char *namespace_name,
                                           const char *name, const uint32_t *input_types, size_t count)
{
    const struct overload *found = overload_taking(
        overloads_named(names, arena, namespace_name, name, OVERLOAD_FUNCTION), input_types, count);
    return found != NULL ? found->object : NULL;
}

const char *trigger_event_name(unsigned event)
{
    return event == TRIGGER_INSERT   ? "INSERT"
           : event == TRIGGER_UPDATE ? "UPDATE"
           : event == TRIGGER_DELETE ? "DELETE"
                                     : "TRUNCATE";
}

struct trigger *trigger_named(const struct relation *table, const char *name)
{
    for (size_t i = 0; i < table->trigger_count; i++)
        if (strcmp(table->triggers[i].name, name) == 0) return &table->triggers[i];
    return NULL;
}

const char *trigger_timing_name(const struct trigger *trigger)
{
    return (trigger->type & TRIGGER_BEFORE) != 0    ? "BEFORE"
           : (trigger->type & TRIGGER_INSTEAD) != 0 ? "INSTEAD OF"
                                                    : "AFTER";
}
