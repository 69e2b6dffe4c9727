/* cql_history.c - see cql_history.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The format of a cell's stamps is permanent. All numbers but the first are varints. A stamp is the distance of its timestamp
 * below the newest, and its written_s.
 *   8 bytes   the newest timestamp, big-endian
 *   n, …      the stamps of the parts that the cell's value has, in its order; one stamp if they all have the same
 * The rest is left out if the column has no deletions:
 *   …         the stamps `deletion` and `forgotten`
 *   …         for each tombstone, its key after its length, and its stamp */
#include "cql/value/cql_history.h"

#include <stdlib.h>

#include "base/mutation.h"
#include "base/status.h"

static bool has_keys(const struct cql_type *type) { return cql_is_multicell(type) && type->kind != CQL_LIST; }

struct bytes cql_field_key(struct arena *arena, size_t field) { return cql_of_integer(arena, (int64_t)field, 2); }

int64_t cql_cell_timestamp(struct cql_cell cell)
{
    return cell.stamps.n >= 8 ? (int64_t)get_be64(cell.stamps.p) : cell.value.p != NULL ? 0 : CQL_NO_TIMESTAMP;
}

/* ---- parts ---- */

bool cql_history_reserve(struct sql_context *context, struct cql_history *history, size_t more)
{
    if (history->count + more <= history->capacity) return true;
    size_t capacity = history->count + MAX(more, history->count / 2);
    if (!arena_check(context->arena, capacity * sizeof *history->parts, context->error)) return false;
    struct cql_part *parts = arena_alloc(context->arena, capacity * sizeof *parts);
    if (history->count > 0) memcpy(parts, history->parts, history->count * sizeof *parts);
    history->parts = parts;
    history->capacity = capacity;
    return true;
}

static bool add_cell(struct sql_context *context, struct cql_history *history, struct cql_cell cell,
                     struct cql_stamp stamp)
{
    const struct cql_type *type = history->type;
    if (cell.value.p == NULL) return true;
    bool multicell = cql_is_multicell(type);
    struct cql_items items = multicell ? cql_split(context->arena, type, cell.value)
                                       : (struct cql_items){&cell.value, 1};
    size_t stride = multicell ? cql_stride(type) : 1;
    if (!cql_history_reserve(context, history, items.count / stride)) return false;
    for (size_t i = 0; i < items.count / stride; i++) {
        struct cql_part part = {BYTES_LIT(""), items.at[i * stride + stride - 1], stamp,
                                multicell && cell.expiries != NULL ? cell.expiries[i] : cell.expiry};
        if (part.value.p == NULL) continue;
        if (has_keys(type))
            part.key = cql_is_collection(type) ? items.at[i * stride] : cql_field_key(context->arena, i);
        if (multicell && type->kind == CQL_SET) part.value = BYTES_LIT("");
        history->parts[history->count++] = part;
    }
    return true;
}

bool cql_history_add(struct sql_context *context, struct cql_history *history, struct bytes value,
                     struct cql_stamp stamp, int64_t expiry)
{
    return add_cell(context, history, (struct cql_cell){value, expiry}, stamp);
}

static bool wins(const struct cql_part *part, const struct cql_part *other)
{
    if (MUTATION("cql_last_arrival_wins")) return true;
    if (part->stamp.timestamp != other->stamp.timestamp) return part->stamp.timestamp > other->stamp.timestamp;
    if (part->value.p == NULL || other->value.p == NULL)
        return other->value.p != NULL || (part->value.p == NULL && part->stamp.written_s > other->stamp.written_s);
    if (part->expiry != other->expiry) return part->expiry > other->expiry;
    return bytes_compare(part->value, other->value) > 0;
}

void cql_part_overwrite(struct cql_part *part, struct cql_part other)
{
    if (wins(&other, part)) *part = other;
}

struct ordered_part {
    struct bytes order;
    const struct cql_part *part;
};

static int compare_order(const void *left, const void *right)
{
    const struct ordered_part *a = left, *b = right;
    int order = bytes_compare(a->order, b->order);
    return order != 0 ? order : (a->part > b->part) - (a->part < b->part);
}

bool cql_history_merge(struct sql_context *context, struct cql_history *history)
{
    const struct cql_type *type = history->type;
    size_t count = history->count;
    if (count < 2 || (cql_is_multicell(type) && !has_keys(type))) return true;
    if (!arena_check(context->arena, count * (sizeof(struct ordered_part) + sizeof(struct cql_part)), context->error))
        return false;
    struct ordered_part *ordered = ARENA_ARRAY(context->arena, struct ordered_part, count);
    struct buf order = {0};
    for (size_t i = 0; i < count; i++, buf_clear(&order)) {
        ordered[i] = (struct ordered_part){history->parts[i].key, &history->parts[i]};
        if (!has_keys(type) || !cql_is_collection(type)) continue;
        cql_put_key(type->parts[0], history->parts[i].key, false, &order);
        ordered[i].order = cql_copy(context->arena, buf_view(&order));
    }
    buf_deinit(&order);
    qsort(ordered, count, sizeof *ordered, compare_order);
    *history = (struct cql_history){type, history->deletion, history->forgotten,
                                    ARENA_ARRAY(context->arena, struct cql_part, count), .capacity = count};
    for (size_t i = 0; i < count; i++) {
        if (i > 0 && bytes_equal(ordered[i].order, ordered[i - 1].order))
            cql_part_overwrite(&history->parts[history->count - 1], *ordered[i].part);
        else history->parts[history->count++] = *ordered[i].part;
    }
    return true;
}

/* ---- tombstones ---- */

static int compare_newest_first(const void *left, const void *right)
{
    int64_t a = *(const int64_t *)left, b = *(const int64_t *)right;
    return (a < b) - (a > b);
}

static void forget_oldest(struct arena *arena, struct cql_history *history, size_t tombstone_count)
{
    int64_t *timestamps = ARENA_ARRAY(arena, int64_t, tombstone_count);
    size_t found = 0, kept = 0;
    for (size_t i = 0; i < history->count; i++)
        if (history->parts[i].value.p == NULL) timestamps[found++] = history->parts[i].stamp.timestamp;
    ASSERT(found == tombstone_count);
    qsort(timestamps, found, sizeof *timestamps, compare_newest_first);
    struct cql_stamp *forgotten = &history->forgotten;
    forgotten->timestamp = MAX(forgotten->timestamp, timestamps[CQL_TOMBSTONES_MAX]);
    for (size_t i = 0; i < history->count; i++) {
        struct cql_part part = history->parts[i];
        if (part.value.p != NULL || part.stamp.timestamp > forgotten->timestamp) history->parts[kept++] = part;
        else forgotten->written_s = MAX(forgotten->written_s, part.stamp.written_s);
    }
    history->count = kept;
}

static bool is_kept(struct cql_stamp tombstone, int64_t deleted, int64_t kept_from_s)
{
    return tombstone.timestamp > deleted && tombstone.written_s >= kept_from_s;
}

int64_t cql_history_settle(struct arena *arena, struct cql_history *history, int64_t deleted, int64_t now,
                           int64_t kept_from_s)
{
    int64_t removed = MAX(deleted, history->deletion.timestamp), last_s = 0;
    /* No later write can name an element that a list has lost. */
    bool keeps_tombstones = has_keys(history->type) || !cql_is_multicell(history->type);
    size_t kept = 0, tombstone_count = 0;
    for (size_t i = 0; i < history->count; i++) {
        struct cql_part part = history->parts[i];
        if (!cql_is_live(part.expiry, now)) part = (struct cql_part){part.key, CQL_NULL, part.stamp};
        if (part.value.p != NULL ? part.stamp.timestamp <= removed
                                 : !keeps_tombstones || !is_kept(part.stamp, removed, kept_from_s))
            continue;
        history->parts[kept++] = part;
        tombstone_count += part.value.p == NULL;
        if (part.value.p == NULL) last_s = MAX(last_s, part.stamp.written_s);
    }
    history->count = kept;
    if (!is_kept(history->deletion, deleted, kept_from_s)) history->deletion = CQL_NO_STAMP;
    if (!is_kept(history->forgotten, removed, kept_from_s)) history->forgotten = CQL_NO_STAMP;
    if (tombstone_count > CQL_TOMBSTONES_MAX) forget_oldest(arena, history, tombstone_count);
    return MAX(last_s, MAX(history->deletion.written_s, history->forgotten.written_s));
}

/* ---- the stored form ---- */

static struct cql_stamp read_stamp(struct reader *in, int64_t newest)
{
    int64_t timestamp = (int64_t)((uint64_t)newest - reader_varint(in));
    return (struct cql_stamp){timestamp, (int64_t)reader_varint(in)};
}

static void put_stamp(struct cql_stamp stamp, int64_t newest, struct buf *out)
{
    buf_put_varint(out, (uint64_t)newest - (uint64_t)stamp.timestamp);
    buf_put_varint(out, (uint64_t)stamp.written_s);
}

bool cql_history_read(struct sql_context *context, const struct cql_type *type, struct cql_cell cell,
                      struct cql_history *out)
{
    *out = (struct cql_history){type, CQL_NO_STAMP, CQL_NO_STAMP};
    if (!add_cell(context, out, cell, (struct cql_stamp){0})) return false;
    if (cell.stamps.n == 0) return true;
    struct reader in = reader_of(cell.stamps);
    int64_t newest = (int64_t)reader_be64(&in);
    uint64_t stamp_count = reader_varint(&in);
    for (size_t i = 0; i < out->count; i++)
        out->parts[i].stamp = i == 0 || i < stamp_count ? read_stamp(&in, newest) : out->parts[0].stamp;
    if (in.failed || reader_left(&in) == 0) return true;
    out->deletion = read_stamp(&in, newest);
    out->forgotten = read_stamp(&in, newest);
    while (!in.failed && reader_left(&in) > 0) {
        struct cql_part tombstone = {.key = reader_lp(&in)};
        tombstone.stamp = read_stamp(&in, newest);
        if (!cql_history_reserve(context, out, 1)) return false;
        if (!in.failed) out->parts[out->count++] = tombstone;
    }
    return true;
}

static struct cql_stamp stored_stamp(const struct cql_part *part)
{
    return (struct cql_stamp){part->stamp.timestamp, part->expiry != 0 ? part->stamp.written_s : 0};
}

static struct bytes stamps_of(struct arena *arena, const struct cql_history *history)
{
    int64_t newest = MAX(history->deletion.timestamp, history->forgotten.timestamp);
    bool has_deletions = newest != CQL_NO_TIMESTAMP, differ = false;
    struct cql_stamp first = {0};
    size_t live_count = 0;
    for (size_t i = 0; i < history->count; i++) {
        const struct cql_part *part = &history->parts[i];
        struct cql_stamp stamp = stored_stamp(part);
        newest = MAX(newest, stamp.timestamp);
        if (part->value.p == NULL) has_deletions = true;
        else if (live_count++ == 0) first = stamp;
        else differ = differ || stamp.timestamp != first.timestamp || stamp.written_s != first.written_s;
    }
    if (live_count == 0 && !has_deletions) return CQL_NULL;
    struct buf out = {0};
    size_t left = differ ? live_count : live_count > 0;
    buf_put_be64(&out, (uint64_t)newest);
    buf_put_varint(&out, left);
    for (size_t i = 0; left > 0; i++) {
        if (history->parts[i].value.p == NULL) continue;
        put_stamp(stored_stamp(&history->parts[i]), newest, &out);
        left--;
    }
    if (!has_deletions) return cql_take(arena, &out);
    put_stamp(history->deletion, newest, &out);
    put_stamp(history->forgotten, newest, &out);
    for (size_t i = 0; i < history->count; i++) {
        if (history->parts[i].value.p != NULL) continue;
        buf_put_lp(&out, history->parts[i].key);
        put_stamp(history->parts[i].stamp, newest, &out);
    }
    return cql_take(arena, &out);
}

static struct cql_cell cell_of_parts(struct arena *arena, const struct cql_history *history)
{
    const struct cql_type *type = history->type;
    bool of_fields = !cql_is_collection(type);
    size_t stride = cql_stride(type), most = of_fields ? type->part_count : history->count, count = 0;
    struct bytes *items = ARENA_ARRAY(arena, struct bytes, most * stride);
    int64_t *expiries = ARENA_ARRAY(arena, int64_t, most);
    for (size_t i = 0; i < history->count; i++) {
        const struct cql_part *part = &history->parts[i];
        if (part->value.p == NULL) continue;
        size_t at = of_fields ? (size_t)cql_integer(part->key) : count++;
        ASSERT(at < most);
        items[at * stride] = part->key;
        if (type->kind != CQL_SET) items[at * stride + stride - 1] = part->value;
        expiries[at] = part->expiry;
    }
    return cql_cell_of_items(arena, type, (struct cql_items){items, of_fields ? most : count * stride}, expiries);
}

struct cql_cell cql_history_cell(struct arena *arena, const struct cql_history *history)
{
    struct cql_cell cell = {0};
    if (cql_is_multicell(history->type)) cell = cell_of_parts(arena, history);
    else if (history->count > 0) cell = (struct cql_cell){history->parts[0].value, history->parts[0].expiry};
    cell.stamps = stamps_of(arena, history);
    return cell;
}
