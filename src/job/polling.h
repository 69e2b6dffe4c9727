/* polling.h - how often a node looks for the tasks of a project.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a project without tasks is polled more rarely the more projects there are. The node that takes a new job expects it,
 *             and so starts it at once. Other nodes join in at their next poll. A poll reads no rows while their leader has yet to
 *             tell of a change (job_polling_await).
 * Ownership:  the node has one for each project, which outlives the project's fibers. Zero is its initial state.
 * Threading:  the shard that runs jobs. */
#ifndef CAIRN_JOB_POLLING_H
#define CAIRN_JOB_POLLING_H

#include "data/data.h"

struct wakeup;

enum job_poller { POLLER_OF_TASKS, POLLER_OF_STANDING_JOBS, JOB_POLLERS };

struct job_polling {
    uint64_t eager_until_ns;
    uint64_t task_looks; /* rises whenever there may have been tasks, and so a job may have failed */
    struct fiber *waiting[JOB_POLLERS];
};

/* Blocks for `period_ns` if the caller has work, has had some lately, or expects some. Otherwise it may block for longer. */
void job_polling_pause(struct job_polling *polling, enum job_poller poller, struct data *data, uint64_t period_ns,
                       bool has_work);
/* Names the rows of a kind (enum job_row) in the wake-up's round, by the sum of their versions. */
void job_polling_await(struct wakeup *wakeup, uint32_t table, uint8_t kind, uint64_t version_sum);
void job_polling_wake(struct job_polling *polling, enum job_poller poller);
/* Ends all pauses, and keeps the next ones short. Call it for a new job, and after data_stop. */
void job_polling_hasten(struct job_polling *polling, struct data *data);

#endif
