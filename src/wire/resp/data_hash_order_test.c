/* data_hash_order_test.c - the op that creates a hash decides whether it keeps its order, and every op works on both kinds.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "model/kv/kv_check.h"
#include "model/kv/types/kv_hash.h"
#include "wire/resp/data_test_util.h"

static struct data d;
static struct buf result;

static void run_words(bool orders_hashes, const struct bytes *argv, size_t argc)
{
    struct buf body = {0};
    struct command_op op = {.body = &body, .orders_hashes = orders_hashes};
    struct error err = {0};
    buf_clear(&result);
    assert_true(data_build(&d, argv, argc, &op, &result));
    assert_int_equal(data_op(&d, op.opcode, op.flags, buf_view(&body), &result), ST_OK);
    assert_int_not_equal(result.p[0], 'e');
    d.view.base.ts = d.clock.last;
    if (kv_check(&d.view.base, &err) != ST_OK) fail_msg("%s", err.text);
    buf_deinit(&body);
}

/* Returns the strings of the answer, joined. */
static const char *run(bool orders_hashes, const char *line)
{
    static char joined[256];
    struct bytes argv[32];
    size_t argc = 0, size = 0;
    for (; *line != 0; line += argv[argc++].n, line += *line == ' ') argv[argc] = bytes_of(line, strcspn(line, " "));
    run_words(orders_hashes, argv, argc);
    struct result part;
    for (struct reader in = reader_of(buf_view(&result)); result_next(&in, &part);) {
        if (part.tag != 'b') continue;
        assert_true(size + part.bytes.n < sizeof joined);
        memcpy(joined + size, part.bytes.p, part.bytes.n);
        size += part.bytes.n;
    }
    joined[size] = 0;
    return joined;
}

static int set_up(void **state)
{
    data_init(&d, 1000000);
    return 0;
}

static int tear_down(void **state)
{
    data_deinit(&d);
    buf_deinit(&result);
    return 0;
}

static void test_an_old_op_keeps_its_effect(void **state)
{
    char hash_order[16];
    run(false, "HSET old a 1 b 2 c 3 d 4 e 5 f 6");
    snprintf(hash_order, sizeof hash_order, "%s", run(true, "HKEYS old"));
    assert_string_not_equal(hash_order, "abcdef");
    run(true, "HDEL old a b c");
    run(true, "HSET old c 3 b 2");
    run(true, "HINCRBY old a 1");
    assert_string_equal(run(true, "HKEYS old"), hash_order);
    assert_string_equal(run(true, "HMGET old a b c d e f"), "123456");
}

/* A router may learn late that the cluster's version has risen. */
static void test_an_old_op_keeps_the_order(void **state)
{
    run(true, "HSET new a 1 b 2");
    run(false, "HSET new c 3 d 4 a 5");
    run(false, "HINCRBY new e 6");
    run(false, "HSETEX new FIELDS 1 f 7");
    assert_string_equal(run(false, "HGETALL new"), "a5b2c3d4e6f7");
}

static void test_an_expired_field_comes_last(void **state)
{
    run(true, "HSETEX h PX 10 FIELDS 2 a 1 b 2");
    run(true, "HSET h c 3 d 4 e 5");
    run(true, "HPEXPIRE h 1000 FIELDS 1 d");
    assert_string_equal(run(true, "HKEYS h"), "abcde");
    d.now_ms += 10;
    run(true, "HSET h a 6 d 7");
    assert_string_equal(run(true, "HGETALL h"), "c3d7e5a6");
    assert_string_equal(run(true, "HSCAN h 0 COUNT 1"), "0c3d7e5a6");
}

static void test_a_large_value_has_no_position(void **state)
{
    static uint8_t large[HASH_ORDERED_BYTES_MAX + 2];
    struct result value;
    memset(large, 0x80, sizeof large);
    for (size_t size = HASH_ORDERED_BYTES_MAX - 1; size <= sizeof large; size++) {
        run(true, "DEL h");
        run(true, "HSET h a 1 b 2 c 3");
        run_words(true, (struct bytes[]){BYTES_LIT("HSET"), BYTES_LIT("h"), BYTES_LIT("a"), {large, size}}, 4);
        run_words(true, (struct bytes[]){BYTES_LIT("HGET"), BYTES_LIT("h"), BYTES_LIT("a")}, 3);
        struct reader in = reader_of(buf_view(&result));
        assert_true(result_next(&in, &value) && bytes_equal(value.bytes, bytes_of(large, size)));
        assert_int_equal(strlen(run(true, "HKEYS h")), 3);
        run(true, "HSET h a 4");
        assert_string_equal(run(true, "HVALS h"), size > HASH_ORDERED_BYTES_MAX ? "234" : "423");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_an_old_op_keeps_its_effect, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_an_old_op_keeps_the_order, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_an_expired_field_comes_last, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_large_value_has_no_position, set_up, tear_down)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
