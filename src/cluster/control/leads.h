/* leads.h - a list of who leads which partition, and how others follow it by its changes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    every node has such a list of what it leads, which meta's leader follows; and meta's leader has one of all
 *             partitions, which every node follows. Each change of a list has a number. Whoever follows says how far it is and
 *             gets what changed after that: nothing, mostly, however many partitions there are.
 * Places:     a place is a list's run (a number that a list has for itself) and the last change that is known of it. Who is at
 *             another run, or missed something, begins anew.
 * Frames:     may be lost, repeated, or come late: what is not newer than the place is ignored, what begins after it, too.
 * Format:     run u64 | after u64 | through u64 | varint count | (partition u64, term u64, leader store u64 (0: nobody known),
 *             copies u8, lp more) …; more: where it ends (point), plan epoch u64, keys u64, load u64, cut, middle and half (points), bytes u64, busy u64, promised and began (varints), config; empty if the list is followed for its
 *             leaders alone.
 * Bounds:     LEADS_MAX changes a message; `through` says how far it reaches.
 * Threading:  values; one owner. */
#ifndef CAIRN_CLUSTER_LEADS_H
#define CAIRN_CLUSTER_LEADS_H

#include "cluster/plan/plan.h"

#define LEADS_MAX 512u

struct leads {
    uint64_t run;                 /* not 0, once it is to be followed */
    bool brief;                   /* it says who leads, and no more */
    uint64_t last;                /* number of its latest change; 0: none */
    struct map items;             /* partition id → its report, encoded: there may be a hundred thousand */
    struct leads_change *changes; /* by rising number: the latest change of each item, and some superseded ones */
    size_t change_count, change_cap;
    struct leads *snapshot; /* shares the items; NULL: none is taken */
    struct buf retired;     /* of a snapshot: pointers to items that are freed with it */
};

struct leads_place {
    uint64_t run, at;
};

void leads_init(struct leads *l, uint64_t run, bool brief);
void leads_deinit(struct leads *l);
/* The list as it is now, for leads_get on any thread, whatever happens to l (leads_deinit too). Copies the index, not the
 * reports. One at a time; *out must not move until it is released. */
void leads_snapshot_take(struct leads *l, struct leads *out);
void leads_snapshot_release(struct leads *l, struct leads *snapshot);
/* False: it says nothing new. */
bool leads_put(struct leads *l, const struct plan_report *news);
/* Do two reports of a partition differ in nothing but sizes and load? known may be NULL. */
bool leads_same_state(const struct plan_report *known, const struct plan_report *said);
/* Whoever led it leads no more. False: nobody did. */
bool leads_lost(struct leads *l, uint64_t partition_id);
/* Takes it out, unheard: for what is no more. */
void leads_remove(struct leads *l, uint64_t partition_id);
/* out, as it was last said; NULL: never heard of. */
const struct plan_report *leads_get(const struct leads *l, uint64_t partition_id, struct plan_report *out);
bool leads_each(const struct leads *l, size_t *at, struct plan_report *out); /* as map_each */
/* Nobody on that node leads any more. */
void leads_forget_node(struct leads *l, uint64_t node_id);

/* What follows the place, or all of the list from its beginning. Returns the place of who has read it. */
struct leads_place leads_encode(const struct leads *l, struct leads_place place, struct buf *out);
static inline bool leads_all_known(const struct leads *l, struct leads_place p)
{
    return p.run == l->run && p.at == l->last;
}

enum leads_news {
    LEADS_NONE,  /* nothing new, or it begins after the place: ask by saying the place */
    LEADS_MORE,  /* changes follow: read them with leads_next, then take the new place */
    LEADS_ANEW,  /* likewise, and what was heard of another run is void */
    LEADS_WRONG, /* malformed */
};
struct leads_reading {
    struct leads_place place; /* after all have been read */
    uint64_t count;
};
enum leads_news leads_begin(struct reader *in, struct leads_place place, struct leads_reading *out);
/* False: that was the last, or it is malformed (in->failed). */
bool leads_next(struct reader *in, struct leads_reading *r, struct plan_report *out);

#endif
