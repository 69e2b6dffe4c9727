/* statistics_objects.c - finds statistics objects.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/objects/statistics_objects.h"

#include "sql/catalog/links.h"

enum { PATH_SCHEMAS_MAX = 66 };

const struct statistics_kind statistics_kinds[] = {{"ndistinct", "d"}, {"dependencies", "f"}, {"mcv", "m"}};

struct found_statistics statistics_named(struct sql_names *names, uint32_t namespace_oid, const char *name)
{
    uint32_t link = link_of_name(LINK_CONSTRAINT_NAME, namespace_oid, name), after = 0;
    for (const struct relation *table; (table = schema_next_linked(names, link, &after)) != NULL;)
        for (size_t i = 0; i < table->statistics_count; i++)
            if (table->statistics[i].namespace_oid == namespace_oid && strcmp(table->statistics[i].name, name) == 0)
                return (struct found_statistics){table, &table->statistics[i]};
    return (struct found_statistics){0};
}

struct found_statistics statistics_on_path(struct sql_names *names, const char *name)
{
    uint32_t path[PATH_SCHEMAS_MAX];
    size_t count = schema_search_path(names, false, path, ARRAY_COUNT(path));
    struct found_statistics found = {0};
    for (size_t i = 0; i < count && found.object == NULL; i++) found = statistics_named(names, path[i], name);
    return found;
}

struct found_statistics statistics_with_oid(struct sql_names *names, uint32_t oid)
{
    uint32_t after = 0;
    for (const struct relation *table; (table = schema_next_linked(names, link_of_id(LINK_PART, oid), &after)) != NULL;)
        for (size_t i = 0; i < table->statistics_count; i++)
            if (table->statistics[i].oid == oid) return (struct found_statistics){table, &table->statistics[i]};
    return (struct found_statistics){0};
}
