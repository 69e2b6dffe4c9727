/* project_http.h - the routes under /api/projects. docs/reference/projects.md describes them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading:  the shard; a POST needs a fiber. */
#ifndef CAIRN_NODE_PROJECT_PROJECT_HTTP_H
#define CAIRN_NODE_PROJECT_PROJECT_HTTP_H

#include "node/admin/node_login.h"

void projects_list(struct shard *s, struct http_exchange *x, const struct http_request *r);
void projects_post(struct shard *s, struct http_exchange *x, const struct http_request *r);

#endif
