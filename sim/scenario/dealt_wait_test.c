/* dealt_wait_test.c - readers that wait for a stream of a round-robin table: how soon they have an entry, and what waiting costs.
 * All times are the simulator's.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/console_test_util.h"
#include "sim/world/net.h"

enum { READERS = 8, PLACES = 16, ENTRIES = 48 };

#define SOON_NS (20 * NS_PER_MS) /* from an XADD's answer to a reader's */

struct scene {
    struct desk d;
    struct console readers[READERS];
    uint64_t slowest_ns;
};

static void begin(struct scene *s, uint64_t seed, unsigned replicas)
{
    static const char *const hosts[READERS] = {"r0", "r1", "r2", "r3", "r4", "r5", "r6", "r7"};
    struct desk *d = &s->d;
    char command[100];
    s->slowest_ns = 0;
    desk_init(d, seed, 1);
    net_options(d->g.w)->spike_one_in = 0;
    for (unsigned i = 0; i < READERS; i++)
        console_init(&s->readers[i], d->g.w, hosts[i], d->g.c->servers[i % NODES].address);
    snprintf(command, sizeof command, "TABLE CREATE log partitioning round-robin partitions 4 replicas %u", replicas);
    desk_expect(d, 0, command, "");
    desk_run(d, 10);
    for (unsigned i = 0; i < NODES; i++) desk_expect(d, i, "TABLE USE log", "OK");
    for (unsigned i = 0; i < READERS; i++) assert_string_equal(console_ask(&s->readers[i], "TABLE USE log", 1), "OK");
    desk_expect(d, 0, "XGROUP CREATE s g $ MKSTREAM", "OK");
}

static unsigned served(const struct scene *s)
{
    unsigned n = 0;
    for (unsigned i = 0; i < READERS; i++) n += s->readers[i].answered;
    return n;
}

/* An XADD has just been answered. */
static void wait_until_served(struct scene *s, unsigned readers)
{
    uint64_t began_ns = world_now_ns(s->d.g.w);
    while (served(s) < readers && world_now_ns(s->d.g.w) < began_ns + 10 * NS_PER_S)
        world_run(s->d.g.w, 100 * NS_PER_US);
    assert_int_equal(served(s), readers);
    s->slowest_ns = MAX(s->slowest_ns, world_now_ns(s->d.g.w) - began_ns);
}

/* Now and then for so long that stores fall quiet. */
static void pause_before(struct scene *s, unsigned entry)
{
    world_run(s->d.g.w, (entry % 8 == 7 ? 7000 : 30) * NS_PER_MS + entry * 137 * NS_PER_US);
}

static bool end(struct scene *s, const char *what)
{
    print_message("%s: %.1f ms at most\n", what, (double)s->slowest_ns / NS_PER_MS);
    rig_deinit(&s->d.g);
    return s->slowest_ns <= SOON_NS;
}

/* Each entry comes to one partition while the others are quiet, and all readers get it. */
static bool followers_are_served(uint64_t seed, unsigned replicas, int64_t ahead_ms)
{
    struct scene s;
    char last[48] = "0", text[100];
    begin(&s, seed, replicas);
    world_clock_jump(s.d.g.c->servers[1].machine, ahead_ms);
    for (unsigned entry = 0; entry < ENTRIES; entry++) {
        snprintf(text, sizeof text, "XREAD BLOCK 0 STREAMS s %s", last);
        for (unsigned i = 0; i < READERS; i++) console_send(&s.readers[i], text, 1);
        pause_before(&s, entry);
        snprintf(last, sizeof last, "%s", console_ask(&s.d.at[0], "XADD s * f v", 1));
        wait_until_served(&s, READERS);
        snprintf(text, sizeof text, "s %s f v", last);
        for (unsigned i = 0; i < READERS; i++) assert_string_equal(s.readers[i].replies[0], text);
    }
    return end(&s, "XREAD");
}

/* With one replica of each partition no node hears of another's timestamps by replication. */
static bool followers_are_served_despite_clocks(uint64_t seed) { return followers_are_served(seed, 1, 150); }

static void test_followers(void **state)
{
    assert_true(followers_are_served(1, 3, 0));
    assert_true(followers_are_served(2, 3, 150));
    assert_true(followers_are_served_despite_clocks(3));
}

/* Consumers take one entry each, and come back only when all that were added together have been taken. */
static bool consumers_are_served(uint64_t seed, unsigned producers)
{
    struct scene s;
    char text[100];
    begin(&s, seed, 3);
    for (unsigned entry = 0; entry < ENTRIES; entry++) {
        for (unsigned i = 0; i < READERS; i++) {
            snprintf(text, sizeof text, "XREADGROUP GROUP g c%u COUNT 1 BLOCK 0 STREAMS s >", i);
            if (s.readers[i].answered) console_send(&s.readers[i], text, 1);
        }
        pause_before(&s, entry);
        for (unsigned i = 0; i < producers; i++) console_send(&s.d.at[i], "XADD s * f v", 1);
        for (unsigned i = 0; i < producers; i++) console_wait(&s.d.at[i]);
        wait_until_served(&s, producers);
    }
    return end(&s, "XREADGROUP");
}

static bool one_consumer_is_served(uint64_t seed) { return consumers_are_served(seed, 1); }
static bool several_consumers_are_served(uint64_t seed) { return consumers_are_served(seed, NODES); }

static void test_consumers(void **state)
{
    assert_true(one_consumer_is_served(1));
    assert_true(several_consumers_are_served(2));
}

struct cost {
    uint64_t requests, awaits, retries;
};

static struct cost cost_so_far(struct scene *s)
{
    struct cost c = {0};
    for (unsigned i = 0; i < NODES; i++) {
        const struct host *h = host_of(&s->d.g, i);
        c.requests += h->stats.reads_lease + h->stats.reads_index + h->stats.proposals;
        c.awaits += h->awaits;
        struct gate_stats gate;
        gate_stats(s->d.g.c->servers[i].node->shards[0].gate, &gate);
        c.retries += gate.retries;
    }
    return c;
}

/* While nothing comes a reader costs a read of each place in 5 s; once it has gone, nothing is left of it. */
static void test_cost_of_waiting(void **state)
{
    enum { SECONDS = 60 };
    struct scene s;
    begin(&s, 1, 3);
    struct cost before = cost_so_far(&s);
    desk_run(&s.d, SECONDS);
    uint64_t without = cost_so_far(&s).requests - before.requests;
    for (unsigned i = 0; i < READERS; i++) console_send(&s.readers[i], "XREAD BLOCK 0 STREAMS s $", 1);
    desk_run(&s.d, 1);
    struct cost waiting = cost_so_far(&s);
    assert_int_equal(waiting.awaits - before.awaits, READERS * PLACES);
    desk_run(&s.d, SECONDS);
    uint64_t with = cost_so_far(&s).requests - waiting.requests;
    print_message("%.1f reads a second for each reader\n", (double)(with - without) / SECONDS / READERS);
    assert_in_range(with, without, without + READERS * PLACES * SECONDS / 5);
    assert_int_equal(cost_so_far(&s).retries, waiting.retries); /* leaders end awaits before gates give them up */
    console_ask(&s.d.at[0], "XADD s * f v", 1);
    wait_until_served(&s, READERS);
    world_run(s.d.g.w, SOON_NS);
    assert_int_equal(cost_so_far(&s).awaits, before.awaits);
    rig_deinit(&s.d.g);
}

#ifdef CAIRN_MUTATIONS
static void test_planted_bugs_are_found(void **state)
{
    assert_true(caught("seen_time_ignored", followers_are_served_despite_clocks, 3));
    assert_true(caught("await_not_withdrawn", one_consumer_is_served, 1));
    assert_true(caught("turn_not_passed_on", several_consumers_are_served, 2));
}
#endif

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_followers),
        cmocka_unit_test(test_consumers),
        cmocka_unit_test(test_cost_of_waiting),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
