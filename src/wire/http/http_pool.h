/* http_pool.h - requests to services outside the cluster, over connections that are used again.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a request takes an idle connection to its service, or opens one. It never carries the process's login to Cairn.
 * Bounds:     HTTP_POOL_IDLE_MAX idle connections, each for HTTP_LINK_REUSE_NS at most.
 * Threading:  fibers of one loop; several requests may be under way. */
#ifndef CAIRN_WIRE_HTTP_HTTP_POOL_H
#define CAIRN_WIRE_HTTP_HTTP_POOL_H

#include "wire/http/http_link.h"
#include "wire/http/http_url.h"

enum { HTTP_POOL_IDLE_MAX = 64 };

struct http_pool;

struct http_pool *http_pool_new(struct env_loop *loop);
void http_pool_free(struct http_pool *pool); /* no request may be under way; NULL is fine */

/* As http_link_request. `tls` is used if the URL has https, and must be the same in all calls. The URL's path is not used. */
enum status http_pool_request(struct http_pool *pool, const struct http_url *url, struct tls_context *tls,
                              struct http_link_request *request, struct error *err);
/* Likewise, but through the proxy that the process's variables name for the URL (http_proxy.h). If that proxy fails, so does the
 * request, since a proxy may be what keeps data from leaving. The request must have no source or sink. */
enum status http_pool_request_by_proxy(struct http_pool *pool, const struct http_url *url, struct tls_context *tls,
                                       struct http_link_request *request, struct error *err);

#endif
