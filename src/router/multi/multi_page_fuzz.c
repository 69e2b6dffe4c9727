/* multi_page_fuzz.c - any bytes as what a replica answers when its keys are compared: refused, or as many rows as it has room for.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "router/multi/multi_page.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct page p;
    size_t rows = 0;
    if (!page_open(&p, bytes_of(data, size))) return 0;
    for (; p.row.at != PAGE_END; page_step(&p)) {
        ASSERT(p.row.at < PAGE_END && p.row.key.n <= size);
        rows++;
    }
    ASSERT(rows <= size);
    return 0;
}
