/* twin_pack.c - the twin's compression: long runs of one byte are left out of a value.
 * SPDX-License-Identifier: Apache-2.0 */
#include "store/engine/twin_pack.h"

#include "base/status.h"

enum {
    STEP = 256, /* runs begin and end at multiples of it */
    RUN_BYTES = 9,
    RUNS_MAX = UINT8_MAX,
};

static size_t run_length(const uint8_t *p, size_t left)
{
    if (memcmp(p, p + 1, STEP - 1) != 0) return 0;
    size_t n = STEP;
    while (n + STEP <= left && memcmp(p, p + n, STEP) == 0) n += STEP;
    return n;
}

void twin_pack(struct bytes value, struct buf *out)
{
    uint8_t runs[RUNS_MAX][RUN_BYTES];
    size_t count = 0, done = 0;
    ASSERT(value.n <= UINT32_MAX);
    for (size_t at = 0, n; at + STEP <= value.n && count < RUNS_MAX; at += MAX(n, (size_t)STEP)) {
        n = run_length(value.p + at, value.n - at);
        if (n == 0) continue;
        put_u32(runs[count], (uint32_t)at);
        put_u32(runs[count] + 4, (uint32_t)n);
        runs[count++][8] = value.p[at];
        buf_put(out, value.p + done, at - done);
        done = at + n;
    }
    if (done < value.n) buf_put(out, value.p + done, value.n - done);
    if (count != 0) buf_put(out, runs, count * RUN_BYTES);
    buf_put_u8(out, (uint8_t)count);
}

static struct bytes runs_of(struct bytes packed)
{
    ASSERT(packed.n != 0);
    size_t n = (size_t)packed.p[packed.n - 1] * RUN_BYTES;
    ASSERT(n < packed.n);
    return bytes_of(packed.p + packed.n - 1 - n, n);
}

size_t twin_unpacked_size(struct bytes packed)
{
    struct bytes runs = runs_of(packed);
    size_t n = (size_t)(runs.p - packed.p);
    for (size_t i = 0; i < runs.n; i += RUN_BYTES) n += get_u32(runs.p + i + 4);
    return n;
}

void twin_unpack(struct bytes packed, uint8_t *out)
{
    struct bytes runs = runs_of(packed);
    const uint8_t *from = packed.p;
    size_t done = 0;
    for (size_t i = 0; i < runs.n; i += RUN_BYTES) {
        size_t at = get_u32(runs.p + i), n = get_u32(runs.p + i + 4);
        memcpy(out + done, from, at - done);
        memset(out + at, runs.p[i + 8], n);
        from += at - done;
        done = at + n;
    }
    memcpy(out + done, from, (size_t)(runs.p - from));
}
