/* scrub_pace_test.c - a store that holds more rows takes longer for a round of scrubs, from the moment it has grown.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replica/host/host_internal.h"
#include "sim/cluster_internal.h"
#include "table/place.h"

enum { PARTITIONS = 40, ROWS_A_SECOND = 500, ADDED_ROWS = 50 * ROWS_A_SECOND, UNUSED_TABLE = 1000 };

static struct host *host_of(struct sim_cluster *c, unsigned node) { return c->servers[node].node->shards[0].hosts[0]; }

static uint64_t scrubs(struct sim_cluster *c)
{
    uint64_t n = 0;
    for (unsigned i = 0; i < c->count; i++) {
        struct host_stats x;
        host_stats(host_of(c, i), &x);
        assert_int_equal(x.scrub_mismatches, 0);
        n += x.scrubs;
    }
    return n;
}

static uint64_t scrubs_within(struct world *w, struct sim_cluster *c, uint64_t seconds)
{
    uint64_t before = scrubs(c);
    world_run(w, seconds * NS_PER_S);
    return scrubs(c) - before;
}

/* They belong to no partition: the store grows, and no scrub compares them. */
static void add_rows(void *host)
{
    struct host *h = host;
    struct buf key = {0};
    for (uint64_t i = 0; i < ADDED_ROWS; i++) {
        buf_clear(&key);
        row_head_at(&key, UNUSED_TABLE, 0, 1, (struct bytes){(const uint8_t *)&i, sizeof i});
        rows_put(h->rows, buf_view(&key), BYTES_LIT("x"));
    }
    buf_deinit(&key);
    host_flush_soon(h);
}

static void test_rounds_grow_with_the_store(void **state)
{
    struct world *w = world_new(1);
    struct sim_cluster_options options = {.nodes = 3, .shards = 1, .partitions = PARTITIONS};
    struct sim_cluster *c = sim_cluster_new(w, &options);
    c->base.limits.scrub_ns = 4 * NS_PER_S;
    c->base.limits.scrub_rows = 4 * ROWS_A_SECOND;
    world_run(w, 20 * NS_PER_S);
    assert_true(sim_cluster_ready(c));
    assert_in_range(scrubs_within(w, c, 8), 2 * PARTITIONS - 4, 2 * PARTITIONS + 6);

    for (unsigned i = 0; i < c->count; i++) world_call(world_loop(c->servers[i].machine, 0), add_rows, host_of(c, i));
    world_run(w, NS_PER_S);
    /* A round takes 50 s now. Most partitions were due in the next 3 s, and put their scrub off. */
    assert_in_range(scrubs_within(w, c, 5), 0, PARTITIONS / 3);
    world_run(w, 50 * NS_PER_S);
    assert_in_range(scrubs_within(w, c, 100), 2 * PARTITIONS - 8, 2 * PARTITIONS + 4);
    assert_true(sim_cluster_agrees(c, stdout));
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_rounds_grow_with_the_store)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
