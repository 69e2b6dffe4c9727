/* cmd_lock_test.c - what LOCK, IF and their kin answer to clients.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "wire/resp/resp_bed_test_util.h"

#define UNMET "-UNMET not executed: the condition after IF is false\r\n"

static void test_errors(void **state)
{
    static const char *const table[][2] = {
        {"lock k 0\r\n", "-ERR milliseconds to hold it for, unless it is renewed: a number from 1 to 86400000\r\n"},
        {"lock k 10 limit 0\r\n", "-ERR LIMIT: a number from 1 to 1024\r\n"},
        {"lock k 10 wait -1\r\n", "-ERR WAIT: milliseconds, 0 for as long as it takes\r\n"},
        {"lock k 10 value\r\n", "-ERR syntax error\r\n"},
        {"lock k 10 ttl 5\r\n", "-ERR syntax error\r\n"},
        {"unlock k x\r\n", "-ERR a token is the number that LOCK answered\r\n"},
        {"renew k -1\r\n", "-ERR a token is the number that LOCK answered\r\n"},
        {"if k is\r\n", "-ERR IF key asks for EXISTS, ABSENT, VALUE value, HELD token or FENCE token\r\n"},
        {"if k held\r\n", "-ERR syntax error\r\n"},
        {"if k held x then get k\r\n", "-ERR a token is the number that LOCK answered\r\n"},
        {"if k exists then\r\n", "-ERR syntax error\r\n"},
        {"if k exists or get k\r\n", "-ERR syntax error\r\n"},
        {"if k exists\r\n", "-ERR outside of MULTI say what is to be done: IF … THEN command\r\n"},
        {"if k exists then nonsense\r\n", "-ERR unknown command 'nonsense', with args beginning with: \r\n"},
        {"if k exists then get\r\n", "-ERR wrong number of arguments for 'get' command\r\n"},
        {"if k exists then ping\r\n", "-ERR 'ping' can't stand behind THEN\r\n"},
        {"if k exists then dbsize\r\n", "-ERR 'dbsize' can't stand behind THEN\r\n"},
        {"if k exists then renew k 1\r\n", "-ERR 'renew' can't stand behind THEN\r\n"},
        {"if k exists then if k exists then get k\r\n", "-ERR 'if' can't stand behind THEN\r\n"},
        {"if k exists then set k v ex x\r\n", "-ERR value is not an integer or out of range\r\n"},
        {"if k exists then mset k 1 other 2\r\n", "-CROSSSLOT Keys in request don't hash to the same slot\r\n"},
        {"else\r\n", "-ERR ELSE without MULTI\r\n"},
    };
    struct bed b;
    bed_init(&b, 2);
    bed_open(&b);
    struct fake_stream *s = client_new(&b);
    for (size_t i = 0; i < ARRAY_COUNT(table); i++) ask(s, table[i][0], table[i][1]);
    ask_all(&b, s, "table create dealt partitioning round-robin\r\ntable use dealt\r\n", "+OK\r\n+OK\r\n");
    say(s, "lock k 10\r\nif k exists then get k\r\n");
    settle_all(&b);
    assert_int_equal(s->sent.p[0], '-');
    bed_close(&b);
    fake_stream_free(s);
}

static void test_if(void **state)
{
    struct bed b;
    bed_init(&b, 2);
    bed_open(&b);
    struct fake_stream *s = client_new(&b);
    ask_all(&b, s,
            "set k v\r\nif k value v then incr {k}n\r\nif k value w then incr {k}n\r\nif k value v then get {k}n\r\n",
            "+OK\r\n:1\r\n" UNMET "$1\r\n1\r\n");
    ask_all(&b, s, "if k value v then incrbyfloat {k}n 0.5\r\nif k absent then incrbyfloat {k}n 0.5\r\n",
            "$3\r\n1.5\r\n" UNMET);
    ask_all(&b, s, "multi\r\nif k value v\r\nif k absent\r\nset k x\r\nelse\r\nget k\r\nexec\r\n",
            "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*5\r\n:1\r\n:0\r\n$-1\r\n:1\r\n$1\r\nv\r\n");
    ask_all(&b, s, "multi\r\nif k absent\r\nset k x\r\nexec\r\nget k\r\n",
            "+OK\r\n+QUEUED\r\n+QUEUED\r\n*-1\r\n$1\r\nv\r\n");
    ask_all(&b, s, "multi\r\nset k x\r\nif k absent\r\nexec\r\n",
            "+OK\r\n+QUEUED\r\n-ERR IF comes before the other commands of a transaction\r\n"
            "-EXECABORT Transaction discarded because of previous errors.\r\n");
    ask_all(&b, s, "multi\r\nelse\r\ndiscard\r\n", "+OK\r\n-ERR ELSE without IF\r\n+OK\r\n");
    ask_all(&b, s, "multi\r\nif k absent\r\nelse\r\nelse\r\ndiscard\r\n",
            "+OK\r\n+QUEUED\r\n+QUEUED\r\n-ERR a transaction has one ELSE\r\n+OK\r\n");
    ask_all(&b, s, "multi\r\nset k y\r\nif k absent then set k x\r\nexec\r\n",
            "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n" UNMET);
    bed_close(&b);
    fake_stream_free(s);
}

static struct request *waiting(struct bed *b)
{
    return CONTAINER_OF(list_first(&b->gate.waiting), struct request, link);
}

/* Who waits asks for its turn first; then it takes the lock. */
static void test_waits(void **state)
{
    struct bed b;
    bed_init(&b, 1);
    bed_open(&b);
    struct fake_stream *s = client_new(&b), *t = client_new(&b);
    say(t, "lock k 1000\r\n");
    settle_all(&b);
    fake_settle(&b.env);
    char token[24] = {0};
    assert_true(s->sent.n == 0 && t->sent.n > 10 && t->sent.n < 30);
    memcpy(token, t->sent.p + 5, t->sent.n - 7);
    buf_clear(&t->sent);
    say(s, "lock k 1000 wait 0\r\n");
    fake_settle(&b.env);
    assert_int_equal(waiting(&b)->kind, REQUEST_AWAIT);
    assert_int_not_equal(waiting(&b)->wait_count, 0); /* its line */
    struct buf unlock = {0};
    buf_printf(&unlock, "unlock k %s\r\n", token);
    fake_receive(t, buf_view(&unlock));
    buf_deinit(&unlock);
    fake_settle(&b.env);
    fake_gate_answer(&b.gate, 1, ST_OK, true);
    assert_said(t, ":1\r\n");
    settle_all(&b);
    assert_int_equal(s->sent.p[0], '$');
    buf_clear(&s->sent);
    say(t, "lock k 1000 wait 50\r\n");
    fake_settle(&b.env);
    fake_sleep(&b.env, 51 * NS_PER_MS);
    assert_said(t, "*-1\r\n");
    bed_close(&b);
    fake_stream_free(s);
    fake_stream_free(t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_errors), cmocka_unit_test(test_if),
                                       cmocka_unit_test(test_waits)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
