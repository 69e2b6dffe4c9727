/* password_file.h - reads the password that a connection string names by its file.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   keeps a subscription's password out of the catalog and of backups. The password goes to a server that the
 *            subscription chooses, so only files within the directory that the node's operator allows can be named.
 * Threading: a fiber; a worker reads the file.
 * Errors:    42501 for a file outside the directory, whether it exists or not. They quote nothing of a file. */
#ifndef CAIRN_SQL_REPLICATION_PASSWORD_FILE_H
#define CAIRN_SQL_REPLICATION_PASSWORD_FILE_H

#include "sql/replication/conninfo.h"

struct sql_txn;

/* If `info` has a password_file, sets its password to the first line of that. */
bool password_file_read(struct sql_txn *txn, struct conninfo *info, struct arena *arena, struct sql_error *err);

#endif
