/* invisible.c - see invisible.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/invisible.h"

#include <unicode/uchar.h>
#include <unicode/utf8.h>

static bool is_invisible(UChar32 character)
{
    enum { BLANK_OF_BRAILLE = 0x2800 };
    return u_isUWhiteSpace(character) || u_hasBinaryProperty(character, UCHAR_DEFAULT_IGNORABLE_CODE_POINT) ||
           character == BLANK_OF_BRAILLE;
}

enum status invisible_refuse(struct bytes text, enum invisible_places places, struct error *err)
{
    for (size_t at = 0; at < text.n;) {
        UChar32 character;
        bool is_first = at == 0;
        U8_NEXT(text.p, at, text.n, character);
        bool counts = is_first || at == text.n || (places == INVISIBLE_ANYWHERE && character >= 0x80);
        if (character < 0 || !counts || !is_invisible(character)) continue;
        char name[96] = "";
        u_charName(character, U_EXTENDED_CHAR_NAME, name, sizeof name - 1, &(UErrorCode){U_ZERO_ERROR});
        return error_set(err, ST_INVALID, "it has the invisible character U+%04X (%s): remove it", (unsigned)character,
                         character == '\r' ? "the line end of Windows" : name);
    }
    return ST_OK;
}
