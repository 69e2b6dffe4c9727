/* replication_lag.h - how far the readers of slots are behind: pg_stat_replication, and the difference of two LSNs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   an LSN is a timestamp, so it rises while nothing is written. Monitors subtract LSNs, and take the result for bytes. So once
 *            a statement has read the current LSN, the slots or the senders (sql_run.has_read_lsns), its differences are the bytes of the
 *            changes that a slot keeps between the two. Where no slot keeps those, and in all other statements, they stay plain differences.
 * Threading: the session's fiber, except for replication_lag_put_sender. */
#ifndef CAIRN_SQL_SESSION_ACTIVITY_REPLICATION_LAG_H
#define CAIRN_SQL_SESSION_ACTIVITY_REPLICATION_LAG_H

#include "scalar/func/func.h"

struct sql_session;

/* How far a stream has come, for pg_stat_replication. */
enum reply_stage { STAGE_WRITE, STAGE_FLUSH, STAGE_REPLAY, REPLY_STAGES };
struct replication_sender {
    const char *slot;
    bool has_caught_up; /* at some time */
    uint64_t sent_lsn;
    struct {
        uint64_t lsn;            /* that the client has reported, or 0 */
        int64_t behind_since_us; /* since then it has lacked a change that was sent; 0: it has all */
    } stages[REPLY_STAGES];
    int64_t replied_us; /* 0: it has not */
};

bool replication_lag_measure(struct sql_context *context, uint64_t low, uint64_t high,
                             uint64_t *bytes); /* for lsn_distance_register */

void replication_lag_put_sender(const struct sql_session *session, struct buf *out); /* answers ASK_SENDERS */
extern const struct function_column sender_columns[];
bool replication_lag_senders(struct call *call, const struct value *arguments, struct set_state *state,
                             struct value *row);

#endif
