/* standing.h - jobs that run until they are cancelled: continuous views, topologies, subscriptions and schedules.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   such a job has one task, which a node holds by a lease. The lease only decides who does the work; the job's
 *            own checkpoints make it safe for two nodes to do it at once. A job that meets an error shows it and tries again.
 * Threading: fibers of one shard. */
#ifndef CAIRN_JOB_STANDING_STANDING_H
#define CAIRN_JOB_STANDING_STANDING_H

#include <stdatomic.h>

#include "job/store.h"
#include "sql/session/job_session.h"

static inline bool job_is_standing(const struct job *job) { return job->kind >= JOB_VIEW; }

struct standing_task {
    uint64_t job;
    enum job_kind kind;
    bool needs_programs;
    char database[NAME_BYTES_MAX + 1];
    uint32_t oid;     /* of its view or subscription; for schedules, of their database */
    uint64_t attempt; /* rises with each claim */
    uint64_t node;    /* that holds it; 0: none has yet */
    uint64_t ready_ms;
    uint64_t log_entries;
    bool failing;
    bool is_paused; /* no node claims it */
};

/* A job with nothing to do gets a long lease, which also ends when its node is unfit or has restarted. */
enum { STANDING_LEASE_MS = 5000, STANDING_LONG_LEASE_MS = 105000 };
static inline bool standing_lease_is_long(const struct standing_task *task, uint64_t now_ms)
{
    return task->ready_ms > now_ms + 2ull * STANDING_LEASE_MS;
}
/* Makes a long lease short and ends a pause, in the store's open transaction. A node then looks at the job at once. */
enum status standing_lease_shorten(struct job_store *s, uint64_t job);

void standing_task_encode(const struct standing_task *task, struct buf *out);
bool standing_task_decode(struct bytes value, struct standing_task *out);

enum status standing_task_get(struct job_store *s, uint64_t job, enum data_lock lock,
                              struct standing_task *out); /* ST_NOT_FOUND */
enum status standing_task_put(struct job_store *s, const struct standing_task *task);

enum status standing_delete_state(struct job_store *s, uint64_t job); /* outside a transaction */

/* Gives the job an id, and writes it and its task in the store's open transaction. */
enum status standing_job_add(struct job_store *s, struct standing_task *task, struct principal submitter,
                             const char *input, const char *output);
/* The same for a view, in a SQL session's transaction: sql_engine_options.start_view. */
enum status standing_start_view(struct data_session *session, const char *database, uint32_t oid, const char *name,
                                uint64_t *out_job, struct error *err);

enum status standing_start_subscription(struct data_session *session, const char *database, uint32_t oid,
                                        const char *name, uint64_t *out_job, struct error *err);

/* ---- a node's part ---- */

/* What the failure detector says of a node. */
enum node_fitness {
    NODE_FIT,
    NODE_DOUBTFUL, /* it has not answered for some seconds */
    NODE_IMPAIRED, /* it answers, but is cut off from another node, or its disk stalls */
};

struct standing_options {
    struct data *data;
    struct blob_service *files;
    struct sql_engine *engine;
    const char *dir; /* of the node; borrowed */
    bool runs_programs;
    bool *out_failing; /* is kept true while a job of the project keeps failing, or has failed a short time ago */
    struct job_polling *polling;
    enum node_fitness (*fitness)(void *ctx, uint64_t node); /* does not block */
    void *ctx;
};

/* Call it once the table of jobs exists. Starts the fiber that claims tasks and renews their leases. It ends when the shard stops. */
void standing_supervisor_start(struct standing_options options);

/* A task that this node holds, as its work sees it. The supervisor copies the results into the job's rows. */
struct standing_run {
    const struct standing_options *options;
    struct standing_task task;
    uint32_t jobs_table;
    struct sql_session *session;
    struct wakeup *wakeup;
    atomic_bool stop;

    struct job_counters counters;
    bool has_log_entry;
    struct attempt log_entry;
};

/* Adds to the job's log; of several entries within a second the last is kept. */
void standing_log(struct standing_run *run, const char *text, const char *error_output);
/* Logs that so many entries left a stream before the job had read them, if any did. */
void standing_log_missed(struct standing_run *run, uint64_t entries);

/* What a kind of job does. `step` is called again and again, after the pause that it asks for or after an error. */
struct standing_step {
    uint64_t pause_ns;
    bool finished;                 /* the job has nothing to do any more, and is to be cancelled */
    bool is_idle;                  /* the run's wake-up ends the pause */
    bool is_quiet;                 /* it has found no input, so the next step may prepare a rest (wakeup_may_rest) */
    bool rests;                    /* after the pause, nothing is to be done until the wake-up is due */
    const struct sql_error *fault; /* is shown as the job's error, although the work goes on; or NULL */
};
struct standing_work {
    bool (*step)(struct standing_run *run, void **state, struct standing_step *out, struct sql_error *err);
    void (*end)(void *state); /* after an error, and at the end, if `step` has set a state; may block */
    /* Is asked each second of a rest for news that no leader tells. It does not block, and may be NULL. */
    bool (*ends_rest)(const void *state);
    /* Once the job has ended, instead of standing_delete_state; may be NULL. It is repeated if it fails. */
    enum status (*retire)(struct job_store *s, uint64_t job, bool has_finished);
};
extern const struct standing_work view_work, topology_work, subscription_work, schedules_work;
/* Whether the error says nothing about the job, which only has to try again. */
bool standing_error_comes_of_the_cluster(const struct sql_error *err);

#endif
