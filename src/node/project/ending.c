/* ending.c - see ending.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/project/ending.h"

#include "blob/files/scope.h"
#include "data/clock.h"
#include "data/projects.h"
#include "sql/branch/project/origin.h"

enum { ROUNDS_MAX = 4 };    /* a third is needed only if the name has passed to another project meanwhile */
enum { CLOSING_MS = 5000 }; /* in which all nodes stop serving a project */

/* A source that is itself being purged protects nothing. */
static struct lock_sources sources_of(const struct policy *policy, const struct project *project)
{
    struct lock_sources sources = {0};
    struct branch_origin origin;
    if (!branch_origin_decode(buf_view(&project->branch), &origin)) return sources;
    if (origin.parent == PROJECT_DEFAULT || project_is_whole(policy_project(policy, origin.parent)))
        sources.projects[sources.count++] = origin.parent;
    if (origin.family != origin.parent && project_is_whole(policy_project(policy, origin.family)))
        sources.projects[sources.count++] = origin.family;
    return sources;
}

enum status project_end(struct project_ending *ending, const struct policy *policy, struct project *project,
                        struct error *err)
{
    if (project->state == PROJECT_OPEN && project->id == ending->cleared && ending->may_lock) {
        project->state = PROJECT_DROPPED;
        project->expires_ms = ending->read_ms + CLOSING_MS;
        return ST_OK;
    }
    if (!project_is_whole(project) || project->id == ending->cleared) {
        project->state = PROJECT_PURGING;
        return ST_OK;
    }
    ending->asked = project->id;
    ending->sources = sources_of(policy, project);
    memcpy(ending->name, project->name, sizeof ending->name);
    return error_set(err, ST_NOT_READY, "project '%s' keeps being replaced", project->name);
}

static enum status check_files(struct data *d, struct project_ending *ending, struct error *err)
{
    struct blob_client client;
    blob_client_open(&client, data_servers(d)->files, PRINCIPAL_NODE);
    data_set_frees_space(client.session, true);
    blob_client_enter(&client, ending->asked);
    enum status st = buckets_check_unlocked(&client, ending->sources, &ending->may_lock);
    if (st != ST_OK) error_set(err, st, "the data of project '%s' can't be removed: %s", ending->name, client.err.text);
    blob_client_close(&client);
    return st;
}

enum status project_edit_ending(struct data *d, struct project_ending *ending,
                                enum status (*edit)(struct policy *policy, void *ctx, struct error *err), void *ctx,
                                struct error *err)
{
    ASSERT(data_project(d) == PROJECT_DEFAULT);
    for (int round = 1;; round++) {
        enum status st = access_edit_projects(data_access(d), edit, ctx, err);
        if (st != ST_NOT_READY || ending->asked == ending->cleared || round == ROUNDS_MAX) return st;
        st = check_files(d, ending, err);
        if (st != ST_OK) return st;
        ending->cleared = ending->asked;
        ending->read_ms = data_wall_ms(d);
    }
}
