/* past_functions.h - the functions on a database's past: cairn.set_retention, cairn.past and cairn.undoable.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_QUERY_SYSTEM_PAST_FUNCTIONS_H
#define CAIRN_QUERY_SYSTEM_PAST_FUNCTIONS_H

#include "query/func/func.h"

bool set_retention(struct call *call, const struct value *args, struct value *out);
bool past_rows_next(struct call *call, const struct value *args, struct set_state *state, struct value *row);
bool undoable_next(struct call *call, const struct value *args, struct set_state *state, struct value *row);
extern const struct function_column undoable_columns[];

#endif
