/* resp_multi.h - the commands of Redis on multi tables, whose replicas all take writes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a command becomes an op, as in any table. The model says what that is here (model/kv_mergeable.h), and router/multi.h takes it
 *            to the replicas. SIBLINGS, RESOLVE and CONFLICTS are these tables' own.
 * Threading: the door's shard. */
#ifndef CAIRN_WIRE_RESP_RESP_MULTI_H
#define CAIRN_WIRE_RESP_RESP_MULTI_H

#include "wire/resp/resp_internal.h"

/* Nothing is pending on the connection, and its level is one that the table gives. */
void resp_multi(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc);
/* Its part for SCAN, KEYS and DBSIZE. False: it is another command. */
bool resp_multi_scan(struct resp_conn *c, const struct command *command, const struct bytes *argv, size_t argc);

#endif
