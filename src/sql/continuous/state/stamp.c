/* stamp.c - see stamp.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The stamp of a row is stored under its identity, for as long as the row exists. That of a removal is stored under the number
 * of the current period (8 bytes, big-endian) and the identity, and is deleted when the next period has ended. A value is the
 * stamp without its trailing zeros (lp). A row from before cluster version 4 has none. */
#include "sql/continuous/state/stamp.h"

#include "sql/catalog/txn/txn.h"
#include "sql/continuous/state/checkpoint.h"

enum { PERIOD_MS = 15000, KEPT_PERIODS = 2 };

struct stamp stamp_of(hlc_t time, struct bytes key)
{
    struct stamp stamp = {0};
    put_be64(stamp.bytes, time);
    if (key.n != 0) memcpy(stamp.bytes + sizeof time, key.p, MIN(key.n, sizeof stamp.bytes - sizeof time));
    return stamp;
}

void stamp_encode(struct stamp stamp, struct buf *out)
{
    size_t length = sizeof stamp.bytes;
    while (length != 0 && stamp.bytes[length - 1] == 0) length--;
    buf_put_lp(out, bytes_of(stamp.bytes, length));
}

struct stamp stamp_decode(struct reader *in)
{
    struct stamp stamp = {0};
    struct bytes encoded = reader_lp(in);
    if (encoded.n > sizeof stamp.bytes) in->failed = true;
    else if (encoded.n != 0) memcpy(stamp.bytes, encoded.p, encoded.n);
    return stamp;
}

const struct stamp_list *stamp_list_add(struct arena *arena, const struct stamp_list *list, struct stamp stamp,
                                        int64_t weight)
{
    return weight != 0 ? arena_copy(arena, &(struct stamp_list){stamp, weight, list}, sizeof *list) : list;
}

int64_t stamp_list_take(const struct stamp_list **list, int64_t weight, struct stamp *out)
{
    const struct stamp_list *change = *list;
    while (change != NULL && (change->weight > 0) != (weight > 0)) change = change->next;
    *list = change != NULL ? change->next : NULL;
    *out = change != NULL ? change->stamp : (struct stamp){0};
    if (change == NULL) return weight;
    return weight > 0 ? MIN(weight, change->weight) : MAX(weight, change->weight);
}

/* ---- stored stamps ---- */

static uint64_t period_of(hlc_t time) { return hlc_ms(time) / PERIOD_MS; }

static struct bytes row_key(const struct state *state, struct bytes identity, struct buf *key)
{
    state_key_begin(state, SPACE_ROW_STAMPS, key);
    buf_put_bytes(key, identity);
    return buf_view(key);
}

static struct bytes removal_key(const struct state *state, uint64_t period, struct bytes identity, struct buf *key)
{
    state_key_begin(state, SPACE_REMOVAL_STAMPS, key);
    buf_put_be64(key, period);
    buf_put_bytes(key, identity);
    return buf_view(key);
}

static bool store(const struct state *state, struct bytes key, struct stamp stamp)
{
    struct buf value = {0};
    stamp_encode(stamp, &value);
    bool ok = state_put(state, key, buf_view(&value));
    buf_deinit(&value);
    return ok;
}

bool stamp_store_added(const struct state *state, struct bytes identity, struct stamp stamp)
{
    struct buf key = {0};
    bool ok = store(state, row_key(state, identity, &key), stamp);
    buf_deinit(&key);
    return ok;
}

bool stamp_store_removed(const struct state *state, struct bytes identity, struct stamp stamp, hlc_t now)
{
    struct buf key = {0};
    bool ok = state_delete(state, row_key(state, identity, &key)) &&
              store(state, removal_key(state, period_of(now), identity, &key), stamp);
    buf_deinit(&key);
    return ok;
}

static bool delete_page(struct state_scan *scan, const struct data_row *rows, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (!state_delete(scan->ctx, rows[i].key)) return false;
    return true;
}

bool stamps_expire(const struct state *state, uint64_t *period, hlc_t now)
{
    if (*period + KEPT_PERIODS > period_of(now)) return true;
    struct buf lo = {0}, hi = {0};
    struct state_scan scan = {.flags = DATA_KEYS_ONLY, .page = delete_page, .ctx = (void *)state};
    scan.lo = removal_key(state, *period, BYTES_LIT(""), &lo);
    *period = period_of(now) + 1 - KEPT_PERIODS;
    scan.hi = removal_key(state, *period, BYTES_LIT(""), &hi);
    bool ok = state_scan(state, &scan);
    buf_deinit(&lo);
    buf_deinit(&hi);
    return ok;
}

bool stamps_load(const struct state *state, const struct data_row *rows, size_t count, struct arena *scratch,
                 struct stamp *stamps)
{
    struct sql_txn *txn = state->txn;
    /* The writer's clock may have been ahead of the snapshot, so the next period is read too. Later ones prevail. */
    uint64_t first_period = period_of(txn_snapshot_time(txn->data)) + 1 - KEPT_PERIODS;
    size_t periods = KEPT_PERIODS + 1, key_count = 0;
    struct bytes *keys = ARENA_ARRAY(scratch, struct bytes, periods * count);
    size_t *row_of = ARENA_ARRAY(scratch, size_t, periods * count);
    struct buf key = {0};
    for (size_t i = 0; i < count; i++) {
        bool exists = rows[i].value.p != NULL;
        for (size_t k = 0; k < (exists ? 1 : periods); k++) {
            row_of[key_count] = i;
            keys[key_count++] = bytes_in_arena(scratch, exists
                                                            ? row_key(state, rows[i].key, &key)
                                                            : removal_key(state, first_period + k, rows[i].key, &key));
        }
    }
    buf_deinit(&key);
    if (key_count == 0) return true;
    struct data_value *found = ARENA_ARRAY(scratch, struct data_value, key_count);
    enum status st = data_get(txn->data, state->table, keys, key_count, DATA_NO_LOCK, 0, found, &txn->data_error);
    for (size_t k = 0; st == ST_OK && k < key_count; k++) {
        if (!found[k].found) continue;
        struct reader in = reader_of(found[k].value);
        stamps[row_of[k]] = stamp_decode(&in);
        if (!reader_done(&in)) return state_corrupt(state);
    }
    return sql_txn_ok(txn, st, state->err);
}
