/* token_keys.c - reads the public keys of tokens, and checks signatures (RFC 7518, 3 and 6; RFC 8037).
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/access/token_keys.h"

#include <jansson.h>
#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>

#include "base/base64.h"
#include "base/mem.h"

enum { RSA_BITS_MIN = 2048, RSA_BITS_MAX = 8192, JSON_CONTAINERS_MAX = 256 };

struct token_algorithm {
    const char *name, *key_type, *curve, *digest; /* all but the first are OpenSSL's names */
    bool has_pss_padding;
};

/* The first that fits a key is its default. */
static const struct token_algorithm algorithms[] = {
    {"RS256", "RSA", "", "SHA256"},          {"RS384", "RSA", "", "SHA384"},
    {"RS512", "RSA", "", "SHA512"},          {"PS256", "RSA", "", "SHA256", true},
    {"PS384", "RSA", "", "SHA384", true},    {"PS512", "RSA", "", "SHA512", true},
    {"ES256", "EC", "prime256v1", "SHA256"}, {"ES384", "EC", "secp384r1", "SHA384"},
    {"ES512", "EC", "secp521r1", "SHA512"},  {"EdDSA", "ED25519", "", NULL},
};

static bool is(const char *text, const char *expected) { return text != NULL && strcmp(text, expected) == 0; }

static bool is_supported(const char *algorithm)
{
    for (size_t i = 0; i < ARRAY_COUNT(algorithms); i++)
        if (is(algorithm, algorithms[i].name)) return true;
    return false;
}

/* ---- encodings ---- */

bool jose_decode_base64(struct bytes text, struct buf *out)
{
    uint32_t bits = 0, bit_count = 0;
    for (int padding = 0; padding < 2 && text.n != 0 && text.p[text.n - 1] == '='; padding++) text.n--;
    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = text.p[i];
        int value = base64_digit_value(c == '-' ? '+' : c == '_' ? '/' : c);
        if (value < 0) return false;
        bits = bits << 6 | (uint32_t)value;
        bit_count += 6;
        if (bit_count < 8) continue;
        bit_count -= 8;
        buf_put_u8(out, (uint8_t)(bits >> bit_count));
        bits &= (1u << bit_count) - 1;
    }
    return bit_count != 6 && bits == 0;
}

json_t *jose_parse_object(struct bytes text)
{
    size_t containers = 0; /* bounds the parser's recursion, which may run on a fiber's stack */
    for (size_t i = 0; i < text.n; i++) containers += text.p[i] == '{' || text.p[i] == '[';
    if (containers == 0 || containers > JSON_CONTAINERS_MAX) return NULL;
    json_t *value = json_loadb((const char *)text.p, text.n, JSON_REJECT_DUPLICATES | JSON_DECODE_INT_AS_REAL, NULL);
    if (json_is_object(value)) return value;
    json_decref(value);
    return NULL;
}

const char *jose_text(const json_t *object, const char *member)
{
    return json_string_value(json_object_get(object, member));
}

/* ---- the set ---- */

static const struct token_algorithm *algorithm_for(const EVP_PKEY *key, const char *name)
{
    char curve[32] = "";
    if (EVP_PKEY_is_a(key, "EC")) EVP_PKEY_get_group_name(key, curve, sizeof curve, NULL);
    for (const struct token_algorithm *a = algorithms; a < algorithms + ARRAY_COUNT(algorithms); a++)
        if (EVP_PKEY_is_a(key, a->key_type) && is(curve, a->curve) && (name == NULL || is(name, a->name))) return a;
    return NULL;
}

static bool is_sound_rsa(const EVP_PKEY *key)
{
    size_t exponent = 0;
    return EVP_PKEY_get_bits(key) >= RSA_BITS_MIN && EVP_PKEY_get_bits(key) <= RSA_BITS_MAX &&
           EVP_PKEY_get_size_t_param(key, OSSL_PKEY_PARAM_RSA_E, &exponent) == 1 && exponent > 1 && exponent % 2 == 1;
}

/* Takes the key, which is NULL if it could not be decoded. */
static enum status add_key(struct token_keys *keys, EVP_PKEY *key, const char *id, const char *algorithm_name,
                           struct error *err)
{
    if (key == NULL) return error_set(err, ST_INVALID, "it is not a valid public key");
    const struct token_algorithm *algorithm = algorithm_for(key, algorithm_name);
    enum status st = ST_OK;
    if (algorithm == NULL)
        st = error_set(err, ST_INVALID, "its type does not fit %s",
                       algorithm_name != NULL ? algorithm_name : "any supported algorithm");
    else if (EVP_PKEY_is_a(key, "RSA") && !is_sound_rsa(key))
        st = error_set(err, ST_INVALID, "an RSA key needs %d to %d bits, and a small odd exponent above 1",
                       RSA_BITS_MIN, RSA_BITS_MAX);
    else if (keys->count == TOKEN_KEYS_MAX)
        st = error_set(err, ST_INVALID, "at most %d keys are allowed", TOKEN_KEYS_MAX);
    if (st == ST_OK)
        keys->items[keys->count++] = (struct token_key){id != NULL ? mem_strdup(id) : NULL, algorithm, key};
    else EVP_PKEY_free(key);
    return st;
}

static enum status refuse_private_key(struct error *err)
{
    return error_set(err, ST_INVALID, "it is a private key: give nodes only the public key");
}

void token_keys_deinit(struct token_keys *keys)
{
    for (size_t i = 0; i < keys->count; i++) {
        mem_free(keys->items[i].id);
        EVP_PKEY_free(keys->items[i].public_key);
    }
    keys->count = 0;
}

/* ---- JSON Web Keys ---- */

static bool decode_member(const json_t *jwk, const char *member, struct buf *out)
{
    const char *text = jose_text(jwk, member);
    return text != NULL && jose_decode_base64(bytes_str(text), out) && out->n != 0;
}

static BIGNUM *number_of(const json_t *jwk, const char *member)
{
    struct buf digits = {0};
    BIGNUM *number = decode_member(jwk, member, &digits) ? BN_bin2bn(digits.p, (int)digits.n, NULL) : NULL;
    buf_deinit(&digits);
    return number;
}

static EVP_PKEY *key_of_parameters(const char *type, OSSL_PARAM *parameters)
{
    EVP_PKEY *key = NULL;
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
    if (context != NULL && parameters != NULL && EVP_PKEY_fromdata_init(context) == 1)
        EVP_PKEY_fromdata(context, &key, EVP_PKEY_PUBLIC_KEY, parameters);
    EVP_PKEY_CTX_free(context);
    return key;
}

static EVP_PKEY *rsa_key_of(const json_t *jwk)
{
    BIGNUM *modulus = number_of(jwk, "n"), *exponent = number_of(jwk, "e");
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    bool is_whole = modulus != NULL && exponent != NULL && builder != NULL &&
                    OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_N, modulus) &&
                    OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_E, exponent);
    OSSL_PARAM *parameters = is_whole ? OSSL_PARAM_BLD_to_param(builder) : NULL;
    EVP_PKEY *key = key_of_parameters("RSA", parameters);
    OSSL_PARAM_free(parameters);
    OSSL_PARAM_BLD_free(builder);
    BN_free(modulus);
    BN_free(exponent);
    return key;
}

/* Some libraries leave out the leading zeros of a coordinate. */
static EVP_PKEY *curve_key_of(const json_t *jwk, const char *curve, int coordinate_bytes)
{
    uint8_t point[1 + 2 * 66] = {POINT_CONVERSION_UNCOMPRESSED};
    BIGNUM *x = number_of(jwk, "x"), *y = number_of(jwk, "y");
    bool is_whole = x != NULL && y != NULL && BN_bn2binpad(x, point + 1, coordinate_bytes) > 0 &&
                    BN_bn2binpad(y, point + 1 + coordinate_bytes, coordinate_bytes) > 0;
    BN_free(x);
    BN_free(y);
    OSSL_PARAM parameters[] = {
        OSSL_PARAM_construct_utf8_string(OSSL_PKEY_PARAM_GROUP_NAME, (char *)curve, 0),
        OSSL_PARAM_construct_octet_string(OSSL_PKEY_PARAM_PUB_KEY, point, 1 + 2 * (size_t)coordinate_bytes),
        OSSL_PARAM_construct_end()};
    return is_whole ? key_of_parameters("EC", parameters) : NULL;
}

static EVP_PKEY *ed25519_key_of(const json_t *jwk)
{
    struct buf x = {0};
    EVP_PKEY *key = decode_member(jwk, "x", &x) ? EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, x.p, x.n) : NULL;
    buf_deinit(&x);
    return key;
}

static bool is_for_signatures(const json_t *jwk)
{
    const json_t *operations = json_object_get(jwk, "key_ops");
    bool verifies = operations == NULL;
    for (size_t i = 0; i < json_array_size(operations); i++)
        verifies = verifies || is(json_string_value(json_array_get(operations, i)), "verify");
    return verifies && (json_object_get(jwk, "use") == NULL || is(jose_text(jwk, "use"), "sig"));
}

/* ST_UNSUPPORTED: the key is of no use here. */
static enum status add_jwk(struct token_keys *keys, const json_t *jwk, struct error *err)
{
    const char *type = jose_text(jwk, "kty"), *curve = jose_text(jwk, "crv"), *algorithm = jose_text(jwk, "alg");
    if (type == NULL) return error_set(err, ST_INVALID, "it has no member 'kty', so it is no JSON Web Key");
    if (json_object_get(jwk, "d") != NULL) return refuse_private_key(err);
    if (is(type, "oct"))
        return error_set(err, ST_INVALID, "shared secrets (HS256) are not supported: use a public key");
    if (!is_for_signatures(jwk)) return error_set(err, ST_UNSUPPORTED, "it is not for signatures");
    if (algorithm != NULL && !is_supported(algorithm))
        return error_set(err, ST_UNSUPPORTED, "its algorithm is not supported");
    int coordinate_bytes = is(curve, "P-256") ? 32 : is(curve, "P-384") ? 48 : is(curve, "P-521") ? 66 : 0;
    EVP_PKEY *key;
    if (is(type, "RSA")) key = rsa_key_of(jwk);
    else if (is(type, "EC") && coordinate_bytes != 0) key = curve_key_of(jwk, curve, coordinate_bytes);
    else if (is(type, "OKP") && is(curve, "Ed25519")) key = ed25519_key_of(jwk);
    else return error_set(err, ST_UNSUPPORTED, "its type is none of RSA, P-256, P-384, P-521 and Ed25519");
    return add_key(keys, key, jose_text(jwk, "kid"), algorithm, err);
}

static enum status parse_json(struct bytes text, struct token_keys *keys, struct error *err)
{
    json_t *root = jose_parse_object(text);
    if (root == NULL) return error_set(err, ST_INVALID, "it is neither PEM nor a JSON Web Key Set");
    const json_t *list = json_object_get(root, "keys");
    size_t count = json_is_array(list) ? json_array_size(list) : 1, at = 0;
    enum status st = ST_OK;
    for (; at < count && st != ST_INVALID; at++)
        st = add_jwk(keys, json_is_array(list) ? json_array_get(list, at) : root, err);
    json_decref(root);
    if (st == ST_OK || (st == ST_UNSUPPORTED && keys->count != 0)) return ST_OK;
    return error_prefix(err, ST_INVALID, "key %zu: ", at);
}

/* ---- PEM ---- */

static EVP_PKEY *key_of_block(const char *label, const uint8_t *der, long size)
{
    if (is(label, PEM_STRING_RSA_PUBLIC)) return d2i_PublicKey(EVP_PKEY_RSA, NULL, &der, size);
    if (!is(label, PEM_STRING_X509)) return d2i_PUBKEY(NULL, &der, size);
    X509 *certificate = d2i_X509(NULL, &der, size);
    EVP_PKEY *key = certificate != NULL ? X509_get_pubkey(certificate) : NULL;
    X509_free(certificate);
    return key;
}

static enum status parse_pem(struct bytes text, struct token_keys *keys, struct error *err)
{
    BIO *in = BIO_new_mem_buf(text.p, (int)text.n);
    char *label, *header;
    uint8_t *der;
    long size;
    enum status st = ST_OK;
    while (st == ST_OK && PEM_read_bio(in, &label, &header, &der, &size) == 1) {
        st = strstr(label, "PRIVATE") != NULL ? refuse_private_key(err)
                                              : add_key(keys, key_of_block(label, der, size), NULL, NULL, err);
        OPENSSL_free(label);
        OPENSSL_free(header);
        OPENSSL_free(der);
    }
    BIO_free(in);
    if (st == ST_OK && (keys->count == 0 || ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE))
        st = error_set(err, ST_INVALID, "its PEM block is damaged or cut short");
    return st == ST_OK ? st : error_prefix(err, st, "key %zu: ", keys->count + 1);
}

enum status token_keys_parse(struct bytes text, struct token_keys *out, struct error *err)
{
    struct token_keys keys = {0};
    bool is_pem = text.n != 0 && text.p[0] != '{' && memmem(text.p, text.n, "-----BEGIN", 10) != NULL;
    enum status st = is_pem ? parse_pem(text, &keys, err) : parse_json(text, &keys, err);
    ERR_clear_error();
    if (st == ST_OK) *out = keys;
    else token_keys_deinit(&keys);
    return st;
}

enum status token_keys_check(struct bytes text, struct error *err)
{
    struct token_keys keys = {0};
    enum status st = token_keys_parse(text, &keys, err);
    token_keys_deinit(&keys);
    return st;
}

/* ---- signatures ---- */

/* A token has ECDSA's two numbers side by side, and OpenSSL wants them in DER. */
static void put_ecdsa_der(struct bytes signature, struct buf *out)
{
    int half = (int)signature.n / 2;
    ECDSA_SIG *numbers = ECDSA_SIG_new();
    bool has_memory = numbers != NULL && ECDSA_SIG_set0(numbers, BN_bin2bn(signature.p, half, NULL),
                                                        BN_bin2bn(signature.p + half, half, NULL)) == 1;
    ASSERT(has_memory);
    uint8_t *der = buf_extend(out, (size_t)i2d_ECDSA_SIG(numbers, NULL));
    i2d_ECDSA_SIG(numbers, &der);
    ECDSA_SIG_free(numbers);
}

static bool has_signed(const struct token_key *key, struct bytes message, struct bytes signature)
{
    struct buf der = {0};
    if (is(key->algorithm->key_type, "EC")) {
        if (signature.n != ((size_t)EVP_PKEY_get_bits(key->public_key) + 7) / 8 * 2) return false;
        put_ecdsa_der(signature, &der);
        signature = buf_view(&der);
    }
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    EVP_PKEY_CTX *options = NULL;
    bool ok = context != NULL && EVP_DigestVerifyInit_ex(context, &options, key->algorithm->digest, NULL, NULL,
                                                         key->public_key, NULL) == 1;
    if (ok && key->algorithm->has_pss_padding)
        ok = EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) == 1 &&
             EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST) == 1;
    ok = ok && EVP_DigestVerify(context, signature.p, signature.n, message.p, message.n) == 1;
    EVP_MD_CTX_free(context);
    ERR_clear_error();
    buf_deinit(&der);
    return ok;
}

enum status token_keys_verify(const struct token_keys *keys, const char *key_id, const char *algorithm,
                              struct bytes message, struct bytes signature, struct error *err)
{
    if (bytes_equal_nocase(bytes_str(algorithm), "none"))
        return error_set(err, ST_DENIED, "the token is not signed: its algorithm is 'none'");
    if (!is_supported(algorithm))
        return error_set(err, ST_DENIED,
                         "the token's algorithm is not supported: it must be signed by RSA, ECDSA or EdDSA");
    bool has_key = false, has_algorithm = false;
    for (const struct token_key *key = keys->items; key < keys->items + keys->count; key++) {
        if (key_id != NULL && key->id != NULL && !is(key_id, key->id)) continue;
        has_key = true;
        if (!is(algorithm, key->algorithm->name)) continue;
        has_algorithm = true;
        if (signature.n != 0 && has_signed(key, message, signature)) return ST_OK;
    }
    if (!has_key) return error_set(err, ST_DENIED, "the token's key is not among this node's --token-keys");
    if (!has_algorithm) return error_set(err, ST_DENIED, "the token's algorithm %s is not that of its key", algorithm);
    return error_set(err, ST_DENIED, "the token's signature is wrong");
}
