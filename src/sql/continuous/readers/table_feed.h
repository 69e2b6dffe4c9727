/* table_feed.h - the changes of a SQL table, as rows that came and rows that went.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   row_feed.h for a table, whatever its partitioning. If it was emptied or rewritten, all rows are compared.
 * Threading: the session's fiber, in a transaction.
 * Errors:    false, with the error in state->err. */
#ifndef CAIRN_SQL_CONTINUOUS_READERS_TABLE_FEED_H
#define CAIRN_SQL_CONTINUOUS_READERS_TABLE_FEED_H

#include "sql/catalog/schema.h"
#include "sql/continuous/readers/row_feed.h"

struct table_feed {
    const struct state *state;
    uint16_t space;
    const struct relation *table;
    const bool *wanted; /* for each column; NULL: all */
    /* Appends what the reader wants of a row. A change that leaves this as it was is not told. */
    bool (*image)(void *ctx, const struct value *row, struct buf *out);
    /* The weight is 1 for a row that came, and -1 for one that went. An update is both, in that order: went, came. */
    bool (*change)(void *ctx, struct bytes image, int64_t weight);
    void *ctx;
    struct feed_sharing sharing;
    bool of_cql; /* rows pass through cql_row_at first */
};

/* Changes the table's definition in the session's transaction, so that its writers fill the change feed from then on. */
bool table_feed_enable(struct sql_txn *txn, const struct relation *table, struct sql_error *err);
bool table_feed_is_enabled(struct sql_txn *txn, const struct relation *table); /* also for a partition that is new */

/* Appends where the table's rows lie, and guards the definitions that say so. */
bool table_feed_parts(struct sql_txn *txn, const struct relation *table, struct arena *arena, struct feed_parts *out,
                      struct sql_error *err);
/* Takes the transaction's snapshot, if it has none, over all these. */
bool feed_parts_snapshot(struct sql_txn *txn, struct feed_parts parts, struct arena *arena, struct sql_error *err);

/* Tells the changes from the position up to the transaction's snapshot, and moves the position there. */
bool table_feed_read(const struct table_feed *feed, struct position *position);
/* Whether the table, or a partition of it, has got new storage since the position. Its rows may then have other keys. */
bool table_feed_has_moved(const struct table_feed *feed, struct position position, bool *out);
/* These two are for a reader without a team. They sort the changes first, on disk if they are many. The first leaves out each
 * row that has gone and come under another key. The second does so if the table has moved, and tells the changes in the order of
 * their commits. */
bool table_feed_read_net(const struct table_feed *feed, struct position *position);
bool table_feed_read_in_order(const struct table_feed *feed, struct position *position);

#endif
