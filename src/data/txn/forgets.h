/* forgets.h - the FORGETs that a shard owes to deciders. They ride on its next op for the same partition.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   nobody waits for a FORGET, so under load it need not cost a message and a logged op. But a partition is split, merged or
 *            dropped only once its decisions are gone, so what no op has delivered within 60 ms goes in one op of its own.
 * Errors:    none. A decision whose FORGET is lost is found by its leader, as that of a dead coordinator is.
 * Threading: the shard. Nothing here needs a fiber. */
#ifndef CAIRN_DATA_FORGETS_H
#define CAIRN_DATA_FORGETS_H

#include "model/txn/txn_op.h"

struct call;
struct data;
struct forgets;

struct forgets *forgets_new(struct data *d);
void forgets_free(struct forgets *f);

/* All other participants of the attempt must have been resolved. */
void forgets_add(struct data *d, const struct txn_address *decider, uint64_t attempt);
void forgets_send_now(struct data *d, const struct txn_address *decider, uint64_t attempt);

/* For every write: before it is submitted, and when it has ended. */
void forgets_attach(struct data *d, struct call *c);
void forgets_note_answer(struct data *d, const struct call *c);

#endif
