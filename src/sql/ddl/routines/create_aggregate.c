/* create_aggregate.c - CREATE AGGREGATE.
 * SPDX-License-Identifier: Apache-2.0 */
#include <strings.h>

#include "scalar/func/registry.h"
#include "scalar/value/range.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/ddl/routines/routine.h"

enum { OID_BUILT_IN = 1 };

struct aggregate_options {
    const PgQuery__Node *step, *final, *state_type, *initial_state, *base_type, *parallel;
};

/* These only offer faster ways to the same result. */
static bool is_optimization(const char *name)
{
    static const char *const names[] = {
        "sspace",  "combinefunc", "serialfunc",       "deserialfunc",      "msfunc",    "minvfunc",         "mstype",
        "msspace", "mfinalfunc",  "mfinalfunc_extra", "mfinalfunc_modify", "minitcond", "finalfunc_modify", "sortop"};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        if (strcmp(names[i], name) == 0) return true;
    return false;
}

static bool read_options(struct ddl *ddl, const PgQuery__DefineStmt *node, struct aggregate_options *out)
{
    for (size_t i = 0; i < node->n_definition; i++) {
        const PgQuery__DefElem *option = node->definition[i]->def_elem;
        const char *name = option->defname;
        if (strcmp(name, "sfunc") == 0 || strcmp(name, "sfunc1") == 0) out->step = option->arg;
        else if (strcmp(name, "stype") == 0 || strcmp(name, "stype1") == 0) out->state_type = option->arg;
        else if (strcmp(name, "initcond") == 0 || strcmp(name, "initcond1") == 0) out->initial_state = option->arg;
        else if (strcmp(name, "finalfunc") == 0) out->final = option->arg;
        else if (strcmp(name, "basetype") == 0) out->base_type = option->arg;
        else if (strcmp(name, "parallel") == 0) out->parallel = option->arg;
        else if (!is_optimization(name))
            return sql_fail(ddl->err, "0A000", "the option %s of an aggregate is not supported", name);
    }
    if (out->state_type == NULL) return sql_fail(ddl->err, "42P13", "aggregate stype must be specified");
    return out->step != NULL || sql_fail(ddl->err, "42P13", "aggregate sfunc must be specified");
}

/* The grammar gives a name as a type's name, or as a string if it is in quotes. */
static PgQuery__TypeName *name_in(struct ddl *ddl, const PgQuery__Node *node)
{
    if (NODE_IS(node, TYPE_NAME)) return node->type_name;
    if (!NODE_IS(node, STRING)) {
        sql_error_set(ddl->err, "42601", "an option of the aggregate requires a name");
        return NULL;
    }
    PgQuery__TypeName name = PG_QUERY__TYPE_NAME__INIT;
    name.names = arena_copy(ddl->arena, &node, sizeof(PgQuery__Node *));
    name.n_names = 1;
    return arena_copy(ddl->arena, &name, sizeof name);
}

static const char *text_in(struct ddl *ddl, const PgQuery__Node *node)
{
    if (NODE_IS(node, INTEGER)) return arena_printf(ddl->arena, "%d", node->integer->ival);
    if (NODE_IS(node, FLOAT)) return node->float_->fval;
    const PgQuery__TypeName *name = name_in(ddl, node);
    return name != NULL ? string_of(name->names[name->n_names - 1]) : NULL;
}

static bool add_parameters(struct ddl *ddl, struct relation *object, const PgQuery__DefineStmt *node,
                           const PgQuery__Node *base_type)
{
    if (node->oldstyle) {
        PgQuery__FunctionParameter parameter = PG_QUERY__FUNCTION_PARAMETER__INIT;
        if (base_type == NULL) return sql_fail(ddl->err, "42P13", "aggregate input type must be specified");
        if ((parameter.arg_type = name_in(ddl, base_type)) == NULL) return false;
        return strcasecmp(string_of(parameter.arg_type->names[0]), "any") == 0 ||
               routine_add_parameter(ddl, object, &parameter);
    }
    if (base_type != NULL)
        return sql_fail(ddl->err, "42P13", "basetype is redundant with aggregate input type specification");
    if (node->args[1]->integer->ival >= 0) return sql_unsupported(ddl->err, "an ordered-set aggregate");
    size_t count = NODE_IS(node->args[0], LIST) ? node->args[0]->list->n_items : 0;
    if (count >= FUNCTION_PARAMETERS_MAX)
        return sql_fail(ddl->err, "54023", "aggregates cannot have more than %d arguments",
                        FUNCTION_PARAMETERS_MAX - 1);
    for (size_t i = 0; i < count; i++)
        if (!routine_add_parameter(ddl, object, node->args[0]->list->items[i]->function_parameter)) return false;
    return true;
}

/* A polymorphic aggregate is checked with a type that hardly any but a polymorphic function takes. */
static uint32_t example_of(uint32_t type)
{
    if (type == TYPE_ANYRANGE || type == TYPE_ANYCOMPATIBLERANGE) return TYPE_INT4RANGE;
    if (type == TYPE_ANYMULTIRANGE || type == TYPE_ANYCOMPATIBLEMULTIRANGE) return TYPE_INT4MULTIRANGE;
    if (type == TYPE_ANYARRAY || type == TYPE_ANYCOMPATIBLEARRAY) return type_array_of(TYPE_TID);
    return type_is_polymorphic(type) ? TYPE_TID : type;
}

static bool set_function(struct ddl *ddl, struct relation *object, const PgQuery__Node *node, const uint32_t *types,
                         size_t count, uint32_t *out_oid, const char **out_name, struct resolved_call *out)
{
    const PgQuery__TypeName *written = name_in(ddl, node);
    if (written == NULL) return false;
    PgQuery__RangeVar name = ddl_name_of(written->names, written->n_names);
    if (!aggregate_find_function(&ddl->txn->context, 0, name.schemaname, name.relname, types, count, out)) return false;
    bool built_in = (out->function->flags & FUNCTION_ROUTINE) == 0;
    *out_oid = built_in ? OID_BUILT_IN : (uint32_t)out->function->variant;
    *out_name = built_in ? object_text(object, name.relname) : NULL;
    return built_in || (privileges_check_schema_of(ddl->txn, ddl_object(ddl, *out_oid), ddl->err) &&
                        privileges_check_execute(ddl->txn, ddl_object(ddl, *out_oid), ddl->err));
}

static bool set_functions(struct ddl *ddl, struct relation *object, const struct aggregate_options *options)
{
    struct routine *routine = object->routine;
    struct sql_context *context = &ddl->txn->context;
    uint32_t types[FUNCTION_PARAMETERS_MAX] = {example_of(routine->state_type)};
    struct resolved_call found, example = {&(struct function){0}, .argument_types = types + 1};
    struct value initial;
    for (size_t i = 0; i < routine->parameter_count; i++) types[1 + i] = example_of(routine->parameters[i].type);
    if (routine_actual_type(routine, routine->state_type, types + 1) == TYPE_NONE)
        return sql_fail(ddl->err, "42P13", "cannot determine transition data type");
    if (!set_function(ddl, object, options->step, types, 1 + routine->parameter_count, &routine->step_oid,
                      &routine->step_name, &found))
        return false;
    routine->result = routine->state_type;
    if (options->final != NULL) {
        if (!set_function(ddl, object, options->final, types, 1, &routine->final_oid, &routine->final_name, &found))
            return false;
        uint32_t declared = routine->final_name != NULL ? found.function->result
                                                        : ddl_object(ddl, routine->final_oid)->routine->result;
        routine->result = type_is_polymorphic(routine->state_type) ? declared : found.result_type;
    }
    return aggregate_describe_call(context, routine, &example) &&
           (routine->initial_state == NULL || type_is_polymorphic(routine->state_type) ||
            value_from_text(context, routine->state_type, -1, bytes_str(routine->initial_state), &initial));
}

bool create_aggregate(struct ddl *ddl, const PgQuery__DefineStmt *node)
{
    struct aggregate_options options = {0};
    struct relation *object = read_options(ddl, node, &options) ? routine_new(ddl, node->defnames, node->n_defnames)
                                                                : NULL;
    if (object == NULL || !add_parameters(ddl, object, node, options.base_type)) return false;
    struct routine *routine = object->routine;
    const PgQuery__TypeName *state_type = name_in(ddl, options.state_type);
    int32_t domain;
    if (state_type == NULL || !routine_find_type(ddl, state_type, &routine->state_type, &domain, NULL)) return false;
    if (domain != -1 || (type_category(routine->state_type) == 'P' && !type_is_polymorphic(routine->state_type)))
        return sql_unsupported(ddl->err, "an aggregate whose state has a domain or a pseudo-type");
    const char *initial = options.initial_state != NULL ? text_in(ddl, options.initial_state) : "";
    const char *parallel = options.parallel != NULL ? text_in(ddl, options.parallel) : "unsafe";
    if (initial == NULL || parallel == NULL) return false;
    if (*parallel == 0 || strchr("sru", *parallel) == NULL)
        return sql_fail(ddl->err, "42601", "parameter \"parallel\" must be SAFE, RESTRICTED, or UNSAFE");
    if (options.initial_state != NULL) routine->initial_state = object_text(object, initial);
    routine->parallel = *parallel;
    routine->language = LANGUAGE_SQL;
    routine->body = "aggregate_dummy";
    routine->volatility = ROUTINE_IMMUTABLE;
    routine->cost = "1";
    routine->result_domain = -1;
    return set_functions(ddl, object, &options) && routine_define(ddl, object, node->replace);
}
