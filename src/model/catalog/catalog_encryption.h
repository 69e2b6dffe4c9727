/* catalog_encryption.h - which nodes encrypt their disks.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a node that encrypts announces so in the setting "encrypts-NODE". Once any has, the others announce that they do not,
 *             so that a plain node can be told from one that has only just joined. A data directory never changes its kind.
 * Format:     the value is "yes" or "no", a blank, and 16 hexadecimal digits of the node's uuid, because a cluster that is restored
 *             from a checkpoint keeps its settings but not its nodes.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_CATALOG_ENCRYPTION_H
#define CAIRN_MODEL_CATALOG_ENCRYPTION_H

#include "model/catalog/catalog.h"

enum disk_encryption { DISKS_UNANNOUNCED, DISKS_PLAIN, DISKS_ENCRYPTED };

/* Of all nodes that have not been removed: one plain node decides, and else one that has not announced. *out_node is that node. */
enum disk_encryption catalog_encryption(const struct catalog *c, uint64_t *out_node);

/* Appends a body of CATALOG_SETTING. Returns false if the node has nothing to announce. */
bool catalog_op_announce_encryption(struct buf *out, const struct catalog *c, uint64_t node_id, bool encrypts);

#endif
