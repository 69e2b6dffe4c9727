/* cmd_sentinel.h - every node answers as a Redis Sentinel, so that clients that know Sentinel find a living node.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the front end's shard. */
#ifndef CAIRN_WIRE_RESP_CMD_CMD_SENTINEL_H
#define CAIRN_WIRE_RESP_CMD_CMD_SENTINEL_H

#include "wire/resp/cmd/cmd_door.h"

void cmd_sentinel_address(struct resp_conn *c, const struct bytes *argv, size_t argc);
void cmd_sentinel_masters(struct resp_conn *c, const struct bytes *argv, size_t argc); /* and MASTER */
void cmd_sentinel_quorum(struct resp_conn *c, const struct bytes *argv, size_t argc);
void cmd_sentinel_replicas(struct resp_conn *c, const struct bytes *argv, size_t argc);
void cmd_sentinel_sentinels(struct resp_conn *c, const struct bytes *argv, size_t argc);

/* A front end watches the master only once a client has subscribed to its events. */
void sentinel_note_subscription(struct resp_door *d, struct bytes topic);
/* Tells this front end's subscribers if another node has become the master. */
void sentinel_tick(struct resp_door *d);

#endif
