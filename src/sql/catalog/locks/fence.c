/* fence.c - ends the locks that a recall has missed.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A silent shard may have holders that the leader does not know, and a permit that it should have lost. The strong locker then
 * *fences* the table before its statement goes on (data/txn/fences.h). That is a commit of its own, so it stands whatever becomes of
 * the locker. It follows the wait in the leader's queue, so the holders that were registered have ended by then, and lose nothing.
 *
 * Each lock that a shard grants names the time up to which its permit is known to be good, and a later fence fails its commit. The time
 * of a new permit is that of its look at the notice. A locker that it has not seen there posts its notice later, and fences later still. A
 * shard that hears of a change of guarded keys, which a fence is, reads the list of fences once for all its permits.
 *
 * A locker can't fence below cluster version 7, and DDL does not while a partition is down. Then, if it has written, its commit stores
 * the table's definition again, which every writer guards. So none commits what it has computed from rows that the locker has replaced. */
#include "base/cluster_version.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "data/txn/retake.h"
#include "data/txn/snapshot.h"
#include "router/gate/gate.h"
#include "sql/catalog/locks/locks_internal.h"
#include "sql/catalog/placement/placement.h"

enum { ATTEMPTS_MAX = 10 };

bool find_fence_target(struct sql_txn *txn, const struct relation *relation, uint32_t place, struct fence_target *out,
                       struct sql_error *err)
{
    struct catalog_key list;
    uint8_t anchor[PLACEMENT_KEY_BYTES];
    uint32_t rows_table;
    *out = (struct fence_target){0};
    if (relation->kind != OBJECT_TABLE) return true;
    if (!placement_table(txn, relation, &rows_table, err)) return false;
    *out = (struct fence_target){relation->oid, short_key_of(place, catalog_key(&list, PREFIX_FENCES, 0)),
                                 short_key_of(rows_table, placement_guarded_key(relation, anchor))};
    return true;
}

/* ---- the strong locker ---- */

bool cluster_has_fences(const struct sql_txn *txn)
{
    return gate_cluster_version(data_gate(data_of(txn->data))) >= CLUSTER_VERSION_7;
}

/* The fence has not visited the partition of a placed table's lock. Its next permits and grants must be later all the same. */
static enum status raise_time_of_lock(struct sql_txn *txn, const struct held_lock *step)
{
    struct table_lock notice = lock_on(step->place, step->oid, KEY_OF_NOTICE, LOCK_NONE);
    struct bytes key = bytes_of(notice.key, sizeof notice.key);
    struct data_value ignored;
    data_see(txn->side, step->since);
    return data_get(txn->side, notice.table, &key, 1, DATA_NO_LOCK, DATA_LATEST | DATA_AFTER_TOKEN, &ignored,
                    &txn->data_error);
}

bool fence_table(struct sql_txn *txn, const struct relation *table, struct held_lock *step, struct sql_error *err)
{
    struct fence_target target;
    ASSERT(step->must_fence && mode_is_strong(step->mode) && table->kind == OBJECT_TABLE);
    if (!cluster_has_fences(txn) || MUTATION("fence_waits_for_commit")) return true;
    if (!find_fence_target(txn, table, step->place, &target, err)) return false;
    if (!step->is_relied_on && data_table_is_down(data_of(txn->data), target.anchor.table)) return true;
    enum status st = data_fence(txn->data, &target, step->mode, &step->since, &txn->data_error);
    if (st == ST_OK && target.anchor.table != step->place) st = raise_time_of_lock(txn, step);
    step->has_fenced = st == ST_OK;
    return sql_txn_ok(txn, st, err);
}

/* ---- permits ---- */

bool permit_may_be_fenced(const struct sql_txn *txn, const struct permit *permit)
{
    const struct data *data = data_of(txn->data);
    return permit->target.oid != 0 && (data_guarded_changed(data, permit->target.anchor.table) > permit->checked_at ||
                                       data_reconnected_ns(data) > permit->checked_ns);
}

bool check_permits(struct sql_txn *txn, struct fence_target target, struct sql_error *err)
{
    struct shard_locks *shard = shard_locks_of(txn->database);
    struct fences fences;
    struct buf ended = {0};
    uint64_t asked_ns = sql_txn_clock_ns(txn), oid;
    void *value;
    hlc_t changed_at = data_guarded_changed(data_of(txn->data), target.anchor.table);
    enum status st = data_read_fences(txn->data, &target.list, changed_at, &fences, &txn->data_error);
    for (size_t i = 0; st == ST_OK && map_each(&shard->permits, &i, &oid, &value);) {
        struct permit *permit = value;
        if (permit->target.list.table != target.list.table) continue;
        if (fences_last(&fences, permit->target.oid, TABLE_ROW_EXCLUSIVE) > permit->checked_at &&
            !MUTATION("permit_outlives_fence"))
            buf_put(&ended, &oid, sizeof oid);
        permit->checked_at = MAX(permit->checked_at, fences.read_at);
        permit->checked_ns = MAX(permit->checked_ns, asked_ns);
    }
    for (size_t i = 0; i < BUF_COUNT(ended, uint64_t); i++)
        mem_free(map_remove(&shard->permits, BUF_ITEMS(ended, uint64_t)[i]));
    buf_deinit(&ended);
    buf_deinit(&fences.entries);
    return sql_txn_ok(txn, st, err);
}

/* ---- in place of a fence ---- */

/* Grants and comments may change beside a strong lock, so the definition is read anew. */
static bool store_again(struct sql_txn *txn, uint32_t oid, struct sql_error *err)
{
    const struct relation *table;
    for (unsigned attempts = 1;; attempts++) {
        if (!catalog_refresh(txn, err)) return false;
        table = schema_object(&txn->names, oid);
        if (table == NULL || table->version == DATA_OWN_VERSION) return true;
        if (catalog_lock_definition(txn, table, DATA_UPDATE, DATA_LOCK_RETAKEN, err)) break;
        if (!txn->run->stale || attempts == ATTEMPTS_MAX) return false;
        txn->run->stale = false;
    }
    struct relation *copy = object_copy(table);
    bool ok = catalog_store(txn, copy, err);
    object_unref(copy);
    return ok;
}

bool relation_locks_fence(struct sql_txn *txn, struct sql_error *err)
{
    for (size_t i = 0; txn_has_written(txn->data) && i < held_count(txn); i++) {
        const struct held_lock *step = held_at(txn, i);
        const struct relation *table = step->must_fence && !step->has_fenced ? schema_object(&txn->names, step->oid)
                                                                             : NULL;
        if (table != NULL && table->version != DATA_OWN_VERSION && !store_again(txn, table->oid, err)) return false;
    }
    return true;
}
