/* row_bytes.c - rows as bytes, without knowing their types.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A value is a tag, then its scale if the tag says so, then either the low bytes of its number or a length and bytes. A
 * row without columns is one zero byte. Nothing in this form outlives its statement. */
#include "query/exec/spill.h"

/* Tags 0 to 8 count the bytes of a number, which is zigzag-encoded. */
enum { TAG_NULL = 9, TAG_BYTES, TAG_KIND = 15, TAG_HAS_SCALE = 16, VALUE_HEAD_MAX = 11 };

void row_bytes_put(const struct value *row, size_t width, struct buf *out)
{
    size_t room = width * VALUE_HEAD_MAX + 1;
    for (size_t c = 0; c < width; c++) room += row[c].n;
    buf_reserve(out, room);
    uint8_t *at = out->p + out->n;
    if (width == 0) *at++ = 0;
    for (const struct value *value = row; value < row + width; value++) {
        uint8_t *tag = at++;
        *tag = value->null ? TAG_NULL : value->scale != 0 ? TAG_HAS_SCALE : 0;
        if (value->null) continue;
        if (value->scale != 0) {
            put_u16(at, (uint16_t)value->scale);
            at += 2;
        }
        if (value->n != 0) {
            *tag |= TAG_BYTES;
            put_u32(at, value->n);
            memcpy(at + 4, value->p, value->n);
            at += 4 + value->n;
            continue;
        }
        uint64_t zigzag = (uint64_t)value->i << 1 ^ (value->i < 0 ? UINT64_MAX : 0);
        unsigned length = zigzag == 0 ? 0 : 8 - (unsigned)__builtin_clzll(zigzag) / 8;
        *tag |= (uint8_t)length;
        put_u64(at, zigzag);
        at += length;
    }
    out->n = (size_t)(at - out->p);
}

static uint64_t get_low_bytes(struct reader *in, unsigned length)
{
    bool can_read_ahead = reader_left(in) >= 8;
    struct bytes bytes = reader_bytes(in, length);
    uint64_t number = 0;
    if (can_read_ahead && bytes.n != 0) return get_u64(bytes.p) & UINT64_MAX >> (64 - 8 * length);
    for (size_t i = 0; i < bytes.n; i++) number |= (uint64_t)bytes.p[i] << 8 * i;
    return number;
}

static struct value get_value(struct reader *in)
{
    unsigned tag = reader_u8(in), kind = tag & TAG_KIND;
    struct value value = {.null = kind == TAG_NULL};
    if ((tag & TAG_HAS_SCALE) != 0) value.scale = (int16_t)reader_u16(in);
    if (kind == TAG_BYTES) {
        struct bytes bytes = reader_bytes(in, reader_u32(in));
        value.p = bytes.p;
        value.n = (uint32_t)bytes.n;
    } else if (kind < TAG_NULL) {
        uint64_t zigzag = get_low_bytes(in, kind);
        value.i = (int64_t)(zigzag >> 1 ^ ((zigzag & 1) != 0 ? UINT64_MAX : 0));
    }
    in->failed |= kind > TAG_BYTES;
    return value;
}

bool row_bytes_get(struct reader *in, struct value *row, size_t width)
{
    if (width == 0) reader_u8(in);
    for (size_t c = 0; c < width; c++) row[c] = get_value(in);
    return !in->failed;
}

bool row_bytes_get_batch(struct reader *in, size_t width, size_t wanted, struct arena *arena, struct batch *out)
{
    wanted = MIN(wanted, reader_left(in) / MAX(width, 1) + 1);
    struct value *values = batch_allocate(arena, out->columns, width, wanted);
    for (out->count = 0; out->count < wanted && reader_left(in) != 0 && !in->failed; out->count++) {
        if (width == 0) reader_u8(in);
        for (size_t c = 0; c < width; c++) values[c * wanted + out->count] = get_value(in);
    }
    return !in->failed;
}
