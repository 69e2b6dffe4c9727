/* leads_test.c - a list of leaders is followed by its changes, whatever the network does to them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/tier_test_util.h"
#include "cluster/control/leads.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "base/hash.h"
#include "base/mem.h"

#define NODE 3

static const struct raft_config one = {.epoch = 5, .count = 1, .members = {{7, 3 << 16, RAFT_VOTER}}};

static bool put(struct leads *l, uint64_t partition, uint64_t term, bool led)
{
    static struct plan_report r = {.hi.slot = 100, .plan_epoch = 7}; /* too large to clear a million times */
    r.partition_id = r.keys = partition;
    r.term = term;
    r.leader = led ? store_addr(NODE, 0) : 0;
    raft_config_copy(&r.config, &one);
    return leads_put(l, &r);
}

/* Reads a message into the follower's own list. */
static enum leads_news follow(struct leads *copy, struct leads_place *place, const struct buf *message)
{
    struct reader r = reader_of(buf_view(message));
    struct leads_reading reading;
    struct plan_report said;
    enum leads_news news = leads_begin(&r, *place, &reading);
    if (news == LEADS_ANEW) leads_forget_node(copy, NODE);
    if (news != LEADS_MORE && news != LEADS_ANEW) return news;
    while (leads_next(&r, &reading, &said)) leads_put(copy, &said);
    assert_true(reader_done(&r));
    *place = reading.place;
    return news;
}

static void assert_equal_lists(const struct leads *a, const struct leads *b)
{
    struct plan_report x, y;
    for (size_t i = 0; leads_each(a, &i, &x);) {
        assert_non_null(leads_get(b, x.partition_id, &y));
        assert_int_equal(x.term, y.term);
        assert_int_equal(x.leader, y.leader);
        assert_int_equal(x.keys, y.keys);
        assert_true(point_equal(&x.hi, &y.hi));
        assert_int_equal(x.config.count, y.config.count);
    }
}

static void test_only_changes(void **state)
{
    struct leads list, copy;
    struct leads_place place = {0};
    struct plan_report said;
    struct buf b = {0};
    leads_init(&list, 9, false);
    leads_init(&copy, 1, false);
    for (uint64_t i = 1; i <= 100; i++) put(&list, i, 1, true);
    leads_encode(&list, place, &b);
    assert_int_equal(follow(&copy, &place, &b), LEADS_ANEW);
    assert_true(leads_all_known(&list, place));
    assert_equal_lists(&list, &copy);

    assert_false(put(&list, 5, 1, true)); /* nothing new */
    put(&list, 5, 2, false);
    assert_false(leads_all_known(&list, place));
    buf_clear(&b);
    leads_encode(&list, place, &b);
    assert_true(b.n < 150); /* one of a hundred */
    assert_int_equal(follow(&copy, &place, &b), LEADS_MORE);
    assert_int_equal(follow(&copy, &place, &b), LEADS_NONE); /* a copy of the message */
    assert_int_equal(leads_get(&copy, 5, &said)->leader, 0);

    buf_clear(&b);
    leads_encode(&list, place, &b);
    assert_true(b.n <= 25);
    assert_int_equal(follow(&copy, &place, &b), LEADS_NONE);
    leads_deinit(&list);
    leads_deinit(&copy);
    buf_deinit(&b);
}

/* A node that started again leads nothing of what it led, until it says so. */
static void test_another_run(void **state)
{
    struct leads before, after, copy;
    struct leads_place place = {0};
    struct plan_report said;
    struct buf b = {0};
    leads_init(&before, 9, false);
    leads_init(&after, 10, false);
    leads_init(&copy, 1, false);
    put(&before, 1, 1, true);
    put(&before, 2, 1, true);
    put(&after, 2, 3, true);
    leads_encode(&before, place, &b);
    follow(&copy, &place, &b);
    buf_clear(&b);
    leads_encode(&after, (struct leads_place){10, 1}, &b); /* it believes that all is known */
    assert_int_equal(follow(&copy, &place, &b), LEADS_NONE);
    buf_clear(&b);
    leads_encode(&after, place, &b); /* it has heard otherwise */
    assert_int_equal(follow(&copy, &place, &b), LEADS_ANEW);
    assert_int_equal(leads_get(&copy, 1, &said)->leader, 0);
    assert_int_equal(leads_get(&copy, 2, &said)->term, 3);
    leads_deinit(&before);
    leads_deinit(&after);
    leads_deinit(&copy);
    buf_deinit(&b);
}

/* Messages are lost, repeated and late; answers too. The follower ends with the same list, in pieces of bounded size. */
static void test_bad_network(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(40, 200); seed++) {
        struct rng rng;
        struct leads list, copy;
        struct leads_place place = {0}, told = {0};
        struct buf kept[4] = {0};
        rng_init(&rng, seed);
        leads_init(&list, seed, false);
        leads_init(&copy, 1, false);
        for (unsigned step = 0; step < 400; step++) {
            unsigned burst = rng_below(&rng, 50) == 0 ? 2000 : (unsigned)rng_below(&rng, 3);
            for (unsigned i = 0; step < 300 && i < burst; i++)
                put(&list, rng_below(&rng, 3000), step, rng_below(&rng, 3) != 0);
            struct buf *b = &kept[rng_below(&rng, ARRAY_COUNT(kept))];
            buf_clear(b);
            told = leads_encode(&list, told, b);
            struct buf *arrives = &kept[rng_below(&rng, ARRAY_COUNT(kept))];
            if (step >= 300) arrives = b;
            if (arrives->n != 0) follow(&copy, &place, arrives);
            if (step >= 300 || rng_below(&rng, 2) == 0) told = place;
        }
        assert_true(leads_all_known(&list, place));
        assert_equal_lists(&list, &copy);
        for (size_t i = 0; i < ARRAY_COUNT(kept); i++) buf_deinit(&kept[i]);
        leads_deinit(&list);
        leads_deinit(&copy);
    }
}

static void test_malformed(void **state)
{
    struct leads list;
    struct buf b = {0};
    leads_init(&list, 9, false);
    put(&list, 1, 1, true);
    leads_encode(&list, (struct leads_place){0}, &b);
    for (size_t n = 0; n < b.n; n++) {
        struct reader r = reader_of(bytes_of(b.p, n));
        struct leads_reading reading;
        struct plan_report said;
        if (leads_begin(&r, (struct leads_place){0}, &reading) == LEADS_ANEW)
            while (leads_next(&r, &reading, &said)) continue;
        assert_true(r.failed);
    }
    leads_deinit(&list);
    buf_deinit(&b);
}

static void test_snapshot(void **state)
{
    struct leads l, snapshot;
    struct plan_report r;
    leads_init(&l, 1, false);
    for (uint64_t id = 1; id <= 4; id++) put(&l, id, 1, true);
    leads_snapshot_take(&l, &snapshot);
    put(&l, 1, 2, true);
    leads_lost(&l, 2);
    leads_remove(&l, 3);
    put(&l, 5, 1, true);
    leads_deinit(&l);
    for (uint64_t id = 1; id <= 4; id++) {
        assert_non_null(leads_get(&snapshot, id, &r));
        assert_int_equal(r.term, 1);
        assert_int_equal(r.leader, store_addr(NODE, 0));
    }
    assert_null(leads_get(&snapshot, 5, &r));
    leads_snapshot_release(&l, &snapshot);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_only_changes), cmocka_unit_test(test_another_run),
                                       cmocka_unit_test(test_bad_network), cmocka_unit_test(test_malformed),
                                       cmocka_unit_test(test_snapshot)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
