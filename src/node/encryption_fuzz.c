/* encryption_fuzz.c - any bytes as a key file.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/encryption.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct key_file keys;
    struct error err = {0};
    if (key_file_parse(bytes_of(data, size), &keys, &err) != ST_OK) return 0;
    ASSERT(keys.count >= 1 && keys.count <= KEY_FILE_KEYS_MAX);
    ASSERT(size >= keys.count * 2 * CIPHER_KEY_BYTES);
    return 0;
}
