/* row_types.h - finds row values that cannot be compared with each other.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   all rows have the type `record`, so only the values tell whether their fields agree. value_compare cannot
 *            fail, and would call a date equal to an integer. So whatever sorts, hashes or searches values notes each
 *            here, and asks row_checker_ok before it gives a result.
 * Ownership: what a struct row_types has learned lies in the checker's arena. */
#ifndef CAIRN_SCALAR_VALUE_ROW_TYPES_H
#define CAIRN_SCALAR_VALUE_ROW_TYPES_H

#include "scalar/value/value.h"

/* The field types of the rows that have been noted. Zeroed at first. */
struct row_types {
    uint32_t type; /* as a field of another row; TYPE_NONE while it has only been NULL */
    size_t count;
    struct row_types *fields; /* NULL before the first row */
};

struct row_checker {
    struct arena *arena;
    bool failed;
    size_t column; /* of the first disagreement, from 1; 0 if it is in the number of columns */
    uint32_t types[2];
};

/* Whether fields of these two types compare without a cast. */
bool row_fields_agree(uint32_t a, uint32_t b);
/* Notes a row, or all rows of an array. Other values are ignored. */
void row_types_note(struct row_checker *checker, struct row_types *seen, enum representation representation,
                    struct value value);
static inline bool may_hold_rows(enum representation representation)
{
    return representation == REPR_ARRAY || representation == REPR_RECORD;
}
bool row_checker_fail(const struct row_checker *checker, struct sql_context *context); /* 42804 */
static inline bool row_checker_ok(const struct row_checker *checker, struct sql_context *context)
{
    return !checker->failed || row_checker_fail(checker, context);
}
/* All of it at once, for the arguments of a function. `types` may be NULL if all have the type `type`. */
bool row_types_check(struct sql_context *context, const uint32_t *types, uint32_t type, const struct value *values,
                     size_t count);

#endif
