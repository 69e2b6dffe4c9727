/* publication.h - publications, and what identifies a row to those who follow a table.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a publication is an object of kind OBJECT_PUBLICATION in OID_NAMESPACE_PUBLICATIONS. It names its members by oid, so one
 *            that has been dropped simply matches nothing.
 * Threading: one shard; nothing here waits. */
#ifndef CAIRN_SQL_CATALOG_REPLICATION_PUBLICATION_H
#define CAIRN_SQL_CATALOG_REPLICATION_PUBLICATION_H

#include "sql/catalog/schema.h"

/* These numbers are stored. */
enum published_action {
    PUBLISH_INSERT = 1,
    PUBLISH_UPDATE = 2,
    PUBLISH_DELETE = 4,
    PUBLISH_TRUNCATE = 8,
    PUBLISH_ALL = 15
};

struct column_numbers {
    int16_t *items; /* rising */
    size_t count;
};
bool column_numbers_have(struct column_numbers numbers, int16_t number);

struct published_member {
    uint32_t oid;        /* of its row in pg_publication_rel or pg_publication_namespace */
    uint32_t target_oid; /* a table or a schema */
    /* Only of a table: */
    const char *filter_sql;         /* NULL: all rows */
    struct column_numbers filtered; /* the columns that the filter uses */
    struct column_numbers listed;   /* none: all columns */
};

struct published {
    bool all_tables, via_root;
    unsigned actions; /* enum published_action */
    struct published_member *members;
    size_t member_count;
};

const struct relation *schema_find_publication(struct sql_names *names, const char *name); /* or NULL */
/* The next publication after *after_oid, which begins as 0 and is moved on; NULL at the end. */
const struct relation *schema_next_publication(struct sql_names *names, uint32_t *after_oid);
bool table_is_publishable(const struct relation *table);
/* The table under whose name the publication sends this one's changes: itself or an ancestor. NULL if it does not send them. */
const struct relation *publication_sends_as(struct sql_names *names, const struct relation *publication,
                                            const struct relation *table);
unsigned table_published_actions(struct sql_names *names, const struct relation *table); /* by any publication */

static inline bool member_has_limits(const struct published_member *member)
{
    return member->filter_sql != NULL || member->listed.count != 0;
}
struct published_member *publication_member(const struct published *published, uint32_t target_oid); /* or NULL */
/* The member whose filter and column list apply to what is sent as this table; or NULL. */
const struct published_member *publication_limits(const struct published *published, const struct relation *as);
bool member_sends_column(const struct published_member *member, int16_t number); /* a NULL member sends all */
/* For an update or a delete. Fails if a filter uses more than the table's replica identity, or a column list has less. */
bool publications_check_identity(struct sql_names *names, const struct relation *table, enum published_action action,
                                 struct sql_error *err);

/* The letter of pg_class.relreplident. */
static inline char table_identity_letter(const struct relation *table)
{
    return (char)(table->replica_identity != 0 ? table->replica_identity : 'd');
}
const struct index *table_identity_index(const struct relation *table); /* or NULL */

#endif
