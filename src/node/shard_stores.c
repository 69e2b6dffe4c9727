/* shard_stores.c - opens a shard's stores, and passes what they report to the rest of the node.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "base/mem.h"
#include "base/mutation.h"
#include "cluster/control/move.h"
#include "model/catalog/catalog_loss.h"
#include "node/memory/node_memory.h"
#include "node/shard_internal.h"
#include "replica/replica_members.h"

/* Of two, while a copy moves from one store to another, the one that leads, or else the one that votes. */
struct replica *shard_replica(struct shard *s, uint64_t partition_id)
{
    struct replica *found = NULL;
    for (size_t i = 0; i < s->host_count; i++) {
        struct replica *r = s->hosts[i] != NULL ? host_replica(s->hosts[i], partition_id) : NULL;
        if (r != NULL && (found == NULL || replica_leads(r) || (!replica_leads(found) && !replica_votes(found))))
            found = r;
    }
    return found;
}

/* ---- what the stores ask and report ---- */

/* A split makes this replica: does the catalog by which replicas are dropped still know of it? */
static bool on_wanted(void *ctx, uint64_t partition_id, uint64_t replica_id)
{
    const struct shard *s = ctx;
    return s->saved == NULL || catalog_may_have_replica(s->saved, partition_id, replica_id);
}

static void on_catalog_row(void *ctx, struct bytes row, struct bytes value)
{
    const struct shard *s = ctx;
    if (s->node->control != NULL) control_row(s->node->control, row, value);
}

static void on_key_removed(void *ctx, uint32_t rows, struct bytes key, enum key_removal why)
{
    const struct shard *s = ctx;
    if (s->resp != NULL && s->catalog != NULL)
        resp_door_key_removed(s->resp, catalog_table_of_rows(s->catalog, rows), key, why);
}

static void on_host_failed(void *ctx, enum status st, const char *text)
{
    struct shard *s = ctx;
    node_fail(s->node, st, text);
}

static void hear_doubt(struct shard *s, void *arg)
{
    uint64_t *node_id = arg;
    if (s->node->control != NULL) control_doubt(s->node->control, *node_id);
    mem_free(node_id);
}

static void on_doubted(void *ctx, uint64_t node_id)
{
    struct shard *s = ctx;
    node_on_shard(s->node, 0, hear_doubt, mem_copy(&node_id, sizeof node_id));
}

struct outdated {
    uint64_t node_id, epoch;
};

static void hear_outdated(struct shard *s, void *arg)
{
    const struct outdated *o = arg;
    if (s->node->control != NULL) control_hand_out(s->node->control, o->node_id, o->epoch);
    mem_free(arg);
}

static void on_outdated(void *ctx, uint64_t node_id, uint64_t epoch)
{
    struct shard *s = ctx;
    struct outdated o = {node_id, epoch};
    node_on_shard(s->node, 0, hear_outdated, mem_copy(&o, sizeof o));
}

/* It is said once: if that fails, the loss stays open. */
static void on_term_ended(void *ctx, const struct catalog_term_end *e)
{
    struct buf body = {0};
    catalog_op_term_end(&body, e);
    shard_propose(ctx, CATALOG_TERM_END, buf_view(&body), 60 * NS_PER_S);
    buf_deinit(&body);
}

static void on_abandoned(void *ctx, uint32_t rows, const struct point *at, const struct txn_record *record)
{
    data_recover(((struct shard *)ctx)->data, rows, at, record);
}

/* ---- the rate of copies ---- */

/* Partitions that copy rows share the bounds of the cluster, wherever they are led. */
void shard_bound_copies(struct shard *s)
{
    uint64_t rate = s->catalog != NULL ? move_rate(s->catalog) : 0;
    uint64_t min_rate = s->catalog != NULL ? move_min_rate(s->catalog) : 0;
    uint32_t sharers = MUTATION("rate_for_each_partition") ? 1 : MAX(s->copying, 1);
    for (size_t k = 0; k < s->host_count; k++)
        host_copy_rates(s->hosts[k], min_rate / sharers, rate != 0 ? MAX(rate / sharers, 1) : 0);
}

void shard_copying(struct shard *s, void *arg)
{
    s->copying = *(uint32_t *)arg;
    mem_free(arg);
    shard_bound_copies(s);
}

/* ---- opening ---- */

static enum status open_store(struct shard *s, uint16_t store, struct host **out, struct error *err)
{
    struct node *n = s->node;
    char dir[512];
    snprintf(dir, sizeof dir, "%s/store-%u", n->dir, store);
    struct host_options options = {.loop = s->loop,
                                   .clock = &s->clock,
                                   .pins = &s->pins,
                                   .time = &n->time,
                                   .disk = &n->disk,
                                   .readers = n->readers,
                                   .mesh = s->mesh,
                                   .shared = n->shared_reads,
                                   .dir = dir,
                                   .node_id = s->node_id,
                                   .store = store,
                                   .limits = &s->options.limits,
                                   .memory = node_memory_account(n->memory),
                                   .results = &n->results,
                                   .building = &n->building,
                                   .accept_loss = n->options.accept_loss,
                                   .changed = shard_replica_changed,
                                   .failed = on_host_failed,
                                   .key_removed = on_key_removed,
                                   .refused = shard_replica_refused,
                                   .doubted = on_doubted,
                                   .outdated = on_outdated,
                                   .term_ended = on_term_ended,
                                   .abandoned = on_abandoned,
                                   .wanted = on_wanted,
                                   .is_new = shard_replica_is_new,
                                   .replaceable = shard_replaceable,
                                   .catalog_row = store == 0 ? on_catalog_row : NULL, /* meta's replicas are there */
                                   .ctx = s,
                                   .raft_trace = n->options.raft_trace,
                                   .raft_trace_ctx = n->options.raft_trace_ctx};
    memcpy(options.store_id, n->identity.store_ids[store], 16);
    enum status st = env_dir_create(n->env, dir, err);
    if (st == ST_OK) st = env_dir_sync(n->env, n->dir, err);
    if (st == ST_OK) st = host_open(&options, out, err);
    if (st == ST_OK) host_set_catalog(*out, s->catalog);
    return st;
}

/* The first time, the identity has to say that the stores were opened before anything is promised in their name. */
static void hear_opened(struct shard *s, void *unused)
{
    (void)unused;
    struct node *n = s->node;
    struct error err = {0};
    if (++n->opened != n->shard_count || n->stopping) return;
    if (!n->identity.opened) {
        n->identity.opened = true;
        enum status st = identity_save(n->env, n->dir, &n->identity, &err);
        if (st != ST_OK) {
            node_fail(n, st, err.text);
            return;
        }
    }
    for (uint16_t i = 0; i < n->shard_count; i++) node_on_shard(n, i, shard_go, NULL);
    mesh_set_self(s->mesh, s->node_id, s->cluster_id); /* the next call comes before this shard's turn */
    node_founded(n);
}

void shard_open_stores(struct shard *s, void *unused)
{
    (void)unused;
    struct node *n = s->node;
    struct error err = {0};
    shard_copy_identity(s);
    gate_set_self(s->gate, s->node_id);
    size_t count = (n->identity.stores + n->shard_count - 1u - s->index) / n->shard_count;
    s->hosts = mem_zalloc((count + 1) * sizeof *s->hosts);
    for (; s->host_count < count; s->host_count++) {
        uint16_t store = (uint16_t)(s->index + s->host_count * n->shard_count);
        if (open_store(s, store, &s->hosts[s->host_count], &err) != ST_OK) {
            node_fail(n, err.status, err.text);
            return;
        }
    }
    node_on_shard(n, 0, hear_opened, NULL);
}

/* Only now do members reach this node. Opening a large store holds its shard for seconds, and they would take the answers of another shard
 * as a sign to send it their clients' requests. */
void shard_go(struct shard *s, void *unused)
{
    (void)unused;
    if (s->node->stopping) return;
    mesh_set_self(s->mesh, s->node_id, s->cluster_id);
    s->opened = true;
    shard_bound_copies(s);
    shard_reconcile_replicas(s);
}
