/* type_measures.c - the functions that describe a type: those behind information_schema, and their relatives.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/system/views/type_measures.h"

#include "scalar/func/support.h"
#include "scalar/value/numeric.h"
#include "sql/catalog/txn/txn.h"
#include "sql/system/catalogs/built_in_catalogs.h"

enum measure { CHARACTERS, OCTETS, PRECISION, RADIX, SCALE, SECOND_DIGITS, INTERVAL_FIELDS, MEASURES };

static struct value interval_fields(struct sql_context *context, int32_t modifier)
{
    char *fields = strchr(arena_strdup(context->arena, type_format(context, TYPE_INTERVAL, modifier)), ' ');
    for (char *c = fields; c != NULL && *c != 0; c++) *c = (char)ascii_upper((uint8_t)*c);
    return fields != NULL ? value_string(fields + 1) : value_null();
}

static void measure(struct sql_context *context, uint32_t type, int32_t modifier, struct value out[MEASURES])
{
    for (size_t i = 0; i < MEASURES; i++) out[i] = value_null();
    if (type_is_integer(type)) {
        out[PRECISION] = value_int((int64_t)type_length(type) * 8);
        out[RADIX] = value_int(2);
        out[SCALE] = value_int(0);
    } else if (type_is_float(type)) {
        out[PRECISION] = value_int(type == TYPE_FLOAT4 ? 24 : 53);
        out[RADIX] = value_int(2);
    } else if (type == TYPE_NUMERIC) {
        out[RADIX] = value_int(10);
        if (modifier < 0) return;
        out[PRECISION] = value_int(numeric_modifier_precision(modifier));
        out[SCALE] = value_int(numeric_modifier_scale(modifier));
    } else if (type == TYPE_TEXT || type == TYPE_VARCHAR || type == TYPE_BPCHAR) {
        if (modifier >= 0) out[CHARACTERS] = value_int(modifier - 4);
        out[OCTETS] = value_int(modifier >= 0 ? MIN(((int64_t)modifier - 4) * 4, 1 << 30) : 1 << 30);
    } else if (type == TYPE_BIT || type == TYPE_VARBIT) {
        if (modifier >= 0) out[CHARACTERS] = value_int(modifier);
    } else if ((type_info(type) != NULL && type_category(type) == 'D') || type == TYPE_INTERVAL) {
        out[SECOND_DIGITS] = value_int(type == TYPE_DATE ? 0 : MIN(modifier & 0xffff, 6));
        if (type == TYPE_INTERVAL && modifier >= 0) out[INTERVAL_FIELDS] = interval_fields(context, modifier);
    }
}

void row_type_measures(struct system_scan *scan, uint32_t type, int32_t modifier)
{
    static const char *const columns[MEASURES] = {"character_maximum_length",
                                                  "character_octet_length",
                                                  "numeric_precision",
                                                  "numeric_precision_radix",
                                                  "numeric_scale",
                                                  "datetime_precision",
                                                  "interval_type"};
    struct value values[MEASURES];
    measure(&scan->context, type, modifier, values);
    for (size_t i = 0; i < MEASURES; i++)
        if (!values[i].null) row_set(scan, columns[i], values[i]);
}

static bool one_measure(struct call *call, const struct value *args, struct value *out)
{
    struct value values[MEASURES];
    measure(call->context, (uint32_t)args[0].i, (int32_t)args[1].i, values);
    return give(out, values[call->function->variant]);
}

/* A field of a row of a catalog. */
static bool field_of(struct call *call, struct value row, const char *catalog, const char *column, struct value *out)
{
    const struct relation *relation = schema_find_relation(&call->context->txn->names, "pg_catalog", catalog);
    size_t position = (size_t)relation_find_column(relation, column);
    if (record_count(row) != relation->column_count ||
        record_type_at(row, position) != relation->columns[position].type)
        return sql_fail(call->context->error, "42846", "%s needs a row of %s", call->function->name, catalog);
    return give(out, record_at(row, position));
}

/* The type of a column or its modifier; or those of the base type, if it has a domain. */
static bool below_domain(struct call *call, const struct value *args, struct value *out)
{
    bool wants_type = call->result_type == TYPE_OID;
    struct value kind;
    if (!field_of(call, args[1], "pg_type", "typtype", &kind)) return false;
    if (!kind.null && bytes_equal(value_view(kind), BYTES_LIT("d")))
        return field_of(call, args[1], "pg_type", wants_type ? "typbasetype" : "typtypmod", out);
    return field_of(call, args[0], "pg_attribute", wants_type ? "atttypid" : "atttypmod", out);
}

static bool base_type(struct call *call, const struct value *args, struct value *out)
{
    uint32_t type = (uint32_t)args[0].i;
    const struct relation *domain;
    while ((domain = schema_object(&call->context->txn->names, type)) != NULL && domain->kind == OBJECT_DOMAIN)
        type = type_declared(domain->columns[0].type, domain->columns[0].typmod);
    return give(out, type_name(call->context, type) != NULL ? value_int(type) : value_null());
}

static bool modifier_of_name(struct call *call, const struct value *args, struct value *out)
{
    struct type_use use;
    if (parse_type_use(call->context, value_view(args[0]), &use))
        return give(out, value_int(modifier_declared(use.modifier)));
    return strstr("3F000 42704", call->context->error->sqlstate) != NULL && give(out, value_null());
}

static bool type_list(struct call *call, const struct value *args, struct value *out)
{
    struct buf text = {0};
    bool ok = true;
    for (size_t i = 0; ok && i < array_count(args[0]); i++) {
        buf_printf(&text, "%s%s", i > 0 ? ", " : "", type_format(call->context, (uint32_t)array_at(args[0], i).i, -1));
        ok = sql_keep_going(call->context) && value_check_size(call->context, text.n);
    }
    return value_from_buf(call->context, ok, &text, out);
}

/* Before compression. As in PostgreSQL, a value of varying length counts four bytes for that length. */
static bool value_size(struct call *call, const struct value *args, struct value *out)
{
    int length = type_length(call->argument_types[0]);
    if (length > 0) return give(out, value_int(length));
    return give(out, value_int(4 + (int64_t)(call->argument_types[0] == TYPE_NUMERIC ? MAX(args[0].n, 4) : args[0].n)));
}

enum { STABLE = FUNCTION_STABLE | FUNCTION_SESSION };
#define MEASURE(name, type, which) SQL_FUNCTION(name, one_measure, type, (TYPE_OID, TYPE_INT4), .variant = (which))

const struct function type_measure_functions[] = {
    MEASURE("_pg_char_max_length", TYPE_INT4, CHARACTERS),
    MEASURE("_pg_char_octet_length", TYPE_INT4, OCTETS),
    MEASURE("_pg_numeric_precision", TYPE_INT4, PRECISION),
    MEASURE("_pg_numeric_precision_radix", TYPE_INT4, RADIX),
    MEASURE("_pg_numeric_scale", TYPE_INT4, SCALE),
    MEASURE("_pg_datetime_precision", TYPE_INT4, SECOND_DIGITS),
    MEASURE("_pg_interval_type", TYPE_TEXT, INTERVAL_FIELDS),
    SQL_FUNCTION("_pg_truetypid", below_domain, TYPE_OID, (TYPE_RECORD, TYPE_RECORD), .flags = STABLE),
    SQL_FUNCTION("_pg_truetypmod", below_domain, TYPE_INT4, (TYPE_RECORD, TYPE_RECORD), .flags = STABLE),
    SQL_FUNCTION("pg_basetype", base_type, TYPE_REGTYPE, (TYPE_REGTYPE), .flags = STABLE),
    SQL_FUNCTION("to_regtypemod", modifier_of_name, TYPE_INT4, (TYPE_TEXT), .flags = STABLE),
    SQL_FUNCTION("oidvectortypes", type_list, TYPE_TEXT, (TYPE_OIDVECTOR), .flags = STABLE),
    SQL_FUNCTION("pg_column_size", value_size, TYPE_INT4, (TYPE_ANY), .flags = FUNCTION_STABLE),
    {0},
};
