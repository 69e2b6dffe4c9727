/* node_settings.h - the routes that change settings and the cluster's version.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the shard that was asked. Those that change the catalog need a fiber. */
#ifndef CAIRN_NODE_NODE_SETTINGS_H
#define CAIRN_NODE_NODE_SETTINGS_H

#include "node/admin/node_pages.h"

/* /api/settings: this node's */
void settings_get(struct shard *s, struct http_exchange *x, const struct http_request *r);
void settings_post(struct shard *s, struct http_exchange *x, const struct http_request *r);
void settings_delete(struct shard *s, struct http_exchange *x, const struct http_request *r);

/* /api/cluster-settings */
void cluster_settings_get(struct shard *s, struct http_exchange *x, const struct http_request *r);
void cluster_settings_change(struct shard *s, struct http_exchange *x, const struct http_request *r); /* POST, DELETE */

/* /api/upgrade/hold and /api/upgrade/finish */
void upgrade_post(struct shard *s, struct http_exchange *x, const struct http_request *r);

#endif
