/* sql_job.c - submits SQL jobs, and runs their attempts.
 * SPDX-License-Identifier: Apache-2.0 */
#include "job/sql_job.h"

#include <stdio.h>

#include "blob/rows.h"
#include "data/shares.h"
#include "job/scheduler.h"
#include "sql/catalog/txn/txn.h"
#include "sql/files/export.h"
#include "sql/session/session.h"

/* ---- submitting ---- */

static bool returns_rows(const PgQuery__Node *node)
{
    if (node->node_case != PG_QUERY__NODE__NODE_SELECT_STMT) return false;
    const PgQuery__SelectStmt *first = node->select_stmt;
    while (first->larg != NULL) first = first->larg;
    return first->into_clause == NULL;
}

static enum status check_statements(const PgQuery__ParseResult *tree, bool has_output, struct error *err)
{
    for (size_t i = 0; i < tree->n_stmts; i++) {
        const PgQuery__Node *node = tree->stmts[i]->stmt;
        if (node->node_case == PG_QUERY__NODE__NODE_TRANSACTION_STMT)
            return error_set(err, ST_INVALID, "a job is one transaction: leave out BEGIN, COMMIT and their kin");
        if (node->node_case == PG_QUERY__NODE__NODE_COPY_STMT && node->copy_stmt->filename[0] == 0)
            return error_set(err, ST_INVALID, "a job has no client, so it can't COPY with STDIN or STDOUT");
        if (i + 1 == tree->n_stmts && returns_rows(node) != has_output)
            return error_set(err, ST_INVALID,
                             has_output ? "a job with an output must end with a query"
                                        : "a job that ends with a query needs an output for its rows");
    }
    return tree->n_stmts != 0 ? ST_OK : error_set(err, ST_INVALID, "a job needs a statement");
}

/* Wraps the last statement in COPY. */
static enum status put_with_output(const struct sql_job_request *request, const PgQuery__RawStmt *last, struct buf *out,
                                   struct error *err)
{
    const char *format = request->format != NULL ? request->format : export_format_of_path(request->output);
    const char *query = request->statements + last->stmt_location;
    if (format == NULL) format = "csv";
    if (strcmp(format, "csv") != 0 && strcmp(format, "json") != 0 && strcmp(format, "parquet") != 0 &&
        strcmp(format, "text") != 0)
        return error_set(err, ST_INVALID, "the format must be csv, json, parquet or text");
    buf_put(out, request->statements, (size_t)last->stmt_location);
    buf_printf(out, "COPY (%.*s\n) TO ", last->stmt_len != 0 ? last->stmt_len : (int)strlen(query), query);
    sql_quote_literal(bytes_str(request->output), out);
    buf_printf(out, " (FORMAT %s%s)", format, strcmp(format, "csv") == 0 ? ", HEADER" : "");
    return ST_OK;
}

static enum status make_text(const struct sql_job_request *request, struct buf *out, struct error *err)
{
    struct bytes text = bytes_str(request->statements);
    struct arena arena = {0};
    struct sql_error cause;
    PgQuery__ParseResult *tree = NULL;
    if (text.n > SQL_JOB_BYTES_MAX)
        return error_set(err, ST_TOO_LARGE, "a job has at most %d MiB of SQL", SQL_JOB_BYTES_MAX >> 20);
    if (request->format != NULL && request->output == NULL)
        return error_set(err, ST_INVALID, "a format needs an output");
    enum status st = sql_parse(text, &arena, &tree, &cause) ? check_statements(tree, request->output != NULL, err)
                                                            : error_set(err, ST_INVALID, "%s", cause.message);
    if (st == ST_OK && request->output != NULL) st = put_with_output(request, tree->stmts[tree->n_stmts - 1], out, err);
    else buf_put_bytes(out, text);
    arena_deinit(&arena);
    return st;
}

enum status sql_job_submit(struct job_store *store, const struct sql_job_request *request, uint64_t *out_id)
{
    struct job job = {.kind = JOB_SQL,
                      .role_id = request->principal.role_id,
                      .by_node = request->principal.is_node,
                      .stages[STAGE_SQL].tasks = 1};
    const char *database = request->database != NULL ? request->database : SQL_DEFAULT_DATABASE;
    const char *output = request->output != NULL ? request->output : "";
    if (strlen(database) > NAME_BYTES_MAX || strlen(output) >= sizeof job.spec.output)
        return error_set(&store->client.err, ST_TOO_LARGE, "the name of the database or of the output is too long");
    size_t shown = strnlen(request->statements, sizeof job.spec.mapper - 1);
    while (shown > 0 && (request->statements[shown] & 0xc0) == 0x80) shown--;
    memcpy(job.spec.mapper, request->statements, shown);
    snprintf(job.spec.input, sizeof job.spec.input, "%s", database);
    snprintf(job.spec.output, sizeof job.spec.output, "%s", output);
    struct buf text = {0}, task = {0}, tasks = {0};
    task_encode(&(struct task){.id.stage = STAGE_SQL}, &task);
    buf_put_lp(&tasks, buf_view(&task));
    enum status st = make_text(request, &text, &store->client.err);
    if (st == ST_OK) st = job_start(store, &job, buf_view(&tasks), buf_view(&text));
    if (st == ST_OK) *out_id = job.id;
    buf_deinit(&text);
    buf_deinit(&task);
    buf_deinit(&tasks);
    return st;
}

/* ---- the front end of an attempt: tags and notices go to its log, and rows nowhere ---- */

struct execution {
    struct job_store store;
    struct job job;
    struct attempt attempt;
    struct job_counters counters;
    struct sql_session *session;
    bool logs;
};

static void log_line(struct execution *execution, const char *label, const char *text)
{
    char *log = execution->attempt.error_output;
    size_t length = strlen(label) + strlen(text) + 1;
    if (!execution->logs) return;
    while (strlen(log) + length > JOB_STDERR_BYTES) {
        const char *rest = strchr(log, '\n') + 1;
        memmove(log, rest, strlen(rest) + 1);
    }
    snprintf(log + strlen(log), length + 1, "%s%s\n", label, text);
}

static void on_complete(void *ctx, const char *tag)
{
    struct execution *execution = ctx;
    const char *last_word = tag != NULL ? strrchr(tag, ' ') : NULL;
    int64_t rows;
    if (last_word != NULL && bytes_to_i64(bytes_str(last_word + 1), &rows))
        job_count(&execution->counters, "sql.rows", rows);
    if (tag != NULL) log_line(execution, "", tag);
}

static void on_notice(void *ctx, const char *severity, const struct sql_error *notice)
{
    log_line(ctx, strcmp(severity, "WARNING") == 0 ? "WARNING: " : "NOTICE: ", notice->message);
}

static void on_description(void *ctx, const struct sql_result_shape *shape) {}
static bool on_row(void *ctx, const struct sql_result_shape *shape, const struct value *values, struct sql_error *err)
{
    return true;
}
static void on_terminate(void *ctx, const struct sql_error *cause)
{
    sql_session_abandon(((struct execution *)ctx)->session);
}
static void interrupt(void *ctx) { on_terminate(ctx, NULL); }

static const struct sql_frontend frontend = {
    .describe = on_description, .row = on_row, .complete = on_complete, .notice = on_notice, .terminate = on_terminate};

/* ---- running ---- */

static bool store_ok(const struct job_store *store, enum status st, struct sql_error *err)
{
    return st == ST_OK || sql_fail(err, "58030", "%s", store->client.err.text);
}

static bool end_task(struct execution *execution, struct sql_error *err)
{
    struct sql_session *session = execution->session;
    struct job_store joined = {.table = execution->store.table};
    if (!txn_active(sql_txn_data(sql_session_txn(session))) &&
        !sql_session_query(session, BYTES_LIT("VALUES (1)"), err))
        return false;
    blob_client_join(&joined.client, execution->store.client.service, sql_txn_data(sql_session_txn(session)));
    enum status st = task_succeed_within(&joined, &execution->attempt, &(struct task_output){0}, &execution->counters);
    buf_deinit(&joined.value);
    return store_ok(&joined, st, err);
}

static bool execute(struct execution *execution, struct sql_error *err)
{
    struct job_store *store = &execution->store;
    struct sql_session *session = execution->session;
    const struct job *job = &execution->job;
    struct data_value text = {0};
    if (execution->attempt.number > TASK_ATTEMPTS_MAX) return sql_fail(err, "58030", "too many attempts were lost");
    enum status st = job_store_attach(store);
    if (st == ST_OK) st = job_get(store, execution->attempt.task.job, DATA_NO_LOCK, &execution->job);
    if (st == ST_OK) st = job_row_get(store, job_key_of_job(JOB_ROW_FILES, job->id), DATA_NO_LOCK, &text);
    if (!store_ok(store, st, err)) return false;
    struct principal principal = {job->role_id, job->by_node};
    const char *user = access_name(data_access(data_of(store->client.session)), principal);
    sql_txn_set_principal(sql_session_txn(session), principal);
    if (!sql_session_start(session, user != NULL ? user : "cairn", job->spec.input, err) ||
        !sql_session_query(session, BYTES_LIT("BEGIN; SET cairn.repeat_lost_tasks = on"), err))
        return false;
    execution->logs = true;
    bool ok = sql_session_query(session, text.value, err);
    execution->logs = false;
    return ok && end_task(execution, err) && sql_session_query(session, BYTES_LIT("COMMIT"), err);
}

/* Conflicts, and failures of the cluster rather than of the statements. */
static bool may_pass(const char *sqlstate)
{
    static const char *const classes[] = {"08", "40", "53000", "53300", "57P", "58000", "58030", "72"};
    for (size_t i = 0; i < ARRAY_COUNT(classes); i++)
        if (strncmp(sqlstate, classes[i], strlen(classes[i])) == 0) return true;
    return false;
}

void sql_job_run(struct sql_engine *engine, struct blob_service *files, const struct task *task,
                 struct task_control *control)
{
    struct execution execution = {.attempt = {task->id, task->attempt, task->node}};
    struct attempt *attempt = &execution.attempt;
    struct sql_error err;
    job_store_open(&execution.store, files);
    execution.session = sql_session_new(engine, &frontend, &execution);
    control->interrupt = interrupt;
    control->ctx = &execution;
    share_enter_job(engine->options.data);
    bool ok = execute(&execution, &err);
    share_leave_job(engine->options.data); /* no limit may keep a failure from being recorded */
    control->interrupt = NULL;
    if (!ok) sql_session_fail(execution.session);
    sql_session_end(execution.session);
    sql_session_free(execution.session);
    if (!ok && !atomic_load(&control->stop)) {
        attempt->outcome = may_pass(err.sqlstate) ? ATTEMPT_LOST : ATTEMPT_REFUSED;
        snprintf(attempt->error, sizeof attempt->error, "%.380s (%s)", err.message, err.sqlstate);
        execution.logs = true;
        if (err.hint[0] != 0) log_line(&execution, "HINT: ", err.hint);
        (void)task_fail(&execution.store, attempt); /* if this fails too, the lease runs out */
    }
    job_store_close(&execution.store);
}
