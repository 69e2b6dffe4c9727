/* index_renewal.h - rebuilds the indexes whose functions have been corrected since they were built (catalog/indexes/editions.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   it watches the definitions of all databases, so an upgrade, a restore, a branch and an undo are one case. It
 *            also calls grant_renewal.h for the databases that need it.
 * Threading: a fiber on one shard of each node. It works on the node that leads the list of databases. */
#ifndef CAIRN_SQL_SESSION_BACKGROUND_INDEX_RENEWAL_H
#define CAIRN_SQL_SESSION_BACKGROUND_INDEX_RENEWAL_H

struct sql_engine;

void index_renewal_start(struct sql_engine *engine);

#endif
