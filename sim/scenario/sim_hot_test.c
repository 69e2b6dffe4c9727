/* sim_hot_test.c - a key that becomes hot is named within ten seconds, whichever nodes are asked for it, and counted once.
 * SPDX-License-Identifier: Apache-2.0
 * test-tier: full */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/mem.h"
#include "model/kv/kv_build.h"
#include "replica/host/host.h"
#include "sim/cluster_internal.h"
#include "table/place.h"

enum { NODES = 3, AT_ONCE = 10, ROUND_MS = 10 };

/* What one node's clients ask: so many requests a round, one in ten of them for the hot key. */
struct asker {
    struct shard *shard;
    struct env_timer timer;
    struct rng rng;
    const char *hot;
    bool write;
};

static void answered(struct request *r)
{
    buf_deinit(&r->body);
    mem_free(r);
}

static void ask(struct asker *a)
{
    char key[32];
    struct buf result = {0};
    struct request *r = mem_zalloc(sizeof *r);
    if (rng_chance(&a->rng, 10)) snprintf(key, sizeof key, "%s", a->hot);
    else snprintf(key, sizeof key, "key:%u", (unsigned)rng_below(&a->rng, 100000));
    *r = (struct request){.kind = a->write ? REQUEST_WRITE : REQUEST_READ,
                          .table = TABLE_DEFAULT,
                          .at.slot = key_slot(bytes_str(key)),
                          .opcode = a->write ? KV_INCR : KV_GET,
                          .op_flags = a->write ? 0 : OP_READ,
                          .done = answered};
    if (a->write) kv_build_key_i64(&r->body, bytes_str(key), 1);
    else kv_build_key(&r->body, bytes_str(key));
    if (a->write || !gate_read_now(a->shard->gate, r, &result)) gate_submit(a->shard->gate, r);
    else answered(r);
    buf_deinit(&result);
}

static void round_begins(struct env_timer *timer)
{
    struct asker *a = CONTAINER_OF(timer, struct asker, timer);
    for (int i = 0; i < AT_ONCE; i++) ask(a);
    env_timer_start(&a->timer, ROUND_MS * NS_PER_MS);
}

static void begin(void *ctx)
{
    struct asker *a = ctx;
    env_timer_init(a->shard->loop, &a->timer, round_begins);
    env_timer_start(&a->timer, 1);
}

/* Adds up what all stores say of the key; is it the first of the store that leads its partition? */
static uint64_t rate_of(struct sim_cluster *c, const char *key, bool writes, bool *out_first)
{
    uint64_t sum = 0;
    *out_first = false;
    for (unsigned i = 0; i < NODES; i++) {
        struct hot_rate out[HOT_KEYS];
        size_t n = host_hot_keys(c->servers[i].node->shards[0].hosts[0], writes, out);
        for (size_t k = 0; k < n; k++) {
            if (!bytes_equal(bytes_of(out[k].key.key, out[k].key.key_n), bytes_str(key))) continue;
            sum += out[k].per_s;
            *out_first = *out_first || k == 0;
        }
    }
    return sum;
}

static void run(bool write)
{
    struct world *w = world_new(7);
    struct sim_cluster_options options = {.nodes = NODES, .shards = 1, .partitions = 6};
    struct sim_cluster *c = sim_cluster_new(w, &options);
    struct asker askers[NODES];
    bool first;
    world_run(w, 20 * NS_PER_S);
    assert_true(sim_cluster_ready(c));
    for (unsigned i = 0; i < NODES; i++) {
        askers[i] = (struct asker){.shard = &c->servers[i].node->shards[0], .hot = "one", .write = write};
        rng_init(&askers[i].rng, i);
        world_call(askers[i].shard->loop, begin, &askers[i]);
    }
    world_run(w, 20 * NS_PER_S);
    uint64_t per_s = NODES * AT_ONCE * 1000 / ROUND_MS / 10; /* 300 */
    assert_in_range(rate_of(c, "one", write, &first), per_s * 8 / 10, per_s * 12 / 10);
    assert_true(first);

    for (unsigned i = 0; i < NODES; i++) askers[i].hot = "another"; /* planted */
    world_run(w, 10 * NS_PER_S);
    rate_of(c, "another", write, &first);
    assert_true(first);
    assert_true(rate_of(c, "another", write, &first) > 2 * rate_of(c, "one", write, &first));

    /* The partitions' counts too: each request once, though most were passed on. */
    uint64_t served = 0;
    for (unsigned i = 0; i < NODES; i++) {
        struct replica *r;
        for (size_t at = 0; host_each_replica(c->servers[i].node->shards[0].hosts[0], &at, &r);) {
            struct replica_load load;
            replica_load(r, &load);
            served += write ? load.rates.writes : load.rates.reads;
        }
    }
    assert_in_range(served, per_s * 10 * 95 / 100, per_s * 10 * 105 / 100);
    world_free(w);
}

static void test_reads(void **state) { run(false); }
static void test_writes(void **state) { run(true); }

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_reads), cmocka_unit_test(test_writes)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
