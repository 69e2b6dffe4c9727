/* transitions.c - the steps of count, sum, avg and bool_and, for users' own aggregates.
 * SPDX-License-Identifier: Apache-2.0
 *
 * statistics.c has those of floats. */
#include "scalar/func/func_internal.h"
#include "scalar/value/numeric.h"

static bool add(struct call *call, uint32_t type, struct value a, struct value b, struct value *out)
{
    return numeric_add(call->context, a, b, out) &&
           (type == TYPE_NUMERIC || numeric_to_integer(call->context, type, *out, out));
}

static bool add_variant(struct call *call, const struct value *args, struct value *out)
{
    return add(call, call->result_type, args[0], value_int(call->function->variant), out);
}

static bool sum_step(struct call *call, const struct value *args, struct value *out)
{
    return args[0].null || args[1].null ? give(out, args[args[0].null])
                                        : add(call, call->result_type, args[0], args[1], out);
}

/* The variant is the value that decides. */
static bool logic_step(struct call *call, const struct value *args, struct value *out)
{
    return give(out, args[args[0].i != call->function->variant]);
}

enum { COUNT, SUM };

static bool read_state(struct call *call, struct value array, struct value out[2])
{
    if (array_count(array) != 2 || (out[COUNT] = array_at(array, COUNT)).null || (out[SUM] = array_at(array, SUM)).null)
        return sql_fail(call->context->error, "22023", "expected 2-element int8 array");
    return true;
}

/* Takes in another state; or one row if the variant is 1, and takes one out if it is -1. */
static bool average_step(struct call *call, const struct value *args, struct value *out)
{
    int rows = call->function->variant;
    struct value state[2], more[] = {value_int(rows), value_int(rows * args[1].i)};
    return read_state(call, args[0], state) && (rows != 0 || read_state(call, args[1], more)) &&
           add(call, TYPE_INT8, state[COUNT], more[COUNT], &state[COUNT]) &&
           add(call, TYPE_INT8, state[SUM], more[SUM], &state[SUM]) &&
           array_make(call->context, TYPE_INT8, state, 2, out);
}

static bool average_or_sum(struct call *call, const struct value *args, struct value *out)
{
    struct value state[2];
    if (!read_state(call, args[0], state)) return false;
    if (state[COUNT].i == 0) return give(out, value_null());
    return call->result_type == TYPE_INT8 ? give(out, state[SUM])
                                          : numeric_divide(call->context, state[SUM], state[COUNT], out);
}

#define SUM_STEP(name, state, type) SQL_FUNCTION(name, sum_step, state, (state, type), .flags = FUNCTION_TAKES_NULL)
#define AVERAGE_STEP(name, type, rows) \
    SQL_FUNCTION(name, average_step, TYPE_INT8_ARRAY, (TYPE_INT8_ARRAY, type), .variant = (rows))

const struct function transition_functions[] = {
    SQL_FUNCTION("int4inc", add_variant, TYPE_INT4, (TYPE_INT4), .variant = 1),
    SQL_FUNCTION("numeric_inc", add_variant, TYPE_NUMERIC, (TYPE_NUMERIC), .variant = 1),
    SQL_FUNCTION("int8inc_any", add_variant, TYPE_INT8, (TYPE_INT8, TYPE_ANY), .variant = 1),
    SQL_FUNCTION("int8inc_float8_float8", add_variant, TYPE_INT8, (TYPE_INT8, TYPE_FLOAT8, TYPE_FLOAT8), .variant = 1),
    SQL_FUNCTION("int8dec", add_variant, TYPE_INT8, (TYPE_INT8), .variant = -1),
    SQL_FUNCTION("int8dec_any", add_variant, TYPE_INT8, (TYPE_INT8, TYPE_ANY), .variant = -1),
    SQL_FUNCTION("booland_statefunc", logic_step, TYPE_BOOL, (TYPE_BOOL, TYPE_BOOL), .variant = false),
    SQL_FUNCTION("boolor_statefunc", logic_step, TYPE_BOOL, (TYPE_BOOL, TYPE_BOOL), .variant = true),
    SUM_STEP("int2_sum", TYPE_INT8, TYPE_INT2),
    SUM_STEP("int4_sum", TYPE_INT8, TYPE_INT4),
    SUM_STEP("int8_sum", TYPE_NUMERIC, TYPE_INT8),
    AVERAGE_STEP("int2_avg_accum", TYPE_INT2, 1),
    AVERAGE_STEP("int4_avg_accum", TYPE_INT4, 1),
    AVERAGE_STEP("int2_avg_accum_inv", TYPE_INT2, -1),
    AVERAGE_STEP("int4_avg_accum_inv", TYPE_INT4, -1),
    AVERAGE_STEP("int4_avg_combine", TYPE_INT8_ARRAY, 0),
    SQL_FUNCTION("int8_avg", average_or_sum, TYPE_NUMERIC, (TYPE_INT8_ARRAY)),
    SQL_FUNCTION("int2int4_sum", average_or_sum, TYPE_INT8, (TYPE_INT8_ARRAY)),
    {0},
};
