/* rules.h - which alerts follow from the state of a cluster.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_NODE_ALERT_RULES_H
#define CAIRN_NODE_ALERT_RULES_H

#include "base/bytes.h"
#include "base/status.h"

/* These numbers are stored, as the bits of a set of 64. Append only. Cluster version 6 knows the first 32, and ignores the others when
 * it reads a set, so a new kind needs no feature. */
enum alert_kind {
    ALERT_MAJORITY_LOST,
    ALERT_NODE_DOWN,
    ALERT_TOO_FEW_REPLICAS,
    ALERT_DISK_DAMAGED,
    ALERT_DISK_FILLING,
    ALERT_DISK_SLOW,
    ALERT_CLOCK_OFF,
    ALERT_REPLICA_DIVERGED,
    ALERT_REPLICA_LAGGING,
    ALERT_ASYNCHRONOUS_LOSS,
    ALERT_HOT_KEY,
    ALERT_LONG_TRANSACTION,
    ALERT_CERTIFICATE_EXPIRING,
    ALERT_BACKUP_OVERDUE,
    ALERT_JOB_FAILING,
    ALERT_HOLD_GROWING,
    ALERT_GOAL_UNMET,
    ALERT_NODE_REPLACED,
    ALERT_OTHER_CLUSTER,
    ALERT_DISK_LOW,
    ALERT_DISK_RUNNING_OUT,
    ALERT_NODE_CRASHED,
    ALERT_SLOT_LAGGING,
    ALERT_VIEW_LAGGING,
    ALERT_CONSUMER_LAGGING,
    ALERT_BACKUP_FAILING,
    ALERT_BACKUP_DAMAGED,
    ALERT_ARCHIVE_LAGGING,
    ALERT_BACKUP_KEY_LOST,
    ALERT_PROJECT_FILLS_DISK,
    ALERT_STANDBY_LAGGING,
    ALERT_LATE_ROWS,
    ALERT_AGEING_BEHIND,
    ALERT_COLD_STORE_FAILING,
    ALERT_COLD_DATA_MISSING,
    ALERT_COLD_MOVES_LAGGING,
    ALERT_KINDS,
};
#define ALERT_BIT(kind) (UINT64_C(1) << (kind))
_Static_assert(ALERT_KINDS <= 64, "a set of alerts is a uint64_t");

struct alert_rule {
    const char *name, *severity;
    unsigned hold_s; /* for how long its condition must hold before it fires */
    const char *cause, *action;
};
extern const struct alert_rule alert_rules[ALERT_KINDS];

struct node_facts {
    uint64_t id;
    uint64_t faults; /* ALERT_BIT of each condition that holds there */
};

struct cluster_facts {
    const struct node_facts *nodes;
    size_t node_count;
    size_t without_majority, short_of_replicas; /* partitions */
    bool lost_writes;
    uint64_t lagging_readers; /* ALERT_BIT of each kind */
    bool backup_overdue, backup_failing, backup_damaged, archive_lagging, standby_lagging;
    bool cold_failing, cold_missing, cold_lagging;
    bool jobs_failing;
    bool hold_growing;
    bool goal_unmet;
};

struct finding {
    enum alert_kind kind;
    uint64_t node;         /* 0: of the whole cluster */
    uint64_t consequences; /* ALERT_BIT of what is folded under it */
};

void alert_evaluate(const struct cluster_facts *facts, struct buf *out_findings); /* appends struct finding */

#endif
