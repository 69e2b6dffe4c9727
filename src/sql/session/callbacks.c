/* callbacks.c - what the lower folders of sql/ call in the higher ones.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "sql/bind/stored/stored_query.h"
#include "sql/bind/stored/user_types.h"
#include "sql/continuous/readers/stream_rows.h"
#include "sql/continuous/readers/topic_rows.h"
#include "sql/ddl/ddl.h"
#include "sql/distribute/service.h"
#include "sql/distribute/survey.h"
#include "sql/files/file_scan.h"
#include "sql/lake/lake.h"
#include "sql/session/activity/answers.h"
#include "sql/session/activity/usage_views.h"
#include "sql/session/background/ageing_upkeep.h"
#include "sql/session/nested.h"
#include "sql/session/session_internal.h"
#include "sql/system/system.h"

/* ---- for values and functions ---- */

static bool hook_find_enum(struct sql_context *context, uint32_t type, struct enum_type *out)
{
    struct sql_names *names = &context->txn->names;
    const struct relation *object = schema_object(names, type);
    if (object == NULL || object->kind != OBJECT_ENUM) return false;
    if (object->cache->quoted_name == NULL) {
        struct buf name = {0};
        sql_quote_identifier(bytes_str(schema_namespace_name(names, object->namespace_oid)), &name);
        buf_put_u8(&name, '.');
        object->cache->quoted_schema_bytes = name.n;
        sql_quote_identifier(bytes_str(object->name), &name);
        object->cache->quoted_name = arena_string(object_arena(object), buf_view(&name));
        buf_deinit(&name);
    }
    bool visible = schema_find_enum(names, NULL, object->name) == object;
    *out = (struct enum_type){object->cache->quoted_name + (visible ? object->cache->quoted_schema_bytes : 0),
                              object->labels, object->label_count};
    return true;
}

static bool hook_has_extension(struct sql_context *context, const char *name)
{
    return schema_find_extension(&context->txn->names, name) != NULL;
}

static const struct token_mapping *hook_find_mapping(struct sql_context *context, uint32_t oid)
{
    const struct relation *object = schema_object(&context->txn->names, oid);
    return object != NULL && object->kind == OBJECT_SEARCH_CONFIGURATION ? object->mapping : NULL;
}

const struct sql_hooks session_hooks = {
    .keep_going = sql_txn_keep_going,
    .random = sql_txn_random,
    .clock_us = sql_txn_context_clock_us,
    .find_enum = hook_find_enum,
    .object_oid = system_object_oid,
    .object_name = system_object_name,
    .type_name = user_type_name,
    .find_row_type = user_find_row_type,
    .to_domain = user_to_domain,
    .has_extension = hook_has_extension,
    .find_mapping = hook_find_mapping,
};

/* ---- queries inside other statements ---- */

struct inner_query {
    struct sql_session *session;
    struct sql_run run;
    struct portal *portal;
    struct source *blamed; /* what error positions referred to before it was opened */
};

static void inner_close(struct inner_query *query)
{
    portal_free(query->session, query->portal);
    source_blame(query->session, query->blamed);
    source_unref(query->blamed);
    sql_txn_pop(query->session->txn, &query->run);
    mem_free(query);
}

static bool plan_stored_text(struct inner_query *query, const char *text, struct sql_error *err)
{
    struct source *source;
    if (!source_parse(query->session, bytes_str(text), &source, err)) return false;
    struct statement *statement = statement_new(source, source->tree->stmts[0]->stmt, NULL, 0, true);
    bool ok = portal_new(query->session, NULL, statement, &query->portal, err);
    if (ok) query->portal->variables = stored_query_source();
    ok = ok && portal_plan(query->session, query->portal, true, err);
    statement_unref(statement);
    source_unref(source);
    return ok;
}

static bool inner_open(struct sql_txn *txn, PgQuery__Node *part, const char *text, struct inner_query **out,
                       const struct query_description **out_description, struct sql_error *err)
{
    struct sql_session *session = session_of_txn(txn);
    const struct portal *outer = txn->run->portal;
    ASSERT(outer != NULL);
    struct inner_query *query = mem_zalloc(sizeof *query);
    if (!sql_txn_push(txn, &query->run, err)) {
        mem_free(query);
        return false;
    }
    query->session = session;
    query->blamed = session->error_source;
    if (query->blamed != NULL) query->blamed->references++;
    if (!(part != NULL ? utility_inner_portal(session, outer, part, NULL, &query->portal, err)
                       : plan_stored_text(query, text, err))) {
        inner_close(query);
        return false;
    }
    *out = query;
    *out_description = query_describe(query->portal->plan->query);
    return true;
}

static bool inner_start(struct inner_query *query, struct sql_error *err)
{
    return portal_start(query->session, query->portal, err);
}

static bool inner_next(struct inner_query *query, const struct value **out_row, struct sql_error *err)
{
    if (!portal_step(query->session, query->portal, true, err)) return false;
    *out_row = query->portal->row;
    return true;
}

/* ---- the rest ---- */

static const struct split_source *source_named(struct bytes name)
{
    static const struct split_source *const sources[] = {&file_source, &cached_file_source, &lake_source,
                                                         &stream_source, &topic_source};
    for (size_t i = 0; i < ARRAY_COUNT(sources); i++)
        if (bytes_equal(name, bytes_str(sources[i]->name))) return sources[i];
    return NULL;
}

static bool commit(struct sql_txn *txn, struct sql_error *err) { return transaction_commit(session_of_txn(txn), err); }

static bool restart(struct sql_txn *txn, struct sql_error *err)
{
    return session_restart_transaction(session_of_txn(txn), err);
}

static bool namespace_in_use(struct sql_txn *txn, uint32_t temporary_namespace)
{
    uint64_t id;
    void *value;
    for (size_t at = 0; map_each(&txn->engine->registry->sessions, &at, &id, &value);) {
        const struct sql_txn *other = ((struct sql_session *)value)->txn;
        if (other->database == txn->database && other->names.temporary_namespace == temporary_namespace) return true;
    }
    return false;
}

static bool recall(struct sql_engine *engine, struct bytes question, struct buf *out)
{
    struct buf message = {0};
    buf_put_u8(&message, ASK_TO_RECALL);
    buf_put_bytes(&message, question);
    bool is_complete = survey_glance(engine, buf_view(&message), out);
    buf_deinit(&message);
    return is_complete;
}

const struct sql_callbacks session_callbacks = {
    .report_duplicate = storage_report_stored_duplicate,
    .statistics = table_statistics,
    .free_statistics = statistics_free,
    .source_named = source_named,
    .distribution = &distributed_execution,
    .resolve_old_object = ddl_resolve_old_object,
    .commit = commit,
    .restart = restart,
    .namespace_in_use = namespace_in_use,
    .inner_open = inner_open,
    .inner_start = inner_start,
    .inner_next = inner_next,
    .inner_close = inner_close,
    .run_script = nested_run_script,
    .make_partition = ageing_upkeep_make_now,
    .sweep_usage = usage_sweep,
    .recall = recall,
};
