/* scalar.c - the text forms of the simple types, and helpers for text.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/scalar.h"

#include <arpa/inet.h>
#include <errno.h>
#include <math.h>
#include <stdlib.h>
#include <strings.h>

#include "base/hex.h"
#include "base/utf8.h"
#include "scalar/value/float_digits.h"

struct bytes text_trim(struct bytes text)
{
    while (text.n > 0 && ascii_is_space(text.p[0])) text = text_from(text, 1);
    while (text.n > 0 && ascii_is_space(text.p[text.n - 1])) text.n--;
    return text;
}

struct bytes text_without_padding(struct bytes text)
{
    while (text.n >= 8 && get_u64(text.p + text.n - 8) == 0x2020202020202020u) text.n -= 8;
    while (text.n > 0 && text.p[text.n - 1] == ' ') text.n--;
    return text;
}

size_t utf8_length(struct bytes text)
{
    size_t count = text.n, i = 0;
    for (; i + 8 <= text.n; i += 8) {
        uint64_t word = get_u64(text.p + i);
        count -= (size_t)__builtin_popcountll(word & ~(word << 1) & UINT64_C(0x8080808080808080));
    }
    for (; i < text.n; i++) count -= (text.p[i] & 0xc0) == 0x80;
    return count;
}

size_t utf8_offset(struct bytes text, size_t characters)
{
    size_t at = 0;
    for (; at < text.n && characters > 0; characters--) at += utf8_width(text.p[at]);
    return at < text.n ? at : text.n;
}

struct bytes utf8_clip(struct bytes text, size_t bytes_max)
{
    if (text.n <= bytes_max) return text;
    while (bytes_max > 0 && (text.p[bytes_max] & 0xc0) == 0x80) bytes_max--;
    return bytes_of(text.p, bytes_max);
}

uint32_t utf8_decode(const uint8_t *character)
{
    size_t width = utf8_width(character[0]);
    uint32_t code_point = width == 1 ? character[0] : character[0] & (0x7fu >> width);
    for (size_t i = 1; i < width; i++) code_point = code_point << 6 | (character[i] & 0x3f);
    return code_point;
}

void utf8_encode(uint32_t code_point, struct buf *out)
{
    if (code_point < 0x80) {
        buf_put_u8(out, (uint8_t)code_point);
        return;
    }
    size_t width = code_point < 0x800 ? 2 : code_point < 0x10000 ? 3 : 4;
    uint8_t *p = buf_extend(out, width);
    for (size_t i = width - 1; i > 0; i--, code_point >>= 6) p[i] = 0x80 | (code_point & 0x3f);
    p[0] = (uint8_t)(0xf00u >> width | code_point);
}

bool sql_check_utf8(struct bytes text, struct sql_error *error)
{
    size_t valid = utf8_valid_bytes_before_zero(text);
    return valid == text.n ||
           sql_fail(error, "22021", "invalid byte sequence for encoding \"UTF8\": 0x%02x", text.p[valid]);
}

bool value_check_size(struct sql_context *context, size_t size)
{
    enum { LOOP_BYTES_MAX = 1 << 20 };
    if (size > LOOP_BYTES_MAX && context->too_heavy != NULL) {
        *context->too_heavy = true;
        return sql_fail(context->error, "54000", "the value is too large to be computed on the event loop");
    }
    if (size <= VALUE_BYTES_MAX) return arena_check(context->arena, size, context->error);
    sql_error_set(context->error, "54000", "requested length too large");
    return sql_detail(context->error, "A value can hold at most %u MiB.", VALUE_BYTES_MAX >> 20);
}

bool value_from_buf(struct sql_context *context, bool ok, struct buf *buffer, struct value *out)
{
    ok = ok && value_check_size(context, buffer->n);
    if (ok) *out = value_copy(context->arena, value_bytes(buf_view(buffer)));
    buf_deinit(buffer);
    return ok;
}

bool fail_input_syntax(struct sql_context *context, uint32_t type, struct bytes text)
{
    return sql_fail(context->error, "22P02", "invalid input syntax for type %s: \"%.*s\"",
                    type_format(context, type, -1), SHOWN(text));
}

bool fail_integer_range(struct sql_context *context, uint32_t type)
{
    return sql_fail(context->error, "22003", "%s out of range", type_format(context, type, -1));
}

bool fail_division_by_zero(struct sql_context *context)
{
    return sql_fail(context->error, "22012", "division by zero");
}

bool type_is_object_name(uint32_t type)
{
    return type == TYPE_REGPROC || (type >= TYPE_REGPROCEDURE && type <= TYPE_REGTYPE) || type == TYPE_REGNAMESPACE ||
           type == TYPE_REGROLE || type == TYPE_REGCOLLATION;
}

bool bool_parse(struct sql_context *context, struct bytes text, struct value *out)
{
    static const char *const words[] = {"false", "true", "no", "yes", "0", "1", "off", "on"};
    struct bytes word = text_trim(text);
    for (size_t i = 0; i < 8; i++) {
        size_t length_min = words[i][0] == 'o' ? 2 : 1;
        if (word.n < length_min || word.n > strlen(words[i]) ||
            strncasecmp(words[i], (const char *)word.p, word.n) != 0)
            continue;
        *out = value_bool(i % 2 == 1);
        return true;
    }
    return fail_input_syntax(context, TYPE_BOOL, text);
}

bool integer_parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    struct bytes digits = text_trim(text);
    bool negative = digits.n > 0 && digits.p[0] == '-';
    if (negative || (digits.n > 0 && digits.p[0] == '+')) digits = text_from(digits, 1);
    if (digits.n == 0) return fail_input_syntax(context, type, text);
    int64_t i = 0; /* gathered below zero, where there is room for one more */
    bool overflow = false;
    for (size_t at = 0; at < digits.n && !overflow; at++) {
        if (!ascii_is_digit(digits.p[at])) return fail_input_syntax(context, type, text);
        overflow = __builtin_mul_overflow(i, 10, &i) || __builtin_sub_overflow(i, digits.p[at] - '0', &i);
    }
    if (!negative) overflow |= __builtin_sub_overflow(0, i, &i);
    if (type == TYPE_INT4) overflow |= i != (int32_t)i;
    else if (type == TYPE_INT2) overflow |= i != (int16_t)i;
    else if (type != TYPE_INT8) overflow |= i < INT32_MIN || i > UINT32_MAX;
    if (overflow)
        return sql_fail(context->error, "22003", "value \"%.*s\" is out of range for type %s", SHOWN(text),
                        type_format(context, type, -1));
    *out = value_int(type_is_integer(type) ? i : (uint32_t)i);
    return true;
}

void integer_format(int64_t i, struct buf *out)
{
    buf_reserve(out, 21);
    out->n += i64_to_text(i, (char *)out->p + out->n);
}

bool float_parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    struct bytes number = text_trim(text);
    char *start = arena_string(context->arena, number), *end;
    errno = 0;
    double f = type == TYPE_FLOAT4 ? strtof(start, &end) : strtod(start, &end);
    if (number.n == 0 || end != start + number.n) return fail_input_syntax(context, type, text);
    if (errno == ERANGE && (f == 0 || isinf(f)))
        return sql_fail(context->error, "22003", "\"%.*s\" is out of range for type %s", SHOWN(number),
                        type_format(context, type, -1));
    *out = value_float(f);
    return true;
}

void float_format(uint32_t type, double f, int extra_digits, struct buf *out)
{
    int precision = type == TYPE_FLOAT4 ? 6 : 15;
    if (!isfinite(f)) {
        buf_put_text(out, isnan(f) ? "NaN" : f < 0 ? "-Infinity" : "Infinity");
        return;
    }
    if (extra_digits <= 0) {
        buf_printf(out, "%.*g", precision + extra_digits < 1 ? 1 : precision + extra_digits, f);
        return;
    }
    char text[32];
    if (signbit(f)) buf_put_u8(out, '-');
    float_shortest_digits(fabs(f), type == TYPE_FLOAT4, text);
    const char *mark = strchr(text, 'e');
    long exponent = strtol(mark + 1, NULL, 10);
    if (exponent < -4 || exponent >= precision) {
        buf_put_text(out, text);
        return;
    }
    if (exponent < 0) buf_put(out, "0.000", (size_t)(1 - exponent));
    long written = 0;
    for (const char *p = text; p < mark; p++) {
        if (*p == '.') continue;
        if (exponent >= 0 && written == exponent + 1) buf_put_u8(out, '.');
        buf_put_u8(out, (uint8_t)*p);
        written++;
    }
    for (; written <= exponent; written++) buf_put_u8(out, '0');
}

bool hex_decode(struct sql_context *context, struct bytes text, struct value *out)
{
    uint8_t *data = arena_alloc(context->arena, text.n / 2);
    size_t size = 0;
    for (size_t at = 0; at < text.n; at++) {
        if (ascii_is_space(text.p[at])) continue;
        int high = hex_digit_value(text.p[at]);
        if (high >= 0 && ++at == text.n)
            return sql_fail(context->error, "22023", "invalid hexadecimal data: odd number of digits");
        int low = hex_digit_value(text.p[at]);
        if (high < 0 || low < 0)
            return sql_fail(context->error, "22023", "invalid hexadecimal digit: \"%.*s\"",
                            (int)utf8_offset(text_from(text, at), 1), text.p + at);
        data[size++] = (uint8_t)(high << 4 | low);
    }
    *out = value_bytes(bytes_of(data, size));
    return true;
}

bool bytea_parse(struct sql_context *context, struct bytes text, struct value *out)
{
    if (text.n >= 2 && text.p[0] == '\\' && text.p[1] == 'x') return hex_decode(context, text_from(text, 2), out);
    uint8_t *data = arena_alloc(context->arena, text.n);
    size_t size = 0;
    for (size_t at = 0; at < text.n;) {
        const uint8_t *p = text.p + at;
        if (p[0] != '\\') {
            data[size++] = text.p[at++];
        } else if (text.n - at >= 2 && p[1] == '\\') {
            data[size++] = '\\';
            at += 2;
        } else if (text.n - at >= 4 && (p[1] & ~3) == '0' && (p[2] & ~7) == '0' && (p[3] & ~7) == '0') {
            data[size++] = (uint8_t)((p[1] & 3) << 6 | (p[2] & 7) << 3 | (p[3] & 7));
            at += 4;
        } else {
            return sql_fail(context->error, "22P02", "invalid input syntax for type bytea");
        }
    }
    *out = value_bytes(bytes_of(data, size));
    return true;
}

bool uuid_parse_text(struct sql_context *context, struct bytes text, struct value *out)
{
    struct bytes digits = text;
    if (text.n >= 2 && text.p[0] == '{' && text.p[text.n - 1] == '}') digits = bytes_of(text.p + 1, text.n - 2);
    uint8_t *uuid = arena_alloc(context->arena, 16);
    size_t at = 0;
    for (size_t i = 0; i < 16; i++, at += 2) {
        if (i > 0 && i % 2 == 0 && at < digits.n && digits.p[at] == '-') at++;
        if (at + 2 > digits.n) return fail_input_syntax(context, TYPE_UUID, text);
        int high = hex_digit_value(digits.p[at]), low = hex_digit_value(digits.p[at + 1]);
        if (high < 0 || low < 0) return fail_input_syntax(context, TYPE_UUID, text);
        uuid[i] = (uint8_t)(high << 4 | low);
    }
    if (at != digits.n) return fail_input_syntax(context, TYPE_UUID, text);
    *out = value_bytes(bytes_of(uuid, 16));
    return true;
}

void uuid_format(struct value uuid, struct buf *out)
{
    static const size_t starts[] = {0, 4, 6, 8, 10, 16};
    for (size_t i = 0; i < 5; i++) {
        if (i > 0) buf_put_u8(out, '-');
        hex_encode(bytes_of(uuid.p + starts[i], starts[i + 1] - starts[i]), out);
    }
}

struct inet inet_of(struct value value)
{
    struct inet inet = {.size = value.p[0], .bits = value.p[1 + value.p[0]]};
    memcpy(inet.address, value.p + 2 + inet.size, inet.size);
    return inet;
}

struct inet inet_masked(struct inet inet, unsigned bits)
{
    for (unsigned bit = bits; bit < inet.size * 8u; bit++) inet.address[bit / 8] &= (uint8_t) ~(0x80u >> bit % 8);
    inet.bits = (uint8_t)bits;
    return inet;
}

struct value inet_value(struct arena *arena, struct inet inet)
{
    size_t size = 2 + 2 * (size_t)inet.size;
    uint8_t *p = arena_alloc(arena, size);
    struct inet network = inet_masked(inet, inet.bits);
    p[0] = inet.size;
    memcpy(p + 1, network.address, inet.size);
    p[1 + inet.size] = inet.bits;
    memcpy(p + 2 + inet.size, inet.address, inet.size);
    return value_bytes(bytes_of(p, size));
}

/* Returns the number of bytes, or 0. A network may leave out its last ones, as in 10.1/16. */
static size_t read_ipv4(const char *text, uint8_t *address)
{
    for (size_t count = 0; count < 4 && ascii_is_digit(*text); text++) {
        unsigned number = 0;
        for (; ascii_is_digit(*text) && number <= 255; text++) number = number * 10 + (unsigned)(*text - '0');
        if (number > 255) break;
        address[count++] = (uint8_t)number;
        if (*text != '.') return *text == '\0' ? count : 0;
    }
    return 0;
}

/* Of a cidr that names none: that of the address's class, or all the bytes that were written. */
static uint64_t implied_bits(uint8_t first, size_t written)
{
    if (first == 224 && written == 1) return 4;
    uint64_t of_class = first >= 240 ? 32 : first >= 224 ? 8 : first >= 192 ? 24 : first >= 128 ? 16 : 8;
    return of_class > written * 8 ? of_class : written * 8;
}

bool inet_parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    char *address = arena_string(context->arena, text), *slash = strchr(address, '/');
    struct inet inet = {.size = strchr(address, ':') != NULL ? 16 : 4};
    uint64_t bits = inet.size * 8u;
    if (slash != NULL) *slash = '\0';
    size_t written = inet.size == 4                                    ? read_ipv4(address, inet.address)
                     : inet_pton(AF_INET6, address, inet.address) == 1 ? 16
                                                                       : 0;
    if (type == TYPE_CIDR && inet.size == 4) bits = implied_bits(inet.address[0], written);
    if (written == 0 || (slash != NULL && !bytes_to_u64(bytes_str(slash + 1), &bits)) || bits > inet.size * 8u ||
        (type == TYPE_INET && bits / 8 > written))
        return fail_input_syntax(context, type, text);
    inet.bits = (uint8_t)bits;
    struct inet network = inet_masked(inet, inet.bits);
    if (type == TYPE_CIDR && memcmp(network.address, inet.address, inet.size) != 0) {
        sql_error_set(context->error, "22P02", "invalid cidr value: \"%.*s\"", SHOWN(text));
        return sql_detail(context->error, "Value has bits set to right of mask.");
    }
    *out = inet_value(context->arena, inet);
    return true;
}

void inet_format(struct inet inet, bool with_bits, struct buf *out)
{
    char text[INET6_ADDRSTRLEN];
    inet_ntop(inet.size == 4 ? AF_INET : AF_INET6, inet.address, text, sizeof text);
    buf_put_text(out, text);
    if (with_bits) buf_printf(out, "/%u", inet.bits);
}

bool enum_find(struct sql_context *context, uint32_t type, struct enum_type *out)
{
    const struct sql_hooks *hooks = context->hooks;
    if (hooks != NULL && hooks->find_enum != NULL && hooks->find_enum(context, type, out)) return true;
    return sql_fail(context->error, "42704", "type with OID %u does not exist", type);
}
