/* reindex.c - REINDEX.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An index is rebuilt under a new storage id, so none of its old entries is read or has to be found. The catalog retires
 * the old id when the new definition commits. A primary key has no entries but the rows themselves, whose keys are made of
 * stored columns only, so there is nothing to rebuild.
 *
 * CONCURRENTLY builds a replacement beside the index, as CREATE INDEX CONCURRENTLY would. One transaction then gives the
 * replacement's storage id to the index and removes the replacement. So the index answers queries and enforces uniqueness
 * all the while, and keeps its oid, by which constraints name it. The replacement has the current edition
 * (catalog/indexes/editions.h), and the index gets that with its entries.
 *
 * An index that another version of ICU or other time zone rules have made refuses writers (catalog/indexes/outdated.h,
 * catalog/indexes/zone_rules.h). If it enforces nothing, CONCURRENTLY makes it its own replacement, so that they can go on at once. If it
 * is the primary key, the table is rewritten. */
#include "base/mutation.h"
#include "sql/catalog/indexes/editions.h"
#include "sql/catalog/indexes/exclusions.h"
#include "sql/catalog/indexes/key_forms.h"
#include "sql/catalog/indexes/outdated.h"
#include "sql/catalog/indexes/vector_index.h"
#include "sql/catalog/indexes/zone_rules.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/ddl/ddl_internal.h"
#include "sql/ddl/indexes/index_functions.h"
#include "sql/ddl/indexes/index_method.h"
#include "sql/ddl/rights/owners.h"
#include "sql/ddl/types/collation.h"
#include "sql/parse/lower_commands.h"

struct reindex {
    bool concurrently, verbose;
};

/* Of one index, or with index_oid 0, of all indexes of the table. */
struct rebuild {
    uint32_t table_oid, index_oid;
    uint32_t replacement_oid;
};

static bool is_chosen(const struct index *index, uint32_t index_oid)
{
    return !index->primary && (index_oid != 0 ? index->oid == index_oid : !index_is_replacement(index));
}

static bool rebuild_locked(struct ddl *ddl, void *ctx)
{
    const struct rebuild *rebuild = ctx;
    const struct relation *current = ddl_object(ddl, rebuild->table_oid);
    bool any = false;
    for (size_t i = 0; current != NULL && i < current->index_count; i++)
        any |= is_chosen(&current->indexes[i], rebuild->index_oid);
    if (!any) return true;
    struct relation *table = ddl_edit(ddl, current->oid);
    if (table == NULL) return false;
    for (struct index *index = table->indexes; index < table->indexes + table->index_count; index++) {
        if (!is_chosen(index, rebuild->index_oid)) continue;
        if (!catalog_new_oid(ddl->txn, &index->storage_id, ddl->err)) return false;
        if (relation_is_partitioned(table)) index_keep_sort_keys(table, index);
        else if (!index_prepare_sort_keys(ddl, table, index)) return false;
        index_renew_layout(index, exclusion_of_index(table, index));
        index->valid = true;
    }
    if (!ddl_store(ddl, table)) return false;
    for (size_t i = 0; i < table->index_count; i++)
        if (table->indexes[i].storage_id != current->indexes[i].storage_id &&
            !index_build(ddl, table, &table->indexes[i]))
            return false;
    return true;
}

/* ---- another version of ICU ---- */

static bool must_rewrite(const struct relation *table, uint32_t index_oid)
{
    const struct index *primary = table != NULL ? relation_primary(table) : NULL;
    return primary != NULL && (index_oid == 0 || index_oid == primary->oid) && index_has_other_icu(primary);
}

static bool rewrite_rows(struct ddl *ddl, void *ctx)
{
    const struct rebuild *rebuild = ctx;
    if (!must_rewrite(ddl_object(ddl, rebuild->table_oid), rebuild->index_oid)) return true;
    struct relation *table = ddl_edit(ddl, rebuild->table_oid);
    if (table == NULL) return false;
    for (size_t i = 0; i < table->index_count; i++) index_keep_sort_keys(table, &table->indexes[i]);
    return table_rewrite(ddl, table, NULL);
}

/* A query of a partition's parent expects a valid index. */
static bool replaces_itself(const struct relation *table, const struct index *index)
{
    for (size_t i = 0; i < table->constraint_count; i++)
        if (table->constraints[i].index_oid == index->oid) return false;
    return (index_has_other_icu(index) || index_has_other_zone_rules(index)) && !index->unique &&
           partition_parent_oid(table) == 0;
}

static bool lags_behind_partitions(struct ddl *ddl, const struct relation *parent, const struct index *index)
{
    if (!relation_is_partitioned(parent) || !index_has_other_icu(index)) return false;
    for (size_t i = 0; i < partition_count(parent); i++) {
        const struct relation *partition = partition_at(&ddl->txn->names, parent, i);
        const struct index *own = partition != NULL ? partition_index(partition, index) : NULL;
        if (own != NULL && index_has_other_icu(own)) return false;
    }
    return true;
}

static bool lacks_layout_of_partitions(struct ddl *ddl, const struct relation *parent, const struct index *index)
{
    if (!relation_is_partitioned(parent) || index->method == INDEX_BTREE || index_has_extents(index) ||
        index_has_no_entries(index))
        return false;
    for (size_t i = 0; i < partition_count(parent); i++) {
        const struct relation *partition = partition_at(&ddl->txn->names, parent, i);
        const struct index *own = partition != NULL ? partition_index(partition, index) : NULL;
        if (own != NULL && !index_has_extents(own) && !index_has_no_entries(own)) return false;
    }
    return true;
}

/* The index of a table with PARTITION BY has no entries, and gets the new version or layout once all its partitions have it. */
static bool renew_parents(struct ddl *ddl, void *ctx)
{
    const struct relation *table = ddl_object(ddl, ((const struct rebuild *)ctx)->table_oid);
    for (; table != NULL; table = partition_parent(&ddl->txn->names, table)) {
        for (size_t i = 0; i < table->index_count; i++) {
            bool has_old_keys = lags_behind_partitions(ddl, table, &table->indexes[i]);
            bool has_old_layout = lacks_layout_of_partitions(ddl, table, &table->indexes[i]);
            if (!has_old_keys && !has_old_layout) continue;
            struct relation *edited = ddl_edit(ddl, table->oid);
            if (edited == NULL) return false;
            if (has_old_keys) index_keep_sort_keys(edited, &edited->indexes[i]);
            if (has_old_layout) index_renew_layout(&edited->indexes[i], NULL);
            if (!ddl_store(ddl, edited)) return false;
        }
    }
    return true;
}

/* ---- CONCURRENTLY ---- */

static bool empty_index(struct ddl *ddl, struct relation *table, struct index *index)
{
    index->valid = false;
    if (!index_choose_functions(ddl, table, index)) return false;
    index_keep_sort_keys(table, index);
    return catalog_new_oid(ddl->txn, &index->storage_id, ddl->err) && ddl_store(ddl, table);
}

/* It leaves replacement_oid 0 if the index has been dropped meanwhile. */
static bool add_replacement(struct ddl *ddl, void *ctx)
{
    struct rebuild *rebuild = ctx;
    const struct relation *current;
    const struct index *index = schema_index(&ddl->txn->names, rebuild->index_oid, &current);
    rebuild->replacement_oid = 0;
    if (index == NULL) return true;
    struct relation *table = ddl_edit(ddl, current->oid);
    if (table != NULL && replaces_itself(current, index)) {
        rebuild->replacement_oid = index->oid;
        return empty_index(ddl, table, &table->indexes[index - current->indexes]);
    }
    struct index *replacement = table != NULL ? index_append(ddl, table) : NULL;
    if (replacement == NULL) return false;
    rebuild->replacement_oid = replacement->oid;
    *replacement = table->indexes[index - current->indexes];
    replacement->oid = replacement->storage_id = rebuild->replacement_oid;
    replacement->name = object_text(
        table, ddl_choose_name(ddl, table->namespace_oid, index->name, NULL, INDEX_REPLACEMENT_LABEL));
    replacement->comment = ddl->txn->process_id == 0 ? AUTOMATIC_REPLACEMENT_COMMENT : NULL;
    replacement->valid = replacement->clustered = false;
    replacement->keys = arena_copy(object_arena(table), replacement->keys, index->key_count * sizeof *index->keys);
    index_keep_sort_keys(table, replacement);
    if (!index_choose_functions(ddl, table, replacement)) return false;
    index_renew_layout(replacement, exclusion_of_index(current, index));
    return ddl_store(ddl, table);
}

static bool swap_in_replacement(struct ddl *ddl, void *ctx)
{
    const struct rebuild *rebuild = ctx;
    const struct relation *current;
    const struct index *index = schema_index(&ddl->txn->names, rebuild->index_oid, &current);
    const struct index *replacement = schema_index(&ddl->txn->names, rebuild->replacement_oid, NULL);
    if (index == NULL || replacement == NULL)
        return sql_fail(ddl->err, "42704", "the index was dropped while it was built");
    struct relation *table = ddl_edit(ddl, current->oid);
    if (table == NULL) return false;
    table->indexes[index - current->indexes].storage_id = replacement->storage_id;
    index_copy_layout(&table->indexes[index - current->indexes], replacement);
    table->indexes[index - current->indexes].edition = replacement->edition;
    table->indexes[index - current->indexes].zone_rules = table->indexes[replacement - current->indexes].zone_rules;
    table->indexes[index - current->indexes].valid = true;
    index_keep_sort_keys(table, &table->indexes[index - current->indexes]);
    if (replacement != index) OBJECT_REMOVE(table->indexes, table->index_count, replacement - current->indexes);
    return ddl_store(ddl, table);
}

static bool drop_replacement(struct ddl *ddl, void *ctx)
{
    return drop_index(ddl, ((const struct rebuild *)ctx)->replacement_oid);
}

/* After a cancel or a crash the replacement stays, not valid, for the user to drop. */
static bool rebuild_concurrently(struct ddl *ddl, uint32_t index_oid)
{
    struct rebuild rebuild = {.index_oid = index_oid};
    if (!ddl_commit_step(ddl, add_replacement, &rebuild)) return false;
    if (rebuild.replacement_oid == 0) return true;
    bool filled = MUTATION("sql_replacement_not_filled") || index_fill_online(ddl, rebuild.replacement_oid);
    if (filled && ddl_commit_step(ddl, swap_in_replacement, &rebuild)) return true;
    struct sql_error *err = ddl->err, cause = *err;
    if (rebuild.replacement_oid != index_oid && ddl_abort_step(ddl)) ddl_commit_step(ddl, drop_replacement, &rebuild);
    *err = cause;
    return false;
}

/* ---- the statement ---- */

static bool run_step(struct ddl *ddl, bool commits, bool (*step)(struct ddl *ddl, void *ctx), struct rebuild *rebuild)
{
    return commits ? ddl_commit_step(ddl, step, rebuild) : step(ddl, rebuild);
}

/* `commits` says that the statement may commit each table by itself. */
static bool reindex_table(struct ddl *ddl, const struct reindex *options, struct rebuild rebuild, bool commits)
{
    const struct relation *table = ddl_object(ddl, rebuild.table_oid); /* it stays readable until the statement ends */
    if (table == NULL) return true;
    bool concurrently = options->concurrently && !table->temporary; /* which no other session writes */
    commits |= concurrently;
    if (ddl->txn->settings->locks_as_postgresql && !catalog_lock_to_maintain(ddl->txn, table, ddl->err)) return false;
    if (must_rewrite(table, rebuild.index_oid)) /* which builds all its indexes */
        return run_step(ddl, commits, rewrite_rows, &rebuild) && run_step(ddl, commits, renew_parents, &rebuild);
    if (!concurrently && !run_step(ddl, commits, rebuild_locked, &rebuild)) return false;
    for (const struct index *index = table->indexes; index < table->indexes + table->index_count; index++) {
        if (rebuild.index_oid == 0 && index_is_replacement(index))
            sql_txn_notice(ddl->txn, "WARNING", "0A000", "skipping \"%s\", which REINDEX CONCURRENTLY has not finished",
                           index->name);
        if (!is_chosen(index, rebuild.index_oid)) continue;
        if (concurrently && !rebuild_concurrently(ddl, index->oid)) return false;
        if (options->verbose) sql_txn_notice(ddl->txn, "INFO", "00000", "index \"%s\" was reindexed", index->name);
    }
    return partition_parent_oid(table) == 0 || run_step(ddl, commits, renew_parents, &rebuild);
}

/* A table with PARTITION BY has its entries in its partitions. */
static bool reindex_tree(struct ddl *ddl, const struct reindex *options, struct rebuild rebuild)
{
    const struct relation *table = ddl_object(ddl, rebuild.table_oid);
    if (table == NULL || !relation_is_partitioned(table)) return reindex_table(ddl, options, rebuild, false);
    /* Writers lock a parent before its partitions. */
    if (!options->concurrently && !catalog_lock(ddl->txn, table, DATA_EXCLUSIVE, ddl->err)) return false;
    const struct index *index = rebuild.index_oid != 0 ? schema_index(&ddl->txn->names, rebuild.index_oid, NULL) : NULL;
    struct rebuild *parts = ARENA_ARRAY(ddl->arena, struct rebuild, partition_count(table));
    size_t count = 0;
    for (size_t i = 0; i < partition_count(table); i++) {
        const struct relation *partition = partition_at(&ddl->txn->names, table, i);
        const struct index *own = partition != NULL && index != NULL ? partition_index(partition, index) : NULL;
        if (partition != NULL && (rebuild.index_oid == 0 || own != NULL))
            parts[count++] = (struct rebuild){partition->oid, own != NULL ? own->oid : 0};
    }
    for (size_t i = 0; i < count; i++)
        if (!reindex_tree(ddl, options, parts[i])) return false;
    return count != 0 || renew_parents(ddl, &rebuild);
}

/* Namespace 0 is the whole database. Each table has transactions of its own, so that only one is locked at a time. */
static bool reindex_tables(struct ddl *ddl, const struct reindex *options, uint32_t namespace_oid)
{
    size_t count, chosen = 0;
    const struct relation *const *objects = schema_objects(&ddl->txn->names, &count);
    uint32_t *oids = ARENA_ARRAY(ddl->arena, uint32_t, count);
    uint32_t own_temporary = schema_find_namespace(&ddl->txn->names, "pg_temp");
    for (size_t i = 0; i < count; i++) {
        const struct relation *object = objects[i];
        if (object->kind == OBJECT_TABLE && !relation_is_partitioned(object) &&
            (namespace_oid == 0 || object->namespace_oid == namespace_oid) &&
            (!object->temporary || object->namespace_oid == own_temporary))
            oids[chosen++] = object->oid;
    }
    for (size_t i = 0; i < chosen; i++)
        if (!reindex_table(ddl, options, (struct rebuild){oids[i]}, true)) return false;
    return true;
}

static bool read_options(struct ddl *ddl, const PgQuery__ReindexStmt *node, struct reindex *out)
{
    *out = (struct reindex){0};
    for (size_t i = 0; i < node->n_params; i++) {
        const PgQuery__DefElem *option = node->params[i]->def_elem;
        bool *flag = strcmp(option->defname, "concurrently") == 0 ? &out->concurrently
                     : strcmp(option->defname, "verbose") == 0    ? &out->verbose
                                                                  : NULL;
        if (strcmp(option->defname, "tablespace") == 0) return sql_unsupported(ddl->err, "TABLESPACE");
        if (flag == NULL) return sql_fail(ddl->err, "42601", "unrecognized REINDEX option \"%s\"", option->defname);
        if (!option_bool(option, ddl->arena, flag, ddl->err)) return false;
    }
    return true;
}

static bool find_target(struct ddl *ddl, const PgQuery__ReindexStmt *node, struct rebuild *out)
{
    const PgQuery__RangeVar *name = node->relation;
    const struct relation *table;
    bool of_index = node->kind == PG_QUERY__REINDEX_OBJECT_TYPE__REINDEX_OBJECT_INDEX;
    const struct index *index = of_index ? schema_find_index(&ddl->txn->names, name->schemaname, name->relname, &table)
                                         : NULL;
    if (index == NULL && !ddl_find_relation(ddl->txn, name, false, &table, ddl->err)) return false;
    if (of_index && index == NULL) return sql_fail(ddl->err, "42809", "\"%s\" is not an index", name->relname);
    if (table->kind != OBJECT_TABLE && table->kind != OBJECT_VIRTUAL)
        return sql_fail(ddl->err, "42809", "\"%s\" is not a table or materialized view", name->relname);
    *out = (struct rebuild){table->oid, index != NULL ? index->oid : 0};
    return ddl_check_maintainer(ddl, table);
}

bool reindex(struct ddl *ddl, const PgQuery__ReindexStmt *node)
{
    struct reindex options;
    if (!read_options(ddl, node, &options) ||
        (options.concurrently && !sql_txn_check_alone(ddl->txn, "REINDEX CONCURRENTLY", ddl->err)))
        return false;
    ddl->txn->run->is_concurrent = options.concurrently;
    if (node->relation != NULL) {
        struct rebuild rebuild;
        if (!find_target(ddl, node, &rebuild)) return false;
        return (!relation_is_partitioned(ddl_object(ddl, rebuild.table_oid)) ||
                sql_txn_check_alone(ddl->txn, "REINDEX of a table with PARTITION BY", ddl->err)) &&
               reindex_tree(ddl, &options, rebuild);
    }
    if (node->kind == PG_QUERY__REINDEX_OBJECT_TYPE__REINDEX_OBJECT_SCHEMA) {
        uint32_t namespace_oid = schema_find_namespace(&ddl->txn->names, node->name);
        return sql_txn_check_alone(ddl->txn, "REINDEX SCHEMA", ddl->err) &&
               ddl_check_owner(ddl, ddl_object(ddl, namespace_oid)) &&
               (namespace_oid != 0 ? reindex_tables(ddl, &options, namespace_oid)
                                   : sql_fail(ddl->err, "3F000", "schema \"%s\" does not exist", node->name));
    }
    bool of_catalogs = node->kind == PG_QUERY__REINDEX_OBJECT_TYPE__REINDEX_OBJECT_SYSTEM; /* they are not stored */
    if (!sql_txn_check_alone(ddl->txn, of_catalogs ? "REINDEX SYSTEM" : "REINDEX DATABASE", ddl->err)) return false;
    if (of_catalogs && options.concurrently)
        return sql_fail(ddl->err, "0A000", "cannot reindex system catalogs concurrently");
    if (strcmp(node->name, MARK_NO_NAME) != 0 && strcmp(node->name, sql_txn_database(ddl->txn)) != 0)
        return sql_fail(ddl->err, "0A000", "can only reindex the currently open database");
    return ddl_check_administrator(ddl) && (of_catalogs || reindex_tables(ddl, &options, 0));
}
