/* fan_out_test.c - what follows a table's changes, and DDL, cost about as many frames with 64 partitions as with 4.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Readers must not make more requests either. DDL has to log its change in each partition of the table, so only its frames are bound.
 * It gets more room, as a store that applies many entries spreads their answers over several turns.
 * `fan_out_test WORD [PARTITIONS]` runs the cases whose names have that word. */
#include <stdlib.h>

#include "sim/scenario/readers_test_util.h"

enum { FEW = 4, MANY = 64, EVENTS = 12, GAP_MS = 250 };

#define HASHED      "CREATE TABLE t (id int PRIMARY KEY, body text) WITH (partitioning = 'hash', partitions = @);"
#define LARGE       "CREATE TABLE t (id int PRIMARY KEY, body text); INSERT INTO t SELECT -n FROM generate_series(1, 2000) n;"
#define SET_DEFAULT "ALTER TABLE t ALTER body SET DEFAULT '##'"
#define QUICK_VIEW  VIEW_WITH(", checkpoint_interval = '100 ms'") "t WHERE id > 0"

static const struct kind cases[] = {
    {"slot of a hashed table", query, HASHED PUBLISH, INSERT, read_slot},
    {"slot of a split database", query, LARGE PUBLISH, INSERT, read_slot, "sql.1"},
    {"watch", command, "'create': 'c'", DOCUMENT, read_changes, "documents"},
    {"LISTEN", query, LARGE, INSERT "NOTIFY news, 'event ##'", read_notifications, "sql.1"},
    {"view", query, LARGE, INSERT, NULL, "sql.1", QUICK_VIEW},
    {"SET DEFAULT of a hashed table", query, HASHED, SET_DEFAULT},
    {"SET DEFAULT in a split database", query, LARGE, SET_DEFAULT, NULL, "sql.1"},
    {"a slot begins and ends", query, HASHED,
     "SELECT pg_create_logical_replication_slot('x##', 'pgoutput'); COMMIT; SELECT pg_drop_replication_slot('x##')"},
};

static const char *only;
static unsigned many_partitions = MANY;

struct cost {
    double frames, requests;
};

static struct cost cost_so_far(void)
{
    struct cost cost = {0};
    for (unsigned node = 0; node < NODES; node++) {
        struct mesh_peer_stats peer;
        struct gate_stats stats;
        for (size_t at = 0; mesh_each_peer(shard_of(node)->mesh, &at, &peer);) cost.frames += (double)peer.sent_frames;
        gate_stats(shard_of(node)->gate, &stats);
        cost.requests += (double)(stats.reads + stats.reads_here + stats.writes + stats.retries);
    }
    return cost;
}

static void fill_collection(struct client *client)
{
    for (int i = 0; i < 60; i++)
        command(client, "'insert': 'c', 'documents': [{}, {}, {}, {}, {}, {}, {}, {}, {}, {}]");
}

static void set_up_with(const struct kind *kind, unsigned partitions)
{
    static struct kind whole;
    static char setup[300];
    const char *mark = strchr(kind->setup, '@');
    whole = *kind;
    whole.split_table = NULL;
    if (mark != NULL) {
        snprintf(setup, sizeof setup, "%.*s%u%s", (int)(mark - kind->setup), kind->setup, partitions, mark + 1);
        whole.setup = setup;
    }
    start_cluster(&whole);
    if (kind->send == command) run(now.writers, fill_collection);
    while (kind->split_table != NULL && map_of(kind->split_table).partition_count < partitions) {
        pass_ms(1000);
        split_table(kind->split_table);
    }
    for (unsigned i = 0; i < NODES; i++)
        net_set_distance(now.cluster->servers[i].machine, now.cluster->servers[(i + 1) % NODES].machine, NS_PER_MS);
    if (kind->job != NULL) run_sql(0, kind->job);
    pass_ms(15000); /* until the leaders are balanced */
    if (kind->read != NULL) start_readers();
}

/* For each event, without what the nodes do anyway. */
static struct cost measure(const struct kind *kind, unsigned partitions)
{
    set_up_with(kind, partitions);
    for (unsigned i = 0; i < NODES; i++) run(&now.writers[i], write_event);
    pass_ms(2000);
    struct cost before = cost_so_far();
    uint64_t began_ns = world_now_ns(now.world);
    for (unsigned i = 0; i < EVENTS; i++) {
        run(&now.writers[i % NODES], write_event);
        pass_ms(GAP_MS);
    }
    struct cost busy = cost_so_far();
    world_run(now.world, world_now_ns(now.world) - began_ns);
    struct cost idle = cost_so_far();
    for (unsigned i = 0; kind->read != NULL && i < NODES; i++)
        for (size_t number = FIRST_EVENT; number < now.event_count; number++)
            assert_int_not_equal(now.readers[i].seen_ns[number], 0);
    if (kind->job != NULL) assert_true(is_true(0, "SELECT count(*) = 15 FROM v"));
    stop_cluster();
    return (struct cost){(2 * busy.frames - before.frames - idle.frames) / EVENTS,
                         (2 * busy.requests - before.requests - idle.requests) / EVENTS};
}

static void test_costs_grow_with_the_stores_at_most(void **state)
{
    unsigned wrong = 0;
    for (const struct kind *kind = cases; kind < cases + ARRAY_COUNT(cases); kind++) {
        if (only != NULL && strstr(kind->name, only) == NULL) continue;
        struct cost few = measure(kind, FEW), many = measure(kind, many_partitions);
        bool reads = kind->read != NULL || kind->job != NULL;
        bool holds = reads ? many.frames <= 1.6 * few.frames && many.requests <= 1.6 * few.requests
                           : many.frames <= 1.6 * few.frames;
        printf("%s: %.1f and %.1f frames, %.1f and %.1f requests%s\n", kind->name, few.frames, many.frames,
               few.requests, many.requests, holds ? "" : ": WRONG");
        fflush(stdout);
        wrong += !holds;
    }
    assert_int_equal(wrong, 0);
}

/* Commits in several partitions fall between the wake-up of a reader and its question to the stores. */
static bool slots_miss_an_event(void)
{
    bool misses = false;
    set_up_with(&cases[0], 2 * FEW);
    for (unsigned round = 0; round < 20 && !misses; round++) misses = delay_ms(round, NODES, round % 5) == LOST_MS;
    stop_cluster();
    return misses;
}

static void test_a_partition_with_news_is_not_passed_over(void **state)
{
    assert_false(slots_miss_an_event());
#ifdef CAIRN_MUTATIONS
    static const char *const bugs[] = {"quiet_despite_entries", "answered_await_stands"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        mutation_set(bugs[i]);
        bool is_found = slots_miss_an_event();
        mutation_set(NULL);
        assert_true(is_found);
    }
#endif
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_costs_grow_with_the_stores_at_most),
                                       cmocka_unit_test(test_a_partition_with_news_is_not_passed_over)};
    only = argc > 1 ? argv[1] : NULL;
    if (argc > 2) many_partitions = (unsigned)strtoul(argv[2], NULL, 10);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
