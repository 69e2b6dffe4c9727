/* random_functions.c - random numbers from a range, or from a normal distribution.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>

#include "base/hash.h"
#include "scalar/func/func_internal.h"
#include "scalar/value/numeric.h"

static bool seed_generator(struct call *call, struct rng *out) { return random_bytes(call->context, out, sizeof *out); }

static bool check_bounds(struct call *call, const struct value *args)
{
    if (!numeric_is_finite(args[0]) || !numeric_is_finite(args[1]))
        return sql_fail(call->context->error, "22023", "a bound cannot be NaN or infinity");
    return numeric_compare(args[0], args[1]) <= 0 ||
           sql_fail(call->context->error, "22023", "lower bound must be less than or equal to upper bound");
}

static bool random_integer(struct call *call, const struct value *args, struct value *out)
{
    struct rng rng;
    uint64_t width = (uint64_t)args[1].i - (uint64_t)args[0].i, offset;
    if (!check_bounds(call, args) || !seed_generator(call, &rng)) return false;
    do offset = rng_next(&rng) >> __builtin_clzll(width | 1);
    while (offset > width);
    return give(out, value_int((int64_t)((uint64_t)args[0].i + offset)));
}

/* It draws the digits of an offset until that is within the range, which at least every second one is. */
static bool random_numeric(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    struct rng rng;
    struct value width, offset;
    if (!check_bounds(call, args) || !seed_generator(call, &rng) ||
        !numeric_subtract(context, args[1], args[0], &width))
        return false;
    const char *limit = value_describe(context, TYPE_NUMERIC, width);
    char *digits = arena_strdup(context->arena, limit);
    size_t first = strspn(limit, "0.");
    do {
        for (size_t i = first; limit[i] != '\0'; i++)
            if (limit[i] != '.') digits[i] = (char)rng_between(&rng, '0', i == first ? (uint8_t)limit[i] : '9');
    } while (strcmp(digits, limit) > 0);
    return numeric_parse(context, bytes_str(digits), &offset) && numeric_add(context, args[0], offset, out);
}

/* The transform of Box and Muller. */
static bool random_normal(struct call *call, const struct value *args, struct value *out)
{
    uint64_t bits[2];
    if (!random_bytes(call->context, bits, sizeof bits)) return false;
    double radius = sqrt(-2 * log(1 - (double)(bits[0] >> 11) * 0x1p-53)), angle = 2 * M_PI * (double)bits[1] * 0x1p-64;
    double mean = call->argument_count > 0 ? args[0].f : 0, deviation = call->argument_count > 1 ? args[1].f : 1;
    return give(out, value_float(mean + deviation * radius * sin(angle)));
}

#define RANDOM(name, how, result, types) SQL_FUNCTION(name, how, result, types, .flags = FUNCTION_VOLATILE)

const struct function random_functions[] = {
    RANDOM("random", random_integer, TYPE_INT4, (TYPE_INT4, TYPE_INT4)),
    RANDOM("random", random_integer, TYPE_INT8, (TYPE_INT8, TYPE_INT8)),
    RANDOM("random", random_numeric, TYPE_NUMERIC, (TYPE_NUMERIC, TYPE_NUMERIC)),
    RANDOM("random_normal", random_normal, TYPE_FLOAT8, (TYPE_NONE)),
    RANDOM("random_normal", random_normal, TYPE_FLOAT8, (TYPE_FLOAT8)),
    RANDOM("random_normal", random_normal, TYPE_FLOAT8, (TYPE_FLOAT8, TYPE_FLOAT8)),
    {0},
};
