/* project_scope.h - what differs for the SQL sessions of a project.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   each project has its own engine on a shard (data/projects.h), so most of SQL needs no check. These functions are for
 *            what reaches beyond the engine: the cluster's catalog, the node's files and the network.
 * Threading: one shard. Nothing blocks.
 * Errors:    a refusal has the SQLSTATE 42501. */
#ifndef CAIRN_SQL_CATALOG_TXN_PROJECT_SCOPE_H
#define CAIRN_SQL_CATALOG_TXN_PROJECT_SCOPE_H

#include "sql/catalog/txn/txn.h"

/* The default project's engine. It owns the threads and caches that the shard's engines share, and is freed last. */
struct sql_engine *engine_of_shard(struct sql_engine *engine);

uint32_t sql_txn_project(const struct sql_txn *txn);
bool sql_txn_is_in_project(const struct sql_txn *txn);       /* other than the default one */
const char *sql_txn_project_name(const struct sql_txn *txn); /* NULL: it is the default one, or is gone */

/* These two return true in the default project. */
bool project_refuse(struct sql_txn *txn, const char *what, struct sql_error *err);
bool project_check_host(struct sql_runtime *runtime, const char *address, struct sql_error *err); /* by project-hosts */

/* The role that a statement means by a name, which may be its login: "app~shop" is "app" in the project shop. The result lasts
 * as long as the name and the transaction's arena do. NULL is fine. */
const char *project_role_name(struct sql_txn *txn, const char *name);

#endif
