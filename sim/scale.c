/* scale.c - a cluster of hundreds of nodes and tens of thousands of partitions: does it come to rest, and what does that take?
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scale.h"

#include <inttypes.h>
#include <string.h>

#include "base/mem.h"
#include "sim/cluster_internal.h"
#include "sim/workload/console.h"
#include "sim/world/world_internal.h"

#define PARTITIONS_A_TABLE 1000u
#define STEP_NS            (500 * NS_PER_MS)
#define AT_REST_NS         (30 * NS_PER_S)
#define PATIENCE_NS        (1200 * NS_PER_S)

/* Who makes the tables, one after the other. */
struct maker {
    struct world *w;
    struct sim_cluster *cluster;
    struct env_loop *loop;
    struct env_timer timer;
    unsigned made, wanted; /* partitions */
    unsigned last;         /* of the table being made */
    char failed[200];
};

static void answered(void *ctx, int status, struct bytes body, const char *why_not)
{
    struct maker *m = ctx;
    bool again = status == 0 || status == 503 || status == 504;
    if (status == 200 || status == 201 || status == 409) m->made += m->last; /* 409: it was made, and the answer lost */
    else if (!again)
        snprintf(m->failed, sizeof m->failed, "a table was refused, %d: %.*s", status, (int)MIN(body.n, 150),
                 (const char *)body.p);
    if (m->failed[0] == 0 && m->made < m->wanted) env_timer_start(&m->timer, again ? 300 * NS_PER_MS : 1);
}

static void make_one(struct env_timer *timer)
{
    struct maker *m = CONTAINER_OF(timer, struct maker, timer);
    char body[100];
    m->last = MIN(m->wanted - m->made, PARTITIONS_A_TABLE);
    int n = snprintf(body, sizeof body, "{\"name\":\"t%u\",\"partitions\":%u}", m->made / PARTITIONS_A_TABLE, m->last);
    const char *address = m->cluster->addresses[rng_below(world_rng(m->w), m->cluster->address_count)];
    http_call(m->loop, address, "POST", "/api/tables", bytes_of(body, (size_t)n), 4096, 10 * NS_PER_S, answered, m);
}

static void maker_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    struct maker *m = ctx;
    m->loop = loops[0];
    env_timer_init(m->loop, &m->timer, make_one);
    env_timer_start(&m->timer, 1);
}

/* What a part of the run took. */
struct cost {
    uint64_t began_ns, frames, bytes;
};

static struct cost cost_of(const struct sim_cluster *c)
{
    return (struct cost){world_now_ns(c->world), c->frames, world_counters(c->world)->bytes_sent};
}

static void print_cost(const struct sim_cluster *c, const char *what, struct cost from)
{
    struct cost now = cost_of(c);
    double seconds = (double)(now.began_ns - from.began_ns) / 1e9, nodes = cluster_members(c);
    printf("%-34s %7.1f s %11" PRIu64 " messages %8.1f MB; a node and second: %.0f messages, %.1f KB\n", what, seconds,
           now.frames - from.frames, (double)(now.bytes - from.bytes) / 1e6,
           (double)(now.frames - from.frames) / nodes / seconds,
           (double)(now.bytes - from.bytes) / 1e3 / nodes / seconds);
    fflush(stdout);
}

static bool run_until_whole(struct sim_cluster *c, size_t partitions)
{
    char why[200] = "";
    uint64_t end = world_now_ns(c->world) + PATIENCE_NS;
    while (world_now_ns(c->world) < end && sim_cluster_finding(c) == NULL) {
        const struct catalog *x = cluster_catalog(c);
        if (x != NULL && catalog_count(x) >= partitions && sim_cluster_ready(c) &&
            sim_cluster_whole(c, why, sizeof why))
            return true;
        world_run(c->world, STEP_NS);
    }
    printf("VIOLATION: %s\n", sim_cluster_finding(c) != NULL ? sim_cluster_finding(c) : why);
    return false;
}

/* Has the node that joined last its share? The balancer lets a tenth of a share be, and moves no copy that would turn the tables. */
static bool has_share(struct sim_cluster *c, unsigned *out_copies, double *out_share)
{
    struct catalog_partition p;
    unsigned all = 0, has = 0;
    for (struct catalog_at at = {0}; catalog_each(cluster_catalog(c), &at, &p);)
        for (const struct catalog_replica *m = p.replicas; m < p.replicas + p.count; m++) {
            all += m->roles != 0;
            has += m->roles != 0 && store_addr_node(m->store) == c->servers[c->count - 1].node_id;
        }
    *out_copies = has;
    *out_share = (double)all / cluster_members(c);
    return has + 2 >= 0.9 * *out_share;
}

/* Until it has its share and all is whole; prints what that took. */
static bool run_until_shared(struct sim_cluster *c, size_t partitions, const char *what)
{
    struct cost from = cost_of(c);
    uint64_t end = world_now_ns(c->world) + PATIENCE_NS, first_id = cluster_catalog(c)->next_replica;
    unsigned copies = 0;
    double share = 0;
    bool whole, shared = false;
    while ((whole = run_until_whole(c, partitions)) && !(shared = has_share(c, &copies, &share)) &&
           world_now_ns(c->world) < end)
        world_run(c->world, STEP_NS);
    print_cost(c, what, from);
    if (whole)
        printf("%sit has %u copies, a share is %.0f; %" PRIu64 " were made\n", shared ? "" : "VIOLATION: ", copies,
               share, cluster_catalog(c)->next_replica - first_id);
    return whole && shared;
}

/* Copies there are, and the memory of all processes. */
static void print_memory(const struct sim_cluster *c)
{
    size_t copies = 0, bytes = 0;
    for (unsigned i = 0; i < c->count; i++) {
        const struct sim_server *s = &c->servers[i];
        if (s->lost || s->node == NULL || !world_running(s->machine)) continue;
        bytes += s->machine->process->heap.bytes;
        for (uint16_t k = 0; k < s->node->shard_count; k++)
            for (size_t h = 0; h < s->node->shards[k].host_count; h++) {
                struct host_stats x;
                if (s->node->shards[k].hosts[h] == NULL) continue;
                host_stats(s->node->shards[k].hosts[h], &x);
                copies += x.replicas;
            }
    }
    printf("%zu copies; a node takes %.1f MB, its engine's rows included\n", copies,
           (double)bytes / 1e6 / cluster_members(c));
}

bool sim_scale(uint64_t seed, unsigned nodes, unsigned partitions)
{
    struct world *w = world_new(seed);
    struct sim_cluster_options options = {.nodes = nodes, .shards = 1, .partitions = 1};
    struct sim_cluster *c = sim_cluster_new(w, &options);
    struct maker *m = mem_zalloc(sizeof *m);
    *m = (struct maker){.w = w, .cluster = c, .wanted = partitions};
    struct cost from = cost_of(c);
    printf("%u nodes, %u partitions, three copies of each; virtual time\n", nodes, partitions);
    bool good = run_until_whole(c, 2);
    print_cost(c, "nodes joined", from);

    from = cost_of(c);
    world_start(world_node_new(w, "maker"), 1, maker_main, m);
    good = good && run_until_whole(c, 2 + partitions) && m->failed[0] == 0;
    if (m->failed[0] != 0) printf("VIOLATION: %s\n", m->failed);
    print_cost(c, "partitions made and placed", from);

    world_run(w, AT_REST_NS); /* flushed, and the log given up */
    from = cost_of(c);
    world_run(w, AT_REST_NS);
    print_cost(c, "at rest", from);
    print_memory(c);

    server_lose(&c->servers[nodes / 2]);
    good = good && run_until_shared(c, 2 + partitions, "a node lost, another one joined");

    world_run(w, AT_REST_NS);
    cluster_add(c, NULL);
    good = good && run_until_shared(c, 2 + partitions, "one more node joined");

    struct console console;
    console_init(&console, w, "console", c->addresses[0]);
    world_run(w, AT_REST_NS);
    from = cost_of(c);
    console_ask(&console, "TABLE CREATE rates PARTITIONING single REPLICAS all", 1);
    good = good && run_until_whole(c, 3 + partitions);
    print_cost(c, "a table on every node", from);
    mem_free(m);
    world_free(w);
    return good;
}
