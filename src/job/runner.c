/* runner.c - claims tasks, runs them and renews their leases.
 * SPDX-License-Identifier: Apache-2.0 */
#include "job/runner.h"

#include "base/mem.h"
#include "data/bulk/transfer.h"
#include "data/changes/wakeup.h"
#include "env/program.h"
#include "env/stall.h"
#include "job/mapreduce.h"
#include "job/polling.h"
#include "job/scheduler.h"
#include "router/gate/gate.h"

#define POLL_NS  (250 * NS_PER_MS)
#define RENEW_NS NS_PER_S /* also how soon an attempt learns that its job has ended */

struct slot {
    struct runner *runner;
    bool busy;
    struct task_control control;
    uint64_t renewed_ns;
    struct task task;
};

struct runner {
    struct job_runner_options options;
    struct env *env;
    struct task_host host;
    struct job_store store;
    unsigned busy;
    struct slot slots[];
};

static void run_attempt(void *ctx)
{
    stall_label("job");
    struct slot *slot = ctx;
    struct runner *r = slot->runner;
    if (slot->task.id.stage == STAGE_SQL) r->options.run_sql(r->options.ctx, &slot->task, &slot->control);
    else mapreduce_run(&r->host, &slot->task, &slot->control.stop);
    slot->busy = false;
    r->busy--;
    job_polling_wake(r->options.polling, POLLER_OF_TASKS);
}

static void stop_attempt(struct slot *slot)
{
    atomic_store(&slot->control.stop, true);
    if (slot->control.interrupt != NULL) slot->control.interrupt(slot->control.ctx);
}

static void renew_leases(struct runner *r)
{
    for (unsigned i = 0; i < r->options.slots; i++) {
        struct slot *slot = &r->slots[i];
        if (!slot->busy || env_now_ns(r->env) - slot->renewed_ns < RENEW_NS) continue;
        enum status st = task_renew(&r->store, slot->task.id, slot->task.attempt);
        if (st == ST_STALE || st == ST_READ_ONLY) stop_attempt(slot);
        slot->renewed_ns = env_now_ns(r->env);
    }
}

/* Returns true if it is worth trying again at once. */
static bool claim_task(struct runner *r)
{
    if (r->busy == r->options.slots) return false;
    struct slot *slot = r->slots;
    while (slot->busy) slot++;
    uint64_t node = gate_self(data_gate(r->options.data));
    enum status st = task_claim(&r->store, JOB_ROW_SQL_TASK, node, &slot->task);
    if (st == ST_NOT_FOUND && r->options.sandboxes != NULL) st = task_claim(&r->store, JOB_ROW_TASK, node, &slot->task);
    if (st != ST_OK) return st == ST_STALE; /* another node was quicker */
    slot->runner = r;
    slot->busy = true;
    slot->renewed_ns = env_now_ns(r->env);
    atomic_store(&slot->control.stop, false);
    r->busy++;
    data_spawn(r->options.data, run_attempt, slot);
    return true;
}

static void pause_runner(struct runner *r)
{
    job_polling_pause(r->options.polling, POLLER_OF_TASKS, r->options.data, POLL_NS, r->busy != 0);
}

/* If there are tasks that this node could not claim, the leader answers at once, and this is one pause. */
static void await_tasks(struct runner *r)
{
    struct wakeup *wakeup = wakeup_new(r->options.data);
    job_polling_await(wakeup, r->store.table, JOB_ROW_SQL_TASK, 0);
    job_polling_await(wakeup, r->store.table, JOB_ROW_TASK, 0);
    wakeup_begin(wakeup);
    do pause_runner(r);
    while (wakeup_is_pending(wakeup) && !data_stopping(r->options.data));
    wakeup_free(wakeup);
}

static void remove_stale_sandboxes(void *ctx)
{
    const struct task_host *host = ctx;
    host->sandboxes->remove_stale(host->dir);
}

static void run(void *ctx)
{
    struct runner *r = ctx;
    r->host = (struct task_host){r->options.files, NULL, r->options.dir, r->options.sandboxes};
    job_store_open(&r->store, r->options.files);
    data_set_lock_timeout(r->store.client.session,
                          RENEW_NS); /* one task's long commit must not cost the others their leases */
    if (r->host.sandboxes != NULL) {
        r->host.worker = env_worker_new(r->env, "job", r->options.slots);
        fiber_offload(r->host.worker, remove_stale_sandboxes, &r->host);
    }
    while (!data_stopping(r->options.data)) {
        bool has_table = data_internal_table_find(r->options.data, JOB_TABLE, &r->store.table) == ST_OK;
        renew_leases(r);
        r->options.polling->task_looks++;
        bool may_claim = has_table && !data_is_being_restored(r->options.data);
        if (may_claim && claim_task(r)) continue;
        if (may_claim && r->busy == 0) await_tasks(r);
        else pause_runner(r);
    }
    for (unsigned i = 0; i < r->options.slots; i++) stop_attempt(&r->slots[i]);
    while (r->busy > 0) pause_runner(r);
    job_store_close(&r->store);
    if (r->host.worker != NULL) env_worker_free(r->host.worker);
    mem_free(r);
}

void job_runner_start(struct job_runner_options options)
{
    ASSERT(options.slots > 0);
    struct runner *r = mem_zalloc(sizeof *r + options.slots * sizeof r->slots[0]);
    r->options = options;
    r->env = env_loop_env(data_loop(options.data));
    data_spawn(options.data, run, r);
}
