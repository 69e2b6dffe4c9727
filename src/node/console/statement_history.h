/* statement_history.h - the last day of each kind of request on a node: its times, and a plan that it ran with.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the shards' counts, and a saved history, arrive as the same records. Times are kept by the minute for an
 *            hour, and then by the hour.
 * Threading: one fiber changes a history, and yields meanwhile. Others of its thread may read it at any time. */
#ifndef CAIRN_NODE_CONSOLE_STATEMENT_HISTORY_H
#define CAIRN_NODE_CONSOLE_STATEMENT_HISTORY_H

#include "base/json.h"
#include "data/request_kinds.h"

/* Zero is empty. */
struct statement_history {
    struct map by_key;
};
void statement_history_deinit(struct statement_history *history);

/* On the shard that owns the kinds: moves what they have counted since the last call into records. */
void statement_history_drain(struct request_kinds *kinds, uint64_t now_ms, struct buf *records);
/* Stops at a malformed record. If the kinds become too many, those that matter least are forgotten. */
void statement_history_add(struct statement_history *history, struct bytes records, uint64_t now_ms);
void statement_history_age(struct statement_history *history, uint64_t now_ms); /* call it every minute */
void statement_history_encode(const struct statement_history *history, struct buf *records);

struct statement_choice {
    const char *user;  /* NULL: all users */
    uint64_t query_id; /* 0: all kinds, without their plans, and with the sum of their times */
    uint64_t since_ms;
};
void statement_history_show(const struct statement_history *history, struct statement_choice choice, struct json *j);

#endif
