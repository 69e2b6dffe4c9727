/* intake.h - back-pressure on a client's input that does not deadlock with the client.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a front end pauses its input while its answers are not read. But many clients read only once they have sent a whole
 *             pipeline. So while a paused client takes no output, the intake reads on, into a *backlog*. It later hands that to the
 *             front end in pieces, as the socket would have. A client that does read is held back by its socket alone.
 * Bounds:     a backlog grows only while a quarter of the budget is free. If the client then takes nothing for INTAKE_PATIENCE_NS,
 *             or the budget evicts the backlog, the intake *overflows*. It discards the backlog and all later input, so that the
 *             client finishes sending, and gets to read its answers and the reason.
 * Ownership:  the front end still writes to the stream, and closes it. It may free the intake inside any event.
 * Threading:  the stream's loop. No event is called from inside these functions.
 * Invariants: 1. The front end gets a prefix of the input, in order. It gets an orderly end only after all of the input.
 *             2. After an overflow, `drained` is called again and again while no output is queued. */
#ifndef CAIRN_WIRE_INTAKE_H
#define CAIRN_WIRE_INTAKE_H

#include "env/env.h"
#include "wire/budget.h"

#define INTAKE_PATIENCE_NS (20 * NS_PER_S)

struct intake;

/* In place of env_stream_set_events. `drained` is required, and may be called without a cause. `budget` may be NULL. */
struct intake *intake_new(struct env_stream *stream, struct budget_share *budget,
                          const struct env_stream_events *events, void *ctx);
void intake_free(struct intake *in); /* does not touch the stream */
void *intake_context(const struct intake *in);

void intake_set_paused(struct intake *in, bool paused); /* in place of env_stream_pause and env_stream_resume */
bool intake_is_paused(const struct intake *in);
size_t intake_backlog_bytes(const struct intake *in);
/* When the backlog last grew or overflowed; 0: never. A client that was still sending then was not idle. */
uint64_t intake_active_ns(const struct intake *in);
/* NULL, or why no more input will come. The front end finishes what it has begun, tells its client, and closes. */
const char *intake_overflow(const struct intake *in);

#endif
