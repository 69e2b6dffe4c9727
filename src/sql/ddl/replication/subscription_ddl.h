/* subscription_ddl.h - CREATE, ALTER and DROP SUBSCRIPTION. They need an administrator of the cluster.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_DDL_REPLICATION_SUBSCRIPTION_DDL_H
#define CAIRN_SQL_DDL_REPLICATION_SUBSCRIPTION_DDL_H

#include "sql/ddl/ddl_internal.h"

const char *subscription_statement_tag(const PgQuery__Node *node); /* NULL if the statement is not about one */
bool subscription_statement_run(struct ddl *ddl, const PgQuery__Node *node);

#endif
