/* followed.h - has the rows that an index's entries name come along with the entries.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   only about time. The transaction keeps the rows that came with its last such read, and a data_get of them at the same
 *            snapshot and in the same order sends nothing. It heeds the transaction's writes and notes its reads as always.
 * Threading: the session's fiber. Nothing here blocks. */
#ifndef CAIRN_DATA_TXN_FOLLOWED_H
#define CAIRN_DATA_TXN_FOLLOWED_H

#include "data/data.h"
#include "model/txn/txn_follow.h"

/* The values that are read next are entries whose rows the caller will get from the same table. It holds for the session's next data_get or
 * data_next, during which `follow` is borrowed. It does nothing outside a transaction. */
void txn_follow_next_read(struct data_session *s, const struct txn_follow *follow);

#endif
