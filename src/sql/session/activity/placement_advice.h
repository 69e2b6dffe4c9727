/* placement_advice.h - cairn.advise_placement(): the statements that would spread a database's transactions over the nodes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_SESSION_ACTIVITY_PLACEMENT_ADVICE_H
#define CAIRN_SQL_SESSION_ACTIVITY_PLACEMENT_ADVICE_H

#include "scalar/func/func.h"

extern const struct function_column placement_advice_columns[];
bool placement_advice_next(struct call *call, const struct value *arguments, struct set_state *state,
                           struct value *row);

#endif
