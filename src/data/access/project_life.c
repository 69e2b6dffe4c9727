/* project_life.c - see project_life.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/access/project_life.h"

#include "base/audit.h"
#include "base/diag.h"
#include "base/mem.h"
#include "data/access/access_internal.h"
#include "data/clock.h"
#include "data/data_internal.h"
#include "model/catalog/catalog_hold.h"
#include "model/catalog/catalog_project.h"
#include "store/disk_space.h"

#define RENEW_EVERY_NS (2 * NS_PER_S)
enum { SPARE_TABLES = 256 };

/* ---- building ---- */

struct renewal {
    struct data *data;
    uint32_t project;
};

static bool is_building(const struct project *project) { return project != NULL && project->state == PROJECT_BUILDING; }

static enum status move_expiry(struct policy *policy, void *ctx, struct error *err)
{
    const struct renewal *renewal = ctx;
    struct project *project = policy_project(policy, renewal->project);
    if (!is_building(project)) return error_set(err, ST_NOT_FOUND, "the unfinished project has expired or was dropped");
    project->expires_ms = data_wall_ms(renewal->data) + PROJECT_BUILD_LEASE_MS;
    return ST_OK;
}

enum status project_renew(struct data *d, uint32_t project, struct error *err)
{
    const struct project *known = policy_project(access_cluster_policy(d->access), project);
    if (is_building(known) && known->expires_ms > data_wall_ms(d) + PROJECT_BUILD_LEASE_MS / 4 * 3) return ST_OK;
    return access_edit_projects(d->access, move_expiry, &(struct renewal){d, project}, err);
}

struct project_lease {
    struct data_session *session;
    uint32_t project;
    unsigned references; /* of the builder and of the fiber */
};

static void lease_unref(struct project_lease *lease)
{
    if (--lease->references != 0) return;
    data_session_close(lease->session);
    mem_free(lease);
}

static void keep_renewing(void *ctx)
{
    struct project_lease *lease = ctx;
    struct error err;
    while (data_sleep(lease->session, RENEW_EVERY_NS, &err) == ST_OK)
        if (project_renew(data_of(lease->session), lease->project, &err) == ST_NOT_FOUND) break;
    lease_unref(lease);
}

struct project_lease *project_lease_begin(struct data *d, uint32_t project)
{
    struct data *of_default = data_of_default_project(d);
    struct project_lease *lease = mem_alloc(sizeof *lease);
    *lease = (struct project_lease){data_session_open(of_default, PRINCIPAL_NODE), project, 2};
    data_spawn(of_default, keep_renewing, lease);
    return lease;
}

void project_lease_end(struct project_lease *lease)
{
    if (lease == NULL) return;
    data_cancel(lease->session);
    lease_unref(lease);
}

/* ---- dropping ---- */

static uint64_t longest_retention_ms(struct data *d, uint32_t project)
{
    const struct catalog *catalog = gate_catalog(d->gate);
    uint64_t longest_ms = d->shard->options.default_retention_ms;
    struct catalog_hold hold;
    for (size_t at = 0; catalog_next_hold(catalog, &at, &hold);) {
        const struct catalog_table *table = hold_names_table(&hold) ? catalog_table(catalog, hold.table) : NULL;
        if (hold_is_retention(&hold) && table != NULL && definition_project(&table->is) == project)
            longest_ms = MAX(longest_ms, hold.window_ms);
    }
    return longest_ms;
}

void project_drop(struct data *d, struct project *project)
{
    ASSERT(project->state == PROJECT_OPEN);
    project->state = PROJECT_DROPPED;
    project->expires_ms = data_wall_ms(d) + longest_retention_ms(d, project->id);
}

bool project_undo_gives_way(struct data *d)
{
    return (data_disk_full_for_ns(d) != 0 && d->shard->options.disk->full_stores != 0) ||
           gate_catalog(d->gate)->table_count > CATALOG_TABLES_FOR_PROJECTS - SPARE_TABLES;
}

bool policy_project_is_gone(const struct policy *policy, uint32_t id)
{
    const struct project *project = policy_project(policy, id);
    return project != NULL ? project->state == PROJECT_PURGING : id != PROJECT_DEFAULT && id <= policy->last_project_id;
}

/* ---- any change ---- */

uint32_t project_family(const struct project *project)
{
    struct reader in = reader_of(buf_view(&project->branch));
    uint32_t root = reader_u32(&in);
    return !in.failed && root != PROJECT_DEFAULT ? root : project->id;
}

void access_set_node_wait(struct access *access, void (*await_nodes)(void *ctx), void *ctx)
{
    access->await_nodes = await_nodes;
    access->await_ctx = ctx;
}

void project_await_nodes(struct data *d)
{
    const struct access *access = d->access->of_default;
    if (access->await_nodes != NULL) access->await_nodes(access->await_ctx);
}

void project_audit(const char *user, enum status outcome, const char *action, const char *name)
{
    audit_object((struct audit_user){user}, outcome, action, "project", name);
    if (outcome == ST_OK)
        diag(DIAG_INFO, "project.changed change=%s project=%s by=%s", action, name, user != NULL ? user : "(no login)");
}
