/* view.h - continuous views: materialized views that follow their sources, epoch by epoch.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   an epoch reads what has changed since the view's checkpoint, and writes the view's rows, the operators' state
 *            and the next checkpoint in one transaction. Nothing is kept in memory between epochs, so any node can run the
 *            next one, and two that run at once are ordered by the lock of the checkpoint.
 * Threading: the session's fiber.
 * Errors:    false, with the error in err. */
#ifndef CAIRN_SQL_CONTINUOUS_VIEW_H
#define CAIRN_SQL_CONTINUOUS_VIEW_H

#include "sql/catalog/schema.h"
#include "sql/continuous/state/checkpoint.h"

/* For a statement that runs alone, before it stores a view that it will fill. Making a table tell its changes holds up its writers
 * until the commit. So for a large table this commits just that, and fails in a way that has the statement run again. */
bool continuous_view_follow_early(struct sql_txn *txn, const struct relation *view, struct sql_error *err);

/* For DDL, after the view is stored: checks that its query can be maintained, and makes its tables tell their changes.
 * With `fill` it also runs the first epoch, in the statement's transaction. */
bool continuous_view_begin(struct sql_txn *txn, uint32_t oid, bool fill, struct sql_error *err);

/* For DDL that builds a view beside the one that it replaces. The first does as continuous_view_begin, for a definition that has new
 * storage and state, and is not stored yet. The second adds the input that has come since, once the old view can't go on. */
bool continuous_view_build(struct sql_txn *txn, const struct relation *view, struct sql_error *err);
bool continuous_view_catch_up(struct sql_txn *txn, const struct relation *view, struct sql_error *err);

struct view_progress {
    bool gone; /* the view was dropped, or has another job now */
    uint64_t pause_ns;
    bool is_idle;  /* the wake-up is to end that pause */
    bool is_quiet; /* there was no input */
    bool rests;    /* after that pause, nothing is to be done until the wake-up is due */
    bool is_paused, had_late_rows;
    uint64_t missed_entries;      /* found in this epoch to have left a stream before they were read */
    struct checkpoint checkpoint; /* the newest, without its positions */
};

/* Runs one epoch in a job's open transaction, and commits that if the epoch has done anything. Without a wake-up, the
 * caller is not the view's job, and even a paused view runs the epoch. */
bool continuous_view_epoch(struct sql_txn *txn, uint32_t oid, uint64_t job, struct wakeup *wakeup,
                           struct view_progress *out, struct sql_error *err);

/* Runs one of the other tasks of an epoch, in an open transaction in the order's database. Abort that afterwards. */
struct team;
bool continuous_task_database(struct bytes order, char out[NAME_BYTES_MAX + 1], struct sql_error *err);
bool continuous_view_task(struct sql_txn *txn, struct team *team, struct bytes order, struct sql_error *err);

/* The view's state, for reading. `prefix` must outlive the result. */
struct state continuous_view_state(struct sql_txn *txn, const struct relation *view, uint8_t prefix[4],
                                   struct sql_error *err);

#endif
