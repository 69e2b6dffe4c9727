/* subscribers_test.c - a subscriber or a listener gets every message, or loses its connection.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mutation.h"
#include "sim/scenario/console_test_util.h"

static void cut(struct desk *d, unsigned a, unsigned b)
{
    net_cut_both(d->g.c->servers[a].machine, d->g.c->servers[b].machine);
}

/* Only the two are cut from each other, so neither is declared down. No later message shows the gap. */
static bool notices_a_lost_message(uint64_t seed)
{
    struct desk d;
    desk_init(&d, seed, 1);
    desk_expect(&d, 1, "SUBSCRIBE news", "subscribe news 1");
    desk_expect(&d, 2, "SUBSCRIBE news", "subscribe news 1");
    desk_expect(&d, 0, "PUBLISH news first", "2");
    desk_run(&d, 2);
    assert_non_null(d.at[2].stream);
    cut(&d, 0, 2);
    desk_run(&d, 30);
    desk_expect(&d, 0, "PUBLISH news second", "1");
    desk_run(&d, 30);
    net_heal_all(d.g.w);
    desk_run(&d, 20);
    bool has_noticed = d.at[2].stream == NULL;
    assert_non_null(d.at[1].stream);
    rig_deinit(&d.g);
    return has_noticed;
}

static void test_a_lost_message_disconnects(void **state)
{
    assert_true(notices_a_lost_message(1));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("missed_message_keeps_subscriber", notices_a_lost_message, 1));
#endif
}

static void test_a_cut_off_node_keeps_no_subscriber(void **state)
{
    struct desk d;
    struct console listener;
    desk_init(&d, 2, 1);
    console_init(&listener, d.g.w, "listener", d.g.c->servers[2].address);
    listener.database = "cairn";
    desk_run(&d, 1);
    assert_string_equal(console_ask(&listener, "LISTEN news", 1), "LISTEN");
    desk_expect(&d, 1, "SUBSCRIBE news", "subscribe news 1");
    desk_expect(&d, 2, "PSUBSCRIBE n*", "psubscribe n* 1");
    cut(&d, 2, 0);
    cut(&d, 2, 1);
    desk_run(&d, 20);
    assert_null(d.at[2].stream);
    assert_non_null(listener.stream); /* it would still get what it lacks */
    d.at[2].reconnects = true;
    desk_expect(&d, 2, "SUBSCRIBE news", "CLUSTERDOWN");
    desk_expect(&d, 0, "PUBLISH news unheard", "1");
    desk_run(&d, 120);
    assert_null(listener.stream);
    net_heal_all(d.g.w);
    desk_run(&d, 20);
    desk_expect(&d, 2, "SUBSCRIBE news", "subscribe news 1");
    desk_expect(&d, 0, "PUBLISH news heard", "2");
    desk_run(&d, 2);
    assert_non_null(d.at[1].stream);
    assert_non_null(d.at[2].stream);
    rig_deinit(&d.g);
}

/* Each subscriber comes while the publisher has a filter without it. In the last case the revocation is held up. */
static bool finds_new_subscribers(uint64_t seed)
{
    static const char *const commands[] = {"SUBSCRIBE news:1", "PSUBSCRIBE n[a-z]ws:*", "PSUBSCRIBE *1",
                                           "PSUBSCRIBE new\\s:?", "PSUBSCRIBE news:1"};
    struct desk d;
    bool found_all = true;
    desk_init_with(&d, seed, (struct sim_cluster_options){.partitions = 1, .shards = 2});
    for (size_t i = 0; i < ARRAY_COUNT(commands); i++) {
        desk_expect(&d, 0, "PUBLISH news:1 unheard", "0");
        world_run(d.g.w, NS_PER_S + rng_below(world_rng(d.g.w), NS_PER_S));
        if (i + 1 == ARRAY_COUNT(commands)) net_cut(d.g.c->servers[1].machine, d.g.c->servers[0].machine);
        assert_non_null(strstr(console_ask(&d.at[1], commands[i], 1), "subscribe"));
        net_heal_all(d.g.w);
        for (int later = 0; later < 2; later++) { /* before and after the filter is renewed */
            console_send(&d.at[0], "PUBLISH news:1 heard", 1);
            d.at[1].got = 0;
            desk_run(&d, 2);
            found_all = found_all && d.at[1].got == 1 && strstr(d.at[1].replies[0], "heard") != NULL;
        }
        console_ask(&d.at[1], i == 0 ? "UNSUBSCRIBE" : "PUNSUBSCRIBE", 1);
    }
    rig_deinit(&d.g);
    return found_all;
}

static void test_a_new_subscriber_gets_the_next_message(void **state)
{
    for (uint64_t seed = 1; seed <= 5; seed++) assert_true(finds_new_subscribers(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("subscription_revokes_no_lease", finds_new_subscribers, 1));
#endif
}

static void test_a_paused_node_without_subscribers_delays_no_message(void **state)
{
    struct desk d;
    desk_init(&d, 3, 1);
    desk_expect(&d, 1, "SUBSCRIBE news", "subscribe news 1");
    desk_expect(&d, 2, "SUBSCRIBE weather", "subscribe weather 1");
    desk_expect(&d, 0, "PUBLISH news first", "1");
    desk_run(&d, 1);
    world_pause(d.g.c->servers[2].machine, 10 * NS_PER_S);
    for (int i = 0; i < 100; i++) {
        console_send(&d.at[0], "PUBLISH news more", 1);
        world_run(d.g.w, 50 * NS_PER_MS);
        assert_true(d.at[0].answered);
        assert_string_equal(d.at[0].replies[0], "1");
    }
    rig_deinit(&d.g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_lost_message_disconnects),
                                       cmocka_unit_test(test_a_cut_off_node_keeps_no_subscriber),
                                       cmocka_unit_test(test_a_new_subscriber_gets_the_next_message),
                                       cmocka_unit_test(test_a_paused_node_without_subscribers_delays_no_message)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
