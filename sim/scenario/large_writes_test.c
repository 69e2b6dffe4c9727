/* large_writes_test.c - large results of writes stay within the node's quotas, and replicas stay equal whatever those allow.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/large.h"
#include "model/kv/stream/kv_build_stream.h"
#include "sim/scenario/console_test_util.h"

#define LIMIT     ((size_t)4 << 20)
#define PARTITION (PARTITION_META + 1)
#define STORE_BIG "SETRANGE {k}big 1499999 x"

struct bed {
    struct desk d;
    unsigned leader, follower;
    size_t held[NODES]; /* by the test, as other partitions would */
};

static struct node *node_of(struct bed *b, unsigned i) { return b->d.g.c->servers[i].node; }
static uint64_t applied_on(struct bed *b, unsigned i) { return host_replica(host_of(&b->d.g, i), PARTITION)->applied; }

static void begin(struct bed *b)
{
    *b = (struct bed){0};
    desk_init(&b->d, 1, 1);
    b->leader = leader_of(&b->d.g, PARTITION);
    b->follower = (b->leader + 1) % NODES;
    for (unsigned i = 0; i < NODES; i++) node_of(b, i)->results.limit = node_of(b, i)->building.limit = LIMIT;
    desk_expect(&b->d, 0, STORE_BIG, "1500000");
    desk_expect(&b->d, 0, "SETRANGE {k}big 0 first", "1500000");
}

static void end(struct bed *b)
{
    desk_run(&b->d, 2);
    assert_true(sim_cluster_agrees(b->d.g.c, stdout));
    for (unsigned i = 0; i < NODES; i++)
        assert_int_equal(node_of(b, i)->results.used + node_of(b, i)->building.used, 0);
    rig_deinit(&b->d.g);
}

static void queue(struct bed *b, unsigned node, const char *command) { desk_expect(&b->d, node, command, "QUEUED"); }

/* The limit is the gateway's; a replica with another setting does the same. */
static void test_exec_ends_at_the_limit(void **state)
{
    static const char *const writes[] = {"INCR {k}n", "INCRBYFLOAT {k}n 1"}; /* logged as it is; evaluated first */
    struct bed b;
    begin(&b);
    node_of(&b, b.leader)->results.limit = node_of(&b, b.leader)->building.limit = 100 * LIMIT;
    for (size_t w = 0; w < ARRAY_COUNT(writes); w++) {
        desk_expect(&b.d, b.follower, "MULTI", "OK");
        queue(&b, b.follower, "GET {k}big");
        queue(&b, b.follower, "GET {k}big");
        queue(&b, b.follower, "GETDEL {k}big");
        queue(&b, b.follower, writes[w]);
        desk_expect(&b.d, b.follower, "EXEC", "first");
        desk_expect(&b.d, b.leader, "STRLEN {k}big", "1500000");
    }
    desk_expect(&b.d, b.leader, "GET {k}n", "2");
    end(&b);
}

static void test_an_entry_waits_for_memory(void **state)
{
    struct bed b;
    begin(&b);
    struct console *c = &b.d.at[b.leader];
    quota_add(&node_of(&b, b.leader)->building, &b.held[b.leader], LIMIT);
    quota_add(&node_of(&b, b.follower)->building, &b.held[b.follower], LIMIT);
    desk_expect(&b.d, b.leader, "INCR {k}n", "1"); /* small results need none */
    uint64_t before = applied_on(&b, b.leader);
    console_send(c, "GETDEL {k}big", 1);
    desk_run(&b.d, 1);
    assert_int_equal(applied_on(&b, b.leader), before);
    quota_release(&node_of(&b, b.leader)->building, &b.held[b.leader]);
    assert_string_equal(console_wait(c), "first");
    desk_run(&b.d, 1);
    assert_int_equal(applied_on(&b, b.follower), before);
    quota_release(&node_of(&b, b.follower)->building, &b.held[b.follower]);
    end(&b);
}

static void test_an_evaluation_waits_for_memory(void **state)
{
    struct bed b;
    begin(&b);
    struct console *c = &b.d.at[b.leader];
    quota_add(&node_of(&b, b.leader)->building, &b.held[b.leader], LIMIT);
    desk_expect(&b.d, b.leader, "MULTI", "OK");
    queue(&b, b.leader, "INCRBYFLOAT {k}n 1.5");
    queue(&b, b.leader, "GET {k}big");
    console_send(c, "EXEC", 1);
    desk_run(&b.d, 1);
    assert_int_equal(applied_on(&b, b.follower), applied_on(&b, b.leader)); /* nothing was logged */
    quota_release(&node_of(&b, b.leader)->building, &b.held[b.leader]);
    assert_string_equal(console_wait(c), "1.5 first");
    end(&b);
}

/* XREADGROUP takes a refusal between two streams for the end of what it can give. */
static void test_a_refusal_does_not_shorten_an_op(void **state)
{
    struct bed b;
    begin(&b);
    desk_expect(&b.d, 0, "XGROUP CREATE {k}a g 0 MKSTREAM\r\nXGROUP CREATE {k}b g 0 MKSTREAM", "OK");
    for (unsigned i = 0; i < 300; i++) {
        char add[290];
        snprintf(add, sizeof add, "XADD {k}a * f %0250u", i);
        console_ask(&b.d.at[0], add, 1);
    }
    desk_expect(&b.d, 0, "XADD {k}b 1-1 f v", "1-1");
    quota_add(&node_of(&b, b.follower)->building, &b.held[b.follower], LIMIT);
    struct given q = {0};
    struct kv_read_key from[] = {{.key = BYTES_LIT("{k}a"), .from = KV_FROM_NEW},
                                 {.key = BYTES_LIT("{k}b"), .from = KV_FROM_NEW}};
    kv_build_xread(&q.body, 0, 0, BYTES_LIT("g"), BYTES_LIT("c"), from, 2);
    give(&b.d.g, b.leader, PARTITION, &q, "k", KV_XREADGROUP, LEVEL_STRONG);
    desk_run(&b.d, 1);
    assert_int_equal(q.answer.tag, 'k');
    given_deinit(&q);
    quota_release(&node_of(&b, b.follower)->building, &b.held[b.follower]);
    end(&b);
}

static void test_no_room_to_keep_is_told_as_executed(void **state)
{
    struct bed b;
    begin(&b);
    for (unsigned gateway = 0; gateway < NODES; gateway++) {
        desk_expect(&b.d, gateway, STORE_BIG, "1500000");
        quota_add(&node_of(&b, b.leader)->results, &b.held[b.leader], LIMIT);
        desk_expect(&b.d, gateway, "GETDEL {k}big", "EXECUTED");
        desk_expect(&b.d, gateway, "SET {k}small v\r\nGETDEL {k}small", "v");
        quota_release(&node_of(&b, b.leader)->results, &b.held[b.leader]);
        desk_expect(&b.d, gateway, "EXISTS {k}big", "0");
    }
    end(&b);
}

/* A result that is larger than the whole quota is built all the same. */
static void test_a_follower_with_little_memory(void **state)
{
    struct bed b;
    begin(&b);
    node_of(&b, b.follower)->building.limit = LIMIT / 8;
    desk_expect(&b.d, b.leader, "GETSET {k}big v", "first");
    end(&b);
}

static void take_result(struct replica_request *r, enum status st, bool maybe, struct bytes result)
{
    struct given *q = CONTAINER_OF(r, struct given, answer.request);
    struct buf mine = {0};
    large_put(&mine, result, r->result_whole);
    q->answer.tag = st == ST_OK && r->result_whole != NULL && r->result_whole->p == NULL ? mine.p[0] : '?';
    buf_deinit(&mine);
}

static void test_a_large_result_is_passed_on_without_a_copy(void **state)
{
    struct bed b;
    struct given q = {0};
    begin(&b);
    kv_build_key(&q.body, BYTES_LIT("{k}big"));
    give(&b.d.g, b.leader, PARTITION, &q, "k", KV_GETDEL, LEVEL_STRONG);
    q.answer.request.done = take_result;
    desk_run(&b.d, 1);
    assert_int_equal(q.answer.tag, 'b');
    given_deinit(&q);
    desk_expect(&b.d, b.leader, "INCR {k}n", "1");
    end(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_exec_ends_at_the_limit),
                                       cmocka_unit_test(test_an_entry_waits_for_memory),
                                       cmocka_unit_test(test_an_evaluation_waits_for_memory),
                                       cmocka_unit_test(test_a_refusal_does_not_shorten_an_op),
                                       cmocka_unit_test(test_no_room_to_keep_is_told_as_executed),
                                       cmocka_unit_test(test_a_follower_with_little_memory),
                                       cmocka_unit_test(test_a_large_result_is_passed_on_without_a_copy)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
