/* unicode_text.c - Unicode normalization and escapes, and the parts of a qualified name.
 * SPDX-License-Identifier: Apache-2.0 */
#include <unicode/uchar.h>
#include <unicode/unorm2.h>
#include <unicode/ustring.h>

#include "base/hex.h"
#include "scalar/func/func_internal.h"

enum { MARKS_MAX = 1000 }; /* in a row: the time to order them grows with their square */

static bool find_normalizer(struct call *call, const struct value *args, const UNormalizer2 **out)
{
    struct bytes form = call->argument_count > 1 ? value_view(args[1]) : BYTES_LIT("NFC");
    UErrorCode status = U_ZERO_ERROR;
    *out = bytes_equal_nocase(form, "nfc")    ? unorm2_getNFCInstance(&status)
           : bytes_equal_nocase(form, "nfd")  ? unorm2_getNFDInstance(&status)
           : bytes_equal_nocase(form, "nfkc") ? unorm2_getNFKCInstance(&status)
           : bytes_equal_nocase(form, "nfkd") ? unorm2_getNFKDInstance(&status)
                                              : NULL;
    return *out != NULL || sql_fail(call->context->error, "22023", "invalid normalization form: %.*s", SHOWN(form));
}

/* Appends the normal form of a text that is short, or that ends at a boundary soon after it stopped being so. */
static void put_normalized(const UNormalizer2 *normalizer, struct arena *arena, struct bytes text, struct buf *out)
{
    enum { GROWTH_MAX = 18 }; /* of a character's decomposition */
    struct arena_mark mark = arena_mark(arena);
    int32_t room = (int32_t)text.n * GROWTH_MAX + 1, units = 0, size = 0;
    UChar *from = arena_alloc(arena, (text.n + 1) * sizeof *from), *to = arena_alloc(arena, (size_t)room * sizeof *to);
    UErrorCode status = U_ZERO_ERROR;
    u_strFromUTF8(from, (int32_t)text.n + 1, &units, (const char *)text.p, (int32_t)text.n, &status);
    units = unorm2_normalize(normalizer, from, units, to, room, &status);
    char *bytes = arena_alloc(arena, (size_t)units * 3 + 1);
    u_strToUTF8(bytes, units * 3 + 1, &size, to, units, &status);
    buf_put(out, bytes, (size_t)size);
    arena_release(arena, mark);
}

/* Also is_normalized. */
static bool normalize(struct call *call, const struct value *args, struct value *out)
{
    enum { PIECE_BYTES = 1024 };
    const UNormalizer2 *normalizer;
    if (!find_normalizer(call, args, &normalizer)) return false;
    struct bytes text = value_view(args[0]);
    struct buf normal = {0};
    bool ok = true;
    for (size_t start = 0, at = 0, marks = 0; ok && start < text.n;) {
        at += utf8_width(text.p[at]);
        marks = at == text.n || unorm2_hasBoundaryBefore(normalizer, (UChar32)utf8_decode(text.p + at)) ? 0 : marks + 1;
        if (marks > MARKS_MAX)
            ok = sql_fail(call->context->error, "54000", "more than %d combining marks in a row", MARKS_MAX);
        if (marks != 0 || (at < text.n && at - start < PIECE_BYTES)) continue;
        put_normalized(normalizer, call->context->arena, bytes_of(text.p + start, at - start), &normal);
        ok = value_check_size(call->context, normal.n) && sql_work(call->context, 64 * (at - start));
        start = at;
    }
    if (!value_from_buf(call->context, ok, &normal, out)) return false;
    return call->result_type != TYPE_BOOL || give(out, value_bool(bytes_equal(value_view(*out), text)));
}

/* Reads what follows the backslash of XXXX, +XXXXXX, uXXXX or UXXXXXXXX. */
static bool read_escape(struct call *call, struct bytes text, size_t *at, uint32_t *out)
{
    uint8_t kind = *at < text.n ? text.p[*at] : 0;
    size_t digits = kind == '+' ? 6 : kind == 'U' ? 8 : 4;
    *at += kind == '+' || kind == 'u' || kind == 'U';
    for (*out = 0; digits > 0; digits--, ++*at) {
        if (*at >= text.n || hex_digit_value(text.p[*at]) < 0)
            return sql_fail(call->context->error, "42601", "invalid Unicode escape");
        *out = *out << 4 | (uint32_t)hex_digit_value(text.p[*at]);
    }
    return (*out != 0 && *out <= 0x10ffff) ||
           sql_fail(call->context->error, "22023", "invalid Unicode code point: %04X", *out);
}

static bool unescape(struct call *call, const struct value *args, struct value *out)
{
    struct bytes text = value_view(args[0]);
    struct buf plain = {0};
    uint32_t first_half = 0, code = 0;
    bool ok = true, paired = true;
    for (size_t at = 0; ok && paired && at < text.n;) {
        uint8_t byte = text.p[at++];
        if (byte != '\\' || (at < text.n && text.p[at] == '\\')) {
            buf_put_u8(&plain, byte);
            at += byte == '\\';
            paired = first_half == 0;
            continue;
        }
        ok = read_escape(call, text, &at, &code);
        paired = !ok || (first_half != 0) == (code >> 10 == 0xdc00 >> 10);
        if (first_half != 0) code = 0x10000 + ((first_half & 0x3ff) << 10) + (code & 0x3ff);
        first_half = code >> 10 == 0xd800 >> 10 ? code : 0;
        if (ok && paired && first_half == 0) utf8_encode(code, &plain);
    }
    if (ok && (!paired || first_half != 0))
        ok = sql_fail(call->context->error, "42601", "invalid Unicode surrogate pair");
    return value_from_buf(call->context, ok, &plain, out);
}

static bool begins_name(uint8_t byte) { return ascii_is_letter(byte) || byte == '_' || byte >= 0x80; }

/* Leaves `out` empty if there is no name. */
static const char *read_name(const char *at, struct buf *out)
{
    if (*at != '"') {
        for (; begins_name((uint8_t)*at) || (out->n != 0 && (ascii_is_digit(*at) || *at == '$')); at++)
            buf_put_u8(out, ascii_lower((uint8_t)*at));
        return at;
    }
    for (at++; *at != '\0'; at++) {
        if (*at == '"' && *++at != '"') return at;
        buf_put_u8(out, (uint8_t)*at);
    }
    buf_clear(out);
    return at;
}

static bool parse_name(struct call *call, const struct value *args, struct value *out)
{
    static const char spaces[] = " \t\n\r\f";
    struct arena *arena = call->context->arena;
    struct value *parts = NULL;
    size_t count = 0;
    const char *at = arena_string(arena, value_view(args[0]));
    do {
        struct buf name = {0};
        at += count != 0;
        at = read_name(at + strspn(at, spaces), &name);
        at += strspn(at, spaces);
        parts = arena_grow(arena, parts, count, sizeof *parts);
        if (!value_from_buf(call->context, true, &name, &parts[count++]) || !sql_work(call->context, 64)) return false;
    } while (*at == '.' && parts[count - 1].n != 0);
    bool strict = call->argument_count == 1 || args[1].i != 0;
    if (parts[count - 1].n != 0 && (*at == '\0' || !strict))
        return array_make(call->context, TYPE_TEXT, parts, count, out);
    return sql_fail(call->context->error, "22023", "string is not a valid identifier: \"%.*s\"",
                    SHOWN(value_view(args[0])));
}

const struct function unicode_text_functions[] = {
    SQL_FUNCTION("normalize", normalize, TYPE_TEXT, (TYPE_TEXT)),
    SQL_FUNCTION("normalize", normalize, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT)),
    SQL_FUNCTION("is_normalized", normalize, TYPE_BOOL, (TYPE_TEXT)),
    SQL_FUNCTION("is_normalized", normalize, TYPE_BOOL, (TYPE_TEXT, TYPE_TEXT)),
    SQL_FUNCTION("unistr", unescape, TYPE_TEXT, (TYPE_TEXT)),
    SQL_FUNCTION("parse_ident", parse_name, TYPE_TEXT_ARRAY, (TYPE_TEXT)),
    SQL_FUNCTION("parse_ident", parse_name, TYPE_TEXT_ARRAY, (TYPE_TEXT, TYPE_BOOL)),
    {0},
};
