/* release.h - a client that has heard of its transaction's end finds its locks free, and so does whoever it tells.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   locks are released by requests that nobody waits for. That is enough where the leader knows that the transaction is
 *            ending (replica/txn/holders.c), which covers the partitions that a commit visits. A front end waits for the other
 *            releases, such as those of a rollback, before it answers.
 * Threading: the session's shard. Only data_await_releases blocks, and needs a fiber. */
#ifndef CAIRN_DATA_TXN_RELEASE_H
#define CAIRN_DATA_TXN_RELEASE_H

#include "data/data.h"

/* Waits for those of the session, and of the sessions that share its client (deadlock.h), until a second after the last was sent. */
void data_await_releases(struct data_session *s);

/* ---- for the rest of data/ ---- */

struct call;
struct point;
struct releases;
struct txn;

void release_sites(struct data_session *s, struct txn *t); /* the session's transaction has ended */
/* As call_send_up_to, for a request that data_await_releases is to wait for. */
void release_send(struct data_session *s, struct call *c, const struct point *end);
void releases_share(struct data_session *s, struct data_session *first);
void releases_unref(struct releases *releases); /* NULL is fine */

#endif
