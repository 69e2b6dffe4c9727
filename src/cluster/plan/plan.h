/* plan.h - decides where replicas should be: which change of the catalog comes next.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    pure. From the catalog, from who is there, and from what the partitions' leaders report, to at most a few changes,
 *             each guarded by the epoch it was made on. Called again and again, it brings the cluster to: every partition with
 *             as many replicas as its table wants (or as there are nodes), in as many zones and regions as can be, none on nodes
 *             that leave or are lost; data, load and leaders spread by the nodes' capacity (use.h); meta with 1, 3 or 5 voters.
 *             A partition gets its next change only when its last one is done.
 * Cost:       one pass over the partitions, and for each that is changed one over the nodes.
 * Threading:  pure. */
#ifndef CAIRN_CLUSTER_PLAN_H
#define CAIRN_CLUSTER_PLAN_H

#include "base/map.h"
#include "cluster/control/throttle.h"
#include "model/catalog/catalog.h"
#include "replica/load/demand.h"

/* Why no cut divides a partition's load. The numbers are sent between nodes. */
enum plan_knot {
    KNOT_NONE,        /* one does, or it is not known */
    KNOT_ONE_KEY,     /* one row or slot takes most of it */
    KNOT_RISING_KEYS, /* most of it is at the end of a run of rising keys */
    KNOT_PIPELINES,   /* its ops name several slots */
    KNOTS,
};

/* What growth.h needs to know of a partition that takes some of its thread. All zero for others, and below cluster version 7. */
struct plan_growth {
    uint64_t work;      /* as the load, but a large write counts for more (load_of_bytes) */
    struct point third; /* that parts a third of the load from the rest; in slot 0: as with the cut */
    enum plan_knot knot;
    struct point hot; /* KNOT_ONE_KEY, KNOT_RISING_KEYS: where the load is */
    /* Set by the metadata leader: */
    bool is_spread;     /* it is a busy group of a table that has outgrown a thread, so plan_spread.c places it */
    uint32_t weight_us; /* … what its leader costs, a second; 0: that is being measured, and it must stay */
};

/* What a partition's leader last said. */
struct plan_report {
    uint64_t partition_id, term;
    store_addr_t leader; /* 0: it leads no more, and nobody has said that he does */
    struct point hi;     /* where it ends, durably; in slot 0: a split or merge is on its way to the disk */
    uint64_t plan_epoch; /* the newest plan of a split or merge that the group follows */
    uint64_t keys;       /* some moments ago */
    uint64_t load;       /* lately, in reads a second (replica/load.h) */
    struct point cut;    /* that halves the load; in slot 0: none does, or it is not known */
    struct point middle; /* that halves the keys of an ordered table; likewise */
    struct point half;   /* that halves the bytes of a partition above the bound (replica_half); likewise */
    bool copies;         /* it sends rows to a member */
    uint64_t bytes;      /* about what a copy takes on disk */
    uint64_t busy;       /* its leader's time for it: us a second, of the last minute or so */
    /* Of an asynchronous table, else 0: */
    uint64_t promised; /* the last entry that its leader acknowledged ahead of a majority, some moments ago */
    uint64_t began;    /* the last entry before its leader's term */

    uint64_t history_bytes; /* of a database's partition: the part of `bytes` that is superseded rows; else 0 */
    /* Of a database's partition, and of others that take much of their thread; else 0: */
    uint32_t thread_permille; /* how busy its leader's thread has been for some seconds, with all its work */
    /* Of any partition with SQL rows. On the metadata leader, clients_node is where the leader should be (follow.h). */
    struct demand_summary demand;
    struct plan_growth growth;
    /* In force there, committed. Last, as it is large (raft.h). */
    struct raft_config config;
};

enum plan_health {
    PLAN_ALIVE,
    PLAN_SLOW,   /* it serves, and loses nothing; it gets only what no other node can take */
    PLAN_SILENT, /* it has not been heard of lately: it gets nothing new, and loses nothing */
    PLAN_LOST,   /* … for so long that its copies are made elsewhere */
};
static inline bool plan_answers(enum plan_health h) { return h <= PLAN_SLOW; }

/* Beyond these a partition is split; 0: no bound. */
struct plan_bounds {
    uint64_t keys, load, bytes;
    uint64_t live_bytes; /* without history */
    uint64_t busy_us;    /* a second; it counts only while the leader's thread is saturated (growth.h) */
};
#define PLAN_SATURATED_PERMILLE 850u

/* How SQL databases are kept in one Raft group each. */
struct plan_databases {
    struct plan_bounds split;
    bool merge_soon; /* small neighbours stay on the same stores, and merge once no load needs their boundary */
};

/* The threads that run a node's stores. Store i runs on thread i modulo their count. */
struct plan_threads {
    uint16_t count;                     /* 0: the node has not said */
    uint8_t tenths[CATALOG_STORES_MAX]; /* how busy each has been for some seconds */
};

struct leads;
struct plan_input {
    const struct catalog *catalog;
    const struct leads *reports; /* what each partition's leader last said (leads.h) */
    enum plan_health (*health)(void *ctx, uint64_t node_id);
    void *ctx;
    const struct map *freed; /* ids of replicas whose nodes say that nothing is left of them; NULL: all that left */
    const struct throttle *throttle; /* NULL: no change waits for the sake of requests */
    bool (*reaches)(void *ctx,
                    uint64_t node_id);      /* with a throttle; of nodes that were removed, which have no health */
    const struct plan_databases *databases; /* NULL: they are treated like other tables */
    /* For moves between a node's stores: */
    const struct plan_bounds *merge_below;               /* as given to plan_merges; NULL: that is not called */
    uint64_t (*room_bytes)(void *ctx, uint64_t node_id); /* on the node's disk. NULL: no replica moves */
    bool store_sizes_wait;                               /* replicas move only for their load */

    const struct plan_threads *(*threads)(void *ctx, uint64_t node_id); /* NULL, or returns NULL: not known */

    bool is_settling; /* load has lately caused a move, so leaders move for a little less (use.c) */
};

enum plan_why {
    PLAN_PLACE,        /* a new table's partition gets its copies */
    PLAN_FORGET,       /* a copy has left its group */
    PLAN_HANDOVER,     /* its leader's node leaves, or is lost */
    PLAN_LEAVE,        /* a copy's node is drained or removed */
    PLAN_LOST_COPY,    /* … has been silent for too long */
    PLAN_MISSING,      /* there are too few copies */
    PLAN_SURPLUS,      /* … too many */
    PLAN_PROMOTE,      /* a copy that only followed becomes a voter */
    PLAN_DEMOTE,       /* … and the other way round */
    PLAN_FOLLOW,       /* it goes where the partition is that it belongs to */
    PLAN_HOME,         /* people said where its tenant is to be */
    PLAN_REGION,       /* its home and goal ask for it */
    PLAN_SPREAD,       /* two copies share a zone or a region, and need not */
    PLAN_EVEN,         /* one node has more than its share, another less */
    PLAN_LEAD,         /* … of leaders, and what these are asked for */
    PLAN_CLIENTS_LEAD, /* a database's leader goes to the node of its clients */
    PLAN_CLIENTS_COPY, /* … which needs a replica first */
    PLAN_STORE_LOAD,   /* one store of a node has more than its share of load, another less */
    PLAN_STORE_SIZE,   /* … of data */
    PLAN_GROWTH_LEAD,  /* a busy group's leader goes to a thread that has time */
    PLAN_GROWTH_COPY,  /* … a replica does, on another node */
};
const char *plan_why_text(enum plan_why why);

struct plan_change {
    struct catalog_partition *to; /* as it should be next; its epoch is the one expected. New replicas have id 0 */
    enum plan_why why;
    uint64_t from_node, to_node;     /* of the copy, or of the leader; 0: none */
    uint64_t bytes;                  /* to be copied, about */
    double gain;                     /* PLAN_EVEN, PLAN_LEAD: what use_gain said */
    enum throttle_kind throttled_as; /* for throttle_charge, if the change is made */
    uint64_t rest_ns;
    uint16_t from_store, to_store; /* of a move between stores */
};
static inline bool plan_is_between_stores(const struct plan_change *c)
{
    return c->why == PLAN_STORE_LOAD || c->why == PLAN_STORE_SIZE;
}

#define PLAN_SPLITS_MAX     256 /* partitions that are split at a time, for tenants */
#define PLAN_MOVES_MAX      32  /* partitions whose members change at a time */
#define PLAN_ARRIVALS_MAX   8   /* copies that a node gets at a time … */
#define PLAN_LARGE_ARRIVALS 2   /* … and if they are large */
#define PLAN_ARRIVAL_BYTES  (64u << 20)
/* Returns how many changes it has written; release them with plan_changes_deinit. */
size_t plan_next(const struct plan_input *in, struct plan_change *out, size_t max);
void plan_changes_deinit(struct plan_change *changes, size_t count);

/* What is to be done about the split that the catalog wants of this partition, by what its leader reports? */
enum plan_split {
    SPLIT_UNDER_WAY, /* nothing, or none is wanted */
    SPLIT_HAPPENED,  /* the catalog has to say so */
    SPLIT_NEVER,     /* it was withdrawn in time: likewise */
    SPLIT_HOPELESS, /* it waits for a member that is gone, and that one's successor for the end of the split: withdraw it */
};
enum plan_split plan_split_state(const struct plan_input *in, const struct catalog_partition *p);

/* Partitions that have grown too large, or are asked for too much: where they should be split; those that are the most above the
 * bound first. Few at a time are split at once; a partition is not split while its members change, nor where that does not help,
 * and there is a bound on how many there are. For a colocated table its base's partition is named. */
struct plan_step {
    uint64_t partition_id, epoch;
    struct point at;
    double excess; /* how many times the bound */
};
/* `usual`, unless the table is a database. */
const struct plan_bounds *plan_bounds_of(const struct plan_input *in, const struct catalog_table *t,
                                         const struct plan_bounds *usual);
size_t plan_splits(const struct plan_input *in, const struct plan_bounds *usual, struct plan_step *out, size_t max);
size_t plan_splits_room(const struct catalog *c); /* how many more splits may begin now */
/* Partitions that have keys of an assigned tenant beside others: where they should be split, so that it has its own. */
size_t plan_tenants(const struct plan_input *in, struct plan_step *out, size_t max);

/* Does the group have exactly the members that the catalog wants? r may be NULL. */
bool plan_settled(const struct catalog_partition *q, const struct plan_report *r);
/* May a split or a merge of it begin? None is under way, its members stay, and the report is of its present interval: one of a moment
 * before the last split counts what has gone since. r may be NULL. */
bool plan_at_rest(const struct catalog_partition *p, const struct plan_report *r);
/* Does the catalog want a replica on a node that is lost or removed? A group that has not settled then may never do so. */
bool plan_wants_lost(const struct plan_input *in, const struct catalog_partition *q);
bool plan_all_there(const struct plan_input *in,
                    const struct catalog_partition *q); /* the nodes of all its copies are alive */
unsigned plan_up_nodes(const struct catalog *c);        /* neither drained, removed nor replaced */
/* How many replicas the partition should have, given the nodes there are. */
unsigned plan_replicas(const struct catalog *c, const struct catalog_partition *p);
unsigned plan_voters(const struct catalog *c, const struct catalog_partition *p); /* of these; the rest are learners */
/* The table whose partitions' places this one's share; NULL: they have places of their own. */
const struct catalog_table *plan_base(const struct catalog *c, uint32_t rows);
/* Do zones and regions count? Not while some nodes that stay have none and others do, as when they are introduced by restarting one
 * node after the other: the first one would get a copy of everything. */
bool plan_sited(const struct catalog *c);
/* Should this copy lead, by the catalog? */
bool plan_leads(const struct catalog_partition *q, const struct catalog_replica *m);

/* May this node be drained, or removed? ST_DENIED with the constraint that would break: an only copy, a majority, and, unless
 * `force`, as many copies or zones as there are now. */
enum status plan_may_leave(const struct plan_input *in, uint64_t node_id, enum node_state to, bool force,
                           struct error *err);
/* May a replaced member (catalog_replaced.h) be removed without asking anybody? Only if nothing depends on its disk any more, which
 * may merely be unmounted. */
bool plan_may_retire(const struct plan_input *in, uint64_t node_id, bool chunks_are_whole);

#endif
