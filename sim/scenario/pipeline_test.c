/* pipeline_test.c - the commands of a pipeline take effect in order, whichever partitions their keys lie in.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A writer sets four keys to the number of its round, from the first key to the last. Readers get them from the last to the first.
 * If both keep their order, no reader gets a lower number after a higher one. */
#include <stdlib.h>

#include "sim/scenario/console_test_util.h"
#include "sim/world/net.h"

enum { KEYS = 4, ROUNDS = 120 };

static struct desk d;

/* As one transaction, and one by one. */
static const char *const writes[] = {"SET a %u\r\nSET b %u\r\nSET c %u\r\nSET d %u",
                                     "SET a %u\r\nSET b %u GET\r\nSET c %u\r\nSET d %u PX 1000000"};

static bool is_idle(const struct console *c) { return c->got == c->expected; }

/* Errors are passed over: they say nothing about their keys. */
static bool reads_ascend(const struct console *reader)
{
    unsigned long highest = 0;
    for (unsigned i = 0; i < KEYS; i++) {
        char *end;
        unsigned long round = strtoul(reader->replies[i], &end, 10);
        if (end == reader->replies[i] || *end != 0) continue;
        if (round < highest) return false;
        highest = round;
    }
    return true;
}

/* Links are slow and uneven, and now and then one is cut for long enough that leaders change and requests are sent again. */
static void disturb(struct rng *rng, unsigned round)
{
    struct sim_server *servers = d.g.c->servers;
    for (unsigned from = 0; from < NODES; from++)
        for (unsigned to = 0; to < NODES; to++)
            if (from != to)
                net_slow(servers[from].machine, servers[to].machine, rng_next(rng) % 3 * 15 * NS_PER_MS, NS_PER_MS);
    if (round % 40 == 10) net_cut_both(servers[1].machine, servers[2].machine);
    if (round % 40 == 20) net_heal_both(servers[1].machine, servers[2].machine);
}

static bool order_holds(uint64_t seed, bool ordered)
{
    static struct console readers[NODES];
    static const char *const hosts[NODES] = {"r1", "r2", "r3"};
    struct console *writer = &d.at[0];
    struct rng rng;
    unsigned pipelines_read = 0;
    bool good = true;
    rng_init(&rng, seed);
    desk_init_with(&d, seed, (struct sim_cluster_options){.partitions = 6, .ordered_pipelines = ordered});
    for (unsigned i = 0; i < NODES; i++) console_init(&readers[i], d.g.w, hosts[i], d.g.c->servers[i].address);
    desk_run(&d, 10);
    desk_expect(&d, 0, "MSET a 0 b 0 c 0 d 0", "OK");
    for (unsigned round = 1; round <= ROUNDS && good; round++) {
        char commands[sizeof writer->ask];
        disturb(&rng, round);
        snprintf(commands, sizeof commands, writes[round % ARRAY_COUNT(writes)], round, round, round, round);
        console_send(writer, commands, KEYS);
        for (unsigned ms = 0; !is_idle(writer); ms++) {
            assert_true(ms < 60000);
            for (struct console *reader = readers; reader < readers + NODES; reader++) {
                if (!is_idle(reader)) continue;
                good = good && (reader->got == 0 || reads_ascend(reader));
                pipelines_read++;
                console_send(reader, "GET d\r\nGET c\r\nGET b\r\nGET a", KEYS);
            }
            world_run(d.g.w, NS_PER_MS);
        }
        /* A write that fails leaves its key behind the others. */
        assert_string_equal(writer->replies[0], "OK");
        assert_string_equal(writer->replies[KEYS - 1], "OK");
    }
    assert_true(!good || pipelines_read > ROUNDS);
    rig_deinit(&d.g);
    return good;
}

static bool order_holds_by_default(uint64_t seed) { return order_holds(seed, true); }

static void test_order(void **state)
{
    for (uint64_t seed = 1; seed <= 3; seed++) assert_true(order_holds_by_default(seed));
    assert_false(order_holds(1, false));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("pipelined_reads_not_checked", order_holds_by_default, 1));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_order)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
