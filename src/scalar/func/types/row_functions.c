/* row_functions.c - functions of rows that only the binder calls.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/types/row_functions.h"

#include "scalar/func/support.h"

static bool single_row(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    return state->position++ == 0 ? give(row, args[0]) : end_of_set(state);
}

/* The variant tells whether all fields must be NULL, or none. */
static bool test_fields(struct call *call, const struct value *args, struct value *out)
{
    bool wants_null = call->function->variant != 0, holds = !args[0].null || wants_null;
    for (size_t i = 0; holds && !args[0].null && i < record_count(args[0]); i++)
        holds = record_at(args[0], i).null == wants_null;
    return give(out, value_bool(holds));
}

#define FLAGS (FUNCTION_HIDDEN | FUNCTION_TAKES_NULL)

const struct function row_functions[] = {
    [ROW_AS_SET] = SQL_SET("single_row", single_row, TYPE_ANYELEMENT, (TYPE_ANYELEMENT), .flags = FLAGS),
    [ROW_IS_NULL] = SQL_FUNCTION("row_is_null", test_fields, TYPE_BOOL, (TYPE_RECORD), .flags = FLAGS, .variant = true),
    [ROW_IS_NOT_NULL] = SQL_FUNCTION("row_is_not_null", test_fields, TYPE_BOOL, (TYPE_RECORD), .flags = FLAGS),
    {0},
};
