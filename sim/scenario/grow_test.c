/* grow_test.c - three nodes join three and leave again under an open-loop load: no request fails, p99 is at most 1.5 times what it was,
 * and neither replicas nor leaders move to and fro. Each node has its own CPU and disk here, unlike in ./dev bench grow.
 * SPDX-License-Identifier: Apache-2.0
 * test-tier: full */
#include <stdlib.h>

#include "base/mem.h"
#include "sim/scenario/propose_test_util.h"
#include "sim/scenario/rig_test_util.h"

enum { NODES = 3, PARTITIONS = 16, KEYS = 4000, VALUE_BYTES = 256, PER_SECOND = 1500 };

#define REST_NS (5 * NS_PER_S)

struct phase {
    struct buf latencies; /* u64 each */
    unsigned failed, elections, moves;
};

struct bed {
    struct rig g;
    struct phase now;
    struct arrival {
        struct bed *bed;
        struct sim_server *server;
        uint64_t due_ns;
    } arrivals[PER_SECOND];
    uint64_t count, due_ns;
};

struct call {
    struct request request;
    struct bed *bed;
    uint64_t due_ns;
};

static void on_answer(struct request *r)
{
    struct call *c = CONTAINER_OF(r, struct call, request);
    struct phase *p = &c->bed->now;
    p->failed += r->status != ST_OK || r->result.p[0] == 'e';
    buf_put_u64(&p->latencies, world_now_ns(c->bed->g.w) - c->due_ns);
    buf_deinit(&r->body);
    mem_free(c);
}

/* Half reads, half writes. On the node's loop. */
static void submit(void *ctx)
{
    static const uint8_t value[VALUE_BYTES];
    const struct arrival *a = ctx;
    struct bed *b = a->bed;
    struct rng *rng = world_rng(b->g.w);
    struct call *c = mem_alloc(sizeof *c);
    bool read = rng_chance(rng, 2);
    char key[16];
    snprintf(key, sizeof key, "k%u", (unsigned)rng_below(rng, KEYS));
    *c = (struct call){.bed = b, .due_ns = a->due_ns};
    c->request = (struct request){.kind = read ? REQUEST_READ : REQUEST_WRITE,
                                  .table = TABLE_DEFAULT,
                                  .at.slot = key_slot(bytes_str(key)),
                                  .opcode = read ? KV_GET : KV_SET,
                                  .op_flags = read ? OP_READ : 0,
                                  .done = on_answer};
    if (read) kv_build_key(&c->request.body, bytes_str(key));
    else kv_build_set(&c->request.body, bytes_str(key), 0, (struct kv_when){0}, bytes_of(value, sizeof value));
    gate_submit(a->server->node->shards[0].gate, &c->request);
}

/* Through any of the first nodes, whatever the answers do. */
static void on_due(void *ctx)
{
    struct bed *b = ctx;
    struct arrival *a = &b->arrivals[b->count++ % PER_SECOND];
    *a = (struct arrival){b, &b->g.c->servers[rng_below(world_rng(b->g.w), NODES)], b->due_ns};
    buf_reserve(&b->now.latencies, sizeof(uint64_t) * PER_SECOND); /* a node may not allocate for the test */
    world_call(world_loop(a->server->machine, 0), submit, a);
    b->due_ns += NS_PER_S / PER_SECOND;
    world_at(b->g.w, b->due_ns, on_due, b);
}

static void on_diag(void *ctx, unsigned node, const char *line)
{
    struct phase *p = ctx;
    if (strstr(line, " partition=1 ") != NULL) return;
    p->elections += strstr(line, "why=elected") != NULL;
    p->moves += strstr(line, "plan.change") != NULL;
}

static int by_value(const void *a, const void *b) { return (get_u64(a) > get_u64(b)) - (get_u64(a) < get_u64(b)); }

struct outcome {
    double p99_ms;
    unsigned failed, elections, moves;
};

/* Runs until the catalog has not changed for REST_NS. That time counts only if nothing changed at all: it would dilute the rest. */
static struct outcome measure(struct bed *b, const char *name)
{
    struct buf *all = &b->now.latencies;
    uint64_t began = world_now_ns(b->g.w), changed_ns = began, epoch = cluster_catalog(b->g.c)->epoch;
    size_t n = 0;
    while (world_now_ns(b->g.w) < changed_ns + REST_NS) {
        world_run(b->g.w, 100 * NS_PER_MS);
        assert_true(changed_ns < began + 4 * b->g.c->base.move_spread_ns);
        if (cluster_catalog(b->g.c)->epoch == epoch) continue;
        epoch = cluster_catalog(b->g.c)->epoch;
        changed_ns = world_now_ns(b->g.w);
        n = all->n / 8;
    }
    if (n == 0) n = all->n / 8;
    qsort(all->p, n, 8, by_value);
    struct outcome o = {(double)get_u64(all->p + n * 99 / 100 * 8) / 1e6, b->now.failed, b->now.elections,
                        b->now.moves};
    print_message("%-12s %4.1f s, %u failed, p99 %.2f ms, longest %.1f ms, %u replicas moved, %u elections\n", name,
                  (double)n / PER_SECOND, o.failed, o.p99_ms, (double)get_u64(all->p + (n - 1) * 8) / 1e6, o.moves,
                  o.elections);
    buf_clear(all);
    b->now = (struct phase){.latencies = *all};
    return o;
}

/* Half of all replicas have to move, and half of the leaders. */
static bool is_gentle(const struct outcome *o, const struct outcome *before)
{
    unsigned least = 3 * PARTITIONS / 2;
    return o->failed == 0 && o->p99_ms <= 1.5 * before->p99_ms && 10 * o->moves >= 8 * least &&
           10 * o->moves <= 12 * least && o->elections <= PARTITIONS;
}

static bool grows_and_shrinks(uint64_t seed)
{
    struct bed b = {.g.w = world_new(seed)};
    struct sim_cluster *c = b.g.c = sim_cluster_new(
        b.g.w, &(struct sim_cluster_options){.nodes = NODES, .shards = 1, .partitions = PARTITIONS});
    world_run(b.g.w, 10 * NS_PER_S);
    assert_true(sim_cluster_ready(c));
    world_on_diag(b.g.w, on_diag, &b.now);
    b.due_ns = world_now_ns(b.g.w);
    on_due(&b);
    world_run(b.g.w, 15 * NS_PER_S); /* until the balancer takes the load for lasting (cluster/busy.h) */
    measure(&b, "warm-up");
    struct outcome before = measure(&b, "three nodes");
    for (unsigned i = 0; i < NODES; i++) cluster_add(c, NULL);
    struct outcome join = measure(&b, "three join");
    for (unsigned i = NODES; i < 2 * NODES; i++) {
        struct buf body = {0};
        catalog_op_node_state(&body, cluster_catalog(c)->epoch, c->servers[i].node_id, NODE_REMOVED);
        c->servers[i].removal = REMOVAL_DONE;
        assert_int_equal(propose(c, &c->servers[0], CATALOG_NODE_STATE, &body), 'i');
    }
    struct outcome leave = measure(&b, "three leave");
    bool good = is_gentle(&join, &before) && is_gentle(&leave, &before) && sim_cluster_finding(c) == NULL;
    buf_deinit(&b.now.latencies);
    rig_deinit(&b.g);
    return good;
}

static void test_grows_and_shrinks(void **state) { assert_true(grows_and_shrinks(1)); }

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_grows_and_shrinks)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
