/* resp_backend.h - Redis's connections in pg_stat_activity, and its commands in pg_stat_statements.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a command costs one look-up by number. What a connection does is read from it only when SQL asks.
 * Threading: the front end's shard. */
#ifndef CAIRN_WIRE_RESP_RESP_BACKEND_H
#define CAIRN_WIRE_RESP_RESP_BACKEND_H

#include "wire/resp/resp_internal.h"

void resp_backend_open(struct resp_conn *c);
void resp_backend_count(struct resp_conn *c, const struct command *command, struct bytes reply, uint64_t took_us);
/* As latency_record, with the user and the client for the log. */
void resp_backend_record_slow(struct resp_conn *c, const struct command *command, uint64_t took_us, uint64_t now_ns);

#endif
