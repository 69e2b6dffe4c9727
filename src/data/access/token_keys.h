/* token_keys.h - the public keys that sign tokens, from a JSON Web Key Set (RFC 7517) or from PEM.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   each key has exactly one algorithm: the `alg` of its JWK, or else the usual one for its type. So a token
 *            can't choose how it is checked (RFC 8725, 3.1).
 * Ownership: a zeroed set is empty; token_keys_deinit frees one.
 * Threading: pure. */
#ifndef CAIRN_DATA_ACCESS_TOKEN_KEYS_H
#define CAIRN_DATA_ACCESS_TOKEN_KEYS_H

#include "base/bytes.h"
#include "base/status.h"

enum { TOKEN_KEYS_MAX = 32 };

struct json_t;

struct token_key {
    char *id; /* NULL: it has none */
    const struct token_algorithm *algorithm;
    struct evp_pkey_st *public_key;
};

struct token_keys {
    struct token_key items[TOKEN_KEYS_MAX];
    size_t count;
};

/* A set's keys for other uses or algorithms are skipped, but not all of them. {"keys": []} is valid, and admits nobody. */
enum status token_keys_parse(struct bytes text, struct token_keys *out, struct error *err);
enum status token_keys_check(struct bytes text, struct error *err); /* the same, without a result */
void token_keys_deinit(struct token_keys *keys);
/* ST_DENIED, with the reason, unless one of the keys made the signature. `key_id` may be NULL. */
enum status token_keys_verify(const struct token_keys *keys, const char *key_id, const char *algorithm,
                              struct bytes message, struct bytes signature, struct error *err);

/* The encodings that keys and tokens share. The first appends; the second returns NULL unless the text is one object. */
bool jose_decode_base64(struct bytes text, struct buf *out);
struct json_t *jose_parse_object(struct bytes text);
const char *jose_text(const struct json_t *object, const char *member); /* NULL unless it is a string */

#endif
