/* encodings.c - conversion between UTF-8 and the encodings of one byte a character, and Unicode's tables.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/text/encodings.h"

#include <unicode/ucasemap.h>
#include <unicode/uchar.h>
#include <unicode/ucnv.h>

#include "base/status.h"
#include "scalar/func/func_internal.h"

enum { ASCII_COUNT = 128, FIRST_AFTER_CONTROLS = 0xa0, FIRST_PRIVATE = 0xe000, FOLDED_GROWTH_MAX = 3 };

/* PostgreSQL's name, and the standard one, which it also takes. */
static const char *const known[][2] = {
    {"latin1", "iso88591"},     {"latin2", "iso88592"},     {"latin3", "iso88593"},     {"latin4", "iso88594"},
    {"latin5", "iso88599"},     {"latin6", "iso885910"},    {"latin7", "iso885913"},    {"latin8", "iso885914"},
    {"latin9", "iso885915"},    {"iso88595", "iso88595"},   {"iso88596", "iso88596"},   {"iso88597", "iso88597"},
    {"iso88598", "iso88598"},   {"koi8", "koi8r"},          {"koi8u", "koi8u"},         {"win866", "windows866"},
    {"win1250", "windows1250"}, {"win1251", "windows1251"}, {"win1252", "windows1252"}, {"win1254", "windows1254"},
    {"win1256", "windows1256"}, {"win1257", "windows1257"}, {"win1258", "windows1258"},
};

struct encoding {
    bool is_utf8;
    UChar high[ASCII_COUNT]; /* the characters of the bytes from 128; 0 for none */
};

static bool load_encoding(const char *name, struct encoding *out)
{
    char bytes[ASCII_COUNT];
    UErrorCode status = U_ZERO_ERROR;
    for (int i = 0; i < ASCII_COUNT; i++) bytes[i] = (char)(ASCII_COUNT + i);
    UConverter *converter = ucnv_open(name, &status);
    int32_t count = ucnv_toUChars(converter, out->high, ASCII_COUNT, bytes, ASCII_COUNT, &status);
    ucnv_close(converter);
    /* ICU fills the gaps of an encoding with substitutes, and those of Windows with control characters. */
    for (int i = 0; i < ASCII_COUNT; i++)
        if (out->high[i] < (name[0] == 'w' ? FIRST_AFTER_CONTROLS : ASCII_COUNT) || out->high[i] >= FIRST_PRIVATE)
            out->high[i] = 0;
    return U_SUCCESS(status) && count == ASCII_COUNT;
}

static bool find_encoding(struct call *call, struct value given, struct encoding *out)
{
    char name[SQL_NAME_MAX + 1] = {0};
    for (size_t i = 0, length = 0; i < given.n && length < SQL_NAME_MAX; i++)
        if (ascii_is_letter(given.p[i]) || ascii_is_digit(given.p[i])) name[length++] = (char)ascii_lower(given.p[i]);
    *out = (struct encoding){strcmp(name, "utf8") == 0 || strcmp(name, "unicode") == 0 ||
                             strcmp(name, "sqlascii") == 0};
    if (out->is_utf8) return true;
    for (size_t i = 0; i < ARRAY_COUNT(known); i++)
        if ((strcmp(name, known[i][0]) == 0 || strcmp(name, known[i][1]) == 0) && load_encoding(known[i][1], out))
            return true;
    return sql_fail(call->context->error, "0A000", "encoding \"%.*s\" is not supported", SHOWN(value_view(given)));
}

bool text_from_encoding(struct call *call, const struct value *args, struct value *out)
{
    struct encoding encoding;
    struct buf text = {0};
    bool ok = find_encoding(call, args[1], &encoding);
    if (ok && encoding.is_utf8) return sql_check_utf8(value_view(args[0]), call->context->error) && give(out, args[0]);
    for (size_t i = 0; ok && i < args[0].n; i++) {
        uint8_t byte = args[0].p[i];
        uint32_t character = byte < ASCII_COUNT ? byte : encoding.high[byte - ASCII_COUNT];
        utf8_encode(character, &text);
        ok = character != 0 || sql_fail(call->context->error, byte == 0 ? "22021" : "22P05",
                                        "byte 0x%02x in encoding \"%.*s\" has no equivalent in encoding \"UTF8\"", byte,
                                        SHOWN(value_view(args[1])));
    }
    return value_from_buf(call->context, ok, &text, out);
}

bool text_to_encoding(struct call *call, const struct value *args, struct value *out)
{
    struct encoding encoding;
    if (!find_encoding(call, args[1], &encoding)) return false;
    if (encoding.is_utf8) return give(out, args[0]);
    uint8_t *bytes = arena_alloc(call->context->arena, args[0].n);
    size_t count = 0;
    for (size_t at = 0; at < args[0].n; at += utf8_width(args[0].p[at])) {
        uint32_t character = utf8_decode(args[0].p + at), place = 0;
        while (character >= ASCII_COUNT && place < ASCII_COUNT && encoding.high[place] != character) place++;
        if (place == ASCII_COUNT)
            return sql_fail(call->context->error, "22P05", "character U+%04X has no equivalent in encoding \"%.*s\"",
                            character, SHOWN(value_view(args[1])));
        bytes[count++] = (uint8_t)(character < ASCII_COUNT ? character : ASCII_COUNT + place);
        if (!sql_work(call->context, place)) return false;
    }
    return give(out, value_bytes(bytes_of(bytes, count)));
}

static bool convert(struct call *call, const struct value *args, struct value *out)
{
    struct value second_step[] = {{.null = true}, args[2]};
    return text_from_encoding(call, args, &second_step[0]) && text_to_encoding(call, second_step, out);
}

static bool length_in_encoding(struct call *call, const struct value *args, struct value *out)
{
    return text_from_encoding(call, args, out) && give(out, value_int((int64_t)utf8_length(value_view(*out))));
}

static bool fold_case(struct call *call, const struct value *args, struct value *out)
{
    size_t capacity = (size_t)args[0].n * FOLDED_GROWTH_MAX + 1;
    if (!value_check_size(call->context, capacity)) return false;
    const char *locale = arena_string(call->context->arena, value_view(args[1]));
    bool has_dotless_i = strncmp(locale, "tr", 2) == 0 || strncmp(locale, "az", 2) == 0;
    char *folded = arena_alloc(call->context->arena, capacity);
    UErrorCode status = U_ZERO_ERROR;
    UCaseMap *map = ucasemap_open("", has_dotless_i ? U_FOLD_CASE_EXCLUDE_SPECIAL_I : U_FOLD_CASE_DEFAULT, &status);
    if (map == NULL) return sql_fail(call->context->error, "XX000", "case conversion failed");
    int32_t size = ucasemap_utf8FoldCase(map, folded, (int32_t)capacity, (const char *)value_view(args[0]).p,
                                         (int32_t)args[0].n, &status);
    ucasemap_close(map);
    return U_SUCCESS(status) ? give(out, value_bytes(bytes_of(folded, (size_t)size)))
                             : sql_fail(call->context->error, "XX000", "case conversion failed");
}

static bool all_assigned(struct call *call, const struct value *args, struct value *out)
{
    size_t at = 0;
    while (at < args[0].n && u_isdefined((UChar32)utf8_decode(args[0].p + at))) at += utf8_width(args[0].p[at]);
    return give(out, value_bool(at == args[0].n));
}

static bool unicode_version(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_string(U_UNICODE_VERSION));
}

const struct function encoding_functions[] = {
    SQL_FUNCTION("casefold", fold_case, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT), .flags = FUNCTION_HIDDEN),
    SQL_FUNCTION("convert", convert, TYPE_BYTEA, (TYPE_BYTEA, TYPE_NAME, TYPE_NAME), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("length", length_in_encoding, TYPE_INT4, (TYPE_BYTEA, TYPE_NAME), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("unicode_assigned", all_assigned, TYPE_BOOL, (TYPE_TEXT)),
    SQL_FUNCTION("unicode_version", unicode_version, TYPE_TEXT, (TYPE_NONE), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("icu_unicode_version", unicode_version, TYPE_TEXT, (TYPE_NONE), .flags = FUNCTION_STABLE),
    {0},
};
