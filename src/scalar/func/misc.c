/* misc.c - functions of uuids, enums and network addresses, and those that take any type.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/hash.h"
#include "base/status.h"
#include "scalar/func/extensions/pgcrypto.h"
#include "scalar/func/func_internal.h"
#include "scalar/func/server_version.h"
#include "scalar/value/numeric.h"

static bool cast(struct call *call, const struct value *args, struct value *out)
{
    return value_cast(call->context, call->argument_types[0], call->result_type, -1, CAST_EXPLICIT, args[0], out);
}

/* Ids never wrap around, so datfrozenxid and relfrozenxid, which are 0, never age. A row's xmin has no order. */
static bool transaction_age(struct call *call, const struct value *args, struct value *out)
{
    return args[0].i == 0 ? give(out, value_int(0))
                          : sql_unsupported(call->context->error, "the age of a transaction id");
}

/* The name is cut so that the oid fits. */
static bool name_with_oid(struct call *call, const struct value *args, struct value *out)
{
    const char *suffix = arena_printf(call->context->arena, "_%u", (uint32_t)args[1].i);
    struct bytes name = utf8_clip(value_view(args[0]), SQL_NAME_MAX - strlen(suffix));
    return give(out, value_string(arena_printf(call->context->arena, "%.*s%s", SHOWN(name), suffix)));
}

/* The names are no identifiers, so only function_resolve's own rule finds these. */
const struct function cast_functions[] = {
    SQL_FUNCTION("", cast, TYPE_ANY, (TYPE_ANY)),
    SQL_FUNCTION("", cast, TYPE_ANY, (TYPE_ANY), .flags = FUNCTION_STABLE),
    {0},
};

static bool type_of(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_int(call->argument_types[0]));
}

/* The variant tells whether NULL is what counts. */
static bool count_nulls(struct call *call, const struct value *args, struct value *out)
{
    int64_t count = 0;
    for (size_t i = 0; i < call->argument_count; i++) count += args[i].null == (call->function->variant != 0);
    return give(out, value_int(count));
}

static const char *(*server_version_of)(const struct sql_txn *txn);

void server_version_register(const char *(*of_session)(const struct sql_txn *txn)) { server_version_of = of_session; }

static bool version(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_string(arena_printf(call->context->arena, "PostgreSQL %s on x86_64-pc-linux-gnu, 64-bit",
                                               server_version_of(call->context->txn))));
}

bool random_uuid(struct call *call, const struct value *args, struct value *out)
{
    uint8_t *uuid = arena_alloc(call->context->arena, 16);
    if (!random_bytes(call->context, uuid, 16)) return false;
    uuid[6] = (uuid[6] & 0x0f) | 0x40; /* version 4 */
    uuid[8] = (uuid[8] & 0x3f) | 0x80; /* the variant of RFC 4122 */
    return give(out, value_bytes(bytes_of(uuid, 16)));
}

/* For advisory lock keys. The numbers are not PostgreSQL's, which does not promise its own either. */
static bool hash_text(struct call *call, const struct value *args, struct value *out)
{
    uint64_t hash = hash64(value_view(args[0]), call->argument_count > 1 ? (uint64_t)args[1].i : 0);
    return give(out, value_int(call->result_type == TYPE_INT4 ? (int32_t)hash : (int64_t)hash));
}

static const char *const size_units[] = {"bytes", "kB", "MB", "GB", "TB", "PB"};

static bool is_within(struct value number, int64_t limit)
{
    return numeric_compare(number, value_int(limit)) < 0 && numeric_compare(number, value_int(-limit)) > 0;
}

static bool pretty_size(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    struct value size = args[0];
    size_t unit = 0;
    /* Beyond bytes it counts in half units, for rounding. */
    for (; unit < ARRAY_COUNT(size_units) - 1 && !is_within(size, unit == 0 ? 10240 : 20479); unit++)
        if (numeric_is_finite(size) &&
            !numeric_divide_to(context, size, value_int(unit == 0 ? 512 : 1024), 0, ROUND_TOWARD_ZERO, &size))
            return false;
    if (unit != 0 && numeric_is_finite(size) &&
        !numeric_divide_to(context, size, value_int(2), 0, ROUND_NEAREST, &size))
        return false;
    struct buf text = {0};
    numeric_format(size, &text);
    buf_printf(&text, " %s", size_units[unit]);
    return value_from_buf(context, true, &text, out);
}

static bool size_in_bytes(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    static const char *const lower_case[] = {"bytes", "kb", "mb", "gb", "tb", "pb"};
    struct bytes number = text_trim(value_view(args[0])), whole = number;
    while (number.n != 0 && ascii_is_letter(number.p[number.n - 1])) number.n--;
    struct bytes name = text_from(whole, number.n);
    if (bytes_equal_nocase(name, "b")) name.n = 0;
    size_t unit = 0;
    while (name.n != 0 && unit < ARRAY_COUNT(size_units) && !bytes_equal_nocase(name, lower_case[unit])) unit++;
    bool parsed = unit < ARRAY_COUNT(size_units) && numeric_parse(context, text_trim(number), out);
    if (!parsed && unit < ARRAY_COUNT(size_units) && strcmp(context->error->sqlstate, "22P02") != 0) return false;
    if (!parsed || !numeric_is_finite(*out))
        return sql_fail(context->error, "22023", "invalid size: \"%.*s\"", SHOWN(whole));
    return numeric_multiply(context, *out, value_int(INT64_C(1) << 10 * unit), out) &&
           numeric_to_integer(context, TYPE_INT8, *out, out);
}

/* The variant tells whether the last label is wanted. */
static bool enum_end(struct call *call, const struct value *args, struct value *out)
{
    struct enum_type type;
    if (!enum_find(call->context, call->result_type, &type)) return false;
    if (type.label_count == 0) return sql_fail(call->context->error, "55000", "enum %s contains no values", type.name);
    return give(out, value_float(type.labels[call->function->variant != 0 ? type.label_count - 1 : 0].order));
}

static bool enum_range(struct call *call, const struct value *args, struct value *out)
{
    struct enum_type type;
    if (!enum_find(call->context, call->argument_types[0], &type)) return false;
    struct value *labels = ARENA_ARRAY(call->context->arena, struct value, type.label_count);
    size_t count = 0;
    for (size_t i = 0; i < type.label_count; i++) {
        double order = type.labels[i].order;
        if (call->argument_count == 1 || ((args[0].null || order >= args[0].f) && (args[1].null || order <= args[1].f)))
            labels[count++] = value_float(order);
    }
    return array_make(call->context, call->argument_types[0], labels, count, out);
}

enum { INET_INSIDE = 1, INET_SAME = 2, INET_AROUND = 4 };

static bool inet_containment(struct call *call, const struct value *args, struct value *out)
{
    struct inet a = inet_of(args[0]), b = inet_of(args[1]);
    unsigned bits = a.bits < b.bits ? a.bits : b.bits;
    int relation = a.bits > b.bits ? INET_INSIDE : a.bits == b.bits ? INET_SAME : INET_AROUND;
    a = inet_masked(a, bits);
    b = inet_masked(b, bits);
    return give(out, value_bool((call->function->variant & relation) != 0 && memcmp(&a, &b, sizeof a) == 0));
}

static bool inet_host(struct call *call, const struct value *args, struct value *out)
{
    struct buf text = {0};
    inet_format(inet_of(args[0]), false, &text);
    return value_from_buf(call->context, true, &text, out);
}

static bool inet_family(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_int(inet_of(args[0]).size == 4 ? 4 : 6));
}

static bool inet_mask_length(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_int(inet_of(args[0]).bits));
}

static bool inet_set_mask_length(struct call *call, const struct value *args, struct value *out)
{
    struct inet inet = inet_of(args[0]);
    if (args[1].i < -1 || args[1].i > inet.size * 8)
        return sql_fail(call->context->error, "22023", "invalid mask length: %d", (int)args[1].i);
    inet.bits = (uint8_t)(args[1].i < 0 ? inet.size * 8 : args[1].i);
    return give(out,
                inet_value(call->context->arena, call->result_type == TYPE_CIDR ? inet_masked(inet, inet.bits) : inet));
}

const struct function misc_functions[] = {
    SQL_FUNCTION("pg_typeof", type_of, TYPE_REGTYPE, (TYPE_ANY), .flags = FUNCTION_TAKES_NULL | FUNCTION_STABLE),
    SQL_FUNCTION("num_nulls", count_nulls, TYPE_INT4, (TYPE_ANY), .flags = FUNCTION_TAKES_NULL | FUNCTION_VARIADIC,
                 .variant = true),
    SQL_FUNCTION("num_nonnulls", count_nulls, TYPE_INT4, (TYPE_ANY), .flags = FUNCTION_TAKES_NULL | FUNCTION_VARIADIC),
    SQL_FUNCTION("version", version, TYPE_TEXT, (TYPE_NONE), .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("gen_random_uuid", random_uuid, TYPE_UUID, (TYPE_NONE), .flags = FUNCTION_VOLATILE),
    SQL_FUNCTION("hashtext", hash_text, TYPE_INT4, (TYPE_TEXT)),
    SQL_FUNCTION("hashtextextended", hash_text, TYPE_INT8, (TYPE_TEXT, TYPE_INT8)),
    SQL_FUNCTION("pg_size_pretty", pretty_size, TYPE_TEXT, (TYPE_INT8)),
    SQL_FUNCTION("pg_size_pretty", pretty_size, TYPE_TEXT, (TYPE_NUMERIC)),
    SQL_FUNCTION("pg_size_bytes", size_in_bytes, TYPE_INT8, (TYPE_TEXT)),
    SQL_FUNCTION("enum_first", enum_end, TYPE_ANYENUM, (TYPE_ANYENUM),
                 .flags = FUNCTION_TAKES_NULL | FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("enum_last", enum_end, TYPE_ANYENUM, (TYPE_ANYENUM),
                 .flags = FUNCTION_TAKES_NULL | FUNCTION_STABLE | FUNCTION_SESSION, .variant = true),
    SQL_FUNCTION("enum_range", enum_range, TYPE_ANYARRAY, (TYPE_ANYENUM),
                 .flags = FUNCTION_TAKES_NULL | FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("enum_range", enum_range, TYPE_ANYARRAY, (TYPE_ANYENUM, TYPE_ANYENUM),
                 .flags = FUNCTION_TAKES_NULL | FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_OPERATOR("<<", inet_containment, TYPE_BOOL, (TYPE_INET, TYPE_INET), .variant = INET_INSIDE),
    SQL_OPERATOR("<<=", inet_containment, TYPE_BOOL, (TYPE_INET, TYPE_INET), .variant = INET_INSIDE | INET_SAME),
    SQL_OPERATOR(">>", inet_containment, TYPE_BOOL, (TYPE_INET, TYPE_INET), .variant = INET_AROUND),
    SQL_OPERATOR(">>=", inet_containment, TYPE_BOOL, (TYPE_INET, TYPE_INET), .variant = INET_AROUND | INET_SAME),
    SQL_OPERATOR("&&", inet_containment, TYPE_BOOL, (TYPE_INET, TYPE_INET),
                 .variant = INET_INSIDE | INET_SAME | INET_AROUND),
    SQL_FUNCTION("host", inet_host, TYPE_TEXT, (TYPE_INET)),
    SQL_FUNCTION("family", inet_family, TYPE_INT4, (TYPE_INET)),
    SQL_FUNCTION("masklen", inet_mask_length, TYPE_INT4, (TYPE_INET)),
    SQL_FUNCTION("network", cast, TYPE_CIDR, (TYPE_INET)),
    SQL_FUNCTION("set_masklen", inet_set_mask_length, TYPE_INET, (TYPE_INET, TYPE_INT4)),
    SQL_FUNCTION("set_masklen", inet_set_mask_length, TYPE_CIDR, (TYPE_CIDR, TYPE_INT4)),
    {0},
};

const struct function added_misc_functions[] = {
    SQL_FUNCTION("age", transaction_age, TYPE_INT4, (TYPE_XID), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("nameconcatoid", name_with_oid, TYPE_NAME, (TYPE_NAME, TYPE_OID)),
    {0},
};
