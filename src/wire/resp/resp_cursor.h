/* resp_cursor.h - the cursors of the SCAN commands, as clients see them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a scan goes on at a position of up to 63 bits, whose lower 48 bits are a hash. Some clients keep the cursor
 *             in a double, which holds only 53 bits. So a large position is rounded down and marked as shortened. Rounding
 *             down never skips a key; it repeats one only if two hashes agree in their upper 33 bits.
 *             Unshortened cursors are still accepted, unless they begin with the mark.
 * Threading:  pure. */
#ifndef CAIRN_WIRE_RESP_RESP_CURSOR_H
#define CAIRN_WIRE_RESP_RESP_CURSOR_H

#include <stdint.h>

#define CURSOR_MARK         (31ull << 48) /* the last 2^48 numbers below 2^53 */
#define CURSOR_EXACT        (1ull << 63)
#define CURSOR_DROPPED_BITS 15

static inline uint64_t cursor_position(uint64_t cursor)
{
    if (cursor >> 48 == CURSOR_MARK >> 48) return (cursor - CURSOR_MARK) << CURSOR_DROPPED_BITS;
    return cursor & ~CURSOR_EXACT;
}

/* The cursor for a page that began at position `from` and ended before position `next`. */
static inline uint64_t cursor_of(uint64_t from, uint64_t next)
{
    if (next < CURSOR_MARK) return next;
    uint64_t shortened = CURSOR_MARK + (next >> CURSOR_DROPPED_BITS), rounded = cursor_position(shortened);
    /* If a whole page agrees in all the bits that are kept, a shortened cursor would return it again for ever. */
    return rounded == next || rounded > from ? shortened : CURSOR_EXACT | next;
}

#endif
