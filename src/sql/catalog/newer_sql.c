/* newer_sql.c - whether the SQL of PostgreSQL 16 and 17 may be used yet.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/newer_sql.h"

#include "base/cluster_version.h"
#include "router/gate/gate.h"
#include "sql/catalog/txn.h"

bool newer_sql_is_allowed(const struct sql_txn *txn)
{
    return gate_cluster_version(data_gate(txn->engine->options.data)) >= FEATURE_NEWER_SQL;
}

bool newer_sql_require(const struct sql_txn *txn, const char *what, struct sql_error *err)
{
    return newer_sql_is_allowed(txn) || sql_fail(err, "0A000", "%s: not until all nodes are upgraded", what);
}
