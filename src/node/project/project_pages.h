/* project_pages.h - what a project's login gets in place of /status.json and /hot.json.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the pages have the fields of those two, but only the project's own tables, partitions and keys. Of the nodes they tell
 *             the addresses, which any client of Kafka or Redis Cluster learns too.
 * Threading:  the shard. */
#ifndef CAIRN_NODE_PROJECT_PROJECT_PAGES_H
#define CAIRN_NODE_PROJECT_PROJECT_PAGES_H

#include "base/json.h"
#include "node/admin/node_login.h"

#define PROJECT_HOT_PATH "/api/project/hot"

void project_page_get(struct shard *s, struct http_exchange *x, const struct http_request *r); /* /api/project */
void project_hot_get(struct shard *s, struct http_exchange *x, const struct http_request *r);

/* The members "nodes" and "tables" of the first page, into an open object. */
void project_put_nodes(struct json *j, const struct shard *s);
void project_put_tables(struct json *j, const struct shard *s, uint32_t project);

#endif
