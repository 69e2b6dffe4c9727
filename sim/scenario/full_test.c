/* full_test.c - a table that has reached its limit takes no more, at any node, and does again once enough was deleted.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/rig_test_util.h"
#include "sim/scenario/talk_test_util.h"

enum { NODES = 3, KEYS_MAX = 500, LATE_S = 3 /* by then all nodes know */ };

/* Takes the table so many keys, at any node? The number is how many it took before it refused one. */
static unsigned fill(struct world *w, struct talk *t, unsigned from, unsigned to)
{
    for (unsigned i = from; i < to; i++) {
        const char *answer = ask(w, &t[i % NODES], "SET k%u 1", i);
        if (strncmp(answer, "-OOM", 4) == 0) return i - from;
        if (strcmp(answer, "+OK\r\n") != 0) fail_msg("%s", answer);
    }
    return to - from;
}

static bool is_refused(struct world *w, struct talk *t, const char *command)
{
    unsigned refused = 0;
    for (unsigned i = 0; i < NODES; i++) refused += strncmp(ask(w, &t[i], command, i), "-OOM", 4) == 0;
    return refused == NODES;
}

static bool keeps_to_limit(uint64_t seed)
{
    struct world *w = world_new(seed);
    struct sim_cluster_options options = {.nodes = NODES, .shards = 1, .partitions = 2};
    struct sim_cluster *c = sim_cluster_new(w, &options);
    struct talk t[NODES + 1] = {0};
    world_run(w, 8 * NS_PER_S);
    assert_true(sim_cluster_ready(c));
    for (unsigned i = 0; i < NODES; i++) t[i].address = sim_cluster_addresses(c)[i];
    world_start(world_node_new(w, "client"), 1, talk_main, t);
    world_run(w, NS_PER_S);
    assert_string_equal(ask(w, &t[0], "TABLE CREATE t PARTITIONS 3 KEYS-MAX %u", KEYS_MAX), "+OK\r\n");
    for (unsigned i = 0; i < NODES; i++) assert_string_equal(ask(w, &t[i], "TABLE USE t", 0), "+OK\r\n");
    bool good = fill(w, t, 0, KEYS_MAX) == KEYS_MAX;
    unsigned taken = KEYS_MAX;
    uint64_t late = world_now_ns(w) + LATE_S * NS_PER_S;
    while (world_now_ns(w) < late && fill(w, t, taken, taken + 1) == 1) taken++;
    world_run(w, LATE_S * NS_PER_S);
    good = good && is_refused(w, t, "SET new%u 1") && is_refused(w, t, "HSET h%u a 1");
    good = good && is_refused(w, t, "IF k1 EXISTS THEN SET k1 %u") && is_refused(w, t, "LOCK l%u 1000") &&
           is_refused(w, t, "ONCE id%u 1000 SET a 1");
    /* What is there can be read, and goes; then there is room again. */
    if (good) assert_string_equal(ask(w, &t[1], "GET k%u", 1), "$1\r\n1\r\n");
    if (good) assert_string_equal(ask(w, &t[1], "IF k1 EXISTS THEN GET k1", 0), "$1\r\n1\r\n");
    for (unsigned i = 0; i < taken - KEYS_MAX / 2; i++)
        assert_string_equal(ask(w, &t[i % NODES], "DEL k%u", i), ":1\r\n");
    world_run(w, LATE_S * NS_PER_S);
    good = good && fill(w, t, 0, 20) == 20;
    assert_string_equal(ask(w, &t[2], "TABLE ALTER t KEYS-MAX 1", 0), "+OK\r\n");
    world_run(w, LATE_S * NS_PER_S);
    good = good && is_refused(w, t, "SET new%u 1");
    assert_string_equal(ask(w, &t[2], "TABLE ALTER t KEYS-MAX none", 0), "+OK\r\n");
    world_run(w, LATE_S * NS_PER_S);
    good = good && fill(w, t, 0, KEYS_MAX) == KEYS_MAX;
    world_free(w);
    return good;
}

static void test_limit(void **state)
{
    for (uint64_t seed = 1; seed <= 3; seed++) {
        assert_true(keeps_to_limit(seed));
#ifdef CAIRN_MUTATIONS
        assert_true(caught("full_table_ignored", keeps_to_limit, seed));
        assert_true(caught("full_for_ever", keeps_to_limit, seed));
#endif
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_limit)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
