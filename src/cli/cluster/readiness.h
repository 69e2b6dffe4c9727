/* readiness.h - decides whether a node that has started has caught up, so that another one may stop.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   /health says that a node serves, which it does by forwarding long before its own replicas are current. Only leaders
 *            know how far the logs go, so this compares their status pages with a later one of the node. Writes that go on
 *            meanwhile don't count against it, and neither do other nodes that are down.
 * Threading: pure. */
#ifndef CAIRN_CLI_CLUSTER_READINESS_H
#define CAIRN_CLI_CLUSTER_READINESS_H

#include "cli/cluster/status.h"

/* `earlier` has been through index_copies, and `own` is the node's later page. All pages list all replicas.
 * ST_NOT_READY: err says what is missing. */
enum status readiness_check(const struct cluster *earlier, const json_t *own, struct error *err);
/* Whether a new cluster no longer depends on its founder, by two of that node's pages with all replicas: `nodes` have joined, and
 * each partition has committed a configuration with all its voters. `earlier` may be NULL. ST_NOT_READY: err says what is missing. */
enum status readiness_check_formed(const json_t *earlier, const json_t *own, uint64_t nodes, struct error *err);
/* By a status page: have all chunks been checked since the members last changed, and is none left to repair or move? */
bool readiness_files_are_placed(const json_t *status);

#endif
