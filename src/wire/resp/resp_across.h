/* resp_across.h - commands whose keys lie in several slots, run as one transaction.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the front end's shard. */
#ifndef CAIRN_WIRE_RESP_RESP_ACROSS_H
#define CAIRN_WIRE_RESP_RESP_ACROSS_H

#include "wire/resp/resp_internal.h"

#define SLOT_SEVERAL UINT16_MAX /* in place of a command's point: its keys lie in several slots */

/* Whether the connection's table can take part in transactions now. */
bool resp_has_transactions(const struct resp_conn *c);
/* Whether its commands may name keys of any slots. With redirects they may not, as in Redis Cluster. */
bool resp_crosses_slots(const struct resp_conn *c);
/* The same for a command that is known to name no salted key, although the table may have some. */
bool resp_joins_whole_keys(const struct resp_conn *c);
/* Runs a command that has been built, and takes its body. Nothing is pending on the connection. */
void resp_across_start(struct resp_conn *c, const struct command *command, const struct command_op *op);

#endif
