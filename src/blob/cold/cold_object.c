/* cold_object.c - see cold_object.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An object is the chunk in blocks of 64 KiB, each encrypted with AES-256-GCM and followed by its tag of 16 bytes. So a range can be
 * read and verified without the rest. The object's key is the HMAC of its name under the place's key, and a block's nonce is its number.
 * A name is never used for other content, so no nonce is either, and a block opens nowhere but at its own position. */
#include "blob/cold/cold_object.h"

#include <openssl/evp.h>

#include "base/hex.h"
#include "blob/digest.h"

enum { BLOCK_BYTES = 64 * 1024, TAG_BYTES = 16, SEALED_BLOCK_BYTES = BLOCK_BYTES + TAG_BYTES, NONCE_BYTES = 12 };
enum { INDEX_AT = 16, ID_AT = 20, IDS_BYTES = 28 }; /* in a name */

struct cold_name cold_name_of(const struct cold_object *object)
{
    uint8_t ids[IDS_BYTES];
    struct cold_name name;
    memcpy(ids, object->chunk.blob.bytes, INDEX_AT);
    put_be32(ids + INDEX_AT, object->chunk.index);
    put_be64(ids + ID_AT, object->id);
    hex_format(bytes_of(ids, sizeof ids), name.text);
    return name;
}

bool cold_name_parse(const char *text, struct cold_object *out)
{
    uint8_t ids[IDS_BYTES];
    if (!hex_parse(bytes_str(text), ids, sizeof ids)) return false;
    memcpy(out->chunk.blob.bytes, ids, INDEX_AT);
    out->chunk.index = get_be32(ids + INDEX_AT);
    out->id = get_be64(ids + ID_AT);
    return strcmp(cold_name_of(out).text, text) == 0;
}

struct cold_range cold_object_range(uint32_t chunk_bytes, struct cold_range wanted)
{
    ASSERT(wanted.size != 0 && wanted.offset < chunk_bytes && wanted.size <= chunk_bytes - wanted.offset);
    uint32_t first = wanted.offset / BLOCK_BYTES, end = (wanted.offset + wanted.size - 1) / BLOCK_BYTES + 1;
    uint32_t plain_bytes = MIN(end * BLOCK_BYTES, chunk_bytes) - first * BLOCK_BYTES;
    return (struct cold_range){first * SEALED_BLOCK_BYTES, plain_bytes + (end - first) * TAG_BYTES};
}

static EVP_CIPHER_CTX *cipher_new(const uint8_t key[COLD_KEY_BYTES], const struct cold_object *object, bool seals)
{
    struct cold_name name = cold_name_of(object);
    struct digest_value own = digest_hmac(DIGEST_SHA256, bytes_of(key, COLD_KEY_BYTES), bytes_str(name.text));
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    bool is_ready = cipher != NULL && EVP_CipherInit_ex(cipher, EVP_aes_256_gcm(), NULL, own.bytes, NULL, seals) == 1;
    ASSERT(is_ready);
    return cipher;
}

/* Encrypts or decrypts `in` to `out`, and writes or checks the tag that follows the block there. */
static bool run_block(EVP_CIPHER_CTX *cipher, uint32_t number, struct bytes in, uint8_t *out)
{
    uint8_t nonce[NONCE_BYTES] = {0}, *tag = out + in.n;
    bool seals = EVP_CIPHER_CTX_is_encrypting(cipher) == 1;
    int length;
    put_be32(nonce, number);
    return EVP_CipherInit_ex(cipher, NULL, NULL, NULL, nonce, -1) == 1 &&
           EVP_CipherUpdate(cipher, out, &length, in.p, (int)in.n) == 1 &&
           (seals || EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_SET_TAG, TAG_BYTES, tag) == 1) &&
           EVP_CipherFinal_ex(cipher, tag, &length) == 1 &&
           (!seals || EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_GET_TAG, TAG_BYTES, tag) == 1);
}

void cold_object_seal(const uint8_t key[COLD_KEY_BYTES], const struct cold_object *object, struct bytes chunk,
                      struct buf *out)
{
    EVP_CIPHER_CTX *cipher = cipher_new(key, object, true);
    buf_reserve(out, cold_object_range((uint32_t)chunk.n, (struct cold_range){0, (uint32_t)chunk.n}).size);
    for (size_t at = 0; at < chunk.n; at += BLOCK_BYTES) {
        struct bytes block = bytes_of(chunk.p + at, MIN(chunk.n - at, (size_t)BLOCK_BYTES));
        bool is_sealed = run_block(cipher, (uint32_t)(at / BLOCK_BYTES), block, buf_extend(out, block.n + TAG_BYTES));
        ASSERT(is_sealed);
    }
    EVP_CIPHER_CTX_free(cipher);
}

bool cold_object_open(const uint8_t key[COLD_KEY_BYTES], const struct cold_object *object, uint32_t chunk_bytes,
                      struct cold_range wanted, struct buf *part)
{
    if (part->n != cold_object_range(chunk_bytes, wanted).size) return false;
    EVP_CIPHER_CTX *cipher = cipher_new(key, object, false);
    uint32_t number = wanted.offset / BLOCK_BYTES;
    size_t opened = 0, skipped = wanted.offset % BLOCK_BYTES;
    bool is_whole = true;
    for (size_t at = 0; is_whole && at < part->n; at += SEALED_BLOCK_BYTES, skipped = 0) {
        size_t size = MIN(part->n - at, (size_t)SEALED_BLOCK_BYTES) - TAG_BYTES;
        is_whole = run_block(cipher, number++, bytes_of(part->p + at, size), part->p + at);
        memmove(part->p + opened, part->p + at + skipped, size - skipped);
        opened += size - skipped;
    }
    EVP_CIPHER_CTX_free(cipher);
    part->n = is_whole ? wanted.size : 0;
    return is_whole;
}
