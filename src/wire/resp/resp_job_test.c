/* resp_job_test.c - commands that take several requests: over slots, over all partitions, in parts, and WAIT.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "wire/resp/resp_bed_test_util.h"
#include "wire/resp/resp_cursor.h"

static void test_fanout_and_all(void **state)
{
    for (int read_now = 0; read_now < 2; read_now++) {
        struct bed b;
        bed_init(&b, 4);
        bed_open(&b);
        b.gate.read_now = read_now;
        struct fake_stream *s = client_new(&b);
        ask_all(&b, s, "mset a 1 b 2 c 3 a 4 {a}x 5\r\n", "+OK\r\n");
        ask_all(&b, s, "mget c a nokey b a\r\n", "*5\r\n$1\r\n3\r\n$1\r\n4\r\n$-1\r\n$1\r\n2\r\n$1\r\n4\r\n");
        ask_all(&b, s, "mset a 1 b\r\n", "-ERR wrong number of arguments for 'mset' command\r\n");
        ask_all(&b, s, "msetnx a 1 b 2\r\n", "-CROSSSLOT Keys in request don't hash to the same slot\r\n");
        ask_all(&b, s, "exists a b c a nokey\r\n", ":4\r\n");
        ask_all(&b, s, "dbsize\r\n", ":4\r\n");
        ask_all(&b, s, "cluster countkeysinslot 15495\r\n", ":2\r\n"); /* a, {a}x */
        ask_all(&b, s, "cluster getkeysinslot 15495 1\r\n", "*1\r\n$1\r\na\r\n");
        say(s, "keys *\r\n");
        settle_all(&b);
        assert_memory_equal(s->sent.p, "*4\r\n", 4);
        buf_clear(&s->sent);
        say(s, "randomkey\r\n");
        settle_all(&b);
        assert_memory_equal(s->sent.p, "$", 1);
        assert_true(memcmp(s->sent.p, "$-1", 3) != 0);
        buf_clear(&s->sent);
        ask_all(&b, s, "del a b c c nokey\r\n", ":3\r\n");
        ask_all(&b, s, "dbsize\r\n", ":1\r\n");
        ask_all(&b, s, "flushall\r\n", "+OK\r\n");
        ask_all(&b, s, "dbsize\r\nkeys *\r\nrandomkey\r\n", ":0\r\n*0\r\n$-1\r\n");
        bed_close(&b);
        fake_stream_free(s);
    }
}

/* Following SCAN's cursor finds every key once. */
static void test_scan(void **state)
{
    struct bed b;
    bed_init(&b, 4);
    bed_open(&b);
    struct fake_stream *s = client_new(&b);
    for (int i = 0; i < 100; i++) {
        char text[64];
        snprintf(text, sizeof text, "set key:%d x\r\n", i);
        ask_all(&b, s, text, "+OK\r\n");
    }
    bool seen[100] = {0};
    uint64_t cursor = 0;
    int pages = 0, found = 0;
    do {
        char text[64];
        snprintf(text, sizeof text, "scan %llu\r\n", (unsigned long long)cursor);
        say(s, text);
        settle_all(&b);
        buf_put_u8(&s->sent, 0);
        char *at = strstr((char *)s->sent.p, "\r\n$") + 2;
        cursor = strtoull(strchr(at, '\n') + 1, NULL, 10);
        assert_true(cursor < 1ull << 53); /* a JavaScript number holds it */
        for (char *k = (char *)s->sent.p; (k = strstr(k, "key:")) != NULL; k++) {
            int i = atoi(k + 4);
            assert_false(seen[i]);
            seen[i] = true;
            found++;
        }
        buf_clear(&s->sent);
        assert_true(++pages < 1000);
    } while (cursor != 0);
    assert_int_equal(found, 100);
    assert_true(pages > 4);
    bed_close(&b);
    fake_stream_free(s);
}

static void test_cursors_never_skip_or_stand_still(void **state)
{
    struct rng rng;
    rng_init(&rng, 1);
    for (int i = 0; i < 100000; i++) {
        uint64_t from = rng_next(&rng) >> (2 + i % 12), step = 1 + (rng_next(&rng) >> (14 + i % 50));
        uint64_t cursor = cursor_of(from, from + step);
        assert_in_range(cursor_position(cursor), from + 1, from + step);
        if (step >> CURSOR_DROPPED_BITS != 0) assert_true(cursor < 1ull << 53);
    }
    assert_true(cursor_position(9000ull << 48 | 12345) == (9000ull << 48 | 12345)); /* of an older version */
}

static void test_keys_reply_is_bounded(void **state)
{
    struct bed b;
    bed_init(&b, 2);
    b.config.keys_reply_max = 20;
    bed_open(&b);
    struct fake_stream *s = client_new(&b);
    ask_all(&b, s, "mset aaaaaaaa 1 bbbbbbbb 2 cccccccc 3\r\n", "+OK\r\n");
    ask_all(&b, s, "keys *\r\n", "-ERR the reply of KEYS would be larger than 20 bytes; use SCAN\r\n");
    bed_close(&b);
    fake_stream_free(s);
}

/* More is deleted than one op takes: the door goes on until all is. */
static void test_in_parts(void **state)
{
    struct bed b;
    bed_init(&b, 1);
    bed_open(&b);
    struct fake_stream *s = client_new(&b);
    struct buf many = {0};
    for (int i = 1; i <= 5000; i++) buf_printf(&many, "xadd s %d f v\r\n", i);
    buf_put_u8(&many, 0);
    say(s, (const char *)many.p);
    for (int i = 0; i < 200; i++) {
        fake_settle(&b.env);
        fake_gate_answer_all(&b.gate);
    }
    buf_clear(&s->sent);
    ask_all(&b, s, "xlen s\r\nxtrim s maxlen 3\r\nxlen s\r\n", ":5000\r\n:4997\r\n:3\r\n");
    bed_close(&b);
    buf_deinit(&many);
    fake_stream_free(s);
}

static void test_wait(void **state)
{
    struct bed b;
    bed_init(&b, 4);
    bed_open(&b);
    struct fake_stream *s = client_new(&b);
    ask_all(&b, s, "wait 2 100\r\n", ":1\r\n"); /* nothing written: all other replicas hold it */
    assert_int_equal(b.gate.submitted, 0);
    ask_all(&b, s, "set a 1\r\nset {a}2 1\r\nset b 1\r\n", "+OK\r\n+OK\r\n+OK\r\n");
    size_t before = b.gate.submitted;
    b.gate.wait_answer = 0;
    ask_all(&b, s, "wait 1 100\r\n", ":0\r\n");
    assert_int_equal(b.gate.submitted - before, 2); /* one a partition: a's and b's */
    before = b.gate.submitted;
    b.gate.wait_answer = 5;
    ask_all(&b, s, "wait 1 100\r\n", ":1\r\n"); /* never more than there are */
    assert_int_equal(b.gate.submitted - before, 2);
    ask_all(&b, s, "set b 2\r\n", "+OK\r\n");
    before = b.gate.submitted;
    say(s, "wait 1 0\r\nping\r\n");
    fake_settle(&b.env);
    assert_int_equal(b.gate.submitted - before, 1); /* only what was written since */
    struct request *r = CONTAINER_OF(list_first(&b.gate.waiting), struct request, link);
    assert_int_equal(r->kind, REQUEST_WAIT);
    assert_int_equal(r->wait_count, 1);
    assert_true(r->timeout_ns == b.config.wait_max_ms * NS_PER_MS);
    fake_gate_answer_all(&b.gate);
    assert_said(s, ":1\r\n+PONG\r\n");
    bed_close(&b);
    fake_stream_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_fanout_and_all),
        cmocka_unit_test(test_scan),
        cmocka_unit_test(test_cursors_never_skip_or_stand_still),
        cmocka_unit_test(test_keys_reply_is_bounded),
        cmocka_unit_test(test_in_parts),
        cmocka_unit_test(test_wait),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
