/* near_test.c - a follower may have applied what its leader has committed, and not applied yet. Once it has given a strong answer from that,
 * the leader gives none from less. SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/rig_test_util.h"

enum { PARTITION = 2 };

static bool answers(struct rig *g, unsigned node, struct bytes body, struct consistency *c)
{
    struct op op = {.semantics = OP_SEMANTICS, .opcode = KV_EXISTS, .flags = OP_READ, .body = body};
    struct buf out = {0};
    bool read = reads_at_once(g, &g->c->servers[node], host_replica(host_of(g, node), PARTITION), &op, c, &out);
    buf_deinit(&out);
    return read;
}

static bool leader_is_not_behind(uint64_t seed)
{
    struct rig g;
    struct given write, read = {0};
    struct bytes key = BYTES_LIT("seen");
    rig_init(&g, seed, 500 * NS_PER_MS, 60);
    unsigned leader = leader_of(&g, PARTITION), follower = (leader + 1) % g.c->count;
    struct replica *r = host_replica(host_of(&g, leader), PARTITION);
    kv_build_keys(&read.body, &key, 1);
    assert_true(answers(&g, leader, buf_view(&read.body), &(struct consistency){0}));
    r->installing = true; /* nothing is applied meanwhile */
    give_set(&g, leader, PARTITION, &write, "seen", LEVEL_STRONG);
    world_run(g.w, 200 * NS_PER_MS);
    assert_false(write.answer.done);
    give(&g, follower, PARTITION, &read, "seen", KV_EXISTS, LEVEL_NEAR);
    world_run(g.w, 100 * NS_PER_MS);
    assert_true(read.answer.done);
    assert_int_equal(read.answer.number, 1);
    bool behind = answers(&g, leader, buf_view(&read.body), &(struct consistency){0});
    struct consistency session = {.level.kind = LEVEL_SESSION, .after = r->applied_ts + 1};
    r->nears_term = 0; /* the token alone has to hold it back */
    assert_false(answers(&g, leader, buf_view(&read.body), &session));
    r->installing = false;
    bool good = ends_well(&g) && !behind;
    given_deinit(&write);
    given_deinit(&read);
    rig_deinit(&g);
    return good;
}

static void test_leader_is_not_behind_its_followers(void **state)
{
    assert_true(leader_is_not_behind(1));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("leader_behind_followers", leader_is_not_behind, 1));
#endif
}

/* A token from another partition is newer than this one's last entry. */
static void test_quiet_partition_does_not_raise_a_token(void **state)
{
    struct rig g;
    struct buf body = {0};
    struct bytes key = BYTES_LIT("seen");
    rig_init(&g, 1, 3600 * NS_PER_S, 60); /* its clients write nothing */
    world_run(g.w, NS_PER_S);
    kv_build_keys(&body, &key, 1);
    hlc_t token = host_replica(host_of(&g, leader_of(&g, PARTITION)), PARTITION)->applied_ts + 1;
    for (unsigned node = 0; node < g.c->count; node++) {
        struct consistency c = {.level.kind = LEVEL_SESSION, .after = token};
        assert_true(answers(&g, node, buf_view(&body), &c));
        assert_true(c.got.ts <= token);
    }
    buf_deinit(&body);
    rig_deinit(&g);
}

/* A proof is as old as its question, so at least a round trip. */
static bool age_includes_the_round_trip(uint64_t seed)
{
    struct rig g;
    struct buf body = {0};
    struct bytes key = BYTES_LIT("seen");
    struct consistency c = {.level = {.kind = LEVEL_BOUNDED, .within_ns = NS_PER_S}};
    rig_init(&g, seed, 3600 * NS_PER_S, 60);
    net_options(g.w)->latency_ns = 5 * NS_PER_MS;
    kv_build_keys(&body, &key, 1);
    assert_true(answers(&g, (leader_of(&g, PARTITION) + 1) % g.c->count, buf_view(&body), &c));
    buf_deinit(&body);
    rig_deinit(&g);
    return c.got.stale_ns >= 10 * NS_PER_MS;
}

static void test_age_of_a_proof(void **state)
{
    assert_true(age_includes_the_round_trip(1));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("bound_from_reply_time", age_includes_the_round_trip, 1));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_leader_is_not_behind_its_followers),
                                       cmocka_unit_test(test_quiet_partition_does_not_raise_a_token),
                                       cmocka_unit_test(test_age_of_a_proof)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
