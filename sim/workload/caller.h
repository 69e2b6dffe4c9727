/* caller.h - the connection and the timers of a workload's client, which has one RESP command under way at a time.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   caller_rest ──► wake ──► caller_begin ──► ready ──► caller_send ──► reply ──► caller_send again, or caller_rest
 *                                 └────────── refused, closed or timed out ─────► lost ──► caller_rest
 *
 * Purpose:   a workload decides what to ask and judges the replies; this connects, times out, and records the history.
 * Ownership: embedded in the workload's client, which must outlive the run; nothing to release.
 * Threading: events run on the client's own simulated machine. */
#ifndef CAIRN_SIM_CALLER_H
#define CAIRN_SIM_CALLER_H

#include "sim/check/history_line.h"
#include "sim/workload/reply.h"
#include "sim/world/world.h"

struct caller_reply {
    struct bytes raw;
    const struct token *tokens;
    size_t count;
};

struct caller_events {
    void (*wake)(void *ctx);
    void (*ready)(void *ctx);
    void (*reply)(void *ctx, const struct caller_reply *reply); /* borrowed for the call */
    void (*lost)(void *ctx);                                    /* the connection is closed already */
};

struct caller {
    struct history_line line; /* the workload sets it before caller_start */
    bool table_chosen;        /* the workload sets it; cleared when the connection ends */
    struct world *world;
    const struct caller_events *events;
    void *ctx;
    struct env_loop *loop;
    struct env_stream *stream;
    struct env_timer timer; /* the end of a rest, or the timeout */
    struct buf in;
    bool busy; /* between caller_begin and caller_rest */
};

/* Starts a machine named `host`; the first wake follows. */
void caller_start(struct caller *c, struct world *w, const char *host, const struct caller_events *events, void *ctx);
/* Begins a step, on the open connection or else on a new one to `address`. */
void caller_begin(struct caller *c, const char *address, uint64_t timeout_ns);
void caller_send(struct caller *c, struct bytes command); /* inline, with its CR LF */
void caller_rest(struct caller *c, uint64_t ns);          /* ends the step, if there is one */
void caller_hang_up(struct caller *c);                    /* no event follows from it */

#endif
