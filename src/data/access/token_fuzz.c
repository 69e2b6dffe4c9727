/* token_fuzz.c - sets of keys, tokens and SASL messages from arbitrary bytes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/access/sasl.h"
#include "data/access/token.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The first line is the token, and the rest are its keys. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct token_rules rules = {"issuer", "cairn", "sub"};
    const uint8_t *end = size != 0 ? memchr(data, '\n', size) : NULL;
    struct bytes token = bytes_of(data, end != NULL ? (size_t)(end - data) : size), user, secret;
    struct token_keys keys = {0};
    struct error err;
    char name[TOKEN_SUBJECT_BYTES_MAX + 1];
    if (end != NULL) (void)token_keys_parse(bytes_of(end + 1, size - token.n - 1), &keys, &err);
    if (token_verify(token, &keys, &rules, 0, name, &err) == ST_OK) ASSERT(keys.count != 0 && name[0] != 0);
    token_keys_deinit(&keys);
    (void)token_is_likely(token);
    if (sasl_read_plain(token, &user, &secret, &err) == ST_OK) ASSERT(user.n + secret.n < token.n);
    if (sasl_read_bearer(token, &user, &secret, &err) == ST_OK) ASSERT(user.n + secret.n < token.n);
    return 0;
}
