/* transaction.h - Kafka's transactions: what the cluster knows of each transactional.id.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a producer is told its offsets before it commits, so its records are appended at once, and readers stop before them.
 *            The end is one commit of the markers, the consumers' offsets and the producer's state. Any node serves any call.
 * Threading: the session's fiber, outside a transaction unless a function says otherwise.
 * Errors:    as in data/data.h. A verdict counts only with ST_OK. Every call may be repeated after an unknown outcome. */
#ifndef CAIRN_TOPIC_TRANSACTION_H
#define CAIRN_TOPIC_TRANSACTION_H

#include "base/arena.h"
#include "topic/transaction_row.h"

enum { TRANSACTION_TIMEOUT_MAX_MS = 3600 * 1000, TRANSACTION_PARTS_MAX = 4096 /* partitions and groups */ };

enum transaction_verdict {
    VERDICT_DONE,
    VERDICT_FENCED,           /* a newer producer has the id, or the transaction has timed out */
    VERDICT_UNKNOWN_PRODUCER, /* the id has been forgotten, or never had this producer */
    VERDICT_WRONG_STATE,
    VERDICT_SEND_AGAIN /* the request may be a late one; it counts if it comes again on the same connection */
};

struct transaction_call {
    struct data_session *session;
    struct bytes id;
    struct producer_epoch producer;
    uint64_t connection; /* a random number for the client's connection, from FIRST_CONNECTION on */
    enum transaction_verdict verdict;
};

/* An id takes the grant of the consumer group with that name. ST_INVALID: it is no such name. Does not block. */
enum status transaction_authorize(struct data_session *s, struct bytes id, struct error *err);

/* Aborts what is open, fences earlier producers, and sets call->producer. That has a negative id for a producer that starts. */
enum status transaction_init(struct transaction_call *call, uint32_t timeout_ms, struct error *err);
/* Begins a transaction if none is open. The caller has checked the grants on the parts. ST_TOO_LARGE. */
enum status transaction_add(struct transaction_call *call, const struct transaction_part *parts, size_t count,
                            struct error *err);
/* In the transaction that goes on to call pending_offset_put, if the verdict allows that. */
enum status transaction_admit_offsets(struct transaction_call *call, struct bytes group_id, uint64_t *out_deadline_ms,
                                      struct error *err);
enum status transaction_end(struct transaction_call *call, bool commits, struct error *err);

/* ST_NOT_FOUND. */
enum status transaction_describe(struct data_session *s, struct bytes id, struct arena *arena,
                                 struct transaction_row *out, struct error *err);
/* For each id that the session may use, until `each` returns false. It may block. */
enum status transaction_each(struct data_session *s,
                             bool (*each)(void *ctx, struct bytes id, const struct transaction_row *row), void *ctx,
                             struct error *err);

/* Aborts the id's transaction if its time is up. Whoever waits for it may call this, as it works in a session of the node's. */
enum status transaction_expire(struct data *d, struct bytes id, struct error *err);

#endif
