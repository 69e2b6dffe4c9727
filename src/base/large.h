/* large.h - passing on values of many megabytes without holding up a loop.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a copy into new memory costs several times more in page faults than in copying: for the largest value, longer than
 *             a lease lasts. So a large value stays in the memory that it has, or gets memory that was touched bit by bit before.
 * Threading:  the owner of the buffers. */
#ifndef CAIRN_BASE_LARGE_H
#define CAIRN_BASE_LARGE_H

#include "base/bytes.h"

#define LARGE_MIN  ((size_t)64 << 10) /* up to here bytes are simply copied */
#define LARGE_STEP ((size_t)4 << 20)  /* of new memory: what a loop has time for in one go */

/* Appends s to out. If s is large, lies in *whole, and that has room for all, out takes that memory: then *whole is empty, and no
 * view of it is valid any more. whole may be NULL. */
void large_put(struct buf *out, struct bytes s, struct buf *whole);

/* Touches up to `step` more bytes of a buffer that is to take `size`; room->n counts them. True: all are touched. */
bool large_prepare(struct buf *room, size_t size, size_t step);

#endif
