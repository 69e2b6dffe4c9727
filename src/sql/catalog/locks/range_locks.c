/* range_locks.c - LOCK on a parent by region, and in a transaction that reads the past.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A strong lock is the lock on the range of the table's rows. A weak one is a shared lock on an unused key in that range.
 * ACCESS SHARE and ACCESS EXCLUSIVE meet at the table's definition.
 *
 * A parent by region has its range at the database's home, which a region must do without. So its writers lock only its partitions. */
#include "data/txn/writers.h"
#include "model/txn/txn_op.h"
#include "sql/catalog/locks/locks_internal.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/placement/table_group.h"

static bool lock_weak_key(struct sql_txn *txn, const struct relation *table, enum lock_mode mode, unsigned flags,
                          struct sql_error *err)
{
    enum data_lock lock = mode == TABLE_SHARE_UPDATE_EXCLUSIVE ? DATA_UPDATE : DATA_KEY_SHARE;
    bool waits = (flags & RELATION_NOWAIT) == 0;
    struct data_value unused;
    struct buf key = {0};
    struct rows_range_keys space;
    uint32_t rows_table;
    if (flags & RELATION_CURRENT) catalog_guard(txn, table); /* so the request fails if DDL has come first */
    if (!placement_table(txn, table, &rows_table, err) ||
        (flags & RELATION_CURRENT && table->placement.kind != PLACED_IN_DATABASE && !placement_guard(txn, table, err)))
        return false;
    txn_weak_lock_key(rows_range(&space, table, 0).lo, &key);
    enum status st = data_get(txn->data, rows_table, &(struct bytes){key.p, key.n}, 1, lock,
                              DATA_LATEST | (waits ? 0 : DATA_NOWAIT), &unused, &txn->data_error);
    buf_deinit(&key);
    if (st == ST_OK)
        held_add(txn, (struct held_lock){table->oid, table->storage_id, mode, mode, .where = HELD_ON_ROWS});
    return lock_was_taken(txn, table, waits, st, err);
}

bool range_lock(struct sql_txn *txn, const struct relation *relation, enum lock_mode mode, unsigned flags,
                struct sql_error *err)
{
    unsigned data_flags = flags & RELATION_NOWAIT ? DATA_NOWAIT : 0;
    if ((flags & RELATION_EXPLICIT) == 0 || relation->kind != OBJECT_TABLE || relation->version == DATA_OWN_VERSION)
        return true;
    if (mode == TABLE_ACCESS_SHARE)
        return txn->historic || catalog_lock_definition(txn, relation, DATA_KEY_SHARE, data_flags, err);
    return mode_is_strong(mode) ? catalog_lock_rows(txn, relation, data_flags, err)
                                : lock_weak_key(txn, relation, mode, flags, err);
}
