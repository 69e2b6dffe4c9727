/* database_leader.h - the node on which a database's sessions send the fewest messages.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   new sessions are led there, by a balancer's health check or by a login option. The leader also follows the sessions
 *            (cluster/plan/follow.h). These rules can't chase each other, because each only adds to a node that has the other already.
 * Threading: needs a fiber. It blocks only briefly, also while the list of databases has no leader. */
#ifndef CAIRN_SQL_CATALOG_DATABASES_DATABASE_LEADER_H
#define CAIRN_SQL_CATALOG_DATABASES_DATABASE_LEADER_H

#include <stdint.h>

struct data;

/* 0: any node will do, because the database is unknown, has no leader that answers this node, or is spread over nodes. */
uint64_t database_leader_node(struct data *data, const char *name);

#endif
