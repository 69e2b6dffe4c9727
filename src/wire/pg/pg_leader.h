/* pg_leader.h - the login option cairn.leader_among, which sends a client on to the node that leads its database.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the option repeats the client's list of hosts. A node refuses the login with 57P03, and the client tries its next host.
 * Invariants: 1. A node refuses only if the leader comes later in the list, and another node after the leader, which takes a client that
 *             can't reach the leader. So the last two hosts never refuse, whatever each node believes, and however the leader moves.
 *             2. All hosts up to that one must answer. A client may wait for ever at a frozen node, or give up at a dead one's proxy.
 * Threading:  the connection's shard. */
#ifndef CAIRN_WIRE_PG_PG_LEADER_H
#define CAIRN_WIRE_PG_PG_LEADER_H

#include "wire/pg/pg_internal.h"

#define PG_LEADER_OPTION "cairn.leader_among"

/* Blocks. Call it once the user is known, as the error tells of a database, and before AuthenticationOk, after which libpq tries no
 * other host. */
bool pg_check_leader(struct pg_connection *connection, const char *database, const char *hosts, struct sql_error *err);

#endif
