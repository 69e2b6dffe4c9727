/* restore_projects.c - the projects' part in a restore, of the whole cluster or of one project.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A project's record is made first, in the state PROJECT_BUILDING, and gets its users and its state last. So it takes no login and does
 * no background work while it is being filled.
 *
 * A whole restore keeps the projects' ids, which the keys of buckets and the records of branches contain. A single project gets a new
 * id, and needs no mark in the cluster: nobody else can see its tables, and it is purged unless its lease is renewed. */
#include <stdio.h>

#include "backup/protocol.h"
#include "backup/replay/replay.h"
#include "backup/restore/restore_internal.h"
#include "data/access/project_life.h"

#define RENEW_EVERY_NS (PROJECT_BUILD_LEASE_MS * NS_PER_MS / 6)

/* ---- the projects of the backup ---- */

void restore_rewind_projects(struct policy *users, uint64_t ms)
{
    for (size_t i = 0; i < users->project_count; i++)
        if (users->projects[i].built_ms >= ms) users->projects[i].state = PROJECT_BUILDING;
    for (size_t i = 0; i < users->project_count; i++) {
        struct project *project = &users->projects[i];
        if (project_has_servers(project) || project->closed_ms < ms) continue;
        if (policy_open_project(users, bytes_str(project->name)) != NULL) continue;
        project->state = PROJECT_OPEN;
        project->expires_ms = 0;
    }
}

enum status restore_read_users(struct restore *r)
{
    if (!policy_decode(r->manifest->inventory.policy, &r->users))
        return error_set(&r->run->err, ST_CORRUPT, "the users can't be decoded");
    if (r->replay != NULL) restore_rewind_projects(&r->users, r->replay->second * 1000);
    return ST_OK;
}

enum status restore_find_project(struct restore *r, const char *name)
{
    const struct project *dropped = NULL;
    for (size_t i = 0; i < r->users.project_count; i++) {
        const struct project *project = &r->users.projects[i];
        if (project->state != PROJECT_DROPPED || strcmp(project->name, name) != 0) continue;
        if (dropped == NULL || project->closed_ms >= dropped->closed_ms) dropped = project;
    }
    r->project = policy_open_project(&r->users, bytes_str(name));
    if (r->project == NULL) r->project = dropped;
    enum status st = project_check_name(name, &r->run->err);
    if (st != ST_OK || r->project != NULL) return st;
    return error_set(&r->run->err, ST_NOT_FOUND, "the backup has no project '%s'", name);
}

bool restore_has_project(const struct restore *r, uint32_t project)
{
    if (r->options->scope == RESTORE_PROJECT) return project == r->project->id;
    return project == PROJECT_DEFAULT ||
           (r->options->scope == RESTORE_ALL && project_is_whole(policy_project(&r->users, project)));
}

uint32_t restored_project(const struct restore *r, size_t table)
{
    uint32_t source = definition_project(&r->manifest->inventory.tables[table].definition);
    if (source == r->part_of.source) return r->part_of.target;
    return source != PROJECT_DEFAULT && r->options->scope == RESTORE_PROJECT ? r->rules.project : source;
}

/* ---- before anything is written ---- */

static bool brings_projects(const struct restore *r)
{
    return r->options->scope == RESTORE_PROJECT || (r->options->scope == RESTORE_ALL && r->users.last_project_id != 0);
}

static bool has_unfinished_restore(const struct restore *r) { return r->run->cluster.restore_mark.n != 0; }

static enum status find_target(struct restore *r, const struct policy *existing)
{
    const struct project *target = policy_open_project(existing, bytes_str(r->options->project));
    if (target == NULL)
        return error_set(&r->run->err, ST_NOT_FOUND, "the cluster has no project '%s': create it, or restore all of it",
                         r->options->project);
    r->part_of.target = target->id;
    return ST_OK;
}

enum status restore_check_projects(struct restore *r)
{
    struct error *err = &r->run->err;
    struct policy existing;
    bool is_part = r->options->project != NULL;
    if (!brings_projects(r) && !is_part) return ST_OK;
    enum status st = ST_OK;
    if (!policy_decode(r->run->cluster.policy, &existing))
        return error_set(err, ST_VERSION, "the cluster's users can't be read: use the version of Cairn that it runs");
    if (r->options->scope == RESTORE_PROJECT && policy_open_project(&existing, bytes_str(r->options->new_name)) != NULL)
        st = error_set(err, ST_EXISTS, "project '%s' already exists: drop it, or give another name with --as",
                       r->options->new_name);
    if (r->options->scope == RESTORE_ALL && existing.last_project_id != 0 && !r->options->resume)
        st = error_set(err, ST_EXISTS,
                       "the cluster is not empty: it has had projects. Restore into a new cluster, or %s",
                       has_unfinished_restore(r) ? "finish its restore with --resume" : "restore one project");
    if (is_part) st = find_target(r, &existing);
    policy_deinit(&existing);
    return st;
}

/* ---- the records in the cluster ---- */

static enum status call_for_project(struct restore *r, const char *verb, struct error *err)
{
    struct buf body = {0};
    buf_put_varint(&body, r->rules.project);
    return run_call(r->run, verb, &body, NULL, err);
}

static void keep_renewing(void *ctx)
{
    struct restore *r = ctx;
    struct error err = {0};
    r->lease.renewer = fiber_current();
    fiber_wake(r->lease.builder);
    while (r->lease.is_wanted && !r->run->failed) {
        fiber_suspend_for(RENEW_EVERY_NS);
        enum status st = r->lease.is_wanted ? call_for_project(r, "renew-project", &err) : ST_OK;
        if (st != ST_OK) run_fail(r->run, st, &err);
    }
    r->lease.renewer = NULL;
    if (!r->lease.is_wanted) fiber_wake(r->lease.builder);
}

static void stop_renewing(struct restore *r)
{
    r->lease.is_wanted = false;
    if (r->lease.renewer != NULL) fiber_wake(r->lease.renewer);
    while (r->lease.renewer != NULL) fiber_suspend();
}

static enum status add_project(struct restore *r)
{
    struct buf body = {0};
    protocol_put_text(r->options->new_name, &body);
    enum status st = restore_call_for_id(r, "add-project", &body, &r->rules.project);
    if (st != ST_OK) return st;
    ASSERT(!r->run->failed);
    r->rules.source_project = r->project->id;
    r->lease.is_wanted = true;
    r->lease.builder = fiber_current();
    fiber_start(r->run->options.fibers, keep_renewing, r);
    while (r->lease.renewer == NULL) fiber_suspend();
    return ST_OK;
}

enum status restore_begin_projects(struct restore *r)
{
    struct buf body = {0};
    if (!brings_projects(r)) return ST_OK;
    if (r->options->scope == RESTORE_PROJECT) return add_project(r);
    policy_encode(&r->users, &body);
    return run_call(r->run, "reserve-projects", &body, NULL, &r->run->err);
}

/* It is no branch any more, since its parent may be gone, and it does not expire. */
static void put_single_project(const struct restore *r, struct buf *out)
{
    struct project project = {.id = r->rules.project,
                              .state = PROJECT_OPEN,
                              .share = r->project->share,
                              .limits = r->project->limits,
                              .policy = r->project->policy};
    snprintf(project.name, sizeof project.name, "%s", r->options->new_name);
    policy_encode(&(struct policy){.projects = &project, .project_count = 1, .last_project_id = project.id}, out);
}

enum status restore_open_projects(struct restore *r)
{
    struct buf body = {0};
    if (!brings_projects(r)) return ST_OK;
    if (r->options->scope == RESTORE_ALL) {
        buf_put_varint(&body, hlc_ms(r->manifest->inventory.moment));
        policy_encode(&r->users, &body);
        return run_call(r->run, "finish-projects", &body, NULL, &r->run->err);
    }
    stop_renewing(r);
    if (r->run->failed) return r->run->err.status; /* some tasks may have been left out */
    buf_put_u8(&body, restore_renames(&r->rules));
    put_single_project(r, &body);
    return run_call(r->run, "open-project", &body, r->options->out_login, &r->run->err);
}

/* If the request fails, the lease runs out. */
void restore_discard_project(struct restore *r)
{
    stop_renewing(r);
    r->run->failed = true; /* so it is sent once */
    if (r->rules.project != PROJECT_DEFAULT) (void)call_for_project(r, "discard-project", &(struct error){0});
}
