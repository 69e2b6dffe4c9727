/* catalog_grants.h - the node's own work on listed grants (sql/catalog/roles/listed_grants.h): it moves them, and lists them.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SESSION_ROLES_CATALOG_GRANTS_H
#define CAIRN_SQL_SESSION_ROLES_CATALOG_GRANTS_H

#include "base/arena.h"
#include "base/bytes.h"

struct sql_engine;

/* Starts the sweep that moves them out of the policy whenever it has some: after an upgrade, or the restore of an older backup. It
 * keeps no state, so any node can go on with it. It also ends the drafts that failed nodes have left (role_drafts.h). Call it on
 * one shard of each node. */
void catalog_grants_start_moving(struct sql_engine *engine);

struct listed_grant {
    uint64_t role_id;
    const char *database, *label; /* "schema.name" */
    uint32_t oid;
    unsigned privileges;
};

/* It begins as zero. */
struct grant_listing {
    struct arena arena;
    struct buf grants; /* of struct listed_grant: by role, database and oid */
    struct buf unread; /* of const char *: the databases that did not answer in time */
};

/* Reads those that the databases' catalogs have, for one role or with 0 for all. It blocks, but only for some seconds: users must
 * stay manageable while a database is down. */
void grant_listing_read(struct grant_listing *listing, struct sql_engine *engine, uint64_t role_id);
void grant_listing_deinit(struct grant_listing *listing);

#endif
