/* user_types.c - finds the types that a database defines.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/names/user_types.h"

#include <stdio.h>

#include "scalar/value/type_io.h"
#include "sql/catalog/extensions/extensions.h"
#include "sql/catalog/names/search_path.h"

static struct type_use use_of_object(const struct relation *object)
{
    if (object->kind == OBJECT_DOMAIN) return (struct type_use){object->columns[0].type, -(int32_t)object->oid};
    return (struct type_use){object_type_oid(object), -1};
}

static struct type_use find_in(struct sql_names *names, const char *schema, const char *name)
{
    uint32_t type = strcmp(schema, "pg_catalog") == 0 ? type_by_name(name) : TYPE_NONE;
    if (type != TYPE_NONE) return (struct type_use){type, -1};
    const struct relation *object = schema_find_enum(names, schema, name);
    if (object == NULL) object = schema_find_relation(names, schema, name);
    if (object != NULL) return use_of_object(object);
    type = extension_type_by_name(name);
    return (struct type_use){
        type != TYPE_NONE && extension_is_in(names, type_extension(type), schema) ? type : TYPE_NONE, -1};
}

/* A built-in type leaves `shadowable` alone (see object_is_named_like_built_in). */
static struct type_use find_on_path(struct sql_names *names, const char *schema, const char *name, enum name_kind kind)
{
    if (schema != NULL) return find_in(names, schema, name);
    struct type_use found = {TYPE_NONE, -1};
    struct search_path path;
    bool was_shadowable = names->shadowable;
    search_path_init(&path, names, NULL, kind);
    for (size_t i = 0; i < path.count && found.type == TYPE_NONE; i++)
        found = find_in(names, schema_namespace_name(names, path.schemas[i]), name);
    if (found.type != TYPE_NONE && found.type == type_by_name(name) && found.modifier == -1)
        names->shadowable = was_shadowable;
    return found;
}

static struct type_use find_type(struct sql_names *names, const char *schema, const char *name, enum name_kind kind)
{
    struct type_use found = find_on_path(names, schema, name, kind);
    return found.type == TYPE_NONE && name[0] == '_' ? type_use_array(find_on_path(names, schema, name + 1, kind))
                                                     : found;
}

struct type_use schema_find_type(struct sql_names *names, const char *schema, const char *name)
{
    return find_type(names, schema, name, NAME_OF_RELATION_OR_TYPE);
}

struct type_use schema_find_type_to_call(struct sql_names *names, const char *schema, const char *name)
{
    return find_type(names, schema, name, NAME_OF_OTHER_OBJECT);
}

struct type_use type_use_array(struct type_use element)
{
    return (struct type_use){type_array_of(element.type), modifier_of_array(element.modifier)};
}

struct type_use type_use_of(struct sql_names *names, uint32_t declared)
{
    const struct relation *object = type_is_enum(declared & ~1u) ? schema_object(names, declared & ~1u) : NULL;
    if (object == NULL || object->kind != OBJECT_DOMAIN) return (struct type_use){declared, -1};
    return declared % 2 == 0 ? use_of_object(object) : type_use_array(use_of_object(object));
}

bool type_identity(struct sql_names *names, uint32_t declared, uint32_t *out_namespace, const char **out_name)
{
    const struct type_info *info = type_info(declared);
    if (info != NULL) {
        const struct relation *extension = info->extension != NULL ? schema_find_extension(names, info->extension)
                                                                   : NULL;
        *out_namespace = extension != NULL ? extension_schema_oid(extension) : OID_NAMESPACE_CATALOG;
        *out_name = info->name;
        return info->extension == NULL || extension != NULL;
    }
    const struct relation *object = type_object(declared) != 0 ? schema_object(names, type_object(declared)) : NULL;
    if (object == NULL || object_type_oid(object) != declared) return false;
    *out_namespace = object->namespace_oid;
    *out_name = object->name;
    return true;
}

const struct relation *schema_domain(struct sql_names *names, int32_t modifier)
{
    if (!modifier_is_domain(modifier) || modifier % 2 != 0) return NULL;
    const struct relation *object = schema_object(names, type_declared(TYPE_NONE, modifier));
    return object != NULL && object->kind == OBJECT_DOMAIN ? object : NULL;
}

int32_t modifier_below_domains(struct sql_names *names, int32_t modifier)
{
    for (const struct relation *domain; (domain = schema_domain(names, modifier)) != NULL;)
        modifier = domain->columns[0].typmod;
    return modifier;
}

int32_t base_modifier(struct sql_names *names, int32_t modifier)
{
    return modifier_declared(modifier_below_domains(names, modifier));
}

bool column_has_type_of(const struct column *column, const struct relation *object)
{
    if (object->kind == OBJECT_EXTENSION)
        return type_extension(column->type) != NULL && strcmp(type_extension(column->type), object->name) == 0;
    return type_object(column->type) == object->oid ||
           type_object(type_declared(column->type, column->typmod)) == object->oid;
}

const char *column_default_sql(struct sql_names *names, const struct column *column)
{
    const struct relation *domain = schema_domain(names, column->typmod);
    if (column->default_sql != NULL || column->generated_sql != NULL || domain == NULL) return column->default_sql;
    return domain->columns[0].default_sql != NULL ? domain->columns[0].default_sql : "NULL";
}

uint32_t domain_collation(struct sql_names *names, int32_t modifier)
{
    const struct relation *domain = schema_domain(names, modifier % 2 != 0 ? modifier_of_element(modifier) : modifier);
    return domain != NULL ? domain->columns[0].collation : 0;
}

bool blame_domain(struct sql_names *names, uint32_t oid, const char *constraint, struct sql_error *err)
{
    const struct relation *domain = schema_object(names, oid);
    const char *schema = domain != NULL ? schema_namespace_name(names, domain->namespace_oid) : NULL;
    snprintf(err->schema, sizeof err->schema, "%s", schema != NULL ? schema : "");
    snprintf(err->data_type, sizeof err->data_type, "%s", domain != NULL ? domain->name : "");
    snprintf(err->constraint, sizeof err->constraint, "%s", constraint != NULL ? constraint : "");
    return false;
}
