/* status_test.c - what cairn status makes of states that a real cluster is in for a moment only.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "cli/cluster/status.h"

static const char *printed_of(struct cluster *c)
{
    static char printed[4096];
    FILE *file = tmpfile();
    int out = dup(STDOUT_FILENO);
    assert_true(file != NULL && out >= 0);
    fflush(stdout);
    dup2(fileno(file), STDOUT_FILENO);
    print_status(c);
    fflush(stdout);
    dup2(out, STDOUT_FILENO);
    close(out);
    ssize_t n = pread(fileno(file), printed, sizeof printed - 1, 0);
    printed[n > 0 ? n : 0] = 0;
    fclose(file);
    return printed;
}

/* Node 1 serves; node 2 is removed, and the catalog names so many copies on it. */
static const char *status_with(int copies)
{
    struct asked nodes[] = {{.id = 1}, {.id = 2}};
    struct cluster c = {.nodes = nodes, .count = 2};
    c.seen = nodes[0].status = json_pack("{s:{s:b}, s:[{s:i, s:s}, {s:i, s:s, s:i}]}", "health", "ready", 1, "nodes",
                                         "id", 1, "state", "up", "id", 2, "state", "removed", "copies", copies);
    const char *printed = printed_of(&c);
    json_decref(c.seen);
    return printed;
}

static void test_a_removed_node(void **state)
{
    const char *printed = status_with(3);
    assert_non_null(strstr(printed, ": 1 node,"));
    assert_non_null(strstr(printed, "node 2 is removed, but still a member of 3 partitions"));
    assert_null(strstr(printed, "Healthy."));
    assert_non_null(strstr(status_with(0), "Healthy."));
}

static const char *status_with_alert(const char *name, const char *severity, bool silenced)
{
    struct asked node = {.id = 1};
    struct cluster c = {.nodes = &node, .count = 1};
    c.seen = node.status = json_pack("{s:{s:b}, s:[{s:i, s:s}], s:[{s:{s:s, s:s}, s:b}]}", "health", "ready", 1,
                                     "nodes", "id", 1, "state", "up", "alerts", "labels", "alertname", name, "severity",
                                     severity, "silenced", silenced);
    const char *printed = printed_of(&c);
    json_decref(c.seen);
    return printed;
}

static const char *status_with_growth(const char *entry)
{
    struct asked node = {.id = 1};
    struct cluster c = {.nodes = &node, .count = 1};
    c.seen = node.status = json_pack("{s:{s:b}, s:[{s:i, s:s}], s:[{s:s, s:s}], s:[o]}", "health", "ready", 1, "nodes",
                                     "id", 1, "state", "up", "tables", "name", "_sql.1", "title", "database shop",
                                     "growth", json_loads(entry, 0, NULL));
    const char *printed = printed_of(&c);
    json_decref(c.seen);
    return printed;
}

static void test_growth(void **state)
{
    static const struct {
        const char *entry, *said;
    } cases[] = {
        {"{\"table\":\"_sql.1\",\"split_for_load\":true,\"busy_groups\":3}",
         "Growth\n  - database shop is split into 3 busy groups, because its load needs more than one thread\n"},
        {"{\"table\":\"_sql.1\",\"limit\":\"rising keys\",\"object\":\"table public.events\"}",
         "at the end of the rising keys of table public.events."},
        {"{\"table\":\"t\",\"limit\":\"one key\",\"slot\":7,\"leader_node\":2,\"partition\":4}",
         "table 't' saturates a thread of node 2 with partition 4, and can't grow: one key in slot 7 takes"},
        {"{\"table\":\"t\",\"limit\":\"few threads\",\"threads\":3,\"replicas\":3}", "only 3 shards"},
        {"{\"table\":\"_sql.1\",\"limit\":\"all busy\",\"advice\":\"SELECT 1\"}", "run:\n      SELECT 1\n"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        const char *printed = status_with_growth(cases[i].entry);
        if (strstr(printed, cases[i].said) == NULL || strstr(printed, "Healthy.") == NULL) fail_msg("%s", printed);
    }
}

static void test_alerts(void **state)
{
    const char *printed = status_with_alert("DiskFilling", "critical", false);
    assert_non_null(strstr(printed, "Problems\n  - DiskFilling"));
    assert_null(strstr(printed, "Healthy."));
    assert_non_null(strstr(status_with_alert("DiskLow", "warning", false), "  - DiskLow: \n\nHealthy."));
    assert_null(strstr(status_with_alert("DiskFilling", "critical", true), "DiskFilling"));
    assert_non_null(strstr(status_with_alert("NodeDown", "critical", false), "Healthy.")); /* it has just answered */
}

#define VOTER(node)     "{'node':" #node ",'role':'voter'}"
#define ON(id, voters)  "{'id':" #id ",'table':1,'replicas':[" voters "]}"
#define ON_ALL(id)      ON(id, VOTER(1) "," VOTER(2) "," VOTER(3))
#define FIVE            ON_ALL(2) "," ON_ALL(3) "," ON_ALL(4) "," ON_ALL(5) "," ON_ALL(6)
#define ON_TWO          ON(2, VOTER(1) "," VOTER(3))
#define OF_SET(id, n)   "{'id':" #id ",'table':1,'replica_set':{'number':0},'replicas':[" VOTER(n) "]}"
#define SET             OF_SET(2, 3) "," OF_SET(3, 2) "," OF_SET(4, 1)
#define FOLLOWS(fields) "{'partition':2,'role':'follower'," fields "}"

/* Nobody leads. Of three nodes the first few answer, all with the same page. */
static void test_partitions_without_a_leader(void **state)
{
    static const struct {
        size_t answer;
        const char *replication, *partitions, *replicas, *says;
        bool recover;
    } cases[] = {
        {2, "raft", FIVE, "", "2 more partitions are electing a leader", false},
        {1, "raft", FIVE, "", "2 more partitions have no leader and no majority", true},
        {1, "raft", ON_ALL(2), "", "partition 2 has no leader and no majority", true},
        {2, "raft", ON(2, VOTER(1) "," VOTER(3) ",{'node':2,'role':'learner'}"), "", "no majority", true},
        /* During a move the replicas know who votes; the catalog says who is to. */
        {2, "raft", ON_TWO, FOLLOWS("'voters':[1,2,3]"), "partition 2 is electing a leader", false},
        {2, "raft", ON_ALL(2), FOLLOWS("'voters':[1,2,3],'voters_out':[1,3]"), "no majority", true},
        {2, "raft", ON_ALL(2), FOLLOWS("'voters':[1,2,3],'barred':true"), "no majority", true},
        {2, "primary:async", ON_TWO, "", "takes over", false},
        {1, "primary:async", ON_ALL(2), "", "no majority", true},
        {1, "primary:sync", ON_ALL(2), "", "takes over", false},
        {2, "multi", SET, "", "others of its set", false},
        {1, "multi", SET, "", "no majority", true},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        char page[2000];
        struct asked nodes[] = {{.id = 1}, {.id = 2}, {.id = 3}};
        snprintf(page, sizeof page, "{'tables':[{'id':1,'replication':'%s'}],'partitions':[%s],'replicas':[%s]}",
                 cases[i].replication, cases[i].partitions, cases[i].replicas);
        for (char *at = page; (at = strchr(at, '\'')) != NULL;) *at = '"';
        struct cluster c = {.seen = json_loads(page, 0, NULL), .nodes = nodes, .count = ARRAY_COUNT(nodes)};
        assert_non_null(c.seen);
        for (size_t k = 0; k < cases[i].answer; k++) nodes[k].status = c.seen;
        const char *printed = printed_of(&c);
        json_decref(c.seen);
        if (strstr(printed, cases[i].says) == NULL || (strstr(printed, "cairn recover") != NULL) != cases[i].recover)
            fail_msg("case %zu: %s", i, printed);
    }
}

/* Node 1 has this page; node 2 answers, and says nothing; node 3 does not answer. */
static const char *status_of_page(const char *replicas, int omitted)
{
    char page[2000];
    struct asked nodes[] = {{.id = 1}, {.id = 2}, {.id = 3}};
    snprintf(
        page, sizeof page,
        "{'health':{'ready':true},'tables':[{'id':1}],'partitions':[{'id':2,'table':1,'leader_node':1,'replicas':[{'node':1,'replica':7}]}],"
        "'replicas':[%s],'replicas_omitted':%d}",
        replicas, omitted);
    for (char *at = page; (at = strchr(at, '\'')) != NULL;) *at = '"';
    struct cluster c = {.seen = json_loads(page, 0, NULL), .nodes = nodes, .count = ARRAY_COUNT(nodes)};
    nodes[0].status = c.seen;
    nodes[1].status = json_pack("{s:{s:b}}", "health", "ready", 1);
    const char *printed = printed_of(&c);
    json_decref(nodes[1].status);
    json_decref(c.seen);
    return printed;
}

#define LEADS(follower) "{'partition':2,'role':'leader','first_index':10,'followers':[{" follower "}]}"

static void test_a_node_that_catches_up(void **state)
{
    const char *behind = "node 2 has yet to catch up on 1 of its replicas";
    assert_non_null(strstr(status_of_page(LEADS("'node':2,'role':'voter','match':8"), 0), behind));
    assert_non_null(strstr(status_of_page(LEADS("'node':2,'role':'voter'"), 0), behind));
    assert_non_null(strstr(status_of_page(LEADS("'node':2,'role':'voter'"), 5), "catch up on at least 1 of"));
    assert_non_null(strstr(status_of_page(LEADS("'node':2,'role':'voter','match':9"), 0), "Healthy."));
    assert_non_null(strstr(status_of_page(LEADS("'node':2,'role':'learner'"), 0), "Healthy."));
    assert_null(strstr(status_of_page(LEADS("'node':3,'role':'voter'"), 0), "catch up"));
}

static void test_replicas_follow_a_survival_goal(void **state)
{
    char page[] = "{'tables':[{'id':1,'name':'a','replicas':3},{'id':2,'name':'b','replicas':3},"
                  "{'id':3,'name':'c','replicas':3}],'goals':[{'table':'a'},{'table':'b'}],"
                  "'partitions':[{'table':1,'voters_wanted':5},{'table':2,'voters_wanted':5},"
                  "{'table':2,'voters_wanted':3},{'table':3,'voters_wanted':1}]}";
    for (char *at = page; (at = strchr(at, '\'')) != NULL;) *at = '"';
    struct cluster c = {.seen = json_loads(page, 0, NULL)};
    const char *printed = printed_of(&c);
    json_decref(c.seen);
    assert_non_null(strstr(printed, " 1        5 "));
    assert_non_null(strstr(printed, " 2      3-5 "));
    assert_non_null(strstr(printed, " 1        3 "));
}

static void test_a_leader_that_is_not_listed(void **state)
{
    assert_non_null(strstr(status_of_page("", 0), "partition 2 has no leader"));
    assert_non_null(strstr(status_of_page("", 1), "Healthy."));
    assert_null(strstr(status_of_page("{'partition':2,'replica':7,'role':'follower'}", 1), "Healthy."));
}

/* Node 1 answers, and follows. The others refuse the command, and the first of them leads, if any does. */
static void test_nodes_that_refuse_are_not_down(void **state)
{
    for (int leader = 0; leader <= 2; leader += 2) {
        char page[600];
        struct asked nodes[] = {
            {.id = 1}, {.id = 2, .refused = true, .why_not = "no"}, {.id = 3, .refused = true, .why_not = "no"}};
        snprintf(
            page, sizeof page,
            "{'health':{'ready':true},'nodes':[{'id':2,'state':'up'}],'tables':[{'id':1}],"
            "'partitions':[{'id':2,'table':1,'leader_node':%d,'replicas':[" VOTER(1) "," VOTER(2) "," VOTER(3) "]}]}",
            leader);
        for (char *at = page; (at = strchr(at, '\'')) != NULL;) *at = '"';
        struct cluster c = {.seen = json_loads(page, 0, NULL), .nodes = nodes, .count = ARRAY_COUNT(nodes)};
        nodes[0].status = c.seen;
        const char *printed = printed_of(&c);
        json_decref(c.seen);
        assert_non_null(strstr(printed, "node 2 is running, but can't be asked: no"));
        assert_true((strstr(printed, "is electing a leader") != NULL) == (leader == 0));
        assert_null(strstr(printed, "no answer"));
        assert_null(strstr(printed, "cairn recover"));
        assert_null(strstr(printed, "Healthy."));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_removed_node),
                                       cmocka_unit_test(test_alerts),
                                       cmocka_unit_test(test_growth),
                                       cmocka_unit_test(test_a_node_that_catches_up),
                                       cmocka_unit_test(test_replicas_follow_a_survival_goal),
                                       cmocka_unit_test(test_a_leader_that_is_not_listed),
                                       cmocka_unit_test(test_partitions_without_a_leader),
                                       cmocka_unit_test(test_nodes_that_refuse_are_not_down)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
