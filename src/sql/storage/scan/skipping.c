/* skipping.c - finds where the next entry may lie that a later key of its index admits.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/storage/scan/skipping.h"

#include "data/txn/cursors.h"
#include "sql/catalog/indexes/covering.h"
#include "sql/storage/rows/row.h"
#include "sql/storage/scan/pruning.h"

enum { LIST_MAX = 64 };

/* Lies after whatever can follow a key: a row's key may begin with two bytes of hash, but goes on below 0xff. */
#define AFTER_ALL BYTES_LIT("\xff\xff\xff")

struct skipping {
    const struct index *index;
    size_t key; /* the limited one */
    bool backward;
    struct data_range *wanted; /* of what follows a group's keys */
    size_t count;
};

static struct bytes encode_bound(struct arena *arena, const struct index_key *key, struct value value, bool after)
{
    struct buf encoded = {0};
    value_encode_key(key->type, value, index_key_flags(key), &encoded);
    if (after) buf_put_bytes(&encoded, AFTER_ALL);
    struct bytes bound = arena_bytes(arena, buf_view(&encoded));
    buf_deinit(&encoded);
    return bound;
}

static void narrow(struct arena *arena, const struct index_key *key, const struct column_limit *limit,
                   struct data_range *range)
{
    const struct value *first = key->descending ? limit->high : limit->low;
    const struct value *last = key->descending ? limit->low : limit->high;
    bool first_inclusive = key->descending ? limit->high_inclusive : limit->low_inclusive;
    bool last_inclusive = key->descending ? limit->low_inclusive : limit->high_inclusive;
    if (first != NULL) range->lo = encode_bound(arena, key, *first, !first_inclusive);
    if (last != NULL) range->hi = encode_bound(arena, key, *last, last_inclusive);
}

/* Of several limits on one side, any one will do. A list is taken in place of bounds. */
static const struct skipping *skipping_by_key(const struct table_scan_options *options, size_t k, struct arena *arena)
{
    const struct index_key *key = &options->index->keys[k];
    struct skipping *skipping = NULL;
    for (size_t i = 0; i < options->limit_count; i++) {
        const struct column_limit *limit = &options->limits[i];
        if (limit->column != key->column || limit->count > LIST_MAX) continue;
        if (skipping == NULL) {
            skipping = ARENA_NEW(arena, struct skipping);
            *skipping = (struct skipping){options->index, k, options->backward, ARENA_NEW(arena, struct data_range), 1};
            *skipping->wanted = (struct data_range){BYTES_LIT(""), AFTER_ALL};
        }
        if (!limit->is_list) {
            narrow(arena, key, limit, skipping->wanted);
            continue;
        }
        skipping->wanted = ARENA_ARRAY(arena, struct data_range, limit->count);
        skipping->count = limit->count;
        for (size_t v = 0; v < limit->count; v++)
            skipping->wanted[v] = (struct data_range){encode_bound(arena, key, limit->values[v], false),
                                                      encode_bound(arena, key, limit->values[v], true)};
        break;
    }
    return skipping;
}

const struct skipping *skipping_of(const struct table_scan_options *options, struct arena *arena)
{
    const struct index *index = options->index;
    size_t equal_count = options->range_count != 0 ? options->ranges[0].equal_count : 0;
    const struct skipping *skipping = NULL;
    for (size_t k = 0; skipping == NULL && k < index->key_count && index_key_gives_column(&index->keys[k]); k++)
        if (k > equal_count) skipping = skipping_by_key(options, k, arena);
    return skipping;
}

/* The part of a stored key that its group shares. Empty if it can't be decoded. */
static struct bytes group_of(const struct skipping *skipping, struct bytes stored)
{
    struct arena arena = {0};
    struct reader in = reader_of(stored);
    struct value ignored;
    reader_bytes(&in, PREFIX_BYTES);
    for (const struct index_key *key = skipping->index->keys; key < skipping->index->keys + skipping->key; key++)
        value_decode_key(&arena, key->type, index_key_flags(key), &in, &ignored);
    arena_deinit(&arena);
    return bytes_of(stored.p, in.failed ? 0 : stored.n - reader_left(&in));
}

/* Where the scan goes on within the group, after an entry that ends in `rest`. False if that entry may be wanted. */
static bool find_next_wanted(const struct skipping *skipping, struct bytes rest, struct bytes *out)
{
    *out = skipping->backward ? BYTES_LIT("") : AFTER_ALL;
    for (const struct data_range *range = skipping->wanted; range < skipping->wanted + skipping->count; range++) {
        bool is_below = bytes_compare(rest, range->lo) < 0, is_above = bytes_compare(rest, range->hi) >= 0;
        if (!is_below && !is_above) return false;
        if (!skipping->backward && is_below && bytes_compare(range->lo, *out) < 0) *out = range->lo;
        if (skipping->backward && is_above && bytes_compare(range->hi, *out) > 0) *out = range->hi;
    }
    return true;
}

void skip_after_page(const struct skipping *skipping, struct data_cursor *cursor, const struct data_row *page,
                     size_t count)
{
    if (count == 0) return;
    struct bytes last = page[count - 1].key, group = group_of(skipping, last), next;
    if (group.n == 0 || !bytes_equal(group, group_of(skipping, page[0].key)) ||
        !find_next_wanted(skipping, bytes_of(last.p + group.n, last.n - group.n), &next))
        return;
    struct buf target = {0};
    buf_put_bytes(&target, group);
    buf_put_bytes(&target, next);
    data_cursor_skip(cursor, buf_view(&target));
    buf_deinit(&target);
}
