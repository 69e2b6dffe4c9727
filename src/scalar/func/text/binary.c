/* binary.c - digests, encodings and the other functions of bytea.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <openssl/evp.h>

#include "base/base64.h"
#include "base/hex.h"
#include "base/status.h"
#include "scalar/func/extensions/pgcrypto.h"
#include "scalar/func/func_internal.h"
#include "scalar/func/text/encodings.h"

enum { MD5_BITS = 128, BASE64_LINE_BYTES = 57 };

/* The variant is the digest's size in bits. */
static bool digest(struct call *call, const struct value *args, struct value *out)
{
    int bits = call->function->variant;
    const EVP_MD *method = bits == MD5_BITS ? EVP_md5()
                           : bits == 224    ? EVP_sha224()
                           : bits == 256    ? EVP_sha256()
                           : bits == 384    ? EVP_sha384()
                                            : EVP_sha512();
    uint8_t *sum = arena_alloc(call->context->arena, EVP_MAX_MD_SIZE);
    if (EVP_Digest(value_view(args[0]).p, args[0].n, sum, NULL, method, NULL) != 1)
        return sql_fail(call->context->error, "XX000", "could not compute %s", call->function->name);
    if (call->result_type == TYPE_BYTEA) return give(out, value_bytes(bytes_of(sum, (size_t)bits / 8)));
    struct buf text = {0};
    hex_encode(bytes_of(sum, (size_t)bits / 8), &text);
    return value_from_buf(call->context, true, &text, out);
}

static void base64_encode_lines(struct bytes data, struct buf *out)
{
    for (size_t at = 0; at < data.n; at += BASE64_LINE_BYTES) {
        size_t size = data.n - at < BASE64_LINE_BYTES ? data.n - at : BASE64_LINE_BYTES;
        base64_encode(bytes_of(data.p + at, size), out);
        if (size == BASE64_LINE_BYTES) buf_put_u8(out, '\n');
    }
}

bool base64_decode(struct call *call, struct bytes text, struct value *out)
{
    uint8_t *data = arena_alloc(call->context->arena, text.n);
    size_t size = 0, count = 0, padding = 0;
    uint32_t bits = 0;
    for (size_t i = 0; i < text.n; i++) {
        if (ascii_is_space(text.p[i])) continue;
        int digit = base64_digit_value(text.p[i]);
        padding += text.p[i] == '=';
        if (text.p[i] == '=' ? count % 4 < 2 : digit < 0 || padding != 0)
            return sql_fail(call->context->error, "22023", "invalid symbol found while decoding base64 sequence");
        bits = bits << 6 | (uint32_t)MAX(digit, 0);
        if (++count % 4 != 0) continue;
        for (size_t byte = 0; byte + padding < 3; byte++) data[size++] = (uint8_t)(bits >> (16 - 8 * byte));
    }
    if (count % 4 != 0) return sql_fail(call->context->error, "22023", "invalid base64 end sequence");
    return give(out, value_bytes(bytes_of(data, size)));
}

static void escape_encode(struct bytes data, struct buf *out)
{
    for (size_t i = 0; i < data.n; i++) {
        if (data.p[i] == 0 || data.p[i] >= 0x80) buf_printf(out, "\\%03o", data.p[i]);
        else if (data.p[i] == '\\') buf_put_text(out, "\\\\");
        else buf_put_u8(out, data.p[i]);
    }
}

static bool encode(struct call *call, const struct value *args, struct value *out)
{
    struct bytes data = value_view(args[0]), format = value_view(args[1]);
    struct buf text = {0};
    if (bytes_equal_nocase(format, "hex")) hex_encode(data, &text);
    else if (bytes_equal_nocase(format, "base64")) base64_encode_lines(data, &text);
    else if (bytes_equal_nocase(format, "escape")) escape_encode(data, &text);
    else return sql_fail(call->context->error, "22023", "unrecognized encoding: \"%.*s\"", SHOWN(format));
    return value_from_buf(call->context, true, &text, out);
}

static bool decode(struct call *call, const struct value *args, struct value *out)
{
    struct bytes text = value_view(args[0]), format = value_view(args[1]);
    if (bytes_equal_nocase(format, "hex")) return hex_decode(call->context, text, out);
    if (bytes_equal_nocase(format, "base64")) return base64_decode(call, text, out);
    if (bytes_equal_nocase(format, "escape")) return bytea_parse(call->context, text, out);
    return sql_fail(call->context->error, "22023", "unrecognized encoding: \"%.*s\"", SHOWN(format));
}

/* get_byte, get_bit, set_byte and set_bit. The variant is the width in bits. */
static bool access_bits(struct call *call, const struct value *args, struct value *out)
{
    int width = call->function->variant;
    int64_t index = args[1].i, count = (int64_t)args[0].n * 8 / width;
    if (index < 0 || index >= count)
        return sql_fail(call->context->error, "2202E", "index %" PRId64 " out of valid range, 0..%" PRId64, index,
                        count - 1);
    int64_t at = index * width / 8, shift = index * width % 8, mask = (1 << width) - 1;
    if (call->argument_count == 2) return give(out, value_int(args[0].p[at] >> shift & mask));
    if (width == 1 && (args[2].i & ~mask) != 0)
        return sql_fail(call->context->error, "22023", "new bit must be 0 or 1");
    uint8_t *data = arena_copy(call->context->arena, args[0].p, args[0].n);
    data[at] = (uint8_t)((data[at] & ~(mask << shift)) | (args[2].i & mask) << shift);
    return give(out, value_bytes(bytes_of(data, args[0].n)));
}

static bool bit_count(struct call *call, const struct value *args, struct value *out)
{
    int64_t count = 0;
    for (size_t i = 0; i < args[0].n; i++) count += __builtin_popcount(args[0].p[i]);
    return give(out, value_int(count));
}

static bool reverse(struct call *call, const struct value *args, struct value *out)
{
    uint8_t *data = arena_alloc(call->context->arena, args[0].n);
    for (size_t i = 0; i < args[0].n; i++) data[i] = args[0].p[args[0].n - 1 - i];
    return give(out, value_bytes(bytes_of(data, args[0].n)));
}

/* to_bin and to_oct. The variant is the number of bits in a digit. */
static bool to_digits(struct call *call, const struct value *args, struct value *out)
{
    int bits = call->function->variant;
    uint64_t number = call->argument_types[0] == TYPE_INT4 ? (uint32_t)args[0].i : (uint64_t)args[0].i;
    uint8_t digits[64];
    size_t start = sizeof digits;
    do digits[--start] = (uint8_t)('0' + number % (1u << bits));
    while ((number >>= bits) != 0);
    return give(out, value_copy(call->context->arena, value_bytes(bytes_of(digits + start, sizeof digits - start))));
}

const struct function binary_functions[] = {
    SQL_FUNCTION("md5", digest, TYPE_TEXT, (TYPE_TEXT), .variant = MD5_BITS),
    SQL_FUNCTION("md5", digest, TYPE_TEXT, (TYPE_BYTEA), .variant = MD5_BITS),
    SQL_FUNCTION("sha224", digest, TYPE_BYTEA, (TYPE_BYTEA), .variant = 224),
    SQL_FUNCTION("sha256", digest, TYPE_BYTEA, (TYPE_BYTEA), .variant = 256),
    SQL_FUNCTION("sha384", digest, TYPE_BYTEA, (TYPE_BYTEA), .variant = 384),
    SQL_FUNCTION("sha512", digest, TYPE_BYTEA, (TYPE_BYTEA), .variant = 512),
    SQL_FUNCTION("encode", encode, TYPE_TEXT, (TYPE_BYTEA, TYPE_TEXT)),
    SQL_FUNCTION("decode", decode, TYPE_BYTEA, (TYPE_TEXT, TYPE_TEXT)),
    SQL_FUNCTION("convert_from", text_from_encoding, TYPE_TEXT, (TYPE_BYTEA, TYPE_NAME)),
    SQL_FUNCTION("convert_to", text_to_encoding, TYPE_BYTEA, (TYPE_TEXT, TYPE_NAME)),
    SQL_FUNCTION("get_byte", access_bits, TYPE_INT4, (TYPE_BYTEA, TYPE_INT4), .variant = 8),
    SQL_FUNCTION("set_byte", access_bits, TYPE_BYTEA, (TYPE_BYTEA, TYPE_INT4, TYPE_INT4), .variant = 8),
    SQL_FUNCTION("get_bit", access_bits, TYPE_INT4, (TYPE_BYTEA, TYPE_INT8), .variant = 1),
    SQL_FUNCTION("set_bit", access_bits, TYPE_BYTEA, (TYPE_BYTEA, TYPE_INT8, TYPE_INT4), .variant = 1),
    SQL_FUNCTION("bit_count", bit_count, TYPE_INT8, (TYPE_BYTEA)),
    {0},
};

const struct function added_binary_functions[] = {
    SQL_FUNCTION("reverse", reverse, TYPE_BYTEA, (TYPE_BYTEA)),
    SQL_FUNCTION("to_bin", to_digits, TYPE_TEXT, (TYPE_INT4), .variant = 1),
    SQL_FUNCTION("to_bin", to_digits, TYPE_TEXT, (TYPE_INT8), .variant = 1),
    SQL_FUNCTION("to_oct", to_digits, TYPE_TEXT, (TYPE_INT4), .variant = 3),
    SQL_FUNCTION("to_oct", to_digits, TYPE_TEXT, (TYPE_INT8), .variant = 3),
    {0},
};
