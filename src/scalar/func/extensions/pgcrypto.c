/* pgcrypto.c - the extension pgcrypto: digests, password hashes and AES, by OpenSSL and libcrypt.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/extensions/pgcrypto.h"

#include <crypt.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdlib.h>
#include <strings.h>

#include "base/status.h"

/* A hash can't be cancelled, so its cost is bounded: each of these takes a few seconds. */
enum { BLOWFISH_COST_MAX = 16, RANDOM_BYTES_MAX = 1024, AES_BLOCK_BYTES = 16, AES_KEY_BYTES_MAX = 32 };

static bool digest(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    struct bytes data = value_view(args[0]), name = value_view(args[call->argument_count - 1]);
    uint8_t *sum = arena_alloc(context->arena, EVP_MAX_MD_SIZE);
    const EVP_MD *algorithm = EVP_get_digestbyname(arena_string(context->arena, name));
    unsigned size = 0;
    bool ok = algorithm != NULL &&
              (call->argument_count == 2
                   ? EVP_Digest(data.p, data.n, sum, &size, algorithm, NULL) == 1
                   : HMAC(algorithm, value_view(args[1]).p, (int)args[1].n, data.p, data.n, sum, &size) != NULL);
    ERR_clear_error();
    return ok ? give(out, value_bytes(bytes_of(sum, size)))
              : sql_fail(context->error, "22023", "Cannot use \"%.*s\": No such hash algorithm", SHOWN(name));
}

static bool gen_random_bytes(struct call *call, const struct value *args, struct value *out)
{
    if (args[0].i < 1 || args[0].i > RANDOM_BYTES_MAX)
        return sql_fail(call->context->error, "39000", "Length not in range");
    uint8_t *bytes = arena_alloc(call->context->arena, (size_t)args[0].i);
    return random_bytes(call->context, bytes, (size_t)args[0].i) &&
           give(out, value_bytes(bytes_of(bytes, (size_t)args[0].i)));
}

static bool gen_salt(struct call *call, const struct value *args, struct value *out)
{
    static const struct {
        const char *name, *prefix;
        int64_t usual, low, high; /* rounds; all 0 if it has none */
    } kinds[] = {{"bf", "$2a$", 6, 4, 31}, {"md5", "$1$"}, {"xdes", "_", 725, 1, 0xffffff}, {"des", ""}};
    struct sql_context *context = call->context;
    char chance[16], salt[CRYPT_GENSALT_OUTPUT_SIZE];
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        if (!bytes_equal_nocase(value_view(args[0]), kinds[i].name)) continue;
        int64_t rounds = call->argument_count > 1 && args[1].i != 0 && kinds[i].usual != 0 ? args[1].i : kinds[i].usual;
        if (rounds < kinds[i].low || rounds > kinds[i].high || (*kinds[i].prefix == '_' && rounds % 2 == 0))
            return sql_fail(context->error, "22023", "gen_salt: Incorrect number of rounds");
        if (!random_bytes(context, chance, sizeof chance)) return false;
        if (crypt_gensalt_rn(kinds[i].prefix, (unsigned long)rounds, chance, sizeof chance, salt, sizeof salt) != NULL)
            return give(out, value_string(arena_strdup(context->arena, salt)));
    }
    return sql_fail(context->error, "22023", "gen_salt: Unknown salt algorithm");
}

/* libcrypt knows more schemes than pgcrypto, whose costs have no bound here. */
static bool hash_password(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    const char *salt = arena_string(context->arena, value_view(args[1]));
    bool blowfish = strncmp(salt, "$2a$", 4) == 0 || strncmp(salt, "$2x$", 4) == 0;
    if (*salt == '$' && !blowfish && strncmp(salt, "$1$", 3) != 0)
        return sql_unsupported(context->error, "this kind of salt");
    if (blowfish && strtol(salt + 4, NULL, 10) > BLOWFISH_COST_MAX)
        return sql_fail(context->error, "54000", "the cost of a Blowfish hash can be at most %d", BLOWFISH_COST_MAX);
    if (!leave_event_loop(context)) return false;
    struct bytes password = value_view(args[0]);
    if (blowfish) password.n = MIN(password.n, (size_t)72); /* it reads no more */
    if (password.n >= CRYPT_MAX_PASSPHRASE_SIZE) return sql_fail(context->error, "54000", "the password is too long");
    struct arena_mark mark = arena_mark(context->arena);
    const char *hash = crypt_rn(arena_string(context->arena, password), salt,
                                ARENA_NEW(context->arena, struct crypt_data), sizeof(struct crypt_data));
    char copy[CRYPT_OUTPUT_SIZE] = "";
    if (hash != NULL) memcpy(copy, hash, strlen(hash));
    arena_release(context->arena, mark);
    if (*copy == '\0') return sql_fail(context->error, "22023", "invalid salt");
    return sql_keep_going(context) && give(out, value_string(arena_strdup(context->arena, copy)));
}

/* Reads "aes-cbc/pad:pkcs", of which the last two parts are the defaults. */
static bool read_cipher(struct sql_context *context, struct bytes given, bool *out_chained, bool *out_padded)
{
    char *name = arena_string(context->arena, given), *padding = strchr(name, '/'), *mode = strchr(name, '-');
    if (padding != NULL) *padding++ = '\0';
    if (mode != NULL) *mode++ = '\0';
    *out_chained = mode == NULL || strcasecmp(mode, "cbc") == 0;
    *out_padded = padding == NULL || strcasecmp(padding, "pad:pkcs") == 0;
    if ((strcasecmp(name, "aes") == 0 || strcasecmp(name, "rijndael") == 0) &&
        (*out_chained || strcasecmp(mode, "ecb") == 0) && (*out_padded || strcasecmp(padding, "pad:none") == 0))
        return true;
    return sql_fail(context->error, "0A000", "the cipher \"%.*s\" is not supported", SHOWN(given));
}

/* (data, key [, initial vector], cipher). The variant is 1 to encrypt. A short key or vector is filled with zeros. */
static bool run_cipher(struct call *call, const struct value *args, struct value *out)
{
    static const EVP_CIPHER *(*const ciphers[2][3])(void) = {{EVP_aes_128_ecb, EVP_aes_192_ecb, EVP_aes_256_ecb},
                                                             {EVP_aes_128_cbc, EVP_aes_192_cbc, EVP_aes_256_cbc}};
    struct sql_context *context = call->context;
    uint8_t key[AES_KEY_BYTES_MAX] = {0}, vector[AES_BLOCK_BYTES] = {0};
    bool chained, padded;
    if (!read_cipher(context, value_view(args[call->argument_count - 1]), &chained, &padded) ||
        !value_check_size(context, (size_t)args[0].n + AES_BLOCK_BYTES))
        return false;
    memcpy(key, value_view(args[1]).p, MIN((size_t)args[1].n, sizeof key));
    if (call->argument_count > 3) memcpy(vector, value_view(args[2]).p, MIN((size_t)args[2].n, sizeof vector));
    uint8_t *result = arena_alloc(context->arena, (size_t)args[0].n + AES_BLOCK_BYTES);
    EVP_CIPHER_CTX *state = EVP_CIPHER_CTX_new();
    int size = 0, last = 0;
    bool ok = EVP_CipherInit_ex(state, ciphers[chained][(args[1].n > 16) + (args[1].n > 24)](), NULL, key, vector,
                                call->function->variant) == 1 &&
              EVP_CIPHER_CTX_set_padding(state, padded) == 1 &&
              EVP_CipherUpdate(state, result, &size, value_view(args[0]).p, (int)args[0].n) == 1 &&
              EVP_CipherFinal_ex(state, result + size, &last) == 1;
    EVP_CIPHER_CTX_free(state);
    ERR_clear_error();
    if (ok) return give(out, value_bytes(bytes_of(result, (size_t)size + (size_t)last)));
    return sql_fail(context->error, "39000", "%s error: %s failed", call->function->name,
                    call->function->variant ? "Encryption" : "Decryption");
}

#define PGP(name, implementation, result, input, ...)                            \
    SQL_FUNCTION(name, implementation, result, (input, TYPE_TEXT), __VA_ARGS__), \
        SQL_FUNCTION(name, implementation, result, (input, TYPE_TEXT, TYPE_TEXT), __VA_ARGS__)

const struct function pgcrypto_functions[] = {
    SQL_FUNCTION("digest", digest, TYPE_BYTEA, (TYPE_TEXT, TYPE_TEXT)),
    SQL_FUNCTION("digest", digest, TYPE_BYTEA, (TYPE_BYTEA, TYPE_TEXT)),
    SQL_FUNCTION("hmac", digest, TYPE_BYTEA, (TYPE_TEXT, TYPE_TEXT, TYPE_TEXT)),
    SQL_FUNCTION("hmac", digest, TYPE_BYTEA, (TYPE_BYTEA, TYPE_BYTEA, TYPE_TEXT)),
    SQL_FUNCTION("crypt", hash_password, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT)),
    SQL_FUNCTION("gen_salt", gen_salt, TYPE_TEXT, (TYPE_TEXT), .flags = FUNCTION_VOLATILE),
    SQL_FUNCTION("gen_salt", gen_salt, TYPE_TEXT, (TYPE_TEXT, TYPE_INT4), .flags = FUNCTION_VOLATILE),
    SQL_FUNCTION("gen_random_bytes", gen_random_bytes, TYPE_BYTEA, (TYPE_INT4), .flags = FUNCTION_VOLATILE),
    SQL_FUNCTION("gen_random_uuid", random_uuid, TYPE_UUID, (TYPE_NONE), .flags = FUNCTION_VOLATILE),
    SQL_FUNCTION("encrypt", run_cipher, TYPE_BYTEA, (TYPE_BYTEA, TYPE_BYTEA, TYPE_TEXT), .variant = 1),
    SQL_FUNCTION("decrypt", run_cipher, TYPE_BYTEA, (TYPE_BYTEA, TYPE_BYTEA, TYPE_TEXT)),
    SQL_FUNCTION("encrypt_iv", run_cipher, TYPE_BYTEA, (TYPE_BYTEA, TYPE_BYTEA, TYPE_BYTEA, TYPE_TEXT), .variant = 1),
    SQL_FUNCTION("decrypt_iv", run_cipher, TYPE_BYTEA, (TYPE_BYTEA, TYPE_BYTEA, TYPE_BYTEA, TYPE_TEXT)),
    PGP("pgp_sym_encrypt", pgp_sym_encrypt, TYPE_BYTEA, TYPE_TEXT, .flags = FUNCTION_VOLATILE | FUNCTION_SESSION),
    PGP("pgp_sym_encrypt_bytea", pgp_sym_encrypt, TYPE_BYTEA, TYPE_BYTEA,
        .flags = FUNCTION_VOLATILE | FUNCTION_SESSION),
    PGP("pgp_sym_decrypt", pgp_sym_decrypt, TYPE_TEXT, TYPE_BYTEA),
    PGP("pgp_sym_decrypt_bytea", pgp_sym_decrypt, TYPE_BYTEA, TYPE_BYTEA),
    SQL_FUNCTION("armor", pgp_armor, TYPE_TEXT, (TYPE_BYTEA)),
    SQL_FUNCTION("dearmor", pgp_dearmor, TYPE_BYTEA, (TYPE_TEXT)),
    {0},
};
