/* flush_test.c - when a store flushes its engine: seldom, and often enough for the log.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "model/kv/kv_build.h"
#include "model/op.h"
#include "replica/host/host_internal.h"
#include "sim/cluster_internal.h"
#include "table/place.h"

enum { VALUE_BYTES = 8192, WRITES = 4000, LOG_BYTES = 16 << 20 };

struct write {
    struct replica_request request;
    struct replica *replica;
    struct buf op;
    unsigned answered;
};

static void answered(struct replica_request *q, enum status st, bool maybe, struct bytes result)
{
    assert_int_equal(st, ST_OK);
    CONTAINER_OF(q, struct write, request)->answered++;
}

static void submit(void *ctx)
{
    struct write *w = ctx;
    w->request = (struct replica_request){.kind = REPLICA_WRITE, .op = buf_view(&w->op), .done = answered};
    assert_int_equal(replica_submit(w->replica, &w->request), ST_OK);
}

/* One key is written again and again: the log grows by what is written, the engine's memory does not. */
static void test_flushes_are_few(void **state)
{
    static const uint8_t value[VALUE_BYTES];
    struct world *world = world_new(1);
    struct sim_cluster_options options = {.nodes = 1, .shards = 1, .partitions = 1};
    struct sim_cluster *c = sim_cluster_new(world, &options);
    c->base.limits.log.segment_bytes = 1 << 20;
    c->base.limits.log.bytes_max = LOG_BYTES;
    world_run(world, 10 * NS_PER_S);
    assert_true(sim_cluster_ready(c));

    struct host *h = c->servers[0].node->shards[0].hosts[0];
    struct write w = {0};
    for (size_t i = 0; host_each_replica(h, &i, &w.replica) && w.replica->table != TABLE_DEFAULT;) continue;
    assert_int_equal(w.replica->table, TABLE_DEFAULT);
    struct buf body = {0};
    kv_build_set(&body, BYTES_LIT("key"), 0, (struct kv_when){0}, bytes_of(value, sizeof value));
    struct op op = {.semantics = OP_SEMANTICS, .opcode = KV_SET, .body = buf_view(&body)};
    op_encode(&op, &w.op);

    struct host_stats before, after;
    host_stats(h, &before);
    for (unsigned i = 0; i < WRITES; i++) {
        world_call(world_loop(c->servers[0].machine, 0), submit, &w);
        world_run(world, 10 * NS_PER_MS);
        assert_int_equal(w.answered, i + 1);
        host_stats(h, &after);
        assert_true(after.log.needed_bytes < LOG_BYTES / 4); /* what would make it give up entries that others need */
    }
    /* Each time an eighth of the log's size was written, however large its files are meanwhile. */
    uint64_t due = (uint64_t)VALUE_BYTES * WRITES / (LOG_BYTES / 8);
    assert_in_range(after.engine.flushes - before.engine.flushes, due - 2, due + 3);
    assert_int_equal(after.log.rewritten_bytes / LOG_BYTES, 0);
    buf_deinit(&body);
    buf_deinit(&w.op);
    world_free(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_flushes_are_few)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
