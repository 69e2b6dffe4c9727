/* unique_updates.h - orders a transaction's updates so that none violates a unique index at a subscriber.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a transaction's net effect lacks the steps by which one row took another's value. So updates that change a unique
 *            value are held back. One that takes the value of another becomes a deletion, before all of them, and an insertion after.
 *            Changes of ORIGIN_CHANGE do not need this: see ROW_MAKES_WAY.
 * Ownership: set `txn` and zero the rest. The tables must live until the updates are released. Many updates go to a temporary file.
 * Threading: the transaction's fiber. After an error it can only be cleared. */
#ifndef CAIRN_SQL_REPLICATION_UNIQUE_UPDATES_H
#define CAIRN_SQL_REPLICATION_UNIQUE_UPDATES_H

#include "sql/exec/spill.h"
#include "sql/replication/row_changes.h"

struct unique_updates {
    struct sql_txn *txn;
    size_t count;     /* that are held */
    struct map freed; /* the hashes of the index keys that they gave up */
    struct map rows;  /* the hashes of their keys, if they are of ORIGIN_WRITE */
    bool freed_is_incomplete;
    struct buf newest; /* encoded updates that follow the blocks */
    struct buf blocks; /* struct spill_block */
    struct spill_file file;
};

/* Whether an earlier update of the same row may be held. That must be released first. */
bool unique_updates_may_have(const struct unique_updates *u, const struct changed_row *row);
/* *out_held is false if the update can violate no index, and so may be sent at once. */
bool unique_updates_hold(struct unique_updates *u, const struct changed_row *row, bool *out_held,
                         struct sql_error *err);
/* Gives what is held to `sink.row`. Call it after the transaction's deletions and updates, and before its insertions. */
bool unique_updates_release(struct unique_updates *u, hlc_t ts, struct row_change_sink sink, struct sql_error *err);
void unique_updates_clear(struct unique_updates *u);

#endif
