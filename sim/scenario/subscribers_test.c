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

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_lost_message_disconnects),
                                       cmocka_unit_test(test_a_cut_off_node_keeps_no_subscriber)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
