/* query_settings.c - see query_settings.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/advice/query_settings.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "router/gate/gate.h"
#include "scalar/func/support.h"
#include "sql/catalog/indexes/avoided.h"
#include "sql/catalog/settings/setting_definitions.h"
#include "sql/catalog/settings/setting_overrides.h"
#include "sql/parse/tokens.h"
#include "sql/session/activity/answers.h"
#include "sql/session/advice/workload.h"
#include "sql/session/session_internal.h"

enum { OID_NAMESPACE_QUERY_SETTINGS = 13912, QUERIES_MAX = 1000, LINE_BYTES_MAX = 1000 };

/* They choose how a result is computed. Those of vector searches also choose how exact it is. */
static const char *const storable[] = {"cairn.avoid_indexes",     "cairn.cache_tables", "cairn.distribute",
                                       "cairn.distributed_joins", "cairn.rewrites",     "cairn.statement_memory",
                                       "enable_hashjoin",         "enable_indexscan",   "enable_nestloop",
                                       "enable_seqscan",          "hnsw.ef_search",     "hnsw.iterative_scan",
                                       "ivfflat.iterative_scan",  "ivfflat.probes"};

struct id_name {
    char text[24];
};

static struct id_name name_of(int64_t query_id)
{
    struct id_name name;
    snprintf(name.text, sizeof name.text, "%" PRId64, query_id);
    return name;
}

static const struct relation *next_stored(struct schema_view *view, uint32_t *after_oid)
{
    const struct relation *object;
    do
        object = schema_next_linked(&(struct sql_names){.view = view},
                                    link_of_id(LINK_NAMESPACE, OID_NAMESPACE_QUERY_SETTINGS), after_oid);
    while (object != NULL && object->kind != OBJECT_QUERY_SETTINGS);
    return object;
}

static struct bytes take_line(const char **text)
{
    struct bytes line = bytes_of(*text, strcspn(*text, "\n"));
    *text += line.n + ((*text)[line.n] != 0);
    return line;
}

/* ---- applying them ---- */

/* Without EXPLAIN and its options, or PREPARE up to its AS. */
static struct bytes planned_part(struct bytes text)
{
    struct sql_token token;
    size_t at = 0;
    if (sql_take_words(text, &at, "prepare")) {
        while (sql_next_token(text, &at, &token) && !sql_token_among(token, "as")) continue;
    } else if (sql_take_words(text, &at, "explain")) {
        size_t ahead = at;
        bool has_options = sql_take_words(text, &ahead, "(") && sql_next_token(text, &ahead, &token) &&
                           !sql_token_among(token, "select with values table (");
        while (has_options && sql_next_token(text, &at, &token) && !sql_token_among(token, ")")) continue;
        if (!sql_take_words(text, &at, "analyze")) sql_take_words(text, &at, "analyse");
        sql_take_words(text, &at, "verbose");
    }
    return bytes_of(text.p + at, text.n - at);
}

struct query_settings_scope query_settings_enter(struct sql_session *session, struct schema_view *view,
                                                 struct statement *statement)
{
    struct query_settings_scope scope = {};
    if (view == NULL || statement->node == NULL || next_stored(view, &(uint32_t){0}) == NULL) return scope;
    struct bytes text = statement_text(statement), part = planned_part(text);
    uint64_t id = part.n == text.n ? statement_query_id(session->engine, statement)
                                   : query_id_of_text(session->engine, part);
    const struct relation *stored = schema_view_find(view, OID_NAMESPACE_QUERY_SETTINGS, name_of((int64_t)id).text);
    if (stored == NULL) return scope;
    for (const char *lines = stored->options; lines != NULL && *lines != 0;) {
        for (int i = 0; i < 2; i++) {
            buf_put_bytes(&scope.own, take_line(&lines));
            buf_put_u8(&scope.own, 0);
        }
    }
    if (bytes_equal(buf_view(&scope.own), session->settings.overrides)) buf_clear(&scope.own);
    if (scope.own.n != 0) scope.outer = sql_settings_override(&session->settings, buf_view(&scope.own));
    return scope;
}

void query_settings_leave(struct sql_session *session, struct query_settings_scope *scope)
{
    if (scope->own.n != 0) sql_settings_override(&session->settings, scope->outer);
    buf_deinit(&scope->own);
}

uint64_t query_settings_hash(const struct sql_session *session)
{
    return session->settings.overrides.n != 0 ? hash64(session->settings.overrides, 0) : 0;
}

/* ---- changing them ---- */

/* Gives its name as SHOW prints it; NULL after an error. */
static const char *storable_name(struct call *call, struct value given)
{
    const char *name = arena_string(call->context->arena, value_view(given)), *all = storable[0];
    const struct setting_definition *definition = setting_definition_find(name);
    for (size_t i = 0; i < ARRAY_COUNT(storable); i++) {
        if (definition != NULL && strcmp(definition->name, storable[i]) == 0) return storable[i];
        if (i != 0) all = arena_printf(call->context->arena, "%s, %s", all, storable[i]);
    }
    if (definition == NULL)
        sql_error_set(call->context->error, "42704", "unrecognized configuration parameter \"%s\"", name);
    else sql_error_set(call->context->error, "0A000", "parameter \"%s\" cannot be stored for a query", name);
    sql_error_detail(call->context->error, "These can: %s.", all);
    return NULL;
}

static bool has_index(struct sql_txn *txn, const char *name)
{
    const struct relation *space, *table;
    for (uint32_t after = 0; (space = schema_next_linked(&txn->names, link_of_id(LINK_NAMESPACE, 0), &after)) != NULL;)
        if (space->kind == OBJECT_NAMESPACE && schema_find_index(&txn->names, space->name, name, &table) != NULL)
            return true;
    return false;
}

static bool check_indexes_exist(struct sql_txn *txn, const char *list, struct sql_error *err)
{
    char name[NAME_BYTES_MAX + 1];
    while (avoided_index_next(&list, name))
        if (!has_index(txn, name)) {
            sql_error_set(err, "42704", "index \"%s\" does not exist", name);
            return sql_hint(err, "List the names of indexes without their schemas, with commas between them.");
        }
    return true;
}

/* Gives the value as SHOW prints it; NULL after an error. */
static const char *checked_value(struct call *call, const char *name, struct value given)
{
    struct sql_error *err = call->context->error;
    const char *value = arena_string(call->context->arena, value_view(given));
    if (given.n > LINE_BYTES_MAX || strchr(value, '\n') != NULL) {
        sql_error_set(err, "22023", "a value for a query must be one line of at most %d bytes", LINE_BYTES_MAX);
        return NULL;
    }
    struct sql_settings trial;
    sql_settings_init(&trial);
    bool ok = sql_settings_set(&trial, name, value, SETTING_SESSION, err) &&
              (trial.query.avoided_indexes == NULL || check_indexes_exist(call->context->txn, value, err));
    value = ok ? arena_strdup(call->context->arena, sql_settings_get(&trial, name, NULL)) : NULL;
    sql_settings_deinit(&trial);
    return value;
}

static bool may_change(struct call *call, const struct value *arguments)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    for (size_t i = 0; i < call->argument_count; i++)
        if (arguments[i].null) return sql_fail(err, "22004", "no argument of %s() may be NULL", call->function->name);
    enum status st = gate_require_version(data_gate(data_of(txn->data)), FEATURE_QUERY_SETTINGS, "settings for a query",
                                          &txn->data_error);
    return privileges_check_database(txn, MAY_ADMINISTER, err) && sql_txn_ok(txn, st, err) &&
           sql_txn_check_writable(txn, arena_printf(call->context->arena, "%s()", call->function->name), err) &&
           catalog_refresh(txn, err);
}

/* The object for an id that has none yet. NULL after an error. */
static struct relation *new_object(struct sql_txn *txn, int64_t query_id, struct arena *arena, struct sql_error *err)
{
    struct workload workload;
    size_t count = 0;
    uint32_t oid;
    for (uint32_t after = 0; next_stored(txn->names.view, &after) != NULL;) count++;
    if (count >= QUERIES_MAX) {
        sql_error_set(err, "54000", "a database can store settings for at most %d queries", QUERIES_MAX);
        return NULL;
    }
    if (!workload_gather(txn, arena, &workload, err) || !catalog_new_oid(txn, &oid, err)) return NULL;
    struct relation *object = object_new(OBJECT_QUERY_SETTINGS, oid, OID_NAMESPACE_QUERY_SETTINGS,
                                         name_of(query_id).text);
    object->sql_resolved = true;
    for (size_t i = 0; i < workload.count; i++)
        if (workload.statements[i].query_id == query_id)
            object->comment = object_text(object, workload.statements[i].text);
    if (object->comment == NULL)
        sql_txn_notice(txn, "WARNING", "01000",
                       "no statement with the query id %" PRId64 " is known to have run in this database", query_id);
    return object;
}

/* A NULL value removes the setting, and a NULL name all. */
static bool change(struct call *call, int64_t query_id, const char *name, const char *value)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    const struct relation *old = schema_view_find(txn->names.view, OID_NAMESPACE_QUERY_SETTINGS,
                                                  name_of(query_id).text);
    if (old == NULL && value == NULL)
        return sql_fail(err, "42704", "the query id %" PRId64 " has no stored settings", query_id);
    if (old != NULL && !catalog_lock(txn, old, DATA_EXCLUSIVE, err)) return false;
    const char *kept = "";
    bool was_stored = false;
    for (const char *lines = old != NULL && name != NULL && old->options != NULL ? old->options : ""; *lines != 0;) {
        const char *start = lines;
        bool is_named = bytes_equal(take_line(&lines), bytes_str(name));
        take_line(&lines);
        was_stored |= is_named;
        if (!is_named) kept = arena_printf(call->context->arena, "%s%.*s", kept, (int)(lines - start), start);
    }
    if (name != NULL && value == NULL && !was_stored)
        return sql_fail(err, "42704", "\"%s\" is not stored for the query id %" PRId64, name, query_id);
    if (value != NULL) kept = arena_printf(call->context->arena, "%s%s\n%s\n", kept, name, value);
    if (*kept == 0) return catalog_remove(txn, old, err);
    struct relation *object = old != NULL ? object_copy(old) : new_object(txn, query_id, call->context->arena, err);
    if (object == NULL) return false;
    object->options = object_text(object, kept);
    bool ok = catalog_store(txn, object, err);
    object_unref(object);
    return ok;
}

bool query_settings_set(struct call *call, const struct value *arguments, struct value *out)
{
    const char *name = may_change(call, arguments) ? storable_name(call, arguments[1]) : NULL;
    const char *value = name != NULL ? checked_value(call, name, arguments[2]) : NULL;
    return value != NULL && change(call, arguments[0].i, name, value) && give(out, value_string(""));
}

bool query_settings_reset(struct call *call, const struct value *arguments, struct value *out)
{
    if (!may_change(call, arguments)) return false;
    const char *name = call->argument_count > 1 ? storable_name(call, arguments[1]) : NULL;
    return (name != NULL || call->argument_count == 1) && change(call, arguments[0].i, name, NULL) &&
           give(out, value_string(""));
}

/* ---- listing them ---- */

const struct function_column query_settings_columns[] = {
    {"queryid", TYPE_INT8}, {"name", TYPE_TEXT}, {"value", TYPE_TEXT}, {"query", TYPE_TEXT}, {0}};

/* The text may be another user's. */
static bool keep_rows(struct call *call, struct set_state *state)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error ignored;
    struct buf rows = {};
    const struct relation *stored;
    if (!catalog_refresh(txn, call->context->error)) return false;
    bool shows_text = privileges_check_database(txn, MAY_ADMINISTER, &ignored);
    for (uint32_t after = 0; (stored = next_stored(txn->names.view, &after)) != NULL;) {
        for (const char *lines = stored->options; lines != NULL && *lines != 0;) {
            answer_put_number(&rows, strtoll(stored->name, NULL, 10));
            answer_put_text(&rows, take_line(&lines));
            answer_put_text(&rows, take_line(&lines));
            answer_put_text_or_null(&rows, shows_text ? stored->comment : NULL);
        }
    }
    return answers_keep(call, state, &rows);
}

bool query_settings_rows(struct call *call, const struct value *arguments, struct set_state *state, struct value *row)
{
    if (state->data == NULL && !keep_rows(call, state)) return false;
    return answers_take_row(call, state, row) || end_of_set(state);
}
