/* supervisor.c - a node's loop that claims standing jobs, runs each in a fiber, and renews their leases.
 * SPDX-License-Identifier: Apache-2.0
 *
 * While all leases are long, the loop sends nothing. It reads the tasks again when their leader tells of a change, when a holder is
 * down or unfit, or before a lease runs out. The failure detector may err, which is harmless (invariant 1). */
#include <inttypes.h>
#include <stdio.h>

#include "base/buf_array.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "data/bulk/transfer.h"
#include "data/changes/wakeup.h"
#include "data/read_only.h"
#include "data/record/events.h"
#include "data/shares.h"
#include "job/polling.h"
#include "job/scheduler.h"
#include "job/standing/progress.h"
#include "job/standing/standing.h"
#include "model/catalog/catalog.h"
#include "router/gate/gate_nodes.h"
#include "sql/catalog/databases/dropped_databases.h"
#include "sql/catalog/txn/txn.h"
#include "sql/session/activity/recorded_run.h"

#define POLL_NS        (250 * NS_PER_MS)
#define RENEW_NS       NS_PER_S /* also how soon the work learns that its job has ended */
#define LONG_RENEW_NS  ((STANDING_LONG_LEASE_MS - 3 * STANDING_LEASE_MS) * NS_PER_MS)
#define RETRY_MIN_NS   (50 * NS_PER_MS)
#define RETRY_MAX_NS   (2 * NS_PER_S)
#define TOLERATED_NS   (10 * NS_PER_S) /* for so long, errors that come of the cluster's state are not shown */
#define FAILED_POLL_NS (5 * NS_PER_S)

enum {
    LOAD_WAIT_MS = 300, /* a node lets others go first for so long for each job that it has, up to LOAD_STEPS_MAX */
    LOAD_STEPS_MAX = 5,
    LOG_ENTRIES_KEPT = 100,
    FAILURE_ALERT_MS = 5 * 60 * 1000, /* for so long a job that has failed raises the alert */
    RECENT_JOBS = 64,
};

struct held_job {
    struct standing_run run;
    struct supervisor *supervisor;
    struct link link;
    uint64_t renewed_ns;
    uint64_t rested_until_ms;
    uint64_t calm_until_ns; /* up to then the work has nothing to tell, as it rests or pauses for long; else 0 */
    bool has_long_lease;    /* and the job's rows have all that the work has told */
    char error[sizeof((struct attempt *)0)->error]; /* empty while it works */
    bool working;                                   /* its fiber runs */
    bool finished, ended;                           /* the work has said so; the job's row says so */
};

struct supervisor {
    struct standing_options options;
    struct env *env;
    struct job_store store;
    struct list held;
    size_t held_count;

    /* Of the last look at the tasks. */
    bool some_exist, some_failing, some_failed;
    bool were_failing;    /* at the last look that succeeded */
    struct buf claimable; /* struct standing_task */
    struct buf holders;   /* uint64_t: the nodes that have long leases */
    uint64_t version_sum;
    struct wakeup *wakeup; /* is pending while that look holds true */

    uint64_t failed_checked_ns, failed_checked_looks;
};

/* ---- the work ---- */

bool standing_error_comes_of_the_cluster(const struct sql_error *err)
{
    return strncmp(err->sqlstate, "40", 2) == 0 || strncmp(err->sqlstate, "57", 2) == 0 ||
           strcmp(err->sqlstate, "53000") == 0 || strcmp(err->sqlstate, "72000") == 0;
}

static void show_error(struct held_job *job, const struct sql_error *err)
{
    char text[sizeof job->error];
    snprintf(text, sizeof text, "%.250s%s%.140s", err->message, err->context[0] != 0 ? "; in " : "", err->context);
    if (strcmp(text, job->error) == 0) return;
    standing_log(&job->run, text, err->hint);
    const struct standing_task *task = &job->run.task;
    char name[64];
    snprintf(name, sizeof name, "job %" PRIu64 " (%s)", task->job, job_kind_name(task->kind));
    if (task->kind != JOB_SCHEDULES) /* each of their runs is recorded by itself */
        record_failed_job(data_project(job->run.options->data), NULL, task->database, name, err->sqlstate,
                          recorded_reason(err));
    memcpy(job->error, text, sizeof text);
    job->has_long_lease = false;
}

static void clear_error(struct held_job *job)
{
    if (job->error[0] != 0) job->has_long_lease = false;
    job->error[0] = 0;
}

static const struct standing_work *work_of(enum job_kind kind)
{
    static const struct standing_work *const works[JOB_KIND_COUNT] = {[JOB_VIEW] = &view_work,
                                                                      [JOB_TOPOLOGY] = &topology_work,
                                                                      [JOB_SUBSCRIPTION] = &subscription_work,
                                                                      [JOB_SCHEDULES] = &schedules_work};
    return works[kind];
}

/* A dropped database may keep its tables, so no leader tells of that. */
static void rest(struct standing_run *run, struct data_session *data, const void *state)
{
    const struct standing_work *work = work_of(run->task.kind);
    struct error ignored;
    while (!atomic_load(&run->stop) && wakeup_sleep(run->wakeup, data, RENEW_NS, &ignored) == ST_OK) {
        if (!wakeup_is_pending(run->wakeup) || (work->ends_rest != NULL && work->ends_rest(state))) break;
        if (!dropped_database_refuse(sql_session_txn(run->session), &(struct sql_error){0})) break;
    }
}

/* A step that leads from one rest to the next within a second leaves the lease as it is. */
static void pause_work(struct held_job *job, const struct standing_step *step, const void *state)
{
    struct standing_run *run = &job->run;
    struct data_session *data = sql_txn_data(sql_session_txn(run->session));
    struct error ignored;
    bool is_long = step->rests || (run->task.kind == JOB_VIEW && step->pause_ns > STANDING_LEASE_MS * NS_PER_MS);
    ASSERT(!step->rests || step->is_quiet);
    job->calm_until_ns = is_long ? UINT64_MAX : 0;
    job->has_long_lease = job->has_long_lease && step->rests;
    if (step->pause_ns != 0 && step->is_idle) (void)wakeup_sleep(run->wakeup, data, step->pause_ns, &ignored);
    else if (step->pause_ns != 0) (void)data_sleep(data, step->pause_ns, &ignored);
    if (step->rests) {
        rest(run, data, state);
        job->rested_until_ms = env_wall_ms(job->supervisor->env);
    }
    if (is_long) job->calm_until_ns = env_now_ns(job->supervisor->env) + RENEW_NS;
    wakeup_allow_rest(run->wakeup, step->is_quiet);
}

static void do_work(void *ctx)
{
    struct held_job *job = ctx;
    struct standing_run *run = &job->run;
    const struct standing_work *work = work_of(run->task.kind);
    struct env *env = job->supervisor->env;
    uint64_t retry_ns = RETRY_MIN_NS, worked_ns = env_now_ns(env);
    void *state = NULL;
    run->wakeup = wakeup_new(run->options->data);
    while (!job->finished && !atomic_load(&run->stop) && !data_stopping(run->options->data)) {
        struct standing_step step = {0};
        struct sql_error err = {0};
        share_enter_job(run->options->data);
        bool ok = job_session_start(run->session, run->task.database, &err) && work->step(run, &state, &step, &err);
        share_leave_job(run->options->data);
        job->finished = ok ? step.finished : strcmp(err.sqlstate, "3D000") == 0; /* its database was dropped */
        if (ok) {
            if (step.fault != NULL) show_error(job, step.fault);
            else clear_error(job);
            retry_ns = RETRY_MIN_NS;
        } else if (!atomic_load(&run->stop)) {
            if (!standing_error_comes_of_the_cluster(&err) || env_now_ns(env) > worked_ns + TOLERATED_NS)
                show_error(job, &err);
            if (state != NULL) work->end(state);
            state = NULL;
            retry_ns = MIN(2 * retry_ns, RETRY_MAX_NS);
            step = (struct standing_step){.pause_ns = retry_ns};
        }
        if (!job->finished && !atomic_load(&run->stop)) pause_work(job, &step, state);
        if (ok) worked_ns = env_now_ns(env);
    }
    job->calm_until_ns = 0;
    wakeup_free(run->wakeup);
    if (state != NULL) work->end(state);
    sql_session_end(run->session);
    sql_session_free(run->session);
    run->session = NULL;
    job->working = false;
}

static void stop_work(struct held_job *job)
{
    atomic_store(&job->run.stop, true);
    if (job->run.session != NULL) sql_session_abandon(job->run.session);
}

/* ---- a task's transactions ---- */

/* Locks the job and its task. ST_STALE: the task is gone, or has been claimed since it was seen. A job that has been
 * forgotten counts as cancelled. */
static enum status lock_task(struct job_store *s, const struct standing_task *seen, struct job *out_job,
                             struct standing_task *out_task)
{
    struct data_value row;
    enum status st = job_get(s, seen->job, DATA_UPDATE, out_job);
    if (st == ST_NOT_FOUND) out_job->state = JOB_CANCELLED;
    else if (st != ST_OK) return st;
    st = job_row_get(s, job_key_of_job(JOB_ROW_STANDING, seen->job), DATA_EXCLUSIVE, &row);
    if (st != ST_OK) return st;
    if (row.found && !standing_task_decode(row.value, out_task)) return job_row_corrupt(s);
    if (row.found && out_task->attempt == seen->attempt) return ST_OK;
    return error_set(&s->client.err, ST_STALE, "another node holds the job");
}

static enum status put_log_entry(struct job_store *s, struct standing_task *task, struct attempt entry)
{
    entry.task = (struct task_id){.job = task->job};
    entry.node = task->node;
    entry.number = ++task->log_entries;
    enum status st = attempt_put(s, &entry);
    if (st != ST_OK || entry.number <= LOG_ENTRIES_KEPT) return st;
    struct job_key oldest = job_key_of_task(JOB_ROW_ATTEMPT, entry.task);
    put_be32(oldest.bytes + oldest.length, (uint32_t)(entry.number - LOG_ENTRIES_KEPT));
    oldest.length += 4;
    return job_row_delete(s, oldest);
}

static enum status put_task(struct supervisor *supervisor, struct standing_task *task, bool is_long)
{
    task->ready_ms = env_wall_ms(supervisor->env) + (is_long ? STANDING_LONG_LEASE_MS : STANDING_LEASE_MS);
    return standing_task_put(&supervisor->store, task);
}

static enum node_fitness fitness_of(const struct supervisor *supervisor, uint64_t node)
{
    return node != 0 && !MUTATION("unfit_node_keeps_its_jobs")
               ? supervisor->options.fitness(supervisor->options.ctx, node)
               : NODE_FIT;
}

/* Such a node may renew a lease without being able to work. It loses its jobs only to a fit one, so they do not go back and forth. */
static bool is_impaired(const struct supervisor *supervisor, uint64_t node)
{
    return fitness_of(supervisor, node) == NODE_IMPAIRED &&
           fitness_of(supervisor, gate_self(data_gate(supervisor->options.data))) == NODE_FIT;
}

struct task_change {
    struct held_job *job;
    struct standing_task task; /* as it is afterwards */
    uint64_t role_id;          /* of the user who has submitted the job */
    bool ended, has_log_entry, is_long;
    /* As they were at one moment, so that no error or count shows before its log entry. */
    struct attempt log_entry;
    struct job_counters counters;
    char error[sizeof((struct attempt *)0)->error];
};

static enum status claim_body(struct job_store *s, void *ctx)
{
    struct task_change *change = ctx;
    struct supervisor *supervisor = change->job->supervisor;
    struct standing_task *task = &change->task;
    struct job job;
    enum status st = lock_task(s, &change->job->run.task, &job, task);
    if (st != ST_OK) return st;
    if (task->ready_ms != change->job->run.task.ready_ms && !is_impaired(supervisor, task->node))
        return error_set(&s->client.err, ST_STALE, "the lease has been renewed");
    change->ended = job.state != JOB_RUNNING;
    change->role_id = change->ended ? 0 : job.role_id;
    if (!change->ended && standing_lease_is_long(task, env_wall_ms(supervisor->env))) {
        standing_progress_excuse_rest(&job.counters, env_wall_ms(supervisor->env));
        st = job_put(s, &job);
    }
    struct attempt loss = {.outcome = ATTEMPT_LOST, .error = "the node did not renew its lease"};
    if (is_impaired(supervisor, task->node))
        snprintf(loss.error, sizeof loss.error, "the node was cut off from another, or its disk stalled");
    if (st == ST_OK && task->node != 0 && !change->ended) st = put_log_entry(s, task, loss);
    task->attempt++;
    task->node = gate_self(data_gate(supervisor->options.data));
    return st == ST_OK ? put_task(supervisor, task, false) : st;
}

static enum status renew_body(struct job_store *s, void *ctx)
{
    struct task_change *change = ctx;
    const struct held_job *held = change->job;
    struct job job;
    enum status st = lock_task(s, &held->run.task, &job, &change->task);
    if (st != ST_OK) return st;
    change->ended = job.state != JOB_RUNNING;
    change->task.failing = change->error[0] != 0 && !change->ended;
    if (!change->ended) {
        if (change->counters.count != 0) job.counters = change->counters;
        snprintf(job.error, sizeof job.error, "%s", change->error);
        st = job_put(s, &job);
    }
    if (st == ST_OK && !change->ended && change->has_log_entry) st = put_log_entry(s, &change->task, change->log_entry);
    return st == ST_OK ? put_task(held->supervisor, &change->task, change->is_long && !change->ended) : st;
}

/* The state goes first, so that another node goes on with it if this one can't. */
static enum status remove_task(struct job_store *s, const struct held_job *held)
{
    const struct standing_work *work = work_of(held->run.task.kind);
    uint64_t job = held->run.task.job;
    enum status st = work->retire != NULL ? work->retire(s, job, held->finished) : standing_delete_state(s, job);
    return st == ST_OK ? job_row_delete(s, job_key_of_job(JOB_ROW_STANDING, job)) : st;
}

/* ---- the loop ---- */

static void claim(struct supervisor *supervisor, const struct standing_task *task)
{
    struct held_job *job = mem_zalloc(sizeof *job);
    struct task_change change = {.job = job};
    job->supervisor = supervisor;
    job->run.task = *task;
    if (job_transact_rows(&supervisor->store, claim_body, &change) != ST_OK) {
        mem_free(job);
        return;
    }
    job->run.task = change.task;
    job->run.options = &supervisor->options;
    job->run.jobs_table = supervisor->store.table;
    job->renewed_ns = env_now_ns(supervisor->env);
    job->ended = change.ended;
    list_push_back(&supervisor->held, &job->link);
    supervisor->held_count++;
    if (job->ended) return;
    job->run.session = job_session_new(supervisor->options.engine, change.role_id);
    job->working = true;
    data_spawn(supervisor->options.data, do_work, job);
}

static bool is_calm(const struct held_job *job) { return env_now_ns(job->supervisor->env) < job->calm_until_ns; }

static void renew(struct supervisor *supervisor, struct held_job *job)
{
    struct task_change change = {.job = job, .has_log_entry = job->run.has_log_entry, .log_entry = job->run.log_entry};
    change.counters = job->run.counters;
    memcpy(change.error, job->error, sizeof change.error);
    job->run.has_log_entry = false;
    change.is_long = is_calm(job);
    job->has_long_lease = change.is_long; /* the work may take that back meanwhile */
    if (!change.is_long) standing_progress_excuse_rest(&change.counters, job->rested_until_ms);
    if (job->finished) (void)job_finish_standing(&supervisor->store, job->run.task.job);
    enum status st = job_transact_rows(&supervisor->store, renew_body, &change);
    job->renewed_ns = env_now_ns(supervisor->env);
    job->ended = job->ended || (st == ST_OK && change.ended);
    if (st != ST_OK) job->run.has_log_entry = job->run.has_log_entry || change.has_log_entry;
    if (st != ST_OK) job->has_long_lease = false;
    if (st == ST_STALE || job->ended) stop_work(job);
}

/* A demoted cluster could commit nothing. Its jobs would call their programs for the same records again and again, and keep the
 * publishers' slots from the promoted standby. */
static void tend_jobs(struct supervisor *supervisor)
{
    bool is_demoted = data_role(supervisor->options.data) == CLUSTER_DEMOTED;
    bool stopping = data_stopping(supervisor->options.data) || is_demoted;
    for (struct link *link = list_first(&supervisor->held), *next; link != NULL; link = next) {
        struct held_job *job = CONTAINER_OF(link, struct held_job, link);
        next = list_next(&supervisor->held, link);
        uint64_t period_ns = job->has_long_lease && is_calm(job) ? LONG_RENEW_NS : RENEW_NS;
        if (stopping) stop_work(job);
        else if (env_now_ns(supervisor->env) - job->renewed_ns >= period_ns) renew(supervisor, job);
        if (job->working || !(job->ended || atomic_load(&job->run.stop))) continue;
        if (job->ended) (void)remove_task(&supervisor->store, job);
        else wakeup_reset(supervisor->wakeup, 0); /* its row tells nobody that it is free */
        link_remove(link);
        supervisor->held_count--;
        mem_free(job);
    }
}

static struct held_job *find_held(const struct supervisor *supervisor, uint64_t job)
{
    for (struct link *link = list_first(&supervisor->held); link != NULL; link = list_next(&supervisor->held, link))
        if (CONTAINER_OF(link, struct held_job, link)->run.task.job == job)
            return CONTAINER_OF(link, struct held_job, link);
    return NULL;
}

static bool is_gone(const struct supervisor *supervisor, uint64_t node)
{
    struct gate *gate = data_gate(supervisor->options.data);
    return (gate_node_is_down(gate, node) || catalog_node(gate_catalog(gate), node) == NULL ||
            fitness_of(supervisor, node) == NODE_DOUBTFUL || is_impaired(supervisor, node)) &&
           !MUTATION("rest_outlives_its_node");
}

static bool has_news(const struct supervisor *supervisor)
{
    for (size_t i = 0; i < BUF_COUNT(supervisor->holders, uint64_t); i++)
        if (is_gone(supervisor, BUF_ITEMS(supervisor->holders, uint64_t)[i])) return true;
    return !wakeup_is_pending(supervisor->wakeup);
}

static enum status consider_task(struct job_store *s, void *ctx, const struct data_row *row)
{
    struct supervisor *supervisor = ctx;
    struct standing_task task;
    if (!standing_task_decode(row->value, &task)) return job_row_corrupt(s);
    uint64_t now_ms = env_wall_ms(supervisor->env);
    struct held_job *held = find_held(supervisor, task.job);
    supervisor->version_sum += row->version;
    if (held != NULL && task.attempt != held->run.task.attempt) held->has_long_lease = false;
    if (task.is_paused) return ST_OK;
    supervisor->some_exist = true;
    supervisor->some_failing = supervisor->some_failing || task.failing ||
                               now_ms > task.ready_ms + 2ull * STANDING_LEASE_MS;
    bool is_long = standing_lease_is_long(&task, now_ms);
    bool is_forgotten = held == NULL && task.node == gate_self(data_gate(supervisor->options.data)) &&
                        !MUTATION("rest_outlives_a_restart");
    bool is_free = is_long ? is_forgotten || is_gone(supervisor, task.node)
                           : is_impaired(supervisor, task.node) ||
                                 now_ms >=
                                     task.ready_ms + LOAD_WAIT_MS * MIN(supervisor->held_count, (size_t)LOAD_STEPS_MAX);
    if (held != NULL && !is_long) held->has_long_lease = false;
    if (is_long && !is_free) {
        buf_put(&supervisor->holders, &task.node, sizeof task.node);
        wakeup_within(supervisor->wakeup, (task.ready_ms - now_ms) * NS_PER_MS);
    } else {
        wakeup_poll(supervisor->wakeup);
    }
    if (is_free && held == NULL && (!task.needs_programs || supervisor->options.runs_programs))
        buf_put(&supervisor->claimable, &task, sizeof task);
    return ST_OK;
}

/* Takes one task at a time, so that the others get their turn. Returns true if there are more. */
static bool look_for_tasks(struct supervisor *supervisor)
{
    buf_clear(&supervisor->claimable);
    buf_clear(&supervisor->holders);
    wakeup_reset(supervisor->wakeup, 0);
    supervisor->version_sum = 0;
    supervisor->some_exist = supervisor->some_failing = false;
    if (job_row_scan(&supervisor->store, job_key_of_kind(JOB_ROW_STANDING), consider_task, supervisor) != ST_OK)
        return false;
    supervisor->were_failing = supervisor->some_failing;
    job_polling_await(supervisor->wakeup, supervisor->store.table, JOB_ROW_STANDING, supervisor->version_sum);
    if (wakeup_may_rest(supervisor->wakeup)) wakeup_begin(supervisor->wakeup);
    size_t count = supervisor->claimable.n / sizeof(struct standing_task);
    if (count == 0) return false;
    claim(supervisor,
          (const struct standing_task *)(void *)supervisor->claimable.p + env_random_u64(supervisor->env) % count);
    return count > 1;
}

static void look_for_failed_jobs(struct supervisor *supervisor)
{
    struct job_store *s = &supervisor->store;
    const uint8_t bounds[] = {JOB_ROW_JOB, JOB_ROW_JOB + 1};
    const struct data_row *rows = NULL;
    struct job job;
    size_t count = 0;
    if (env_now_ns(supervisor->env) - supervisor->failed_checked_ns < FAILED_POLL_NS) return;
    uint64_t looks = supervisor->options.polling->task_looks;
    if (!supervisor->some_failed && looks == supervisor->failed_checked_looks) return;
    supervisor->failed_checked_ns = env_now_ns(supervisor->env);
    struct data_cursor *cursor = data_scan(s->client.session, s->table,
                                           (struct data_range){bytes_of(bounds, 1), bytes_of(bounds + 1, 1)},
                                           DATA_LATEST | DATA_REVERSE, RECENT_JOBS);
    if (data_next(cursor, &rows, &count, &s->client.err) == ST_OK) {
        supervisor->some_failed = false;
        supervisor->failed_checked_looks = looks;
    }
    for (size_t i = 0; i < count; i++)
        if (job_decode(rows[i].value, &job) && job.state == JOB_FAILED &&
            job.ended_ms + FAILURE_ALERT_MS > env_wall_ms(supervisor->env))
            supervisor->some_failed = true;
    data_cursor_close(cursor);
}

static void supervise(void *ctx)
{
    struct supervisor *supervisor = ctx;
    struct data *data = supervisor->options.data;
    struct job_store *s = &supervisor->store;
    job_store_open(s, supervisor->options.files);
    supervisor->wakeup = wakeup_new(data);
    while (!data_stopping(data) || supervisor->held_count != 0) {
        bool has_table = data_internal_table_find(data, JOB_TABLE, &s->table) == ST_OK && !data_is_being_restored(data);
        tend_jobs(supervisor);
        if (has_table) look_for_failed_jobs(supervisor);
        bool has_more = has_table && has_news(supervisor) && look_for_tasks(supervisor);
        *supervisor->options.out_failing = supervisor->were_failing || supervisor->some_failed;
        uint64_t pause_ns = has_more ? POLL_NS / 10 : POLL_NS;
        job_polling_pause(supervisor->options.polling, POLLER_OF_STANDING_JOBS, data, pause_ns,
                          supervisor->some_exist || supervisor->held_count != 0);
    }
    job_store_close(s);
    wakeup_free(supervisor->wakeup);
    buf_deinit(&supervisor->holders);
    buf_deinit(&supervisor->claimable);
    mem_free(supervisor);
}

void standing_supervisor_start(struct standing_options options)
{
    struct supervisor *supervisor = mem_zalloc(sizeof *supervisor);
    supervisor->options = options;
    supervisor->env = env_loop_env(data_loop(options.data));
    list_init(&supervisor->held);
    data_spawn(options.data, supervise, supervisor);
}
