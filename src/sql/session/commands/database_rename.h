/* database_rename.h - gives a SQL database another name.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   rows, settings, slots and holds go by a database's oid, so only its row in the list of databases changes. Sessions, jobs
 *            and branches keep its name, so it must have none. Grants go by name too. The transaction that changes the row
 *            stores their move as a draft (catalog/roles/role_drafts.h), so they follow even if its node fails. The caller checks the user.
 * Threading: the session's fiber, in a statement that runs alone, whose transaction it commits. */
#ifndef CAIRN_SQL_SESSION_COMMANDS_DATABASE_RENAME_H
#define CAIRN_SQL_SESSION_COMMANDS_DATABASE_RENAME_H

#include "sql/catalog/txn/txn.h"

/* takes_name: the user does not administer `to` yet, and may have it by CREATEDB. */
bool database_rename(struct sql_txn *txn, const char *from, const char *to, bool takes_name, struct sql_error *err);

#endif
