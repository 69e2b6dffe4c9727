/* cast.c - which casts exist, and how each converts.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>

#include "scalar/value/added_types.h"
#include "scalar/value/array.h"
#include "scalar/value/composite.h"
#include "scalar/value/datetime.h"
#include "scalar/value/jsonb.h"
#include "scalar/value/numeric.h"
#include "scalar/value/range.h"
#include "scalar/value/type_io.h"
#include "scalar/value/value_internal.h"
#include "scalar/value/vector.h"

enum { NO_CAST = CAST_EXPLICIT + 1 };

/* The number types from 1, narrowest first; 0 for other types. */
static int number_rank(uint32_t type)
{
    switch (type) {
    case TYPE_INT2: return 1;
    case TYPE_INT4: return 2;
    case TYPE_INT8: return 3;
    case TYPE_NUMERIC: return 4;
    case TYPE_FLOAT4: return 5;
    case TYPE_FLOAT8: return 6;
    default: return 0;
    }
}

static bool is_string(uint32_t type)
{
    return type == TYPE_TEXT || type == TYPE_VARCHAR || type == TYPE_BPCHAR || type == TYPE_NAME || type == TYPE_CITEXT;
}
static bool is_oid(uint32_t type)
{
    return type == TYPE_OID || type == TYPE_REGCONFIG || type == TYPE_REGDICTIONARY || type_is_object_name(type);
}

/* The casts that follow no rule. */
static const struct {
    uint32_t from, to;
    enum cast_context where;
} listed_casts[] = {
    {TYPE_INT4, TYPE_BOOL, CAST_EXPLICIT},
    {TYPE_BOOL, TYPE_INT4, CAST_EXPLICIT},
    {TYPE_CHAR, TYPE_TEXT, CAST_IMPLICIT},
    {TYPE_TEXT, TYPE_CHAR, CAST_ASSIGNMENT},
    {TYPE_VARCHAR, TYPE_CHAR, CAST_ASSIGNMENT},
    {TYPE_BPCHAR, TYPE_CHAR, CAST_ASSIGNMENT},
    {TYPE_CHAR, TYPE_INT4, CAST_EXPLICIT},
    {TYPE_INT4, TYPE_CHAR, CAST_EXPLICIT},
    {TYPE_NAME, TYPE_VARCHAR, CAST_ASSIGNMENT},
    {TYPE_NAME, TYPE_BPCHAR, CAST_ASSIGNMENT},
    {TYPE_TEXT, TYPE_REGCLASS, CAST_IMPLICIT},
    {TYPE_VARCHAR, TYPE_REGCLASS, CAST_IMPLICIT},
    {TYPE_PG_NODE_TREE, TYPE_TEXT, CAST_IMPLICIT},
    {TYPE_PG_LSN, TYPE_TEXT, CAST_IMPLICIT}, /* see lsn.h */
    {TYPE_REGPROC, TYPE_REGPROCEDURE, CAST_IMPLICIT},
    {TYPE_REGPROCEDURE, TYPE_REGPROC, CAST_IMPLICIT},
    {TYPE_DATE, TYPE_TIMESTAMP, CAST_IMPLICIT},
    {TYPE_DATE, TYPE_TIMESTAMPTZ, CAST_IMPLICIT},
    {TYPE_TIMESTAMP, TYPE_TIMESTAMPTZ, CAST_IMPLICIT},
    {TYPE_TIMESTAMP, TYPE_DATE, CAST_ASSIGNMENT},
    {TYPE_TIMESTAMP, TYPE_TIME, CAST_ASSIGNMENT},
    {TYPE_TIMESTAMPTZ, TYPE_DATE, CAST_ASSIGNMENT},
    {TYPE_TIMESTAMPTZ, TYPE_TIME, CAST_ASSIGNMENT},
    {TYPE_TIMESTAMPTZ, TYPE_TIMESTAMP, CAST_ASSIGNMENT},
    {TYPE_TIMESTAMPTZ, TYPE_TIMETZ, CAST_ASSIGNMENT},
    {TYPE_TIME, TYPE_INTERVAL, CAST_IMPLICIT},
    {TYPE_TIME, TYPE_TIMETZ, CAST_IMPLICIT},
    {TYPE_TIMETZ, TYPE_TIME, CAST_ASSIGNMENT},
    {TYPE_INTERVAL, TYPE_TIME, CAST_ASSIGNMENT},
    {TYPE_JSON, TYPE_JSONB, CAST_ASSIGNMENT},
    {TYPE_JSONB, TYPE_JSON, CAST_ASSIGNMENT},
    {TYPE_JSONB, TYPE_BOOL, CAST_EXPLICIT},
    {TYPE_XID8, TYPE_XID, CAST_EXPLICIT},
    {TYPE_CIDR, TYPE_INET, CAST_IMPLICIT},
    {TYPE_INET, TYPE_CIDR, CAST_ASSIGNMENT},
    {TYPE_BIT, TYPE_VARBIT, CAST_IMPLICIT},
    {TYPE_VARBIT, TYPE_BIT, CAST_IMPLICIT},
    {TYPE_INT4, TYPE_BIT, CAST_EXPLICIT},
    {TYPE_INT8, TYPE_BIT, CAST_EXPLICIT},
    {TYPE_BIT, TYPE_INT4, CAST_EXPLICIT},
    {TYPE_BIT, TYPE_INT8, CAST_EXPLICIT},
    {TYPE_CITEXT, TYPE_BPCHAR, CAST_ASSIGNMENT},
    {TYPE_CITEXT, TYPE_NAME, CAST_ASSIGNMENT},
    {TYPE_TEXT_ARRAY, TYPE_HSTORE, CAST_EXPLICIT},
    {TYPE_HSTORE, TYPE_JSON, CAST_EXPLICIT},
    {TYPE_HSTORE, TYPE_JSONB, CAST_EXPLICIT},
    {TYPE_MACADDR, TYPE_MACADDR8, CAST_IMPLICIT},
    {TYPE_MACADDR8, TYPE_MACADDR, CAST_IMPLICIT},
    {TYPE_REGOPER, TYPE_REGOPERATOR, CAST_IMPLICIT},
    {TYPE_REGOPERATOR, TYPE_REGOPER, CAST_IMPLICIT},
    {TYPE_INT4, TYPE_MONEY, CAST_ASSIGNMENT},
    {TYPE_INT8, TYPE_MONEY, CAST_ASSIGNMENT},
    {TYPE_NUMERIC, TYPE_MONEY, CAST_ASSIGNMENT},
    {TYPE_MONEY, TYPE_NUMERIC, CAST_ASSIGNMENT},
    {TYPE_POINT, TYPE_BOX, CAST_ASSIGNMENT},
    {TYPE_BOX, TYPE_POLYGON, CAST_ASSIGNMENT},
    {TYPE_PATH, TYPE_POLYGON, CAST_ASSIGNMENT},
    {TYPE_POLYGON, TYPE_PATH, CAST_ASSIGNMENT},
    {TYPE_LSEG, TYPE_POINT, CAST_EXPLICIT},
    {TYPE_BOX, TYPE_POINT, CAST_EXPLICIT},
    {TYPE_BOX, TYPE_LSEG, CAST_EXPLICIT},
    {TYPE_BOX, TYPE_CIRCLE, CAST_EXPLICIT},
    {TYPE_POLYGON, TYPE_POINT, CAST_EXPLICIT},
    {TYPE_POLYGON, TYPE_BOX, CAST_EXPLICIT},
    {TYPE_POLYGON, TYPE_CIRCLE, CAST_EXPLICIT},
    {TYPE_CIRCLE, TYPE_POINT, CAST_EXPLICIT},
    {TYPE_CIRCLE, TYPE_BOX, CAST_EXPLICIT},
    {TYPE_CIRCLE, TYPE_POLYGON, CAST_EXPLICIT},
};

static bool is_catalog_vector(uint32_t type) { return type == TYPE_OIDVECTOR || type == TYPE_INT2VECTOR; }

static int weakest_context(uint32_t from, uint32_t to)
{
    if (from == to || from == TYPE_UNKNOWN) return CAST_IMPLICIT;
    if (number_rank(from) != 0 && number_rank(to) != 0)
        return number_rank(from) < number_rank(to) ? CAST_IMPLICIT : CAST_ASSIGNMENT;
    for (size_t i = 0; i < sizeof listed_casts / sizeof *listed_casts; i++)
        if (listed_casts[i].from == from && listed_casts[i].to == to) return listed_casts[i].where;
    if (type_is_row(from) && type_is_row(to)) return from == TYPE_RECORD || to == TYPE_RECORD ? CAST_IMPLICIT : NO_CAST;
    if (is_string(to)) return is_string(from) && to != TYPE_CITEXT ? CAST_IMPLICIT : CAST_ASSIGNMENT;
    if (is_string(from)) return CAST_EXPLICIT;
    if (is_oid(to) && (type_is_integer(from) || from == TYPE_OID || (is_oid(from) && to == TYPE_OID)))
        return CAST_IMPLICIT;
    if (is_oid(from) && (to == TYPE_INT4 || to == TYPE_INT8)) return CAST_ASSIGNMENT;
    if (from == TYPE_JSONB && number_rank(to) != 0) return CAST_EXPLICIT;
    if (type_is_vector(from) && type_is_vector(to))
        return from == TYPE_VECTOR || to == TYPE_SPARSEVEC ? CAST_IMPLICIT : CAST_ASSIGNMENT;
    if (from == TYPE_HALFVEC) return type_element(to) == TYPE_FLOAT4 ? CAST_ASSIGNMENT : NO_CAST;
    if (type_is_vector(to)) return number_rank(type_element(from)) != 0 ? CAST_ASSIGNMENT : NO_CAST;
    if (from == TYPE_VECTOR) return type_element(to) == TYPE_FLOAT4 ? CAST_IMPLICIT : NO_CAST;
    if (type_is_range(from) && to == range_kind_of(from)->multirange) return CAST_EXPLICIT;
    if (type_is_array(from) && type_array_of(type_element(to)) == to && to != TYPE_NONE)
        return weakest_context(type_element(from), type_element(to));
    if (is_catalog_vector(to) && type_is_array(from) &&
        cast_allowed(type_element(from), type_element(to), CAST_EXPLICIT))
        return CAST_EXPLICIT;
    return NO_CAST;
}

bool cast_allowed(uint32_t from, uint32_t to, enum cast_context where)
{
    return weakest_context(from, to) <= (int)where;
}

bool cast_is_free(uint32_t from, uint32_t to)
{
    if (from == to || (is_oid(from) && is_oid(to)) || (type_is_composite(from) && to == TYPE_RECORD)) return true;
    if (type_is_integer(from) && type_is_integer(to)) return number_rank(from) < number_rank(to);
    if (to == TYPE_TEXT || to == TYPE_VARCHAR)
        return from == TYPE_TEXT || from == TYPE_VARCHAR || from == TYPE_NAME || from == TYPE_CHAR;
    if (from == TYPE_BIT || from == TYPE_VARBIT) return to == TYPE_BIT || to == TYPE_VARBIT;
    return (from == TYPE_FLOAT4 && to == TYPE_FLOAT8) || (from == TYPE_CIDR && to == TYPE_INET);
}

static bool text_depends_on_session(uint32_t type)
{
    return type_category(type) == 'D' || type_category(type) == 'R' || type == TYPE_INTERVAL || type_is_enum(type) ||
           type_is_object_name(type) || type_is_array(type) || type_is_row(type);
}

bool cast_is_immutable(uint32_t from, uint32_t to)
{
    if (from == to) return true;
    if (from == TYPE_RECORD && type_is_composite(to)) return false; /* its fields may be of any type */
    if (type_is_array(from) && type_is_array(to)) return cast_is_immutable(type_element(from), type_element(to));
    if (is_string(from) || from == TYPE_UNKNOWN) return !text_depends_on_session(to);
    if (is_string(to)) return !text_depends_on_session(from);
    return from != TYPE_TIMESTAMPTZ && to != TYPE_TIMESTAMPTZ && to != TYPE_TIMETZ;
}

static bool float_to_number(struct sql_context *context, uint32_t from, uint32_t to, double f, struct value *out)
{
    if (to == TYPE_NUMERIC) return numeric_from_float(context, f, from == TYPE_FLOAT4 ? 6 : 15, out);
    if (type_is_integer(to)) {
        f = rint(f);
        return f >= -0x1p63 && f < 0x1p63 ? integer_result(context, to, (int64_t)f, out)
                                          : fail_integer_range(context, to);
    }
    *out = value_float(to == TYPE_FLOAT4 ? (float)f : f);
    if (isinf(out->f) && !isinf(f)) return sql_fail(context->error, "22003", "value out of range: overflow");
    return out->f != 0 || f == 0 || sql_fail(context->error, "22003", "value out of range: underflow");
}

static bool convert_number(struct sql_context *context, uint32_t from, uint32_t to, struct value value,
                           struct value *out)
{
    if (type_is_float(from)) return float_to_number(context, from, to, value.f, out);
    if (to == TYPE_NUMERIC) {
        *out = value;
        return true;
    }
    if (type_is_integer(to))
        return from == TYPE_NUMERIC ? numeric_to_integer(context, to, value, out)
                                    : integer_result(context, to, value.i, out);
    double f = from == TYPE_NUMERIC ? numeric_to_double(value) : (double)value.i;
    if (numeric_is_finite(value) && (isinf(f) || (f == 0 && numeric_sign(value) != 0)))
        return sql_fail(context->error, "22003", "value is out of range for type %s", type_format(context, to, -1));
    return float_to_number(context, TYPE_FLOAT8, to, f, out);
}

static bool convert_datetime(struct sql_context *context, uint32_t from, uint32_t to, struct value value,
                             struct value *out)
{
    const struct time_zone *zone = context->time_zone;
    switch (from) {
    case TYPE_TIME:
        if (to == TYPE_INTERVAL) return interval_result(context, 0, 0, value.i, out);
        *out = timetz_value(value.i, time_zone_at(zone, context->transaction_time_us).offset_s);
        return true;
    case TYPE_TIMETZ: *out = value_int(timetz_time(value)); return true;
    case TYPE_INTERVAL: *out = value_int(floor_modulo(interval_of(value).time_us, DAY_US)); return true;
    default: break;
    }
    struct value local = value;
    if (from == TYPE_DATE && !timestamp_of_date(context, value.i, &local)) return false;
    if (from == TYPE_TIMESTAMPTZ && !timestamp_to_local(context, zone, value.i, &local)) return false;
    bool finite = timestamp_is_finite(local.i);
    if (to == TYPE_TIMESTAMPTZ) return timestamp_to_utc(context, zone, local.i, out);
    if (to == TYPE_TIMESTAMP) *out = local;
    else if (to == TYPE_DATE)
        *out = value_int(finite ? floor_divide(local.i, DAY_US) : local.i > 0 ? DATE_INFINITY : DATE_MINUS_INFINITY);
    else if (!finite) *out = value_null();
    else if (to == TYPE_TIME) *out = value_int(floor_modulo(local.i, DAY_US));
    else *out = timetz_value(floor_modulo(local.i, DAY_US), time_zone_at(zone, value.i).offset_s);
    return true;
}

static bool convert_jsonb(struct sql_context *context, uint32_t to, struct bytes node, struct value *out)
{
    static const char *const kinds[] = {"null", "string", "numeric", "boolean", "boolean", "array", "object"};
    enum json_kind kind = jsonb_kind(node);
    if (to != TYPE_BOOL && kind == JSON_KIND_NUMBER)
        return convert_number(context, TYPE_NUMERIC, to, jsonb_number(node), out);
    *out = value_bool(kind == JSON_KIND_TRUE);
    if (to == TYPE_BOOL && (kind == JSON_KIND_TRUE || kind == JSON_KIND_FALSE)) return true;
    return sql_fail(context->error, "22023", "cannot cast jsonb %s to type %s", kinds[kind],
                    type_format(context, to, -1));
}

static bool convert_through_text(struct sql_context *context, uint32_t from, uint32_t to, int32_t modifier,
                                 struct value value, struct value *out)
{
    /* Four types have a cast to the string types that differs from their output. */
    bool own_cast = is_string(to) && to != TYPE_NAME;
    if (from == TYPE_BPCHAR && is_string(to)) {
        value = value_bytes(text_without_padding(value_view(value)));
    } else if (from == TYPE_BOOL && own_cast) {
        value = value_string(value.i != 0 ? "true" : "false");
    } else if (!is_string(from) && from != TYPE_UNKNOWN && !(from == TYPE_XML && own_cast)) {
        struct buf text = {0};
        bool with_bits = from == TYPE_INET && own_cast;
        if (with_bits) inet_format(inet_of(value), true, &text);
        if (!value_from_buf(context, with_bits || value_to_text(context, from, value, &text), &text, &value))
            return false;
    }
    *out = value;
    /* The fields of an interval's modifier tell what a bare number means. */
    return to == TYPE_TEXT || value_from_text(context, to, to == TYPE_INTERVAL ? modifier : -1, value_view(value), out);
}

static bool convert_array(struct sql_context *context, uint32_t to, int32_t modifier, enum cast_context where,
                          struct value array, struct value *out)
{
    struct array_shape shape = array_shape(array);
    struct value *elements = array_elements(context->arena, array, 0);
    uint32_t from = shape.element_type;
    shape.element_type = type_element(to);
    if (is_catalog_vector(to)) {
        bool is_valid = shape.dimensions <= 1;
        for (size_t i = 0; i < array_count(array); i++) is_valid = is_valid && !elements[i].null;
        if (!is_valid)
            return sql_fail(context->error, "42804", "array is not a valid %s", type_format(context, to, -1));
        shape.lower[0] = 0;
    }
    for (size_t i = 0; i < array_count(array); i++)
        if (!value_cast(context, from, shape.element_type, modifier_of_element(modifier), where, elements[i],
                        &elements[i]))
            return false;
    return array_make_shaped(context, &shape, elements, out);
}

static bool convert_integer_like(struct sql_context *context, uint32_t from, uint32_t to, struct value value,
                                 struct value *out)
{
    if (to == TYPE_CHAR) {
        if (value.i < 0 || value.i > 127) return fail_integer_range(context, to);
        uint8_t byte = (uint8_t)value.i;
        *out = value_copy(context->arena, value_bytes(bytes_of(&byte, byte != 0)));
        return true;
    }
    if (from == TYPE_INT8 && value.i != (uint32_t)value.i) return sql_fail(context->error, "22003", "OID out of range");
    if (from == TYPE_CHAR) *out = value_int(value_view(value).p[0]);
    else if (to == TYPE_BOOL) *out = value_bool(value.i != 0);
    else *out = value_int(to == TYPE_INT4 ? (int64_t)(int32_t)value.i : (int64_t)(uint32_t)value.i);
    return true;
}

static bool convert(struct sql_context *context, uint32_t from, uint32_t to, int32_t modifier, enum cast_context where,
                    struct value value, struct value *out)
{
    if (number_rank(from) != 0 && number_rank(to) != 0) return convert_number(context, from, to, value, out);
    *out = value;
    if (cast_is_free(from, to)) return true;
    if (from == TYPE_UNKNOWN || is_string(from) || is_string(to) || from == TYPE_JSON ||
        (to == TYPE_JSON && from == TYPE_JSONB))
        return convert_through_text(context, from, to, modifier, value, out);
    if (weakest_context(from, to) == NO_CAST)
        return sql_fail(context->error, "42846", "cannot cast type %s to %s", type_format(context, from, -1),
                        type_format(context, to, -1));
    const struct type_io *io = type_io_of(type_io_of(to) != NULL ? to : from);
    if (io != NULL && io->convert != NULL) return io->convert(context, from, to, modifier, value, out);
    if (type_is_array(to)) return convert_array(context, to, -1, where, value, out);
    if (type_is_composite(to)) return composite_from_record(context, to, where, value, out);
    if (from == TYPE_JSONB) return convert_jsonb(context, to, value_view(value), out);
    if (type_category(from) == 'D' || from == TYPE_INTERVAL) return convert_datetime(context, from, to, value, out);
    if (to != TYPE_CIDR) return convert_integer_like(context, from, to, value, out);
    struct inet inet = inet_of(value);
    *out = inet_value(context->arena, inet_masked(inet, inet.bits));
    return true;
}

static bool fit_string(struct sql_context *context, uint32_t type, int32_t modifier, enum cast_context where,
                       struct value value, struct value *out)
{
    size_t wanted = modifier >= 4 ? (size_t)modifier - 4 : 0;
    struct bytes text = value_view(value);
    if (type == TYPE_VARCHAR && text.n <= wanted) return true;
    size_t length = utf8_length(text);
    if (length > wanted) {
        size_t end = utf8_offset(text, wanted);
        if (where != CAST_EXPLICIT && text_without_padding(text).n > end)
            return sql_fail(context->error, "22001", "value too long for type %s",
                            type_format(context, type, modifier));
        *out = value_bytes(bytes_of(text.p, end));
    } else if (length < wanted && type == TYPE_BPCHAR) {
        size_t size = text.n + wanted - length;
        if (!value_check_size(context, size)) return false;
        uint8_t *padded = arena_alloc(context->arena, size);
        memcpy(padded, text.p, text.n);
        memset(padded + text.n, ' ', wanted - length);
        *out = value_bytes(bytes_of(padded, size));
    }
    return true;
}

/* An odd modifier is that of an array of a domain's values. */
static bool names_domain(int32_t modifier) { return modifier_is_domain(modifier) && modifier % 2 == 0; }

static bool to_domain(struct sql_context *context, int32_t modifier, enum cast_context where, struct value *value)
{
    if (context->hooks == NULL || context->hooks->to_domain == NULL)
        return sql_unsupported(context->error, "a cast to a domain here");
    return context->hooks->to_domain(context, type_declared(TYPE_NONE, modifier), where == CAST_EXPLICIT, value);
}

bool value_apply_modifier(struct sql_context *context, uint32_t type, int32_t modifier, enum cast_context where,
                          struct value value, struct value *out)
{
    *out = value;
    if (names_domain(modifier)) return to_domain(context, modifier, where, out);
    switch (type) {
    case TYPE_VARCHAR:
    case TYPE_BPCHAR: return fit_string(context, type, modifier, where, value, out);
    case TYPE_NUMERIC: return numeric_apply_modifier(context, value, modifier, out);
    case TYPE_INTERVAL: return interval_apply_modifier(context, value, modifier, out);
    case TYPE_TIME:
    case TYPE_TIMESTAMP:
    case TYPE_TIMESTAMPTZ: *out = value_int(round_to_precision(value.i, modifier)); return true;
    case TYPE_TIMETZ:
        *out = timetz_value(round_to_precision(timetz_time(value), modifier), timetz_offset(value));
        return true;
    default: break;
    }
    const struct type_io *io = type_io_of(type);
    if (io != NULL && io->fit != NULL) return io->fit(context, type, modifier, where == CAST_EXPLICIT, out);
    return !type_is_array(type) || convert_array(context, type, modifier, where, value, out);
}

bool value_cast(struct sql_context *context, uint32_t from, uint32_t to, int32_t modifier, enum cast_context where,
                struct value value, struct value *out)
{
    *out = value;
    if (!value.null && from != to && !convert(context, from, to, modifier_declared(modifier), where, value, out))
        return false;
    if (modifier == -1 || (out->null && !names_domain(modifier))) return true;
    return value_apply_modifier(context, to, modifier, where, *out, out);
}
