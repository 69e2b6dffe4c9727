/* fiber_times.h - where the time of the current fiber has gone, for the log of slow requests and for EXPLAIN ANALYZE.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    time that a fiber runs counts as TIME_CPU, and time that it is suspended as TIME_OTHER, until the code that has
 *             waited says what for. So the kinds add up to the time that has passed, and nothing reads a clock for this.
 * Threading:  all calls need a fiber. */
#ifndef CAIRN_ENV_FIBER_TIMES_H
#define CAIRN_ENV_FIBER_TIMES_H

#include "base/bytes.h"

enum time_kind {
    TIME_LOCKS,     /* getting locks, and waiting for the commits of others */
    TIME_CONSENSUS, /* writes, until a majority has them on disk */
    TIME_DISK,      /* reads from this node's replicas that were not answered at once; temporary files */
    TIME_NODES,     /* reads from other nodes, and the parts of a query that run elsewhere */
    TIME_CPU,       /* also on a worker thread */
    TIME_OTHER,     /* sleeps, the client, and the turns of other fibers */
    TIME_KINDS
};
const char *time_kind_name(enum time_kind kind);

struct fiber_times {
    uint64_t ns[TIME_KINDS];
};

/* Only differences mean something: fiber_times_since gives that to an earlier result of fiber_times. */
struct fiber_times fiber_times(uint64_t now_ns);
struct fiber_times fiber_times_since(const struct fiber_times *before, uint64_t now_ns);
void fiber_times_describe(const struct fiber_times *times, struct buf *out); /* appends " locks_ms=12 …" */

/* Around a wait. What was waited since the mark, and has no kind yet, gets this one. */
uint64_t fiber_wait_begin(void);
void fiber_wait_end(uint64_t mark, enum time_kind kind);
void fiber_suspend_as(enum time_kind kind, uint64_t timeout_ns); /* fiber_suspend_for between the two */

#endif
