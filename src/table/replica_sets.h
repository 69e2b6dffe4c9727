/* replica_sets.h - how a multi table is partitioned.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the slots are cut into equal intervals, and the keys of each are held by a *replica set*. Users see a set as one partition.
 *            In the catalog each of its replicas is a partition with a single voter, so that it takes writes without the others
 *            (src/router/multi/README.md).
 * Layout:    the replicas of a set divide its interval among themselves, and each keeps all rows in its first slot. 2 sets of 3:
 *              keys of slots     0 ........... 8191 | 8192 ........ 16383
 *              rows in slots     0    2730    5461  | 8192  10922   13653
 *            So one function finds the set of a key's slot and of a replica's.
 * Encoding:  the argument of the partitioner EVERYWHERE is (sets - 1) * 8 + replicas; 0 until the table is created.
 * Threading: pure. */
#ifndef CAIRN_TABLE_REPLICA_SETS_H
#define CAIRN_TABLE_REPLICA_SETS_H

#include "base/status.h"
#include "table/place.h"

#define SETS_MAX 128u

static inline struct partitioner sets_partitioner(unsigned sets, unsigned replicas)
{
    ASSERT(sets >= 1 && sets <= SETS_MAX);
    ASSERT(replicas >= 1 && replicas < 8);
    return (struct partitioner){EVERYWHERE, (uint16_t)((sets - 1) * 8 + replicas)};
}
static inline unsigned sets_count(struct partitioner by) { return by.argument / 8u + 1; }
static inline unsigned sets_replicas(struct partitioner by) { return by.argument % 8u; } /* in each */
/* Replicas of all sets together: the table's partitions in the catalog. */
static inline unsigned sets_places(struct partitioner by) { return sets_count(by) * sets_replicas(by); }

/* `set` may be their number: then it is the end of the slots. */
static inline unsigned sets_first_slot(struct partitioner by, unsigned set) { return set * SLOTS / sets_count(by); }
static inline unsigned sets_of_slot(struct partitioner by, uint16_t slot)
{
    return ((slot + 1u) * sets_count(by) - 1) / SLOTS;
}
/* Where a replica's partition begins, and its rows are. */
static inline struct point sets_point(struct partitioner by, unsigned set, unsigned replica)
{
    ASSERT(replica < sets_replicas(by));
    return point_of_slot(dealt_slot(by, set * sets_replicas(by) + replica));
}

#endif
