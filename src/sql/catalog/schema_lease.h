/* schema_lease.h - how a statement knows that its view is current without asking another region.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   in a database that has a table with a home, DDL waits before its decision as a write of a global table does
 *            (table/global.h). So a shard that has read the version key knows for a while that its view is current, and
 *            session/background/home_keeper.c reads it again in time.
 * Cut off:   a shard whose reads fail goes by the markers of the tables that a statement uses (regional.h). It does not see
 *            objects that were created meanwhile.
 * Threading: one shard; the calls block the session's fiber. */
#ifndef CAIRN_SQL_CATALOG_SCHEMA_LEASE_H
#define CAIRN_SQL_CATALOG_SCHEMA_LEASE_H

#include "sql/catalog/description.h"
#include "sql/catalog/txn/txn.h"

bool database_holds_lease(const struct sql_database *database);
bool database_is_cut_off(const struct sql_database *database);

/* As catalog_refresh, for a statement that uses these relations (NULL: none) and changes no definition. */
bool catalog_refresh_for(struct sql_txn *txn, const struct query_description *description, struct sql_error *err);
/* As catalog_refresh; but a shard that is cut off keeps its view, and does not call it fresh. */
bool catalog_refresh_if_reachable(struct sql_txn *txn, struct sql_error *err);

/* Reads a row of the default database that a new session needs: a database's name, or the stored settings. A shard that is cut
 * off from it answers from the copy that kept_rows_renew has made. */
enum status kept_row_get(struct sql_txn *txn, uint32_t table, struct bytes key, struct data_value *out);
void kept_rows_renew(struct sql_engine *engine, struct data_session *data);

#endif
