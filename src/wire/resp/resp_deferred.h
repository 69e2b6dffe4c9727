/* resp_deferred.h - runs the commands that SQL's transactions have deferred, with their keyspace events.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   `run_command` and `publish` of struct deferred_front_ends.
 * Threading: the fiber that commits, on the front end's shard. */
#ifndef CAIRN_WIRE_RESP_RESP_DEFERRED_H
#define CAIRN_WIRE_RESP_RESP_DEFERRED_H

#include "data/txn/deferred.h"

struct resp_door;

enum status resp_deferred_run(struct resp_door *d, struct data_session *s, const struct key_command *command,
                              struct buf *out_result, struct buf *events, struct error *err);
void resp_deferred_publish(struct resp_door *d, struct bytes events);

#endif
