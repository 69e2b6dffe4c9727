/* large_object_ddl.h - the owners, grants and comments of large objects.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_DDL_RIGHTS_LARGE_OBJECT_DDL_H
#define CAIRN_SQL_DDL_RIGHTS_LARGE_OBJECT_DDL_H

#include "sql/parse/parse.h"
#include "sql/storage/large_objects.h"

struct ddl;

/* The command tag if the statement is about large objects; else NULL. */
const char *large_object_statement_tag(const PgQuery__Node *node);
bool large_object_statement_run(struct ddl *ddl, const PgQuery__Node *node);

/* large_object_create for the current user, who must be allowed to write something in the database. */
bool large_object_create_owned(struct large_object *object);
bool large_object_check(const struct large_object *object, unsigned privileges); /* 42501 */
/* REASSIGN OWNED; with `to` NULL, DROP OWNED. */
bool large_objects_leave_role(struct ddl *ddl, const char *role, const char *to);
bool large_objects_check_none_owned(struct sql_txn *txn, const char *role, struct sql_error *err);

#endif
