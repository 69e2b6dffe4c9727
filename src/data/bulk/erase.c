/* erase.c - see erase.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/bulk/erase.h"

#include "base/hash.h"
#include "data/bulk/transfer.h"
#include "data/changes/holds.h"
#include "data/clock.h"
#include "data/data_internal.h"
#include "data/txn/pin_floor.h"
#include "model/catalog/catalog_space.h"
#include "model/txn/txn_erase.h"
#include "store/disk_space.h"

enum { FEW_KEYS = 2000, FEW_BYTES = 1 << 20, SIMULATED_FEW_KEYS = 8, SIMULATED_ROWS_MAX = 64 };
enum { COUNTED_MAX = 1 << 16 }; /* others may erase what this shard has counted, so beyond this it forgets them all */
enum { REST_FACTOR = 9 };
#define FULL_LATELY_NS (2 * NS_PER_S)

/* A transaction copies what it deletes into the history, so the values have to be small too. */
static enum status has_few_keys(struct data_session *s, const struct retired_keys *keys, bool *out, struct error *err)
{
    size_t few = s->data->env->simulated ? SIMULATED_FEW_KEYS : FEW_KEYS, total = 0, bytes = 0, count = 1;
    struct data_cursor *cursor = data_scan(s, keys->table, keys->range, DATA_LATEST, few + 1);
    const struct data_row *rows;
    enum status st = ST_OK;
    while (total <= few && bytes <= FEW_BYTES && count != 0 && (st = data_next(cursor, &rows, &count, err)) == ST_OK) {
        total += count;
        for (size_t i = 0; i < count; i++) bytes += rows[i].value.n;
    }
    data_cursor_close(cursor);
    *out = total <= few && bytes <= FEW_BYTES;
    return st;
}

static uint64_t keys_hash(const struct retired_keys *keys)
{
    uint64_t hash = hash64(keys->range.lo, keys->since ^ keys->table);
    return hash64(keys->suffix, hash64(keys->range.hi, hash));
}

/* Many keys may have to wait for hours, and are asked about all that time. They get no fewer, so they are counted once. */
static enum status count_once(struct data_session *s, const struct retired_keys *keys, bool *out_few, struct error *err)
{
    struct map *many = &s->data->shard->many_retired;
    *out_few = false;
    if (map_get(many, keys_hash(keys)) != NULL) return ST_OK;
    enum status st = has_few_keys(s, keys, out_few, err);
    if (st != ST_OK || *out_few) return st;
    if (many->count == COUNTED_MAX) map_deinit(many);
    map_set(many, keys_hash(keys), many);
    return ST_OK;
}

/* Moves `from` on; it is empty once the range is done. */
static enum status erase_some(struct data_session *s, const struct table_ref *table, const struct retired_keys *keys,
                              struct buf *from, struct error *err)
{
    struct point at = table_point(table, buf_view(from));
    struct txn_address to = table_address(table, &at);
    struct call call;
    call_init(&call, &to, TXN_OP_ERASE, (struct txn_header){.owner = 1, .above = keys->since});
    call.request.op_flags |= OP_BACKGROUND;
    buf_put_varint(&call.request.body, s->data->env->simulated ? SIMULATED_ROWS_MAX : ERASE_ROWS_MAX);
    buf_put_lp(&call.request.body, buf_view(from));
    buf_put_lp(&call.request.body, keys->range.hi);
    buf_put_lp(&call.request.body, keys->suffix);
    uint64_t began_ns = env_now_ns(s->data->env);
    calls_run(s->data, &call, 1);
    enum status st = ST_OK;
    if (call.status == ST_OK && call.answer.verdict == VERDICT_OK) {
        buf_clear(from);
        buf_put_bytes(from, call.answer.rest);
        /* Keys with a suffix are sought among all rows of their table. Where there are none, no space is gained by haste. */
        if (keys->suffix.n != 0 && call.answer.number == 0 && from->n != 0)
            st = data_sleep(s, MIN(REST_FACTOR * (env_now_ns(s->data->env) - began_ns), NS_PER_S), err);
    } else if (call.status == ST_OK && call.answer.verdict == VERDICT_BLOCKED) {
        st = error_set(err, ST_NOT_READY, "a snapshot may still need the keys");
    } else {
        st = call_error(&call, err);
    }
    call_deinit(&call);
    return st;
}

/* No store measures retired keys as history, so it is here that the snapshots which keep them give way. */
static void free_from_pins(struct data *d, const struct retired_keys *keys)
{
    /* The time for which a disk is pressed begins anew with every sign that one is full. */
    bool is_any_full = disk_is_pressed(d->shard->options.disk, env_now_ns(d->env) + DISK_RECOVERY_NS - FULL_LATELY_NS);
    if ((is_any_full || (data_restricted(d) & RESTRICTED_WRITES)) &&
        hlc_ms(keys->since) + PIN_SPARED_MS < data_wall_ms(d))
        pin_floor_raise(d, keys->table, keys->since);
}

/* A partition begins to raise its watermark when it is first asked, so one that is not ready does not keep the others unasked. */
static enum status erase_by_range(struct data_session *s, const struct table_ref *table,
                                  const struct retired_keys *keys, struct error *err)
{
    struct buf from = {0};
    enum status st;
    bool waits = false;
    buf_put_bytes(&from, keys->range.lo);
    do {
        st = session_check(s, err);
        if (st == ST_OK) st = erase_some(s, table, keys, &from, err);
        if (st != ST_NOT_READY) continue;
        struct point at = table_point(table, buf_view(&from)), next = table_partition(s->data, table, &at).hi;
        buf_clear(&from);
        if (keys->range.hi.n == 0 || bytes_compare(point_unit(&next), keys->range.hi) < 0)
            buf_put_bytes(&from, point_unit(&next));
        waits = true;
        st = ST_OK;
    } while (st == ST_OK && from.n != 0);
    buf_deinit(&from);
    if (st == ST_OK && waits) free_from_pins(s->data, keys);
    return st == ST_OK && waits ? ST_NOT_READY : st;
}

enum status data_erase(struct data_session *s, const struct retired_keys *keys, struct error *err)
{
    struct table_ref table;
    ASSERT(!txn_active(s) && keys->since != 0);
    if (data_is_being_restored(s->data) && !s->passes_read_only)
        return error_set(err, ST_NOT_READY, "a restore may bring more of the keys");
    enum status st = table_ref_of(s->data, keys->table, &table, err);
    if (st == ST_OK) st = session_permit(s, keys->table, TABLE_WRITE, err);
    if (st != ST_OK) return st;
    ASSERT(table.internal);
    bool by_transactions = false;
    st = count_once(s, keys, &by_transactions, err);
    if (st != ST_OK) return st;
    if (by_transactions) return delete_by_transactions(s, keys->table, keys->range, keys->suffix, err);
    data_free_from_holds(s, keys->table, keys->since);
    if (data_is_held_before(s->data, keys->table, keys->since)) /* every partition would say so */
        return error_set(err, ST_NOT_READY, "a hold may still need the keys");
    st = erase_by_range(s, &table, keys, err);
    if (st == ST_OK) map_remove(&s->data->shard->many_retired, keys_hash(keys));
    return st;
}

/* A partition takes an ERASE exactly when that past is gone, so it gets one that matches no key. */
enum status data_check_past_is_gone(struct data_session *s, uint32_t table, struct data_range range, hlc_t since,
                                    struct error *err)
{
    uint8_t suffix[32];
    struct table_ref found;
    ASSERT(!txn_active(s) && since != 0);
    memset(suffix, UINT8_MAX, sizeof suffix);
    data_free_from_holds(s, table, since);
    if (data_is_held_before(s->data, table, since))
        return error_set(err, ST_NOT_READY, "a hold may still need the keys");
    enum status st = table_ref_of(s->data, table, &found, err);
    if (st == ST_OK) st = session_permit(s, table, TABLE_WRITE, err);
    if (st != ST_OK) return st;
    return erase_by_range(s, &found, &(struct retired_keys){table, range, bytes_of(suffix, sizeof suffix), since}, err);
}

/* The range of each ERASE is too short for any key but the partition's first point, and that lacks the suffix. */
enum status data_check_unpinned(struct data_session *s, uint32_t table_id, hlc_t since, struct error *err)
{
    struct table_ref table;
    struct point at, end;
    struct buf lo = {0}, hi = {0};
    bool waits = false;
    enum status st = table_ref_of(s->data, table_id, &table, err);
    if (st != ST_OK) return st;
    for (place_all(table.by, &at, &end); st == ST_OK && point_compare(&at, &end) < 0;
         at = table_partition(s->data, &table, &at).hi) {
        buf_clear(&lo);
        buf_clear(&hi);
        buf_put_bytes(&lo, point_unit(&at));
        buf_put_bytes(&hi, point_unit(&at));
        buf_put_u8(&hi, 0);
        st = data_check_past_is_gone(s, table_id, (struct data_range){buf_view(&lo), buf_view(&hi)}, since, err);
        waits |= st == ST_NOT_READY;
        if (st == ST_NOT_READY) st = ST_OK;
    }
    buf_deinit(&lo);
    buf_deinit(&hi);
    return st == ST_OK && waits ? error_set(err, ST_NOT_READY, "a snapshot may still need the table") : st;
}
