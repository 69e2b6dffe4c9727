/* encodings.c - conversion between UTF-8 and other encodings, and Unicode's tables.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/text/encodings.h"

#include <unicode/ucasemap.h>
#include <unicode/uchar.h>

#include "base/status.h"
#include "scalar/func/func_internal.h"
#include "scalar/value/charset.h"

enum { FOLDED_GROWTH_MAX = 3 };

static bool find_encoding(struct call *call, struct value name, const char *role, int *out)
{
    *out = charset_find(value_view(name));
    if (*out != CHARSET_UNKNOWN) return charset_check_available(*out, call->context->error);
    return sql_fail(call->context->error, "22023", "invalid %s encoding name \"%.*s\"", role, SHOWN(value_view(name)));
}

bool text_from_encoding(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    struct bytes rest = value_view(args[0]);
    int charset;
    if (!find_encoding(call, args[1], "source", &charset)) return false;
    if (!charset_converts(charset)) return sql_check_utf8(rest, context->error) && give(out, args[0]);
    struct buf text = {0};
    bool ok = true;
    while (ok && rest.n != 0)
        ok = charset_decode_piece(charset, &rest, true, &text, context->error) && sql_keep_going(context);
    return value_from_buf(context, ok, &text, out);
}

bool text_to_encoding(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    int charset;
    if (!find_encoding(call, args[1], "destination", &charset)) return false;
    if (!charset_converts(charset)) return give(out, args[0]);
    struct buf bytes = {0};
    bool ok = true;
    for (struct bytes rest = value_view(args[0]); ok && rest.n != 0;) {
        struct bytes piece = utf8_clip(rest, CHARSET_PIECE_BYTES);
        size_t start = bytes.n;
        buf_put_bytes(&bytes, piece);
        rest = bytes_of(rest.p + piece.n, rest.n - piece.n);
        ok = charset_encode_from(charset, &bytes, start, context->error) && sql_keep_going(context);
    }
    return value_from_buf(context, ok, &bytes, out);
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
