/* resp_limits_test.c - the bounds of a connection: pending commands, slow readers, large values, pauses, clients.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "wire/resp/resp_bed_test_util.h"

/* More commands than may be under way: no more are executed, and reading stops once enough waits. */
static void test_pending_bound(void **state)
{
    struct bed b;
    struct buf in = {0};
    bed_init(&b, 1);
    b.config.pending_max = 10;
    bed_open(&b);
    struct fake_stream *s = client_new(&b);
    for (int i = 0; i < 20000; i++) buf_printf(&in, "set key:%d x\r\n", i);
    fake_receive(s, buf_view(&in));
    assert_int_equal(conn_of(s)->pending_count, 10);
    assert_true(s->paused);
    assert_true(conn_of(s)->in.n <= 2 * 65536);
    while (b.gate.waiting_count != 0) {
        assert_true(b.gate.waiting_count <= 10);
        fake_gate_answer(&b.gate, 0, ST_OK, true);
        fake_settle(&b.env);
        if (!s->paused) fake_receive(s, bytes_of(NULL, 0));
    }
    assert_int_equal(s->sent.n, 20000 * 5);
    buf_deinit(&in);
    bed_close(&b);
    fake_stream_free(s);
}

static void test_pending_bytes_bound(void **state)
{
    struct bed b;
    bed_init(&b, 1);
    b.config.pending_bytes_max = 100000;
    bed_open(&b);
    struct fake_stream *s = client_new(&b);
    char *big = mem_alloc(40001);
    memset(big, 'x', 40000);
    big[40000] = 0;
    say(s, "set first 1\r\n");
    for (int i = 0; i < 10; i++) { /* replies that wait behind it count too */
        struct buf in = {0};
        buf_printf(&in, "*2\r\n$4\r\nECHO\r\n$40000\r\n%s\r\n", big);
        fake_receive(s, buf_view(&in));
        buf_deinit(&in);
    }
    assert_true(conn_of(s)->pending_bytes < 150000);
    for (int i = 0; i < 30 && b.gate.waiting_count != 0; i++) settle_all(&b);
    for (int i = 0; i < 10; i++) {
        fake_receive(s, bytes_of(NULL, 0));
        settle_all(&b);
    }
    assert_int_equal(s->sent.n, 5 + 10 * (40000 + 10));
    mem_free(big);
    bed_close(&b);
    fake_stream_free(s);
}

/* A reader that does not read: nothing more is executed for it, and after a while it is cut off. */
static void test_slow_reader(void **state)
{
    struct bed b;
    bed_init(&b, 1);
    b.config.output_pause = 20000;
    b.config.output_max = 100000;
    b.config.limits.bulk_max = 10000;
    bed_open(&b);
    struct fake_stream *s = client_new(&b);
    struct buf in = {0};
    buf_printf(&in, "set k %0*d\r\n", 5000, 7);
    fake_receive(s, buf_view(&in));
    fake_gate_answer_all(&b.gate);
    assert_said(s, "+OK\r\n");
    buf_clear(&in);
    for (int i = 0; i < 10000; i++) buf_printf(&in, "get k\r\n");
    s->room = 1000;
    fake_receive(s, buf_view(&in));
    fake_settle(&b.env);
    assert_false(s->closed);
    assert_true(s->paused);
    assert_true(s->queued.n < 20000 + 5100);
    size_t served = b.gate.read_now_served;
    assert_true(served < 12);
    fake_settle(&b.env);
    assert_int_equal(b.gate.read_now_served, served); /* stands still */
    size_t total = 0;
    for (int i = 0; i < 100000 && total < 10000 * 5009ul; i++) { /* now it reads */
        fake_drain(s, 65536);
        fake_settle(&b.env);
        fake_receive(s, bytes_of(NULL, 0));
        total += s->sent.n;
        buf_clear(&s->sent);
    }
    assert_int_equal(total, 10000 * 5009);
    buf_deinit(&in);

    s->room = 0;
    struct buf keys = {0};
    buf_printf(&keys, "mget");
    for (int i = 0; i < 30; i++) buf_printf(&keys, " k");
    buf_printf(&keys, "\r\n");
    fake_receive(s, buf_view(&keys));
    fake_settle(&b.env);
    for (int i = 0; i < 100; i++) { /* it takes a little, seldom */
        fake_advance_seconds(&b, 50);
        fake_drain(s, 1000);
        fake_advance_seconds(&b, 1);
        assert_false(s->closed);
    }
    assert_int_equal(s->sent.n, 100 * 1000);
    fake_advance_seconds(&b, 59);
    assert_false(s->closed);
    fake_advance_seconds(&b, 2); /* and now nothing any more */
    assert_true(s->closed);
    struct resp_door_stats stats;
    resp_door_stats(b.door, &stats);
    assert_int_equal(stats.slow_closed, 1);
    buf_deinit(&keys);
    bed_close(&b);
    fake_stream_free(s);
}

/* A reply of any size arrives whole, however slowly it is taken, and lies once. */
static void test_large_reply(void **state)
{
    struct bed b;
    size_t n = 4u << 20, times = 24;
    bed_init(&b, 1);
    b.config.reply_max = 200u << 20;
    bed_open(&b);
    struct fake_stream *s = client_new(&b);
    struct buf in = {0};
    buf_printf(&in, "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%zu\r\n", n);
    memset(buf_extend(&in, n), 'v', n);
    buf_printf(&in, "\r\n");
    fake_receive(s, buf_view(&in));
    fake_gate_answer_all(&b.gate);
    assert_said(s, "+OK\r\n");
    buf_clear(&in);
    buf_printf(&in, "mget");
    for (size_t i = 0; i < times; i++) buf_printf(&in, " k");
    buf_printf(&in, "\r\n");
    s->room = 0;
    fake_receive(s, buf_view(&in));
    size_t total = 0, whole = 5 + times * (n + 12);
    for (int i = 0; i < 10000 && total < whole; i++) {
        fake_settle(&b.env);
        assert_true(s->queued.n <= 2 * OUTPUT_AHEAD);
        fake_drain(s, 700000);
        total += s->sent.n;
        buf_clear(&s->sent);
    }
    assert_int_equal(total, whole);
    fake_settle(&b.env);
    s->room = SIZE_MAX;
    ask(s, "ping\r\n", "+PONG\r\n");
    assert_int_equal(conn_of(s)->out.cap, 0); /* the memory went back */
    buf_deinit(&in);
    bed_close(&b);
    fake_stream_free(s);
}

/* Reads whose replies there is no room for are done again, one after another, as their turn comes. */
static void test_reads_are_done_again(void **state)
{
    struct bed b;
    bed_init(&b, 1);
    b.config.output_pause = 20000;
    b.config.output_max = 50000;
    b.config.limits.bulk_max = 10000;
    b.gate.read_now = false;
    bed_open(&b);
    struct fake_stream *s = client_new(&b);
    struct buf in = {0};
    buf_printf(&in, "set k %0*d\r\n", 9000, 7);
    fake_receive(s, buf_view(&in));
    fake_gate_answer_all(&b.gate);
    assert_said(s, "+OK\r\n");
    buf_clear(&in);
    for (int i = 0; i < 100; i++) buf_printf(&in, "get k\r\n");
    buf_printf(&in, "append k x\r\nget k\r\n"); /* waits until all of them have really been answered */
    s->room = 0;
    fake_receive(s, buf_view(&in));
    size_t total = 0, whole = 100 * 9009 + 7 + 9010;
    for (int i = 0; i < 10000 && total < whole; i++) {
        for (size_t left = b.gate.waiting_count; left > 0; left--) /* the last ones first */
            fake_gate_answer(&b.gate, b.gate.waiting_count - 1, ST_OK, true);
        fake_settle(&b.env);
        assert_true(conn_of(s)->pending_bytes + conn_of(s)->out.n <
                    50000 + 20000 + 100 * (sizeof(struct resp_cmd) + 100));
        fake_drain(s, 5000);
        total += s->sent.n;
        buf_clear(&s->sent);
    }
    assert_int_equal(total, whole);
    buf_deinit(&in);
    s->room = SIZE_MAX;
    bed_close(&b);
    fake_stream_free(s);
}

/* CLIENT PAUSE holds commands back, of all or of writers; UNPAUSE and time let them go on. */
static void test_pause(void **state)
{
    struct bed b;
    bed_init(&b, 1);
    bed_open(&b);
    struct fake_stream *s = client_new(&b), *t = client_new(&b);
    ask(s, "client pause 5000 write\r\n", "+OK\r\n");
    ask(t, "get a\r\nping\r\nmulti\r\nget a\r\nexec\r\nset a 1\r\nget a\r\n", "$-1\r\n+PONG\r\n+OK\r\n+QUEUED\r\n");
    fake_gate_answer_all(&b.gate);
    assert_said(t, "*1\r\n$-1\r\n");
    assert_int_equal(b.gate.waiting_count, 0);
    fake_advance_seconds(&b, 4);
    assert_int_equal(b.gate.waiting_count, 0);
    fake_advance_seconds(&b, 1);
    fake_gate_answer_all(&b.gate);
    assert_said(t, "+OK\r\n$1\r\n1\r\n");
    ask(s, "client pause 5000\r\nping\r\n", "+OK\r\n");
    ask(t, "ping\r\nclient unpause\r\n", "");
    struct fake_stream *u = client_new(&b);
    ask(u, "client unpause\r\n", "+OK\r\n");
    assert_said(s, "+PONG\r\n");
    assert_said(t, "+PONG\r\n+OK\r\n");
    bed_close(&b);
    struct fake_stream *all[] = {s, t, u};
    for (size_t i = 0; i < ARRAY_COUNT(all); i++) fake_stream_free(all[i]);
}

/* No command makes a value longer than one that could be sent. */
static void test_value_max(void **state)
{
    static const char too_long[] = "-ERR string exceeds maximum allowed size (proto-max-bulk-len)\r\n";
    static const char bad_offset[] = "-ERR bit offset is not an integer or out of range\r\n";
    struct bed b;
    bed_init(&b, 1);
    b.config.limits.bulk_max = 1000;
    bed_open(&b);
    struct fake_stream *s = client_new(&b);
    const struct {
        const char *in, *out;
    } rows[] = {{"setrange k 999 x\r\n", ":1000\r\n"},
                {"setrange k 1000 x\r\n", too_long},
                {"append k x\r\n", too_long},
                {"append k ''\r\n", ":1000\r\n"},
                {"setbit k 7999 1\r\n", ":0\r\n"},
                {"setbit k 8000 1\r\n", bad_offset},
                {"getbit k 8000\r\n", ":0\r\n"},
                {"bitfield k set u8 7992 1\r\n", "*1\r\n:121\r\n"},
                {"bitfield k set u8 7993 1\r\n", bad_offset}};
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        say(s, rows[i].in);
        fake_gate_answer_all(&b.gate);
        assert_said(s, rows[i].out);
    }
    say(s, "multi\r\nappend k x\r\nexec\r\n");
    fake_gate_answer_all(&b.gate);
    fake_settle(&b.env);
    assert_true(s->sent.n > strlen(too_long));
    assert_memory_equal(s->sent.p + s->sent.n - strlen(too_long), too_long, strlen(too_long));
    bed_close(&b);
    fake_stream_free(s);
}

/* A large argument that comes in small pieces is kept once, and executed when complete. */
static void test_large_bulk_in_pieces(void **state)
{
    struct bed b;
    size_t n = 8u << 20;
    bed_init(&b, 1);
    bed_open(&b);
    struct fake_stream *s = client_new(&b);
    struct buf piece = {0};
    char head[64];
    snprintf(head, sizeof head, "*3\r\n$3\r\nSET\r\n$3\r\nkey\r\n$%zu\r\n", n);
    say(s, head);
    memset(buf_extend(&piece, 1024), 'v', 1024);
    for (size_t i = 0; i < n; i += 1024) {
        fake_receive(s, buf_view(&piece));
        assert_false(s->paused);
    }
    assert_int_equal(b.gate.waiting_count, 0);
    assert_true(conn_of(s)->in.cap <= n + 100 + 1024); /* no more than it needs */
    say(s, "\r\nping\r\n");
    assert_int_equal(b.gate.waiting_count, 1);
    fake_gate_answer_all(&b.gate);
    assert_said(s, "+OK\r\n+PONG\r\n");
    assert_int_equal(conn_of(s)->in.cap, 0); /* given back */
    buf_deinit(&piece);
    bed_close(&b);
    fake_stream_free(s);
}

static void test_clients_max_and_stop(void **state)
{
    struct bed b;
    bed_init(&b, 1);
    b.config.clients_max = 2;
    bed_open(&b);
    struct fake_stream *s = client_new(&b), *t = client_new(&b), *refused = fake_stream_new(&b.env);
    assert_null(resp_conn_new(b.door, &refused->stream, BYTES_LIT("ping\r\n")));
    assert_said(refused, "-ERR max number of clients reached\r\n");
    assert_true(refused->closed);
    say(s, "set a 1\r\n");
    resp_door_stop(b.door);
    fake_settle(&b.env);
    assert_true(t->closed);
    assert_false(s->closed); /* its command is under way */
    fake_gate_answer_all(&b.gate);
    assert_said(s, "+OK\r\n");
    assert_true(s->closed);
    assert_int_equal(resp_door_clients(b.door), 0);
    fake_stream_free(refused);
    refused = fake_stream_new(&b.env);
    assert_null(resp_conn_new(b.door, &refused->stream, BYTES_LIT("ping\r\n")));
    assert_said(refused, "-UNAVAILABLE not executed: this node is shutting down\r\n");
    bed_close(&b);
    fake_stream_free(s);
    fake_stream_free(t);
    fake_stream_free(refused);
}

/* No room for another command under way: refused at once, nothing lost. */
static void test_overloaded(void **state)
{
    struct bed b;
    bed_init(&b, 1);
    b.config.commands_max = 2;
    bed_open(&b);
    struct fake_stream *s = client_new(&b);
    say(s, "set a 1\r\nset b 2\r\nset c 3\r\nping\r\n");
    assert_int_equal(b.gate.waiting_count, 2);
    fake_gate_answer_all(&b.gate);
    assert_said(s, "+OK\r\n+OK\r\n-OVERLOADED not executed: too many commands under way\r\n+PONG\r\n");
    bed_close(&b);
    fake_stream_free(s);
}

/* What one command, or one transaction, may write is bounded: it is applied in one turn, on every copy. */
static void test_too_many_arguments(void **state)
{
    struct bed b;
    bed_init(&b, 2);
    b.config.data_args_max = 4;
    bed_open(&b);
    struct fake_stream *s = client_new(&b);
    ask_all(&b, s, "sadd s a b c\r\nsadd s a b c d\r\nping\r\n",
            ":3\r\n-ERR not executed: 5 arguments, and a command takes at most 4: send it in parts\r\n+PONG\r\n");
    ask_all(&b, s, "multi\r\nsadd s d\r\nset {s}k 1\r\ndel s\r\nexec\r\nscard s\r\n",
            "+OK\r\n+QUEUED\r\n+QUEUED\r\n-ERR not executed: the transaction is too large\r\n"
            "-EXECABORT Transaction discarded because of previous errors.\r\n:3\r\n");
    bed_close(&b);
    fake_stream_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_pending_bound),
        cmocka_unit_test(test_pending_bytes_bound),
        cmocka_unit_test(test_slow_reader),
        cmocka_unit_test(test_large_reply),
        cmocka_unit_test(test_reads_are_done_again),
        cmocka_unit_test(test_pause),
        cmocka_unit_test(test_value_max),
        cmocka_unit_test(test_large_bulk_in_pieces),
        cmocka_unit_test(test_clients_max_and_stop),
        cmocka_unit_test(test_overloaded),
        cmocka_unit_test(test_too_many_arguments),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
