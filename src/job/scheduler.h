/* scheduler.h - the transactions that move a job from its submission to its end.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    no node is in charge of a job. Any node claims a task, holds it by a lease, and reports how the attempt ended.
 *             The transaction that ends the last task of a stage starts the next stage, or publishes the output.
 * Errors:     ST_STALE: the attempt no longer holds its task, because another has taken over or the job has ended.
 * Threading:  a fiber. */
#ifndef CAIRN_JOB_SCHEDULER_H
#define CAIRN_JOB_SCHEDULER_H

#include "job/store.h"

enum {
    TASK_LEASE_MS = 10000,
    TASK_FAILURES_MAX = 4,    /* attempts whose program fails */
    TASK_ATTEMPTS_MAX = 20,   /* all attempts, lost ones included */
    STRAGGLER_MS_MIN = 20000, /* a task that runs for so long, and STRAGGLER_FACTOR times the mean of its stage, */
    STRAGGLER_FACTOR = 3,     /* gets a second attempt on another node once half the stage is done */
    JOBS_KEPT = 1000,         /* a job that has ended is forgotten so many submissions later */
};

/* Stores a new job with the tasks of its first stage, and sets job->id. `tasks` are encoded tasks, each with a varint length. */
enum status job_start(struct job_store *s, struct job *job, struct bytes tasks, struct bytes files);
/* ST_EXISTS: it has already succeeded or failed. ST_INVALID: only the work of a subscription may end its job. */
enum status job_cancel(struct job_store *s, uint64_t id);
enum status job_finish_standing(struct job_store *s, uint64_t id); /* the same, when its own work has come to an end */

/* Begins an attempt on this node, of a task whose input lies there if possible. ST_NOT_FOUND: there is no work. */
enum status task_claim(struct job_store *s, enum job_row kind, uint64_t node, struct task *out);
enum status task_renew(struct job_store *s, struct task_id id, uint64_t attempt);
/* Ends the task, and adopts the blob of its output. ST_EXISTS: the job's output directory has appeared meanwhile. */
enum status task_succeed(struct job_store *s, const struct attempt *attempt, const struct task_output *output,
                         const struct job_counters *counters);
/* The same, in the transaction that is open in the store's session. */
enum status task_succeed_within(struct job_store *s, const struct attempt *attempt, const struct task_output *output,
                                const struct job_counters *counters);
/* Offers the task again, or fails the job. */
enum status task_fail(struct job_store *s, const struct attempt *attempt);
/* Offers a map task again, if its output is still this one, which can't be read. */
enum status task_repeat(struct job_store *s, struct task_id id, struct bytes extents);

#endif
