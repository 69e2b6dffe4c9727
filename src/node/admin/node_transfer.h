/* node_transfer.h - what routes share that run in a fiber and have large bodies; and the routes of backups.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a fiber of the shard. */
#ifndef CAIRN_NODE_NODE_TRANSFER_H
#define CAIRN_NODE_NODE_TRANSFER_H

#include "node/admin/node_login.h"
#include "wire/http/http_transfer.h"

/* Checks the login, and enters its project. Returns an HTTP status. */
int transfer_log_in(struct shard *s, struct http_transfer *t, const char *peer, struct principal *out,
                    struct error *err);
/* Refuses pages of other sites, and checks the login and these privileges on the cluster or the project. Returns an HTTP status. */
int transfer_admit(struct shard *s, struct http_transfer *t, const char *peer, enum route_scope scope,
                   unsigned privileges, struct principal *out, struct error *err);
/* Reads the whole body, which must have that content type: one that no form of a web page can send. Returns an HTTP status. */
int transfer_read_body(struct http_transfer *t, const char *type, size_t bytes_max, struct buf *out, struct error *err);
/* Sends the body if the status is 200, and else the error as JSON. Ends the transfer. */
void transfer_finish(struct http_transfer *t, int status, const char *type, struct bytes body, const struct error *err);

bool node_is_backup_route(const char *path);
void node_serve_backup(struct shard *s, struct http_transfer *t, const char *peer);

#endif
