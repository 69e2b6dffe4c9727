/* memory_wait.h - a statement that has failed because others hold the node's memory waits for its turn.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a large message queues before it runs (wire/admission.h), but a short statement shows only later that it needs large
 *            values. It then gives up what it holds, so that those before it can end, and starts again when there is room.
 * Deadlocks: its transaction may hold a lock that they want. So in a transaction it waits only while memory is seen to be given
 *            back, or a large commit is under way.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_SESSION_MEMORY_WAIT_H
#define CAIRN_SQL_SESSION_MEMORY_WAIT_H

#include "sql/catalog/txn/txn.h"

/* Of one statement. It begins zeroed. */
struct memory_wait {
    size_t bytes_before; /* of the node's values, when the attempt began */
    uint64_t failures_before;
    uint64_t deadline_ns;
    unsigned failures_with_room;
};

void memory_note_attempt(struct sql_txn *txn, struct memory_wait *wait);
/* After the failed attempt has been rolled back: whether it may have failed only for what others hold. */
bool memory_was_held_by_others(struct sql_txn *txn, struct memory_wait *wait, const struct sql_error *err);
/* False if the statement is to fail: with `err` as it was, or as a cancel has set it. */
bool memory_wait_for_room(struct sql_txn *txn, struct memory_wait *wait, struct sql_error *err);

#endif
