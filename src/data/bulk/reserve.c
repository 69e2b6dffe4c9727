/* reserve.c - see reserve.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/bulk/reserve.h"

#include "data/bulk/bulk.h"
#include "data/data_internal.h"
#include "data/txn/snapshot.h"

#define UNLOCKED_FOR_NS (3 * NS_PER_S) /* ample, from writing a record to locking it */

enum status data_reserve(struct data_session *s, struct garbage_record record, const void *value, uint64_t *out_version,
                         struct error *err)
{
    struct data_session *outside = data_session_fork(s);
    struct data_value recorded = {0};
    ASSERT(txn_active(s));
    enum status st = data_put(outside, record.table, record.key, bytes_of(value, record.bytes), err);
    data_session_close(outside);
    if (st == ST_OUTCOME_UNKNOWN) st = ST_UNAVAILABLE; /* the transaction's own outcome is known */
    if (st == ST_OK) st = data_get(s, record.table, &record.key, 1, DATA_EXCLUSIVE, DATA_LATEST, &recorded, err);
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

static bool is_younger(const struct data_session *s, hlc_t version, uint64_t ns)
{
    return env_wall_ms(s->data->env) < hlc_ms(version) + ns / NS_PER_MS;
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
    if (stored.skipped || !stored.found || stored.value.n < record.bytes) return ST_BUSY;
    memcpy(claim->value, stored.value.p, record.bytes);
    claim->is_new = stored.value.n == record.bytes;
    if (claim->is_load(claim->value) &&
        is_younger(s, stored.version, claim->is_new ? UNLOCKED_FOR_NS : DATA_BULK_LATE_NS))
        return ST_NOT_READY;
    if (!claim->is_new) return ST_OK;
    /* An earlier release takes short values on a full disk only in a change of the schema. */
    if (data_has_bulk(s->data) && !gate_has_feature(s->data->gate, FEATURE_FULL_DISKS))
        txn_changes_guarded_ranges(s, record.table, NULL, 0);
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
