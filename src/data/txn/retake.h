/* retake.h - lets long work, such as a load or an index build, outlast the loss of its locks.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a silent node may lose its locks, and a transaction that has lost a lock does not commit. That is needed if
 *            the lock guards other keys, as a client's may. A lock that protects only what it covers can be taken again instead.
 * Threading: the session's fiber. Nothing here blocks. */
#ifndef CAIRN_DATA_TXN_RETAKE_H
#define CAIRN_DATA_TXN_RETAKE_H

#include "data/txn/writers.h"

/* A further flag of data_get with a lock, and of data_lock_range. A commit that finds the lock lost waits for it again, and is
 * ST_CONFLICT only if the key or the range has changed. That holds only if the transaction has never locked them without the flag. */
enum { DATA_LOCK_RETAKEN = 1 << 19 };

_Static_assert((int)DATA_LOCK_RETAKEN > (int)DATA_LOCK_WRITTEN, "it follows enum data_lock_flags");

/* The transaction has locked the range with that flag, and has found no key in it that ends with the suffix. It relies on nothing
 * else there, so the commit needs no history to check the range, and other keys may change. */
void txn_found_range_empty(struct data_session *s, uint32_t table, struct data_range range, struct bytes suffix);

/* For locks that do guard something else: the commit calls this once it has them again, and fails with its status. The first of
 * them was granted at `since`. It must not use the session. A transaction has one such check. */
typedef enum status (*retake_check)(void *ctx, hlc_t since, struct error *err);
void txn_check_retaken_locks(struct data_session *s, retake_check check, void *ctx);

/* A patient session waits a minute for a partition that does not answer, since its work would take long to repeat. So do the
 * sessions that are forked from it. */
void data_set_patient(struct data_session *s, bool patient);

#endif
