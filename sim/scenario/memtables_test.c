/* memtables_test.c - the stores of a node keep their memtables within one budget.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/rig_test_util.h"

enum {
    STORES = 4,
    VALUE_BYTES = 8192,
    BUDGET_BYTES = 2 << 20, /* the write buffer of one store, as the caches are small */
};

struct writer {
    struct replica_request request;
    struct replica *replica;
    struct buf op;
    unsigned sent, answered;
};

static struct world *world;
static struct sim_cluster *cluster;
static struct writer writers[STORES];

static struct host *store(unsigned i) { return cluster->servers[0].node->shards[i].hosts[0]; }

static void count_answer(struct replica_request *q, enum status st, bool maybe, struct bytes result)
{
    assert_int_equal(st, ST_OK);
    CONTAINER_OF(q, struct writer, request)->answered++;
}

static void submit(void *ctx)
{
    static const uint8_t value[VALUE_BYTES];
    static unsigned next_key;
    struct writer *w = ctx;
    struct buf body = {0};
    char key[16];
    struct point at;
    do {
        snprintf(key, sizeof key, "%u", next_key++);
        place_of(w->replica->by, bytes_str(key), &at);
    } while (!point_in(&at, &w->replica->lo, &w->replica->hi));
    kv_build_set(&body, bytes_str(key), 0, (struct kv_when){0}, bytes_of(value, sizeof value));
    buf_clear(&w->op);
    op_encode(&(struct op){.semantics = OP_SEMANTICS, .opcode = KV_SET, .body = buf_view(&body)}, &w->op);
    buf_deinit(&body);
    w->request = (struct replica_request){
        .kind = REPLICA_WRITE, .at = at, .op = buf_view(&w->op), .done = count_answer};
    assert_int_equal(replica_submit(w->replica, &w->request), ST_OK);
}

static int set_up(void **state)
{
    world = world_new(1);
    cluster = sim_cluster_new(world, &(struct sim_cluster_options){.nodes = 1, .shards = STORES, .partitions = STORES});
    cluster->base.cache_bytes = 1 << 20;
    cluster->base.limits.flush_bytes = BUDGET_BYTES;
    world_run(world, 10 * NS_PER_S);
    assert_true(sim_cluster_ready(cluster));
    for (unsigned i = 0; i < STORES; i++) {
        struct writer *w = &writers[i];
        *w = (struct writer){0};
        for (size_t at = 0; host_each_replica(store(i), &at, &w->replica) && w->replica->table != TABLE_DEFAULT;)
            continue;
        assert_int_equal(w->replica->table, TABLE_DEFAULT);
    }
    return 0;
}

static int tear_down(void **state)
{
    world_free(world);
    return 0;
}

/* The first so many stores write as fast as they are answered. Returns the most that the node's memtables have held. */
static uint64_t write_for(uint64_t ns, unsigned count)
{
    uint64_t most = 0;
    for (uint64_t until_ns = world_now_ns(world) + ns; world_now_ns(world) < until_ns;) {
        uint64_t bytes = 0;
        for (unsigned i = 0; i < count; i++) {
            if (writers[i].answered != writers[i].sent) continue;
            writers[i].sent++;
            world_call(world_loop(cluster->servers[0].machine, i), submit, &writers[i]);
        }
        world_run(world, 20 * NS_PER_MS);
        for (unsigned i = 0; i < STORES; i++) bytes += engine_unflushed_bytes(store(i)->engine);
        most = MAX(most, bytes);
    }
    return most;
}

static void test_busy_stores_flush_before_the_budget_is_full(void **state)
{
    assert_in_range(write_for(10 * NS_PER_S, STORES), BUDGET_BYTES / 4, BUDGET_BYTES / 4 * 3);
}

/* A store that believes it is flushing starts no flush, as on a disk that has stopped. */
static void test_writes_wait_while_flushes_are_behind(void **state)
{
    for (unsigned i = 0; i < STORES; i++) {
        assert_false(store(i)->flush.is_running);
        store(i)->flush.is_running = true;
    }
    assert_in_range(write_for(5 * NS_PER_S, STORES), BUDGET_BYTES / 2, BUDGET_BYTES / 4 * 5);
    for (unsigned i = 0; i < STORES; i++) store(i)->flush.is_running = false;
    write_for(5 * NS_PER_S, 0);
    for (unsigned i = 0; i < STORES; i++) {
        assert_int_equal(writers[i].answered, writers[i].sent);
        assert_false(rows_dirty(store(i)->rows));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_busy_stores_flush_before_the_budget_is_full, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_writes_wait_while_flushes_are_behind, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
