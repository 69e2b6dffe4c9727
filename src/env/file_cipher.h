/* file_cipher.h - the keys and ciphers of encryption at rest.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a process has at most one data key. Each encrypted file begins with a header that holds a random salt, and the
 *             file's own key is derived from both. Encryption keeps sizes and offsets, so a torn write damages the same bytes as
 *             in a plain file. It does not authenticate: the formats' checksums detect damage, but not forgery.
 * Threading:  set the data key while no file is open and no other thread runs. The rest may be called from any thread. */
#ifndef CAIRN_ENV_FILE_CIPHER_H
#define CAIRN_ENV_FILE_CIPHER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

enum {
    CIPHER_KEY_BYTES = 32,
    WRAPPED_KEY_BYTES = 40,
    CIPHER_PAGE_BYTES = 4096,
    CIPHER_HEADER_BYTES = CIPHER_PAGE_BYTES, /* so that the content stays aligned */
    CIPHER_SALT_BYTES = 32,
};

/* ---- the data key ---- */

struct cipher_key {
    uint8_t bytes[CIPHER_KEY_BYTES];
};

void data_key_use(const struct cipher_key *key); /* NULL: files are plain, as they are at first */
bool data_key_in_use(void);
/* AES key wrap (RFC 3394). Unwrapping returns false if `outer` is not the key that wrapped it. */
void cipher_key_wrap(const struct cipher_key *outer, const struct cipher_key *key, uint8_t out[WRAPPED_KEY_BYTES]);
bool cipher_key_unwrap(const struct cipher_key *outer, const uint8_t wrapped[WRAPPED_KEY_BYTES],
                       struct cipher_key *out);
void cipher_erase(void *secret, size_t size);

/* ---- one file ---- */

enum cipher_mode {
    /* AES-256-CTR, for any offset and size. Two contents of one offset would reveal each other, so each byte is written once. */
    CIPHER_APPEND = 1,
    /* AES-256-XTS, for whole pages, which may be written again. A sector that is all zeros on the disk reads as zeros. */
    CIPHER_PAGES = 2,
};

struct file_cipher {
    enum cipher_mode mode;
    uint8_t salt[CIPHER_SALT_BYTES];
    uint8_t key[2 * CIPHER_KEY_BYTES];
};

void file_cipher_init(struct file_cipher *c, enum cipher_mode mode); /* with a new salt */
void file_cipher_deinit(struct file_cipher *c);
void file_cipher_encode(const struct file_cipher *c, uint8_t out[CIPHER_HEADER_BYTES]);
/* Returns false if the header is damaged, is none, or was made with another data key. */
bool file_cipher_decode(const uint8_t header[CIPHER_HEADER_BYTES], struct file_cipher *out);

/* `offset` counts from the end of the header. `in` and `out` are the same, or do not overlap. */
void file_cipher_encrypt(const struct file_cipher *c, uint64_t offset, const void *in, void *out, size_t size);
void file_cipher_decrypt(const struct file_cipher *c, uint64_t offset, void *data, size_t size);

#ifdef __cplusplus
}
#endif

#endif
