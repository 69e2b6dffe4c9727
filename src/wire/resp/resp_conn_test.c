/* resp_conn_test.c - a connection on a fake gate and a fake stream: the order of replies, outcomes, redirects, its end.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "wire/resp/resp_bed_test_util.h"

/* ---- pipelining ---- */

/* Replies leave in request order, in whatever order the gate answers. */
static void test_reply_order(void **state)
{
    struct bed b;
    bed_init(&b, 4);
    bed_open(&b);
    struct fake_stream *s = client_new(&b);
    say(s, "set a 1\r\nset b 2\r\nset c 3\r\nping\r\nset d 4\r\necho x\r\n");
    assert_said(s, "");
    assert_int_equal(b.gate.waiting_count, 4); /* different slots: all are under way */
    fake_gate_answer(&b.gate, 3, ST_OK, true);
    fake_gate_answer(&b.gate, 2, ST_OK, true);
    fake_gate_answer(&b.gate, 1, ST_OK, true);
    assert_said(s, "");
    fake_gate_answer(&b.gate, 0, ST_OK, true);
    assert_said(s, "+OK\r\n+OK\r\n+OK\r\n+PONG\r\n+OK\r\n$1\r\nx\r\n");
    bed_close(&b);
    fake_stream_free(s);
}

/* A command waits for an unfinished earlier one of its slot, unless both read. */
static void test_same_slot_waits(void **state)
{
    struct bed b;
    bed_init(&b, 1);
    bed_open(&b);
    struct fake_stream *s = client_new(&b);
    say(s, "incr {t}a\r\nget {t}b\r\nget {t}a\r\nincr {t}a\r\nget {t}a\r\nget other\r\n");
    assert_int_equal(b.gate.waiting_count, 1);
    assert_int_equal(b.gate.read_now_served, 1); /* of the other slot */
    fake_gate_answer(&b.gate, 0, ST_OK, true);
    assert_int_equal(b.gate.waiting_count, 2); /* both reads */
    fake_gate_answer(&b.gate, 1, ST_OK, true);
    assert_int_equal(b.gate.waiting_count, 1); /* the write waits for the other */
    fake_gate_answer(&b.gate, 0, ST_OK, true);
    assert_int_equal(b.gate.waiting_count, 1);
    fake_gate_answer_all(&b.gate);
    assert_said(s, ":1\r\n$-1\r\n$1\r\n1\r\n:2\r\n$1\r\n2\r\n$-1\r\n");
    bed_close(&b);
    fake_stream_free(s);
}

/* Reads are served at once when nothing of their slot is under way, else by the gate. */
static void test_read_now(void **state)
{
    struct bed b;
    bed_init(&b, 1);
    bed_open(&b);
    struct fake_stream *s = client_new(&b);
    say(s, "set k v\r\n");
    fake_gate_answer_all(&b.gate);
    assert_said(s, "+OK\r\n");
    ask(s, "get k\r\nget k\r\nmget k k\r\n", "$1\r\nv\r\n$1\r\nv\r\n*2\r\n$1\r\nv\r\n$1\r\nv\r\n");
    assert_int_equal(b.gate.submitted, 1);
    b.gate.read_now = false;
    say(s, "get k\r\n");
    assert_int_equal(b.gate.submitted, 2);
    fake_gate_answer_all(&b.gate);
    assert_said(s, "$1\r\nv\r\n");
    bed_close(&b);
    fake_stream_free(s);
}

/* Writes that wait behind one another in a slot go as one op; each gets its own reply, or all the one outcome. */
static void test_waiting_writes_are_grouped(void **state)
{
    struct bed b;
    bed_init(&b, 1);
    bed_open(&b);
    struct fake_stream *s = client_new(&b);
    say(s, "set k 1\r\nincr k\r\nset k x\r\nincr k\r\nping\r\nset k 7\r\nget k\r\nincr k\r\nincrbyfloat k 1\r\nincr "
           "k\r\n");
    assert_int_equal(b.gate.submitted, 1);
    fake_gate_answer(&b.gate, 0, ST_OK, true);
    assert_int_equal(b.gate.submitted, 2); /* incr, set, incr, set; GET ends the group */
    fake_gate_answer(&b.gate, 0, ST_OK, true);
    assert_int_equal(b.gate.submitted, 3); /* get */
    fake_gate_answer(&b.gate, 0, ST_OK, true);
    assert_int_equal(b.gate.submitted, 4); /* incr: what the leader evaluates goes alone */
    fake_gate_answer_all(&b.gate);
    assert_int_equal(b.gate.submitted, 6);
    assert_said(s,
                "+OK\r\n:2\r\n+OK\r\n-ERR value is not an integer or out of range\r\n+PONG\r\n+OK\r\n$1\r\n7\r\n:8\r\n"
                "$1\r\n9\r\n:10\r\n");
    /* What copies or answers values goes alone: a MULTI may do no more of it than one op. */
    size_t before = b.gate.submitted;
    say(s, "set k 1\r\ncopy k {k}2\r\ngetset k 2\r\nset k 3 get\r\ngetdel k\r\nincr k\r\nincr k\r\n");
    fake_gate_answer_all(&b.gate);
    assert_int_equal(b.gate.submitted, before + 6);
    assert_said(s, "+OK\r\n:1\r\n$1\r\n1\r\n$1\r\n2\r\n$1\r\n3\r\n:1\r\n:2\r\n");
    say(s, "set k 1\r\nincr k\r\nincr k\r\n");
    fake_gate_answer(&b.gate, 0, ST_OK, true);
    fake_gate_answer(&b.gate, 0, ST_OUTCOME_UNKNOWN, true);
    assert_said(s, "+OK\r\n-UNKNOWN the outcome of this write is unknown: the test says so\r\n-UNKNOWN the outcome of "
                   "this write is "
                   "unknown: the test says so\r\n");
    say(s, "set k 1\r\nincr k\r\nincr k\r\n");
    fake_gate_answer(&b.gate, 0, ST_OK, true);
    fake_end(s, ST_IO); /* with a group under way */
    fake_settle(&b.env);
    fake_gate_answer(&b.gate, 0, ST_OK, true);
    assert_int_equal(resp_door_busy(b.door), 0);
    bed_close(&b);
    fake_stream_free(s);
}

static void random_command(struct rng *r, struct buf *out)
{
    static const char *const keys[] = {"a", "b", "{a}2", "{b}2", "c", "d"};
    const char *k = keys[rng_below(r, ARRAY_COUNT(keys))], *k2 = keys[rng_below(r, ARRAY_COUNT(keys))];
    unsigned v = (unsigned)rng_below(r, 100);
    switch (rng_below(r, 16)) {
    case 0: buf_printf(out, "set %s %u\r\n", k, v); break;
    case 1:
    case 2: buf_printf(out, "get %s\r\n", k); break;
    case 3:
    case 4: buf_printf(out, "incr %s\r\n", k); break;
    case 5: buf_printf(out, "append %s %u\r\n", k, v % 10); break;
    case 6: buf_printf(out, "mget %s %s a\r\n", k, k2); break;
    case 7: buf_printf(out, "mset %s %u %s %u\r\n", k, v, k2, v + 1); break;
    case 8: buf_printf(out, "del %s %s\r\n", k, k2); break;
    case 9: buf_printf(out, "exists %s %s %s\r\n", k, k, k2); break;
    case 10: buf_printf(out, "multi\r\nincr %s\r\nping\r\nget %s\r\nexec\r\n", k, k); break;
    case 11: buf_printf(out, "watch %s\r\nmulti\r\nset %s %u\r\nexec\r\n", k, k, v); break;
    case 12: buf_printf(out, "dbsize\r\n"); break;
    case 13: buf_printf(out, "foo\r\nping\r\n"); break;
    case 14: buf_printf(out, "multi\r\nget %s\r\nincr %s\r\nexec\r\n", k, k2); break;
    default: buf_printf(out, "incrbyfloat %s 0.5\r\n", k); break;
    }
}

static void run_session(struct bytes in, uint64_t seed, struct buf *out)
{
    struct bed b;
    struct rng r;
    bed_init(&b, seed == 0 ? 1 : 4);
    bed_open(&b);
    rng_init(&r, seed);
    struct fake_stream *s = client_new(&b);
    while (in.n != 0) {
        /* Seed 0: a command at a time, answered at once. */
        size_t n = seed != 0 ? rng_between(&r, 1, 200) : (size_t)((const uint8_t *)memchr(in.p, '\n', in.n) - in.p) + 1;
        n = MIN(n, in.n);
        b.gate.read_now = seed == 0 || rng_chance(&r, 2);
        fake_receive(s, bytes_of(in.p, n));
        in = bytes_of(in.p + n, in.n - n);
        if (seed == 0) fake_settle(&b.env);
        for (uint64_t k = seed == 0 ? UINT64_MAX : rng_below(&r, 8); k > 0 && b.gate.waiting_count != 0; k--) {
            fake_gate_answer(&b.gate, seed == 0 ? 0 : rng_below(&r, b.gate.waiting_count), ST_OK, true);
            if (seed == 0 || rng_chance(&r, 3)) fake_turn(&b.env);
            if (seed == 0) fake_settle(&b.env);
        }
    }
    for (;;) {
        fake_settle(&b.env);
        if (b.gate.waiting_count == 0) break;
        fake_gate_answer(&b.gate, seed == 0 ? 0 : rng_below(&r, b.gate.waiting_count), ST_OK, true);
    }
    buf_put_bytes(out, buf_view(&s->sent));
    bed_close(&b);
    fake_stream_free(s);
}

/* However a pipeline is cut and the gate's answers are ordered, it reads as if executed one command after the other. */
static void test_any_order_reads_as_one(void **state)
{
    for (uint64_t seed = 1; seed <= 300; seed++) {
        struct rng r;
        struct buf in = {0}, one = {0}, any = {0};
        rng_init(&r, seed);
        for (int i = 0; i < 60; i++) random_command(&r, &in);
        run_session(buf_view(&in), 0, &one);
        run_session(buf_view(&in), seed, &any);
        buf_put_u8(&one, 0);
        buf_put_u8(&any, 0);
        assert_string_equal((char *)any.p, (char *)one.p);
        buf_deinit(&in);
        buf_deinit(&one);
        buf_deinit(&any);
    }
}

/* The same bytes, cut at every place. */
static void test_cut_everywhere(void **state)
{
    struct bytes in = BYTES_LIT(
        "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$3\r\nx\ry\r\nget a\r\nmulti\r\n*2\r\n$4\r\nINCR\r\n$1\r\nn\r\nexec\r\n"
        "mget a n\r\nclient reply skip\r\nping\r\necho \"q\"\r\n");
    const char *out = "+OK\r\n$3\r\nx\ry\r\n+OK\r\n+QUEUED\r\n*1\r\n:1\r\n*2\r\n$3\r\nx\ry\r\n$1\r\n1\r\n$1\r\nq\r\n";
    for (size_t cut = 0; cut <= in.n; cut++) {
        struct bed b;
        bed_init(&b, 2);
        bed_open(&b);
        struct fake_stream *s = client_new(&b);
        fake_receive(s, bytes_of(in.p, cut));
        if (cut % 2) fake_settle(&b.env);
        fake_receive(s, bytes_of(in.p + cut, in.n - cut));
        for (fake_settle(&b.env); b.gate.waiting_count != 0; fake_settle(&b.env))
            fake_gate_answer(&b.gate, 0, ST_OK, true);
        assert_said(s, out);
        bed_close(&b);
        fake_stream_free(s);
    }
}

/* A command over several slots waits for all before it, and those after it wait for it. */
static void test_barrier(void **state)
{
    struct bed b;
    bed_init(&b, 4);
    bed_open(&b);
    struct fake_stream *s = client_new(&b);
    say(s, "set a 1\r\nmset b 2 c 3\r\nset d 4\r\nping\r\n");
    assert_int_equal(b.gate.waiting_count, 1);
    fake_gate_answer_all(&b.gate);
    fake_settle(&b.env);
    assert_int_equal(b.gate.waiting_count, 2); /* the parts of MSET */
    fake_gate_answer(&b.gate, 1, ST_OK, true);
    fake_settle(&b.env);
    assert_int_equal(b.gate.waiting_count, 1);
    fake_gate_answer(&b.gate, 0, ST_OK, true);
    fake_settle(&b.env);
    assert_int_equal(b.gate.waiting_count, 1);
    fake_gate_answer_all(&b.gate);
    assert_said(s, "+OK\r\n+OK\r\n+OK\r\n+PONG\r\n");
    bed_close(&b);
    fake_stream_free(s);
}

/* ---- outcomes ---- */

static void test_outcomes(void **state)
{
    static const struct {
        const char *command;
        enum status st;
        const char *out;
    } rows[] = {
        {"set k v\r\n", ST_OUTCOME_UNKNOWN, "-UNKNOWN the outcome of this write is unknown: the test says so\r\n"},
        {"set k v\r\n", ST_UNAVAILABLE, "-UNAVAILABLE not executed: the test says so\r\n"},
        {"set k v\r\n", ST_OVERLOADED, "-OVERLOADED not executed: the test says so\r\n"},
        {"set k v\r\n", ST_TIMEOUT, "-TIMEOUT not executed: the test says so\r\n"},
        {"set k v\r\n", ST_CORRUPT, "-UNKNOWN the outcome of this write is unknown: corrupt: the test says so\r\n"},
        {"get k\r\n", ST_UNAVAILABLE, "-UNAVAILABLE not executed: the test says so\r\n"},
        {"get k\r\n", ST_CORRUPT, "-ERR corrupt: the test says so\r\n"},
        {"multi\r\nset k v\r\nexec\r\n", ST_OUTCOME_UNKNOWN,
         "+OK\r\n+QUEUED\r\n-UNKNOWN the outcome of this write is unknown: the test says so\r\n"},
        {"multi\r\nset k v\r\nexec\r\n", ST_UNAVAILABLE,
         "+OK\r\n+QUEUED\r\n-UNAVAILABLE not executed: the test says so\r\n"},
        {"watch k\r\n", ST_UNAVAILABLE, "-UNAVAILABLE not executed: the test says so\r\n"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        struct bed b;
        bed_init(&b, 1);
        bed_open(&b);
        b.gate.read_now = false;
        struct fake_stream *s = client_new(&b);
        say(s, rows[i].command);
        fake_settle(&b.env);
        assert_int_equal(b.gate.waiting_count, 1);
        fake_gate_answer(&b.gate, 0, rows[i].st, false);
        assert_said(s, rows[i].out);
        bed_close(&b);
        fake_stream_free(s);
    }
}

/* A write over several slots says "not executed" only if no part was. */
static void test_partial_outcomes(void **state)
{
    static const struct {
        enum status first, second;
        const char *out;
    } rows[] = {
        {ST_UNAVAILABLE, ST_UNAVAILABLE, "-UNAVAILABLE not executed: the test says so\r\n"},
        {ST_OK, ST_UNAVAILABLE,
         "-UNKNOWN the outcome of this write is unknown: of its parts 1 were executed, 1 were not, 0 are unknown, the "
         "others were "
         "not begun: the test says so\r\n"},
        {ST_UNAVAILABLE, ST_OUTCOME_UNKNOWN,
         "-UNKNOWN the outcome of this write is unknown: of its parts 0 were executed, 1 were not, 1 are unknown, the "
         "others were "
         "not begun: the test says so\r\n"},
        {ST_OK, ST_OK, "+OK\r\n"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        struct bed b;
        bed_init(&b, 1);
        bed_open(&b);
        struct fake_stream *s = client_new(&b);
        say(s, "mset a 1 b 2\r\n");
        assert_int_equal(b.gate.waiting_count, 2);
        fake_gate_answer(&b.gate, 0, rows[i].first, rows[i].first == ST_OK);
        fake_gate_answer(&b.gate, 0, rows[i].second, rows[i].second == ST_OK);
        assert_said(s, rows[i].out);
        bed_close(&b);
        fake_stream_free(s);
    }
}

/* ---- redirects ---- */

static void test_moved(void **state)
{
    struct bed b;
    bed_init(&b, 4);
    bed_open(&b);
    b.gate.leads = false;
    struct fake_stream *s = client_new(&b);
    ask_all(&b, s, "set a 1\r\n", "+OK\r\n"); /* forwarded by the gate */
    resp_conn_use(conn_of(s), &(struct catalog_table){.id = TABLE_DEFAULT + 1, .is.database = 1});
    ask(s, "client capa redirect\r\n", "-ERR redirects are for database 0 only: SELECT 0 first\r\n");
    ask(s, "select 0\r\nclient capa redirect\r\n", "+OK\r\n+OK\r\n");
    ask(s, "select 1\r\nselect 0\r\n", "-ERR SELECT is not allowed in cluster mode\r\n+OK\r\n");
    ask(s, "set a 1\r\n", "-MOVED 15495 10.0.0.2:7002\r\n");
    ask(s, "get a\r\n", "-MOVED 15495 10.0.0.2:7002\r\n");
    ask(s, "watch a\r\n", "-MOVED 15495 10.0.0.2:7002\r\n");
    ask(s, "multi\r\nget a\r\nexec\r\n", "+OK\r\n+QUEUED\r\n-MOVED 15495 10.0.0.2:7002\r\n");
    ask(s, "readonly\r\nget a\r\nset a 2\r\nreadwrite\r\nget a\r\n",
        "+OK\r\n$1\r\n1\r\n-MOVED 15495 10.0.0.2:7002\r\n+OK\r\n-MOVED 15495 10.0.0.2:7002\r\n");
    b.gate.leads = true;
    ask(s, "get a\r\n", "$1\r\n1\r\n");
    bed_close(&b);
    fake_stream_free(s);
}

/* ---- ends ---- */

/* A connection that goes with commands under way, waiting, and in a job: all come back later and are freed. */
static void test_close_under_way(void **state)
{
    static const char *const inputs[] = {
        "set a 1\r\nincr a\r\nget a\r\nset b 2\r\nping\r\nmget a b\r\n",
        "mset a 1 b 2 c 3\r\nping\r\n",
        "watch a\r\n",
        "multi\r\nset a 1\r\nexec\r\n",
        "set a 1\r\nset b 2\r\nwait 1 0\r\n",
        "dbsize\r\n",
        "randomkey\r\n",
        "flushall\r\n",
        "*3\r\n$3\r\nSET\r\n$1000\r\nab",
    };
    for (size_t i = 0; i < ARRAY_COUNT(inputs); i++) {
        for (int k = 0; k < 6; k++) {
            int how = k % 3;
            struct bed b;
            bed_init(&b, k < 3 ? 4 : 1);
            b.gate.read_now = false;
            bed_open(&b);
            struct fake_stream *s = client_new(&b);
            say(s, inputs[i]);
            if (how == 0) fake_settle(&b.env);
            if (how == 1 && b.gate.waiting_count > 1) fake_gate_answer(&b.gate, 1, ST_OK, true);
            if (how == 2) resp_door_close_all(b.door);
            else fake_end(s, ST_IO);
            fake_settle(&b.env);
            assert_true(s->closed);
            assert_int_equal(resp_door_clients(b.door), 0);
            settle_all(&b);
            assert_int_equal(resp_door_busy(b.door), 0);
            bed_close(&b);
            fake_stream_free(s);
        }
    }
}

/* A client that sends, shuts its sending half down, and waits for the replies gets them. */
static void test_half_close(void **state)
{
    struct bed b;
    bed_init(&b, 1);
    bed_open(&b);
    struct fake_stream *s = client_new(&b);
    say(s, "set a 1\r\nmset a 2 b 3\r\nget a\r\n");
    fake_end(s, ST_OK);
    fake_settle(&b.env);
    assert_false(s->closed);
    settle_all(&b);
    assert_said(s, "+OK\r\n+OK\r\n$1\r\n2\r\n");
    assert_true(s->closed);
    fake_stream_free(s);
    s = client_new(&b); /* but a WAIT is not kept for a client that left */
    ask_all(&b, s, "set a 1\r\n", "+OK\r\n");
    say(s, "wait 1 0\r\n");
    assert_int_equal(b.gate.waiting_count, 1);
    fake_end(s, ST_OK);
    fake_settle(&b.env);
    assert_true(s->closed);
    bed_close(&b);
    fake_stream_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_reply_order),
        cmocka_unit_test(test_same_slot_waits),
        cmocka_unit_test(test_read_now),
        cmocka_unit_test(test_waiting_writes_are_grouped),
        cmocka_unit_test(test_any_order_reads_as_one),
        cmocka_unit_test(test_cut_everywhere),
        cmocka_unit_test(test_barrier),
        cmocka_unit_test(test_outcomes),
        cmocka_unit_test(test_partial_outcomes),
        cmocka_unit_test(test_moved),
        cmocka_unit_test(test_close_under_way),
        cmocka_unit_test(test_half_close),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
