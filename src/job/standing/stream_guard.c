/* stream_guard.c - see stream_guard.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "job/standing/stream_guard.h"

#include <inttypes.h>

#include "base/buf_array.h"
#include "base/mem.h"
#include "data/projects.h"
#include "job/standing/standing.h"
#include "job/topology/stored.h"
#include "sql/catalog/txn/branch_names.h"
#include "sql/catalog/txn/txn.h"
#include "sql/continuous/view_change.h"

struct stream_guard {
    struct data *data;
    struct table_change *change;
    uint32_t jobs_table;
    struct data_session *session;
    struct buf tasks; /* struct standing_task, of views and topologies */
};

static enum status keep_task(struct job_store *s, void *ctx, const struct data_row *row)
{
    struct stream_guard *guard = ctx;
    struct standing_task task;
    if (!standing_task_decode(row->value, &task)) return job_row_corrupt(s);
    if (task.kind == JOB_VIEW || task.kind == JOB_TOPOLOGY) buf_put(&guard->tasks, &task, sizeof task);
    return ST_OK;
}

/* With key.p == NULL, any stream of the table counts. A topology that has ended keeps its task until its node notices. */
static bool topology_uses(struct sql_txn *txn, const struct stream_guard *guard, uint64_t job, struct bytes key,
                          bool *out, struct sql_error *err)
{
    struct job_store store = {.client.session = guard->session, .table = guard->jobs_table};
    struct stored_topology stored = {0};
    struct data_value row = {0};
    struct job record;
    enum status st = job_get(&store, job, DATA_NO_LOCK, &record);
    if (st == ST_NOT_FOUND || (st == ST_OK && record.state != JOB_RUNNING)) return true;
    if (st == ST_OK) st = job_row_get(&store, topology_key(job, SPACE_DESCRIPTION), DATA_NO_LOCK, &row);
    txn->data_error = store.client.err;
    bool ok = sql_txn_ok(txn, st, err) && (!row.found || stored_topology_decode(row.value, &txn->arena, &stored, err));
    for (size_t i = 0; ok && !*out && i < stored.spec.stage_count; i++) {
        struct stream_name name = stored.spec.stages[i].stream;
        if (stored.spec.stages[i].role != READS_STREAM && stored.spec.stages[i].role != WRITES_STREAM) continue;
        ok = branch_resolve(&txn->runtime, BRANCH_TABLE, BRANCH_READS, &name.table, err);
        *out = ok && bytes_equal(name.table, bytes_str(guard->change->definition.name)) &&
               (key.p == NULL || bytes_equal(name.key, key));
    }
    return ok;
}

/* A view whose query does not compile has stopped already. */
static enum status check_job(const struct stream_guard *guard, const struct standing_task *task)
{
    struct table_change *change = guard->change;
    struct bytes key = change->verb == TABLE_SALT ? salt_key(&change->salt) : (struct bytes){0};
    bool is_view = task->kind == JOB_VIEW;
    struct sql_session *session = job_session_new(data_servers(guard->data)->sql, 0);
    struct sql_txn *txn = sql_session_txn(session);
    struct sql_error err = {0};
    bool reads = false;
    bool ok = job_session_start(session, task->database, &err) && job_session_begin(session, &err);
    const struct relation *view = ok && is_view ? schema_object(&txn->names, task->oid) : NULL;
    if (view != NULL && view->continuous.job == task->job)
        ok = view_change_reads_stream(txn, view, bytes_str(change->definition.name), key, &reads, &err);
    if (ok && !is_view) ok = topology_uses(txn, guard, task->job, key, &reads, &err);
    job_session_abort(session);
    sql_session_end(session);
    sql_session_free(session);
    if (!ok && standing_error_comes_of_the_cluster(&err))
        return error_set(&change->err, ST_UNAVAILABLE, "the readers of streams can't be looked at: %.200s",
                         err.message);
    if (!reads) return ST_OK;
    const char *what = change->verb == TABLE_SALT ? "this stream" : "a stream of this table";
    if (!is_view)
        return error_set(&change->err, ST_DENIED,
                         "the topology of job %" PRIu64 " uses %s, and can't use one that has parts: cancel it first",
                         task->job, what);
    return error_set(&change->err, ST_DENIED,
                     "the continuous view of job %" PRIu64
                     " reads %s, and can't read one that has parts: drop the view first",
                     task->job, what);
}

static void check_and_submit(void *ctx)
{
    struct stream_guard *guard = ctx;
    struct table_change *change = guard->change;
    guard->session = data_session_open(guard->data, PRINCIPAL_NODE);
    struct job_store store = {.client.session = guard->session, .table = guard->jobs_table};
    enum status st = job_row_scan(&store, job_key_of_kind(JOB_ROW_STANDING), keep_task, guard);
    if (st != ST_OK)
        st = error_set(&change->err, ST_UNAVAILABLE, "the readers of streams can't be listed: %.200s",
                       store.client.err.text);
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(guard->tasks, struct standing_task); i++)
        st = check_job(guard, &BUF_ITEMS(guard->tasks, struct standing_task)[i]);
    data_session_close(store.client.session);
    change->status = st;
    (st == ST_OK ? table_change_submit : table_change_refuse)(data_gate(guard->data), change);
    buf_deinit(&guard->tasks);
    mem_free(guard);
}

void stream_guard_submit(struct gate *gate, struct data *data, struct table_change *change)
{
    struct stream_guard guard = {data, change};
    bool makes_parts = change->verb == TABLE_SALT ||
                       (change->verb == TABLE_REPARTITION && keys_have_parts(change->definition.by));
    if (makes_parts && data != NULL && data_internal_table_find(data, JOB_TABLE, &guard.jobs_table) == ST_OK)
        data_spawn(data, check_and_submit, mem_copy(&guard, sizeof guard));
    else table_change_submit(gate, change);
}
