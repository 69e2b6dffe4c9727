/* idle.c - see idle.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/check/idle.h"

#include <inttypes.h>

#include "replica/host/host_internal.h"
#include "sim/cluster_internal.h"
#include "sim/store_moves.h"

#define STEP_NS  (100 * NS_PER_MS)
#define QUIET_NS (3 * NS_PER_S)
#define LIMIT_NS (60 * NS_PER_S)

static bool is_forgotten(const struct replica *r)
{
    bool has_work = snapshot_sends(r) || r->copies.receive != NULL;
    return has_work && !link_linked(&r->busy) && r->due.ns == UINT64_MAX;
}

static bool check_store(const struct sim_server *s, struct host *h, char *why, size_t why_size)
{
    struct sim_cluster *c = s->cluster;
    struct replica *r;
    bool ended = true;
    for (size_t at = 0; h != NULL && !host_failed(h) && host_each_replica(h, &at, &r);) {
        if (is_forgotten(r) && c->finding[0] == 0)
            snprintf(c->finding, sizeof c->finding,
                     "%s copies the rows of partition %" PRIu64 ", but only a request would make it go on", s->host,
                     r->partition_id);
        if (r->fenced) snprintf(why, why_size, "partition %" PRIu64 " is not repaired on %s", r->partition_id, s->host);
        ended = ended && !r->fenced;
    }
    return ended;
}

bool sim_repairs_have_ended(struct sim_cluster *c, char *why, size_t why_size)
{
    bool ended = true;
    for (const struct sim_server *s = c->servers; s < c->servers + c->count; s++) {
        if (s->gone || !s->ready || !world_running(s->machine)) continue;
        for (const struct shard *shard = s->node->shards; shard < s->node->shards + s->node->shard_count; shard++)
            for (size_t k = 0; k < shard->host_count; k++) ended &= check_store(s, shard->hosts[k], why, why_size);
    }
    return ended;
}

uint64_t sim_copied_bytes(const struct sim_cluster *c)
{
    uint64_t bytes = 0;
    for (const struct sim_server *s = c->servers; s < c->servers + c->count; s++) {
        if (s->gone || !s->ready || !world_running(s->machine)) continue;
        for (const struct shard *shard = s->node->shards; shard < s->node->shards + s->node->shard_count; shard++)
            for (size_t k = 0; k < shard->host_count; k++)
                bytes += shard->hosts[k] != NULL ? shard->hosts[k]->stats.copied_bytes : 0;
    }
    return bytes;
}

/* ---- work that begins in an idle cluster ---- */

struct idle_run {
    struct sim_cluster *cluster;
    struct sim_idle_counters *counters;
    uint64_t partition_id;
    struct catalog_partition partition; /* as of the last look */
    struct sim_server *proposer;
    uint16_t opcode;
    struct buf body;
};

static bool is_running(const struct sim_server *s) { return !s->gone && s->ready && world_running(s->machine); }

static void stop_background_work(struct sim_cluster *c)
{
    c->left_alone = true;
    c->base.limits.sweep_ns = c->base.limits.scrub_ns = 0;
    for (const struct sim_server *s = c->servers; s < c->servers + c->count; s++)
        for (uint16_t i = 0; is_running(s) && i < s->node->shard_count; i++)
            for (size_t k = 0; k < s->node->shards[i].host_count; k++) {
                struct host_limits *limits = &s->node->shards[i].hosts[k]->limits;
                limits->sweep_ns = limits->scrub_ns = 0;
            }
}

/* Waits until the cluster is whole, and then until it is quiet again. */
static const char *await_end(struct idle_run *run, const char *what)
{
    static char line[300];
    struct sim_cluster *c = run->cluster;
    char why[200] = "";
    for (uint64_t until_ns = world_now_ns(c->world) + LIMIT_NS; world_now_ns(c->world) < until_ns;) {
        world_run(c->world, STEP_NS);
        bool ended = sim_repairs_have_ended(c, why, sizeof why) && sim_cluster_whole(c, why, sizeof why);
        if (sim_cluster_finding(c) != NULL) return sim_cluster_finding(c);
        if (!ended) continue;
        world_run(c->world, QUIET_NS);
        return NULL;
    }
    snprintf(line, sizeof line, "%s did not end without traffic: %s", what, why);
    return line;
}

/* False if the planner has merged the partition away meanwhile. */
static bool look(struct idle_run *run)
{
    return catalog_partition(cluster_catalog(run->cluster), run->partition_id, &run->partition);
}

static void propose(void *ctx)
{
    struct idle_run *run = ctx;
    shard_propose(&run->proposer->node->shards[0], run->opcode, buf_view(&run->body), NS_PER_S);
}

/* Proposes run->body, and frees it. */
static void submit(struct idle_run *run, uint16_t opcode)
{
    struct sim_cluster *c = run->cluster;
    run->opcode = opcode;
    for (run->proposer = c->servers; !is_running(run->proposer);) run->proposer++;
    world_call(world_loop(run->proposer->machine, 0), propose, run);
    world_run(c->world, NS_PER_S);
    buf_deinit(&run->body);
}

/* The check of the balance leaves a node drained. */
static void undrain(struct idle_run *run)
{
    const struct catalog_node *drained;
    for (unsigned i = 0; i < 10 && (drained = cluster_drained(run->cluster)) != NULL; i++) {
        catalog_op_node_state(&run->body, cluster_catalog(run->cluster)->epoch, drained->id, NODE_UP);
        submit(run, CATALOG_NODE_STATE);
    }
}

/* False if the catalog has refused the change, as it may when the planner is at work on the same partition. */
static bool change(struct idle_run *run, uint16_t opcode)
{
    uint64_t epoch = run->partition.epoch;
    submit(run, opcode);
    return look(run) && run->partition.epoch != epoch;
}

static void fence(void *replica) { replica_fence(replica, "the simulator says so"); }

static const char *repair(struct idle_run *run)
{
    struct sim_cluster *c = run->cluster;
    const struct catalog_partition *p = &run->partition;
    for (const struct sim_server *s = c->servers; s < c->servers + c->count && p->count >= 3; s++) {
        struct replica *r = is_running(s) ? replica_on(s, p->id) : NULL;
        if (r == NULL || replica_leads(r)) continue;
        world_call(r->host->options.loop, fence, r);
        run->counters->repairs++;
        return await_end(run, "a repair");
    }
    return NULL;
}

static bool has_replica_on(const struct catalog_partition *p, uint64_t node_id)
{
    for (size_t i = 0; i < p->count; i++)
        if (store_addr_node(p->replicas[i].store) == node_id) return true;
    return false;
}

/* To a node that has no replica of the partition, or else to another store. The planner may move it back, which must end too. */
static const char *move(struct idle_run *run)
{
    const struct catalog *catalog = cluster_catalog(run->cluster);
    const struct catalog_node *to = catalog->nodes, *end = to + catalog->node_count;
    struct catalog_partition *p = &run->partition;
    size_t replica = rng_below(world_rng(run->cluster->world), p->count);
    store_addr_t from = p->replicas[replica].store;
    uint16_t stores = catalog_node(catalog, store_addr_node(from))->stores;
    while (to < end && (to->state != NODE_UP || has_replica_on(p, to->id))) to++;
    if (to == end && stores == 1) return NULL;
    if (to == end) {
        sim_store_move(p, replica, (uint16_t)((store_addr_store(from) + 1) % stores));
    } else {
        p->replicas[p->count++] = (struct catalog_replica){.store = store_addr(to->id, 0), p->replicas[replica].roles};
        p->replicas[replica].roles = 0;
    }
    if (p->preferred == p->replicas[replica].replica_id) p->preferred = 0;
    catalog_op_partition(&run->body, p->epoch, p);
    run->counters->moves += change(run, CATALOG_PARTITION);
    return await_end(run, "a move");
}

static const char *split(struct idle_run *run)
{
    const struct catalog_partition *p = &run->partition;
    if (p->lo.slot == SLOT_ORDERED || p->hi.slot - p->lo.slot < 2) return NULL;
    struct point middle = point_of_slot((p->lo.slot + p->hi.slot) / 2u);
    catalog_op_split(&run->body, p->epoch, p->id, &middle, true);
    run->counters->splits += change(run, CATALOG_SPLIT);
    return await_end(run, "a split");
}

static const char *merge(struct idle_run *run)
{
    catalog_op_merge(&run->body, run->partition.epoch, run->partition.id, MERGE_WANT);
    run->counters->merges += change(run, CATALOG_MERGE);
    return await_end(run, "a merge");
}

const char *sim_idle_work_check(struct sim_cluster *c, struct sim_idle_counters *counters)
{
    static const char *(*const steps[])(struct idle_run * run) = {repair, move, split, merge};
    struct idle_run run = {c, counters};
    stop_background_work(c);
    undrain(&run);
    const char *why = await_end(&run, "what was under way");
    const struct catalog *catalog = cluster_catalog(c);
    const struct catalog_table *table = catalog_table(catalog, TABLE_DEFAULT);
    const struct catalog_table *former = catalog_successor(catalog, table);
    bool is_at_rest = former == NULL || former->repartition == REPARTITION_SETTLED;
    if (why != NULL || table->is.by.kind == EVERYWHERE || !is_at_rest) return why;
    ASSERT(catalog_each_of(catalog, table->rows, &(struct catalog_at){0}, &run.partition));
    run.partition_id = run.partition.id;
    for (size_t i = 0; why == NULL && i < ARRAY_COUNT(steps) && look(&run); i++) why = steps[i](&run);
    if (why == NULL && !sim_cluster_agrees(c, stdout)) why = "replicas differ after work in an idle cluster";
    return why;
}
