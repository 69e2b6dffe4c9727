/* kv_bundle_test.c - ops on a few keys that are one value.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/multi/kv_bundle.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "model/kv/kv_build.h"
#include "model/result_text_test_util.h"

static struct bundle {
    struct buf value, body, text;
    bool changed;
} b;

static void reset(void)
{
    buf_deinit(&b.value);
    buf_deinit(&b.body);
    buf_deinit(&b.text);
    b = (struct bundle){0};
}

/* Runs b.body; the result as text. */
static const char *run(uint16_t opcode, uint8_t flags, uint64_t at_ms)
{
    struct buf next = {0}, result = {0};
    const struct op op = {.semantics = OP_SEMANTICS, .opcode = opcode, .flags = flags, .body = buf_view(&b.body)};
    buf_clear(&b.text);
    assert_int_equal(kv_bundle_run(buf_view(&b.value), &op, hlc_from_ms(at_ms), &next, &result, &b.changed), ST_OK);
    struct reader r = reader_of(buf_view(&result));
    assert_true(result_text(&b.text, &r) && reader_done(&r));
    buf_put_u8(&b.text, 0);
    buf_clear(&b.body);
    buf_deinit(&result);
    if (b.changed) {
        buf_deinit(&b.value);
        b.value = next;
    } else {
        assert_int_equal(next.n, 0);
    }
    return (const char *)b.text.p;
}

static const char *get(const char *key, uint64_t at_ms)
{
    kv_build_key(&b.body, bytes_str(key));
    return run(KV_GET, OP_READ, at_ms);
}

static const char *set(const char *key, uint8_t flags, struct kv_when when, const char *value, uint64_t at_ms)
{
    kv_build_set(&b.body, bytes_str(key), flags, when, bytes_str(value));
    return run(KV_SET, 0, at_ms);
}

static void test_conditions(void **state)
{
    const struct kv_when never = {0};
    assert_string_equal(get("{k}a", 1000), "nil");
    assert_false(b.changed);
    assert_string_equal(set("{k}a", KV_SET_NX, never, "1", 1000), "OK");
    assert_true(b.changed);
    assert_string_equal(set("{k}a", KV_SET_NX, never, "2", 1000), "nil");
    assert_false(b.changed);
    kv_build_set_ifeq(&b.body, BYTES_LIT("{k}a"), 0, never, BYTES_LIT("2"), BYTES_LIT("3"));
    assert_string_equal(run(KV_SET, 0, 1000), "nil");
    assert_false(b.changed);
    kv_build_set_ifeq(&b.body, BYTES_LIT("{k}a"), 0, never, BYTES_LIT("1"), BYTES_LIT("1"));
    assert_string_equal(run(KV_SET, 0, 1000), "OK");
    assert_true(b.changed);
    assert_string_equal(set("{k}b", 0, never, "2", 900), "OK"); /* a clock that is behind */
    assert_string_equal(get("{k}a", 800), "\"1\"");
    assert_string_equal(get("{k}b", 800), "\"2\"");
    reset();
}

/* Who sees that a key has expired has it deleted: so nobody whose clock is behind sees it after that. */
static void test_expiry(void **state)
{
    const struct kv_when soon = {KV_WHEN_RELATIVE, 500};
    assert_string_equal(set("k", 0, soon, "1", 1000), "OK");
    assert_string_equal(get("k", 1400), "\"1\"");
    assert_false(b.changed);
    assert_string_equal(get("k", 1600), "nil");
    assert_true(b.changed);
    assert_string_equal(get("k", 1400), "nil");
    size_t empty = b.value.n;
    for (uint64_t i = 0; i < 100; i++) { /* writes sweep what expired */
        char key[20];
        snprintf(key, sizeof key, "{k}%d", (int)i);
        assert_string_equal(set(key, 0, soon, "1", 10000 + 1000 * i), "OK");
    }
    assert_true(b.value.n < empty + 100);
    reset();
}

/* Nothing is left of a collection that was overwritten. */
static void test_garbage(void **state)
{
    const struct bytes pair[2] = {BYTES_LIT("field"), BYTES_LIT("value")};
    kv_build_hset(&b.body, BYTES_LIT("k"), pair, 1);
    assert_string_equal(run(KV_HSET, 0, 1000), "1");
    size_t with = b.value.n;
    kv_build_key(&b.body, BYTES_LIT("k"));
    assert_string_equal(run(KV_GETDEL, 0, 1000), "-WRONGTYPE Operation against a key holding the wrong kind of value");
    assert_string_equal(set("k", 0, (struct kv_when){0}, "1", 1000), "OK");
    assert_true(b.value.n < with);
    reset();
}

static void test_bounds(void **state)
{
    static char large[KV_BUNDLE_MAX];
    memset(large, 'x', sizeof large - 1);
    assert_string_equal(set("k", 0, (struct kv_when){0}, large, 1000),
                        "-ERR not executed: keys that lie together have at most 1 MiB in this table");
    assert_false(b.changed);
    struct buf next = {0}, result = {0};
    const struct op op = {.semantics = OP_SEMANTICS, .opcode = KV_GET, .flags = OP_READ, .body = BYTES_LIT("k")};
    assert_int_equal(kv_bundle_run(BYTES_LIT("what"), &op, 1, &next, &result, &b.changed), ST_CORRUPT);
    assert_int_equal(result.n, 0);
    reset();
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_conditions), cmocka_unit_test(test_expiry),
                                       cmocka_unit_test(test_garbage), cmocka_unit_test(test_bounds)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
