/* writers.h - asks who has written a key, or is about to.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's fiber, in an open transaction.
 * Errors:    as in data.h. */
#ifndef CAIRN_DATA_TXN_WRITERS_H
#define CAIRN_DATA_TXN_WRITERS_H

#include "data/data.h"

/* Further flags of data_get with a lock. With the first two, the value counts as read without one. */
enum data_lock_flags {
    DATA_LOCK_NOT_KEPT = 1 << 16,    /* it only waits until the lock could be granted */
    DATA_LOCK_UNCONFIRMED = 1 << 17, /* the lock makes others wait, but the transaction may commit after losing it */
    DATA_LOCK_WRITTEN = 1 << 18,     /* also lock a key that the transaction has written without a lock */
};

/* As data_put, or with NULL as data_delete. But it is no conflict, at any isolation level, that another transaction has written the
 * key since the snapshot. */
enum status data_overwrite(struct data_session *s, uint32_t table, struct bytes key, const struct bytes *value,
                           struct error *err);

/* The number, as txn_savepoint counts, of the transaction's first write of the key since txn_mark; 0 if there is none. */
enum status txn_first_write_since_mark(struct data_session *s, uint32_t table, struct bytes key, uint64_t *out,
                                       struct error *err);
bool txn_only_deleted_since_mark(const struct data_session *s); /* does not block */
/* Whether the transaction's last write of the key has deleted it. */
enum status txn_has_deleted(struct data_session *s, uint32_t table, struct bytes key, bool *out, struct error *err);

/* Deletions, deferred writes and messages to streams count. */
bool txn_has_written_since(const struct data_session *s, uint64_t savepoint);
bool txn_has_written(const struct data_session *s); /* false if no transaction is open; does not block */

#endif
