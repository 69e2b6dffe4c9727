/* project_life.h - the states of a project, and what is common to all that create, copy, restore or drop one.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   BUILDING ──► OPEN ◄──► DROPPED
 *       └─────────┴──────────┴──► PURGING ──► no record
 *
 * Purpose:    each move is an edit of access_edit_projects. An edit may set PURGING at any time, and the purger
 *             (node/project/purger.h) sets it once expires_ms has passed. No move leads back from there.
 * Threading:  a shard's loop. `d` may be that of any project. */
#ifndef CAIRN_DATA_ACCESS_PROJECT_LIFE_H
#define CAIRN_DATA_ACCESS_PROJECT_LIFE_H

#include "data/access/project.h"

/* ---- building ---- */

enum { PROJECT_BUILD_LEASE_MS = 60000 }; /* a builder first sets expires_ms this far ahead */

/* Blocks. Moves expires_ms ahead, if a quarter of the lease has passed. ST_NOT_FOUND: the project is no longer being built. */
enum status project_renew(struct data *d, uint32_t project, struct error *err);
/* Between these two, a fiber calls project_renew. The edit that opens the project must still check its state. */
struct project_lease *project_lease_begin(struct data *d, uint32_t project);
void project_lease_end(struct project_lease *lease); /* NULL is fine */

/* ---- in an edit ---- */

/* Of an open project. It is kept for the longest retention that one of its databases has, or a new one would have. */
void project_drop(struct data *d, struct project *project);
/* A weight of 0 takes the share away. ST_INVALID, ST_TOO_LARGE. */
enum status policy_set_project_share(struct policy *policy, struct project *project, struct role_share share,
                                     struct error *err);

/* ---- after an edit ---- */

/* Blocks until every node that is not known to be down has this shard's policy, but for two seconds at most. */
void project_await_nodes(struct data *d);
void project_audit(const char *user, enum status outcome, const char *action,
                   const char *name); /* `user` may be NULL */

/* ---- questions ---- */

/* The project that a branch descends from, which project.branch begins with as a u32; of any other, its own id. */
uint32_t project_family(const struct project *project);
/* Whether the project is being purged, or has been. That is final, so a policy that lags is never wrong to say so. */
bool policy_project_is_gone(const struct policy *policy, uint32_t id);
/* Whether this node's disk is full, or the cluster is short of tables. Like retentions, dropped projects then give way. */
bool project_undo_gives_way(struct data *d);

/* For the node: how project_await_nodes waits. */
void access_set_node_wait(struct access *access, void (*await_nodes)(void *ctx), void *ctx);

#endif
