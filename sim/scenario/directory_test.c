/* directory_test.c - who has which tenant is known on every node before it has clients: when all of them have forgotten it at once,
 * the catalog is asked for by each node, not for each request.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/mem.h"
#include "model/kv/kv_build.h"
#include "replica/host/host.h"
#include "router/admin/table_change.h"
#include "sim/cluster_internal.h"
#include "sim/workload/tables.h"

enum { NODES = 8, TENANTS = 40, AT_ONCE = 10, ROUND_MS = 10 };

static const struct partitioner by = {DIRECTORY_UNTIL, ':'};

struct asker {
    struct shard *shard;
    struct env_timer timer;
    struct rng rng;
    uint32_t table;
    uint64_t *answered;
};

struct question {
    struct request request;
    struct asker *asker;
};

static void on_answer(struct request *r)
{
    struct question *q = CONTAINER_OF(r, struct question, request);
    *q->asker->answered += r->status == ST_OK;
    buf_deinit(&r->body);
    mem_free(q);
}

/* Each request is for another tenant. */
static void round_begins(struct env_timer *timer)
{
    struct asker *a = CONTAINER_OF(timer, struct asker, timer);
    for (int i = 0; i < AT_ONCE; i++) {
        char key[32];
        struct question *q = mem_zalloc(sizeof *q);
        struct request *r = &q->request;
        q->asker = a;
        snprintf(key, sizeof key, "t%u:k", (unsigned)rng_below(&a->rng, TENANTS));
        *r = (struct request){
            .kind = REQUEST_READ, .table = a->table, .opcode = KV_GET, .op_flags = OP_READ, .done = on_answer};
        place_of(by, bytes_str(key), &r->at);
        kv_build_key(&r->body, bytes_str(key));
        gate_submit(a->shard->gate, r);
    }
    env_timer_start(&a->timer, ROUND_MS * NS_PER_MS);
}

static void begin(void *ctx)
{
    struct asker *a = ctx;
    env_timer_init(a->shard->loop, &a->timer, round_begins);
    env_timer_start(&a->timer, 1);
}

struct changing {
    struct table_change change;
    struct gate *gate;
    bool done;
};

static void on_changed(struct table_change *t)
{
    assert_int_equal(t->status, ST_OK);
    CONTAINER_OF(t, struct changing, change)->done = true;
}

/* On the node's own heap. */
static void submit(void *ctx)
{
    struct changing *x = ctx;
    char name[8];
    for (unsigned i = 0; i < x->change.tenant_count; i++) {
        snprintf(name, sizeof name, "t%u", i);
        buf_put_lp(&x->change.tenants, bytes_str(name));
    }
    table_change_submit(x->gate, &x->change);
}

static void change(struct sim_cluster *c, struct changing *x)
{
    x->gate = c->servers[0].node->shards[0].gate;
    x->change.done = on_changed;
    world_call(c->servers[0].node->shards[0].loop, submit, x);
    for (int i = 0; i < 100 && !x->done; i++) world_run(c->world, 100 * NS_PER_MS);
    assert_true(x->done);
}

static uint32_t make_table(struct sim_cluster *c)
{
    struct changing create = {.change.verb = TABLE_CREATE}, assign = {.change.verb = TABLE_ASSIGN};
    definition_init(&create.change.definition);
    assert_int_equal(definition_name(&create.change.definition, BYTES_LIT("shops"), NULL), ST_OK);
    create.change.definition.by = by;
    create.change.definition.partitions = 1;
    assign.change.definition = create.change.definition;
    change(c, &create);
    assign.change.tenant_count = TENANTS;
    change(c, &assign);
    for (int i = 0; i < 600 && !sim_tables_apart(c, NULL); i++) world_run(c->world, 100 * NS_PER_MS);
    assert_true(sim_tables_apart(c, stdout));
    return create.change.id;
}

/* What clients ask of the meta group in a second, on the average of the last ten or so. */
static uint64_t asked_of_meta(struct sim_cluster *c)
{
    uint64_t n = 0;
    for (unsigned i = 0; i < c->count; i++) {
        struct replica *r = replica_on(&c->servers[i], PARTITION_META);
        struct replica_load load;
        if (r == NULL || !replica_leads(r)) continue;
        replica_load(r, &load);
        n += load.rates.reads + load.rates.writes;
    }
    return n;
}

static uint64_t ask_all(struct sim_cluster *c, struct asker askers[NODES], uint32_t table, uint64_t seconds)
{
    uint64_t answered = 0;
    for (unsigned i = 0; i < NODES; i++) {
        askers[i] = (struct asker){.shard = &c->servers[i].node->shards[0], .table = table, .answered = &answered};
        rng_init(&askers[i].rng, i);
        world_call(askers[i].shard->loop, begin, &askers[i]);
    }
    world_run(c->world, seconds * NS_PER_S);
    return answered;
}

static void test_cold(void **state)
{
    struct world *w = world_new(3);
    struct sim_cluster_options options = {.nodes = NODES, .shards = 1, .partitions = 1};
    struct sim_cluster *c = sim_cluster_new(w, &options);
    struct asker askers[NODES];
    const uint64_t all = (uint64_t)NODES * AT_ONCE * 1000 / ROUND_MS;
    unsigned forgot = 0;
    world_run(w, 40 * NS_PER_S);
    assert_true(sim_cluster_ready(c));
    uint32_t table = make_table(c);
    world_run(w, 60 * NS_PER_S); /* so that what this asked of meta is not counted any more */
    uint64_t answered = ask_all(c, askers, table, 10), meta = asked_of_meta(c);
    printf("warm: %" PRIu64 " requests a second answered, %" PRIu64 " of them asked of meta\n", answered / 10, meta);
    assert_in_range(answered, all * 10 * 95 / 100, all * 10);
    assert_int_equal(meta, 0);

    /* All end at once. Who has no replica of meta has no copy of the catalog on its disk either when it comes back. */
    for (unsigned i = 0; i < NODES; i++) {
        struct sim_server *s = &c->servers[i];
        s->fetch_catalog = replica_on(s, PARTITION_META) == NULL;
        forgot += s->fetch_catalog;
    }
    assert_int_equal(forgot, NODES - 5);
    for (unsigned i = 0; i < NODES; i++) {
        server_crash(&c->servers[i], SIM_KILL);
        server_restart_later(&c->servers[i], 100 * NS_PER_MS);
    }
    world_run(w, NS_PER_S);
    for (int i = 0; i < 300 && !sim_cluster_ready(c); i++) world_run(w, 100 * NS_PER_MS);
    assert_true(sim_cluster_ready(c));
    assert_int_equal(c->counters.catalogs_fetched, forgot);
    answered = ask_all(c, askers, table, 10);
    meta = asked_of_meta(c);
    printf("cold: %" PRIu64 " requests a second answered, %" PRIu64 " asked of meta; %u nodes fetched the catalog\n",
           answered / 10, meta, forgot);
    assert_in_range(answered, all * 10 * 80 / 100, all * 10); /* leaders are still being elected at first */
    assert_in_range(meta, 0, NODES);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_cold)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
