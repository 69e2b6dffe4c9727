/* digest.c - the checksums and hashes that clients of the file protocols send and expect.
 * SPDX-License-Identifier: Apache-2.0 */
#include "blob/digest.h"

/* OpenSSL's newer interface allocates every context with malloc, which the simulator can't reclaim from a crashed node. */
#define OPENSSL_SUPPRESS_DEPRECATED

#include <isa-l/crc.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/md5.h>
#include <openssl/sha.h>

#include "base/base64.h"
#include "base/hash.h"
#include "base/status.h"

#define STATE_BYTES sizeof(((struct digest *)0)->state)
_Static_assert(sizeof(MD5_CTX) <= STATE_BYTES && sizeof(SHA_CTX) <= STATE_BYTES && sizeof(SHA256_CTX) <= STATE_BYTES,
               "struct digest holds any of OpenSSL's contexts");

/* The polynomials, with their bits reflected. */
#define CRC32_POLYNOMIAL     0xedb88320u
#define CRC32C_POLYNOMIAL    0x82f63b78u
#define CRC64NVME_POLYNOMIAL 0x9a6c9329ac4bc9b5u

/* ISA-L 2.30 lacks this CRC. Table k advances a byte that has k more bytes behind it ("slicing by 8"). */
static uint64_t crc64_tables[8][256];

__attribute__((constructor)) static void fill_crc64_tables(void)
{
    for (unsigned byte = 0; byte < 256; byte++) {
        uint64_t crc = byte;
        for (size_t k = 0; k < 8; k++) {
            for (unsigned bit = 0; bit < 8; bit++) crc = (crc >> 1) ^ ((crc & 1) != 0 ? CRC64NVME_POLYNOMIAL : 0);
            crc64_tables[k][byte] = crc;
        }
    }
}

static uint64_t crc64_nvme(uint64_t crc, struct bytes data)
{
    size_t at = 0;
    crc = ~crc;
    for (; at + 8 <= data.n; at += 8) {
        uint64_t word = crc ^ get_u64(data.p + at);
        crc = crc64_tables[7][word & 255] ^ crc64_tables[6][(word >> 8) & 255] ^ crc64_tables[5][(word >> 16) & 255] ^
              crc64_tables[4][(word >> 24) & 255] ^ crc64_tables[3][(word >> 32) & 255] ^
              crc64_tables[2][(word >> 40) & 255] ^ crc64_tables[1][(word >> 48) & 255] ^ crc64_tables[0][word >> 56];
    }
    for (; at < data.n; at++) crc = crc64_tables[0][(crc ^ data.p[at]) & 255] ^ (crc >> 8);
    return ~crc;
}

size_t digest_size(enum digest_kind kind)
{
    static const uint8_t sizes[] = {[DIGEST_CRC32] = 4, [DIGEST_CRC32C] = 4,  [DIGEST_CRC64NVME] = 8,
                                    [DIGEST_SHA1] = 20, [DIGEST_SHA256] = 32, [DIGEST_MD5] = 16};
    return sizes[kind];
}

void digest_init(struct digest *d, enum digest_kind kind)
{
    *d = (struct digest){.kind = kind};
    void *state = d->state;
    if (kind == DIGEST_MD5) MD5_Init(state);
    if (kind == DIGEST_SHA1) SHA1_Init(state);
    if (kind == DIGEST_SHA256) SHA256_Init(state);
}

void digest_update(struct digest *d, struct bytes data)
{
    void *state = d->state;
    if (data.n == 0) return;
    switch (d->kind) {
    case DIGEST_NONE: break;
    case DIGEST_CRC32: d->state[0] = crc32_gzip_refl((uint32_t)d->state[0], data.p, data.n); break;
    case DIGEST_CRC32C: d->state[0] = crc32c((uint32_t)d->state[0], data.p, data.n); break;
    case DIGEST_CRC64NVME: d->state[0] = crc64_nvme(d->state[0], data); break;
    case DIGEST_SHA1: SHA1_Update(state, data.p, data.n); break;
    case DIGEST_SHA256: SHA256_Update(state, data.p, data.n); break;
    case DIGEST_MD5: MD5_Update(state, data.p, data.n); break;
    }
}

static struct digest_value crc_value(enum digest_kind kind, uint64_t crc)
{
    struct digest_value v = {.size = (uint8_t)digest_size(kind)};
    for (size_t i = 0; i < v.size; i++) v.bytes[i] = (uint8_t)(crc >> (8 * (v.size - 1 - i)));
    return v;
}

static uint64_t crc_number(const struct digest_value *v)
{
    uint64_t crc = 0;
    for (size_t i = 0; i < v->size; i++) crc = crc << 8 | v->bytes[i];
    return crc;
}

struct digest_value digest_result(const struct digest *d)
{
    struct digest copy = *d;
    void *state = copy.state;
    struct digest_value v = {.size = (uint8_t)digest_size(d->kind)};
    if (d->kind == DIGEST_MD5) MD5_Final(v.bytes, state);
    else if (d->kind == DIGEST_SHA1) SHA1_Final(v.bytes, state);
    else if (d->kind == DIGEST_SHA256) SHA256_Final(v.bytes, state);
    else v = crc_value(d->kind, d->state[0]);
    return v;
}

struct digest_value digest_of(enum digest_kind kind, struct bytes data)
{
    struct digest d;
    digest_init(&d, kind);
    digest_update(&d, data);
    return digest_result(&d);
}

struct digest_value digest_hmac(enum digest_kind kind, struct bytes key, struct bytes message)
{
    ASSERT(kind == DIGEST_SHA1 || kind == DIGEST_SHA256);
    struct digest_value v = {.size = (uint8_t)digest_size(kind)};
    const uint8_t *result = HMAC(kind == DIGEST_SHA1 ? EVP_sha1() : EVP_sha256(), key.n != 0 ? (const void *)key.p : "",
                                 (int)key.n, message.p, message.n, v.bytes, NULL);
    ASSERT(result != NULL);
    return v;
}

/* Multiplies two polynomials modulo the CRC's. In reflected form the highest bit, `one`, stands for x^0. */
static uint64_t multiply(uint64_t a, uint64_t b, uint64_t polynomial, uint64_t one)
{
    uint64_t product = 0;
    for (uint64_t bit = one; bit != 0; bit >>= 1) {
        if ((a & bit) != 0) product ^= b;
        b = (b >> 1) ^ ((b & 1) != 0 ? polynomial : 0);
    }
    return product;
}

/* Appending n bytes multiplies the first CRC by x^(8n); the initial and final inversions cancel each other. */
struct digest_value digest_join_crc(enum digest_kind kind, struct digest_value first, struct digest_value second,
                                    uint64_t second_bytes)
{
    ASSERT(kind == DIGEST_CRC32 || kind == DIGEST_CRC32C || kind == DIGEST_CRC64NVME);
    uint64_t polynomial = kind == DIGEST_CRC32    ? CRC32_POLYNOMIAL
                          : kind == DIGEST_CRC32C ? CRC32C_POLYNOMIAL
                                                  : CRC64NVME_POLYNOMIAL;
    uint64_t one = (uint64_t)1 << (kind == DIGEST_CRC64NVME ? 63 : 31);
    uint64_t crc = crc_number(&first), power = one >> 8;
    for (uint64_t n = second_bytes; n != 0; n >>= 1) {
        if ((n & 1) != 0) crc = multiply(crc, power, polynomial, one);
        power = multiply(power, power, polynomial, one);
    }
    return crc_value(kind, crc ^ crc_number(&second));
}

void digest_base64(const struct digest_value *v, char out[DIGEST_BASE64_MAX])
{
    base64_format(bytes_of(v->bytes, v->size), out);
}

bool digest_from_base64(enum digest_kind kind, struct bytes text, struct digest_value *out)
{
    struct digest_value v = {.size = (uint8_t)digest_size(kind)};
    uint8_t decoded[DIGEST_BYTES_MAX + 4] = {0};
    char again[DIGEST_BASE64_MAX];
    size_t size;
    if (text.n != base64_length(v.size) || !base64_parse(text, decoded, &size)) return false;
    memcpy(v.bytes, decoded, v.size);
    digest_base64(&v, again);
    if (!bytes_equal(text, bytes_str(again))) return false;
    *out = v;
    return true;
}
