/* cql_sql.c - the SQL functions on cells, with which the view and the indexes of a CQL table are defined.
 * SPDX-License-Identifier: Apache-2.0
 *
 * cql_value(cell, type, NULL::t) gives the cell's value as SQL's type t, or NULL once it has expired.
 * cql_index_keys(cell, type, code) gives the keys that a secondary index has for it; cql_analyzer.h has the code.
 * `type` is the protocol's description of the CQL type. */
#include "cql/value/cql_sql.h"

#include "cql/value/cql_analyzer.h"
#include "scalar/func/support.h"
#include "scalar/value/array.h"
#include "scalar/value/datetime.h"

const char *cql_sql_type(const struct cql_type *type)
{
    switch (type->kind) {
    case CQL_ASCII: return "text";
    case CQL_BLOB: return "bytea";
    case CQL_COUNTER: return "bigint";
    case CQL_VARINT: return "numeric";
    case CQL_DOUBLE: return "float8";
    case CQL_FLOAT: return "float4";
    case CQL_TIMESTAMP: return "timestamptz";
    case CQL_TIMEUUID: return "uuid";
    case CQL_TINYINT: return "smallint";
    case CQL_DURATION: return "interval";
    default: return cql_is_native(type) ? type->name : "jsonb";
    }
}

/* Anybody may call these functions, so the arguments are checked. */
static bool read_cell(struct sql_context *context, const struct value *arguments, int64_t now,
                      const struct cql_type **out_type, struct bytes *out_value)
{
    *out_type = cql_type_read(context->arena, value_view(arguments[1]));
    if (*out_type == NULL) return cql_invalid(context->error, "the second argument does not describe a CQL type");
    return cql_check(context, *out_type, cql_cell_read(context->arena, *out_type, arguments[0], now).value, out_value);
}

static bool convert(struct sql_context *context, const struct cql_type *type, struct bytes value, uint32_t to,
                    struct value *out)
{
    struct cql_duration duration;
    if (to == TYPE_BYTEA) return give(out, value_bytes(value));
    if (value.n == 0 && to != TYPE_TEXT) return give(out, value_null());
    if (cql_is_integer(type) && type_is_integer(to)) return integer_result(context, to, cql_integer(value), out);
    if (type->kind == CQL_DOUBLE && to == TYPE_FLOAT8) return give(out, value_float(cql_real(value)));
    if (type->kind == CQL_TIMESTAMP && to == TYPE_TIMESTAMPTZ)
        return timestamp_result(context, (__int128)cql_integer(value) * 1000 - SQL_EPOCH_UNIX_US, out);
    if (type->kind == CQL_TIME && to == TYPE_TIME) return give(out, value_int(cql_integer(value) / 1000));
    if (to == TYPE_INTERVAL && type->kind == CQL_DURATION && cql_duration_read(value, &duration))
        return interval_result(context, duration.months, duration.days, duration.nanoseconds / 1000, out);
    struct buf text = {0};
    if (cql_is_native(type)) cql_put_text(type, value, &text);
    else cql_put_json(context->arena, type, value, &text);
    return value_from_text(context, to, -1, cql_take(context->arena, &text), out);
}

static bool cell_value(struct call *call, const struct value *arguments, struct value *out)
{
    const struct cql_type *type;
    struct bytes value;
    int64_t now = (call->context->statement_time_us + SQL_EPOCH_UNIX_US) / SECOND_US;
    *out = value_null();
    if (arguments[0].null || arguments[1].null) return true;
    return read_cell(call->context, arguments, now, &type, &value) &&
           (value.p == NULL || convert(call->context, type, value, call->result_type, out));
}

/* What has expired keeps its keys until the row is written again, as the keys must not depend on the time. */
static bool index_keys(struct call *call, const struct value *arguments, struct value *out)
{
    struct sql_context *context = call->context;
    const struct cql_type *type;
    struct bytes value;
    if (!read_cell(context, arguments, 0, &type, &value)) return false;
    int64_t code = arguments[2].i;
    enum cql_index_target target = cql_target_of_code(code);
    struct cql_analyzer analyzer = cql_analyzer_of_code(code);
    if (code != cql_index_code(target, analyzer) || (target != CQL_INDEX_WHOLE && !cql_is_collection(type)) ||
        (cql_analyzes(analyzer) && (target == CQL_INDEX_ENTRIES || !cql_is_string(cql_indexed_type(type, target)))))
        return cql_invalid(context->error, "the third argument is not a target for this type");
    size_t stride = target == CQL_INDEX_WHOLE || cql_analyzes(analyzer) ? 1 : cql_stride(type);
    struct cql_items items = {0};
    if (!cql_analyzes(analyzer))
        items = target == CQL_INDEX_WHOLE ? (struct cql_items){&value, value.p != NULL}
                                          : cql_split(context->arena, type, value);
    else if (!cql_analyze_column(context, analyzer, type, target, value, &items)) return false;
    struct value *keys = ARENA_ARRAY(context->arena, struct value, items.count / stride);
    for (size_t i = 0; i < items.count; i += stride)
        keys[i / stride] = value_bytes(
            cql_index_key(context->arena, type, target, items.at[i], items.at[i + stride - 1]));
    return array_make(context, TYPE_BYTEA, keys, items.count / stride, out);
}

enum { TYPE_BYTEA_ARRAY = 1001 };

const struct function cql_functions[] = {
    SQL_FUNCTION("cql_value", cell_value, TYPE_ANYELEMENT, (TYPE_BYTEA, TYPE_BYTEA, TYPE_ANYELEMENT),
                 .flags = FUNCTION_STABLE | FUNCTION_TAKES_NULL),
    SQL_FUNCTION("cql_index_keys", index_keys, TYPE_BYTEA_ARRAY, (TYPE_BYTEA, TYPE_BYTEA, TYPE_INT4)),
    {0},
};
