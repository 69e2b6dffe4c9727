/* demand.h - what the leader of a partition with SQL rows, or of an automatic table, learns from its requests: which node sends most of them, how many commits
 * cross into other partitions, and whether a bulk load is under way.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the planner keeps a database in one Raft group, and its leader near its clients (docs/internals/partitions.md).
 * Clients:    a node is named once it has sent more than half of the requests in each of DEMAND_SECONDS seconds in a row, and two
 *             thirds of all in that time. Clients that take turns more quickly therefore name no node. A second
 *             with few requests neither counts nor interrupts, so an application that works in bursts keeps its leader.
 * Ownership:  a value; demand_init makes it.
 * Threading:  the store's shard; pure. */
#ifndef CAIRN_REPLICA_DEMAND_H
#define CAIRN_REPLICA_DEMAND_H

#include "base/status.h"

#define DEMAND_SECONDS      10u
#define DEMAND_SECONDS_MAX  60u                /* the count of seconds stops here, so that reports come to rest */
#define DEMAND_REQUESTS_MIN 10u                /* a second: fewer are upkeep or monitoring, and not worth an election */
#define DEMAND_NODES        8u                 /* the first so many other nodes of a second are told apart */
#define DEMAND_LOAD_NS      (1500 * NS_PER_MS) /* a load counts as ended so long after its last run */

struct demand_summary {
    uint64_t clients_node;    /* 0: no node sends enough of the requests */
    uint32_t clients_seconds; /* for how long it has sent more than half */
    /* Transactions that committed in this partition alone, and those that have other participants. Both halve each second. */
    uint32_t commits, prepares;
    bool loading;
};

struct demand {
    uint64_t self_node;
    uint64_t second_ns; /* when the present second began */
    uint32_t requests;  /* in this second */
    struct {
        uint64_t node;
        uint32_t requests;
    } remote[DEMAND_NODES + 1]; /* the last has those of all further nodes */
    uint64_t majority_node;     /* of the latest seconds */
    uint64_t majority_seconds;
    struct {
        uint32_t its, all;
    } recent[DEMAND_SECONDS]; /* the requests of these seconds, by their number */
    uint32_t commits, prepares;
    uint32_t sampled,
        spanning;    /* commands on a hashed table; those of them whose op named several slots. They halve too */
    uint64_t run_ns; /* when the last bulk run came; 0: a summary has said that the load has ended */
};

void demand_init(struct demand *d, uint64_t self_node, uint64_t now_ns);
struct op;
void demand_count(struct demand *d, uint64_t now_ns, const struct op *op);
void demand_note_sender(struct demand *d,
                        uint64_t node); /* of the request that was just counted, unless it is this node */
struct demand_summary demand_summarize(struct demand *d, uint64_t now_ns);

struct replica;
/* All zero, unless the replica leads such a partition. Counting begins with the first call. */
struct demand_summary replica_demand(struct replica *r);

#endif
