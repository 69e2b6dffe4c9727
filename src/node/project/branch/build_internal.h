/* build_internal.h - one creation or reset of a branch, as the files of this folder share it.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_NODE_PROJECT_BRANCH_BUILD_INTERNAL_H
#define CAIRN_NODE_PROJECT_BRANCH_BUILD_INTERNAL_H

#include "node/project/branch/project_branch.h"
#include "sql/branch/project/mask_list.h"
#include "sql/session/session.h"

/* A project that is being built. */
struct draft_project {
    uint32_t id;       /* 0: there is none */
    uint32_t source;   /* the project whose data and users it gets */
    struct data *data; /* with a reference */
    struct project_lease *lease;
    hlc_t moment, filled_at;
};

/* As the `row` of a struct sql_frontend. */
struct row_taker {
    bool (*take)(void *ctx, const struct sql_result_shape *shape, const struct value *values, struct sql_error *err);
    void *ctx;
};

struct branch_build {
    const struct branch_request *request;
    struct error *err;
    struct branch_origin origin;
    struct buf mask;       /* to which the origin points */
    struct mask_list list; /* if the mask is one */
    struct arena arena;
    uint32_t replaced; /* 0: it is no reset */
    struct project_login login;
    struct sql_session *session; /* the one that a cancel must stop; may be NULL */
    struct row_taker rows;       /* of that session; zero: they are dropped */
    struct env_timer cancel_timer;
};

/* ---- edits.c ---- */

/* These two check the request against this shard's policy, and set the origin. */
enum status build_plan_creation(struct branch_build *build);
enum status build_plan_reset(struct branch_build *build);
enum status build_find_parent(struct branch_build *build, const struct project **out); /* and checks the rights */
/* Finds an open branch whose parent the principal administers. The origin lasts until the fiber blocks. */
enum status branch_find_to_compare(const struct branch_request *request, uint32_t *out_id, struct branch_origin *out,
                                   struct error *err);
enum status draft_add(struct branch_build *build, uint32_t source, struct draft_project *out);
enum status draft_take_users(struct branch_build *build, struct draft_project *draft); /* with build->login */
enum status draft_open(struct branch_build *build, struct draft_project *draft);       /* does that too */
void draft_end(struct branch_build *build, struct draft_project *draft); /* has it purged, unless it is open */

/* ---- build.c ---- */

/* Becomes build->session. It passes its notices on. */
struct sql_session *build_open_session(struct branch_build *build, struct data *project);
void build_close_session(struct branch_build *build);

#endif
