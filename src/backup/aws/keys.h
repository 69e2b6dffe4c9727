/* keys.h - an access key of AWS, and the answers of the services that give out temporary ones.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership:  keys own their texts. Zeroed keys are none.
 * Threading:  pure. */
#ifndef CAIRN_BACKUP_AWS_KEYS_H
#define CAIRN_BACKUP_AWS_KEYS_H

#include "base/bytes.h"
#include "base/status.h"

struct aws_keys {
    char *id, *secret;
    char *session_token; /* may be NULL */
    uint64_t expires_ms; /* since 1970; 0: never */
};

/* Copies the texts into keys that never expire. ST_INVALID: one is missing, or could not be sent in a header. */
enum status aws_keys_init(struct aws_keys *out, const char *id, const char *secret, const char *session_token,
                          struct error *err);
struct aws_keys aws_keys_copy(const struct aws_keys *keys);
void aws_keys_deinit(struct aws_keys *keys);
bool aws_keys_equal(const struct aws_keys *a, const struct aws_keys *b);
/* Whether the text has no blank and no control character. True for NULL. */
bool aws_is_word(const char *text);

/* The answer of a container's or an instance's service. ST_INVALID. */
enum status aws_keys_from_json(struct bytes answer, struct aws_keys *out, struct error *err);
/* The answer of STS to this action. ST_INVALID. */
enum status aws_keys_from_sts(struct bytes answer, const char *action, struct aws_keys *out, struct error *err);

#endif
