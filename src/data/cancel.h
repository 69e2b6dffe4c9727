/* cancel.h - lets a statement's cancel and deadline reach the sessions that the node opens to answer it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the shard of both sessions. It does not block. */
#ifndef CAIRN_DATA_CANCEL_H
#define CAIRN_DATA_CANCEL_H

struct data_session;

/* The new session `s` takes the deadline of `asker`, and is cancelled with it. Close `s` first. If `asker` is NULL, nothing happens. */
void data_cancel_with(struct data_session *s, struct data_session *asker);

#endif
