/* partition_ddl.c - keeps a table with PARTITION BY and its partitions alike.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A parent is changed as any table is, which costs nothing as it has no rows. Its partitions then follow. No link is stored
 * between the indexes or constraints of the two: see partition_index. */
#include "sql/ddl/partitions/partition_ddl.h"

#include "sql/catalog/indexes/exclusions.h"
#include "sql/catalog/partitions/ageing.h"
#include "sql/catalog/partitions/partition_columns.h"
#include "sql/ddl/indexes/exclusion.h"
#include "sql/ddl/partitions/ageing_ddl.h"
#include "sql/ddl/placement/regional_ddl.h"
#include "sql/ddl/prove.h"
#include "sql/ddl/rights/owners.h"
#include "sql/ddl/routines/routine.h"
#include "sql/ddl/tables/inheritance_ddl.h"
#include "sql/parse/lower_commands.h"

#define COMMAND(kind) PG_QUERY__ALTER_TABLE_TYPE__AT_##kind

static const struct relation *partition_of(struct ddl *ddl, uint32_t parent_oid, size_t index)
{
    const struct relation *parent = ddl_object(ddl, parent_oid);
    return index < partition_count(parent) ? partition_at(&ddl->txn->names, parent, index) : NULL;
}

/* ---- following the parent ---- */

static void *copy_for(const struct relation *table, const void *items, size_t bytes)
{
    return bytes > 0 ? arena_copy(object_arena(table), items, bytes) : NULL;
}

/* An identity stays the parent's, as in PostgreSQL. */
struct column *column_copy_from_parent(struct ddl *ddl, struct relation *table, const struct column *from)
{
    struct column *column = column_append(ddl, table, from->name, from->type, from->typmod);
    if (column == NULL) return NULL;
    column->not_null = from->not_null;
    column->collation = from->collation;
    column->default_sql = from->identity == 0 ? object_text(table, from->default_sql) : NULL;
    column->generated_sql = object_text(table, from->generated_sql);
    return column;
}

struct constraint *constraint_copy_from_parent(struct ddl *ddl, struct relation *table, const struct constraint *from,
                                               const char *name)
{
    struct constraint *constraint = OBJECT_APPEND(table, table->constraints, table->constraint_count);
    *constraint = *from;
    constraint->name = object_text(table, name);
    constraint->comment = NULL;
    constraint->check_sql = object_text(table, from->check_sql);
    constraint->columns = copy_for(table, from->columns, from->column_count * sizeof *from->columns);
    for (size_t i = 0; i < from->column_count; i++) constraint->columns[i] = partition_column(table, from->columns[i]);
    if (from->kind == CONSTRAINT_EXCLUSION) exclusion_copy(table, constraint, from);
    if (from->kind == CONSTRAINT_FOREIGN)
        constraint->parent_numbers = copy_for(table, from->parent_numbers,
                                              from->column_count * sizeof *from->parent_numbers);
    return catalog_new_oid(ddl->txn, &constraint->oid, ddl->err) ? constraint : NULL;
}

static bool follow_index(struct ddl *ddl, uint32_t oid, const struct relation *parent, const struct index *from)
{
    struct relation *table = ddl_edit(ddl, oid);
    struct index *index = table != NULL ? index_append(ddl, table) : NULL;
    if (index == NULL) return false;
    struct index fresh = *index;
    *index = *from;
    index->oid = fresh.oid;
    index->storage_id = fresh.storage_id;
    index->comment = NULL;
    index->clustered = false;
    index->predicate_sql = object_text(table, from->predicate_sql);
    index->options = object_text(table, from->options);
    index->included = copy_for(table, from->included, from->included_count * sizeof *from->included);
    index->keys = copy_for(table, from->keys, from->key_count * sizeof *from->keys);
    for (size_t i = 0; i < index->included_count; i++) index->included[i] = partition_column(table, from->included[i]);
    for (size_t i = 0; i < index->key_count; i++) {
        index->keys[i].column = partition_column(table, from->keys[i].column);
        index->keys[i].expression_sql = object_text(table, from->keys[i].expression_sql);
        index->keys[i].operator_class = object_text(table, from->keys[i].operator_class);
    }
    const struct constraint *key = constraint_find(parent, from->name);
    if (key != NULL && key->index_oid != from->oid) key = NULL;
    bool excludes = key != NULL && key->kind == CONSTRAINT_EXCLUSION;
    if (excludes && !exclusion_check_partitioning(ddl, table, index, key)) return false;
    struct index as_written = *index;
    if (excludes) as_written.keys = ARENA_ARRAY(ddl->arena, struct index_key, index->key_count);
    for (size_t i = 0; excludes && i < index->key_count; i++)
        as_written.keys[i] = index->keys[exclusion_key_of(key, i)];
    index->name = object_text(table, ddl_choose_name(ddl, table->namespace_oid, table->name,
                                                     index->primary ? NULL : index_key_names(ddl, table, &as_written),
                                                     index->primary ? "pkey"
                                                     : excludes     ? "excl"
                                                     : key != NULL  ? "key"
                                                                    : "idx"));
    struct constraint *constraint = key != NULL ? constraint_copy_from_parent(ddl, table, key, index->name) : NULL;
    if (constraint != NULL) constraint->index_oid = index->oid;
    return (key == NULL || constraint != NULL) && (index->primary || placement_check(ddl, table)) &&
           index_finish(ddl, table);
}

static bool follow_constraint(struct ddl *ddl, uint32_t oid, const struct constraint *from)
{
    struct relation *table = ddl_edit(ddl, oid);
    if (table == NULL) return false;
    bool taken = constraint_find(table, from->name) != NULL;
    if (taken && from->kind == CONSTRAINT_CHECK)
        return sql_fail(ddl->err, "42804", "child table \"%s\" has different definition for check constraint \"%s\"",
                        table->name, from->name);
    const char *columns = NULL;
    for (size_t i = 0; taken && i < from->column_count; i++)
        columns = arena_printf(ddl->arena, "%s%s%s", i > 0 ? columns : "", i > 0 ? "_" : "",
                               table->columns[partition_column(table, from->columns[i])].name);
    struct constraint *constraint = constraint_copy_from_parent(
        ddl, table, from,
        taken ? ddl_choose_name(ddl, table->namespace_oid, table->name, columns, "fkey") : from->name);
    if (constraint == NULL) return false;
    if (from->kind == CONSTRAINT_FOREIGN) {
        struct relation *referenced = from->parent_oid == oid ? table : ddl_edit_referenced(ddl, from->parent_oid);
        if (referenced == NULL) return false;
        foreign_add_child(ddl, referenced, oid);
        if (referenced != table && !ddl_store(ddl, referenced)) return false;
    }
    return ddl_store(ddl, table);
}

/* The partition has the parent's constraint already, but as NOT VALID. */
static bool follow_validity(struct ddl *ddl, const struct relation *parent, const struct constraint *from, uint32_t oid)
{
    const struct relation *old_parent = prove_original(ddl, parent->oid), *old = prove_original(ddl, oid);
    if (old_parent != NULL && relation_constraint(old_parent, from->oid) != NULL && old != NULL &&
        partition_parent_oid(old) == parent->oid)
        return true; /* an earlier release has allowed it, and `cairn check` tests the rows */
    if (from->kind == CONSTRAINT_CHECK)
        return sql_fail(ddl->err, "42P17",
                        "constraint \"%s\" conflicts with NOT VALID constraint on child table \"%s\"", from->name,
                        ddl_object(ddl, oid)->name);
    struct relation *table = ddl_edit(ddl, oid);
    if (table == NULL) return false;
    table->constraints[partition_constraint(table, parent, from) - table->constraints].validated = true;
    return ddl_store(ddl, table);
}

/* Each partition checks only its own rows, so equal keys must lie in one. Those of a table by region check all. */
static bool check_parent(struct ddl *ddl, const struct relation *parent)
{
    if (parent->placement.kind != PLACED_IN_DATABASE || parent->cache_id != 0 || relation_has_deferrable_key(parent))
        return sql_unsupported(ddl->err,
                               "a placement, a cache or a deferrable unique constraint on a table with PARTITION BY");
    for (const struct index *index = parent->indexes; index < parent->indexes + parent->index_count; index++) {
        for (size_t i = 0; index->unique && !parent->partitioning->by_region && i < parent->partitioning->key_count;
             i++) {
            size_t k = 0;
            while (k < index->key_count &&
                   (index->keys[k].column != partition_key_column(parent, i) || index->keys[k].sort_key_version != 0))
                k++;
            if (k < index->key_count) continue;
            const char *kind = index->primary ? "PRIMARY KEY" : "UNIQUE";
            size_t column = (size_t)partition_key_column(parent, i);
            sql_error_set(ddl->err, "0A000",
                          "unique constraint on partitioned table must include all partitioning columns");
            if (column >= parent->column_count)
                return sql_detail(ddl->err, "%s constraints cannot be used when partition keys include expressions.",
                                  kind);
            return sql_detail(ddl->err,
                              "%s constraint on table \"%s\" lacks column \"%s\" which is part of the partition key.",
                              kind, parent->name, parent->columns[column].name);
        }
    }
    return true;
}

/* Whether the partition has lacked the index before this statement, as after CREATE INDEX ON ONLY. */
static bool was_left_out(struct ddl *ddl, const struct relation *parent, const struct index *index, uint32_t oid)
{
    const struct relation *old_parent = prove_original(ddl, parent->oid), *old = prove_original(ddl, oid);
    if (old_parent == NULL || old == NULL || partition_parent_oid(old) != parent->oid) return false;
    for (size_t i = 0; i < old_parent->index_count; i++)
        if (old_parent->indexes[i].oid == index->oid) return partition_index(old, &old_parent->indexes[i]) == NULL;
    return false;
}

/* A partition's index is found by its keys alone. So one that has the keys of an exclusion constraint must enforce it. */
static bool check_excludes_alike(struct ddl *ddl, const struct relation *parent, const struct index *index,
                                 const struct relation *partition)
{
    const struct constraint *wanted = exclusion_of_index(parent, index);
    const struct index *found = wanted != NULL ? partition_index(partition, index) : NULL;
    const struct constraint *own = found != NULL ? exclusion_of_index(partition, found) : NULL;
    return found == NULL || (own != NULL && exclusions_alike(own, wanted)) ||
           sql_fail(ddl->err, "0A000",
                    "index \"%s\" has the keys of the parent's exclusion constraint \"%s\": drop it first", found->name,
                    wanted->name);
}

static bool follow_parent(struct ddl *ddl, const struct relation *parent, uint32_t oid)
{
    for (size_t i = 0; i < parent->index_count; i++) {
        const struct index *index = &parent->indexes[i];
        if (!check_excludes_alike(ddl, parent, index, ddl_object(ddl, oid))) return false;
        if (partition_index(ddl_object(ddl, oid), index) == NULL && !was_left_out(ddl, parent, index, oid) &&
            !follow_index(ddl, oid, parent, index))
            return false;
    }
    for (size_t i = 0; i < parent->constraint_count; i++) {
        const struct constraint *constraint = &parent->constraints[i];
        if (constraint->kind != CONSTRAINT_CHECK && constraint->kind != CONSTRAINT_FOREIGN) continue;
        const struct constraint *own = partition_constraint(ddl_object(ddl, oid), parent, constraint);
        if (own == NULL ? !follow_constraint(ddl, oid, constraint)
                        : constraint->validated && !own->validated && !follow_validity(ddl, parent, constraint, oid))
            return false;
    }
    return sql_txn_poll(ddl->txn, ddl->err) && partitions_follow(ddl, oid, true);
}

/* pg_restore with several jobs may set the options of ageing before it makes the indexes, with ONLY. It knows nothing of the partitions
 * that were made in between. */
static bool was_made_during_load(struct ddl *ddl, const struct relation *parent, uint32_t oid)
{
    return parent->ageing != NULL && parent->ageing->pause != AGEING_RUNS &&
           ddl_object(ddl, oid)->partitioning->is_automatic;
}

bool partitions_follow(struct ddl *ddl, uint32_t oid, bool recurse)
{
    const struct relation *parent = ddl_object(ddl, oid);
    if (!relation_is_partitioned(parent)) return true;
    if (!check_parent(ddl, parent)) return false;
    for (size_t i = 0; i < partition_count(parent); i++) {
        uint32_t partition = parent->partitioning->partitions[i];
        if ((recurse || was_made_during_load(ddl, parent, partition)) && !follow_parent(ddl, parent, partition))
            return false;
    }
    return true;
}

/* ---- attaching and detaching ---- */

static size_t levels_below(struct ddl *ddl, const struct relation *table)
{
    size_t levels = 0;
    for (size_t i = 0; i < partition_count(table); i++) {
        size_t own = 1 + levels_below(ddl, partition_of(ddl, table->oid, i));
        levels = MAX(levels, own);
    }
    return levels;
}

static bool check_can_reorder(struct ddl *ddl, const struct relation *parent, const struct relation *table)
{
    if (relation_is_partitioned(table) || parent->partitioning->by_region)
        return sql_unsupported(ddl->err,
                               "a partition that has PARTITION BY or a region, and its columns in another order,");
    return true;
}

static bool check_can_attach(struct ddl *ddl, const struct relation *parent, const struct relation *table)
{
    size_t levels = levels_below(ddl, table);
    if (!relation_is_partitioned(parent))
        return sql_fail(ddl->err, "42P17", "table \"%s\" is not partitioned", parent->name);
    if (partition_parent_oid(table) != 0)
        return sql_fail(ddl->err, "42809", "\"%s\" is already a partition", table->name);
    if (table_has_inheritance(table))
        return sql_fail(ddl->err, "42809", "cannot attach an inheritance parent or child as partition");
    if (parent->temporary != table->temporary)
        return sql_fail(ddl->err, "42809", "a temporary and a permanent table can't be parent and partition");
    for (const struct relation *above = parent; above != NULL;
         above = partition_parent_oid(above) != 0 ? ddl_object(ddl, partition_parent_oid(above)) : NULL, levels++)
        if (above->oid == table->oid) return sql_fail(ddl->err, "42P07", "circular inheritance not allowed");
    if (levels > PARTITION_LEVELS_MAX || partition_count(parent) == PARTITIONS_MAX)
        return sql_fail(ddl->err, "54000", "a table can have at most %d partitions, in %d levels", PARTITIONS_MAX,
                        PARTITION_LEVELS_MAX);
    if (table->column_count != parent->column_count)
        return sql_fail(ddl->err, "42804", "table \"%s\" does not have the columns of \"%s\"", table->name,
                        parent->name);
    for (size_t i = 0; i < parent->column_count; i++) {
        const struct column *wanted = &parent->columns[i], *own;
        int position = relation_find_column(table, wanted->name);
        if (position >= 0 && position != (int)i && !check_can_reorder(ddl, parent, table)) return false;
        own = &table->columns[MAX(position, 0)];
        if (position < 0 || own->type != wanted->type || own->typmod != wanted->typmod ||
            own->collation != wanted->collation || own->not_null < wanted->not_null ||
            (own->generated_sql == NULL) != (wanted->generated_sql == NULL) ||
            (own->generated_sql != NULL && strcmp(own->generated_sql, wanted->generated_sql) != 0))
            return sql_fail(ddl->err, "42804", "column \"%s\" of table \"%s\" differs from its parent's", wanted->name,
                            table->name);
    }
    return true;
}

/* A partition that comes or goes is locked itself, and so is a default partition that loses values (prove.c). The writers of the
 * others go on. */
static struct relation *edit_partition_list(struct ddl *ddl, uint32_t parent_oid)
{
    ddl->beside_writers = true;
    struct relation *parent = ddl_edit(ddl, parent_oid);
    ddl->beside_writers = false;
    return parent;
}

static bool store_partition_list(struct ddl *ddl, struct relation *parent)
{
    ddl->beside_writers = true;
    bool ok = ddl_store(ddl, parent);
    ddl->beside_writers = false;
    return ok;
}

static bool attach(struct ddl *ddl, uint32_t parent_oid, uint32_t oid, const PgQuery__PartitionBoundSpec *bound)
{
    struct relation *parent = edit_partition_list(ddl, parent_oid), *table = parent != NULL ? ddl_edit(ddl, oid) : NULL;
    if (table == NULL || !check_can_attach(ddl, parent, table) || !partition_read_bound(ddl, parent, table, bound))
        return false;
    table->partitioning->parent_oid = parent_oid;
    partition_set_order(table, parent);
    uint32_t *added = OBJECT_APPEND(parent, parent->partitioning->partitions, parent->partitioning->partition_count);
    *added = oid;
    return ddl_store(ddl, table) && store_partition_list(ddl, parent) && follow_parent(ddl, parent, oid) &&
           partition_follow_triggers(ddl, parent, oid);
}

bool partition_attach(struct ddl *ddl, uint32_t parent_oid, const PgQuery__PartitionCmd *command)
{
    const struct relation *table, *parent = ddl_object(ddl, parent_oid);
    if (!ddl_find(ddl, command->name, OBJECT_TABLE, false, &table)) return false;
    for (size_t i = 0; relation_is_partitioned(parent) && i < parent->constraint_count; i++)
        if (parent->constraints[i].kind == CONSTRAINT_CHECK &&
            constraint_find(table, parent->constraints[i].name) == NULL)
            return sql_fail(ddl->err, "42804", "child table is missing constraint \"%s\"", parent->constraints[i].name);
    return attach(ddl, parent_oid, table->oid, command->bound);
}

bool partition_attach_as(struct ddl *ddl, uint32_t oid, uint32_t parent_oid, const char *bound)
{
    PgQuery__ParseResult *parsed;
    const char *text = arena_printf(ddl->arena, "CREATE TABLE t PARTITION OF p %s", bound);
    return sql_parse(bytes_str(text), ddl->arena, &parsed, ddl->err) && partition_follow_triggers(ddl, NULL, oid) &&
           attach(ddl, parent_oid, oid, parsed->stmts[0]->stmt->create_stmt->partbound);
}

static bool remove_from_parent(struct ddl *ddl, const struct relation *table)
{
    struct relation *parent = edit_partition_list(ddl, partition_parent_oid(table));
    for (size_t i = parent != NULL ? partition_count(parent) : 0; i-- > 0;)
        if (parent->partitioning->partitions[i] == table->oid)
            OBJECT_REMOVE(parent->partitioning->partitions, parent->partitioning->partition_count, i);
    return parent != NULL && store_partition_list(ddl, parent);
}

bool partition_detach(struct ddl *ddl, uint32_t parent_oid, const PgQuery__PartitionCmd *command)
{
    const struct relation *found;
    if ((command->concurrent && !sql_txn_check_alone(ddl->txn, "ALTER TABLE ... DETACH CONCURRENTLY", ddl->err)) ||
        !ddl_find(ddl, command->name, OBJECT_TABLE, false, &found))
        return false;
    if (partition_parent_oid(found) != parent_oid)
        return sql_fail(ddl->err, "42P01", "relation \"%s\" is not a partition of relation \"%s\"", found->name,
                        ddl_object(ddl, parent_oid)->name);
    ddl->txn->run->is_concurrent = command->concurrent;
    struct relation *table = remove_from_parent(ddl, found) ? ddl_edit(ddl, found->oid) : NULL;
    if (table == NULL) return false;
    table->partitioning->parent_oid = 0;
    table->partitioning->is_automatic = false;
    table->partitioning->bound = (struct partition_bound){0};
    if (!relation_is_partitioned(table)) table->partitioning = NULL;
    return ddl_store(ddl, table) && partition_follow_triggers(ddl, NULL, table->oid);
}

bool partition_attach_index(struct ddl *ddl, const PgQuery__RangeVar *of_parent, const PgQuery__RangeVar *of_partition)
{
    const struct relation *parent, *table;
    const struct index *above = schema_find_index(&ddl->txn->names, of_parent->schemaname, of_parent->relname, &parent);
    const struct index *below = schema_find_index(&ddl->txn->names, of_partition->schemaname, of_partition->relname,
                                                  &table);
    if (above == NULL || below == NULL)
        return sql_fail(ddl->err, "42P01", "relation \"%s\" does not exist",
                        (above == NULL ? of_parent : of_partition)->relname);
    if (!ddl_check_owner(ddl, parent) ||
        (partition_parent_oid(table) == parent->oid && !check_excludes_alike(ddl, parent, above, table)))
        return false;
    struct index wanted = *below;
    wanted.primary = above->primary; /* a primary key also serves as a unique index */
    return (partition_parent_oid(table) == parent->oid && partition_index(table, above) != NULL &&
            partition_indexes_alike(table, &wanted, above)) ||
           sql_fail(ddl->err, "42P17", "cannot attach index \"%s\" as a partition of index \"%s\"", below->name,
                    above->name);
}

bool partition_check_options(struct ddl *ddl, PgQuery__Node *const *options, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (!ageing_is_asked(options + i, 1) && (!placement_is_asked(options + i, 1) || home_is_asked(options + i, 1)))
            return sql_fail(ddl->err, "0A000", "the parameter \"%s\" is not supported on a table with PARTITION BY",
                            options[i]->def_elem->defname);
    return true;
}

bool partition_copy_columns(struct ddl *ddl, struct relation *table, const PgQuery__CreateStmt *node)
{
    const struct relation *parent;
    if (!ddl_find(ddl, node->inh_relations[0]->range_var, OBJECT_TABLE, false, &parent)) return false;
    for (size_t i = 0; i < parent->column_count; i++)
        if (column_copy_from_parent(ddl, table, &parent->columns[i]) == NULL) return false;
    return true;
}

bool partition_finish_create(struct ddl *ddl, uint32_t oid, const PgQuery__CreateStmt *node)
{
    const struct relation *parent;
    if (node->partbound == NULL) return partitions_follow(ddl, oid, false);
    return ddl_find(ddl, node->inh_relations[0]->range_var, OBJECT_TABLE, false, &parent) &&
           attach(ddl, parent->oid, oid, node->partbound);
}

/* ---- dropping ---- */

bool partitions_before_drop(struct ddl *ddl, const struct relation *object)
{
    for (size_t i = partition_count(object); i-- > 0;)
        if (!drop_object(ddl, object->partitioning->partitions[i])) return false;
    for (size_t i = 0; i < BUF_COUNT(ddl->dropping, uint32_t); i++)
        if (BUF_ITEMS(ddl->dropping, uint32_t)[i] == partition_parent_oid(object)) return true;
    return partition_parent_oid(object) == 0 || remove_from_parent(ddl, object);
}

static bool drop_index_below(struct ddl *ddl, const struct relation *table, const struct index *index)
{
    bool has_twin = partition_index(table, index) != index; /* which still needs those of the partitions */
    for (const struct index *other = index + 1; other < table->indexes + table->index_count; other++)
        has_twin |= partition_index(table, other) == index;
    /* Writers lock a parent before its partitions. */
    if (relation_is_partitioned(table) && !catalog_lock(ddl->txn, table, DATA_EXCLUSIVE, ddl->err)) return false;
    for (size_t i = 0; !has_twin && i < partition_count(table); i++) {
        const struct relation *partition = partition_of(ddl, table->oid, i);
        const struct index *own = partition_index(partition, index);
        if (own != NULL && !drop_index_below(ddl, partition, own)) return false;
    }
    return drop_index(ddl, index->oid);
}

bool partitions_drop_index(struct ddl *ddl, uint32_t index_oid)
{
    const struct relation *table;
    const struct index *index = schema_index(&ddl->txn->names, index_oid, &table);
    const struct index *above = index != NULL ? partition_parent_index(&ddl->txn->names, table, index) : NULL;
    if (above != NULL)
        return sql_fail(ddl->err, "2BP01", "cannot drop index %s because index %s requires it", index->name,
                        above->name);
    return index == NULL || drop_index_below(ddl, table, index);
}

bool partition_check_column_free(struct ddl *ddl, const struct relation *table, const char *name)
{
    int position = relation_find_column(table, name);
    for (size_t i = 0; position >= 0 && relation_is_partitioned(table) && i < table->partitioning->key_count; i++) {
        bool used = partition_key_column(table, i) == position;
        if (table->partitioning->key_numbers[i] == 0 &&
            !expression_uses_column(ddl, table, table->partitioning->expressions[i].sql, position, &used))
            return false;
        if (used)
            return sql_fail(ddl->err, "42P16", "column \"%s\" is part of the partition key of relation \"%s\"", name,
                            table->name);
    }
    return true;
}

/* ---- ALTER TABLE ---- */

static bool drop_last_default(struct ddl *ddl, uint32_t oid)
{
    struct relation *table = ddl_edit(ddl, oid);
    if (table != NULL) table->columns[table->column_count - 1].default_sql = NULL;
    return table != NULL && ddl_store(ddl, table);
}

/* A partition has the default of an identity only while its rows are filled. */
static bool follow_new_column(struct ddl *ddl, const struct relation *parent, bool is_identity)
{
    const struct column *from = &parent->columns[parent->column_count - 1];
    is_identity |= from->identity != 0;
    for (size_t i = 0; i < partition_count(parent); i++) {
        uint32_t oid = parent->partitioning->partitions[i];
        struct relation *table = ddl_edit(ddl, oid);
        struct column *column = table != NULL && views_follow_column(ddl, table, table->column_count, from->name)
                                    ? column_copy_from_parent(ddl, table, from)
                                    : NULL;
        if (column == NULL) return false;
        if (is_identity) column->default_sql = object_text(table, from->default_sql);
        if (!fill_new_column(ddl, table, column) || !follow_new_column(ddl, ddl_object(ddl, oid), is_identity) ||
            (is_identity && !drop_last_default(ddl, oid)))
            return false;
    }
    return true;
}

/* For the commands that a partition repeats. A constraint may have another name there. */
static bool alter_all(struct ddl *ddl, uint32_t oid, const PgQuery__AlterTableCmd *command)
{
    const struct relation *table = ddl_object(ddl, oid), *partition;
    bool sets_timing = command->subtype == COMMAND(AlterConstraint);
    bool of_constraint = sets_timing || command->subtype == COMMAND(DropConstraint) ||
                         command->subtype == COMMAND(ValidateConstraint);
    const struct constraint *constraint = of_constraint
                                              ? constraint_find(table, sets_timing ? command->def->constraint->conname
                                                                                   : command->name)
                                              : NULL;
    for (size_t i = 0; (partition = partition_of(ddl, oid, i)) != NULL; i++) {
        PgQuery__AlterTableCmd own = *command;
        const struct constraint *below = constraint != NULL ? partition_constraint(partition, table, constraint) : NULL;
        if (below != NULL) own.name = arena_strdup(ddl->arena, below->name);
        if (below != NULL && sets_timing) {
            own.def = arena_copy(ddl->arena, own.def, sizeof *own.def);
            own.def->constraint = arena_copy(ddl->arena, own.def->constraint, sizeof *own.def->constraint);
            own.def->constraint->conname = own.name;
        }
        if ((!of_constraint || below != NULL) && !alter_all(ddl, partition->oid, &own)) return false;
    }
    return alter_table_command(ddl, ddl_object(ddl, oid), command, false);
}

static bool set_all_trigger_states(struct ddl *ddl, const struct relation *table, const PgQuery__AlterTableCmd *command)
{
    for (size_t i = 0; i < partition_count(table); i++) {
        const struct relation *partition = partition_of(ddl, table->oid, i);
        const struct trigger *own = trigger_named(partition, command->name);
        if ((*command->name == 0 || (own != NULL && own->parent_oid != 0)) &&
            !set_all_trigger_states(ddl, partition, command))
            return false;
    }
    return alter_table_command(ddl, table, command, false);
}

static bool check_not_inherited(struct ddl *ddl, const struct relation *table, const PgQuery__AlterTableCmd *command)
{
    const struct relation *parent = ddl_object(ddl, partition_parent_oid(table));
    const struct constraint *constraint = command->subtype == COMMAND(DropConstraint)
                                              ? constraint_find(table, command->name)
                                          : command->subtype == COMMAND(AlterConstraint)
                                              ? constraint_find(table, command->def->constraint->conname)
                                              : NULL;
    int column = relation_find_column(parent, command->name);
    if (command->subtype == COMMAND(AddColumn)) return sql_fail(ddl->err, "42809", "cannot add column to a partition");
    bool inherited = command->subtype == COMMAND(DropColumn) || command->subtype == COMMAND(AlterColumnType) ||
                             command->subtype == COMMAND(DropExpression)
                         ? column >= 0
                     : command->subtype == COMMAND(DropNotNull)
                         ? column >= 0 && parent->columns[column].not_null
                         : constraint != NULL &&
                               partition_parent_constraint(&ddl->txn->names, table, constraint) != NULL;
    return !inherited ||
           sql_fail(ddl->err, "42P16", "\"%s\" of partition \"%s\" is inherited", command->name, table->name);
}

/* After ONLY ... ADD PRIMARY KEY, which makes the parent's columns NOT NULL. */
static bool check_partitions_not_null(struct ddl *ddl, const struct relation *parent)
{
    for (size_t i = 0; i < partition_count(parent); i++) {
        const struct relation *partition = partition_of(ddl, parent->oid, i);
        for (size_t k = 0; k < parent->column_count; k++)
            if (parent->columns[k].not_null && !partition->columns[partition_column(partition, (int)k)].not_null)
                return sql_fail(ddl->err, "42P16", "column \"%s\" of partition \"%s\" must be NOT NULL too",
                                parent->columns[k].name, partition->name);
    }
    return true;
}

static bool retype_all(struct ddl *ddl, uint32_t oid, const PgQuery__AlterTableCmd *const *commands, size_t count)
{
    const struct relation *partition;
    for (size_t i = 0; i < count; i++)
        if (!partition_check_column_free(ddl, ddl_object(ddl, oid), commands[i]->name)) return false;
    for (size_t i = 0; (partition = partition_of(ddl, oid, i)) != NULL; i++)
        if (!retype_all(ddl, partition->oid, commands, count)) return false;
    return retype_columns(ddl, oid, commands, count);
}

bool partitions_retype(struct ddl *ddl, uint32_t oid, const PgQuery__AlterTableCmd *const *commands, size_t count,
                       bool recurse)
{
    const struct relation *table = ddl_object(ddl, oid);
    for (size_t i = 0; partition_parent_oid(table) != 0 && i < count; i++)
        if (!check_not_inherited(ddl, table, commands[i])) return false;
    if (!recurse && partition_count(table) != 0)
        return sql_fail(ddl->err, "42P16", "this change must be made to the partitions too");
    struct oid_list family = {0};
    for (size_t i = 0; i < count; i++)
        if (!heirs_sharing(ddl, table, INHERITED_COLUMN, commands[i]->name, recurse, &family)) return false;
    for (size_t i = 0; i < family.count; i++)
        if (!retype_all(ddl, family.items[i], commands, count)) return false;
    return true;
}

bool partitions_check_nothing_pending(struct ddl *ddl, const struct relation *table, const char *verb)
{
    for (size_t i = 0; i < partition_count(table); i++)
        if (!partitions_check_nothing_pending(ddl, partition_of(ddl, table->oid, i), verb)) return false;
    return ddl_check_nothing_pending(ddl, table, verb);
}

/* A partition or an heir has its parent's generation expressions: ATTACH and INHERIT require that, and so a restore does. */
static bool check_expression_stays_shared(struct ddl *ddl, const struct relation *table,
                                          const PgQuery__AlterTableCmd *command, bool recurse)
{
    if (sql_marked(command->def, MARK_EXPRESSION) == NULL) return true;
    bool is_inherited = partition_parent_oid(table) != 0;
    for (size_t i = 0; i < table->inherits.count; i++) {
        const struct relation *parent = ddl_object(ddl, table->inherits.items[i]);
        int position = relation_find_column(parent, command->name);
        is_inherited |= position >= 0 && parent->columns[position].generated_sql != NULL;
    }
    return (!is_inherited && (recurse || partition_count(table) + table->heirs.count == 0)) ||
           sql_unsupported(ddl->err, "a generation expression that differs from the parent's");
}

bool partitions_alter(struct ddl *ddl, uint32_t oid, const PgQuery__AlterTableCmd *command, bool recurse,
                      bool is_only_command)
{
    const struct relation *table = ddl_object(ddl, oid);
    if (!check_expression_stays_shared(ddl, table, command, recurse)) return false;
    if (locality_handles(table, command)) return locality_alter(ddl, oid, command, is_only_command);
    if (partition_parent_oid(table) != 0 && !check_not_inherited(ddl, table, command)) return false;
    if (table_has_inheritance(table)) return heirs_alter(ddl, oid, command, recurse, is_only_command);
    if (!relation_is_partitioned(table)) return alter_table_command(ddl, table, command, is_only_command);
    if (recurse && command_sets_trigger_state(command)) return set_all_trigger_states(ddl, table, command);
    switch (command->subtype) {
    case COMMAND(ColumnDefault):
    case COMMAND(DropColumn):
    case COMMAND(SetNotNull):
    case COMMAND(DropNotNull):
    case COMMAND(DropExpression):
    case COMMAND(DropConstraint):
    case COMMAND(ValidateConstraint):
        if (recurse) return alter_all(ddl, oid, command);
        if (command->subtype == COMMAND(ColumnDefault) || partition_count(table) == 0) break;
        return sql_fail(ddl->err, "42P16", "this change must be made to the partitions too");
    case COMMAND(AddColumn):
        if (!recurse && partition_count(table) > 0)
            return sql_fail(ddl->err, "42P16", "column must be added to child tables too");
        return alter_table_command(ddl, table, command, false) &&
               (ddl_object(ddl, oid)->column_count == table->column_count ||
                follow_new_column(ddl, ddl_object(ddl, oid), false));
    case COMMAND(AddConstraint): {
        PgQuery__ConstrType kind = command->def->constraint->contype;
        bool has_index = kind == PG_QUERY__CONSTR_TYPE__CONSTR_PRIMARY ||
                         kind == PG_QUERY__CONSTR_TYPE__CONSTR_UNIQUE ||
                         kind == PG_QUERY__CONSTR_TYPE__CONSTR_EXCLUSION;
        if (kind == PG_QUERY__CONSTR_TYPE__CONSTR_FOREIGN && (!recurse || command->def->constraint->skip_validation))
            return sql_fail(ddl->err, "42809",
                            "a foreign key on partitioned table \"%s\" cannot have ONLY or NOT VALID", table->name);
        if (kind == PG_QUERY__CONSTR_TYPE__CONSTR_CHECK && !recurse && partition_count(table) > 0)
            return sql_fail(ddl->err, "42P16", "constraint must be added to child tables too");
        if (*command->def->constraint->indexname != 0)
            return sql_unsupported(ddl->err, "USING INDEX on a table with PARTITION BY");
        return alter_table_command(ddl, table, command, false) && partitions_follow(ddl, oid, recurse || !has_index) &&
               check_partitions_not_null(ddl, ddl_object(ddl, oid));
    }
    case COMMAND(AlterConstraint): return alter_all(ddl, oid, command);
    case COMMAND(SetRelOptions):
        if (!partition_check_options(ddl, command->def->list->items, command->def->list->n_items)) return false;
        break;
    default: break;
    }
    return alter_table_command(ddl, table, command, false);
}
