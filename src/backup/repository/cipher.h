/* cipher.h - encrypts and authenticates the objects of a repository.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    AES-256-GCM of OpenSSL, with a key for each object. An object can be read only under the name that it was given.
 * Threading:  pure. */
#ifndef CAIRN_BACKUP_REPOSITORY_CIPHER_H
#define CAIRN_BACKUP_REPOSITORY_CIPHER_H

#include "blob/digest.h"

enum { BACKUP_KEY_BYTES = 32, BACKUP_KEYS_MAX = 3 };

/* The keys of a key file. The first names and seals what is written. The others only open what they have sealed, which is how a key is
 * rotated without rewriting anything. A manifest or segment and its blocks always have the same key. */
struct backup_key {
    uint8_t bytes[BACKUP_KEY_BYTES];
    uint8_t others[BACKUP_KEYS_MAX - 1][BACKUP_KEY_BYTES];
    uint8_t other_count;
};

/* A key file has 64 hexadecimal digits for each key, with white space between them. */
bool backup_key_parse(struct bytes file, struct backup_key *out);
#define BACKUP_KEY_FORM "64 hexadecimal digits, as `openssl rand -hex 32` prints them, or up to three such lines"
/* As a task brings them: one after another. */
void backup_key_put(const struct backup_key *key, struct buf *out);
bool backup_key_get(struct bytes keys, struct backup_key *out);
bool backup_key_includes(const struct backup_key *key, const uint8_t wanted[BACKUP_KEY_BYTES]);
/* The key to unseal the object with: `room` if one of the others has sealed it, and else `key`. */
const struct backup_key *backup_key_choose(const struct backup_key *key, struct bytes object, struct backup_key *room);

/* What names a block. With a key it tells nothing of the content. In this file a NULL key means no encryption. */
struct digest_value cipher_block_hash(const struct backup_key *key, struct bytes content);

/* Both replace the content of `object`. */
void cipher_seal(const struct backup_key *key, const char *name, struct buf *object);
enum unsealed { UNSEALED, UNSEAL_DAMAGED, UNSEAL_NEEDS_KEY, UNSEAL_WRONG_KEY, UNSEAL_NOT_ENCRYPTED };
enum unsealed cipher_unseal(const struct backup_key *key, const char *name, struct buf *object);

#endif
