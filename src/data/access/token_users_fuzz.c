/* token_users_fuzz.c - maps of subjects from arbitrary bytes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/access/token_users.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes text = bytes_of(data, size);
    struct error err;
    char user[FULL_ROLE_NAME_MAX + 1];
    if (token_users_check(text, &err) != ST_OK) return 0;
    if (token_users_find(text, BYTES_LIT("system:serviceaccount:shop:web"), user)) ASSERT(user[0] != 0);
    return 0;
}
