/* use.h - how much each node has of what there is, and where a copy would be best.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the planner's sense of cost (docs/operations/nodes.md). A node's use of something (bytes, time) is what it has of it over
 *             what it should have by its capacity: 1 is its share. Where copies may be is a matter of zones and regions first,
 *             then of use.
 * Ownership:  use_count makes the arrays, use_deinit frees them.
 * Threading:  pure. */
#ifndef CAIRN_CLUSTER_USE_H
#define CAIRN_CLUSTER_USE_H

#include "cluster/plan/families.h"
#include "cluster/plan/plan.h"

#define USE_COPY_BYTES (4u << 20) /* what a copy counts as beyond its rows: many empty ones are spread, too */
#define USE_LEAD_US    1000u      /* … and a leader beyond what it is asked for */
#define USE_BUSY_US    20000u     /* a node that is busy for less, a second, is not busy */
#define USE_GAIN_MIN   0.1        /* uses come closer by less: not worth a copy */
#define USE_BUSY_SLACK 0.2        /* load comes and goes, data stays: of a difference in load so much is let be */

/* What one copy of a partition, or its leader, weighs. */
struct use_weight {
    double size; /* bytes */
    double busy; /* us a second */
    double load; /* reads a second */
};

/* What leaders are asked for: those of a node, of a zone, of a region. */
struct use_leads {
    double us;  /* a second, and USE_LEAD_US for each */
    double per; /* what one of these adds to the use */
};

/* Replicas that are being made on a node. */
struct use_arrivals {
    unsigned count;
    double size;
};

struct use_node {
    uint64_t id;
    uint16_t stores;
    double *store_us; /* for each store: what the replicas of databases on it take, a second */
    bool stays;       /* neither removed nor drained */
    bool barred;      /* the partition looked at should be elsewhere */
    enum plan_health health;
    uint32_t zone, region; /* numbers of their own */
    int named_region;      /* in struct catalog_regions; -1: none */
    double capacity;       /* 1: the mean of those that stay */
    double size, busy;
    double per_size, per_busy; /* what one byte, one us, of it adds to the node's use */
    struct use_leads leads;
    unsigned copies, leaders;
    unsigned named;               /* partitions of one table that have their clients here (plan_clients.c) */
    struct use_arrivals arriving; /* without those of branches, which must not hold the others back */
    unsigned paused_arrivals;     /* of those */
    struct use_arrivals arriving_branches;
    double expected_size; /* its part of the replicas that have to leave other nodes and have no place yet */
};

struct use_zone {
    uint32_t region;
    unsigned usable; /* nodes that may get copies */
    double capacity; /* of those that stay */
    struct use_leads leads;
};

struct use_region {
    double capacity;
    struct use_leads leads;
};

struct use {
    struct use_node *nodes; /* by id; those that were removed are not among them */
    size_t count;
    struct use_node *by_id[CATALOG_NODES_MAX + 1];
    struct use_zone *zones;
    struct use_region *regions;
    uint32_t zone_count, region_count;
    struct map along; /* partition → struct use_weight of those that go where it goes */
    struct families families;
    struct map clones; /* a parent's partition → struct use_weight that the clones add which would follow it */
    unsigned moving;   /* partitions that get a copy now, except branches */
    uint64_t taken[2 * TABLE_REPLICAS_MAX]; /* nodes with other replicas of the set that is looked at */
    unsigned taken_count;
    double load, busy;  /* of all partitions */
    unsigned leaving;   /* replicas on nodes that leave or are lost */
    bool has_spread;    /* some partition is spread (plan_growth) */
    bool is_settling;   /* as in plan_input */
    bool leaders_leave; /* some lead on nodes that leave, though others could */
    bool leaders_open;  /* some partitions are about to be given a leader: until then the shares of leaders mislead */
};

void use_count(struct use *u, const struct plan_input *in);
void use_deinit(struct use *u);
/* NULL: removed, or never there. */
static inline struct use_node *use_node(const struct use *u, uint64_t node_id)
{
    return node_id <= CATALOG_NODES_MAX ? u->by_id[node_id] : NULL;
}
bool use_is_taken(const struct use *u, uint64_t node_id);
static inline void use_take(struct use *u, uint64_t node_id)
{
    if (!use_is_taken(u, node_id) && u->taken_count < 2 * TABLE_REPLICAS_MAX) u->taken[u->taken_count++] = node_id;
}
static inline bool use_may_get(const struct use_node *n) { return n->stays && plan_answers(n->health); }
static inline bool use_is_slow(const struct use_node *n) { return n->health == PLAN_SLOW; }

/* Of the partition with all that goes where it goes; r may be NULL. */
struct use_weight use_weight(const struct use *u, uint64_t partition_id, const struct plan_report *r);
/* Adds the clones that follow its replicas. They choose their own leaders. */
struct use_weight use_with_clones(const struct use *u, uint64_t partition_id, struct use_weight w);
/* Has the partition a leader, as far as is known? Without one its members can't change, whatever the catalog wants. */
bool use_is_led(const struct plan_input *in, const struct plan_report *r);
/* A copy is wanted there from now on, or no more. */
void use_add(struct use_node *n, struct use_weight w, int copies);
void use_arrive(struct use_node *n, struct use_weight w, bool is_branch);
void use_lead(struct use *u, struct use_node *n, struct use_weight w, int leaders);

/* What a database's replica takes of its store's thread. Others are not counted: a hashed table's are spread evenly anyway. */
static inline double use_store_us(struct use_weight w, bool leads) { return (w.busy + USE_LEAD_US) * (leads ? 2 : 1); }
uint16_t use_idlest_store(const struct use_node *n, uint16_t first); /* of equals, the next from `first` on */

/* How crowded a copy of the partition would stand in that zone: others in the same zone count more than any number in the same
 * region. `but` (may be NULL) is not counted, nor are copies that will not stay; nodes that are `taken` are. */
unsigned use_crowd(const struct use *u, const struct catalog_partition *q, const struct catalog_replica *but,
                   uint32_t zone);
/* Spreads the size of replica m, which has to leave its node, over the nodes that could take it (sign 1), or takes that back (-1). So
 * replicas with a free choice leave room for those without, and are not moved a second time. */
void use_expect(struct use *u, const struct catalog_partition *q, const struct catalog_replica *m, struct use_weight w,
                int sign);
/* By how much a copy raises the sum of squares of all uses, there or to come there. */
double use_price(const struct use_node *n, struct use_weight w, bool there);
/* The least crowded, then not slow, then the cheapest node that may get a copy of the partition and has none; `but` goes. NULL: none. */
struct use_node *use_best(const struct use *u, const struct catalog_partition *q, const struct catalog_replica *but,
                          struct use_weight w);

/* What it is worth to have a copy on `to` and not on `from`: the use that they have come closer, for each byte moved; 0 if it is not
 * worth it. Never more than what it lowers the sum of squares of all uses by, so that moves come to an end. */
double use_gain(const struct use_node *from, const struct use_node *to, struct use_weight w);
/* The same of a leader, which costs no bytes; the uses of zones and regions count like those of nodes. */
double use_lead_gain(const struct use *u, const struct use_node *from, const struct use_node *to, struct use_weight w);
/* The use that node, zone and region have together once it leads there. */
double use_led(const struct use *u, const struct use_node *n, struct use_weight w);

static inline double use_size(const struct use_node *n) { return n->size * n->per_size; }
static inline double use_busy(const struct use_node *n) { return n->busy * n->per_busy; }
/* As people see it: the greater of the two. */
static inline double use_of(const struct use_node *n) { return MAX(use_size(n), use_busy(n)); }

#endif
