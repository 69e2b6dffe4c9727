/* job_hooks.c - starts schedules and runs jobs for SQL's functions.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/job_hooks.h"

#include <inttypes.h>

#include "job/schedule/schedules.h"
#include "job/scheduler.h"
#include "node/node_jobs.h"
#include "node/project/served.h"
#include "sql/schedule/job_functions.h"

#define POLL_NS (200 * NS_PER_MS)

static bool start_schedules(struct sql_txn *txn, struct sql_error *err)
{
    project_expect_job(data_of(txn->data));
    return schedules_start(txn, err);
}

/* A statement that is cancelled, or times out, cancels its job. */
static bool await_job(struct sql_txn *txn, struct job_store *store, uint64_t id, struct sql_error *err)
{
    struct job job = {.state = JOB_RUNNING};
    while (job.state == JOB_RUNNING) {
        if (!sql_txn_ok(txn, data_sleep(txn->data, POLL_NS, &txn->data_error), err)) {
            (void)job_cancel(store, id);
            return false;
        }
        enum status st = job_get(store, id, DATA_NO_LOCK, &job);
        if (st == ST_NOT_FOUND || st == ST_CORRUPT) return sql_fail(err, "58000", "%s", store->client.err.text);
    }
    if (job.state == JOB_CANCELLED) return sql_fail(err, "57014", "job %" PRIu64 " was cancelled", id);
    return job.state == JOB_SUCCEEDED || sql_fail(err, "38000", "job %" PRIu64 " failed: %.450s", id, job.error);
}

static bool run_job(struct sql_txn *txn, struct bytes json, uint64_t *out_id, struct sql_error *err)
{
    const struct served_project *project = txn->engine->options.ctx;
    struct job_store store;
    job_store_open(&store, data_servers(project->data)->files);
    store.client.requester = (struct blob_requester){REQUESTER_NAMED, data_principal(txn->data),
                                                     .origin = txn->identity.origin};
    enum status st = node_submit_finite_job(project->shard, json, &store, out_id);
    txn->data_error = store.client.err;
    bool is_invalid = st == ST_INVALID || st == ST_NOT_FOUND || st == ST_EXISTS;
    bool ok = is_invalid ? sql_fail(err, "22023", "%s", store.client.err.text)
                         : sql_txn_ok(txn, st, err) && await_job(txn, &store, *out_id, err);
    job_store_close(&store);
    return ok;
}

void node_register_job_hooks(void)
{
    static const struct job_hooks hooks = {start_schedules, run_job};
    job_hooks_register(&hooks);
}
