/* cutover_test.c - a repartition pauses clients for 100 ms at most: also if a node stalls, it is cancelled, or the network is slow.
 * SPDX-License-Identifier: Apache-2.0
 * test-tier: full */
#include <stdlib.h>

#include "sim/scenario/propose_test_util.h"
#include "sim/scenario/rig_test_util.h"
#include "sim/world/net.h"

enum { GIVERS = 6, TAKERS = 9, SEEDS = 3 };

#define PAUSE_NS (100 * NS_PER_MS)

struct bed {
    struct rig g;
    struct sim_server *driver;
    uint64_t closed_ns[GIVERS], longest_ns; /* of the givers that the driver's node leads */
};

static const struct catalog_table *table(struct bed *b)
{
    return catalog_table(cluster_catalog(b->g.c), TABLE_DEFAULT);
}
static bool is_done(struct bed *b) { return table(b)->rows != TABLE_DEFAULT; }
static bool was_closed(struct bed *b) { return b->longest_ns != 0; }
static const struct catalog_table *successor(struct bed *b)
{
    return catalog_successor(cluster_catalog(b->g.c), table(b));
}
static bool says_why(struct bed *b) { return strstr(successor(b)->refused, "repartition-pause") != NULL; }
static bool is_undone(struct bed *b) { return successor(b) == NULL && !is_done(b); }

static void run_until(struct bed *b, bool (*reached)(struct bed *b))
{
    for (unsigned ms = 0; ms < 30000 && !reached(b); ms++) {
        world_run(b->g.w, NS_PER_MS);
        for (unsigned i = 0; i < GIVERS; i++) {
            const struct replica *r = replica_on(b->driver, PARTITION_META + 1 + i);
            bool closed = r != NULL && replica_leads(r) && r->counters.handover.state == HANDOVER_CLOSED;
            b->closed_ns[i] = closed ? b->closed_ns[i] + NS_PER_MS : 0;
            b->longest_ns = MAX(b->longest_ns, b->closed_ns[i]);
        }
    }
    assert_true(reached(b));
}

static void begin(struct bed *b, uint64_t seed)
{
    struct buf body = {0};
    *b = (struct bed){0};
    rig_init_with(&b->g, seed, 5 * NS_PER_MS, 100, 1, GIVERS);
    b->driver = &b->g.c->servers[leader_of(&b->g, PARTITION_META)];
    struct table_definition d = table(b)->is;
    d.partitions = TAKERS;
    catalog_op_repartition(&body, BYTES_LIT("default"), 0, true, &d, NULL, 0);
    assert_int_equal(propose(b->g.c, b->driver, CATALOG_REPARTITION, &body), 'i');
}

static bool end(struct bed *b, uint64_t pause_ns)
{
    bool good = ends_well(&b->g) && was_closed(b) && b->longest_ns <= pause_ns;
    print_message("closed for at most %.0f ms\n", (double)b->longest_ns / 1e6);
    rig_deinit(&b->g);
    return good;
}

static void test_no_request_waits_longer(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct bed b;
        begin(&b, seed);
        size_t first = b.g.history.count;
        run_until(&b, is_done);
        world_run(b.g.w, NS_PER_S);
        for (size_t i = first; i < b.g.history.count; i++) {
            const struct sim_record *r = &b.g.history.records[i];
            uint64_t until = r->outcome == SIM_OPEN ? world_now_ns(b.g.w) : r->return_ns;
            assert_true(until <= r->invoke_ns + PAUSE_NS);
        }
        assert_true(end(&b, PAUSE_NS));
    }
}

static bool others_reopen_when_a_node_stalls(uint64_t seed)
{
    struct bed b;
    begin(&b, seed);
    run_until(&b, was_closed);
    world_pause(b.g.c->servers[(b.driver->index + 1) % 3].machine, 4 * PAUSE_NS);
    run_until(&b, is_done);
    return end(&b, PAUSE_NS);
}

static void test_a_node_stalls(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) assert_true(others_reopen_when_a_node_stalls(seed));
#ifdef CAIRN_MUTATIONS
    bool seen = false;
    for (uint64_t seed = 1; seed <= 10 && !seen; seed++)
        seen = caught("cutover_without_deadline", others_reopen_when_a_node_stalls, seed);
    assert_true(seen);
#endif
}

static void test_cancelled_while_closed(void **state)
{
    struct bed b;
    begin(&b, 1);
    run_until(&b, was_closed);
    world_pause(b.g.c->servers[(b.driver->index + 1) % 3].machine, PAUSE_NS / 5); /* so that the cancel comes first */
    struct proposal p = {.gate = b.driver->node->shards[0].gate};
    p.request = (struct request){
        .kind = REQUEST_WRITE, .table = TABLE_CATALOG, .opcode = CATALOG_REPARTITION_CANCEL, .done = proposed};
    catalog_op_table_drop(&p.request.body, BYTES_LIT("default"), 0);
    world_call(world_loop(b.driver->machine, 0), proposal_submit, &p);
    run_until(&b, is_undone);
    buf_deinit(&p.request.body);
    assert_true(end(&b, PAUSE_NS));
}

/* The advice is three times the last rehearsal, rounded up by doubling. That is a commit, and a pass of 2 to about 20 round trips,
 * depending on what clients write meanwhile. No limit below eight commits can be met. */
static void test_too_slow_waits_for_a_higher_limit(void **state)
{
    const uint64_t round_trip_ns = 30 * NS_PER_MS;
    uint64_t least_advised_ns = UINT64_MAX;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct bed b;
        begin(&b, seed);
        net_options(b.g.w)->latency_ns = round_trip_ns / 2;
        run_until(&b, says_why);
        assert_false(was_closed(&b));
        uint64_t advised_ns = strtoull(strrchr(successor(&b)->refused, ' '), NULL, 10) * NS_PER_MS;
        assert_in_range(advised_ns, 8 * round_trip_ns, round_trip_ns * (1 + 20) * 3 * 2);
        least_advised_ns = MIN(least_advised_ns, advised_ns);
        b.driver->node->shards[0].options.repartition_pause_ns = advised_ns;
        run_until(&b, is_done);
        assert_true(end(&b, advised_ns));
    }
    assert_true(least_advised_ns <= NS_PER_S); /* most rehearsals are short, but the seed decides which */
}

static bool is_split(struct bed *b) { return catalog_count_of(cluster_catalog(b->g.c), table(b)->rows) > TAKERS; }
static bool may_split(struct bed *b) { return catalog_may_split(cluster_catalog(b->g.c), table(b)); }

/* Not before every new partition knows the outcome; but long before the former ones are dropped. */
static void test_split_soon_after(void **state)
{
    struct bed b;
    struct catalog_partition p;
    begin(&b, 1);
    run_until(&b, is_done);
    assert_false(may_split(&b));
    run_until(&b, may_split);
    for (struct catalog_at at = {0}; catalog_each_of(cluster_catalog(b.g.c), table(&b)->rows, &at, &p);)
        assert_int_equal(host_replica(host_of(&b.g, leader_of(&b.g, p.id)), p.id)->counters.handover.state,
                         HANDOVER_NONE);
    assert_true(catalog_partition_of(cluster_catalog(b.g.c), table(&b)->rows, &(struct point){0}, &p));
    assert_true(admin_split_at(b.g.c, p.id, p.hi.slot / 2));
    run_until(&b, is_split);
    assert_non_null(successor(&b));
    server_crash(b.driver, SIM_POWER_LOSS); /* the next leader of meta drops the former partitions */
    server_restart_later(b.driver, 2 * NS_PER_S);
    world_run(b.g.w, 70 * NS_PER_S);
    assert_null(successor(&b));
    assert_true(end(&b, PAUSE_NS));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_no_request_waits_longer),
                                       cmocka_unit_test(test_a_node_stalls), cmocka_unit_test(test_split_soon_after),
                                       cmocka_unit_test(test_cancelled_while_closed),
                                       cmocka_unit_test(test_too_slow_waits_for_a_higher_limit)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
