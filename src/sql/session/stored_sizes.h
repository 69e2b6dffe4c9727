/* stored_sizes.h - the estimated bytes of the tables of all SQL databases, for the limits of shares.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a fiber that runs no statement. */
#ifndef CAIRN_SQL_SESSION_STORED_SIZES_H
#define CAIRN_SQL_SESSION_STORED_SIZES_H

#include "sql/catalog/txn.h"

struct stored_sizes_visitor {
    /* Whether the table is to be measured. If so, `add` follows before the next call of this. */
    bool (*wants)(void *ctx, struct sql_txn *txn, const struct relation *table);
    void (*add)(void *ctx, uint64_t bytes); /* of its rows and index entries, before compression and replication */
    void *ctx;
};

bool stored_sizes_visit(struct sql_engine *engine, const struct stored_sizes_visitor *visitor, struct sql_error *err);

#endif
