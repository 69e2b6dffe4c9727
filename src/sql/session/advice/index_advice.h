/* index_advice.h - cairn.advise_indexes(): the indexes that would help a database's statements, and those that none uses.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_SESSION_ADVICE_INDEX_ADVICE_H
#define CAIRN_SQL_SESSION_ADVICE_INDEX_ADVICE_H

#include "scalar/func/func.h"

extern const struct function_column index_advice_columns[];
bool index_advice_rows(struct call *call, const struct value *arguments, struct set_state *state, struct value *row);

#endif
