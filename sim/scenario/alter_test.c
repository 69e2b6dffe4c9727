/* alter_test.c - a table becomes a multi table, and one with leaders again; what can't be there is named, and changes nothing.
 * A multi table gets other numbers of replicas and partitions.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/rig_test_util.h"
#include "sim/scenario/talk_test_util.h"

enum { NODES = 3, SOON_S = 6, AGAIN_S = 65 /* then it may change once more */ };

struct bed {
    struct world *w;
    struct talk t[NODES + 1];
};

static void begin(struct bed *b, uint64_t seed)
{
    *b = (struct bed){.w = world_new(seed)};
    struct sim_cluster_options options = {.nodes = NODES, .shards = 1, .partitions = 2};
    struct sim_cluster *c = sim_cluster_new(b->w, &options);
    world_run(b->w, 8 * NS_PER_S);
    assert_true(sim_cluster_ready(c));
    for (unsigned i = 0; i < NODES; i++) b->t[i].address = sim_cluster_addresses(c)[i];
    world_start(world_node_new(b->w, "client"), 1, talk_main, b->t);
    world_run(b->w, NS_PER_S);
}

static void expect(struct bed *b, unsigned node, const char *command, const char *answer)
{
    const char *is = ask(b->w, &b->t[node], command, 0);
    if (strcmp(is, answer) != 0) fail_msg("%s: %s", command, is);
}

/* Alters it, and looks after a while what it says of itself. */
static void alter(struct bed *b, const char *command, const char *says)
{
    expect(b, 0, command, "+OK\r\n");
    world_run(b->w, SOON_S * NS_PER_S);
    const char *is = ask(b->w, &b->t[1], "TABLE SHOW t", 0);
    if (strstr(is, says) == NULL) fail_msg("%s: %s", command, is);
}

/* Two values, neither of whose writers was shown the other. */
static void write_at_once(struct bed *b)
{
    char context[60], command[80];
    expect(b, 0, "SET v a", "+OK\r\n");
    assert_int_equal(sscanf(ask(b->w, &b->t[1], "SIBLINGS v", 0), "*2\r\n$%*u\r\n%59[0-9a-f]", context), 1);
    expect(b, 1, "SET v b", "+OK\r\n");
    snprintf(command, sizeof command, "RESOLVE v %s c", context);
    expect(b, 2, command, "+OK\r\n");
}

static void test_there_and_back(void **state)
{
    for (uint64_t seed = 1; seed <= 2; seed++) {
        struct bed b;
        begin(&b, seed);
        expect(&b, 0, "TABLE CREATE t PARTITIONS 3", "+OK\r\n");
        for (unsigned i = 0; i < NODES; i++) expect(&b, i, "TABLE USE t", "+OK\r\n");
        expect(&b, 0, "SET n 5", "+OK\r\n");
        expect(&b, 0, "HSET h f 1", ":1\r\n");
        expect(&b, 0, "XADD log 1-1 a 1", "$3\r\n1-1\r\n");
        alter(&b, "TABLE ALTER t REPLICATION multi", "key \"log\" can't be in a multi table: it is a stream");
        expect(&b, 1, "INCR n", ":6\r\n");
        expect(&b, 1, "DEL log", ":1\r\n");
        alter(&b, "TABLE ALTER t REPLICATION multi", "\r\nmulti\r\n");
        expect(&b, 2, "INCR n", ":7\r\n");
        expect(&b, 0, "HGET h f", "$1\r\n1\r\n");
        write_at_once(&b);
        alter(&b, "TABLE ALTER t CONFLICTS siblings", "\r\nsiblings\r\n");
        world_run(b.w, AGAIN_S * NS_PER_S);
        alter(&b, "TABLE ALTER t REPLICATION primary:sync CONFLICTS none",
              "key \"v\" has 2 values that were written at once");
        alter(&b, "TABLE ALTER t CONFLICTS lww", "\r\nlww\r\n");
        alter(&b, "TABLE ALTER t REPLICATION primary:sync CONFLICTS none", "\r\nprimary:sync\r\n");
        expect(&b, 0, "GET v", "$1\r\nc\r\n");
        expect(&b, 1, "INCR n", ":8\r\n");
        expect(&b, 2, "HGETALL h", "*2\r\n$1\r\nf\r\n$1\r\n1\r\n");
        expect(&b, 0, "XADD log 1-1 a 1", "$3\r\n1-1\r\n");
        world_free(b.w);
    }
}

enum { KEYS = 600 /* more than a page in each of two sets */ };

static void count_up(struct bed *b, unsigned keys, const char *answer)
{
    for (unsigned i = 0; i < keys; i++) assert_string_equal(ask(b->w, &b->t[i % NODES], "INCR k%u", i), answer);
}

/* Siblings, counters and deletions stay what they are. */
static void test_other_sets(void **state)
{
    struct bed b;
    begin(&b, 1);
    expect(&b, 0, "TABLE CREATE t REPLICATION multi REPLICAS 2 CONFLICTS siblings", "+OK\r\n");
    for (unsigned i = 0; i < NODES; i++) expect(&b, i, "TABLE USE t", "+OK\r\n");
    count_up(&b, KEYS, ":1\r\n");
    write_at_once(&b);
    expect(&b, 0, "DEL k599", ":1\r\n");
    alter(&b, "TABLE ALTER t REPLICAS 3", "replicas\r\n$1\r\n3\r\n");
    expect(&b, 1, "DBSIZE", ":600\r\n");
    world_run(b.w, AGAIN_S * NS_PER_S);
    alter(&b, "TABLE REPARTITION t PARTITIONS 5", "partitions\r\n$1\r\n5\r\n");
    for (unsigned i = 0; i < NODES; i++) expect(&b, i, "CONSISTENCY one", "+OK\r\n");
    expect(&b, 2, "DBSIZE", ":600\r\n");
    expect(&b, 2, "GET v", "-CONFLICT 2 values were written at once: SIBLINGS shows them\r\n");
    count_up(&b, KEYS - 1, ":2\r\n");
    world_free(b.w);
}

/* Registers go through two handovers without being touched in between; one is longer than a row. */
static void test_other_acceptors(void **state)
{
    struct bed b;
    begin(&b, 1);
    expect(&b, 0, "TABLE CREATE t REPLICATION multi REPLICAS 1 CONFLICTS paxos:fast", "+OK\r\n");
    for (unsigned i = 0; i < NODES; i++) expect(&b, i, "TABLE USE t", "+OK\r\n");
    count_up(&b, 30, ":1\r\n");
    expect(&b, 0, "SETRANGE long 199999 x", ":200000\r\n");
    alter(&b, "TABLE ALTER t REPLICAS 3 QUORUMS prepare:1,accept:3", "prepare:1,accept:3");
    world_run(b.w, AGAIN_S * NS_PER_S);
    assert_int_equal(ask(b.w, &b.t[0], "TABLE ALTER t REPLICAS 2", 0)[0], '-'); /* fewer than have to accept */
    alter(&b, "TABLE REPARTITION t PARTITIONS 3", "partitions\r\n$1\r\n3\r\n");
    count_up(&b, 30, ":2\r\n");
    expect(&b, 1, "APPEND long y", ":200001\r\n");
    world_free(b.w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_there_and_back), cmocka_unit_test(test_other_sets),
                                       cmocka_unit_test(test_other_acceptors)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
