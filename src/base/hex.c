/* hex.c - see hex.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/hex.h"

static void put_digits(struct bytes data, char *out)
{
    static const char digits[] = "0123456789abcdef";
    for (size_t i = 0; i < data.n; i++) {
        *out++ = digits[data.p[i] >> 4];
        *out++ = digits[data.p[i] & 15];
    }
}

void hex_encode(struct bytes data, struct buf *out) { put_digits(data, (char *)buf_extend(out, 2 * data.n)); }

void hex_format(struct bytes data, char *out)
{
    put_digits(data, out);
    out[2 * data.n] = 0;
}

bool hex_parse(struct bytes text, uint8_t *out, size_t size)
{
    if (text.n != 2 * size) return false;
    for (size_t i = 0; i < size; i++) {
        int high = hex_digit_value(text.p[2 * i]), low = hex_digit_value(text.p[2 * i + 1]);
        if (high < 0 || low < 0) return false;
        out[i] = (uint8_t)(high << 4 | low);
    }
    return true;
}

bool hex_decode_lower(struct bytes text, struct buf *out)
{
    for (size_t i = 0; i < text.n; i++)
        if (text.p[i] >= 'A' && text.p[i] <= 'F') return false;
    size_t size = text.n / 2;
    if (hex_parse(text, buf_extend(out, size), size)) return true;
    out->n -= size;
    return false;
}
