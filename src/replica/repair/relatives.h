/* relatives.h - the replicas on a store with which a snapshot's rows may share their bytes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a replica's relatives have some of the same keys in another table of its family (table/clone_family.h). All that is found
 *             here only saves space, so the store's catalog may be out of date.
 * Cost:       one pass over the catalog's tables.
 * Threading:  the store's shard. */
#ifndef CAIRN_REPLICA_REPAIR_RELATIVES_H
#define CAIRN_REPLICA_REPAIR_RELATIVES_H

#include "replica/replica.h"
#include "store/engine/ingest_parts.h"

struct relatives {
    bool has_family;       /* in the catalog, whether or not on this store */
    bool gives_way;        /* it is a branch, and not the oldest table that is left of its family */
    bool parent_is_coming; /* its parent's replica has a leader, and no rows yet */
    bool parent_may_come;  /* its parent's replica has no rows yet, with a leader or without */
    bool one_is_writing;   /* the files of a snapshot */
    struct similar_tables similar;
};

/* For a snapshot with so many keys. */
struct relatives relatives_of(const struct replica *r, int64_t keys, bool (*is_writing)(const struct replica *r));
bool relatives_are_in_catalog(const struct replica *r);
bool relatives_has_rows(const struct replica *r); /* false also if they went with a damaged engine */

#endif
