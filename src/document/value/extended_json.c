/* extended_json.c - the objects and numbers of Extended JSON as BSON values.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An object stands for a value if it has exactly the fields of one of the forms, in any order. Its content must then be valid. With
 * any other field it is an ordinary document, as MongoDB stores documents with such names too. */
#include "document/value/extended_json.h"

#include <math.h>
#include <stdlib.h>

#include "base/base64.h"
#include "base/hex.h"
#include "document/value/convert.h"
#include "document/value/decimal.h"
#include "scalar/value/scalar.h"

enum { WRAPPER_DEPTH_MAX = 3 }; /* of the objects that stand for one value, as in $dbPointer */
enum { SUBTYPE_OLD_BINARY = 2, SUBTYPE_UUID = 4, UUID_BYTES = 16, REGEX_OPTIONS_MAX = 16 };

static void fail_too_deep(struct doc_context *context)
{
    doc_fail(context, DOC_BAD_VALUE, "the JSON value is nested deeper than %d levels", BSON_DEPTH_MAX);
}

struct json_place json_place_below(struct doc_context *context, struct json_place place, const char *name)
{
    if (++place.depth > BSON_DEPTH_MAX + WRAPPER_DEPTH_MAX) fail_too_deep(context);
    if (*name != '$') return place;
    if (doc_name_in(name, "$pull $elemMatch")) place.is_condition = true;
    if (doc_name_in(name, "$eq $in $nin $all")) place.is_condition = false;
    return place;
}

struct bson extended_json_finish(struct doc_context *context, struct bson value)
{
    if (doc_ok(context) && bson_is_container(value) && !bson_check(value.data, BSON_DEPTH_MAX)) fail_too_deep(context);
    return doc_ok(context) ? value : BSON_EMPTY;
}

/* ---- numbers ---- */

/* From the first digit that is not 0 to the last such. */
static size_t significant_digits(const char *text)
{
    size_t seen = 0, count = 0;
    for (; *text != 0 && *text != 'e' && *text != 'E'; text++) {
        if (*text < '0' || *text > '9' || (*text == '0' && seen == 0)) continue;
        seen++;
        if (*text != '0') count = seen;
    }
    return count;
}

/* Rounding to fewer places always leaves fewer significant digits. */
static bool has_all_digits(struct doc_decimal number, const char *text)
{
    size_t count = 0;
    while (number.coefficient != 0 && number.coefficient % 10 == 0) number.coefficient /= 10;
    for (; number.coefficient != 0; number.coefficient /= 10) count++;
    return count == significant_digits(text);
}

static bool prints_as(double real, struct doc_decimal number)
{
    struct buf text = {0};
    struct doc_decimal printed;
    float_format(TYPE_FLOAT8, real, 1, &text);
    buf_put_u8(&text, 0);
    bool is_finite = decimal_parse((const char *)text.p, &printed) && printed.kind == DECIMAL_FINITE;
    buf_deinit(&text);
    return is_finite && decimal_compute('-', printed, number).coefficient == 0;
}

struct bson extended_json_real(struct doc_context *context, const char *text, bool *out_exact)
{
    enum { DOUBLE_DIGITS_KEPT = 15 };
    struct doc_decimal number;
    double real = strtod(text, NULL);
    *out_exact = isnormal(real) && significant_digits(text) <= DOUBLE_DIGITS_KEPT;
    if (*out_exact || !decimal_parse(text, &number)) return doc_double(context, real);
    *out_exact = has_all_digits(number, text);
    return *out_exact && prints_as(real, number) ? doc_double(context, real) : decimal_value(context, number);
}

/* ---- the forms: each returns a missing value if its content is not valid ---- */

/* NULL unless it is a string without zero bytes. */
static const char *text_of(struct bson value)
{
    return value.type == BSON_STRING && strlen(bson_text(value)) == bson_string(value).n ? bson_text(value) : NULL;
}

static struct bson read_object_id(struct doc_context *context, struct bson content)
{
    return convert(context, content, BSON_OBJECT_ID);
}

static struct bson read_date(struct doc_context *context, struct bson content)
{
    if (content.type == BSON_INT32) return doc_wide(context, BSON_DATE, (int64_t)bson_number(content));
    return convert(context, content, BSON_DATE);
}

static struct bson read_int(struct doc_context *context, struct bson content)
{
    int64_t number;
    bool fits = bytes_to_i64(bson_string(content), &number) && number >= INT32_MIN && number <= INT32_MAX;
    return fits ? doc_integer(context, number) : BSON_NONE;
}

static struct bson read_long(struct doc_context *context, struct bson content)
{
    int64_t number;
    return bytes_to_i64(bson_string(content), &number) ? doc_wide(context, BSON_INT64, number) : BSON_NONE;
}

static struct bson read_double(struct doc_context *context, struct bson content)
{
    const char *text = text_of(content);
    char *end;
    if (text == NULL || *text == 0) return BSON_NONE;
    double real = strtod(text, &end);
    bool is_number = *end == 0 && text[strspn(text, "0123456789+-.eE")] == 0 && isfinite(real);
    return is_number || doc_name_in(text, "Infinity -Infinity NaN") ? doc_double(context, real) : BSON_NONE;
}

static struct bson read_decimal(struct doc_context *context, struct bson content)
{
    struct doc_decimal number;
    const char *text = text_of(content);
    bool fits = text != NULL && decimal_parse(text, &number) && has_all_digits(number, text);
    return fits ? decimal_value(context, number) : BSON_NONE;
}

/* length u32 | subtype u8 | [length u32, in the old binary subtype] | bytes */
static struct bson make_binary(struct doc_context *context, struct bson base64, struct bson subtype_text)
{
    struct bytes text = bson_string(base64), digits = bson_string(subtype_text);
    if (base64.type != BSON_STRING || digits.n == 0 || digits.n > 2) return BSON_NONE;
    int high = digits.n == 2 ? hex_digit_value(digits.p[0]) : 0, low = hex_digit_value(digits.p[digits.n - 1]);
    if (high < 0 || low < 0) return BSON_NONE;
    size_t front = high * 16 + low == SUBTYPE_OLD_BINARY ? 9 : 5, size = 0;
    uint8_t *data = arena_alloc(&context->arena, front + text.n / 4 * 3);
    if (text.n != 0 && !base64_parse(text, data + front, &size)) return BSON_NONE;
    put_u32(data + front - 4, (uint32_t)size);
    put_u32(data, (uint32_t)(front - 5 + size));
    data[4] = (uint8_t)(high * 16 + low);
    return (struct bson){BSON_BINARY, {data, front + size}};
}

static bool is_pair(struct bson value) { return value.type == BSON_DOCUMENT && bson_count(value) == 2; }

static struct bson read_binary(struct doc_context *context, struct bson content)
{
    return is_pair(content) ? make_binary(context, bson_get(content, "base64"), bson_get(content, "subType"))
                            : BSON_NONE;
}

static struct bson read_uuid(struct doc_context *context, struct bson content)
{
    uint8_t data[5 + UUID_BYTES] = {UUID_BYTES, [4] = SUBTYPE_UUID};
    struct bytes text = bson_string(content);
    if (text.n != 2 * UUID_BYTES + 4) return BSON_NONE;
    for (size_t i = 0, at = 0; i < UUID_BYTES; i++, at += 2) {
        if ((i == 4 || i == 6 || i == 8 || i == 10) && text.p[at++] != '-') return BSON_NONE;
        if (!hex_parse(bytes_of(text.p + at, 2), data + 5 + i, 1)) return BSON_NONE;
    }
    return doc_copy(context, (struct bson){BSON_BINARY, bytes_of(data, sizeof data)});
}

static struct bson read_symbol(struct doc_context *context, struct bson content)
{
    return content.type == BSON_STRING ? (struct bson){BSON_SYMBOL, content.data} : BSON_NONE;
}

static struct bson read_code(struct doc_context *context, struct bson content)
{
    return content.type == BSON_STRING ? (struct bson){BSON_CODE, content.data} : BSON_NONE;
}

static struct bson make_scoped_code(struct doc_context *context, struct bson code, struct bson scope)
{
    uint8_t size[4];
    if (code.type != BSON_STRING || scope.type != BSON_DOCUMENT) return BSON_NONE;
    put_u32(size, (uint32_t)(sizeof size + code.data.n + scope.data.n));
    struct bytes front = doc_join(context, bytes_of(size, sizeof size), code.data);
    return (struct bson){BSON_SCOPED_CODE, doc_join(context, front, scope.data)};
}

static bool take_u32(struct bson value, uint64_t *out)
{
    *out = bson_is_integer(value) ? (uint64_t)(int64_t)bson_number(value) : UINT64_MAX;
    return *out <= UINT32_MAX;
}

static struct bson read_timestamp(struct doc_context *context, struct bson content)
{
    uint64_t seconds, counter;
    bool fits = is_pair(content) && take_u32(bson_get(content, "t"), &seconds) &&
                take_u32(bson_get(content, "i"), &counter);
    return fits ? doc_wide(context, BSON_TIMESTAMP, (int64_t)(seconds << 32 | counter)) : BSON_NONE;
}

static int by_letter(const void *a, const void *b) { return *(const unsigned char *)a - *(const unsigned char *)b; }

/* BSON has the options in alphabetical order. */
static struct bson make_regex(struct doc_context *context, struct bson pattern, struct bson options)
{
    const char *source = text_of(pattern), *given = text_of(options);
    if (source == NULL || given == NULL || strlen(given) > REGEX_OPTIONS_MAX) return BSON_NONE;
    char *letters = arena_strdup(&context->arena, given);
    size_t count = strlen(letters);
    for (size_t i = 0; i < count; i++)
        if ((unsigned char)letters[i] > 0x7f) return BSON_NONE;
    qsort(letters, count, 1, by_letter);
    return (struct bson){BSON_REGEX,
                         doc_join(context, bytes_of(source, strlen(source) + 1), bytes_of(letters, count + 1))};
}

static struct bson read_regex(struct doc_context *context, struct bson content)
{
    return is_pair(content) ? make_regex(context, bson_get(content, "pattern"), bson_get(content, "options"))
                            : BSON_NONE;
}

static struct bson read_pointer(struct doc_context *context, struct bson content)
{
    struct bson name = bson_get(content, "$ref"), id = bson_get(content, "$id");
    if (!is_pair(content) || name.type != BSON_STRING || id.type != BSON_OBJECT_ID) return BSON_NONE;
    return (struct bson){BSON_POINTER, doc_join(context, name.data, id.data)};
}

static bool is_one(struct bson content) { return bson_is_integer(content) && bson_number(content) == 1; }

static struct bson read_min_key(struct doc_context *context, struct bson content)
{
    return is_one(content) ? (struct bson){BSON_MIN_KEY} : BSON_NONE;
}

static struct bson read_max_key(struct doc_context *context, struct bson content)
{
    return is_one(content) ? (struct bson){BSON_MAX_KEY} : BSON_NONE;
}

static struct bson read_undefined(struct doc_context *context, struct bson content)
{
    return content.type == BSON_BOOL && bson_is_true(content) ? (struct bson){BSON_UNDEFINED} : BSON_NONE;
}

/* ---- objects ---- */

static const struct {
    const char *name, *expected;
    struct bson (*read)(struct doc_context *context, struct bson content);
} forms[] = {
    {"$oid", "a string of 24 hexadecimal digits", read_object_id},
    {"$date", "a date as a string, or milliseconds", read_date},
    {"$numberInt", "a string with a 32-bit integer", read_int},
    {"$numberLong", "a string with a 64-bit integer", read_long},
    {"$numberDouble", "a string with a double, \"Infinity\", \"-Infinity\" or \"NaN\"", read_double},
    {"$numberDecimal", "a string with a number that a decimal of 34 digits holds exactly", read_decimal},
    {"$binary", "an object with \"base64\" and a hexadecimal \"subType\"", read_binary},
    {"$uuid", "a string with a UUID and its hyphens", read_uuid},
    {"$symbol", "a string", read_symbol},
    {"$code", "a string", read_code},
    {"$timestamp", "an object with the unsigned 32-bit integers \"t\" and \"i\"", read_timestamp},
    {"$regularExpression", "an object with the strings \"pattern\" and \"options\", without zero bytes", read_regex},
    {"$dbPointer", "an object with the string \"$ref\" and the ObjectId \"$id\"", read_pointer},
    {"$minKey", "1", read_min_key},
    {"$maxKey", "1", read_max_key},
    {"$undefined", "true", read_undefined},
};

static struct bson require(struct doc_context *context, struct bson value, const char *name, const char *expected)
{
    if (value.type == BSON_MISSING) doc_fail(context, DOC_BAD_VALUE, "%s must be %s", name, expected);
    return bson_or_null(value);
}

static struct bson read_pair(struct doc_context *context, struct bson object, struct json_place place)
{
    struct bson binary = bson_get(object, "$binary"), subtype = bson_get(object, "$type");
    struct bson code = bson_get(object, "$code"), scope = bson_get(object, "$scope");
    struct bson pattern = bson_get(object, "$regex"), options = bson_get(object, "$options");
    if (binary.type != BSON_MISSING && subtype.type != BSON_MISSING)
        return require(context, make_binary(context, binary, subtype), "$binary", "base64, with a hexadecimal $type");
    if (code.type != BSON_MISSING && scope.type != BSON_MISSING)
        return require(context, make_scoped_code(context, code, scope), "$code", "a string, with an object as $scope");
    if (pattern.type == BSON_STRING && options.type == BSON_STRING && !place.is_condition)
        return require(context, make_regex(context, pattern, options), "$regex",
                       "a string without zero bytes, with letters as $options");
    return object;
}

struct bson extended_json_object(struct doc_context *context, struct bson object, struct json_place place)
{
    if (!doc_ok(context)) return object;
    struct bson_field first = bson_first(object), second = first;
    if (*first.name != '$') return object;
    if (bson_next(&second)) return bson_next(&second) ? object : read_pair(context, object, place);
    for (size_t i = 0; i < ARRAY_COUNT(forms); i++)
        if (strcmp(first.name, forms[i].name) == 0)
            return require(context, forms[i].read(context, first.value), first.name, forms[i].expected);
    return object;
}
