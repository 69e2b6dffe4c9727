/* full_followers_test.c - a table can be dropped although one follower is full, and the other has no room for what it has missed.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/console.h"
#include "sim/world/disk.h"

#define INSERT "INSERT INTO filling SELECT repeat(md5(random()::text), 100) FROM generate_series(1, 40)"

enum { NODES = 3, LAGS = 2 };
enum { INSERTS = 80 }; /* of 128 KB */

static void leave_room(struct rig *g, unsigned node, unsigned reserves)
{
    struct sim_node *machine = g->c->servers[node].machine;
    sim_disk_options(machine)->capacity_bytes = sim_disk_used(machine) + reserves * g->c->base.limits.log.reserve_bytes;
}

/* Returns the first error, or else the last reply. */
static const char *insert_rows(struct console *sql)
{
    for (unsigned i = 0; i < INSERTS && strcmp(console_ask(sql, INSERT, 1), "INSERT 0 40") == 0; i++)
        world_run(sql->world, 50 * NS_PER_MS);
    return sql->answered ? sql->replies[0] : "no answer";
}

/* NODES: no voter is behind. */
static unsigned leader_with_voter_behind(struct rig *g)
{
    struct replica *r;
    for (unsigned i = 0; i < NODES; i++)
        for (size_t at = 0; host_each_replica(host_of(g, i), &at, &r);)
            if (replica_has_voter_behind(r)) return i;
    return NODES;
}

static unsigned snapshots_begun_within(struct rig *g, unsigned seconds)
{
    unsigned begun = 0;
    bool was_copying = false;
    for (uint64_t until_ns = world_now_ns(g->w) + seconds * NS_PER_S; world_now_ns(g->w) < until_ns;) {
        world_run(g->w, NS_PER_MS);
        bool is_copying = host_of(g, 0)->copies.count + host_of(g, 1)->copies.count != 0;
        begun += is_copying && !was_copying;
        was_copying = is_copying;
    }
    return begun;
}

/* The node LAGS misses more than its disk has room for. */
static void return_with_small_disk(struct rig *g, struct console *sql, uint64_t seed, bool has_backlog)
{
    *g = (struct rig){.w = world_new(seed)};
    g->c = sim_cluster_new(
        g->w,
        &(struct sim_cluster_options){
            .nodes = NODES, .shards = 1, .partitions = 1, .for_filling = true, .replace_after_ns = 3600 * NS_PER_S});
    /* A larger log would keep all entries for the follower, and would give much room back when its disk fills. */
    g->c->base.limits.log.first_segment_bytes = g->c->base.limits.log.segment_bytes = 256 << 10;
    g->c->base.limits.log.bytes_max = 2 << 20;
    if (!has_backlog) g->c->base.limits.keep_entries_bytes = 0;
    console_init(sql, g->w, "client", sim_cluster_addresses(g->c)[0]);
    sql->database = "cairn";
    world_run(g->w, 8 * NS_PER_S);
    assert_string_equal(console_ask(sql, "CREATE TABLE filling (data text); CREATE TABLE other (n int)", 1),
                        "CREATE TABLE");
    world_run(g->w, 3 * NS_PER_S);

    server_crash(&g->c->servers[LAGS], SIM_KILL);
    world_run(g->w, 5 * NS_PER_S);
    assert_string_equal(insert_rows(sql), "INSERT 0 40");
    leave_room(g, LAGS, 2);
    server_start(&g->c->servers[LAGS]);
    world_run(g->w, 5 * NS_PER_S);
}

static bool drop_gets_through(uint64_t seed)
{
    struct rig g;
    struct console sql;
    return_with_small_disk(&g, &sql, seed, false);
    assert_in_range(leader_with_voter_behind(&g), 0, 1);
    assert_false(space_is_full(host_of(&g, LAGS)));
    assert_in_range(snapshots_begun_within(&g, 40), 1, 8); /* not one each second */

    unsigned fills = 1 - leader_with_voter_behind(&g);
    leave_room(&g, fills, 2);
    const char *refusal = insert_rows(&sql);
    print_message("%s\n", refusal);
    bool good = strstr(refusal, "disk is full") != NULL;
    if (good) {
        assert_string_equal(console_ask(&sql, "DROP TABLE filling", 1), "DROP TABLE");
        for (unsigned seconds = 0; leader_with_voter_behind(&g) != NODES || space_is_full(host_of(&g, fills));
             seconds++) {
            assert_true(seconds < 60);
            world_run(g.w, NS_PER_S);
        }
        assert_string_equal(console_ask(&sql, "INSERT INTO other VALUES (1)", 1), "INSERT 0 1");
    }
    sim_cluster_free(g.c);
    world_free(g.w);
    return good;
}

static void test_drop_gets_through(void **state)
{
    assert_true(drop_gets_through(1));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("room_of_lagging_voter_counts", drop_gets_through, 1));
#endif
}

static bool recovers_from_the_backlog(uint64_t seed)
{
    struct rig g;
    struct console sql;
    bool has_recovered = false;
    return_with_small_disk(&g, &sql, seed, true);
    world_run(g.w, 20 * NS_PER_S);
    assert_true(space_is_full(host_of(&g, LAGS)));
    assert_string_equal(console_ask(&sql, "DROP TABLE filling", 1), "DROP TABLE");
    for (unsigned seconds = 0; seconds < 60 && !has_recovered; seconds++) {
        world_run(g.w, NS_PER_S);
        has_recovered = leader_with_voter_behind(&g) == NODES && !space_is_full(host_of(&g, LAGS));
    }
    rig_deinit(&g);
    return has_recovered;
}

static void test_the_backlog_leaves_room_for_a_drop(void **state)
{
    for (uint64_t seed = 1; seed <= 3; seed++) assert_true(recovers_from_the_backlog(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("follower_outruns_its_disk", recovers_from_the_backlog, 1));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_drop_gets_through),
                                       cmocka_unit_test(test_the_backlog_leaves_room_for_a_drop)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
