/* resp_level_test.c - CONSISTENCY, AT, SESSION and ONCE: which level a request is sent with, what its session has seen, and ids.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "wire/resp/resp_bed_test_util.h"

/* The request that waits, as it was asked; then it is answered as of ts. */
static struct consistency answer_at(struct bed *b, struct fake_stream *s, hlc_t ts)
{
    fake_settle(&b->env);
    assert_int_equal(b->gate.waiting_count, 1);
    struct request *r = CONTAINER_OF(list_first(&b->gate.waiting), struct request, link);
    struct consistency asked = r->consistency;
    r->consistency.got.ts = ts;
    fake_gate_answer(&b->gate, 0, ST_OK, true);
    fake_settle(&b->env);
    buf_clear(&s->sent);
    return asked;
}

static struct consistency said(struct bed *b, struct fake_stream *s, const char *line, hlc_t ts)
{
    say(s, line);
    return answer_at(b, s, ts);
}

static void open_bed(struct bed *b)
{
    bed_init(b, 2);
    b->gate.read_now = false;
    bed_open(b);
}

static void test_levels(void **state)
{
    struct bed b;
    open_bed(&b);
    struct fake_stream *s = client_new(&b);
    ask(s, "CONSISTENCY\r\n", "$6\r\nstrong\r\n");
    assert_int_equal(said(&b, s, "GET a\r\n", 5).level.kind, LEVEL_STRONG);
    ask(s, "CONSISTENCY bounded:2s\r\n", "+OK\r\n");
    ask(s, "CONSISTENCY\r\n", "$10\r\nbounded:2s\r\n");
    struct consistency c = said(&b, s, "GET a\r\n", 5);
    assert_int_equal(c.level.kind, LEVEL_BOUNDED);
    assert_int_equal(c.level.within_ns, 2 * NS_PER_S);
    assert_int_equal(c.after, 0);
    /* For one command, stronger or weaker; what comes after it is as before. */
    assert_int_equal(said(&b, s, "AT eventual GET a\r\n", 5).level.kind, LEVEL_EVENTUAL);
    assert_int_equal(said(&b, s, "at strong:near mget a\r\n", 5).level.kind, LEVEL_NEAR);
    assert_int_equal(said(&b, s, "GET a\r\n", 5).level.kind, LEVEL_BOUNDED);
    assert_int_equal(said(&b, s, "SET a 1\r\n", 5).level.kind, LEVEL_STRONG);
    ask(s, "CONSISTENCY default\r\n", "+OK\r\n");
    assert_int_equal(said(&b, s, "GET a\r\n", 5).level.kind, LEVEL_STRONG);
    ask(s, "CONSISTENCY most\r\n",
        "-ERR there is no consistency 'most': use strong, strong:near, available, bounded:TIME (as in "
        "bounded:500ms), bounded:Nentries, session, monotonic, eventual or weak; of multi tables one, "
        "two, quorum, local-quorum, each-quorum, all, any:N; or default, for the table's\r\n");
    ask(s, "AT quorum SET a 1\r\n",
        "-ERR this table can't promise quorum, for its writes have a leader that orders them: it gives strong, "
        "strong:near, available, bounded, session, monotonic, eventual, weak\r\n");
    ask(s, "AT eventual PING\r\n", "-ERR AT is for commands with keys, not for 'ping'\r\n");
    ask(s, "AT eventual AT eventual GET a\r\n", "-ERR AT is for commands with keys, not for 'at'\r\n");
    ask(s, "AT eventual nothing a\r\n", "-ERR unknown command 'nothing', with args beginning with: 'a' \r\n");
    ask(s, "MULTI\r\n", "+OK\r\n");
    ask(s, "AT eventual GET a\r\n", "-ERR Command not allowed inside a transaction\r\n");
    bed_close(&b);
    fake_stream_free(s);
}

/* Pipelined writes on one key go together, but not those that may be lost with those that may not. */
static void test_weak_writes(void **state)
{
    struct bed b;
    open_bed(&b);
    struct fake_stream *s = client_new(&b);
    say(s, "SET a 1\r\nAT weak SET a 2\r\nAT weak SET a 3\r\nSET a 4\r\n");
    assert_int_equal(answer_at(&b, s, 5).level.kind, LEVEL_STRONG);
    struct request *both = CONTAINER_OF(list_first(&b.gate.waiting), struct request, link);
    assert_int_equal(both->opcode, KV_MULTI);
    assert_int_equal(answer_at(&b, s, 0).level.kind, LEVEL_WEAK);
    assert_int_equal(answer_at(&b, s, 5).level.kind, LEVEL_STRONG);
    bed_close(&b);
    fake_stream_free(s);
}

/* Parts of a command over several slots have its level, also those that are sent later. */
static void test_several_slots(void **state)
{
    struct bed b;
    open_bed(&b);
    struct fake_stream *s = client_new(&b);
    say(s, "AT session MGET a b c\r\n");
    fake_settle(&b.env);
    assert_int_equal(b.gate.waiting_count, 3);
    for (struct link *k = list_first(&b.gate.waiting); k != NULL; k = list_next(&b.gate.waiting, k))
        assert_int_equal(CONTAINER_OF(k, struct request, link)->consistency.level.kind, LEVEL_SESSION);
    bed_close(&b);
    fake_stream_free(s);
}

static void test_sessions(void **state)
{
    struct bed b;
    open_bed(&b);
    struct fake_stream *s = client_new(&b), *other = client_new(&b);
    /* Who never asked for less than strong sends no timestamps. */
    said(&b, s, "SET a 1\r\n", hlc_from_ms(1000));
    assert_int_equal(said(&b, s, "SET a 2\r\n", hlc_from_ms(2000)).after, 0);
    assert_int_equal(said(&b, s, "GET a\r\n", hlc_from_ms(1500)).after, 0);
    /* A session sees its writes and reads, a monotonic one what it read; a bounded read, neither. */
    assert_int_equal(said(&b, s, "AT session GET a\r\n", hlc_from_ms(1500)).after, hlc_from_ms(2000));
    assert_int_equal(said(&b, s, "AT monotonic GET a\r\n", hlc_from_ms(1500)).after, hlc_from_ms(1500));
    assert_int_equal(said(&b, s, "AT bounded:1s GET a\r\n", hlc_from_ms(1500)).after, 0);
    /* From now on what it does follows what it has seen. */
    assert_int_equal(said(&b, s, "GET a\r\n", hlc_from_ms(1500)).after, hlc_from_ms(1500));
    assert_int_equal(said(&b, s, "SET a 3\r\n", hlc_from_ms(3000)).after, hlc_from_ms(2000));
    ask(s, "SESSION\r\n", "$24\r\n000000002ee0000012340001\r\n");
    ask(other, "SESSION 000000002ee0000012340001\r\n", "+OK\r\n");
    assert_int_equal(said(&b, other, "AT session GET a\r\n", 5).after, hlc_from_ms(3000));
    /* An older token takes nothing back. */
    ask(other, "SESSION 000000000000000112340001\r\n", "+OK\r\n");
    ask(other, "SESSION\r\n", "$24\r\n000000002ee0000012340001\r\n");
    ask(s, "RESET\r\n", "+RESET\r\n");
    ask(s, "SESSION\r\n", "$24\r\n000000000000000012340001\r\n");
    bed_close(&b);
    fake_stream_free(s);
    fake_stream_free(other);
}

#define LOST_COMMAND                                                                                \
    "-SESSION_LOST not executed: an asynchronous table has failed over, and what this session has " \
    "seen may be lost. The session starts again\r\n"
#define LOST_TOKEN \
    "-SESSION_LOST since this token was given an asynchronous table has failed over, and what its session has seen may be lost: begin a new one\r\n"

static void write_ahead(struct bed *b, struct fake_stream *s, hlc_t ts)
{
    say(s, "SET a 1\r\n");
    fake_settle(&b->env);
    CONTAINER_OF(list_first(&b->gate.waiting), struct request, link)->consistency.got.uncommitted = true;
    answer_at(b, s, ts);
}

/* A failover has lost what the session had seen: it is told once, whether it came by a token or was there. */
static void test_session_lost(void **state)
{
    struct bed b;
    open_bed(&b);
    struct fake_stream *s = client_new(&b), *other = client_new(&b);
    ask(s, "CONSISTENCY session\r\n", "+OK\r\n");
    write_ahead(&b, s, hlc_from_ms(3000));
    write_ahead(&b, other, hlc_from_ms(3000)); /* it never asked for a session */
    ask(s, "SESSION\r\n", "$24\r\n000000002ee0000012340011\r\n");
    said(&b, s, "SET b 1\r\n", hlc_from_ms(3500)); /* it goes on before the loss is known */
    b.gate.lost_ts = hlc_from_ms(3000);
    b.gate.loss_count = 1;
    ask(s, "GET a\r\n", LOST_COMMAND);
    assert_int_equal(said(&b, s, "GET a\r\n", hlc_from_ms(2000)).after, 0);
    said(&b, other, "GET a\r\n", hlc_from_ms(2000));
    ask(other, "AT session GET a\r\n", LOST_COMMAND);
    ask(s, "SESSION 000000002ee0000012340011\r\n", LOST_TOKEN);
    ask(s, "SESSION 000000002ee0000112340011\r\n", LOST_TOKEN);
    ask(s, "SESSION 000000002ee0000012340001\r\n", "+OK\r\n"); /* it saw only what was committed */
    ask(s, "SESSION 000000002ee0000012340021\r\n", "+OK\r\n"); /* it knew of the loss */
    ask(s, "SESSION 000000002ee0000012340031\r\n", "+OK\r\n"); /* … and of one more than this node */
    b.gate.loss_count = 4095 + 1;                              /* the number has gone round */
    ask(other, "SESSION 000000002ee0000012340021\r\n", "+OK\r\n");
    b.gate.losses_kept_since = hlc_from_ms(3001);
    ask(other, "SESSION 000000002ee0000012340021\r\n", LOST_TOKEN);
    bed_close(&b);
    fake_stream_free(s);
    fake_stream_free(other);
}

/* The catalog that a recovery goes on from may know fewer losses than a connection did that had no session then. */
static void test_losses_are_counted_anew_after_a_recovery(void **state)
{
    struct bed b;
    open_bed(&b);
    struct fake_stream *s = client_new(&b);
    b.gate.loss_count = 5;
    write_ahead(&b, s, hlc_from_ms(2000));
    b.gate.recoveries = 1;
    b.gate.loss_count = 0;
    said(&b, s, "GET a\r\n", hlc_from_ms(2000));
    ask(s, "CONSISTENCY session\r\n", "+OK\r\n");
    write_ahead(&b, s, hlc_from_ms(3000));
    b.gate.lost_ts = hlc_from_ms(3000);
    b.gate.loss_count = 1;
    ask(s, "GET a\r\n", LOST_COMMAND);
    bed_close(&b);
    fake_stream_free(s);
}

static void test_tokens_that_are_refused(void **state)
{
    static const struct {
        const char *in, *out;
    } rows[] = {
        {"SESSION x\r\n", "-ERR this is no token of a session: it has 24 hexadecimal digits, as SESSION gives it\r\n"},
        {"SESSION 00000000000000011234000g\r\n",
         "-ERR this is no token of a session: it has 24 hexadecimal digits, as SESSION gives it\r\n"},
        {"SESSION 000000000000000112350001\r\n", "-ERR this token is of a session with another cluster\r\n"},
        {"SESSION 000000000000000112340002\r\n",
         "-SESSION_LOST since this token was given a majority of replicas was given up, and what its "
         "session has seen may be lost: begin a new one\r\n"},
        {"SESSION ffffffffffffffff12340001\r\n",
         "-ERR this token is from the future: it is 33484372088708 ms ahead of this node's clock\r\n"},
    };
    struct bed b;
    open_bed(&b);
    struct fake_stream *s = client_new(&b);
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) ask(s, rows[i].in, rows[i].out);
    bed_close(&b);
    fake_stream_free(s);
}

static void give(struct bed *b, struct receipt got)
{
    fake_settle(&b->env);
    assert_true(b->gate.waiting_count != 0);
    CONTAINER_OF(list_first(&b->gate.waiting), struct request, link)->consistency.got = got;
    fake_gate_answer(&b->gate, 0, ST_OK, true);
}

#define RECEIPT(asked, got, node, role, ts, last, n)                                                          \
    "+asked\r\n" asked "\r\n+got\r\n" got "\r\n+node\r\n:" node "\r\n+role\r\n" role "\r\n+timestamp\r\n:" ts \
    "\r\n" last "\r\n:" n "\r\n"

static void test_receipts(void **state)
{
    struct bed b;
    open_bed(&b);
    struct fake_stream *s = client_new(&b);
    ask(s, "RECEIPT\r\n", "-ERR there is no receipt: use RECEIPT ON first\r\n");
    ask(s, "RECEIPT ON\r\n", "+OK\r\n");
    ask(s, "RECEIPT\r\n", "-ERR there is no receipt: no command on keys was answered since RECEIPT ON\r\n");
    say(s, "SET a 1\r\n");
    give(&b, (struct receipt){.node_id = 2, .copies = 3, .ts = 7});
    assert_said(s, "+OK\r\n");
    ask(s, "RECEIPT\r\n", "*12\r\n" RECEIPT("+strong", "+strong", "2", "+leader", "7", "+copies", "3"));
    say(s, "AT eventual SET a 1\r\n");
    give(&b, (struct receipt){.node_id = 2, .copies = 3, .ts = 7});
    assert_said(s, "+OK\r\n");
    ask(s, "RECEIPT\r\n", "*12\r\n" RECEIPT("+eventual", "+strong", "2", "+leader", "7", "+copies", "3"));
    ask(s, "SET a 1 NX XX\r\n", "-ERR syntax error\r\n"); /* refused at the door */
    ask(s, "RECEIPT\r\n", "-ERR there is no receipt: the last command on keys was not executed, or nobody knows\r\n");
    /* That of the last command, though another one is answered later. */
    say(s, "AT eventual GET a\r\nAT bounded:1s GET b\r\n");
    fake_settle(&b.env);
    struct link *second = list_next(&b.gate.waiting, list_first(&b.gate.waiting));
    CONTAINER_OF(second, struct request, link)->consistency.got = (struct receipt){
        .node_id = 3, .level = LEVEL_BOUNDED, .follower = true, .ts = 9, .stale_ns = 41 * NS_PER_MS - 5};
    fake_gate_answer(&b.gate, 1, ST_OK, true);
    give(&b, (struct receipt){.node_id = 1, .level = LEVEL_EVENTUAL, .ts = 8, .stale_ns = UINT64_MAX});
    assert_said(s, "$1\r\n1\r\n$-1\r\n");
    ask(s, "RECEIPT\r\n", "*12\r\n" RECEIPT("+bounded:1s", "+bounded:1s", "3", "+follower", "9", "+stale-ms", "41"));
    /* RESP3: before each reply. Of several slots what holds for all. */
    say(s, "HELLO 3\r\n");
    fake_settle(&b.env);
    buf_clear(&s->sent);
    say(s, "AT eventual MGET a b\r\n");
    give(&b, (struct receipt){.node_id = 1, .level = LEVEL_STRONG, .ts = 8});
    give(&b,
         (struct receipt){.node_id = 3, .level = LEVEL_EVENTUAL, .follower = true, .ts = 5, .stale_ns = UINT64_MAX});
    assert_said(s, "|1\r\n+read\r\n+eventual eventual -1 follower 5 -1\r\n*2\r\n$1\r\n1\r\n_\r\n");
    ask(s, "RECEIPT\r\n", "%6\r\n" RECEIPT("+eventual", "+eventual", "-1", "+follower", "5", "+stale-ms", "-1"));
    /* Of a write that may be lost: no copy, and no time. Who answered, or how, may change from one reply to the next, or only when. */
    for (unsigned i = 0; i < 4; i++) {
        say(s, i < 2 ? "AT weak SET a 1\r\n" : "SET a 1\r\n");
        give(&b, i < 2 ? (struct receipt){.node_id = 1 + i, .level = LEVEL_WEAK}
                       : (struct receipt){.node_id = 2, .copies = 2, .ts = 8 + i});
        static const char *const said[] = {"|1\r\n+write\r\n+weak weak 1 leader 0 0\r\n+OK\r\n",
                                           "|1\r\n+write\r\n+weak weak 2 leader 0 0\r\n+OK\r\n",
                                           "|1\r\n+write\r\n+strong strong 2 leader 10 2\r\n+OK\r\n",
                                           "|1\r\n+write\r\n+strong strong 2 leader 11 2\r\n+OK\r\n"};
        assert_said(s, said[i]);
    }
    ask(s, "PING\r\n", "+PONG\r\n");
    ask(s, "RECEIPT OFF\r\n", "+OK\r\n");
    say(s, "GET a\r\n");
    give(&b, (struct receipt){.node_id = 1});
    assert_said(s, "$1\r\n1\r\n");
    bed_close(&b);
    fake_stream_free(s);
}

/* Sends the commands between MULTI and EXEC; `expected` is EXEC's reply. */
static void transact(struct bed *b, struct fake_stream *s, const char *commands, const char *expected)
{
    ask(s, "MULTI\r\n", "+OK\r\n");
    say(s, commands);
    fake_settle(&b->env);
    buf_clear(&s->sent);
    ask_all(b, s, "EXEC\r\n", expected);
}

static void test_transactions_with_an_id(void **state)
{
    static const char *const wrong[] = {"INCR {a}n\r\nONCE {a}9 1m\r\n", "ONCE {a}9 1m INCR {a}n\r\n",
                                        "ONCE {a}9 soon\r\nINCR {a}n\r\n", "ONCE {b}9 1m\r\nINCR {a}n\r\n",
                                        "ONCE {a}9 1m\r\nINCR {a}9\r\n"};
    const char *whole = "ONCE {a}1 1m\r\nINCR {a}n\r\nINCR {a}n\r\n",
               *evaluated = "ONCE {a}2 1m\r\nINCR {a}n\r\nHINCRBYFLOAT {a}h f 0.5\r\n";
    struct bed b;
    bed_init(&b, 2);
    bed_open(&b);
    struct fake_stream *s = client_new(&b);
    for (int i = 0; i < 2; i++) { /* aborted: the id stays open */
        ask_all(&b, s, "WATCH {a}w\r\nSET {a}w 1\r\n", "+OK\r\n+OK\r\n");
        transact(&b, s, i == 0 ? whole : evaluated, "*-1\r\n");
    }
    for (int i = 0; i < 2; i++) {
        transact(&b, s, whole, "*3\r\n+OK\r\n:1\r\n:2\r\n");
        transact(&b, s, evaluated, "*3\r\n+OK\r\n:3\r\n$3\r\n0.5\r\n");
    }
    transact(&b, s, "ONCE {a}1 1m\r\nINCR {a}n\r\n", "-ERR not executed: another write has used this id\r\n");
    ask_all(&b, s, "OUTCOME {a}3 CLOSE 1m\r\n", "*1\r\n+not executed\r\n");
    transact(&b, s, "ONCE {a}3 1m\r\nINCRBYFLOAT {a}n 1\r\n", "-CLOSED not executed: OUTCOME has closed this id\r\n");
    transact(&b, s, "ONCE {a}9 1m\r\nINCR {a}n\r\nFLUSHALL\r\n",
             "-ERR not executed: a transaction with an id needs a command on keys, and can't flush\r\n");
    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++)
        transact(&b, s, wrong[i], "-EXECABORT Transaction discarded because of previous errors.\r\n");
    ask_all(&b, s, "GET {a}n\r\n", "$1\r\n3\r\n");
    bed_close(&b);
    fake_stream_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_levels),
                                       cmocka_unit_test(test_several_slots),
                                       cmocka_unit_test(test_weak_writes),
                                       cmocka_unit_test(test_sessions),
                                       cmocka_unit_test(test_receipts),
                                       cmocka_unit_test(test_transactions_with_an_id),
                                       cmocka_unit_test(test_session_lost),
                                       cmocka_unit_test(test_losses_are_counted_anew_after_a_recovery),
                                       cmocka_unit_test(test_tokens_that_are_refused)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
