/* shard_catalog.c - gives each new catalog to the parts of a shard, and ends a node that the catalog refuses.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "backup/server/server.h"
#include "backup/standby/fence.h"
#include "backup/unrestored.h"
#include "base/mutation.h"
#include "cluster/control/leads.h"
#include "data/bulk/transfer.h"
#include "data/changes/dropped_tables.h"
#include "data/changes/holds.h"
#include "node/migrate/migrate.h"
#include "node/project/account_host.h"
#include "node/project/served.h"
#include "node/redirect_splits.h"
#include "node/shard_internal.h"
#include "router/gate/gate_hold.h"

/* The catalog, or whoever else, knows of a start of this node that the directory here does not come from. */
void node_judge(struct node *n, struct incarnation known)
{
    enum lineage_verdict v = lineage_compare(&n->identity.lineage, known);
    char why[400], now[440];
    if (!lineage_refused(v)) return;
    lineage_why(&n->identity.lineage, known, why, sizeof why);
    snprintf(now, sizeof now, "this node is refused %s", why);
    if (lineage_fenced(v)) node_fence(n, why);
    else node_fail(n, ST_DENIED, now);
}

static bool has_copy(const struct catalog_partition *p, uint64_t node_id)
{
    for (size_t k = 0; k < p->count; k++)
        if (store_addr_node(p->replicas[k].store) == node_id) return true;
    return false;
}

/* Does the catalog still name a copy on this node, if only to be removed? */
static bool holds_copies(const struct catalog *c, uint64_t node_id)
{
    struct catalog_partition p;
    for (struct catalog_at at = {0}; catalog_each(c, &at, &p);)
        if (has_copy(&p, node_id)) return true;
    return false;
}

/* The partitions that a newer catalog wants otherwise: their leaders here have to be told soon. */
static void mark_changed(struct shard *s, const struct catalog *old, const struct catalog *c)
{
    bool same_history = old != NULL && data_history_held(old) == data_history_held(c) &&
                        catalog_holds_digest(old) == catalog_holds_digest(c);
    uint64_t since = same_history ? catalog_since(c, old->epoch) : 0, self = s->node_id;
    struct catalog_partition p;
    for (struct catalog_at at = {0}; catalog_each_since(c, since, &at, &p);)
        if (has_copy(&p, self)) shard_steer_soon(s, p.id);
    for (size_t i = 0; i < c->table_count; i++)
        for (struct catalog_at at = {0}; c->tables[i].epoch > since && catalog_each_of(c, c->tables[i].rows, &at, &p);)
            if (has_copy(&p, self)) shard_steer_soon(s, p.id);
}

/* Commands on a key wait while it is salted or unsalted: so not only with the tick. */
void shard_drive_salter(struct shard *s)
{
    struct node *n = s->node;
    if (s->index == 0 && n->control != NULL) salter_drive(n->salter, s->catalog, control_term(n->control) != 0);
}

/* Until its groups have left it behind its copies count: entries may be on it and on one more only. So do fragments of files. */
void shard_end_if_removed(struct shard *s)
{
    const struct catalog_node *self = catalog_node(s->catalog, s->node_id);
    if (s->index == 0 && self != NULL && self->state == NODE_REMOVED && !holds_copies(s->catalog, self->id) &&
        !blob_service_holds_fragments(s->blobs))
        node_fail(s->node, ST_DENIED,
                  "this node was removed from the cluster: to use the machine again, start it with an empty "
                  "data directory");
}

void shard_set_access(struct shard *s, const struct catalog *c)
{
    if (!access_set_catalog(s->access, c)) return;
    const struct policy *policy = access_policy(s->access);
    if (s->options.tls == NULL && policy_has_users(policy)) mesh_set_key(s->mesh, policy->cluster_key);
    if (s->resp != NULL) resp_door_access_changed(s->resp);
    shard_follow_places(s);
    shard_follow_projects(s);
}

static bool leads_metadata(void *node)
{
    const struct node *n = node;
    return n->control != NULL && control_leads(n->control);
}

static uint64_t reported_bytes(void *node, const struct catalog_table *table)
{
    struct plan_input in = control_planning(((struct node *)node)->control);
    struct catalog_partition p;
    struct plan_report report;
    uint64_t bytes = 0;
    for (struct catalog_at at = {0}; catalog_each_of(in.catalog, table->rows, &at, &p);)
        if (leads_get(in.reports, p.id, &report) != NULL) bytes += report.bytes;
    return bytes;
}

static void hold_writes_here(struct shard *s, void *why)
{
    if (s->gate != NULL) gate_hold_writes(s->gate, why);
}

static void hold_writes(void *node, const char *why)
{
    struct node *n = node;
    for (uint16_t i = 0; i < n->shard_count; i++) node_on_shard(n, i, hold_writes_here, (void *)why);
}

/* All shards get the same first catalog, so either all hold their writes or none does. */
static void follow_fence(struct shard *s, const struct catalog *c)
{
    struct fence_node node = {s->backups, s->data, s->blobs, hold_writes, s->node};
    if (s->catalog == NULL && fence_holds_at_start(c)) gate_hold_writes(s->gate, FENCE_HELD_TEXT);
    if (s->index == 0) fence_watch(&node, c, &s->node->watches_fence);
}

void shard_set_peers(struct shard *s, const struct catalog *c, uint64_t since)
{
    /* Removed ones too: they have to be told. */
    for (size_t i = 0; i < c->node_count; i++)
        if (c->nodes[i].epoch > since && c->nodes[i].id != s->node_id) {
            mesh_set_peer(s->mesh, c->nodes[i].id, c->nodes[i].address);
            mesh_set_incarnation(s->mesh, c->nodes[i].id, c->nodes[i].incarnation);
        }
    mesh_set_cluster_version(s->mesh, (uint16_t)c->cluster_version);
    s->clock.has_peers = node_has_peers(c, s->node_id);
}

void shard_set_catalog(struct shard *s, void *arg)
{
    struct catalog *c = arg;
    /* All work begins with a catalog that has passed here, so no code above asks for the features of versions 1 to 6. */
    ASSERT(c->cluster_version >= migration_target(&s->node->options));
    uint64_t since = s->catalog != NULL ? catalog_since(c, s->catalog->epoch) : 0;
    follow_fence(s, c);
    if (s->index == 0) backup_watch_hold(s->data, s->catalog, c);
    if (s->index == 0) unrestored_watch(s->data, s->catalog, c);
    if (s->index == 0) backup_watch_schedule(s->backups, s->data, s->blobs, c);
    if (s->index == 0) backup_watch_standby(s->backups, s->data, s->blobs, c);
    if (s->index == 0)
        data_watch_dropped_tables(s->data, c, &(struct dropped_tables_node){leads_metadata, reported_bytes, s->node});
    mark_changed(s, s->catalog, c);
    catalog_unref(s->catalog);
    s->catalog = c;
    live_settings_follow_catalog(s);
    if (s->index == 0) data_watch_holds(s->data, c);
    for (size_t k = 0; k < s->host_count; k++) host_set_catalog(s->hosts[k], c);
    if (s->options.catalog_seen != NULL) s->options.catalog_seen(s->options.ctx, c);
    shard_set_peers(s, c, since);
    gate_set_catalog(s->gate, c);
    shard_set_access(s, c);
    blob_service_set_catalog(s->blobs, c);
    if (s->index == 0) upgrade_step(&s->node->upgrade, s);
    shard_drive_salter(s);
    redirect_splits_propose(s);
    shard_bound_copies(s);
    if (MUTATION("replicas_by_unsaved_catalog")) shard_reconcile_replicas(s);
    const struct catalog_node *self = catalog_node(c, s->node_id);
    if (s->new_replicas == 0 && self != NULL &&
        lineage_compare(&s->node->identity.lineage, self->incarnation) == LINEAGE_SAME)
        s->new_replicas = c->next_replica;
    if (s->index == 0 && self != NULL) node_judge(s->node, self->incarnation);
    shard_end_if_removed(s);
    shard_follow_projects(s);
}

void shard_catalog_saved(struct shard *s, void *arg)
{
    struct catalog *c = arg;
    catalog_unref(s->saved);
    s->saved = c;
    shard_reconcile_replicas(s);
}
