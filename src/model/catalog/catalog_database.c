/* catalog_database.c - see catalog_database.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/catalog/catalog_database.h"

#include "model/catalog/catalog.h"

#define SQL_PREFIX "_sql."

bool catalog_has_sql_rows(const struct catalog *c, const struct catalog_table *table)
{
    if (c == NULL || table == NULL) return false;
    return definition_is_internal(&table->is) && strncmp(table->is.name, SQL_PREFIX, strlen(SQL_PREFIX)) == 0;
}

bool catalog_is_database(const struct catalog *c, const struct catalog_table *table)
{
    return catalog_has_sql_rows(c, table) && strchr(table->is.name + strlen(SQL_PREFIX), '.') == NULL;
}

bool catalog_prefers_one_group(const struct catalog *c, const struct catalog_table *table)
{
    return (table != NULL && definition_is_automatic(&table->is)) || catalog_is_database(c, table);
}
