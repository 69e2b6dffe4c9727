/* read_guards.h - guards that must hold at a statement's snapshot, and no longer.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a change after a snapshot does not concern what is read at that snapshot. So if such a read is refused for a read guard,
 *            the guarded key is read at the snapshot too, and the statement goes on if the guard held then. That begins only once the
 *            transaction accepts COMPATIBLE_ALL, as a change from before the statement may have taken a right away.
 *            txn.c and fetch.c have the code.
 * Threading: the session's fiber. Nothing here blocks. */
#ifndef CAIRN_DATA_TXN_READ_GUARDS_H
#define CAIRN_DATA_TXN_READ_GUARDS_H

#include "data/data.h"

/* As data_guard. Whoever locks or writes what the key describes needs that one too. */
void data_guard_read(struct data_session *s, uint32_t table, struct bytes key, uint64_t version, hlc_t read_at);
/* The reads since this txn_savepoint, or since 0, have ended. A SERIALIZABLE transaction that writes checks their guards at its commit. */
void txn_end_read_guards(struct data_session *s, uint64_t savepoint);

#endif
