/* catalog_space_fuzz.c - any text gives restrictions that fit into a setting, and are read back from it.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/catalog/catalog_space.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char text[CATALOG_NAME_MAX + 1] = "";
    if (size != 0) memcpy(text, data, MIN(size, sizeof text - 1));
    struct restrictions first = restrictions_decode(text);
    struct catalog_setting setting = restrictions_encode(1, &first);
    struct restrictions second = restrictions_decode(setting.value);
    ASSERT(first.count == second.count && memcmp(first.of, second.of, sizeof first.of) == 0);
    return 0;
}
