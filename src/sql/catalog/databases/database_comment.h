/* database_comment.h - COMMENT ON DATABASE.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the comment is one key of its database, so it is backed up, branched and dropped with that.
 * Threading: the transaction's fiber. */
#ifndef CAIRN_SQL_CATALOG_DATABASES_DATABASE_COMMENT_H
#define CAIRN_SQL_CATALOG_DATABASES_DATABASE_COMMENT_H

#include "sql/catalog/txn/txn.h"

/* Checks the user. An empty comment removes it. */
bool database_comment_write(struct sql_txn *txn, const char *name, const char *comment, struct sql_error *err);
/* *out is NULL if there is no comment, or no such database. */
bool database_comment_read(struct sql_context *context, uint32_t oid, const char **out);

#endif
