/* kv_hash_order.c - reads a small hash in the order in which its fields were added.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The rows lie in the order of their hash48, so they are copied, and sorted by their positions (kv_hash.h). Whether a hash is small
 * depends on its rows alone, and not on the op: HKEYS and HVALS must agree. */
#include <stdlib.h>

#include "base/buf_array.h"
#include "model/kv/types/kv_hash.h"

struct placed_field {
    uint64_t position;
    size_t offset; /* in field_copies.rows */
};

struct field_copies {
    struct buf *rows;   /* row lp, value lp */
    struct buf *places; /* struct placed_field */
    size_t bytes;
    bool damaged;
};

static bool copy_field(void *ctx, struct bytes row, struct bytes value)
{
    struct field_copies *copies = ctx;
    struct bytes name;
    struct placed_field place = {hash_take_position(&value), copies->rows->n};
    copies->damaged = place.position == 0 || !kv_element_field(row, &name) ||
                      BUF_COUNT(*copies->places, struct placed_field) == HASH_ORDERED_FIELDS_MAX;
    if (copies->damaged) return false;
    copies->bytes += name.n + value.n;
    if (copies->bytes > HASH_ORDERED_BYTES_MAX) return false;
    buf_put(copies->places, &place, sizeof place);
    buf_put_lp(copies->rows, row);
    buf_put_lp(copies->rows, value);
    return true;
}

static int by_position(const void *a, const void *b)
{
    const struct placed_field *x = a, *y = b;
    if (x->position != y->position) return x->position < y->position ? -1 : 1;
    return (x->offset > y->offset) - (x->offset < y->offset); /* even damaged rows give the same result everywhere */
}

enum status hash_scan_in_order(struct kv_run *run, const struct kv_key *k,
                               bool (*each)(void *ctx, struct bytes row, struct bytes value), void *ctx, bool *out_done)
{
    *out_done = false;
    if (k->head.last_position == 0 || k->head.count > HASH_ORDERED_FIELDS_MAX) return ST_OK;
    struct field_copies copies = {kv_temp(run), kv_temp(run)};
    enum status st = kv_through_rows(run, k->head.count);
    if (st == ST_OK) st = hash_scan_stored(run, k, copy_field, &copies);
    if (st != ST_OK || copies.bytes > HASH_ORDERED_BYTES_MAX) return st;
    size_t count = BUF_COUNT(*copies.places, struct placed_field);
    if (copies.damaged || count == 0 || count != k->head.count) return ST_CORRUPT;
    struct placed_field *places = BUF_ITEMS(*copies.places, struct placed_field);
    qsort(places, count, sizeof *places, by_position);
    for (size_t i = 0; i < count; i++) {
        struct reader in = reader_of(bytes_of(copies.rows->p + places[i].offset, copies.rows->n - places[i].offset));
        struct bytes row = reader_lp(&in);
        if (!each(ctx, row, reader_lp(&in))) break;
    }
    *out_done = true;
    return ST_OK;
}
