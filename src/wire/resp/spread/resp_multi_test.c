/* resp_multi_test.c - multi tables: what merges, who is asked, and what replicas that were away are told later.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The table has three replicas, whose rows lie in slots of their own. Requests are answered by the test, in any order. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <time.h>

#include <cmocka.h>

#include "model/kv/multi/kv_claim.h"
#include "router/multi/multi.h"
#include "wire/resp/resp_bed_test_util.h"

enum { REPLICAS = 3 };

static void join(struct bed *b, uint8_t id)
{
    struct buf body = {0};
    struct lineage lineage = {0};
    char address[20];
    lineage_grow(&lineage, id);
    snprintf(address, sizeof address, "10.0.0.%u:1", id);
    catalog_op_join(&body, (const uint8_t[16]){id}, address, 1, &lineage, &(struct catalog_site){.capacity = 1});
    const struct op op = {.semantics = OP_SEMANTICS, .opcode = CATALOG_JOIN, .body = buf_view(&body)};
    buf_clear(&b->gate.result);
    assert_int_equal(memory_view_run(&b->gate.meta, &op, b->gate.ts += 1024, &b->gate.result), ST_OK);
    fake_catalog(&b->gate);
    buf_deinit(&body);
}

static struct fake_stream *begin(struct bed *b)
{
    bed_init(b, 1);
    bed_open(b);
    struct fake_stream *s = client_new(b);
    ask_all(b, s, "table create m replication multi replicas 3\r\n",
            "-ERR a multi table with 3 replicas needs as many nodes, and there are 1\r\n");
    join(b, 2);
    join(b, 3);
    ask_all(b, s, "table create m replication multi replicas 3\r\ntable use m\r\n", "+OK\r\n+OK\r\n");
    return s;
}

static void end(struct bed *b, struct fake_stream *s)
{
    bed_close(b);
    fake_stream_free(s);
}

static void test_types(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b);
    ask_all(&b, s, "set a 1\r\nget a\r\nexists a\r\n", "+OK\r\n$1\r\n1\r\n:1\r\n");
    ask_all(&b, s, "del a\r\ndel a\r\nget a\r\n", ":1\r\n:0\r\n$-1\r\n");
    ask_all(&b, s, "incr n\r\nincrby n 5\r\ndecr n\r\nget n\r\n", ":1\r\n:6\r\n:5\r\n$1\r\n5\r\n");
    ask_all(&b, s, "sadd s x y x\r\nsrem s y z\r\nsismember s x\r\nscard s\r\nsmembers s\r\n",
            ":2\r\n:1\r\n:1\r\n:1\r\n*1\r\n$1\r\nx\r\n");
    ask_all(&b, s, "hset h f 1 g 2\r\nhget h g\r\nhdel h f\r\nhlen h\r\nhgetall h\r\n",
            ":2\r\n$1\r\n2\r\n:1\r\n:1\r\n*2\r\n$1\r\ng\r\n$1\r\n2\r\n");
    ask_all(&b, s, "get s\r\nsadd n x\r\n",
            "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n"
            "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n");
    end(&b, s);
}

/* Answers the requests to one replica, as if it could not be reached. */
static void lose(struct bed *b, unsigned replica)
{
    size_t at = 0;
    for (struct link *k = list_first(&b->gate.waiting); k != NULL; at++) {
        const struct request *r = CONTAINER_OF(k, struct request, link);
        k = list_next(&b->gate.waiting, k);
        if (r->at.slot != replica * SLOTS / REPLICAS) continue;
        fake_gate_answer(&b->gate, at, ST_UNAVAILABLE, false);
        return;
    }
    fail();
}

/* The answer begins and ends so. */
static void assert_answer(struct bed *b, struct fake_stream *s, const char *line, const char *begins, const char *ends)
{
    say(s, line);
    settle_all(b);
    fake_settle(&b->env);
    buf_put_u8(&s->sent, 0);
    const char *said = (char *)s->sent.p;
    size_t n = strlen(said), end = strlen(ends);
    if (strncmp(said, begins, strlen(begins)) != 0 || n < end || strcmp(said + n - end, ends) != 0)
        fail_msg("%s was answered %s", line, said);
    buf_clear(&s->sent);
}

static void test_conflicts(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b);
    ask_all(&b, s, "consistency one\r\n", "+OK\r\n");
    /* Two writes, each at another replica, and neither gets further. */
    say(s, "set k a\r\n");
    fake_settle(&b.env);
    fake_gate_answer(&b.gate, 0, ST_OK, true); /* written at one */
    lose(&b, 1);
    lose(&b, 2);
    assert_said(s, "+OK\r\n");
    say(s, "set k b\r\n");
    fake_settle(&b.env);
    lose(&b, 0);
    fake_gate_answer(&b.gate, 0, ST_OK, true);
    while (b.gate.waiting_count != 0) fake_gate_answer(&b.gate, 0, ST_UNAVAILABLE, false);
    assert_said(s, "+OK\r\n");
    /* Whoever asks all sees both; the newer one is shown. The next write records the other. */
    assert_answer(&b, s, "at all siblings k\r\n", "*3\r\n$", "\r\n$1\r\na\r\n$1\r\nb\r\n");
    ask_all(&b, s, "consistency all\r\nget k\r\n", "+OK\r\n$1\r\nb\r\n");
    assert_answer(&b, s, "siblings k\r\n", "*3\r\n$", "\r\n$1\r\na\r\n$1\r\nb\r\n");
    ask_all(&b, s, "set k c get\r\n", "$1\r\nb\r\n");
    assert_answer(&b, s, "siblings k\r\n", "*2\r\n$", "\r\n$1\r\nc\r\n");
    assert_answer(&b, s, "conflicts k\r\n", "*1\r\n*4\r\n:", "$1\r\na\r\n$0\r\n\r\n$6\r\nstring\r\n");
    ask_all(&b, s, "conflicts k replay 2\r\n",
            "-ERR there is no conflict 2 of this key: CONFLICTS lists them, from 1\r\n");
    ask_all(&b, s, "conflicts k replay\r\n",
            "-ERR use CONFLICTS key, CONFLICTS key REPLAY number or CONFLICTS key CLEAR\r\n");
    ask_all(&b, s, "conflicts k replay 1\r\nget k\r\n", "+OK\r\n$1\r\na\r\n");
    ask_all(&b, s, "conflicts k clear\r\nconflicts k\r\n", "+OK\r\n*0\r\n");
    end(&b, s);
}

/* Two values at once: each at another replica, and they meet later. */
static void write_two(struct bed *b, struct fake_stream *s)
{
    ask_all(b, s, "consistency one\r\n", "+OK\r\n");
    say(s, "set k a\r\n");
    fake_settle(&b->env);
    fake_gate_answer(&b->gate, 0, ST_OK, true);
    while (b->gate.waiting_count != 0) fake_gate_answer(&b->gate, 0, ST_UNAVAILABLE, false);
    say(s, "set k b\r\n");
    fake_settle(&b->env);
    lose(b, 0);
    fake_gate_answer(&b->gate, 0, ST_OK, true);
    while (b->gate.waiting_count != 0) fake_gate_answer(&b->gate, 0, ST_UNAVAILABLE, false);
    assert_said(s, "+OK\r\n+OK\r\n");
    ask_all(b, s, "consistency all\r\n", "+OK\r\n");
}

/* Two writes, the second at a replica that has not seen the first. */
static void write_apart(struct bed *b, struct fake_stream *s, const char *first, const char *second)
{
    say(s, first);
    fake_settle(&b->env);
    fake_gate_answer(&b->gate, 0, ST_OK, true);
    lose(b, 1);
    lose(b, 2);
    say(s, second);
    fake_settle(&b->env);
    lose(b, 0);
    settle_all(b);
}

/* A counter that a concurrent SET hid is recorded, and can be had back. */
static void test_hidden_counter(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b);
    write_apart(&b, s, "at one incrby k 42\r\n", "at one set k v\r\n");
    assert_said(s, ":42\r\n+OK\r\n");
    assert_answer(&b, s, "at all del k\r\nconflicts k\r\n", ":1\r\n*1\r\n*4\r\n", "42\r\n$0\r\n\r\n$7\r\ncounter\r\n");
    ask_all(&b, s, "conflicts k replay 1\r\nincr k\r\n", "+OK\r\n:43\r\n");
    end(&b, s);
}

/* The value that counters begin with counts once, however many replicas begin. */
static void test_counter_from_value(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b);
    ask_all(&b, s, "consistency all\r\nset k 5\r\n", "+OK\r\n+OK\r\n");
    write_apart(&b, s, "at one incr k\r\n", "at one incrby k 10\r\n");
    assert_said(s, ":6\r\n:15\r\n");
    ask_all(&b, s, "get k\r\nincr k\r\nconflicts k\r\n", "$2\r\n16\r\n:17\r\n*0\r\n");
    ask_all(&b, s, "set k -1\r\ndecr k\r\nget k\r\n", "+OK\r\n:-2\r\n$2\r\n-2\r\n");
    ask_all(&b, s, "set k x\r\nincr k\r\n", "+OK\r\n-ERR value is not an integer or out of range\r\n");
    ask_all(&b, s, "set k 9223372036854775807\r\nincr k\r\n", "+OK\r\n-ERR increment or decrement would overflow\r\n");
    assert_answer(&b, s, "table alter m conflicts merge\r\nincr k\r\n", "+OK\r\n-WRONGTYPE with conflicts merge",
                  "INCRBY\r\n");
    end(&b, s);
}

/* Increments that a SET did not know of are no part of the counter that begins with it. */
static void test_counters_conflict(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b);
    ask_all(&b, s, "consistency all\r\nset k 5\r\n", "+OK\r\n+OK\r\n");
    write_apart(&b, s, "at one incrby k 42\r\n", "at one set k 100\r\n");
    assert_said(s, ":47\r\n+OK\r\n");
    assert_answer(&b, s, "table alter m conflicts siblings\r\nincr k\r\n", "+OK\r\n-CONFLICT", "\r\n");
    assert_answer(&b, s, "table alter m conflicts lww\r\nincr k\r\nconflicts k\r\n", "+OK\r\n:101\r\n*1\r\n*4\r\n",
                  "42\r\n$0\r\n\r\n$7\r\ncounter\r\n");
    ask_all(&b, s, "conflicts k replay 1\r\nconflicts k clear\r\nget k\r\n", "+OK\r\n+OK\r\n$3\r\n143\r\n");
    end(&b, s);
}

static void test_counter_beyond_64_bits(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b);
    write_apart(&b, s, "at one incrby k 9223372036854775807\r\n", "at one incrby k 3\r\n");
    assert_said(s, ":9223372036854775807\r\n:3\r\n");
    ask_all(
        &b, s, "consistency all\r\nget k\r\ndecr k\r\ndecrby k 4\r\n",
        "+OK\r\n$19\r\n9223372036854775810\r\n-ERR increment or decrement would overflow\r\n:9223372036854775806\r\n");
    end(&b, s);
}

/* Set on one replica while another clears it later, unaware of that: it is set. */
static void test_flags(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b);
    ask_all(&b, s, "table alter m conflicts merge\r\ngetbit f 0\r\nsetbit f 0 1\r\n", "+OK\r\n:0\r\n:0\r\n");
    write_apart(&b, s, "at one setbit f 0 1\r\n", "at one setbit f 0 0\r\n");
    assert_said(s, ":1\r\n:1\r\n");
    ask_all(&b, s, "at all getbit f 0\r\nat all get f\r\n", ":1\r\n$1\r\n\x80\r\n");
    ask_all(&b, s, "setbit f 0 0\r\nat all getbit f 0\r\nsetbit f 0 0\r\n", ":1\r\n:0\r\n:0\r\n");
    assert_answer(&b, s, "setbit f 1 1\r\n", "-ERR not executed", "use a set for more\r\n");
    assert_answer(&b, s, "setbit f 0 2\r\n", "-ERR bit is not", "\r\n");
    assert_answer(&b, s, "incr f\r\ngetbit f 0\r\n", ":1\r\n-WRONGTYPE", "\r\n");
    end(&b, s);
}

/* A loser can be found and listed before any other write of its key. */
static void test_losers_listed(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b);
    write_two(&b, s);
    assert_answer(&b, s, "set other 1\r\nconflicts k\r\n",
                  "+OK\r\n*1\r\n*4\r\n:", "$1\r\na\r\n$0\r\n\r\n$6\r\nstring\r\n");
    ask_all(&b, s, "scan 0 type conflict\r\n", "*2\r\n$1\r\n0\r\n*1\r\n$1\r\nk\r\n");
    ask_all(&b, s, "conflicts k clear\r\nconflicts k\r\nget k\r\n", "+OK\r\n*0\r\n$1\r\nb\r\n");
    ask_all(&b, s, "scan 0 type conflict\r\n", "*2\r\n$1\r\n0\r\n*0\r\n");
    end(&b, s);
}

static void test_no_form(void **state)
{
    static const char *const lines[] = {"set k v nx\r\n",   "set k v ex 5\r\n", "setnx k v\r\n",
                                        "append k v\r\n",   "del a b\r\n",      "mget a\r\n",
                                        "hsetnx h f v\r\n", "flushdb\r\n",      "once {k}1 1m append k v\r\n"};
    struct bed b;
    struct fake_stream *s = begin(&b);
    for (size_t i = 0; i < ARRAY_COUNT(lines); i++)
        assert_answer(&b, s, lines[i], "-ERR not executed: this has no mergeable form", "\r\n");
    ask_all(&b, s, "incrby n 9223372036854775807\r\nincr n\r\n",
            ":9223372036854775807\r\n-ERR increment or decrement would overflow\r\n");
    end(&b, s);
}

static void test_once(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b);
    ask_all(&b, s, "outcome {n}1\r\nonce {n}1 1m incr n\r\nincr n\r\n", "*1\r\n+open\r\n:1\r\n:2\r\n");
    ask_all(&b, s, "at all once {n}1 1m incr n\r\nget n\r\n", ":1\r\n$1\r\n2\r\n");
    assert_answer(&b, s, "outcome {n}1 close 1m\r\n", "*3\r\n+executed\r\n:", "\r\n:1\r\n");
    assert_answer(&b, s, "outcome {n}2 close 1m\r\nonce {n}2 1m incr n\r\n", "*1\r\n+not executed\r\n-CLOSED", "\r\n");
    assert_answer(&b, s, "once {n}3 1m sadd n x\r\ndel n\r\nonce {n}3 1m sadd n x\r\n", "-WRONGTYPE",
                  "kind of value\r\n");
    assert_answer(&b, s, "set {n}4 v\r\nonce {n}4 1m incr n\r\nget {n}4\r\n", "+OK\r\n-WRONGTYPE the id",
                  "$1\r\nv\r\n");
    assert_answer(&b, s, "once {n}5 1m get n\r\noutcome {n}5\r\n", "-ERR", "\r\n*1\r\n+open\r\n");
    assert_answer(&b, s, "once elsewhere 1m incr n\r\n", "-CROSSSLOT", "\r\n");
    ask_all(&b, s, "del {n}1\r\noutcome {n}1\r\n", ":1\r\n*1\r\n+open\r\n");
    end(&b, s);
}

/* The coordinator of a ONCE is cut off after so many requests, with the next one executed. True: it had ended before. */
static bool interrupt_once(struct bed *b, struct fake_stream *s, unsigned cut)
{
    say(s, "once {n}1 1m incr n\r\n");
    fake_settle(&b->env);
    for (unsigned i = 0; i < cut && b->gate.waiting_count != 0; i++) fake_gate_answer(&b->gate, 0, ST_OK, true);
    if (b->gate.waiting_count == 0) return true;
    fake_gate_answer(&b->gate, 0, ST_OUTCOME_UNKNOWN, true);
    while (b->gate.waiting_count != 0) fake_gate_answer(&b->gate, 0, ST_UNAVAILABLE, false);
    return false;
}

static void test_once_interrupted(void **state)
{
    for (unsigned cut = 0, whole = false; !whole; cut++) {
        struct bed b;
        struct fake_stream *s = begin(&b);
        whole = interrupt_once(&b, s, cut);
        assert_answer(&b, s, "once {n}1 1m incr n\r\nat all get n\r\n", "", "\r\n:1\r\n$1\r\n1\r\n");
        end(&b, s);
    }
}

static void read_claims(void *out, const struct multi_answer *got) { assert_true(kv_claims_read(got->value, 0, out)); }

/* Whoever completes an interrupted attempt keeps its id for as long as that asked: else a timely retry would count again. */
static void test_once_keeps_its_time(void **state)
{
    for (unsigned cut = 0, whole = false; !whole; cut++) {
        struct bed b;
        struct kv_claims id = {0};
        struct fake_stream *s = begin(&b);
        whole = interrupt_once(&b, s, cut);
        assert_answer(&b, s, "outcome {n}1 close 1s\r\n", "", "\r\n");
        multi_read(b.door->multi, gate_table_named(&b.gate, PROJECT_DEFAULT, BYTES_LIT("m"))->id, BYTES_LIT("{n}1"),
                   &(struct quorum){QUORUM_ALL, 0}, read_claims, &id);
        settle_all(&b);
        assert_int_equal(id.other.ttl_ms, id.other.state == CLAIM_CLOSED ? 1000 : 60000);
        end(&b, s);
    }
}

static void test_fenced_clock(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b);
    b.gate.clock.fenced = true;
    ask_all(&b, s, "receipt on\r\nget k\r\n", "+OK\r\n$-1\r\n");
    ask_all(&b, s, "set k 1\r\n", "-UNAVAILABLE not executed: " CLOCK_FENCED_TEXT "\r\n");
    assert_answer(&b, s, "receipt\r\n", "-ERR there is no receipt", "\r\n");
    end(&b, s);
}

static void test_paxos_quorums(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b);
    assert_answer(&b, s, "table create p replication multi replicas 3 conflicts paxos quorums prepare:2,accept:1\r\n",
                  "-ERR quorums: of 3 members", "more than 3\r\n");
    /* Without `replicas` only the catalog knows how many there are. */
    assert_answer(&b, s, "table create p replication multi conflicts paxos quorums prepare:4,accept:2\r\n",
                  "-ERR quorums: a quorum of", "\r\n");
    assert_answer(&b, s, "table create p quorums prepare:2,accept:2\r\n", "-ERR quorums is for multi", "\r\n");
    ask_all(&b, s, "table create p replication multi replicas 3 conflicts paxos quorums prepare:3,accept:1\r\n",
            "+OK\r\n");
    assert_answer(&b, s, "table alter p quorums prepare:2,accept:1\r\n", "-ERR quorums: of 3 members", "\r\n");
    end(&b, s);
}

/* RESOLVE with the context that SIBLINGS gives now. */
static void resolve(struct bed *b, struct fake_stream *s, const char *value)
{
    char line[300];
    say(s, "siblings k\r\n");
    settle_all(b);
    fake_settle(&b->env);
    buf_put_u8(&s->sent, 0);
    char *context = strstr(strchr((char *)s->sent.p, '$'), "\r\n") + 2; /* *3, $length, context, … */
    snprintf(line, sizeof line, "resolve k %.*s %s\r\n", (int)strcspn(context, "\r"), context, value);
    buf_clear(&s->sent);
    ask_all(b, s, line, "+OK\r\n");
}

static void test_policies(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b);
    ask_all(&b, s, "table alter m conflicts paxos\r\n",
            "-ERR whether replicas agree on each write first is fixed when a table is made: create another "
            "table and copy the data\r\n");
    ask_all(&b, s, "table alter m conflicts siblings\r\n", "+OK\r\n");
    write_two(&b, s);
    ask_all(&b, s, "get k\r\n", "-CONFLICT 2 values were written at once: SIBLINGS shows them\r\n");
    ask_all(&b, s, "set k c\r\ndel k\r\n", "-" KV_MERGE_CONFLICT "\r\n-" KV_MERGE_CONFLICT "\r\n");
    ask_all(&b, s, "conflicts k\r\nconflicts k clear\r\n", "*0\r\n+OK\r\n"); /* siblings have not lost */
    assert_answer(&b, s, "get k\r\n", "-CONFLICT 2 values", "\r\n");
    resolve(&b, s, "both");
    ask_all(&b, s, "get k\r\nconflicts k\r\n", "$4\r\nboth\r\n*0\r\n");
    ask_all(&b, s, "resolve k what both\r\n", "-ERR that is not a context: SIBLINGS answers it before the values\r\n");
    end(&b, s);
}

/* Only strings are siblings. A hidden field has lost, under any policy. */
static void test_fields_under_siblings(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b);
    ask_all(&b, s, "table alter m conflicts siblings\r\nconsistency all\r\n", "+OK\r\n+OK\r\n");
    write_apart(&b, s, "at one hset k f a\r\n", "at one hset k f b\r\n");
    assert_said(s, ":1\r\n:1\r\n");
    assert_answer(&b, s, "hget k f\r\nconflicts k\r\n",
                  "$1\r\nb\r\n*1\r\n*4\r\n:", "$1\r\na\r\n$1\r\nf\r\n$4\r\nhash\r\n");
    ask_all(&b, s, "conflicts k clear\r\nconflicts k\r\nhget k f\r\n", "+OK\r\n*0\r\n$1\r\nb\r\n");
    ask_all(&b, s, "scan 0 type conflict\r\n", "*2\r\n$1\r\n0\r\n*0\r\n");
    end(&b, s);
}

/* SIBLINGS does not show a counter, so RESOLVE must not discard it. */
static void test_resolve_records_other_types(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b);
    ask_all(&b, s, "table alter m conflicts siblings\r\nconsistency all\r\n", "+OK\r\n+OK\r\n");
    write_apart(&b, s, "at one incrby k 42\r\n", "at one set k v\r\n");
    assert_said(s, ":42\r\n+OK\r\n");
    resolve(&b, s, "w");
    assert_answer(&b, s, "conflicts k\r\n", "*1\r\n*4\r\n", "42\r\n$0\r\n\r\n$7\r\ncounter\r\n");
    end(&b, s);
}

/* Of two values the later one is shown and the other recorded. A register replaces no other type. */
static void test_registers(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b);
    ask_all(&b, s, "table alter m conflicts merge\r\nset other 1\r\n", "+OK\r\n+OK\r\n");
    write_two(&b, s);
    assert_answer(&b, s, "set k c get\r\nconflicts k\r\n",
                  "$1\r\nb\r\n*1\r\n*4\r\n:", "$1\r\na\r\n$0\r\n\r\n$6\r\nstring\r\n");
    ask_all(&b, s, "conflicts k replay 1\r\nget k\r\n", "+OK\r\n$1\r\na\r\n");
    assert_answer(&b, s, "incr n\r\nset n 5\r\nincr n\r\n", ":1\r\n-WRONGTYPE", "\r\n:2\r\n");
    ask_all(&b, s, "del n\r\nset n 5\r\n", ":1\r\n+OK\r\n");
    end(&b, s);
}

static void test_policy_needs_multi(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b);
    assert_answer(&b, s, "table create r conflicts lww\r\n", "-ERR conflicts lww is for", "\r\n");
    ask_all(&b, s, "table create r conflicts none\r\ntable alter r conflicts none\r\n", "+OK\r\n+OK\r\n");
    assert_answer(&b, s, "table alter r conflicts lww\r\n", "-ERR conflicts lww is for", "\r\n");
    assert_answer(&b, s, "table alter m replication raft conflicts lww\r\n", "-ERR conflicts lww is for", "\r\n");
    assert_answer(&b, s, "table alter m conflicts none\r\n", "-ERR a multi table needs a policy", "\r\n");
    assert_answer(&b, s, "table alter r replication multi conflicts none\r\n", "-ERR a multi table needs a policy",
                  "\r\n");
    assert_answer(&b, s, "table create n replication multi conflicts none\r\n", "-ERR a multi table needs a policy",
                  "\r\n");
    end(&b, s);
}

static void test_no_transactions(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b);
    assert_answer(&b, s, "watch k\r\n", "-ERR not executed: a multi table that merges", "conflicts paxos has them\r\n");
    assert_answer(&b, s, "multi\r\nset k 1\r\ndiscard\r\n", "+OK\r\n-ERR not executed: a multi table that merges",
                  "+OK\r\n");
    end(&b, s);
}

static void test_no_retention(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b);
    const char *refused = "-ERR " TABLE_MULTI_NO_RETENTION "\r\n";
    ask_all(&b, s, "table create n replication multi retention 1h\r\n", refused);
    ask_all(&b, s, "table alter m retention 1h\r\n", refused);
    ask_all(&b, s, "table create r retention 1h\r\n", "+OK\r\n");
    ask_all(&b, s, "table alter r replication multi\r\n", refused);
    ask_all(&b, s, "table alter r replication multi retention 0s\r\n", "+OK\r\n");
    end(&b, s);
}

static void test_leaving_is_confirmed(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b);
    assert_answer(&b, s, "table alter m replication raft\r\n", "-ERR this discards the conflict records", "\r\n");
    ask_all(&b, s, "table alter m replication raft conflicts none\r\n", "+OK\r\n");
    end(&b, s);
}

/* The first command of a connection that chose the table may be one of these. */
static void test_first_command(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b), *other = client_new(&b);
    ask_all(&b, other, "table use m\r\nconflicts k\r\n", "+OK\r\n*0\r\n");
    end(&b, s);
    fake_stream_free(other);
}

/* A replica has forgotten something: what was put together before is read again, and sent once more. */
static void test_fences(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b);
    for (unsigned i = 0; i < REPLICAS; i++) {
        struct op op = {.semantics = OP_SEMANTICS, .opcode = KV_MERGE_FENCE, .flags = OP_PLACED};
        struct buf body = {0};
        buf_put_lp(&body, BYTES_LIT(""));
        op.slot = (uint16_t)(i * SLOTS / REPLICAS);
        op.body = buf_view(&body);
        buf_clear(&b.gate.result);
        uint32_t table = gate_table_named(&b.gate, PROJECT_DEFAULT, BYTES_LIT("m"))->id;
        assert_int_equal(memory_view_run(&b.gate.tables[table], &op, b.gate.ts += 1024, &b.gate.result), ST_OK);
        buf_deinit(&body);
    }
    ask_all(&b, s, "at all incr n\r\nat all incr n\r\n", ":1\r\n:2\r\n");
    struct multi_stats stats;
    multi_stats(b.door->multi, &stats);
    assert_int_equal(stats.fenced, 3); /* two that were to merge, then the one that had written */
    assert_int_equal(stats.hints, 0);
    end(&b, s);
}

static void test_too_few(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b);
    ask_all(&b, s, "receipt on\r\nget k\r\n", "+OK\r\n$-1\r\n");
    say(s, "set k a\r\n");
    fake_settle(&b.env);
    while (b.gate.waiting_count != 0) fake_gate_answer(&b.gate, 0, ST_UNAVAILABLE, false);
    assert_said(s, "-UNAVAILABLE not executed: 0 of 3 replicas answered, fewer than were asked for\r\n");
    ask_all(&b, s, "receipt\r\n", /* not that of the read before */
            "-ERR there is no receipt: the last command on keys was not executed, or nobody knows\r\n");
    say(s, "set k a\r\n");
    fake_settle(&b.env);
    for (int i = 0; i < 4; i++) fake_gate_answer(&b.gate, 0, ST_OK, true); /* three are read, one writes */
    while (b.gate.waiting_count != 0) fake_gate_answer(&b.gate, 0, ST_UNAVAILABLE, false);
    assert_said(s,
                "-UNKNOWN the outcome of this write is unknown: 1 of 3 replicas have it, fewer than were asked for; it "
                "will reach the others\r\n");
    say(s, "get k\r\n");
    fake_settle(&b.env);
    while (b.gate.waiting_count != 0) fake_gate_answer(&b.gate, 0, ST_UNAVAILABLE, false);
    assert_said(s, "-UNAVAILABLE not executed: 0 of 3 replicas answered, fewer than were asked for\r\n");
    ask_all(&b, s, "at any:4 get k\r\n", "-ERR not executed: 4 replicas were asked for; there are not so many\r\n");
    ask_all(&b, s, "at strong get k\r\n",
            "-ERR this table can't promise strong, for its replicas take writes apart from each other: it "
            "gives bounded, session, monotonic, eventual, weak, one, two, quorum, local-quorum, each-quorum, "
            "all, any:N\r\n");
    end(&b, s);
}

/* A bit for the replica that is asked first. */
static unsigned first_asked(struct bed *b, struct fake_stream *s, const char *line)
{
    say(s, line);
    fake_settle(&b->env);
    unsigned slot = CONTAINER_OF(list_first(&b->gate.waiting), struct request, link)->at.slot;
    settle_all(b);
    buf_clear(&s->sent);
    return 1u << slot / (SLOTS / REPLICAS);
}

static void test_nearest(void **state)
{
    struct bed b;
    unsigned read = 0, written = 0;
    struct fake_stream *s = begin(&b);
    b.gate.apart = true;
    b.gate.distance[2] = 1;
    for (int i = 0; i < 2; i++) {
        read |= first_asked(&b, s, "at one get k\r\n");
        written |= first_asked(&b, s, "at one set k v\r\n");
    }
    assert_int_equal(read, 6);
    assert_true(written == 2 || written == 4);
    b.gate.distance[3] = UINT64_MAX;
    b.gate.distance[4] = 2;
    assert_int_equal(first_asked(&b, s, "at one get k\r\n"), 1);
    end(&b, s);
}

/* Says it while one replica is down. */
static void say_without(struct bed *b, struct fake_stream *s, unsigned replica, const char *line)
{
    say(s, line);
    for (fake_settle(&b->env); b->gate.waiting_count != 0; fake_settle(&b->env)) {
        const struct request *r = CONTAINER_OF(list_first(&b->gate.waiting), struct request, link);
        bool up = r->at.slot != replica * SLOTS / REPLICAS;
        fake_gate_answer(&b->gate, 0, up ? ST_OK : ST_UNAVAILABLE, up);
    }
}

/* Replica 0 alone gets it. */
static void write_alone(struct bed *b, struct fake_stream *s, const char *line)
{
    say(s, line);
    fake_settle(&b->env);
    fake_gate_answer(&b->gate, 0, ST_OK, true);
    lose(b, 1);
    lose(b, 2);
    assert_said(s, "+OK\r\n");
}

/* The command that takes the session along. */
static void take_token(struct bed *b, struct fake_stream *s, char line[40])
{
    say(s, "session\r\n");
    settle_all(b);
    snprintf(line, 40, "session %.*s\r\n", SESSION_TEXT, (const char *)s->sent.p + 5);
    buf_clear(&s->sent);
}

#define NEEDS_ALL \
    "-UNAVAILABLE not executed: 2 of 3 replicas answered, and this level needs all: what it has to find may be on one alone\r\n"

/* What a monotonic read shows is on a majority before it is answered. */
static void test_monotonic_settles(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b), *reader = client_new(&b);
    write_alone(&b, s, "at one set k a\r\n");
    ask_all(&b, reader, "table use m\r\nconsistency monotonic\r\n", "+OK\r\n+OK\r\n");
    say(reader, "get k\r\n");
    fake_settle(&b.env);
    for (int i = 0; i < 2; i++) fake_gate_answer(&b.gate, 0, ST_OK, true);
    while (b.gate.waiting_count != 0) fake_gate_answer(&b.gate, 0, ST_UNAVAILABLE, false);
    assert_said(reader,
                "-UNAVAILABLE not executed: what was read could not be stored on a majority of the replicas\r\n");
    say_without(&b, reader, 2, "get k\r\n");
    say_without(&b, reader, 0, "get k\r\n");
    assert_said(reader, "$1\r\na\r\n$1\r\na\r\n");
    end(&b, s);
    fake_stream_free(reader);
}

/* A majority serves a session until that has written to fewer; its token says so. */
static void test_session(void **state)
{
    struct bed b;
    char fresh[40], token[40];
    struct fake_stream *s = begin(&b), *other = client_new(&b);
    b.gate.ts = hlc_from_ms(env_wall_ms(b.door->env));
    take_token(&b, s, fresh);
    say_without(&b, s, 2, "consistency session\r\nset k a\r\n");
    say_without(&b, s, 1, "get k\r\n");
    assert_said(s, "+OK\r\n+OK\r\n$1\r\na\r\n");
    take_token(&b, s, token);
    assert_true(strcmp(token, fresh) > 0);
    write_alone(&b, s, "at one set k b\r\n");
    say_without(&b, s, 0, "get k\r\ndel k\r\nat monotonic get k\r\n");
    assert_said(s, NEEDS_ALL NEEDS_ALL "$1\r\na\r\n");
    take_token(&b, s, token);
    ask_all(&b, other, token, "+OK\r\n");
    ask_all(&b, other, "table use m\r\nat session get k\r\n", "+OK\r\n$1\r\nb\r\n");
    end(&b, s);
    fake_stream_free(other);
}

/* Anybody may have written to one replica alone. */
static void test_bounded(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b), *reader = client_new(&b);
    write_alone(&b, s, "at one set k a\r\n");
    ask_all(&b, reader, "table use m\r\nconsistency bounded:1s\r\nreceipt on\r\n", "+OK\r\n+OK\r\n+OK\r\n");
    say_without(&b, reader, 0, "get k\r\ndbsize\r\nset other 1\r\n");
    assert_said(reader, NEEDS_ALL NEEDS_ALL "+OK\r\n");
    assert_answer(&b, reader, "get k\r\nreceipt\r\n",
                  "$1\r\na\r\n*12\r\n+asked\r\n+bounded:1s\r\n+got\r\n+bounded:1s\r\n", "+stale-ms\r\n:0\r\n");
    end(&b, s);
    fake_stream_free(reader);
}

/* A replica that has missed a deletion does not bring the key back into a listing. */
static void test_listing(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b);
    ask_all(&b, s, "set a 1\r\nset b 2\r\nsadd c x\r\ndbsize\r\n", "+OK\r\n+OK\r\n:1\r\n:3\r\n");
    say(s, "at one del b\r\n");
    fake_settle(&b.env);
    fake_gate_answer(&b.gate, 0, ST_OK, true);
    lose(&b, 2);
    fake_gate_answer_all(&b.gate);
    assert_said(s, ":1\r\n");
    ask_all(&b, s, "keys [ab]\r\ndbsize\r\nscan 0 match c\r\n",
            "*1\r\n$1\r\na\r\n:2\r\n*2\r\n$1\r\n0\r\n*1\r\n$1\r\nc\r\n");
    ask_all(&b, s, "scan 0 type set\r\n", "-ERR not executed: SCAN of a multi table takes no TYPE but conflict\r\n");
    ask_all(&b, s, "consistency any:4\r\ndbsize\r\nconsistency quorum\r\n",
            "+OK\r\n-ERR not executed: 4 replicas were asked for; there are not so many\r\n+OK\r\n");
    say(s, "dbsize\r\n");
    fake_settle(&b.env);
    lose(&b, 1);
    lose(&b, 2);
    fake_gate_answer_all(&b.gate);
    assert_said(s, "-UNAVAILABLE not executed: 1 of 3 replicas answered, fewer than were asked for\r\n");
    end(&b, s);
}

static void test_layouts_refused(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b);
    ask_all(&b, s, "table alter m replicas 4\r\n",
            "-ERR a multi table with 4 replicas needs as many nodes, and there are 3\r\n");
    ask_all(&b, s, "table repartition m partitions 129\r\n", "-ERR a multi table has at most 128 partitions\r\n");
    assert_answer(&b, s, "table alter m replicas all\r\n", "-ERR a multi table can't have", "replicas all\r\n");
    assert_answer(&b, s, "table alter m quorums prepare:3,accept:1\r\n", "-ERR quorums is for", "'m' is none\r\n");
    assert_answer(&b, s, "table repartition m partitioning range\r\n", "-ERR a multi table is partitioned by the hash",
                  "");
    end(&b, s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_types),
                                       cmocka_unit_test(test_conflicts),
                                       cmocka_unit_test(test_too_few),
                                       cmocka_unit_test(test_hidden_counter),
                                       cmocka_unit_test(test_fenced_clock),
                                       cmocka_unit_test(test_flags),
                                       cmocka_unit_test(test_paxos_quorums),
                                       cmocka_unit_test(test_policies),
                                       cmocka_unit_test(test_fences),
                                       cmocka_unit_test(test_first_command),
                                       cmocka_unit_test(test_losers_listed),
                                       cmocka_unit_test(test_no_form),
                                       cmocka_unit_test(test_once),
                                       cmocka_unit_test(test_once_interrupted),
                                       cmocka_unit_test(test_listing),
                                       cmocka_unit_test(test_layouts_refused),
                                       cmocka_unit_test(test_once_keeps_its_time),
                                       cmocka_unit_test(test_registers),
                                       cmocka_unit_test(test_no_transactions),
                                       cmocka_unit_test(test_no_retention),
                                       cmocka_unit_test(test_counter_from_value),
                                       cmocka_unit_test(test_counters_conflict),
                                       cmocka_unit_test(test_counter_beyond_64_bits),
                                       cmocka_unit_test(test_nearest),
                                       cmocka_unit_test(test_monotonic_settles),
                                       cmocka_unit_test(test_session),
                                       cmocka_unit_test(test_bounded),
                                       cmocka_unit_test(test_fields_under_siblings),
                                       cmocka_unit_test(test_resolve_records_other_types),
                                       cmocka_unit_test(test_policy_needs_multi),
                                       cmocka_unit_test(test_leaving_is_confirmed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
