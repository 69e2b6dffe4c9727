/* scanned_locks.c - locks many keys that a scan has just returned, without reading them a second time.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A large UPDATE or DELETE scans a snapshot, and then locks the rows that it wants, which gives their newest values. Mostly those are
 * the scanned ones. The leader can tell so from the history of the range, once it has granted the locks and waited for prepared commits:
 * whatever has replaced or deleted a key since the scan has left a history row (model/txn/txn_sorted.c). */
#include <stdlib.h>

#include "base/mem.h"
#include "data/data_internal.h"

struct scanned {
    const struct data_row *rows;
    size_t count;
};

static int compare_with_row(const void *key, const void *row)
{
    return bytes_compare(*(const struct bytes *)key, ((const struct data_row *)row)->key);
}

/* Finds the scanned rows of the last keys, as far back as each has one. Both ascend. Returns how many keys come before those. */
static size_t match_rows(const struct fetch *f, struct scanned scanned, const struct data_row **out_rows)
{
    size_t keys_left = f->count;
    const struct data_row *last = bsearch(&f->keys[keys_left - 1].key, scanned.rows, scanned.count, sizeof *last,
                                          compare_with_row);
    for (size_t rows_left = last != NULL ? (size_t)(last - scanned.rows) + 1 : 0; rows_left != 0 && keys_left != 0;) {
        const struct data_row *row = &scanned.rows[--rows_left];
        int order = bytes_compare(row->key, f->keys[keys_left - 1].key);
        if (order < 0 || (order == 0 && row->version == DATA_OWN_VERSION)) break;
        if (order == 0) out_rows[--keys_left] = row;
    }
    return keys_left;
}

/* A few keys are found sooner than the history is probed. */
static bool is_worth_a_probe(const struct data_session *s, const struct fetch *f)
{
    size_t keys_min = s->data->shard->options.piece_items / 32; /* the simulator has small pieces */
    return f->lock != LOCK_NONE && f->count > keys_min && f->flags == 0 && f->read_ts == 0 && !f->skip_locked &&
           f->table->internal && !f->table->global && s->txn->options.isolation == TXN_READ_COMMITTED &&
           s->level.kind == LEVEL_STRONG;
}

static bool is_as_scanned(const struct fetched *key) { return key->value.found && key->value.version == 0; }

static void take_scanned_values(const struct fetch *f, const struct data_row *const *rows)
{
    struct buf values = {0};
    for (size_t i = 0; i < f->count; i++)
        if (is_as_scanned(&f->keys[i])) buf_put_bytes(&values, rows[i]->value);
    struct reader copies = reader_of(buf_view(&values)); /* they must outlast the cursor */
    for (size_t i = 0; i < f->count; i++)
        if (is_as_scanned(&f->keys[i]))
            f->keys[i].value = (struct txn_value){true, rows[i]->version, reader_bytes(&copies, rows[i]->value.n)};
    results_keep(f->results, &values);
}

/* The first keys may come from the cursor's page before. They are locked first, which keeps the order of locks. */
enum status fetch_unless_scanned(struct data_session *s, const struct fetch *f, struct error *err)
{
    struct fetch earlier = *f, later = *f;
    struct scanned scanned = {0};
    if (!is_worth_a_probe(s, f)) return fetch_run(s, f, err);
    for (size_t i = 1; i < f->count; i++)
        if (bytes_compare(f->keys[i - 1].key, f->keys[i].key) >= 0) return fetch_run(s, f, err);
    later.scanned_at = cursors_last_rows(s->txn, f->table->id, f->keys[f->count - 1].key, f->fields, &scanned.rows,
                                         &scanned.count);
    const struct data_row **rows = mem_alloc(f->count * sizeof *rows);
    if (later.scanned_at != 0) earlier.count = match_rows(f, scanned, rows);
    later.keys += earlier.count;
    later.count -= earlier.count;
    enum status st = fetch_run(s, &earlier, err);
    if (st == ST_OK) st = fetch_run(s, &later, err);
    if (st == ST_OK) take_scanned_values(&later, rows + earlier.count);
    mem_free(rows);
    return st;
}
