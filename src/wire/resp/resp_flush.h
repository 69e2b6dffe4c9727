/* resp_flush.h - holds back the commands on a table, on all nodes, while it is flushed.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A flush walks through the partitions, so a RENAME beside it could carry a key to where it has already been. Hence every front end
 * first stops beginning commands on the table, and the flush waits until their writes under way have ended. To clients it then
 * happens at one instant. A hold is a lease, so one whose node has died ends by itself. A node that does not answer is passed over.
 *
 * Format:     PEERS_FLUSH_HOLD: id u64 | table u32 (0: all) | lease in ms u32 (0: release)
 *                               | [branch u64: of all tables only this branch's]
 *             answer: connections that have writes on the table under way u64
 * Threading:  the front end's shard. */
#ifndef CAIRN_WIRE_RESP_RESP_FLUSH_H
#define CAIRN_WIRE_RESP_RESP_FLUSH_H

#include "wire/resp/resp_internal.h"

struct flush_hold;

/* `cmd` is the flush, a barrier. `ready` runs once, later: with false if writes were still under way after ten seconds.
 * NULL: the front end has no mesh, and `ready` does not run. */
struct flush_hold *flush_hold_new(struct resp_cmd *cmd, uint32_t table, void (*ready)(void *ctx, bool quiet),
                                  void *ctx);
/* After `ready`, and before the command is done. */
void flush_hold_free(struct flush_hold *h);

bool resp_flush_holds(const struct resp_conn *c);
/* Ends the holds that were not renewed. */
void resp_flush_tick(struct resp_door *d);

#endif
