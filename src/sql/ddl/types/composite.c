/* composite.c - CREATE TYPE … AS, its attributes, and the types that columns may have.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/type_io.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/ddl/extensions/extension.h"
#include "sql/ddl/types/types.h"

bool ddl_use_type(struct ddl *ddl, const struct relation *owner, const char *column, struct type_use use)
{
    uint32_t element = type_is_array(use.type) ? type_element(use.type) : use.type;
    const struct relation *base = type_object(use.type) != 0 ? ddl_object(ddl, type_object(use.type)) : NULL;
    const struct relation *domain = modifier_is_domain(use.modifier)
                                        ? ddl_object(ddl, type_object(type_declared(use.type, use.modifier)))
                                        : NULL;
    bool is_stored = owner->kind != OBJECT_VIEW,
         of_relation = base != NULL && object_has_row_type(base) && base->kind != OBJECT_COMPOSITE;
    if (is_stored && type_category(owner->kind == OBJECT_TABLE ? use.type : element) == 'P')
        return sql_fail(ddl->err, "42P16", "column \"%s\" has a pseudo-type", column);
    if (base != NULL && base->oid == owner->oid)
        return sql_fail(ddl->err, "42P16", "composite type %s cannot be made a member of itself", owner->name);
    if (is_stored && of_relation) {
        sql_error_set(ddl->err, "0A000", "a column of the row type of \"%s\" is not supported", base->name);
        return sql_hint(ddl->err, "Use a type that was made by CREATE TYPE ... AS.");
    }
    return (base == NULL || base->cache == NULL || catalog_lock(ddl->txn, base, DATA_SHARE, ddl->err)) &&
           (domain == NULL || catalog_lock(ddl->txn, domain, DATA_SHARE, ddl->err)) &&
           ddl_lock_extension(ddl, type_extension(use.type));
}

bool create_composite(struct ddl *ddl, const PgQuery__CompositeTypeStmt *node)
{
    uint32_t namespace_oid;
    if (!ddl_creation_namespace(ddl, node->typevar, &namespace_oid)) return false;
    struct relation *type = ddl_new(ddl, OBJECT_COMPOSITE, namespace_oid, node->typevar->relname);
    for (size_t i = 0; type != NULL && i < node->n_coldeflist; i++)
        if (!column_add(ddl, type, node->coldeflist[i]->column_def)) return false;
    return type != NULL && ddl_store(ddl, type);
}

static bool index_names_type(struct ddl *ddl, const struct index *index, const struct relation *type, bool *out)
{
    if (!text_names_object(ddl, index->predicate_sql, type, out)) return false;
    for (size_t k = 0; !*out && k < index->key_count; k++) {
        *out = type_object(index->keys[k].type) == type->oid; /* as a function's result, it is not named */
        if (!*out && !text_names_object(ddl, index->keys[k].expression_sql, type, out)) return false;
    }
    return true;
}

bool composite_check_unused(struct ddl *ddl, const struct relation *type)
{
    if (!catalog_lock(ddl->txn, type, DATA_EXCLUSIVE, ddl->err) || !catalog_refresh(ddl->txn, ddl->err)) return false;
    size_t count;
    const struct relation *const *objects = schema_dependents(&ddl->txn->names, ddl->arena, type, &count);
    for (size_t i = 0; i < count; i++) {
        const struct relation *user = objects[i];
        bool used = false;
        if (!text_names_object(ddl, user->view_sql, type, &used)) return false;
        for (size_t k = 0; !used && k < user->column_count; k++) {
            used = column_has_type_of(&user->columns[k], type);
            if ((!used && !text_names_object(ddl, user->columns[k].default_sql, type, &used)) ||
                (!used && !text_names_object(ddl, user->columns[k].generated_sql, type, &used)))
                return false;
        }
        for (size_t k = 0; !used && k < user->constraint_count; k++)
            if (!text_names_object(ddl, user->constraints[k].check_sql, type, &used)) return false;
        for (size_t k = 0; !used && k < user->index_count; k++)
            if (!index_names_type(ddl, &user->indexes[k], type, &used)) return false;
        for (size_t k = 0; !used && k < partition_expression_count(user); k++)
            if (!text_names_object(ddl, user->partitioning->expressions[k].sql, type, &used)) return false;
        for (size_t k = 0; !used && k < user->trigger_count; k++)
            if (!text_names_object(ddl, user->triggers[k].when_sql, type, &used)) return false;
        if (used)
            return sql_fail(ddl->err, "0A000",
                            "changing the attributes of type \"%s\" is not supported while %s \"%s\" uses it",
                            type->name, ddl_kind_name(relation_shown_kind(user)), user->name);
    }
    return true;
}

static bool alter_attribute(struct ddl *ddl, struct relation *type, const PgQuery__AlterTableCmd *command)
{
    if (command->subtype == PG_QUERY__ALTER_TABLE_TYPE__AT_AddColumn)
        return column_add(ddl, type, command->def->column_def);
    int position = relation_find_column(type, command->name);
    if (position < 0 && command->missing_ok) return true;
    if (!ddl_find_column(ddl, type, command->name, &position)) return false;
    struct column *column = &type->columns[position];
    if (command->subtype == PG_QUERY__ALTER_TABLE_TYPE__AT_DropColumn) {
        OBJECT_REMOVE(type->columns, type->column_count, position);
        return true;
    }
    if (command->def->column_def->coll_clause != NULL) return sql_unsupported(ddl->err, "ALTER ATTRIBUTE with COLLATE");
    return query_resolve_type(ddl->txn, command->def->column_def->type_name, &column->type, &column->typmod,
                              ddl->err) &&
           ddl_use_type(ddl, type, column->name, (struct type_use){column->type, column->typmod});
}

bool alter_composite(struct ddl *ddl, const PgQuery__AlterTableStmt *node)
{
    const struct relation *found;
    if (!ddl_find(ddl, node->relation, OBJECT_COMPOSITE, false, &found) || !composite_check_unused(ddl, found))
        return false;
    struct relation *type = ddl_edit(ddl, found->oid);
    for (size_t i = 0; type != NULL && i < node->n_cmds; i++)
        if (!alter_attribute(ddl, type, node->cmds[i]->alter_table_cmd)) return false;
    return type != NULL && ddl_store(ddl, type);
}
