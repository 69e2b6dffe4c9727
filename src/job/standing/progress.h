/* progress.h - how far the continuous views and topologies of a cluster have come.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a job's counters say up to which time its results are complete. Unlike a stored lag, that stays true while the job
 *            fails, hangs or has no node.
 * Threading: a fiber. */
#ifndef CAIRN_JOB_STANDING_PROGRESS_H
#define CAIRN_JOB_STANDING_PROGRESS_H

#include "job/store.h"

struct standing_task;
struct wakeup;

struct standing_progress {
    uint64_t complete_until_ms;
    uint64_t pause_ms; /* for how long it rests after that checkpoint, as its options ask */
};

/* Other counters of a view that the alerts read. The second is when a row was last late. */
#define COUNTER_LATE_ROWS "late_rows"
#define COUNTER_LATE_AT   "late_at_ms"
#define COUNTER_PAUSED    "paused"
int64_t standing_counter(const struct job_counters *counters, const char *name); /* 0 if there is none */

void standing_progress_count(struct job_counters *counters, struct standing_progress progress, uint64_t now_ms);
/* The job had no input from its checkpoint until that time, which therefore counts as a pause. */
void standing_progress_excuse_rest(struct job_counters *counters, uint64_t until_ms);
bool standing_has_progress(const struct standing_task *task); /* it is a view or a topology */
struct standing_progress standing_progress_of(const struct standing_task *task, const struct job *job, uint64_t now_ms);
/* For each view and topology that runs. One without a checkpoint is complete until its submission. `each` must not block.
 * If all of them rest, and so have no lag, the wake-up is pending for as long as that stays true. */
enum status standing_progress_each(struct data_session *session, struct wakeup *wakeup,
                                   void (*each)(void *ctx, const struct job *job, struct standing_progress progress),
                                   void *ctx);

#endif
