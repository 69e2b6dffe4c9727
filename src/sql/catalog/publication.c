/* publication.c - publications, and what identifies a row to those who follow a table.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/publication.h"

#include "sql/catalog/catalog.h"
#include "sql/catalog/partitions.h"

const struct relation *schema_next_publication(struct sql_names *names, uint32_t *after_oid)
{
    uint32_t link = link_of_id(LINK_NAMESPACE, OID_NAMESPACE_PUBLICATIONS);
    const struct relation *object;
    while ((object = schema_next_linked(names, link, after_oid)) != NULL && object->kind != OBJECT_PUBLICATION)
        continue;
    return object;
}

const struct relation *schema_find_publication(struct sql_names *names, const char *name)
{
    return schema_view_find(names->view, OID_NAMESPACE_PUBLICATIONS, name);
}

bool table_is_publishable(const struct relation *table)
{
    return relation_shown_kind(table) == OBJECT_TABLE && !table->temporary;
}

static bool names_table(const struct published *published, const struct relation *table)
{
    for (size_t i = 0; i < published->member_count; i++)
        if (published->members[i].target_oid == table->oid || published->members[i].target_oid == table->namespace_oid)
            return true;
    return published->all_tables;
}

const struct relation *publication_sends_as(struct sql_names *names, const struct relation *publication,
                                            const struct relation *table)
{
    const struct relation *highest = NULL;
    if (!table_is_publishable(table)) return NULL;
    for (const struct relation *above = table; above != NULL; above = partition_parent(names, above))
        if (names_table(publication->published, above)) highest = above;
    return highest == NULL || publication->published->via_root ? highest : table;
}

unsigned table_published_actions(struct sql_names *names, const struct relation *table)
{
    unsigned actions = 0;
    uint32_t after = 0;
    for (const struct relation *publication; (publication = schema_next_publication(names, &after)) != NULL;)
        if (publication_sends_as(names, publication, table) != NULL) actions |= publication->published->actions;
    return actions;
}

const struct index *table_identity_index(const struct relation *table)
{
    if (table->replica_identity == 0) return relation_primary(table);
    for (size_t i = 0; table->replica_identity == 'i' && i < table->index_count; i++)
        if (table->indexes[i].oid == table->identity_index_oid) return &table->indexes[i];
    return NULL;
}
