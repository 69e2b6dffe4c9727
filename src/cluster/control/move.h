/* move.h - how far a copy of a partition is on its way to where the catalog wants it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a move is a change of a partition's members: copies come, copies go. What is wanted is in the catalog, what is in
 *             force in the group's configuration; the step that a copy is at follows from the two.
 *               comes:  WAITS → COPIES → CATCHES_UP → SWITCHES → in place
 *               goes:   LEAVES → FREES → gone from the catalog
 *             Up to SWITCHES a move can be cancelled: the copies before are all there, and vote.
 * Threading:  pure. */
#ifndef CAIRN_CLUSTER_MOVE_H
#define CAIRN_CLUSTER_MOVE_H

#include "model/catalog/catalog.h"

enum move_step {
    MOVE_IN_PLACE,
    MOVE_WAITS,      /* it is no member yet */
    MOVE_COPIES,     /* it gets the rows */
    MOVE_CATCHES_UP, /* … and what was written since */
    MOVE_SWITCHES,   /* it is being made a voter */
    MOVE_LEAVES,     /* another takes its place first */
    MOVE_FREES,      /* it is no member any more: its node drops the rows */
};
const char *move_step_name(enum move_step s);

/* now: the configuration in force. copying: rows are being sent to it. */
enum move_step move_step(const struct catalog_replica *m, const struct raft_config *now, bool copying);

/* Does the catalog want a copy that has not got its place yet? */
bool move_comes(const struct catalog_partition *p, const struct raft_config *now);
/* May the move under way be cancelled? ST_NOT_FOUND: none is; ST_DENIED: the members have changed already. */
enum status move_may_cancel(const struct catalog_partition *p, const struct raft_config *now, struct error *err);

/* Settings of the cluster, in the catalog. */
#define MOVES_HELD    "moves-held"    /* "yes": all moves rest */
#define MOVE_RATE     "move-rate"     /* bytes a second that copying may take, in the whole cluster; "": no bound */
#define MOVE_MIN_RATE "move-min-rate" /* … that it takes even if requests suffer; "": it yields to them */
bool moves_held(const struct catalog *c);
/* Is a replica on its way, and is it to wait because moves are paused? */
bool move_is_paused(const struct catalog *c, const struct catalog_partition *p, const struct raft_config *now);
uint64_t move_rate(const struct catalog *c);     /* 0: no bound */
uint64_t move_min_rate(const struct catalog *c); /* likewise */

#endif
