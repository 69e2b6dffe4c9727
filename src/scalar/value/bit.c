/* bit.c - bit strings. A value is its text, a byte for each bit, which also sorts as bit strings do.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/hex.h"
#include "scalar/value/type_io.h"

enum { BITS_MAX = 83886080 };

static uint8_t *new_bits(struct sql_context *context, size_t count, struct value *out)
{
    if (!value_check_size(context, count)) return NULL;
    uint8_t *bits = arena_alloc(context->arena, count + 1);
    *out = value_bytes(bytes_of(bits, count));
    return bits;
}

static bool bit_parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    bool hex = text.n != 0 && ascii_lower(text.p[0]) == 'x';
    size_t width = hex ? 4 : 1;
    text = text_from(text, hex || (text.n != 0 && ascii_lower(text.p[0]) == 'b'));
    uint8_t *bits = new_bits(context, text.n * width, out);
    for (size_t i = 0; bits != NULL && i < text.n; i++) {
        int digit = hex_digit_value(text.p[i]);
        if (digit < 0 || digit >> width != 0)
            return sql_fail(context->error, "22P02", "\"%.*s\" is not a valid %s digit", (int)utf8_width(text.p[i]),
                            (const char *)text.p + i, hex ? "hexadecimal" : "binary");
        for (size_t k = 0; k < width; k++) bits[i * width + k] = (uint8_t)('0' + (digit >> (width - 1 - k) & 1));
    }
    return bits != NULL;
}

static bool bit_receive(struct sql_context *context, uint32_t type, struct reader *in, struct value *out)
{
    size_t count = reader_be32(in);
    struct bytes packed = reader_bytes(in, (count + 7) / 8);
    uint8_t *bits = new_bits(context, in->failed ? 0 : count, out);
    for (size_t i = 0; bits != NULL && !in->failed && i < packed.n * 8 && i < count; i++)
        bits[i] = (uint8_t)('0' + (packed.p[i / 8] >> (7 - i % 8) & 1));
    return bits != NULL;
}

static bool bit_send(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    buf_put_be32(out, value.n);
    for (size_t i = 0; i < value.n; i++) {
        if (i % 8 == 0) buf_put_u8(out, 0);
        out->p[out->n - 1] |= (uint8_t)((value.p[i] & 1) << (7 - i % 8));
    }
    return true;
}

static bool bit_convert(struct sql_context *context, uint32_t from, uint32_t to, int32_t modifier, struct value value,
                        struct value *out)
{
    if (to == TYPE_BIT) { /* the low bits of an integer, whose sign extends to the left */
        size_t count = modifier > 0 ? (size_t)modifier : 1;
        uint8_t *bits = new_bits(context, count, out);
        for (size_t i = 0; bits != NULL && i < count; i++)
            bits[count - 1 - i] = (uint8_t)('0' + ((uint64_t)value.i >> (i < 63 ? i : 63) & 1));
        return bits != NULL;
    }
    if (value.n > (to == TYPE_INT4 ? 32u : 64u)) return fail_integer_range(context, to);
    uint64_t number = 0;
    for (size_t i = 0; i < value.n; i++) number = number << 1 | (value.p[i] & 1);
    *out = value_int(to == TYPE_INT4 ? (int32_t)number : (int64_t)number);
    return true;
}

static bool bit_fit(struct sql_context *context, uint32_t type, int32_t modifier, bool is_explicit, struct value *value)
{
    size_t count = (size_t)modifier;
    struct bytes given = value_view(*value);
    if (given.n == count || (type == TYPE_VARBIT && given.n < count)) return true;
    if (!is_explicit && type == TYPE_VARBIT)
        return sql_fail(context->error, "22001", "bit string too long for type bit varying(%zu)", count);
    if (!is_explicit)
        return sql_fail(context->error, "22026", "bit string length %zu does not match type bit(%zu)", given.n, count);
    uint8_t *bits = new_bits(context, count, value);
    if (bits == NULL) return false;
    memset(bits, '0', count);
    memcpy(bits, given.p, given.n < count ? given.n : count);
    return true;
}

const struct type_io bit_io = {
    bit_parse, NULL, bit_receive, bit_send, .convert = bit_convert, .fit = bit_fit, .modifier_max = BITS_MAX};
