/* server.h - a node's part in backups: answers the requests of protocol.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the shard. backup_serve needs a fiber. */
#ifndef CAIRN_BACKUP_SERVER_SERVER_H
#define CAIRN_BACKUP_SERVER_SERVER_H

#include "blob/client.h"
#include "blob/cold/cold_client.h"
#include "data/access/access.h"

struct storage;
struct table_users;

struct backup_service_options {
    const char *places;        /* the directories and S3 endpoints that tasks may use, separated by commas; borrowed */
    struct storage *simulated; /* stands for every directory. NULL, but in the simulator */
    void (*count_users)(void *ctx, struct table_users *u); /* as in struct table_guard */
    void *ctx;
};
/* One for each shard. It starts no thread until a task comes. */
struct backup_service *backup_service_new(const struct backup_service_options *options);
void backup_service_free(struct backup_service *service); /* no request may be under way; NULL is fine */

struct cold_client backup_cold_client(struct backup_service *service);

/* The caller has checked that the principal is an administrator. Returns an HTTP status: 503 if the request should be repeated.
 * An error's text is in client->err. */
int backup_serve(struct backup_service *service, struct blob_client *client, struct principal principal,
                 const char *verb, struct bytes body, struct buf *out);

/* Call it on one shard for each new catalog; `old` may be NULL. Releases a hold whose owner has gone. */
void backup_watch_hold(struct data *data, const struct catalog *old, const struct catalog *catalog);
/* Likewise. While the catalog has a schedule, a fiber takes this node's turns at running it. */
void backup_watch_schedule(struct backup_service *service, struct data *data, struct blob_service *files,
                           const struct catalog *catalog);
/* Likewise. While the cluster is a standby, a fiber takes this node's turns at following the archive. */
void backup_watch_standby(struct backup_service *service, struct data *data, struct blob_service *files,
                          const struct catalog *catalog);

#endif
