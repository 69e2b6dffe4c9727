/* dependencies.c - the rows of pg_depend.
 * SPDX-License-Identifier: Apache-2.0
 *
 * As in PostgreSQL, an object that uses some columns of a relation depends on those, and not on the whole relation. */
#include "sql/bind/routines/routine_body.h"
#include "sql/bind/stored/stored_calls.h"
#include "sql/catalog/objects/statistics_objects.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/replication/publication.h"
#include "sql/catalog/txn/txn.h"
#include "sql/system/addresses.h"
#include "sql/system/catalogs/collation_catalogs.h"
#include "sql/system/catalogs/policy_catalogs.h"
#include "sql/system/catalogs/routine_catalogs.h"

static void add_dependency(struct system_scan *scan, struct address from, struct address on, int kind)
{
    row_begin(scan);
    row_int(scan, "classid", from.catalog);
    row_int(scan, "objid", from.oid);
    row_int(scan, "objsubid", from.column);
    row_int(scan, "refclassid", on.catalog);
    row_int(scan, "refobjid", on.oid);
    row_int(scan, "refobjsubid", on.column);
    row_char(scan, "deptype", kind);
    row_end(scan);
}

static void add_constant_dependencies(struct system_scan *scan, struct address from, const char *sql)
{
    for (const struct relation *used; (used = next_constant_relation(&scan->context, &sql)) != NULL;)
        add_dependency(scan, from, (struct address){OID_PG_CLASS, used->oid, 0}, 'n');
}

static void add_collation_dependency(struct system_scan *scan, struct address from, uint32_t collation)
{
    const struct relation *object = collation >= OID_FIRST_USER ? schema_object(&scan->txn->names, collation) : NULL;
    if (object != NULL) add_dependency(scan, from, (struct address){OID_PG_COLLATION, collation, 0}, 'n');
}

/* `used` has a flag for each column. Returns whether one was set. */
static bool add_used_columns(struct system_scan *scan, struct address from, const struct relation *relation,
                             const bool *used, int kind)
{
    bool any = false;
    for (size_t i = 0; i < relation->column_count; i++) {
        if (used[i])
            add_dependency(scan, from, (struct address){OID_PG_CLASS, relation->oid, relation->columns[i].number},
                           kind);
        any |= used[i];
    }
    return any;
}

/* Sets the flags of the columns that a stored expression names. It may be NULL. */
static void mark_columns(struct system_scan *scan, const struct relation *table, const char *sql, bool *used)
{
    struct arena scratch = {0};
    struct sql_error ignored;
    const struct row_expression *expression;
    if (sql != NULL && row_expression_parse(scan->txn, sql, &(struct row_expression_options){table, .typmod = -1},
                                            &scratch, &expression, &ignored))
        for (size_t i = 0; i < table->column_count; i++)
            used[i] |= row_expression_describe(expression)->used_columns[i];
    arena_deinit(&scratch);
}

/* Of a view, a policy or a routine, on the relations that its statements name. */
static void add_query_dependencies(struct system_scan *scan, struct address from, const struct relation *object)
{
    struct arena scratch = {0};
    struct sql_error ignored;
    struct sql_context context = sql_txn_local_context(scan->txn, &scratch, &ignored);
    struct resolved_body body = {0};
    if (object->view_sql != NULL) body.description = stored_query_describe(&context, object->view_sql, &scratch);
    else if (object_statements(object) != NULL &&
             !routine_body_resolve_again(&context, object, (struct column_rename){0}, &body))
        body = (struct resolved_body){0};
    for (size_t i = 0; i < object->depends_on_count; i++) {
        const struct relation *used = schema_object(&scan->txn->names, object->depends_on[i]);
        bool by_columns = false,
             is_owner = object->kind == OBJECT_POLICY && object->depends_on[i] == object->namespace_oid;
        if (used == NULL) continue;
        for (size_t k = 0; k < body.description.dependency_count; k++)
            if (body.description.dependencies[k].relation == used)
                by_columns |= add_used_columns(scan, from, used, body.description.dependencies[k].used_columns, 'n');
        if (is_owner || !by_columns) add_dependency(scan, from, address_of(used), is_owner ? 'a' : 'n');
    }
    arena_deinit(&scratch);
}

static void add_constraint_dependencies(struct system_scan *scan, const struct relation *object,
                                        const struct constraint *constraint)
{
    struct address own = {OID_PG_CONSTRAINT, constraint->oid, 0}, index = {OID_PG_CLASS, constraint->index_oid, 0};
    bool *used = ARENA_ARRAY(scan->context.arena, bool, object->column_count);
    for (size_t i = 0; object->kind != OBJECT_DOMAIN && i < constraint->column_count; i++)
        used[constraint->columns[i]] = true;
    const struct index *excluding = constraint->kind == CONSTRAINT_EXCLUSION
                                        ? schema_index(&scan->txn->names, index.oid, NULL)
                                        : NULL;
    for (size_t i = 0; excluding != NULL && i < excluding->key_count; i++)
        if (excluding->keys[i].column >= 0) used[excluding->keys[i].column] = true;
    if (!add_used_columns(scan, own, object, used, 'a')) add_dependency(scan, own, address_of(object), 'a');
    if (constraint->kind == CONSTRAINT_CHECK) {
        add_used_columns(scan, own, object, used, 'n');
        add_constant_dependencies(scan, own, constraint->check_sql);
        add_call_dependencies(scan, OID_PG_CONSTRAINT, constraint->oid, object, constraint->check_sql);
    } else if (constraint->kind == CONSTRAINT_FOREIGN) {
        add_dependency(scan, own, index, 'n');
        for (size_t i = 0; i < constraint->column_count; i++)
            add_dependency(scan, own,
                           (struct address){OID_PG_CLASS, constraint->parent_oid, constraint->parent_numbers[i]}, 'n');
    } else {
        add_dependency(scan, index, own, 'i');
    }
}

static void add_index_dependencies(struct system_scan *scan, const struct relation *table, const struct index *index)
{
    struct address own = {OID_PG_CLASS, index->oid, 0};
    for (size_t i = 0; i < index->key_count; i++)
        add_collation_dependency(scan, own, key_collation(table, &index->keys[i]));
    for (size_t i = 0; i < table->constraint_count; i++)
        if (table->constraints[i].index_oid == index->oid && table->constraints[i].kind != CONSTRAINT_FOREIGN) return;
    bool *used = ARENA_ARRAY(scan->context.arena, bool, table->column_count), has_column = index->included_count != 0;
    for (const struct index_key *key = index->keys; key < index->keys + index->key_count; key++) {
        if (key->column >= 0) {
            used[key->column] = has_column = true;
            continue;
        }
        mark_columns(scan, table, key->expression_sql, used);
        add_call_dependencies(scan, OID_PG_CLASS, index->oid, table, key->expression_sql);
    }
    for (size_t i = 0; i < index->included_count; i++) used[index->included[i]] = true;
    add_used_columns(scan, own, table, used, 'a');
    memset(used, 0, table->column_count);
    mark_columns(scan, table, index->predicate_sql, used);
    add_call_dependencies(scan, OID_PG_CLASS, index->oid, table, index->predicate_sql);
    add_used_columns(scan, own, table, used, 'a');
    if (!has_column) add_dependency(scan, own, address_of(table), 'a');
}

static void add_column_dependencies(struct system_scan *scan, const struct relation *table, const struct column *column,
                                    uint32_t *next_default)
{
    struct address own = {OID_PG_CLASS, table->oid, column->number};
    uint32_t type = type_declared(column->type, column->typmod);
    if (type >= TYPE_CITEXT) add_dependency(scan, own, (struct address){OID_PG_TYPE, type, 0}, 'n');
    add_collation_dependency(scan, own, column->collation);
    if (default_definition(&scan->context, column) == NULL) return;
    struct address default_value = {OID_PG_ATTRDEF, (*next_default)++, 0};
    const struct relation *sequence = default_sequence(&scan->context, column);
    add_dependency(scan, default_value, own, column->generated_sql != NULL ? 'i' : 'a');
    if (column->generated_sql != NULL) {
        bool *used = ARENA_ARRAY(scan->context.arena, bool, table->column_count);
        mark_columns(scan, table, column->generated_sql, used);
        add_used_columns(scan, default_value, table, used, 'n');
    }
    add_call_dependencies(scan, OID_PG_ATTRDEF, default_value.oid, table, column->default_sql);
    if (sequence != NULL) add_dependency(scan, default_value, (struct address){OID_PG_CLASS, sequence->oid, 0}, 'n');
    else add_constant_dependencies(scan, default_value, column->default_sql);
}

/* By these, pg_dump refreshes materialized views in order, and defines a view after the primary key that it needs. */
static void add_rule_dependencies(struct system_scan *scan, const struct relation *view)
{
    struct address rule = {OID_PG_REWRITE, view->oid, 0};
    add_dependency(scan, rule, (struct address){OID_PG_CLASS, view->oid, 0}, 'i');
    add_query_dependencies(scan, rule, view);
    add_constant_dependencies(scan, rule, view->view_sql);
    add_call_dependencies(scan, OID_PG_REWRITE, view->oid, view, view->view_sql);
    for (size_t i = 0; i < view->depends_on_count; i++) {
        const struct relation *used = schema_object(&scan->txn->names, view->depends_on[i]);
        if (used == NULL || !bind_groups_by_key(&scan->context, view, used)) continue;
        for (size_t k = 0; k < used->constraint_count; k++)
            if (used->constraints[k].kind == CONSTRAINT_PRIMARY)
                add_dependency(scan, rule, (struct address){OID_PG_CONSTRAINT, used->constraints[k].oid, 0}, 'n');
    }
}

static void add_operation_dependencies(struct system_scan *scan, const struct relation *object)
{
    const struct user_operator *operation = object->operation;
    const uint32_t types[] = {
        operation->left, operation->right != operation->left ? operation->right : TYPE_NONE,
        operation->result != operation->left && operation->result != operation->right ? operation->result : TYPE_NONE};
    if (operation->routine_oid != 0)
        add_dependency(scan, address_of(object), (struct address){OID_PG_PROC, operation->routine_oid, 0}, 'n');
    for (size_t i = 0; i < ARRAY_COUNT(types); i++)
        if (types[i] >= TYPE_CITEXT)
            add_dependency(scan, address_of(object), (struct address){OID_PG_TYPE, types[i], 0}, 'n');
}

bool pg_depend_rows(struct system_scan *scan)
{
    uint32_t next_default = OID_FIRST_DEFAULT;
    add_extension_dependencies(scan);
    struct address extension = {OID_PG_EXTENSION, OID_CAIRN_EXTENSION, 0};
    if (shows_own_schema(scan))
        add_dependency(scan, (struct address){OID_PG_NAMESPACE, OID_NAMESPACE_CAIRN, 0}, extension, 'e');
    for (const struct function *f = system_functions; f->name != NULL; f++)
        if (strncmp(f->name, "cairn.", strlen("cairn.")) == 0 && shows_own_schema(scan))
            add_dependency(scan, (struct address){OID_PG_PROC, OID_FIRST_FUNCTION + (uint32_t)function_number(f), 0},
                           extension, 'e');
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *object = scan->objects[o];
        if (!sql_keep_going(&scan->context)) return false;
        if (object->namespace_oid == OID_NAMESPACE_CAIRN)
            add_dependency(scan, (struct address){OID_PG_CLASS, object->oid, 0}, extension, 'e');
        if (object->kind == OBJECT_EXTENSION)
            add_dependency(scan, (struct address){OID_PG_EXTENSION, object->oid, 0},
                           (struct address){OID_PG_NAMESPACE, object->depends_on[0], 0}, 'n');
        if (object->kind == OBJECT_COLLATION &&
            schema_namespace_name(&scan->txn->names, object->namespace_oid) != NULL &&
            object->namespace_oid != OID_NAMESPACE_CATALOG)
            add_dependency(scan, (struct address){OID_PG_COLLATION, object->oid, 0},
                           (struct address){OID_PG_NAMESPACE, object->namespace_oid, 0}, 'n');
        if (object->kind == OBJECT_POLICY)
            add_query_dependencies(scan, (struct address){OID_PG_POLICY, object->oid, 0}, object);
        if (object->kind == OBJECT_COLLATION || object->kind == OBJECT_PUBLICATION || object->kind == OBJECT_POLICY)
            continue;
        if (object->kind == OBJECT_EVENT_TRIGGER) {
            add_dependency(scan, address_of(object), (struct address){OID_PG_PROC, object->depends_on[0], 0}, 'n');
            continue;
        }
        if (object_is_operation(object) || object->kind == OBJECT_SEARCH_CONFIGURATION) {
            if (object->kind != OBJECT_CAST)
                add_dependency(scan, address_of(object), (struct address){OID_PG_NAMESPACE, object->namespace_oid, 0},
                               'n');
            if (object_is_operation(object)) add_operation_dependencies(scan, object);
            continue;
        }
        add_routine_dependencies(scan, object);
        if (object->part_of != 0)
            add_dependency(scan, (struct address){object->routine != NULL ? OID_PG_PROC : OID_PG_TYPE, object->oid, 0},
                           (struct address){OID_PG_TYPE, object->part_of, 0}, 'i');
        if (object->kind == OBJECT_ROUTINE) {
            add_query_dependencies(scan, (struct address){OID_PG_PROC, object->oid, 0}, object);
            add_constant_dependencies(scan, (struct address){OID_PG_PROC, object->oid, 0}, object_statements(object));
            continue;
        }
        if (object->kind == OBJECT_VIRTUAL || object->kind == OBJECT_NAMESPACE || object->kind == OBJECT_EXTENSION)
            continue;
        struct address own = address_of(object);
        const struct sequence *sequence = &object->sequence;
        add_dependency(scan, own, (struct address){OID_PG_NAMESPACE, object->namespace_oid, 0}, 'n');
        add_type_dependencies(scan, object);
        if (object->kind == OBJECT_SEQUENCE && sequence->owner_oid != 0)
            add_dependency(scan, own, (struct address){OID_PG_CLASS, sequence->owner_oid, sequence->owner_number},
                           sequence->of_identity ? 'i' : 'a');
        for (size_t i = 0; !has_rule(object) && i < object->depends_on_count; i++)
            add_dependency(scan, own, (struct address){OID_PG_CLASS, object->depends_on[i], 0}, 'n');
        if (partition_parent_oid(object) != 0)
            add_dependency(scan, own, (struct address){OID_PG_CLASS, partition_parent_oid(object), 0}, 'a');
        for (size_t i = 0; i < object->inherits.count; i++)
            add_dependency(scan, own, (struct address){OID_PG_CLASS, object->inherits.items[i], 0}, 'n');
        for (size_t i = 0; i < object->statistics_count; i++)
            add_dependency(scan, (struct address){OID_PG_STATISTIC_EXT, object->statistics[i].oid, 0}, own, 'a');
        if (has_rule(object)) add_rule_dependencies(scan, object);
        for (size_t i = 0; object_has_columns(object) && i < object->column_count; i++)
            add_column_dependencies(scan, object, &object->columns[i], &next_default);
        for (size_t i = 0; i < object->constraint_count; i++)
            add_constraint_dependencies(scan, object, &object->constraints[i]);
        for (size_t i = 0; i < object->index_count; i++) add_index_dependencies(scan, object, &object->indexes[i]);
    }
    return !scan->failed;
}
