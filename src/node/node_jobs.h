/* node_jobs.h - the HTTP routes of jobs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a fiber of the shard. */
#ifndef CAIRN_NODE_NODE_JOBS_H
#define CAIRN_NODE_NODE_JOBS_H

#include "wire/http/http_transfer.h"

struct shard;

bool node_is_job_route(const char *path);
/* Answers, and ends the transfer. Once the cluster has users, every route is for administrators alone. */
void node_serve_jobs(struct shard *s, struct http_transfer *t, const char *peer);

#endif
