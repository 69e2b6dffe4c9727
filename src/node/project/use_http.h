/* use_http.h - shows what projects use: /api/sizes, its metrics, and parts of /api/projects and /metrics.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the shard's loop. The route needs a fiber. */
#ifndef CAIRN_NODE_PROJECT_USE_HTTP_H
#define CAIRN_NODE_PROJECT_USE_HTTP_H

#include "base/json.h"
#include "job/sizes.h"
#include "node/node_internal.h"

struct project;

void sizes_get(struct shard *s, struct http_exchange *x, const struct http_request *r);

/* These two put members into the open object of a project. `use` is NULL if it is not known. */
void project_put_use(struct shard *s, const struct project *project, const struct cluster_use *use, struct json *j);
void project_put_share_limits(const struct project *project, struct json *j);

void projects_put_metrics(struct shard *s, struct buf *out); /* of this node */

#endif
