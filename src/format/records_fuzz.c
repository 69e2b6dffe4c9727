/* records_fuzz.c - any bytes, in every format, give the same records however the source cuts them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "format/records_test_util.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct record_options variants[] = {
        {0},
        {.format = FORMAT_CSV, .columns = "a,b", .short_rows = true},
        {.format = FORMAT_CSV, .quote = '\'', .escape = '\\', .comment = '#'},
        {.format = FORMAT_TSV, .header_line = 2},
        {.format = FORMAT_JSON, .array = "a"},
        {.format = FORMAT_JSONL},
        {.as_rows = true, .allows_empty_rows = true},
        {.format = FORMAT_DEB822},
    };
    struct buf whole = {0}, pieces = {0};
    const struct record_options *chosen[] = {&variants[0], &variants[1 + size % (ARRAY_COUNT(variants) - 1)]};
    for (size_t i = 0; i < ARRAY_COUNT(chosen); i++) {
        buf_clear(&whole);
        buf_clear(&pieces);
        print_records(bytes_of(data, size), SIZE_MAX, chosen[i], 1u << 20, &whole);
        print_records(bytes_of(data, size), 1 + size % 7, chosen[i], 1u << 20, &pieces);
        /* A decompressor may notice damage earlier when it has more input. */
        bool compressed = size != 0 && (data[0] == 0x1f || data[0] == 0x28 || (data[0] & 0xf0) == 0x50);
        ASSERT(compressed || bytes_equal(buf_view(&whole), buf_view(&pieces)));
    }
    buf_deinit(&whole);
    buf_deinit(&pieces);
    return 0;
}
