/* cipher.c - encrypts and authenticates the objects of a repository.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   offset  size
 *        0     8  "CAIRNENC"
 *        8     8  identifies the key
 *       16     4  CRC32C of the above, which tells a damaged header from another key
 *       20    32  the salt: an HMAC of the content
 *       52     …  the content, encrypted
 *      end    16  GCM's tag, which also covers the header
 *
 * Each purpose has a key of its own, the HMAC-SHA-256 of a label under the user's key. An object's key is the HMAC of its salt and
 * name. So no such key ever encrypts two different texts, the nonce can be zero, and nothing depends on a source of randomness. */
#include "backup/repository/cipher.h"

#include <ctype.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>

#include "base/hash.h"
#include "base/hex.h"
#include "base/status.h"

#define MAGIC BYTES_LIT("CAIRNENC")
enum { KEY_ID_AT = 8, KEY_ID_BYTES = 8, CRC_AT = 16, SALT_AT = 20, SALT_BYTES = 32, HEADER_BYTES = 52, TAG_BYTES = 16 };
enum { STEP_BYTES = 1 << 30 }; /* OpenSSL counts in ints */

bool backup_key_parse(struct bytes file, struct backup_key *out)
{
    uint8_t keys[BACKUP_KEYS_MAX][BACKUP_KEY_BYTES];
    size_t count = 0;
    bool is_valid = true;
    for (size_t at = 0; is_valid && at < file.n; count++) {
        size_t start = at;
        while (at < file.n && !isspace(file.p[at])) at++;
        is_valid = count < BACKUP_KEYS_MAX &&
                   hex_parse(bytes_of(file.p + start, at - start), keys[count], BACKUP_KEY_BYTES);
        while (at < file.n && isspace(file.p[at])) at++;
    }
    is_valid = is_valid && backup_key_get(bytes_of(keys, count * BACKUP_KEY_BYTES), out);
    OPENSSL_cleanse(keys, sizeof keys);
    return is_valid;
}

void backup_key_put(const struct backup_key *key, struct buf *out)
{
    buf_put(out, key->bytes, sizeof key->bytes);
    for (size_t i = 0; i < key->other_count; i++) buf_put(out, key->others[i], BACKUP_KEY_BYTES);
}

bool backup_key_get(struct bytes keys, struct backup_key *out)
{
    size_t count = keys.n / BACKUP_KEY_BYTES;
    if (count == 0 || count > BACKUP_KEYS_MAX || keys.n % BACKUP_KEY_BYTES != 0) return false;
    *out = (struct backup_key){.other_count = (uint8_t)(count - 1)};
    memcpy(out->bytes, keys.p, BACKUP_KEY_BYTES);
    memcpy(out->others, keys.p + BACKUP_KEY_BYTES, keys.n - BACKUP_KEY_BYTES);
    return true;
}

bool backup_key_includes(const struct backup_key *key, const uint8_t wanted[BACKUP_KEY_BYTES])
{
    for (size_t i = 0; i < key->other_count; i++)
        if (CRYPTO_memcmp(key->others[i], wanted, BACKUP_KEY_BYTES) == 0) return true;
    return CRYPTO_memcmp(key->bytes, wanted, BACKUP_KEY_BYTES) == 0;
}

static struct digest_value keyed_hash(const struct backup_key *key, const char *label, struct bytes message)
{
    struct digest_value own = digest_hmac(DIGEST_SHA256, bytes_of(key->bytes, sizeof key->bytes), bytes_str(label));
    return digest_hmac(DIGEST_SHA256, digest_view(&own), message);
}

struct digest_value cipher_block_hash(const struct backup_key *key, struct bytes content)
{
    return key != NULL ? keyed_hash(key, "block names", content) : digest_of(DIGEST_SHA256, content);
}

static struct digest_value key_id(const struct backup_key *key) { return keyed_hash(key, "key id", BYTES_LIT("")); }

static bool has_sealed(const struct backup_key *key, struct bytes object)
{
    return object.n >= HEADER_BYTES && memcmp(object.p + KEY_ID_AT, key_id(key).bytes, KEY_ID_BYTES) == 0;
}

const struct backup_key *backup_key_choose(const struct backup_key *key, struct bytes object, struct backup_key *room)
{
    if (key == NULL || key->other_count == 0 || has_sealed(key, object)) return key;
    for (size_t i = 0; i < key->other_count; i++)
        if (backup_key_get(bytes_of(key->others[i], BACKUP_KEY_BYTES), room) && has_sealed(room, object)) return room;
    return key;
}

/* Encrypts or decrypts in place what lies between the header and the tag, and writes or checks the tag. */
static bool run_cipher(const struct backup_key *key, const char *name, struct buf *object, bool encrypts)
{
    static const uint8_t nonce[12];
    uint8_t *tag = object->p + object->n - TAG_BYTES;
    struct buf identity = {0};
    int length;
    buf_put(&identity, object->p + SALT_AT, SALT_BYTES);
    buf_put_bytes(&identity, bytes_str(name));
    struct digest_value own = keyed_hash(key, "objects", buf_view(&identity));
    buf_deinit(&identity);
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    bool good = cipher != NULL && EVP_CipherInit_ex(cipher, EVP_aes_256_gcm(), NULL, own.bytes, nonce, encrypts) == 1 &&
                EVP_CipherUpdate(cipher, NULL, &length, object->p, HEADER_BYTES) == 1;
    for (uint8_t *at = object->p + HEADER_BYTES; good && at < tag; at += length)
        good = EVP_CipherUpdate(cipher, at, &length, at, (int)MIN(tag - at, STEP_BYTES)) == 1;
    good = good && (encrypts || EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_SET_TAG, TAG_BYTES, tag) == 1) &&
           EVP_CipherFinal_ex(cipher, tag, &length) == 1 &&
           (!encrypts || EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_GET_TAG, TAG_BYTES, tag) == 1);
    EVP_CIPHER_CTX_free(cipher);
    return good;
}

void cipher_seal(const struct backup_key *key, const char *name, struct buf *object)
{
    struct buf sealed = {0};
    if (key == NULL) return;
    buf_reserve(&sealed, HEADER_BYTES + object->n + TAG_BYTES);
    buf_put_bytes(&sealed, MAGIC);
    buf_put(&sealed, key_id(key).bytes, KEY_ID_BYTES);
    buf_put_u32(&sealed, crc32c(0, sealed.p, CRC_AT));
    buf_put(&sealed, keyed_hash(key, "salts", buf_view(object)).bytes, SALT_BYTES);
    buf_put_bytes(&sealed, buf_view(object));
    buf_extend(&sealed, TAG_BYTES);
    bool encrypted = run_cipher(key, name, &sealed, true);
    ASSERT(encrypted);
    buf_deinit(object);
    *object = sealed;
}

enum unsealed cipher_unseal(const struct backup_key *key, const char *name, struct buf *object)
{
    if (object->n < MAGIC.n || !bytes_equal(bytes_of(object->p, MAGIC.n), MAGIC))
        return key == NULL ? UNSEALED : UNSEAL_NOT_ENCRYPTED;
    if (object->n < HEADER_BYTES + TAG_BYTES || get_u32(object->p + CRC_AT) != crc32c(0, object->p, CRC_AT))
        return UNSEAL_DAMAGED;
    if (key == NULL) return UNSEAL_NEEDS_KEY;
    if (!has_sealed(key, buf_view(object))) return UNSEAL_WRONG_KEY;
    if (!run_cipher(key, name, object, false)) return UNSEAL_DAMAGED;
    object->n -= TAG_BYTES;
    buf_consume(object, HEADER_BYTES);
    return UNSEALED;
}
