/* scram.c - password verifiers, and both sides of SCRAM.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/access/scram.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>

#include "base/base64.h"

enum { KEY_BYTES_MAX = SCRAM_SHA512_KEY_BYTES };

static struct bytes key_view(const uint8_t *key) { return bytes_of(key, SCRAM_KEY_BYTES); }

void secret_hmac(struct bytes key, struct bytes data, uint8_t out[SCRAM_KEY_BYTES])
{
    bool done = HMAC(EVP_sha256(), key.p, (int)key.n, data.p, data.n, out, NULL) != NULL;
    ASSERT(done);
}

bool secret_equal(struct bytes a, struct bytes b) { return a.n == b.n && CRYPTO_memcmp(a.p, b.p, a.n) == 0; }

bool secret_base64_get(struct bytes text, uint8_t *out, size_t max, size_t *out_size)
{
    uint8_t decoded[SCRAM_MESSAGE_BYTES_MAX];
    size_t size;
    if (text.n > sizeof decoded || !base64_parse_lenient(text, decoded, &size) || size > max) return false;
    memcpy(out, decoded, size);
    *out_size = size;
    return true;
}

/* ---- verifiers ---- */

static const EVP_MD *digest_of(enum scram_hash hash) { return hash == SCRAM_SHA512 ? EVP_sha512() : EVP_sha256(); }
static size_t key_size(enum scram_hash hash) { return hash == SCRAM_SHA512 ? SCRAM_SHA512_KEY_BYTES : SCRAM_KEY_BYTES; }

static void sign(enum scram_hash hash, const uint8_t *key, struct bytes data, uint8_t *out)
{
    bool done = HMAC(digest_of(hash), key, (int)key_size(hash), data.p, data.n, out, NULL) != NULL;
    ASSERT(done);
}

static void hash_key(enum scram_hash hash, const uint8_t *key, uint8_t *out)
{
    int done = EVP_Digest(key, key_size(hash), out, NULL, digest_of(hash), NULL);
    ASSERT(done == 1);
}

static void derive_keys(struct scram_verifier *verifier, enum scram_hash hash, struct bytes password,
                        uint8_t *out_client_key)
{
    uint8_t salted[KEY_BYTES_MAX];
    int done = PKCS5_PBKDF2_HMAC((const char *)password.p, (int)password.n, verifier->salt, verifier->salt_size,
                                 (int)verifier->iterations, digest_of(hash), (int)key_size(hash), salted);
    ASSERT(done == 1);
    bool is_512 = hash == SCRAM_SHA512;
    sign(hash, salted, BYTES_LIT("Client Key"), out_client_key);
    sign(hash, salted, BYTES_LIT("Server Key"), is_512 ? verifier->sha512.server_key : verifier->server_key);
    hash_key(hash, out_client_key, is_512 ? verifier->sha512.stored_key : verifier->stored_key);
    if (is_512) verifier->sha512.exists = true;
    OPENSSL_cleanse(salted, sizeof salted);
}

void scram_derive(struct scram_verifier *verifier, enum scram_hash hash, struct bytes password)
{
    uint8_t client_key[KEY_BYTES_MAX];
    derive_keys(verifier, hash, password, client_key);
    OPENSSL_cleanse(client_key, sizeof client_key);
}

/* Takes "PREFIX…SEPARATOR" off the text, and gives what lies between. The text's end counts as a separator. */
static bool take(struct bytes *text, const char *prefix, char separator, struct bytes *out)
{
    size_t start = strlen(prefix), end = start;
    if (text->n == 0 || text->n < start || memcmp(text->p, prefix, start) != 0) return false;
    while (end < text->n && text->p[end] != (uint8_t)separator) end++;
    *out = bytes_of(text->p + start, end - start);
    end += end < text->n;
    *text = bytes_of(text->p + end, text->n - end);
    return true;
}

static bool get_key(struct bytes text, enum scram_hash hash, uint8_t *out)
{
    size_t size;
    return secret_base64_get(text, out, key_size(hash), &size) && size == key_size(hash);
}

static bool get_parameters(struct bytes salt, struct bytes iterations, struct scram_verifier *out)
{
    uint64_t count;
    size_t size;
    if (!bytes_to_u64(iterations, &count) || count == 0 || count > SCRAM_ITERATIONS_MAX ||
        !secret_base64_get(salt, out->salt, sizeof out->salt, &size))
        return false;
    out->iterations = (uint32_t)count;
    out->salt_size = (uint8_t)size;
    return true;
}

bool scram_verifier_parse(struct bytes text, struct scram_verifier *out)
{
    struct bytes iterations, salt, stored_key;
    *out = (struct scram_verifier){0};
    return take(&text, "SCRAM-SHA-256$", ':', &iterations) && take(&text, "", '$', &salt) &&
           take(&text, "", ':', &stored_key) && get_parameters(salt, iterations, out) &&
           get_key(stored_key, SCRAM_SHA256, out->stored_key) && get_key(text, SCRAM_SHA256, out->server_key);
}

/* ---- the exchange ---- */

void scram_deinit(struct scram *exchange)
{
    buf_deinit(&exchange->transcript);
    buf_deinit(&exchange->nonce);
    buf_deinit(&exchange->channels);
}

static void record(struct scram *exchange, struct bytes message)
{
    if (exchange->transcript.n != 0) buf_put_u8(&exchange->transcript, ',');
    buf_put_bytes(&exchange->transcript, message);
}

/* Turns the client's key into its proof, or the proof back into the key. */
static void mask_with_signature(const struct scram *exchange, const uint8_t *stored_key, uint8_t *key)
{
    uint8_t signature[KEY_BYTES_MAX];
    sign(exchange->hash, stored_key, buf_view(&exchange->transcript), signature);
    for (size_t i = 0; i < key_size(exchange->hash); i++) key[i] ^= signature[i];
}

/* The first message is "n,,n=USER,r=NONCE", where "=2C" in the name stands for a comma and "=3D" for "=". */
bool scram_read_user(struct bytes message, char *out, size_t size)
{
    size_t at = 5, length = 0;
    for (; at < message.n && message.p[at] != ',' && message.p[at] != 0 && length + 1 < size; at++) {
        bool escaped = message.p[at] == '=' && at + 2 < message.n;
        out[length++] = (char)(escaped && message.p[at + 1] == '2' ? ',' : message.p[at]);
        if (escaped) at += 2;
    }
    out[length] = 0;
    return at < message.n && message.p[at] == ',';
}

static void allow_channel(struct scram *exchange, struct bytes header, struct bytes certificate_hash)
{
    struct buf channel = {0}, encoded = {0};
    buf_put_bytes(&channel, header);
    buf_put_bytes(&channel, certificate_hash);
    base64_encode(buf_view(&channel), &encoded);
    buf_put_lp(&exchange->channels, buf_view(&encoded));
    buf_deinit(&channel);
    buf_deinit(&encoded);
}

static bool is_allowed_channel(const struct scram *exchange, struct bytes channel)
{
    for (struct reader in = reader_of(buf_view(&exchange->channels)); reader_left(&in) != 0;)
        if (bytes_equal(reader_lp(&in), channel)) return true;
    return false;
}

/* The flag "y" says that the client would bind the channel, but has seen no offer. If one was made, somebody between the two has
 * removed it (RFC 5802, 6). */
static enum status take_header(struct scram *exchange, struct bytes *message)
{
    struct bytes whole = *message, flag, acts_as;
    if (!take(message, "", ',', &flag) || !take(message, "", ',', &acts_as) || acts_as.n != 0) return ST_INVALID;
    bool is_chosen = exchange->binding == SCRAM_BINDING_CHOSEN, would_bind = bytes_equal(flag, BYTES_LIT("y"));
    if (is_chosen ? !bytes_equal(flag, BYTES_LIT("p=tls-server-end-point"))
                  : !would_bind && !bytes_equal(flag, BYTES_LIT("n")))
        return ST_INVALID;
    if (would_bind && exchange->binding == SCRAM_BINDING_DECLINED) return ST_CONFLICT;
    struct bytes header = bytes_of(whole.p, whole.n - message->n);
    if (!is_chosen) allow_channel(exchange, header, BYTES_LIT(""));
    for (struct reader in = reader_of(exchange->certificate_hashes); is_chosen && reader_left(&in) != 0;)
        allow_channel(exchange, header, reader_lp(&in));
    return ST_OK;
}

enum status scram_server_first(struct scram *exchange, const struct scram_verifier *verifier,
                               const uint8_t random[SCRAM_NONCE_BYTES], struct bytes message, struct buf *out)
{
    struct bytes name, nonce;
    enum status st = message.n <= SCRAM_MESSAGE_BYTES_MAX / 2 ? take_header(exchange, &message) : ST_INVALID;
    if (st != ST_OK) return st;
    struct bytes bare = message, rest = bare;
    if (!take(&rest, "n=", ',', &name) || !take(&rest, "r=", ',', &nonce) || nonce.n == 0) return ST_INVALID;
    buf_put_bytes(&exchange->nonce, nonce);
    base64_encode(bytes_of(random, SCRAM_NONCE_BYTES), &exchange->nonce);
    size_t begun = out->n;
    buf_printf(out, "r=");
    buf_put_bytes(out, buf_view(&exchange->nonce));
    buf_printf(out, ",s=");
    base64_encode(bytes_of(verifier->salt, verifier->salt_size), out);
    buf_printf(out, ",i=%u", verifier->iterations);
    record(exchange, bare);
    record(exchange, bytes_of(out->p + begun, out->n - begun));
    return ST_OK;
}

enum status scram_server_final(struct scram *exchange, const struct scram_verifier *verifier, struct bytes message,
                               struct buf *out)
{
    struct bytes rest = message, binding, nonce, proof;
    uint8_t key[KEY_BYTES_MAX], digest[KEY_BYTES_MAX];
    enum scram_hash hash = exchange->hash;
    bool is_512 = hash == SCRAM_SHA512;
    const uint8_t *stored_key = is_512 ? verifier->sha512.stored_key : verifier->stored_key;
    if (!take(&rest, "c=", ',', &binding) || !take(&rest, "r=", ',', &nonce)) return ST_INVALID;
    size_t proof_at = message.n - rest.n;
    if (!take(&rest, "p=", ',', &proof) || rest.n != 0 || !get_key(proof, hash, key) ||
        !bytes_equal(nonce, buf_view(&exchange->nonce)))
        return ST_INVALID;
    if (!is_allowed_channel(exchange, binding))
        return exchange->binding == SCRAM_BINDING_CHOSEN ? ST_CONFLICT : ST_INVALID;
    record(exchange, bytes_of(message.p, proof_at - 1));
    mask_with_signature(exchange, stored_key, key);
    hash_key(hash, key, digest);
    if (!secret_equal(bytes_of(digest, key_size(hash)), bytes_of(stored_key, key_size(hash))) ||
        (is_512 && !verifier->sha512.exists))
        return ST_DENIED;
    sign(hash, is_512 ? verifier->sha512.server_key : verifier->server_key, buf_view(&exchange->transcript), digest);
    buf_printf(out, "v=");
    base64_encode(bytes_of(digest, key_size(hash)), out);
    return ST_OK;
}

void scram_client_first(struct scram *exchange, const uint8_t random[SCRAM_NONCE_BYTES], struct buf *out)
{
    base64_encode(bytes_of(random, SCRAM_NONCE_BYTES), &exchange->nonce);
    buf_printf(&exchange->transcript, "n=,r="); /* the name is in PostgreSQL's start-up message */
    buf_put_bytes(&exchange->transcript, buf_view(&exchange->nonce));
    buf_printf(out, "n,,");
    buf_put_bytes(out, buf_view(&exchange->transcript));
}

enum status scram_client_final(struct scram *exchange, struct bytes password, struct bytes message, struct buf *out)
{
    struct bytes rest = message, nonce, salt, iterations;
    struct scram_verifier verifier;
    uint8_t key[SCRAM_KEY_BYTES];
    if (!take(&rest, "r=", ',', &nonce) || !take(&rest, "s=", ',', &salt) || !take(&rest, "i=", ',', &iterations) ||
        !get_parameters(salt, iterations, &verifier) || nonce.n <= exchange->nonce.n ||
        !bytes_equal(bytes_of(nonce.p, exchange->nonce.n), buf_view(&exchange->nonce)))
        return ST_INVALID;
    ASSERT(exchange->hash == SCRAM_SHA256);
    derive_keys(&verifier, SCRAM_SHA256, password, key);
    size_t begun = out->n;
    buf_printf(out, "c=biws,r=");
    buf_put_bytes(out, nonce);
    record(exchange, message);
    record(exchange, bytes_of(out->p + begun, out->n - begun));
    mask_with_signature(exchange, verifier.stored_key, key);
    buf_printf(out, ",p=");
    base64_encode(key_view(key), out);
    secret_hmac(key_view(verifier.server_key), buf_view(&exchange->transcript), exchange->expected);
    return ST_OK;
}

enum status scram_client_verify(const struct scram *exchange, struct bytes message)
{
    struct bytes text;
    uint8_t signature[SCRAM_KEY_BYTES];
    if (!take(&message, "v=", ',', &text) || !get_key(text, SCRAM_SHA256, signature)) return ST_INVALID;
    return secret_equal(key_view(signature), key_view(exchange->expected)) ? ST_OK : ST_DENIED;
}
