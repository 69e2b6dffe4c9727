/* json_scanner.c - escapes and numbers of JSON text.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/json_scanner.h"

#include <unicode/utf16.h>

#include "base/hex.h"

static bool scan_four_hex_digits(struct json_scanner *s, uint32_t *out)
{
    uint32_t unit = 0;
    for (size_t i = s->at; i < s->at + 4; i++) {
        int digit = i < s->text.n ? hex_digit_value(s->text.p[i]) : -1;
        if (digit < 0) return false;
        unit = unit << 4 | (uint32_t)digit;
    }
    s->at += 4;
    *out = unit;
    return true;
}

bool json_scan_escape(struct json_scanner *s, uint32_t *out_unit)
{
    static const char letters[] = "\"\\/bfnrt", characters[] = "\"\\/\b\f\n\r\t";
    if (json_scan_byte(s, 'u')) return scan_four_hex_digits(s, out_unit);
    const char *letter = json_scan_peek(s) > 0 ? strchr(letters, json_scan_peek(s)) : NULL;
    if (letter == NULL) return false;
    s->at++;
    *out_unit = (uint8_t)characters[letter - letters];
    return true;
}

bool json_scan_code_point(struct json_scanner *s, uint32_t *unit)
{
    uint32_t low;
    if (!U16_IS_SURROGATE(*unit)) return true;
    if (!U16_IS_LEAD(*unit) || !json_scan_word(s, "\\u") || !scan_four_hex_digits(s, &low) || !U16_IS_TRAIL(low))
        return false;
    *unit = (uint32_t)U16_GET_SUPPLEMENTARY(*unit, low);
    return true;
}

static inline bool scan_digits(struct json_scanner *s)
{
    size_t start = s->at, at = start;
    while (at < s->text.n && s->text.p[at] >= '0' && s->text.p[at] <= '9') at++;
    s->at = at;
    return at != start;
}

enum json_number_scan json_scan_number(struct json_scanner *s)
{
    json_scan_byte(s, '-');
    if (!json_scan_byte(s, '0') && !scan_digits(s)) return JSON_SCAN_NO_NUMBER;
    if (json_scan_byte(s, '.') && !scan_digits(s)) return JSON_SCAN_DIGIT_MISSING;
    if (!json_scan_byte(s, 'e') && !json_scan_byte(s, 'E')) return JSON_SCAN_NUMBER;
    if (!json_scan_byte(s, '+')) json_scan_byte(s, '-');
    return scan_digits(s) ? JSON_SCAN_NUMBER : JSON_SCAN_DIGIT_MISSING;
}
