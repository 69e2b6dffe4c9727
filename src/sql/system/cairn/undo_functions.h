/* undo_functions.h - cairn.undoable, and the functions that bring back a collection or a database.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A table returns by a CALL instead (ddl/undo/undo.h), as that is part of a transaction and these are not. */
#ifndef CAIRN_SQL_SYSTEM_CAIRN_UNDO_FUNCTIONS_H
#define CAIRN_SQL_SYSTEM_CAIRN_UNDO_FUNCTIONS_H

#include "scalar/func/func.h"

bool undoable_next(struct call *call, const struct value *args, struct set_state *state, struct value *row);
extern const struct function_column undoable_columns[];

/* Both take the name that it had, and perhaps a new one. */
bool undo_collection(struct call *call, const struct value *args, struct value *out);
bool undo_database(struct call *call, const struct value *args, struct value *out);

#endif
