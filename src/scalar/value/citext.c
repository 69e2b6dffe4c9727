/* citext.c - text that is compared without regard to case.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/citext.h"

#include <unicode/uchar.h>

#include "scalar/value/type_io.h"

uint32_t citext_next(struct bytes text, size_t *at)
{
    const uint8_t *character = text.p + *at;
    *at += utf8_width(*character);
    if (*character < 0x80 || *at > text.n) return ascii_lower(*character);
    return (uint32_t)u_tolower((UChar32)utf8_decode(character));
}

int citext_compare(struct bytes a, struct bytes b)
{
    size_t in_a = 0, in_b = 0;
    while (in_a < a.n && in_b < b.n) {
        uint32_t left = citext_next(a, &in_a), right = citext_next(b, &in_b);
        if (left != right) return left < right ? -1 : 1;
    }
    return (in_a < a.n) - (in_b < b.n);
}

void citext_put_lower(struct value text, struct buf *out)
{
    for (size_t at = 0; at < text.n;) utf8_encode(citext_next(value_view(text), &at), out);
}

void citext_put_upper(struct value text, struct buf *out)
{
    for (size_t at = 0; at < text.n;)
        utf8_encode((uint32_t)u_toupper((UChar32)citext_next(value_view(text), &at)), out);
}

static bool citext_parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    *out = value_bytes(text);
    return true;
}

const struct type_io citext_io = {citext_parse};
