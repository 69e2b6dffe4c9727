/* key_descriptions.h - cairn.describe_key(table, key): what a key of an internal table stands for.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SYSTEM_CAIRN_KEY_DESCRIPTIONS_H
#define CAIRN_SQL_SYSTEM_CAIRN_KEY_DESCRIPTIONS_H

#include "scalar/func/support.h"

/* Gives the two columns of that function. The caller has checked that the user may see the key. */
bool describe_stored_key(struct sql_context *context, struct bytes table, struct bytes key, struct value out[2]);
struct value describe_plain_key(struct sql_context *context, struct bytes key); /* of a table that is not internal */

bool describe_key_next(struct call *call, const struct value *args, struct set_state *state, struct value *row);
extern const struct function_column key_description_columns[];

#endif
