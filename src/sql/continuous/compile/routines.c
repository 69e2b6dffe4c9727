/* routines.c - see routines.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The names in a body are resolved only when it runs. So any name before a parenthesis counts as a call of all functions that have it. */
#include "sql/continuous/compile/routines.h"

#include <ctype.h>
#include <stdio.h>

#include "base/hash.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/settings/announced_version.h"
#include "sql/catalog/txn/model_readers.h"
#include "sql/catalog/txn/txn.h"
#include "sql/continuous/compile/rewrite.h"
#include "sql/parse/tokens.h"

bool function_changes_by_itself(const struct function *function)
{
    size_t parameters = function_parameter_count(function);
    bool reads_clock = parameters == 0 || (parameters == 1 && strcmp(function->name, "age") == 0);
    return (function->flags & (FUNCTION_VOLATILE | FUNCTION_SESSION)) != 0 ||
           ((function->flags & FUNCTION_STABLE) != 0 && reads_clock);
}

/* ---- definitions ---- */

struct survey {
    struct builder *builder;
    const struct relation **routines; /* the one that the view calls, and then all that are reached from it */
    size_t count;
    const char **schemas; /* in which a name without one may be found */
    size_t schema_count;
    uint64_t hash;
};

static void add_routine(struct survey *survey, const struct relation *object)
{
    for (size_t i = 0; i < survey->count; i++)
        if (survey->routines[i] == object) return;
    if (object == NULL) return;
    survey->routines = arena_grow(survey->builder->arena, (void *)survey->routines, survey->count, sizeof(void *));
    survey->routines[survey->count++] = object;
}

static void add_schema(struct survey *survey, const char *name)
{
    for (size_t i = 0; i < survey->schema_count; i++)
        if (strcmp(survey->schemas[i], name) == 0) return;
    survey->schemas = arena_grow(survey->builder->arena, (void *)survey->schemas, survey->schema_count, sizeof(void *));
    survey->schemas[survey->schema_count++] = name;
}

static void add_routines_named(struct survey *survey, const char *schema, const char *name)
{
    size_t count;
    const struct relation *const *found = schema_find_routines(&survey->builder->txn->names, survey->builder->arena,
                                                               schema, name, &count);
    for (size_t i = 0; i < count; i++) add_routine(survey, found[i]);
}

/* NULL if the token is no name. */
static const char *name_of(struct arena *arena, struct sql_token token)
{
    if (token.kind != SQL_WORD && token.kind != SQL_QUOTED_NAME) return NULL;
    size_t quotes = token.kind == SQL_QUOTED_NAME, length = 0;
    char *name = arena_zalloc(arena, token.text.n + 1);
    for (size_t i = quotes; i + quotes < token.text.n && length < NAME_BYTES_MAX; i += 1 + (token.text.p[i] == '"'))
        name[length++] = (char)(quotes != 0 ? token.text.p[i] : tolower(token.text.p[i]));
    return name;
}

static bool is_changing_function(const char *name)
{
    const struct function *function = function_named(name);
    if (function == NULL) return strcmp(name, "read_stream") == 0 || strcmp(name, "read_topic") == 0;
    if (!function_changes_by_itself(function)) return false;
    for (size_t i = 0; (function = function_at(i)) != NULL; i++)
        if (strcmp(function->name, name) == 0 && !function_changes_by_itself(function)) return false;
    return true;
}

static bool is_changing_keyword(const char *word)
{
    static const char *const keywords[] = {"current_date", "current_time",   "current_timestamp",
                                           "localtime",    "localtimestamp", "current_user",
                                           "current_role", "session_user",   "execute"};
    for (size_t i = 0; i < ARRAY_COUNT(keywords); i++)
        if (strcmp(word, keywords[i]) == 0) return true;
    return false;
}

static void refuse_use(struct survey *survey, const char *name)
{
    flow_refuse(survey->builder,
                arena_printf(survey->builder->arena, "a call of %s(), which uses %s", survey->routines[0]->name, name),
                "The result of the function must depend only on its arguments.");
}

static void survey_call(struct survey *survey, const char *schema, const char *name)
{
    bool is_bare = schema == NULL || strcmp(schema, "pg_catalog") == 0;
    if (is_changing_function(is_bare ? name : arena_printf(survey->builder->arena, "%s.%s", schema, name)))
        refuse_use(survey, name);
    if (schema != NULL) add_routines_named(survey, schema, name);
    for (size_t i = 0; schema == NULL && i < survey->schema_count; i++)
        add_routines_named(survey, survey->schemas[i], name);
}

static void survey_text(struct survey *survey, const char *text)
{
    const char *schema = NULL, *name = NULL;
    struct bytes all = bytes_str(text != NULL ? text : "");
    struct sql_token token;
    for (size_t at = 0; sql_next_token(all, &at, &token) && builder_step(survey->builder);) {
        const char *next = name_of(survey->builder->arena, token);
        if (name != NULL && bytes_equal(token.text, BYTES_LIT("("))) survey_call(survey, schema, name);
        if (bytes_equal(token.text, BYTES_LIT("."))) schema = name;
        else if (name != NULL || next == NULL) schema = NULL;
        if (next != NULL && token.kind == SQL_WORD && schema == NULL && is_changing_keyword(next))
            refuse_use(survey, next);
        name = next;
    }
}

static uint64_t hash_text(const char *text, uint64_t hash) { return hash64(bytes_str(text != NULL ? text : ""), hash); }

/* The hashes are added up, so the order in which overloads are listed does not matter. */
static void survey_routine(struct survey *survey, const struct relation *object)
{
    const struct routine *routine = object->routine;
    uint64_t hash = hash_text(routine->body,
                              hash_text(routine->initial_state, (uint64_t)routine->result << 1 | routine->strict));
    for (size_t i = 0; i < routine->setting_count; i++) {
        const struct routine_setting *setting = &routine->settings[i];
        struct sql_token token;
        hash = hash_text(setting->value, hash_text(setting->name, hash));
        for (size_t at = 0;
             strcmp(setting->name, "search_path") == 0 && sql_next_token(bytes_str(setting->value), &at, &token);) {
            const char *schema = name_of(survey->builder->arena, token);
            if (schema != NULL) add_schema(survey, schema);
        }
    }
    for (size_t i = 0; i < routine->parameter_count; i++) {
        const struct routine_parameter *parameter = &routine->parameters[i];
        hash = hash_text(parameter->default_sql, hash_text(parameter->name, hash + parameter->type));
        survey_text(survey, parameter->default_sql);
    }
    if (routine->step_oid >= OID_FIRST_USER)
        add_routine(survey, schema_object(&survey->builder->txn->names, routine->step_oid));
    if (routine->final_oid >= OID_FIRST_USER)
        add_routine(survey, schema_object(&survey->builder->txn->names, routine->final_oid));
    survey_text(survey, routine->body);
    survey->hash += object == survey->routines[0] ? hash : hash_text(object->name, hash);
}

/* ---- calls ---- */

uint64_t view_routine_prepare(struct builder *builder, const struct relation *view, const struct function *function)
{
    struct sql_names *names = &builder->txn->names;
    const struct relation *object = schema_object(names, (uint32_t)function->variant);
    struct survey survey = {builder};
    if (function->kind == FUNCTION_AGGREGATE)
        flow_refuse(builder, arena_printf(builder->arena, "the user-defined aggregate %s()", function->name),
                    "Apply an IMMUTABLE function to the result of array_agg.");
    else if (object->routine->volatility != ROUTINE_IMMUTABLE)
        flow_refuse(builder, arena_printf(builder->arena, "a call of %s(), which is not IMMUTABLE", function->name),
                    "Call it in the query that reads the view.");
    else if (object->temporary)
        flow_refuse(builder, arena_printf(builder->arena, "a call of %s(), which is temporary", function->name), NULL);
    add_schema(&survey, schema_namespace_name(names, view->namespace_oid));
    add_schema(&survey, "public");
    add_routine(&survey, object);
    for (size_t i = 0; i < survey.count && !builder->failed; i++) survey_routine(&survey, survey.routines[i]);
    return survey.hash;
}

bool view_routines_enter(struct routine_scope *scope, struct sql_txn *txn, const struct relation *view,
                         struct sql_error *err)
{
    const struct continuous_options *options = &view->continuous;
    struct buf path = {0};
    char hours[32];
    *scope = (struct routine_scope){txn->context, txn->settings->undo_count};
    snprintf(hours, sizeof hours, "%.10g", options->zone_offset_s / 3600.0);
    sql_quote_identifier(bytes_str(schema_namespace_name(&txn->names, view->namespace_oid)), &path);
    buf_put(&path, ", public", sizeof ", public");
    const struct routine_setting settings[] = {{"search_path", (const char *)path.p},
                                               {"TimeZone", options->zone_name != NULL    ? options->zone_name
                                                            : options->zone_offset_s != 0 ? hours
                                                                                          : "UTC"},
                                               {"DateStyle", "ISO, MDY"},
                                               {"IntervalStyle", "postgres"},
                                               {"bytea_output", "hex"},
                                               {"extra_float_digits", "1"},
                                               {ANNOUNCED_VERSION_SETTING, "15"},
                                               {"default_text_search_config", "pg_catalog.english"}};
    bool ok = true;
    for (size_t i = 0; ok && i < ARRAY_COUNT(settings); i++)
        ok = sql_settings_set(txn->settings, settings[i].name, settings[i].value, SETTING_LOCAL, err);
    buf_deinit(&path);
    txn->context.style = txn->settings->style;
    txn->context.extra_float_digits = txn->settings->extra_float_digits;
    txn->context.transaction_time_us = txn->context.statement_time_us = options->created_us;
    txn->context.edition = options->edition;
    return ok;
}

void view_routines_leave(const struct routine_scope *scope, struct sql_txn *txn)
{
    sql_settings_roll_back(txn->settings, scope->undo_count);
    txn->context = scope->context;
}

bool view_routines_allow(const struct sql_txn *txn, const struct query_description *query, struct sql_error *err)
{
    if (txn->computed_view == NULL ||
        (query->dependency_count == 0 && !query->reads_files && !model_reads_have(&query->models, BRANCH_DOCUMENTS)))
        return true;
    sql_error_set(err, "0A000", "a continuous view can't have a function that reads %s",
                  query->dependency_count != 0 ? query->dependencies[0].relation->name : "files or collections");
    return sql_hint(err, "Read that in the view's query, and pass its columns to the function.");
}
