/* range_ahead_test.c - the next part of a range is read before it is asked for, and nobody can tell but by the time it takes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/rig_test_util.h"
#include "sim/scenario/talk_test_util.h"

enum { KEYS = 9, PART = 3 }; /* how many there are, and in each part */

static void expect_part(struct world *w, struct talk *t, char from, char next, const char *values)
{
    char expected[200], command[60];
    int n = next != 0 ? snprintf(expected, sizeof expected, "*2\r\n$1\r\n%c\r\n*%zu\r\n", next, strlen(values))
                      : snprintf(expected, sizeof expected, "*2\r\n$-1\r\n*%zu\r\n", strlen(values));
    for (const char *v = values; *v != 0; v++)
        n += snprintf(expected + n, sizeof expected - (size_t)n, "$1\r\n%c\r\n", *v);
    snprintf(command, sizeof command, "RANGE %c \"\" LIMIT %%u VALUES", from);
    assert_string_equal(ask(w, t, command, PART), expected);
}

/* Keys 1 to 9; what is written between the second part and the third is in the third. */
static bool is_up_to_date(uint64_t seed)
{
    struct world *w = world_new(seed);
    struct sim_cluster_options options = {.nodes = 1, .shards = 1, .partitions = 1};
    struct sim_cluster *c = sim_cluster_new(w, &options);
    struct talk t[2] = {{0}};
    world_run(w, 2 * NS_PER_S);
    assert_true(sim_cluster_ready(c));
    struct host *h = c->servers[0].node->shards[0].hosts[0];
    h->limits.turn_budget = OP_ROW_COST; /* workers read what has more than one row */
    t[0].address = sim_cluster_addresses(c)[0];
    world_start(world_node_new(w, "client"), 1, talk_main, t);
    world_run(w, NS_PER_S);
    assert_string_equal(ask(w, t, "TABLE CREATE t PARTITIONING range", 0), "+OK\r\n");
    assert_string_equal(ask(w, t, "TABLE USE t", 0), "+OK\r\n");
    for (unsigned i = 1; i <= KEYS; i++) assert_string_equal(ask(w, t, "SET %u a", i), "+OK\r\n");
    uint64_t ahead = h->stats.reads_ahead;
    for (unsigned i = 0; i < 10; i++) { /* the engine refuses some by chance */
        expect_part(w, t, '1', '4', "aaa");
        expect_part(w, t, '4', '7', "aaa");
        expect_part(w, t, '7', 0, "aaa");
    }
    assert_true(h->stats.reads_ahead > ahead);
    for (unsigned i = 0; i < 10; i++) {
        expect_part(w, t, '1', '4', "aaa");
        expect_part(w, t, '4', '7', "aaa");
        assert_string_equal(ask(w, t, i % 2 == 0 ? "SET 8 b" : "SET 8 a", 0), "+OK\r\n");
        expect_part(w, t, '7', 0, i % 2 == 0 ? "aba" : "aaa");
    }
    /* What expires changes without a write. */
    assert_string_equal(ask(w, t, "SET 8 a PX 100", 0), "+OK\r\n");
    expect_part(w, t, '1', '4', "aaa");
    expect_part(w, t, '4', '7', "aaa");
    for (unsigned i = 0; i < 100 && strcmp(ask(w, t, "GET 8", 0), "$-1\r\n") != 0; i++) world_run(w, 10 * NS_PER_MS);
    expect_part(w, t, '7', 0, "aa");
    world_free(w);
    return true;
}

static void test_next_part(void **state)
{
    for (uint64_t seed = 1; seed <= 3; seed++) {
        assert_true(is_up_to_date(seed));
#ifdef CAIRN_MUTATIONS
        assert_true(caught("range_read_too_early", is_up_to_date, seed));
#endif
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_next_part)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
