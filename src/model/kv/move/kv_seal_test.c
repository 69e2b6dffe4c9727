/* kv_seal_test.c - sealed keys: what is refused, and that the ops of a move may be repeated or late.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/move/kv_seal.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "model/kv/kv_test_util.h"

static const struct kv_seal counter = {{(const uint8_t *)"k", 1}, 1, KV_STRING, 7};
static const struct kv_seal set = {{(const uint8_t *)"k", 1}, 1, KV_TYPE_SET, 7};

static const char *seal(struct kv_bench *b, const struct kv_seal *s, uint64_t epoch)
{
    kv_build_seal(&b->body, s, epoch, 1000);
    const char *text = bench_run(b, KV_SEAL, 0);
    return b->result.p[0] == 'i' ? "sealed" : text;
}

static void unseal(struct kv_bench *b, const struct kv_seal *s, uint64_t epoch)
{
    kv_build_unseal(&b->body, s, epoch, 0);
    bench_run(b, KV_UNSEAL, 0);
    assert_int_equal(b->result.p[0], 'o');
}

static void take(struct kv_bench *b, const struct kv_seal *s, uint64_t count, struct bytes items)
{
    kv_build_sealed_take(&b->body, s, count, items);
    bench_run(b, KV_SEALED_TAKE, 0);
    assert_int_equal(b->result.p[0], 'o');
}

static void take_number(struct kv_bench *b, __int128 number)
{
    struct buf item = {0}, items = {0};
    kv_item_put_number(&item, number);
    buf_put_lp(&items, buf_view(&item));
    take(b, &counter, 1, buf_view(&items));
    buf_deinit(&item);
    buf_deinit(&items);
}

static void assert_has(const char *text, const char *part)
{
    if (strstr(text, part) == NULL) fail_msg("no '%s' in '%s'", part, text);
}

static void end(struct kv_bench *b)
{
    struct error err = {0};
    b->m.base.ts = b->ts;
    if (kv_check(&b->m.base, &err) != ST_OK) fail_msg("%s", err.text);
    assert_int_equal(b->m.counters.sealed, 0);
    bench_deinit(b);
}

/* Nothing of an op is executed, also where its other keys come first. */
static void test_ops_are_refused(void **state)
{
    struct kv_bench b;
    struct buf sub = {0};
    bench_init(&b, 0, SLOTS);
    bench_set(&b, "k", "5");
    assert_string_equal(seal(&b, &counter, 1), "sealed");
    bench_get(&b, "k");
    assert_int_equal(b.result.p[0], 'S');
    bench_del(&b, "k");
    assert_int_equal(b.result.p[0], 'S');
    kv_build_multi(&b.body, NULL, 0, 2);
    for (int i = 0; i < 2; i++) {
        buf_clear(&sub);
        kv_build_key_i64(&sub, bytes_str(i == 0 ? "{k}other" : "k"), 1);
        kv_build_multi_op(&b.body, KV_INCR, 0, buf_view(&sub));
    }
    bench_run(&b, KV_MULTI, 0);
    assert_int_equal(b.result.p[0], 'S');
    bench_get(&b, "{k}other");
    assert_int_equal(b.result.p[0], 'n');
    kv_build_flush(&b.body, 0, 100, (struct bytes){0});
    assert_has(bench_run(&b, KV_FLUSH, 0), "stopped at a salted key");
    unseal(&b, &counter, 2);
    assert_has(bench_get(&b, "k"), "5");
    buf_deinit(&sub);
    end(&b);
}

static void test_values_that_are_denied(void **state)
{
    struct kv_bench b;
    bench_init(&b, 0, SLOTS);
    bench_set(&b, "k", "");
    assert_has(seal(&b, &counter, 1), "DENIED its value is not an integer");
    assert_has(seal(&b, &set, 1), "DENIED it is a string, not a set");
    bench_set_until(&b, "k", "1", 5000000);
    assert_has(seal(&b, &counter, 1), "DENIED it has a time to live");
    bench_del(&b, "k");
    bench_sadd_many(&b, "k", 1001, 8);
    assert_has(seal(&b, &set, 1), "DENIED it has 1001 elements");
    end(&b);
}

static void test_late_ops_do_nothing(void **state)
{
    struct kv_bench b;
    struct kv_seal later = counter, elsewhere = counter;
    later.seal++;
    elsewhere.rows++;
    bench_init(&b, 0, SLOTS);
    assert_has(seal(&b, &elsewhere, 10), "STALE");
    assert_string_equal(seal(&b, &counter, 10), "sealed");
    take_number(&b, 41);
    assert_string_equal(seal(&b, &counter, 10), "sealed"); /* it keeps what it has taken */
    unseal(&b, &counter, 11);
    assert_has(seal(&b, &counter, 10), "STALE");
    take_number(&b, 1);
    assert_has(bench_get(&b, "k"), "41");
    assert_string_equal(seal(&b, &later, 12), "sealed");
    take_number(&b, 1);
    unseal(&b, &counter, 11);
    bench_get(&b, "k");
    assert_int_equal(b.result.p[0], 'S');
    unseal(&b, &later, 13);
    assert_has(bench_get(&b, "k"), "41");
    end(&b);
}

/* Whatever the key has; and the ops of the move that had sealed it do nothing any more. */
static void test_a_seal_that_discards(void **state)
{
    struct kv_seal later = counter;
    later.seal++;
    for (int sealed = 0; sealed < 2; sealed++) {
        struct kv_bench b;
        bench_init(&b, 0, SLOTS);
        if (sealed) bench_sadd_many(&b, "k", 50, 8);
        else bench_set_until(&b, "k", "text", 5000000);
        if (sealed) seal(&b, &set, 1);
        kv_build_seal(&b.body, &later, 2, KV_SEAL_DISCARDS);
        bench_run(&b, KV_SEAL, 0);
        take_number(&b, 41);
        unseal(&b, &counter, 1);
        bench_get(&b, "k");
        assert_int_equal(b.result.p[0], 'S');
        unseal(&b, &later, 3);
        assert_int_equal(b.m.counters.keys, 0);
        end(&b);
    }
}

static void test_no_value_and_large_sums(void **state)
{
    struct kv_bench b;
    bench_init(&b, 0, SLOTS);
    bench_set(&b, "k", "5");
    seal(&b, &counter, 1);
    take(&b, &counter, 0, (struct bytes){0});
    unseal(&b, &counter, 1);
    assert_int_equal(b.m.counters.keys, 0);
    seal(&b, &counter, 1);
    take_number(&b, (__int128)INT64_MIN * 2);
    unseal(&b, &counter, 1);
    assert_has(bench_get(&b, "k"), "-18446744073709551616");
    end(&b);
}

/* In pages, each taken twice, by a key that had other members. */
static void test_a_set_moves(void **state)
{
    struct kv_bench from, to;
    struct buf cursor = {0}, items = {0};
    unsigned pages = 0;
    bench_init(&from, 0, SLOTS);
    bench_init(&to, 0, SLOTS);
    bench_sadd_many(&from, "k", 300, 8);
    bench_sadd_many(&to, "k", 50, 9);
    seal(&from, &set, 1);
    seal(&to, &set, 1);
    do {
        struct result pair, next, list, item;
        kv_build_sealed_give(&from.body, &set, 500, buf_view(&cursor));
        bench_run(&from, KV_SEALED_GIVE, OP_READ);
        struct reader r = reader_of(buf_view(&from.result));
        assert_true(result_next(&r, &pair) && result_next(&r, &next) && result_next(&r, &list));
        buf_clear(&items);
        while (result_next(&r, &item)) buf_put_lp(&items, item.bytes);
        for (int i = 0; i < 2; i++) take(&to, &set, list.count, buf_view(&items));
        buf_clear(&cursor);
        buf_put_bytes(&cursor, next.bytes);
        pages++;
    } while (cursor.n != 0);
    assert_true(pages > 5);
    unseal(&from, &set, 1);
    unseal(&to, &set, 1);
    assert_string_equal(bench_key_op(&to, KV_SMEMBERS, OP_READ, "k"), bench_key_op(&from, KV_SMEMBERS, OP_READ, "k"));
    buf_deinit(&cursor);
    buf_deinit(&items);
    end(&from);
    end(&to);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_ops_are_refused),      cmocka_unit_test(test_values_that_are_denied),
        cmocka_unit_test(test_late_ops_do_nothing),  cmocka_unit_test(test_no_value_and_large_sums),
        cmocka_unit_test(test_a_seal_that_discards), cmocka_unit_test(test_a_set_moves)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
