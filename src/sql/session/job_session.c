/* job_session.c - sessions for background jobs, and statements over records.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/job_session.h"

#include "sql/bind/print/print.h"
#include "sql/catalog/roles/role_references.h"
#include "sql/continuous/sinks/sink.h"
#include "sql/continuous/state/record.h"
#include "sql/continuous/stopped.h"
#include "sql/ddl/ddl.h"
#include "sql/distribute/team.h"
#include "sql/session/session_internal.h"

enum { RESULT_BYTES_MAX = 256 << 20, SINK_ROUNDS_MAX = 64 };

/* The front end's context while a statement runs. */
struct row_collector {
    struct sql_context context;
    struct record_writer writer;
    struct records *records;
};

static void drop_description(void *ctx, const struct sql_result_shape *shape) {}
static void drop_tag(void *ctx, const char *tag) {}
static void drop_notice(void *ctx, const char *severity, const struct sql_error *notice) {}

void records_add(struct records *records, struct arena *arena, struct bytes record)
{
    records->items = arena_grow(arena, records->items, records->count, sizeof record);
    records->items[records->count++] = record;
}

static bool collect_row(void *ctx, const struct sql_result_shape *shape, const struct value *values,
                        struct sql_error *err)
{
    struct row_collector *collector = ctx;
    struct bytes record;
    record_begin(&collector->writer, &collector->context);
    for (size_t c = 0; c < shape->column_count; c++)
        record_add(&collector->writer, shape->columns[c].name, shape->columns[c].type, values[c]);
    if (!record_end(&collector->writer, &record)) return false;
    records_add(collector->records, collector->context.arena, record);
    return collector->context.arena->bytes <= RESULT_BYTES_MAX ||
           sql_fail(err, "54000", "the statement has returned more than %d MiB for one batch", RESULT_BYTES_MAX >> 20);
}

struct sql_session *job_session_new(struct sql_engine *engine, uint64_t role_id)
{
    static const struct sql_frontend frontend = {
        .describe = drop_description, .row = collect_row, .complete = drop_tag, .notice = drop_notice};
    struct sql_session *session = sql_session_new(engine, &frontend, NULL);
    map_remove(&engine->registry->sessions, session->key.process_id);
    session->key.process_id = session->txn->process_id = 0;
    sql_txn_set_principal(session->txn, (struct principal){role_id, .is_node = true});
    return session;
}

bool job_session_for_upkeep(struct sql_session *session, struct sql_error *err)
{
    static const struct {
        const char *name, *value;
    } settings[] = {{"statement_timeout", "0"},
                    {"transaction_timeout", "0"},
                    {"default_transaction_read_only", "off"},
                    {"default_transaction_isolation", "read committed"},
                    {"cairn.as_of", ""},
                    {"cairn.consistency", "strong"}};
    for (size_t i = 0; i < ARRAY_COUNT(settings); i++)
        if (!sql_session_configure(session, settings[i].name, settings[i].value, err)) return false;
    return true;
}

bool job_session_start(struct sql_session *session, const char *database, struct sql_error *err)
{
    return session->txn->names.view != NULL || sql_session_start(session, "cairn", database, err);
}

struct sql_context job_session_context(const struct sql_session *session, struct arena *arena, struct sql_error *err)
{
    return sql_txn_local_context(session->txn, arena, err);
}

bool job_session_begin(struct sql_session *session, struct sql_error *err)
{
    session_begin_message(session, err);
    session->transaction.block = BLOCK_OPEN;
    return transaction_enter(session, err) && catalog_refresh(session->txn, err);
}

bool job_session_commit(struct sql_session *session, struct sql_error *err) { return transaction_commit(session, err); }

void job_session_abort(struct sql_session *session) { transaction_abort(session); }

bool job_session_next_statement(struct sql_session *session, struct sql_error *err)
{
    session_begin_message(session, err);
    return transaction_enter(session, err);
}

static void begin_copy(void *ctx, bool from_client, bool binary, size_t column_count) {}

bool job_session_copy(struct sql_session *session, const char *text,
                      bool (*read)(void *ctx, struct bytes *out, struct sql_error *err), void *ctx,
                      struct sql_error *err)
{
    const struct sql_frontend *own = session->frontend;
    struct sql_frontend copying = *own;
    copying.copy_begin = begin_copy;
    copying.copy_read = read;
    session->frontend = &copying;
    session->frontend_ctx = ctx;
    bool ok = sql_session_query(session, bytes_str(text), err);
    session->frontend = own;
    session->frontend_ctx = NULL;
    return ok;
}

bool job_session_view_epoch(struct sql_session *session, uint32_t oid, uint64_t job, struct wakeup *wakeup,
                            struct view_progress *out, struct sql_error *err)
{
    *out = (struct view_progress){0};
    bool ok = job_session_begin(session, err) && continuous_view_epoch(session->txn, oid, job, wakeup, out, err);
    job_session_abort(session);
    return ok;
}

void job_session_view_stopped(struct sql_session *session, uint32_t oid, uint64_t job, const struct sql_error *cause)
{
    struct sql_error ignored = {0};
    if (job_session_begin(session, &ignored) && stopped_view_note(session->txn, oid, job, cause, &ignored))
        (void)job_session_commit(session, &ignored);
    job_session_abort(session);
}

static bool run_sink_step(struct sql_session *session, uint32_t oid, enum sink_step step, struct wakeup *rest,
                          bool due[SINK_STEPS], struct sql_error *err)
{
    bool ok = job_session_begin(session, err) && sinks_step(session->txn, oid, step, rest, due, err);
    job_session_abort(session);
    return ok;
}

bool job_session_view_sinks(struct sql_session *session, uint32_t oid, struct wakeup *rest, struct sql_error *err)
{
    const struct relation *view = schema_object(&session->txn->names, oid);
    bool due[SINK_STEPS] = {false};
    if (view == NULL || view->continuous.sinks.state_id == 0 || view->continuous.sinks.are_off) return true;
    uint64_t owner_id = object_living_owner(session->txn, view) != NULL ? privileges_role_id(session->txn, view->owner)
                                                                        : 0;
    sql_txn_set_principal(session->txn, (struct principal){owner_id, .is_node = true});
    bool ok = run_sink_step(session, oid, SINK_CAPTURE, rest, due, err), files_are_due = due[SINK_FILES];
    for (int round = 0; ok && due[SINK_TOPIC] && round < SINK_ROUNDS_MAX; round++)
        ok = run_sink_step(session, oid, SINK_TOPIC, NULL, due, err);
    struct sql_error second = {0};
    return (!files_are_due || run_sink_step(session, oid, SINK_FILES, NULL, due, ok ? err : &second)) && ok;
}

static void abandon_session(void *session) { sql_session_abandon(session); }

bool job_session_view_task(void *engine, struct team *team, struct bytes order, struct sql_error *err)
{
    char database[NAME_BYTES_MAX + 1];
    struct sql_session *session = job_session_new(engine, 0);
    team_on_end(team, abandon_session, session);
    bool ok = continuous_task_database(order, database, err) && job_session_start(session, database, err) &&
              job_session_begin(session, err) && continuous_view_task(session->txn, team, order, err);
    team_on_end(team, NULL, NULL);
    job_session_abort(session);
    sql_session_free(session);
    return ok;
}

bool job_session_find_table(struct sql_session *session, const char *name, const struct relation **out,
                            struct sql_error *err)
{
    struct sql_context context = sql_txn_local_context(session->txn, &session->txn->arena, err);
    struct value oid;
    if (!value_from_text(&context, TYPE_REGCLASS, -1, bytes_str(name), &oid)) return false;
    const struct relation *table = schema_object(&session->txn->names, (uint32_t)oid.i);
    if (table == NULL || table->kind != OBJECT_TABLE || table->temporary)
        return sql_fail(err, "42809", "\"%s\" is not a table", name);
    *out = object_ref(table);
    return true;
}

/* ---- statements over records ---- */

static const char *input_definition(struct arena *arena, const struct record_column *columns, size_t count)
{
    struct buf text = {0};
    buf_printf(&text, "WITH input AS (SELECT %s", count == 0 ? "record" : "");
    for (size_t c = 0; c < count; c++) {
        bool is_json = strcmp(columns[c].type, "json") == 0 || strcmp(columns[c].type, "jsonb") == 0;
        buf_printf(&text, "%sCAST(record %s ", c != 0 ? ", " : "", is_json ? "->" : "->>");
        sql_quote_literal(bytes_str(columns[c].name), &text);
        buf_printf(&text, " AS %s) AS ", columns[c].type);
        sql_quote_identifier(bytes_str(columns[c].name), &text);
    }
    buf_printf(&text, " FROM jsonb_array_elements($1) AS records (record)) SELECT * FROM input");
    const char *result = arena_string(arena, buf_view(&text));
    buf_deinit(&text);
    return result;
}

static PgQuery__WithClause **with_clause_of(const PgQuery__ParseResult *tree)
{
    PgQuery__Node *node = tree->n_stmts == 1 ? tree->stmts[0]->stmt : NULL;
    if (node == NULL || !statement_is_query(node)) return NULL;
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_SELECT_STMT: return &node->select_stmt->with_clause;
    case PG_QUERY__NODE__NODE_INSERT_STMT: return &node->insert_stmt->with_clause;
    case PG_QUERY__NODE__NODE_UPDATE_STMT: return &node->update_stmt->with_clause;
    case PG_QUERY__NODE__NODE_DELETE_STMT: return &node->delete_stmt->with_clause;
    default: return NULL;
    }
}

/* Makes `input` the first WITH query of the statement. */
static bool define_input(struct arena *arena, const char *definition, const char **text, struct sql_error *err)
{
    PgQuery__ParseResult *statement, *wrapper;
    if (!sql_parse(bytes_str(*text), arena, &statement, err) || !sql_parse(bytes_str(definition), arena, &wrapper, err))
        return false;
    PgQuery__WithClause **own = with_clause_of(statement), **input = with_clause_of(wrapper);
    if (own == NULL || input == NULL) return sql_fail(err, "42601", "give one SELECT, INSERT, UPDATE or DELETE");
    if (*own == NULL) {
        *own = *input;
    } else {
        PgQuery__Node **all = ARENA_ARRAY(arena, PgQuery__Node *, (*own)->n_ctes + 1);
        all[0] = (*input)->ctes[0];
        memcpy(all + 1, (*own)->ctes, (*own)->n_ctes++ * sizeof(void *));
        (*own)->ctes = all;
    }
    return sql_print(&(struct sql_context){arena, err}, statement->stmts[0]->stmt, (struct sql_print_options){0}, text);
}

bool job_session_prepare(struct sql_session *session, const char *name, const char *text,
                         const struct record_column *columns, size_t column_count, struct sql_error *err)
{
    static const uint32_t parameter = TYPE_JSONB;
    struct arena arena = {0};
    struct sql_result_shape shape;
    const uint32_t *types;
    size_t type_count = 0;
    sql_session_close_statement(session, name);
    bool ok = define_input(&arena, input_definition(&arena, columns, column_count), &text, err) &&
              sql_session_prepare(session, name, bytes_str(text), &parameter, 1, err) &&
              sql_session_describe_statement(session, name, &types, &type_count, &shape, err);
    arena_deinit(&arena);
    return ok && (type_count == 1 || sql_fail(err, "42P02", "the statement can't have parameters"));
}

static bool bind_records(struct sql_session *session, const char *name, struct records input,
                         struct sql_context *context)
{
    struct buf text = {0};
    bool ok = true;
    buf_put_u8(&text, '[');
    for (size_t i = 0; ok && i < input.count; i++) {
        if (i != 0) buf_put_u8(&text, ',');
        ok = jsonb_format(context, input.items[i], &text);
    }
    buf_put_u8(&text, ']');
    struct sql_bind bind = {"", name, &(struct sql_parameter){.data = buf_view(&text)}, 1};
    ok = ok && sql_session_bind(session, &bind, context->error);
    buf_deinit(&text);
    return ok;
}

bool job_session_execute(struct sql_session *session, const char *name, struct records input, struct arena *arena,
                         struct records *out, struct sql_error *err)
{
    struct row_collector collector = {.context = sql_txn_local_context(session->txn, arena, err), .records = out};
    struct savepoint mark = transaction_mark(session);
    size_t count_before = out->count;
    session->frontend_ctx = &collector;
    bool ok = bind_records(session, name, input, &collector.context) &&
              sql_session_execute(session, &(struct sql_execute){.portal = ""}, err) &&
              storage_check_deferred(session->txn, err);
    session->frontend_ctx = NULL;
    sql_session_close_portal(session, "");
    if (ok) return true;
    transaction_roll_back(session, &mark);
    out->count = count_before;
    return false;
}
