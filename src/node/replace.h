/* replace.h - an empty node takes the address of a member, and that member is retired once all it held is rebuilt.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   drives model/catalog/catalog_replaced.h and plan_may_retire. In between, the planner and the keeper of files treat a
 *            replaced member as lost.
 * Threading: shard 0. */
#ifndef CAIRN_NODE_REPLACE_H
#define CAIRN_NODE_REPLACE_H

#include "model/catalog/catalog.h"

struct shard;

/* The directory `uuid` wants to join at the address of `member`. If that directory does answer there, the member is made to vacate
 * the address. `refuse` runs once, later: with ST_EXISTS if another member answers there, else with ST_UNAVAILABLE, after which the
 * newcomer asks again. */
void replace_make_room(struct shard *s, const struct catalog_node *member, const uint8_t uuid[16],
                       void (*refuse)(struct shard *s, void *conn, enum status st, const char *text), void *conn);
void replace_retire(struct shard *s); /* once a second */

#endif
