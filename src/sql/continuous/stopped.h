/* stopped.h - tells the readers of a continuous view that an error has stopped it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the error is stored with the number of the checkpoint that it followed. It counts until there is a later one, so
 *            nothing has to remove it.
 * Threading: the session's fiber.
 * Errors:    false, with the error in err. */
#ifndef CAIRN_SQL_CONTINUOUS_STOPPED_H
#define CAIRN_SQL_CONTINUOUS_STOPPED_H

#include "sql/catalog/schema.h"

struct sql_txn;
struct state;

/* Writes in a job's open transaction. */
bool stopped_view_note(struct sql_txn *txn, uint32_t oid, uint64_t job, const struct sql_error *cause,
                       struct sql_error *err);

/* In an epoch: whether the view has stopped after this checkpoint, because of one of its records. */
bool stopped_view_is_at_record(const struct state *state, uint64_t checkpoint, bool *out);

/* For a statement that reads a continuous view. If that or a view that it reads has stopped, warns or fails, as its option says. */
bool stopped_view_check(struct sql_txn *txn, const struct relation *view, struct sql_error *err);

#endif
