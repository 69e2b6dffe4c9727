/* digest.h - the checksums and hashes that clients of the file protocols send and expect.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    one interface to MD5, SHA-1 and SHA-256 (OpenSSL) and three CRCs. A result is big-endian, as S3 shows it.
 * Ownership:  struct digest points at nothing and may be copied.
 * Threading:  pure. */
#ifndef CAIRN_BLOB_DIGEST_H
#define CAIRN_BLOB_DIGEST_H

#include "base/bytes.h"

enum digest_kind {
    DIGEST_NONE,
    DIGEST_CRC32,
    DIGEST_CRC32C,
    DIGEST_CRC64NVME,
    DIGEST_SHA1,
    DIGEST_SHA256,
    DIGEST_MD5,
};

#define DIGEST_BYTES_MAX 32u

struct digest {
    enum digest_kind kind;
    uint64_t state[15];
};

struct digest_value {
    uint8_t size;
    uint8_t bytes[DIGEST_BYTES_MAX];
};

static inline struct bytes digest_view(const struct digest_value *v) { return bytes_of(v->bytes, v->size); }

size_t digest_size(enum digest_kind kind);
void digest_init(struct digest *d, enum digest_kind kind); /* DIGEST_NONE ignores its input */
void digest_update(struct digest *d, struct bytes data);
struct digest_value digest_result(const struct digest *d); /* of the input so far */
struct digest_value digest_of(enum digest_kind kind, struct bytes data);
/* HMAC with DIGEST_SHA1 or DIGEST_SHA256. */
struct digest_value digest_hmac(enum digest_kind kind, struct bytes key, struct bytes message);
/* The CRC of two pieces joined, from the CRC of each and the length of the second. */
struct digest_value digest_join_crc(enum digest_kind kind, struct digest_value first, struct digest_value second,
                                    uint64_t second_bytes);

#define DIGEST_BASE64_MAX 45u /* with the terminating zero */
void digest_base64(const struct digest_value *v, char out[DIGEST_BASE64_MAX]);
/* False unless text is the canonical base64 form of a value of that kind. */
bool digest_from_base64(enum digest_kind kind, struct bytes text, struct digest_value *out);

#endif
