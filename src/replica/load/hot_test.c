/* hot_test.c - hot keys are found among many, told apart, and forgotten again.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/load/hot.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/status.h"
#include "model/kv/kv_build.h"

#define BEGIN (1000 * NS_PER_S)

static void ask(struct hot *h, uint64_t now, uint32_t table, const char *key)
{
    struct op op = {.semantics = OP_SEMANTICS, .opcode = KV_GET, .flags = OP_READ, .body = bytes_str(key)};
    if (hot_due(h)) hot_sample(h, now, table, (struct partitioner){0}, &op);
}

static void change(struct hot *h, uint64_t now, uint32_t table, const char *key)
{
    struct buf body = {0};
    kv_build_key_i64(&body, bytes_str(key), 1);
    struct op op = {.semantics = OP_SEMANTICS, .opcode = KV_INCR, .body = buf_view(&body)};
    if (hot_due(h)) hot_sample(h, now, table, (struct partitioner){0}, &op);
    buf_deinit(&body);
}

static bool is_key(const struct hot_rate *r, const char *key)
{
    return bytes_equal(bytes_of(r->key.key, MIN(r->key.key_n, HOT_KEY_KEPT)), bytes_str(key));
}

static void test_few_requests_are_all_counted(void **state)
{
    struct hot h;
    struct hot_rate out[HOT_KEYS];
    hot_init(&h, 1);
    assert_int_equal(hot_keys(&h, BEGIN, false, out), 0);
    for (unsigned i = 0; i < 30; i++) ask(&h, BEGIN + i * NS_PER_MS, 1, i % 3 == 0 ? "a" : "b");
    for (unsigned i = 0; i < 5; i++) change(&h, BEGIN + 40 * NS_PER_MS, 1, "a");
    ask(&h, BEGIN + 50 * NS_PER_MS, 2, "b"); /* of another table: another key */
    assert_int_equal(hot_keys(&h, BEGIN + NS_PER_S, false, out), 3);
    assert_true(is_key(&out[0], "b") && out[0].per_s == 20 && out[0].key.table == 1);
    assert_int_equal(out[0].key.at.slot, key_slot(BYTES_LIT("b")));
    assert_true(is_key(&out[1], "a") && out[1].per_s == 10);
    assert_true(is_key(&out[2], "b") && out[2].per_s == 1 && out[2].key.table == 2);
    assert_int_equal(hot_keys(&h, BEGIN + NS_PER_S, true, out), 1);
    assert_true(is_key(&out[0], "a") && out[0].per_s == 5);
    assert_int_equal(load_slots_peek(&h.slots, BEGIN + NS_PER_S, 1)[key_slot(BYTES_LIT("a"))],
                     (10 + 5 * LOAD_WRITE_COST) * LOAD_SLOT_UNIT);
    hot_deinit(&h);
}

/* 200,000 requests a second, 2 % of them for one key and the others for a million: after a second it is named, its rate is right
 * within a fifth, and only some thousand requests were looked at. Ten seconds after it has cooled down it is not the first. */
static void test_planted_key(void **state)
{
    struct hot h;
    struct rng rng;
    struct hot_rate out[HOT_KEYS];
    uint64_t now = BEGIN;
    unsigned looked = 0;
    char key[32];
    hot_init(&h, 1);
    rng_init(&rng, 7);
    for (unsigned i = 0; i < 4000000; i++, now += 5 * NS_PER_US) {
        const char *hot = i < 1000000 ? "first" : "second";
        bool planted = rng_chance(&rng, 50);
        if (!planted) snprintf(key, sizeof key, "key:%u", (unsigned)rng_below(&rng, 1000000));
        looked += h.left == 1;
        ask(&h, now, 1, planted ? hot : key);
        if (i != 200000 && i != 999999 && i != 3999999) continue;
        assert_true(hot_keys(&h, now, false, out) > 0);
        assert_true(is_key(&out[0], hot));
        if (i != 3999999) assert_in_range(out[0].per_s, 3200, 4800);
    }
    assert_in_range(looked, 20000, 200000); /* in 20 seconds */
    hot_deinit(&h);
}

/* Two long keys that begin alike stay two. */
static void test_long_keys(void **state)
{
    struct hot h;
    struct hot_rate out[HOT_KEYS];
    char a[1001], b[1001];
    memset(a, 'x', 1000);
    memset(b, 'x', 1000);
    a[999] = 'a', b[999] = 'b', a[1000] = b[1000] = 0;
    hot_init(&h, 1);
    for (unsigned i = 0; i < 150; i++) ask(&h, BEGIN, 1, i % 3 == 0 ? a : b);
    assert_int_equal(hot_keys(&h, BEGIN, false, out), 2);
    assert_int_equal(out[0].per_s, 100);
    assert_int_equal(out[0].key.key_n, 1000);
    assert_true(out[0].key.hash != out[1].key.hash);
    hot_deinit(&h);
}

static void test_forgotten(void **state)
{
    struct hot h;
    struct hot_rate out[HOT_KEYS];
    hot_init(&h, 1);
    for (unsigned i = 0; i < 1000; i++) ask(&h, BEGIN, 1, "a");
    assert_int_equal(hot_keys(&h, BEGIN + 1000 * NS_PER_S, false, out), 0);
    ask(&h, BEGIN + 1000 * NS_PER_S, 1, "");
    assert_int_equal(hot_keys(&h, BEGIN + 1000 * NS_PER_S, false, out), 1);
    assert_true(is_key(&out[0], ""));
    hot_deinit(&h);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_few_requests_are_all_counted),
        cmocka_unit_test(test_planted_key),
        cmocka_unit_test(test_long_keys),
        cmocka_unit_test(test_forgotten),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
