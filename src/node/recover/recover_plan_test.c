/* recover_plan_test.c - which partitions are without a majority, and the copy that each would go on from.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/recover/recover_plan.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/bytes.h"
#include "base/mem.h"
#include "base/status.h"

/* Nodes 1 to 5; 1 and 2 answer. Copies are {partition, replica, last term, last index, commit, more}. */
static const char nodes[] = "'nodes':[{'id':1,'state':'up'},{'id':2,'state':'up'},{'id':3,'state':'up'},"
                            "{'id':4,'state':'removed'},{'id':5,'state':'up'}]";

static json_t *status(unsigned node, const char *partitions, const char *replicas, const char *peers)
{
    struct buf b = {0};
    json_error_t err;
    buf_printf(&b, "{'node':%u,'catalog_epoch':%u,%s,'partitions':[%s],'replicas':[%s],'peers':[%s]}", node, 10 + node,
               nodes, partitions, replicas, peers);
    for (size_t i = 0; i < b.n; i++)
        if (b.p[i] == '\'') b.p[i] = '"';
    json_t *o = json_loadb((const char *)b.p, b.n, 0, &err);
    if (o == NULL) fail_msg("%s", err.text);
    buf_deinit(&b);
    return o;
}

#define COPY(p, r, term, last, commit, more)                                                                         \
    "{'partition':" #p ",'replica':" #r ",'last_term':" #term ",'last_index':" #last ",'commit':" #commit ",'role':" \
    "'follower'," more "}"
#define NO_ROWS      "'stopped':'x','fenced':true,'no_rows':true,"
#define VOTERS(list) "'voters':[" list "],'voters_out':[]"

static void plan(struct recover_plan *p, const char *first, const char *second, const char *peers)
{
    json_t *s[2] = {status(1, "", first, ""),
                    status(2, "{'id':1,'replicas':[{}]},{'id':2,'replicas':[{}]}", second, peers)};
    recover_plan_make(p, s, 2);
    json_decref(s[0]);
    json_decref(s[1]);
}

static void test_choices(void **state)
{
    static const struct {
        const char *first, *second; /* copies of partition 2 */
        enum recover_state state;
        uint64_t replica, sure;
        bool doubtful;
    } cases[] = {
        /* the later term wins over the longer log */
        {COPY(2, 7, 3, 90, 80, VOTERS("1,2,3,5")), COPY(2, 8, 4, 70, 60, VOTERS("1,2,3,5")), RECOVER_ALONE, 8, 70,
         false},
        {COPY(2, 7, 4, 71, 50, VOTERS("1,2,3,5")), COPY(2, 8, 4, 70, 60, VOTERS("1,2,3,5")), RECOVER_ALONE, 7, 60,
         false},
        /* a doubtful one only if there is no other */
        {COPY(2, 7, 9, 99, 99, "'suspect':true," VOTERS("1,2,3,5")), COPY(2, 8, 4, 70, 60, VOTERS("1,2,3,5")),
         RECOVER_ALONE, 8, 70, false},
        {COPY(2, 7, 9, 99, 99, "'stopped':'x','fenced':true," VOTERS("1,3,5")), "", RECOVER_ALONE, 7, 99, true},
        {COPY(2, 7, 9, 99, 99, "'stopped':'x','fenced':false," VOTERS("1,3,5")), "", RECOVER_EMPTY, 0, 0, false},
        {"", "", RECOVER_EMPTY, 0, 0, false},
        /* a log without rows is no copy; its vote counts unless it is ahead of the best copy */
        {COPY(2, 7, 9, 99, 99, NO_ROWS VOTERS("1,3,5")), "", RECOVER_EMPTY, 0, 0, false},
        {COPY(2, 7, 4, 70, 60, NO_ROWS VOTERS("")), COPY(2, 8, 4, 70, 60, VOTERS("1,2,3")), RECOVER_WAITS, 8, 60,
         false},
        {COPY(2, 7, 4, 71, 60, NO_ROWS VOTERS("")), COPY(2, 8, 4, 70, 60, VOTERS("1,2,3")), RECOVER_ALONE, 8, 60,
         false},
        /* a copy that was about to be made has nothing: others are better, and alone it is none */
        {COPY(2, 7, 0, 0, 0, VOTERS("")), "", RECOVER_EMPTY, 7, 0, false},
        {COPY(2, 7, 0, 0, 0, VOTERS("")), COPY(2, 8, 4, 70, 60, "'suspect':true," VOTERS("2,3,5")), RECOVER_ALONE, 8,
         60, true},
        {COPY(2, 7, 4, 70, 60, "'suspect':true," VOTERS("2,3,5")), COPY(2, 8, 0, 0, 0, VOTERS("")), RECOVER_ALONE, 7,
         60, true},
        /* a new table's first copies have nothing either */
        {COPY(2, 7, 0, 0, 0, VOTERS("1,3,5")), "", RECOVER_EMPTY, 7, 0, false},
        {COPY(2, 7, 0, 0, 0, VOTERS("1,2,3")), COPY(2, 8, 0, 0, 0, VOTERS("1,2,3")), RECOVER_WAITS, 7, 0, false},
        /* two of three are there */
        {COPY(2, 7, 3, 90, 80, VOTERS("1,2,3")), COPY(2, 8, 3, 90, 80, VOTERS("1,2,3")), RECOVER_WAITS, 7, 80, false},
        /* all are there, and some logs may have lost their ends; too many are damaged */
        {COPY(2, 7, 3, 90, 80, "'suspect':true," VOTERS("1,2")),
         COPY(2, 8, 3, 91, 80, "'suspect':true,'damaged':'x'," VOTERS("1,2")), RECOVER_WAITS, 8, 80, true},
        {COPY(2, 7, 3, 90, 80, "'suspect':true,'damaged':'x'," VOTERS("1,2")),
         COPY(2, 8, 3, 91, 80, "'suspect':true,'damaged':'x'," VOTERS("1,2")), RECOVER_ALONE, 8, 80, true},
        {COPY(2, 7, 3, 90, 80, "'suspect':true,'damaged':'x'," VOTERS("1")), "", RECOVER_ALONE, 7, 80, true},
        /* a majority of the new voters is there, none of the old ones */
        {COPY(2, 7, 3, 90, 80, "'voters':[1,2,3],'voters_out':[1,3,5]"), COPY(2, 8, 3, 80, 80, VOTERS("1,2,3")),
         RECOVER_ALONE, 7, 80, false},
        {COPY(2, 7, 3, 90, 80, "'lease_left_ms':0," VOTERS("1,3,5")),
         "{'partition':2,'replica':8,'role':'leader','lease_left_ms':400,'last_term':3,'last_index':90,'commit':90,"
         "'voters':[2],'voters_out':[]}",
         RECOVER_LED, 7, 90, false},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct recover_plan p;
        plan(&p, cases[i].first, cases[i].second, "");
        assert_int_equal(p.count, 2);
        const struct recover_partition *q = &p.partitions[1];
        assert_int_equal(q->state, cases[i].state);
        assert_int_equal(q->copy.replica, cases[i].replica);
        assert_int_equal(q->sure, cases[i].sure);
        assert_int_equal(q->copy.doubtful, cases[i].doubtful);
        recover_plan_deinit(&p);
    }
}

/* Partition 3 was merged into 2, as some copies of 2 know and the catalog does not. */
static void test_merged(void **state)
{
    static const char partitions[] =
        "{'id':2,'replicas':[{}],'slot_last':99,'merge':{'partition':3,'takes':true}},"
        "{'id':3,'replicas':[{}],'slot_last':199,'merge':{'partition':2,'takes':false}},{'id':4,'replicas':[{}]}";
    static const struct {
        const char *first, *second;
        enum recover_state left, right;
    } cases[] = {
        {COPY(2, 7, 3, 90, 80, "'slot_last':199," VOTERS("1,3,5")), "", RECOVER_ALONE, RECOVER_MERGED},
        /* it goes on from a copy that has not decided yet: the other one's is beside that */
        {COPY(2, 7, 3, 90, 80, "'slot_last':99," VOTERS("1,3,5")) "," COPY(3, 9, 3, 40, 40, VOTERS("1,3,5")), "",
         RECOVER_ALONE, RECOVER_ALONE},
        {COPY(2, 7, 3, 90, 80, "'slot_last':99," VOTERS("1,2,3,5")) "," COPY(3, 9, 3, 40, 40, VOTERS("1,2,3,5")),
         COPY(2, 8, 3, 91, 91, "'slot_last':199," VOTERS("1,2,3,5")), RECOVER_ALONE, RECOVER_MERGED},
        {"", "", RECOVER_EMPTY, RECOVER_EMPTY},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct recover_plan p;
        json_t *s[2] = {status(1, "", cases[i].first, ""), status(2, partitions, cases[i].second, "")};
        recover_plan_make(&p, s, 2);
        assert_int_equal(p.count, 3);
        assert_int_equal(p.partitions[0].state, cases[i].left);
        assert_int_equal(p.partitions[1].state, cases[i].right);
        assert_int_equal(p.partitions[2].state, RECOVER_EMPTY);
        recover_plan_deinit(&p);
        json_decref(s[0]);
        json_decref(s[1]);
    }
}

/* A copy that missed a split comes last: what was split off has its keys. */
static void test_missed_a_split(void **state)
{
    static const char partitions[] = "{'id':2,'replicas':[{}],'slot_last':99},{'id':3,'replicas':[{}],'slot_last':199}";
    struct recover_plan p;
    json_t *s[2] = {status(1, "", COPY(2, 7, 4, 91, 80, "'slot_last':199," VOTERS("1,3,5")), ""),
                    status(2, partitions, COPY(2, 8, 3, 90, 80, "'suspect':true,'slot_last':99," VOTERS("1,3,5")), "")};
    recover_plan_make(&p, s, 2);
    assert_int_equal(p.partitions[0].state, RECOVER_ALONE);
    assert_int_equal(p.partitions[0].copy.replica, 8);
    assert_int_equal(p.partitions[1].state, RECOVER_EMPTY);
    recover_plan_deinit(&p);
    json_decref(s[0]);
    json_decref(s[1]);
}

/* Where it is the only one it has the keys of those that were split off, as far as they have no copies. */
static void test_takes_back(void **state)
{
    static const char partitions[] =
        "{'id':2,'replicas':[{}],'slot_last':99},{'id':5,'replicas':[{}],'slot_last':149},"
        "{'id':3,'replicas':[{}],'slot_last':199},{'id':4,'replicas':[{}],'slot_last':299}";
    static const struct {
        const char *copies;
        enum recover_state second, third;
    } cases[] = {
        {COPY(2, 7, 4, 91, 80, "'slot_last':199," VOTERS("1,3,5")), RECOVER_BACK, RECOVER_BACK},
        {COPY(2, 7, 4, 91, 80, "'slot_last':149," VOTERS("1,3,5")), RECOVER_BACK, RECOVER_EMPTY},
        {COPY(2, 7, 4, 91, 80, "'slot_last':199," VOTERS("1,3,5")) "," COPY(5, 9, 3, 40, 40, VOTERS("1,3,5")),
         RECOVER_ALONE, RECOVER_EMPTY}, /* not beside it */
        {COPY(2, 7, 4, 91, 80, "'slot_last':50," VOTERS("1,3,5")), RECOVER_EMPTY,
         RECOVER_EMPTY}, /* it missed a merge */
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct recover_plan p;
        size_t at = 0;
        json_t *s = status(1, partitions, cases[i].copies, "");
        recover_plan_make(&p, &s, 1);
        assert_int_equal(p.partitions[0].state, RECOVER_ALONE);
        assert_true(p.partitions[0].copy.astray);
        assert_int_equal(p.partitions[1].state, cases[i].second);
        assert_int_equal(p.partitions[2].state, cases[i].third);
        assert_int_equal(p.partitions[3].state, RECOVER_EMPTY);
        assert_int_equal(p.alone + p.empty + p.back, 4);
        char *body = recover_plan_order(&p, "somebody", &at);
        assert_int_equal(strstr(body, "\"into\":2") != NULL, cases[i].second == RECOVER_BACK);
        free(body);
        recover_plan_deinit(&p);
        json_decref(s);
    }
}

/* Replicas of a multi table are partitions of one copy each. One with a damaged log must not go on under its old name while others have
 * its keys: with paxos a majority of them. */
static void test_multi(void **state)
{
    static const struct {
        const char *table, *second; /* second: its log, too */
        enum recover_state state, second_state;
    } cases[] = {
        {"'replication':'multi','conflicts':'lww'", "", RECOVER_EMPTY, RECOVER_WAITS},
        {"'replication':'multi','conflicts':'paxos:fast'", "", RECOVER_EMPTY, RECOVER_WAITS},
        {"'replication':'multi','conflicts':'lww'", "'suspect':true,'damaged':'x',", RECOVER_EMPTY, RECOVER_EMPTY},
        {"'replication':'multi','conflicts':'paxos'", "'suspect':true,'damaged':'x',", RECOVER_ALONE, RECOVER_ALONE},
        {"'replication':'raft','conflicts':'none'", "", RECOVER_ALONE, RECOVER_WAITS}};
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct recover_plan p;
        char partitions[400], copies[600];
        snprintf(partitions, sizeof partitions,
                 "{'id':2,'table':9,'replicas':[{}]},{'id':3,'table':9,'replicas':[{}]},"
                 "{'id':4,'table':9,'replicas':[{}]}],'tables':[{'id':9,%s}",
                 cases[i].table);
        snprintf(copies, sizeof copies,
                 "{'partition':3,'replica':8,'last_term':3,'last_index':90,%s" VOTERS("2") "},%s", cases[i].second,
                 COPY(4, 9, 3, 90, 90, VOTERS("2")));
        json_t *s[2] = {status(1, "", COPY(2, 7, 3, 90, 80, "'suspect':true,'damaged':'x'," VOTERS("1")), ""),
                        status(2, partitions, copies, "")};
        recover_plan_make(&p, s, 2);
        assert_int_equal(p.partitions[0].state, cases[i].state);
        assert_int_equal(p.partitions[1].state, cases[i].second_state);
        assert_int_equal(p.partitions[2].state, RECOVER_WAITS);
        assert_int_equal(p.alone + p.empty, cases[i].second[0] != 0 ? 2 : 1);
        recover_plan_deinit(&p);
        json_decref(s[0]);
        json_decref(s[1]);
    }
}

/* A damaged replica goes on as it is if the only other one of its table is so. */
static void expect_no_help(const char *other)
{
    char partitions[300];
    snprintf(partitions, sizeof partitions,
             "{'id':2,'table':9,'replicas':[{}]},{'id':3,'table':9,'replicas':[{}],%s}],"
             "'tables':[{'id':9,'replication':'multi','conflicts':'lww'}",
             other);
    static const char copies[] = COPY(2, 7, 3, 90, 80,
                                      "'suspect':true,'damaged':'x'," VOTERS("1")) "," COPY(3, 8, 3, 9, 9, VOTERS("1"));
    struct recover_plan p;
    json_t *s = status(1, partitions, copies, "");
    recover_plan_make(&p, &s, 1);
    assert_int_equal(p.partitions[0].state, RECOVER_ALONE);
    recover_plan_deinit(&p);
    json_decref(s);
}

static void test_multi_joins(void **state)
{
    expect_no_help("'joins':true");               /* it is still being filled */
    expect_no_help("'replica_set':{'number':1}"); /* it has other keys */
}

/* Partition 9 was split off 2, and the catalog does not name it yet: what becomes of it is to be looked at again. */
static void test_split_off(void **state)
{
    static const char partitions[] = "{'id':2,'replicas':[{}],'split':{'slot':50,'partition':9}}";
    static const char *const copies[] = {
        COPY(2, 7, 3, 90, 80, VOTERS("1,3,5")) "," COPY(9, 8, 1, 1, 1, VOTERS("1,3,5")),
        COPY(2, 7, 3, 90, 80, VOTERS("1,3,5"))};
    for (size_t i = 0; i < 2; i++) {
        struct recover_plan p;
        json_t *s = status(1, partitions, copies[i], "");
        recover_plan_make(&p, &s, 1);
        assert_int_equal(p.alone, 1);
        assert_int_equal(p.waits, i == 0);
        recover_plan_deinit(&p);
        json_decref(s);
    }
}

/* Each order is one that /api/recover takes; together they name every partition once, and the last one the lost nodes. */
static void test_orders(void **state)
{
    enum { PARTITIONS = 2 * RECOVER_ORDER_MAX + 7 };
    uint64_t lost[] = {2, 3};
    struct recover_plan p = {.lost = lost, .lost_count = 2, .count = PARTITIONS};
    p.partitions = mem_zalloc(PARTITIONS * sizeof *p.partitions);
    for (size_t i = 0; i < PARTITIONS; i++)
        p.partitions[i] = (struct recover_partition){
            .id = UINT32_MAX - i,
            .state = i % 100 == 0 ? RECOVER_LED : RECOVER_ALONE,
            .copy = {.replica = UINT32_MAX, .last_index = UINT64_C(1) << 50, .last_ms = UINT64_C(1) << 46}};
    size_t named = 0, orders = 0;
    char *body;
    for (size_t at = 0; (body = recover_plan_order(&p, "somebody", &at)) != NULL; free(body), orders++) {
        json_t *o = json_loads(body, 0, NULL);
        assert_true(strlen(body) < 1 << 20);
        named += json_array_size(json_object_get(o, "partitions"));
        assert_int_equal(json_array_size(json_object_get(o, "lost")),
                         named == PARTITIONS - PARTITIONS / 100 - 1 ? 2 : 0);
        json_decref(o);
    }
    assert_int_equal(orders, 2);
    assert_int_equal(named, PARTITIONS - PARTITIONS / 100 - 1);
    mem_free(p.partitions);
}

static void test_same(void **state)
{
    struct recover_plan alone, longer, other, led;
    plan(&alone, COPY(2, 7, 3, 90, 80, VOTERS("1,3,5")), "", "");
    plan(&longer, COPY(2, 7, 3, 91, 80, VOTERS("1,3,5")), "", "");
    plan(&other, "", COPY(2, 8, 3, 90, 80, VOTERS("2,3,5")), "");
    plan(&led, COPY(2, 7, 3, 90, 80, VOTERS("1,2,3")), COPY(2, 8, 3, 90, 80, VOTERS("1,2,3")), "");
    assert_true(recover_plan_same(&alone, &longer));
    assert_false(recover_plan_same(&alone, &other));
    assert_false(recover_plan_same(&alone, &led));
    recover_plan_deinit(&alone);
    recover_plan_deinit(&longer);
    recover_plan_deinit(&other);
    recover_plan_deinit(&led);
}

static void test_lost_nodes(void **state)
{
    struct recover_plan p;
    plan(&p, "", "", "{'node':3,'connected':false}");
    assert_int_equal(p.lost_count, 2); /* 4 was removed before */
    assert_int_equal(p.lost[0], 3);
    assert_int_equal(p.lost[1], 5);
    assert_int_equal(p.heard, 0);
    recover_plan_deinit(&p);
    plan(&p, "", "", "{'node':5,'connected':true}");
    assert_int_equal(p.heard, 5);
    assert_int_equal(p.heard_by, 2);
    recover_plan_deinit(&p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_choices),    cmocka_unit_test(test_merged),
                                       cmocka_unit_test(test_split_off),  cmocka_unit_test(test_missed_a_split),
                                       cmocka_unit_test(test_takes_back), cmocka_unit_test(test_orders),
                                       cmocka_unit_test(test_multi),      cmocka_unit_test(test_multi_joins),
                                       cmocka_unit_test(test_same),       cmocka_unit_test(test_lost_nodes)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
