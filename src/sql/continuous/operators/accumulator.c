/* accumulator.c - aggregates whose rows can go again.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/continuous/operators/accumulator.h"

#include "base/status.h"
#include "scalar/value/numeric.h"
#include "sql/continuous/state/weight.h"

enum { FLOAT_DIGITS = 17 };

/* A sum has as many decimals as the longest of its numbers, and one NaN or infinity decides it. So numbers are summed by
 * their scale, which is negative for those, and a class goes when its last number has gone. */
struct sum_class {
    int scale;
    int64_t count;
    struct value sum;
    struct sum_class *next;
};

static bool is_named(const struct accumulator *accumulator, const char *name)
{
    return strcmp(accumulator->call.function->name, name) == 0;
}

static bool sums_floats(const struct accumulator *accumulator)
{
    return type_representation(accumulator->call.argument_types[0]) == REPR_FLOAT;
}

void accumulator_init(struct accumulator *accumulator, const struct resolved_call *resolved, size_t argument_count,
                      bool removes, struct sql_context *context)
{
    *accumulator = (struct accumulator){.kind = ACCUMULATE_FOLD,
                                        .call = {context, resolved->function, resolved->argument_types, argument_count,
                                                 resolved->result_type, NULL, context->arena}};
    if (is_named(accumulator, "count")) accumulator->kind = ACCUMULATE_COUNT;
    else if (is_named(accumulator, "min")) accumulator->kind = ACCUMULATE_MIN;
    else if (is_named(accumulator, "max")) accumulator->kind = ACCUMULATE_MAX;
    else if (removes && (is_named(accumulator, "sum") || is_named(accumulator, "avg")) &&
             resolved->argument_types[0] != TYPE_INTERVAL && resolved->argument_types[0] != TYPE_MONEY)
        accumulator->kind = ACCUMULATE_SUM;
}

/* ---- sums ---- */

static bool add_to_class(struct sql_context *context, struct partial *partial, struct sum_class more)
{
    struct sum_class *class = partial->classes;
    while (class != NULL && class->scale != more.scale) class = class->next;
    if (class == NULL) {
        class = ARENA_NEW(context->arena, struct sum_class);
        *class = (struct sum_class){.scale = more.scale, .next = partial->classes};
        partial->classes = class;
    }
    class->count += more.count;
    if (more.scale < 0) return true;
    if (!numeric_add(context, class->sum, more.sum, &more.sum)) return false;
    class->sum = value_copy(context->arena, more.sum);
    return true;
}

static bool add_number(struct accumulator *accumulator, struct partial *partial, struct value number, int64_t weight)
{
    struct sql_context *context = accumulator->call.context;
    bool is_float = sums_floats(accumulator);
    if (is_float && !numeric_from_float(context, number.f, FLOAT_DIGITS, &number)) return false;
    struct sum_class more = {.scale = is_float ? MIN(number.scale, 0) : number.scale, .count = weight, .sum = number};
    if (more.scale >= 0 && weight != 1 && !numeric_multiply(context, number, value_int(weight), &more.sum))
        return false;
    return add_to_class(context, partial, more);
}

static bool sum_result(struct accumulator *accumulator, const struct partial *total, struct value *out)
{
    struct sql_context *context = accumulator->call.context;
    uint32_t type = accumulator->call.result_type;
    struct value sum = value_int(0);
    int64_t count = 0;
    for (const struct sum_class *class = total->classes; class != NULL; class = class->next) {
        count += class->count;
        if (class->count != 0 &&
            !numeric_add(context, sum, class->scale < 0 ? numeric_special(class->scale) : class->sum, &sum))
            return false;
    }
    bool is_average = is_named(accumulator, "avg");
    *out = value_null();
    if (count == 0) return true;
    if (sums_floats(accumulator)) {
        double result = numeric_to_double(sum) / (is_average ? (double)count : 1);
        *out = value_float(type == TYPE_FLOAT4 ? (double)(float)result : result);
        return true;
    }
    if (is_average) return numeric_divide(context, sum, value_int(count), out);
    *out = sum;
    return type == TYPE_NUMERIC || numeric_to_integer(context, type, sum, out);
}

/* ---- folds ---- */

static struct value *state_at(const struct accumulator *accumulator, struct value **place)
{
    const struct call *call = &accumulator->call;
    if (*place == NULL) *place = ARENA_ARRAY(call->state_arena, struct value, call->function->aggregate->state_count);
    return *place;
}

static bool is_extreme(const struct accumulator *accumulator)
{
    return accumulator->kind == ACCUMULATE_MIN || accumulator->kind == ACCUMULATE_MAX;
}

bool accumulator_add(struct accumulator *accumulator, struct partial *partial, const struct value *arguments,
                     int64_t weight)
{
    if (accumulator->kind == ACCUMULATE_COUNT) {
        partial->count += weight;
        return true;
    }
    if (accumulator->kind == ACCUMULATE_SUM) return add_number(accumulator, partial, arguments[0], weight);
    struct value *state = state_at(accumulator, weight > 0 ? &partial->state : &partial->removed);
    for (int64_t times = weight < 0 || is_extreme(accumulator) ? 1 : weight; times > 0; times--)
        if (!accumulator->call.function->aggregate->step(&accumulator->call, state, arguments) ||
            (times % 4096 == 0 && !sql_keep_going(accumulator->call.context)))
            return false;
    return true;
}

bool accumulator_merge(struct accumulator *accumulator, struct partial *total, const struct partial *change,
                       bool *out_stale)
{
    struct call *call = &accumulator->call;
    const struct aggregate *aggregate = call->function->aggregate;
    *out_stale = change->count != 0;
    if (accumulator->kind == ACCUMULATE_LIST) return true;
    total->count += change->count;
    for (const struct sum_class *class = change->classes; class != NULL; class = class->next)
        if (!add_to_class(call->context, total, *class)) return false;
    if (change->state != NULL && !aggregate->combine(call, state_at(accumulator, &total->state), change->state))
        return false;
    *out_stale = change->removed != NULL;
    if (!*out_stale || !is_extreme(accumulator)) return true;
    struct value kept, gone;
    if (!aggregate->finish(call, state_at(accumulator, &total->state), &kept) ||
        !aggregate->finish(call, change->removed, &gone))
        return false;
    *out_stale = value_compare(call->result_type, kept, gone) == 0;
    return true;
}

bool accumulator_seal(struct accumulator *accumulator, struct partial *total)
{
    if (accumulator->kind != ACCUMULATE_LIST) return true;
    bool ok = accumulator_result(accumulator, total, &total->result);
    total->count = 1;
    return ok;
}

bool accumulator_result(struct accumulator *accumulator, struct partial *total, struct value *out)
{
    struct call *call = &accumulator->call;
    if (accumulator->kind == ACCUMULATE_LIST && total->count != 0) {
        *out = total->result;
        return true;
    }
    *out = value_int(total->count);
    if (accumulator->kind == ACCUMULATE_COUNT) return true;
    if (!(accumulator->kind == ACCUMULATE_SUM
              ? sum_result(accumulator, total, out)
              : call->function->aggregate->finish(call, state_at(accumulator, &total->state), out)))
        return false;
    *out = value_copy(call->state_arena, *out);
    return true;
}

/* ---- the stored form ----
 *
 * A count is a varint, and a list its count and its result. A sum is its classes, each as count, scale and sum, and then a 0. A fold is the values of its state.
 * Those have no type, so each is its length times two plus one if it is NULL, its scale, and its bytes or its number. */

static void put_untyped(struct value value, struct buf *out)
{
    buf_put_varint(out, (uint64_t)value.n << 1 | value.null);
    buf_put_varint(out, (uint16_t)value.scale);
    if (value.n != 0) buf_put(out, value.p, value.n);
    else buf_put_varint(out, value.null ? 0 : (uint64_t)value.i);
}

static struct value take_untyped(struct reader *in, struct arena *arena)
{
    uint64_t head = reader_varint(in);
    struct value value = {.n = (uint32_t)(head >> 1), .scale = (int16_t)reader_varint(in), .null = (head & 1) != 0};
    if (value.n != 0) value.p = reader_bytes(in, value.n).p;
    else value.i = (int64_t)reader_varint(in);
    return in->failed ? value_null() : value_copy(arena, value);
}

void accumulator_encode(const struct accumulator *accumulator, const struct partial *total, struct buf *out)
{
    if (accumulator->kind == ACCUMULATE_COUNT) {
        buf_put_varint(out, (uint64_t)total->count);
    } else if (accumulator->kind == ACCUMULATE_LIST) {
        buf_put_varint(out, (uint64_t)total->count);
        put_untyped(total->result, out);
    } else if (accumulator->kind == ACCUMULATE_SUM) {
        for (const struct sum_class *class = total->classes; class != NULL; class = class->next) {
            if (class->count == 0) continue;
            buf_put_varint(out, (uint64_t) class->count);
            buf_put_varint(out, (uint16_t) class->scale);
            put_untyped(class->sum, out);
        }
        buf_put_varint(out, 0);
    } else {
        for (size_t i = 0; i < accumulator->call.function->aggregate->state_count; i++)
            put_untyped(total->state != NULL ? total->state[i] : (struct value){0}, out);
    }
}

void accumulator_decode(const struct accumulator *accumulator, struct reader *in, struct partial *out)
{
    struct arena *arena = accumulator->call.state_arena;
    *out = (struct partial){0};
    if (accumulator->kind == ACCUMULATE_COUNT) {
        out->count = (int64_t)reader_varint(in);
    } else if (accumulator->kind == ACCUMULATE_LIST) {
        out->count = (int64_t)reader_varint(in);
        out->result = take_untyped(in, arena);
    } else if (accumulator->kind == ACCUMULATE_SUM) {
        for (uint64_t count; (count = reader_varint(in)) != 0;) {
            struct sum_class *class = ARENA_NEW(arena, struct sum_class);
            *class = (struct sum_class){.scale = (int16_t)reader_varint(in), .count = (int64_t)count};
            class->sum = take_untyped(in, arena);
            class->next = out->classes;
            out->classes = class;
        }
    } else {
        struct value *state = state_at(accumulator, &out->state);
        for (size_t i = 0; i < accumulator->call.function->aggregate->state_count; i++)
            state[i] = take_untyped(in, arena);
    }
}

/* ---- changes between tasks ----
 *
 * Unlike a total, a change may have no state, and a class whose count is zero but whose sum is not. */

void accumulator_encode_change(const struct accumulator *accumulator, const struct partial *change, struct buf *out)
{
    ASSERT(change->removed == NULL);
    buf_put_varint(out, (uint64_t)change->count);
    for (const struct sum_class *class = change->classes; class != NULL; class = class->next) {
        buf_put_u8(out, true);
        buf_put_varint(out, (uint16_t) class->scale);
        buf_put_varint(out, (uint64_t) class->count);
        put_untyped(class->sum, out);
    }
    buf_put_u8(out, false);
    buf_put_u8(out, change->state != NULL);
    if (change->state != NULL) accumulator_encode(accumulator, change, out);
}

bool accumulator_add_encoded_change(struct accumulator *accumulator, struct reader *in, struct partial *sum)
{
    struct call *call = &accumulator->call;
    struct partial change;
    sum->count = weight_sum(sum->count, (int64_t)reader_varint(in));
    while (reader_u8(in) != 0) {
        in->failed |= accumulator->kind != ACCUMULATE_SUM;
        struct sum_class class = {.scale = (int16_t)reader_varint(in)};
        class.count = (int64_t)reader_varint(in);
        class.sum = take_untyped(in, call->state_arena);
        if (!in->failed && !add_to_class(call->context, sum, class)) return false;
    }
    if (reader_u8(in) == 0) return true;
    accumulator_decode(accumulator, in, &change);
    in->failed |= change.state == NULL; /* only a fold has one */
    return in->failed || call->function->aggregate->combine(call, state_at(accumulator, &sum->state), change.state);
}
