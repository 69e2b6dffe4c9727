/* expression_text.c - the operators on strings, and those that convert.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>

#include "document/language/expression_internal.h"
#include "document/value/convert.h"
#include "scalar/value/scalar.h"

enum { TRIMMED_BYTES_MAX = 4096 };

static bool continues_character(uint8_t byte) { return (byte & 0xc0) == 0x80; }

/* The offset that lies so many characters after another, or the end. */
static size_t advance(struct bytes text, size_t offset, int64_t characters)
{
    for (; characters > 0 && offset < text.n; characters--)
        while (++offset < text.n && continues_character(text.p[offset])) continue;
    return offset;
}

static struct bytes text_of(const struct operator_call *call, struct bson value)
{
    if (value.type != BSON_STRING) mismatch(call, value);
    return bson_string(value);
}

struct bson operator_convert(const struct operator_call *call)
{
    static const struct {
        const char *name;
        enum bson_type type;
    } targets[] = {{"$toString", BSON_STRING},  {"$toBool", BSON_BOOL},     {"$toInt", BSON_INT32},
                   {"$toLong", BSON_INT64},     {"$toDouble", BSON_DOUBLE}, {"$toDate", BSON_DATE},
                   {"$toDecimal", BSON_DECIMAL}};
    for (size_t i = 0; i < ARRAY_COUNT(targets); i++)
        if (is(call, targets[i].name)) return convert(call->context, argument(call, 0), targets[i].type);
    return convert(call->context, argument(call, 0), BSON_OBJECT_ID);
}

struct bson operator_length(const struct operator_call *call)
{
    struct bytes text = text_of(call, argument(call, 0));
    size_t length = text.n;
    if (is(call, "$strLenCP"))
        for (size_t i = 0; i < text.n; i++) length -= continues_character(text.p[i]);
    return doc_integer(call->context, (int64_t)length);
}

/* Positions in bytes may have a fraction. MongoDB cuts off that of a double, and rounds a decimal to the even neighbour. */
static bool read_position(struct bson value, bool by_characters, int64_t *out)
{
    if (by_characters || !bson_is_number(value)) return bson_whole(value, out);
    long double whole = value.type == BSON_DECIMAL ? rintl(bson_number(value)) : bson_truncated(value);
    bool fits = whole >= -0x1p63L && whole < 0x1p63L;
    if (fits) *out = (int64_t)whole;
    return fits;
}

struct bson operator_substring(const struct operator_call *call)
{
    struct doc_context *context = call->context;
    struct bytes text = convert_coerce_text(context, argument(call, 0));
    bool by_characters = is(call, "$substrCP");
    int64_t first = 0, count = 0;
    if (!read_position(argument(call, 1), by_characters, &first) ||
        !read_position(argument(call, 2), by_characters, &count) || first < 0 ||
        (by_characters && (count < 0 || MAX(first, count) > INT32_MAX))) {
        doc_fail(context, DOC_BAD_VALUE, "%s needs a start and a length from 0 to 2147483647", call->name);
        return BSON_NULL_VALUE;
    }
    size_t start = by_characters ? advance(text, 0, first) : MIN((size_t)first, text.n);
    size_t end = by_characters ? advance(text, start, count) : start + MIN((size_t)count, text.n - start);
    if ((start < text.n && continues_character(text.p[start])) || (end < text.n && continues_character(text.p[end])))
        doc_fail(context, DOC_BAD_VALUE, "%s would cut a character in two", call->name);
    return doc_string(context, bytes_of(text.p + start, end - start));
}

struct bson operator_split(const struct operator_call *call)
{
    struct bytes rest = text_of(call, argument(call, 0)), separator = text_of(call, argument(call, 1));
    struct doc_builder parts = doc_begin(call->context, BSON_ARRAY);
    if (separator.n == 0) doc_fail(call->context, DOC_BAD_VALUE, "$split needs a separator that is not empty");
    while (doc_poll(call->context)) {
        const uint8_t *found = memmem(rest.p, rest.n, separator.p, separator.n);
        size_t length = found != NULL ? (size_t)(found - rest.p) : rest.n;
        doc_append(&parts, doc_string(call->context, bytes_of(rest.p, length)));
        if (found == NULL) break;
        rest = bytes_of(found + separator.n, rest.n - length - separator.n);
    }
    return doc_end(&parts);
}

struct bson operator_trim(const struct operator_call *call)
{
    struct bson input = run(call, bson_get(call->operand, "input")), given = bson_get(call->operand, "chars");
    struct bytes trimmed = BYTES_LIT(
        "\0 \t\n\v\f\r\u00a0\u1680\u2000\u2001\u2002\u2003\u2004\u2005\u2006\u2007\u2008\u2009\u200a");
    if (bson_is_nullish(input)) return BSON_NULL_VALUE;
    struct bytes text = text_of(call, input);
    if (given.type != BSON_MISSING) {
        given = run(call, given);
        if (bson_is_nullish(given)) return BSON_NULL_VALUE;
        trimmed = text_of(call, given);
    }
    if (trimmed.n > TRIMMED_BYTES_MAX)
        doc_fail(call->context, DOC_BAD_VALUE, "the chars of %s are longer than %d bytes", call->name,
                 TRIMMED_BYTES_MAX);
    size_t start = 0, end = text.n;
    while (!is(call, "$rtrim") && start < end && doc_poll(call->context)) {
        size_t next = advance(text, start, 1);
        if (memmem(trimmed.p, trimmed.n, text.p + start, next - start) == NULL) break;
        start = next;
    }
    while (!is(call, "$ltrim") && start < end && doc_poll(call->context)) {
        size_t last = end - 1;
        while (last > start && continues_character(text.p[last])) last--;
        if (memmem(trimmed.p, trimmed.n, text.p + last, end - last) == NULL) break;
        end = last;
    }
    return doc_string(call->context, bytes_of(text.p + start, end - start));
}

static size_t count_characters(const uint8_t *from, const uint8_t *to)
{
    size_t count = 0;
    for (; from < to; from++) count += !continues_character(*from);
    return count;
}

static void *regex_of(const struct operator_call *call, struct bson regex, struct bson options)
{
    const char *letters = bson_is_nullish(options) ? "" : (const char *)text_of(call, options).p;
    if (regex.type != BSON_REGEX) return doc_regex_compile(call->context, text_of(call, regex), letters);
    struct bytes pattern = bytes_str((const char *)regex.data.p);
    return doc_regex_compile(call->context, pattern, *letters != 0 ? letters : (const char *)pattern.p + pattern.n + 1);
}

static struct bson describe_match(struct doc_context *context, struct doc_list groups, size_t index)
{
    struct doc_builder match = doc_begin(context, BSON_DOCUMENT), captures = doc_begin(context, BSON_ARRAY);
    for (size_t i = 1; i < groups.count; i++)
        doc_put(&captures, "",
                groups.entries[i].key.p != NULL ? doc_string(context, groups.entries[i].key) : BSON_NULL_VALUE);
    doc_put(&match, "match", doc_string(context, groups.entries[0].key));
    doc_put_integer(&match, "idx", (int64_t)index);
    doc_put(&match, "captures", doc_end(&captures));
    return doc_end(&match);
}

struct bson operator_regex(const struct operator_call *call)
{
    struct doc_context *context = call->context;
    struct bson input = run(call, bson_get(call->operand, "input")),
                pattern = run(call, bson_get(call->operand, "regex"));
    struct bytes text = bson_is_nullish(input) ? BYTES_LIT("") : text_of(call, input);
    struct doc_builder matches = doc_begin(context, BSON_ARRAY);
    struct arena_mark mark = arena_mark(&context->arena);
    void *regex = bson_is_nullish(input) || bson_is_nullish(pattern)
                      ? NULL
                      : regex_of(call, pattern, run(call, bson_get(call->operand, "options")));
    if (is(call, "$regexMatch")) {
        bool is_found = regex != NULL && doc_ok(context) && doc_regex_find(context, regex, text, 0, NULL);
        arena_release(&context->arena, mark);
        return bson_bool(is_found);
    }
    const uint8_t *counted = text.p;
    for (size_t start = 0, index = 0; regex != NULL && doc_poll(context);) {
        struct doc_list groups = {0};
        if (!doc_regex_find(context, regex, text, start, &groups) || groups.entries[0].key.p == NULL) break;
        struct bytes whole = groups.entries[0].key;
        index += count_characters(counted, whole.p);
        counted = whole.p;
        doc_append(&matches, describe_match(context, groups, index));
        start = advance(text, (size_t)(whole.p - text.p) + whole.n, whole.n == 0);
        if (start == text.n || is(call, "$regexFind")) break;
    }
    return is(call, "$regexFind") ? bson_or_null(bson_first(doc_end(&matches)).value) : doc_end(&matches);
}

struct bson operator_compare_text(const struct operator_call *call)
{
    struct bytes a = convert_coerce_text(call->context, argument(call, 0)),
                 b = convert_coerce_text(call->context, argument(call, 1));
    size_t same = 0;
    while (same < MIN(a.n, b.n) && ascii_upper(a.p[same]) == ascii_upper(b.p[same])) same++;
    int left = same < a.n ? (uint8_t)ascii_upper(a.p[same]) : -1,
        right = same < b.n ? (uint8_t)ascii_upper(b.p[same]) : -1;
    return doc_integer(call->context, (left > right) - (left < right));
}

struct bson operator_index_in_text(const struct operator_call *call)
{
    if (bson_is_nullish(argument(call, 0))) return BSON_NULL_VALUE;
    struct bytes text = text_of(call, argument(call, 0)), wanted = text_of(call, argument(call, 1));
    int64_t range[] = {0, INT32_MAX};
    for (size_t i = 2; i < call->arguments.count; i++)
        if (!bson_whole(argument(call, i), &range[i - 2]) || range[i - 2] < 0 || range[i - 2] > INT32_MAX)
            doc_fail(call->context, DOC_BAD_VALUE, "the range of %s takes whole numbers from 0 to 2147483647",
                     call->name);
    if (!doc_ok(call->context)) return BSON_NULL_VALUE;
    bool by_characters = is(call, "$indexOfCP");
    size_t length = by_characters ? count_characters(text.p, text.p + text.n) : text.n;
    size_t start = by_characters ? advance(text, 0, range[0]) : (size_t)range[0];
    size_t end = by_characters ? advance(text, 0, range[1]) : MIN((size_t)range[1], text.n);
    const uint8_t *found = (size_t)range[0] <= length && start <= end
                               ? memmem(text.p + start, end - start, wanted.p, wanted.n)
                               : NULL;
    return doc_integer(call->context, found == NULL   ? -1
                                      : by_characters ? (int64_t)count_characters(text.p, found)
                                                      : found - text.p);
}

struct bson operator_replace(const struct operator_call *call)
{
    static const char *const names[] = {"input", "find", "replacement"};
    struct bytes texts[ARRAY_COUNT(names)];
    bool has_null = false;
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        struct bson value = run(call, bson_get(call->operand, names[i]));
        has_null |= bson_is_nullish(value);
        texts[i] = bson_is_nullish(value) ? BYTES_LIT("") : text_of(call, value);
    }
    if (has_null) return BSON_NULL_VALUE;
    struct bytes input = texts[0], wanted = texts[1];
    struct buf replaced = {0};
    size_t copied = 0;
    for (size_t at = 0; doc_poll(call->context);) {
        const uint8_t *found = memmem(input.p + at, input.n - at, wanted.p, wanted.n);
        if (found == NULL) break;
        buf_put(&replaced, input.p + copied, (size_t)(found - input.p) - copied);
        buf_put_bytes(&replaced, texts[2]);
        copied = (size_t)(found - input.p) + wanted.n;
        if (replaced.n > BSON_BYTES_MAX)
            doc_fail(call->context, DOC_TOO_LARGE, "%s makes more than 16 MiB", call->name);
        if (is(call, "$replaceOne") || copied == input.n) break;
        at = advance(input, copied, wanted.n == 0);
    }
    buf_put(&replaced, input.p + copied, input.n - copied);
    struct bson result = doc_string(call->context, buf_view(&replaced));
    buf_deinit(&replaced);
    return result;
}
