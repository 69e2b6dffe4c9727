/* hex.h - bytes as hexadecimal digits, and back. It writes lower case.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_BASE_HEX_H
#define CAIRN_BASE_HEX_H

#include "base/bytes.h"

/* Of either case; -1 if it is no digit. */
static inline int hex_digit_value(int c)
{
    if (c >= '0' && c <= '9') return c - '0';
    c |= 0x20;
    return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

void hex_encode(struct bytes data, struct buf *out); /* appends */
void hex_format(struct bytes data, char *out);       /* with a terminating zero: `out` holds 2 * data.n + 1 bytes */

/* False unless the text is exactly 2 * size digits of either case. `out` may have changed even then. */
bool hex_parse(struct bytes text, uint8_t *out, size_t size);
/* Appends. False unless the text is what hex_encode could have written. */
bool hex_decode_lower(struct bytes text, struct buf *out);

#endif
