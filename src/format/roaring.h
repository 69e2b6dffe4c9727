/* roaring.h - reads a set of 64-bit numbers in the portable form of Roaring bitmaps.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. Its time is linear in the data and in the window. */
#ifndef CAIRN_FORMAT_ROARING_H
#define CAIRN_FORMAT_ROARING_H

#include "base/bytes.h"

/* One bit for each of the numbers from `first` on. */
struct bit_window {
    uint64_t first, count;
    uint8_t *bits;
};

static inline void bit_window_set(struct bit_window window, uint64_t number)
{
    uint64_t at = number - window.first;
    if (number >= window.first && at < window.count) window.bits[at / 8] |= (uint8_t)(1u << at % 8);
}

static inline bool bit_window_has(struct bit_window window, uint64_t number)
{
    uint64_t at = number - window.first;
    return (window.bits[at / 8] >> at % 8 & 1) != 0;
}

/* Sets the bits of the members that lie in the window, and counts all members. False if the data is damaged. */
bool roaring_read(struct bytes data, struct bit_window window, uint64_t *out_members);

#endif
