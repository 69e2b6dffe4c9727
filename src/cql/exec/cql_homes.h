/* cql_homes.h - data centers, and the homes of keyspaces.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a keyspace's options `home` and `survive`, or the data centers in its replication, say where its rows live. All
 *            keyspaces lie in one table of the cluster, so the keys of each of their tables and indexes get a range there.
 * Threading: the shard. Calls with a transaction block its fiber. */
#ifndef CAIRN_CQL_EXEC_CQL_HOMES_H
#define CAIRN_CQL_EXEC_CQL_HOMES_H

#include "cql/schema/cql_schema.h"
#include "sql/catalog/txn/txn.h"

/* Of a keyspace that is about to be stored: are its data centers regions, and can the nodes meet its goal? */
bool cql_check_home(struct sql_txn *txn, const struct cql_keyspace *keyspace, struct sql_error *err);
bool cql_has_home(const struct cql_keyspace *keyspace);
/* Sets the ranges by the newest definitions. Outside a transaction. If it fails, the next sweep does it. */
void cql_follow_homes(struct sql_txn *txn);

#endif
