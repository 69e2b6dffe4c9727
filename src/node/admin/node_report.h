/* node_report.h - what a node says of itself: gathered from its shards by message, for status and metrics.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    node_report visits the shards, each writes its own part, and done gets them all, on the shard that asked.
 * Ownership:  the report is freed after done.
 * Threading:  call from a shard's thread; no shard sees another's part before it is finished.
 * Bounds:     REPORT_REPLICAS_MAX replicas of a shard, first those with a voter that is behind; the others are counted, unless all are asked for; of loads the REPORT_LOADS_MAX greatest. */
#ifndef CAIRN_NODE_NODE_REPORT_H
#define CAIRN_NODE_NODE_REPORT_H

#include "cluster/plan/explain.h"
#include "node/node_internal.h"

#define REPORT_REPLICAS_MAX 4096
#define REPORT_LOADS_MAX    64 /* of a shard */

struct report_follower {
    uint64_t replica_id;
    store_addr_t store;
    uint8_t roles;
    bool known, snapshotting, paused; /* known: this replica leads and follows its progress */
    uint64_t match, active_ns;        /* active_ns: since it was last heard */
    uint64_t stalled_ns;              /* for how long it has lacked entries and taken none */
    bool copying;                     /* rows are sent to it: */
    struct replica_copy copy;
};

struct report_replica {
    uint64_t partition_id, replica_id;
    uint32_t table;
    struct point lo, hi;
    uint16_t store;
    enum raft_role role;
    uint8_t roles; /* in the configuration in force */
    uint64_t term, commit, applied, last_index, first_index, leader_node;
    struct op_counters counters;
    uint64_t lease_left_ns;
    uint64_t last_term, last_ms; /* of the last entry in the log */
    bool suspect, barred, stopped, fenced, no_rows, voter_behind;
    char stopped_text[160];
    uint32_t rebuilds;
    bool lost;               /* damaged, and the only copy */
    bool others;             /* … but other replicas of its multi table have the keys */
    char lost_text[256];     /* damaged, and nobody leads: what is gone; else "" */
    uint16_t follower_count; /* the other members, by rising id */
    struct report_follower *followers;
};

struct report_store {
    uint16_t store;
    bool failed;
    struct host_stats stats;
};

/* What a partition is asked for here. */
struct report_load {
    uint64_t partition_id;
    uint32_t table;
    struct point lo, hi;
    bool leads; /* false: it did a moment ago */
    struct replica_load load;
};

/* How the nodes do, removed ones aside. */
struct report_health {
    uint64_t node_id, ago_ns; /* since it is so */
    struct swim_health is;
};
/* What meta's leader, if it is here, has heard. From REPORT_ALL on. */
struct report_led {
    uint64_t partition_id, term, leader_node;
    uint8_t voters;
};

struct report_shard {
    struct shard_stats *stats; /* with REPORT_METRICS, unless the shard has closed; else NULL */
    struct report_replica *replicas;
    size_t replica_count, replicas_omitted;
    struct report_store *stores;
    size_t store_count;
    struct mesh_peer_stats *peers;
    size_t peer_count;
    struct load_counts rates;  /* of all partitions together, a second */
    struct report_load *loads; /* the greatest first */
    size_t load_count;
    struct hot_rate *hot[2]; /* reads, writes: of all stores, as each tells them */
    size_t hot_count[2];
};

/* Whether the node can pass requests on to leaders, whatever the state of its own replicas. */
enum report_routing { ROUTING_FAILS, ROUTING_WORKS, ROUTING_STOPS };

struct node_report {
    bool shows_values; /* its reader may see keys that hold values (key_privacy.h) */
    /* shard 0's: */
    char unhealthy[500]; /* "": the node serves; else why it does not */
    enum report_routing routing;
    bool meta_leads;
    struct report_health *nodes;
    size_t node_count;
    struct report_led *led;
    size_t led_count;
    struct explain_node *use; /* of the nodes */
    size_t use_count;
    struct growth_table *growth; /* those that are spread, or can't grow */
    size_t growth_count;
    struct buf alert_metrics; /* with REPORT_METRICS: lines of that page */
    /* not with REPORT_HEALTH */
    struct report_shard *shards;
    uint16_t shard_count;
};

enum report_scope {
    REPORT_HEALTH,
    REPORT_LOADS,   /* only the shards' load, so idle partitions cost nothing */
    REPORT_METRICS, /* REPORT_ALL without what meta's leader has heard of each partition: asked for again and again */
    REPORT_ALL,
    REPORT_EACH_REPLICA, /* REPORT_ALL, and of the replicas all */
};

/* done runs on s, once, never within the call; the doors of s may be closed by then. */
void node_report(struct shard *s, enum report_scope scope,
                 void (*done)(void *ctx, struct shard *s, const struct node_report *r), void *ctx);

#endif
