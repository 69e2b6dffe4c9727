/* crdt_fuzz.c - any bytes as two values: refused, or they merge to the same either way, and can be written to.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stddef.h>
#include <stdint.h>

#include "model/kv/multi/crdt.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct crdt c;
    struct buf ab = {0}, ba = {0}, written = {0};
    size_t cut = size != 0 ? data[0] % size + 1 : 0; /* the first byte says where the second value begins */
    struct bytes a = bytes_of(data + (size != 0), cut - (size != 0)), b = bytes_of(data + cut, size - cut);
    if (!crdt_read(a, &c) || !crdt_read(b, &c)) return 0;
    hlc_t now = crdt_now(&c, 1);
    if (crdt_merge(a, b, &ab, NULL) == ST_OK && crdt_merge(b, a, &ba, NULL) == ST_OK) {
        ASSERT(crdt_read(buf_view(&ab), &c) && bytes_equal(buf_view(&ab), buf_view(&ba)));
        (void)crdt_total_text(buf_view(&ab), (char[CRDT_TOTAL_TEXT]){0});
    }
    const struct crdt_change change = {.kind = CRDT_VALUE, .value = BYTES_LIT("v")};
    const struct crdt_write w = {.dot = {now, 1}, .changes = &change, .count = 1};
    int64_t differ;
    if (now < UINT64_MAX && crdt_write(b, &w, &written, &differ, NULL) == ST_OK)
        ASSERT(crdt_read(buf_view(&written), &c) && crdt_kind(buf_view(&written)) != 0);
    buf_deinit(&ab);
    buf_deinit(&ba);
    buf_deinit(&written);
    return 0;
}
