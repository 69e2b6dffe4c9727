/* publication_ddl.h - the statements on publications, and REPLICA IDENTITY.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_DDL_REPLICATION_PUBLICATION_DDL_H
#define CAIRN_SQL_DDL_REPLICATION_PUBLICATION_DDL_H

#include "sql/ddl/ddl_internal.h"

const char *publication_statement_tag(const PgQuery__Node *node); /* NULL if the statement is not about one */
bool publication_statement_run(struct ddl *ddl, const PgQuery__Node *node);
/* A publication whose row filter or column list has the column at this position; or NULL. */
const struct relation *publication_using_column(struct ddl *ddl, const struct relation *table, int column);
bool publication_remove_table(struct ddl *ddl, uint32_t publication_oid, uint32_t table_oid);
bool publications_rename_column(struct ddl *ddl, uint32_t table_oid, const char *from, const char *to);
/* For a table that is being edited; stores it. */
bool set_replica_identity(struct ddl *ddl, struct relation *table, const PgQuery__ReplicaIdentityStmt *node);

#endif
