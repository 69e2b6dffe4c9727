/* counter.h - counters outside transactions whose values cost no log entry: those of SQL's sequences.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   as data_sequence, and on the same keys. But the partition's leader keeps the sum in memory, and while the counter is in use
 *            its key holds a ceiling (replica/txn/counters.h). After a failover the counter goes on from there. Any other write of the
 *            key sets the counter.
 * Threading: the session's fiber. The session has no open transaction.
 * Errors:    as in data.h. ST_INVALID: the key holds no number, or the sum would overflow. */
#ifndef CAIRN_DATA_TXN_COUNTER_H
#define CAIRN_DATA_TXN_COUNTER_H

#include "data/data.h"

/* Adds delta, which is a multiple of step, and returns the sum. */
enum status data_counter_draw(struct data_session *s, uint32_t table, struct bytes key, int64_t delta, int64_t step,
                              int64_t *out_sum, struct error *err);
enum status data_counter_sum(struct data_session *s, uint32_t table, struct bytes key, int64_t *out_sum,
                             struct error *err);
/* Sets the sum back to `sum` if it still is `drawn_sum`, which the caller's last draw returned. A failure only leaves a gap. */
void data_counter_give_back(struct data_session *s, uint32_t table, struct bytes key, int64_t sum, int64_t drawn_sum);
/* Has the key get the exact sum, for a caller that will copy it. That may fail while others draw, and the copy then has a gap. */
void data_counter_settle(struct data_session *s, uint32_t table, struct bytes key);

/* ---- pauses: for a transaction that replaces the counter. A failover may end one early ---- */

/* As data_counter_draw, but ST_STALE while the counter is paused. */
enum status data_counter_draw_unless_paused(struct data_session *s, uint32_t table, struct bytes key, int64_t delta,
                                            int64_t step, int64_t *out_sum, struct error *err);
/* These two run in the session's open transaction, so a deadlock through them is detected. A pause lasts as long as a lock does. */
enum status data_counter_pause(struct data_session *s, uint32_t table, struct bytes key, struct error *err);
enum status data_counter_await(struct data_session *s, uint32_t table, struct bytes key, bool *out_waited,
                               struct error *err);

#endif
