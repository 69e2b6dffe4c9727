/* newer_sql.c - where the SQL of PostgreSQL 16 and 17 applies.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/settings/newer_sql.h"

#include "scalar/expr/builder.h"
#include "scalar/value/scalar.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/settings/announced_version.h"
#include "sql/catalog/txn/txn.h"

const struct column *column_with_identity(struct sql_txn *txn, const struct relation *table,
                                          const struct column *column)
{
    if (partition_parent_oid(table) == 0 || column->identity != 0 || column->default_sql != NULL ||
        column->generated_sql != NULL || announced_version(txn->settings) < POSTGRESQL_17)
        return column;
    while ((table = partition_parent(&txn->names, table)) != NULL) {
        int position = relation_find_column(table, column->name);
        if (position >= 0 && table->columns[position].identity != 0) return &table->columns[position];
    }
    return column;
}

/* These are the new keywords that can't stand everywhere as a name. A bare system_user is a call there, so a dump would silently
 * change its meaning; the others at worst make a syntax error. */
static bool is_newer_keyword(const struct sql_txn *txn, const char *name)
{
    static const char *const keywords[] = {"json",           "json_array",     "json_arrayagg", "json_exists",
                                           "json_object",    "json_objectagg", "json_query",    "json_scalar",
                                           "json_serialize", "json_table",     "json_value",    "merge_action"};
    for (size_t i = 0; txn != NULL && i < ARRAY_COUNT(keywords); i++)
        if (strcmp(name, keywords[i]) == 0) return announced_version(txn->settings) >= POSTGRESQL_16;
    return strcmp(name, "system_user") == 0;
}

void newer_sql_quote_name(const struct sql_txn *txn, const char *name, struct buf *out)
{
    if (is_newer_keyword(txn, name)) buf_printf(out, "\"%s\"", name);
    else sql_quote_identifier(bytes_str(name), out);
}
