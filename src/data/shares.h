/* shares.h - charges requests to their users' shares, and enforces the limits of those.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a role may have a share (access/policy.h): a weight and limits that all its members have together. Any other user is
 *             a share of its own, with the weight 1 and no limits. The administrators of the cluster are never limited.
 *             All users of a project and of its branches have one share, whether or not it has limits.
 *             docs/internals/shares.md explains the design.
 * Threading:  a shard's loop. Only the functions that take a session block.
 * Errors:     ST_OVERLOADED: too many long statements. ST_QUOTA: too many stored bytes. */
#ifndef CAIRN_DATA_SHARES_H
#define CAIRN_DATA_SHARES_H

#include "data/access/policy.h"
#include "data/data.h"
#include "data/query_budget.h"

/* A share's id is that of a role of the default project, or one of these. */
#define SHARE_OF_NODE    UINT64_MAX          /* the node's own work */
#define SHARE_OF_PROJECT (UINT64_C(1) << 62) /* with a project's id in the low bits */

/* What one share uses on a node. The node has SHARES_MAX of these, which all its shards use; role_share.slot picks one. */
struct share_use {
    struct query_budget memory;
    size_t operator_bytes_cap, value_bytes_cap; /* the node's, whose budget is lower while its memory is short */
    _Atomic unsigned long_statements;
    _Atomic unsigned measurings_due; /* see share_take_measuring */
};
struct share_use *share_uses_new(struct query_budget *of_node); /* free it with mem_free */

/* ---- requests ---- */

/* The current fiber begins a request of this user. Does nothing outside a fiber, or for the node itself. */
void share_enter(struct data *d, struct principal principal);
/* The same for work that does not count as a statement here: a part of one that runs on another node, or a stream of changes. */
void share_enter_uncounted(struct data *d, struct principal principal);
/* Between these two, a job's fiber works under the share of its project. In the default project a job is the node's own work. */
void share_enter_job(struct data *d);
void share_leave_job(struct data *d);
void share_count_request(struct data *d);           /* for one that needs no fiber */
uint64_t share_request_count(const struct data *d); /* of clients, on this shard, so far */
uint64_t share_current_role(void);                  /* that has the current fiber's share; or SHARE_OF_NODE */

/* Whether the user may add so many bytes with one statement; 0 if that is not known. */
enum status share_check_storage(struct data *d, struct principal principal, uint64_t bytes, struct error *err);
enum status share_check_own_storage(struct data *d, uint64_t bytes,
                                    struct error *err); /* of the current fiber's user */

/* ---- measuring and showing ---- */

struct share_holder {
    const char *kind,
        *name; /* "role" or "project"; the name is valid until the fiber blocks, and NULL if that is gone */
    struct role_share share; /* with the weight 0 if none was set */
};
struct share_holder share_holder_of(const struct data *d, uint64_t share_id);
uint64_t share_id_of_project(const struct data *d, uint32_t project); /* a branch without a share has its origin's */
/* The limit on the stored bytes of a branch without a share; else 0. No branch counts toward its origin's limit, so none can stop that
 * one's writes. Unless the origin gives each a limit, its branches together may store as much as it may itself. */
uint64_t share_branch_limit(const struct data *d, uint32_t project);
bool share_branch_limit_is_common(const struct data *d, uint32_t project);
uint64_t share_stored_limit_of(const struct data *d, uint32_t project); /* that one, or else its share's */

bool share_stored_bytes(struct data *d, uint64_t share_id, uint64_t *out); /* false: it has not been measured */
/* Tells all nodes, unless what they know is close enough. */
enum status share_note_stored(struct data_session *s, uint64_t share_id, uint64_t bytes, struct error *err);
enum status share_forget_stored(struct data_session *s, uint64_t share_id, struct error *err);
/* True for a few calls after each request that this node has had under a share with a limit on stored bytes. */
bool share_take_measuring(struct data *d, const struct role_share *share);

struct share_counts {
    uint64_t role_id; /* 0: the clients of a cluster without users */
    uint64_t used_ns, waited_ns, refusals;
    uint64_t long_statements, memory_bytes; /* of the whole node, so only its first shard gives them */
};
/* Outside the default project, only the share of that project. */
void shares_each(struct data *d, void (*each)(void *ctx, const struct share_counts *counts), void *ctx);

/* ---- for the rest of data/ ---- */

/* Of the current fiber's request. One that becomes long while it frees space is not counted. */
enum status share_check_running(struct data *d, bool frees_space, struct error *err);
void shares_follow_policy(struct data *d);
void shares_deinit(struct data *d);

#endif
