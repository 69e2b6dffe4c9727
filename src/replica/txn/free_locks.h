/* free_locks.h - a leader's answer to TXN_OP_LOCK_FREE (model/txn/txn_free_locks.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the store's shard. */
#ifndef CAIRN_REPLICA_FREE_LOCKS_H
#define CAIRN_REPLICA_FREE_LOCKS_H

#include "replica/replica.h"
#include "replica/txn/lock_table.h"

struct free_locks_request {
    struct replica *replica;
    struct lock_table *table;
    struct lock_owner *owner;
    hlc_t now;        /* the partition's time */
    uint64_t came_ns; /* when the request arrived */
    struct txn_header header;
    struct reader body; /* after the header */
};

/* Appends the op's result. It stops before a key whose holder has lapsed or is ending; ST_LOCKED if it has locked none by
 * then. ST_INVALID: the op is malformed. */
enum status free_locks_answer(const struct free_locks_request *request, struct buf *out);

#endif
