/* aggregate.c - the general aggregates, the ordered-set aggregates, and the signatures of window functions.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>

#include "scalar/func/registry.h"
#include "scalar/func/type_functions.h"
#include "scalar/value/datetime.h"
#include "scalar/value/loops.h"
#include "scalar/value/numeric.h"

/* Most states start with the number of rows, and a result so far. */
enum { ROWS, RESULT };
enum { TYPE_INTERVAL_ARRAY = 1187 };

static void keep(struct call *call, struct value *slot, struct value value)
{
    if (value.n != 0 && value.n <= slot->n) value.p = memmove((uint8_t *)slot->p, value.p, value.n);
    else value = value_copy(call->state_arena, value);
    *slot = value;
}

static bool count_step(struct call *call, struct value *state, const struct value *args)
{
    state[ROWS].i++;
    return true;
}

static size_t run_start(struct aggregate_batch batch, size_t run) { return run != 0 ? batch.run_ends[run - 1] : 0; }

static struct value *run_state(struct aggregate_batch batch, size_t run)
{
    return batch.groups[batch.run_rows != NULL ? batch.run_rows[run_start(batch, run)] : 0] + batch.state_slot;
}

static bool count_step_all(struct call *call, struct aggregate_batch batch)
{
    size_t argument_count = call->argument_count;
    if (argument_count == 0 && batch.run_count != 0) {
        for (size_t run = 0; run < batch.run_count; run++)
            run_state(batch, run)[ROWS].i += (int64_t)(batch.run_ends[run] - run_start(batch, run));
        return true;
    }
    for (size_t r = 0; r < batch.count; r++) {
        bool counts = true;
        for (size_t a = 0; a < argument_count; a++) counts &= !batch.arguments[a][r].null;
        if (batch.groups[r] != NULL) batch.groups[r][batch.state_slot + ROWS].i += counts;
    }
    return true;
}

static bool count_combine(struct call *call, struct value *state, const struct value *other)
{
    state[ROWS].i += other[ROWS].i;
    return true;
}

static bool count_finish(struct call *call, const struct value *state, struct value *out)
{
    return give(out, state[ROWS]);
}

static const struct aggregate counter = {1, count_step, count_combine, count_finish, count_step_all};

/* ---- aggregates that fold values with an operation, which the variant names ---- */

static bool add(struct call *call, struct value a, struct value b, struct value *out)
{
    uint32_t type = call->argument_types[0];
    if (type_is_float(type)) return float_result(call, a.f + b.f, isinf(a.f) || isinf(b.f), true, out);
    if (type != TYPE_INTERVAL) return numeric_add(call->context, a, b, out); /* an integer is a numeric too */
    struct interval left = interval_of(a), right = interval_of(b);
    return interval_result(call->context, (int64_t)left.months + right.months, (int64_t)left.days + right.days,
                           (__int128)left.time_us + right.time_us, out);
}

static bool fold_in(struct call *call, struct value *state, int64_t rows, struct value value)
{
    struct value result = state[RESULT];
    bool first = state[ROWS].i == 0;
    state[ROWS].i += rows;
    if (!first && call->result_type == TYPE_BIT) {
        if (!bits_combine(call->context, (enum fold)call->function->variant, result, value, &value)) return false;
    } else if (!first) {
        switch ((enum fold)call->function->variant) {
        case FOLD_SUM:
            if (!add(call, result, value, &value)) return false;
            break;
        case FOLD_MIN:
            if (value_compare(call->result_type, value, result) > 0) return true;
            break;
        case FOLD_MAX:
            if (value_compare(call->result_type, value, result) < 0) return true;
            break;
        case FOLD_AND: value.i &= result.i; break;
        case FOLD_OR: value.i |= result.i; break;
        case FOLD_XOR: value.i ^= result.i; break;
        }
    }
    keep(call, &state[RESULT], value);
    return true;
}

static bool fold_step(struct call *call, struct value *state, const struct value *args)
{
    return fold_in(call, state, 1, args[0]);
}

/* The sum of integers and numerics, without a call while the scale stays the same and 64 bits are enough. */
static inline bool exact_sum_step(struct call *call, struct value *state, const struct value *args)
{
    struct value *sum = &state[RESULT];
    int64_t result;
    if (state[ROWS].i == 0 && args[0].n == 0) *sum = numeric_short(0, args[0].scale);
    if ((sum->n | args[0].n) != 0 || sum->scale != args[0].scale || __builtin_add_overflow(sum->i, args[0].i, &result))
        return fold_in(call, state, 1, args[0]);
    sum->i = result;
    state[ROWS].i++;
    return true;
}

/* The sum in double precision, without a call while it stays finite. The first value is kept as it is: it may be -0. */
static inline bool double_sum_step(struct call *call, struct value *state, const struct value *args)
{
    double sum = state[RESULT].f + args[0].f;
    if (state[ROWS].i == 0 || !isfinite(sum)) return fold_in(call, state, 1, args[0]);
    state[RESULT].f = sum;
    state[ROWS].i++;
    return true;
}

/* It is always inlined, so that each caller gets a loop with its own step inside. */
ALWAYS_INLINE bool step_rows(struct call *call, struct aggregate_batch batch,
                             bool (*step)(struct call *call, struct value *state, const struct value *args))
{
    const struct value *column = batch.arguments[0];
    for (size_t r = 0; r < batch.count; r++)
        if (batch.groups[r] != NULL && !column[r].null && !step(call, batch.groups[r] + batch.state_slot, &column[r]))
            return false;
    return true;
}

static inline bool integer_extreme_step(struct call *call, struct value *state, const struct value *args)
{
    bool is_better = call->function->variant == FOLD_MIN ? args[0].i < state[RESULT].i : args[0].i > state[RESULT].i;
    if (state[ROWS].i++ == 0 || is_better) state[RESULT] = args[0];
    return true;
}

static bool fold_step_all(struct call *call, struct aggregate_batch batch)
{
    if ((call->function->variant == FOLD_MIN || call->function->variant == FOLD_MAX) &&
        type_representation(call->result_type) == REPR_INTEGER)
        return step_rows(call, batch, integer_extreme_step);
    if (call->function->variant == FOLD_SUM && call->result_type == TYPE_FLOAT8)
        return step_rows(call, batch, double_sum_step);
    return step_rows(call, batch, fold_step);
}

/* Adds up one run in registers. False if its values differ in scale, or are NULL or long. */
ALWAYS_INLINE bool sum_run(struct arena *arena, const struct value *column, const uint16_t *rows, size_t start,
                           size_t end, struct value *out)
{
    const struct value *first = &column[rows != NULL ? rows[start] : start];
    uint64_t tag = value_tag(first), differences = 0;
    __int128 sum = 0;
    for (size_t i = start; i < end; i++) {
        const struct value *value = &column[rows != NULL ? rows[i] : i];
        differences |= value_tag(value) ^ tag;
        sum += value->i;
    }
    if (differences != 0 || first->null || first->n != 0 || !numeric_is_finite(*first)) return false;
    *out = numeric_from_wide(arena, sum, first->scale);
    return true;
}

static bool exact_sum_step_all(struct call *call, struct aggregate_batch batch)
{
    const struct value *column = batch.arguments[0];
    for (size_t run = 0; run < batch.run_count; run++) {
        size_t start = run_start(batch, run), end = batch.run_ends[run];
        struct value *state = run_state(batch, run), sum;
        if (batch.run_rows != NULL ? sum_run(call->context->arena, column, batch.run_rows, start, end, &sum)
                                   : sum_run(call->context->arena, column, NULL, start, end, &sum)) {
            if (!exact_sum_step(call, state, &sum)) return false;
            state[ROWS].i += (int64_t)(end - start) - 1;
            continue;
        }
        for (size_t i = start; i < end; i++) {
            const struct value *value = &column[batch.run_rows != NULL ? batch.run_rows[i] : i];
            if (!value->null && !exact_sum_step(call, state, value)) return false;
        }
    }
    return batch.run_count != 0 || step_rows(call, batch, exact_sum_step);
}

static bool fold_combine(struct call *call, struct value *state, const struct value *other)
{
    return other[ROWS].i == 0 || fold_in(call, state, other[ROWS].i, other[RESULT]);
}

static bool exact_sum_combine(struct call *call, struct value *state, const struct value *other)
{
    if (other[ROWS].i == 0) return true;
    bool ok = exact_sum_step(call, state, &other[RESULT]);
    state[ROWS].i += other[ROWS].i - 1;
    return ok;
}

static bool fold_finish(struct call *call, const struct value *state, struct value *out)
{
    if ((call->result_type == TYPE_INT8 || call->result_type == TYPE_MONEY) && state[RESULT].n != 0)
        return fail_integer_range(call->context, call->result_type);
    return give(out, state[ROWS].i == 0 ? value_null() : state[RESULT]);
}

static bool average_finish(struct call *call, const struct value *state, struct value *out)
{
    if (state[ROWS].i == 0) return give(out, value_null());
    if (call->result_type == TYPE_NUMERIC) return numeric_divide(call->context, state[RESULT], state[ROWS], out);
    if (call->result_type == TYPE_FLOAT8) return give(out, value_float(state[RESULT].f / (double)state[ROWS].i));
    return interval_scale(call->context, interval_of(state[RESULT]), (double)state[ROWS].i, true, out);
}

static bool first_step(struct call *call, struct value *state, const struct value *args)
{
    return state[ROWS].i != 0 || fold_step(call, state, args);
}

static bool first_combine(struct call *call, struct value *state, const struct value *other)
{
    return state[ROWS].i != 0 || fold_combine(call, state, other);
}

static const struct aggregate first_seen = {2, first_step, first_combine, fold_finish};
const struct aggregate folding = {2, fold_step, fold_combine, fold_finish, fold_step_all};
static const struct aggregate exact_sum = {2, exact_sum_step, exact_sum_combine, fold_finish, exact_sum_step_all};
static const struct aggregate average = {2, fold_step, fold_combine, average_finish, fold_step_all};
static const struct aggregate exact_average = {2, exact_sum_step, exact_sum_combine, average_finish,
                                               exact_sum_step_all};

/* ---- aggregates that gather bytes ---- */

/* BYTES has room up to the next power of two, but only while it is at ADDRESS: a copy of a state has no spare room.
 * That value is a NULL, so a state that is sent or stored loses the address. Otherwise it could be read back to the same place. */
enum { BYTES = 1, ADDRESS, FIRST_SEPARATOR_SIZE };

static size_t capacity_for(size_t size) { return size <= 64 ? 64 : (size_t)1 << (64 - __builtin_clzll(size - 1)); }

static bool copy_yielding(struct sql_context *context, uint8_t *to, struct bytes from)
{
    enum { PIECE_BYTES = 1 << 20 };
    for (size_t at = 0, size; at < from.n; at += size) {
        size = from.n - at < PIECE_BYTES ? from.n - at : PIECE_BYTES;
        memcpy(to + at, from.p + at, size);
        if (!sql_work(context, size)) return false;
    }
    return true;
}

static bool append(struct call *call, struct value *state, struct bytes more)
{
    struct value *bytes = &state[BYTES];
    size_t size = bytes->n + more.n;
    if (more.n == 0) return true;
    if (size > VALUE_BYTES_MAX) return value_check_size(call->context, size);
    if (bytes->n == 0 || !state[ADDRESS].null || bytes->p != state[ADDRESS].p || size > capacity_for(bytes->n)) {
        if (!arena_check(call->state_arena, capacity_for(size), call->context->error)) return false;
        uint8_t *larger = arena_alloc(call->state_arena, capacity_for(size));
        if (!copy_yielding(call->context, larger, value_view(*bytes))) return false;
        bytes->p = larger;
        state[ADDRESS] = (struct value){.p = larger, .null = true};
    }
    if (!copy_yielding(call->context, (uint8_t *)bytes->p + bytes->n, more)) return false;
    bytes->n = (uint32_t)size;
    return true;
}

bool collect_step(struct call *call, struct value *state, const struct value *args)
{
    struct buf row = {0};
    for (size_t i = 0; i < call->argument_count; i++) value_encode(call->argument_types[i], args[i], &row);
    bool ok = append(call, state, buf_view(&row));
    buf_deinit(&row);
    state[ROWS].i++;
    return ok;
}

bool collect_combine(struct call *call, struct value *state, const struct value *other)
{
    state[ROWS].i += other[ROWS].i;
    return append(call, state, value_view(other[BYTES]));
}

struct value *collected_rows(struct call *call, const struct value *state, size_t *out_row_count)
{
    size_t count = (size_t)state[ROWS].i * call->argument_count;
    if (!arena_check(call->context->arena, count * sizeof(struct value), call->context->error)) return NULL;
    struct value *values = ARENA_ARRAY(call->context->arena, struct value, count);
    struct reader in = reader_of(value_view(state[BYTES]));
    for (size_t i = 0; i < count; i++) {
        if (value_decode(call->context->arena, call->argument_types[i % call->argument_count], &in, &values[i]))
            continue;
        sql_error_set(call->context->error, "XX000", "the state of an aggregate is corrupt");
        return NULL;
    }
    *out_row_count = (size_t)state[ROWS].i;
    return values;
}

/* The first separator is kept too, because this state may be combined after another. */
static bool string_step(struct call *call, struct value *state, const struct value *args)
{
    if (args[0].null) return true;
    struct bytes separator = args[1].null ? BYTES_LIT("") : value_view(args[1]);
    if (state[ROWS].i++ == 0) state[FIRST_SEPARATOR_SIZE].i = (int64_t)separator.n;
    return append(call, state, separator) && append(call, state, value_view(args[0]));
}

static bool string_combine(struct call *call, struct value *state, const struct value *other)
{
    if (state[ROWS].i == 0) state[FIRST_SEPARATOR_SIZE] = other[FIRST_SEPARATOR_SIZE];
    return collect_combine(call, state, other);
}

static bool string_finish(struct call *call, const struct value *state, struct value *out)
{
    return give(out, state[ROWS].i == 0
                         ? value_null()
                         : value_bytes(text_from(value_view(state[BYTES]), (size_t)state[FIRST_SEPARATOR_SIZE].i)));
}

static bool array_finish(struct call *call, const struct value *state, struct value *out)
{
    size_t count;
    struct value *rows = collected_rows(call, state, &count);
    uint32_t element_type = type_element(call->result_type);
    if (rows == NULL) return false;
    if (count == 0) return give(out, value_null());
    if (call->argument_types[0] == element_type) return array_make(call->context, element_type, rows, count, out);
    for (size_t i = 0; i < count; i++) {
        if (rows[i].null) return sql_fail(call->context->error, "22004", "cannot accumulate null arrays");
        if (array_count(rows[i]) == 0) return sql_fail(call->context->error, "2202E", "cannot accumulate empty arrays");
    }
    return array_stack(call->context, element_type, rows, count, out);
}

static const struct aggregate string_list = {4, string_step, string_combine, string_finish};
static const struct aggregate array_list = {COLLECTED_STATE_COUNT, collect_step, collect_combine, array_finish};

/* ---- ordered sets: a row is the fraction, then the value ---- */

static bool one_percentile(struct call *call, const struct value *rows, size_t count, struct value fraction,
                           struct value *out)
{
    if (fraction.null) return give(out, fraction);
    if (!(fraction.f >= 0 && fraction.f <= 1))
        return sql_fail(call->context->error, "22003", "percentile value %g is not between 0 and 1", fraction.f);
    bool continuous = call->function->variant != 0;
    double position = continuous ? fraction.f * (double)(count - 1) : fmax(ceil(fraction.f * (double)count) - 1, 0);
    struct value low = rows[2 * (size_t)position + 1], high = rows[2 * (size_t)ceil(position) + 1];
    double share = position - floor(position);
    if (share == 0) return give(out, low);
    if (call->argument_types[1] == TYPE_FLOAT8) return give(out, value_float(low.f + share * (high.f - low.f)));
    struct interval from = interval_of(low), to = interval_of(high);
    if (!interval_result(call->context, (int64_t)to.months - from.months, (int64_t)to.days - from.days,
                         (__int128)to.time_us - from.time_us, out) ||
        !interval_scale(call->context, interval_of(*out), share, false, out))
        return false;
    to = interval_of(*out);
    return interval_result(call->context, (int64_t)to.months + from.months, (int64_t)to.days + from.days,
                           (__int128)to.time_us + from.time_us, out);
}

static bool percentile_finish(struct call *call, const struct value *state, struct value *out)
{
    size_t count;
    struct value *rows = collected_rows(call, state, &count);
    if (rows == NULL) return false;
    if (count == 0) return give(out, value_null());
    if (call->argument_types[0] == TYPE_FLOAT8) return one_percentile(call, rows, count, rows[0], out);
    struct array_shape shape = array_shape(rows[0]);
    struct value *results = array_elements(call->context->arena, rows[0], 0);
    for (size_t i = 0; i < array_count(rows[0]); i++)
        if (!one_percentile(call, rows, count, results[i], &results[i])) return false;
    shape.element_type = call->argument_types[1];
    return array_make_shaped(call->context, &shape, results, out);
}

/* A row is the value, and perhaps a key that is compared in its place. */
static bool mode_finish(struct call *call, const struct value *state, struct value *out)
{
    size_t count, longest = 0, width = call->argument_count;
    struct value *rows = collected_rows(call, state, &count);
    if (rows == NULL) return false;
    *out = value_null();
    for (size_t start = 0, end = 0; start < count; start = end) {
        const struct value *keys = rows + width - 1;
        while (end < count &&
               value_compare(call->argument_types[width - 1], keys[start * width], keys[end * width]) == 0)
            end++;
        if (end - start <= longest) continue;
        longest = end - start;
        *out = rows[start * width];
    }
    return true;
}

static const struct aggregate percentile = {COLLECTED_STATE_COUNT, collect_step, NULL, percentile_finish};
const struct aggregate most_common = {COLLECTED_STATE_COUNT, collect_step, NULL, mode_finish};

#define MIN_AND_MAX(type)                                             \
    SQL_AGGREGATE("min", folding, type, (type), .variant = FOLD_MIN), \
        SQL_AGGREGATE("max", folding, type, (type), .variant = FOLD_MAX)
#define WINDOW(sql_name, which, result_type, ...)                                                      \
    {                                                                                                  \
        .name = (sql_name), .kind = FUNCTION_WINDOW, .flags = FUNCTION_TAKES_NULL, .variant = (which), \
        .result = (result_type), .parameters = {                                                       \
            __VA_ARGS__                                                                                \
        }                                                                                              \
    }

const struct function aggregate_functions[] = {
    SQL_AGGREGATE("count", counter, TYPE_INT8, (TYPE_NONE)),
    SQL_AGGREGATE("count", counter, TYPE_INT8, (TYPE_ANY)),
    SQL_AGGREGATE("regr_count", counter, TYPE_INT8, (TYPE_FLOAT8, TYPE_FLOAT8)),
    SQL_AGGREGATE("sum", exact_sum, TYPE_INT8, (TYPE_INT2), .variant = FOLD_SUM),
    SQL_AGGREGATE("sum", exact_sum, TYPE_INT8, (TYPE_INT4), .variant = FOLD_SUM),
    SQL_AGGREGATE("sum", exact_sum, TYPE_NUMERIC, (TYPE_INT8), .variant = FOLD_SUM),
    SQL_AGGREGATE("sum", exact_sum, TYPE_NUMERIC, (TYPE_NUMERIC), .variant = FOLD_SUM),
    SQL_AGGREGATE("sum", folding, TYPE_FLOAT4, (TYPE_FLOAT4), .variant = FOLD_SUM),
    SQL_AGGREGATE("sum", folding, TYPE_FLOAT8, (TYPE_FLOAT8), .variant = FOLD_SUM),
    SQL_AGGREGATE("sum", folding, TYPE_INTERVAL, (TYPE_INTERVAL), .variant = FOLD_SUM),
    SQL_AGGREGATE("avg", exact_average, TYPE_NUMERIC, (TYPE_INT2), .variant = FOLD_SUM),
    SQL_AGGREGATE("avg", exact_average, TYPE_NUMERIC, (TYPE_INT4), .variant = FOLD_SUM),
    SQL_AGGREGATE("avg", exact_average, TYPE_NUMERIC, (TYPE_INT8), .variant = FOLD_SUM),
    SQL_AGGREGATE("avg", exact_average, TYPE_NUMERIC, (TYPE_NUMERIC), .variant = FOLD_SUM),
    SQL_AGGREGATE("avg", average, TYPE_FLOAT8, (TYPE_FLOAT4), .variant = FOLD_SUM),
    SQL_AGGREGATE("avg", average, TYPE_FLOAT8, (TYPE_FLOAT8), .variant = FOLD_SUM),
    SQL_AGGREGATE("avg", average, TYPE_INTERVAL, (TYPE_INTERVAL), .variant = FOLD_SUM),
    MIN_AND_MAX(TYPE_INT2),
    MIN_AND_MAX(TYPE_INT4),
    MIN_AND_MAX(TYPE_INT8),
    MIN_AND_MAX(TYPE_NUMERIC),
    MIN_AND_MAX(TYPE_FLOAT4),
    MIN_AND_MAX(TYPE_FLOAT8),
    MIN_AND_MAX(TYPE_TEXT),
    MIN_AND_MAX(TYPE_BPCHAR),
    MIN_AND_MAX(TYPE_OID),
    MIN_AND_MAX(TYPE_XID8),
    MIN_AND_MAX(TYPE_PG_LSN),
    MIN_AND_MAX(TYPE_DATE),
    MIN_AND_MAX(TYPE_TIME),
    MIN_AND_MAX(TYPE_TIMETZ),
    MIN_AND_MAX(TYPE_TIMESTAMP),
    MIN_AND_MAX(TYPE_TIMESTAMPTZ),
    MIN_AND_MAX(TYPE_INTERVAL),
    MIN_AND_MAX(TYPE_INET),
    MIN_AND_MAX(TYPE_ANYARRAY),
    MIN_AND_MAX(TYPE_ANYENUM),
    SQL_AGGREGATE("bool_and", folding, TYPE_BOOL, (TYPE_BOOL), .variant = FOLD_AND),
    SQL_AGGREGATE("every", folding, TYPE_BOOL, (TYPE_BOOL), .variant = FOLD_AND),
    SQL_AGGREGATE("bool_or", folding, TYPE_BOOL, (TYPE_BOOL), .variant = FOLD_OR),
    SQL_AGGREGATE("bit_and", folding, TYPE_INT2, (TYPE_INT2), .variant = FOLD_AND),
    SQL_AGGREGATE("bit_and", folding, TYPE_INT4, (TYPE_INT4), .variant = FOLD_AND),
    SQL_AGGREGATE("bit_and", folding, TYPE_INT8, (TYPE_INT8), .variant = FOLD_AND),
    SQL_AGGREGATE("bit_or", folding, TYPE_INT2, (TYPE_INT2), .variant = FOLD_OR),
    SQL_AGGREGATE("bit_or", folding, TYPE_INT4, (TYPE_INT4), .variant = FOLD_OR),
    SQL_AGGREGATE("bit_or", folding, TYPE_INT8, (TYPE_INT8), .variant = FOLD_OR),
    SQL_AGGREGATE("bit_xor", folding, TYPE_INT2, (TYPE_INT2), .variant = FOLD_XOR),
    SQL_AGGREGATE("bit_xor", folding, TYPE_INT4, (TYPE_INT4), .variant = FOLD_XOR),
    SQL_AGGREGATE("bit_xor", folding, TYPE_INT8, (TYPE_INT8), .variant = FOLD_XOR),
    SQL_AGGREGATE("string_agg", string_list, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT), .flags = FUNCTION_TAKES_NULL),
    SQL_AGGREGATE("string_agg", string_list, TYPE_BYTEA, (TYPE_BYTEA, TYPE_BYTEA), .flags = FUNCTION_TAKES_NULL),
    SQL_AGGREGATE("array_agg", array_list, TYPE_ANYARRAY, (TYPE_ANYNONARRAY), .flags = FUNCTION_TAKES_NULL),
    SQL_AGGREGATE("array_agg", array_list, TYPE_ANYARRAY, (TYPE_ANYARRAY), .flags = FUNCTION_TAKES_NULL),
    SQL_AGGREGATE("percentile_cont", percentile, TYPE_FLOAT8, (TYPE_FLOAT8, TYPE_FLOAT8), .flags = FUNCTION_ORDERED_SET,
                  .variant = true),
    SQL_AGGREGATE("percentile_cont", percentile, TYPE_INTERVAL, (TYPE_FLOAT8, TYPE_INTERVAL),
                  .flags = FUNCTION_ORDERED_SET, .variant = true),
    SQL_AGGREGATE("percentile_cont", percentile, TYPE_FLOAT8_ARRAY, (TYPE_FLOAT8_ARRAY, TYPE_FLOAT8),
                  .flags = FUNCTION_ORDERED_SET, .variant = true),
    SQL_AGGREGATE("percentile_disc", percentile, TYPE_ANYELEMENT, (TYPE_FLOAT8, TYPE_ANYELEMENT),
                  .flags = FUNCTION_ORDERED_SET),
    SQL_AGGREGATE("percentile_disc", percentile, TYPE_ANYARRAY, (TYPE_FLOAT8_ARRAY, TYPE_ANYELEMENT),
                  .flags = FUNCTION_ORDERED_SET),
    SQL_AGGREGATE("mode", most_common, TYPE_ANYELEMENT, (TYPE_ANYELEMENT), .flags = FUNCTION_ORDERED_SET),
    WINDOW("row_number", WINDOW_ROW_NUMBER, TYPE_INT8, TYPE_NONE),
    WINDOW("rank", WINDOW_RANK, TYPE_INT8, TYPE_NONE),
    WINDOW("dense_rank", WINDOW_DENSE_RANK, TYPE_INT8, TYPE_NONE),
    WINDOW("percent_rank", WINDOW_PERCENT_RANK, TYPE_FLOAT8, TYPE_NONE),
    WINDOW("cume_dist", WINDOW_CUME_DIST, TYPE_FLOAT8, TYPE_NONE),
    WINDOW("ntile", WINDOW_NTILE, TYPE_INT4, TYPE_INT4),
    WINDOW("lag", WINDOW_LAG, TYPE_ANYELEMENT, TYPE_ANYELEMENT),
    WINDOW("lag", WINDOW_LAG, TYPE_ANYELEMENT, TYPE_ANYELEMENT, TYPE_INT4),
    WINDOW("lag", WINDOW_LAG, TYPE_ANYCOMPATIBLE, TYPE_ANYCOMPATIBLE, TYPE_INT4, TYPE_ANYCOMPATIBLE),
    WINDOW("lead", WINDOW_LEAD, TYPE_ANYELEMENT, TYPE_ANYELEMENT),
    WINDOW("lead", WINDOW_LEAD, TYPE_ANYELEMENT, TYPE_ANYELEMENT, TYPE_INT4),
    WINDOW("lead", WINDOW_LEAD, TYPE_ANYCOMPATIBLE, TYPE_ANYCOMPATIBLE, TYPE_INT4, TYPE_ANYCOMPATIBLE),
    WINDOW("first_value", WINDOW_FIRST_VALUE, TYPE_ANYELEMENT, TYPE_ANYELEMENT),
    WINDOW("last_value", WINDOW_LAST_VALUE, TYPE_ANYELEMENT, TYPE_ANYELEMENT),
    WINDOW("nth_value", WINDOW_NTH_VALUE, TYPE_ANYELEMENT, TYPE_ANYELEMENT, TYPE_INT4),
    {0},
};

/* These entries are only for the catalogs: the binder turns such a call into counts. */
#define HYPOTHETICAL(name, result)                   \
    SQL_AGGREGATE(name, counter, result, (TYPE_ANY), \
                  .flags = FUNCTION_ORDERED_SET | FUNCTION_VARIADIC | FUNCTION_REFUSED)

const struct function added_aggregate_functions[] = {
    SQL_AGGREGATE("any_value", first_seen, TYPE_ANYELEMENT, (TYPE_ANYELEMENT)),
    SQL_AGGREGATE("sum", exact_sum, TYPE_MONEY, (TYPE_MONEY), .variant = FOLD_SUM),
    MIN_AND_MAX(TYPE_MONEY),
    MIN_AND_MAX(TYPE_BYTEA),
    SQL_AGGREGATE("min", folding, TYPE_TID, (TYPE_TID), .flags = FUNCTION_REFUSED),
    SQL_AGGREGATE("max", folding, TYPE_TID, (TYPE_TID), .flags = FUNCTION_REFUSED),
    SQL_AGGREGATE("percentile_cont", percentile, TYPE_INTERVAL_ARRAY, (TYPE_FLOAT8_ARRAY, TYPE_INTERVAL),
                  .flags = FUNCTION_ORDERED_SET, .variant = true),
    HYPOTHETICAL("rank", TYPE_INT8),
    HYPOTHETICAL("dense_rank", TYPE_INT8),
    HYPOTHETICAL("percent_rank", TYPE_FLOAT8),
    HYPOTHETICAL("cume_dist", TYPE_FLOAT8),
    {0},
};
