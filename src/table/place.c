/* place.c - where a key lies: its slot, and the rows it has in the engine.
 * SPDX-License-Identifier: Apache-2.0
 *
 * place.h has the keys of rows, and this comment the rest of their permanent format. Table 0 is the catalog, 1 the
 * default table, and 0xfffffffe holds each replica's own rows.
 *
 * A point is a slot u16 and, in slot 16,384 alone, a unit: length u8 (at most 93), bytes. A partition is the interval
 * [first, end), and 16,385 is the end of the last slot. A point in slot 0, where no boundary can be, means "none". In a
 * row's key, each byte 0x00 of the unit is written as 0x00 0xff, and 0x00 0x01 ends the unit.
 *
 *   space                what place.h does not say
 *   1 head               The value is in model/kv/kv_head.c.
 *   2 element            The rest of a hash's field or a set's member is its hash48 (BE) and itself; that of a piece of
 *                        a long string is its number (u32 BE). The value is the field's value, nothing for a member, or
 *                        up to 65,536 bytes of the string.
 *   3 history            The value is 1 u8, then the head's value as it was.
 *   4 garbage, 5 expiry  The values are in model/kv/kv_head.c.
 *   6 element history    The value is 1 u8 and the element's value as it was, or 0 u8 if there was none. Blocks lie
 *                        here too (model/view/history_blocks.h).
 *   7 note               The rest is a kind u8, and then for the kinds 0 and 1: key (in a round-robin table: slot u16
 *                        BE, key); 2: incarnation u64 BE, slot u16 BE, hash48 of the unit, rest; 3: key lp, place u16
 *                        BE; 4: as 2, with a group's number. The value is the timestamp of the last op that changed it
 *                        (u64); of kind 3 an outline (kv_deal.h); of kind 4 the group's name.
 *   8 change             The value is what u8 (0 deleted, 254 salted, 255 expired, else the head's type; 1 for a long
 *                        string too), and the key. In a hashed table, the unit is the slot as two bytes (BE).
 *   9 transaction        The rest is nothing, or attempt u64 BE and number u32 BE (model/txn/txn_directory.h,
 *                        txn_exact.h).
 *
 * hash48 is the upper 48 bits of XXH3-64 with the seed 0. The slot is the CRC16, modulo 16,384, of the part of the key
 * that the table's partitioner takes:
 *
 *   kind u8            argument u16  what is hashed
 *   0 tag              0             The text between the first { and the next }, unless it is empty; else the key.
 *                                    Redis Cluster does the same.
 *   1 until            a byte        The key up to the first such byte, or all of it.
 *   2 first            from 1        So many bytes of the key, or all.
 *   3 single           0             Nothing: the slot is 0.
 *   4 ordered          0             Nothing: the slot is 16,384, and the unit is the key.
 *   5 round-robin      places        Nothing: a key has a part in each place i, which is the slot i * 16384 / places,
 *                                    and an op names its slot. A table has the 2 to 2,048 places that were asked for
 *                                    or, if it was made with n partitions, n * max(2, 16 / n rounded up).
 *   6 ordered, until   a byte        As 4. The unit is the key up to and including the first such byte, or all of it.
 *   7 salted counters  places        As 5.
 *   8 salted sets      places        As 5. A member is in the place hash48 modulo places.
 *   9 ordered, first   1 to 93       As 4. The unit is so many bytes of the key, or all.
 *   10, 11 directory   as 6, 9       As 4 or, with 256 added to the argument, as 6 and 9. The unit of 6 and 9 is the
 *                                    key's tenant; a key without that byte, or with fewer bytes, has none.
 *   12 multi-master                  The argument is (replica sets - 1) * 8 + replicas. Each replica of each set is a
 *                                    partition (replica_sets.h).
 *
 * A replica's own rows have the key 0xfffffffe u32 BE | partition u64 BE | kind u8 | rest:
 *
 *   kind       rest            value
 *   1 applied  empty           See replica_encode_applied. It is each replica's own.
 *   2 window   session u64 BE  See windows_encode. It is the same on every replica.
 *   3 fence    empty           A text that says why this replica's rows must not be used. It goes once they are
 *                              replaced.
 *
 * A row of an ordered table has its space before its unit, so a split never separates a key from its elements or
 * history, and RANGE skips elements. The bound on a unit also bounds requests and the catalog. */
#include "table/place.h"

#include <stdio.h>

#include "base/hash.h"
#include "base/status.h"
#include "table/replica_sets.h"

struct bytes key_tag(struct bytes key)
{
    const uint8_t *open = key.n != 0 ? memchr(key.p, '{', key.n) : NULL;
    if (open == NULL) return key;
    const uint8_t *tag = open + 1;
    const uint8_t *close = memchr(tag, '}', key.n - (size_t)(tag - key.p));
    return close != NULL && close != tag ? bytes_of(tag, (size_t)(close - tag)) : key;
}

uint16_t key_slot(struct bytes key) { return crc16(key_tag(key)) & (SLOTS - 1); }

uint16_t place_slot(struct partitioner by, struct bytes key)
{
    const uint8_t *end;
    switch (by.kind) {
    case HASH_UNTIL:
        end = key.n != 0 ? memchr(key.p, by.argument, key.n) : NULL;
        if (end != NULL) key.n = (size_t)(end - key.p);
        return crc16(key) & (SLOTS - 1);
    case HASH_FIRST: key.n = MIN(key.n, by.argument); return crc16(key) & (SLOTS - 1);
    case SINGLE:
    case SALTED_COUNTERS:
    case SALTED_SETS:
    case DEALT: return 0; /* its first place; ops name the one that they are for */
    case ORDERED:
    case ORDERED_UNTIL:
    case ORDERED_FIRST:
    case DIRECTORY_UNTIL:
    case DIRECTORY_FIRST: return SLOT_ORDERED;
    case PLACED: return by.argument;
    default: return key_slot(key);
    }
}

/* All of these are in the order of their keys: a key that is not above another has no unit above the other's. */
void place_unit(struct partitioner by, struct bytes key, struct point *out)
{
    const uint8_t *end = NULL;
    size_t n = MIN(key.n, POINT_UNIT_MAX);
    bool tenant = is_directory(by) && by.argument & TENANT_TOGETHER;
    uint8_t argument = (uint8_t)by.argument;
    if (by.kind == ORDERED_FIRST || (tenant && by.kind == DIRECTORY_FIRST)) n = MIN(n, argument);
    if ((by.kind == ORDERED_UNTIL || (tenant && by.kind == DIRECTORY_UNTIL)) && n != 0)
        end = memchr(key.p, argument, n);
    if (end != NULL) n = (size_t)(end - key.p) + 1;
    out->n = (uint8_t)n;
    if (n != 0) memcpy(out->unit, key.p, n);
}

void place_all(struct partitioner by, struct point *lo, struct point *hi)
{
    bool ordered = place_ordered(by);
    *lo = point_of_slot(ordered ? SLOT_ORDERED : 0);
    *hi = point_of_slot(ordered ? SLOT_ORDERED + 1 : SLOTS);
}

/* ---- points ---- */

uint64_t point_hash(const struct point *p) { return hash64(bytes_of(p, offsetof(struct point, unit) + p->n), 0); }

int point_compare_units(const struct point *a, const struct point *b)
{
    int c = memcmp(a->unit, b->unit, MIN(a->n, b->n));
    return c != 0 ? c : (int)a->n - (int)b->n;
}

void point_put(const struct point *p, struct buf *out)
{
    buf_put_u16(out, p->slot);
    if (p->slot != SLOT_ORDERED) return;
    buf_put_u8(out, p->n);
    buf_put(out, p->unit, p->n);
}

struct point point_get(struct reader *r)
{
    struct point p = {.slot = reader_u16(r)};
    if (p.slot > SLOT_ORDERED + 1) r->failed = true;
    if (p.slot != SLOT_ORDERED || r->failed) return p;
    uint8_t n = reader_u8(r);
    struct bytes unit = reader_bytes(r, n);
    if (n > POINT_UNIT_MAX) r->failed = true;
    if (r->failed) return p;
    p.n = n;
    if (n != 0) memcpy(p.unit, unit.p, n);
    return p;
}

struct point point_between(const struct point *below, const struct point *at)
{
    struct point p = *at;
    ASSERT(point_compare(below, at) < 0);
    if (below->slot != at->slot) return p;
    size_t same = 0;
    while (same < below->n && below->unit[same] == at->unit[same]) same++;
    p.n = (uint8_t)(same + 1); /* `at` is longer, or differs there */
    return p;
}

void key_show(struct bytes key, char *out)
{
    size_t n = 0;
    out[n++] = '"';
    for (size_t i = 0; i < key.n; i++) {
        uint8_t c = key.p[i];
        bool plain = c >= 0x20 && c < 0x7f && c != '"' && c != '\\';
        if (plain) out[n++] = (char)c;
        else n += (size_t)snprintf(out + n, 5, "\\x%02x", c);
    }
    out[n++] = '"';
    out[n] = 0;
}

void point_show(const struct point *p, char out[POINT_TEXT_MAX])
{
    if (p->slot == SLOT_ORDERED) key_show(bytes_of(p->unit, p->n), out);
    else snprintf(out, POINT_TEXT_MAX, p->slot < SLOTS ? "slot %u" : "the end", p->slot);
}

/* ---- round-robin tables ---- */

uint16_t dealt_places(uint32_t partitions)
{
    ASSERT(partitions != 0 && partitions <= PLACES_MAX / 2);
    return (uint16_t)(partitions * MAX((16 + partitions - 1) / partitions, 2)); /* 16 or more, two in each at least */
}

static uint32_t places_of(struct partitioner by) { return by.kind == EVERYWHERE ? sets_places(by) : by.argument; }

uint16_t dealt_slot(struct partitioner by, uint32_t place)
{
    ASSERT(is_dealt(by) && place < places_of(by));
    return (uint16_t)(place * SLOTS / places_of(by));
}

uint32_t dealt_place(struct partitioner by, uint16_t slot)
{
    return ((uint32_t)slot * places_of(by) + SLOTS - 1) / SLOTS;
}

bool dealt_has(struct partitioner by, uint16_t slot)
{
    uint32_t place = is_dealt(by) ? dealt_place(by, slot) : UINT32_MAX;
    return place < places_of(by) && dealt_slot(by, place) == slot;
}

uint32_t dealt_member(struct partitioner by, struct bytes member)
{
    return (uint32_t)(key_hash48(member) % by.argument);
}

uint64_t key_hash48(struct bytes key) { return hash64(key, 0) >> 16; }

/* ---- rows ----
 *
 * A unit in a row's key: each byte 0x00 of it as 0x00 0xff, then 0x00 0x01. So rows sort by their units, and none is the beginning
 * of another. */

static void put_unit(struct buf *out, struct bytes unit)
{
    size_t n = 0;
    ASSERT(unit.n <= POINT_UNIT_MAX);
    buf_reserve(out, 2 * unit.n + 2);
    uint8_t *escaped = out->p + out->n;
    for (size_t at = 0; at < unit.n; at++) {
        uint8_t byte = unit.p[at];
        put_be16(escaped + n, (uint16_t)(byte << 8 | 0xff));
        n += 1u + (byte == 0);
    }
    escaped[n] = 0;
    escaped[n + 1] = 1;
    out->n += n + 2;
}

/* False: it has no end, or is too long. */
static bool get_unit(struct reader *r, struct point *out)
{
    const uint8_t *p = r->p, *end = p + reader_left(r);
    for (size_t n = 0; end - p >= 2; n++) { /* units are short and full of zeros, so memchr would be slower */
        uint8_t byte = *p++;
        if (byte == 0 && *p++ != 0xff) {
            r->p = p;
            out->n = (uint8_t)n;
            return p[-1] == 1;
        }
        if (n == POINT_UNIT_MAX) break;
        out->unit[n] = byte;
    }
    return false;
}

void row_prefix(struct buf *out, uint32_t table, const struct point *at, enum space space)
{
    buf_put_be32(out, table);
    buf_put_be16(out, at->slot);
    buf_put_u8(out, (uint8_t)space);
    if (at->slot == SLOT_ORDERED) put_unit(out, point_unit(at));
}

void row_head_at(struct buf *out, uint32_t table, uint16_t slot, uint64_t hash48, struct bytes key)
{
    buf_put_be32(out, table);
    buf_put_be16(out, slot);
    buf_put_u8(out, SPACE_HEAD);
    buf_put_be48(out, hash48);
    buf_put_bytes(out, key);
}

void row_head(struct buf *out, uint32_t table, struct partitioner by, struct bytes key)
{
    struct point at;
    place_of(by, key, &at);
    if (at.slot != SLOT_ORDERED) {
        row_head_at(out, table, at.slot, key_hash48(key), key);
        return;
    }
    row_prefix(out, table, &at, SPACE_HEAD);
    if (key.n != at.n) buf_put_bytes(out, bytes_of(key.p + at.n, key.n - at.n));
}

void row_element(struct buf *out, uint32_t table, const struct point *at, uint64_t incarnation, struct bytes rest)
{
    row_prefix(out, table, at, SPACE_ELEMENT);
    buf_put_be64(out, incarnation);
    buf_put_bytes(out, rest);
}

void row_garbage(struct buf *out, uint32_t table, const struct point *at, uint64_t incarnation)
{
    row_prefix(out, table, at, SPACE_GARBAGE);
    buf_put_be64(out, incarnation);
}

void row_expiry(struct buf *out, uint32_t table, const struct point *at, uint64_t expiry_ms, uint64_t hash48,
                struct bytes key)
{
    row_prefix(out, table, at, SPACE_EXPIRY);
    buf_put_be64(out, expiry_ms);
    if (at->slot != SLOT_ORDERED) buf_put_be48(out, hash48);
    buf_put_bytes(out, key);
}

/* A border in a space. The end of the space is where the next one begins. */
static void put_border(struct buf *out, uint32_t table, const struct point *at, unsigned space)
{
    struct point first = point_of_slot(SLOT_ORDERED);
    row_prefix(out, table, at->slot > SLOT_ORDERED ? &first : at, (enum space)space);
    if (at->slot <= SLOT_ORDERED) return;
    out->n -= 2; /* the empty unit's end */
    out->p[out->n - 1]++;
}

void row_range_of_space(struct buf *out_lo, struct buf *out_hi, uint32_t table, const struct point *lo,
                        const struct point *hi, enum space space)
{
    ASSERT(lo->slot >= SLOT_ORDERED && hi->slot >= SLOT_ORDERED);
    put_border(out_lo, table, lo, space);
    put_border(out_hi, table, hi, space);
}

struct point place_changes(bool hashed, const struct point *at)
{
    if (!hashed) return *at;
    struct point p = {.slot = SLOT_ORDERED, .n = 2};
    put_be16(p.unit, at->slot);
    return p;
}

static void add_space(struct row_ranges *out, uint32_t table, const struct point *lo, const struct point *hi,
                      enum space space)
{
    struct row_range *r = &out->at[out->n++];
    r->space = (uint8_t)space;
    row_range_of_space(&r->lo, &r->hi, table, lo, hi, space);
}

void row_ranges_init(struct row_ranges *out, uint32_t table, const struct point *lo, const struct point *hi)
{
    bool hashed = lo->slot < SLOT_ORDERED;
    *out = (struct row_ranges){.n = hashed};
    for (unsigned space = SPACE_HEAD; !hashed && space < SPACE_CHANGE; space++)
        add_space(out, table, lo, hi, (enum space)space);
    struct point first = place_changes(hashed, lo), end = place_changes(hashed, hi);
    add_space(out, table, &first, &end, SPACE_CHANGE);
    if (!hashed) add_space(out, table, lo, hi, SPACE_TRANSACTION);
    if (!hashed) return;
    buf_put_be32(&out->at[0].lo, table);
    buf_put_be16(&out->at[0].lo, lo->slot);
    buf_put_be32(&out->at[0].hi, table);
    buf_put_be16(&out->at[0].hi, hi->slot);
}

void row_ranges_deinit(struct row_ranges *r)
{
    for (unsigned i = 0; i < r->n; i++) {
        buf_deinit(&r->at[i].lo);
        buf_deinit(&r->at[i].hi);
    }
    r->n = 0;
}

bool row_ranges_have(const struct row_ranges *r, struct bytes row_key)
{
    for (unsigned i = 0; i < r->n; i++)
        if (bytes_compare(row_key, buf_view(&r->at[i].lo)) >= 0 && bytes_compare(row_key, buf_view(&r->at[i].hi)) < 0)
            return true;
    return false;
}

void row_system(struct buf *out, uint64_t partition_id, enum system_kind kind, struct bytes rest)
{
    buf_put_be32(out, TABLE_SYSTEM);
    buf_put_be64(out, partition_id);
    buf_put_u8(out, (uint8_t)kind);
    buf_put_bytes(out, rest);
}

size_t row_unit_end(struct bytes row_key)
{
    struct reader r = reader_of(row_key);
    struct point at;
    reader_be32(&r);
    reader_be16(&r);
    reader_u8(&r);
    return get_unit(&r, &at) ? (size_t)(r.p - row_key.p) : 0;
}

bool row_plain_key(struct bytes row_key, struct bytes *out)
{
    enum { PREFIX = 7, END = 2 }; /* table, slot, space; the end of the unit */
    const uint8_t *p = row_key.p;
    if (row_key.n < PREFIX + END || get_be16(p + 4) != SLOT_ORDERED || p[6] != SPACE_HEAD) return false;
    size_t n = row_key.n - PREFIX - END;
    if (n > POINT_UNIT_MAX || get_be16(p + PREFIX + n) != 1 || memchr(p + PREFIX, 0, n) != NULL) return false;
    *out = bytes_of(p + PREFIX, n);
    return true;
}

bool row_parse(struct bytes row_key, struct row_parts *out)
{
    struct reader r = reader_of(row_key);
    out->table = reader_be32(&r);
    out->at.slot = reader_be16(&r);
    out->at.n = 0;
    out->space = reader_u8(&r);
    out->hash48 = out->incarnation = out->expiry_ms = 0;
    bool ordered = out->at.slot == SLOT_ORDERED;
    if (ordered && !get_unit(&r, &out->at)) return false;
    switch (out->space) {
    case SPACE_HEAD:
    case SPACE_HISTORY:
        if (!ordered) out->hash48 = reader_be48(&r);
        break;
    case SPACE_ELEMENT:
    case SPACE_ELEMENT_HISTORY:
    case SPACE_GARBAGE: out->incarnation = reader_be64(&r); break;
    case SPACE_EXPIRY:
        out->expiry_ms = reader_be64(&r);
        if (!ordered) out->hash48 = reader_be48(&r);
        break;
    case SPACE_NOTE:
    case SPACE_TRANSACTION:
    case SPACE_CHANGE: break;
    default: return false;
    }
    out->rest = reader_bytes(&r, reader_left(&r));
    return !r.failed && out->table < TABLE_SYSTEM && out->at.slot <= SLOT_ORDERED;
}

struct bytes row_key_of(const struct row_parts *head, struct buf *scratch)
{
    if (head->at.slot != SLOT_ORDERED) return head->rest;
    buf_clear(scratch);
    buf_put(scratch, head->at.unit, head->at.n);
    buf_put_bytes(scratch, head->rest);
    return buf_view(scratch);
}
