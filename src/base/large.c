/* large.c - passing on values of many megabytes without holding up a loop.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/large.h"

#include "base/status.h"

#define PAGE_BYTES 4096

static bool lies_in(struct bytes s, const struct buf *b)
{
    return s.n <= b->n && (uintptr_t)s.p - (uintptr_t)b->p <= b->n - s.n;
}

void large_put(struct buf *out, struct bytes s, struct buf *whole)
{
    ASSERT(out != whole);
    size_t n = out->n + s.n;
    if (s.n <= MAX(LARGE_MIN, out->n) || whole == NULL || !lies_in(s, whole) || n > whole->cap) {
        buf_put_bytes(out, s);
        return;
    }
    memmove(whole->p + out->n, s.p, s.n);
    if (out->n != 0) memcpy(whole->p, out->p, out->n);
    buf_deinit(out);
    *out = *whole;
    out->n = n;
    *whole = (struct buf){0};
}

bool large_prepare(struct buf *room, size_t size, size_t step)
{
    if (size > room->cap) { /* what it holds is not worth a copy */
        buf_deinit(room);
        buf_reserve(room, size);
    }
    size_t end = MIN(room->n + step, size);
    for (size_t at = room->n; at < end; at += PAGE_BYTES) room->p[at] = 0;
    room->n = end;
    return end == size;
}
