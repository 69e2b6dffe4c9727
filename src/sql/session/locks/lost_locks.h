/* lost_locks.h - a constraint that is violated after a lock was lost is reported as a conflict.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   programs lock a row, and compute a key from it, such as the next number of an invoice. If a failover loses that lock,
 *            its next holder computes the same key. The first transaction can't commit any more, but it may meet the duplicate
 *            before it learns that. A program retries after a conflict, whereas it believes a violation.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_SESSION_LOCKS_LOST_LOCKS_H
#define CAIRN_SQL_SESSION_LOCKS_LOST_LOCKS_H

struct sql_txn;
struct sql_error;

/* Replaces an error of class 23, unless the transaction's locks are confirmed. That takes time for each lock, so call it only for
 * an error that ends the transaction. */
void lost_locks_explain(struct sql_txn *txn, struct sql_error *err);

#endif
