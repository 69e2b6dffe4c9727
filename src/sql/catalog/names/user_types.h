/* user_types.h - the types that a database defines: enums, domains, row types, and those of its extensions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: goes between the names of types, their oids (value/type.h) and the objects that define them. */
#ifndef CAIRN_SQL_CATALOG_NAMES_USER_TYPES_H
#define CAIRN_SQL_CATALOG_NAMES_USER_TYPES_H

#include "scalar/value/type.h"
#include "sql/catalog/schema.h"

/* A type as expressions and columns have it. */
struct type_use {
    uint32_t type;
    int32_t modifier;
};

/* Also built-in types, and `_name` for an array. By search_path if `schema` is NULL. The type is TYPE_NONE if there is none. */
struct type_use schema_find_type(struct sql_names *names, const char *schema, const char *name);
/* TYPE_NONE if it has no array type. */
struct type_use type_use_array(struct type_use element);
/* From an oid of pg_type, which may be that of a domain. */
struct type_use type_use_of(struct sql_names *names, uint32_t declared);
/* The name and the schema of a row of pg_type that is no array. False if the database does not have it. */
bool type_identity(struct sql_names *names, uint32_t declared, uint32_t *out_namespace, const char **out_name);
/* NULL unless the modifier stands for a domain, and not for an array of one. */
const struct relation *schema_domain(struct sql_names *names, int32_t modifier);
/* Of a domain, or of an array of one. 0 for any other modifier. */
uint32_t domain_collation(struct sql_names *names, int32_t modifier);
/* The modifier of the type that lies below all domains. It may be that of an array of a domain, which base_modifier gives as -1. */
int32_t modifier_below_domains(struct sql_names *names, int32_t modifier);
int32_t base_modifier(struct sql_names *names, int32_t modifier);

static inline bool object_has_row_type(const struct relation *object)
{
    return object->kind == OBJECT_TABLE || object->kind == OBJECT_VIEW || object->kind == OBJECT_COMPOSITE ||
           object->kind == OBJECT_VIRTUAL;
}
/* The oid in pg_type of the type that the object defines, or TYPE_NONE. */
static inline uint32_t object_type_oid(const struct relation *object)
{
    if (object->kind == OBJECT_ENUM || object->kind == OBJECT_DOMAIN || object->kind == OBJECT_RANGE)
        return object->oid;
    return object_has_row_type(object) ? type_of_rows(object->oid) : TYPE_NONE;
}

/* Whether the object defines the column's type, its elements' type or its base type. */
bool column_has_type_of(const struct column *column, const struct relation *object);
/* The expression for a column that is given no value, or NULL. That of a domain must be checked even if it is NULL. */
const char *column_default_sql(struct sql_names *names, const struct column *column);

/* Names the domain and, if not NULL, its constraint in the error's fields. Returns false. */
bool blame_domain(struct sql_names *names, uint32_t oid, const char *constraint, struct sql_error *err);

#endif
