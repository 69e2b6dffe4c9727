/* late_options.h - changes the options of a transaction that has only locked so far.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   SQL's LOCK begins a transaction, but its isolation level and its time are open until the first query.
 * Threading: the session's fiber. It does not block. */
#ifndef CAIRN_DATA_TXN_LATE_OPTIONS_H
#define CAIRN_DATA_TXN_LATE_OPTIONS_H

#include "data/data.h"

/* The transaction forgets its snapshot, and keeps its locks. */
void txn_set_options(struct data_session *s, struct txn_options options);

#endif
