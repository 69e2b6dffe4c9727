/* project_branch.h - creates, resets, compares and drops the branches of projects.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Grants:    the principal must administer the cluster, or the branch's parent.
 * Threading: a fiber, but for the last two functions.
 * Errors:    only ST_OUTCOME_UNKNOWN may have changed something. */
#ifndef CAIRN_NODE_PROJECT_BRANCH_PROJECT_BRANCH_H
#define CAIRN_NODE_PROJECT_BRANCH_PROJECT_BRANCH_H

#include "data/access/project_login.h"
#include "data/data.h"
#include "sql/branch/project/origin.h"

struct json;

struct branch_request {
    struct data *data; /* the default project's */
    struct principal principal;
    const char *name;
    hlc_t moment; /* 0: now */

    /* Of a creation. A reset keeps what the branch has. */
    const char *parent; /* NULL: the principal's project */
    uint64_t lifetime_ms;

    struct bytes mask; /* a script or a list. A reset without one keeps the branch's */

    bool (*is_cancelled)(void *ctx); /* is asked several times a second; may be NULL, like the next */
    void (*notice)(void *ctx, const char *text);
    void *ctx;
};

enum status project_branch_create(const struct branch_request *request, struct project_login *out, struct error *err);
enum status project_branch_reset(const struct branch_request *request, struct error *err);
/* Appends a mask's list for the project `parent`. It needs no name. */
enum status project_branch_draft_mask(const struct branch_request *request, struct buf *out, struct error *err);
/* Puts `differences` and `cut` into an open object, as docs/reference/branches.md describes them. With `since_branching`, the parent is
 * read as of the branch's moment. */
enum status project_branch_diff(const struct branch_request *request, bool since_branching, struct json *out,
                                struct error *err);
/* Also ends a creation or a reset of that name. There is no undo. */
enum status project_branch_drop(const struct branch_request *request, struct error *err);

/* Whether the project is a branch, open or being built, which the principal may see, reset and drop. */
bool project_branch_is_kept_by(struct data *d, struct principal principal, const struct project *project,
                               struct branch_origin *out);
const struct project *project_branch_parent(const struct policy *policy,
                                            const struct branch_origin *origin); /* NULL: gone */

#endif
