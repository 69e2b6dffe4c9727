/* single_row.c - a set whose one row is the argument.
 * SPDX-License-Identifier: Apache-2.0 */
#include "query/func/single_row.h"

#include "query/func/support.h"

static bool single_row(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    return state->position++ == 0 ? give(row, args[0]) : end_of_set(state);
}

const struct function single_row_functions[] = {
    SQL_SET("single_row", single_row, TYPE_ANYELEMENT, (TYPE_ANYELEMENT),
            .flags = FUNCTION_HIDDEN | FUNCTION_TAKES_NULL),
    {0},
};
