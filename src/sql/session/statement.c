/* statement.c - parsed statements, their plans, the shard's cache of both, and a session's names for them.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>
#include <strings.h>

#include "base/hash.h"
#include "base/mem.h"
#include "data/access/draft.h"
#include "data/deep_offload.h"
#include "scalar/value/scalar.h"
#include "sql/bind/names/qualified.h"
#include "sql/bind/routines/variables.h"
#include "sql/catalog/old_snapshot.h"
#include "sql/catalog/roles/effective_role.h"
#include "sql/catalog/roles/row_security.h"
#include "sql/catalog/schema_lease.h"
#include "sql/parse/tokens.h"
#include "sql/session/advice/query_settings.h"
#include "sql/session/definitions.h"
#include "sql/session/general_plans.h"
#include "sql/session/session_internal.h"

enum { CACHED_TEXT_BYTES_MAX = 8192, PREPARED_MAX = 100000, LOOP_PARSE_BYTES_MAX = 32 << 10 };
enum { LARGE_PLAN_BYTES = 1 << 20, SHARED_TEXT_BYTES_MAX = 64 << 10 };
#define PLAN_LIFE_NS (30 * NS_PER_S) /* of a plan that depends on statistics, which other nodes may have renewed */

struct parse_job {
    struct source *source;
    const char *database;
    struct sql_error *err;
    bool ok;
};

static void run_parser(void *ctx)
{
    struct parse_job *job = ctx;
    struct source *source = job->source;
    job->ok = sql_check_utf8(source->text, job->err) &&
              sql_parse(source->text, &source->arena, &source->tree, job->err);
    for (size_t i = 0; job->ok && source->misnamed == NULL && i < source->tree->n_stmts; i++) {
        struct sql_error ignored;
        if (!sql_check_qualified_names(source->tree->stmts[i]->stmt, job->database, &ignored))
            source->misnamed = source->tree->stmts[i]->stmt;
    }
}

bool statement_check_names(const struct sql_session *session, const struct statement *statement, struct sql_error *err)
{
    return statement->node == NULL || statement->node != statement->source->misnamed ||
           sql_check_qualified_names(statement->node, sql_txn_database(session->txn), err);
}

/* Only a deep text takes its fiber along, as few fibers can be away at once, and others would wait for it. */
static enum status offload_parser(struct sql_txn *txn, struct parse_job *job)
{
    enum status st = data_offload(txn->data, run_parser, job, &txn->data_error);
    bool needs_stack = st == ST_OK && !job->ok && strcmp(job->err->sqlstate, "54001") == 0;
    return needs_stack ? data_offload_deep(txn->data, run_parser, job, &txn->data_error) : st;
}

/* The parser does not yield, so a long text is parsed on a worker. */
static bool parse(struct sql_session *session, struct source *source, struct sql_error *err)
{
    struct parse_job job = {.source = source, .database = sql_txn_database(session->txn), .err = err};
    struct query_budget *budget = sql_txn_budget(session->txn);
    source->arena.budget = budget != NULL ? &budget->values : NULL;
    enum status st = ST_OK;
    if (source->text.n <= LOOP_PARSE_BYTES_MAX) run_parser(&job);
    else st = offload_parser(session->txn, &job);
    return sql_txn_ok(session->txn, st, err) && job.ok;
}

enum { SEARCHED_BYTES_MAX = 8192 }; /* of a text; far less of it is ever shown */

/* A misspelt statement has a password too, so either word is enough if the text has one or a URI. */
static bool may_hold_connection(const char *text)
{
    if (strcasestr(text, "connection") == NULL && strcasestr(text, "subscription") == NULL) return false;
    return strcasestr(text, "password") != NULL || strstr(text, "://") != NULL ||
           (strcasestr(text, "connection") != NULL && strcasestr(text, "subscription") != NULL);
}

/* The word PASSWORD before a string constant, as in CREATE ROLE, or before format()'s place for one. */
static bool may_hold_password(const char *text)
{
    while ((text = strcasestr(text, "password")) != NULL) {
        text += strlen("password");
        text += strspn(text, " \t\r\n\f");
        text += strspn(text, "EeUu&");
        if (*text == '\'' || *text == '$' || *text == '%') return true;
    }
    return false;
}

static bool may_hold(const struct source *source, bool (*matches)(const char *text))
{
    char start[SEARCHED_BYTES_MAX + 1];
    if (source->text.n <= SEARCHED_BYTES_MAX) return matches((const char *)source->text.p);
    start[SEARCHED_BYTES_MAX] = 0;
    return matches(memcpy(start, source->text.p, SEARCHED_BYTES_MAX));
}

struct source *source_new(struct sql_session *session, struct bytes text)
{
    struct source *source = mem_zalloc(sizeof *source);
    source->references = 1;
    source->database_oid = session->txn->database->oid;
    source->text = bytes_of(arena_string(&source->arena, text), text.n);
    source->has_secret = may_hold(source, may_hold_connection) || may_hold(source, may_hold_password);
    return source;
}

static bool parse_keeping_secrets(struct sql_session *session, struct source *source, struct sql_error *err)
{
    if (parse(session, source, err)) return true;
    char *quoted = may_hold(source, may_hold_connection) ? strstr(err->message, " at or near ") : NULL;
    if (quoted != NULL) *quoted = 0;
    return false;
}

bool source_parse(struct sql_session *session, struct bytes text, struct source **out, struct sql_error *err)
{
    struct source *source = source_new(session, text);
    source_blame(session, source);
    if (!parse_keeping_secrets(session, source, err)) {
        source_unref(source);
        return false;
    }
    *out = source;
    return true;
}

bool statement_parse_own(struct sql_session *session, struct statement *statement, struct sql_error *err)
{
    struct source *source = statement->source;
    if (!parse_keeping_secrets(session, source, err)) {
        source->tree = statement->general->source->tree;
        return false;
    }
    ASSERT(source->tree->n_stmts == 1);
    statement->node = source->tree->stmts[0]->stmt;
    statement->literals = NULL;
    return true;
}

void source_unref(struct source *source)
{
    if (source == NULL || --source->references > 0) return;
    arena_deinit(&source->arena);
    mem_free(source);
}

size_t source_bytes(const struct source *source) { return sizeof *source + source->arena.bytes; }

void source_blame(struct sql_session *session, struct source *source)
{
    if (source != NULL) source->references++;
    source_unref(session->error_source);
    session->error_source = source;
    if (source == NULL || session->txn->run != &session->txn->bottom) return;
    statement_log_note(session, source);
    struct buf masked = {0};
    struct bytes shown = utf8_clip(source->text, sizeof session->last_query - 1);
    if (source->has_secret) {
        sql_normalize(shown, shown.n, &masked);
        shown = utf8_clip(buf_view(&masked), sizeof session->last_query - 1);
    }
    if (shown.n > 0) memcpy(session->last_query, shown.p, shown.n);
    session->last_query[shown.n] = 0;
    if (source->has_secret) buf_deinit(&masked);
}

struct statement *statement_new(struct source *source, PgQuery__Node *node, const uint32_t *types, size_t type_count,
                                bool no_parameters)
{
    struct statement *statement = mem_zalloc(sizeof *statement);
    source->references++;
    *statement = (struct statement){
        .references = 1, .source = source, .node = node, .declared_count = type_count, .no_parameters = no_parameters};
    if (type_count > 0) statement->declared_types = mem_copy(types, type_count * sizeof *types);
    return statement;
}

struct explanation {
    PgQuery__Node node;
    PgQuery__ExplainStmt explain;
    struct source *source; /* of the options */
};

struct statement *statement_explaining(const struct statement *explain, const struct statement *prepared)
{
    struct explanation *own = mem_alloc(sizeof *own);
    *own = (struct explanation){*explain->node, *explain->node->explain_stmt, explain->source};
    own->source->references++;
    own->node.explain_stmt = &own->explain;
    own->explain.query = prepared->node;
    struct statement *statement = statement_new(prepared->source, &own->node, prepared->declared_types,
                                                prepared->declared_count, prepared->no_parameters);
    statement->position = prepared->position;
    statement->explanation = own;
    return statement;
}

const PgQuery__ExecuteStmt *execute_in(const PgQuery__Node *node)
{
    if (node != NULL && node->node_case == PG_QUERY__NODE__NODE_EXPLAIN_STMT) node = node->explain_stmt->query;
    return node != NULL && node->node_case == PG_QUERY__NODE__NODE_EXECUTE_STMT ? node->execute_stmt : NULL;
}

void statement_unref(struct statement *statement)
{
    if (statement == NULL || --statement->references > 0) return;
    plan_cache_remove(&statement->cached);
    if (statement->registry != NULL) map_remove(&statement->registry->prepared, statement->prepared_hash);
    plan_unref(statement->plan);
    if (statement->literals != NULL) statement->source->tree = NULL; /* the session may keep the text */
    statement_unref(statement->general);
    if (statement->explanation != NULL) source_unref(statement->explanation->source);
    mem_free(statement->explanation);
    source_unref(statement->source);
    mem_free(statement->declared_types);
    mem_free(statement);
}

struct bytes statement_text(const struct statement *statement)
{
    const struct source *source = statement->source;
    const PgQuery__RawStmt *raw = source->tree->stmts[statement->position];
    size_t start = MIN((size_t)raw->stmt_location, source->text.n), left = source->text.n - start;
    size_t length = (size_t)raw->stmt_len; /* 0: the rest */
    if (length != 0 && statement->literals != NULL) length += source->text.n - statement->general->source->text.n;
    return bytes_of(source->text.p + start, length != 0 ? MIN(length, left) : left);
}

/* A literal such as 'now' or 'today' gets its value when the statement is planned. */
static bool names_the_time(const char *text)
{
    static const char *const words[] = {"now", "today", "tomorrow", "yesterday"};
    for (const char *quote = strchr(text, '\''); quote != NULL; quote = strchr(quote + 1, '\''))
        for (size_t i = 0; i < ARRAY_COUNT(words); i++)
            if (strncasecmp(quote + 1, words[i], strlen(words[i])) == 0) return true;
    return false;
}

static bool is_cacheable(const struct statement *statement)
{
    const PgQuery__Node *node = statement->node;
    if (node == NULL || statement->source->text.n > CACHED_TEXT_BYTES_MAX) return false;
    if (node->node_case == PG_QUERY__NODE__NODE_TRANSACTION_STMT) return true;
    return statement_is_query(node) && !names_the_time((const char *)statement->source->text.p);
}

static bool is_same(const struct statement *statement, struct bytes text, struct bytes types, bool no_parameters)
{
    return bytes_equal(statement->source->text, text) && statement->no_parameters == no_parameters &&
           bytes_equal(bytes_of(statement->declared_types, statement->declared_count * sizeof(uint32_t)), types);
}

static void leave_slot(struct statement *statement)
{
    if (statement == NULL || statement->slot == NULL) return;
    statement->slot->statement = NULL;
    statement->slot = NULL;
    statement_unref(statement);
}

static void evict(struct plan_cache_entry *entry)
{
    struct statement *statement = CONTAINER_OF(entry, struct statement, cached);
    plan_unref(statement->plan);
    statement->plan = NULL;
    leave_slot(statement);
}

/* The caller holds a reference. Afterwards any other statement may have lost its plan. */
static void count_in_plan_cache(struct sql_session *session, struct statement *statement)
{
    size_t bytes = plan_bytes(statement->plan) + (statement->slot != NULL ? source_bytes(statement->source) : 0);
    if (bytes == 0) plan_cache_remove(&statement->cached);
    else plan_cache_put(session->engine->options.data, &statement->cached, bytes, evict);
}

void statements_forget(struct session_registry *registry)
{
    for (size_t i = 0; i < STATEMENT_CACHE_SLOTS; i++) leave_slot(registry->cache[i].statement);
    ASSERT(registry->prepared.count == 0);
    map_deinit(&registry->prepared);
}

struct cache_slot *statement_slot(struct sql_session *session, struct bytes text, struct bytes types,
                                  bool no_parameters, uint64_t *out_hash)
{
    *out_hash = hash64(text, hash64(types, (uint64_t)session->txn->database->oid << 1 | no_parameters));
    return &session->engine->registry->cache[*out_hash % STATEMENT_CACHE_SLOTS];
}

struct statement *statement_in_slot(struct sql_session *session, struct cache_slot *slot, struct bytes text,
                                    struct bytes types, bool no_parameters)
{
    if (slot->statement == NULL || slot->statement->source->database_oid != session->txn->database->oid ||
        !is_same(slot->statement, text, types, no_parameters))
        return NULL;
    slot->statement->references++;
    plan_cache_touch(&slot->statement->cached);
    return slot->statement;
}

/* A text enters the cache when it is seen for the second time, so that texts which come once displace nothing. */
bool statement_get(struct sql_session *session, struct bytes text, const uint32_t *types, size_t type_count,
                   bool no_parameters, struct statement **out, struct source **out_source, struct sql_error *err)
{
    struct bytes type_bytes = bytes_of(types, type_count * sizeof *types);
    uint64_t hash;
    struct cache_slot *slot = statement_slot(session, text, type_bytes, no_parameters, &hash);
    *out = statement_in_slot(session, slot, text, type_bytes, no_parameters);
    if (*out != NULL) return true;
    struct source *source;
    if (!source_parse(session, text, &source, err)) return false;
    if (source->tree->n_stmts > 1) {
        *out_source = source;
        return true;
    }
    *out = statement_new(source, source->tree->n_stmts == 1 ? source->tree->stmts[0]->stmt : NULL, types, type_count,
                         no_parameters);
    source_unref(source);
    if (slot->hash == hash && is_cacheable(*out)) {
        leave_slot(slot->statement);
        slot->statement = *out;
        slot->statement->slot = slot;
        slot->statement->references++;
        count_in_plan_cache(session, *out);
    }
    slot->hash = hash;
    return true;
}

bool statement_get_simple(struct sql_session *session, struct bytes text, struct statement **out,
                          struct source **out_source, struct sql_error *err)
{
    uint64_t hash;
    struct cache_slot *slot = statement_slot(session, text, (struct bytes){0}, true, &hash);
    *out = statement_in_slot(session, slot, text, (struct bytes){0}, true);
    if (*out == NULL && text.n <= CACHED_TEXT_BYTES_MAX)
        *out = general_statement_for(session, text, slot->hash == hash);
    return *out != NULL || statement_get(session, text, NULL, 0, true, out, out_source, err);
}

/* ---- plans ---- */

void plan_unref(struct plan *plan)
{
    if (plan == NULL || --plan->references > 0) return;
    query_unref(plan->query);
    schema_view_unref(plan->view);
    buf_deinit(&plan->lookups.items);
    mem_free(plan);
}

size_t plan_bytes(const struct plan *plan)
{
    return plan != NULL ? sizeof *plan + query_size_bytes(plan->query) + plan->lookups.items.cap : 0;
}

bool plan_fits_view(struct sql_session *session, struct plan *plan)
{
    struct schema_view *view = session->txn->names.view;
    if (plan->view == view) return true;
    if (!schema_lookups_hold(&plan->lookups, view)) return false;
    schema_view_unref(plan->view); /* the new one holds every object that the plan points at */
    plan->view = schema_view_ref(view);
    return true;
}

static uint64_t plan_settings_hash(const struct sql_session *session)
{
    hlc_t snapshot = snapshot_is_behind_schema(session->txn) ? txn_snapshot_time(session->txn->data) : 0;
    if (session->txn->catalog.pinned != NULL)
        snapshot += hash_u64(session->txn->catalog.version); /* which has the rights */
    /* USAGE on a schema is checked when a statement is bound, and may come from a membership or a level. */
    uint64_t rights = hash_u64(session_access_version(session->txn->data));
    return session->settings.plan_hash + session->txn->names.temporary_namespace + snapshot + rights +
           ((uint64_t)session->txn->context.edition << 56) + ((uint64_t)role_scopes_calls(session->txn) << 63) +
           ((uint64_t)data_principal(session->txn->data).set_role.is_set << 62);
}

static bool plan_fits_settings(const struct sql_session *session, const struct plan *plan)
{
    return plan->settings_hash == plan_settings_hash(session) && strcmp(plan->user, session->txn->names.user) == 0;
}

static bool plan_is_usable(struct sql_session *session, struct plan *plan)
{
    if (plan->overrides_hash != query_settings_hash(session)) return false;
    if (!plan_fits_settings(session, plan) || !plan_fits_view(session, plan)) return false;
    const struct query_description *description = query_describe(plan->query);
    if (description->reads_files || plan->policies_hash != row_security_hash(session->txn, description)) return false;
    if (description->point || (description->dependency_count == 0 && description->kind == QUERY_SELECT)) return true;
    return description->kind != QUERY_EXPLAIN && plan->statistics_epoch == session->txn->database->statistics_epoch &&
           sql_txn_clock_ns(session->txn) < plan->made_ns + PLAN_LIFE_NS;
}

/* A short text can have a large plan, as its constants are computed. A kept plan may stay for good, and counts against the node's
 * budget, so most of that is left to the statements that run. */
static bool may_keep(struct sql_session *session, const struct query *query)
{
    const struct query_budget *budget = sql_txn_budget(session->txn);
    if (query_size_bytes(query) > plan_cache_shard_limit(session->engine->options.data) / 2) return false;
    if (budget == NULL || query_size_bytes(query) < LARGE_PLAN_BYTES) return true;
    for (const struct arena_budget *values = &budget->values; values != NULL; values = values->parent)
        if (values->bytes > values->bytes_max / 4) return false;
    return true;
}

static bool find_or_make_plan(struct sql_session *session, struct statement *statement,
                              struct variable_source *variables, struct plan **out, struct sql_error *err)
{
    if (statement->plan != NULL && plan_is_usable(session, statement->plan) &&
        (variables == NULL || variables_read(variables, query_describe(statement->plan->query), NULL))) {
        *out = statement->plan;
        statement->plan->references++;
        plan_cache_touch(&statement->cached);
        return true;
    }
    struct query_options options = {.parameter_types = statement->declared_types,
                                    .explains_prepared = statement->explanation != NULL,
                                    .parameter_count = statement->declared_count,
                                    .no_parameters = statement->no_parameters,
                                    .of_cursor = statement->of_cursor,
                                    .gives_row_keys = statement->gives_row_keys,
                                    .variables = variables};
    struct query *query;
    struct sql_names *names = &session->txn->names;
    struct schema_lookups lookups = {0}, *outer = names->lookups;
    const struct schema_view *first_view = names->view;
    names->shadowable = false;
    names->lookups = &lookups;
    session->engine->stats.plans++;
    bool ok = query_prepare(session->txn, statement->node, &options, &query, err);
    names->lookups = outer;
    if (outer != NULL) outer->incomplete = true;
    if (names->view != first_view) lookups.incomplete = true;
    if (!ok) {
        buf_deinit(&lookups.items);
        return false;
    }
    const struct query_description *description = query_describe(query);
    struct plan *plan = mem_alloc(sizeof *plan);
    *plan = (struct plan){.references = 1,
                          .query = query,
                          .description = description,
                          .view = schema_view_ref(session->txn->names.view),
                          .lookups = lookups,
                          .settings_hash = plan_settings_hash(session),
                          .overrides_hash = query_settings_hash(session),
                          .policies_hash = row_security_hash(session->txn, description),
                          .statistics_epoch = session->txn->database->statistics_epoch,
                          .made_ns = sql_txn_clock_ns(session->txn)};
    memcpy(plan->user, session->txn->names.user, sizeof plan->user);
    plan->self_checking = !session->txn->names.shadowable && description->kind != QUERY_EXPLAIN &&
                          description->dependency_count == 1 &&
                          description->dependencies[0].relation->kind == OBJECT_TABLE &&
                          !description->dependencies[0].relation->unpopulated;
    plan_unref(statement->plan);
    statement->plan = may_keep(session, query) ? plan : NULL;
    plan->references += statement->plan != NULL;
    count_in_plan_cache(session, statement);
    *out = plan;
    return true;
}

bool statement_plan(struct sql_session *session, struct statement *statement, struct variable_source *variables,
                    struct plan **out, struct sql_error *err)
{
    struct query_settings_scope scope = query_settings_enter(session, session->txn->names.view, statement);
    bool ok = find_or_make_plan(session, statement, variables, out, err);
    query_settings_leave(session, &scope);
    return ok;
}

bool plan_is_current(const struct sql_session *session, const struct plan *plan)
{
    return plan->view == session->txn->names.view && plan_fits_settings(session, plan);
}

bool portal_query(struct sql_session *session, const struct portal *portal, struct variable_source *variables,
                  struct query **out, struct sql_error *err)
{
    struct statement *statement = portal->statement;
    struct query *own = NULL;
    if (query_wants_values(portal->plan->query) && plan_is_current(session, portal->plan)) {
        struct query_options options = {.parameter_types = statement->declared_types,
                                        .explains_prepared = statement->explanation != NULL,
                                        .parameter_count = statement->declared_count,
                                        .of_cursor = statement->of_cursor,
                                        .gives_row_keys = statement->gives_row_keys,
                                        .variables = variables};
        struct query_values values = {query_describe(portal->plan->query), portal->parameters};
        struct sql_error error;
        session->engine->stats.plans++;
        struct query_settings_scope scope = query_settings_enter(session, session->txn->names.view, statement);
        bool ok = query_prepare_for(session->txn, statement->node, &options, &values, &own, &error);
        query_settings_leave(session, &scope);
        /* A value may make an expression fail that the run never computes. The run decides. */
        if (!ok && !sql_error_is_of_values(&error)) {
            *err = error;
            return false;
        }
    }
    /* With the same schema and settings it has the same result and dependencies, and the portal's plan keeps them alive. */
    *out = query_ref(own != NULL && plan_is_current(session, portal->plan) ? own : portal->plan->query);
    query_unref(own);
    return true;
}

uint64_t result_shape_hash(const struct query_description *description)
{
    uint64_t hash = 1;
    for (size_t i = 0; i < description->column_count; i++) hash = hash_u64(hash + description->columns[i].type);
    return hash | 1;
}

/* ---- names ---- */

/* Names count with their first NAME_BYTES_MAX bytes, as in PostgreSQL. */
static uint64_t name_hash(const char *name) { return hash64(bytes_of(name, strnlen(name, NAME_BYTES_MAX)), 0); }

static enum kept_kind kept_kind_of(const struct statement *statement)
{
    switch (statement->node != NULL ? statement->node->node_case : PG_QUERY__NODE__NODE__NOT_SET) {
    case PG_QUERY__NODE__NODE_DEALLOCATE_STMT:
    case PG_QUERY__NODE__NODE_CLOSE_PORTAL_STMT:
    case PG_QUERY__NODE__NODE_DISCARD_STMT:
    case PG_QUERY__NODE__NODE_UNLISTEN_STMT:
    case PG_QUERY__NODE__NODE_TRANSACTION_STMT: return KEPT_RELEASING;
    default: return KEPT_PREPARED;
    }
}

/* Without its source. Its plan may be evicted, so that does not count. */
static size_t prepared_own_bytes(size_t parameter_count)
{
    return sizeof(struct prepared) + sizeof(struct statement) + 2 * parameter_count * sizeof(uint32_t);
}

static size_t prepared_bytes(const struct prepared *prepared)
{
    return prepared_own_bytes(prepared->parameter_count) + kept_source_part(prepared->statement->source);
}

static size_t *bytes_of_its_kind(struct sql_session *session, const struct prepared *prepared)
{
    return kept_kind_of(prepared->statement) == KEPT_RELEASING ? &session->kept.releasing_bytes
                                                               : &session->kept.prepared_bytes;
}

size_t prepared_unnamed_bytes(const struct sql_session *session)
{
    const struct prepared *prepared = map_get(&session->prepared, name_hash(""));
    return prepared != NULL ? prepared_bytes(prepared) : 0;
}

static void prepared_free(struct sql_session *session, struct prepared *prepared)
{
    if (prepared == NULL) return;
    if (prepared->name[0] != 0) {
        *bytes_of_its_kind(session, prepared) -= prepared_bytes(prepared);
        kept_source_unref(session, prepared->statement->source);
    }
    statement_unref(prepared->statement);
    mem_free(prepared->parameter_types);
    mem_free(prepared);
}

struct prepared *prepared_find(struct sql_session *session, const char *name, struct sql_error *err)
{
    struct prepared *prepared = map_get(&session->prepared, name_hash(name));
    if (prepared != NULL) return prepared;
    if (!kept_check_not_closed(session, name, err)) return NULL;
    if (*name == 0) sql_error_set(err, "26000", "unnamed prepared statement does not exist");
    else sql_error_set(err, "26000", "prepared statement \"%s\" does not exist", name);
    return NULL;
}

/* The unnamed statement is planned on the cached view if that works; running it then shows whether the view was current. */
static bool plan_to_prepare(struct sql_session *session, struct statement *statement, bool named, struct plan **out,
                            struct sql_error *err)
{
    if (!catalog_begin_statement(session->txn, err)) return false;
    if (!named && definitions_plan(session, statement, NULL, out, err)) return true;
    if (!session->txn->run->fresh && !catalog_refresh_if_reachable(session->txn, err)) return false;
    if (!session->txn->run->fresh && definitions_plan(session, statement, NULL, out, err))
        return true; /* it is cut off */
    return (session->txn->run->fresh || catalog_refresh(session->txn, err)) &&
           definitions_plan(session, statement, NULL, out, err);
}

/* Its text and its position in that must tell which query it is. */
static bool is_shareable(const struct statement *statement)
{
    const struct source *source = statement->source;
    if (!statement_is_query(statement->node) || source->text.n > SHARED_TEXT_BYTES_MAX) return false;
    const PgQuery__Node *whole = source->tree->stmts[statement->position]->stmt;
    if (whole->node_case == PG_QUERY__NODE__NODE_PREPARE_STMT) whole = whole->prepare_stmt->query;
    return whole == statement->node && !names_the_time((const char *)source->text.p);
}

/* The sessions of a pool prepare the same queries. Returns the equal one that the shard has already, or else this one. */
static struct statement *share(struct session_registry *registry, struct statement *statement)
{
    if (statement->registry != NULL || !is_shareable(statement)) return statement;
    const struct source *source = statement->source;
    struct bytes types = bytes_of(statement->declared_types, statement->declared_count * sizeof(uint32_t));
    uint64_t hash = hash64(source->text, hash64(types, (uint64_t)source->database_oid << 32 | statement->position));
    struct statement *found = map_get(&registry->prepared, hash);
    if (found == NULL) {
        map_set(&registry->prepared, hash, statement);
        statement->registry = registry;
        statement->prepared_hash = hash;
        return statement;
    }
    bool is_equal = found->source->database_oid == source->database_oid && found->position == statement->position &&
                    is_same(found, source->text, types, statement->no_parameters);
    return is_equal ? found : statement;
}

static bool add_prepared(struct sql_session *session, const char *name, struct statement *statement,
                         struct sql_error *err)
{
    struct plan *plan = NULL;
    PgQuery__Node *node = statement->node;
    bool ok = true;
    if (statement_is_query(node)) {
        ok = plan_to_prepare(session, statement, *name != 0, &plan, err);
    } else if (utility_inner_query(node) != NULL) { /* its parameters are those of the query in it */
        struct statement *inner = statement_new(statement->source, utility_inner_query(node), statement->declared_types,
                                                statement->declared_count, false);
        ok = plan_to_prepare(session, inner, true, &plan, err);
        statement_unref(inner);
    }
    if (!ok) return false;
    struct prepared *prepared = mem_zalloc(sizeof *prepared);
    const struct query_description *description = plan != NULL ? query_describe(plan->query) : NULL;
    snprintf(prepared->name, sizeof prepared->name, "%s", name);
    prepared->statement = statement;
    prepared->prepared_us = session->txn->context.statement_time_us;
    statement->references++;
    prepared->parameter_count = plan != NULL ? description->parameter_count : statement->declared_count;
    if (prepared->parameter_count > 0)
        prepared->parameter_types = mem_copy(plan != NULL ? description->parameter_types : statement->declared_types,
                                             prepared->parameter_count * sizeof(uint32_t));
    if (*name != 0 && plan != NULL && statement_is_query(node)) prepared->shape_hash = result_shape_hash(description);
    plan_unref(plan);
    if (*name != 0) {
        *bytes_of_its_kind(session, prepared) += prepared_bytes(prepared);
        kept_source_ref(session, statement->source);
    }
    map_set(&session->prepared, name_hash(name), prepared);
    return true;
}

bool prepared_add(struct sql_session *session, const char *name, struct statement *statement, struct sql_error *err)
{
    if (map_get(&session->prepared, name_hash(name)) != NULL)
        return sql_fail(err, "42P05", "prepared statement \"%s\" already exists", name);
    if (session->prepared.count >= PREPARED_MAX)
        return sql_fail(err, "54000", "a session can have at most %d prepared statements", PREPARED_MAX);
    if (!statement_check_names(session, statement, err)) return false;
    if (*name == 0) {
        session->kept.has_closed_unnamed = false;
        return add_prepared(session, name, statement, err);
    }
    statement = share(session->engine->registry, statement);
    statement->references++; /* planning may wait, while the statement's other sessions end */
    bool ok = session_may_keep(session, kept_kind_of(statement),
                               prepared_own_bytes(statement->declared_count) + kept_source_cost(statement->source),
                               err) &&
              add_prepared(session, name, statement, err);
    statement_unref(statement);
    return ok;
}

void sql_session_close_statement(struct sql_session *session, const char *name)
{
    prepared_free(session, map_remove(&session->prepared, name_hash(name)));
}

/* The unnamed statement stays. */
void prepared_remove_all(struct sql_session *session)
{
    struct prepared *unnamed = map_remove(&session->prepared, name_hash(""));
    uint64_t hash;
    void *prepared;
    for (size_t at = 0; map_each(&session->prepared, &at, &hash, &prepared);) prepared_free(session, prepared);
    map_deinit(&session->prepared);
    session->prepared = (struct map){0};
    if (unnamed != NULL) map_set(&session->prepared, name_hash(""), unnamed);
}
