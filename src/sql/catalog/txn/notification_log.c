/* notification_log.c - the rows by which NOTIFY reaches other nodes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A key is PREFIX_NOTIFICATION u32 | the writer's time in ms u64 | a random u64 | the row's number u32, all big-endian.
 * The bare prefix is the key of the newest commit timestamp that has been swept, be64.
 *
 * Keys are chosen before the commit, so their order is not that of the commits, and a reader can't remember a key.
 * It remembers a snapshot. Its next read takes the rows whose versions lie between that snapshot and a new one. Reading
 * at a snapshot makes all later commits take greater timestamps, so no row is missed, and none is taken twice. The change
 * feed names the candidates; if it does not reach back far enough, all rows are candidates. */
#include "sql/catalog/txn/notification_log.h"

#include <stdlib.h>

#include "base/buf_array.h"
#include "base/mutation.h"
#include "data/changes/changes.h"
#include "data/clock.h"
#include "sql/catalog/catalog.h"

enum { KEPT_MS = 60 * 1000, ROWS_AT_ONCE = 64, SWEEP_ROWS = 1000, BACKLOG_ROWS_MAX = 1 << 20 };

enum status notification_log_append(struct data_session *s, uint32_t table, const struct bytes *values, size_t count,
                                    struct error *err)
{
    uint8_t key[NOTIFICATION_KEY_BYTES];
    put_be32(key, PREFIX_NOTIFICATION);
    put_be64(key + 4, data_wall_ms(data_of(s)));
    put_be64(key + 12, env_random_u64(env_loop_env(data_loop(data_of(s)))));
    txn_feed_changes(s);
    enum status st = ST_OK;
    for (uint32_t i = 0; st == ST_OK && i < count; i++) {
        put_be32(key + 20, i);
        st = data_put(s, table, bytes_of(key, sizeof key), values[i], err);
    }
    return st;
}

/* ---- reading ---- */

struct reading {
    struct data_session *data;
    struct notification_reader *reader;
    struct buf rows; /* of struct notification_row */
    struct error *err;
};

static int compare_rows(const void *a, const void *b)
{
    const struct notification_row *x = a, *y = b;
    if (x->version != y->version) return x->version < y->version ? -1 : 1;
    return memcmp(x->key, y->key, sizeof x->key);
}

static enum status consider(struct reading *reading, struct bytes key, hlc_t version)
{
    struct notification_row row = {version};
    if (key.n != sizeof row.key || version <= reading->reader->snapshot) return ST_OK;
    if (BUF_COUNT(reading->rows, struct notification_row) == BACKLOG_ROWS_MAX)
        return error_set(reading->err, ST_SESSION_LOST, "too many notifications are unread");
    memcpy(row.key, key.p, key.n);
    buf_put(&reading->rows, &row, sizeof row);
    return ST_OK;
}

static enum status consider_changed(void *ctx, const struct bytes *keys, size_t count)
{
    struct reading *reading = ctx;
    struct data_value values[ROWS_AT_ONCE];
    enum status st = ST_OK;
    for (size_t at = 0; st == ST_OK && at < count; at += ROWS_AT_ONCE) {
        size_t n = MIN(count - at, (size_t)ROWS_AT_ONCE);
        st = data_get(reading->data, reading->reader->table, keys + at, n, DATA_NO_LOCK, DATA_KEYS_ONLY, values,
                      reading->err);
        for (size_t i = 0; st == ST_OK && i < n; i++) st = consider(reading, keys[at + i], values[i].version);
    }
    return st;
}

static enum status consider_all(struct reading *reading, struct data_range range)
{
    struct data_cursor *cursor = data_scan(reading->data, reading->reader->table, range, DATA_KEYS_ONLY, 0);
    const struct data_row *rows;
    size_t count = 1;
    enum status st = ST_OK;
    while (st == ST_OK && count != 0) {
        st = data_next(cursor, &rows, &count, reading->err);
        for (size_t i = 0; st == ST_OK && i < count; i++) st = consider(reading, rows[i].key, rows[i].version);
    }
    data_cursor_close(cursor);
    return st;
}

static enum status check_not_swept(struct reading *reading, struct bytes key)
{
    struct data_value swept;
    enum status st = data_get(reading->data, reading->reader->table, &key, 1, DATA_NO_LOCK, 0, &swept, reading->err);
    if (st != ST_OK || swept.value.n != 8 || get_be64(swept.value.p) <= reading->reader->snapshot) return st;
    return error_set(reading->err, ST_SESSION_LOST, "notifications were deleted before this node could read them");
}

static enum status give_rows(struct reading *reading)
{
    struct notification_reader *reader = reading->reader;
    struct notification_row *rows = BUF_ITEMS(reading->rows, struct notification_row);
    size_t count = BUF_COUNT(reading->rows, struct notification_row);
    if (count > 1) qsort(rows, count, sizeof *rows, compare_rows);
    for (size_t at = 0; at < count; at += ROWS_AT_ONCE) {
        struct bytes keys[ROWS_AT_ONCE];
        struct data_value values[ROWS_AT_ONCE];
        size_t n = MIN(count - at, (size_t)ROWS_AT_ONCE);
        for (size_t i = 0; i < n; i++) keys[i] = bytes_of(rows[at + i].key, NOTIFICATION_KEY_BYTES);
        enum status st = data_get(reading->data, reader->table, keys, n, DATA_NO_LOCK, 0, values, reading->err);
        if (st != ST_OK) return st;
        for (size_t i = 0; i < n; i++) {
            if (compare_rows(&rows[at + i], &reader->last) <= 0) continue;
            ASSERT(values[i].found); /* at the same snapshot as before */
            reader->last = rows[at + i];
            reader->each(reader->ctx, values[i].value);
        }
    }
    return ST_OK;
}

static enum status read_up_to(struct reading *reading, hlc_t snapshot)
{
    const struct notification_reader *reader = reading->reader;
    struct catalog_key key;
    struct data_range range = catalog_range(&key, PREFIX_NOTIFICATION);
    bool first = reader->snapshot == 0;
    if (first) reading->reader->snapshot = snapshot;
    else if (snapshot <= reader->snapshot) return ST_OK;
    struct data_changes changes = {reader->table, range, reader->snapshot, snapshot, consider_changed, reading};
    enum status st = data_changes(reading->data, &changes, reading->err);
    if (st == ST_TOO_OLD) st = consider_all(reading, range);
    if (st == ST_OK) st = check_not_swept(reading, range.lo);
    if (st != ST_OK && first) reading->reader->snapshot = 0;
    return st == ST_OK ? give_rows(reading) : st;
}

static void advance(struct notification_reader *reader, hlc_t snapshot)
{
    reader->snapshot = MAX(reader->snapshot, snapshot);
    if (MUTATION("notification_reader_skips_ahead")) reader->snapshot = hlc_from_ms(hlc_ms(snapshot) + 10);
}

enum status notification_log_read(struct data_session *s, struct notification_reader *reader, struct error *err)
{
    struct reading reading = {s, reader, .err = err};
    txn_begin(s, (struct txn_options){TXN_REPEATABLE_READ});
    enum status st = txn_snapshot(s, &reader->table, 1, err);
    hlc_t snapshot = txn_snapshot_time(s);
    if (st == ST_OK) st = read_up_to(&reading, snapshot);
    if (st == ST_OK) advance(reader, snapshot);
    txn_abort(s);
    buf_deinit(&reading.rows);
    return st;
}

/* ---- waiting ---- */

void notification_log_await(const struct notification_reader *reader, struct wakeup *wakeup)
{
    struct catalog_key key;
    if (reader->snapshot != 0)
        wakeup_on_feed(wakeup, reader->table, catalog_range(&key, PREFIX_NOTIFICATION), reader->snapshot);
}

struct listed_row {
    struct notification_row row; /* first, for compare_rows */
    struct bytes value;
};

/* Gives nothing if a row has been swept. */
static bool give_listed(struct data_session *s, struct notification_reader *reader, const struct bytes *keys,
                        size_t count)
{
    struct data_value values[ROWS_AT_ONCE];
    struct listed_row rows[ROWS_AT_ONCE];
    struct error ignored;
    if (data_get(s, reader->table, keys, count, DATA_NO_LOCK, 0, values, &ignored) != ST_OK) return false;
    for (size_t i = 0; i < count; i++) {
        if (!values[i].found || keys[i].n != NOTIFICATION_KEY_BYTES) return false;
        rows[i] = (struct listed_row){{values[i].version}, values[i].value};
        memcpy(rows[i].row.key, keys[i].p, keys[i].n);
    }
    qsort(rows, count, sizeof *rows, compare_rows);
    for (size_t i = 0; i < count; i++) {
        if (rows[i].row.version <= reader->snapshot || compare_rows(&rows[i].row, &reader->last) <= 0) continue;
        reader->last = rows[i].row;
        reader->each(reader->ctx, rows[i].value);
    }
    return true;
}

bool notification_log_read_listed(struct data_session *s, struct notification_reader *reader,
                                  const struct wakeup *wakeup)
{
    struct bytes listed, keys[ROWS_AT_ONCE];
    size_t count = 0;
    hlc_t snapshot = wakeup_time(wakeup);
    if (reader->snapshot == 0 || !wakeup_feed_keys(wakeup, &listed)) return false;
    if (snapshot <= reader->snapshot) return true;
    struct reader in = reader_of(listed);
    while (count < ROWS_AT_ONCE && reader_left(&in) != 0) keys[count++] = reader_lp(&in);
    bool ok = reader_done(&in);
    if (ok && count != 0) {
        txn_begin(s, (struct txn_options){.as_of = snapshot});
        data_see(s, snapshot);
        ok = give_listed(s, reader, keys, count);
        txn_abort(s);
    }
    if (ok) advance(reader, snapshot);
    return ok;
}

/* ---- sweeping ---- */

struct sweep_batch {
    uint32_t table;
    uint64_t before_ms;
    size_t deleted;
};

static enum status delete_old_rows(struct data_session *s, void *ctx, struct error *err)
{
    struct sweep_batch *batch = ctx;
    struct catalog_key key;
    struct data_range range = catalog_range(&key, PREFIX_NOTIFICATION);
    struct data_cursor *cursor = data_scan(s, batch->table, range, DATA_KEYS_ONLY, SWEEP_ROWS);
    const struct data_row *rows;
    size_t count = 0;
    hlc_t newest = 0;
    batch->deleted = 0;
    enum status st = data_next(cursor, &rows, &count, err);
    for (size_t i = 0; st == ST_OK && i < count; i++) {
        if (rows[i].key.n != NOTIFICATION_KEY_BYTES || hlc_ms(rows[i].version) >= batch->before_ms) continue;
        newest = MAX(newest, rows[i].version);
        batch->deleted++;
        st = data_delete(s, batch->table, rows[i].key, err);
    }
    data_cursor_close(cursor);
    if (st != ST_OK || batch->deleted == 0) return st;
    struct data_value swept;
    st = data_get(s, batch->table, &range.lo, 1, DATA_UPDATE, 0, &swept, err);
    if (st != ST_OK) return st;
    uint8_t mark[8];
    put_be64(mark, MAX(newest, swept.value.n == 8 ? get_be64(swept.value.p) : 0));
    return data_put(s, batch->table, range.lo, bytes_of(mark, sizeof mark), err);
}

bool notification_log_sweep(struct data_session *s, uint32_t table, uint64_t now_ms)
{
    struct sweep_batch batch = {table, now_ms - MIN(now_ms, (uint64_t)KEPT_MS)};
    struct error err;
    return txn_run(s, TXN_READ_COMMITTED, delete_old_rows, &batch, &err) == ST_OK && batch.deleted > 0;
}
