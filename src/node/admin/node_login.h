/* node_login.h - finds out who sent an HTTP request, and answers those who may not have what they ask for.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the shard. */
#ifndef CAIRN_NODE_NODE_LOGIN_H
#define CAIRN_NODE_NODE_LOGIN_H

#include "node/node_internal.h"
#include "wire/http/http_project.h"

/* A route of the cluster refuses a project's login. One of a project takes its data and its users from http_data. */
enum route_scope { ROUTE_OF_CLUSTER, ROUTE_OF_PROJECT };

static inline struct access *node_http_access(const struct http_exchange *x) { return data_access(http_data(x)); }
/* Without users, the header Authorization is ignored unless it is a project's. */
bool node_checks_login(const struct shard *s, struct bytes authorization);

/* Calls `proceed` with the request's principal set, unless its login fails: then it answers. With a login to check, or if
 * `needs_fiber`, that happens later and on a fiber. */
void node_http_login(struct shard *s, struct http_exchange *x, const struct http_request *r, bool needs_fiber,
                     void (*proceed)(struct shard *s, struct http_exchange *x, const struct http_request *r));
/* If it returns false, it has answered. */
bool node_http_allows(struct http_exchange *x, const struct http_request *r, struct access_object object,
                      unsigned privileges);
int node_http_login_status(enum status st); /* for an error of a login */

/* node_accounts.c: /api/users/…; all but the cluster key block */
void accounts_list(struct shard *s, struct http_exchange *x, const struct http_request *r);
void accounts_self(struct shard *s, struct http_exchange *x, const struct http_request *r);
void accounts_cluster_key(struct shard *s, struct http_exchange *x, const struct http_request *r);
void accounts_answer(struct http_exchange *x, struct json *j); /* ends the object, sends it, and frees its buffer */
int accounts_http_status(enum status st);
void accounts_post(struct shard *s, struct http_exchange *x, const struct http_request *r);

#endif
