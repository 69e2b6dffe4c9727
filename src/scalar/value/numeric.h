/* numeric.h - exact decimal numbers.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a numeric is an integer coefficient divided by 10 to the power of .scale, which is also the number of
 *             digits shown after the point. A coefficient that fits 64 bits lies in .i, so an integer value is a
 *             numeric as it stands. A longer one lies at .p: a sign byte, then 32-bit limbs in base 10^9, lowest first.
 * Errors:     22003 beyond PostgreSQL's limits of 131,072 digits before the point and 16,383 after it.
 * Invariants: the long form is used only where the short one does not fit. A negative .scale marks NaN or an infinity. */
#ifndef CAIRN_SCALAR_VALUE_NUMERIC_H
#define CAIRN_SCALAR_VALUE_NUMERIC_H

#include "scalar/value/value.h"

enum { NUMERIC_NAN = -1, NUMERIC_INFINITY = -2, NUMERIC_MINUS_INFINITY = -3 };
enum { NUMERIC_SCALE_MAX = 16383, NUMERIC_WHOLE_DIGITS_MAX = 131072, NUMERIC_QUOTIENT_SCALE_MAX = 1000 };
enum rounding { ROUND_NEAREST, ROUND_TOWARD_ZERO, ROUND_CEILING, ROUND_FLOOR };

static inline struct value numeric_special(int kind) { return (struct value){.scale = (int16_t)kind}; }
static inline struct value numeric_short(int64_t coefficient, int scale)
{
    return (struct value){.i = coefficient, .scale = (int16_t)scale};
}
static inline bool numeric_is_finite(struct value v) { return v.scale >= 0; }
static inline bool numeric_is_nan(struct value v) { return v.scale == NUMERIC_NAN; }
static inline int numeric_modifier_precision(int32_t modifier) { return (modifier - 4) >> 16 & 0xffff; }
static inline int numeric_modifier_scale(int32_t modifier) { return (((modifier - 4) & 0x7ff) ^ 1024) - 1024; }

int numeric_sign(struct value v); /* -1, 0 or 1; 0 for NaN */
int numeric_compare(struct value a, struct value b);
/* For a finite number other than 0: the powers of ten of its first and last digits that are not 0. */
int numeric_first_power(struct value v);
int numeric_last_power(struct value v);
int numeric_digit(struct value v, int power);
/* PostgreSQL chooses the scales of results from digits in base 10,000: the first one, and its power. 0 for 0. */
int numeric_leading_group(struct value v, int *out_weight);

bool numeric_parse(struct sql_context *context, struct bytes text, struct value *out);
void numeric_format(struct value v, struct buf *out);
bool numeric_receive(struct sql_context *context, struct reader *in, struct value *out);
void numeric_send(struct value v, struct buf *out);
bool numeric_apply_modifier(struct sql_context *context, struct value v, int32_t modifier, struct value *out);

struct value numeric_from_wide(struct arena *arena, __int128 coefficient, int scale);
bool numeric_from_float(struct sql_context *context, double f, int digits, struct value *out);
double numeric_to_double(struct value v);
bool numeric_to_integer(struct sql_context *context, uint32_t type, struct value v, struct value *out); /* rounds */
bool numeric_as_int64(struct value v, int64_t *out); /* false unless it is whole and fits */

struct value numeric_negate(struct arena *arena, struct value v);
bool numeric_add(struct sql_context *context, struct value a, struct value b, struct value *out);
bool numeric_subtract(struct sql_context *context, struct value a, struct value b, struct value *out);
bool numeric_multiply(struct sql_context *context, struct value a, struct value b, struct value *out);
bool numeric_divide(struct sql_context *context, struct value a, struct value b, struct value *out);
bool numeric_divide_to(struct sql_context *context, struct value a, struct value b, int scale, enum rounding rounding,
                       struct value *out);
bool numeric_modulo(struct sql_context *context, struct value a, struct value b, struct value *out);
int numeric_quotient_scale(struct value a, struct value b);
/* A negative scale rounds to tens, hundreds and so on. */
bool numeric_round(struct sql_context *context, struct value v, int scale, enum rounding rounding, struct value *out);
/* v times 10 to the power, exactly. */
bool numeric_shift(struct sql_context *context, struct value v, int power, struct value *out);

#endif
