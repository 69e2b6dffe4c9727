/* object_parts.h - what PostgreSQL would count as the objects within one definition, and how it names them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   event triggers are also told of objects that no catalog shows any more, so this works from a definition.
 * Ownership: the results lie in the context's arena, or in the definitions.
 * Threading: nothing here waits. */
#ifndef CAIRN_SQL_SYSTEM_CATALOGS_OBJECT_PARTS_H
#define CAIRN_SQL_SYSTEM_CATALOGS_OBJECT_PARTS_H

#include "scalar/value/context.h"
#include "sql/catalog/schema.h"

enum part_kind {
    PART_WHOLE,
    PART_TYPE, /* a relation's type of rows, or an array type */
    PART_RULE,
    PART_COLUMN,
    PART_DEFAULT,
    PART_CONSTRAINT,
    PART_INDEX,
    PART_TRIGGER,
    PART_STATISTICS,
    PART_MEMBER, /* of a publication */
};

struct object_part {
    enum part_kind kind;
    uint32_t catalog, oid; /* a default has no lasting oid, and gets 0 */
    int column;            /* of a column or a default */
    const char *type, *schema, *name, *identity;
    bool is_name_unique;    /* in its schema */
    const char *address[3]; /* NULL where it has fewer */
    struct value *arguments;
    size_t argument_count;
    enum constraint_kind constraint;
};

struct object_parts {
    struct object_part *items; /* the whole is the first */
    size_t count;
};

/* Other objects are named as they are in the view. NULL has no parts. */
struct object_parts object_parts_of(struct sql_context *context, struct schema_view *view,
                                    const struct relation *object);
bool object_parts_have(struct object_parts parts, const struct object_part *part);

#endif
