/* share_view.h - cairn.shares(): what each user or role uses on all nodes, and its limits.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's fiber; what is put, anywhere on its shard. */
#ifndef CAIRN_SQL_SESSION_ACTIVITY_SHARE_VIEW_H
#define CAIRN_SQL_SESSION_ACTIVITY_SHARE_VIEW_H

#include "scalar/func/func.h"

struct sql_engine;

void share_view_put(struct sql_engine *engine, struct buf *out); /* answers ASK_SHARES */

extern const struct function_column share_view_columns[];
bool share_view_rows(struct call *call, const struct value *arguments, struct set_state *state, struct value *row);

#endif
