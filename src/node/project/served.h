/* served.h - opens, stops and frees the servers of each project on a shard (data/projects.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a shard opens a project when a client or another shard first needs it. Shard 0 also opens each project that has a
 *             table, because it runs their background work. The default project is one of them, and lives as long as the shard.
 * Threading:  the shard's loop. */
#ifndef CAIRN_NODE_PROJECT_SERVED_H
#define CAIRN_NODE_PROJECT_SERVED_H

#include "data/projects.h"
#include "job/polling.h"
#include "node/node_internal.h"

struct served_project {
    struct link link; /* in shard.projects, until it is freed */
    struct shard *shard;
    struct data *data;
    bool runs_upkeep, runs_jobs, runs_purger; /* these have been started */
    bool jobs_failing;                        /* the default project's is in struct node */
    struct job_polling job_polling;
};

void shard_open_default_project(struct shard *s, size_t value_bytes_max);
void shard_follow_projects(struct shard *s); /* after each new catalog */
void shard_deliver_to_project(struct shard *s, const struct mesh_frame *frame);
void shard_free_stopped_projects(struct shard *s); /* those that nothing refers to any more */
void shard_stop_projects(struct shard *s);         /* after its connections have been closed */
void shard_free_projects(struct shard *s);

/* servers.c */
void project_expect_job(struct data *data); /* one is being submitted, on any shard */
void project_servers_open(struct served_project *p, size_t value_bytes_max);
void project_servers_start_upkeep(struct served_project *p); /* whatever is due and does not run yet */
void project_servers_stop(struct served_project *p);
void project_servers_free(struct served_project *p);

#endif
