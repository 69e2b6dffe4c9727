/* recover_plan.h - which partitions can't go on by themselves, and from which copy each one would.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   from what the nodes that answer say (/status.json) to a plan, and to what /api/recover is to be told. A partition is lost
 *            if the copies on these nodes can't elect a leader: too many are away, or have damaged logs (docs/internals/consensus.md). Of those that
 *            are left the most advanced one goes on: the last entry of the latest term, then the longest log. One whose log may
 *            have lost something, or whose rows are wrong, only if there is no other. A replica of a multi table, which is a partition with
 *            one copy, begins anew then, if others have its keys.
 * Ownership: the plan owns its arrays, and points at nothing else.
 * Threading: pure. */
#ifndef CAIRN_NODE_RECOVER_PLAN_H
#define CAIRN_NODE_RECOVER_PLAN_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define RECOVER_ORDER_MAX 5000u /* partitions of one order: /api/recover takes 1 MiB */

enum recover_state {
    RECOVER_MERGED, /* its left neighbour has its keys; the catalog is still to hear of it */
    RECOVER_LED,    /* it has a leader */
    RECOVER_WAITS,  /* its copies can elect one, and will */
    RECOVER_ALONE,  /* one copy would go on */
    RECOVER_EMPTY,  /* it would begin anew: no copy is left, or it is filled from other replicas of its multi table */
    RECOVER_BACK, /* likewise, but the copy from which the partition before it goes on missed the split, and has its keys */
};

struct recover_copy {
    uint64_t node, replica;
    uint64_t last_term, last_index, last_ms; /* its last entry, and when that was written */
    uint64_t commit;
    bool doubtful; /* its log may have lost something, or its rows are wrong */
    bool astray;   /* it missed a split or a merge: it ends elsewhere than the partition does */
};

struct recover_partition {
    uint64_t id, table;
    uint64_t set; /* of a multi table: the number of its replica set */
    enum recover_state state;
    struct recover_copy copy; /* of RECOVER_ALONE */
    uint64_t sure;            /* entries up to here are known to have been acknowledged, and are there */
    unsigned left, voters;    /* copies that vote, on nodes that answer; and in all */
    uint64_t into;            /* of RECOVER_BACK: the partition that takes its keys back */
};

static inline bool recover_same_set(const struct recover_partition *a, const struct recover_partition *b)
{
    return a->table == b->table && a->set == b->set;
}

struct recover_plan {
    uint64_t *lost; /* nodes of the cluster that do not answer */
    size_t lost_count;
    uint64_t heard, heard_by; /* one of them is connected to a node that answers: it is not lost; 0: none */
    struct recover_partition *partitions;
    size_t count, alone, empty, back;
    size_t waits;    /* … and those that were just split off, of which the catalog is still to hear: look again */
    uint64_t untold; /* copies of which nodes did not tell: without them nothing can be said */
};

/* statuses: one for each node that answers, of all its copies (RECOVER_PATH). */
#define RECOVER_PATH "/status.json?replicas=all"
void recover_plan_make(struct recover_plan *p, json_t *const *statuses, size_t count);
void recover_plan_deinit(struct recover_plan *p);
/* Would they do the same? Nodes may come back while somebody thinks about a plan. */
bool recover_plan_same(const struct recover_plan *a, const struct recover_plan *b);
/* The bodies for POST /api/recover, one after the other, from *at == 0 on: free() each. NULL: that was all. note: who does it, and
 * when. */
char *recover_plan_order(const struct recover_plan *p, const char *note, size_t *at);

#endif
