/* levels.h - simulated clients that read at every level of consistency, and whether each level keeps its promises.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   beside the clients of client.h, some processes each write two keys of one slot in turn: a = 1, b = 1, a = 2, b = 2, …;
 *            so how much of this *row* of writes a reader has seen is one number. All read all rows, at a level that changes now and
 *            then, through any node, and take the token of their session along.
 * Checked:   what SIM_CHECKS names, with each read, against all that was written and acknowledged in the run; and so is each receipt. A
 *            level that does not keep what it promises is a finding. What the others fail is counted: a check that never fails proves
 *            nothing.
 * Weak:      a write that was answered before it was durable may be lost: it counts as asked for, and is made once more, strongly. The
 *            first one must not come after that.
 * Unknown:   after a write whose outcome is unknown the writer begins a new row, under other names.
 * Modes:     the default table may be replicated in any way that orders writes. All keep the same, with one exception: an asynchronous one that
 *            has lost writes with a leader keeps only convergence, and is counted apart. In a multi table what a reader gets depends on
 *            how many replicas the writer has asked, too, so a run keeps to one group of levels whose promises hold among each other.
 *            Sessions at session, monotonic and bounded also make requests at level one, which those have to cope with.
 *            Where replicas agree on each write first (conflicts paxos) all levels give the same: the strongest.
 * Ownership: as client.h. */
#ifndef CAIRN_SIM_LEVELS_H
#define CAIRN_SIM_LEVELS_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "sim/world/world.h"

enum sim_check {
    CHECK_OWN_WRITES,  /* a session reads what it has written */
    CHECK_MONOTONIC,   /* … and nothing older than what it has read */
    CHECK_CAUSAL,      /* … nor than what had been read by whoever wrote what it has read: writes follow reads */
    CHECK_PREFIX,      /* two keys of a slot, read together, are as they were at one moment */
    CHECK_BOUND,       /* what was acknowledged before the read, or so long before, is there */
    CHECK_RECEIPT,     /* what the receipt says is true */
    CHECK_ACROSS,      /* keys of several slots, read together, are as they were at one moment: nobody promises that */
    CHECK_WRITE_ORDER, /* monotonic writes: a write replaces its writer's previous one */
    CHECK_AGREEMENT,   /* of a key that all write, each value has one successor */
    CHECK_DURABLE,     /* by its receipt a write is on two disks; raft_watch.h checks those that a leader waits for */
    CHECK_CONVERGED,   /* after a quiet time all reads of a key give the same, at every level and node */
    CHECK_AT_ONCE,     /* … and those of one level do as soon as its last write is acknowledged */
    SIM_CHECKS
};
enum { SIM_LEVELS = 9, SIM_QUORUMS = 7 /* the levels of multi tables */, SIM_LEVELS_ALL = SIM_LEVELS + SIM_QUORUMS };
enum { SIM_MAJORITY = SIM_LEVELS + 3 }; /* the level `quorum` */
/* The ordinary clients read at a level, too, which their seed chose: so their history (history.h) is linearizable, or need not be. */
struct sim_levels_runs {
    uint64_t judged, not_linearizable;
};
const char *sim_check_name(enum sim_check c);
const char *sim_level_name(unsigned level);

struct sim_levels_counters {
    uint64_t writes, rows, reads, sessions;
    uint64_t weak; /* writes that were answered before they were durable */
    uint64_t checked[SIM_LEVELS_ALL][SIM_CHECKS], failed[SIM_LEVELS_ALL][SIM_CHECKS];
    struct sim_levels_runs runs[SIM_LEVELS];
};

/* How the table is replicated. */
enum sim_mode {
    MODE_RAFT,
    MODE_SYNC,
    MODE_SEMI_SYNC,
    MODE_ASYNC,
    MODE_ASYNC_LOST /* writes were lost */,
    MODE_MULTI,
    MODE_PAXOS,
    SIM_MODES
};

const char *sim_mode_name(enum sim_mode mode);
bool sim_level_promises(enum sim_mode mode, unsigned level, enum sim_check c);
bool sim_level_given(enum sim_mode mode, unsigned level); /* do such tables have it? */
bool sim_quorum_is_majority(unsigned level);              /* of any number of replicas */
bool sim_level_linearizable(enum sim_mode mode, unsigned level);

struct sim_levels_options {
    const char (*addresses)[32];
    const unsigned *address_count;
    enum sim_mode mode;
    bool clocks_right; /* else a write at level one may lose to its writer's previous one, and sessions make none */
    FILE *history;     /* a JSON object a line for each operation; NULL: none */
};

struct sim_levels;
struct sim_levels *sim_levels_new(struct world *w, const struct sim_levels_options *options);
/* From now on nobody begins anything; done when all that was under way is over. */
void sim_levels_finish(struct sim_levels *all);
bool sim_levels_finished(const struct sim_levels *all);
const char *sim_levels_finding(const struct sim_levels *all); /* NULL: none */
const struct sim_levels_counters *sim_levels_counters(const struct sim_levels *all);
/* When they have finished and the cluster is whole: runs the world through a quiet time, then has them read. Did all see the same? */
bool sim_levels_converge(struct sim_levels *all);

#endif
