/* cql_request.c - turns a request into bound statements and runs them; keeps the prepared ones.
 * SPDX-License-Identifier: Apache-2.0 */
#include <openssl/sha.h>
#include <stdio.h>

#include "base/mem.h"
#include "cql/exec/cql_internal.h"
#include "data/clock.h"
#include "data/plan_cache.h"
#include "scalar/expr/heavy.h"
#include "scalar/value/datetime.h"
#include "scalar/value/scalar.h"

enum { PREPARED_TEXT_MAX = 1 << 20, PLAN_BYTES_MAX = 32 << 20 };

/* A statement that is bound to one view of the schema. */
struct plan {
    size_t references;
    struct arena arena; /* of a prepared one; the others lie in their request's */
    struct cql_statement statement;
    struct cql_marker *markers;
    const char *keyspace; /* for the names that have none; may be empty */
    struct bytes shape;   /* its text without constants */
};
typedef struct plan *plan_pointer;

struct prepared {
    struct link link;
    struct cql_engine *engine;
    struct plan_cache_entry cached;
    uint8_t id[CQL_ID_BYTES];
    char keyspace[CQL_OBJECT_NAME_MAX + 1];
    struct plan *plan; /* NULL after a change of the schema */
    size_t text_size;
    uint8_t text[];
};

/* ---- names and privileges ---- */

bool cql_require_keyspace(struct cql_request *request, const char *name, const struct cql_keyspace **out)
{
    struct sql_error *err = request->context.error;
    if (*name == 0) return cql_invalid(err, "No keyspace has been specified. USE a keyspace, or write keyspace.name");
    if (cql_is_system_keyspace(name)) return sql_fail(err, "42501", "The keyspace %s is not user-modifiable", name);
    *out = cql_find_keyspace(request->txn, name);
    return *out != NULL || cql_invalid(err, "Keyspace %s does not exist", name);
}

bool cql_require_table(struct cql_request *request, const char *keyspace, const char *name,
                       const struct cql_table **out)
{
    const struct cql_keyspace *found;
    bool is_virtual = strcmp(keyspace, CQL_VIRTUAL_SCHEMA) == 0 && *request->engine->options.major_version >= 4 &&
                      cql_find_keyspace(request->txn, keyspace) == NULL;
    bool system = is_virtual || cql_is_system_keyspace(keyspace);
    if (!system && !cql_require_keyspace(request, keyspace, &found)) return false;
    *out = system ? cql_system_table(request->engine, keyspace, name) : cql_find_table(request->txn, keyspace, name);
    return *out != NULL || cql_invalid(request->context.error, "Table %s.%s does not exist", keyspace, name);
}

/* Grants are on the view, which has the table's name. A materialized view has those of its base table. */
bool cql_check_privileges(struct cql_request *request, const struct cql_table *table, unsigned privileges)
{
    if (table->relation == NULL || !access_is_locked(data_access(request->engine->options.data))) return true;
    const struct relation *view = schema_find_relation(&request->txn->names, table->keyspace,
                                                       table->base != NULL ? table->base : table->name);
    return privileges_check_schema_of(request->txn, table->relation, request->context.error) &&
           privileges_check_relation(request->txn, view != NULL ? view : table->relation, privileges,
                                     request->context.error);
}

/* ---- plans ---- */

static const char *keyspace_of(const struct plan *plan, const struct cql_statement *statement)
{
    return statement->name.keyspace != NULL ? statement->name.keyspace : plan->keyspace;
}

static bool bind_statement(struct cql_request *request, const struct plan *plan, struct binder *binder,
                           struct cql_statement *statement)
{
    static const struct cql_keyspace system = {.name = "system"};
    const char *keyspace = keyspace_of(plan, statement);
    if (!cql_require_table(request, keyspace, statement->name.name, &binder->table)) return false;
    binder->keyspace = binder->table->relation != NULL ? cql_find_keyspace(request->txn, keyspace) : &system;
    return statement->kind == STATEMENT_SELECT ? cql_bind_select(binder, statement)
                                               : cql_bind_modification(binder, statement);
}

struct parsing {
    struct bytes text;
    struct cql_statement *out;
};

static bool parse_text(struct sql_context *context, void *ctx)
{
    const struct parsing *p = ctx;
    return cql_parse(context->arena, p->text, p->out, context->error);
}

/* The text and the keyspace must live as long as the plan. */
static bool make_plan(struct cql_request *request, struct arena *arena, struct bytes text, const char *keyspace,
                      struct plan *plan)
{
    struct cql_statement *statement = &plan->statement;
    plan->keyspace = keyspace;
    struct sql_context context = request->context;
    context.arena = arena;
    struct parsing parsing = {text, statement};
    bool is_kept = arena != &request->arena; /* then the plan cache bounds it */
    if (!(is_kept && text.n > HEAVY_INPUT_BYTES ? heavy_run_uncharged(&context, parse_text, &parsing)
                                                : heavy_run_if_large(&context, text.n, parse_text, &parsing)))
        return false;
    struct binder binder = {.context = context,
                            .markers = ARENA_ARRAY(arena, struct cql_marker, statement->marker_count),
                            .marker_count = statement->marker_count};
    if (statement->kind < STATEMENT_BATCH && !bind_statement(request, plan, &binder, statement)) return false;
    for (size_t i = 0; i < statement->child_count; i++)
        if (!bind_statement(request, plan, &binder, &statement->children[i])) return false;
    if (statement->child_count > 0 && !cql_bind_timestamp(&binder, statement)) return false;
    plan->markers = binder.markers;
    struct kind_text shape;
    cql_shape(text, &shape);
    plan->shape = cql_copy(arena, kind_text_view(&shape));
    return true;
}

static void plan_unref(struct plan *plan)
{
    if (--plan->references > 0) return;
    arena_deinit(&plan->arena);
    mem_free(plan);
}

static void release_plans(struct cql_request *request)
{
    for (size_t i = 0; i < request->plans.n / sizeof(plan_pointer); i++)
        plan_unref(((plan_pointer *)(void *)request->plans.p)[i]);
    buf_clear(&request->plans);
}

/* ---- prepared statements. One that is forgotten costs its driver one more round trip. ---- */

static void drop_plan(struct prepared *prepared)
{
    if (prepared->plan == NULL) return;
    plan_unref(prepared->plan);
    prepared->plan = NULL;
}

static void forget(struct cql_engine *engine, struct prepared *prepared)
{
    drop_plan(prepared);
    map_remove(&engine->prepared, get_u64(prepared->id));
    link_remove(&prepared->link);
    plan_cache_remove(&prepared->cached);
    mem_free(prepared);
}

static void evict(struct plan_cache_entry *entry)
{
    struct prepared *prepared = CONTAINER_OF(entry, struct prepared, cached);
    forget(prepared->engine, prepared);
}

static void count_in_plan_cache(struct prepared *prepared)
{
    size_t plan_bytes = prepared->plan != NULL ? sizeof *prepared->plan + prepared->plan->arena.bytes : 0;
    plan_cache_put(prepared->engine->options.data, &prepared->cached,
                   sizeof *prepared + prepared->text_size + plan_bytes, evict);
}

void cql_forget_prepared(struct cql_engine *engine)
{
    while (engine->prepared.count > 0)
        forget(engine, CONTAINER_OF(list_first(&engine->prepared_list), struct prepared, link));
    map_deinit(&engine->prepared);
    schema_view_unref(engine->prepared_view);
}

static void follow_view(struct cql_engine *engine, struct schema_view *view)
{
    if (engine->prepared_view == view) return;
    for (struct link *link = list_first(&engine->prepared_list); link != NULL;
         link = list_next(&engine->prepared_list, link))
        drop_plan(CONTAINER_OF(link, struct prepared, link));
    schema_view_unref(engine->prepared_view);
    engine->prepared_view = schema_view_ref(view);
}

static struct prepared *find_prepared(const struct cql_engine *engine, const uint8_t *id)
{
    struct prepared *prepared = map_get(&engine->prepared, get_u64(id));
    return prepared != NULL && memcmp(prepared->id, id, CQL_ID_BYTES) == 0 ? prepared : NULL;
}

/* Planning yields. Meanwhile another request may forget the statement, plan it too, or bring another view of the schema.
 * In those cases the new plan serves this request alone. */
static bool plan_anew(struct cql_request *request, const struct prepared *source, struct plan *plan)
{
    struct cql_engine *engine = request->engine;
    uint8_t id[CQL_ID_BYTES];
    memcpy(id, source->id, sizeof id);
    arena_init(&plan->arena, PLAN_BYTES_MAX);
    bool ok = make_plan(request, &plan->arena, cql_copy(&plan->arena, bytes_of(source->text, source->text_size)),
                        arena_strdup(&plan->arena, source->keyspace), plan);
    struct prepared *prepared = find_prepared(engine, id);
    if (prepared == NULL || prepared->plan != NULL) return ok;
    if (!ok) {
        forget(engine, prepared);
    } else if (engine->prepared_view == embedded_view(request->txn)) {
        prepared->plan = plan;
        plan->references++;
        count_in_plan_cache(prepared);
    }
    return ok;
}

/* The request holds the plan from then on, and its session holds the view that the plan points into. `prepared` may be
 * gone afterwards. */
static bool plan_of(struct cql_request *request, struct prepared *prepared, const struct plan **out)
{
    follow_view(request->engine, embedded_view(request->txn));
    plan_cache_touch(&prepared->cached);
    struct plan *plan = prepared->plan != NULL ? prepared->plan : mem_zalloc(sizeof *plan);
    plan->references++;
    buf_put(&request->plans, &plan, sizeof(plan_pointer));
    *out = plan;
    return prepared->plan != NULL || plan_anew(request, prepared, plan);
}

/* A statement that names its keyspaces has the same id whichever keyspace the connection uses, as drivers expect. */
static bool remember(struct cql_request *request, struct bytes text, struct prepared **out)
{
    struct cql_engine *engine = request->engine;
    struct cql_statement statement;
    if (text.n > PREPARED_TEXT_MAX)
        return cql_invalid(request->context.error, "A prepared statement can have %d bytes", PREPARED_TEXT_MAX);
    if (!heavy_run_if_large(&request->context, text.n, parse_text, &(struct parsing){text, &statement})) return false;
    bool qualified = statement.kind == STATEMENT_BATCH || statement.name.keyspace != NULL;
    for (size_t i = 0; i < statement.child_count; i++)
        qualified = qualified && statement.children[i].name.keyspace != NULL;
    const char *keyspace = qualified ? "" : request->keyspace;
    struct bytes identity = cql_concat(&request->arena, bytes_of(keyspace, strlen(keyspace) + 1), text);
    uint8_t digest[SHA256_DIGEST_LENGTH];
    SHA256(identity.p, identity.n, digest);
    struct prepared *prepared = map_get(&engine->prepared, get_u64(digest));
    if (prepared != NULL) forget(engine, prepared);
    prepared = *out = mem_zalloc(sizeof *prepared + text.n);
    memcpy(prepared->id, digest, CQL_ID_BYTES);
    snprintf(prepared->keyspace, sizeof prepared->keyspace, "%s", keyspace);
    memcpy(prepared->text, text.p, text.n);
    prepared->text_size = text.n;
    map_set(&engine->prepared, get_u64(digest), prepared);
    prepared->engine = engine;
    list_push_back(&engine->prepared_list, &prepared->link);
    count_in_plan_cache(prepared);
    return true;
}

/* Which markers make up the partition key, for drivers that route by token; none unless all its columns have one. */
static void put_key_markers(const struct cql_statement *statement, struct buf *out)
{
    size_t start = out->n,
           count = statement->table != NULL && statement->json_row == NULL ? statement->table->partition_count : 0;
    buf_put_be32(out, (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        const struct predicate *fixing = cql_fixing(statement, i);
        if (fixing == NULL || fixing->op != OP_EQ || fixing->right.kind != TERM_MARKER) {
            out->n = start;
            buf_put_be32(out, 0);
            return;
        }
        buf_put_be16(out, (uint16_t)fixing->right.position);
    }
}

static bool prepare(struct cql_request *request)
{
    struct buf *out = &request->output;
    struct prepared *prepared;
    const struct plan *plan;
    if (!catalog_refresh(request->txn, request->context.error) ||
        !remember(request, request->message.queries[0].text, &prepared))
        return false;
    buf_put_be32(out, RESULT_PREPARED);
    buf_put_be16(out, CQL_ID_BYTES);
    buf_put(out, prepared->id, CQL_ID_BYTES);
    if (!plan_of(request, prepared, &plan)) return false;
    const struct cql_statement *statement = &plan->statement;
    buf_put_be32(out, 0);
    buf_put_be32(out, (uint32_t)statement->marker_count);
    put_key_markers(statement, out);
    for (size_t i = 0; i < statement->marker_count; i++) {
        const struct cql_marker *marker = &plan->markers[i];
        if (marker->type == NULL) return cql_invalid(request->context.error, "Marker %zu has no effect", i + 1);
        cql_put_string(marker->table->keyspace, out);
        cql_put_string(marker->table->name, out);
        cql_put_string(arena_string(&request->arena, utf8_clip(bytes_str(marker->name), CQL_NAME_BYTES_MAX)), out);
        cql_type_put(marker->type, out);
        if (!arena_check(&request->arena, out->n, request->context.error)) return false;
    }
    bool returns_rows = statement->kind == STATEMENT_SELECT;
    buf_put_be32(out, returns_rows ? ROWS_ONE_TABLE : ROWS_NO_METADATA);
    buf_put_be32(out, statement->json ? 1 : (uint32_t)statement->selector_count);
    if (returns_rows) buf_put_bytes(out, statement->selection->metadata);
    return true;
}

/* ---- running ---- */

static bool find_plan(struct cql_request *request, const struct cql_query *query, const struct plan **out)
{
    struct sql_error *err = request->context.error;
    if (query->id.p == NULL) {
        struct plan *plan = ARENA_NEW(&request->arena, struct plan);
        *out = plan;
        return make_plan(request, &request->arena, query->text, request->keyspace, plan);
    }
    if (query->id.n != CQL_ID_BYTES) return cql_invalid(err, "This server has not given out the statement's id");
    struct prepared *prepared = find_prepared(request->engine, query->id.p);
    if (prepared != NULL) return plan_of(request, prepared, out);
    sql_error_set(err, CQL_UNPREPARED, "The statement is not prepared on this node");
    memcpy(err->detail, query->id.p, CQL_ID_BYTES);
    return false;
}

struct checking {
    const struct cql_type *type;
    struct bytes value, *out;
};

static bool check_value(struct sql_context *context, void *ctx)
{
    const struct checking *c = ctx;
    return cql_check(context, c->type, c->value, c->out);
}

static bool check_argument(struct sql_context *context, const struct cql_marker *marker, struct bytes value,
                           struct bytes *out)
{
    *out = value;
    if (cql_is_unset(value) || marker->type == NULL ||
        heavy_run_if_large(context, value.n, check_value, &(struct checking){marker->type, value, out}))
        return true;
    if (sql_error_is_about_resources(context->error)) return false;
    return cql_invalid(context->error, "Invalid value for %s: %s", marker->name,
                       arena_strdup(context->arena, context->error->message));
}

static bool bind_arguments(struct cql_request *request, const struct plan *plan, const struct cql_query *query,
                           const struct bytes **out)
{
    size_t count = plan->statement.marker_count;
    struct bytes *arguments = ARENA_ARRAY(&request->arena, struct bytes, count);
    if (query->names == NULL && query->value_count != count)
        return cql_invalid(request->context.error, "Invalid amount of bind variables: %zu markers but %zu values",
                           count, query->value_count);
    for (size_t i = 0; i < count; i++) {
        const char *name = plan->markers[i].name != NULL ? plan->markers[i].name : "";
        size_t given = query->names == NULL ? i : 0;
        while (query->names != NULL && given < query->value_count && !bytes_equal(query->names[given], bytes_str(name)))
            given++;
        if (given == query->value_count)
            return cql_invalid(request->context.error, "No value was given for the marker %s", name);
        if (!check_argument(&request->context, &plan->markers[i], query->values[given], &arguments[i])) return false;
        if (query->names != NULL) fiber_yield();
    }
    *out = arguments;
    return true;
}

static bool run_batch(struct cql_request *request, enum batch_kind kind, const struct cql_call *calls, size_t count)
{
    struct sql_error *err = request->context.error;
    for (size_t i = 0; i < count; i++) {
        const struct cql_statement *statement = calls[i].statement;
        if (statement->kind == STATEMENT_SELECT || statement->kind > STATEMENT_DELETE)
            return cql_invalid(err,
                               "Invalid statement in batch: only UPDATE, INSERT and DELETE statements are allowed");
        bool counters = statement->table->has_counters;
        if (counters != calls[0].statement->table->has_counters)
            return cql_invalid(err, "Counter and non-counter mutations cannot exist in the same batch");
        if (kind == (counters ? BATCH_LOGGED : BATCH_COUNTER))
            return cql_invalid(err, "Cannot include a %s statement in a %s batch", counters ? "counter" : "non-counter",
                               counters ? "logged" : "counter");
    }
    return cql_modify(request, calls, count, true);
}

void cql_warn(struct cql_request *request, const char *text)
{
    request->has_warning = true;
    buf_put_be16(&request->output, 1);
    cql_put_string(text, &request->output);
}

static bool use_keyspace(struct cql_request *request, const char *name)
{
    const struct cql_keyspace *keyspace;
    if (!cql_is_system_keyspace(name) && !cql_require_keyspace(request, name, &keyspace)) return false;
    snprintf(request->keyspace, sizeof request->keyspace, "%s", name);
    request->uses_keyspace = true;
    buf_put_be32(&request->output, RESULT_KEYSPACE);
    cql_put_string(name, &request->output);
    return true;
}

static bool run_plan(struct cql_request *request, const struct plan *plan, struct cql_call call)
{
    const struct cql_statement *statement = call.statement;
    request->needs_majority = cql_needs_majority(&request->message, statement);
    if (request->needs_majority && request->txn->catalog.detached)
        return sql_fail(request->context.error, "57P03", "The request needs a majority of the replicas");
    if (statement->kind == STATEMENT_SELECT) return cql_select(request, call);
    if (statement->kind == STATEMENT_USE) return use_keyspace(request, statement->name.keyspace);
    if (statement->kind == STATEMENT_DESCRIBE) return cql_describe(request, statement, keyspace_of(plan, statement));
    if (statement->kind < STATEMENT_BATCH) return cql_modify(request, &call, 1, false);
    if (statement->kind != STATEMENT_BATCH) return cql_define(request, statement, keyspace_of(plan, statement));
    struct cql_call *calls = ARENA_ARRAY(&request->arena, struct cql_call, statement->child_count);
    for (size_t i = 0; i < statement->child_count; i++)
        calls[i] = (struct cql_call){&statement->children[i], call.arguments, statement->timestamp};
    return run_batch(request, statement->batch, calls, statement->child_count);
}

/* A batch goes by its first statement. A text that is no statement is never shown: it might be a password. */
static void describe(struct cql_request *request, const struct plan *plan)
{
    struct kind_text text;
    kind_text_begin(&text, request->message.kind == MESSAGE_BATCH ? "BATCH " : "");
    kind_text_put(&text, plan->shape);
    backend_request_describe(&request->listed, PROTOCOL_CQL, request->principal, kind_text_view(&text));
}

static bool run_queries(struct cql_request *request)
{
    const struct cql_message *message = &request->message;
    struct cql_call *calls = ARENA_ARRAY(&request->arena, struct cql_call, message->query_count);
    for (size_t i = 0; i < message->query_count; i++) {
        const struct plan *plan;
        if (!find_plan(request, &message->queries[i], &plan)) return false;
        if (i == 0) describe(request, plan);
        if (!bind_arguments(request, plan, &message->queries[i], &calls[i].arguments)) return false;
        calls[i].statement = &plan->statement;
        if (message->kind != MESSAGE_BATCH) return run_plan(request, plan, calls[i]);
    }
    return run_batch(request, message->batch, calls, message->query_count);
}

/* A request may take several attempts. */
struct attempt {
    struct cql_request *request;
    struct arena_mark start;
};

static bool run_attempt(void *ctx, struct sql_error *err)
{
    struct attempt *attempt = ctx;
    struct cql_request *request = attempt->request;
    backend_request_use(&request->listed, sql_txn_data(request->txn), request->txn->side, USE_LOCKS | USE_CANCELS);
    release_plans(request);
    arena_release(&request->arena, attempt->start);
    request->output.n = request->body_start;
    request->has_warning = request->uses_keyspace = false;
    return request->message.kind == MESSAGE_PREPARE ? prepare(request) : run_queries(request);
}

static void hook_random(struct sql_context *context, void *out, size_t size)
{
    env_random(((struct cql_engine *)context->owner)->env, out, size);
}

/* It rises with each call, so that the values of now() sort as they were made. */
static int64_t hook_clock_us(struct sql_context *context)
{
    struct cql_engine *engine = context->owner;
    engine->clock_us = MAX(engine->clock_us + 1, (int64_t)data_wall_ms(engine->options.data) * 1000);
    return engine->clock_us - SQL_EPOCH_UNIX_US;
}

static bool hook_keep_going(struct sql_context *context)
{
    return context->txn == NULL || sql_txn_poll(context->txn, context->error);
}

struct scope cql_scope(struct cql_request *request, const struct bytes *arguments)
{
    int64_t now_us = sql_txn_context(request->txn)->statement_time_us + SQL_EPOCH_UNIX_US;
    return (struct scope){.context = request->context, .now = now_us / SECOND_US, .arguments = arguments};
}

static bool run_in_session(struct cql_request *request, bool detached, struct sql_error *err)
{
    static const struct sql_hooks hooks = {
        .keep_going = hook_keep_going, .random = hook_random, .clock_us = hook_clock_us};
    struct cql_engine *engine = request->engine;
    request->context = (struct sql_context){.arena = &request->arena, .error = err, .hooks = &hooks, .owner = engine};
    if (!(detached ? embedded_take_detached : embedded_take)(&engine->sessions, request->principal, &request->txn, err))
        return false;
    request->context.txn = request->txn;
    request->context.heavy = sql_txn_context(request->txn)->heavy;
    heavy_charge(&request->context, &request->arena);
    struct attempt attempt = {request, arena_mark(&request->arena)};
    bool ok = embedded_run(request->txn, run_attempt, &attempt, err);
    release_plans(request);
    backend_request_release(&request->listed);
    buf_deinit(&request->plans);
    embedded_give(&engine->sessions, request->txn);
    request->context.txn = request->txn = NULL;
    return ok;
}

/* While leaders are missing, a request first runs detached. If it needs more, its own partitions may still have a majority. */
bool cql_run_request(struct cql_request *request, struct sql_error *err)
{
    const struct cql_message *message = &request->message;
    struct embedded_pool *sessions = &request->engine->sessions;
    request->body_start = request->output.n;
    bool is_lenient = message->kind == MESSAGE_PREPARE || cql_is_at_one(message);
    bool may_detach = message->kind != MESSAGE_BATCH;
    bool is_down = embedded_database_is_down(sessions);
    if (may_detach && (is_down || embedded_database_lacks_leader(sessions))) {
        if (run_in_session(request, true, err)) return true;
        if (is_down && is_lenient && !request->needs_majority) return false;
        may_detach = !request->needs_majority;
    }
    if (run_in_session(request, false, err)) {
        if (request->changes_factors) cql_follow_factors(request->engine, request->former_factor);
        return true;
    }
    /* The majority may have been lost while it waited. */
    return may_detach && is_lenient && request->write == WRITES_NOTHING && strncmp(err->sqlstate, "57", 2) == 0 &&
           (embedded_database_is_down(sessions) || embedded_database_lacks_leader(sessions)) &&
           run_in_session(request, true, err);
}
