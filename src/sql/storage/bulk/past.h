/* past.h - a database as it was, for a transaction of the present.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the past is a second transaction, which only reads, and sees the definitions and rows of one moment.
 * Grants:    only for administrators of the database who may read it. Neither the grants nor the policies of that time apply.
 * Threading: the session's fiber.
 * Errors:    72000 if the time is older than the history that is kept. */
#ifndef CAIRN_SQL_STORAGE_BULK_PAST_H
#define CAIRN_SQL_STORAGE_BULK_PAST_H

#include "data/changes/holds.h"
#include "sql/catalog/txn/txn.h"
#include "sql/storage/storage.h"

bool past_check_access(struct sql_txn *txn, struct sql_error *err);
/* The name, table and need of the hold that is the database's retention. */
struct catalog_hold past_hold(const struct sql_txn *txn);
bool past_is_retained(struct sql_txn *txn); /* as far as this node has heard */

struct sql_txn *past_open(struct sql_txn *txn, hlc_t time, struct sql_error *err); /* NULL: it failed */
void past_close(struct sql_txn *past);                                             /* NULL is fine */

/* ---- tables that lost their rows ---- */

struct loss {
    const struct relation *table; /* as it was just before */
    const char *schema;
    bool dropped; /* else it was truncated */
    hlc_t at;
};
/* Visits the losses within the history that is kept, the newest first, until `visit` returns false. */
bool past_each_loss(struct sql_txn *txn, bool (*visit)(void *ctx, const struct loss *loss), void *ctx,
                    struct sql_error *err);

/* ---- rows ---- */

/* Inserts the rows that `from` had into `to`, which has the same columns and is locked. Neither is partitioned. No trigger fires,
 * and no foreign key is checked. `is_new`: this statement has taken the storage ids of `to`; otherwise it must be empty. */
bool past_copy_rows(struct sql_txn *txn, struct sql_txn *past, const struct relation *from, const struct relation *to,
                    bool is_new, struct sql_error *err);

/* A scan for a function that is not told when its caller stops. It ends with the transaction, at the latest. The rows have the
 * columns that the table has now; those that it did not have then are NULL. */
bool past_scan_open(struct sql_txn *txn, const struct relation *table, hlc_t time, int64_t *out_id,
                    struct sql_error *err);
/* *out is NULL at the end, and otherwise valid until the next call. */
bool past_scan_next(struct sql_txn *txn, int64_t id, const struct value **out, struct sql_error *err);
void past_scans_close(struct storage_session *storage);

#endif
