/* file_cipher.c - the keys and ciphers of encryption at rest, by OpenSSL.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The header has this record at 0 and again at 2048, so that one damaged sector does not lose the file. The rest is zeros.
 *
 *   0   8    "CAIRNENC"
 *   8   1    format: 1
 *   9   1    enum cipher_mode
 *   10  6    zeros
 *   16  32   salt
 *   48  16   the beginning of HMAC-SHA-512(data key, "H" and bytes 0 to 47)
 *
 * The file's key is HMAC-SHA-512(data key, "K" and bytes 0 to 47). CTR uses its first half, and counts blocks of 16 bytes from 0.
 * The tweak of XTS is the number of the page. */
#include "env/file_cipher.h"

#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include "base/bytes.h"
#include "base/status.h"

enum {
    FORMAT = 1,
    MODE_AT = 9,
    SALT_AT = 16,
    CHECK_AT = SALT_AT + CIPHER_SALT_BYTES,
    CHECK_BYTES = 16,
    COPY_DISTANCE = 2048,
    HASH_BYTES = 64,
    BLOCK_BYTES = 16,
    SECTOR_BYTES = 512,
    SECTORS = CIPHER_PAGE_BYTES / SECTOR_BYTES,
    CALL_BYTES_MAX = 1 << 30, /* OpenSSL counts in int */
};
static const uint8_t magic[8] = {'C', 'A', 'I', 'R', 'N', 'E', 'N', 'C'};

/* The ciphers are looked up once, because that takes longer than encrypting a page. */
static struct {
    struct cipher_key key;
    EVP_CIPHER *ctr, *xts; /* NULL: there is no key */
} process;

/* OpenSSL fails here only if it lacks memory or AES. */
static void must(int result) { ASSERT(result == 1); }

static EVP_CIPHER_CTX *context_new(const EVP_CIPHER *cipher, const uint8_t *key, const uint8_t *iv, bool encrypts)
{
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    ASSERT(context != NULL);
    must(EVP_CipherInit_ex2(context, cipher, key, iv, encrypts, NULL));
    return context;
}

static void update(EVP_CIPHER_CTX *context, const uint8_t *in, uint8_t *out, size_t size)
{
    int done = 0;
    must(EVP_CipherUpdate(context, out, &done, in, (int)size));
    ASSERT((size_t)done == size);
}

/* ---- the data key ---- */

void cipher_erase(void *secret, size_t size) { OPENSSL_cleanse(secret, size); }

void data_key_use(const struct cipher_key *key)
{
    /* The engine's threads end after OpenSSL would have cleaned up at exit, and could then not free their state. */
    must(OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL));
    EVP_CIPHER_free(process.ctr);
    EVP_CIPHER_free(process.xts);
    process.ctr = process.xts = NULL;
    cipher_erase(&process.key, sizeof process.key);
    if (key == NULL) return;
    process.key = *key;
    process.ctr = EVP_CIPHER_fetch(NULL, "AES-256-CTR", NULL);
    process.xts = EVP_CIPHER_fetch(NULL, "AES-256-XTS", NULL);
    ASSERT(process.ctr != NULL && process.xts != NULL);
}

bool data_key_in_use(void) { return process.ctr != NULL; }

void cipher_key_wrap(const struct cipher_key *outer, const struct cipher_key *key, uint8_t out[WRAPPED_KEY_BYTES])
{
    int size = 0;
    EVP_CIPHER_CTX *context = context_new(EVP_aes_256_wrap(), outer->bytes, NULL, true);
    must(EVP_CipherUpdate(context, out, &size, key->bytes, CIPHER_KEY_BYTES));
    ASSERT(size == WRAPPED_KEY_BYTES);
    EVP_CIPHER_CTX_free(context);
}

bool cipher_key_unwrap(const struct cipher_key *outer, const uint8_t wrapped[WRAPPED_KEY_BYTES], struct cipher_key *out)
{
    uint8_t plain[WRAPPED_KEY_BYTES + BLOCK_BYTES];
    int size = 0;
    EVP_CIPHER_CTX *context = context_new(EVP_aes_256_wrap(), outer->bytes, NULL, false);
    bool fits = EVP_CipherUpdate(context, plain, &size, wrapped, WRAPPED_KEY_BYTES) == 1 && size == CIPHER_KEY_BYTES;
    EVP_CIPHER_CTX_free(context);
    if (fits) memcpy(out->bytes, plain, CIPHER_KEY_BYTES);
    else ERR_clear_error(); /* or TLS would report it as its own */
    cipher_erase(plain, sizeof plain);
    return fits;
}

/* ---- the header ---- */

static void put_fields(const struct file_cipher *c, uint8_t out[CHECK_AT])
{
    memset(out, 0, CHECK_AT);
    memcpy(out, magic, sizeof magic);
    out[sizeof magic] = FORMAT;
    out[MODE_AT] = (uint8_t)c->mode;
    memcpy(out + SALT_AT, c->salt, CIPHER_SALT_BYTES);
}

static void derive(const struct file_cipher *c, char purpose, uint8_t out[HASH_BYTES])
{
    uint8_t message[1 + CHECK_AT] = {(uint8_t)purpose};
    ASSERT(data_key_in_use());
    put_fields(c, message + 1);
    must(HMAC(EVP_sha512(), process.key.bytes, CIPHER_KEY_BYTES, message, sizeof message, out, NULL) != NULL);
}

static void put_record(const struct file_cipher *c, uint8_t out[CHECK_AT + CHECK_BYTES])
{
    uint8_t check[HASH_BYTES];
    put_fields(c, out);
    derive(c, 'H', check);
    memcpy(out + CHECK_AT, check, CHECK_BYTES);
}

void file_cipher_init(struct file_cipher *c, enum cipher_mode mode)
{
    c->mode = mode;
    must(RAND_bytes(c->salt, sizeof c->salt));
    derive(c, 'K', c->key);
}

void file_cipher_deinit(struct file_cipher *c) { cipher_erase(c, sizeof *c); }

void file_cipher_encode(const struct file_cipher *c, uint8_t out[CIPHER_HEADER_BYTES])
{
    memset(out, 0, CIPHER_HEADER_BYTES);
    put_record(c, out);
    memcpy(out + COPY_DISTANCE, out, CHECK_AT + CHECK_BYTES);
}

bool file_cipher_decode(const uint8_t header[CIPHER_HEADER_BYTES], struct file_cipher *out)
{
    for (const uint8_t *record = header; record < header + CIPHER_HEADER_BYTES; record += COPY_DISTANCE) {
        uint8_t expected[CHECK_AT + CHECK_BYTES];
        struct file_cipher c = {.mode = record[MODE_AT] == CIPHER_PAGES ? CIPHER_PAGES : CIPHER_APPEND};
        memcpy(c.salt, record + SALT_AT, sizeof c.salt);
        put_record(&c, expected);
        if (CRYPTO_memcmp(record, expected, sizeof expected) != 0) continue;
        *out = c;
        derive(out, 'K', out->key);
        return true;
    }
    return false;
}

/* ---- the content ---- */

static void apply_counter(const struct file_cipher *c, uint64_t offset, const uint8_t *in, uint8_t *out, size_t size)
{
    uint8_t counter[BLOCK_BYTES] = {0}, skipped[BLOCK_BYTES] = {0};
    put_be64(counter + 8, offset / BLOCK_BYTES);
    EVP_CIPHER_CTX *context = context_new(process.ctr, c->key, counter, true);
    if (offset % BLOCK_BYTES != 0) update(context, skipped, skipped, offset % BLOCK_BYTES);
    for (size_t at = 0; at < size; at += CALL_BYTES_MAX)
        update(context, in + at, out + at, MIN(size - at, (size_t)CALL_BYTES_MAX));
    EVP_CIPHER_CTX_free(context);
}

static void apply_to_page(EVP_CIPHER_CTX *context, uint64_t offset, const uint8_t *in, uint8_t *out)
{
    uint8_t tweak[BLOCK_BYTES] = {0};
    put_u64(tweak, offset / CIPHER_PAGE_BYTES);
    must(EVP_CipherInit_ex2(context, NULL, NULL, tweak, -1, NULL));
    update(context, in, out, CIPHER_PAGE_BYTES);
}

/* XTS treats each block of 16 bytes by itself. So in a page that was torn, each sector is either what was written, or what it
 * held before. */
static void decrypt_page(EVP_CIPHER_CTX *context, uint64_t offset, uint8_t *page)
{
    static const uint8_t zeros[SECTOR_BYTES];
    unsigned unwritten = 0; /* a bit for each sector */
    for (size_t i = 0; i < SECTORS; i++)
        if (memcmp(page + i * SECTOR_BYTES, zeros, SECTOR_BYTES) == 0) unwritten |= 1u << i;
    if (unwritten == (1u << SECTORS) - 1) return;
    apply_to_page(context, offset, page, page);
    for (size_t i = 0; i < SECTORS; i++)
        if (unwritten & 1u << i) memset(page + i * SECTOR_BYTES, 0, SECTOR_BYTES);
}

void file_cipher_encrypt(const struct file_cipher *c, uint64_t offset, const void *in, void *out, size_t size)
{
    if (c->mode == CIPHER_APPEND) {
        apply_counter(c, offset, in, out, size);
        return;
    }
    ASSERT((offset | size) % CIPHER_PAGE_BYTES == 0);
    EVP_CIPHER_CTX *context = context_new(process.xts, c->key, NULL, true);
    for (size_t at = 0; at < size; at += CIPHER_PAGE_BYTES)
        apply_to_page(context, offset + at, (const uint8_t *)in + at, (uint8_t *)out + at);
    EVP_CIPHER_CTX_free(context);
}

void file_cipher_decrypt(const struct file_cipher *c, uint64_t offset, void *data, size_t size)
{
    if (c->mode == CIPHER_APPEND) {
        apply_counter(c, offset, data, data, size);
        return;
    }
    ASSERT((offset | size) % CIPHER_PAGE_BYTES == 0);
    EVP_CIPHER_CTX *context = context_new(process.xts, c->key, NULL, false);
    for (size_t at = 0; at < size; at += CIPHER_PAGE_BYTES) decrypt_page(context, offset + at, (uint8_t *)data + at);
    EVP_CIPHER_CTX_free(context);
}
