/* promises.h - the coordinator's side of promises, by which a partition that a commit only checks logs nothing.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   replica/txn/promises.c has the argument, and model/txn/txn_promise.h the messages. A commit that relies on a promise is
 *            stamped within its time, and its RELEASEs tell the outcome. A session that is granted a lock reads above the floor
 *            that came with it.
 * Threading: the session's fiber. Nothing here blocks. */
#ifndef CAIRN_DATA_TXN_PROMISES_H
#define CAIRN_DATA_TXN_PROMISES_H

#include "data/data.h"

/* `s` goes on under the locks that `holder` has been granted. */
void data_share_floor(struct data_session *s, const struct data_session *holder);

/* ---- for the rest of data/ ---- */

struct call;
struct key_checks;
struct point;
struct table_ref;
struct txn;
struct txn_header;

/* No later read of the session is answered at an earlier time. */
void session_raise_floor(struct data_session *s, hlc_t floor);

bool promises_are_given(const struct txn *t, const struct table_ref *table);
/* Whether the key's checks stay true for as long as its lock is held. */
bool promise_covers(const struct key_checks *checks);
/* Fills in the CONFIRM that asks the partition which has `at` to promise these items. */
void promise_build_call(struct txn *t, const struct table_ref *table, const struct point *at, struct bytes items,
                        struct call *out);
/* Notes how the commit has ended, for the RELEASEs of the transaction and of those that have lent it locks. */
void promises_note_outcome(struct txn *t, enum status st, hlc_t commit_ts);
void promises_fill_release(const struct txn *t, struct txn_header *header);

#endif
