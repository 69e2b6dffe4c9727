/* publication.c - publications, and what identifies a row to those who follow a table.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/replication/publication.h"

#include "sql/catalog/catalog.h"
#include "sql/catalog/partitions/partition_columns.h"
#include "sql/catalog/partitions/partitions.h"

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

/* ---- row filters and column lists ---- */

bool column_numbers_have(struct column_numbers numbers, int16_t number)
{
    for (size_t i = 0; i < numbers.count; i++)
        if (numbers.items[i] == number) return true;
    return false;
}

struct published_member *publication_member(const struct published *published, uint32_t target_oid)
{
    for (size_t i = 0; i < published->member_count; i++)
        if (published->members[i].target_oid == target_oid) return &published->members[i];
    return NULL;
}

const struct published_member *publication_limits(const struct published *published, const struct relation *as)
{
    const struct published_member *member = publication_member(published, as->oid);
    return member != NULL && member_has_limits(member) && publication_member(published, as->namespace_oid) == NULL
               ? member
               : NULL;
}

bool member_sends_column(const struct published_member *member, int16_t number)
{
    return member == NULL || member->listed.count == 0 || column_numbers_have(member->listed, number);
}

static bool is_in_identity(const struct relation *table, size_t column)
{
    const struct index *identity = table_identity_index(table);
    for (size_t i = 0; identity != NULL && i < identity->key_count; i++)
        if (identity->keys[i].column == (int)column) return true;
    return table->replica_identity == 'f';
}

static const char *identity_fault(const struct published_member *member, const struct relation *as,
                                  const struct relation *table)
{
    for (size_t i = 0; i < as->column_count; i++) {
        bool identifies = is_in_identity(table, as->oid == table->oid ? i : (size_t)partition_column(table, (int)i));
        if (!identifies && column_numbers_have(member->filtered, as->columns[i].number))
            return "row filter uses a column that is not part of";
        if (identifies && member->listed.count != 0 &&
            (table->replica_identity == 'f' || !column_numbers_have(member->listed, as->columns[i].number)))
            return "column list does not cover";
    }
    return NULL;
}

bool publications_check_identity(struct sql_names *names, const struct relation *table, enum published_action action,
                                 struct sql_error *err)
{
    uint32_t after = 0;
    for (const struct relation *publication; (publication = schema_next_publication(names, &after)) != NULL;) {
        const struct relation *as = publication->published->actions & action
                                        ? publication_sends_as(names, publication, table)
                                        : NULL;
        const struct published_member *member = as != NULL ? publication_limits(publication->published, as) : NULL;
        const char *fault = member != NULL ? identity_fault(member, as, table) : NULL;
        if (fault == NULL) continue;
        sql_error_set(err, "42P10", "cannot %s table \"%s\"", action == PUBLISH_UPDATE ? "update" : "delete from",
                      table->name);
        return sql_detail(err, "In publication \"%s\", its %s the replica identity.", publication->name, fault);
    }
    return true;
}
