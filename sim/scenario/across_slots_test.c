/* across_slots_test.c - MGET, MSET and DEL across slots run as transactions, and keep the promises that they had without.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "sim/scenario/console_test_util.h"
#include "sim/world/net.h"

#define LINK_NS (20 * NS_PER_MS)

static struct desk d;

static void slow_links_from(unsigned from, uint64_t extra_ns)
{
    for (unsigned to = 0; to < NODES; to++)
        if (from != to) net_slow(d.g.c->servers[from].machine, d.g.c->servers[to].machine, extra_ns, 0);
}

static uint64_t receipt_timestamp(const struct console *console)
{
    const char *field = strstr(console->replies[1], "timestamp ");
    assert_non_null(field);
    return strtoull(field + strlen("timestamp "), NULL, 10);
}

/* A write to one key comes at each moment of a read of several. The read's receipt must not cover a write that it missed. */
static bool receipts_are_true(uint64_t seed)
{
    static struct console writers[NODES];
    static const char *const hosts[NODES] = {"w1", "w2", "w3"};
    bool good = true;
    desk_init(&d, seed, 6);
    for (unsigned i = 0; i < NODES; i++) console_init(&writers[i], d.g.w, hosts[i], d.g.c->servers[i].address);
    desk_run(&d, 10);
    desk_expect(&d, 0, "MSET a 0 b 0 c 0 d 0", "OK");
    for (unsigned node = 0; node < NODES; node++) slow_links_from(node, LINK_NS);
    for (unsigned node = 0; node < NODES; node++) {
        struct console *reader = &d.at[node], *writer = &writers[node];
        assert_string_equal(console_ask(reader, "RECEIPT ON", 1), "OK");
        assert_string_equal(console_ask(writer, "RECEIPT ON", 1), "OK");
        for (uint64_t delay_ns = 0; delay_ns < 5 * LINK_NS; delay_ns += LINK_NS / 4) {
            console_send(reader, "MGET a b c d\r\nRECEIPT", 2);
            world_run(d.g.w, delay_ns);
            console_ask(writer, "INCR a\r\nRECEIPT", 2);
            console_wait(reader);
            bool missed = strtoull(reader->replies[0], NULL, 10) < strtoull(writer->replies[0], NULL, 10);
            if (missed && receipt_timestamp(writer) <= receipt_timestamp(reader)) good = false;
        }
    }
    rig_deinit(&d.g);
    return good;
}

static void test_receipt_of_a_read(void **state)
{
    assert_true(receipts_are_true(1));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("recheck_moves_the_token", receipts_are_true, 1));
#endif
}

/* A transaction that is slow on its way meets partitions that have begun to refuse transactions. */
static bool served_while_a_repartition_begins(uint64_t seed)
{
    static const char *const replies[] = {"OK", "1 2 3 4", "4"};
    bool good = true;
    for (unsigned slow = 0; slow < NODES; slow++) {
        struct console *client = &d.at[slow], *admin = &d.at[(slow + 1) % NODES];
        desk_init(&d, seed, 6);
        slow_links_from(slow, 10 * LINK_NS);
        console_send(admin, "TABLE REPARTITION default partitions 4", 1);
        for (unsigned round = 0; round < 3; round++) {
            console_ask(client, "MSET a 1 b 2 c 3 d 4\r\nMGET a b c d\r\nDEL a b c d", 3);
            for (size_t i = 0; i < ARRAY_COUNT(replies); i++) good &= strcmp(client->replies[i], replies[i]) == 0;
        }
        assert_string_equal(console_wait(admin), "OK");
        rig_deinit(&d.g);
    }
    return good;
}

static void test_repartition(void **state)
{
    assert_true(served_while_a_repartition_begins(1));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("fanout_needs_transactions", served_while_a_repartition_begins, 1));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_receipt_of_a_read), cmocka_unit_test(test_repartition)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
