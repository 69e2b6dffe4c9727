/* client_table_change.h - submits a change of a table that a client has asked for, over HTTP or Redis's protocol.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a project's table `default` is made at its first use, and a request that names it is such a use.
 * Threading: the shard of `data`. Does not block. */
#ifndef CAIRN_NODE_CLIENT_TABLE_CHANGE_H
#define CAIRN_NODE_CLIENT_TABLE_CHANGE_H

#include "data/data.h"
#include "router/admin/table_change.h"

/* As stream_guard_submit, which it calls. `data` is that of the table's project, or NULL. */
void client_table_change_submit(struct gate *gate, struct data *data, struct table_change *change);

#endif
