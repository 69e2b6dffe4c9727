/* gate_hold.h - holds a shard's writes back while its node does not know whether the cluster may take any.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_ROUTER_GATE_HOLD_H
#define CAIRN_ROUTER_GATE_HOLD_H

struct gate;

/* New writes, except those to the catalog, wait unsent. At their deadline they fail with `why`, which is borrowed. NULL lets them go. */
void gate_hold_writes(struct gate *g, const char *why);
const char *gate_writes_held(const struct gate *g); /* why; NULL: they are not */

#endif
