/* vacuum.c - see vacuum.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/commands/vacuum.h"

#include "sql/catalog/locks/relation_locks.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/ddl/ddl.h"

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
        bool matters = value == &vacuum->analyzes || vacuum->txn->settings->locks_as_postgresql;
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

static bool work_on(const struct vacuum *vacuum, const struct relation *table, bool is_named, struct sql_error *err)
{
    struct sql_txn *txn = vacuum->txn;
    if ((privileges_held(txn, table) & (MAY_OWN | MAY_MAINTAIN)) == 0) {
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
    for (size_t i = 0; i < count; i++)
        if (!work_on(&vacuum, tables[i], node->n_rels != 0, err)) return false;
    return true;
}
