/* console.h - the routes of the web console.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the shard. console_serve needs a fiber. */
#ifndef CAIRN_NODE_CONSOLE_CONSOLE_H
#define CAIRN_NODE_CONSOLE_CONSOLE_H

#include "node/node_internal.h"
#include "wire/http/http_transfer.h"

/* /console/…, /api/console/…, and "/" if a browser asks for a page. */
bool console_is_route(const struct http_head *head);
void console_serve(struct shard *s, struct http_transfer *t, const char *peer);

#endif
