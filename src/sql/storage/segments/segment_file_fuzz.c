/* segment_file_fuzz.c - arbitrary bytes as a segment's header, and as a column. All values of an accepted column can be read.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/storage/segments/segment_file.h"

#include "base/hash.h"
#include "scalar/column/column_bytes.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The first byte is the number of rows. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct segment_header header;
    struct packed_column column;
    if (segment_header_decode(bytes_of(data, size), &header)) segment_header_deinit(&header);
    if (size == 0 || !packed_column_decode(bytes_of(data + 1, size - 1), data[0], &column)) return 0;
    volatile uint32_t checksum = 0;
    for (uint32_t row = 0; row < data[0]; row++) {
        struct value value;
        packed_column_read(&column, NULL, &row, 1, &value);
        checksum = crc32c(checksum, value_view(value).p, value.n);
    }
    packed_column_deinit(&column);
    return 0;
}
