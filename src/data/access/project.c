/* project.c - see project.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/access/project.h"

#include <stdio.h>

#include "base/bytes_map.h"
#include "base/mem.h"

void project_deinit(struct project *project)
{
    buf_deinit(&project->branch);
    policy_deinit(&project->policy);
}

enum status project_check_name(const char *name, struct error *err)
{
    size_t length = strlen(name);
    if (length > PROJECT_NAME_MAX || name[0] < 'a' || name[0] > 'z' ||
        strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_-") != length)
        return error_set(err, ST_INVALID,
                         "the name of a project has up to %u lower-case letters, digits, '_' and '-', a letter first",
                         PROJECT_NAME_MAX);
    if (strcmp(name, "default") == 0)
        return error_set(err, ST_INVALID, "'default' is the name of the project that every cluster has");
    return ST_OK;
}

struct project *policy_project(const struct policy *policy, uint32_t id)
{
    size_t low = 0, high = policy->project_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (policy->projects[middle].id < id) low = middle + 1;
        else high = middle;
    }
    return low < policy->project_count && policy->projects[low].id == id ? &policy->projects[low] : NULL;
}

struct project *policy_open_project(const struct policy *policy, struct bytes name)
{
    for (size_t i = 0; i < policy->project_count; i++)
        if (policy->projects[i].state == PROJECT_OPEN && bytes_equal(bytes_str(policy->projects[i].name), name))
            return &policy->projects[i];
    return NULL;
}

enum status policy_add_project(struct policy *policy, const char *name, uint64_t now_ms, struct project **out,
                               struct error *err)
{
    ASSERT(!policy->is_of_project);
    enum status st = project_check_name(name, err);
    if (st != ST_OK) return st;
    if (policy->project_count == PROJECTS_MAX || policy->last_project_id == UINT32_MAX)
        return error_set(err, ST_TOO_LARGE, "a cluster has at most %d projects, with branches and dropped ones",
                         PROJECTS_MAX);
    policy->projects = mem_realloc(policy->projects, (policy->project_count + 1) * sizeof *policy->projects);
    struct project *project = &policy->projects[policy->project_count++];
    *project = (struct project){
        .id = ++policy->last_project_id, .state = PROJECT_BUILDING, .created_ms = now_ms, .policy.is_of_project = true};
    snprintf(project->name, sizeof project->name, "%s", name);
    *out = project;
    return ST_OK;
}

void policy_remove_project(struct policy *policy, uint32_t id)
{
    struct project *project = policy_project(policy, id);
    if (project == NULL) return;
    ASSERT(project->state == PROJECT_PURGING);
    project_deinit(project);
    memmove(project, project + 1, (--policy->project_count - (size_t)(project - policy->projects)) * sizeof *project);
}

void policy_stamp_projects(struct policy *policy, const struct policy *before, uint64_t now_ms)
{
    for (size_t i = 0; i < policy->project_count; i++) {
        struct project *project = &policy->projects[i];
        const struct project *old = policy_project(before, project->id);
        project->built_ms = old != NULL ? old->built_ms : 0;
        project->closed_ms = old != NULL ? old->closed_ms : 0;
        if (project->built_ms == 0 && project_is_whole(project)) project->built_ms = now_ms;
        if (old != NULL && old->state == PROJECT_OPEN && project->state != PROJECT_OPEN) project->closed_ms = now_ms;
    }
}

enum status policy_check_projects(const struct policy *policy, struct error *err)
{
    struct bytes_map names = {0};
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < policy->project_count; i++) {
        struct project *project = &policy->projects[i];
        if (project->state != PROJECT_OPEN) continue;
        if (bytes_map_get(&names, bytes_str(project->name)) != NULL)
            st = error_set(err, ST_EXISTS, "project '%s' already exists", project->name);
        else bytes_map_add(&names, bytes_str(project->name), project);
    }
    bytes_map_deinit(&names);
    return st;
}
