/* origin_fuzz.c - any bytes as the origin of a branch, and as a mask script, of which no line of SQL may get lost.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/branch/project/origin.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes script = bytes_of(data, size);
    struct branch_origin origin, again;
    if (branch_origin_decode(script, &origin)) {
        struct buf stored = {0};
        branch_origin_encode(&origin, &stored);
        ASSERT(branch_origin_decode(buf_view(&stored), &again));
        ASSERT(again.parent == origin.parent && bytes_equal(again.mask, origin.mask));
        ASSERT(bytes_equal(again.known_names, origin.known_names));
        buf_deinit(&stored);
    }
    struct mask_section section;
    for (const uint8_t *start = data; mask_next_section(&script, &section); start = script.p) {
        ASSERT(script.p > start && section.sql.p + section.sql.n == script.p);
        if (section.database.n == 0) ASSERT(section.sql.p == data);
        else ASSERT(memchr(start, '\n', (size_t)(section.sql.p - start) - 1) == NULL);
    }
    return 0;
}
