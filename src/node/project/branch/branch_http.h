/* branch_http.h - the routes for branches of projects. docs/reference/branches.md describes them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading:  a fiber of the shard. */
#ifndef CAIRN_NODE_PROJECT_BRANCH_BRANCH_HTTP_H
#define CAIRN_NODE_PROJECT_BRANCH_BRANCH_HTTP_H

#include "node/admin/node_login.h"

void project_branches_list(struct shard *s, struct http_exchange *x, const struct http_request *r);
void project_branches_create(struct shard *s, struct http_exchange *x, const struct http_request *r);
void project_branches_reset(struct shard *s, struct http_exchange *x, const struct http_request *r);
void project_branches_draft_mask(struct shard *s, struct http_exchange *x, const struct http_request *r);
void project_branches_diff(struct shard *s, struct http_exchange *x, const struct http_request *r);
void project_branches_drop(struct shard *s, struct http_exchange *x, const struct http_request *r);

#endif
