/* catalog_version.h - how the cluster version in the catalog rises.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a node whose binary knows a newer version than the cluster's announces that in the setting "binary-NODE", which
 *             older binaries store without reading it. An announcement names one start of the node, so it is void once the node
 *             has started again, possibly with an older binary. CATALOG_RAISE_VERSION checks all announcements and raises the
 *             version in one step.
 * Format:     the setting's value is "VERSION BOOT ID", in decimal. The value of CATALOG_VERSION_HOLD is the version that is held.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_CATALOG_VERSION_H
#define CAIRN_MODEL_CATALOG_VERSION_H

#include "model/catalog/catalog.h"

/* The newest version that the node is known to support: what its latest start has announced, or else the cluster's version. */
uint32_t catalog_node_version(const struct catalog *c, const struct catalog_node *node);
/* The newest version that all nodes support. A removed node counts for as long as it is a member of some partition. */
uint32_t catalog_common_version(const struct catalog *c);

/* Is this node one of those that keep the common version at the cluster's? */
bool catalog_node_keeps_version(const struct catalog *c, const struct catalog_node *node);

/* While the version is held, nodes do not propose a rise by themselves (node/upgrade.c). Older binaries ignore the setting. */
#define CATALOG_VERSION_HOLD "upgrade-hold"
bool catalog_version_is_held(const struct catalog *c);
void catalog_op_hold_version(struct buf *out, uint32_t version); /* a body of CATALOG_SETTING */

/* May the cluster have been founded at an earlier version? It answers yes for every cluster in which a node has announced one. */
bool catalog_predates_version_3(const struct catalog *c);

/* A body of CATALOG_SETTING. */
void catalog_op_announce_version(struct buf *out, uint64_t node_id, struct incarnation start, uint32_t version);
/* The body of CATALOG_RAISE_VERSION: version u32. The result is the cluster version afterwards, or a STALE error. */
void catalog_op_raise_version(struct buf *out, uint32_t version);
/* Begins the body of CATALOG_FOUND: version u32. Append catalog_op_init to it. */
void catalog_op_found(struct buf *out, uint32_t version);

#endif
