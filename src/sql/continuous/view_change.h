/* view_change.h - what DDL must know, and do, to change a continuous view that has state.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   `old` is a view as it is stored. `view` is the definition that it is to get, and need not be stored yet.
 * Threading: the session's fiber.
 * Errors:    false, with the error in err. */
#ifndef CAIRN_SQL_CONTINUOUS_VIEW_CHANGE_H
#define CAIRN_SQL_CONTINUOUS_VIEW_CHANGE_H

#include "sql/catalog/schema.h"

struct sql_txn;

/* Checks the query together with the options that depend on it. *out_start_ends, in the arena, is what the view is to
 * store under that name. */
bool view_change_check(struct sql_txn *txn, const struct relation *view, struct arena *arena,
                       const char **out_start_ends, struct sql_error *err);

/* Finds a stream or topic of `view` that may no longer have all that `old` has read from it. *out is its kind and name, or NULL. */
bool view_change_find_loss(struct sql_txn *txn, const struct relation *old, const struct relation *view,
                           struct arena *arena, const char **out, struct sql_error *err);

/* Whether its sinks have got rows that it may not have kept, and would get them again if it were built again. Locks their progress. */
bool view_change_would_repeat(struct sql_txn *txn, const struct relation *view, bool *out, struct sql_error *err);

enum kept_state {
    KEEPS_NOTHING,
    KEEPS_POSITION, /* state and rows stay as they are, and the new query applies to the input that has not been read */
    KEEPS_GROUPS,   /* the queries differ only in what they make of their last groups, all of which are in the state */
    KEEPS_ALL,      /* they compute the same in the same way */
};

/* Unless the result is KEEPS_NOTHING, the checkpoint is locked. */
bool view_change_compare(struct sql_txn *txn, const struct relation *old, const struct relation *view,
                         enum kept_state *out, struct sql_error *err);
/* After KEEPS_POSITION. Fits the checkpoint to the new query. */
bool view_change_go_on(struct sql_txn *txn, const struct relation *old, const struct relation *view,
                       struct sql_error *err);
/* After KEEPS_GROUPS. Fills the view's new, empty storage from the groups, and fits the checkpoint to the new query. */
bool view_change_reuse_groups(struct sql_txn *txn, const struct relation *view, struct sql_error *err);

/* Whether the view reads this stream of a key-value table; with key.p == NULL, any stream of it. */
bool view_change_reads_stream(struct sql_txn *txn, const struct relation *view, struct bytes table, struct bytes key,
                              bool *out, struct sql_error *err);

#endif
