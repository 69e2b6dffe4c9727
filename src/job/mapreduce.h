/* mapreduce.h - runs one attempt of a map or reduce task, by the contract of Hadoop Streaming.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    fetches the input into a sandbox, runs the programs, stores their output, and tells the scheduler.
 * Threading:  a fiber. */
#ifndef CAIRN_JOB_MAPREDUCE_H
#define CAIRN_JOB_MAPREDUCE_H

#include <stdatomic.h>

#include "job/store.h"

struct task_host {
    struct blob_service *files;
    struct env_worker *worker; /* with a thread for each attempt that may run */
    const char *dir;           /* of the node */
    const struct sandbox_calls *sandboxes;
};

/* The task has been claimed. Setting *stop ends the attempt soon. */
void mapreduce_run(const struct task_host *host, const struct task *task, const atomic_bool *stop);

#endif
