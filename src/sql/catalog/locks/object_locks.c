/* object_locks.c - the locks that DDL takes: on a relation, on its definition, and on its rows. catalog.h declares them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The relation's lock comes first, also for DDL that only depends on a table. So whoever holds a definition is a holder of that lock,
 * and passes the DDL that is queued there, instead of meeting it in a deadlock. */
#include "base/mem.h"
#include "data/txn/range_locks.h"
#include "data/txn/retake.h"
#include "sql/catalog/locks/locks_internal.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/placement/regional.h"
#include "sql/catalog/placement/table_group.h"

/* After a change of its grants alone, the row is the transaction's own and the object is not: see catalog_store_grants. */
bool catalog_is_stored_as(struct sql_txn *txn, const struct relation *object, const struct data_value *stored)
{
    if (stored->version != DATA_OWN_VERSION) return stored->version == object->version;
    const struct relation *now = schema_view_object(txn->names.view, object->oid);
    return now != NULL && now->version == object->version;
}

bool catalog_lock_definition(struct sql_txn *txn, const struct relation *object, enum data_lock lock, unsigned flags,
                             struct sql_error *err)
{
    if (object->version == DATA_OWN_VERSION || object->cache == NULL) return true;
    struct catalog_key key;
    struct bytes object_key = catalog_key(&key, PREFIX_OBJECT, object->oid);
    struct data_value stored;
    enum status st = data_get(txn->data, txn->database->table, &object_key, 1, lock, flags | DATA_LATEST, &stored,
                              &txn->data_error);
    if (st == ST_OK && !catalog_is_stored_as(txn, object, &stored)) return sql_txn_stale(txn, err);
    return lock_was_taken(txn, object, (flags & DATA_NOWAIT) == 0, st, err);
}

/* The ranges of a table's rows, in the Cairn table that has them. */
struct ranges_of_rows {
    uint32_t table, count;
    struct data_range *ranges;
    struct rows_range_keys *spaces;
};

static bool ranges_of_rows_init(struct sql_txn *txn, const struct relation *table, struct ranges_of_rows *out,
                                struct sql_error *err)
{
    if (!placement_table(txn, table, &out->table, err)) return false;
    out->count = rows_range_count(table);
    out->spaces = mem_alloc(out->count * sizeof *out->spaces);
    out->ranges = mem_alloc(out->count * sizeof *out->ranges);
    for (uint32_t i = 0; i < out->count; i++) out->ranges[i] = rows_range(&out->spaces[i], table, i);
    return true;
}

static void ranges_of_rows_deinit(struct ranges_of_rows *rows)
{
    mem_free(rows->ranges);
    mem_free(rows->spaces);
}

bool catalog_lock_rows(struct sql_txn *txn, const struct relation *table, unsigned flags, struct sql_error *err)
{
    struct ranges_of_rows rows;
    if (!ranges_of_rows_init(txn, table, &rows, err)) return false;
    enum status st = data_lock_ranges(txn->data, rows.table, rows.ranges, rows.count, flags, &txn->data_error);
    ranges_of_rows_deinit(&rows);
    return lock_was_taken(txn, table, (flags & DATA_NOWAIT) == 0, st, err);
}

bool relation_await_large_commits(struct sql_txn *txn, const struct relation *table, struct sql_error *err)
{
    struct ranges_of_rows rows;
    if (table->kind != OBJECT_TABLE || !relation_has_lock(txn, table) || table->version == DATA_OWN_VERSION ||
        placement_is_down(txn, table))
        return true;
    if (!ranges_of_rows_init(txn, table, &rows, err)) return false;
    enum status st = data_await_pieces(txn->data, rows.table, rows.ranges, rows.count, &txn->data_error);
    ranges_of_rows_deinit(&rows);
    return sql_txn_ok(txn, st, err);
}

/* By default, plain readers take no lock, so ACCESS EXCLUSIVE only adds those who have asked for ACCESS SHARE. */
static enum lock_mode mode_of_change(const struct sql_txn *txn)
{
    if (txn->run->ddl_reach == DDL_STOPS_WRITERS) return TABLE_SHARE_ROW_EXCLUSIVE;
    return !txn->settings->locks_as_postgresql || txn->run->ddl_reach == DDL_STOPS_READERS ? TABLE_ACCESS_EXCLUSIVE
                                                                                           : TABLE_EXCLUSIVE;
}

/* The lock on the range of the rows would stop those who lock single rows, so a change that lets them pass does without. */
static bool lock_table(struct sql_txn *txn, const struct relation *table, struct sql_error *err)
{
    bool is_down = placement_is_down(txn, table);
    bool has_rows_locked = table->version == DATA_OWN_VERSION && !relation_admits_lockers(txn, table);
    unsigned flags = txn->run->ddl_reach == DDL_STOPS_WRITERS && !is_down ? RELATION_RELIED_ON : 0;
    if (!(is_down && table_has_home(table)) && !relation_lock(txn, table, mode_of_change(txn), flags, err))
        return false;
    if (!catalog_lock_definition(txn, table, DATA_EXCLUSIVE, DATA_LOCK_RETAKEN, err)) return false;
    return is_down || has_rows_locked || relation_admits_lockers(txn, table) ||
           catalog_lock_rows(txn, table, DATA_LOCK_RETAKEN | DATA_LOCK_AT_ONCE, err);
}

static bool lock_against_readers(struct sql_txn *txn, const struct relation *table, struct sql_error *err)
{
    return relation_lock(txn, table, TABLE_ACCESS_EXCLUSIVE, 0, err);
}

bool catalog_lock_to_maintain(struct sql_txn *txn, const struct relation *table, struct sql_error *err)
{
    if (!ddl_stops_readers(txn)) return relation_lock(txn, table, TABLE_SHARE_UPDATE_EXCLUSIVE, 0, err);
    return txn->run->is_concurrent ? relation_lock_between_writers(txn, table, lock_against_readers, err)
                                   : lock_against_readers(txn, table, err);
}

/* The mode that goes with any other lock on a definition; or LOCK_NONE. */
static enum lock_mode mode_beside_definition(const struct sql_txn *txn, const struct relation *object,
                                             enum data_lock lock)
{
    if (lock != DATA_EXCLUSIVE)
        return object->kind == OBJECT_TABLE && !table_has_home(object) ? TABLE_ACCESS_SHARE : LOCK_NONE;
    if (!txn->settings->locks_as_postgresql) return LOCK_NONE;
    return object->kind == OBJECT_SEQUENCE && !ddl_stops_readers(txn) ? TABLE_SHARE_ROW_EXCLUSIVE : mode_of_change(txn);
}

bool catalog_lock(struct sql_txn *txn, const struct relation *object, enum data_lock lock, struct sql_error *err)
{
    if (object->cache == NULL) return true;
    if (lock == DATA_EXCLUSIVE && object->kind == OBJECT_TABLE)
        return txn->run->is_concurrent ? relation_lock_between_writers(txn, object, lock_table, err)
                                       : lock_table(txn, object, err);
    enum lock_mode mode = mode_beside_definition(txn, object, lock);
    return (mode == LOCK_NONE || relation_lock(txn, object, mode, 0, err)) &&
           catalog_lock_definition(txn, object, lock, DATA_LOCK_RETAKEN, err);
}
