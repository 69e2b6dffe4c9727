/* names_fuzz.c - any bytes as the file of remembered addresses.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "env/names.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf first = {0}, second = {0};
    names_decode(bytes_of(data, size));
    names_encode(&first);
    names_decode(buf_view(&first));
    names_encode(&second);
    ASSERT(bytes_equal(buf_view(&first), buf_view(&second)));
    buf_deinit(&first);
    buf_deinit(&second);
    return 0;
}
