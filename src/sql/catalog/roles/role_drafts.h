/* role_drafts.h - commits a transaction's changes of roles together with its rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the transaction writes its draft (data/access/stored_draft.h) into one row of the default database. Its session then
 *            applies the draft, before it answers. If that fails, the next such transaction or a sweep does.
 * Threading: the calls block their fiber. */
#ifndef CAIRN_SQL_CATALOG_ROLES_ROLE_DRAFTS_H
#define CAIRN_SQL_CATALOG_ROLES_ROLE_DRAFTS_H

#include "sql/catalog/txn/txn.h"

/* Waits for a transaction that is creating this role, and makes the next one wait. */
bool role_drafts_lock_name(struct sql_txn *txn, const char *role, struct sql_error *err);
/* Afterwards this shard's policy has each role whose id it knew to be taken, if that role's creation had committed before. */
enum status role_drafts_catch_up(struct data *data, struct error *err);

/* The steps of a commit. access_draft_check comes between the first two. */
bool role_drafts_lock(struct sql_txn *txn, uint32_t *out_table, struct sql_error *err); /* 0: nothing is to be stored */
bool role_drafts_store(struct sql_txn *txn, uint32_t table, struct sql_error *err);
/* Ends the draft that the row has, if any, and deletes it. What fails is left to the next call. */
void role_drafts_sweep(struct data *data);

#endif
