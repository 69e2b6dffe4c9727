/* fence.c - keeps the writers that a recall has passed from doing harm.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A silent shard may have writers that the leader does not know, and a permit that it should have lost. The strong locker then
 * *fences*, with the two means that DDL has anyway:
 *
 *   1. It locks the table's rows, so none of those writers commits before it has ended (relation_locks.c).
 *   2. If it has written, its commit stores the table's definition again. Every writer guards that, so those that may have read what
 *      the locker has replaced do not commit after it either. And the shard's permit names the old version.
 *
 * A locker that wrote nothing has replaced nothing, and the others simply follow it. */
#include "data/txn/retake.h"
#include "sql/catalog/locks/locks_internal.h"

enum { ATTEMPTS_MAX = 10 };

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
        ASSERT(!step->must_fence || mode_is_strong(step->mode));
        const struct relation *table = step->must_fence ? schema_object(&txn->names, step->oid) : NULL;
        if (table != NULL && table->version != DATA_OWN_VERSION && !store_again(txn, table->oid, err)) return false;
    }
    return true;
}
