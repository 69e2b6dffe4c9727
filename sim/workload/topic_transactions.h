/* topic_transactions.h - Kafka's transactional producers, and consumers that read what is committed.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   producers commit, abort, restart and stall. Some of their requests arrive only in their next transaction, and each
 *            abandons its last one. Consumers read the topic again and again. The checks:
 *            - no record is read unless its producer has asked to commit it (an aborted read);
 *            - no record of a committed transaction is passed over (a lost write);
 *            - of any transaction, all records are read or none (a torn transaction), and its offset goes with them;
 *            - nothing ends a transaction but its producer, a new epoch or its time-out.
 * Ownership: the caller's memory, which must stay until the world is freed. */
#ifndef CAIRN_SIM_WORKLOAD_TOPIC_TRANSACTIONS_H
#define CAIRN_SIM_WORKLOAD_TOPIC_TRANSACTIONS_H

#include "base/hash.h"
#include "sim/cluster.h"

enum { SIM_TRANSACTIONS_MAX = 2000, SIM_LEDGER_PARTITIONS = 2, SIM_LEDGER_OFFSETS_MAX = 8 * SIM_TRANSACTIONS_MAX };

struct sim_transaction {
    bool may_commit, is_committed; /* its producer has asked for that; and was told so */
    bool was_read, was_passed_over;
};

struct sim_ledger {
    struct world *world;
    struct sim_cluster *cluster;
    struct rng rng;
    bool is_compacted;
    struct sim_transaction transactions[SIM_TRANSACTIONS_MAX];       /* from 1 on */
    uint32_t writers[SIM_LEDGER_PARTITIONS][SIM_LEDGER_OFFSETS_MAX]; /* the transaction of each acknowledged record */
    uint32_t begun, committed, late_requests;
    unsigned producers_left,
        clients_left;            /* a consumer ends when it has read all, from the start, after the producers */
    bool stops_producing, stops; /* set by the caller, in this order */
    char finding[300];
};

void sim_ledger_start(struct sim_ledger *ledger, struct world *world, struct sim_cluster *cluster, uint64_t seed);

#endif
