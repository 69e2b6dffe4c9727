/* rename.c - RENAME, OWNER TO and SET SCHEMA.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/ddl/extensions/extension.h"
#include "sql/ddl/partitions/partition_ddl.h"
#include "sql/ddl/replication/publication_ddl.h"
#include "sql/ddl/rights/owners.h"
#include "sql/ddl/routines/operator_ddl.h"
#include "sql/ddl/tables/inheritance_ddl.h"
#include "sql/ddl/types/collation.h"
#include "sql/ddl/types/types.h"

bool move_object(struct ddl *ddl, const struct relation *found, uint32_t namespace_oid, const char *name)
{
    if (!found->temporary && !ddl_check_privilege(ddl, ddl_object(ddl, namespace_oid), MAY_CREATE)) return false;
    struct relation *object = ddl_edit(ddl, found->oid);
    if (object == NULL || !catalog_refresh(ddl->txn, ddl->err)) return false; /* to see every view that names it */
    bool is_configuration = found->kind == OBJECT_SEARCH_CONFIGURATION;
    if (is_configuration && !search_configuration_check_name(ddl, namespace_oid, name, "42710")) return false;
    if (namespace_oid == found->namespace_oid && strcmp(name, found->name) == 0)
        return sql_fail(ddl->err, "42P07", "\"%s\" already exists", name);
    object->namespace_oid = namespace_oid;
    object->name = object_text(object, name);
    return ddl_store(ddl, object) && (is_configuration ? texts_rename_configuration : texts_rename_object)(
                                         ddl, schema_namespace_name(&ddl->txn->names, found->namespace_oid),
                                         found->name, schema_namespace_name(&ddl->txn->names, namespace_oid), name);
}

/* Its members are stored again unchanged, so that the guards of plans that found them by the old name fail. */
static bool rename_schema(struct ddl *ddl, const char *from, const char *to)
{
    const struct relation *found = schema_view_find(ddl->txn->names.view, 0, from);
    if (found == NULL) return sql_fail(ddl->err, "3F000", "schema \"%s\" does not exist", from);
    if (!ddl_check_owner(ddl, found) || !ddl_check_in_database(ddl, MAY_CREATE)) return false;
    if (strncmp(to, "pg_", 3) == 0) return sql_fail(ddl->err, "42939", "unacceptable schema name \"%s\"", to);
    if (schema_find_namespace(&ddl->txn->names, to) != 0)
        return sql_fail(ddl->err, "42P06", "schema \"%s\" already exists", to);
    struct relation *namespace = ddl_edit(ddl, found->oid);
    if (namespace == NULL || !catalog_refresh(ddl->txn, ddl->err)) return false;
    namespace->name = object_text(namespace, to);
    size_t count;
    const struct relation *const *objects = schema_linked(&ddl->txn->names, ddl->arena,
                                                          link_of_id(LINK_NAMESPACE, found->oid), &count);
    for (size_t i = 0; i < count; i++) {
        if (objects[i]->namespace_oid != found->oid) continue;
        struct relation *member = ddl_edit(ddl, objects[i]->oid);
        if (member == NULL || !ddl_store(ddl, member)) return false;
    }
    return ddl_store(ddl, namespace) && texts_rename_object(ddl, from, NULL, to, NULL);
}

static bool rename_column(struct ddl *ddl, const struct relation *found, const char *from, const char *to)
{
    if (found->kind == OBJECT_COMPOSITE && !composite_check_unused(ddl, found)) return false;
    struct relation *table = ddl_edit(ddl, found->oid);
    if (table == NULL || !catalog_refresh(ddl->txn, ddl->err)) return false;
    int column = relation_find_column(table, from);
    if (column < 0 || table->kind == OBJECT_SEQUENCE)
        return sql_fail(ddl->err, "42703", "column \"%s\" does not exist", from);
    if (relation_find_column(table, to) >= 0)
        return sql_fail(ddl->err, "42701", "column \"%s\" of relation \"%s\" already exists", to, table->name);
    if (!views_follow_column(ddl, found, (size_t)column, to)) return false;
    for (size_t i = 0; i < partition_count(found); i++)
        if (!rename_column(ddl, partition_at(&ddl->txn->names, found, i), from, to)) return false;
    table->columns[column].name = object_text(table, to);
    return texts_rename_column(ddl, table, from, to) && ddl_store(ddl, table) &&
           publications_rename_column(ddl, table->oid, from, to);
}

/* A primary key or unique constraint and its index have one name. */
static bool rename_part(struct ddl *ddl, const struct relation *found, const char *from, const char *to, bool is_index)
{
    ddl->beside_writers = is_index;
    struct relation *table = ddl_edit(ddl, found->oid);
    if (table == NULL) return false;
    struct constraint *constraint = constraint_find(table, from);
    if (!is_index && !constraint_require(ddl, table, from, &constraint)) return false;
    bool shared = constraint != NULL && constraint->index_oid != 0 && constraint->kind != CONSTRAINT_FOREIGN;
    if ((shared || !is_index) && constraint_find(table, to) != NULL)
        return sql_fail(ddl->err, "42710", "constraint \"%s\" for relation \"%s\" already exists", to, table->name);
    if (constraint != NULL && (shared || !is_index)) constraint->name = object_text(table, to);
    for (size_t i = 0; (shared || is_index) && i < table->index_count; i++)
        if (strcmp(table->indexes[i].name, from) == 0) table->indexes[i].name = object_text(table, to);
    const char *schema = schema_namespace_name(&ddl->txn->names, table->namespace_oid);
    return ddl_store(ddl, table) && (!(shared || is_index) || texts_rename_object(ddl, schema, from, schema, to));
}

static bool rename_in_family(struct ddl *ddl, const struct relation *table, const PgQuery__RenameStmt *node)
{
    enum inherited_part part = node->rename_type == OBJECT_TYPE(TABCONSTRAINT) ? INHERITED_CHECK : INHERITED_COLUMN;
    struct oid_list family;
    bool ok = heirs_sharing(ddl, table, part, node->subname, node->relation->inh, &family);
    for (size_t i = 0; ok && i < family.count; i++) {
        table = ddl_object(ddl, family.items[i]);
        ok = part == INHERITED_COLUMN ? rename_column(ddl, table, node->subname, node->newname)
                                      : rename_part(ddl, table, node->subname, node->newname, false);
    }
    return ok;
}

/* ALTER TABLE takes any relation, as in PostgreSQL. */
static bool find_target(struct ddl *ddl, PgQuery__ObjectType type, const PgQuery__RangeVar *relation,
                        const PgQuery__Node *object, bool missing_ok, const struct relation **out)
{
    if (type == OBJECT_TYPE(COLLATION)) return ddl_find_collation(ddl, object->list, missing_ok, out);
    if (type == OBJECT_TYPE(TYPE))
        return ddl_find_enum(ddl, ddl_name_of(object->list->items, object->list->n_items), missing_ok, out);
    if (type == OBJECT_TYPE(DOMAIN) || type == OBJECT_TYPE(DOMCONSTRAINT))
        return ddl_find_domain(ddl, ddl_name_of(object->list->items, object->list->n_items), missing_ok, out);
    if (relation == NULL) return sql_unsupported(ddl->err, "renaming a database");
    return ddl_find(ddl, relation,
                    type == OBJECT_TYPE(VIEW)       ? OBJECT_VIEW
                    : type == OBJECT_TYPE(MATVIEW)  ? OBJECT_MATERIALIZED_VIEW
                    : type == OBJECT_TYPE(SEQUENCE) ? OBJECT_SEQUENCE
                                                    : 0,
                    missing_ok, out);
}

bool rename_object(struct ddl *ddl, const PgQuery__RenameStmt *node)
{
    const struct relation *found;
    PgQuery__ObjectType type = node->rename_type;
    if (type == OBJECT_TYPE(SCHEMA)) return rename_schema(ddl, node->subname, node->newname);
    if ((type == OBJECT_TYPE(INDEX) || type == OBJECT_TYPE(TABLE)) &&
        schema_find_index(&ddl->txn->names, node->relation->schemaname, node->relation->relname, &found) != NULL)
        return ddl_check_owner(ddl, found) && rename_part(ddl, found, node->relation->relname, node->newname, true);
    if (!find_target(ddl, type, node->relation, node->object, node->missing_ok, &found)) return false;
    if (found == NULL) return true;
    if (type == OBJECT_TYPE(COLUMN) && partition_parent_oid(found) != 0)
        return sql_fail(ddl->err, "42P16", "cannot rename inherited column \"%s\"", node->subname);
    const struct constraint *renamed = type == OBJECT_TYPE(TABCONSTRAINT) ? constraint_find(found, node->subname)
                                                                          : NULL;
    if (renamed != NULL && renamed->kind == CONSTRAINT_CHECK &&
        (partition_count(found) > 0 || partition_parent_constraint(&ddl->txn->names, found, renamed) != NULL))
        return sql_unsupported(ddl->err, "renaming a check constraint that partitions share");
    if (table_has_inheritance(found) &&
        (type == OBJECT_TYPE(COLUMN) || type == OBJECT_TYPE(ATTRIBUTE) || type == OBJECT_TYPE(TABCONSTRAINT)))
        return rename_in_family(ddl, found, node);
    if (type == OBJECT_TYPE(COLUMN) || type == OBJECT_TYPE(ATTRIBUTE))
        return rename_column(ddl, found, node->subname, node->newname);
    if (type == OBJECT_TYPE(TABCONSTRAINT) || type == OBJECT_TYPE(DOMCONSTRAINT))
        return rename_part(ddl, found, node->subname, node->newname, false);
    return move_object(ddl, found, found->namespace_oid, node->newname);
}

bool alter_owner(struct ddl *ddl, const PgQuery__AlterOwnerStmt *node)
{
    const struct relation *found;
    if (node->object_type == OBJECT_TYPE(SCHEMA)) {
        found = schema_view_find(ddl->txn->names.view, 0, string_of(node->object));
        if (found == NULL) return sql_fail(ddl->err, "3F000", "schema \"%s\" does not exist", string_of(node->object));
        if (!ddl_check_owner(ddl, found)) return false;
    } else if (!find_target(ddl, node->object_type, node->relation, node->object, false, &found)) {
        return false;
    }
    return object_change_owner(ddl, found->oid, node->newowner);
}

bool move_to_schema(struct ddl *ddl, const PgQuery__AlterObjectSchemaStmt *node)
{
    if (node->object_type == OBJECT_TYPE(EXTENSION))
        return move_extension(ddl, string_of(node->object), node->newschema);
    const struct relation *found, *namespace = schema_view_find(ddl->txn->names.view, 0, node->newschema);
    if (!find_target(ddl, node->object_type, node->relation, node->object, node->missing_ok, &found)) return false;
    if (found == NULL) return true;
    if (namespace == NULL) return sql_fail(ddl->err, "3F000", "schema \"%s\" does not exist", node->newschema);
    if (namespace->temporary || found->temporary)
        return sql_fail(ddl->err, "0A000", "cannot move objects into or out of temporary schemas");
    if (found->sequence.owner_oid != 0)
        return sql_fail(ddl->err, "0A000", "cannot move an owned sequence into another schema");
    if (namespace->oid == found->namespace_oid) return true;
    if (!move_object(ddl, found, namespace->oid, found->name)) return false;
    size_t count;
    const struct relation *const *objects = schema_linked(&ddl->txn->names, ddl->arena,
                                                          link_of_id(LINK_OWNER, found->oid), &count);
    for (size_t i = 0; i < count; i++)
        if (objects[i]->sequence.owner_oid == found->oid &&
            !move_object(ddl, objects[i], namespace->oid, objects[i]->name))
            return false;
    return true;
}
