/* runner.h - a node's loop that claims tasks, runs them and renews their leases.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership:  the runner is a fiber. When the shard stops, it ends its attempts and frees itself.
 * Threading:  one shard of the node. */
#ifndef CAIRN_JOB_RUNNER_H
#define CAIRN_JOB_RUNNER_H

#include <stdatomic.h>

#include "job/store.h"

/* How the runner ends an attempt early. */
struct task_control {
    atomic_bool stop;
    void (*interrupt)(void *ctx); /* called after `stop` is set, if the attempt has set it */
    void *ctx;
};

struct job_runner_options {
    struct data *data;
    struct blob_service *files;
    const char *dir;                       /* of the node; borrowed */
    unsigned slots;                        /* attempts at a time */
    const struct sandbox_calls *sandboxes; /* NULL: this node runs no programs */
    void (*run_sql)(void *ctx, const struct task *task, struct task_control *control);
    void *ctx;
    struct job_polling *polling;
};

void job_runner_start(struct job_runner_options options);

#endif
