/* routine_definitions.c - the SQL that defines routines and triggers.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/scalar.h"
#include "sql/bind/print/print.h"
#include "sql/bind/stored/user_types.h"
#include "sql/catalog/links.h"
#include "sql/catalog/names/overloads.h"
#include "sql/catalog/txn/txn.h"
#include "sql/system/catalogs/routine_catalogs.h"

static const char *finish(struct sql_context *context, struct buf *text)
{
    const char *result = arena_string(context->arena, buf_view(text));
    buf_deinit(text);
    return result;
}

/* ---- names ---- */

const struct relation *routine_by_oid(struct sql_context *context, uint32_t oid)
{
    const struct relation *object = oid >= OID_FIRST_USER ? schema_object(&context->txn->names, oid) : NULL;
    return object != NULL && object->routine != NULL ? object : NULL;
}

const char *routine_name(struct sql_context *context, const struct relation *object)
{
    struct sql_names *names = &context->txn->names;
    struct search_path path;
    search_path_init(&path, names, NULL, NAME_OF_OTHER_OBJECT);
    bool is_behind_trigger = routine_runner()->built_in_trigger_named(object->name) != 0 &&
                             search_path_place(&path, OID_NAMESPACE_CATALOG) <
                                 search_path_place(&path, object->namespace_oid);
    return !is_behind_trigger && overload_is_visible(names, context->arena, object)
               ? quoted_name(context, object->name)
               : qualified_name(context, object->namespace_oid, object->name);
}

static const char *built_in_trigger_name(struct sql_context *context, uint32_t oid)
{
    const char *name = routine_runner()->built_in_trigger_name(oid);
    const struct relation *rival = schema_find_routine(&context->txn->names, context->arena, NULL, name, NULL, 0);
    bool is_hidden = rival != NULL && strcmp(routine_name(context, rival), name) == 0;
    return is_hidden ? qualified_name(context, OID_NAMESPACE_CATALOG, name) : name;
}

/* ---- routines ---- */

static const char *parameter_list(struct sql_context *context, const struct routine *routine, bool of_table,
                                  bool with_defaults)
{
    struct buf text = {0};
    for (size_t i = 0; i < routine->parameter_count; i++) {
        const struct routine_parameter *parameter = &routine->parameters[i];
        enum parameter_mode mode = parameter->mode;
        if ((mode == MODE_TABLE) != of_table) continue;
        if (text.n > 0) buf_put_text(&text, ", ");
        buf_put_text(&text, mode == MODE_OUT        ? "OUT "
                            : mode == MODE_INOUT    ? "INOUT "
                            : mode == MODE_VARIADIC ? "VARIADIC "
                            : routine->is_procedure ? "IN "
                                                    : "");
        if (*parameter->name != 0) buf_printf(&text, "%s ", quoted_name(context, parameter->name));
        buf_put_text(&text, type_for_reader(context, parameter->type, parameter->domain));
        if (with_defaults && parameter->default_sql != NULL)
            buf_printf(&text, " DEFAULT %s", expression_definition(context, parameter->default_sql));
    }
    return finish(context, &text);
}

const char *routine_arguments(struct sql_context *context, const struct routine *routine, bool with_defaults)
{
    return parameter_list(context, routine, false, with_defaults);
}

const char *routine_result(struct sql_context *context, const struct routine *routine)
{
    if (routine->is_procedure) return NULL;
    const char *columns = parameter_list(context, routine, true, false);
    if (*columns != 0) return arena_printf(context->arena, "TABLE(%s)", columns);
    return arena_printf(context->arena, "%s%s", routine->returns_set ? "SETOF " : "",
                        routine->result_relation != 0
                            ? system_object_name(context, TYPE_REGCLASS, routine->result_relation)
                            : type_for_reader(context, routine->result, routine->result_domain));
}

static void put_setting(struct sql_context *context, const struct routine_setting *setting, struct buf *text)
{
    buf_printf(text, " SET %s TO ", quoted_name(context, setting->name));
    if (!sql_settings_takes_names(setting->name) || *setting->value == 0)
        sql_quote_literal(bytes_str(setting->value), text);
    for (const char *p = setting->value; sql_settings_takes_names(setting->name) && *p != 0; p += strspn(p, ", ")) {
        struct buf name = {0};
        buf_put_text(text, p != setting->value ? ", " : "");
        for (bool quoted = false; *p != 0 && (quoted || *p != ','); p++) {
            if (*p != '"' || (quoted && p[1] == '"' && *++p)) buf_put_u8(&name, (uint8_t)*p);
            else quoted = !quoted;
        }
        sql_quote_literal(bytes_str(finish(context, &name)), text);
    }
    buf_put_u8(text, '\n');
}

const char *routine_atomic_body(struct sql_context *context, const struct routine *routine)
{
    if (!routine->body_resolved) return NULL;
    struct sql_context quiet = *context;
    PgQuery__ParseResult *parsed;
    quiet.error = ARENA_NEW(context->arena, struct sql_error);
    struct buf shown = {0};
    const char *statement;
    bool ok = sql_parse(bytes_str(routine->body), context->arena, &parsed, quiet.error);
    for (size_t i = 0; ok && i < parsed->n_stmts; i++) {
        ok = sql_print(&quiet, parsed->stmts[i]->stmt, (struct sql_print_options){.for_reader = true}, &statement);
        if (ok) buf_printf(&shown, "%s;\n", statement);
    }
    const char *body = finish(context, &shown);
    return arena_printf(context->arena, "BEGIN ATOMIC\n%s%sEND", ok ? body : routine->body, ok ? "" : ";\n");
}

const char *routine_definition(struct sql_context *context, const struct relation *object)
{
    const struct routine *routine = object->routine;
    struct buf text = {0};
    buf_printf(&text, "CREATE OR REPLACE %s %s(%s)\n", routine->is_procedure ? "PROCEDURE" : "FUNCTION",
               qualified_name(context, object->namespace_oid, object->name), routine_arguments(context, routine, true));
    if (!routine->is_procedure) buf_printf(&text, " RETURNS %s\n", routine_result(context, routine));
    buf_printf(&text, " LANGUAGE %s\n", routine->language == LANGUAGE_SQL ? "sql" : "plpgsql");
    size_t before = text.n;
    if (routine->volatility != ROUTINE_VOLATILE)
        buf_put_text(&text, routine->volatility == ROUTINE_STABLE ? " STABLE" : " IMMUTABLE");
    if (routine->parallel != 'u')
        buf_put_text(&text, routine->parallel == 's' ? " PARALLEL SAFE" : " PARALLEL RESTRICTED");
    buf_printf(&text, "%s%s%s", routine->strict ? " STRICT" : "", routine->security_definer ? " SECURITY DEFINER" : "",
               routine->leakproof ? " LEAKPROOF" : "");
    if (routine->cost != NULL && strcmp(routine->cost, "100") != 0) buf_printf(&text, " COST %s", routine->cost);
    if (routine->rows != NULL && strcmp(routine->rows, "1000") != 0) buf_printf(&text, " ROWS %s", routine->rows);
    if (text.n > before) buf_put_u8(&text, '\n');
    for (size_t i = 0; i < routine->setting_count; i++) put_setting(context, &routine->settings[i], &text);
    const char *quote = routine->is_procedure ? "$procedure" : "$function";
    while (strstr(routine->body, quote) != NULL) quote = arena_printf(context->arena, "%sx", quote);
    if (routine->body_resolved) buf_printf(&text, "%s\n", routine_atomic_body(context, routine));
    else buf_printf(&text, "AS %s$%s%s$\n", quote, routine->body, quote);
    return finish(context, &text);
}

/* ---- triggers ---- */

static void put_events(struct sql_context *context, const struct relation *table, const struct trigger *trigger,
                       struct buf *text)
{
    const char *separator = " ";
    buf_put_text(text, trigger_timing_name(trigger));
    for (unsigned event = TRIGGER_INSERT; event <= TRIGGER_TRUNCATE; event *= 2) {
        if ((trigger->type & event) == 0) continue;
        buf_printf(text, "%s%s", separator, trigger_event_name(event));
        separator = " OR ";
        for (size_t i = 0; event == TRIGGER_UPDATE && i < trigger->column_count; i++)
            buf_printf(text, "%s%s", i > 0 ? ", " : " OF ",
                       quoted_name(context,
                                   table->columns[relation_column_by_number(table, trigger->column_numbers[i])].name));
    }
}

const char *trigger_action(struct sql_context *context, const struct trigger *trigger)
{
    struct buf text = {0};
    const struct relation *function = routine_by_oid(context, trigger->routine_oid);
    buf_printf(&text, "EXECUTE FUNCTION %s(",
               function != NULL ? routine_name(context, function)
                                : built_in_trigger_name(context, trigger->routine_oid));
    for (size_t i = 0; i < trigger->argument_count; i++) {
        buf_put_text(&text, i > 0 ? ", '" : "'");
        for (const char *p = trigger->arguments[i]; *p != 0; p++)
            buf_put(&text, *p == '\'' ? "''" : p, *p == '\'' ? 2 : 1);
        buf_put_u8(&text, '\'');
    }
    buf_put_u8(&text, ')');
    return finish(context, &text);
}

static const char *define_trigger(struct sql_context *context, const struct relation *table,
                                  const struct trigger *trigger, bool pretty)
{
    struct buf text = {0};
    buf_printf(&text, "CREATE %sTRIGGER %s ", trigger->is_constraint ? "CONSTRAINT " : "",
               quoted_name(context, trigger->name));
    put_events(context, table, trigger, &text);
    buf_printf(&text, " ON %s ",
               pretty ? system_object_name(context, TYPE_REGCLASS, table->oid)
                      : qualified_name(context, table->namespace_oid, table->name));
    if (trigger->is_constraint)
        buf_printf(&text, "%sDEFERRABLE INITIALLY %s ", trigger->deferrable ? "" : "NOT ",
                   trigger->initially_deferred ? "DEFERRED" : "IMMEDIATE");
    if (trigger->old_table != NULL || trigger->new_table != NULL) buf_put_text(&text, "REFERENCING ");
    if (trigger->old_table != NULL) buf_printf(&text, "OLD TABLE AS %s ", quoted_name(context, trigger->old_table));
    if (trigger->new_table != NULL) buf_printf(&text, "NEW TABLE AS %s ", quoted_name(context, trigger->new_table));
    buf_printf(&text, "FOR EACH %s ", (trigger->type & TRIGGER_ROW) != 0 ? "ROW" : "STATEMENT");
    if (trigger->when_sql != NULL)
        buf_printf(&text, "WHEN (%s) ", sql_show_expression(context, trigger->when_sql, pretty));
    buf_put_text(&text, trigger_action(context, trigger));
    return finish(context, &text);
}

const char *trigger_definition(struct sql_context *context, uint32_t oid, bool pretty)
{
    uint32_t after = 0;
    for (const struct relation *table;
         (table = schema_next_linked(&context->txn->names, link_of_id(LINK_PART, oid), &after)) != NULL;)
        for (size_t i = 0; i < table->trigger_count; i++)
            if (table->triggers[i].oid == oid) return define_trigger(context, table, &table->triggers[i], pretty);
    return NULL;
}
