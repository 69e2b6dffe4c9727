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

bool newer_sql_fail_collation(const char *name, struct sql_error *err)
{
    if (strcmp(name, "unicode") != 0 && strcmp(name, "pg_c_utf8") != 0)
        return sql_fail(err, "42704", "collation \"%s\" for encoding \"UTF8\" does not exist", name);
    sql_error_set(err, "0A000", "collation \"%s\" is not supported", name);
    return sql_hint(err, "Use \"%s\".", name[0] == 'u' ? "und-x-icu" : "C");
}
