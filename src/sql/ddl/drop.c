/* drop.c - DROP and TRUNCATE, and what depends on what.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Dependencies are not stored apart; the view finds them by links (catalog/links.h). Whoever makes an object depend on
 * another locks that one, so a view that is refreshed after the dropped object was locked shows all its dependents. */
#include "sql/bind/routines/routine_body.h"
#include "sql/bind/stored/stored_query.h"
#include "sql/catalog/extensions/extensions.h"
#include "sql/catalog/grant_changes.h"
#include "sql/catalog/locks/relation_locks.h"
#include "sql/catalog/names/user_operators.h"
#include "sql/ddl/extensions/extension.h"
#include "sql/ddl/indexes/index_method.h"
#include "sql/ddl/partitions/descendant_waits.h"
#include "sql/ddl/partitions/partition_ddl.h"
#include "sql/ddl/replication/publication_ddl.h"
#include "sql/ddl/rights/owners.h"
#include "sql/ddl/rights/policy.h"
#include "sql/ddl/routines/operator_ddl.h"
#include "sql/ddl/routines/routine.h"
#include "sql/ddl/tables/inheritance_ddl.h"
#include "sql/ddl/tables/statistics_ddl.h"
#include "sql/ddl/types/collation.h"
#include "sql/ddl/types/types.h"
#include "sql/storage/write/journaling.h"
#include "sql/storage/write/triggers.h"

static bool is_listed(const struct buf *oids, uint32_t oid)
{
    for (size_t i = 0; i < BUF_COUNT(*oids, uint32_t); i++)
        if (BUF_ITEMS(*oids, uint32_t)[i] == oid) return true;
    return false;
}

static const char *describe(struct ddl *ddl, const struct relation *object)
{
    if (object->routine != NULL)
        return arena_printf(ddl->arena, "function %s", routine_signature(&ddl->txn->context, object));
    if (object_is_operation(object))
        return arena_printf(ddl->arena, "%s%s", object->kind == OBJECT_CAST ? "" : "operator ",
                            operator_signature(&ddl->txn->context, object));
    return arena_printf(ddl->arena, "%s %s", ddl_kind_name(relation_shown_kind(object)), object->name);
}

const char *ddl_describe(struct ddl *ddl, const struct relation *object) { return describe(ddl, object); }

static bool goes_with_its_type(struct ddl *ddl, const struct relation *object)
{
    return object != NULL && object->part_of != 0 && is_listed(&ddl->dropping, object->part_of);
}

bool may_cascade(struct ddl *ddl, const char *target, const char *dependent, uint32_t owner_oid)
{
    const struct relation *extension = extension_of(&ddl->txn->names, ddl_object(ddl, owner_oid));
    if (is_listed(&ddl->dropping, owner_oid) || (extension != NULL && is_listed(&ddl->dropping, extension->oid)))
        return true;
    if (goes_with_its_type(ddl, ddl_object(ddl, owner_oid))) return true;
    if (ddl->cascade) {
        sql_txn_notice(ddl->txn, "NOTICE", "00000", "drop cascades to %s", dependent);
        return true;
    }
    sql_error_set(ddl->err, "2BP01", "cannot drop %s because other objects depend on it", target);
    sql_error_detail(ddl->err, "%s depends on %s", dependent, target);
    return sql_hint(ddl->err, "Use DROP ... CASCADE to drop the dependent objects too.");
}

/* Writers lock a parent before its partitions. */
static bool lock_for_drop(struct ddl *ddl, const struct relation *object)
{
    const struct relation *parent = partition_parent(&ddl->txn->names, object);
    return (parent == NULL || catalog_lock_beside_writers(ddl->txn, parent, ddl->err)) &&
           (object->kind != OBJECT_SEQUENCE || relation_lock(ddl->txn, object, TABLE_ACCESS_EXCLUSIVE, 0, ddl->err)) &&
           catalog_lock(ddl->txn, object, DATA_EXCLUSIVE, ddl->err) &&
           (object->version == DATA_OWN_VERSION || catalog_refresh(ddl->txn, ddl->err));
}

bool view_names(const struct relation *view, uint32_t oid)
{
    for (size_t i = 0; i < view->depends_on_count; i++)
        if (view->depends_on[i] == oid) return true;
    return false;
}

const struct relation *owned_sequence(struct ddl *ddl, uint32_t table_oid, int16_t number)
{
    size_t count;
    const struct relation *const *objects = schema_linked(&ddl->txn->names, ddl->arena,
                                                          link_of_id(LINK_OWNER, table_oid), &count);
    for (size_t i = 0; i < count; i++) {
        const struct sequence *sequence = &objects[i]->sequence;
        if (objects[i]->kind == OBJECT_SEQUENCE && sequence->owner_oid == table_oid &&
            (number == 0 || sequence->owner_number == number))
            return objects[i];
    }
    return NULL;
}

static bool names_column(const struct query_description *description, const struct relation *table, int column)
{
    for (size_t i = 0; i < description->dependency_count; i++) {
        const struct query_dependency *dependency = &description->dependencies[i];
        if (dependency->relation->oid == table->oid && dependency->direct && dependency->used_columns[column])
            return true;
    }
    return false;
}

/* The binder marks the columns that are read. One that is only written shows in that its rename would change the text. */
static bool body_uses_column(struct ddl *ddl, const struct relation *routine, const struct relation *table, int column,
                             bool *out)
{
    struct sql_context context = sql_txn_local_context(ddl->txn, ddl->arena, ddl->err);
    struct column_rename rename = {table->oid, (size_t)column,
                                   arena_printf(ddl->arena, "%s_", table->columns[column].name)};
    struct resolved_body same, renamed;
    if (!routine_body_resolve_again(&context, routine, (struct column_rename){0}, &same) ||
        !routine_body_resolve_again(&context, routine, rename, &renamed))
        return false;
    *out = names_column(&same.description, table, column) || strcmp(same.text, renamed.text) != 0;
    return true;
}

static bool query_uses_column(struct ddl *ddl, const struct relation *view, const struct relation *table, int column,
                              bool *out)
{
    PgQuery__ParseResult *tree;
    struct query *query;
    if (!sql_parse(bytes_str(view->view_sql), ddl->arena, &tree, ddl->err) ||
        !query_prepare(ddl->txn, tree->stmts[0]->stmt, &STORED_QUERY_DESCRIBED, &query, ddl->err))
        return false;
    *out = names_column(query_describe(query), table, column);
    query_unref(query);
    return true;
}

bool view_using_column(struct ddl *ddl, const struct relation *table, int column, const struct relation **out)
{
    size_t count;
    const struct relation *const *objects = schema_linked(&ddl->txn->names, ddl->arena,
                                                          link_of_id(LINK_USES, table->oid), &count);
    *out = NULL;
    for (size_t i = 0; i < count && *out == NULL; i++) {
        bool uses;
        if (!view_names(objects[i], table->oid)) continue;
        if (!(objects[i]->routine != NULL ? body_uses_column : query_uses_column)(ddl, objects[i], table, column,
                                                                                  &uses))
            return false;
        if (uses) *out = objects[i];
    }
    return true;
}

/* ---- indexes and constraints ---- */

/* Drops the foreign keys that refer to a table: all of them, or those that use one of its indexes. */
static bool drop_references(struct ddl *ddl, const struct relation *parent, uint32_t index_oid, const char *target)
{
    uint32_t position = 0;
    for (const struct relation *child; (child = schema_next_child(&ddl->txn->names, parent, &position)) != NULL;) {
        for (size_t i = 0; i < child->constraint_count; i++) {
            const struct constraint *foreign = &child->constraints[i];
            if (foreign->parent_oid != parent->oid || (index_oid != 0 && foreign->index_oid != index_oid)) continue;
            const char *dependent = arena_printf(ddl->arena, "constraint %s on table %s", foreign->name, child->name);
            if (!may_cascade(ddl, target, dependent, child->oid) || !drop_constraint(ddl, child->oid, foreign->oid))
                return false;
        }
    }
    return true;
}

/* The constraint that the index serves goes with it. */
bool drop_index(struct ddl *ddl, uint32_t index_oid)
{
    const struct relation *current;
    const struct index *index = schema_index(&ddl->txn->names, index_oid, &current);
    if (index == NULL) return true;
    if (!drop_references(ddl, current, index_oid, arena_printf(ddl->arena, "index %s", index->name))) return false;
    struct relation *table = ddl_edit(ddl, current->oid);
    if (table == NULL) return false;
    for (size_t i = table->constraint_count; i-- > 0;)
        if (table->constraints[i].index_oid == index_oid) OBJECT_REMOVE(table->constraints, table->constraint_count, i);
    for (size_t i = table->index_count; i-- > 0;)
        if (table->indexes[i].oid == index_oid) OBJECT_REMOVE(table->indexes, table->index_count, i);
    return index->primary ? table_rewrite(ddl, table, NULL) : ddl_store(ddl, table);
}

static bool drop_views_grouped_by_key(struct ddl *ddl, const struct relation *table, const struct constraint *key)
{
    const char *target = arena_printf(ddl->arena, "constraint %s on table %s", key->name, table->name);
    size_t count;
    const struct relation *const *objects = schema_linked(&ddl->txn->names, ddl->arena,
                                                          link_of_id(LINK_USES, table->oid), &count);
    for (size_t i = 0; i < count; i++) {
        const struct relation *view = ddl_object(ddl, objects[i]->oid); /* it may have gone with an earlier one */
        if (view == NULL || !view_names(view, table->oid) || !bind_groups_by_key(&ddl->txn->context, view, table))
            continue;
        if (!may_cascade(ddl, target, describe(ddl, view), view->oid) || !drop_object(ddl, view->oid)) return false;
    }
    return true;
}

bool drop_constraint(struct ddl *ddl, uint32_t table_oid, uint32_t constraint_oid)
{
    struct relation *table = ddl_edit(ddl, table_oid);
    for (size_t i = 0; table != NULL && i < table->constraint_count; i++) {
        const struct constraint *constraint = &table->constraints[i];
        if (constraint->oid != constraint_oid) continue;
        if (constraint->kind == CONSTRAINT_PRIMARY && !drop_views_grouped_by_key(ddl, table, constraint)) return false;
        if (constraint->index_oid != 0 && constraint->kind != CONSTRAINT_FOREIGN)
            return drop_index(ddl, constraint->index_oid);
        OBJECT_REMOVE(table->constraints, table->constraint_count, i);
        return ddl_store(ddl, table);
    }
    return table != NULL;
}

/* ---- columns ---- */

static bool index_uses_column(struct ddl *ddl, const struct relation *table, const struct index *index, int column,
                              bool *out)
{
    if (!expression_uses_column(ddl, table, index->predicate_sql, column, out)) return false;
    for (size_t i = 0; i < index->included_count; i++) *out = *out || index->included[i] == column;
    for (size_t i = 0; i < index->key_count && !*out; i++) {
        if (index->keys[i].column >= 0) *out = index->keys[i].column == column;
        else if (!expression_uses_column(ddl, table, index->keys[i].expression_sql, column, out)) return false;
    }
    return true;
}

/* `table` stays the definition from before; what is dropped is named by oid or name. */
static bool drop_column_dependents(struct ddl *ddl, const struct relation *table, int column)
{
    const char *target = arena_printf(ddl->arena, "column %s of table %s", table->columns[column].name, table->name);
    for (const struct relation *view;;) {
        if (!view_using_column(ddl, table, column, &view)) return false;
        if (view == NULL) break;
        if (!may_cascade(ddl, target, describe(ddl, view), view->oid) || !drop_object(ddl, view->oid)) return false;
    }
    for (const struct relation *user; (user = publication_using_column(ddl, table, column)) != NULL;) {
        const char *dependent = arena_printf(ddl->arena, "publication of table %s in publication %s", table->name,
                                             user->name);
        if (!may_cascade(ddl, target, dependent, table->oid) || !publication_remove_table(ddl, user->oid, table->oid))
            return false;
    }
    for (const struct trigger *trigger;;) {
        if (!trigger_using_column(ddl, ddl_object(ddl, table->oid),
                                  relation_find_column(ddl_object(ddl, table->oid), table->columns[column].name),
                                  &trigger))
            return false;
        if (trigger == NULL) break;
        if (!may_cascade(ddl, target, arena_printf(ddl->arena, "trigger %s on table %s", trigger->name, table->name),
                         table->oid) ||
            !drop_trigger(ddl, table->oid, trigger->name))
            return false;
    }
    for (size_t i = 0; i < table->constraint_count; i++) {
        const struct constraint *constraint = &table->constraints[i];
        bool has_index = constraint->kind == CONSTRAINT_PRIMARY || constraint->kind == CONSTRAINT_UNIQUE;
        for (size_t k = 0; !has_index && k < constraint->column_count; k++)
            if (constraint->columns[k] == column && !drop_constraint(ddl, table->oid, constraint->oid)) return false;
    }
    if (!statistics_drop_with_column(ddl, table, column)) return false;
    bool used;
    for (size_t i = table->index_count; i-- > 0;)
        if (!index_uses_column(ddl, table, &table->indexes[i], column, &used) ||
            (used && !drop_index(ddl, table->indexes[i].oid)))
            return false;
    for (size_t i = 0; i < table->column_count; i++) {
        if (!expression_uses_column(ddl, table, table->columns[i].generated_sql, column, &used)) return false;
        const char *dependent = used ? arena_printf(ddl->arena, "column %s of table %s", table->columns[i].name,
                                                    table->name)
                                     : NULL;
        if (used &&
            (!may_cascade(ddl, target, dependent, table->oid) || !drop_column(ddl, table->oid, table->columns[i].name)))
            return false;
    }
    return true;
}

static void close_gap(int *columns, size_t count, int dropped)
{
    for (size_t i = 0; i < count; i++) columns[i] -= columns[i] > dropped;
}

static bool drop_owned_sequences(struct ddl *ddl, uint32_t table_oid, int16_t number)
{
    for (const struct relation *sequence; (sequence = owned_sequence(ddl, table_oid, number)) != NULL;)
        if (!drop_object(ddl, sequence->oid)) return false;
    return true;
}

/* The rows keep the column's values until they are next written. */
bool drop_column(struct ddl *ddl, uint32_t table_oid, const char *name)
{
    const struct relation *before = ddl_object(ddl, table_oid);
    if (before == NULL || relation_find_column(before, name) < 0) return true;
    if (!is_listed(&ddl->dropping, table_oid) && !partition_check_column_free(ddl, before, name)) return false;
    if (!lock_for_drop(ddl, before) || !drop_column_dependents(ddl, before, relation_find_column(before, name)))
        return false;
    struct relation *table = ddl_edit(ddl, table_oid);
    if (table == NULL) return false;
    int column = relation_find_column(table, name);
    int16_t number = table->columns[column].number;
    if (!views_follow_column(ddl, table, (size_t)column, NULL)) return false;
    OBJECT_REMOVE(table->columns, table->column_count, column);
    for (size_t i = 0; i < table->constraint_count; i++)
        close_gap(table->constraints[i].columns, table->constraints[i].column_count, column);
    for (size_t i = 0; i < table->index_count; i++) {
        close_gap(table->indexes[i].included, table->indexes[i].included_count, column);
        for (size_t k = 0; k < table->indexes[i].key_count; k++)
            close_gap(&table->indexes[i].keys[k].column, 1, column);
    }
    return placement_check(ddl, table) && ddl_store(ddl, table) && drop_owned_sequences(ddl, table_oid, number);
}

/* ---- whole objects ---- */

static bool drop_dependent_column(struct ddl *ddl, const struct relation *object, const struct relation *user,
                                  size_t position)
{
    const struct column *column = &user->columns[position];
    bool has_type = column_has_type_of(column, object);
    ddl->examined = user;
    bool in_default = false;
    has_type = has_type || (object->kind == OBJECT_COLLATION && column->collation == object->oid);
    if ((!has_type && !text_names_object(ddl, column->generated_sql, object, &has_type)) ||
        (!has_type && !text_names_object(ddl, column->default_sql, object, &in_default)))
        return false;
    if (!has_type && !in_default) return true;
    if (ddl_object(ddl, user->oid) == NULL) return true;
    const char *dependent = arena_printf(ddl->arena, "%scolumn %s of %s", has_type ? "" : "default value for ",
                                         column->name, describe(ddl, user));
    if (column->identity != 0 && !is_listed(&ddl->dropping, user->oid))
        return sql_fail(ddl->err, "2BP01", "cannot drop sequence %s because column %s of table %s requires it",
                        object->name, column->name, user->name);
    if (!may_cascade(ddl, describe(ddl, object), dependent, user->oid)) return false;
    if (is_listed(&ddl->dropping, user->oid)) return true;
    if (user->kind == OBJECT_DOMAIN || (has_type && user->view_sql != NULL)) return drop_object(ddl, user->oid);
    if (has_type)
        return (user->kind != OBJECT_COMPOSITE || composite_check_unused(ddl, user)) &&
               drop_column(ddl, user->oid, column->name);
    struct relation *table = ddl_edit(ddl, user->oid);
    if (table == NULL) return false;
    table->columns[relation_find_column(table, column->name)].default_sql = NULL;
    return ddl_store(ddl, table);
}

/* Drops the checks and indexes of another table that name the object. */
static bool drop_dependent_parts(struct ddl *ddl, const struct relation *object, uint32_t user_oid)
{
    const struct relation *user = ddl->examined = ddl_object(ddl, user_oid);
    if (user == NULL || is_listed(&ddl->dropping, user_oid)) return true;
    if (!statistics_drop_dependents(ddl, user, object)) return false;
    bool named;
    for (size_t i = 0; i < partition_expression_count(user); i++) {
        if (!text_names_object(ddl, user->partitioning->expressions[i].sql, object, &named)) return false;
        if (named)
            return may_cascade(ddl, describe(ddl, object), describe(ddl, user), user_oid) && drop_object(ddl, user_oid);
    }
    for (size_t i = 0; i < user->constraint_count; i++) {
        const struct constraint *check = &user->constraints[i];
        if (!text_names_object(ddl, check->check_sql, object, &named)) return false;
        if (!named) continue;
        const char *dependent = arena_printf(ddl->arena, "constraint %s on %s", check->name, describe(ddl, user));
        if (!may_cascade(ddl, describe(ddl, object), dependent, user_oid) ||
            !drop_constraint(ddl, user_oid, check->oid))
            return false;
    }
    for (size_t i = 0; i < user->index_count; i++) {
        const struct index *index = &user->indexes[i];
        if (!text_names_object(ddl, index->predicate_sql, object, &named)) return false;
        named = named || (object->kind == OBJECT_EXTENSION && index_needs_extension(ddl, index, object->name));
        for (size_t k = 0; k < index->key_count; k++)
            named = named || (object->kind == OBJECT_COLLATION && index->keys[k].collation == object->oid);
        for (size_t k = 0; !named && k < index->key_count; k++)
            if (!text_names_object(ddl, index->keys[k].expression_sql, object, &named)) return false;
        if (named &&
            (!may_cascade(ddl, describe(ddl, object), arena_printf(ddl->arena, "index %s", index->name), user_oid) ||
             !drop_index(ddl, index->oid)))
            return false;
    }
    return true;
}

static bool drop_dependents(struct ddl *ddl, const struct relation *object)
{
    size_t count;
    const struct relation *const *objects = schema_dependents(&ddl->txn->names, ddl->arena, object, &count);
    for (size_t i = 0; i < count; i++) { /* the members of a schema may depend on each other in any order */
        if (objects[i]->namespace_oid != object->oid) continue;
        if (!may_cascade(ddl, describe(ddl, object), describe(ddl, objects[i]), objects[i]->oid)) return false;
        buf_put(&ddl->dropping, &objects[i]->oid, sizeof(uint32_t));
    }
    for (size_t i = 0; i < count; i++) {
        const struct relation *other = objects[i];
        bool named = view_names(other, object->oid) || other->part_of == object->oid;
        if (other->oid == object->oid) continue;
        ddl->examined = other;
        if (!named && !text_names_object(ddl, object_statements(other), object, &named)) return false;
        if (other->namespace_oid == object->oid || (named && ddl_object(ddl, other->oid) != NULL)) {
            uint32_t owner_oid = other->kind == OBJECT_POLICY ? other->namespace_oid : other->oid;
            if (!may_cascade(ddl, describe(ddl, object), describe(ddl, other), owner_oid) ||
                !drop_object(ddl, other->oid))
                return false;
            continue;
        }
        for (size_t k = 0; k < other->column_count; k++)
            if (!drop_dependent_column(ddl, object, other, k)) return false;
        if (!drop_dependent_parts(ddl, object, other->oid) || !drop_routine_users(ddl, object, other->oid))
            return false;
    }
    /* A parent that ceases to be REGIONAL BY ROW has taken the rows already, and keeps its references. */
    for (const struct relation *table = object; table == object || (table != NULL && relation_is_partitioned(table));
         table = partition_parent(&ddl->txn->names, table))
        if (!drop_references(ddl, table, 0, describe(ddl, object))) return false;
    return true;
}

static bool drop_members(struct ddl *ddl, const struct relation *extension)
{
    if (extension->oid == ddl->txn->creating_extension)
        return sql_fail(ddl->err, "55000", "cannot drop extension \"%s\" because it is being modified",
                        extension->name);
    size_t count;
    const uint32_t *oids = extension_members(ddl, extension->oid, &count);
    buf_put(&ddl->dropping, oids, count * sizeof *oids);
    while (count-- > 0)
        if (!sql_txn_poll(ddl->txn, ddl->err) || !drop_object(ddl, oids[count])) return false;
    return true;
}

bool drop_object(struct ddl *ddl, uint32_t oid)
{
    const struct relation *object = ddl_object(ddl, oid);
    if (object == NULL) return true;
    if (ddl->unchecked && !ddl_check_administrator(ddl)) return false;
    if (fiber_stack_left() < FIBER_STACK_BYTES / 4) return sql_fail(ddl->err, "54001", "stack depth limit exceeded");
    if (!is_listed(&ddl->dropping, object->extension_oid) && !extension_lets_drop(ddl, object)) {
        if (!ddl->cascade) return false;
        buf_put(&ddl->dropping, &object->extension_oid, sizeof oid); /* for drop_incomplete_extensions */
    }
    const struct relation *whole = object->part_of != 0 ? ddl_object(ddl, object->part_of) : NULL;
    if (whole != NULL && !goes_with_its_type(ddl, object))
        return sql_fail(ddl->err, "2BP01", "cannot drop %s because type %s requires it", describe(ddl, object),
                        whole->name);
    if (!ddl_check_nothing_pending(ddl, object, "DROP TABLE")) return false;
    if (object->kind == OBJECT_SEQUENCE) sequence_settle(ddl->txn, object);
    buf_put(&ddl->dropping, &oid, sizeof oid);
    return lock_for_drop(ddl, object) && journaling_note_drop(ddl->txn, object, ddl->err) &&
           policies_before_drop(ddl, object) && partitions_before_drop(ddl, object) &&
           inheritance_before_drop(ddl, object) && drop_dependents(ddl, object) &&
           search_configuration_before_drop(ddl, object) &&
           (object->kind != OBJECT_EXTENSION || drop_members(ddl, object)) &&
           catalog_remove(ddl->txn, object, ddl->err) &&
           (object->kind != OBJECT_TABLE || drop_owned_sequences(ddl, oid, 0));
}

/* ---- statements ---- */

static bool missing(struct ddl *ddl, bool missing_ok, const char *sqlstate, const char *kind, const char *name)
{
    if (missing_ok) sql_txn_notice(ddl->txn, "NOTICE", "00000", "%s \"%s\" does not exist, skipping", kind, name);
    return missing_ok || sql_fail(ddl->err, sqlstate, "%s \"%s\" does not exist", kind, name);
}

static bool find_index_to_drop(struct ddl *ddl, const PgQuery__RangeVar *name, bool missing_ok, uint32_t *out)
{
    const struct relation *table;
    const struct index *index = schema_find_index(&ddl->txn->names, name->schemaname, name->relname, &table);
    if (index == NULL)
        return table != NULL ? sql_fail(ddl->err, "42809", "\"%s\" is not an index", name->relname)
                             : missing(ddl, missing_ok, "42704", "index", name->relname);
    const struct constraint *constraint = constraint_find(table, index->name);
    *out = index->oid;
    if (!ddl_check_owner(ddl, table)) return false;
    if (constraint == NULL || constraint->index_oid != index->oid || constraint->kind == CONSTRAINT_FOREIGN)
        return true;
    sql_error_set(ddl->err, "2BP01", "cannot drop index %s because constraint %s on table %s requires it", index->name,
                  constraint->name, table->name);
    return sql_hint(ddl->err, "You can drop constraint %s on table %s instead.", constraint->name, table->name);
}

/* *out stays 0 if it is missing and that is fine. */
static bool find_to_drop(struct ddl *ddl, const PgQuery__DropStmt *node, const PgQuery__Node *target, uint32_t *out)
{
    const struct relation *object;
    if (node->remove_type == OBJECT_TYPE(SCHEMA)) {
        *out = schema_find_namespace(&ddl->txn->names, string_of(target));
        if (*out == 0) return missing(ddl, node->missing_ok, "3F000", "schema", string_of(target));
        if (ddl_object(ddl, *out) != NULL) return ddl_check_owner(ddl, ddl_object(ddl, *out));
        return sql_fail(ddl->err, "2BP01", "cannot drop schema %s because it is required by the database system",
                        string_of(target));
    }
    if (node->remove_type == OBJECT_TYPE(EXTENSION)) {
        if (!ddl_find_extension(ddl, string_of(target), node->missing_ok, &object)) return false;
        if (object != NULL) *out = object->oid;
        return true;
    }
    if (node->remove_type == OBJECT_TYPE(COLLATION)) {
        if (!ddl_find_collation(ddl, target->list, node->missing_ok, &object)) return false;
        if (object != NULL) *out = object->oid;
        return true;
    }
    if (node->remove_type == OBJECT_TYPE(TYPE) || node->remove_type == OBJECT_TYPE(DOMAIN)) {
        if (!(node->remove_type == OBJECT_TYPE(TYPE) ? ddl_find_enum : ddl_find_domain)(
                ddl, ddl_name_of(target->type_name->names, target->type_name->n_names), node->missing_ok, &object))
            return false;
        if (object != NULL) *out = object->oid;
        return true;
    }
    PgQuery__RangeVar name = ddl_name_of(target->list->items, target->list->n_items);
    if (node->remove_type == OBJECT_TYPE(INDEX)) return find_index_to_drop(ddl, &name, node->missing_ok, out);
    enum object_kind kind = node->remove_type == OBJECT_TYPE(VIEW)       ? OBJECT_VIEW
                            : node->remove_type == OBJECT_TYPE(MATVIEW)  ? OBJECT_MATERIALIZED_VIEW
                            : node->remove_type == OBJECT_TYPE(SEQUENCE) ? OBJECT_SEQUENCE
                                                                         : OBJECT_TABLE;
    if (ddl_find(ddl, &name, kind, false, &object)) *out = object->oid;
    else if (strcmp(ddl->err->sqlstate, "42P01") == 0 || (node->missing_ok && strcmp(ddl->err->sqlstate, "3F000") == 0))
        return missing(ddl, node->missing_ok, "42P01", ddl_kind_name(kind), name.relname);
    return *out != 0;
}

/* Completes ddl->dropping from this position on: partitions go with their parents, and so depend on nothing either. */
static void add_partitions(struct ddl *ddl, size_t first)
{
    for (size_t i = first; i < BUF_COUNT(ddl->dropping, uint32_t); i++) {
        const struct relation *table = ddl_object(ddl, BUF_ITEMS(ddl->dropping, uint32_t)[i]);
        for (size_t k = 0; table != NULL && k < partition_count(table); k++)
            if (!is_listed(&ddl->dropping, table->partitioning->partitions[k]))
                buf_put(&ddl->dropping, &table->partitioning->partitions[k], sizeof(uint32_t));
    }
}

bool drop_objects(struct ddl *ddl, const PgQuery__DropStmt *node)
{
    if (node->concurrent && !sql_txn_check_alone(ddl->txn, "DROP INDEX CONCURRENTLY", ddl->err)) return false;
    ddl->txn->run->is_concurrent = node->concurrent;
    uint32_t *oids = ARENA_ARRAY(ddl->arena, uint32_t, node->n_objects);
    ddl->cascade = node->behavior == PG_QUERY__DROP_BEHAVIOR__DROP_CASCADE;
    for (size_t i = 0; i < node->n_objects; i++)
        if (!find_to_drop(ddl, node, node->objects[i], &oids[i]) || !extension_lets_drop(ddl, ddl_object(ddl, oids[i])))
            return false;
    buf_put(&ddl->dropping, oids, node->n_objects * sizeof *oids);
    add_partitions(ddl, 0);
    for (size_t i = 0; i < node->n_objects; i++)
        if (oids[i] != 0 && !(node->remove_type == OBJECT_TYPE(INDEX) ? partitions_drop_index(ddl, oids[i])
                                                                      : drop_object(ddl, oids[i])))
            return false;
    return true;
}

/* Adds the tables that refer to this one to ddl->dropping, which here lists the tables to be emptied. */
static bool add_children(struct ddl *ddl, const struct relation *table)
{
    uint32_t position = 0;
    for (const struct relation *child; (child = schema_next_child(&ddl->txn->names, table, &position)) != NULL;) {
        for (size_t i = 0; i < child->constraint_count; i++) {
            if (child->constraints[i].parent_oid != table->oid || is_listed(&ddl->dropping, child->oid)) continue;
            if (!ddl->cascade) {
                sql_error_set(ddl->err, "0A000", "cannot truncate a table referenced in a foreign key constraint");
                sql_error_detail(ddl->err, "Table \"%s\" references \"%s\".", child->name, table->name);
                return sql_hint(ddl->err, "Truncate table \"%s\" at the same time, or use TRUNCATE ... CASCADE.",
                                child->name);
            }
            if (!ddl_check_privilege(ddl, child, MAY_TRUNCATE)) return false;
            sql_txn_notice(ddl->txn, "NOTICE", "00000", "truncate cascades to table \"%s\"", child->name);
            buf_put(&ddl->dropping, &child->oid, sizeof child->oid);
            add_partitions(ddl, BUF_COUNT(ddl->dropping, uint32_t) - 1);
        }
    }
    return true;
}

bool truncate_tables(struct ddl *ddl, const PgQuery__TruncateStmt *node)
{
    ddl->cascade = node->behavior == PG_QUERY__DROP_BEHAVIOR__DROP_CASCADE;
    for (size_t i = 0; i < node->n_relations; i++) {
        const struct relation *table;
        if (!ddl_find_granted(ddl, node->relations[i]->range_var, OBJECT_TABLE, MAY_TRUNCATE, &table)) return false;
        if (!node->relations[i]->range_var->inh && relation_is_partitioned(table))
            return sql_fail(ddl->err, "42809", "cannot truncate only a partitioned table");
        if (node->relations[i]->range_var->inh && !descendants_await_large_commits(ddl->txn, table, ddl->err))
            return false;
        buf_put(&ddl->dropping, &table->oid, sizeof table->oid);
        struct oid_list family = table_family(&ddl->txn->names, ddl->arena, table);
        for (size_t k = 1; node->relations[i]->range_var->inh && k < family.count; k++)
            if (!is_listed(&ddl->dropping, family.items[k]))
                buf_put(&ddl->dropping, &family.items[k], sizeof(uint32_t));
    }
    add_partitions(ddl, 0);
    for (size_t i = 0; i < BUF_COUNT(ddl->dropping, uint32_t); i++) {
        const struct relation *table = ddl_edit(ddl, BUF_ITEMS(ddl->dropping, uint32_t)[i]);
        if (table == NULL) return false;
        for (const struct relation *above = table; above != NULL; above = partition_parent(&ddl->txn->names, above))
            if (!add_children(ddl, above)) return false;
    }
    for (size_t i = 0; i < BUF_COUNT(ddl->dropping, uint32_t); i++) {
        const struct relation *table = ddl_object(ddl, BUF_ITEMS(ddl->dropping, uint32_t)[i]);
        if (table != NULL && !triggers_begin(ddl->txn, table, TRIGGER_TRUNCATE, NULL, ddl->err)) return false;
    }
    for (size_t i = 0; i < BUF_COUNT(ddl->dropping, uint32_t); i++) {
        struct relation *table = ddl_edit(ddl, BUF_ITEMS(ddl->dropping, uint32_t)[i]);
        if (table == NULL) return false;
        table->truncations++;
        if (!table_renew_storage(ddl, table) || !ddl_store(ddl, table)) return false;
        for (size_t k = 0; node->restart_seqs && k < table->column_count; k++) {
            const struct relation *sequence = owned_sequence(ddl, table->oid, table->columns[k].number);
            if (sequence != NULL && (!ddl_check_owner(ddl, sequence) || !restart_sequence(ddl, sequence->oid)))
                return false;
        }
    }
    unsigned options = (ddl->cascade ? TRUNCATION_CASCADES : 0u) |
                       (node->restart_seqs ? TRUNCATION_RESTARTS_IDENTITY : 0u);
    return journaling_note_truncation(ddl->txn, BUF_ITEMS(ddl->dropping, uint32_t), BUF_COUNT(ddl->dropping, uint32_t),
                                      options, ddl->err);
}
