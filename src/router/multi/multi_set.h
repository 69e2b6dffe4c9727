/* multi_set.h - one replica set of a multi table (table/replica_sets.h), as a gate knows it, and requests to its replicas.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    what coordinators, anti-entropy and the purge of tombstones have in common.
 * Invariants: a set names the table's rows, and its requests go to those partitions even if the table has others by then. So no quorum
 *             ever mixes replicas from before and after a handover (src/router/multi/README.md).
 * Ownership:  a value; it points at nothing.
 * Threading:  the gate's shard. */
#ifndef CAIRN_ROUTER_MULTI_MULTI_SET_H
#define CAIRN_ROUTER_MULTI_MULTI_SET_H

#include "model/catalog/catalog.h"
#include "router/gate/gate.h"
#include "table/quorum.h"
#include "table/replica_sets.h"

#define MULTI_ATTEMPT_NS NS_PER_S /* of one request to one replica */

struct multi_set {
    uint64_t epoch; /* of the catalog that it was taken from: gate_answer_counts */
    uint32_t table, rows;
    struct partitioner by;
    unsigned number, replicas;
    bool registers; /* conflicts paxos */
};

struct multi_set multi_set_nth(struct gate *g, const struct catalog_table *t, unsigned number);
struct multi_set multi_set_of_key(struct gate *g, const struct catalog_table *t, struct bytes key);
/* False: the table was dropped, or handed over to other partitions. */
bool multi_set_is_current(struct gate *g, const struct multi_set *s);
/* NULL: not known, or the set is not current. Borrowed as from gate_partition_of. */
const struct gate_partition *multi_set_partition(struct gate *g, const struct multi_set *s, unsigned replica);
/* Does it replace a lost replica, and lack what the others have? */
bool multi_set_joins(struct gate *g, const struct multi_set *s, unsigned replica);
bool multi_set_has_stranded(struct gate *g, const struct multi_set *s);
bool multi_set_is_here(struct gate *g, const struct multi_set *s, unsigned replica);
void multi_set_members(struct gate *g, const struct multi_set *s, struct quorum_members *out);

/* The caller adds the body. */
struct request multi_set_request(const struct multi_set *s, unsigned replica, enum request_kind kind, uint16_t opcode,
                                 void (*done)(struct request *r));
/* A replica sees only a whole value, or a message of Paxos. So the coordinator says that a write adds no data, and a full disk takes it. */
void multi_set_frees_space(struct request *r);
/* Was it answered that the set has been handed over? Then it was not executed, and the gate knows the table as it is now. */
bool multi_set_handed_over(const struct request *r);

/* Goes through this node's replicas of the multi tables that `wanted` accepts. Begins zeroed, and is so again after false. */
struct multi_cursor {
    struct multi_set set;
    unsigned replica;
};
bool multi_next_here(struct gate *g, bool (*wanted)(const struct table_definition *d), struct multi_cursor *at);
/* May a joining replica be filled from this answer? Only if its sender knows of the replacement, and so has stopped forming quorums with
 * the former replica. */
bool multi_fills(struct gate *g, const struct multi_cursor *at, const struct request *r);
/* Tells the catalog that a joining replica of a current set has what the others had at `epoch`. The caller deinits r->body. */
void multi_submit_filled(struct gate *g, const struct multi_cursor *at, uint64_t epoch, struct request *r,
                         void (*done)(struct request *r));

#endif
