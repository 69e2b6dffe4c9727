/* resp_block_test.c - commands that wait: XREAD and XREADGROUP with BLOCK.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "wire/resp/resp_bed_test_util.h"

#define ENTRY(id) "*1\r\n*2\r\n$1\r\ns\r\n*1\r\n*2\r\n$3\r\n" id "\r\n*2\r\n$1\r\nf\r\n$1\r\nv\r\n"

static struct request *waiting(struct bed *b, size_t at)
{
    struct link *k = list_first(&b->gate.waiting);
    while (at-- > 0) k = list_next(&b->gate.waiting, k);
    return CONTAINER_OF(k, struct request, link);
}

static void test_xread_blocks(void **state)
{
    struct bed b;
    bed_init(&b, 1);
    bed_open(&b);
    struct fake_stream *s = client_new(&b), *t = client_new(&b);
    ask_all(&b, t, "xadd s 1-1 f v\r\n", "$3\r\n1-1\r\n");
    ask_all(&b, s, "xread block 0 streams s 0\r\n", ENTRY("1-1")); /* it need not wait */
    say(s, "xread block 0 streams s $\r\nping\r\n");
    fake_settle(&b.env);
    fake_gate_answer(&b.gate, 0, ST_OK, true); /* what $ is */
    fake_gate_answer(&b.gate, 0, ST_OK, true); /* there is nothing yet */
    assert_int_equal(b.gate.waiting_count, 1);
    assert_int_equal(waiting(&b, 0)->kind, REQUEST_AWAIT);
    assert_said(s, "");
    say(t, "xadd s 1-2 f v\r\n");
    fake_settle(&b.env);
    fake_gate_answer(&b.gate, 1, ST_OK, true);
    fake_gate_answer(&b.gate, 0, ST_OK, true);
    assert_said(s, ENTRY("1-2") "+PONG\r\n");
    ask_all(&b, s, "set str x\r\nxread block 0 streams str 0\r\n",
            "+OK\r\n-WRONGTYPE Operation against a key holding the wrong kind of value\r\n");
    ask(s, "xread block x streams s 0\r\n", "-ERR timeout is not an integer or out of range\r\n");
    ask_all(&b, s, "multi\r\nxread block 0 streams s $\r\nexec\r\n", "+OK\r\n+QUEUED\r\n*1\r\n*-1\r\n");
    bed_close(&b);
    fake_stream_free(s);
    fake_stream_free(t);
}

/* A client that waits for `s`, with its request for more at the gate. */
static void block(struct bed *b, struct fake_stream *s, const char *command)
{
    say(s, command);
    fake_settle(&b->env);
    size_t last = b->gate.waiting_count - 1;
    fake_gate_answer(&b->gate, last, ST_OK, true);
    fake_settle(&b->env);
    assert_int_equal(b->gate.waiting_count, last + 1);
    assert_int_equal(waiting(b, last)->kind, REQUEST_AWAIT);
    assert_true(conn_of(s)->block != NULL);
}

static void test_blocked_ends(void **state)
{
    struct bed b;
    bed_init(&b, 1);
    bed_open(&b);
    struct fake_stream *s = client_new(&b), *t = client_new(&b), *u = client_new(&b);
    block(&b, s, "xread block 100 streams s 0\r\n");
    fake_sleep(&b.env, 99 * NS_PER_MS);
    assert_said(s, "");
    fake_sleep(&b.env, 2 * NS_PER_MS);
    assert_said(s, "*-1\r\n");
    assert_int_equal(b.gate.waiting_count, 0);
    block(&b, s, "xread block 0 streams s 0\r\n");
    ask(t, "client unblock 99\r\nclient unblock 1\r\nclient unblock 1\r\n", ":0\r\n:1\r\n:0\r\n");
    assert_said(s, "*-1\r\n");
    block(&b, s, "xread block 0 streams s 0\r\n");
    ask(t, "client unblock 1 error\r\n", ":1\r\n");
    assert_said(s, "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n");
    block(&b, s, "xread block 0 streams s 0\r\n");
    block(&b, u, "xread block 0 streams s 0\r\n");
    ask(t, "client kill id 1\r\n", ":1\r\n");
    assert_true(s->closed);
    assert_int_equal(b.gate.waiting_count, 1);
    fake_end(u, ST_OK); /* the client has gone: nothing is asked for it any more */
    fake_settle(&b.env);
    assert_true(u->closed);
    assert_int_equal(b.gate.waiting_count, 0);
    block(&b, t, "xread block 0 streams s 0\r\n");
    bed_close(&b);
    fake_stream_free(s);
    fake_stream_free(t);
    fake_stream_free(u);
}

static void test_xreadgroup_blocks(void **state)
{
    struct bed b;
    bed_init(&b, 1);
    bed_open(&b);
    struct fake_stream *s = client_new(&b), *t = client_new(&b);
    ask_all(&b, t, "xgroup create s g $ mkstream\r\n", "+OK\r\n");
    block(&b, s, "xreadgroup group g alice block 1000 streams s >\r\n");
    assert_true(waiting(&b, 0)->wait_count != 0 && waiting(&b, 0)->since_ns == b.env.now_ns);
    say(t, "xadd s 1-1 f v\r\n");
    fake_settle(&b.env);
    fake_gate_answer(&b.gate, 1, ST_OK, true);
    fake_gate_answer(&b.gate, 0, ST_OK, true); /* there is something: it is fetched */
    assert_int_equal(waiting(&b, 0)->kind, REQUEST_WRITE);
    fake_gate_answer_all(&b.gate);
    assert_said(s, ENTRY("1-1"));
    assert_said(t, "$3\r\n1-1\r\n");
    block(&b, s, "xreadgroup group g alice block 1000 streams s >\r\n");
    say(t, "del s\r\n");
    fake_settle(&b.env);
    fake_gate_answer(&b.gate, 1, ST_OK, true);
    fake_gate_answer(&b.gate, 0, ST_OK, true);
    assert_said(s, "-UNBLOCKED the stream key no longer exists\r\n");
    assert_said(t, ":1\r\n");
    /* Somebody else was faster: it waits on, from the same place in the line, until its time is over. */
    ask_all(&b, t, "xgroup create s g $ mkstream\r\n", "+OK\r\n");
    block(&b, s, "xreadgroup group g alice block 1000 streams s >\r\n");
    uint64_t since = waiting(&b, 0)->since_ns;
    fake_sleep(&b.env, 500 * NS_PER_MS);
    say(t, "xadd s 1-1 f v\r\n");
    fake_settle(&b.env);
    fake_gate_answer(&b.gate, 1, ST_OK, true);
    fake_gate_answer(&b.gate, 0, ST_OK, true);
    say(t, "xreadgroup group g bob streams s >\r\n");
    fake_settle(&b.env);
    fake_gate_answer(&b.gate, 1, ST_OK, true);
    fake_gate_answer(&b.gate, 0, ST_OK, true);
    assert_int_equal(waiting(&b, 0)->kind, REQUEST_AWAIT);
    assert_true(waiting(&b, 0)->since_ns == since);
    fake_sleep(&b.env, 501 * NS_PER_MS);
    assert_said(s, "*-1\r\n");
    bed_close(&b);
    fake_stream_free(s);
    fake_stream_free(t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_xread_blocks),
        cmocka_unit_test(test_blocked_ends),
        cmocka_unit_test(test_xreadgroup_blocks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
