/* as_node.h - a step of a client's transaction for which somebody else's grant was checked earlier.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's fiber. */
#ifndef CAIRN_DATA_AS_NODE_H
#define CAIRN_DATA_AS_NODE_H

#include "data/data.h"

/* Runs `step` with the node's rights, which reach no other project. Afterwards the session may do just what it could before. */
enum status data_as_node(struct data_session *s,
                         enum status (*step)(struct data_session *s, void *ctx, struct error *err), void *ctx,
                         struct error *err);

#endif
