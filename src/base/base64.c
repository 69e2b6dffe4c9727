/* base64.c - see base64.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/base64.h"

#include "base/status.h"

static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/* One more than the value of each ASCII character that is a digit; 0 for the others. */
/* clang-format off */
static const uint8_t values[256] = {
    ['A'] =  1,  2,  3,  4,  5,  6,  7,  8,  9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26,
    ['a'] = 27, 28, 29, 30, 31, 32, 33, 34, 35, 36, 37, 38, 39, 40, 41, 42, 43, 44, 45, 46, 47, 48, 49, 50, 51, 52,
    ['0'] = 53, 54, 55, 56, 57, 58, 59, 60, 61, 62,
    ['+'] = 63, ['/'] = 64,
};
/* clang-format on */

int base64_digit_value(uint8_t c) { return values[c] - 1; }

size_t base64_format(struct bytes data, char *out)
{
    char *at = out;
    for (size_t i = 0; i < data.n; i += 3) {
        size_t left = data.n - i;
        uint32_t bits = (uint32_t)data.p[i] << 16;
        if (left > 1) bits |= (uint32_t)data.p[i + 1] << 8;
        if (left > 2) bits |= data.p[i + 2];
        *at++ = alphabet[bits >> 18];
        *at++ = alphabet[bits >> 12 & 63];
        *at++ = (char)(left > 1 ? alphabet[bits >> 6 & 63] : '=');
        *at++ = (char)(left > 2 ? alphabet[bits & 63] : '=');
    }
    *at = 0;
    return (size_t)(at - out);
}

void base64_encode(struct bytes data, struct buf *out)
{
    buf_reserve(out, base64_length(data.n) + 1);
    out->n += base64_format(data, (char *)out->p + out->n);
}

/* Turns each four digits into three bytes. From position `padding_from` on, '=' is a digit of value 0. */
static bool decode_groups(struct bytes text, size_t padding_from, uint8_t *out)
{
    if (text.n % 4 != 0) return false;
    for (size_t group = 0; group < text.n; group += 4) {
        uint32_t bits = 0;
        for (size_t i = group; i < group + 4; i++) {
            int value = base64_digit_value(text.p[i]);
            if (value < 0 && (text.p[i] != '=' || i < padding_from)) return false;
            bits = bits << 6 | (uint32_t)MAX(value, 0);
        }
        *out++ = (uint8_t)(bits >> 16);
        *out++ = (uint8_t)(bits >> 8);
        *out++ = (uint8_t)bits;
    }
    return true;
}

bool base64_parse(struct bytes text, uint8_t *out, size_t *out_size)
{
    size_t padding = 0;
    while (padding < 2 && padding < text.n && text.p[text.n - 1 - padding] == '=') padding++;
    if (!decode_groups(text, text.n - padding, out)) return false;
    *out_size = text.n / 4 * 3 - padding;
    return true;
}

static bool is_blank(uint8_t c) { return c == ' ' || c == '\t'; }
static bool is_trailer(uint8_t c) { return is_blank(c) || c == '\r' || c == '\n' || c == '-'; }

bool base64_parse_lenient(struct bytes text, uint8_t *out, size_t *out_size)
{
    if (text.n == 0 || text.n % 4 != 0) return false;
    struct bytes digits = text;
    while (digits.n != 0 && is_blank(digits.p[0])) digits = bytes_of(digits.p + 1, digits.n - 1);
    while (digits.n > 3 && is_trailer(digits.p[digits.n - 1])) digits.n--;
    if (digits.n == 0 || !decode_groups(digits, 0, out)) return false;
    *out_size = digits.n / 4 * 3 - (text.p[text.n - 1] == '=') - (text.p[text.n - 2] == '=');
    return true;
}
