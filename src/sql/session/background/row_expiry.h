/* row_expiry.h - has the sweeper (data/sweeper.h) delete the expired rows of tables in the default database.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a table takes part through an index whose first key is the row's expiry, in seconds since 1970, as a bigint
 *            or a numeric. A row is deleted once that second is over.
 * Ownership: the description and its pool must stay until the shard's fibers have returned.
 * Threading: one shard of each node. */
#ifndef CAIRN_SQL_SESSION_BACKGROUND_ROW_EXPIRY_H
#define CAIRN_SQL_SESSION_BACKGROUND_ROW_EXPIRY_H

#include "sql/catalog/schema.h"
#include "sql/session/embedded.h"

struct row_expiry {
    struct embedded_pool *sessions;
    /* NULL if the relation is not the caller's, or its rows do not expire. Must not block. */
    const struct index *(*index_of)(struct sql_txn *txn, const struct relation *relation);
    int64_t age_s_max; /* a row whose expiry is longer ago than this stays; 0: none does */
    /* The next two may be NULL. This one gives how many seconds after their expiry the relation's rows stay. */
    int64_t (*delay_s)(struct sql_txn *txn, const struct relation *relation);
    /* Gives what takes an expired row's place, in the context's arena, or NULL to delete it. That must not count as expired. */
    bool (*remains)(struct sql_context *context, const struct relation *relation, const struct value *row,
                    int64_t now_s, struct value **out);
    bool marks_deletions; /* so that a stream can tell them from those of clients */
};

void row_expiry_start(struct data *data, struct row_expiry *expiry, uint64_t period_ns);

#endif
