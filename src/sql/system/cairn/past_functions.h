/* past_functions.h - the functions on a database's past: its retention, and cairn.past.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SYSTEM_CAIRN_PAST_FUNCTIONS_H
#define CAIRN_SQL_SYSTEM_CAIRN_PAST_FUNCTIONS_H

#include "scalar/func/func.h"

bool set_retention(struct call *call, const struct value *args, struct value *out);
bool set_bucket_retention(struct call *call, const struct value *args, struct value *out);
bool set_collection_retention(struct call *call, const struct value *args, struct value *out);
bool past_rows_next(struct call *call, const struct value *args, struct set_state *state, struct value *row);

#endif
