/* lock_registration.h - gives a transaction a shared lock from outside its fiber, so that another can wait for its end.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   such a wait is like any other: it is shown, it times out, and its deadlocks are found. The holder's commit does not
 *            confirm the lock.
 * Threading: the transaction's shard. Nothing here blocks or needs a fiber. */
#ifndef CAIRN_DATA_TXN_LOCK_REGISTRATION_H
#define CAIRN_DATA_TXN_LOCK_REGISTRATION_H

#include "data/data.h"

struct lock_registration;

uint64_t txn_owner_id(const struct data_session *s); /* 0 if no transaction is open */

/* Sends the request, as if it had been made under that number of savepoint_locks.h. Returns NULL if the transaction is committing. If it
 * is waiting for a lock, it may lose its place in that queue. */
struct lock_registration *lock_registration_new(struct data_session *s, uint32_t table, struct bytes key,
                                                uint64_t savepoint);
bool lock_registration_is_answered(const struct lock_registration *registration); /* also if it has failed */
/* Once the transaction has ended. */
void lock_registration_free(struct lock_registration *registration);

#endif
