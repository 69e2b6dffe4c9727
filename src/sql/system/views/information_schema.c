/* information_schema.c - the SQL standard's views of schemas, tables, columns and constraints.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>

#include "sql/bind/modify/updatable.h"
#include "sql/catalog/objects/view_triggers.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/roles/row_security.h"
#include "sql/catalog/txn/txn.h"
#include "sql/system/catalogs/collation_catalogs.h"
#include "sql/system/system_internal.h"
#include "sql/system/views/type_measures.h"

static const char *yes_or_no(bool yes) { return yes ? "YES" : "NO"; }

/* Sets PREFIX_catalog, PREFIX_schema and PREFIX_name. */
#define SET_IDENTITY(scan, prefix, namespace_oid, name) \
    set_identity(scan, prefix "_catalog", prefix "_schema", prefix "_name", namespace_oid, name)

static void set_identity(struct system_scan *scan, const char *catalog_column, const char *schema_column,
                         const char *name_column, uint32_t namespace_oid, const char *name)
{
    row_text(scan, catalog_column, sql_txn_database(scan->txn));
    row_text(scan, schema_column, schema_namespace_name(&scan->txn->names, namespace_oid));
    row_text(scan, name_column, name);
}

static void set_number_as_text(struct system_scan *scan, const char *column, int64_t number)
{
    row_text(scan, column, arena_printf(scan->context.arena, "%" PRId64, number));
}

static void add_schema(struct system_scan *scan, uint32_t oid)
{
    row_begin(scan);
    row_text(scan, "catalog_name", sql_txn_database(scan->txn));
    row_text(scan, "schema_name", schema_namespace_name(&scan->txn->names, oid));
    row_text(scan, "schema_owner",
             role_name(&scan->context, relation_owner_oid(scan, schema_object(&scan->txn->names, oid))));
    row_end(scan);
}

bool standard_schemata_rows(struct system_scan *scan)
{
    add_schema(scan, OID_NAMESPACE_CATALOG);
    add_schema(scan, OID_NAMESPACE_INFORMATION);
    if (shows_own_schema(scan)) add_schema(scan, OID_NAMESPACE_CAIRN);
    for (size_t o = 0; o < scan->object_count; o++)
        if (scan->objects[o]->kind == OBJECT_NAMESPACE) add_schema(scan, scan->objects[o]->oid);
    return !scan->failed;
}

/* As in PostgreSQL, the standard's views show only the relations on which the user has some privilege. */
static bool is_shown(const struct system_scan *scan, const struct relation *object)
{
    return privileges_hold_any(scan->txn, object);
}

static bool is_table_or_view(const struct relation *object)
{
    return object_has_columns(object) && object->kind != OBJECT_SEQUENCE && object->kind != OBJECT_COMPOSITE &&
           relation_shown_kind(object) != OBJECT_MATERIALIZED_VIEW;
}

static bool can_be_written(struct system_scan *scan, const struct relation *relation, int position)
{
    return (relation_updatable_events(&scan->context, relation, position) & UPDATABLE_UPDATE) != 0;
}

bool standard_tables_rows(struct system_scan *scan)
{
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *object = scan->objects[o];
        if (!is_table_or_view(object) || !is_shown(scan, object)) continue;
        row_begin(scan);
        SET_IDENTITY(scan, "table", object->namespace_oid, object->name);
        row_text(scan, "table_type",
                 object->kind != OBJECT_TABLE ? "VIEW"
                 : object->temporary          ? "LOCAL TEMPORARY"
                                              : "BASE TABLE");
        row_text(scan, "is_insertable_into", yes_or_no(can_be_written(scan, object, -1)));
        row_text(scan, "is_typed", "NO");
        row_end(scan);
    }
    return !scan->failed;
}

bool standard_views_rows(struct system_scan *scan)
{
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *object = scan->objects[o];
        if (object->kind != OBJECT_VIEW || !is_shown(scan, object)) continue;
        row_begin(scan);
        SET_IDENTITY(scan, "table", object->namespace_oid, object->name);
        row_text(scan, "view_definition", view_definition(&scan->context, object, false));
        row_text(scan, "check_option",
                 (object->view_options & VIEW_CHECK_LOCAL) != 0      ? "LOCAL"
                 : (object->view_options & VIEW_CHECK_CASCADED) != 0 ? "CASCADED"
                                                                     : "NONE");
        row_text(scan, "is_updatable", yes_or_no(can_be_written(scan, object, -1)));
        row_text(scan, "is_insertable_into", yes_or_no(can_be_written(scan, object, -1)));
        row_text(scan, "is_trigger_updatable", yes_or_no(view_has_trigger_for(object, TRIGGER_UPDATE)));
        row_text(scan, "is_trigger_deletable", yes_or_no(view_has_trigger_for(object, TRIGGER_DELETE)));
        row_text(scan, "is_trigger_insertable_into", yes_or_no(view_has_trigger_for(object, TRIGGER_INSERT)));
        row_end(scan);
    }
    return !scan->failed;
}

static void set_identity_column(struct system_scan *scan, const struct column *column)
{
    const struct relation *sequence = column->identity != 0 ? default_sequence(&scan->context, column) : NULL;
    row_text(scan, "is_identity", yes_or_no(column->identity != 0));
    row_text(scan, "identity_cycle", yes_or_no(sequence != NULL && sequence->sequence.cycle));
    if (sequence == NULL) return;
    row_text(scan, "identity_generation", column->identity == 'a' ? "ALWAYS" : "BY DEFAULT");
    set_number_as_text(scan, "identity_start", sequence->sequence.start);
    set_number_as_text(scan, "identity_increment", sequence->sequence.increment);
    set_number_as_text(scan, "identity_maximum", sequence->sequence.max);
    set_number_as_text(scan, "identity_minimum", sequence->sequence.min);
}

static void add_column(struct system_scan *scan, const struct relation *table, const struct column *column)
{
    uint32_t type = column->type;
    const struct relation *domain = schema_domain(&scan->txn->names, column->typmod);
    int32_t modifier = domain != NULL ? domain->columns[0].typmod : column->typmod;
    uint32_t shown = type_declared(type, modifier), type_namespace = OID_NAMESPACE_CATALOG;
    const char *name;
    if (shown >= TYPE_CITEXT) type_identity(&scan->txn->names, shown & ~1u, &type_namespace, &name);
    bool generated = column->generated_sql != NULL;
    row_begin(scan);
    SET_IDENTITY(scan, "table", table->namespace_oid, table->name);
    row_text(scan, "column_name", column->name);
    row_int(scan, "ordinal_position", column->number);
    row_collation(scan, column);
    row_text(scan, generated ? "generation_expression" : "column_default", default_definition(&scan->context, column));
    row_text(scan, "is_nullable", yes_or_no(!column->not_null && (domain == NULL || !domain->columns[0].not_null)));
    row_text(scan, "data_type",
             type_is_array(type)    ? "ARRAY"
             : shown >= TYPE_CITEXT ? "USER-DEFINED"
                                    : type_format(&scan->context, type, -1));
    row_type_measures(scan, shown, modifier_declared(modifier));
    SET_IDENTITY(scan, "udt", type_namespace, type_name(&scan->context, shown));
    if (domain != NULL) SET_IDENTITY(scan, "domain", domain->namespace_oid, domain->name);
    set_number_as_text(scan, "dtd_identifier", column->number);
    set_identity_column(scan, column);
    row_text(scan, "is_self_referencing", "NO");
    row_text(scan, "is_generated", generated ? "ALWAYS" : "NEVER");
    row_text(scan, "is_updatable", yes_or_no(can_be_written(scan, table, (int)(column - table->columns))));
    row_end(scan);
}

bool standard_columns_rows(struct system_scan *scan)
{
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *object = scan->objects[o];
        if (!is_table_or_view(object) || !is_shown(scan, object)) continue;
        for (size_t i = 0; i < object->column_count; i++) add_column(scan, object, &object->columns[i]);
    }
    return !scan->failed;
}

bool standard_sequences_rows(struct system_scan *scan)
{
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *object = scan->objects[o];
        const struct sequence *sequence = &object->sequence;
        if (object->kind != OBJECT_SEQUENCE || sequence->of_identity || !is_shown(scan, object)) continue;
        row_begin(scan);
        SET_IDENTITY(scan, "sequence", object->namespace_oid, object->name);
        row_text(scan, "data_type", type_format(&scan->context, sequence->type, -1));
        row_type_measures(scan, sequence->type, -1);
        set_number_as_text(scan, "start_value", sequence->start);
        set_number_as_text(scan, "minimum_value", sequence->min);
        set_number_as_text(scan, "maximum_value", sequence->max);
        set_number_as_text(scan, "increment", sequence->increment);
        row_text(scan, "cycle_option", yes_or_no(sequence->cycle));
        row_end(scan);
    }
    return !scan->failed;
}

/* ---- constraints ---- */

static bool each_constraint(struct system_scan *scan,
                            void (*add)(struct system_scan *, const struct relation *, const struct constraint *))
{
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *object = scan->objects[o];
        if (object->constraint_count == 0 || object->kind == OBJECT_DOMAIN || !is_shown(scan, object)) continue;
        for (size_t i = 0; i < object->constraint_count; i++) add(scan, object, &object->constraints[i]);
    }
    return !scan->failed;
}

static void begin_constraint(struct system_scan *scan, const struct relation *table,
                             const struct constraint *constraint)
{
    row_begin(scan);
    SET_IDENTITY(scan, "constraint", table->namespace_oid, constraint->name);
}

static void add_table_constraint(struct system_scan *scan, const struct relation *table,
                                 const struct constraint *constraint)
{
    enum constraint_kind kind = constraint->kind;
    if (kind == CONSTRAINT_EXCLUSION) return;
    begin_constraint(scan, table, constraint);
    SET_IDENTITY(scan, "table", table->namespace_oid, table->name);
    row_text(scan, "constraint_type",
             kind == CONSTRAINT_PRIMARY  ? "PRIMARY KEY"
             : kind == CONSTRAINT_UNIQUE ? "UNIQUE"
             : kind == CONSTRAINT_CHECK  ? "CHECK"
                                         : "FOREIGN KEY");
    row_text(scan, "is_deferrable", yes_or_no(constraint->deferrable));
    row_text(scan, "initially_deferred", yes_or_no(constraint->initially_deferred));
    row_text(scan, "enforced", "YES");
    if (kind == CONSTRAINT_UNIQUE)
        row_text(scan, "nulls_distinct",
                 yes_or_no(!schema_index(&scan->txn->names, constraint->index_oid, &table)->nulls_not_distinct));
    row_end(scan);
}

static void add_key_columns(struct system_scan *scan, const struct relation *table, const struct constraint *constraint)
{
    const struct relation *parent = NULL;
    const struct index *unique = constraint->kind == CONSTRAINT_FOREIGN
                                     ? schema_index(&scan->txn->names, constraint->index_oid, &parent)
                                     : NULL;
    for (size_t i = 0; i < constraint->column_count && constraint->kind != CONSTRAINT_CHECK; i++) {
        begin_constraint(scan, table, constraint);
        SET_IDENTITY(scan, "table", table->namespace_oid, table->name);
        row_text(scan, "column_name", table->columns[constraint->columns[i]].name);
        row_int(scan, "ordinal_position", (int64_t)i + 1);
        for (size_t k = 0; unique != NULL && k < unique->key_count; k++)
            if (unique->keys[k].column == relation_column_by_number(parent, constraint->parent_numbers[i]))
                row_int(scan, "position_in_unique_constraint", (int64_t)k + 1);
        row_end(scan);
    }
}

static void add_reference(struct system_scan *scan, const struct relation *table, const struct constraint *constraint)
{
    if (constraint->kind != CONSTRAINT_FOREIGN) return;
    const struct relation *parent;
    const struct index *unique = schema_index(&scan->txn->names, constraint->index_oid, &parent);
    begin_constraint(scan, table, constraint);
    if (unique != NULL && is_shown(scan, parent))
        SET_IDENTITY(scan, "unique_constraint", parent->namespace_oid, unique->name);
    row_text(scan, "match_option", constraint->match_full ? "FULL" : "NONE");
    row_text(scan, "update_rule", foreign_action_name(constraint->on_update));
    row_text(scan, "delete_rule", foreign_action_name(constraint->on_delete));
    row_end(scan);
}

/* For a foreign key these are the parent's columns. */
static void add_used_columns(struct system_scan *scan, const struct relation *table,
                             const struct constraint *constraint)
{
    bool foreign = constraint->kind == CONSTRAINT_FOREIGN;
    const struct relation *used = foreign ? schema_object(&scan->txn->names, constraint->parent_oid) : table;
    if (!is_shown(scan, used)) return;
    for (size_t i = 0; i < constraint->column_count; i++) {
        begin_constraint(scan, table, constraint);
        SET_IDENTITY(scan, "table", used->namespace_oid, used->name);
        row_text(scan, "column_name",
                 used->columns[foreign ? relation_column_by_number(used, constraint->parent_numbers[i])
                                       : constraint->columns[i]]
                     .name);
        row_end(scan);
    }
}

static void add_check(struct system_scan *scan, const struct relation *table, const struct constraint *constraint)
{
    if (constraint->kind != CONSTRAINT_CHECK) return;
    begin_constraint(scan, table, constraint);
    row_text(scan, "check_clause", constraint_definition(&scan->context, table, constraint, false) + strlen("CHECK "));
    row_end(scan);
}

/* The standard counts NOT NULL among the check constraints. PostgreSQL names each after the oids and the column's number. */
static bool each_not_null(struct system_scan *scan, bool with_clause)
{
    struct arena *arena = scan->context.arena;
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *table = scan->objects[o];
        if (table->kind != OBJECT_TABLE || !is_shown(scan, table)) continue;
        for (const struct column *column = table->columns; column < table->columns + table->column_count; column++) {
            if (!column->not_null) continue;
            const char *name = arena_printf(arena, "%u_%u_%d_not_null", table->namespace_oid, table->oid,
                                            (int)column->number);
            struct constraint check = {.kind = CONSTRAINT_CHECK, .name = name};
            if (!with_clause) {
                add_table_constraint(scan, table, &check);
                continue;
            }
            begin_constraint(scan, table, &check);
            row_text(scan, "check_clause", arena_printf(arena, "%s IS NOT NULL", column->name));
            row_end(scan);
        }
    }
    return !scan->failed;
}

bool standard_table_constraints_rows(struct system_scan *scan)
{
    return each_constraint(scan, add_table_constraint) && each_not_null(scan, false);
}
bool standard_key_column_usage_rows(struct system_scan *scan) { return each_constraint(scan, add_key_columns); }
bool standard_referential_constraints_rows(struct system_scan *scan) { return each_constraint(scan, add_reference); }
bool standard_constraint_column_usage_rows(struct system_scan *scan) { return each_constraint(scan, add_used_columns); }
bool standard_check_constraints_rows(struct system_scan *scan)
{
    for (size_t o = 0; o < scan->object_count; o++)
        for (size_t i = 0; scan->objects[o]->kind == OBJECT_DOMAIN && i < scan->objects[o]->constraint_count; i++)
            add_check(scan, scan->objects[o], &scan->objects[o]->constraints[i]);
    return each_constraint(scan, add_check) && each_not_null(scan, true);
}
