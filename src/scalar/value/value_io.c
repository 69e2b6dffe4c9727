/* value_io.c - the text and binary formats of the PostgreSQL protocol, by type.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "base/hex.h"
#include "scalar/value/charset.h"
#include "scalar/value/composite.h"
#include "scalar/value/datetime.h"
#include "scalar/value/jsonb.h"
#include "scalar/value/number_forms.h"
#include "scalar/value/numeric.h"
#include "scalar/value/text_style.h"
#include "scalar/value/type_io.h"
#include "scalar/value/value_internal.h"

enum { WIRE_FAMILY_IPV4 = 2, WIRE_FAMILY_IPV6 = 3, WIRE_JSONB_VERSION = 1 };

static bool enum_parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    struct enum_type found;
    if (!enum_find(context, type, &found)) return false;
    for (size_t i = 0; i < found.label_count; i++) {
        if (!bytes_equal(text, bytes_str(found.labels[i].name))) continue;
        *out = value_float(found.labels[i].order);
        return true;
    }
    return sql_fail(context->error, "22P02", "invalid input value for enum %s: \"%.*s\"", found.name, SHOWN(text));
}

static bool enum_format(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    struct enum_type found;
    if (!enum_find(context, type, &found)) return false;
    for (size_t i = 0; i < found.label_count; i++) {
        if (found.labels[i].order != value.f) continue;
        buf_put_text(out, found.labels[i].name);
        return true;
    }
    return sql_fail(context->error, "22P03", "invalid internal value for enum %s", found.name);
}

static bool object_parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    uint32_t oid = 0;
    if (text.n != 0 && ascii_is_digit(text.p[0]) && ascii_is_digit(text.p[text.n - 1]))
        return integer_parse(context, TYPE_OID, text, out);
    if (!bytes_equal(text, BYTES_LIT("-"))) {
        if (context->hooks == NULL || context->hooks->object_oid == NULL)
            return sql_unsupported(context->error, "looking up a name here");
        if (!context->hooks->object_oid(context, type, text, &oid)) return false;
    }
    *out = value_int(oid);
    return true;
}

static void object_format(struct sql_context *context, uint32_t type, uint32_t oid, struct buf *out)
{
    const char *name = oid != 0 ? NULL : type == TYPE_REGOPER || type == TYPE_REGOPERATOR ? "0" : "-";
    if (name == NULL && context->hooks != NULL && context->hooks->object_name != NULL)
        name = context->hooks->object_name(context, type, oid);
    if (name != NULL) buf_put_text(out, name);
    else integer_format(oid, out);
}

/* The first byte, or one written as \ooo. */
static bool char_parse(struct sql_context *context, struct bytes text, struct value *out)
{
    bool is_octal = text.n == 4 && text.p[0] == '\\';
    unsigned code = 0;
    for (size_t i = 1; is_octal && i < text.n; i++) {
        is_octal = text.p[i] >= '0' && text.p[i] <= '7';
        code = code * 8 + (text.p[i] & 7u);
    }
    uint8_t byte = (uint8_t)code;
    if (is_octal && byte > 127) return sql_unsupported(context->error, "a \"char\" beyond ASCII");
    *out = is_octal ? value_copy(context->arena, value_bytes(bytes_of(&byte, byte != 0)))
                    : value_bytes(utf8_clip(text, 1));
    return true;
}

/* The forms that came with PostgreSQL 16 stay errors whichever version is announced. Programs rely on the error, and the cast is
 * immutable: an index or a constraint can't accept a text in one session and refuse it in another. */
static bool number_parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    if (type == TYPE_NUMERIC ? numeric_parse(context, text, out) : integer_parse(context, type, text, out)) return true;
    struct bytes number = text_trim(text);
    struct buf plain = {0};
    bool has_sign = number.n != 0 && (number.p[0] == '-' || number.p[0] == '+');
    enum number_form form = number_rewrite(text_from(number, has_sign), &plain);
    buf_deinit(&plain);
    return form != NUMBER_OTHER &&
           sql_hint(context->error, "A number can have 0x, 0o, 0b or underscores only as a literal without quotes.");
}

static bool parse(struct sql_context *context, uint32_t type, int32_t modifier, struct bytes text, struct value *out)
{
    *out = value_bytes(text);
    switch (type) {
    case TYPE_BOOL: return bool_parse(context, text, out);
    case TYPE_INT2:
    case TYPE_INT4:
    case TYPE_INT8:
    case TYPE_NUMERIC: return number_parse(context, type, text, out);
    case TYPE_OID:
    case TYPE_XID:
    case TYPE_CID: return integer_parse(context, type, text, out);
    case TYPE_FLOAT4:
    case TYPE_FLOAT8: return float_parse(context, type, text, out);
    case TYPE_NAME: *out = value_bytes(utf8_clip(text, SQL_NAME_MAX)); return true;
    case TYPE_VOID: *out = value_string(""); return true;
    case TYPE_CHAR: return char_parse(context, text, out);
    case TYPE_BYTEA: return bytea_parse(context, text, out);
    case TYPE_UUID: return uuid_parse_text(context, text, out);
    case TYPE_INET:
    case TYPE_CIDR: return inet_parse(context, type, text, out);
    case TYPE_DATE:
    case TYPE_TIME:
    case TYPE_TIMETZ:
    case TYPE_TIMESTAMP:
    case TYPE_TIMESTAMPTZ: return datetime_parse(context, type, text, out);
    case TYPE_INTERVAL: return interval_parse(context, text, modifier, out);
    case TYPE_JSON: return json_validate(context, text);
    case TYPE_JSONB: return jsonb_parse(context, text, out);
    case TYPE_RECORD: return sql_fail(context->error, "0A000", "input of anonymous composite types is not implemented");
    default: break;
    }
    const struct type_io *io = type_io_of(type);
    if (io != NULL) return io->parse(context, type, text, out);
    if (type_is_composite(type)) return composite_parse(context, type, text, out);
    if (type_is_enum(type)) return enum_parse(context, type, text, out);
    if (type_is_object_name(type)) return object_parse(context, type, text, out);
    if (type_is_array(type)) return array_parse(context, type, modifier, text, out);
    if (type_representation(type) == REPR_BYTES || type == TYPE_BPCHAR) return true;
    return sql_fail(context->error, "0A000", "cannot accept a value of type %s", type_format(context, type, -1));
}

bool value_from_text(struct sql_context *context, uint32_t type, int32_t modifier, struct bytes text, struct value *out)
{
    if (text.n == 0) text = BYTES_LIT("");
    if (text.n > VALUE_BYTES_MAX) return value_check_size(context, text.n);
    return sql_check_utf8(text, context->error) && parse(context, type, modifier_declared(modifier), text, out) &&
           (modifier == -1 || value_apply_modifier(context, type, modifier, CAST_ASSIGNMENT, *out, out));
}

bool value_to_text(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    switch (type) {
    case TYPE_BOOL: buf_put_u8(out, value.i != 0 ? 't' : 'f'); return true;
    case TYPE_FLOAT4:
    case TYPE_FLOAT8: float_format(type, value.f, context->extra_float_digits, out); return true;
    case TYPE_BYTEA:
        if (text_style_format(context, type, value, out)) return true;
        buf_put_text(out, "\\x");
        hex_encode(value_view(value), out);
        return true;
    case TYPE_UUID: uuid_format(value, out); return true;
    case TYPE_INET:
    case TYPE_CIDR: {
        struct inet inet = inet_of(value);
        inet_format(inet, type == TYPE_CIDR || inet.bits != inet.size * 8, out);
        return true;
    }
    case TYPE_DATE:
    case TYPE_TIME:
    case TYPE_TIMETZ:
    case TYPE_TIMESTAMP:
    case TYPE_TIMESTAMPTZ:
        if (!text_style_format(context, type, value, out)) datetime_format(context, type, value, false, out);
        return true;
    default: break;
    }
    const struct type_io *io = type_io_of(type);
    if (io != NULL && io->format != NULL) return io->format(context, type, value, out);
    switch (type_representation(type)) {
    case REPR_INTEGER:
        if (type_is_object_name(type)) object_format(context, type, (uint32_t)value.i, out);
        else integer_format(value.i, out);
        break;
    case REPR_NUMERIC: numeric_format(value, out); break;
    case REPR_INTERVAL:
        if (!text_style_format(context, TYPE_INTERVAL, value, out)) interval_format(interval_of(value), out);
        break;
    case REPR_FLOAT: return enum_format(context, type, value, out);
    case REPR_JSONB: return jsonb_format(context, value_view(value), out);
    case REPR_ARRAY: return array_format(context, type, value, out);
    case REPR_RECORD: return record_format(context, value, out);
    default: buf_put(out, value.p, value.n); break;
    }
    return true;
}

const char *value_describe(struct sql_context *context, uint32_t type, struct value value)
{
    if (value.null) return "null";
    struct sql_error ignored;
    struct sql_context quiet = *context;
    quiet.error = &ignored;
    struct buf text = {0};
    const char *result = value_to_text(&quiet, type, value, &text) ? arena_string(context->arena, buf_view(&text))
                                                                   : "?";
    buf_deinit(&text);
    return result;
}

bool value_from_number_literal(struct sql_context *context, const char *text, uint32_t *out_type, struct value *out)
{
    if (!numeric_parse(context, bytes_str(text), out)) return false;
    if (out->n != 0 || strpbrk(text, ".eE") != NULL) *out_type = TYPE_NUMERIC;
    else *out_type = out->i == (int32_t)out->i ? TYPE_INT4 : TYPE_INT8;
    return true;
}

/* ---- binary ---- */

static bool fail_binary(struct sql_context *context, uint32_t type)
{
    return sql_fail(context->error, "22P03", "incorrect binary data format for type %s",
                    type_format(context, type, -1));
}

static bool receive_time(struct sql_context *context, uint32_t type, struct reader *in, struct value *out)
{
    int64_t time_us = (int64_t)reader_be64(in), west_s = type == TYPE_TIMETZ ? (int32_t)reader_be32(in) : 0;
    if (time_us < 0 || time_us > DAY_US) return sql_fail(context->error, "22008", "time out of range");
    if (labs(west_s) >= ZONE_OFFSET_LIMIT_S)
        return sql_fail(context->error, "22009", "time zone displacement out of range");
    *out = type == TYPE_TIME ? value_int(time_us) : timetz_value(time_us, (int32_t)-west_s);
    return true;
}

static bool receive_inet(struct sql_context *context, uint32_t type, struct reader *in, struct value *out)
{
    struct inet inet = {.size = reader_u8(in) == WIRE_FAMILY_IPV4 ? 4 : 16};
    inet.bits = reader_u8(in);
    reader_u8(in); /* whether it is a cidr */
    if (reader_u8(in) != inet.size || inet.bits > inet.size * 8) return fail_binary(context, type);
    reader_take(in, inet.address, inet.size);
    *out = inet_value(context->arena, type == TYPE_CIDR ? inet_masked(inet, inet.bits) : inet);
    return true;
}

static bool receive_text(struct sql_context *context, uint32_t type, struct reader *in, struct value *out)
{
    struct bytes text = reader_bytes(in, reader_left(in));
    return (!charset_converts(context->client_charset) || client_text_receive(context, &text)) &&
           value_from_text(context, type, -1, text, out);
}

static bool send_text(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    size_t start = out->n;
    return value_to_text(context, type, value, out) && client_text_send(context, out, start);
}

static bool receive(struct sql_context *context, uint32_t type, struct reader *in, struct value *out)
{
    switch (type) {
    case TYPE_BOOL: *out = value_bool(reader_u8(in) != 0); return true;
    case TYPE_INT2: *out = value_int((int16_t)reader_be16(in)); return true;
    case TYPE_INT4: *out = value_int((int32_t)reader_be32(in)); return true;
    case TYPE_INT8:
    case TYPE_FLOAT8: *out = value_int((int64_t)reader_be64(in)); return true;
    case TYPE_FLOAT4: {
        uint32_t bits = reader_be32(in);
        float single;
        memcpy(&single, &bits, sizeof single);
        *out = value_float(single);
        return true;
    }
    case TYPE_NUMERIC: return numeric_receive(context, in, out);
    case TYPE_BYTEA: *out = value_bytes(reader_bytes(in, reader_left(in))); return true;
    case TYPE_CHAR: {
        struct bytes byte = reader_bytes(in, 1);
        *out = value_bytes(bytes_of(byte.p, byte.n != 0 && byte.p[0] != 0));
        return sql_check_utf8(value_view(*out), context->error);
    }
    case TYPE_UUID: *out = value_bytes(reader_bytes(in, 16)); return true;
    case TYPE_INET:
    case TYPE_CIDR: return receive_inet(context, type, in, out);
    case TYPE_DATE:
        *out = value_int((int32_t)reader_be32(in));
        return !date_is_finite(out->i) || date_result(context, out->i, out);
    case TYPE_TIMESTAMP:
    case TYPE_TIMESTAMPTZ:
        *out = value_int((int64_t)reader_be64(in));
        return !timestamp_is_finite(out->i) || timestamp_result(context, out->i, out);
    case TYPE_TIME:
    case TYPE_TIMETZ: return receive_time(context, type, in, out);
    case TYPE_INTERVAL: {
        int64_t time_us = (int64_t)reader_be64(in);
        int32_t days = (int32_t)reader_be32(in), months = (int32_t)reader_be32(in);
        return interval_result(context, months, days, time_us, out);
    }
    default: break;
    }
    const struct type_io *io = type_io_of(type);
    if (io != NULL && io->receive != NULL) return io->receive(context, type, in, out);
    if (io != NULL) return receive_text(context, type, in, out);
    if (type_is_composite(type)) return composite_receive(context, type, in, out);
    if (type_is_array(type)) return array_receive(context, type, in, out);
    if (type_representation(type) == REPR_INTEGER) {
        *out = value_int(reader_be32(in));
        return true;
    }
    if (type == TYPE_JSONB && reader_u8(in) != WIRE_JSONB_VERSION) return fail_binary(context, type);
    return receive_text(context, type, in, out);
}

bool value_from_binary(struct sql_context *context, uint32_t type, int32_t modifier, struct bytes data,
                       struct value *out)
{
    struct reader in = reader_of(data);
    if (data.n > VALUE_BYTES_MAX) return value_check_size(context, data.n);
    if (!receive(context, type, &in, out)) return false;
    if (in.failed) return sql_fail(context->error, "08P01", "insufficient data left in message");
    if (!reader_done(&in)) return fail_binary(context, type);
    return modifier == -1 || value_apply_modifier(context, type, modifier, CAST_ASSIGNMENT, *out, out);
}

bool value_to_binary(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    switch (type) {
    case TYPE_BOOL: buf_put_u8(out, value.i != 0); return true;
    case TYPE_INT2: buf_put_be16(out, (uint16_t)value.i); return true;
    case TYPE_INT8:
    case TYPE_FLOAT8:
    case TYPE_TIME:
    case TYPE_TIMESTAMP:
    case TYPE_TIMESTAMPTZ: buf_put_be64(out, (uint64_t)value.i); return true;
    case TYPE_FLOAT4: {
        float single = (float)value.f;
        buf_put_be32(out, get_u32((const uint8_t *)&single));
        return true;
    }
    case TYPE_TIMETZ:
        buf_put_be64(out, (uint64_t)timetz_time(value));
        buf_put_be32(out, (uint32_t)-timetz_offset(value));
        return true;
    case TYPE_INTERVAL: {
        struct interval interval = interval_of(value);
        buf_put_be64(out, (uint64_t)interval.time_us);
        buf_put_be32(out, (uint32_t)interval.days);
        buf_put_be32(out, (uint32_t)interval.months);
        return true;
    }
    case TYPE_INET:
    case TYPE_CIDR: {
        struct inet inet = inet_of(value);
        uint8_t header[] = {inet.size == 4 ? WIRE_FAMILY_IPV4 : WIRE_FAMILY_IPV6, inet.bits, type == TYPE_CIDR,
                            inet.size};
        buf_put(out, header, sizeof header);
        buf_put(out, inet.address, inet.size);
        return true;
    }
    case TYPE_CHAR: buf_put_u8(out, value_view(value).p[0]); return true;
    default: break;
    }
    const struct type_io *io = type_io_of(type);
    if (io != NULL) return (io->send != NULL ? io->send : send_text)(context, type, value, out);
    switch (type_representation(type)) {
    case REPR_INTEGER: buf_put_be32(out, (uint32_t)value.i); return true;
    case REPR_NUMERIC: numeric_send(value, out); return true;
    case REPR_FLOAT: return send_text(context, type, value, out);
    case REPR_JSONB: buf_put_u8(out, WIRE_JSONB_VERSION); return send_text(context, type, value, out);
    case REPR_ARRAY: return array_send(context, value, out);
    case REPR_RECORD: return record_send(context, type, value, out);
    default:
        buf_put(out, value.p, value.n);
        return type == TYPE_BYTEA || type == TYPE_UUID || client_text_send(context, out, out->n - value.n);
    }
}
