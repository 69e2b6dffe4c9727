/* object.h - the memory and the stored form of one object of a database.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: an object counts its references, and all that it points at lies in its own arena. It is changed only
 *            between object_new or object_copy and catalog_store.
 * Threading: one shard. */
#ifndef CAIRN_SQL_CATALOG_OBJECT_H
#define CAIRN_SQL_CATALOG_OBJECT_H

#include "scalar/value/context.h"
#include "sql/catalog/schema.h"

struct table_expressions;

struct relation_cache {
    size_t references;
    struct arena arena;
    const struct table_expressions *expressions; /* bound by storage at their first use, in `arena` */
    const struct rules *domain_rules;            /* likewise: those that a writer tests */
    const char *quoted_name; /* of an enum, once it was asked for: with its schema, which takes so many bytes */
    size_t quoted_schema_bytes;
    const void
        *type_definition; /* of a domain or a type of rows: what sql/bind/stored/user_types.c has bound, in `arena` */
    const void *cql_definition; /* what the CQL front end has read from the comment, in `arena`, if cql_read */
    bool cql_read;
    uint64_t stored_hash;     /* of the row that it was loaded from, which encoding it again may not give */
    bool view_unsaved;        /* view_sql was resolved when it was loaded, and is not the stored text */
    const void *dynamo_table; /* what the DynamoDB front end has read from the comment, in `arena` */
    uint32_t table;           /* placement.c's: each is 0 until it is first needed */
    uint64_t marker_version, marker_read_at;
    uint64_t marker_view;         /* the version of the view with which the marker was read */
    const struct relation *moved; /* the table as it will be after its move, with a reference */
};

struct relation *object_new(enum object_kind kind, uint32_t oid, uint32_t namespace_oid, const char *name);
struct relation *object_copy(const struct relation *object);
const struct relation *object_ref(const struct relation *object);
void object_unref(const struct relation *object); /* NULL is fine */

/* Of a table that is moving (struct table_move). The first two change a copy that is being edited. */
void object_forget_move(struct relation *table);
void object_finish_move(struct relation *table);
const struct relation *object_moved(const struct relation *table); /* as it will be; it lives as long as the table */

static inline struct arena *object_arena(const struct relation *object) { return &object->cache->arena; }
const char *object_text(const struct relation *object, const char *text); /* a copy in the object; NULL stays NULL */

/* Adds a zeroed item to one of the object's arrays, and gives a pointer to it. The array moves. */
#define OBJECT_APPEND(object, array, count) \
    ((array) = object_grow(object, array, count, sizeof *(array)), &(array)[(count)++])
void *object_grow(const struct relation *object, const void *items, size_t count, size_t item_size);
#define OBJECT_REMOVE(array, count, position) \
    memmove(&(array)[position], &(array)[(position) + 1], (--(count) - (size_t)(position)) * sizeof *(array))

void object_encode(const struct relation *object, struct buf *out);
struct relation *object_decode(struct bytes stored); /* NULL if it is corrupt, or of a later format */

static inline bool object_is_relation(const struct relation *object)
{
    if (object->kind == OBJECT_RANGE || object->kind == OBJECT_OPERATOR || object->kind == OBJECT_CAST ||
        object->kind == OBJECT_SEARCH_CONFIGURATION || object->kind == OBJECT_QUERY_SETTINGS)
        return false;
    return object->kind != OBJECT_NAMESPACE && object->kind != OBJECT_ENUM && object->kind != OBJECT_COLLATION &&
           object->kind != OBJECT_DOMAIN && object->kind != OBJECT_EXTENSION && object->kind != OBJECT_ROUTINE &&
           object->kind != OBJECT_POLICY && object->kind != OBJECT_PUBLICATION && object->kind != OBJECT_EVENT_TRIGGER;
}

#endif
