/* type_functions.h - what the functions of ranges, bit strings and the types of extensions share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_FUNC_TYPE_FUNCTIONS_H
#define CAIRN_SCALAR_FUNC_TYPE_FUNCTIONS_H

#include "scalar/func/func_internal.h"

extern const struct function vector_functions[];

/* The six comparisons of a type (comparison.c). */
bool compare_ordered(struct call *call, const struct value *args, struct value *out);
#define ORDERING_OPERATOR(name, kind, type) \
    SQL_OPERATOR(name, compare_ordered, TYPE_BOOL, (type, type), .comparison = (kind))
#define ORDERING_OPERATORS(type)                                                             \
    ORDERING_OPERATOR("=", COMPARE_EQ, type), ORDERING_OPERATOR("<>", COMPARE_NE, type),     \
        ORDERING_OPERATOR("<", COMPARE_LT, type), ORDERING_OPERATOR("<=", COMPARE_LE, type), \
        ORDERING_OPERATOR(">", COMPARE_GT, type), ORDERING_OPERATOR(">=", COMPARE_GE, type)

/* Aggregates that fold values with an operation, which the variant names (aggregate.c). */
enum fold { FOLD_SUM, FOLD_MIN, FOLD_MAX, FOLD_AND, FOLD_OR, FOLD_XOR };
extern const struct aggregate folding;
extern const struct aggregate most_common;

/* array_replace, or array_remove if `replacement` is NULL. `compared` is an array with a key for each element, and the key to find. */
bool array_replace_equal(struct call *call, struct value array, const struct value *compared,
                         const struct value *replacement, struct value *out);

/* FOLD_AND, FOLD_OR or FOLD_XOR of two bit strings. */
bool bits_combine(struct sql_context *context, enum fold operation, struct value a, struct value b, struct value *out);

/* A call of the function of text that has this name and `count` parameters, in place of one of citext or bit. The caller
 * copies its `cache` back. */
struct call call_on_text(const struct call *call, const char *name, size_t count);

#endif
