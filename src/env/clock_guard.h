/* clock_guard.h - the wall clock, as far as it can be trusted.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   timestamps never go back and they expire keys, so one reading of a clock that has jumped a day ahead does lasting harm,
 *            and the failure detector needs seconds to notice. A step beyond CLOCK_BOUND_MS is therefore on probation: meanwhile, and
 *            for as long as the node is fenced, time continues from before the step by the monotonic clock (holdover).
 *            A step is adopted only when a majority of the cluster's clocks supports it (clock_guard_agree). That holds for a
 *            step back too: timestamps would stand still, and a time to live that is counted from them would end early.
 *            The time that a node was down counts as a step: it starts in holdover from the last time on its disk.
 *            A slow drift is followed until the node is fenced for it; then the guard goes to the majority's time.
 * Ownership: the caller's memory; nothing to release.
 * Threading: one for each shard. */
#ifndef CAIRN_ENV_CLOCK_GUARD_H
#define CAIRN_ENV_CLOCK_GUARD_H

#include "env/env.h"

#define CLOCK_BOUND_MS     500                    /* a node whose wall clock is further from the others' is fenced */
#define CLOCK_PLAUSIBLE_MS (30 * UINT64_C(60000)) /* less than the error of a wrong time zone */
#define CLOCK_FENCED_TEXT  "this node is fenced because its clock is more than 500 ms off: use another node"

struct clock_guard {
    struct env *env;
    uint64_t probation_ns;
    uint64_t wall_ms, at_ns; /* the last trusted reading, and the monotonic clock then */
    uint64_t trust_ns;       /* when the probation ends; 0: there is none */
    bool has_peers;          /* the cluster has other nodes, so there is somebody to ask about a step */
    bool starting;           /* in holdover from the time on disk: no reading of this start has been trusted yet */
    bool fenced;             /* the other nodes' clocks outvote this one: it must not lead or coordinate */
};

void clock_guard_init(struct clock_guard *g, struct env *env, uint64_t probation_ns);
uint64_t clock_guard_wall_ms(struct clock_guard *g);
uint64_t clock_guard_wall_us(struct clock_guard *g);
/* At start: the other nodes' clocks showed at most wall_ms at at_ns. If this one is ahead of that beyond the bound, it has stepped. */
void clock_guard_compare(struct clock_guard *g, uint64_t wall_ms, uint64_t at_ns);
/* At start, in a cluster of several nodes: nothing is trusted but what the next three functions tell. */
void clock_guard_start_in_doubt(struct clock_guard *g);
void clock_guard_resume(struct clock_guard *g, uint64_t disk_ms); /* a store has this time on its disk; 0: none */
/* At at_ns the clocks of a majority had reached lowest_ms, and those of a majority had not passed highest_ms. */
struct clock_agreement {
    uint64_t lowest_ms, highest_ms, at_ns;
};
/* Ignored while a step is on probation. */
void clock_guard_agree(struct clock_guard *g, struct clock_agreement majority);
/* A request has to be served, perhaps by a node that can't reach a majority. If it is still starting, it trusts its own
 * clock, provided that this is at most CLOCK_PLAUSIBLE_MS past the time on its disk. */
void clock_guard_needed(struct clock_guard *g);
/* Does the time in use wait for clock_guard_agree? */
bool clock_guard_in_doubt(struct clock_guard *g);
/* The failure detector's verdict. Lifting the fence ends a probation. */
void clock_guard_fence(struct clock_guard *g, bool fenced);

#endif
