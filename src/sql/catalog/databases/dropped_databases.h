/* dropped_databases.h - SQL databases that have lost their names, and whose tables a hold still needs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   while a retention or the archive covers a database, DROP DATABASE only moves it from the list of databases to a second
 *            list. From there it can return. The sweep drops its tables once no hold reaches back to before the drop.
 * Threading: calls with a session need a fiber, and run outside transactions. */
#ifndef CAIRN_SQL_CATALOG_DATABASES_DROPPED_DATABASES_H
#define CAIRN_SQL_CATALOG_DATABASES_DROPPED_DATABASES_H

#include "sql/catalog/txn/txn.h"

struct dropped_database {
    uint32_t oid;
    const char *name; /* empty once the sweep has claimed it */
    hlc_t at;
};

/* ST_NOT_FOUND: another session was quicker. */
enum status dropped_database_add(struct data_session *s, const char *name, uint32_t oid, struct error *err);
/* Likewise for one whose tables are gone: it loses its name, its settings and its stored grants. */
enum status dropped_database_forget(struct data_session *s, const char *name, uint32_t oid, struct error *err);
/* Appends a struct dropped_database for each, the newest first. The names are in the arena. */
enum status dropped_databases_list(struct data_session *s, struct arena *arena, struct buf *out, struct error *err);
/* ST_EXISTS: the name is taken. ST_NOT_FOUND: it has returned already, or is being removed. */
enum status dropped_database_return(struct data_session *s, uint32_t oid, const char *name, struct error *err);
void dropped_databases_sweep(struct data_session *s);

/* Grants go by name, and CREATEDB gives one on any free name. It must not open the dropped databases of that name to their new
 * namesake's administrators. Call this in the transaction that gives such a grant, once the name is taken. It reserves those databases
 * for their own owners and the cluster's administrators, except those that `new_owner` owns, which may be NULL. */
bool dropped_databases_reserve(struct sql_txn *txn, const char *name, const char *new_owner, struct sql_error *err);
/* Fails with 42501 if the database is reserved for others than the current user. */
bool dropped_database_check_unreserved(struct sql_txn *txn, const struct dropped_database *database,
                                       struct sql_error *err);

/* Fails with 3D000 if the session's database is among them. It reads the list only after some database was added to it. */
bool dropped_database_refuse(struct sql_txn *txn, struct sql_error *err);

#endif
