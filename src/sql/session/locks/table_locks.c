/* table_locks.c - see table_locks.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/locks/table_locks.h"
#include "sql/ddl/partitions/descendant_waits.h"

#include "data/txn/table_locks.h"
#include "sql/catalog/locks/reader_waits.h"
#include "sql/catalog/partitions/inheritance.h"
#include "sql/catalog/roles/row_security.h"
#include "sql/ddl/ddl.h"
#include "sql/session/definitions.h"

/* ---- queries ---- */

/* The heirs of a changed table are only marked as written. */
static enum lock_mode mode_of_use(const struct query_description *description, const struct query_dependency *use)
{
    if (!description->writes || !use->written || use->relation->kind != OBJECT_TABLE) return TABLE_ACCESS_SHARE;
    bool is_changed_heir = description->writers != 0 && use->relation->inherits.count != 0 && !use->direct;
    return use->inserted || use->updated || use->deleted || is_changed_heir ? TABLE_ROW_EXCLUSIVE : TABLE_ROW_SHARE;
}

static bool lock_for_query(struct sql_txn *txn, const struct relation *relation, enum lock_mode mode,
                           struct sql_error *err)
{
    return mode == TABLE_ACCESS_SHARE ? relation_admit_reader(txn, relation, RELATION_CURRENT, err)
                                      : relation_lock(txn, relation, mode, RELATION_CURRENT, err);
}

static bool lock_partitions(struct sql_txn *txn, struct planned_run run, const struct relation *parent,
                            enum lock_mode mode, struct sql_error *err)
{
    typedef const struct relation *relation_pointer;
    struct buf partitions = {0};
    bool ok = true;
    reach_list_scanned_partitions(txn, run, parent, &partitions);
    for (size_t i = 0; ok && i < BUF_COUNT(partitions, relation_pointer); i++)
        ok = lock_for_query(txn, BUF_ITEMS(partitions, relation_pointer)[i], mode, err);
    buf_deinit(&partitions);
    return ok;
}

bool table_locks_take(struct sql_txn *txn, struct planned_run run, struct sql_error *err)
{
    const struct query_description *description = run.description;
    txn->run->writes = description->writes;
    if (description->writes) txn_expect_write(txn->data);
    for (size_t i = 0; i < description->dependency_count; i++) {
        const struct query_dependency *use = &description->dependencies[i];
        enum lock_mode mode = mode_of_use(description, use);
        if (mode == TABLE_ACCESS_SHARE && relations_admit_all_readers(txn)) continue;
        if (!lock_for_query(txn, use->relation, mode, err)) return false;
        if (use->scanned && relation_is_partitioned(use->relation) &&
            !lock_partitions(txn, run, use->relation, mode, err))
            return false;
    }
    return true;
}

/* ---- LOCK TABLE ---- */

/* The grants are those of the view's owner; without a view, the current user's. */
static bool holds(struct sql_txn *txn, const struct relation *view, const struct relation *table, unsigned privilege,
                  struct sql_error *err)
{
    return view != NULL ? privileges_check_through_view(txn, view, table, privilege, err)
                        : privileges_check_grants(txn, table, privilege, err);
}

/* A lock that holds up others is for those who may write. The weak modes go with any kind of write. */
static bool may_lock(struct sql_txn *txn, const struct relation *view, const struct relation *table,
                     enum lock_mode mode, struct sql_error *err)
{
    struct sql_error ignored;
    if (holds(txn, view, table, MAY_MAINTAIN, &ignored)) return true;
    if (mode == TABLE_ACCESS_SHARE) return holds(txn, view, table, MAY_READ, err);
    return (mode < TABLE_SHARE && holds(txn, view, table, MAY_INSERT, &ignored)) ||
           holds(txn, view, table, MAY_DELETE, &ignored) || holds(txn, view, table, MAY_TRUNCATE, &ignored) ||
           holds(txn, view, table, MAY_UPDATE, err);
}

struct locked_table {
    uint32_t oid;
    uint64_t version;
};

struct lock_statement {
    struct sql_txn *txn;
    enum lock_mode mode;
    bool waits;
    bool only_names;   /* it takes no lock */
    struct buf locked; /* struct locked_table */
};

/* ACCESS EXCLUSIVE also keeps out new readers, changes of the grants, and new objects that would depend on the table. */
static bool lock_one(struct lock_statement *lock, const struct relation *table, struct sql_error *err)
{
    struct sql_txn *txn = lock->txn;
    bool only_reads_definition = table->kind != OBJECT_TABLE && lock->mode == TABLE_ACCESS_SHARE;
    unsigned flags = lock->waits ? 0 : RELATION_NOWAIT;
    if (lock->only_names || (only_reads_definition && !txn->settings->locks_as_postgresql))
        return relation_reads_lock(txn) || relation_admit_reader(txn, table, flags | RELATION_CURRENT, err);
    buf_put(&lock->locked, &(struct locked_table){table->oid, table->version}, sizeof(struct locked_table));
    return relation_lock(txn, table, lock->mode, flags | RELATION_EXPLICIT, err) &&
           (lock->mode != TABLE_ACCESS_EXCLUSIVE ||
            (catalog_lock_definition(txn, table, DATA_EXCLUSIVE, lock->waits ? 0 : DATA_NOWAIT, err) &&
             relation_close_to_readers(txn, table, err)));
}

static bool lock_family(struct lock_statement *lock, const struct relation *table, struct sql_error *err)
{
    struct sql_txn *txn = lock->txn;
    bool may_lock_rows = !lock->only_names && lock->mode >= TABLE_SHARE;
    if ((may_lock_rows && !descendants_await_large_commits(txn, table, err)) || !lock_one(lock, table, err))
        return false;
    for (size_t i = 0; i < partition_count(table); i++) {
        const struct relation *partition = partition_at(&txn->names, table, i);
        if (partition != NULL && !lock_family(lock, partition, err)) return false;
    }
    struct oid_list family = table_family(&txn->names, &txn->arena, table);
    for (size_t i = 1; i < family.count; i++) {
        const struct relation *heir = schema_object(&txn->names, family.items[i]);
        if (heir != NULL && !lock_one(lock, heir, err)) return false;
    }
    return true;
}

/* Locks the tables and views that a view reads, at any depth. A view that is reached twice is opened once. */
static bool lock_sources(struct lock_statement *lock, const struct relation *named, struct sql_error *err)
{
    struct sql_txn *txn = lock->txn;
    struct buf views = {0};
    bool ok = true;
    buf_put(&views, &named->oid, sizeof named->oid);
    for (size_t next = 0; ok && next < BUF_COUNT(views, uint32_t); next++) {
        const struct relation *view = schema_object(&txn->names, BUF_ITEMS(views, uint32_t)[next]);
        for (size_t i = 0; ok && view != NULL && i < view->depends_on_count; i++) {
            const struct relation *source = schema_object(&txn->names, view->depends_on[i]);
            if (source == NULL || (source->kind != OBJECT_VIEW && relation_shown_kind(source) != OBJECT_TABLE))
                continue;
            bool as_invoker = (view->view_options & VIEW_SECURITY_INVOKER) != 0;
            ok = may_lock(txn, as_invoker ? NULL : view, source, lock->mode, err) && lock_family(lock, source, err);
            struct oid_list reached = {BUF_ITEMS(views, uint32_t), BUF_COUNT(views, uint32_t)};
            if (source->kind == OBJECT_VIEW && !oid_list_has(reached, source->oid))
                buf_put(&views, &source->oid, sizeof source->oid);
        }
    }
    buf_deinit(&views);
    return ok;
}

static bool lock_named_tables(struct lock_statement *lock, const PgQuery__LockStmt *node, struct sql_error *err)
{
    for (size_t i = 0; i < node->n_relations; i++) {
        const PgQuery__RangeVar *name = node->relations[i]->range_var;
        const struct relation *table;
        if (!ddl_find_relation(lock->txn, name, false, &table, err) ||
            !may_lock(lock->txn, NULL, table, lock->mode, err))
            return false;
        bool is_view = table->kind == OBJECT_VIEW && table->oid >= OID_FIRST_USER;
        if (table->kind != OBJECT_TABLE && !is_view && lock->mode != TABLE_ACCESS_SHARE)
            return sql_fail(err, "0A000", "locking \"%s\", which is not a table or a user's view, is not supported",
                            table->name);
        if (!(name->inh ? lock_family : lock_one)(lock, table, err) || (is_view && !lock_sources(lock, table, err)))
            return false;
    }
    return true;
}

/* DDL that the statement has waited for may have given a table other storage, or its name to another table. */
static bool check_still_defined(const struct lock_statement *lock, struct sql_error *err)
{
    if (lock->locked.n != 0 && !catalog_refresh(lock->txn, err)) return false;
    for (size_t i = 0; i < BUF_COUNT(lock->locked, struct locked_table); i++) {
        struct locked_table then = BUF_ITEMS(lock->locked, struct locked_table)[i];
        const struct relation *now = schema_object(&lock->txn->names, then.oid);
        if (now == NULL || now->version != then.version) return sql_txn_stale(lock->txn, err);
    }
    return true;
}

/* Whether each name still means the table that it has locked. Then the next attempt keeps the locks, and so its turn. */
static bool has_named_tables(struct lock_statement *lock, const PgQuery__LockStmt *node)
{
    struct sql_error ignored;
    struct sql_txn *txn = lock->txn;
    bool has_all = catalog_refresh(txn, &ignored);
    for (size_t i = 0; has_all && i < node->n_relations; i++) {
        const struct relation *table;
        has_all = ddl_find_relation(txn, node->relations[i]->range_var, false, &table, &ignored) &&
                  relation_is_locked(txn, table);
    }
    return has_all;
}

/* By default, a transaction that cannot write needs no ACCESS SHARE: what it reads is as if it had come first. */
bool table_locks_run_statement(struct sql_session *session, const PgQuery__LockStmt *node, struct sql_error *err)
{
    struct sql_txn *txn = session->txn;
    if (txn->run->alone) return sql_fail(err, "25P01", "LOCK TABLE can only be used in transaction blocks");
    /* The parser numbers the modes from 1. */
    struct lock_statement lock = {txn, (enum lock_mode)(TABLE_ACCESS_SHARE + node->mode - 1), !node->nowait};
    lock.only_names = lock.mode == TABLE_ACCESS_SHARE &&
                      (txn->historic || (session->settings.read_only && !relation_reads_lock(txn)));
    struct lock_mark before = txn_mark_locks(txn->data);
    bool ok = catalog_refresh(txn, err) && (!lock.only_names || definitions_choose_to_read(txn, err)) &&
              lock_named_tables(&lock, node, err) && check_still_defined(&lock, err);
    buf_deinit(&lock.locked);
    if (!ok && txn->run->stale && !has_named_tables(&lock, node)) {
        relation_locks_release(txn, &before);
        txn_release_locks(txn->data, &before);
    }
    if (!ok || lock.mode != TABLE_ACCESS_EXCLUSIVE) return ok;
    relations_announce_closed(txn);
    if (!cluster_lets_readers_wait(txn) && !session->settings.locks_as_postgresql)
        sql_txn_notice(txn, "NOTICE", "00000",
                       "ACCESS EXCLUSIVE does not hold up a plain SELECT below cluster version %d",
                       FEATURE_READERS_WAIT);
    return ok;
}
