/* project.h - the cluster's record of its projects, each with its own users, roles, grants and keys.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the projects are part of the default project's policy. So one compare-and-set makes a project together with its first
 *             login, or puts a new copy of a branch in the place of the old one.
 * Ownership:  as for the policy: pointers last until it changes.
 * Threading:  pure, but for the functions that take a struct access. */
#ifndef CAIRN_DATA_ACCESS_PROJECT_H
#define CAIRN_DATA_ACCESS_PROJECT_H

#include "data/access/access.h"

enum { PROJECTS_MAX = 2048, PROJECT_POLICY_BYTES_MAX = 128 << 10 };
#define PROJECT_KEY_PREFIX "P0" /* of the id of a project's access key. No other has the digit 0 */

/* These numbers are stored. */
enum project_state {
    PROJECT_BUILDING =
        1,           /* a copy or a restore fills it. It has servers, but takes no login and runs no background work */
    PROJECT_OPEN,    /* no two of these have one name */
    PROJECT_DROPPED, /* it keeps its data, and can be opened again */
    PROJECT_PURGING, /* its data is being removed, and then its record */
};

/* What a project's share limits beyond that of a role (data/account.h). 0 is no limit. */
struct project_limits {
    uint32_t connections;         /* on each node */
    uint64_t spill_bytes;         /* likewise */
    uint64_t branch_stored_bytes; /* of each branch without a share; these then do not count for share.stored_bytes */
};

struct project {
    uint32_t id;
    char name[PROJECT_NAME_MAX + 1];
    enum project_state state;
    uint64_t created_ms;
    uint64_t
        expires_ms; /* Unix time from which it is purged; 0: never. The builder of a project keeps moving this ahead */
    struct role_share share;
    struct project_limits limits; /* all 0 without a share */
    struct buf branch; /* how it was copied from another, which only sql/branch reads; empty: it is no branch */
    struct policy policy;
    /* When it was complete, and when it last ceased to be open; 0: not yet. By these a restore finds its state at an earlier second.
     * Only policy_stamp_projects sets them. */
    uint64_t built_ms, closed_ms;
};

void project_deinit(struct project *project);
static inline bool project_has_servers(const struct project *project)
{
    return project != NULL && (project->state == PROJECT_BUILDING || project->state == PROJECT_OPEN);
}
static inline bool project_is_whole(const struct project *project)
{
    return project != NULL && (project->state == PROJECT_OPEN || project->state == PROJECT_DROPPED);
}
enum status project_check_name(const char *name, struct error *err); /* ST_INVALID */

/* These take the default project's policy. Only an edit may change what they return. */
struct project *policy_project(const struct policy *policy, uint32_t id);            /* NULL: there is none */
struct project *policy_open_project(const struct policy *policy, struct bytes name); /* likewise */
/* Adds one that is being built, and has no users. ST_INVALID, ST_TOO_LARGE. */
enum status policy_add_project(struct policy *policy, const char *name, uint64_t now_ms, struct project **out,
                               struct error *err);
void policy_remove_project(struct policy *policy, uint32_t id);
void policy_stamp_projects(struct policy *policy, const struct policy *before, uint64_t now_ms); /* after each edit */
/* ST_EXISTS: two open projects have one name. */
enum status policy_check_projects(const struct policy *policy, struct error *err);

/* ---- on a shard: `access` may be that of any project ---- */

const struct policy *access_cluster_policy(const struct access *access); /* the default project's */
const struct project *access_project(const struct access *access);       /* NULL: the default one, or it is gone */

/* Whether a client means a project by this user name, or by this id of an access key. It must then prove who it is even if the
 * default project has no users, and even if that project is gone: it must never land in the default project instead. */
bool access_is_project_login(const struct access *access, struct bytes user);
bool access_is_project_key(const struct access *access, struct bytes key_id);
/* The same for the value of HTTP's Authorization, with a basic login or a bearer token. */
bool access_is_project_header(const struct access *access, struct bytes header);
/* These two find the roles of all open projects. NULL: there is none. The first proves nothing about the client. */
const struct role *access_role_of_login(const struct access *access, struct bytes user, struct principal *out);
const struct role *access_role_of(const struct access *access, struct principal principal);
/* Searches all projects. NULL: there is none, and *out is nobody. */
const struct access_key *access_find_key(const struct access *access, struct bytes id, struct principal *out);
struct access_key access_make_project_key(struct access *access);
void access_make_password(struct access *access, char *out, size_t length); /* random letters and digits, and a NUL */

/* Blocks. Changes the cluster's policy by compare-and-set, and checks no rights. `edit` gets a copy of the newest policy, perhaps
 * several times, and must not block. If it fails, nothing is changed. Afterwards this shard has the new policy. */
enum status access_edit_projects(struct access *access,
                                 enum status (*edit)(struct policy *policy, void *ctx, struct error *err), void *ctx,
                                 struct error *err);

#endif
