/* older_locks.c - the locks of tables as release 0.4 takes them, for a cluster below version 6 and for parents by region.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A strong lock is the lock on the range of the table's rows. A weak one is a shared lock on an unused key in that range, which costs
 * each transaction a request. ACCESS SHARE and ACCESS EXCLUSIVE meet at the table's definition.
 *
 * A parent by region has its range at the database's home, which a region must do without. So its writers lock only its partitions. */
#include "base/cluster_version.h"
#include "data/txn/writers.h"
#include "model/txn/txn_op.h"
#include "router/gate/gate.h"
#include "sql/catalog/locks/locks_internal.h"
#include "sql/catalog/placement.h"
#include "sql/catalog/regional.h"
#include "sql/catalog/table_group.h"

/* Nodes before release 0.4 take SHARE UPDATE EXCLUSIVE on the bare prefix of the table's keys, which also lies in the range. That
 * holds up upserts too (storage/locking.c), so it serves only where two weak locks have to meet. */
static void put_weak_key(const struct sql_txn *txn, const struct relation *table, enum data_lock lock, struct buf *out)
{
    struct catalog_key key;
    struct rows_range_keys space;
    struct data_range rows = rows_range(&space, table, 0);
    if (lock == DATA_KEY_SHARE || gate_has_feature(data_gate(data_of(txn->data)), FEATURE_TABLE_LOCKS))
        txn_weak_lock_key(rows.lo, out);
    else buf_put_bytes(out, (table_is_in_group(table) ? rows : catalog_range(&key, table->storage_id)).lo);
}

static bool lock_weak_key(struct sql_txn *txn, const struct relation *table, enum lock_mode mode, unsigned flags,
                          struct sql_error *err)
{
    enum data_lock lock = mode == TABLE_SHARE_UPDATE_EXCLUSIVE ? DATA_UPDATE : DATA_KEY_SHARE;
    bool waits = (flags & RELATION_NOWAIT) == 0;
    struct data_value unused;
    struct buf key = {0};
    uint32_t rows_table;
    if (flags & RELATION_CURRENT) catalog_guard(txn, table); /* so the request fails if DDL has come first */
    if (!placement_table(txn, table, &rows_table, err) ||
        (flags & RELATION_CURRENT && table->placement.kind != PLACED_IN_DATABASE && !placement_guard(txn, table, err)))
        return false;
    put_weak_key(txn, table, lock, &key);
    enum status st = data_get(txn->data, rows_table, &(struct bytes){key.p, key.n}, 1, lock,
                              DATA_LATEST | (waits ? 0 : DATA_NOWAIT) |
                                  (flags & RELATION_EXPLICIT ? 0 : DATA_LOCK_UNCONFIRMED),
                              &unused, &txn->data_error);
    buf_deinit(&key);
    if (st == ST_OK)
        held_add(txn, (struct held_lock){table->oid, table->storage_id, mode, mode, .where = HELD_ON_ROWS});
    return lock_was_taken(txn, table, waits, st, err);
}

bool older_lock(struct sql_txn *txn, const struct relation *relation, enum lock_mode mode, unsigned flags,
                struct sql_error *err)
{
    unsigned data_flags = flags & RELATION_NOWAIT ? DATA_NOWAIT : 0;
    if (txn->settings->locks_as_postgresql && !gate_has_feature(data_gate(data_of(txn->data)), FEATURE_RELATION_LOCKS))
        return sql_fail(err, "0A000", "cairn.locks = postgresql needs cluster version %d", FEATURE_RELATION_LOCKS);
    if (relation->kind != OBJECT_TABLE || relation->version == DATA_OWN_VERSION) return true;
    if (flags & RELATION_EXPLICIT) {
        if (mode == TABLE_ACCESS_SHARE)
            return txn->historic || catalog_lock_definition(txn, relation, DATA_KEY_SHARE, data_flags, err);
        return mode_is_strong(mode) ? catalog_lock_rows(txn, relation, data_flags, err)
                                    : lock_weak_key(txn, relation, mode, flags, err);
    }
    /* The writers of other protocols repeat themselves, and DDL locks the rows itself. */
    if (mode == TABLE_ACCESS_SHARE || mode_is_strong(mode) || !txn->catalog.runs_queries || txn->historic ||
        table_is_by_region(relation))
        return true;
    const struct held_lock *held = held_find(txn, relation->oid);
    return (held != NULL && held->place == relation->storage_id && mode_is_weak(mode)) ||
           lock_weak_key(txn, relation, mode, flags, err);
}
