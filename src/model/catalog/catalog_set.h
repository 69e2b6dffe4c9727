/* catalog_set.h - a replica set of a multi table in the catalog, and the ops that replace a replica whose node is down.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   REPLACE starts a replica anew on another store. The former one may have writes that no other has, so it stays in the catalog
 *            as *stranded* until RELEASE: its node has merged them into the set, or was removed (src/router/multi/README.md).
 * Threading: pure. */
#ifndef CAIRN_MODEL_CATALOG_SET_H
#define CAIRN_MODEL_CATALOG_SET_H

#include "model/catalog/catalog.h"

struct catalog_set {
    const struct catalog_table *table; /* borrowed from the catalog */
    unsigned count;
    struct catalog_partition replicas[TABLE_REPLICAS_MAX];
    uint64_t epoch;      /* of the last change of any of them */
    uint64_t generation; /* the epoch at which one was last replaced or recovered; 0: none ever was */
};
/* The set that a partition is a replica of. False: its table is no multi table. */
bool catalog_set_of(const struct catalog *c, const struct catalog_partition *p, struct catalog_set *out);

/* A group that begins anew starts at the term recovered.epoch << CATALOG_TERM_SHIFT, above every term of the one that it replaces. */
#define CATALOG_TERM_SHIFT 24

/* Bodies of ops. set_epoch: catalog_set.epoch as the plan saw it. strands: the former replica has to be kept. */
void catalog_op_replace(struct buf *out, uint64_t set_epoch, uint64_t partition_id, store_addr_t to, bool strands);
void catalog_op_release(struct buf *out, uint64_t partition_id, uint64_t replica_id);

#endif
