/* create_routine.c - CREATE FUNCTION and CREATE PROCEDURE, and what CREATE AGGREGATE shares with them.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>
#include <strings.h>

#include "base/mutation.h"
#include "scalar/value/added_types.h"
#include "scalar/value/scalar.h"
#include "sql/bind/routines/routine_body.h"
#include "sql/catalog/links.h"
#include "sql/catalog/names/overloads.h"
#include "sql/catalog/settings/setting_rights.h"
#include "sql/ddl/extensions/extension.h"
#include "sql/ddl/rights/grants.h"
#include "sql/ddl/rights/owners.h"
#include "sql/ddl/routines/routine.h"

#define MODE_OF(name)  PG_QUERY__FUNCTION_PARAMETER_MODE__FUNC_PARAM_##name
#define SET_KIND(name) PG_QUERY__VARIABLE_SET_KIND__VAR_##name

/* ---- the signature ---- */

bool routine_find_type(struct ddl *ddl, const PgQuery__TypeName *name, uint32_t *out, int32_t *out_domain,
                       uint32_t *out_relation)
{
    const struct relation *table;
    PgQuery__RangeVar table_name = ddl_name_of(name->names, name->n_names - (name->pct_type != 0));
    int32_t typmod = -1;
    if (name->pct_type) {
        int column;
        if (!ddl_find_relation(ddl->txn, &table_name, false, &table, ddl->err) ||
            !ddl_find_column(ddl, table, string_of(name->names[name->n_names - 1]), &column))
            return false;
        *out = table->columns[column].type;
        typmod = table->columns[column].typmod;
    } else if (!query_resolve_type(ddl->txn, name, out, &typmod, ddl->err)) {
        table = schema_find_relation(&ddl->txn->names, table_name.schemaname, table_name.relname);
        if (table == NULL || out_relation == NULL || name->n_array_bounds != 0) return false;
        *out = TYPE_RECORD;
        *out_relation = table->oid;
    }
    *out_domain = modifier_is_domain(typmod) ? typmod : -1;
    return true;
}

static bool invalid(struct ddl *ddl, const char *message) { return sql_fail(ddl->err, "42P13", "%s", message); }

static bool check_parameter(struct ddl *ddl, const struct routine *routine, const struct routine_parameter *parameter)
{
    for (const struct routine_parameter *earlier = routine->parameters; earlier < parameter; earlier++) {
        bool same_way = (parameter_is_input(earlier) && parameter_is_input(parameter)) ||
                        (parameter_is_output(earlier) && parameter_is_output(parameter));
        if (*parameter->name != 0 && strcmp(earlier->name, parameter->name) == 0 &&
            (same_way || routine->language == LANGUAGE_PLPGSQL))
            return sql_fail(ddl->err, "42P13", "parameter name \"%s\" used more than once", parameter->name);
        if (!parameter_is_passed(routine, parameter)) continue;
        if (earlier->mode == MODE_VARIADIC) return invalid(ddl, "VARIADIC parameter must be the last input parameter");
        if (earlier->default_sql != NULL && parameter->default_sql == NULL)
            return invalid(ddl, "input parameters after one with a default value must also have defaults");
    }
    uint32_t type = parameter->type;
    if (parameter->mode == MODE_VARIADIC && !type_is_array(type) && type != TYPE_ANYARRAY &&
        type != TYPE_ANYCOMPATIBLEARRAY)
        return invalid(ddl, "VARIADIC parameter must be an array");
    if (type_category(type) == 'P' && !type_is_polymorphic(type) && type != TYPE_RECORD && type != TYPE_RECORD_ARRAY)
        return sql_fail(ddl->err, "0A000", "a routine cannot have a parameter of type %s",
                        type_format(&ddl->txn->context, type, -1));
    return parameter->default_sql == NULL || parameter_is_input(parameter) ||
           invalid(ddl, "only input parameters can have default values");
}

bool routine_add_parameter(struct ddl *ddl, struct relation *object, const PgQuery__FunctionParameter *node)
{
    struct routine *routine = object->routine;
    if (routine->parameter_count == FUNCTION_ARGUMENTS_MAX)
        return sql_fail(ddl->err, "54023", "functions cannot have more than %d arguments", FUNCTION_ARGUMENTS_MAX);
    if (node->arg_type->setof) return invalid(ddl, "functions cannot accept set arguments");
    struct routine_parameter *parameter = OBJECT_APPEND(object, routine->parameters, routine->parameter_count);
    parameter->name = object_text(object, node->name);
    parameter->mode = node->mode == MODE_OF(OUT)        ? MODE_OUT
                      : node->mode == MODE_OF(INOUT)    ? MODE_INOUT
                      : node->mode == MODE_OF(VARIADIC) ? MODE_VARIADIC
                      : node->mode == MODE_OF(TABLE)    ? MODE_TABLE
                                                        : MODE_IN;
    if (!routine_find_type(ddl, node->arg_type, &parameter->type, &parameter->domain, NULL)) return false;
    struct row_expression_options options = {NULL, "DEFAULT expressions",
                                             type_is_polymorphic(parameter->type) ? TYPE_NONE : parameter->type, -1,
                                             parameter->name};
    return (node->defexpr == NULL ||
            expression_store(ddl, object, node->defexpr, options, &parameter->default_sql, NULL)) &&
           check_parameter(ddl, routine, parameter);
}

/* A type that a polymorphic input can stand for. An oidvector has elements and an array type. */
static uint32_t example_input(uint32_t type)
{
    return type_is_polymorphic(type) && type_representation(type) == REPR_RANGE ? TYPE_INT4RANGE : TYPE_OIDVECTOR;
}

static bool set_result(struct ddl *ddl, struct routine *routine, const PgQuery__TypeName *written)
{
    uint32_t types[FUNCTION_ARGUMENTS_MAX], required = TYPE_VOID;
    size_t outputs = 0, passed = 0;
    for (size_t i = 0; i < routine->parameter_count; i++) {
        if (parameter_is_passed(routine, &routine->parameters[i]))
            types[passed++] = parameter_is_input(&routine->parameters[i]) ? example_input(routine->parameters[i].type)
                                                                          : TYPE_NONE;
        if (parameter_is_output(&routine->parameters[i]))
            required = outputs++ > 0 || routine->is_procedure ? TYPE_RECORD : routine->parameters[i].type;
    }
    routine->result = required;
    routine->result_domain = -1;
    routine->returns_set = written != NULL && written->setof;
    if (written != NULL &&
        !routine_find_type(ddl, written, &routine->result, &routine->result_domain, &routine->result_relation))
        return false;
    if (written == NULL && outputs == 0 && !routine->is_procedure)
        return invalid(ddl, "function result type must be specified");
    if (outputs > 0 && (routine->result != required || routine->result_relation != 0))
        return sql_fail(ddl->err, "42P13", "function result type must be %s because of OUT parameters",
                        type_format(&ddl->txn->context, required, -1));
    if (routine->result == TYPE_EVENT_TRIGGER && routine->language == LANGUAGE_SQL)
        return invalid(ddl, "SQL functions cannot return type event_trigger");
    if (routine->result == TYPE_EVENT_TRIGGER && (routine->parameter_count > 0 || routine->returns_set))
        return invalid(ddl, "event trigger functions cannot have declared arguments");
    if (routine->result == TYPE_TRIGGER && routine->language == LANGUAGE_SQL)
        return invalid(ddl, "SQL functions cannot return type trigger");
    if (routine->result == TYPE_TRIGGER && (routine->parameter_count > 0 || routine->returns_set))
        return invalid(ddl, "trigger functions cannot have declared arguments");
    for (size_t i = 0; i <= routine->parameter_count; i++)
        if (routine_actual_type(routine, i < routine->parameter_count ? routine->parameters[i].type : routine->result,
                                types) == TYPE_NONE)
            return invalid(ddl, "cannot determine result data type");
    return true;
}

/* ---- options ---- */

static void remove_setting(struct routine *routine, const char *name)
{
    for (size_t i = routine->setting_count; i-- > 0;)
        if (strcasecmp(routine->settings[i].name, name) == 0)
            OBJECT_REMOVE(routine->settings, routine->setting_count, i);
}

/* With a NULL value, it takes the session's. */
static bool add_setting(struct ddl *ddl, struct relation *object, const char *name, const char *value)
{
    struct sql_settings *settings = ddl->txn->settings;
    size_t undo_count = settings->undo_count;
    if (!setting_check_change(ddl->txn, sql_txn_user(ddl->txn), sql_txn_database(ddl->txn), name, ddl->err) ||
        (value != NULL && !sql_settings_set(settings, name, value, SETTING_LOCAL, ddl->err)))
        return false;
    const char *current = sql_settings_get(settings, name, &name);
    if (current == NULL) return sql_fail(ddl->err, "42704", "unrecognized configuration parameter \"%s\"", name);
    remove_setting(object->routine, name);
    *OBJECT_APPEND(object, object->routine->settings, object->routine->setting_count) = (struct routine_setting){
        object_text(object, name), object_text(object, value != NULL ? value : current)};
    sql_settings_roll_back(settings, undo_count);
    return true;
}

static bool apply_set(struct ddl *ddl, struct relation *object, const PgQuery__VariableSetStmt *node)
{
    if (node->kind == SET_KIND(SET_CURRENT)) return add_setting(ddl, object, node->name, NULL);
    if (node->kind == SET_KIND(RESET_ALL)) object->routine->setting_count = 0;
    if (node->kind != SET_KIND(SET_VALUE)) {
        remove_setting(object->routine, node->name);
        return true;
    }
    struct buf text = {0};
    bool ok = true;
    for (size_t i = 0; ok && i < node->n_args; i++) {
        const PgQuery__AConst *constant = node->args[i]->a_const;
        if (i > 0) buf_put_text(&text, ", ");
        if (!NODE_IS(node->args[i], A_CONST))
            ok = sql_fail(ddl->err, "42601", "SET %s takes constants only", node->name);
        else if (constant->val_case == PG_QUERY__A__CONST__VAL_IVAL) buf_printf(&text, "%d", constant->ival->ival);
        else if (constant->val_case == PG_QUERY__A__CONST__VAL_FVAL) buf_put_text(&text, constant->fval->fval);
        else if (sql_settings_takes_names(node->name)) sql_quote_identifier(bytes_str(constant->sval->sval), &text);
        else buf_put_text(&text, constant->sval->sval);
    }
    const char *value = arena_string(ddl->arena, buf_view(&text));
    buf_deinit(&text);
    return ok && add_setting(ddl, object, node->name, value);
}

static bool set_estimate(struct ddl *ddl, struct relation *object, const PgQuery__DefElem *option, const char **out)
{
    *out = NODE_IS(option->arg, INTEGER) ? arena_printf(object_arena(object), "%d", option->arg->integer->ival)
                                         : object_text(object, option->arg->float_->fval);
    return strtod(*out, NULL) > 0 || sql_fail(ddl->err, "22023", "%s must be positive", option->defname);
}

bool routine_apply_option(struct ddl *ddl, struct relation *object, const PgQuery__DefElem *option)
{
    struct routine *routine = object->routine;
    const char *name = option->defname;
    if (strcmp(name, "leakproof") == 0 && option->arg->boolean->boolval &&
        !privileges_check_cluster(ddl->txn, MAY_ADMINISTER, ddl->err))
        return false;
    if (strcmp(name, "set") == 0) return apply_set(ddl, object, option->arg->variable_set_stmt);
    if (strcmp(name, "security") == 0) routine->security_definer = option->arg->boolean->boolval;
    else if (routine->is_procedure) return invalid(ddl, "invalid attribute in procedure definition");
    else if (strcmp(name, "volatility") == 0) routine->volatility = (enum volatility)string_of(option->arg)[0];
    else if (strcmp(name, "strict") == 0) routine->strict = option->arg->boolean->boolval;
    else if (strcmp(name, "leakproof") == 0) routine->leakproof = option->arg->boolean->boolval;
    else if (strcmp(name, "cost") == 0) return set_estimate(ddl, object, option, &routine->cost);
    else if (strcmp(name, "rows") == 0) return set_estimate(ddl, object, option, &routine->rows);
    else if (strcmp(name, "parallel") != 0)
        return sql_fail(ddl->err, "0A000", "the option %s of a function is not supported", name);
    else routine->parallel = string_of(option->arg)[0];
    return (routine->parallel != 0 && strchr("sru", routine->parallel) != NULL) ||
           sql_fail(ddl->err, "42601", "parameter \"parallel\" must be SAFE, RESTRICTED, or UNSAFE");
}

static bool apply_options(struct ddl *ddl, struct relation *object, const PgQuery__CreateFunctionStmt *node)
{
    struct routine *routine = object->routine;
    const char *language = node->sql_body != NULL ? "sql" : NULL;
    for (size_t i = 0; i < node->n_options; i++) {
        const PgQuery__DefElem *option = node->options[i]->def_elem;
        for (size_t k = 0; k < i && strcmp(option->defname, "set") != 0; k++)
            if (strcmp(node->options[k]->def_elem->defname, option->defname) == 0)
                return sql_fail(ddl->err, "42601", "conflicting or redundant options");
        if (strcmp(option->defname, "language") == 0) language = string_of(option->arg);
        else if (strcmp(option->defname, "as") == 0)
            routine->body = object_text(object, string_of(option->arg->list->items[0]));
        else if (!routine_apply_option(ddl, object, option)) return false;
    }
    if (language == NULL) return invalid(ddl, "no language specified");
    routine->language = strcmp(language, "sql") == 0 ? LANGUAGE_SQL : LANGUAGE_PLPGSQL;
    if (routine->language != LANGUAGE_SQL && strcmp(language, "plpgsql") != 0)
        return sql_fail(ddl->err, "0A000", "language \"%s\" is not supported", language);
    if (node->sql_body == NULL) return routine->body != NULL || invalid(ddl, "no function body specified");
    if (routine->body != NULL) return invalid(ddl, "duplicate function body specified");
    return routine->language == LANGUAGE_SQL || invalid(ddl, "inline SQL function body only valid for language SQL");
}

static bool resolve_body(struct ddl *ddl, struct relation *object, const PgQuery__Node *syntax)
{
    struct routine *routine = object->routine;
    struct sql_context context = sql_txn_local_context(ddl->txn, ddl->arena, ddl->err);
    struct resolved_body body;
    for (size_t i = 0; i < routine->parameter_count; i++)
        if (type_is_polymorphic(routine->parameters[i].type))
            return invalid(ddl, "SQL function with unquoted function body cannot have polymorphic arguments");
    if (!routine_body_resolve(&context, object, syntax, &body)) return false;
    routine->body = object_text(object, body.text);
    routine->body_resolved = true;
    /* What could not be read later is refused now. */
    return routine_body_resolve_again(&context, object, (struct column_rename){0}, &body) &&
           view_set_dependencies(ddl, object, &body.description) && statements_lock_named(ddl, routine->body);
}

/* ---- storing ---- */

static bool lock_used(struct ddl *ddl, uint32_t oid)
{
    const struct relation *used = oid >= OID_FIRST_USER ? ddl_object(ddl, oid) : NULL;
    return used == NULL || catalog_lock(ddl->txn, used, DATA_SHARE, ddl->err);
}

/* A statement on one table does not refresh its view of the schema, but relies on the guard of that table. So the
 * tables whose triggers and expressions may call the routine are stored again, which fails their guards. */
bool routine_store(struct ddl *ddl, struct relation *object)
{
    const struct routine *routine = object->routine;
    if (routine->rows != NULL && !routine->returns_set)
        return sql_fail(ddl->err, "22023", "ROWS is not applicable when function does not return a set");
    if (!lock_used(ddl, routine->result_relation) || !lock_used(ddl, routine->step_oid) ||
        !lock_used(ddl, routine->final_oid) || !lock_used(ddl, type_object(routine->state_type)) ||
        !lock_used(ddl, type_object(type_declared(routine->result, routine->result_domain))))
        return false;
    for (size_t i = 0; i < routine->parameter_count; i++)
        if (!lock_used(ddl, type_object(type_declared(routine->parameters[i].type, routine->parameters[i].domain))))
            return false;
    if (ddl_object(ddl, object->oid) == NULL) return ddl_store(ddl, object);
    if (!catalog_refresh(ddl->txn, ddl->err)) return false;
    size_t count;
    const struct relation *const *users = schema_dependents(&ddl->txn->names, ddl->arena, object, &count);
    for (size_t i = 0; i < count && !MUTATION("sql_old_routine_runs"); i++) {
        if (users[i]->kind != OBJECT_TABLE || users[i]->view_sql != NULL) continue;
        struct relation *table = ddl_edit(ddl, users[i]->oid);
        if (table == NULL || !ddl_store(ddl, table)) return false;
    }
    return ddl_store(ddl, object);
}

/* What calls the old routine must mean the same with the new one. */
static bool check_replacement(struct ddl *ddl, const struct routine *old, const struct routine *new)
{
    if (old->is_procedure != new->is_procedure || (old->step_oid != 0) != (new->step_oid != 0))
        return sql_fail(ddl->err, "42809", "cannot change routine kind");
    const struct function_column *a = routine_result_columns(&ddl->txn->names, old, NULL, ddl->arena),
                                 *b = routine_result_columns(&ddl->txn->names, new, NULL, ddl->arena);
    bool same = old->result == new->result && old->returns_set == new->returns_set &&
                old->result_relation == new->result_relation && (a == NULL) == (b == NULL);
    for (; same && a != NULL && (a->name != NULL || b->name != NULL); a++, b++)
        same = a->name != NULL && b->name != NULL && a->type == b->type && strcmp(a->name, b->name) == 0;
    if (!same) return invalid(ddl, "cannot change return type of existing function");
    const struct routine_parameter *is = new->parameters;
    for (const struct routine_parameter *was = old->parameters; was < old->parameters + old->parameter_count; was++) {
        if (!parameter_is_input(was)) continue;
        while (!parameter_is_input(is)) is++;
        if (*was->name != 0 && strcmp(was->name, is->name) != 0)
            return sql_fail(ddl->err, "42P13", "cannot change name of input parameter \"%s\"", was->name);
        if (was->default_sql != NULL && is->default_sql == NULL)
            return invalid(ddl, "cannot remove parameter defaults from existing function");
        is++;
    }
    return true;
}

/* The new definition takes the oid, the owner, the grants and the comment of the old one. */
static bool take_place_of(struct ddl *ddl, struct relation *object, const struct relation *found)
{
    if (!ddl_check_owner(ddl, found)) return false;
    const struct relation *old = ddl_edit(ddl, found->oid); /* it lives as long as the statement */
    if (old == NULL || !check_replacement(ddl, old->routine, object->routine)) return false;
    struct routine *routine = object->routine;
    object->oid = old->oid;
    object->comment = object_text(object, old->comment);
    object->owner = object_text(object, old->owner);
    routine->owner = object_text(object, old->routine->owner);
    routine->owner_role = old->routine->owner_role;
    routine->restricted = old->routine->restricted;
    object->grant_count = 0;
    object->grants = NULL;
    for (const struct stored_grant *grant = old->grants; grant != NULL && grant < old->grants + old->grant_count;
         grant++)
        grants_change(object, *grant, true);
    return ddl_check_definer(ddl, object);
}

struct relation *routine_new(struct ddl *ddl, PgQuery__Node *const *names, size_t count)
{
    PgQuery__RangeVar name = ddl_name_of(names, count);
    uint32_t namespace_oid;
    if (!ddl_creation_namespace(ddl, &name, &namespace_oid)) return NULL;
    struct relation *object = ddl_new(ddl, OBJECT_ROUTINE, namespace_oid, name.relname);
    if (object == NULL) return NULL;
    object->routine = ARENA_NEW(object_arena(object), struct routine);
    *object->routine = (struct routine){.volatility = ROUTINE_VOLATILE,
                                        .parallel = 'u',
                                        .owner = object_text(object, ddl->txn->names.user),
                                        .owner_role = privileges_role_id(ddl->txn, ddl->txn->names.user)};
    return grants_take_routine_defaults(ddl, object) ? object : NULL;
}

bool routine_define(struct ddl *ddl, struct relation *object, bool replace)
{
    struct sql_names *names = &ddl->txn->names;
    uint32_t types[FUNCTION_ARGUMENTS_MAX];
    size_t count = routine_input_types(object->routine, types);
    const struct relation *old = schema_find_routine(
        names, ddl->arena, schema_namespace_name(names, object->namespace_oid), object->name, types, count);
    if (old != NULL ? !replace : overload_repeats_built_in(names, ddl->arena, object))
        return sql_fail(ddl->err, "42723", "function \"%s\" already exists with same argument types", object->name);
    if (old != NULL) object->extension_oid = old->extension_oid;
    if (old == NULL || (extension_may_reuse(ddl, old) && take_place_of(ddl, object, old)))
        return routine_store(ddl, object);
    return strcmp(ddl->err->sqlstate, "42P13") == 0 &&
           sql_hint(ddl->err, "Use DROP %s %s first.", old->routine->is_procedure ? "PROCEDURE" : "FUNCTION",
                    routine_signature(&ddl->txn->context, old));
}

bool create_routine(struct ddl *ddl, const PgQuery__CreateFunctionStmt *node)
{
    struct relation *object = routine_new(ddl, node->funcname, node->n_funcname);
    if (object == NULL) return false;
    object->routine->is_procedure = node->is_procedure;
    if (!apply_options(ddl, object, node)) return false;
    for (size_t i = 0; i < node->n_parameters; i++)
        if (!routine_add_parameter(ddl, object, node->parameters[i]->function_parameter)) return false;
    if (!set_result(ddl, object->routine, node->return_type) ||
        (node->sql_body != NULL && !resolve_body(ddl, object, node->sql_body)) ||
        !routine_define(ddl, object, node->replace))
        return false;
    return strcmp(sql_settings_get(ddl->txn->settings, "check_function_bodies", NULL), "off") == 0 ||
           routine_runner()->validate(ddl->txn, ddl_object(ddl, object->oid), ddl->err);
}
