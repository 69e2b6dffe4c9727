/* recent_runs.h - what each kind of request has done since the recorder last asked.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   requests count here, without encoding anything. Every few seconds the counts become rows of the record.
 * Ownership: an entry keeps its kind alive until it is drained.
 * Threading: the shard's loop. Nothing blocks. */
#ifndef CAIRN_DATA_RECENT_RUNS_H
#define CAIRN_DATA_RECENT_RUNS_H

#include "base/run_times.h"
#include "data/record/table.h"
#include "data/request_kinds.h"
#include "env/fiber_times.h"

struct env;

/* The runs of one kind with one plan, or its failures with one code. */
struct recent_runs {
    struct link link;
    struct recent_runs *next_of_kind;
    struct counted_kind *kind;
    uint64_t plan_id, first_ms;
    char code[32];      /* empty: they succeeded */
    const char *reason; /* a literal that says more than the code; or NULL */
    char database[64];  /* SQL sets it */

    struct run_times times;
    struct fiber_times spent;
    struct request_work work;
    struct buf reads, plan, timed_plan; /* mostly empty */
};

/* NULL: nothing is recorded, or there are too many entries. `code` is NULL for success, and must hold no text of a client. */
struct recent_runs *recent_runs_of(struct request_kinds *kinds, struct counted_kind *kind, struct env *env,
                                   uint64_t plan_id, const char *code, const char *reason);
/* Of many kinds, those that took the least time are added up as one. `out` may be NULL. */
void recent_runs_drain(struct request_kinds *kinds, uint32_t project, uint64_t now_ms, struct record_table *out);

#endif
