/* text.c - functions of strings. Those that bytea shares count bytes where text counts characters.
 * SPDX-License-Identifier: Apache-2.0
 *
 * As in PostgreSQL's locale C, only the ASCII letters have a case here. collator.c has the other locales. */
#include <inttypes.h>
#include <stdlib.h>

#include "scalar/func/func_internal.h"

enum { AT_START = 1, AT_END = 2 };
enum { TO_LOWER, TO_UPPER, TO_CAPITALS };

static bool is_binary(const struct call *call) { return call->argument_types[0] == TYPE_BYTEA; }
static size_t length_of(const struct call *call, struct bytes text)
{
    return is_binary(call) ? text.n : utf8_length(text);
}

static size_t offset_of(const struct call *call, struct bytes text, int64_t count)
{
    if (count <= 0) return 0;
    return !is_binary(call) ? utf8_offset(text, (size_t)count) : (size_t)count < text.n ? (size_t)count : text.n;
}

static struct bytes character_at(const struct call *call, struct bytes text, size_t at)
{
    return bytes_of(text.p + at, is_binary(call) ? 1 : utf8_width(text.p[at]));
}
static const uint8_t *find(struct bytes text, struct bytes part)
{
    return part.n == 1 ? memchr(text.p, part.p[0], text.n) : memmem(text.p, text.n, part.p, part.n);
}

static bool join(struct call *call, const struct bytes *parts, size_t count, struct value *out)
{
    size_t size = 0, at = 0;
    for (size_t i = 0; i < count; i++) size += parts[i].n;
    if (!value_check_size(call->context, size)) return false;
    uint8_t *joined = arena_alloc(call->context->arena, size);
    for (size_t i = 0; i < count; at += parts[i++].n) memcpy(joined + at, parts[i].p, parts[i].n);
    return give(out, value_bytes(bytes_of(joined, size)));
}

static bool concatenate(struct call *call, const struct value *args, struct value *out)
{
    struct bytes parts[2];
    for (size_t i = 0; i < 2; i++) {
        struct value text = args[i];
        if (call->result_type == TYPE_TEXT &&
            !value_cast(call->context, call->argument_types[i], TYPE_TEXT, -1, CAST_EXPLICIT, args[i], &text))
            return false;
        parts[i] = value_view(text);
    }
    return join(call, parts, 2, out);
}

/* The variant is 1 if the first argument is a separator. */
static bool concat(struct call *call, const struct value *args, struct value *out)
{
    size_t first = (size_t)call->function->variant;
    if (first == 1 && args[0].null) return give(out, value_null());
    struct buf text = {0};
    bool ok = true, any = false;
    for (size_t i = first; i < call->argument_count && ok; i++) {
        if (args[i].null) continue;
        if (first == 1 && any) buf_put_bytes(&text, value_view(args[0]));
        any = true;
        ok = value_to_text(call->context, call->argument_types[i], args[i], &text) &&
             value_check_size(call->context, text.n);
    }
    return value_from_buf(call->context, ok, &text, out);
}

static bool length(struct call *call, const struct value *args, struct value *out)
{
    struct bytes text = value_view(args[0]);
    return give(out, value_int((int64_t)length_of(
                         call, call->argument_types[0] == TYPE_BPCHAR ? text_without_padding(text) : text)));
}

/* The variant is the number of units in a byte. */
static bool byte_length(struct call *call, const struct value *args, struct value *out)
{
    return integer_result(call->context, TYPE_INT4, (int64_t)args[0].n * call->function->variant, out);
}

static bool change_case(struct call *call, const struct value *args, struct value *out)
{
    uint8_t *text = arena_copy(call->context->arena, args[0].p, args[0].n);
    int wanted = call->function->variant;
    for (size_t i = 0; i < args[0].n; i++) {
        bool upper = wanted == TO_UPPER || (wanted == TO_CAPITALS &&
                                            (i == 0 || !(ascii_is_letter(text[i - 1]) || ascii_is_digit(text[i - 1]))));
        text[i] = upper ? ascii_upper(text[i]) : ascii_lower(text[i]);
    }
    return give(out, value_bytes(bytes_of(text, args[0].n)));
}

static bool substring(struct call *call, const struct value *args, struct value *out)
{
    struct bytes text = value_view(args[0]);
    int64_t start = args[1].i - 1;
    text = text_from(text, offset_of(call, text, start));
    if (call->argument_count > 2) {
        if (args[2].i < 0) return sql_fail(call->context->error, "22011", "negative substring length not allowed");
        text.n = offset_of(call, text, args[2].i + (start < 0 ? start : 0));
    }
    return give(out, value_bytes(text));
}

static bool overlay(struct call *call, const struct value *args, struct value *out)
{
    struct bytes text = value_view(args[0]), insert = value_view(args[1]);
    if (args[2].i <= 0) return sql_fail(call->context->error, "22011", "negative substring length not allowed");
    int64_t start = args[2].i - 1, count = call->argument_count > 3 ? args[3].i : (int64_t)length_of(call, insert);
    if (start + count >= INT32_MAX) return fail_integer_range(call->context, TYPE_INT4);
    struct bytes parts[] = {bytes_of(text.p, offset_of(call, text, start)), insert,
                            text_from(text, offset_of(call, text, start + count))};
    return join(call, parts, 3, out);
}

static bool position(struct call *call, const struct value *args, struct value *out)
{
    struct bytes text = value_view(args[0]);
    const uint8_t *found = find(text, value_view(args[1]));
    return give(
        out, value_int(found == NULL ? 0 : (int64_t)length_of(call, bytes_of(text.p, (size_t)(found - text.p))) + 1));
}

static bool starts_with(struct call *call, const struct value *args, struct value *out)
{
    return give(out,
                value_bool(args[0].n >= args[1].n && bytes_equal(bytes_of(args[0].p, args[1].n), value_view(args[1]))));
}

static bool left_part(struct call *call, const struct value *args, struct value *out)
{
    struct bytes text = value_view(args[0]);
    text.n = offset_of(call, text, args[1].i < 0 ? (int64_t)utf8_length(text) + args[1].i : args[1].i);
    return give(out, value_bytes(text));
}

static bool right_part(struct call *call, const struct value *args, struct value *out)
{
    struct bytes text = value_view(args[0]);
    return give(out,
                value_bytes(text_from(
                    text, offset_of(call, text, args[1].i < 0 ? -args[1].i : (int64_t)utf8_length(text) - args[1].i))));
}

static bool trim(struct call *call, const struct value *args, struct value *out)
{
    struct bytes text = value_view(args[0]), set = call->argument_count > 1 ? value_view(args[1]) : BYTES_LIT(" ");
    while ((call->function->variant & AT_START) != 0 && text.n > 0 && find(set, character_at(call, text, 0)) != NULL) {
        if (!sql_work(call->context, 8 + set.n)) return false;
        text = text_from(text, character_at(call, text, 0).n);
    }
    while ((call->function->variant & AT_END) != 0 && text.n > 0) {
        size_t last = is_binary(call) ? text.n - 1 : utf8_clip(text, text.n - 1).n;
        if (!sql_work(call->context, 8 + set.n)) return false;
        if (find(set, text_from(text, last)) == NULL) break;
        text.n = last;
    }
    return give(out, value_bytes(text));
}

/* `times` whole repetitions, and then the first `rest` bytes of one more. */
static bool repeated(struct call *call, struct bytes text, size_t times, size_t rest, struct bytes *out)
{
    size_t size = text.n * times + rest;
    if (!value_check_size(call->context, size)) return false;
    uint8_t *result = arena_alloc(call->context->arena, size);
    size_t done = text.n < size ? text.n : size;
    memcpy(result, text.p, done);
    for (; done < size; done *= 2) memcpy(result + done, result, done < size - done ? done : size - done);
    *out = bytes_of(result, size);
    return true;
}

static bool repeat(struct call *call, const struct value *args, struct value *out)
{
    struct bytes result;
    return repeated(call, value_view(args[0]), args[1].i < 0 ? 0 : (size_t)args[1].i, 0, &result) &&
           give(out, value_bytes(result));
}

static bool pad(struct call *call, const struct value *args, struct value *out)
{
    struct bytes text = value_view(args[0]), fill = call->argument_count > 2 ? value_view(args[2]) : BYTES_LIT(" ");
    int64_t missing = args[1].i - (int64_t)utf8_length(text);
    size_t fill_length = utf8_length(fill);
    if (missing <= 0 || fill_length == 0)
        return give(out, value_bytes(bytes_of(text.p, offset_of(call, text, args[1].i))));
    struct bytes parts[] = {text, text};
    return repeated(call, fill, (size_t)missing / fill_length, utf8_offset(fill, (size_t)missing % fill_length),
                    &parts[call->function->variant == AT_END]) &&
           join(call, parts, 2, out);
}

static bool replace(struct call *call, const struct value *args, struct value *out)
{
    struct bytes text = value_view(args[0]), from = value_view(args[1]);
    struct buf result = {0};
    bool ok = true;
    for (const uint8_t *found; from.n != 0 && ok && (found = find(text, from)) != NULL;) {
        size_t before = (size_t)(found - text.p);
        buf_put(&result, text.p, before);
        buf_put_bytes(&result, value_view(args[2]));
        text = text_from(text, before + from.n);
        ok = value_check_size(call->context, result.n);
    }
    buf_put_bytes(&result, text);
    return value_from_buf(call->context, ok, &result, out);
}

static bool translate(struct call *call, const struct value *args, struct value *out)
{
    struct bytes text = value_view(args[0]), from = value_view(args[1]), to = value_view(args[2]);
    struct buf result = {0};
    bool ok = true;
    for (size_t at = 0; at < text.n && ok; at += utf8_width(text.p[at])) {
        struct bytes character = character_at(call, text, at);
        const uint8_t *found = find(from, character);
        if (found != NULL) {
            size_t offset = utf8_offset(to, utf8_length(bytes_of(from.p, (size_t)(found - from.p))));
            character = offset < to.n ? character_at(call, to, offset) : BYTES_LIT("");
        }
        buf_put_bytes(&result, character);
        ok = sql_work(call->context, 8 + from.n + to.n);
    }
    return value_from_buf(call->context, ok, &result, out);
}

static bool reverse(struct call *call, const struct value *args, struct value *out)
{
    struct bytes text = value_view(args[0]);
    uint8_t *result = arena_alloc(call->context->arena, text.n);
    for (size_t at = 0, width; at < text.n; at += width) {
        width = utf8_width(text.p[at]);
        memcpy(result + text.n - at - width, text.p + at, width);
    }
    return give(out, value_bytes(bytes_of(result, text.n)));
}

/* Gives the field at `*position`, which is past the text's end after the last. A NULL delimiter splits characters. */
static struct bytes take_field(struct bytes text, struct value delimiter, size_t *position)
{
    struct bytes rest = text_from(text, *position);
    const uint8_t *found = delimiter.null || delimiter.n == 0 ? NULL : find(rest, value_view(delimiter));
    if (delimiter.null && utf8_width(rest.p[0]) < rest.n) found = rest.p + utf8_width(rest.p[0]);
    if (found != NULL) rest.n = (size_t)(found - rest.p);
    *position += rest.n + (found == NULL ? 1 : delimiter.null ? 0 : delimiter.n);
    return rest;
}

static bool split_part(struct call *call, const struct value *args, struct value *out)
{
    struct bytes text = value_view(args[0]), field = {0};
    int64_t wanted = args[2].i;
    if (wanted == 0) return sql_fail(call->context->error, "22023", "field position must not be zero");
    if (wanted < 0) {
        wanted++;
        for (size_t at = 0; at <= text.n; wanted++) take_field(text, args[1], &at);
    }
    for (size_t at = 0; wanted > 0 && at <= text.n; wanted--) field = take_field(text, args[1], &at);
    return give(out, wanted == 0 ? value_bytes(field) : value_string(""));
}

static struct value field_or_null(const struct call *call, const struct value *args, size_t *position)
{
    struct bytes field = take_field(value_view(args[0]), args[1], position);
    return call->argument_count > 2 && !args[2].null && bytes_equal(field, value_view(args[2])) ? value_null()
                                                                                                : value_bytes(field);
}

static bool string_to_array(struct call *call, const struct value *args, struct value *out)
{
    if (args[0].null) return give(out, value_null());
    struct value *fields = NULL;
    size_t count = 0;
    for (size_t at = 0; args[0].n != 0 && at <= args[0].n; count++) {
        if (!value_check_size(call->context, count * sizeof *fields)) return false;
        fields = arena_grow(call->context->arena, fields, count, sizeof *fields);
        fields[count] = field_or_null(call, args, &at);
    }
    return array_make(call->context, TYPE_TEXT, fields, count, out);
}

static bool string_to_table(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    size_t at = (size_t)state->position;
    if (args[0].null || args[0].n == 0 || at > args[0].n) return end_of_set(state);
    *row = field_or_null(call, args, &at);
    state->position = (int64_t)at;
    return true;
}

static bool code_of_character(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_int(args[0].n == 0 ? 0 : utf8_decode(args[0].p)));
}

static bool character_of_code(struct call *call, const struct value *args, struct value *out)
{
    int64_t code = args[0].i;
    if (code < 0) return sql_fail(call->context->error, "22023", "character number must be positive");
    if (code == 0) return sql_fail(call->context->error, "54000", "null character not permitted");
    if (code > 0x10ffff || (code >= 0xd800 && code <= 0xdfff))
        return sql_fail(call->context->error, "54000", "requested character not valid for encoding: %" PRId64, code);
    struct buf text = {0};
    utf8_encode((uint32_t)code, &text);
    return value_from_buf(call->context, true, &text, out);
}

static bool to_hex(struct call *call, const struct value *args, struct value *out)
{
    uint64_t bits = call->argument_types[0] == TYPE_INT4 ? (uint32_t)args[0].i : (uint64_t)args[0].i;
    return give(out, value_string(arena_printf(call->context->arena, "%" PRIx64, bits)));
}

/* Appends text as format's %s, %I or %L does. */
static bool put_quoted(struct call *call, int style, struct value text, struct buf *out)
{
    if (style == 'I' && text.null)
        return sql_fail(call->context->error, "22004", "null values cannot be formatted as an SQL identifier");
    if (text.null) buf_put_text(out, style == 'L' ? "NULL" : "");
    else if (style == 'I') sql_quote_identifier(value_view(text), out);
    else if (style == 'L') sql_quote_literal(value_view(text), out);
    else buf_put_bytes(out, value_view(text));
    return true;
}

static bool quote(struct call *call, const struct value *args, struct value *out)
{
    struct buf result = {0};
    struct value text;
    bool ok = value_cast(call->context, call->argument_types[0], TYPE_TEXT, -1, CAST_EXPLICIT, args[0], &text) &&
              put_quoted(call, call->function->variant, text, &result);
    return value_from_buf(call->context, ok, &result, out);
}

struct formatter {
    struct call *call;
    const struct value *args;
    char *at;
    size_t next_argument;
    struct buf result;
};

/* Reads "n$" if it is there. Returns 0 if not. */
static size_t read_argument_number(struct formatter *formatter)
{
    size_t digits = strspn(formatter->at, "0123456789");
    if (digits == 0 || formatter->at[digits] != '$') return 0;
    size_t number = strtoul(formatter->at, NULL, 10);
    formatter->at += digits + 1;
    return number != 0 ? number : SIZE_MAX;
}

static bool take_argument(struct formatter *formatter, size_t number, struct value *out_text)
{
    struct call *call = formatter->call;
    if (number == 0) number = formatter->next_argument;
    if (number >= call->argument_count)
        return sql_fail(call->context->error, "22023", "too few arguments for format()");
    formatter->next_argument = number + 1;
    if (formatter->args[number].null) return give(out_text, value_null());
    struct buf text = {0};
    return value_from_buf(call->context,
                          value_to_text(call->context, call->argument_types[number], formatter->args[number], &text),
                          &text, out_text);
}

/* %[n$][-][width]type, after the percent sign. */
static bool format_specifier(struct formatter *formatter)
{
    struct call *call = formatter->call;
    size_t number = read_argument_number(formatter), dashes = strspn(formatter->at, "-");
    struct value width = value_int(0), text;
    formatter->at += dashes;
    if (*formatter->at == '*') {
        formatter->at++;
        if (!take_argument(formatter, read_argument_number(formatter), &text) ||
            !value_cast(call->context, TYPE_TEXT, TYPE_INT4, -1, CAST_EXPLICIT, text, &width))
            return false;
    } else if (ascii_is_digit(*formatter->at)) {
        width.i = strtol(formatter->at, &formatter->at, 10);
    }
    char style = *formatter->at++;
    if (style != 's' && style != 'I' && style != 'L')
        return sql_fail(call->context->error, "22023", "%s format() type specifier",
                        style == '\0' ? "unterminated" : "unrecognized");
    struct buf quoted = {0};
    if (!take_argument(formatter, number, &text) ||
        !value_from_buf(call->context, put_quoted(call, style, text, &quoted), &quoted, &text))
        return false;
    size_t length = utf8_length(value_view(text)), wanted = (size_t)labs(width.i),
           padding = wanted > length ? wanted - length : 0;
    if (!value_check_size(call->context, padding + text.n + formatter->result.n)) return false;
    uint8_t *field = memset(buf_extend(&formatter->result, padding + text.n), ' ', padding + text.n);
    memcpy(field + (dashes > 0 || width.i < 0 ? 0 : padding), value_view(text).p, text.n);
    return true;
}

static bool format(struct call *call, const struct value *args, struct value *out)
{
    if (args[0].null) return give(out, value_null());
    struct formatter formatter = {call, args, arena_string(call->context->arena, value_view(args[0])), 1, {0}};
    bool ok = true;
    while (ok && *formatter.at != '\0') {
        char c = *formatter.at++;
        if (c == '%' && *formatter.at != '%') {
            ok = format_specifier(&formatter);
            continue;
        }
        formatter.at += c == '%';
        buf_put_u8(&formatter.result, (uint8_t)c);
    }
    return value_from_buf(call->context, ok, &formatter.result, out);
}

const struct function text_functions[] = {
    SQL_OPERATOR("||", concatenate, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT)),
    SQL_OPERATOR("||", concatenate, TYPE_BYTEA, (TYPE_BYTEA, TYPE_BYTEA)),
    SQL_OPERATOR("||", concatenate, TYPE_TEXT, (TYPE_TEXT, TYPE_ANYNONARRAY)),
    SQL_OPERATOR("||", concatenate, TYPE_TEXT, (TYPE_ANYNONARRAY, TYPE_TEXT)),
    SQL_FUNCTION("concat", concat, TYPE_TEXT, (TYPE_ANY),
                 .flags = FUNCTION_TAKES_NULL | FUNCTION_VARIADIC | FUNCTION_STABLE),
    SQL_FUNCTION("concat_ws", concat, TYPE_TEXT, (TYPE_TEXT, TYPE_ANY),
                 .flags = FUNCTION_TAKES_NULL | FUNCTION_VARIADIC | FUNCTION_STABLE, .variant = 1),
    SQL_FUNCTION("length", length, TYPE_INT4, (TYPE_TEXT)),
    SQL_FUNCTION("length", length, TYPE_INT4, (TYPE_BPCHAR)),
    SQL_FUNCTION("length", length, TYPE_INT4, (TYPE_BYTEA)),
    SQL_FUNCTION("char_length", length, TYPE_INT4, (TYPE_TEXT)),
    SQL_FUNCTION("char_length", length, TYPE_INT4, (TYPE_BPCHAR)),
    SQL_FUNCTION("character_length", length, TYPE_INT4, (TYPE_TEXT)),
    SQL_FUNCTION("character_length", length, TYPE_INT4, (TYPE_BPCHAR)),
    SQL_FUNCTION("octet_length", byte_length, TYPE_INT4, (TYPE_TEXT), .variant = 1),
    SQL_FUNCTION("octet_length", byte_length, TYPE_INT4, (TYPE_BPCHAR), .variant = 1),
    SQL_FUNCTION("octet_length", byte_length, TYPE_INT4, (TYPE_BYTEA), .variant = 1),
    SQL_FUNCTION("bit_length", byte_length, TYPE_INT4, (TYPE_TEXT), .variant = 8),
    SQL_FUNCTION("bit_length", byte_length, TYPE_INT4, (TYPE_BYTEA), .variant = 8),
    SQL_FUNCTION("lower", change_case, TYPE_TEXT, (TYPE_TEXT), .variant = TO_LOWER),
    SQL_FUNCTION("upper", change_case, TYPE_TEXT, (TYPE_TEXT), .variant = TO_UPPER),
    SQL_FUNCTION("initcap", change_case, TYPE_TEXT, (TYPE_TEXT), .variant = TO_CAPITALS),
    SQL_FUNCTION("substring", substring, TYPE_TEXT, (TYPE_TEXT, TYPE_INT4)),
    SQL_FUNCTION("substring", substring, TYPE_TEXT, (TYPE_TEXT, TYPE_INT4, TYPE_INT4)),
    SQL_FUNCTION("substring", substring, TYPE_BYTEA, (TYPE_BYTEA, TYPE_INT4)),
    SQL_FUNCTION("substring", substring, TYPE_BYTEA, (TYPE_BYTEA, TYPE_INT4, TYPE_INT4)),
    SQL_FUNCTION("substr", substring, TYPE_TEXT, (TYPE_TEXT, TYPE_INT4)),
    SQL_FUNCTION("substr", substring, TYPE_TEXT, (TYPE_TEXT, TYPE_INT4, TYPE_INT4)),
    SQL_FUNCTION("substr", substring, TYPE_BYTEA, (TYPE_BYTEA, TYPE_INT4)),
    SQL_FUNCTION("substr", substring, TYPE_BYTEA, (TYPE_BYTEA, TYPE_INT4, TYPE_INT4)),
    SQL_FUNCTION("overlay", overlay, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT, TYPE_INT4)),
    SQL_FUNCTION("overlay", overlay, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT, TYPE_INT4, TYPE_INT4)),
    SQL_FUNCTION("overlay", overlay, TYPE_BYTEA, (TYPE_BYTEA, TYPE_BYTEA, TYPE_INT4)),
    SQL_FUNCTION("overlay", overlay, TYPE_BYTEA, (TYPE_BYTEA, TYPE_BYTEA, TYPE_INT4, TYPE_INT4)),
    SQL_FUNCTION("position", position, TYPE_INT4, (TYPE_TEXT, TYPE_TEXT)),
    SQL_FUNCTION("position", position, TYPE_INT4, (TYPE_BYTEA, TYPE_BYTEA)),
    SQL_FUNCTION("strpos", position, TYPE_INT4, (TYPE_TEXT, TYPE_TEXT)),
    SQL_FUNCTION("starts_with", starts_with, TYPE_BOOL, (TYPE_TEXT, TYPE_TEXT)),
    SQL_OPERATOR("^@", starts_with, TYPE_BOOL, (TYPE_TEXT, TYPE_TEXT)),
    SQL_FUNCTION("left", left_part, TYPE_TEXT, (TYPE_TEXT, TYPE_INT4)),
    SQL_FUNCTION("right", right_part, TYPE_TEXT, (TYPE_TEXT, TYPE_INT4)),
    SQL_FUNCTION("btrim", trim, TYPE_TEXT, (TYPE_TEXT), .variant = AT_START | AT_END),
    SQL_FUNCTION("btrim", trim, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT), .variant = AT_START | AT_END),
    SQL_FUNCTION("btrim", trim, TYPE_BYTEA, (TYPE_BYTEA, TYPE_BYTEA), .variant = AT_START | AT_END),
    SQL_FUNCTION("ltrim", trim, TYPE_TEXT, (TYPE_TEXT), .variant = AT_START),
    SQL_FUNCTION("ltrim", trim, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT), .variant = AT_START),
    SQL_FUNCTION("ltrim", trim, TYPE_BYTEA, (TYPE_BYTEA, TYPE_BYTEA), .variant = AT_START),
    SQL_FUNCTION("rtrim", trim, TYPE_TEXT, (TYPE_TEXT), .variant = AT_END),
    SQL_FUNCTION("rtrim", trim, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT), .variant = AT_END),
    SQL_FUNCTION("rtrim", trim, TYPE_BYTEA, (TYPE_BYTEA, TYPE_BYTEA), .variant = AT_END),
    SQL_FUNCTION("lpad", pad, TYPE_TEXT, (TYPE_TEXT, TYPE_INT4), .variant = AT_START),
    SQL_FUNCTION("lpad", pad, TYPE_TEXT, (TYPE_TEXT, TYPE_INT4, TYPE_TEXT), .variant = AT_START),
    SQL_FUNCTION("rpad", pad, TYPE_TEXT, (TYPE_TEXT, TYPE_INT4), .variant = AT_END),
    SQL_FUNCTION("rpad", pad, TYPE_TEXT, (TYPE_TEXT, TYPE_INT4, TYPE_TEXT), .variant = AT_END),
    SQL_FUNCTION("repeat", repeat, TYPE_TEXT, (TYPE_TEXT, TYPE_INT4)),
    SQL_FUNCTION("replace", replace, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT, TYPE_TEXT)),
    SQL_FUNCTION("translate", translate, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT, TYPE_TEXT)),
    SQL_FUNCTION("reverse", reverse, TYPE_TEXT, (TYPE_TEXT)),
    SQL_FUNCTION("split_part", split_part, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT, TYPE_INT4)),
    SQL_FUNCTION("string_to_array", string_to_array, TYPE_TEXT_ARRAY, (TYPE_TEXT, TYPE_TEXT),
                 .flags = FUNCTION_TAKES_NULL),
    SQL_FUNCTION("string_to_array", string_to_array, TYPE_TEXT_ARRAY, (TYPE_TEXT, TYPE_TEXT, TYPE_TEXT),
                 .flags = FUNCTION_TAKES_NULL),
    SQL_SET("string_to_table", string_to_table, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT), .flags = FUNCTION_TAKES_NULL),
    SQL_SET("string_to_table", string_to_table, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT, TYPE_TEXT),
            .flags = FUNCTION_TAKES_NULL),
    SQL_FUNCTION("ascii", code_of_character, TYPE_INT4, (TYPE_TEXT)),
    SQL_FUNCTION("chr", character_of_code, TYPE_TEXT, (TYPE_INT4)),
    SQL_FUNCTION("to_hex", to_hex, TYPE_TEXT, (TYPE_INT4)),
    SQL_FUNCTION("to_hex", to_hex, TYPE_TEXT, (TYPE_INT8)),
    SQL_FUNCTION("quote_ident", quote, TYPE_TEXT, (TYPE_TEXT), .variant = 'I'),
    SQL_FUNCTION("quote_literal", quote, TYPE_TEXT, (TYPE_TEXT), .variant = 'L'),
    SQL_FUNCTION("quote_literal", quote, TYPE_TEXT, (TYPE_ANYELEMENT), .variant = 'L'),
    SQL_FUNCTION("quote_nullable", quote, TYPE_TEXT, (TYPE_TEXT), .flags = FUNCTION_TAKES_NULL, .variant = 'L'),
    SQL_FUNCTION("quote_nullable", quote, TYPE_TEXT, (TYPE_ANYELEMENT), .flags = FUNCTION_TAKES_NULL, .variant = 'L'),
    SQL_FUNCTION("format", format, TYPE_TEXT, (TYPE_TEXT), .flags = FUNCTION_TAKES_NULL | FUNCTION_STABLE),
    SQL_FUNCTION("format", format, TYPE_TEXT, (TYPE_TEXT, TYPE_ANY),
                 .flags = FUNCTION_TAKES_NULL | FUNCTION_STABLE | FUNCTION_VARIADIC),
    {0},
};
