/* fence.h - stops a primary whose standby was promoted.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a promoted standby leaves a mark in the place (marks.h). The primary looks for it, and is then *superseded*: read-only,
 *             until an operator overrules that. A node that starts holds its writes back until it knows that there is no mark.
 *             docs/internals/standby.md explains why that is enough.
 * Threading:  shard 0, but for fence_holds_at_start. */
#ifndef CAIRN_BACKUP_STANDBY_FENCE_H
#define CAIRN_BACKUP_STANDBY_FENCE_H

#include "base/cluster_version.h"
#include "model/catalog/catalog_standby.h"

#define FENCE_HELD_TEXT                                                                                          \
    "this node holds writes back until it has read the place of the backups, which tells whether a standby was " \
    "promoted. If the place is lost and none was, run `cairn standby promote --force` on this cluster"
#define SUPERSEDED_TEXT                                                                                              \
    "this cluster's standby was promoted, so it takes no writes and makes no backups. Erase it, or make it the new " \
    "standby. If that promotion was a mistake, run `cairn standby promote --force` on this cluster"

struct backup_service;
struct blob_service;
struct data;

struct fence_node {
    struct backup_service *service;
    struct data *data;
    struct blob_service *files;
    void (*hold_writes)(void *ctx, const char *why); /* gate_hold_writes, on every shard */
    void *ctx;
};

/* Whether a shard must hold its writes back, if this is the first catalog that it gets. Pure. */
bool fence_holds_at_start(const struct catalog *catalog);

/* Call it for each new catalog, after any such hold. While there is work, a fiber does it and ends the hold. `is_watched` is the
 * node's, begins as false, and tells whether that fiber runs. */
void fence_watch(const struct fence_node *node, const struct catalog *catalog, bool *is_watched);

#endif
