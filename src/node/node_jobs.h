/* node_jobs.h - the HTTP routes of jobs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a fiber of the shard. */
#ifndef CAIRN_NODE_NODE_JOBS_H
#define CAIRN_NODE_NODE_JOBS_H

#include "wire/http/http_transfer.h"

struct job_store;
struct shard;

bool node_is_job_route(const char *path);
/* Answers, and ends the transfer. Once the cluster has users, every route is for administrators alone. */
void node_serve_jobs(struct shard *s, struct http_transfer *t, const char *peer);
/* Takes the body of POST /api/jobs for a SQL or MapReduce job. The store's requester is the user, who must be an administrator. */
enum status node_submit_finite_job(const struct shard *s, struct bytes text, struct job_store *store, uint64_t *out_id);

#endif
