/* reserve.c - see reserve.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/bulk/reserve.h"

#include "base/mem.h"
#include "data/bulk/bulk.h"
#include "data/data_internal.h"
#include "data/txn/snapshot.h"

#define UNLOCKED_FOR_NS (3 * NS_PER_S) /* ample for a transaction to lock its record, at first or after a failover */
#define UNLOCKED_MAX    4096u          /* records whose times a shard remembers */

enum status data_reserve(struct data_session *s, struct garbage_record record, const void *value, uint64_t *out_version,
                         struct error *err)
{
    struct data_session *outside = data_session_fork(s);
    struct data_value recorded = {0};
    ASSERT(txn_active(s));
    enum status st = data_put(outside, record.table, record.key, bytes_of(value, record.bytes), err);
    data_session_close(outside);
    if (st == ST_OUTCOME_UNKNOWN) st = ST_UNAVAILABLE; /* the transaction's own outcome is known */
    if (st == ST_OK)
        st = data_get(s, record.table, &record.key, 1, DATA_EXCLUSIVE, DATA_LATEST | DATA_LOCK_RETAKEN, &recorded, err);
    if (st == ST_OK) retake_promptly(s->txn, record.table, record.key);
    if (st == ST_OK && (!recorded.found || recorded.value.n != record.bytes))
        st = error_set(err, ST_CONFLICT, "the statement's new storage was taken for garbage");
    *out_version = recorded.version;
    return st == ST_OK ? data_delete(s, record.table, record.key, err) : st;
}

struct claim {
    struct garbage_record record;
    bool (*is_load)(const uint8_t *value);
    uint8_t *value;
    bool is_new;
};

static uint64_t record_hash(struct garbage_record record) { return hash64(record.key, record.table); }

/* The record is unlocked now. That shows its transaction to be over only if it was so a while ago too. */
static bool has_stayed_unlocked(struct data *d, struct garbage_record record)
{
    uint64_t now_ns = env_now_ns(d->env), hash;
    const uint64_t *since_ns = map_get(&d->shard->unlocked, record_hash(record));
    if (since_ns != NULL) return now_ns - *since_ns >= UNLOCKED_FOR_NS;
    void *any; /* the times of records that another node has claimed are never removed otherwise */
    size_t first = 0;
    if (d->shard->unlocked.count >= UNLOCKED_MAX && map_each(&d->shard->unlocked, &first, &hash, &any))
        mem_free(map_remove(&d->shard->unlocked, hash));
    map_set(&d->shard->unlocked, record_hash(record), mem_copy(&now_ns, sizeof now_ns));
    return false;
}

/* The longer record keeps a transaction that has lost its lock from committing, and a loader from sending further runs. */
static enum status lengthen(struct data_session *s, void *ctx, struct error *err)
{
    struct claim *claim = ctx;
    struct garbage_record record = claim->record;
    struct data_value stored;
    enum status st = data_get(s, record.table, &record.key, 1, DATA_EXCLUSIVE, DATA_LATEST | DATA_SKIP_LOCKED, &stored,
                              err);
    if (st != ST_OK) return st;
    claim->is_new = !stored.skipped && stored.found && stored.value.n == record.bytes;
    if (!claim->is_new) mem_free(map_remove(&s->data->shard->unlocked, record_hash(record)));
    if (stored.skipped || !stored.found || stored.value.n < record.bytes) return ST_BUSY;
    memcpy(claim->value, stored.value.p, record.bytes);
    bool is_load = claim->is_load(claim->value);
    bool runs_may_come = env_wall_ms(s->data->env) < hlc_ms(stored.version) + DATA_BULK_LATE_NS / NS_PER_MS;
    if (!claim->is_new) return is_load && runs_may_come ? ST_NOT_READY : ST_OK;
    if (is_load && !has_stayed_unlocked(s->data, record)) return ST_NOT_READY;
    struct buf longer = {0};
    buf_put(&longer, claim->value, record.bytes);
    buf_put_u8(&longer, 0);
    st = data_put(s, record.table, record.key, buf_view(&longer), err);
    buf_deinit(&longer);
    return st;
}

enum status data_claim(struct data_session *s, struct garbage_record record, bool (*is_load)(const uint8_t *value),
                       uint8_t *out_value, struct error *err)
{
    struct claim claim = {.record = record, .is_load = is_load, .value = out_value};
    bool before = data_set_frees_space(s, true);
    enum status st = txn_run(s, TXN_READ_COMMITTED, lengthen, &claim, err);
    data_set_frees_space(s, before);
    return st == ST_OK && claim.is_new && is_load(out_value) ? ST_NOT_READY : st;
}
