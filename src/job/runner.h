/* runner.h - a node's loop that claims tasks, runs them and renews their leases.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership:  the runner is a fiber. When the shard stops, it ends its attempts and frees itself.
 * Threading:  one shard of the node. */
#ifndef CAIRN_JOB_RUNNER_H
#define CAIRN_JOB_RUNNER_H

struct blob_service;
struct data;

struct job_runner_options {
    struct data *data;
    struct blob_service *files;
    const char *dir; /* of the node; borrowed */
    unsigned slots;  /* attempts at a time */
};

void job_runner_start(struct job_runner_options options);

#endif
