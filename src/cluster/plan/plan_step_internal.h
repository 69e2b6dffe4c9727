/* plan_step_internal.h - one change of one partition while it is planned, shared by plan.c and the files that it calls.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLUSTER_PLAN_STEP_INTERNAL_H
#define CAIRN_CLUSTER_PLAN_STEP_INTERNAL_H

#include "cluster/plan/use.h"
#include "model/catalog/catalog_home.h"

#define TARGETS_MAX 20 /* nodes looked at for each copy */

/* What the home of a partition asks for. Regions are numbered as in struct catalog_regions. */
struct home_goal {
    unsigned voters; /* 0: it has no home that places it */
    unsigned replicas;
    int region;        /* -1: none */
    bool only_at_home; /* its voters */
    bool every_region;
    bool mixed; /* it has keys with different homes, and is about to be split */
};

/* A copy that would be better elsewhere. */
struct even_move {
    uint64_t partition_id;
    struct use_weight w;
    size_t replica;      /* which of the partition's */
    struct use_node *to; /* NULL: none */
    double gain;
    bool spent; /* the node has had its turn in this plan; the move stands for its next one */
};

struct planning {
    const struct plan_input *in;
    struct plan_change *changes; /* of the pass over the partitions, so far */
    size_t change_count;
    struct use use;
    struct throttle throttle;   /* the caller's, with the changes of this plan */
    struct store_plan *stores;  /* NULL: no replica moves between stores */
    struct spread_plan *spread; /* NULL: no partition is spread */
    /* of the table whose partitions are looked at */
    const struct catalog_table *base;
    /* those that may get something for the sake of use: the least used, and the least used of each zone */
    struct use_node *targets[TARGETS_MAX];
    size_t target_count;
    double least_size, least_busy;
    struct even_move *moves; /* the best of each node of use.nodes */
    unsigned up_nodes;
    bool held;      /* all moves rest */
    bool multi;     /* the table whose partitions are looked at is a multi table */
    bool set_moves; /* … and another replica of the same set is moving, missing or out of reach */
    bool placed;    /* the partition looked at is not to be anywhere: some nodes are barred */
    bool waits;     /* a copy has to come, and can't yet: where it comes counts before anything is evened out */
    struct catalog_regions regions;
    unsigned lasting_nodes[CATALOG_REGIONS_MAX]; /* of each: those that stay and are not lost */
    struct home_goal goal;                       /* of the partition looked at */
    bool
        joins; /* … it is part of a database, and will be merged with a neighbour: the balancer leaves it beside that */
    struct use_node *clients; /* … the node of its clients, if its leader may be there; else NULL */
    bool is_spread;           /* … plan_spread.c places it, and the balancer leaves it alone */
    uint32_t clients_table;   /* the table for which use_node.named has been counted; 0: none */
    unsigned clients_named;   /* their sum */
};

struct step {
    struct planning *p;
    struct plan_change *out;
    const struct plan_report *r;
    struct use_weight w;
    unsigned wanted;             /* copies */
    bool held;                   /* only what has been left behind goes */
    bool is_branch;              /* other tables come first */
    const struct clone_tie *tie; /* NULL: it has no parent */
    struct catalog_partition to; /* as it should be next */
};

static inline uint64_t node_of(const struct catalog_replica *r) { return store_addr_node(r->store); }
/* NULL: its node was removed. */
static inline struct use_node *holder_of(const struct planning *p, const struct catalog_replica *r)
{
    return use_node(&p->use, node_of(r));
}

/* ---- plan.c ---- */

void step_init(struct step *s, struct planning *p, const struct catalog_partition *q, const struct plan_report *r,
               struct use_weight w, unsigned wanted, struct plan_change *out);
/* May a change that could wait be made now? If so, it counts as made. */
bool step_admit(struct step *s, enum throttle_kind kind);
/* Does a new replica on that node have to wait for others? */
bool step_is_full(const struct step *s, const struct use_node *n);
void step_put_replica(struct step *s, struct use_node *n, uint8_t role);
void step_take_replica(struct step *s, struct catalog_replica *m);
/* Where the partition's next replica goes, in place of `but` (may be NULL). NULL: nowhere, or not yet (*out_wait). */
struct use_node *step_next_place(struct step *s, const struct catalog_replica *but, bool *out_wait);
/* What speaks against keeping a replica, the gravest first: its node can't be reached, it leaves, the replica should be elsewhere, it
 * stands in a crowd (`relief`: by how much that shrinks if it goes); its node has much. */
double step_burden(const struct step *s, const struct catalog_replica *m, unsigned relief);

/* ---- plan_stores.c ---- */

struct store_plan *store_plan_new(const struct planning *p); /* NULL: there is nothing to plan */
void store_plan_free(struct store_plan *plan);
/* The store for a replica that comes to a node: `usual`, unless it would have to move on from there. It counts as being there. */
uint16_t store_plan_place(struct step *s, const struct use_node *n, uint16_t usual);
/* Adds to the n changes of a plan at most one move within each node. Returns how many it has then. */
size_t store_plan_moves(struct planning *p, struct plan_change *out, size_t n, size_t max);
bool store_plan_may_move(const struct planning *p, const struct catalog_table *t, const struct catalog_partition *q,
                         const struct plan_report *r);
bool store_plan_has_room(const struct planning *p, uint64_t node_id,
                         const struct plan_report *r); /* for a second replica */
void step_change_store(struct step *s, struct catalog_replica *m,
                       uint16_t store); /* of m's node; the caller says why */

/* ---- plan_spread.c ---- */

struct spread_plan *spread_plan_new(const struct planning *p);
void spread_plan_free(struct spread_plan *plan);
bool spread_places(const struct planning *p, const struct catalog_partition *q,
                   const struct plan_report *r); /* r may be NULL */
/* Is it a busy group that is being measured? The next partition may then be the child of its split, which has no mark yet. */
bool spread_is_measured(const struct planning *p, const struct catalog_partition *q);
/* Of a partition that it places, and that needs nothing else: moves its leader or a replica to a thread with less to do. */
bool spread_step(struct step *s);

/* ---- plan_clones.c. Each may be called for any partition ---- */

/* A node of the parent if that is as good as `best` for the next replica, or else `best`. NULL: the parent comes first. */
struct use_node *clone_next_place(const struct step *s, const struct catalog_replica *but, struct use_node *best);
bool clone_store_on(const struct step *s, uint64_t node_id, uint16_t *out); /* false: it has no parent there */
/* May a replica go there only for the sake of balance, or of its clients? */
bool clone_may_go_to(const struct planning *p, uint64_t partition_id, struct use_weight w, const struct use_node *to);
/* Moves a replica to a store of the parent. False: none moves now. */
bool clone_join_parent(struct step *s);

/* ---- plan_clients.c ---- */

/* For planning.clients; p->goal and p->joins are q's. r may be NULL. */
struct use_node *clients_node_of(struct planning *p, const struct catalog_partition *q, const struct plan_report *r);
/* The replica that should give way to one on the clients' node; NULL: none is needed there, or none may go. */
struct catalog_replica *clients_replica_to_move(struct step *s);

/* ---- plan_home.c ---- */

struct home_goal home_goal_of(const struct catalog *c, const struct catalog_regions *regions,
                              const struct catalog_table *t, const struct catalog_partition *q);
void home_number_regions(struct planning *p);
/* Gives a new partition all its replicas. */
void home_place(struct step *s);
/* The next change of its members. done: the last one has taken effect. False: there is none now. */
bool home_step(struct step *s, bool done);

#endif
