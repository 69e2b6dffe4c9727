/* topics.h - Kafka's clients: idempotent producers, and a group of consumers that stall, vanish and leave.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   each request goes to any node, and is often given up early and sent again. The checks:
 *            - an offset always holds the same record, a record has one offset, and fetches skip no offset;
 *            - a partition has one owner in a generation, and gets the next only when the last has let go or is timed out;
 *            - no offset is committed for a generation that has ended.
 * Ownership: the caller's memory, which must stay until the world is freed. */
#ifndef CAIRN_SIM_WORKLOAD_TOPICS_H
#define CAIRN_SIM_WORKLOAD_TOPICS_H

#include "base/hash.h"
#include "sim/cluster.h"

enum { SIM_TOPIC_PARTITIONS = 3, SIM_PRODUCERS = 3, SIM_CONSUMERS = 3, SIM_RECORDS_MAX = 4000 /* of a producer */ };

struct sim_topic_partition {
    uint32_t records[SIM_PRODUCERS * SIM_RECORDS_MAX]; /* by offset: 1 + the record's number; 0: not known */
    uint32_t offsets[SIM_PRODUCERS * SIM_RECORDS_MAX]; /* by a record's number: 1 + its offset */
    int64_t acknowledged;                              /* records */
    int64_t fetched, committed;                        /* the highest offsets */
    int32_t generation;                                /* the latest in which it had an owner */
    unsigned owner;
    uint64_t owned_until_ns; /* the owner may rely on its assignment until then */
};

struct sim_topics {
    struct world *world;
    struct sim_cluster *cluster;
    struct rng rng;
    struct sim_topic_partition partitions[SIM_TOPIC_PARTITIONS];
    int32_t generation; /* the latest that a consumer was told */
    unsigned producers_left, clients_left;
    uint64_t resent_batches;
    /* Set by the caller before the world runs on. All records then have one key, and nobody consumes. */
    bool is_compacted;
    bool waits;                  /* the producers do not begin while the caller has set this */
    bool stops_producing, stops; /* set by the caller, in this order */
    char finding[300];
};

void sim_topics_start(struct sim_topics *topics, struct world *world, struct sim_cluster *cluster, uint64_t seed);
/* The producers have ended, and the group has read and committed exactly what they were acknowledged. */
bool sim_topics_drained(const struct sim_topics *topics);

#endif
