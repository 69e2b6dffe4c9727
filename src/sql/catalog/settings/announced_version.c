/* announced_version.c - finds the form that a catalog has in a version of PostgreSQL.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/settings/announced_version.h"

static const struct newer_form *registered;
static size_t registered_count;

void newer_forms_register(const struct newer_form *forms, size_t count)
{
    registered = forms;
    registered_count = count;
}

const struct newer_form *newer_form_at(size_t index) { return index < registered_count ? &registered[index] : NULL; }

const struct relation *newer_form_named(const char *name, enum postgresql_version version)
{
    for (size_t i = registered_count; i-- > 0;)
        if (registered[i].since <= version && strcmp(registered[i].relation.name, name) == 0)
            return &registered[i].relation;
    return NULL;
}

const struct relation *newer_form_of(const struct relation *relation, const struct sql_settings *settings)
{
    return relation->kind == OBJECT_VIRTUAL ? newer_form_named(relation->name, announced_version(settings)) : NULL;
}

enum postgresql_version relation_form_version(const struct relation *relation)
{
    for (size_t i = 0; relation->kind == OBJECT_VIRTUAL && i < registered_count; i++)
        if (&registered[i].relation == relation) return registered[i].since;
    return POSTGRESQL_15;
}

const char *catalog_schema_of_version(enum postgresql_version version)
{
    static const char *const schemas[] = {"pg_catalog_15", "pg_catalog_16", "pg_catalog_17"};
    ASSERT(version >= POSTGRESQL_15 && version <= POSTGRESQL_17);
    return schemas[version - POSTGRESQL_15];
}

bool version_of_catalog_schema(const char *schema, enum postgresql_version *out)
{
    for (enum postgresql_version version = POSTGRESQL_15; version <= POSTGRESQL_17; version++) {
        if (strcmp(schema, catalog_schema_of_version(version)) != 0) continue;
        *out = version;
        return true;
    }
    return false;
}

const struct relation *catalog_of_version(const char *name, enum postgresql_version version)
{
    const struct relation *relation = newer_form_named(name, version);
    if (relation != NULL) return relation;
    for (size_t i = 0; (relation = system_relation_at(i)) != NULL; i++)
        if (relation->namespace_oid == OID_NAMESPACE_CATALOG && strcmp(relation->name, name) == 0) break;
    return relation;
}
