/* cipher.h - encrypts and authenticates the objects of a repository.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    AES-256-GCM of OpenSSL, with a key for each object. An object can be read only under the name that it was given.
 * Threading:  pure. */
#ifndef CAIRN_BACKUP_CIPHER_H
#define CAIRN_BACKUP_CIPHER_H

#include "blob/digest.h"

struct backup_key {
    uint8_t bytes[32];
};

/* A key file has 64 hexadecimal digits, and may end with white space. */
bool backup_key_parse(struct bytes file, struct backup_key *out);

/* What names a block. With a key it tells nothing of the content. In this file a NULL key means no encryption. */
struct digest_value cipher_block_hash(const struct backup_key *key, struct bytes content);

/* Both replace the content of `object`. */
void cipher_seal(const struct backup_key *key, const char *name, struct buf *object);
enum unsealed { UNSEALED, UNSEAL_DAMAGED, UNSEAL_NEEDS_KEY, UNSEAL_WRONG_KEY, UNSEAL_NOT_ENCRYPTED };
enum unsealed cipher_unseal(const struct backup_key *key, const char *name, struct buf *object);

#endif
