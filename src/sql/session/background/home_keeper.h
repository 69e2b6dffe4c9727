/* home_keeper.h - keeps at hand, on each shard, what statements on tables with a home would otherwise fetch from another region.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   renews the leases of views and the rows that new sessions need (catalog/schema_lease.h), and refills blocks of
 *            sequence values (catalog/objects/sequence_blocks.h). On a node without a region it ends at once.
 * Threading: fibers of the engine's shard, which end when that stops. */
#ifndef CAIRN_SQL_SESSION_BACKGROUND_HOME_KEEPER_H
#define CAIRN_SQL_SESSION_BACKGROUND_HOME_KEEPER_H

struct sql_engine;

void home_keeper_start(struct sql_engine *engine);

#endif
