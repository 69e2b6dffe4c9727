/* token.h - checks a signed JSON Web Token (RFC 7519), and finds the user that it names.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure.
 * Errors:    ST_DENIED. The text gives the reason and repeats nothing of the token, so it may be logged. */
#ifndef CAIRN_DATA_ACCESS_TOKEN_H
#define CAIRN_DATA_ACCESS_TOKEN_H

#include "data/access/policy.h"
#include "data/access/token_keys.h"

enum { TOKEN_BYTES_MAX = 12 << 10 }; /* fits what every protocol takes from a client before its login */
enum { TOKEN_SUBJECT_BYTES_MAX = 512 };

struct token_rules {
    const char *issuer, *audience, *user_claim;
};

/* Whether a secret has the form of a token: an encoded JSON object, and at least two dots. */
bool token_is_likely(struct bytes secret);
/* The subject is the value of the rules' user_claim. */
enum status token_verify(struct bytes token, const struct token_keys *keys, const struct token_rules *rules,
                         uint64_t now_ms, char out_subject[TOKEN_SUBJECT_BYTES_MAX + 1], struct error *err);

#endif
