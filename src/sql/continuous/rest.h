/* rest.h - a continuous view without input writes no checkpoints, until somebody asks how far it has come.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the epoch before a rest writes a *marker* into the view's state, and the job waits for that row as it does for its
 *            sources. A reader of the view's lag writes the time into the marker, and so gets a new checkpoint. A marker stays when
 *            its rest has ended, and counts only beside an old checkpoint.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_CONTINUOUS_REST_H
#define CAIRN_SQL_CONTINUOUS_REST_H

#include "sql/catalog/schema.h"
#include "sql/continuous/state/checkpoint.h"

/* Makes the wake-up due when the database has other definitions than the transaction sees. Does not block. */
void rest_await_schema(struct sql_txn *txn, struct wakeup *wakeup);

bool rest_put_marker(const struct state *state);
void rest_await_marker(const struct state *state); /* right after the commit of that; does not block */
bool rest_is_marker(struct bytes state_prefix, struct bytes key);

/* Wakes the resting views among the objects, and waits up to a second for their checkpoints. It works beside the transaction.
 * Returns the newest checkpoint of each object, in the arena; it is zero for one that has never rested, or could not be read. */
const struct checkpoint *rest_interrupt(struct sql_txn *txn, const struct relation *const *objects, size_t count,
                                        struct arena *arena);

#endif
