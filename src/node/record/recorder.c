/* recorder.c - see recorder.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * One fiber samples the sessions of all shards every second, and collects their statements every five. It leaves all that can take
 * long to other fibers, one at a time of each kind: asking leaders for blockers, and writing. So a cluster or a disk that hangs does
 * not stop the sampling. A fiber of data_spawn keeps the node from finishing its stop, so it may visit shards to the very end. */
#include "node/record/recorder.h"

#include <stdio.h>

#include "base/buf_array.h"
#include "base/mem.h"
#include "data/access/project.h"
#include "data/backends.h"
#include "data/projects.h"
#include "data/recent_runs.h"
#include "data/record/events.h"
#include "data/record/files.h"
#include "env/fiber.h"
#include "node/project/served.h"
#include "node/record/measures.h"
#include "node/record/observers.h"
#include "sql/session/activity/recorded_waits.h"
#include "sql/session/activity/statement_stats.h"

#define FORMER_FILE "console-history" /* of release 0.5.0 */
enum { SAMPLE_MS = 1000, QUESTIONS_MAX = 8, ANSWER_BYTES_MAX = 8 << 20, QUEUED_BYTES_MAX = 1 << 20 };

struct recorder {
    struct shard *shard;
    struct env_worker *worker;
    struct record_files *files; /* the worker's */
    uint64_t free_bytes;        /* of the disk, at the last write */
    struct record_table rows;   /* on their way to the worker */
    struct record_table queued; /* waits whose blockers have yet to be found */
    struct node_counts counts;
    unsigned users, questions; /* users: other fibers and callbacks that refer to it */
    bool is_writing, is_finding;
    struct fiber *ending;
};

static void leave(struct recorder *r)
{
    if (--r->users == 0 && r->ending != NULL) fiber_wake(r->ending);
}

static void spawn(struct recorder *r, bool *is_running, void (*run)(void *ctx))
{
    if (*is_running || data_stopping(r->shard->data)) return;
    *is_running = true;
    r->users++;
    data_spawn(r->shard->data, run, r);
}

/* ---- visiting the shards ---- */

/* Travels there and back, while its fiber waits. */
struct visit {
    bool samples, drains;
    struct record_table rows, queued;
    struct fiber *waiting;
};

static void come_back(struct shard *s, void *arg)
{
    struct visit *visit = arg;
    fiber_wake(visit->waiting);
    visit->waiting = NULL;
}

static void arrive(struct shard *s, void *arg)
{
    struct visit *visit = arg;
    uint64_t now_ms = env_wall_ms(s->node->env);
    for (struct link *k = list_first(&s->projects); k != NULL; k = list_next(&s->projects, k)) {
        struct data *data = CONTAINER_OF(k, struct served_project, link)->data; /* it may have stopped */
        struct sql_engine *sql = data_servers(data)->sql;
        if (visit->samples && !data_stopping(data)) recorded_waits_sample(sql, now_ms, &visit->rows, &visit->queued);
        if (!visit->drains) continue;
        recent_runs_drain(statement_stats_kinds(sql), data_project(data), now_ms, &visit->rows);
        recent_runs_drain(backends_kinds(data), data_project(data), now_ms, &visit->rows);
    }
    node_on_shard(s->node, 0, come_back, visit);
}

static void move_rows(struct record_table *from, struct record_table *to)
{
    for (size_t i = 0; i < record_table_size(from); i++) record_table_add(to, record_table_at(from, i));
    record_table_clear(from);
}

static void visit_shards(struct recorder *r, bool samples, bool drains)
{
    struct node *node = r->shard->node;
    for (uint16_t i = 0; i < node->shard_count; i++) {
        struct visit visit = {samples, drains, .waiting = fiber_current()};
        node_on_shard(node, i, arrive, &visit);
        while (visit.waiting != NULL) fiber_suspend();
        move_rows(&visit.rows, &r->rows);
        move_rows(&visit.queued, &r->queued);
    }
}

/* ---- blockers ---- */

/* Each look asks all leaders of a project, so it rests for longer than it has worked. */
static void find_blockers(void *ctx)
{
    struct recorder *r = ctx;
    struct data *data = r->shard->data;
    struct record_table queued = r->queued;
    struct map seen = {0};
    uint64_t began_ns = env_now_ns(r->shard->node->env);
    r->queued = (struct record_table){queued.intervals, queued.bytes_max};
    for (size_t i = 0; i < record_table_size(&queued); i++) {
        uint32_t project = (uint32_t)record_table_at(&queued, i)->project;
        if (map_set(&seen, project, r) == NULL)
            recorded_waits_find_blockers(data_of_project(data, project), project, &queued, &r->rows);
    }
    map_deinit(&seen);
    record_table_clear(&queued);
    struct data_session *session = data_session_open(data, PRINCIPAL_NODE);
    (void)data_sleep(session, 2 * (env_now_ns(r->shard->node->env) - began_ns), &(struct error){0});
    data_session_close(session);
    r->is_finding = false;
    leave(r);
}

/* ---- the worker's jobs ---- */

struct job {
    struct recorder *recorder;
    struct record_table rows;
    struct buf events;
    uint64_t free_bytes;
    bool tidies;
    struct buf projects; /* uint32_t */
    uint32_t last_project;
    const struct record_question *question; /* or NULL */
    struct buf *answer;
    bool is_cut;
};

static void answer(struct job *job)
{
    struct record_table found = {0};
    size_t i = 0;
    record_files_answer(job->recorder->files, job->question, &found);
    for (; i < record_table_size(&found) && job->answer->n < ANSWER_BYTES_MAX; i++)
        record_row_put(record_table_at(&found, i), job->answer);
    job->is_cut = found.is_cut || i < record_table_size(&found);
    record_table_clear(&found);
}

static void run_job(void *ctx)
{
    struct job *job = ctx;
    struct recorder *r = job->recorder;
    const struct node *node = r->shard->node;
    uint64_t now_ms = env_wall_ms(node->env);
    char path[sizeof node->dir + sizeof FORMER_FILE + 1];
    if (r->files == NULL) {
        snprintf(path, sizeof path, "%s/" FORMER_FILE, node->dir);
        (void)env_unlink(node->env, path, &(struct error){0});
        snprintf(path, sizeof path, "%s/record", node->dir);
        r->files = record_files_open(node->env, path, node->options.record_bytes);
    }
    if (env_disk_free(node->env, node->dir, &job->free_bytes, NULL) != ST_OK) job->free_bytes = 0;
    bool has_room = job->free_bytes > node->options.limits.log.reserve_bytes;
    record_table_put(&job->rows, &job->events);
    record_files_append(r->files, buf_view(&job->events), now_ms, has_room);
    if (job->tidies)
        record_files_tidy(r->files,
                          (struct record_projects){BUF_ITEMS(job->projects, uint32_t),
                                                   BUF_COUNT(job->projects, uint32_t), job->last_project},
                          now_ms, has_room);
    if (job->question != NULL) answer(job);
    record_table_clear(&job->rows);
}

/* The worker takes its jobs in order, so a question sees all rows that were handed over before it. */
static void hand_over(struct recorder *r, struct job *job)
{
    job->recorder = r;
    job->rows = r->rows;
    r->rows = (struct record_table){job->rows.intervals};
    observers_take_events(r->shard, &job->events);
    const struct policy *policy = access_policy(r->shard->access);
    job->last_project = policy->last_project_id;
    for (size_t i = 0; job->tidies && i < policy->project_count; i++)
        if (policy->projects[i].state != PROJECT_PURGING)
            buf_put(&job->projects, &policy->projects[i].id, sizeof(uint32_t));
    bool has_run = fiber_offload(r->worker, run_job, job);
    ASSERT(has_run);
    r->free_bytes = job->free_bytes;
    buf_deinit(&job->events);
    buf_deinit(&job->projects);
}

static void write_rows(void *ctx)
{
    struct recorder *r = ctx;
    hand_over(r, &(struct job){.tidies = true});
    r->is_writing = false;
    leave(r);
}

/* ---- recording ---- */

static void add_loads(void *ctx, struct shard *s, const struct node_report *report)
{
    struct recorder *r = ctx;
    measure_loads(s, report, RECORDER_STEP_MS, &r->rows);
    spawn(r, &r->is_writing, write_rows);
    leave(r);
}

static void end_step(struct recorder *r, uint64_t time_ms)
{
    struct record_row row = {RECORD_NODE, RECORD_EVERY_PROJECT, .first_ms = time_ms - RECORDER_STEP_MS,
                             .last_ms = time_ms};
    measure_node(r->shard, &r->counts, r->free_bytes, row, &r->rows);
    r->users++;
    node_report(r->shard, REPORT_LOADS, add_loads, r);
}

static void finish(struct recorder *r)
{
    r->shard->node->recorder = NULL;
    for (r->ending = fiber_current(); r->users != 0;) fiber_suspend();
    visit_shards(r, false, true);
    move_rows(&r->queued, &r->rows);
    hand_over(r, &(struct job){0});
    observers_stop();
    record_turn_off();
    env_worker_free(r->worker);
    record_files_close(r->files);
    mem_free(r);
}

static void record(void *ctx)
{
    struct recorder *r = ctx;
    struct env *env = r->shard->node->env;
    struct data_session *session = data_session_open(r->shard->data, PRINCIPAL_NODE);
    uint64_t step = env_wall_ms(env) / RECORDER_STEP_MS;
    measure_node(r->shard, &r->counts, 0, (struct record_row){0}, NULL);
    spawn(r, &r->is_writing, write_rows);
    while (data_sleep(session, (SAMPLE_MS + 1 - env_wall_ms(env) % SAMPLE_MS) * NS_PER_MS, &(struct error){0}) ==
           ST_OK) {
        uint64_t last_step = step;
        step = env_wall_ms(env) / RECORDER_STEP_MS;
        if (record_is_on()) visit_shards(r, true, step != last_step);
        if (record_table_size(&r->queued) != 0) spawn(r, &r->is_finding, find_blockers);
        if (step != last_step) end_step(r, step * RECORDER_STEP_MS);
    }
    data_session_close(session);
    finish(r);
}

void recorder_start(struct shard *s)
{
    struct recorder *r = s->node->recorder = mem_zalloc(sizeof *r);
    *r = (struct recorder){s, env_worker_new(s->node->env, "record", 1), .rows.intervals.step_ms = RECORDER_STEP_MS,
                           .queued = {{0, RECORDER_STEP_MS}, QUEUED_BYTES_MAX}};
    if (s->node->options.record_bytes != 0) record_turn_on(s->node->env);
    observers_start();
    data_spawn(s->data, record, r);
}

/* ---- questions ---- */

/* Goes to shard 0 and back, while its fiber waits. */
struct asking {
    struct job job;
    struct shard *home;
    struct fiber *waiting;
    enum status status;
};

static void return_answer(struct shard *s, void *arg)
{
    struct asking *asking = arg;
    fiber_wake(asking->waiting);
    asking->waiting = NULL;
}

static void answer_in_fiber(void *ctx)
{
    struct asking *asking = ctx;
    struct recorder *r = asking->job.recorder;
    if ((asking->job.question->parts & (RECORD_PART(RECORD_STATEMENT) | RECORD_PART(RECORD_FAILURE))) != 0)
        visit_shards(r, false, true);
    hand_over(r, &asking->job);
    node_on_shard(r->shard->node, asking->home->index, return_answer, asking);
    r->questions--;
    leave(r);
}

static void take_question(struct shard *s, void *arg)
{
    struct asking *asking = arg;
    struct recorder *r = asking->job.recorder = s->node->recorder;
    asking->status = r == NULL || data_stopping(s->data) ? ST_STOPPED
                     : r->questions == QUESTIONS_MAX     ? ST_OVERLOADED
                                                         : ST_OK;
    if (asking->status != ST_OK) {
        node_on_shard(s->node, asking->home->index, return_answer, asking);
        return;
    }
    r->users++;
    r->questions++;
    data_spawn(s->data, answer_in_fiber, asking);
}

enum status recorder_answer(void *shard, const struct record_question *question, struct buf *out, bool *out_is_cut,
                            struct error *err)
{
    struct asking asking = {{.question = question, .answer = out}, shard, fiber_current(), ST_STOPPED};
    struct node *node = asking.home->node;
    if (node_enter(node)) {
        node_on_shard(node, 0, take_question, &asking);
        while (asking.waiting != NULL) fiber_suspend();
        node_leave(node);
    }
    *out_is_cut = asking.job.is_cut;
    if (asking.status == ST_OVERLOADED) return error_set(err, ST_OVERLOADED, "too many are reading this node's record");
    return asking.status == ST_OK ? ST_OK : error_set(err, ST_STOPPED, "the node is starting or stopping");
}
