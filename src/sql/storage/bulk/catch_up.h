/* catch_up.h - builds an index by bulk runs while its table is written.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: calls block the session's fiber. */
#ifndef CAIRN_SQL_STORAGE_BULK_CATCH_UP_H
#define CAIRN_SQL_STORAGE_BULK_CATCH_UP_H

#include "sql/storage/storage.h"

/* Whether the table can be loaded in bulk, and is as large as cairn.bulk_threshold. */
bool storage_suits_build_beside(struct sql_txn *txn, const struct relation *table, const struct index *index, bool *out,
                                struct sql_error *err);

struct built_index {
    uint32_t storage_id;
    bool hopeless; /* after a failure: it is reported as a conflict, but another attempt would fail too */
};
/* Fills a new storage id for an index that is not valid, in a statement that runs alone. On success the table is locked, and the
 * caller must give the index that id in this transaction. Otherwise it must abort the transaction. */
bool storage_build_index_beside(struct sql_txn *txn, const struct relation *table, const struct index *index,
                                struct built_index *out, struct sql_error *err);

#endif
