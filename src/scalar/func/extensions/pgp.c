/* pgp.c - OpenPGP messages that are encrypted with a password (RFC 4880), and their ASCII armor.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A message is a packet that says how the key is made, and an encrypted packet. That one holds a random prefix, the data in
 * a literal packet, which may be inside a compressed one, and a SHA-1 of all before. */
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <zlib.h>

#include "base/base64.h"
#include "base/status.h"
#include "scalar/func/extensions/pgcrypto.h"

enum { PACKET_KEY = 3, PACKET_COMPRESSED = 8, PACKET_LITERAL = 11, PACKET_ENCRYPTED = 18, PACKET_CHECKSUM = 19 };
enum { CIPHER_AES128 = 7, CIPHER_AES256 = 9, HASH_SHA1 = 2, SALTED = 1, ITERATED = 3, COUNT_64_KIB = 96 };
enum { BLOCK = 16, PREFIX = BLOCK + 2, SALT = 8, SHA1_BYTES = 20, KEY_MAX = 32, CHUNK = 1 << 18, ARMOR_LINE = 57 };

static bool corrupt(struct sql_context *context)
{
    return sql_fail(context->error, "39000", "Wrong key or corrupt data");
}
static size_t key_size(unsigned cipher) { return 16 + 8 * (size_t)(cipher - CIPHER_AES128); }

static bool check_cipher(struct sql_context *context, unsigned cipher)
{
    return (cipher >= CIPHER_AES128 && cipher <= CIPHER_AES256) ||
           sql_unsupported(context->error, "a PGP cipher other than AES");
}

/* Section 3.7.1: hashes the salt and the password, repeated up to `count` bytes. */
static bool derive_key(struct sql_context *context, unsigned hash, struct bytes salt, struct bytes password,
                       size_t count, uint8_t key[KEY_MAX + EVP_MAX_MD_SIZE])
{
    const EVP_MD *algorithm = hash == 1           ? EVP_md5()
                              : hash == HASH_SHA1 ? EVP_sha1()
                              : hash == 8         ? EVP_sha256()
                              : hash == 10        ? EVP_sha512()
                                                  : NULL;
    size_t unit = salt.n + password.n, total = MAX(count, unit);
    if (algorithm == NULL) return sql_unsupported(context->error, "this PGP digest");
    if (!value_check_size(context, total + 1)) return false;
    struct arena_mark mark = arena_mark(context->arena);
    uint8_t *input = arena_alloc(context->arena, total + 1);
    input[0] = 0; /* the second hash of a long key begins with it */
    if (salt.n != 0) memcpy(input + 1, salt.p, salt.n);
    memcpy(input + 1 + salt.n, password.p, password.n);
    for (size_t done = unit; unit != 0 && done < total; done *= 2)
        memcpy(input + 1 + done, input + 1, MIN(done, total - done));
    unsigned size = 0;
    bool ok = EVP_Digest(input + 1, total, key, &size, algorithm, NULL) == 1 &&
              (size >= KEY_MAX || EVP_Digest(input, total + 1, key + size, NULL, algorithm, NULL) == 1);
    arena_release(context->arena, mark);
    return (ok || corrupt(context)) && sql_work(context, 2 * total);
}

/* In place, from a vector of zeros. The last block of cipher text is the vector of the next chunk. */
static bool run_cfb(struct sql_context *context, unsigned cipher, const uint8_t *key, bool encrypt, uint8_t *data,
                    size_t size)
{
    static const EVP_CIPHER *(*const ciphers[])(void) = {EVP_aes_128_cfb128, EVP_aes_192_cfb128, EVP_aes_256_cfb128};
    uint8_t vector[BLOCK] = {0};
    for (size_t at = 0; at < size; at += CHUNK) {
        EVP_CIPHER_CTX *state = EVP_CIPHER_CTX_new();
        int count = (int)MIN(size - at, (size_t)CHUNK), written;
        bool ok = EVP_CipherInit_ex(state, ciphers[cipher - CIPHER_AES128](), NULL, key, vector, encrypt) == 1 &&
                  EVP_CipherUpdate(state, data + at, &written, data + at, count) == 1 &&
                  EVP_CIPHER_CTX_get_updated_iv(state, vector, sizeof vector) == 1;
        EVP_CIPHER_CTX_free(state);
        if (!(ok || corrupt(context)) || !sql_work(context, 2 * (size_t)count)) return false;
    }
    return true;
}

/* Options that only choose how a message is written are accepted, since every reader takes what is written here. */
static bool read_options(struct call *call, const struct value *args, unsigned *out_cipher)
{
    struct sql_context *context = call->context;
    char *rest = call->argument_count > 2 ? arena_string(context->arena, value_view(args[2])) : NULL, *to = rest;
    for (const char *from = rest; from != NULL && (*to = (char)ascii_lower((uint8_t)*from)) != '\0'; from++)
        to += !ascii_is_space(*from);
    *out_cipher = CIPHER_AES128;
    for (const char *option; (option = strsep(&rest, ",")) != NULL;) {
        const char *bits = strncmp(option, "cipher-algo=aes", 15) == 0 ? option + 15 : NULL;
        if (bits != NULL && strstr(" 128 192 256  ", arena_printf(context->arena, " %s ", bits)) != NULL)
            *out_cipher = CIPHER_AES128 + (strcmp(bits, "192") == 0 ? 1 : strcmp(bits, "256") == 0 ? 2 : 0);
        else if (
            *option != '\0' && strncmp(option, "compress-", 9) != 0 &&
            strstr(
                " s2k-mode=3 s2k-digest-algo=sha1 disable-mdc=0 sess-key=0 convert-crlf=0 unicode-mode=0 unicode-mode=1 ",
                arena_printf(context->arena, " %s ", option)) == NULL)
            return sql_fail(context->error, "0A000", "the PGP option \"%s\" is not supported", option);
    }
    return true;
}

static uint8_t *put_header(uint8_t *at, unsigned tag, size_t size)
{
    at[0] = (uint8_t)(0xc0 | tag);
    at[1] = 0xff;
    put_be32(at + 2, (uint32_t)size);
    return at + 6;
}

/* It runs in the session's fiber, which has the randomness, and it can't leave that for the checksum. So the size is bounded. */
bool pgp_sym_encrypt(struct call *call, const struct value *args, struct value *out)
{
    enum { PLAIN_BYTES_MAX = 32 << 20, KEY_PACKET = 7 + SALT, HEADER = 6, LITERAL_HEAD = 6 };
    struct sql_context *context = call->context;
    uint8_t key[KEY_MAX + EVP_MAX_MD_SIZE];
    unsigned cipher;
    size_t secret_size = PREFIX + HEADER + LITERAL_HEAD + (size_t)args[0].n + 2 + SHA1_BYTES,
           size = KEY_PACKET + HEADER + 1 + secret_size;
    if (args[0].n > PLAIN_BYTES_MAX || args[1].n > CHUNK || (call->argument_count > 2 && args[2].n > CHUNK))
        return sql_fail(context->error, "54000", "a PGP message can hold at most %d MiB", PLAIN_BYTES_MAX >> 20);
    if (!read_options(call, args, &cipher) || !value_check_size(context, size)) return false;
    uint8_t *message = arena_alloc(context->arena, size), *salt = message + 6, *secret = message + size - secret_size;
    memcpy(message, (uint8_t[]){0xc0 | PACKET_KEY, KEY_PACKET - 2, 4, (uint8_t)cipher, ITERATED, HASH_SHA1}, 6);
    salt[SALT] = COUNT_64_KIB;
    *put_header(message + KEY_PACKET, PACKET_ENCRYPTED, 1 + secret_size) = 1;
    if (!random_bytes(context, salt, SALT) || !random_bytes(context, secret, BLOCK)) return false;
    memcpy(secret + BLOCK, secret + BLOCK - 2, 2);
    uint8_t *at = put_header(secret + PREFIX, PACKET_LITERAL, LITERAL_HEAD + (size_t)args[0].n);
    memcpy(at, (uint8_t[LITERAL_HEAD]){call->argument_types[0] == TYPE_TEXT ? 't' : 'b'}, LITERAL_HEAD);
    memcpy(at + LITERAL_HEAD, value_view(args[0]).p, args[0].n);
    memcpy(message + size - SHA1_BYTES - 2, (uint8_t[]){0xc0 | PACKET_CHECKSUM, SHA1_BYTES}, 2);
    return sql_keep_going(context) &&
           (EVP_Digest(secret, secret_size - SHA1_BYTES, message + size - SHA1_BYTES, NULL, EVP_sha1(), NULL) == 1 ||
            corrupt(context)) &&
           derive_key(context, HASH_SHA1, bytes_of(salt, SALT), value_view(args[1]), 1 << 16, key) &&
           run_cfb(context, cipher, key, true, secret, secret_size) && give(out, value_bytes(bytes_of(message, size)));
}

/* Section 4.2. The body is copied, since it may come in parts. Returns the tag, or 0. */
static unsigned take_packet(struct arena *arena, struct reader *in, struct bytes *out)
{
    unsigned head = reader_u8(in);
    uint8_t *body = arena_alloc(arena, reader_left(in));
    *out = bytes_of(body, 0);
    for (bool more = true; more && !in->failed;) {
        size_t size, first = (head & 0x40) != 0 ? reader_u8(in) : 0;
        more = first >= 224 && first < 255;
        if ((head & 0x40) == 0)
            size = head % 4 == 0   ? reader_u8(in)
                   : head % 4 == 1 ? reader_be16(in)
                   : head % 4 == 2 ? reader_be32(in)
                                   : reader_left(in);
        else if (more) size = (size_t)1 << (first & 31);
        else size = first < 192 ? first : first == 255 ? reader_be32(in) : ((first - 192) << 8) + reader_u8(in) + 192;
        struct bytes part = reader_bytes(in, size);
        if (in->failed || size == 0) break;
        memcpy(body + out->n, part.p, size);
        out->n += size;
    }
    return in->failed || head < 0x80 ? 0 : (head & 0x40) != 0 ? head & 0x3f : head >> 2 & 15;
}

/* Section 5.3. After the parameters may follow the message's own cipher and key, encrypted. */
static bool read_key(struct sql_context *context, struct bytes packet, struct bytes password, unsigned *out_cipher,
                     uint8_t *key)
{
    struct reader in = reader_of(packet);
    unsigned version = reader_u8(&in), cipher = reader_u8(&in), mode = reader_u8(&in), hash = reader_u8(&in);
    struct bytes salt = reader_bytes(&in, mode != 0 ? SALT : 0);
    unsigned coded = mode == ITERATED ? reader_u8(&in) : 0;
    size_t count = mode == ITERATED ? (size_t)(16 + (coded & 15)) << ((coded >> 4) + 6) : 0, rest = reader_left(&in);
    uint8_t own[1 + KEY_MAX];
    if (in.failed || version != 4 || (mode > SALTED && mode != ITERATED) || rest > sizeof own) return corrupt(context);
    *out_cipher = cipher;
    if (!check_cipher(context, cipher) || !derive_key(context, hash, salt, password, count, key)) return false;
    if (rest == 0) return true;
    reader_take(&in, own, rest);
    if (!run_cfb(context, cipher, key, false, own, rest)) return false;
    *out_cipher = own[0];
    memcpy(key, own + 1, rest - 1);
    return (own[0] >= CIPHER_AES128 && own[0] <= CIPHER_AES256 && key_size(own[0]) == rest - 1) || corrupt(context);
}

static void *allocate(void *arena, unsigned count, unsigned size) { return arena_alloc(arena, (size_t)count * size); }
static void leave_to_arena(void *arena, void *memory) {}

static bool decompress(struct sql_context *context, struct bytes packet, struct value *out)
{
    if (packet.n == 0 || packet.p[0] == 0 || packet.p[0] > 2)
        return sql_unsupported(context->error, "this PGP compression");
    z_stream stream = {.next_in = (Bytef *)packet.p + 1,
                       .avail_in = (uInt)packet.n - 1,
                       .zalloc = allocate,
                       .zfree = leave_to_arena,
                       .opaque = context->arena};
    struct buf plain = {0};
    int result = inflateInit2(&stream, packet.p[0] == 1 ? -MAX_WBITS : MAX_WBITS);
    bool ok = true;
    while (ok && result == Z_OK) {
        stream.avail_out = 1 << 16;
        stream.next_out = buf_extend(&plain, stream.avail_out);
        result = inflate(&stream, Z_NO_FLUSH);
        plain.n -= stream.avail_out;
        ok = value_check_size(context, plain.n);
    }
    return value_from_buf(context, ok && (result == Z_STREAM_END || corrupt(context)), &plain, out);
}

static bool read_literal(struct call *call, struct bytes packets, struct value *out)
{
    struct sql_context *context = call->context;
    struct reader in = reader_of(packets);
    struct bytes body;
    unsigned tag = take_packet(context->arena, &in, &body);
    if (tag == PACKET_COMPRESSED) {
        if (!decompress(context, body, out)) return false;
        in = reader_of(value_view(*out));
        tag = take_packet(context->arena, &in, &body);
    }
    in = reader_of(body);
    unsigned format = reader_u8(&in);
    reader_bytes(&in, reader_u8(&in) + 4u); /* a file's name and time */
    if (tag != PACKET_LITERAL || in.failed) return corrupt(context);
    *out = value_bytes(reader_bytes(&in, reader_left(&in)));
    if (call->result_type != TYPE_TEXT) return true;
    return format != 'b' ? sql_check_utf8(value_view(*out), context->error)
                         : sql_fail(context->error, "39000", "Not text data");
}

bool pgp_sym_decrypt(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    struct reader in = reader_of(value_view(args[0]));
    struct bytes packet;
    uint8_t key[KEY_MAX + EVP_MAX_MD_SIZE], sum[SHA1_BYTES];
    unsigned cipher;
    if (!read_options(call, args, &cipher)) return false;
    if (take_packet(context->arena, &in, &packet) != PACKET_KEY) return corrupt(context);
    if (!read_key(context, packet, value_view(args[1]), &cipher, key)) return false;
    unsigned tag = take_packet(context->arena, &in, &packet);
    if (tag == 9) return sql_unsupported(context->error, "a PGP message without a checksum");
    if (tag != PACKET_ENCRYPTED || packet.n < 1 + PREFIX + 2 + SHA1_BYTES || packet.p[0] != 1) return corrupt(context);
    uint8_t *secret = (uint8_t *)packet.p + 1;
    size_t size = packet.n - 1 - SHA1_BYTES;
    if (!run_cfb(context, cipher, key, false, secret, packet.n - 1)) return false;
    if (EVP_Digest(secret, size, sum, NULL, EVP_sha1(), NULL) != 1 ||
        CRYPTO_memcmp(sum, secret + size, SHA1_BYTES) != 0)
        return corrupt(context);
    return read_literal(call, bytes_of(secret + PREFIX, size - PREFIX - 2), out);
}

/* ---- armor, section 6 ---- */

static void put_base64(const char *before, struct bytes data, struct buf *out)
{
    buf_put_text(out, before);
    base64_encode(data, out);
    buf_put_u8(out, '\n');
}

static void put_checksum(struct bytes data, struct buf *out)
{
    uint32_t crc = 0xb704ce;
    for (size_t i = 0; i < data.n; i++) {
        crc ^= (uint32_t)data.p[i] << 16;
        for (int bit = 0; bit < 8; bit++) crc = crc << 1 ^ ((crc & 0x800000) != 0 ? 0x1864cfb : 0);
    }
    put_base64("=", bytes_of((uint8_t[]){(uint8_t)(crc >> 16), (uint8_t)(crc >> 8), (uint8_t)crc}, 3), out);
}

bool pgp_armor(struct call *call, const struct value *args, struct value *out)
{
    struct bytes data = value_view(args[0]);
    struct buf text = {0};
    buf_put_text(&text, "-----BEGIN PGP MESSAGE-----\n\n");
    for (size_t at = 0; at < data.n; at += ARMOR_LINE)
        put_base64("", bytes_of(data.p + at, MIN(data.n - at, (size_t)ARMOR_LINE)), &text);
    put_checksum(data, &text);
    buf_put_text(&text, "-----END PGP MESSAGE-----\n");
    return value_from_buf(call->context, true, &text, out);
}

bool pgp_dearmor(struct call *call, const struct value *args, struct value *out)
{
    const char *start = strstr(arena_string(call->context->arena, value_view(args[0])), "-----BEGIN"), *body = start;
    while (body != NULL && (body = strchr(body, '\n')) != NULL && body[1 + (body[1] == '\r')] != '\n') body++;
    const char *end = body != NULL ? strstr(body, "\n-----END") : NULL, *checksum = end;
    while (checksum != NULL && checksum > body && *checksum != '=') checksum--;
    struct buf expected = {0};
    bool ok = checksum != NULL && end - checksum >= 5 &&
              base64_decode(call, bytes_of(body, (size_t)(checksum - body)), out);
    if (ok) put_checksum(value_view(*out), &expected);
    ok = ok && memcmp(expected.p, checksum, 5) == 0;
    buf_deinit(&expected);
    return ok || sql_fail(call->context->error, "39000", "Corrupt ascii-armor");
}
