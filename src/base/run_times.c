/* run_times.c - see run_times.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/run_times.h"

#include "base/status.h"

static void add_to_bucket(struct run_times *times, size_t bucket, uint64_t count)
{
    times->buckets[bucket] += (uint32_t)MIN(count, (uint64_t)UINT32_MAX - times->buckets[bucket]);
}

void run_times_count(struct run_times *times, bool is_call, uint64_t took_ns)
{
    uint64_t us = took_ns / 1000, shift = 61 - (uint64_t)__builtin_clzll(us | 4);
    times->calls += is_call;
    times->total_ns += took_ns;
    times->max_ns = MAX(times->max_ns, took_ns);
    add_to_bucket(times, MIN(4 * shift + (us >> shift), (uint64_t)RUN_TIME_BUCKETS - 1), is_call);
}

/* calls, rows, total_ns, max_ns: varints | for each bucket in use: its count varint, its number u8 | 0 */
void run_times_encode(const struct run_times *times, struct buf *out)
{
    const uint64_t sums[] = {times->calls, times->rows, times->total_ns, times->max_ns};
    for (size_t i = 0; i < ARRAY_COUNT(sums); i++) buf_put_varint(out, sums[i]);
    for (size_t i = 0; i < RUN_TIME_BUCKETS; i++) {
        if (times->buckets[i] == 0) continue;
        buf_put_varint(out, times->buckets[i]);
        buf_put_u8(out, (uint8_t)i);
    }
    buf_put_varint(out, 0);
}

void run_times_add_encoded(struct run_times *times, struct reader *in)
{
    times->calls += reader_varint(in);
    times->rows += reader_varint(in);
    times->total_ns += reader_varint(in);
    uint64_t max_ns = reader_varint(in);
    times->max_ns = MAX(times->max_ns, max_ns);
    for (uint64_t count = reader_varint(in); count != 0 && !in->failed; count = reader_varint(in)) {
        uint8_t bucket = reader_u8(in);
        if (bucket < RUN_TIME_BUCKETS) add_to_bucket(times, bucket, count);
        else in->failed = true;
    }
}
