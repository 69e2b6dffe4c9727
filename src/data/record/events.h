/* events.h - events on their way into the record.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   any layer from `data` up notes an event here, and the node's recorder takes them every few seconds. A process has
 *            one recorder at most. Without one, as in the simulator, nothing is kept and nothing is counted for the record.
 * Threading: any thread. Nothing blocks.
 * Bounds:    the events that wait have a bound. Those about partitions have their own, so many elections displace no DDL. */
#ifndef CAIRN_DATA_RECORD_EVENTS_H
#define CAIRN_DATA_RECORD_EVENTS_H

#include "data/record/table.h"
#include "env/env.h"

void record_turn_on(struct env *env);
void record_turn_off(void);
bool record_is_on(void);

/* Sets the row's part, its times and its count. Its texts must hold no value of a user's data; long ones are cut. */
void record_event(struct record_row row);
/* `code` is a SQLSTATE or empty. `reason` is a text of ours, and not an error's message. */
void record_failed_job(uint32_t project, const char *user, const char *database, const char *job, const char *code,
                       const char *reason);

void record_take_events(struct buf *out); /* appends the rows */

#endif
