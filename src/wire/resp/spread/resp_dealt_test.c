/* resp_dealt_test.c - streams of round-robin tables: dealt evenly, read in one order, nothing passed over. Salted counters and sets.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <time.h>

#include <cmocka.h>

#include "base/mutation.h"
#include "wire/resp/command_build.h"
#include "wire/resp/resp_bed_test_util.h"
#include "wire/resp/spread/resp_dealt.h"

#define PLACES  16u /* of a table that was made with one partition */
#define IDS_MAX 512

struct ids {
    struct kv_id at[IDS_MAX];
    size_t n;
};

/* The ids among what came back since the last look. */
static struct ids said(struct fake_stream *s)
{
    struct ids out = {0};
    struct bytes line;
    fake_settle(s->fake);
    struct bytes left = buf_view(&s->sent);
    while (left.n != 0) {
        const uint8_t *end = memchr(left.p, '\r', left.n);
        assert_non_null(end);
        line = bytes_of(left.p, (size_t)(end - left.p));
        left = bytes_of(end + 2, left.n - line.n - 2);
        if (line.n > 0 && memchr(line.p, '-', line.n) != NULL && command_stream_id(line, &out.at[out.n])) out.n++;
        assert_in_range(out.n, 0, IDS_MAX - 1);
    }
    buf_clear(&s->sent);
    return out;
}

static struct ids ids_of(struct bed *b, struct fake_stream *s, const char *command)
{
    say(s, command);
    settle_all(b);
    return said(s);
}

static void assert_rising(const struct ids *ids)
{
    for (size_t i = 1; i < ids->n; i++) assert_true(kv_id_compare(ids->at[i - 1], ids->at[i]) < 0);
}

static struct fake_stream *begin_as(struct bed *b, bool read_now, const char *partitioning)
{
    char line[120];
    bed_init(b, 1);
    b->config.data_args_max = 1 << 20; /* more than clients may send: test_many_members sees what grows with them */
    bed_open(b);
    struct fake_stream *s = client_new(b);
    snprintf(line, sizeof line, "table create log partitioning %s\r\ntable use log\r\n", partitioning);
    say(s, line);
    settle_all(b);
    assert_non_null(strstr((buf_put_u8(&s->sent, 0), (char *)s->sent.p), "+OK\r\n"));
    buf_clear(&s->sent);
    b->gate.read_now = read_now;
    return s;
}

static struct fake_stream *begin(struct bed *b, bool read_now) { return begin_as(b, read_now, "round-robin"); }

static void add(struct bed *b, struct fake_stream *s, size_t n)
{
    for (size_t i = 0; i < n; i++) assert_int_equal(ids_of(b, s, "xadd s * f v\r\n").n, 1);
}

static void test_dealt_evenly(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b, true);
    size_t per_place[PLACES] = {0};
    for (int i = 0; i < 10 * (int)PLACES; i++) {
        struct ids id = ids_of(&b, s, i % 2 != 0 ? "xadd s * f v\r\n" : "xadd s nomkstream * f v\r\nxadd s * f v\r\n");
        assert_int_equal(id.n, i % 2 != 0 || i == 0 ? 1 : 2);
        for (size_t k = 0; k < id.n; k++) per_place[id.at[k].seq & KV_PLACE_MASK]++;
    }
    for (size_t i = 1; i < PLACES; i++) assert_in_range(per_place[i] + 1, per_place[0], per_place[0] + 2);
    bed_close(&b);
    fake_stream_free(s);
}

/* A pipeline keeps every place busy, and what waits for a place goes there as one request. */
static void test_pipeline_uses_all_places(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b, true);
    uint64_t before = b.gate.submitted;
    for (unsigned i = 0; i < 4 * PLACES; i++) say(s, "xadd s * f v\r\n");
    fake_settle(&b.env);
    assert_int_equal(b.gate.waiting_count, PLACES);
    settle_all(&b);
    assert_int_equal(said(s).n, 4 * PLACES);
    assert_int_equal(b.gate.submitted - before, 2 * PLACES);
    bed_close(&b);
    fake_stream_free(s);
}

/* All of it, in parts, forwards and backwards: the same entries in one order. */
static void test_ranges(void **state)
{
    for (int read_now = 0; read_now < 2; read_now++) {
        struct bed b;
        struct fake_stream *s = begin(&b, read_now);
        add(&b, s, 100);
        ask_all(&b, s, "xlen s\r\n", ":100\r\n");
        struct ids all = ids_of(&b, s, "xrange s - +\r\n"), back = ids_of(&b, s, "xrevrange s + -\r\n");
        assert_int_equal(all.n, 100);
        assert_int_equal(back.n, 100);
        assert_rising(&all);
        for (size_t i = 0; i < 100; i++) assert_int_equal(kv_id_compare(all.at[i], back.at[99 - i]), 0);
        struct ids parts = {0}, part;
        char line[200];
        do {
            struct kv_id last = parts.n != 0 ? parts.at[parts.n - 1] : (struct kv_id){0};
            snprintf(line, sizeof line, "xread count 7 streams s %llu-%llu\r\n", (unsigned long long)last.ms,
                     (unsigned long long)last.seq);
            part = ids_of(&b, s, line);
            assert_in_range(part.n, 0, 7);
            memcpy(parts.at + parts.n, part.at, part.n * sizeof *part.at);
            parts.n += part.n;
        } while (part.n != 0);
        assert_int_equal(parts.n, 100);
        assert_memory_equal(parts.at, all.at, 100 * sizeof *all.at);
        snprintf(line, sizeof line, "xdel s %llu-%llu %llu-%llu 1-1\r\n", (unsigned long long)all.at[3].ms,
                 (unsigned long long)all.at[3].seq, (unsigned long long)all.at[50].ms,
                 (unsigned long long)all.at[50].seq);
        ask_all(&b, s, line, ":2\r\n");
        ask_all(&b, s, "xtrim s maxlen 32\r\n", ":66\r\n");
        assert_int_equal(ids_of(&b, s, "xrange s - +\r\n").n, 32);
        bed_close(&b);
        fake_stream_free(s);
    }
}

/* Without COUNT the limit is the highest number, of which few places have a large share each. */
static void test_range_of_few_places(void **state)
{
    static const char *const few[] = {"round-robin:2", "round-robin:3"};
    for (size_t i = 0; i < ARRAY_COUNT(few); i++) {
        struct bed b;
        struct fake_stream *s = begin_as(&b, true, few[i]);
        for (size_t n = 1; n <= 12; n++) {
            add(&b, s, 1);
            assert_int_equal(ids_of(&b, s, "xrange s - +\r\n").n, n);
        }
        bed_close(&b);
        fake_stream_free(s);
    }
}

/* While a reader asks the places one by one, entries come to one that it has asked and then to one that it has not: it must not be
 * given the second, for the first has a lower id and would be passed over. */
static void test_closed(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b, false), *t = client_new(&b);
    ask_all(&b, t, "table use log\r\n", "+OK\r\n");
    say(s, "xrange s - +\r\n");
    fake_settle(&b.env);
    assert_int_equal(b.gate.waiting_count, PLACES);
    for (unsigned i = 0; i < PLACES / 2; i++) fake_gate_answer(&b.gate, 0, ST_OK, true);
    for (unsigned i = 0; i < 2 * PLACES; i++) {
        say(t, "xadd s * f v\r\n");
        fake_settle(&b.env);
        fake_gate_answer(&b.gate, b.gate.waiting_count - 1, ST_OK, true);
    }
    settle_all(&b);
    struct ids added = said(t);
    assert_int_equal(added.n, 2 * PLACES);
    assert_int_equal(said(s).n, 0);
    struct ids all = ids_of(&b, s, "xrange s - +\r\n");
    assert_int_equal(all.n, 2 * PLACES);
    assert_memory_equal(all.at, added.at, added.n * sizeof *added.at);
    bed_close(&b);
    fake_stream_free(s);
    fake_stream_free(t);
}

static void test_blocks(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b, true), *t = client_new(&b);
    ask_all(&b, t, "table use log\r\n", "+OK\r\n");
    add(&b, t, 3);
    assert_int_equal(ids_of(&b, s, "xread block 0 streams s 0\r\n").n, 3); /* it need not wait */
    say(s, "xread block 0 streams s $\r\nping\r\n");
    fake_settle(&b.env);
    assert_int_equal(b.gate.waiting_count, PLACES); /* an await for each */
    say(t, "xadd s * f v\r\n");
    fake_settle(&b.env);
    fake_gate_answer(&b.gate, PLACES, ST_OK, true);
    struct ids added = said(t);
    uint32_t place = added.at[0].seq & KV_PLACE_MASK;
    fake_gate_answer(&b.gate, place, ST_OK, true);
    fake_sleep(&b.env, 50 * NS_PER_MS);
    struct ids got = said(s);
    assert_int_equal(got.n, 1);
    assert_int_equal(kv_id_compare(got.at[0], added.at[0]), 0);
    assert_int_equal(b.gate.waiting_count, 0);
    say(s, "xread block 100 streams s $\r\n");
    fake_settle(&b.env);
    fake_sleep(&b.env, 150 * NS_PER_MS);
    assert_said(s, "*-1\r\n");
    say(s, "xread block 0 streams s $\r\n");
    fake_settle(&b.env);
    ask(t, "client unblock 1 error\r\n", ":1\r\n");
    assert_said(s, "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n");
    say(s, "xread block 0 streams s $\r\n"); /* its connection ends while it waits */
    fake_settle(&b.env);
    bed_close(&b);
    fake_stream_free(s);
    fake_stream_free(t);
}

static void test_groups(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b, true);
    ask_all(&b, s, "xreadgroup group g a streams s >\r\n",
            "-NOGROUP No such key 's' or consumer group 'g' in XREADGROUP with GROUP option\r\n");
    ask_all(&b, s, "xgroup create s g 0 mkstream\r\n", "+OK\r\n");
    ask_all(&b, s, "xgroup create s g 0\r\n", "-BUSYGROUP Consumer Group name already exists\r\n");
    ask_all(&b, s, "xreadgroup group g a streams s >\r\n", "*-1\r\n");
    add(&b, s, 40);
    struct ids all = ids_of(&b, s, "xrange s - +\r\n"),
               a = ids_of(&b, s, "xreadgroup group g a count 25 streams s >\r\n"),
               rest = ids_of(&b, s, "xreadgroup group g b streams s >\r\n");
    assert_int_equal(a.n, 25);
    assert_int_equal(rest.n, 15);
    assert_rising(&a);
    for (size_t i = 0, k = 0, m = 0; i < all.n; i++) { /* each went to one of them */
        bool in_a = k < a.n && kv_id_compare(a.at[k], all.at[i]) == 0;
        bool in_b = m < rest.n && kv_id_compare(rest.at[m], all.at[i]) == 0;
        assert_true(in_a != in_b);
        k += in_a;
        m += in_b;
    }
    struct ids again = ids_of(&b, s, "xreadgroup group g a count 10 streams s 0\r\n");
    assert_int_equal(again.n, 10);
    assert_memory_equal(again.at, a.at, 10 * sizeof *a.at);
    char line[200];
    snprintf(line, sizeof line, "xack s g %llu-%llu %llu-%llu\r\n", (unsigned long long)a.at[0].ms,
             (unsigned long long)a.at[0].seq, (unsigned long long)a.at[1].ms, (unsigned long long)a.at[1].seq);
    ask_all(&b, s, line, ":2\r\n");
    say(s, "xpending s g\r\n");
    settle_all(&b);
    buf_put_u8(&s->sent, 0);
    assert_non_null(strstr((char *)s->sent.p, "*4\r\n:38\r\n"));
    assert_non_null(strstr((char *)s->sent.p, "*2\r\n*2\r\n$1\r\na\r\n$2\r\n23\r\n*2\r\n$1\r\nb\r\n$2\r\n15\r\n"));
    buf_clear(&s->sent);
    assert_int_equal(ids_of(&b, s, "xpending s g - + 5\r\n").n, 5);
    snprintf(line, sizeof line, "xclaim s g b 0 %llu-%llu 1-1 %llu-%llu justid\r\n", (unsigned long long)a.at[3].ms,
             (unsigned long long)a.at[3].seq, (unsigned long long)a.at[2].ms, (unsigned long long)a.at[2].seq);
    struct ids moved = ids_of(&b, s, line);
    assert_int_equal(moved.n, 2);
    assert_memory_equal(moved.at, a.at + 2, 2 * sizeof *a.at);
    size_t claimed = 0;
    struct kv_id next = {0};
    do { /* the first id of an answer is where to go on */
        snprintf(line, sizeof line, "xautoclaim s g c 0 %llu-%llu count 4\r\n", (unsigned long long)next.ms,
                 (unsigned long long)next.seq);
        struct ids some = ids_of(&b, s, line);
        next = some.at[0];
        claimed += some.n - 1;
    } while (next.ms != 0 || next.seq != 0);
    assert_int_equal(claimed, 38);
    say(s, "xinfo groups s\r\nxinfo consumers s g\r\nxinfo stream s\r\n");
    settle_all(&b);
    buf_put_u8(&s->sent, 0);
    assert_non_null(strstr((char *)s->sent.p, "*1\r\n*12\r\n$4\r\nname\r\n$1\r\ng\r\n"));
    assert_non_null(strstr((char *)s->sent.p, "$7\r\npending\r\n:38\r\n"));
    assert_non_null(strstr((char *)s->sent.p, "$4\r\nname\r\n$1\r\nc\r\n$7\r\npending\r\n:38\r\n"));
    assert_non_null(strstr((char *)s->sent.p, "$6\r\nlength\r\n:40\r\n"));
    buf_clear(&s->sent);
    bed_close(&b);
    fake_stream_free(s);
}

static void test_whole_and_refused(void **state)
{
    static const struct {
        const char *in, *out;
    } rows[] = {
        {"exists s t\r\n", ":1\r\n"},
        {"type s\r\n", "+stream\r\n"},
        {"type t\r\n", "+none\r\n"},
        {"ttl s\r\n", ":-1\r\n"},
        {"keys *\r\n", "*1\r\n$1\r\ns\r\n"},
        {"dbsize\r\n", ":1\r\n"},
        {"xadd s 1-1 f v\r\n", "-ERR a round-robin or salted stream makes the ids of its entries itself: say *\r\n"},
        {"xsetid s 9-9\r\n",
         "-ERR not executed, for this is a round-robin table: it makes the ids of its entries itself\r\n"},
        {"set a b\r\n", "-ERR not executed, for this is a round-robin table: it has streams only, and each lies in all "
                        "partitions. TABLE USE chooses another table\r\n"},
        {"expire s 10\r\n",
         "-ERR not executed, for this is a round-robin table: its streams have no time to live; MAXLEN, "
         "MINID and XTRIM keep them short, DEL deletes them\r\n"},
        {"watch s\r\n",
         "-ERR not executed: this table has no transactions, for each of its keys lies in all partitions\r\n"},
        {"xrange s - + count\r\n", "-ERR syntax error\r\n"},
        {"del s t\r\n", ":1\r\n"},
        {"exists s\r\n", ":0\r\n"},
        {"xlen s\r\n", ":0\r\n"},
        {"xinfo stream s\r\n", "-ERR no such key\r\n"},
    };
    struct bed b;
    struct fake_stream *s = begin(&b, true);
    add(&b, s, 40);
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) ask_all(&b, s, rows[i].in, rows[i].out);
    add(&b, s, 40);
    ask_all(&b, s, "flushdb\r\nxlen s\r\ndbsize\r\n", "+OK\r\n:0\r\n:0\r\n");
    bed_close(&b);
    fake_stream_free(s);
}

/* A stream exists if any place has a part of it. Each round puts the only entry into another place. */
static void test_one_part_is_the_stream(void **state)
{
    static const char no_group[] = "-NOGROUP No such consumer group 'g' for key name 's'\r\n";
    for (int read_now = 0; read_now < 2; read_now++) {
        struct bed b;
        struct fake_stream *s = begin(&b, read_now);
        for (unsigned round = 0; round < PLACES; round++) {
            ask_all(&b, s, "xadd s nomkstream * f v\r\n", "$-1\r\n");
            ask_all(&b, s, "xgroup create s g $\r\n",
                    "-ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use "
                    "the MKSTREAM option to create an empty stream automatically.\r\n");
            ask_all(&b, s, "exists s\r\n", ":0\r\n");
            add(&b, s, 1);
            ask_all(&b, s, "xgroup setid s g 0\r\n", no_group);
            ask_all(&b, s, "xgroup createconsumer s g a\r\n", no_group);
            ask_all(&b, s, "xgroup delconsumer s g a\r\n", no_group);
            ask_all(&b, s, "xinfo consumers s g\r\n", no_group);
            assert_int_equal(ids_of(&b, s, "xadd s maxlen 99 nomkstream * f v\r\n").n, 1);
            ask_all(&b, s, "xlen s\r\nxgroup create s g 0\r\n", ":2\r\n+OK\r\n");
            assert_int_equal(ids_of(&b, s, "xreadgroup group g a streams s >\r\n").n, 2);
            ask_all(&b, s, "xgroup createconsumer s g a\r\nxgroup createconsumer s g b\r\n", ":0\r\n:1\r\n");
            assert_int_equal(ids_of(&b, s, "xreadgroup group g c streams s 0\r\n").n, 0);
            ask_all(&b, s, "xgroup createconsumer s g c\r\n", ":0\r\n");
            ask_all(&b, s, "del s\r\n", ":1\r\n");
        }
        bed_close(&b);
        fake_stream_free(s);
    }
}

/* If the place that does not answer may have the only part, the answer is not nil; and nothing was added. */
static void test_nomkstream_needs_all_places(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b, false);
    say(s, "xadd s nomkstream * f v\r\n");
    fake_settle(&b.env);
    fake_gate_answer(&b.gate, 0, ST_OK, true);
    assert_int_equal(b.gate.waiting_count, PLACES);
    fake_gate_answer(&b.gate, 5, ST_UNAVAILABLE, false);
    settle_all(&b);
    assert_said(s, "-UNAVAILABLE not executed: the test says so\r\n");
    bed_close(&b);
    fake_stream_free(s);
}

/* A place that nobody answers for holds readers back, but for those who say UNORDERED. */
static void test_unordered(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b, true);
    add(&b, s, 2 * PLACES);
    b.gate.read_now = false;
    for (int unordered = 0; unordered < 2; unordered++) {
        say(s, unordered ? "xrange s - + unordered\r\n" : "xrange s - +\r\n");
        fake_settle(&b.env);
        fake_gate_answer(&b.gate, 5, ST_UNAVAILABLE, false);
        settle_all(&b);
        if (unordered) assert_int_equal(said(s).n, 2 * PLACES - 2);
        else assert_said(s, "-UNAVAILABLE not executed: the test says so\r\n");
    }
    bed_close(&b);
    fake_stream_free(s);
}

/* Entries lie as unevenly as can be: the oldest all in one place, more than it lists at first. Exactly the newest are left. */
static bool trims_exactly(void)
{
    struct bed b;
    struct fake_stream *s = begin(&b, true);
    for (unsigned i = 0; i < 100; i++) {
        memset(b.door->dealt, 0, sizeof b.door->dealt);
        add(&b, s, 1);
    }
    add(&b, s, 60);
    struct ids all = ids_of(&b, s, "xrange s - +\r\n");
    ask_all(&b, s, "xtrim s maxlen 160\r\nxtrim s maxlen ~ 0 limit 7\r\n", ":0\r\n:7\r\n");
    ask_all(&b, s, "xtrim s maxlen 75\r\n", ":78\r\n");
    struct ids left = ids_of(&b, s, "xrange s - +\r\n");
    bool exact = left.n == 75 && memcmp(left.at, all.at + 85, 75 * sizeof *all.at) == 0;
    ask_all(&b, s, "xtrim s maxlen 0\r\nxlen s\r\nxtrim none maxlen 0\r\n", ":75\r\n:0\r\n:0\r\n");
    bed_close(&b);
    fake_stream_free(s);
    return exact;
}

static void test_xtrim_keeps_the_newest(void **state) { assert_true(trims_exactly()); }

/* Each of two trims counts before the other deletes. */
static void test_trims_overlap(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b, false), *t = client_new(&b);
    ask_all(&b, t, "table use log\r\n", "+OK\r\n");
    add(&b, s, 100);
    say(s, "xtrim s maxlen 30\r\n");
    say(t, "xtrim s maxlen 30\r\n");
    fake_settle(&b.env);
    fake_gate_answer_all(&b.gate);
    said(s);
    ask_all(&b, s, "xlen s\r\n", ":30\r\n");
    bed_close(&b);
    fake_stream_free(s);
    fake_stream_free(t);
}

/* The XADD whose turn it is to trim is answered with its id, though one place does not count and another does not delete. */
static void test_xadd_outlasts_its_trim(void **state)
{
    struct bed b;
    struct fake_stream *s = begin(&b, false);
    add(&b, s, 4 * PLACES);
    while (b.gate.waiting_count == 0) {
        said(s);
        say(s, "xadd s maxlen 3 * f v\r\n");
        fake_settle(&b.env);
        fake_gate_answer(&b.gate, 0, ST_OK, true);
    }
    assert_int_equal(b.gate.waiting_count, PLACES);
    fake_gate_answer(&b.gate, 5, ST_UNAVAILABLE, false);
    for (unsigned i = 1; i < PLACES; i++) fake_gate_answer(&b.gate, 0, ST_OK, true);
    assert_int_equal(b.gate.waiting_count, PLACES - 1);
    fake_gate_answer(&b.gate, 0, ST_OUTCOME_UNKNOWN, true);
    settle_all(&b);
    assert_int_equal(said(s).n, 1);
    assert_in_range(ids_of(&b, s, "xrange s - +\r\n").n, 3 + 3, 3 + 4);
    bed_close(&b);
    fake_stream_free(s);
}

#ifdef CAIRN_MUTATIONS
static void test_planted_bug_is_found(void **state)
{
    mutation_set("dealt_trim_beyond_lists");
    bool exact = trims_exactly();
    mutation_set(NULL);
    assert_false(exact);
}
#endif

static void test_salted_counters(void **state)
{
    static const struct {
        const char *in, *out;
    } rows[] = {
        {"get v\r\n", "$2\r\n50\r\n"},
        {"exists v w\r\n", ":1\r\n"},
        {"type v\r\n", "+string\r\n"},
        {"keys *\r\n", "*1\r\n$1\r\nv\r\n"},
        {"dbsize\r\n", ":1\r\n"},
        {"get w\r\n", "$-1\r\n"},
        {"incrby v x\r\n", "-ERR value is not an integer or out of range\r\n"},
        {"set v 1\r\n",
         "-ERR not executed, for this is a salted table: it has counters only, for INCR, INCRBY, DECR, DECRBY, GET and "
         "DEL, and each lies in all partitions. TABLE USE chooses another table\r\n"},
        {"expire v 1\r\n", "-ERR not executed, for this is a salted table: its keys have no time to live\r\n"},
        {"xlen v\r\n",
         "-ERR not executed, for this is a salted table: it has counters only, for INCR, INCRBY, DECR, DECRBY, GET and "
         "DEL, and each lies in all partitions. TABLE USE chooses another table\r\n"},
        {"del v\r\nget v\r\n", ":1\r\n$-1\r\n"},
        {"incrby v -9223372036854775808\r\n", ":-9223372036854775808\r\n"},
        {"incrby v -1\r\nget v\r\n", ":-1\r\n-ERR the sum is out of range\r\n"},
    };
    for (int read_now = 0; read_now < 2; read_now++) {
        struct bed b;
        struct fake_stream *s = begin_as(&b, read_now, "salted-counters");
        for (int i = 0; i < 40; i++) { /* one by one, so that they are in all places */
            say(s, "incr v\r\n");
            settle_all(&b);
        }
        say(s, "incrby v 20\r\ndecrby v 9\r\ndecr v\r\n");
        settle_all(&b);
        buf_clear(&s->sent);
        for (size_t i = 0; i < ARRAY_COUNT(rows); i++) ask_all(&b, s, rows[i].in, rows[i].out);
        bed_close(&b);
        fake_stream_free(s);
    }
}

/* A pipeline costs as few ops as on a whole key, and a long one still goes to several places. */
static void test_pipelined_additions_stay_together(void **state)
{
    (void)state;
    struct bed b;
    struct fake_stream *s = begin_as(&b, false, "salted-counters");
    char sum[32];
    size_t ops = 0;
    for (unsigned i = 0; i < GROUP_MAX + 10; i++) say(s, "incr v\r\n");
    fake_settle(&b.env);
    for (struct link *l = list_first(&b.gate.waiting); l != NULL; l = list_next(&b.gate.waiting, l)) ops++;
    assert_int_equal(ops, 2);
    settle_all(&b);
    buf_clear(&s->sent);
    snprintf(sum, sizeof sum, "$3\r\n%u\r\n", GROUP_MAX + 10);
    ask_all(&b, s, "get v\r\n", sum);
    bed_close(&b);
    fake_stream_free(s);
}

/* The members in the reply: its lines that are no lengths. */
static size_t members_of(struct bed *b, struct fake_stream *s, const char *command, char *out, size_t max)
{
    size_t n = 0;
    out[0] = 0;
    say(s, command);
    settle_all(b);
    buf_put_u8(&s->sent, 0);
    for (char *line = strtok((char *)s->sent.p, "\r\n"); line != NULL; line = strtok(NULL, "\r\n")) {
        if (strchr("*$:", line[0]) != NULL) continue;
        snprintf(out + strlen(out), max - strlen(out), " %s", line);
        n++;
    }
    buf_clear(&s->sent);
    return n;
}

static void test_salted_sets(void **state)
{
    char text[400], line[100];
    struct bed b;
    struct fake_stream *s = begin_as(&b, true, "salted-sets");
    ask_all(&b, s, "sadd s a b c d e f g h a\r\nsadd s a\r\nsadd s i\r\nscard s\r\n", ":8\r\n:0\r\n:1\r\n:9\r\n");
    ask_all(&b, s, "sismember s c\r\nsismember s x\r\nsmismember s x a y i b\r\n",
            ":1\r\n:0\r\n*5\r\n:0\r\n:1\r\n:0\r\n:1\r\n:1\r\n");
    ask_all(&b, s, "srem s a x\r\nsrem s a\r\nscard s\r\ntype s\r\nkeys *\r\n",
            ":1\r\n:0\r\n:8\r\n+set\r\n*1\r\n$1\r\ns\r\n");
    assert_int_equal(members_of(&b, s, "smembers s\r\n", text, sizeof text), 8);
    for (const char *m = "bcdefghi"; *m != 0; m++) assert_non_null(strchr(text, *m));
    unsigned long long cursor = 0;
    size_t seen = 0;
    do { /* the cursor comes first */
        snprintf(line, sizeof line, "sscan s %llu\r\n", cursor);
        seen += members_of(&b, s, line, text, sizeof text) - 1;
        cursor = strtoull(text, NULL, 10);
    } while (cursor != 0);
    assert_int_equal(seen, 8);
    assert_int_equal(members_of(&b, s, "srandmember s\r\n", text, sizeof text), 1);
    assert_int_equal(members_of(&b, s, "srandmember s 5\r\n", text, sizeof text), 5);
    assert_int_equal(members_of(&b, s, "srandmember s -20\r\n", text, sizeof text), 20);
    assert_int_equal(members_of(&b, s, "spop s 3\r\n", text, sizeof text), 3);
    for (int i = 0; i < 5; i++) assert_int_equal(members_of(&b, s, "spop s\r\n", text, sizeof text), 1);
    ask_all(&b, s, "spop s\r\nspop s 2\r\nexists s\r\nsmembers s\r\n", "$-1\r\n*0\r\n:0\r\n*0\r\n");
    ask_all(&b, s, "sinter s t\r\n",
            "-ERR not executed, for this is a salted table: it has sets only, and each lies in all partitions, so that "
            "several can't be taken together. TABLE USE chooses another table\r\n");
    bed_close(&b);
    fake_stream_free(s);
}

/* Keys with one part, with some and with all: each is listed once, whatever the size of a page. */
static void test_scan(void **state)
{
    enum { KEYS = 60 };
    static const unsigned counts[] = {1, 3, 10, 1000};
    char text[400], line[100];
    struct bed b;
    struct fake_stream *s = begin_as(&b, true, "salted-counters");
    for (unsigned k = 0; k < KEYS; k++) {
        snprintf(line, sizeof line, "incr k%u\r\n", k);
        for (unsigned i = 0; i <= k % 20; i++) members_of(&b, s, line, text, sizeof text);
    }
    for (size_t i = 0; i < ARRAY_COUNT(counts); i++) {
        unsigned seen[KEYS] = {0};
        unsigned long long cursor = 0;
        b.gate.read_now = i % 2 == 0;
        do {
            char *rest;
            snprintf(line, sizeof line, "scan %llu count %u\r\n", cursor, counts[i]);
            members_of(&b, s, line, text, sizeof text);
            cursor = strtoull(text, &rest, 10);
            while (*rest != 0) seen[strtoul(rest + 2, &rest, 10)]++;
        } while (cursor != 0);
        for (unsigned k = 0; k < KEYS; k++) assert_int_equal(seen[k], 1);
    }
    ask_all(&b, s, "scan 0 count 1000 match k19\r\n", "*2\r\n$1\r\n0\r\n*1\r\n$3\r\nk19\r\n");
    ask_all(&b, s, "scan 0 count 1000 type set\r\n", "*2\r\n$1\r\n0\r\n*0\r\n");
    ask_all(&b, s, "scan 18446744073709551615\r\n", "*2\r\n$1\r\n0\r\n*0\r\n");
    ask_all(&b, s, "multi\r\ndbsize\r\nexec\r\n", "+OK\r\n+QUEUED\r\n*1\r\n:60\r\n");
    bed_close(&b);
    fake_stream_free(s);
}

/* DBSIZE goes through the keys page by page, so the limit of a KEYS reply is not one of it, nor is the budget of clients. */
static void test_dbsize_in_pages(void **state)
{
    char line[100];
    struct bed b;
    bed_init(&b, 1);
    b.config.keys_reply_max = 1000;
    struct budget *budget = budget_new(8 * BUDGET_STEP, 1, NULL, NULL);
    b.config.budget = budget_share(budget, 0);
    bed_open(&b);
    struct fake_stream *s = client_new(&b);
    say(s, "table create c partitioning salted-counters:2\r\ntable use c\r\n");
    for (unsigned k = 0; k < 15000; k++) {
        snprintf(line, sizeof line, "incr counter-%u\r\n", k);
        for (unsigned place = 0; place < 2; place++) {
            say(s, line);
            settle_all(&b);
        }
    }
    buf_clear(&s->sent);
    ask_all(&b, s, "dbsize\r\n", ":15000\r\n");
    ask_all(&b, s, "keys *\r\n", "-ERR the reply of KEYS would be larger than 1000 bytes; use SCAN\r\n");
    bed_close(&b);
    budget_free(budget);
    fake_stream_free(s);
}

/* `name s m0 m1 …`, of so many words after the name. */
static void say_many(struct fake_stream *s, const char *name, unsigned words)
{
    struct buf text = {0};
    buf_printf(&text, "*%u\r\n$%zu\r\n%s\r\n$1\r\ns\r\n", words + 1, strlen(name), name);
    for (unsigned i = 0; i + 1 < words; i++) buf_printf(&text, "$7\r\nm%06u\r\n", i);
    fake_receive(s, buf_view(&text));
    buf_deinit(&text);
}

/* Members are sorted by their places once, not looked at for each of 2,048: that would be 10^9 hashes here, in one turn of the loop. */
static void test_many_members(void **state)
{
    enum { MEMBERS = 500000, THERE = 3000 };
    struct bed b;
    struct fake_stream *s = begin_as(&b, true, "salted-sets partitions 1024");
    say_many(s, "sadd", 1 + THERE);
    settle_all(&b);
    assert_said(s, ":3000\r\n");
    clock_t began = clock();
    say_many(s, "smismember", 1 + MEMBERS);
    settle_all(&b);
    assert_in_range(clock() - began, 0, 5 * CLOCKS_PER_SEC);
    struct buf expected = {0};
    buf_printf(&expected, "*%u\r\n", MEMBERS);
    for (unsigned i = 0; i < MEMBERS; i++) buf_printf(&expected, ":%d\r\n", i < THERE);
    assert_int_equal(s->sent.n, expected.n);
    assert_memory_equal(s->sent.p, expected.p, expected.n);
    buf_clear(&s->sent);
    buf_deinit(&expected);
    bed_close(&b);
    fake_stream_free(s);
}

/* Each key is a request for each place. */
static void test_many_keys(void **state)
{
    struct bed b;
    struct fake_stream *s = begin_as(&b, true, "salted-sets partitions 1024");
    ask_all(&b, s, "sadd s a\r\n", ":1\r\n");
    say_many(s, "del", 32);
    settle_all(&b);
    assert_said(
        s, "-ERR not executed: each key of this table lies in 2048 places, so a command can have 32 words at most, ids "
           "and members not counted: name fewer keys at a time\r\n");
    size_t served = b.gate.read_now_served;
    say_many(s, "exists", 31); /* 61,440 reads: not all in one turn of the loop */
    fake_settle(&b.env);
    assert_int_equal(b.gate.read_now_served - served, JOB_READS_AT_ONCE);
    assert_int_equal(b.gate.waiting_count, JOB_PARTS_UNDER_WAY);
    settle_all(&b);
    assert_said(s, ":1\r\n");
    say_many(s, "del", 31);
    settle_all(&b);
    assert_said(s, ":1\r\n");
    bed_close(&b);
    fake_stream_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_dealt_evenly),
        cmocka_unit_test(test_pipeline_uses_all_places),
        cmocka_unit_test(test_ranges),
        cmocka_unit_test(test_closed),
        cmocka_unit_test(test_range_of_few_places),
        cmocka_unit_test(test_blocks),
        cmocka_unit_test(test_groups),
        cmocka_unit_test(test_whole_and_refused),
        cmocka_unit_test(test_unordered),
        cmocka_unit_test(test_xtrim_keeps_the_newest),
        cmocka_unit_test(test_trims_overlap),
        cmocka_unit_test(test_xadd_outlasts_its_trim),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bug_is_found),
#endif
        cmocka_unit_test(test_salted_counters),
        cmocka_unit_test(test_salted_sets),
        cmocka_unit_test(test_pipelined_additions_stay_together),
        cmocka_unit_test(test_many_members),
        cmocka_unit_test(test_many_keys),
        cmocka_unit_test(test_scan),
        cmocka_unit_test(test_dbsize_in_pages),
        cmocka_unit_test(test_one_part_is_the_stream),
        cmocka_unit_test(test_nomkstream_needs_all_places),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
