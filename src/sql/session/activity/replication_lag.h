/* replication_lag.h - how far the readers of slots are behind: pg_stat_replication, and the difference of two LSNs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   an LSN is a timestamp, so it rises while nothing is written. Monitors subtract LSNs, and take the result for bytes. So
 *            the binder gives them the bytes of the changes that a slot keeps between the two (sql/bind/expr/lsn_lag.h).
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

/* Where no slot keeps the changes, it gives the plain difference. */
bool replication_lag_bytes(struct call *call, const struct value *arguments, struct value *out);

void replication_lag_put_sender(const struct sql_session *session, struct buf *out); /* answers ASK_SENDERS */
extern const struct function_column sender_columns[];
bool replication_lag_senders(struct call *call, const struct value *arguments, struct set_state *state,
                             struct value *row);

#endif
