/* workload_fuzz.c - any text of a statement is restored within a bound, and any list of indexes ends.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "sql/catalog/indexes/avoided.h"
#include "sql/session/advice/workload.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf out = {};
    char name[NAME_BYTES_MAX + 1];
    workload_restore_syntax(bytes_of(data, size), &out);
    ASSERT(out.n <= 8 * size);
    buf_put_u8(&out, 0);
    size_t names = 0;
    for (const char *list = (const char *)out.p; avoided_index_next(&list, name);) ASSERT(++names < out.n);
    buf_deinit(&out);
    return 0;
}
