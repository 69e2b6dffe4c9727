/* row_bytes.c - rows as bytes, without knowing their types.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A value is a tag, then its scale if the tag says so, then either the low bytes of its number or a length and bytes. A
 * row without columns is one zero byte. Nothing in this form outlives its statement. */
#include "rowset/row_bytes.h"

#include "scalar/value/loops.h"

/* Tags 0 to 8 count the bytes of a number, which is zigzag-encoded. */
enum { TAG_NULL = 9, TAG_BYTES, TAG_KIND = 15, TAG_HAS_SCALE = 16, VALUE_HEAD_MAX = 11 };

struct value *batch_allocate(struct arena *arena, const struct value **columns, size_t count, size_t rows)
{
    struct value *values = arena_alloc(arena, count * rows * sizeof *values);
    for (size_t c = 0; c < count; c++) columns[c] = values + c * rows;
    return values;
}

/* There must be room for VALUE_HEAD_MAX bytes and those of the value. Returns the end. */
static inline uint8_t *put_value(uint8_t *at, struct value value)
{
    if (value.null) {
        *at = TAG_NULL;
        return at + 1;
    }
    uint8_t *tag = at++;
    unsigned flags = value.scale != 0 ? TAG_HAS_SCALE : 0;
    if (value.scale != 0) {
        put_u16(at, (uint16_t)value.scale);
        at += 2;
    }
    if (value.n != 0) {
        *tag = (uint8_t)(flags | TAG_BYTES);
        put_u32(at, value.n);
        memcpy(at + 4, value.p, value.n);
        return at + 4 + value.n;
    }
    uint64_t zigzag = (uint64_t)value.i << 1 ^ (value.i < 0 ? UINT64_MAX : 0);
    unsigned length = zigzag == 0 ? 0 : 8 - (unsigned)__builtin_clzll(zigzag) / 8;
    *tag = (uint8_t)(flags | length);
    put_u64(at, zigzag);
    return at + length;
}

void row_bytes_put(const struct value *row, size_t width, struct buf *out)
{
    size_t room = width * VALUE_HEAD_MAX + 1;
    for (size_t c = 0; c < width; c++) room += row[c].n;
    buf_reserve(out, room);
    uint8_t *at = out->p + out->n;
    if (width == 0) *at++ = 0;
    for (size_t c = 0; c < width; c++) at = put_value(at, row[c]);
    out->n = (size_t)(at - out->p);
}

size_t row_bytes_put_batch(const struct batch *batch, size_t width, size_t first, size_t bytes_wanted, struct buf *out)
{
    const struct value **columns = batch->columns;
    size_t row = first;
    for (size_t count = batch->count; row < count && out->n < bytes_wanted; row++) {
        size_t room = width * VALUE_HEAD_MAX + 1;
        for (size_t c = 0; c < width; c++) room += columns[c][row].n;
        buf_reserve(out, room);
        uint8_t *at = out->p + out->n;
        if (width == 0) *at++ = 0;
        for (size_t c = 0; c < width; c++) at = put_value(at, columns[c][row]);
        out->n = (size_t)(at - out->p);
    }
    return row;
}

static uint64_t get_low_bytes(struct reader *in, unsigned length)
{
    struct bytes bytes = reader_bytes(in, length);
    uint64_t number = 0;
    for (size_t i = 0; i < bytes.n; i++) number |= (uint64_t)bytes.p[i] << 8 * i;
    return number;
}

static int64_t from_zigzag(uint64_t zigzag) { return (int64_t)(zigzag >> 1 ^ ((zigzag & 1) != 0 ? UINT64_MAX : 0)); }

/* Takes a number of `length` bytes, where eight can be read. */
static inline int64_t get_number(struct reader *in, unsigned length)
{
    uint64_t mask = length < 8 ? ((uint64_t)1 << 8 * length) - 1 : UINT64_MAX;
    uint64_t zigzag = get_u64(in->p) & mask;
    in->p += length;
    return from_zigzag(zigzag);
}

static struct value get_any_value(struct reader *in)
{
    unsigned tag = reader_u8(in), kind = tag & TAG_KIND;
    struct value value = {.null = kind == TAG_NULL};
    if ((tag & TAG_HAS_SCALE) != 0) value.scale = (int16_t)reader_u16(in);
    if (kind == TAG_BYTES) {
        struct bytes bytes = reader_bytes(in, reader_u32(in));
        value.p = bytes.p;
        value.n = (uint32_t)bytes.n;
    } else if (kind < TAG_NULL) {
        value.i = reader_left(in) >= 8 ? get_number(in, kind) : from_zigzag(get_low_bytes(in, kind));
    }
    in->failed |= kind > TAG_BYTES;
    return value;
}

/* Most values are numbers, far from the end of the input. */
ALWAYS_INLINE void get_value(struct reader *in, struct value *out)
{
    unsigned tag = reader_left(in) >= VALUE_HEAD_MAX ? *in->p : TAG_NULL;
    if (tag < TAG_NULL) {
        in->p++;
        value_set(out, get_number(in, tag), 0);
    } else if (tag >= TAG_HAS_SCALE && tag < TAG_HAS_SCALE + TAG_NULL) {
        uint64_t scale = get_u16(in->p + 1);
        in->p += 3;
        value_set(out, get_number(in, tag - TAG_HAS_SCALE), scale << 32);
    } else {
        *out = get_any_value(in);
    }
}

bool row_bytes_get(struct reader *in, struct value *row, size_t width)
{
    if (width == 0) reader_u8(in);
    for (size_t c = 0; c < width; c++) get_value(in, &row[c]);
    return !in->failed;
}

bool row_bytes_get_batch(struct reader *in, size_t width, size_t wanted, struct arena *arena, struct batch *out)
{
    wanted = MIN(wanted, reader_left(in) / MAX(width, 1) + 1);
    struct value *values = batch_allocate(arena, out->columns, width, wanted);
    size_t count = 0;
    for (; count < wanted && reader_left(in) != 0 && !in->failed; count++) {
        if (width == 0) reader_u8(in);
        for (size_t c = 0; c < width; c++) get_value(in, &values[c * wanted + count]);
    }
    out->count = count;
    return !in->failed;
}
