/* utf8.c - validates UTF-8 with ICU's U8_NEXT.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/utf8.h"

#include <unicode/utf8.h>

#include "base/status.h"

size_t utf8_character_bytes(struct bytes text)
{
    size_t size = 0;
    UChar32 character;
    U8_NEXT(text.p, size, text.n, character);
    return character >= 0 ? size : 0;
}

/* Most text has only characters of one and two bytes, and a branch for each of them would make Cyrillic three times as slow.
 * Returns 8 if the word has only such characters and no zero; 7 if its last byte also begins another character; and 0 if ICU
 * must judge. Each mask has the top bit of the bytes that it stands for. */
static inline size_t plain_bytes_of_word(uint64_t word)
{
    const uint64_t ones = 0x0101010101010101u, tops = 0x80 * ones;
    if (((word | (word - ones)) & tops) == 0) return 8;
    uint64_t leading = word & word << 1 & tops, following = word & ~(word << 1) & tops;
    uint64_t of_longer = leading & word << 2, overlong = leading & ~((word & 0x1e * ones) + 0x7f * ones);
    uint64_t zeros = (word - ones) & ~word & tops;
    return (of_longer | overlong | zeros | (following ^ leading << 8)) != 0 ? 0 : 8 - (size_t)(leading >> 63);
}

/* Stops at a character below `lowest`. ICU gives a negative one for invalid bytes. */
static inline size_t valid_bytes(struct bytes text, UChar32 lowest)
{
    for (size_t at = 0; at < text.n;) {
        for (size_t plain; text.n - at >= 8 && (plain = plain_bytes_of_word(get_u64(text.p + at))) != 0;) at += plain;
        for (size_t end = MIN(at + 8, text.n); at < end;) {
            size_t start = at;
            UChar32 character;
            U8_NEXT(text.p, at, text.n, character);
            if (character < lowest) return start;
        }
    }
    return text.n;
}

size_t utf8_valid_bytes(struct bytes text) { return valid_bytes(text, 0); }
size_t utf8_valid_bytes_before_zero(struct bytes text) { return valid_bytes(text, 1); }
