/* array_io.c - the text and binary formats of arrays and records.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "scalar/value/added_types.h"
#include "scalar/value/array.h"
#include "scalar/value/composite.h"
#include "scalar/value/scalar.h"
#include "scalar/value/value_internal.h"

static bool is_vector(uint32_t type) { return type == TYPE_INT2VECTOR || type == TYPE_OIDVECTOR; }

/* ---- text input ---- */

struct parser {
    struct sql_context *context;
    struct bytes text;
    char *at; /* in a zero-terminated copy, where elements are unescaped in place */
    int32_t modifier;
    struct array_shape shape; /* a length is -1 until the first list of that level ends */
    struct value *elements;
    size_t count;
};

static bool fail_literal(struct parser *parser, const char *detail)
{
    sql_error_set(parser->context->error, "22P02", "malformed array literal: \"%.*s\"", SHOWN(parser->text));
    return sql_detail(parser->context->error, "%s", detail);
}

static bool fail_dimensions(struct sql_context *context)
{
    return sql_fail(context->error, "54000", "number of array dimensions exceeds the maximum allowed (%d)",
                    ARRAY_DIMENSIONS_MAX);
}

static void skip_space(struct parser *parser)
{
    while (ascii_is_space(*parser->at)) parser->at++;
}

static bool take(struct parser *parser, char c)
{
    skip_space(parser);
    if (*parser->at != c) return false;
    parser->at++;
    return true;
}

static bool add_element(struct parser *parser, struct bytes text, bool null)
{
    struct sql_context *context = parser->context;
    parser->elements = arena_grow(context->arena, parser->elements, parser->count, sizeof(struct value));
    struct value *element = &parser->elements[parser->count++];
    *element = value_null();
    return value_check_size(context, parser->count * sizeof(struct value)) &&
           (null || value_from_text(context, parser->shape.element_type, parser->modifier, text, element));
}

static bool parse_element(struct parser *parser)
{
    bool quoted = take(parser, '"'), escaped = false;
    char *start = parser->at, *next = start, *end = start;
    while (quoted ? *parser->at != '"'
                  : *parser->at != type_delimiter(parser->shape.element_type) && *parser->at != '}') {
        bool literal = *parser->at == '\\';
        parser->at += literal;
        escaped |= literal;
        char c = *parser->at++;
        if (c == '\0') return fail_literal(parser, "Unexpected end of input.");
        if (!quoted && !literal && (c == '"' || c == '{')) return fail_literal(parser, "Unexpected array element.");
        *next++ = c;
        if (quoted || literal || !ascii_is_space(c)) end = next;
    }
    parser->at += quoted;
    struct bytes text = bytes_of(start, (size_t)(end - start));
    if (!quoted && text.n == 0) return fail_literal(parser, "An element is missing.");
    return add_element(parser, text, !quoted && !escaped && bytes_equal_nocase(text, "null"));
}

/* After the opening brace. */
static bool parse_list(struct parser *parser, int level)
{
    static const char uneven[] = "Multidimensional arrays must have sub-arrays with matching dimensions.";
    if (level == ARRAY_DIMENSIONS_MAX) return fail_dimensions(parser->context);
    struct array_shape *shape = &parser->shape;
    int32_t length = 0;
    for (; !take(parser, '}'); length++) {
        if (length > 0 && !take(parser, type_delimiter(shape->element_type)))
            return fail_literal(parser, "Expected \",\" or \"}\".");
        bool nested = take(parser, '{');
        if (!nested && shape->dimensions == 0) shape->dimensions = level + 1;
        if (!nested && shape->dimensions != level + 1) return fail_literal(parser, uneven);
        if (!(nested ? parse_list(parser, level + 1) : parse_element(parser))) return false;
    }
    if (shape->length[level] < 0) shape->length[level] = length;
    return shape->length[level] == length || fail_literal(parser, uneven);
}

static bool parse_bound(struct parser *parser, int32_t *out)
{
    const char *start = parser->at;
    long bound = strtol(start, &parser->at, 10);
    *out = (int32_t)bound;
    return parser->at != start && bound == *out;
}

static bool parse_vector(struct parser *parser, struct value *out)
{
    for (skip_space(parser); *parser->at != '\0'; skip_space(parser)) {
        size_t length = strcspn(parser->at, " ");
        if (!add_element(parser, bytes_of(parser->at, length), false)) return false;
        parser->at += length;
    }
    struct array_shape shape = {parser->shape.element_type, 1, {(int32_t)parser->count}, {0}};
    return array_make_shaped(parser->context, &shape, parser->elements, out);
}

bool array_parse(struct sql_context *context, uint32_t type, int32_t modifier, struct bytes text, struct value *out)
{
    struct parser parser = {.context = context,
                            .text = text,
                            .at = arena_string(context->arena, text),
                            .modifier = modifier,
                            .shape = {type_element(type), 0, {-1, -1, -1, -1, -1, -1}, {1, 1, 1, 1, 1, 1}}};
    struct array_shape *shape = &parser.shape;
    if (is_vector(type)) return parse_vector(&parser, out);
    int32_t upper[ARRAY_DIMENSIONS_MAX], declared = 0;
    for (; take(&parser, '['); declared++) {
        if (declared == ARRAY_DIMENSIONS_MAX) return fail_dimensions(context);
        bool valid = parse_bound(&parser, &upper[declared]);
        if (valid && take(&parser, ':')) {
            shape->lower[declared] = upper[declared];
            valid = parse_bound(&parser, &upper[declared]);
        }
        if (!valid || !take(&parser, ']')) return fail_literal(&parser, "The array's bounds are invalid.");
    }
    if ((declared > 0 && !take(&parser, '=')) || !take(&parser, '{'))
        return fail_literal(&parser, "Array value must start with \"{\" or dimension information.");
    if (!parse_list(&parser, 0)) return false;
    if (!take(&parser, '\0')) return fail_literal(&parser, "Junk after closing right brace.");
    size_t expected = shape->dimensions != 0;
    bool matches = declared == 0 || declared == shape->dimensions;
    for (int i = 0; i < shape->dimensions; i++) expected *= (size_t)shape->length[i];
    for (int i = 0; i < declared; i++) matches &= (int64_t)upper[i] - shape->lower[i] + 1 == shape->length[i];
    if (!matches || expected != parser.count)
        return fail_literal(&parser, "Specified array dimensions do not match array contents.");
    return array_make_shaped(context, shape, parser.elements, out);
}

/* ---- text output ---- */

/* Appends a part's text, in quotes if it has a special character. A record doubles a quote; an array escapes it. */
static bool format_part(struct sql_context *context, uint32_t type, struct value part, bool in_record, struct buf *out)
{
    size_t start = out->n, escapes = 0;
    if (!value_to_text(context, type, part, out)) return false;
    size_t length = out->n - start;
    bool quoted = length == 0 || (!in_record && bytes_equal_nocase(bytes_of(out->p + start, length), "null"));
    for (size_t i = start; i < out->n; i++) {
        uint8_t c = out->p[i];
        escapes += c == '"' || c == '\\';
        quoted |= ascii_is_space(c) || (in_record ? c == ',' || c == '(' || c == ')'
                                                  : (char)c == type_delimiter(type) || c == '{' || c == '}');
    }
    if (!quoted && escapes == 0) return true;
    if (length + escapes > VALUE_BYTES_MAX) return value_check_size(context, length + escapes);
    buf_extend(out, escapes + 2);
    uint8_t *to = out->p + out->n;
    *--to = '"';
    for (size_t i = start + length; i-- > start;) {
        uint8_t c = out->p[i];
        *--to = c;
        if (c == '"' || c == '\\') *--to = in_record ? c : '\\';
    }
    *--to = '"';
    return true;
}

static bool format_level(struct sql_context *context, struct value array, const struct array_shape *shape, int level,
                         size_t *position, struct buf *out)
{
    size_t start = out->n;
    buf_put_u8(out, '{');
    for (int32_t i = 0; i < shape->length[level]; i++) {
        if (i > 0) buf_put_u8(out, (uint8_t)type_delimiter(shape->element_type));
        if (out->n - start > VALUE_BYTES_MAX) return value_check_size(context, out->n - start);
        if (level + 1 < shape->dimensions) {
            if (!format_level(context, array, shape, level + 1, position, out)) return false;
            continue;
        }
        struct value element = array_at(array, (*position)++);
        if (element.null) buf_put_text(out, "NULL");
        else if (!format_part(context, shape->element_type, element, false, out)) return false;
    }
    buf_put_u8(out, '}');
    return true;
}

bool array_format(struct sql_context *context, uint32_t type, struct value array, struct buf *out)
{
    if (is_vector(type)) {
        for (size_t i = 0; i < array_count(array); i++) {
            if (i > 0) buf_put_u8(out, ' ');
            integer_format(array_at(array, i).i, out);
        }
        return true;
    }
    struct array_shape shape = array_shape(array);
    bool show_bounds = false;
    for (int i = 0; i < shape.dimensions; i++) show_bounds |= shape.lower[i] != 1;
    for (int i = 0; i < shape.dimensions && show_bounds; i++)
        buf_printf(out, "[%d:%d]", shape.lower[i], shape.lower[i] + shape.length[i] - 1);
    if (show_bounds) buf_put_u8(out, '=');
    size_t position = 0;
    return format_level(context, array, &shape, 0, &position, out);
}

bool record_format(struct sql_context *context, struct value record, struct buf *out)
{
    buf_put_u8(out, '(');
    for (size_t i = 0; i < record_count(record); i++) {
        struct value field = record_at(record, i);
        if (i > 0) buf_put_u8(out, ',');
        if (!field.null && !format_part(context, record_type_at(record, i), field, true, out)) return false;
    }
    buf_put_u8(out, ')');
    return true;
}

/* ---- binary ---- */

static bool send_part(struct sql_context *context, uint32_t type, struct value part, struct buf *out)
{
    size_t start = out->n;
    buf_put_be32(out, UINT32_MAX);
    if (part.null) return true;
    if (!value_to_binary(context, type, part, out)) return false;
    put_be32(out->p + start, (uint32_t)(out->n - start - 4));
    return true;
}

bool array_send(struct sql_context *context, struct value array, struct buf *out)
{
    struct array_shape shape = array_shape(array);
    size_t count = array_count(array);
    bool has_null = false;
    for (size_t i = 0; i < count; i++) has_null |= array_at(array, i).null;
    buf_put_be32(out, (uint32_t)shape.dimensions);
    buf_put_be32(out, has_null);
    buf_put_be32(out, shape.element_type);
    for (int i = 0; i < shape.dimensions; i++) {
        buf_put_be32(out, (uint32_t)shape.length[i]);
        buf_put_be32(out, (uint32_t)shape.lower[i]);
    }
    for (size_t i = 0; i < count; i++)
        if (!send_part(context, shape.element_type, array_at(array, i), out)) return false;
    return true;
}

/* Clients expect the fields of a composite type to have the types that pg_attribute shows. */
bool record_send(struct sql_context *context, uint32_t type, struct value record, struct buf *out)
{
    struct row_type declared = {0};
    if (type != TYPE_RECORD && !row_type_find(context, type, &declared)) return false;
    buf_put_be32(out, (uint32_t)record_count(record));
    for (size_t i = 0; i < record_count(record); i++) {
        buf_put_be32(out,
                     type_declared(record_type_at(record, i), i < declared.count ? declared.fields[i].modifier : -1));
        if (!send_part(context, record_type_at(record, i), record_at(record, i), out)) return false;
    }
    return true;
}

bool array_receive(struct sql_context *context, uint32_t type, struct reader *in, struct value *out)
{
    uint32_t dimensions = reader_be32(in), flags = reader_be32(in), sent_type = reader_be32(in);
    if (dimensions > ARRAY_DIMENSIONS_MAX || flags > 1 || in->failed)
        return sql_fail(context->error, "22P03", "invalid array header");
    struct array_shape shape = {.element_type = type_element(type), .dimensions = (int32_t)dimensions};
    if (sent_type != shape.element_type && shape.element_type < TYPE_CITEXT && sent_type < TYPE_FIRST_USER)
        return sql_fail(context->error, "42804", "binary data has array element type %u instead of expected %u",
                        sent_type, shape.element_type);
    size_t count = dimensions != 0;
    for (size_t i = 0; i < dimensions; i++) {
        shape.length[i] = (int32_t)reader_be32(in);
        shape.lower[i] = (int32_t)reader_be32(in);
        count *= (uint32_t)shape.length[i];
        if (shape.length[i] < 0 || count > reader_left(in) / 4)
            return sql_fail(context->error, "22P03", "insufficient data left in message");
    }
    if (!value_check_size(context, count * sizeof(struct value))) return false;
    struct value *elements = ARENA_ARRAY(context->arena, struct value, count);
    for (size_t i = 0; i < count; i++) {
        uint32_t size = reader_be32(in);
        elements[i] = value_null();
        if (size == UINT32_MAX) continue;
        struct bytes data = reader_bytes(in, size);
        if (in->failed) return sql_fail(context->error, "22P03", "insufficient data left in message");
        if (!value_from_binary(context, shape.element_type, -1, data, &elements[i])) return false;
    }
    return array_make_shaped(context, &shape, elements, out);
}
