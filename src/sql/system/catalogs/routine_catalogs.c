/* routine_catalogs.c - routines and triggers in the system catalogs.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/system/catalogs/routine_catalogs.h"
#include "sql/catalog/partitions/partitions.h"

#include <stdlib.h>

#include "scalar/func/extension.h"
#include "sql/bind/stored/stored_calls.h"
#include "sql/catalog/names/user_operators.h"
#include "sql/catalog/objects/event_trigger.h"
#include "sql/catalog/txn/txn.h"
#include "sql/system/catalogs/built_in_catalogs.h"

/* ---- pg_proc, pg_aggregate and pg_language ---- */

static void set_parameters(struct system_scan *scan, const struct routine *routine)
{
    size_t count = routine->parameter_count, inputs = 0, defaults = 0;
    struct arena *arena = scan->context.arena;
    struct value *all = ARENA_ARRAY(arena, struct value, 4 * count + 1), *input = all + count, *modes = input + count,
                 *names = modes + count;
    bool has_modes = false, has_names = false;
    const char *default_list = NULL;
    for (size_t i = 0; i < count; i++) {
        const struct routine_parameter *parameter = &routine->parameters[i];
        all[i] = value_int(type_declared(parameter->type, parameter->domain));
        modes[i] = value_string(arena_printf(arena, "%c", parameter->mode));
        names[i] = value_string(parameter->name);
        has_modes |= parameter->mode != MODE_IN;
        has_names |= *parameter->name != 0;
        if (parameter_is_input(parameter)) input[inputs++] = all[i];
        if (parameter->mode == MODE_VARIADIC)
            row_int(scan, "provariadic",
                    type_is_array(parameter->type) ? type_element(parameter->type) : TYPE_ANYELEMENT);
        if (parameter->default_sql != NULL)
            default_list = defaults++ == 0 ? parameter->default_sql
                                           : arena_printf(arena, "%s, %s", default_list, parameter->default_sql);
    }
    row_int(scan, "pronargs", (int64_t)inputs);
    row_int(scan, "pronargdefaults", (int64_t)defaults);
    row_array(scan, "proargtypes", input, inputs);
    if (has_modes) row_array(scan, "proallargtypes", all, count);
    if (has_modes) row_array(scan, "proargmodes", modes, count);
    if (has_names) row_array(scan, "proargnames", names, count);
    row_text(scan, "proargdefaults", default_list);
}

static void add_routine(struct system_scan *scan, const struct relation *object)
{
    const struct routine *routine = object->routine;
    row_begin(scan);
    row_int(scan, "oid", object->oid);
    row_text(scan, "proname", object->name);
    row_int(scan, "pronamespace", object->namespace_oid);
    row_int(scan, "proowner", relation_owner_oid(scan, object));
    row_int(scan, "prolang", routine->step_oid != 0 ? OID_LANGUAGE_INTERNAL : (int)routine->language);
    row_set(scan, "procost", value_float(routine->cost != NULL ? strtof(routine->cost, NULL) : 100));
    row_set(scan, "prorows",
            value_float(routine->rows != NULL  ? strtof(routine->rows, NULL)
                        : routine->returns_set ? 1000
                                               : 0));
    row_char(scan, "prokind", routine->is_procedure ? 'p' : routine->step_oid != 0 ? 'a' : 'f');
    row_int(scan, "prosecdef", routine->security_definer);
    row_int(scan, "proleakproof", routine->leakproof);
    row_int(scan, "proisstrict", routine->strict);
    row_int(scan, "proretset", routine->returns_set);
    row_char(scan, "provolatile", (int)routine->volatility);
    row_char(scan, "proparallel", routine->parallel);
    row_int(scan, "prorettype", type_declared(routine->result, routine->result_domain));
    set_parameters(scan, routine);
    row_routine_grants(scan, object);
    row_text(scan, "prosrc", routine->body_resolved ? "" : routine->body);
    row_text(scan, "prosqlbody", object_statements(object));
    struct value *settings = ARENA_ARRAY(scan->context.arena, struct value, routine->setting_count);
    for (size_t i = 0; i < routine->setting_count; i++)
        settings[i] = value_string(
            arena_printf(scan->context.arena, "%s=%s", routine->settings[i].name, routine->settings[i].value));
    if (routine->setting_count > 0) row_array(scan, "proconfig", settings, routine->setting_count);
    row_end(scan);
}

void add_routine_rows(struct system_scan *scan)
{
    for (size_t o = 0; o < scan->object_count; o++)
        if (scan->objects[o]->routine != NULL) add_routine(scan, scan->objects[o]);
}

static void begin_aggregate(struct system_scan *scan, uint32_t oid)
{
    row_begin(scan);
    row_int(scan, "aggfnoid", oid);
    row_char(scan, "aggkind", 'n');
    row_char(scan, "aggfinalmodify", 'r');
    row_char(scan, "aggmfinalmodify", 'r');
}

static int64_t support_oid(uint32_t oid, const char *built_in)
{
    return built_in != NULL ? OID_FIRST_FUNCTION + (int64_t)function_number(function_named(built_in)) : oid;
}

bool pg_aggregate_rows(struct system_scan *scan)
{
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct routine *routine = scan->objects[o]->routine;
        if (routine == NULL || routine->step_oid == 0) continue;
        begin_aggregate(scan, scan->objects[o]->oid);
        row_int(scan, "aggtransfn", support_oid(routine->step_oid, routine->step_name));
        row_int(scan, "aggfinalfn", support_oid(routine->final_oid, routine->final_name));
        row_int(scan, "aggtranstype", routine->state_type);
        row_text(scan, "agginitval", routine->initial_state);
        row_end(scan);
    }
    const struct function *function;
    for (uint32_t number = 0; (function = function_at(number)) != NULL; number++) {
        if (function->kind != FUNCTION_AGGREGATE || (function->flags & FUNCTION_HIDDEN) != 0) continue;
        if (!function_exists(&scan->context, function)) continue;
        begin_aggregate(scan, built_in_oid(function));
        row_built_in_aggregate(scan, function);
        row_end(scan);
    }
    return !scan->failed;
}

bool pg_language_rows(struct system_scan *scan)
{
    static const struct {
        uint32_t oid;
        const char *name;
    } languages[] = {{OID_LANGUAGE_INTERNAL, "internal"}, {LANGUAGE_SQL, "sql"}, {LANGUAGE_PLPGSQL, "plpgsql"}};
    for (size_t i = 0; i < ARRAY_COUNT(languages); i++) {
        row_begin(scan);
        row_int(scan, "oid", languages[i].oid);
        row_text(scan, "lanname", languages[i].name);
        row_int(scan, "lanowner", owner_oid(scan->txn, NULL));
        row_int(scan, "lanispl", languages[i].oid == LANGUAGE_PLPGSQL);
        row_int(scan, "lanpltrusted", languages[i].oid != OID_LANGUAGE_INTERNAL);
        row_end(scan);
    }
    return !scan->failed;
}

/* ---- triggers ---- */

static void add_trigger(struct system_scan *scan, const struct relation *table, const struct trigger *trigger)
{
    struct value *numbers = ARENA_ARRAY(scan->context.arena, struct value, trigger->column_count);
    struct buf arguments = {0};
    for (size_t i = 0; i < trigger->column_count; i++) numbers[i] = value_int(trigger->column_numbers[i]);
    for (size_t i = 0; i < trigger->argument_count; i++)
        buf_put(&arguments, trigger->arguments[i], strlen(trigger->arguments[i]) + 1);
    row_begin(scan);
    row_int(scan, "oid", trigger->oid);
    row_int(scan, "tgrelid", table->oid);
    row_text(scan, "tgname", trigger->name);
    row_int(scan, "tgparentid", trigger->parent_oid);
    row_int(scan, "tgfoid", trigger->routine_oid);
    row_int(scan, "tgtype", trigger->type);
    row_char(scan, "tgenabled", (int)trigger->state);
    row_int(scan, "tgconstraint", trigger->is_constraint ? trigger->oid : 0);
    row_int(scan, "tgdeferrable", trigger->deferrable);
    row_int(scan, "tginitdeferred", trigger->initially_deferred);
    row_int(scan, "tgnargs", (int64_t)trigger->argument_count);
    row_array(scan, "tgattr", numbers, trigger->column_count);
    row_set(scan, "tgargs", value_bytes(buf_view(&arguments)));
    row_text(scan, "tgqual", trigger->when_sql);
    row_text(scan, "tgoldtable", trigger->old_table);
    row_text(scan, "tgnewtable", trigger->new_table);
    row_end(scan);
    buf_deinit(&arguments);
}

bool pg_trigger_rows(struct system_scan *scan)
{
    for (size_t o = 0; o < scan->object_count; o++)
        for (size_t i = 0; i < scan->objects[o]->trigger_count; i++)
            add_trigger(scan, scan->objects[o], &scan->objects[o]->triggers[i]);
    return !scan->failed;
}

/* The constraint has the oid of its trigger. */
void add_trigger_constraints(struct system_scan *scan, const struct relation *table)
{
    for (size_t i = 0; i < table->trigger_count; i++) {
        const struct trigger *trigger = &table->triggers[i];
        if (!trigger->is_constraint) continue;
        row_begin(scan);
        row_int(scan, "oid", trigger->oid);
        row_text(scan, "conname", trigger->name);
        row_int(scan, "connamespace", table->namespace_oid);
        row_char(scan, "contype", 't');
        row_int(scan, "condeferrable", trigger->deferrable);
        row_int(scan, "condeferred", trigger->initially_deferred);
        row_int(scan, "convalidated", true);
        row_int(scan, "conrelid", table->oid);
        row_end(scan);
    }
}

/* ---- pg_depend ---- */

static void depend(struct system_scan *scan, uint32_t catalog, uint32_t oid, uint32_t on_catalog, uint32_t on, int kind)
{
    if (on < OID_FIRST_USER && on != OID_NAMESPACE_PUBLIC) return;
    row_begin(scan);
    row_int(scan, "classid", catalog);
    row_int(scan, "objid", oid);
    row_int(scan, "refclassid", on_catalog);
    row_int(scan, "refobjid", on);
    row_char(scan, "deptype", kind);
    row_end(scan);
}

void add_call_dependencies(struct system_scan *scan, uint32_t catalog, uint32_t oid, const struct relation *owner,
                           const char *text)
{
    struct buf called = {0};
    if (scan->has_routines) stored_calls(scan->txn, owner, text, &called);
    for (size_t i = 0; i < BUF_COUNT(called, uint32_t); i++) {
        const struct relation *used = schema_object(&scan->txn->names, BUF_ITEMS(called, uint32_t)[i]);
        depend(scan, catalog, oid, used->kind == OBJECT_OPERATOR ? OID_PG_OPERATOR : OID_PG_PROC, used->oid, 'n');
    }
    buf_deinit(&called);
}

void add_routine_dependencies(struct system_scan *scan, const struct relation *object)
{
    for (size_t i = 0; i < partition_expression_count(object); i++)
        add_call_dependencies(scan, OID_PG_CLASS, object->oid, object, object->partitioning->expressions[i].sql);
    for (size_t i = 0; i < object->trigger_count; i++) {
        const struct trigger *trigger = &object->triggers[i];
        depend(scan, OID_PG_TRIGGER, trigger->oid, OID_PG_CLASS, object->oid, 'a');
        depend(scan, OID_PG_TRIGGER, trigger->oid, OID_PG_PROC, trigger->routine_oid, 'n');
        add_call_dependencies(scan, OID_PG_TRIGGER, trigger->oid, object, trigger->when_sql);
    }
    for (size_t i = 0; i < object->column_count; i++)
        add_call_dependencies(scan, OID_PG_CLASS, object->oid, object, object->columns[i].generated_sql);
    const struct routine *routine = object->routine;
    if (routine == NULL) return;
    depend(scan, OID_PG_PROC, object->oid, OID_PG_NAMESPACE, object->namespace_oid, 'n');
    depend(scan, OID_PG_PROC, object->oid, OID_PG_CLASS, routine->result_relation, 'n');
    depend(scan, OID_PG_PROC, object->oid, OID_PG_TYPE, type_declared(routine->result, routine->result_domain), 'n');
    depend(scan, OID_PG_PROC, object->oid, OID_PG_PROC, routine->step_oid, 'n');
    depend(scan, OID_PG_PROC, object->oid, OID_PG_PROC, routine->final_oid, 'n');
    depend(scan, OID_PG_PROC, object->oid, OID_PG_TYPE, routine->state_type, 'n');
    add_call_dependencies(scan, OID_PG_PROC, object->oid, object, object_statements(object));
    for (size_t i = 0; i < routine->parameter_count; i++) {
        const struct routine_parameter *parameter = &routine->parameters[i];
        depend(scan, OID_PG_PROC, object->oid, OID_PG_TYPE, type_declared(parameter->type, parameter->domain), 'n');
        add_call_dependencies(scan, OID_PG_PROC, object->oid, object, parameter->default_sql);
    }
}

bool pg_event_trigger_rows(struct system_scan *scan)
{
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *object = scan->objects[o];
        const struct event_trigger *trigger = object->event_trigger;
        if (object->kind != OBJECT_EVENT_TRIGGER) continue;
        struct value *tags = ARENA_ARRAY(scan->context.arena, struct value, trigger->tag_count);
        for (size_t i = 0; i < trigger->tag_count; i++) tags[i] = value_string(trigger->tags[i]);
        row_begin(scan);
        row_int(scan, "oid", object->oid);
        row_text(scan, "evtname", object->name);
        row_text(scan, "evtevent", ddl_event_name(trigger->event));
        row_int(scan, "evtowner", relation_owner_oid(scan, object));
        row_int(scan, "evtfoid", object->depends_on[0]);
        row_char(scan, "evtenabled", (int)trigger->state);
        if (trigger->tag_count != 0) row_array(scan, "evttags", tags, trigger->tag_count);
        row_end(scan);
    }
    return !scan->failed;
}

/* ---- information_schema ---- */

static const char *standard_type(struct system_scan *scan, uint32_t type)
{
    return type_is_array(type)       ? "ARRAY"
           : type >= TYPE_FIRST_USER ? "USER-DEFINED"
                                     : type_format(&scan->context, type, -1);
}

static void set_result_type(struct system_scan *scan, uint32_t type)
{
    uint32_t namespace_oid = OID_NAMESPACE_CATALOG;
    const char *name;
    if (type >= TYPE_CITEXT) type_identity(&scan->txn->names, type & ~1u, &namespace_oid, &name);
    row_text(scan, "type_udt_catalog", sql_txn_database(scan->txn));
    row_text(scan, "type_udt_schema", schema_namespace_name(&scan->txn->names, namespace_oid));
    row_text(scan, "type_udt_name", type_name(&scan->context, type));
    row_text(scan, "dtd_identifier", "0");
}

/* Begins a row, with the columns that depend only on the routine's identity. */
static void begin_standard_routine(struct system_scan *scan, uint32_t namespace_oid, const char *name, uint32_t oid)
{
    const char *schema = schema_namespace_name(&scan->txn->names, namespace_oid);
    row_begin(scan);
    row_text(scan, "specific_catalog", sql_txn_database(scan->txn));
    row_text(scan, "specific_schema", schema);
    row_text(scan, "specific_name", arena_printf(scan->context.arena, "%s_%u", name, oid));
    row_text(scan, "routine_catalog", sql_txn_database(scan->txn));
    row_text(scan, "routine_schema", schema);
    row_text(scan, "routine_name", name);
    row_text(scan, "parameter_style", "GENERAL");
    row_text(scan, "sql_data_access", "MODIFIES");
    row_text(scan, "schema_level_routine", "YES");
    row_int(scan, "max_dynamic_result_sets", 0);
    row_text(scan, "as_locator", "NO");
    row_text(scan, "is_udt_dependent", "NO");
}

static void add_standard_routine(struct system_scan *scan, const struct relation *object)
{
    const struct routine *routine = object->routine;
    bool is_aggregate = routine->step_oid != 0, in_sql = routine->language == LANGUAGE_SQL && !is_aggregate;
    begin_standard_routine(scan, object->namespace_oid, object->name, object->oid);
    row_text(scan, "routine_type", routine->is_procedure ? "PROCEDURE" : is_aggregate ? NULL : "FUNCTION");
    row_text(scan, "data_type",
             routine->is_procedure           ? NULL
             : routine->result_relation != 0 ? "USER-DEFINED"
                                             : standard_type(scan, routine->result));
    if (!routine->is_procedure) set_result_type(scan, routine->result);
    row_text(scan, "routine_body", in_sql ? "SQL" : "EXTERNAL");
    row_text(scan, "routine_definition", routine->body_resolved ? "" : routine->body);
    row_text(scan, "external_language", is_aggregate ? "INTERNAL" : in_sql ? "SQL" : "PLPGSQL");
    row_text(scan, "is_deterministic", routine->volatility == ROUTINE_IMMUTABLE ? "YES" : "NO");
    row_text(scan, "is_null_call", routine->is_procedure ? NULL : routine->strict ? "YES" : "NO");
    row_text(scan, "security_type", routine->security_definer ? "DEFINER" : "INVOKER");
    row_end(scan);
}

static void add_standard_built_in(struct system_scan *scan, const struct function *function, uint32_t namespace_oid)
{
    const char *name = function_shown_name(function, namespace_oid);
    bool is_aggregate = function->kind == FUNCTION_AGGREGATE;
    begin_standard_routine(scan, namespace_oid, name, built_in_oid(function));
    row_text(scan, "routine_type", is_aggregate || function->kind == FUNCTION_WINDOW ? NULL : "FUNCTION");
    row_text(scan, "data_type", standard_type(scan, function->result));
    set_result_type(scan, function->result);
    row_text(scan, "routine_body", "EXTERNAL");
    row_text(scan, "routine_definition", is_aggregate ? "aggregate_dummy" : name);
    row_text(scan, "external_language", "INTERNAL");
    row_text(scan, "is_deterministic", function_shown_volatility(function) == 'i' ? "YES" : "NO");
    row_text(scan, "is_null_call", function_shows_strict(function) ? "YES" : "NO");
    row_text(scan, "security_type", "INVOKER");
    row_end(scan);
}

bool standard_routines_rows(struct system_scan *scan)
{
    for (size_t o = 0; o < scan->object_count; o++)
        if (scan->objects[o]->routine != NULL) add_standard_routine(scan, scan->objects[o]);
    const struct function *function;
    for (size_t number = 0; (function = function_at(number)) != NULL; number++) {
        uint32_t namespace_oid = function->kind != FUNCTION_OPERATOR ? function_namespace(scan, function) : 0;
        if (namespace_oid != 0) add_standard_built_in(scan, function, namespace_oid);
    }
    return !scan->failed;
}

static void add_standard_trigger(struct system_scan *scan, const struct relation *table, const struct trigger *trigger,
                                 unsigned event)
{
    const unsigned moment = TRIGGER_ROW | TRIGGER_BEFORE | TRIGGER_INSTEAD | event;
    const char *schema = schema_namespace_name(&scan->txn->names, table->namespace_oid);
    int64_t order = 1;
    for (const struct trigger *earlier = table->triggers; earlier < trigger; earlier++)
        order += (earlier->type & moment) == (trigger->type & moment);
    row_begin(scan);
    row_text(scan, "trigger_catalog", sql_txn_database(scan->txn));
    row_text(scan, "trigger_schema", schema);
    row_text(scan, "trigger_name", trigger->name);
    row_text(scan, "event_manipulation", trigger_event_name(event));
    row_text(scan, "event_object_catalog", sql_txn_database(scan->txn));
    row_text(scan, "event_object_schema", schema);
    row_text(scan, "event_object_table", table->name);
    row_int(scan, "action_order", order);
    if (trigger->when_sql != NULL)
        row_text(scan, "action_condition", expression_definition(&scan->context, trigger->when_sql));
    row_text(scan, "action_statement", trigger_action(&scan->context, trigger));
    row_text(scan, "action_orientation", (trigger->type & TRIGGER_ROW) != 0 ? "ROW" : "STATEMENT");
    row_text(scan, "action_timing", trigger_timing_name(trigger));
    row_text(scan, "action_reference_old_table", trigger->old_table);
    row_text(scan, "action_reference_new_table", trigger->new_table);
    row_end(scan);
}

bool standard_triggers_rows(struct system_scan *scan)
{
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *table = scan->objects[o];
        for (size_t i = 0; i < table->trigger_count; i++)
            for (unsigned event = TRIGGER_INSERT; event < TRIGGER_TRUNCATE; event *= 2)
                if ((table->triggers[i].type & event) != 0)
                    add_standard_trigger(scan, table, &table->triggers[i], event);
    }
    return !scan->failed;
}
