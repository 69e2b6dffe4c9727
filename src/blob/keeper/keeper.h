/* keeper.h - a node's background work on chunks.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    tasks, each a fiber that makes a pass and then pauses in proportion to its size.
 *             Over this node's share of the cluster's blobs: *collect* frees those whose tickets have expired, and *repair*
 *             restores redundancy and moves fragments. Over this node's volumes: *sweep* drops fragments that no row names,
 *             *compact* frees their space, and *scrub* reads everything. *Report* exchanges figures with the other nodes.
 *             Two tasks remove the objects of the cold store that no row names.
 *             Two nodes may work on one blob at once: every change of a row is conditional.
 * Threading:  shard 0. */
#ifndef CAIRN_BLOB_KEEPER_KEEPER_H
#define CAIRN_BLOB_KEEPER_KEEPER_H

#include "blob/service.h"

struct keeper;

struct keeper *keeper_start(struct blob_service *service);
void keeper_wake(struct keeper *k); /* ends the tasks' pauses, so that they see that the service is stopping */
void keeper_free(struct keeper *k); /* NULL is fine */
void keeper_report(const struct keeper *k, struct blob_report *out);

#endif
