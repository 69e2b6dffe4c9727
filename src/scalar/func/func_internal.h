/* func_internal.h - the tables of functions, and what their implementations share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_FUNC_FUNC_INTERNAL_H
#define CAIRN_SCALAR_FUNC_FUNC_INTERNAL_H

#include "scalar/func/support.h"

extern const struct function text_functions[], pattern_functions[];

/* Each is a table by itself, for `date(x)` and the like: the first entry is immutable, the second stable. */
extern const struct function cast_functions[];

/* Walks over the functions of one name. Zero-initialised is the start; NULL is the end. */
struct function_cursor {
    size_t link;
    bool at_addition; /* see registry.h; the additions come last */
};
const struct function *function_next_named(struct function_cursor *cursor, const char *name);
bool function_is_unsupported(const char *name);

/* Fails if the result is infinite although no operand was. It rounds to the call's result type. */
bool float_result(struct call *call, double result, bool may_be_infinite, bool may_be_zero, struct value *out);
bool random_bytes(struct sql_context *context, void *out, size_t size);
bool find_zone(struct call *call, struct value name, struct time_zone *out);
const char *ordinal_suffix(int64_t number, bool upper); /* the "nd" of 2nd */
/* Fails with 42883 if values of the type have no equality. */
bool require_equality(struct sql_context *context, uint32_t type);

/* An aggregate that keeps all its rows for `finish`. It has COLLECTED_STATE_COUNT state values. */
enum { COLLECTED_STATE_COUNT = 3 };
bool collect_step(struct call *call, struct value *state, const struct value *args);
bool collect_combine(struct call *call, struct value *state, const struct value *other);
/* The arguments of all rows, one row after another, in the context's arena. NULL on error. */
struct value *collected_rows(struct call *call, const struct value *state, size_t *out_row_count);

#endif
