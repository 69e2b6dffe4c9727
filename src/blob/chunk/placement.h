/* placement.h - which nodes should hold a chunk's fragments, and the next step towards that.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    ranks the nodes for each chunk by weighted rendezvous hashing, spread over zones. Every node computes the same
 *             ranking, and a new node takes its share from all others without moving anything else. The chunks of one
 *             *block* share their ranking, so that a job can read a block locally. It decides; it never sends.
 * Threading:  pure. */
#ifndef CAIRN_BLOB_CHUNK_PLACEMENT_H
#define CAIRN_BLOB_CHUNK_PLACEMENT_H

#include "blob/chunk/chunk_row.h"

#define PLACEMENT_BLOCK_CHUNKS 32u
#define PLACEMENT_RANKED_MAX   (2 * LAYOUT_SLOTS_MAX)

enum member_state {
    MEMBER_ACTIVE,
    MEMBER_DRAINING, /* its fragments move if another node is free to take them */
    MEMBER_REMOVED,  /* its fragments move, even at the cost of redundancy */
};

struct member {
    uint64_t id;
    uint64_t zone;   /* a hash of its region and zone */
    uint32_t region; /* layout_region */
    uint32_t capacity;
    enum member_state state;
    bool reachable;
    bool lost; /* unreachable for so long that its fragments are made again elsewhere */
    bool full;
};

struct members {
    struct member *nodes; /* by id */
    size_t count;
    /* Set by members_follow_layout: */
    bool by_region;
    uint32_t home;
};

struct member *members_find(const struct members *m, uint64_t id); /* NULL: there is none */
/* Before a chunk with a home is placed. With the goal `zone`, the nodes of other regions then count as draining, unless there are no
 * others. With the goal `region`, the ranking takes turns among regions, and begins at home. */
void members_follow_layout(struct members *m, struct layout layout);
/* How many of a chunk's fragments one region should have at most. */
size_t members_region_share(const struct members *m, struct layout layout);
size_t members_active(const struct members *m);
static inline bool member_takes_writes(const struct member *m)
{
    return m->state == MEMBER_ACTIVE && m->reachable && !m->full;
}

/* The active nodes that are not lost, best first. Returns how many. */
size_t placement_rank(const struct members *m, struct chunk_id id, const struct member *out[PLACEMENT_RANKED_MAX]);

/* What the holder of a fragment said when it was asked. */
enum fragment_health { FRAGMENT_UNKNOWN, FRAGMENT_GOOD, FRAGMENT_BAD };

enum step_kind {
    STEP_NONE,
    STEP_REPAIR,  /* the slot has no usable fragment: make one on `node` */
    STEP_MOVE,    /* the slot's fragment is good, and belongs on `node` */
    STEP_RELEASE, /* a replica on a removed node that no other node can take: empty the slot */
};

struct placement_step {
    enum step_kind kind;
    size_t slot;
    uint64_t node;
    size_t good;   /* fragments known to be good */
    bool degraded; /* fewer than the layout and the size of the cluster call for, or two on one node */
};

struct placement_step placement_next(const struct members *m, struct chunk_id id, const struct chunk_row *row,
                                     const enum fragment_health health[LAYOUT_SLOTS_MAX]);

#endif
