/* catalog_database.c - see catalog_database.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/catalog/catalog_database.h"

#include "model/catalog/catalog.h"

bool catalog_is_database(const struct catalog *c, const struct catalog_table *table)
{
    static const char prefix[] = "_sql.";
    if (c == NULL || table == NULL || c->cluster_version < FEATURE_DATABASE_GROUPS) return false;
    return definition_is_internal(&table->is) && strncmp(table->is.name, prefix, strlen(prefix)) == 0 &&
           strchr(table->is.name + strlen(prefix), '.') == NULL;
}
