/* clock_guard.h - the wall clock, as far as it can be trusted.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   timestamps never go back and they expire keys, so one reading of a clock that has jumped a day ahead does lasting harm,
 *            and the failure detector needs seconds to notice. A step beyond CLOCK_BOUND_MS is therefore on probation: meanwhile, and
 *            for as long as the node is fenced, time continues from before the step by the monotonic clock (holdover).
 *            docs/internals/failure-detection.md.
 * Ownership: the caller's memory; nothing to release.
 * Threading: one for each shard. */
#ifndef CAIRN_ENV_CLOCK_GUARD_H
#define CAIRN_ENV_CLOCK_GUARD_H

#include "env/env.h"

#define CLOCK_BOUND_MS    500 /* a node whose wall clock is further from the others' is fenced */
#define CLOCK_FENCED_TEXT "this node is fenced because its clock is more than 500 ms off: use another node"

struct clock_guard {
    struct env *env;
    uint64_t probation_ns;
    uint64_t wall_ms, at_ns; /* the last trusted reading, and the monotonic clock then */
    uint64_t trust_ns;       /* when the probation ends; 0: there is none */
    bool fenced;             /* the other nodes' clocks outvote this one: it must not lead or coordinate */
};

void clock_guard_init(struct clock_guard *g, struct env *env, uint64_t probation_ns);
uint64_t clock_guard_wall_ms(struct clock_guard *g);
/* At start: the other nodes' clocks showed at most wall_ms at at_ns. If this one is ahead of that beyond the bound, it has stepped. */
void clock_guard_compare(struct clock_guard *g, uint64_t wall_ms, uint64_t at_ns);
/* The failure detector's verdict. Lifting the fence ends a probation. */
void clock_guard_fence(struct clock_guard *g, bool fenced);

#endif
