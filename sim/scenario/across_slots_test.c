/* across_slots_test.c - MGET, MSET and DEL across slots run as transactions, and keep the promises that they had without.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "base/tier_test_util.h"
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

/* A slow read meets a write, and by its next attempt the table has no transactions. */
static bool served_while_transactions_end(uint64_t seed)
{
    desk_init(&d, seed, 6);
    desk_expect(&d, 0, "MSET a 1 b 2 c 3 d 4", "OK");
    slow_links_from(0, 10 * LINK_NS);
    console_send(&d.at[0], "MGET a b c d", 1);
    console_send(&d.at[1], "TABLE ALTER default replication primary:sync", 1);
    while (!d.at[0].answered) desk_expect(&d, 2, "SET a 1\r\nSET b 2", "OK");
    bool good = strcmp(console_wait(&d.at[0]), "1 2 3 4") == 0;
    rig_deinit(&d.g);
    return good;
}

static void test_losing_transactions(void **state)
{
    assert_true(served_while_transactions_end(1));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("fanout_needs_transactions", served_while_transactions_end, 1));
#endif
}

/* Whether a reply to MGET has one value for all keys, from `least` on; an absent key has 0. */
static bool is_uniform(const char *reply, unsigned long least, unsigned long *out)
{
    char *rest;
    *out = strtoul(reply, &rest, 10);
    for (unsigned i = 1; i < 6; i++)
        if (strtoul(rest, &rest, 10) != *out) return false;
    return *out >= least;
}

struct crossing {
    struct console writer, reader, mover, admin;
    unsigned long sent, acknowledged, before_read;
    unsigned moves, added, moved, failures;
    bool good;
};

/* Each client sends its next command as soon as it has a reply, so that commits are under way at every step of a repartition. */
static void keep_busy(struct crossing *x)
{
    char command[200];
    unsigned long seen, n = x->sent + 1;
    if (x->writer.answered) {
        if (strcmp(x->writer.replies[0], "OK") == 0) x->acknowledged = x->sent;
        else x->failures++;
        snprintf(command, sizeof command, "MSET a %lu b %lu c %lu d %lu e %lu f %lu", n, n, n, n, n, n);
        console_send(&x->writer, command, 1);
        x->sent = n;
    }
    if (x->reader.answered) {
        if (x->reader.replies[0][0] > '9') x->failures++;
        else x->good &= is_uniform(x->reader.replies[0], x->before_read, &seen);
        x->before_read = x->acknowledged;
        console_send(&x->reader, "MGET a b c d e f", 1);
    }
    if (x->mover.answered) { /* each member is written once, so no later write hides a lost one */
        x->added += x->moves != 0 && strcmp(x->mover.replies[0], "1") == 0;
        x->moved += x->moves != 0 && strcmp(x->mover.replies[1], "1") == 0;
        snprintf(command, sizeof command, "SADD from m%u\r\nSMOVE from to m%u", x->moves, x->moves);
        console_send(&x->mover, command, 2);
        x->moves++;
    }
}

/* Cuts a node off for long enough that leaders change, and that its commits are recovered by others. */
static void isolate_for_a_while(struct crossing *x, unsigned node)
{
    struct sim_server *servers = d.g.c->servers;
    for (unsigned i = 1; i < NODES; i++) net_cut_both(servers[node].machine, servers[(node + i) % NODES].machine);
    for (unsigned steps = 0; steps < 40; steps++) {
        keep_busy(x);
        world_run(d.g.w, 100 * NS_PER_MS);
    }
    for (unsigned i = 1; i < NODES; i++) net_heal_both(servers[node].machine, servers[(node + i) % NODES].machine);
}

/* Even seeds have faults, and with them commands may fail. */
static bool atomic_during_repartitions(uint64_t seed)
{
    static const char *const changes[] = {"partitions 5", "partitioning range", "partitioning hash partitions 7",
                                          "partitions 2"};
    static struct crossing x;
    struct console *clients[] = {&x.writer, &x.reader, &x.mover, &x.admin};
    static const char *const hosts[] = {"w1", "w2", "w3", "w4"};
    char command[100];
    unsigned long seen;
    desk_init(&d, seed, 1);
    x = (struct crossing){.good = true, .sent = 1};
    desk_expect(&d, 0, "TABLE CREATE t partitions 6", "OK");
    for (size_t i = 0; i < ARRAY_COUNT(clients); i++)
        console_init(clients[i], d.g.w, hosts[i], d.g.c->servers[(i + seed) % NODES].address);
    desk_run(&d, 10);
    for (size_t i = 0; i < ARRAY_COUNT(clients); i++)
        assert_string_equal(console_ask(clients[i], "TABLE USE t", 1), "OK");
    console_ask(&x.writer, "MSET a 1 b 1 c 1 d 1 e 1 f 1", 1);
    console_ask(&x.reader, "MGET a b c d e f", 1);
    for (size_t i = 0; i < ARRAY_COUNT(changes); i++) {
        uint32_t rows = desk_table(&d, "t")->rows;
        snprintf(command, sizeof command, "TABLE REPARTITION t %s", changes[i]);
        console_send(&x.admin, command, 1);
        struct rng *rng = world_rng(d.g.w);
        uint64_t fault_at = seed % 2 == 0 ? rng_between(rng, 20, 300) : UINT64_MAX;
        for (unsigned steps = 0, after = 0; after < 100; steps++) {
            assert_true(steps < 100000);
            if (steps == fault_at) isolate_for_a_while(&x, (unsigned)rng_below(rng, NODES));
            keep_busy(&x);
            world_run(d.g.w, NS_PER_MS / 2);
            after += desk_table(&d, "t")->rows != rows;
        }
        while (catalog_successor(cluster_catalog(d.g.c), desk_table(&d, "t")) != NULL) desk_run(&d, 1);
    }
    x.good &= is_uniform(console_ask(&x.admin, "MGET a b c d e f", 1), x.acknowledged, &seen);
    unsigned long from = strtoul(console_ask(&x.admin, "SCARD from", 1), NULL, 10);
    unsigned long to = strtoul(console_ask(&x.admin, "SCARD to", 1), NULL, 10);
    x.good &= strcmp(console_ask(&x.admin, "SINTERCARD 2 from to", 1), "0") == 0 && to >= x.moved &&
              from + to >= x.added;
    rig_deinit(&d.g);
    return x.good && (seed % 2 == 0 || (x.failures == 0 && to == x.moves));
}

static void test_repartition(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(2, 4); seed++) assert_true(atomic_during_repartitions(seed));
#ifdef CAIRN_MUTATIONS
    static const char *const bugs[] = {"commit_not_noted", "giver_closes_with_records"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        uint64_t seed = 1;
        while (seed <= 20 && !caught(bugs[i], atomic_during_repartitions, seed)) seed++;
        if (seed > 20) fail_msg("%s was not caught", bugs[i]);
        print_message("%s: caught with seed %u\n", bugs[i], (unsigned)seed);
        assert_true(atomic_during_repartitions(seed));
    }
#endif
}

/* The watched key came and went in the old partitions, of which the new ones know nothing. EXEC comes at each moment of the cutover. */
static bool watch_fails_across_a_cutover(uint64_t seed)
{
    bool good = true, done = false;
    for (uint64_t delay_ns = 0; !done; delay_ns += 4 * NS_PER_MS) {
        desk_init(&d, seed, 2);
        desk_expect(&d, 0, "WATCH gone", "OK");
        desk_expect(&d, 1, "SET gone 1\r\nDEL gone", "1");
        desk_expect(&d, 0, "MULTI\r\nMSET a 1 b 1", "QUEUED");
        console_send(&d.at[1], "TABLE REPARTITION default partitions 3", 1);
        while (replica_on(&d.g.c->servers[0], PARTITION_META + 1)->counters.handover.transactions < HANDOVER_TXN_PAUSED)
            world_run(d.g.w, NS_PER_MS / 10);
        world_run(d.g.w, delay_ns);
        done = desk_table(&d, "default")->rows != TABLE_DEFAULT;
        console_ask(&d.at[0], "EXEC", 1);
        good &= strcmp(console_ask(&d.at[2], "EXISTS a b", 1), "0") == 0;
        rig_deinit(&d.g);
    }
    return good;
}

static void test_watch_across_a_cutover(void **state)
{
    assert_true(watch_fails_across_a_cutover(1));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("watch_outlives_its_partitions", watch_fails_across_a_cutover, 1));
#endif
}

/* Without the transaction, the slow link would let the reader see some of the keys before the others. */
static void test_beside_a_salted_key(void **state)
{
    unsigned long seen;
    desk_init(&d, 1, 6);
    desk_expect(&d, 0, "INCR hot\r\nTABLE SALT default hot", "OK");
    desk_run(&d, 10);
    desk_expect(&d, 0, "MSET a 1 b 1 c 1 d 1 e 1 f 1", "OK");
    slow_links_from(0, 10 * LINK_NS);
    console_send(&d.at[0], "MSET a 2 b 2 c 2 d 2 e 2 f 2", 1);
    while (!d.at[0].answered) assert_true(is_uniform(console_ask(&d.at[1], "MGET a b c d e f", 1), 1, &seen));
    desk_expect(&d, 0, "MSET a 3 hot 3", "ERR not executed");
    desk_expect(&d, 0, "DEL a b c d e f", "6");
    rig_deinit(&d.g);
}

/* A RENAME from the last partition to the first comes at each moment of a flush. Whichever is first, nothing is left. */
static bool flush_is_atomic(uint64_t seed)
{
    bool good = true;
    desk_init(&d, seed, 6);
    assert_true(key_slot(BYTES_LIT("a")) > SLOTS / 6 * 5 && key_slot(BYTES_LIT("b")) < SLOTS / 3);
    slow_links_from(0, LINK_NS);
    for (uint64_t delay_ns = 0; delay_ns < 12 * LINK_NS; delay_ns += LINK_NS / 2) {
        desk_expect(&d, 1, "SET a old", "OK");
        console_send(&d.at[0], delay_ns % LINK_NS == 0 ? "FLUSHDB" : "FLUSHALL", 1);
        world_run(d.g.w, delay_ns);
        console_ask(&d.at[1], "RENAME a b", 1);
        assert_string_equal(console_wait(&d.at[0]), "OK");
        good &= strcmp(console_ask(&d.at[2], "DEL a b", 1), "0") == 0;
    }
    /* The hold of a node that dies ends by itself. */
    console_send(&d.at[0], "FLUSHDB", 1);
    world_run(d.g.w, 3 * LINK_NS);
    server_crash(&d.g.c->servers[0], SIM_KILL);
    desk_expect(&d, 1, "SET a new", "OK");
    desk_expect(&d, 1, "TABLE CREATE m replication multi replicas 2 db 1", "OK");
    desk_expect(&d, 1, "FLUSHALL", "ERR not executed");
    rig_deinit(&d.g);
    return good;
}

static void test_flush(void **state)
{
    assert_true(flush_is_atomic(1));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("flush_holds_nobody", flush_is_atomic, 1));
#endif
}

/* Commands come at each moment of a node's start. Without transactions, MSET would be split and MSETNX refused. */
static bool atomic_while_a_node_starts(uint64_t seed)
{
    unsigned long seen;
    unsigned early = 0;
    bool good = true;
    desk_init(&d, seed, 6);
    struct sim_server *starting = &d.g.c->servers[0];
    for (uint64_t delay_ns = NS_PER_MS / 16; delay_ns < NS_PER_S; delay_ns *= 2) {
        desk_expect(&d, 1, "MSET a 1 b 1 c 1 d 1 e 1 f 1", "OK");
        server_crash(starting, SIM_KILL);
        desk_run(&d, 5);
        server_start(starting);
        while (starting->node == NULL) world_run(d.g.w, NS_PER_MS / 100);
        world_run(d.g.w, delay_ns);
        early += gate_catalog(starting->node->shards[0].gate) == NULL;
        d.at[0].reconnects = true;
        console_send(&d.at[0], "MSET a 2 b 2 c 2 d 2 e 2 f 2\r\nMSETNX a 3 b 3", 2);
        for (unsigned reads = 0; !d.at[0].answered; reads++) {
            assert_true(reads < 100000);
            good &= is_uniform(console_ask(&d.at[1], "MGET a b c d e f", 1), 1, &seen);
        }
        good &= strcmp(d.at[0].replies[0], "OK") == 0 && strcmp(d.at[0].replies[1], "0") == 0;
        desk_run(&d, 5);
    }
    assert_true(early > 0);
    rig_deinit(&d.g);
    return good;
}

static void test_starting_node(void **state)
{
    assert_true(atomic_while_a_node_starts(1));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("command_runs_without_catalog", atomic_while_a_node_starts, 1));
#endif
}

/* An EXEC is a plain op while its keys share a partition. It comes at each moment of a split of that partition. With an
 * even seed another node dies meanwhile, so that the op may be sent twice. */
static bool load_applies_once(uint64_t seed)
{
    enum { KEYS = 40, STEPS = 9 };
    char command[32];
    bool good = true;
    for (unsigned step = 0; step < STEPS && good; step++) {
        unsigned node = step % NODES;
        desk_init(&d, seed, 1);
        desk_expect(&d, node, "SET permit 1", "OK");
        desk_expect(&d, node, "WATCH permit\r\nMULTI", "OK");
        for (unsigned key = 0; key < KEYS; key++) {
            snprintf(command, sizeof command, "INCR k%u", key);
            desk_expect(&d, node, command, "QUEUED");
        }
        for (unsigned from = 0; from < NODES; from++) slow_links_from(from, LINK_NS);
        assert_true(admin_split_at(d.g.c, PARTITION_META + 1, SLOTS / 2));
        world_run(d.g.w, step * LINK_NS);
        console_send(&d.at[node], "EXEC", 1);
        world_run(d.g.w, 5 * LINK_NS / 2);
        if (seed % 2 == 0) server_crash(&d.g.c->servers[(node + 1) % NODES], SIM_KILL);
        good = strncmp(console_wait(&d.at[node]), "1 1 1", 5) == 0;
        for (unsigned key = 0; key < KEYS; key++) {
            snprintf(command, sizeof command, "GET k%u", key);
            good &= strcmp(console_ask(&d.at[node], command, 1), "1") == 0;
        }
        rig_deinit(&d.g);
    }
    return good;
}

static void test_load_beside_a_split(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(2, 10); seed++) assert_true(load_applies_once(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("parted_op_gives_up", load_applies_once, 1));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_receipt_of_a_read),      cmocka_unit_test(test_repartition),
        cmocka_unit_test(test_watch_across_a_cutover), cmocka_unit_test(test_losing_transactions),
        cmocka_unit_test(test_beside_a_salted_key),    cmocka_unit_test(test_flush),
        cmocka_unit_test(test_starting_node),          cmocka_unit_test(test_load_beside_a_split)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
