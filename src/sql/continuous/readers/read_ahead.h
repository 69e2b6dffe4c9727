/* read_ahead.h - runs a read of the key-value model in a fiber of its own, while the caller works on what it has read before.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the caller's fiber, and one more on the same shard.
 * Errors:    none. If the read fails, the caller repeats it and so learns why. */
#ifndef CAIRN_SQL_CONTINUOUS_READERS_READ_AHEAD_H
#define CAIRN_SQL_CONTINUOUS_READERS_READ_AHEAD_H

#include "data/data.h"

struct read_ahead;

/* With the rights of `session`, and outside its transaction. The body is copied. Lets other fibers run. */
struct read_ahead *read_ahead_start(struct data_session *session, uint32_t table, uint16_t opcode, struct bytes body);
/* Waits for the read, and frees it. False if it has failed, or `session` has been cancelled meanwhile. */
bool read_ahead_finish(struct read_ahead *ahead, struct data_session *session, struct buf *out_answer);
void read_ahead_abandon(struct read_ahead *ahead); /* does not block; NULL is fine */

#endif
