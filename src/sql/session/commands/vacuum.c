/* vacuum.c - see vacuum.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/commands/vacuum.h"

#include <stdlib.h>

#include "sql/catalog/locks/relation_locks.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/placement/placement.h"
#include "sql/ddl/ddl.h"
#include "sql/session/commands/compaction.h"

struct vacuum {
    struct sql_txn *txn;
    const char *verb;
    bool analyzes, is_full, skips_locked;
};

static bool read_options(struct vacuum *vacuum, const PgQuery__VacuumStmt *node, struct sql_error *err)
{
    for (size_t i = 0; i < node->n_options; i++) {
        const PgQuery__DefElem *option = node->options[i]->def_elem;
        bool *value = strcmp(option->defname, "analyze") == 0       ? &vacuum->analyzes
                      : strcmp(option->defname, "full") == 0        ? &vacuum->is_full
                      : strcmp(option->defname, "skip_locked") == 0 ? &vacuum->skips_locked
                                                                    : NULL;
        bool matters = value != &vacuum->skips_locked || vacuum->txn->settings->locks_as_postgresql;
        if (value != NULL && matters && !option_bool(option, &vacuum->txn->arena, value, err)) return false;
    }
    return true;
}

static bool check_columns(const struct vacuum *vacuum, const struct relation *table,
                          const PgQuery__VacuumRelation *named, struct sql_error *err)
{
    for (size_t k = 0; k < named->n_va_cols; k++) {
        const char *name = named->va_cols[k]->string->sval;
        if (relation_find_column(table, name) < 0)
            return sql_fail(err, "42703", "column \"%s\" of relation \"%s\" does not exist", name, table->name);
        if (!vacuum->analyzes) return sql_fail(err, "0A000", "ANALYZE option must be specified with a column list");
        for (size_t earlier = 0; earlier < k; earlier++)
            if (strcmp(named->va_cols[earlier]->string->sval, name) == 0)
                return sql_fail(err, "42701", "column \"%s\" appears more than once", name);
    }
    return true;
}

/* As in PostgreSQL, a statement outside a block keeps each table's lock only while it works on that table. */
static void unlock(const struct vacuum *vacuum, const struct lock_mark *before)
{
    if (!vacuum->txn->run->alone) return;
    relation_locks_release(vacuum->txn, before);
    txn_release_locks(vacuum->txn->data, before);
}

/* Locks the table's partitions in turn and then the table, but for those that it skips. */
static bool lock_tree(const struct vacuum *vacuum, const struct relation *table, bool *out_has_root,
                      struct sql_error *err)
{
    struct sql_txn *txn = vacuum->txn;
    for (size_t i = 0; i < partition_count(table); i++) {
        const struct relation *partition = partition_at(&txn->names, table, i);
        struct lock_mark before = txn_mark_locks(txn->data);
        if (partition != NULL && !lock_tree(vacuum, partition, out_has_root, err)) return false;
        unlock(vacuum, &before);
    }
    *out_has_root = relation_lock(txn, table, vacuum->is_full ? TABLE_ACCESS_EXCLUSIVE : TABLE_SHARE_UPDATE_EXCLUSIVE,
                                  vacuum->skips_locked ? RELATION_NOWAIT : 0, err);
    return *out_has_root || (vacuum->skips_locked && strcmp(err->sqlstate, "55P03") == 0);
}

static bool analyze(const struct vacuum *vacuum, const struct relation *table, struct sql_error *err)
{
    return !vacuum->analyzes || statistics_analyze(vacuum->txn, table, err);
}

static bool work_under_lock(const struct vacuum *vacuum, const struct relation *table, bool is_named,
                            struct sql_error *err)
{
    struct sql_txn *txn = vacuum->txn;
    struct lock_mark before = txn_mark_locks(txn->data);
    bool is_locked;
    if (!lock_tree(vacuum, table, &is_locked, err) || !catalog_refresh(txn, err)) return false;
    const struct relation *now = schema_object(&txn->names, table->oid);
    if (is_locked && now != NULL && !analyze(vacuum, now, err)) return false;
    if (is_named && !(is_locked && now != NULL))
        sql_txn_notice(txn, "WARNING", is_locked ? "42P01" : "55P03", "skipping %s of \"%s\" --- %s", vacuum->verb,
                       table->name, is_locked ? "relation no longer exists" : "lock not available");
    unlock(vacuum, &before);
    return true;
}

/* ---- FULL ---- */

/* The keys of a table or an index. */
struct stored_part {
    uint32_t table, storage_id; /* 0: all of that Cairn table */
};

static bool add_parts(struct sql_txn *txn, const struct relation *table, struct buf *parts, struct sql_error *err)
{
    struct stored_part part = {0};
    for (size_t i = 0; i < partition_count(table); i++) {
        const struct relation *partition = partition_at(&txn->names, table, i);
        if (partition != NULL && !add_parts(txn, partition, parts, err)) return false;
    }
    if (table->storage_id == 0) return true;
    if (!placement_table(txn, table, &part.table, err)) return false;
    if (table->placement.kind == PLACED_IN_DATABASE) part.storage_id = table->storage_id;
    buf_put(parts, &part, sizeof part);
    for (size_t i = 0; table->placement.kind == PLACED_IN_DATABASE && i < table->index_count; i++)
        if ((part.storage_id = table->indexes[i].storage_id) != 0) buf_put(parts, &part, sizeof part);
    return true;
}

static int by_cairn_table(const void *left, const void *right)
{
    const struct stored_part *a = left, *b = right;
    if (a->table != b->table) return a->table < b->table ? -1 : 1;
    return (a->storage_id > b->storage_id) - (a->storage_id < b->storage_id);
}

static bool compact_parts(struct sql_txn *txn, struct stored_part *parts, size_t count, struct sql_error *err)
{
    struct data_range *ranges = ARENA_ARRAY(&txn->arena, struct data_range, count);
    struct catalog_key *keys = ARENA_ARRAY(&txn->arena, struct catalog_key, count);
    struct compaction compaction = {0};
    enum status st = ST_OK;
    qsort(parts, count, sizeof *parts, by_cairn_table);
    txn_statement(txn->data); /* or its own snapshot would keep the history */
    for (size_t first = 0, i = 0; st == ST_OK && i < count; i++) {
        ranges[i] = parts[i].storage_id != 0 ? catalog_range(&keys[i], parts[i].storage_id) : (struct data_range){0};
        if (i + 1 < count && parts[i + 1].table == parts[i].table) continue;
        st = compaction_run(txn->data, parts[i].table, ranges + first, i + 1 - first, &compaction, &txn->data_error);
        first = i + 1;
    }
    /* As in PostgreSQL, a VACUUM that can't do its work warns. */
    if (st == ST_UNSUPPORTED) sql_txn_notice(txn, "WARNING", "01000", "%s", txn->data_error.text);
    if (compaction.keeps_history)
        sql_txn_notice(
            txn, "NOTICE", "00000",
            "old rows keep their space while a retention, a reader or a transaction in cairn.holds needs them");
    return st == ST_UNSUPPORTED || sql_txn_ok(txn, st, err);
}

static bool may_work_on(struct sql_txn *txn, const struct relation *table)
{
    return (privileges_held(txn, table) & (MAY_OWN | MAY_MAINTAIN)) != 0;
}

/* It changes no row, so it comes before the locks. */
static bool compact(struct sql_txn *txn, const struct relation *const *tables, size_t count, struct sql_error *err)
{
    struct buf parts = {0};
    bool ok = true;
    for (size_t i = 0; ok && i < count; i++)
        if (tables[i]->kind == OBJECT_TABLE && may_work_on(txn, tables[i])) ok = add_parts(txn, tables[i], &parts, err);
    if (ok && parts.n != 0)
        ok = compact_parts(txn, BUF_ITEMS(parts, struct stored_part), BUF_COUNT(parts, struct stored_part), err);
    buf_deinit(&parts);
    return ok;
}

/* ---- the statement ---- */

static bool work_on(const struct vacuum *vacuum, const struct relation *table, bool is_named, struct sql_error *err)
{
    struct sql_txn *txn = vacuum->txn;
    if (!may_work_on(txn, table)) {
        if (is_named)
            sql_txn_notice(txn, "WARNING", "01000", "skipping \"%s\", which only its owner can %s", table->name,
                           vacuum->verb);
        return true;
    }
    if (table->kind != OBJECT_TABLE) return true;
    return txn->settings->locks_as_postgresql ? work_under_lock(vacuum, table, is_named, err)
                                              : analyze(vacuum, table, err);
}

bool vacuum_run(struct sql_txn *txn, const PgQuery__VacuumStmt *node, struct sql_error *err)
{
    typedef const struct relation *relation_pointer;
    struct vacuum vacuum = {txn, node->is_vacuumcmd ? "vacuum" : "analyze", .analyzes = !node->is_vacuumcmd};
    if ((node->is_vacuumcmd && !sql_txn_check_alone(txn, "VACUUM", err)) || !read_options(&vacuum, node, err) ||
        !catalog_refresh(txn, err))
        return false;
    size_t count = node->n_rels;
    relation_pointer *named = ARENA_ARRAY(&txn->arena, relation_pointer, count + 1);
    for (size_t i = 0; i < count; i++)
        if (!ddl_find_relation(txn, node->rels[i]->vacuum_relation->relation, false, &named[i], err) ||
            !check_columns(&vacuum, named[i], node->rels[i]->vacuum_relation, err))
            return false;
    const relation_pointer *tables = count != 0 ? named : schema_objects(&txn->names, &count);
    if (vacuum.is_full && node->is_vacuumcmd && !compact(txn, tables, count, err)) return false;
    for (size_t i = 0; i < count; i++)
        if (!work_on(&vacuum, tables[i], node->n_rels != 0, err)) return false;
    return true;
}
