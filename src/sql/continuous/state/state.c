/* state.c - the rows of a job's state, and tables in memory.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/continuous/state/state.h"

#include <openssl/sha.h>

#include "base/hash.h"
#include "sql/catalog/txn/txn.h"

void state_key_begin(const struct state *state, uint16_t space, struct buf *key)
{
    buf_clear(key);
    buf_put_bytes(key, state->prefix);
    buf_put_be16(key, state_space(state, space));
}

void state_key_shorten(struct buf *key, size_t start)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    if (key->n - start <= STATE_IDENTITY_BYTES) return;
    SHA256(key->p + start, key->n - start, digest);
    key->n = start + STATE_IDENTITY_BYTES;
    buf_put(key, digest, sizeof digest);
}

bool state_get(const struct state *state, const struct bytes *keys, size_t count, struct arena *arena,
               struct bytes **out_values)
{
    struct sql_txn *txn = state->txn;
    struct data_value *found = ARENA_ARRAY(arena, struct data_value, count);
    struct bytes *values = *out_values = ARENA_ARRAY(arena, struct bytes, count);
    if (count == 0) return true;
    enum status st = data_get(txn->data, state->table, keys, count, DATA_NO_LOCK, DATA_LATEST, found, &txn->data_error);
    for (size_t i = 0; st == ST_OK && i < count; i++)
        if (found[i].found) values[i] = bytes_in_arena(arena, found[i].value);
    return sql_txn_ok(txn, st, state->err);
}

bool state_lock(const struct state *state, struct bytes key, enum data_lock lock, struct bytes *out_value)
{
    struct sql_txn *txn = state->txn;
    struct data_value stored = {0};
    enum status st = data_get(txn->data, state->table, &key, 1, lock, DATA_LATEST, &stored, &txn->data_error);
    *out_value = stored.found ? stored.value : (struct bytes){0};
    return sql_txn_ok(txn, st, state->err);
}

bool state_put(const struct state *state, struct bytes key, struct bytes value)
{
    struct sql_txn *txn = state->txn;
    return sql_txn_ok(txn, data_put(txn->data, state->table, key, value, &txn->data_error), state->err);
}

bool state_delete(const struct state *state, struct bytes key)
{
    struct sql_txn *txn = state->txn;
    return sql_txn_ok(txn, data_delete(txn->data, state->table, key, &txn->data_error), state->err);
}

bool state_corrupt(const struct state *state)
{
    return sql_fail(state->err, "XX001", "the stored state of the job can't be read, or does not fit its input");
}

bool state_scan(const struct state *state, struct state_scan *scan)
{
    struct sql_txn *txn = state->txn;
    struct data_range range = {scan->lo, scan->hi};
    struct buf end = {0};
    ASSERT(range.lo.n != 0);
    if (range.hi.n == 0) {
        buf_put_bytes(&end, range.lo);
        while (end.p[end.n - 1] == 0xff) end.n--;
        end.p[end.n - 1]++;
        range.hi = buf_view(&end);
    }
    struct data_cursor *cursor = data_scan(txn->data, state->table, range, scan->flags | DATA_LATEST,
                                           scan->expected_rows);
    bool ok = true;
    for (size_t count = 1; ok && count != 0 && !scan->done;) {
        const struct data_row *rows = NULL;
        ok = sql_txn_ok(txn, data_next(cursor, &rows, &count, &txn->data_error), state->err);
        for (size_t first = 0; ok && first < count && !scan->done; first += STATE_BATCH_KEYS)
            ok = scan->page(scan, rows + first, MIN(count - first, (size_t)STATE_BATCH_KEYS));
    }
    data_cursor_close(cursor);
    buf_deinit(&end);
    return ok;
}

/* ---- memos ---- */

void *memo_find(struct memo *memo, struct arena *arena, struct bytes key, size_t size, bool *out_added)
{
    struct memo_entry *entry = bytes_map_get(&memo->by_key, key);
    if (out_added != NULL) *out_added = entry == NULL;
    if (entry != NULL) return entry;
    entry = arena_zalloc(arena, size);
    *entry = (struct memo_entry){bytes_in_arena(arena, key)};
    memo->by_key.seed = memo->seed;
    bytes_map_add(&memo->by_key, entry->key, entry);
    buf_put(&memo->entries, &entry, sizeof(void *));
    return entry;
}

struct bytes *memo_keys(const struct memo *memo, size_t first, size_t count, struct arena *arena)
{
    struct bytes *keys = ARENA_ARRAY(arena, struct bytes, count);
    for (size_t i = 0; i < count; i++) keys[i] = ((const struct memo_entry *)memo_at(memo, first + i))->key;
    return keys;
}

void memo_keep(struct memo *memo, bool (*is_kept)(const void *entry))
{
    size_t kept = 0;
    for (size_t i = 0; i < memo_count(memo); i++)
        if (is_kept(memo_at(memo, i))) ((void **)(void *)memo->entries.p)[kept++] = memo_at(memo, i);
    memo->entries.n = kept * sizeof(void *);
}

void memo_clear(struct memo *memo)
{
    bytes_map_deinit(&memo->by_key);
    buf_deinit(&memo->entries);
    *memo = (struct memo){.seed = memo->seed};
}
