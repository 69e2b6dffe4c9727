/* written_names_fuzz.c - no text of a routine hides the statement before it.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "sql/session/background/written_names.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct written_names names = {0};
    struct buf body = {0};
    buf_put_bytes(&body, BYTES_LIT("Insert INTO s . \"Log\"(a) SELECT F (1);"));
    buf_put(&body, data, size);
    written_names_add(&names, buf_view(&body));
    written_names_add(&names, bytes_of(data, size));
    ASSERT(written_names_write(&names, "Log") && written_names_call(&names, "f"));
    written_names_deinit(&names);
    buf_deinit(&body);
    return 0;
}
