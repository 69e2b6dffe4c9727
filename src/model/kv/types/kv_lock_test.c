/* kv_lock_test.c - locks, tokens, and what IF makes depend on them.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "model/kv/kv_test_util.h"

/* The new holder's token; 0: it did not get the lock. */
static uint64_t lock(struct kv_bench *b, const char *key, uint32_t limit, const char *value)
{
    kv_build_lock(&b->body, bytes_str(key), 10000, limit, bytes_str(value));
    const char *text = bench_run(b, KV_LOCK, 0);
    return text[0] == '"' ? strtoull(text + 1, NULL, 10) : 0;
}

static const char *with_token(struct kv_bench *b, uint16_t opcode, uint8_t flags, const char *key, uint64_t token)
{
    kv_build_key_u64(&b->body, bytes_str(key), token);
    return bench_run(b, opcode, flags);
}

static void put_if(struct buf *body, const char *key, enum kv_test test, struct bytes operand)
{
    kv_build_if(body, bytes_str(key), test, operand);
}

static void put_if_token(struct buf *body, const char *key, enum kv_test test, uint64_t token)
{
    uint8_t number[8];
    put_u64(number, token);
    put_if(body, key, test, bytes_of(number, sizeof number));
}

static void put_set(struct buf *body, const char *key, const char *value)
{
    kv_build_set(body, bytes_str(key), 0, (struct kv_when){0}, bytes_str(value));
}

/* SET behind a condition on a token. */
static const char *fenced_set(struct kv_bench *b, const char *key, enum kv_test test, uint64_t token, const char *value)
{
    struct buf set = {0};
    put_set(&set, "{t}data", value);
    put_if_token(&b->body, key, test, token);
    kv_build_then(&b->body, KV_SET, 0, buf_view(&set));
    buf_deinit(&set);
    return bench_run(b, KV_IF_THEN, 0);
}

#define UNMET "-UNMET not executed: what IF asks for is not so"

static void check_rows(struct kv_bench *b)
{
    struct error err = {0};
    b->m.base.ts = b->ts;
    if (kv_check(&b->m.base, &err) != ST_OK) fail_msg("%s", err.text);
}

static void test_one_holder(void **state)
{
    struct kv_bench b;
    bench_init(&b, 0, SLOTS);
    uint64_t first = lock(&b, "{t}lock", 1, "ada");
    assert_int_not_equal(first, 0);
    assert_int_equal(lock(&b, "{t}lock", 1, "ben"), 0);
    bench_to_ms(&b, 900000000); /* no clock ends it */
    assert_int_equal(lock(&b, "{t}lock", 1, "ben"), 0);
    assert_string_equal(fenced_set(&b, "{t}lock", KV_TEST_HELD, first, "1"), "OK");
    assert_string_equal(with_token(&b, KV_UNLOCK, 0, "{t}lock", first + 1), "0");
    assert_string_equal(with_token(&b, KV_UNLOCK, 0, "{t}lock", first), "1");
    assert_string_equal(with_token(&b, KV_UNLOCK, 0, "{t}lock", first), "0");
    assert_string_equal(fenced_set(&b, "{t}lock", KV_TEST_HELD, first, "2"), UNMET);
    uint64_t second = lock(&b, "{t}lock", 1, "ben");
    assert_true(second > first); /* though the key was gone in between */
    assert_string_equal(fenced_set(&b, "{t}lock", KV_TEST_HELD, first, "3"), UNMET);
    assert_string_equal(fenced_set(&b, "{t}lock", KV_TEST_HELD, second, "4"), "OK");
    assert_string_equal(bench_get(&b, "{t}data"), "\"4\"");
    check_rows(&b);
    bench_deinit(&b);
}

static void test_several_holders(void **state)
{
    struct kv_bench b;
    bench_init(&b, 0, SLOTS);
    uint64_t one = lock(&b, "s", 2, "1"), two = lock(&b, "s", 2, "2");
    assert_true(two > one && one != 0);
    assert_int_equal(lock(&b, "s", 2, "3"), 0);
    assert_int_not_equal(lock(&b, "s", 3, "3"), 0);
    assert_string_equal(with_token(&b, KV_UNLOCK, 0, "s", one), "1");
    assert_int_equal(lock(&b, "s", 2, "4"), 0);
    assert_string_equal(with_token(&b, KV_UNLOCK, 0, "s", two), "1");
    assert_int_not_equal(lock(&b, "s", 2, "4"), 0);
    kv_build_lock(&b.body, BYTES_LIT("s"), 10000, 2, (struct bytes){0});
    assert_string_equal(bench_run(&b, KV_LOCK_FREE, OP_READ), "nil");
    kv_build_lock(&b.body, BYTES_LIT("s"), 10000, 3, (struct bytes){0});
    assert_string_equal(bench_run(&b, KV_LOCK_FREE, OP_READ), "1");
    check_rows(&b);
    bench_deinit(&b);
}

/* What other commands make of a lock. */
static void test_as_a_key(void **state)
{
    struct kv_bench b;
    bench_init(&b, 0, SLOTS);
    lock(&b, "{t}lock", 1, "");
    assert_string_equal(bench_get(&b, "{t}lock"), "-WRONGTYPE Operation against a key holding the wrong kind of value");
    assert_string_equal(bench_key_op(&b, KV_TYPE, OP_READ, "{t}lock"), "+lock");
    kv_build_key_u8(&b.body, BYTES_LIT("{t}lock"), KV_TTL_MS);
    assert_string_equal(bench_run(&b, KV_TTL, OP_READ), "-1");
    kv_build_two(&b.body, BYTES_LIT("{t}lock"), BYTES_LIT("{t}other"));
    assert_int_equal(bench_run(&b, KV_RENAME, 0)[0], '-');
    kv_build_copy(&b.body, BYTES_LIT("{t}lock"), BYTES_LIT("{t}other"), true);
    assert_int_equal(bench_run(&b, KV_COPY, 0)[0], '-');
    kv_build_expire(&b.body, BYTES_LIT("{t}lock"), 0, (struct kv_when){KV_WHEN_RELATIVE, 1});
    assert_int_equal(bench_run(&b, KV_EXPIRE, 0)[0], '-');
    bench_set(&b, "{t}data", "x");
    assert_int_equal(lock(&b, "{t}data", 1, ""), 0);
    assert_string_equal(bench_set(&b, "{t}lock", "gone"), "OK"); /* as Redis overwrites anything */
    check_rows(&b);
    bench_deinit(&b);
}

static void test_fence(void **state)
{
    struct kv_bench b;
    bench_init(&b, 0, SLOTS);
    assert_string_equal(fenced_set(&b, "{t}f", KV_TEST_FENCE, 7, "7"), "OK");
    assert_string_equal(fenced_set(&b, "{t}f", KV_TEST_FENCE, 7, "7 again"), "OK");
    assert_string_equal(fenced_set(&b, "{t}f", KV_TEST_FENCE, 6, "6"), UNMET);
    assert_string_equal(fenced_set(&b, "{t}f", KV_TEST_FENCE, 9, "9"), "OK");
    assert_string_equal(bench_get(&b, "{t}f"), "\"9\"");
    assert_string_equal(bench_get(&b, "{t}data"), "\"9\"");
    bench_set(&b, "{t}f", "no number");
    assert_string_equal(fenced_set(&b, "{t}f", KV_TEST_FENCE, 10, "10"), UNMET);
    bench_deinit(&b);
}

/* A transaction: IF key VALUE value, then SET data, or else INCRBYFLOAT data; plain: without the latter. */
static const char *transaction(struct kv_bench *b, const char *key, const char *value, bool otherwise, bool evaluate)
{
    struct buf condition = {0}, set = {0}, incr = {0};
    put_if(&condition, key, KV_TEST_VALUE, bytes_str(value));
    put_set(&set, "{t}data", "1");
    kv_build_key_rest(&incr, BYTES_LIT("{t}data"), BYTES_LIT("0.5"));
    kv_build_multi(&b->body, NULL, 0, 2 + (otherwise ? 2 : 0));
    kv_build_multi_op(&b->body, KV_IF, 0, buf_view(&condition));
    kv_build_multi_op(&b->body, KV_SET, 0, buf_view(&set));
    if (otherwise) {
        kv_build_multi_op(&b->body, KV_ELSE, 0, (struct bytes){0});
        if (evaluate) kv_build_multi_op(&b->body, KV_INCR_FLOAT, OP_EVALUATE, buf_view(&incr));
        else kv_build_multi_op(&b->body, KV_GET, OP_READ, BYTES_LIT("{t}data"));
    }
    buf_deinit(&condition);
    buf_deinit(&set);
    buf_deinit(&incr);
    return bench_run(b, KV_MULTI, evaluate ? OP_EVALUATE : 0);
}

static void test_branches(void **state)
{
    struct kv_bench b;
    bench_init(&b, 0, SLOTS);
    bench_set(&b, "{t}k", "yes");
    for (int evaluate = 0; evaluate < 2; evaluate++) {
        bench_set(&b, "{t}data", "5");
        assert_string_equal(transaction(&b, "{t}k", "no", false, evaluate), "nil-array");
        assert_string_equal(bench_get(&b, "{t}data"), "\"5\"");
        assert_string_equal(transaction(&b, "{t}k", "no", true, evaluate),
                            evaluate ? "[0 nil 1 \"5.5\"]" : "[0 nil 1 \"5\"]");
        assert_string_equal(transaction(&b, "{t}k", "yes", true, evaluate), "[1 OK 0 nil]");
        assert_string_equal(bench_get(&b, "{t}data"), "\"1\"");
    }
    check_rows(&b);
    bench_deinit(&b);
}

static void test_values(void **state)
{
    struct kv_bench b;
    struct buf value = {0};
    bench_init(&b, 0, SLOTS);
    bench_set_long(&b, "{t}k", 100000);
    memset(buf_extend(&value, 100000), 'x', 100000);
    put_if(&b.body, "{t}k", KV_TEST_VALUE, buf_view(&value));
    assert_string_equal(bench_run(&b, KV_IF, 0), "1");
    value.p[99999] = 'y';
    put_if(&b.body, "{t}k", KV_TEST_VALUE, buf_view(&value));
    assert_string_equal(bench_run(&b, KV_IF, 0), "0");
    put_if(&b.body, "{t}absent", KV_TEST_VALUE, (struct bytes){0}); /* is not the empty string */
    assert_string_equal(bench_run(&b, KV_IF, 0), "0");
    put_if(&b.body, "{t}absent", KV_TEST_ABSENT, (struct bytes){0});
    assert_string_equal(bench_run(&b, KV_IF, 0), "1");
    put_if(&b.body, "{t}k", KV_TEST_EXISTS, (struct bytes){0});
    assert_string_equal(bench_run(&b, KV_IF, 0), "1");
    buf_deinit(&value);
    bench_deinit(&b);
}

/* Float arithmetic is computed by the leader; what it comes to stands behind the same condition. */
static void test_evaluated(void **state)
{
    struct kv_bench b;
    struct buf incr = {0};
    bench_init(&b, 0, SLOTS);
    kv_build_key_rest(&incr, BYTES_LIT("{t}n"), BYTES_LIT("1.5"));
    for (uint64_t token = 7; token >= 6; token--) {
        put_if_token(&b.body, "{t}f", KV_TEST_FENCE, token);
        kv_build_then(&b.body, KV_INCR_FLOAT, OP_EVALUATE, buf_view(&incr));
        assert_string_equal(bench_run(&b, KV_IF_THEN, OP_EVALUATE), token == 7 ? "\"1.5\"" : UNMET);
    }
    assert_string_equal(bench_get(&b, "{t}f"), "\"7\"");
    assert_string_equal(bench_get(&b, "{t}n"), "\"1.5\"");
    buf_deinit(&incr);
    bench_deinit(&b);
}

/* ---- who is told ---- */

struct told {
    unsigned n, of[3];
};

static bool on_held(void *ctx, struct bytes key, uint64_t token, uint64_t ttl_ms, enum op_held what)
{
    struct told *t = ctx;
    assert_int_equal(ttl_ms, 10000);
    t->n++;
    t->of[what]++;
    return true;
}

static void find_all(struct kv_bench *b, uint32_t at_once, unsigned want)
{
    struct told told = {0};
    struct buf from = {0};
    b->m.base.held = on_held;
    b->m.base.held_ctx = &told;
    do {
        struct result next;
        buf_put_lp(&b->body, buf_view(&from));
        buf_put_u32(&b->body, at_once);
        bench_run(b, KV_LOCK_FIND, OP_READ);
        assert_int_equal(b->status, ST_OK);
        struct reader r = reader_of(buf_view(&b->result));
        assert_true(result_next(&r, &next) && next.tag == 'b');
        buf_clear(&from);
        buf_put_bytes(&from, next.bytes);
    } while (from.n != 0);
    assert_int_equal(told.of[HELD_FOUND], want);
    buf_deinit(&from);
    b->m.base.held = NULL;
}

static void test_found(void **state)
{
    for (int ordered = 0; ordered < 2; ordered++) {
        struct kv_bench b;
        bench_init(&b, 0, SLOTS);
        if (ordered) {
            memory_view_deinit(&b.m);
            memory_view_init_by(&b.m, 1, (struct partitioner){.kind = ORDERED});
        }
        for (unsigned i = 0; i < 300; i++) {
            char key[32];
            snprintf(key, sizeof key, i % 3 == 0 ? "{same}%u" : "k%u", i);
            if (i % 2 == 0) lock(&b, key, 1, "");
            else bench_set_until(&b, key, "x", i % 4 == 1 ? 2000000 : 3000000);
        }
        lock(&b, "{same}0", 2, "");
        find_all(&b, 1, 151);
        find_all(&b, 7, 151);
        find_all(&b, 1000, 151);
        bench_deinit(&b);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_one_holder), cmocka_unit_test(test_several_holders),
                                       cmocka_unit_test(test_as_a_key),   cmocka_unit_test(test_fence),
                                       cmocka_unit_test(test_branches),   cmocka_unit_test(test_values),
                                       cmocka_unit_test(test_evaluated),  cmocka_unit_test(test_found)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
