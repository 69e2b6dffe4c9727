/* backlog_format_fuzz.c - the index of a backlog's file, from a damaged disk. The input is its rows; the checksum is made right.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/buf_array.h"
#include "base/hash.h"
#include "base/status.h"
#include "store/log/backlog_format.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    enum { SEED = 7 };
    struct buf index = {0}, rows = {0}, again = {0};
    backlog_index_decode(bytes_of(data, size), 0, SEED, &rows);
    buf_clear(&rows);

    size_t count = size / BACKLOG_ROW;
    uint64_t offset = 0;
    for (size_t i = 0; i < count; i++) {
        buf_put(&index, data + i * BACKLOG_ROW, BACKLOG_ROW - 4);
        buf_put_u32(&index, 0);
        offset += get_u32(data + i * BACKLOG_ROW + 40);
    }
    buf_put(&index, "CBL\1", 4);
    buf_put_u64(&index, count);
    buf_put_u32(&index, crc32c(SEED, index.p, index.n));
    if (backlog_index_decode(buf_view(&index), offset, SEED, &rows)) {
        ASSERT(BUF_COUNT(rows, struct backlog_row) == count);
        if (count != 0) backlog_index_encode(BUF_ITEMS(rows, struct backlog_row), count, SEED, &again);
        ASSERT(count == 0 || bytes_equal(buf_view(&again), buf_view(&index)));
    }
    buf_deinit(&index);
    buf_deinit(&rows);
    buf_deinit(&again);
    return 0;
}
