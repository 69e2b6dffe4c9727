/* attribute_json.c - reads and writes DynamoDB's values as JSON, and keeps numbers in their one form.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "base/base64.h"
#include "base/status.h"
#include "data/access/scram.h"
#include "dynamo/attribute.h"
#include "scalar/value/numeric.h"

enum { NUMBER_DIGITS_MAX = 38, NUMBER_POWER_MAX = 125, NUMBER_POWER_MIN = -130, EXPONENT_CAP = 1000000000 };

/* ---- numbers ---- */

/* The significant digits, and the power of ten of the first. Zero has no digits. */
struct decimal {
    bool negative, too_long;
    char digits[NUMBER_DIGITS_MAX];
    int64_t count, power;
};

static bool take_sign(struct bytes text, size_t *at)
{
    return *at < text.n && (text.p[*at] == '-' || text.p[*at] == '+') && text.p[(*at)++] == '-';
}

static bool parse_exponent(struct bytes text, size_t at, int64_t *out)
{
    *out = 0;
    if (at == text.n) return true;
    if (ascii_lower(text.p[at++]) != 'e') return false;
    bool negative = take_sign(text, &at);
    size_t first = at;
    for (; at < text.n && ascii_is_digit(text.p[at]); at++) *out = MIN(*out * 10 + (text.p[at] - '0'), EXPONENT_CAP);
    if (negative) *out = -*out;
    return at == text.n && at > first;
}

static bool parse_decimal(struct bytes text, struct decimal *out)
{
    size_t at = 0;
    int64_t seen = 0, whole = -1, first = -1, exponent;
    *out = (struct decimal){.negative = take_sign(text, &at)};
    for (; at < text.n && (ascii_is_digit(text.p[at]) || (text.p[at] == '.' && whole < 0)); at++) {
        uint8_t c = text.p[at];
        if (c == '.') {
            whole = seen;
            continue;
        }
        if (first < 0 && c != '0') first = seen;
        if (first >= 0 && seen - first < NUMBER_DIGITS_MAX) {
            out->digits[seen - first] = (char)c;
            if (c != '0') out->count = seen - first + 1;
        } else if (c != '0') {
            out->too_long = true;
        }
        seen++;
    }
    if (seen == 0 || !parse_exponent(text, at, &exponent)) return false;
    if (first >= 0) out->power = (whole < 0 ? seen : whole) - 1 - first + exponent;
    return true;
}

static struct bytes format_decimal(struct arena *arena, const struct decimal *number)
{
    int64_t highest = MAX(number->power, 0), lowest = MIN(number->power - MAX(number->count, 1) + 1, 0);
    char *text = arena_alloc(arena, (size_t)(highest - lowest) + 3);
    size_t length = 0;
    if (number->negative && number->count > 0) text[length++] = '-';
    for (int64_t power = highest; power >= lowest; power--) {
        int64_t position = number->power - power;
        if (power == -1) text[length++] = '.';
        text[length++] = (char)(position >= 0 && position < number->count ? number->digits[position] : '0');
    }
    return bytes_of(text, length);
}

bool attribute_read_number(struct sql_context *context, struct bytes text, struct bytes *out)
{
    struct sql_error *err = context->error;
    struct decimal number;
    if (!parse_decimal(text, &number))
        return dynamo_invalid(err, "The parameter cannot be converted to a numeric value: %.*s", SHOWN(text));
    if (number.power > NUMBER_POWER_MAX) return dynamo_invalid(err, "Number overflow: a number must be below 1E+126");
    if (number.power < NUMBER_POWER_MIN)
        return dynamo_invalid(err, "Number underflow: a number other than 0 must be at least 1E-130");
    if (number.too_long)
        return dynamo_invalid(err, "A number can have at most %d significant digits", NUMBER_DIGITS_MAX);
    *out = format_decimal(context->arena, &number);
    return true;
}

bool attribute_add_numbers(struct sql_context *context, const struct attribute *a, const struct attribute *b,
                           bool subtract, struct attribute *out)
{
    struct value left, right, result;
    if (!numeric_parse(context, a->text, &left) || !numeric_parse(context, b->text, &right) ||
        !(subtract ? numeric_subtract : numeric_add)(context, left, right, &result))
        return false;
    struct buf text = {0};
    numeric_format(result, &text);
    *out = (struct attribute){.type = ATTRIBUTE_NUMBER};
    bool ok = attribute_read_number(context, buf_view(&text), &out->text);
    buf_deinit(&text);
    return ok;
}

/* ---- reading ---- */

struct reading {
    struct sql_context *context;
    size_t
        values_left; /* each value takes a byte of an item at least, so this bounds the work on one that is too large */
};

static bool read_binary(struct sql_context *context, struct bytes text, struct bytes *out)
{
    uint8_t *data = arena_alloc(context->arena, text.n / 4 * 3 + 1);
    size_t size;
    if (!base64_parse(text, data, &size))
        return sql_fail(context->error, DYNAMO_SERIALIZATION, "A binary value is not valid base64");
    *out = bytes_of(data, size);
    return true;
}

static bool read_scalar(struct sql_context *context, enum attribute_type type, struct bytes node, struct attribute *out)
{
    if (jsonb_kind(node) != JSON_KIND_STRING)
        return json_expect(node, JSON_KIND_STRING, bytes_str(attribute_type_names[type]), context->error);
    *out = (struct attribute){.type = type, .text = jsonb_string(node)};
    if (type == ATTRIBUTE_STRING) return true;
    return (type == ATTRIBUTE_NUMBER ? attribute_read_number : read_binary)(context, out->text, &out->text);
}

static bool make_children(struct reading *reading, struct bytes node, enum attribute_type type, struct attribute *out)
{
    struct sql_context *context = reading->context;
    enum json_kind kind = type == ATTRIBUTE_MAP ? JSON_KIND_OBJECT : JSON_KIND_ARRAY;
    if (jsonb_kind(node) != kind) return json_expect(node, kind, bytes_str(attribute_type_names[type]), context->error);
    size_t count = jsonb_count(node);
    if (count > reading->values_left)
        return dynamo_invalid(context->error, "Item size has exceeded the maximum allowed size of 400 KiB");
    reading->values_left -= count;
    if (!arena_check(context->arena, count * sizeof *out, context->error)) return false;
    *out = (struct attribute){
        .type = type, .children = arena_alloc(context->arena, count * sizeof *out), .count = (uint32_t)count};
    return true;
}

static int compare_elements(const void *a, const void *b) { return attribute_compare(a, b); }

bool attribute_sort_set(struct attribute *set, struct sql_error *err)
{
    if (set->count == 0) return dynamo_invalid(err, INVALID_VALUES "A set may not be empty");
    qsort(set->children, set->count, sizeof *set, compare_elements);
    for (size_t i = 1; i < set->count; i++)
        if (bytes_equal(set->children[i - 1].text, set->children[i].text))
            return dynamo_invalid(err, INVALID_VALUES "Input collection contains duplicates");
    return true;
}

static bool read_set(struct reading *reading, struct bytes node, enum attribute_type type, struct attribute *out)
{
    if (!make_children(reading, node, type, out)) return false;
    for (size_t i = 0; i < out->count; i++)
        if (!read_scalar(reading->context, attribute_element_type(out), jsonb_at(node, i), &out->children[i]))
            return false;
    return attribute_sort_set(out, reading->context->error);
}

static bool read_value(struct reading *reading, struct bytes node, struct attribute *out);

/* The parser of JSON has bounded the depth. */
static bool read_container(struct reading *reading, struct bytes node, enum attribute_type type, struct attribute *out)
{
    if (!make_children(reading, node, type, out)) return false;
    for (size_t i = 0; i < out->count; i++) {
        if (!read_value(reading, jsonb_at(node, i), &out->children[i])) return false;
        if (type == ATTRIBUTE_MAP) out->children[i].name = jsonb_key_at(node, i);
    }
    return true;
}

static bool read_value(struct reading *reading, struct bytes node, struct attribute *out)
{
    struct sql_error *err = reading->context->error;
    enum attribute_type type;
    if (jsonb_kind(node) != JSON_KIND_OBJECT)
        return json_expect(node, JSON_KIND_OBJECT, BYTES_LIT("An AttributeValue"), err);
    if (jsonb_count(node) != 1 || !attribute_type_named(jsonb_key_at(node, 0), &type))
        return dynamo_invalid(err, "Supplied AttributeValue must contain exactly one of the supported datatypes");
    struct bytes content = jsonb_at(node, 0);
    if (type <= ATTRIBUTE_BINARY) return read_scalar(reading->context, type, content, out);
    if (type <= ATTRIBUTE_BINARY_SET) return read_set(reading, content, type, out);
    if (type <= ATTRIBUTE_MAP) return read_container(reading, content, type, out);
    *out = (struct attribute){.type = type, .truth = jsonb_kind(content) == JSON_KIND_TRUE};
    if (!json_expect(content, JSON_KIND_TRUE, bytes_str(attribute_type_names[type]), err)) return false;
    return type == ATTRIBUTE_BOOL || out->truth || dynamo_invalid(err, INVALID_VALUES "NULL must have the value true");
}

bool attribute_read(struct sql_context *context, struct bytes node, struct attribute *out)
{
    struct attribute item = {.type = ATTRIBUTE_MAP, .children = out, .count = 1};
    return read_value(&(struct reading){context, ITEM_BYTES_MAX}, node, out) &&
           item_check_limits(&item, context->error);
}

bool item_read(struct sql_context *context, struct bytes node, struct attribute *out)
{
    if (!read_container(&(struct reading){context, ITEM_BYTES_MAX}, node, ATTRIBUTE_MAP, out)) return false;
    for (size_t i = 0; i < out->count; i++)
        if (!attribute_check_name(out->children[i].name, context->error)) return false;
    return item_check_limits(out, context->error);
}

/* ---- writing jsonb ---- */

struct bytes attribute_scalar_text(struct arena *arena, const struct attribute *scalar)
{
    if (scalar->type != ATTRIBUTE_BINARY) return scalar->text;
    char *text = arena_alloc(arena, base64_length(scalar->text.n) + 1);
    return bytes_of(text, base64_format(scalar->text, text));
}

static void put_content(struct jsonb_writer *writer, const struct attribute *attribute);

static void put_value(struct jsonb_writer *writer, const struct attribute *attribute)
{
    struct jsonb_container wrapper = jsonb_open(writer, JSON_KIND_OBJECT);
    jsonb_member(writer, bytes_str(attribute_type_names[attribute->type]));
    put_content(writer, attribute);
    jsonb_close(writer, wrapper);
}

static void put_content(struct jsonb_writer *writer, const struct attribute *attribute)
{
    if (attribute->type == ATTRIBUTE_BINARY) {
        jsonb_put_string(writer, BYTES_LIT(""));
        base64_encode(attribute->text, &writer->bytes);
    } else if (attribute_is_scalar(attribute)) {
        jsonb_put_string(writer, attribute->text);
    } else if (attribute->type >= ATTRIBUTE_BOOL) {
        jsonb_put_constant(writer, attribute->truth ? JSON_KIND_TRUE : JSON_KIND_FALSE);
    } else {
        bool is_map = attribute->type == ATTRIBUTE_MAP;
        struct jsonb_container container = jsonb_open(writer, is_map ? JSON_KIND_OBJECT : JSON_KIND_ARRAY);
        for (size_t i = 0; i < attribute->count; i++) {
            jsonb_member(writer, attribute->children[i].name);
            (attribute_is_set(attribute) ? put_content : put_value)(writer, &attribute->children[i]);
        }
        jsonb_close(writer, container);
    }
}

bool item_to_jsonb(struct sql_context *context, const struct attribute *item, struct value *out)
{
    struct jsonb_writer writer = {0};
    buf_reserve(&writer.bytes, 1024);
    put_content(&writer, item);
    return jsonb_finish(context, true, &writer, out);
}

/* ---- writing text ---- */

static void print_content(const struct attribute *attribute, struct buf *out);

static void print_value(const struct attribute *attribute, struct buf *out)
{
    buf_put_text(out, "{\"");
    buf_put_text(out, attribute_type_names[attribute->type]);
    buf_put_text(out, "\":");
    print_content(attribute, out);
    buf_put_u8(out, '}');
}

static void print_content(const struct attribute *attribute, struct buf *out)
{
    if (attribute->type == ATTRIBUTE_BINARY) {
        buf_put_u8(out, '"');
        base64_encode(attribute->text, out);
        buf_put_u8(out, '"');
    } else if (attribute_is_scalar(attribute)) {
        json_quote(attribute->text, out);
    } else if (attribute->type >= ATTRIBUTE_BOOL) {
        buf_put_text(out, attribute->truth ? "true" : "false");
    } else {
        bool is_map = attribute->type == ATTRIBUTE_MAP;
        buf_put_u8(out, is_map ? '{' : '[');
        for (size_t i = 0; i < attribute->count; i++) {
            if (i > 0) buf_put_u8(out, ',');
            if (is_map) json_quote(attribute->children[i].name, out);
            if (is_map) buf_put_u8(out, ':');
            (attribute_is_set(attribute) ? print_content : print_value)(&attribute->children[i], out);
        }
        buf_put_u8(out, is_map ? '}' : ']');
    }
}

void item_print(const struct attribute *item, struct buf *out) { print_content(item, out); }
