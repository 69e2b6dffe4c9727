/* recorded_waits.h - samples what the sessions of all protocols wait for, and finds who is in their way.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a waiter's row names the transaction at the head of its chain of waits. That transaction's own node records whose it
 *            is, and the reader joins the two. So no node asks another about its sessions. */
#ifndef CAIRN_SQL_SESSION_ACTIVITY_RECORDED_WAITS_H
#define CAIRN_SQL_SESSION_ACTIVITY_RECORDED_WAITS_H

#include "data/record/table.h"

struct data;
struct sql_engine;

/* Once a second, on the engine's shard; it does not block. Sessions in a lock's queue go to `out_queued`, with their transactions. */
void recorded_waits_sample(struct sql_engine *engine, uint64_t now_ms, struct record_table *out,
                           struct record_table *out_queued);

/* Blocks for two seconds at most. Adds the rows of `queued` that are of this project to `out`, with their blockers as far as the
 * leaders tell them. `data` is NULL if the project is not served here. */
void recorded_waits_find_blockers(struct data *data, uint32_t project, const struct record_table *queued,
                                  struct record_table *out);

#endif
