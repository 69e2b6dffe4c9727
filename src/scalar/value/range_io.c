/* range_io.c - the text and binary formats of ranges and multiranges.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/composite.h"
#include "scalar/value/range.h"
#include "scalar/value/type_io.h"

enum { WIRE_EMPTY = 1, WIRE_LOWER_INCLUSIVE = 2, WIRE_UPPER_INCLUSIVE = 4, WIRE_NO_LOWER = 8, WIRE_NO_UPPER = 16 };

/* ---- text ---- */

struct parser {
    struct sql_context *context;
    uint32_t type;
    struct bytes text, rest;
    struct ranges ranges;
};

static bool malformed(struct parser *parser)
{
    return sql_fail(parser->context->error, "22P02", "malformed %s literal: \"%.*s\"",
                    type_is_range(parser->type) ? "range" : "multirange", SHOWN(parser->text));
}

/* The sign that it has taken, or 0. */
static uint8_t take_one_of(struct parser *parser, const char *signs)
{
    struct bytes rest = text_trim(parser->rest);
    if (rest.n == 0 || strchr(signs, rest.p[0]) == NULL) return 0;
    parser->rest = text_from(rest, 1);
    return rest.p[0];
}

static bool take_range(struct parser *parser)
{
    struct sql_context *context = parser->context;
    uint32_t element = range_kind_of(parser->type)->element;
    struct range range = {0};
    parser->rest = text_trim(parser->rest);
    if (parser->rest.n >= 5 && bytes_equal_nocase(bytes_of(parser->rest.p, 5), "empty")) {
        parser->rest = text_from(parser->rest, 5);
        return true;
    }
    uint8_t opening = take_one_of(parser, "[("), closing = 0;
    if (opening != 0 && take_quoted_part(context->arena, &parser->rest, ",)]", &range.lower.value) &&
        take_one_of(parser, ",") != 0 && take_quoted_part(context->arena, &parser->rest, ",)]", &range.upper.value))
        closing = take_one_of(parser, ")]");
    if (closing == 0) return malformed(parser);
    range.lower.inclusive = opening == '[';
    range.upper.inclusive = closing == ']';
    struct row_field field = {"", element, -1};
    return field_from_text(context, &field, range.lower.value, &range.lower.value) &&
           field_from_text(context, &field, range.upper.value, &range.upper.value) &&
           ranges_add_given(context, parser->type, &parser->ranges, range);
}

static bool take_list(struct parser *parser)
{
    if (take_one_of(parser, "{") == 0) return malformed(parser);
    if (take_one_of(parser, "}") != 0) return true;
    do {
        if (!take_range(parser)) return false;
    } while (take_one_of(parser, ",") != 0);
    ranges_normalize(&parser->ranges);
    return take_one_of(parser, "}") != 0 || malformed(parser);
}

static bool ranges_parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    struct parser parser = {context, type, text, text};
    if (!(type_is_range(type) ? take_range(&parser) : take_list(&parser))) return false;
    return parser.rest.n != 0 ? malformed(&parser) : ranges_make(context, parser.ranges, out);
}

/* The text of no element type has a quote or a backslash, but a date may have spaces. */
static bool put_bound(struct sql_context *context, uint32_t element, struct value value, struct buf *out)
{
    struct buf text = {0};
    bool ok = value.null ||
              (range_element_of(context, element, value, &value) && value_to_text(context, element, value, &text));
    const char *quote = text.n != 0 && memchr(text.p, ' ', text.n) != NULL ? "\"" : "";
    if (text.n != 0) buf_printf(out, "%s%.*s%s", quote, (int)text.n, (const char *)text.p, quote);
    buf_deinit(&text);
    return ok;
}

static bool put_ranges(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    uint32_t element = range_kind_of(type)->element;
    struct reader in = reader_of(value_view(value));
    size_t start = out->n;
    for (struct range range; range_next(&in, &range);) {
        buf_put_u8(out, range.lower.inclusive ? '[' : '(');
        if (!put_bound(context, element, range.lower.value, out)) return false;
        buf_put_u8(out, ',');
        if (!put_bound(context, element, range.upper.value, out)) return false;
        buf_put_u8(out, range.upper.inclusive ? ']' : ')');
        if (reader_left(&in) != 0) buf_put_u8(out, ',');
        if (out->n - start > VALUE_BYTES_MAX) return value_check_size(context, out->n - start);
    }
    return true;
}

static bool range_format(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    if (value.n == 0) buf_put_text(out, "empty");
    return put_ranges(context, type, value, out);
}

static bool multirange_format(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    buf_put_u8(out, '{');
    bool ok = put_ranges(context, type, value, out);
    buf_put_u8(out, '}');
    return ok;
}

/* ---- binary ---- */

static bool receive_bound(struct sql_context *context, uint32_t element, struct reader *in, struct value *out)
{
    struct bytes data = reader_bytes(in, reader_be32(in));
    return value_from_binary(context, element, -1, data, out);
}

static bool receive_range(struct sql_context *context, uint32_t type, struct reader *in, struct ranges *list)
{
    uint32_t element = range_kind_of(type)->element;
    uint8_t flags = reader_u8(in);
    struct range range = {{value_null(), (flags & WIRE_LOWER_INCLUSIVE) != 0},
                          {value_null(), (flags & WIRE_UPPER_INCLUSIVE) != 0}};
    if ((flags & WIRE_EMPTY) != 0) return true;
    return ((flags & WIRE_NO_LOWER) != 0 || receive_bound(context, element, in, &range.lower.value)) &&
           ((flags & WIRE_NO_UPPER) != 0 || receive_bound(context, element, in, &range.upper.value)) &&
           ranges_add_given(context, type, list, range);
}

static bool range_receive(struct sql_context *context, uint32_t type, struct reader *in, struct value *out)
{
    struct ranges list = {0};
    return receive_range(context, type, in, &list) && ranges_make(context, list, out);
}

static bool multirange_receive(struct sql_context *context, uint32_t type, struct reader *in, struct value *out)
{
    struct ranges list = {0};
    for (uint32_t left = reader_be32(in); left > 0 && !in->failed; left--) {
        struct reader one = reader_of(reader_bytes(in, reader_be32(in)));
        if (!receive_range(context, type, &one, &list)) return false;
        if (!reader_done(&one)) return sql_fail(context->error, "22P03", "incorrect binary data format for a range");
    }
    ranges_normalize(&list);
    return ranges_make(context, list, out);
}

/* What is appended between these two gets its size in front of it. */
static size_t begin_sized(struct buf *out)
{
    buf_put_be32(out, 0);
    return out->n;
}
static void end_sized(struct buf *out, size_t start) { put_be32(out->p + start - 4, (uint32_t)(out->n - start)); }

static bool send_range(struct sql_context *context, uint32_t type, struct range range, struct buf *out)
{
    buf_put_u8(out, (range.lower.inclusive ? WIRE_LOWER_INCLUSIVE : 0) |
                        (range.upper.inclusive ? WIRE_UPPER_INCLUSIVE : 0) |
                        (range.lower.value.null ? WIRE_NO_LOWER : 0) | (range.upper.value.null ? WIRE_NO_UPPER : 0));
    uint32_t element = range_kind_of(type)->element;
    struct value bounds[] = {range.lower.value, range.upper.value};
    for (size_t i = 0; i < 2; i++) {
        if (bounds[i].null) continue;
        size_t start = begin_sized(out);
        if (!range_element_of(context, element, bounds[i], &bounds[i]) ||
            !value_to_binary(context, element, bounds[i], out))
            return false;
        end_sized(out, start);
    }
    return true;
}

static bool range_send(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    struct reader in = reader_of(value_view(value));
    struct range range;
    if (range_next(&in, &range)) return send_range(context, type, range, out);
    buf_put_u8(out, WIRE_EMPTY);
    return true;
}

static bool multirange_send(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    struct reader in = reader_of(value_view(value));
    size_t list = begin_sized(out);
    uint32_t count = 0;
    for (struct range range; range_next(&in, &range); count++) {
        size_t start = begin_sized(out);
        if (!send_range(context, type, range, out)) return false;
        end_sized(out, start);
    }
    put_be32(out->p + list - 4, count);
    return true;
}

static bool multirange_convert(struct sql_context *context, uint32_t from, uint32_t to, int32_t modifier,
                               struct value range, struct value *out)
{
    *out = range;
    return true;
}

const struct type_io range_io = {ranges_parse, range_format, range_receive, range_send};
const struct type_io multirange_io = {ranges_parse, multirange_format, multirange_receive, multirange_send,
                                      .convert = multirange_convert};
