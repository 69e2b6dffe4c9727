/* cql_cell.c - a value with its expiry, as a column of a row stores it; and the keys of secondary indexes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The format is permanent. A cell is a varint, the expiry, and then the value. If the parts of the value expire at
 * different times, that varint is EXPIRIES_DIFFER, and a count and each part's expiry come before the value.
 * Before all that come STAMPED and the cell's stamps, after their length. Without a value it ends there. Cluster version 2
 * wrote no stamps. */
#include "base/status.h"
#include "cql/value/cql_value.h"

enum { EXPIRIES_DIFFER = 1, STAMPED, LONG_AGO };

struct cql_cell cql_cell_of_items(struct arena *arena, const struct cql_type *type, struct cql_items items,
                                  int64_t *expiries)
{
    struct cql_cell cell = {0};
    bool any = false;
    for (size_t i = 0; i < items.count / cql_stride(type); i++) {
        if (items.at[i * cql_stride(type)].p == NULL) continue;
        if (any && expiries[i] != cell.expiry) cell.expiries = expiries;
        cell.expiry = any ? cql_later_expiry(cell.expiry, expiries[i]) : expiries[i];
        any = true;
    }
    if (any) cell.value = cql_join(arena, type, items);
    return cell;
}

static struct cql_cell read_parts(struct arena *arena, const struct cql_type *type, struct reader *in, int64_t now)
{
    uint64_t stored_count = reader_varint(in);
    struct reader times = *in;
    for (uint64_t i = 0; i < stored_count && !in->failed; i++) reader_varint(in);
    struct cql_items items = cql_split(arena, type, reader_bytes(in, reader_left(in)));
    size_t stride = cql_stride(type), kept = 0;
    int64_t *expiries = ARENA_ARRAY(arena, int64_t, items.count);
    for (size_t i = 0; i < items.count / stride; i++) {
        expiries[kept] = i < stored_count ? (int64_t)reader_varint(&times) : 0;
        if (cql_is_live(expiries[kept], now))
            memmove(items.at + kept++ * stride, items.at + i * stride, stride * sizeof *items.at);
        else if (!cql_is_collection(type)) items.at[kept++] = CQL_NULL;
    }
    items.count = kept * stride;
    return cql_cell_of_items(arena, type, items, expiries);
}

struct cql_cell cql_cell_read(struct arena *arena, const struct cql_type *type, struct value stored, int64_t now)
{
    if (stored.null) return (struct cql_cell){0};
    struct reader in = reader_of(value_view(stored));
    int64_t expiry = (int64_t)reader_varint(&in);
    struct cql_cell cell = {0};
    struct bytes stamps = CQL_NULL;
    if (expiry == STAMPED) {
        stamps = reader_lp(&in);
        if (in.failed || reader_left(&in) == 0) return (struct cql_cell){.stamps = stamps};
        expiry = (int64_t)reader_varint(&in);
    }
    if (expiry == EXPIRIES_DIFFER && !cql_is_native(type)) cell = read_parts(arena, type, &in, now);
    else if (cql_is_live(expiry, now)) cell = (struct cql_cell){reader_bytes(&in, reader_left(&in)), expiry};
    cell.stamps = stamps;
    return cell;
}

bool cql_note_expiry(int64_t expiry, int64_t now, int64_t *until)
{
    if (expiry > now && (*until == 0 || expiry < *until)) *until = expiry;
    return cql_is_live(expiry, now);
}

struct value cql_cell_at(struct arena *arena, struct value stored, int64_t now, int64_t *until)
{
    if (stored.null) return stored;
    struct reader in = reader_of(value_view(stored));
    int64_t expiry = (int64_t)reader_varint(&in);
    if (expiry == STAMPED) {
        reader_lp(&in);
        expiry = (int64_t)reader_varint(&in);
    }
    if (in.failed || (expiry != EXPIRIES_DIFFER && !cql_note_expiry(expiry, now, until))) return value_null();
    uint8_t *fixed = arena_alloc(arena, stored.n + 2 * VARINT_MAX), *at = put_varint(fixed, expiry == EXPIRIES_DIFFER);
    uint64_t count = expiry == EXPIRIES_DIFFER ? reader_varint(&in) : 0;
    if (expiry == EXPIRIES_DIFFER) at = put_varint(at, count);
    for (; count != 0 && reader_left(&in) != 0; count--)
        *at++ = cql_note_expiry((int64_t)reader_varint(&in), now, until) ? 0 : LONG_AGO;
    if (reader_left(&in) != 0) memcpy(at, in.p, reader_left(&in));
    return value_bytes(bytes_of(fixed, (size_t)(at - fixed) + reader_left(&in)));
}

struct value cql_cell_store(struct arena *arena, const struct cql_type *type, struct cql_cell cell)
{
    if (cell.value.p == NULL && cell.stamps.n == 0) return value_null();
    size_t count = cell.expiries != NULL ? cql_split(arena, type, cell.value).count / cql_stride(type) : 0;
    uint8_t *stored = arena_alloc(arena, (count + 4) * VARINT_MAX + cell.stamps.n + cell.value.n), *at = stored;
    if (cell.stamps.n != 0) {
        at = put_varint(put_varint(at, STAMPED), cell.stamps.n);
        memcpy(at, cell.stamps.p, cell.stamps.n);
        at += cell.stamps.n;
    }
    if (cell.value.p == NULL) return value_bytes(bytes_of(stored, (size_t)(at - stored)));
    at = put_varint(at, count != 0 ? EXPIRIES_DIFFER : (uint64_t)cell.expiry);
    if (count != 0) at = put_varint(at, count);
    for (size_t i = 0; i < count; i++) at = put_varint(at, (uint64_t)cell.expiries[i]);
    memcpy(at, cell.value.p, cell.value.n);
    return value_bytes(bytes_of(stored, (size_t)(at - stored) + cell.value.n));
}

struct bytes cql_index_key(struct arena *arena, const struct cql_type *type, enum cql_index_target target,
                           struct bytes key, struct bytes value)
{
    struct buf out = {0};
    if (target == CQL_INDEX_KEYS || target == CQL_INDEX_ENTRIES) cql_put_key(type->parts[0], key, false, &out);
    if (target != CQL_INDEX_KEYS)
        cql_put_key(target == CQL_INDEX_WHOLE ? type : type->parts[type->part_count - 1], value, false, &out);
    out.n = MIN(out.n, (size_t)CQL_INDEX_KEY_BYTES);
    return cql_take(arena, &out);
}
