/* cql_function.c - the native functions, casts and aggregates of CQL.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>

#include "base/status.h"
#include "cql/plan/cql_plan.h"
#include "cql/value/cql_history.h"
#include "scalar/expr/heavy.h"
#include "scalar/value/datetime.h"
#include "scalar/value/numeric.h"
#include "scalar/value/scalar.h"

#define DAY_MS INT64_C(86400000)

enum action {
    DO_NOW,
    DO_UUID,
    DO_CONVERT,
    DO_FIRST_TIMEUUID,
    DO_LAST_TIMEUUID,
    DO_AS_BLOB,
    DO_BLOB_AS,
    DO_TOKEN,
    DO_TTL,
    DO_WRITETIME,
    DO_TO_JSON,
    DO_FROM_JSON,
    DO_COUNT, /* from here on, the aggregates */
    DO_MIN,
    DO_MAX,
    DO_SUM,
    DO_AVERAGE,
};

/* A kind of 0 depends on the call. Functions of one name stand together. */
struct cql_function {
    const char *name;
    enum action action;
    enum cql_kind result, parameter;
};

static const struct cql_function functions[] = {
    {"now", DO_NOW, CQL_TIMEUUID},
    {"currenttimeuuid", DO_NOW, CQL_TIMEUUID},
    {"currenttimestamp", DO_NOW, CQL_TIMESTAMP},
    {"currentdate", DO_NOW, CQL_DATE},
    {"currenttime", DO_NOW, CQL_TIME},
    {"uuid", DO_UUID, CQL_UUID},
    {"mintimeuuid", DO_FIRST_TIMEUUID, CQL_TIMEUUID, CQL_TIMESTAMP},
    {"maxtimeuuid", DO_LAST_TIMEUUID, CQL_TIMEUUID, CQL_TIMESTAMP},
    {"dateof", DO_CONVERT, CQL_TIMESTAMP, CQL_TIMEUUID},
    {"unixtimestampof", DO_CONVERT, CQL_BIGINT, CQL_TIMEUUID},
    {"todate", DO_CONVERT, CQL_DATE, CQL_TIMESTAMP},
    {"todate", DO_CONVERT, CQL_DATE, CQL_TIMEUUID},
    {"totimestamp", DO_CONVERT, CQL_TIMESTAMP, CQL_DATE},
    {"totimestamp", DO_CONVERT, CQL_TIMESTAMP, CQL_TIMEUUID},
    {"tounixtimestamp", DO_CONVERT, CQL_BIGINT, CQL_TIMESTAMP},
    {"tounixtimestamp", DO_CONVERT, CQL_BIGINT, CQL_DATE},
    {"tounixtimestamp", DO_CONVERT, CQL_BIGINT, CQL_TIMEUUID},
    {"token", DO_TOKEN, CQL_BIGINT},
    {"ttl", DO_TTL, CQL_INT},
    {"writetime", DO_WRITETIME, CQL_BIGINT},
    {"tojson", DO_TO_JSON, CQL_TEXT},
    {"to_json", DO_TO_JSON, CQL_TEXT},
    {"fromjson", DO_FROM_JSON, 0, CQL_TEXT},
    {"from_json", DO_FROM_JSON, 0, CQL_TEXT},
    {"count", DO_COUNT, CQL_BIGINT},
    {"min", DO_MIN},
    {"max", DO_MAX},
    {"sum", DO_SUM},
    {"avg", DO_AVERAGE},
};
static const struct cql_function cast_function = {"cast", DO_CONVERT};

bool cql_is_aggregate(const struct term *term) { return term->kind == TERM_CALL && term->function->action >= DO_COUNT; }

/* ---- binding ---- */

/* intAsBlob, blobAsInt and so on. */
static const struct cql_function *blob_function(struct arena *arena, const char *name)
{
    size_t length = strlen(name), affix = strlen("asblob");
    if (length <= affix) return NULL;
    bool from_blob = strncmp(name, "blobas", affix) == 0;
    if (!from_blob && strcmp(name + length - affix, "asblob") != 0) return NULL;
    const struct cql_type *type = cql_native_named(from_blob ? name + affix
                                                             : arena_string(arena, bytes_of(name, length - affix)));
    if (type == NULL) return NULL;
    struct cql_function *function = ARENA_NEW(arena, struct cql_function);
    *function = from_blob ? (struct cql_function){name, DO_BLOB_AS, type->kind, CQL_BLOB}
                          : (struct cql_function){name, DO_AS_BLOB, CQL_BLOB, type->kind};
    return function;
}

static bool bind_argument(struct binder *binder, struct term *term, size_t position, const struct cql_type *type)
{
    struct term *argument = &term->parts[position];
    const char *receiver = arena_printf(binder->context.arena, "arg%zu(system.%s)", position, term->name);
    if (type == NULL || !cql_has_own_type(argument)) return cql_bind_term(binder, argument, type, receiver);
    return (argument->type != NULL || cql_bind_term(binder, argument, NULL, receiver)) &&
           (cql_type_accepts(type, argument->type) ||
            cql_invalid(binder->context.error,
                        "Type error: %.*s cannot be passed as argument %zu of function system.%s of type %s",
                        SHOWN(utf8_clip(argument->source, 100)), position, term->name,
                        cql_type_name(binder->context.arena, type)));
}

static bool bind_overloaded(struct binder *binder, struct term *term, size_t overloads)
{
    struct term *argument = term->parts;
    if (overloads > 1 && (cql_has_own_type(argument) || argument->kind == TERM_MARKER) &&
        !bind_argument(binder, term, 0, NULL))
        return false;
    for (; overloads > 1; overloads--, term->function++) {
        const struct cql_type *parameter = cql_native(term->function->parameter);
        if (argument->type != NULL ? cql_type_accepts(parameter, argument->type)
                                   : cql_constant_fits(argument, parameter))
            break;
    }
    return bind_argument(binder, term, 0, cql_native(term->function->parameter));
}

static bool bind_aggregate(struct binder *binder, struct term *term)
{
    struct cql_selection *selection = binder->selection;
    if (selection == NULL)
        return cql_invalid(binder->context.error, "Aggregation functions are only allowed in the selection");
    size_t before = selection->aggregate_count;
    if (term->part_count > 0 && !bind_argument(binder, term, 0, NULL)) return false;
    if (selection->aggregate_count != before)
        return cql_invalid(binder->context.error, "Aggregation functions cannot be nested");
    if (term->type == NULL) term->type = term->parts[0].type;
    if (term->function->action >= DO_SUM && !cql_is_number(term->type))
        return cql_invalid(binder->context.error, "Invalid call to function %s: it takes a number", term->name);
    term->position = selection->aggregate_count;
    *CQL_APPEND(binder->context.arena, selection->aggregates, selection->aggregate_count) = term;
    return true;
}

static bool bind_cell_property(struct binder *binder, struct term *term)
{
    const struct term *column = term->parts;
    if (column->kind != TERM_COLUMN)
        return sql_fail(binder->context.error, "42601",
                        "%s() takes a column: its use on an element or a field is not supported", term->name);
    if (!bind_argument(binder, term, 0, NULL)) return false;
    if (column->position >= binder->table->key_count && !cql_is_multicell(column->type)) return true;
    return cql_invalid(binder->context.error, "Cannot use selection function %s on %s %s", term->name,
                       cql_is_multicell(column->type) ? "the non-frozen column" : "PRIMARY KEY part", column->name);
}

static bool check_argument_count(struct binder *binder, const struct term *term)
{
    enum action action = term->function->action;
    size_t wanted = action == DO_TOKEN ? binder->table->partition_count : action > DO_UUID;
    return term->part_count == wanted || (action == DO_COUNT && term->part_count == 0) ||
           cql_invalid(binder->context.error,
                       "Invalid number of arguments in call to function system.%s: %zu required but %zu provided",
                       term->name, wanted, term->part_count);
}

/* Whether a later Cassandra has such a function. Its names with underscores are those of version 5. */
static bool is_of_later_release(const char *name)
{
    static const char *const names[] = {"abs",          "exp",      "log",          "log10",
                                        "round",        "floor",    "length",       "octet_length",
                                        "maxwritetime", "map_keys", "map_values",   "min_timeuuid",
                                        "max_timeuuid", "to_date",  "to_timestamp", "to_unix_timestamp"};
    static const char *const prefixes[] = {"mask_", "similarity_", "collection_", "current_", "format_", "blob_as_"};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        if (strcmp(name, names[i]) == 0) return true;
    for (size_t i = 0; i < ARRAY_COUNT(prefixes); i++)
        if (strncmp(name, prefixes[i], strlen(prefixes[i])) == 0) return true;
    return strstr(name, "_as_blob") != NULL;
}

bool cql_bind_call(struct binder *binder, struct term *term, const struct cql_type *expected)
{
    struct sql_error *err = binder->context.error;
    size_t overloads = 0;
    for (size_t i = ARRAY_COUNT(functions); i-- > 0;) {
        if (strcmp(functions[i].name, term->name) != 0) continue;
        term->function = &functions[i];
        overloads++;
    }
    if (overloads == 0) term->function = blob_function(binder->context.arena, term->name);
    if (term->function == NULL && is_of_later_release(term->name))
        return cql_invalid(err, "The function %s is not supported", term->name);
    if (term->function == NULL) return cql_invalid(err, "Unknown function %s called", term->name);
    if (!check_argument_count(binder, term)) return false;
    enum action action = term->function->action;
    term->type = term->function->result != 0 ? cql_native(term->function->result) : NULL;
    if (action >= DO_COUNT) return bind_aggregate(binder, term);
    if (action == DO_TTL || action == DO_WRITETIME) return bind_cell_property(binder, term);
    if (action == DO_TO_JSON && binder->selection == NULL)
        return cql_invalid(err, "toJson() may only be used within the selection clause");
    if (action == DO_FROM_JSON && expected == NULL)
        return cql_invalid(err, "fromJson() cannot be used where its type is unknown");
    if (action == DO_FROM_JSON) term->type = expected;
    if (term->function->parameter != 0) return bind_overloaded(binder, term, overloads);
    for (size_t i = 0; i < term->part_count; i++)
        if (!bind_argument(binder, term, i, action == DO_TOKEN ? binder->table->columns[i].type : NULL)) return false;
    return true;
}

static bool is_moment(enum cql_kind kind) { return kind == CQL_TIMESTAMP || kind == CQL_DATE || kind == CQL_TIMEUUID; }

bool cql_bind_cast(struct binder *binder, struct term *term)
{
    struct arena *arena = binder->context.arena;
    term->function = &cast_function;
    if (!cql_resolve_type(&binder->context, binder->keyspace, term->named_type, &term->type)) return false;
    if (term->parts[0].kind == TERM_MARKER && cql_is_native(term->type))
        return cql_invalid(binder->context.error,
                           "Ambiguous call to function system.castAs%c%s: name the marker's type, as in (int) ?",
                           ascii_upper((uint8_t)term->type->name[0]), term->type->name + 1);
    if (!cql_bind_term(binder, term->parts, NULL, "a cast")) return false;
    const struct cql_type *from = term->parts[0].type, *to = term->type;
    bool printable = from->kind != CQL_BLOB && from->kind != CQL_DURATION && from->kind != CQL_TEXT;
    if (cql_is_native(from) && (from == to || (cql_is_number(from) && cql_is_number(to) && to->kind != CQL_COUNTER) ||
                                (cql_is_string(to) && printable) ||
                                (is_moment(from->kind) && (to->kind == CQL_TIMESTAMP || to->kind == CQL_DATE))))
        return true;
    return cql_invalid(binder->context.error, "%.*s of type %s cannot be cast to %s", SHOWN(term->parts[0].source),
                       cql_type_name(arena, from), cql_type_name(arena, to));
}

/* ---- conversions ---- */

static bool is_real(const struct cql_type *type) { return type->kind == CQL_FLOAT || type->kind == CQL_DOUBLE; }

static struct bytes text_of(struct arena *arena, const struct cql_type *type, struct bytes value)
{
    struct buf text = {0};
    cql_put_text(type, value, &text);
    return cql_take(arena, &text);
}

static struct bytes iso_text_of(struct arena *arena, struct bytes timestamp)
{
    char *text = arena_string(arena, text_of(arena, cql_native(CQL_TIMESTAMP), timestamp)), *blank = strchr(text, ' ');
    if (blank != NULL) *blank = 'T';
    return bytes_str(text);
}

static bool to_numeric(struct sql_context *context, const struct cql_type *type, struct bytes value, struct value *out)
{
    return numeric_parse(context, text_of(context->arena, type, value), out);
}

static bool from_numeric(struct sql_context *context, const struct cql_type *type, struct value number,
                         struct bytes *out)
{
    struct buf text = {0};
    numeric_format(number, &text);
    return cql_from_text(context, type, cql_take(context->arena, &text), out);
}

/* As Java does it: NaN is 0, and what is too large stops at the limit of an int or a bigint. */
static int64_t truncate_real(double number, size_t width)
{
    int64_t max = width == 8 ? INT64_MAX : INT32_MAX;
    return isnan(number) ? 0 : number >= (double)max ? max : number <= -(double)max - 1 ? -max - 1 : (int64_t)number;
}

static bool convert_number(struct sql_context *context, const struct cql_type *from, const struct cql_type *to,
                           struct bytes value, struct bytes *out)
{
    struct arena *arena = context->arena;
    struct value number;
    if (is_real(from) && to->width != 0) {
        *out = is_real(to) ? cql_of_real(arena, cql_real(value), to->width)
                           : cql_of_integer(arena, truncate_real(cql_real(value), to->width), to->width);
        return true;
    }
    if (is_real(to) || to->kind == CQL_DECIMAL) return cql_from_text(context, to, text_of(arena, from, value), out);
    *out = value;
    if ((to->kind == CQL_VARINT || from->kind == CQL_DECIMAL) &&
        !(to_numeric(context, from, value, &number) && numeric_round(context, number, 0, ROUND_TOWARD_ZERO, &number) &&
          from_numeric(context, cql_native(CQL_VARINT), number, out)))
        return false;
    if (to->kind != CQL_VARINT) *out = cql_of_integer(arena, cql_integer(*out), to->width);
    return true;
}

static struct bytes of_moment(struct arena *arena, const struct cql_type *type, int64_t unix_ms)
{
    int64_t number = type->kind == CQL_DATE   ? floor_divide(unix_ms, DAY_MS) + CQL_DATE_EPOCH
                     : type->kind == CQL_TIME ? floor_modulo(unix_ms, DAY_MS) * 1000000
                                              : unix_ms;
    return cql_of_integer(arena, number, type->width);
}

static bool convert(struct sql_context *context, const struct cql_type *from, const struct cql_type *to,
                    struct bytes value, struct bytes *out)
{
    if (from == to) *out = value;
    else if (cql_is_string(to) && from->kind == CQL_TIMESTAMP) *out = iso_text_of(context->arena, value);
    else if (cql_is_string(to)) *out = text_of(context->arena, from, value);
    else if (value.n == 0) *out = CQL_NULL;
    else if (cql_is_number(from) && cql_is_number(to)) return convert_number(context, from, to, value, out);
    else
        *out = of_moment(context->arena, to,
                         from->kind == CQL_TIMEUUID ? cql_timeuuid_ms(value)
                         : from->kind == CQL_DATE   ? ((uint32_t)cql_integer(value) - CQL_DATE_EPOCH) * DAY_MS
                                                    : cql_integer(value));
    return true;
}

/* ---- calls ---- */

static struct bytes generate(struct scope *scope, const struct term *term)
{
    struct sql_context *context = &scope->context;
    int64_t now_us = context->hooks->clock_us(context) + SQL_EPOCH_UNIX_US;
    if (term->type->width != 16) return of_moment(context->arena, term->type, now_us / 1000);
    uint8_t *uuid = arena_alloc(context->arena, 16);
    context->hooks->random(context, uuid, 16);
    uuid[6] = 0x40 | (uuid[6] & 0x0f);
    uuid[8] = 0x80 | (uuid[8] & 0x3f);
    if (term->function->action == DO_UUID) return bytes_of(uuid, 16);
    return cql_of_timeuuid(context->arena, now_us / 1000, (unsigned)(now_us % 1000 * 10), get_be64(uuid + 8));
}

static bool apply(struct scope *scope, const struct term *term, const struct bytes *arguments, struct bytes *out)
{
    struct sql_context *context = &scope->context;
    struct bytes first = arguments[0];
    switch (term->function->action) {
    case DO_CONVERT: return convert(context, term->parts[0].type, term->type, first, out);
    case DO_FROM_JSON:
        return cql_from_json(context, term->type, first, out) ||
               sql_fail(context->error, "38000", "%s", arena_strdup(context->arena, context->error->message));
    case DO_FIRST_TIMEUUID:
    case DO_LAST_TIMEUUID: {
        bool last = term->function->action == DO_LAST_TIMEUUID;
        *out = cql_of_timeuuid(context->arena, cql_integer(first), last ? 9999 : 0,
                               last ? UINT64_C(0x7f7f7f7f7f7f7f7f) : UINT64_C(0x8080808080808080));
        return cql_timeuuid_ms(*out) == cql_integer(first) ||
               cql_invalid(context->error, "The timestamp is out of range for a timeuuid");
    }
    case DO_TOKEN:
        if (!cql_partition_key(context, arguments, term->part_count, &first)) return false;
        *out = cql_of_integer(context->arena, cql_token(first), 8);
        return true;
    case DO_TTL: {
        int64_t expiry = scope->row[term->parts[0].position].expiry;
        *out = expiry != 0 ? cql_of_integer(context->arena, expiry - scope->now, 4) : CQL_NULL;
        return true;
    }
    case DO_WRITETIME:
        *out = cql_of_integer(context->arena, cql_cell_timestamp(scope->row[term->parts[0].position]), 8);
        return true;
    case DO_BLOB_AS:
        return cql_check(context, term->type, first, out) ||
               cql_invalid(context->error, "In call to function system.%s: %s", term->name,
                           arena_strdup(context->arena, context->error->message));
    default: *out = first; return true;
    }
}

struct application {
    const struct scope *scope;
    const struct term *term;
    const struct bytes *arguments;
    struct bytes *out;
};

static bool apply_in(struct sql_context *context, void *ctx)
{
    const struct application *a = ctx;
    if (a->term->function->action == DO_TO_JSON) {
        struct buf json = {0};
        cql_put_json(context->arena, a->term->parts[0].type, a->arguments[0], &json);
        *a->out = cql_take(context->arena, &json);
        return true;
    }
    struct scope scope = *a->scope;
    scope.context = *context;
    return apply(&scope, a->term, a->arguments, a->out);
}

bool cql_call(struct scope *scope, const struct term *term, struct bytes *out)
{
    struct arena *arena = scope->context.arena;
    enum action action = term->function->action;
    if (action >= DO_COUNT || action <= DO_UUID) {
        *out = action >= DO_COUNT ? scope->aggregates[term->position] : generate(scope, term);
        return true;
    }
    struct bytes *arguments = ARENA_ARRAY(arena, struct bytes, term->part_count);
    size_t bytes = 0;
    *out = CQL_NULL;
    for (size_t i = 0; i < term->part_count; i++) {
        if (!cql_evaluate(scope, &term->parts[i], &arguments[i]) ||
            !arena_check(arena, arguments[i].n, scope->context.error))
            return false;
        if (cql_is_unset(arguments[i]))
            return cql_invalid(scope->context.error, "Invalid unset value in call to function %s",
                               term->function->name);
        if (arguments[i].p == NULL && action != DO_TO_JSON) return true;
        bytes += arguments[i].n;
    }
    return heavy_run_if_large(&scope->context, bytes, apply_in, &(struct application){scope, term, arguments, out});
}

/* ---- aggregates. The sum of varints or decimals is kept as SQL's numeric. ---- */

static struct value exact_sum(struct arena *arena, const struct aggregate_state *state)
{
    struct value sum = value_int(0);
    struct reader in = reader_of(buf_view(&state->value));
    if (state->value.n != 0) value_decode(arena, TYPE_NUMERIC, &in, &sum);
    return value_copy(arena, sum);
}

static bool add_to_sum(struct sql_context *context, const struct cql_type *type, struct bytes value,
                       struct aggregate_state *state)
{
    struct value number;
    if (is_real(type)) state->real += cql_real(value);
    else if (cql_is_integer(type)) state->integer += cql_integer(value);
    if (type->width != 0 || value.n == 0) return true;
    if (!to_numeric(context, type, value, &number) ||
        !numeric_add(context, exact_sum(context->arena, state), number, &number))
        return false;
    buf_clear(&state->value);
    value_encode(TYPE_NUMERIC, number, &state->value);
    return true;
}

/* At the scale of the dividend, with a tie going to the even neighbour. */
static bool divide_half_even(struct sql_context *context, struct value dividend, int64_t divisor, struct value *out)
{
    struct value inner, both, twice;
    if (!numeric_divide_to(context, dividend, value_int(divisor), dividend.scale, ROUND_NEAREST, out)) return false;
    if (numeric_sign(*out) == 0 || numeric_digit(*out, -dividend.scale) % 2 == 0) return true;
    /* It is a tie if the quotient is the mean of its two neighbours. */
    if (!numeric_divide_to(context, dividend, value_int(divisor), dividend.scale, ROUND_TOWARD_ZERO, &inner) ||
        !numeric_add(context, inner, *out, &both) || !numeric_multiply(context, both, value_int(divisor), &both) ||
        !numeric_add(context, dividend, dividend, &twice))
        return false;
    if (numeric_compare(both, twice) == 0) *out = inner;
    return true;
}

/* Cassandra keeps the mean of decimals in place of their sum, and rounds each step. */
static bool add_to_mean(struct sql_context *context, const struct cql_type *type, struct bytes value,
                        struct aggregate_state *state)
{
    struct value mean = exact_sum(context->arena, state), step = value_int(0);
    if ((value.n != 0 && !to_numeric(context, type, value, &step)) || !numeric_subtract(context, step, mean, &step) ||
        !divide_half_even(context, step, state->count, &step) || !numeric_add(context, mean, step, &mean))
        return false;
    buf_clear(&state->value);
    value_encode(TYPE_NUMERIC, mean, &state->value);
    return true;
}

bool cql_aggregate_step(struct scope *scope, const struct term *term, struct aggregate_state *state)
{
    enum action action = term->function->action;
    struct bytes value = BYTES_LIT("");
    if (term->part_count > 0 && !cql_evaluate(scope, term->parts, &value)) return false;
    if (value.p == NULL) return true;
    bool first = state->count++ == 0;
    if (action == DO_COUNT) return true;
    if (action == DO_AVERAGE && term->type->kind == CQL_DECIMAL)
        return add_to_mean(&scope->context, term->type, value, state);
    if (action >= DO_SUM) return add_to_sum(&scope->context, term->type, value, state);
    int order = first ? 0 : cql_compare(term->type, value, buf_view(&state->value));
    if (first || (action == DO_MIN ? order < 0 : order > 0)) {
        buf_clear(&state->value);
        memcpy(buf_extend(&state->value, value.n), value.p, value.n);
    }
    return true;
}

bool cql_aggregate_finish(struct scope *scope, const struct term *term, const struct aggregate_state *state,
                          struct bytes *out)
{
    struct sql_context *context = &scope->context;
    const struct cql_type *type = term->type;
    enum action action = term->function->action;
    int64_t divisor = action == DO_AVERAGE ? MAX(state->count, (int64_t)1) : 1;
    if (action == DO_COUNT) {
        *out = cql_of_integer(context->arena, state->count, 8);
    } else if (action < DO_SUM) {
        *out = state->count > 0 ? cql_copy(context->arena, buf_view(&state->value)) : CQL_NULL;
    } else if (is_real(type)) {
        *out = cql_of_real(context->arena, state->real / (double)divisor, type->width);
    } else if (cql_is_integer(type)) { /* a sum wraps around, as in Cassandra */
        *out = cql_of_integer(context->arena, (int64_t)(state->integer / divisor), type->width);
    } else if (type->kind == CQL_DECIMAL) {
        return from_numeric(context, type, exact_sum(context->arena, state), out);
    } else {
        struct value sum = exact_sum(context->arena, state);
        return numeric_divide_to(context, sum, value_int(divisor), sum.scale, ROUND_TOWARD_ZERO, &sum) &&
               from_numeric(context, type, sum, out);
    }
    return true;
}
