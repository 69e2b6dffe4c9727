/* ageing_rows.h - deletes the rows that a rule of ageing has made due, a batch at a time.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a batch is a DELETE in a transaction of its own, with triggers and foreign keys. It waits for no row's lock. A row that is
 *            locked, or can't be deleted, holds up no other.
 * Ownership: a cursor starts zeroed.
 * Threading: the fiber of a session with the node's rights, outside transactions. */
#ifndef CAIRN_SQL_SESSION_BACKGROUND_AGEING_ROWS_H
#define CAIRN_SQL_SESSION_BACKGROUND_AGEING_ROWS_H

#include "sql/catalog/partitions/ageing.h"

/* The rows of one rule in one table. */
struct expiry_target {
    uint32_t table_oid, leaf_oid;
    enum row_rule_kind kind;
};

/* How far a walk over the due rows has come. A walk begins with the oldest. */
struct expiry_cursor {
    bool has_begun;
    int64_t from_key; /* the next search begins here, */
    uint64_t passed;  /* and passes over so many rows, which have stayed */
    struct buf found; /* by the last search, and not tried yet: for each row its key (u64) and its row key (lp) */
    size_t found_at;
    bool found_all;
    size_t batch_rows;
    uint64_t stayed;        /* rows of this walk */
    char cause[256];        /* why the last of them did */
    uint64_t walk_again_ns; /* until then, only newer rows are tried */
};

enum expiry_outcome {
    EXPIRY_GOES_ON,
    EXPIRY_CAUGHT_UP, /* but for the rows that have stayed */
    EXPIRY_FAILED,    /* for a cause that is no row's, in err */
};

/* One search, or one batch. */
enum expiry_outcome expiry_step(struct sql_txn *txn, struct expiry_target target, struct clock_leap leap,
                                struct expiry_cursor *cursor, struct sql_error *err);
void expiry_cursor_deinit(struct expiry_cursor *cursor);

#endif
