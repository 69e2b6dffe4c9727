/* lifecycle.c - see lifecycle.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/project/lifecycle.h"

#include <stdio.h>

#include "base/mem.h"
#include "base/mutation.h"
#include "data/access/project_life.h"
#include "data/bulk/transfer.h"
#include "data/clock.h"
#include "data/read_only.h"
#include "node/project/ending.h"

struct edit {
    struct data *data;
    struct project_change *change;
    struct project_ending ending;
    bool has_only_closed; /* a purge has dropped the project, and must run again */
};

static bool applies_to(enum project_verb verb, enum project_state state)
{
    if (verb == PROJECT_UNDO)
        return state == PROJECT_DROPPED || (state == PROJECT_PURGING && MUTATION("purged_project_comes_back"));
    return verb == PROJECT_PURGE ? state != PROJECT_PURGING : state == PROJECT_OPEN;
}

static enum status find_project(struct policy *policy, const struct project_change *change, struct project **out,
                                struct error *err)
{
    *out = NULL;
    for (size_t i = 0; i < policy->project_count && (*out == NULL || (*out)->state != PROJECT_OPEN); i++) {
        struct project *project = &policy->projects[i];
        if (strcmp(project->name, change->name) == 0 && applies_to(change->verb, project->state) &&
            (change->only_id == 0 || change->only_id == project->id))
            *out = project;
    }
    if (*out != NULL) return ST_OK;
    return error_set(err, ST_NOT_FOUND,
                     change->verb == PROJECT_UNDO ? "no project '%s'%s was dropped within the retention"
                                                  : "project '%s'%s does not exist",
                     change->name, change->only_id != 0 ? " with that id" : "");
}

static enum status undo(struct policy *policy, struct project *project, const char *name, struct error *err)
{
    if (policy_open_project(policy, bytes_str(name)) != NULL)
        return error_set(err, ST_EXISTS, "project '%s' already exists: undo the drop under another name (--as)", name);
    snprintf(project->name, sizeof project->name, "%s", name);
    project->state = PROJECT_OPEN;
    project->expires_ms = 0;
    return ST_OK;
}

static struct role_share changed_share(struct role_share share, const struct project_change *change)
{
    share.weight = change->weight != SHARE_UNCHANGED ? (uint32_t)change->weight : MAX(share.weight, 1u);
    if (change->long_statements != SHARE_UNCHANGED) share.long_statements = (uint32_t)change->long_statements;
    if (change->memory_bytes != SHARE_UNCHANGED) share.memory_bytes = (uint64_t)change->memory_bytes;
    if (change->stored_bytes != SHARE_UNCHANGED) share.stored_bytes = (uint64_t)change->stored_bytes;
    return share;
}

static enum status change_limits(const struct edit *edit, struct project *project, struct error *err)
{
    const struct project_change *change = edit->change;
    struct project_limits *limits = &project->limits;
    if (change->connections != SHARE_UNCHANGED) limits->connections = (uint32_t)change->connections;
    if (change->spill_bytes != SHARE_UNCHANGED) limits->spill_bytes = (uint64_t)change->spill_bytes;
    if (change->branch_stored_bytes != SHARE_UNCHANGED)
        limits->branch_stored_bytes = (uint64_t)change->branch_stored_bytes;
    if (limits->branch_stored_bytes != 0 && project_family(project) != project->id)
        return error_set(err, ST_INVALID,
                         "'%s' is a branch: set the limit of branches on the project that it descends from",
                         project->name);
    return ST_OK;
}

/* While a project is open, a client can lock a version that has already been read. So one that can have locks is closed first. */
static enum status purge(struct edit *edit, struct policy *policy, struct project *project, struct error *err)
{
    edit->has_only_closed = project->state == PROJECT_OPEN && project->id == edit->ending.cleared &&
                            edit->ending.may_lock;
    if (!edit->has_only_closed) return project_end(&edit->ending, policy, project, err);
    project_drop(edit->data, project);
    return ST_OK;
}

static enum status apply(struct policy *policy, void *ctx, struct error *err)
{
    struct edit *edit = ctx;
    struct project_change *change = edit->change;
    struct project *project = NULL;
    enum status st = change->verb == PROJECT_CREATE
                         ? policy_add_project(policy, change->name, data_wall_ms(edit->data), &project, err)
                         : find_project(policy, change, &project, err);
    if (st != ST_OK) return st;
    ASSERT(project != NULL);
    switch (change->verb) {
    case PROJECT_CREATE:
        project->state = PROJECT_OPEN;
        st = project_login_install(project, &change->login, err);
        break;
    case PROJECT_CREDENTIALS: st = project_login_renew(project, &change->login, err); break;
    case PROJECT_DROP: project_drop(edit->data, project); break;
    case PROJECT_PURGE: st = purge(edit, policy, project, err); break;
    case PROJECT_UNDO:
        st = undo(policy, project, change->new_name != NULL ? change->new_name : change->name, err);
        break;
    case PROJECT_SHARE:
        st = policy_set_project_share(policy, project, changed_share(project->share, change), err);
        if (st == ST_OK) st = change_limits(edit, project, err);
        break;
    case PROJECT_DROP_SHARE:
        st = policy_set_project_share(policy, project, (struct role_share){0}, err);
        project->limits = (struct project_limits){0};
        break;
    }
    change->id = project->id;
    change->expires_ms = project->expires_ms;
    return st;
}

static enum status run_edit(struct data *d, struct project_change *change, struct error *err)
{
    struct edit edit = {d, change};
    enum status st = project_edit_ending(d, &edit.ending, apply, &edit, err);
    while (st == ST_OK && edit.has_only_closed) { /* again only if somebody has undone the drop */
        project_await_nodes(d);
        change->only_id = change->id;
        edit = (struct edit){d, change};
        st = project_edit_ending(d, &edit.ending, apply, &edit, err);
        if (st == ST_NOT_FOUND) return ST_OK; /* it has expired meanwhile */
        if (st == ST_DENIED) return error_prefix(err, st, "the project was dropped, but ");
    }
    return st;
}

enum status project_change_run(struct data *d, struct principal by, struct project_change *change, struct error *err)
{
    static const char *const actions[] = {"create", "credentials", "drop", "purge", "undo", "share", "drop-share"};
    struct access *access = data_access(d);
    const char *audited_name = access_audited_name(access, by);
    char *user = audited_name != NULL ? mem_strdup(audited_name) : NULL; /* the policy will change */
    enum status st = project_check_name(change->name, err);
    if (st == ST_OK && change->new_name != NULL) st = project_check_name(change->new_name, err);
    if (st == ST_OK) st = data_check_writable(d, err);
    if (st == ST_OK && data_is_being_restored(d))
        st = error_set(err, ST_UNAVAILABLE, "projects can't be changed while the cluster is being restored");
    if (st == ST_OK && (change->verb == PROJECT_CREATE || change->verb == PROJECT_CREDENTIALS))
        st = project_login_make(access, &change->login, err);
    if (st == ST_OK) st = run_edit(d, change, err);
    project_audit(user, st, actions[change->verb], change->name);
    if (change->new_name != NULL) project_audit(user, st, "undo-as", change->new_name);
    if (st == ST_OK) project_await_nodes(d);
    mem_free(user);
    return st;
}
