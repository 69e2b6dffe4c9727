/* visit_http.h - POST /api/projects/enter and /api/projects/leave, for the cluster's administrators.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a fiber of the shard. */
#ifndef CAIRN_NODE_PROJECT_VISIT_HTTP_H
#define CAIRN_NODE_PROJECT_VISIT_HTTP_H

#include "node/admin/node_login.h"

void project_visit_post(struct shard *s, struct http_exchange *x, const struct http_request *r);

#endif
