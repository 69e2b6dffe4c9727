/* reserve.h - keeps the administrators' reserve of connections (data/account.h) from filling with clients that never log in.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   each function closes the oldest such connection of its front ends, and returns false if there is none.
 * Threading: the shard's loop. */
#ifndef CAIRN_WIRE_RESERVE_H
#define CAIRN_WIRE_RESERVE_H

#include <stdbool.h>

struct connections;
struct resp_door;

bool connections_evict_anonymous(struct connections *all, const char *why);
bool resp_door_evict_anonymous(struct resp_door *of_default, const char *why);

#endif
