/* accumulator.h - one aggregate of one group, to which rows are added and from which they are taken away.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   counts and sums are kept exactly, so that a row can be subtracted. Any other aggregate is folded by its own
 *            function, and must be computed again from its remaining values when one that matters has gone. A list is
 *            computed again after any change, which its partial's count marks, and only its result is stored.
 * Ownership: a partial lies in the arena of the accumulator's context.
 * Threading: pure. */
#ifndef CAIRN_SQL_CONTINUOUS_OPERATORS_ACCUMULATOR_H
#define CAIRN_SQL_CONTINUOUS_OPERATORS_ACCUMULATOR_H

#include "scalar/func/func.h"

enum accumulator_kind {
    ACCUMULATE_COUNT,
    ACCUMULATE_SUM,
    ACCUMULATE_MIN,
    ACCUMULATE_MAX,
    ACCUMULATE_FOLD,
    ACCUMULATE_LIST
};

struct accumulator {
    enum accumulator_kind kind;
    struct call call;
};

struct sum_class;

/* What some rows add to an aggregate. Zero-initialised is that of no rows. */
struct partial {
    int64_t count;
    struct sum_class *classes;
    struct value *state;   /* of the aggregate's function */
    struct value result;   /* of a list, if its count is 1 */
    struct value *removed; /* the same, over the values that went */
};

/* Without `removes`, weights must be positive. */
void accumulator_init(struct accumulator *accumulator, const struct resolved_call *resolved, size_t argument_count,
                      bool removes, struct sql_context *context);

bool accumulator_add(struct accumulator *accumulator, struct partial *partial, const struct value *arguments,
                     int64_t weight);
/* *out_stale: `total` is now wrong, and must be made anew from the group's values. */
bool accumulator_merge(struct accumulator *accumulator, struct partial *total, const struct partial *change,
                       bool *out_stale);
bool accumulator_seal(struct accumulator *accumulator, struct partial *total); /* after it was made anew */
bool accumulator_result(struct accumulator *accumulator, struct partial *total, struct value *out); /* a copy */

void accumulator_encode(const struct accumulator *accumulator, const struct partial *total, struct buf *out);
void accumulator_decode(const struct accumulator *accumulator, struct reader *in, struct partial *out);

/* What some rows add, on its way to the task that has their group. Not for a list, nor for values that went from a fold. */
void accumulator_encode_change(const struct accumulator *accumulator, const struct partial *change, struct buf *out);
/* Bytes that are no such change set in->failed. */
bool accumulator_add_encoded_change(struct accumulator *accumulator, struct reader *in, struct partial *sum);

#endif
