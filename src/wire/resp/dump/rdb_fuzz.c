/* rdb_fuzz.c - any payload is read or refused, and what is read is written so that it reads the same.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The input is a payload without its checksum, which is added. */
#include "wire/resp/dump/rdb.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_round_trip(const struct rdb_value *value)
{
    struct buf payload = {0};
    struct rdb_value again;
    rdb_write(value, &payload);
    enum rdb_outcome outcome = rdb_read(buf_view(&payload), (struct rdb_limits){UINT64_MAX, UINT64_MAX}, &again);
    ASSERT(outcome == RDB_OK);
    ASSERT(again.type == value->type && again.count == value->count && again.added == value->added);
    ASSERT(bytes_equal(buf_view(&again.items), buf_view(&value->items)));
    ASSERT(bytes_equal(buf_view(&again.groups), buf_view(&value->groups)));
    rdb_value_deinit(&again);
    buf_deinit(&payload);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct rdb_limits limits = {.value_bytes_max = 1 << 17, .bytes_max = 1 << 20};
    struct buf payload = {0};
    struct rdb_value value;
    buf_put(&payload, data, size);
    buf_put_u64(&payload, rdb_checksum(buf_view(&payload)));
    if (rdb_read(buf_view(&payload), limits, &value) == RDB_OK) {
        ASSERT(value.items.n + value.groups.n <= limits.bytes_max);
        check_round_trip(&value);
    }
    rdb_value_deinit(&value);
    buf_deinit(&payload);
    return 0;
}
