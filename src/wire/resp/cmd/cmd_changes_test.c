/* cmd_changes_test.c - CHANGES: parts answer in any order, and what is told is closed; waiting ends in every way.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "model/catalog/catalog.h"
#include "router/changes.h"
#include "wire/resp/resp_bed_test_util.h"

#define BEGUN "1700000000000-0"

static void alter_retention(struct bed *b, uint64_t ms)
{
    struct buf body = {0}, result = {0};
    struct table_definition d;
    definition_init(&d);
    snprintf(d.name, sizeof d.name, "default");
    d.retention_ms = ms;
    catalog_op_table_alter(&body, BYTES_LIT("default"), 0, 1u << TABLE_OPTION_RETENTION, &d);
    struct request r = {.kind = REQUEST_WRITE, .table = TABLE_CATALOG, .opcode = CATALOG_TABLE_ALTER, .body = body};
    assert_int_equal(fake_execute(&b->gate, &r, &result), ST_OK);
    for (unsigned i = 0; i < b->gate.partitions; i++) {
        b->gate.views[i].counters.retention_ms = ms;
        b->gate.views[i].counters.watermark = hlc_from_ms(1700000000000) - 1;
    }
    buf_deinit(&body);
    buf_deinit(&result);
}

/* All that needs no time. Awaits stay with the gate. */
static void settle(struct bed *b)
{
    for (int i = 0; i < 100; i++) {
        fake_sleep(&b->env, 0);
        struct link *k = list_first(&b->gate.waiting);
        size_t at = 0;
        for (; k != NULL && CONTAINER_OF(k, struct request, link)->kind == REQUEST_AWAIT; at++)
            k = list_next(&b->gate.waiting, k);
        if (k != NULL) fake_gate_answer(&b->gate, at, ST_OK, true);
    }
}

static void ask_changes(struct bed *b, struct fake_stream *s, const char *text, const char *expected)
{
    say(s, text);
    settle(b);
    assert_said(s, expected);
}

/* The reply but for the first time, which is that up to which all was told. */
static void assert_told(struct fake_stream *s, const char *expected)
{
    fake_settle(s->fake);
    buf_put_u8(&s->sent, 0);
    const char *list = strstr((const char *)s->sent.p, "\r\n*");
    assert_non_null(list);
    assert_memory_equal(s->sent.p, "*2\r\n$", 5);
    assert_string_equal(list + 2, expected);
    buf_clear(&s->sent);
}

static void open_bed(struct bed *b, unsigned partitions)
{
    bed_init(b, partitions);
    bed_open(b);
}

static void close_bed(struct bed *b, struct fake_stream *s)
{
    bed_close(b);
    fake_stream_free(s);
}

static void test_what_is_wrong_is_said(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"changes x\r\n", "-ERR from is a time as CHANGES answers it, milliseconds since 1970, or $\r\n"},
        {"changes 0\r\n", "-ERR from is a time as CHANGES answers it, milliseconds since 1970, or $\r\n"},
        {"changes 1-262144\r\n", "-ERR from is a time as CHANGES answers it, milliseconds since 1970, or $\r\n"},
        {"changes $ prefix\r\n", "-ERR syntax error\r\n"},
        {"changes $ prefix a key b\r\n", "-ERR syntax error\r\n"},
        {"changes $ limit 0\r\n", "-ERR LIMIT is from 1 to 10000\r\n"},
        {"changes $ block -1\r\n", "-ERR timeout is negative\r\n"},
        {"changes $ block x\r\n", "-ERR timeout is not an integer or out of range\r\n"},
        {"changes $\r\n",
         "-ERR table 'default' keeps no history, which is where its changes are read from: cairn table alter "
         "default --retention 1h\r\n"},
    };
    struct bed b;
    open_bed(&b, 2);
    struct fake_stream *s = client_new(&b);
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) ask_changes(&b, s, cases[i][0], cases[i][1]);
    alter_retention(&b, 1000);
    ask_changes(&b, s, "changes 1699999999999\r\n",
                "-GONE some changes since then are no longer kept: the earliest time to resume from is "
                "1699999999999-262143\r\n");
    close_bed(&b, s);
}

/* b and foo lie in the first of two partitions, a in the second. */
static void test_only_what_is_closed_is_told(void **state)
{
    (void)state;
    struct bed b;
    open_bed(&b, 2);
    struct fake_stream *s = client_new(&b), *other = client_new(&b);
    alter_retention(&b, 1000);
    say(s, "changes " BEGUN "\r\n");
    fake_sleep(&b.env, 0);
    assert_int_equal(b.gate.waiting_count, 2);
    fake_gate_answer(&b.gate, 0, ST_OK, true); /* the first is closed up to here */
    b.gate.read_now = false;
    say(other, "set a 1\r\nset b 1\r\n");
    fake_settle(&b.env);
    fake_gate_answer(&b.gate, 2, ST_OK, true);
    fake_gate_answer(&b.gate, 1, ST_OK, true);
    fake_gate_answer(&b.gate, 0, ST_OK, true); /* the second has a change that comes later than that */
    settle(&b);
    assert_said(s, "");
    assert_said(other, "+OK\r\n+OK\r\n");
    fake_sleep(&b.env, NS_PER_MS); /* the one that was made first is told first */
    settle(&b);
    fake_settle(&b.env);
    buf_put_u8(&s->sent, 0);
    const char *first = strstr((const char *)s->sent.p, "$1\r\nb\r\n"),
               *then = strstr((const char *)s->sent.p, "$1\r\na\r\n");
    assert_true(first != NULL && then != NULL && first < then);
    buf_clear(&s->sent);
    close_bed(&b, s);
    fake_stream_free(other);
}

static void test_waiting_ends(void **state)
{
    (void)state;
    struct bed b;
    open_bed(&b, 2);
    struct fake_stream *s = client_new(&b), *other = client_new(&b);
    alter_retention(&b, 1000);
    ask_changes(&b, s, "changes " BEGUN " prefix f block 500\r\n", "");
    assert_int_equal(b.gate.waiting_count, 2); /* a read awaits something in each partition */
    fake_sleep(&b.env, 500 * NS_PER_MS);
    settle(&b);
    assert_told(s, "*0\r\n");
    assert_int_equal(b.gate.waiting_count, 0);
    ask_changes(&b, s, "changes " BEGUN " prefix f block 0\r\n", "");
    say(other, "set foo 1\r\n");
    fake_settle(&b.env);
    fake_gate_answer(&b.gate, 2, ST_OK, true); /* SET */
    unsigned at = 0;
    struct request *r = CONTAINER_OF(list_first(&b.gate.waiting), struct request, link);
    if (fake_partition(&b.gate, &r->at) != fake_partition(&b.gate, &(struct point){.slot = key_slot(BYTES_LIT("foo"))}))
        at = 1;
    fake_gate_answer(&b.gate, at, ST_OK, true); /* the replica has seen it */
    settle(&b);
    fake_settle(&b.env);
    buf_put_u8(&s->sent, 0);
    assert_non_null(strstr((const char *)s->sent.p, "$3\r\nfoo\r\n$6\r\nstring\r\n"));
    buf_clear(&s->sent);
    /* A key is awaited in its own partition alone; whoever goes takes back what waits. */
    ask_changes(&b, s, "changes $ key foo block 0\r\n", "");
    assert_int_equal(b.gate.waiting_count, 1);
    fake_end(s, ST_CLOSED);
    fake_settle(&b.env);
    assert_int_equal(b.gate.waiting_count, 0);
    close_bed(&b, other);
    fake_stream_free(s);
}

static void test_times(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        bool good;
        hlc_t ts;
    } cases[] = {{"0", true, 0},
                 {"1", true, (1 << 18) - 1},
                 {"1-0", true, 1 << 18},
                 {"1-262143", true, (2 << 18) - 1},
                 {"1-262144", false, 0},
                 {"", false, 0},
                 {"-1", false, 0},
                 {"1-", false, 0},
                 {"35184372088832", false, 0}};
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        hlc_t ts = 0;
        assert_int_equal(changes_take_time(bytes_str(cases[i].text), &ts), cases[i].good);
        if (cases[i].good) assert_true(ts == cases[i].ts);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_what_is_wrong_is_said),
                                       cmocka_unit_test(test_only_what_is_closed_is_told),
                                       cmocka_unit_test(test_waiting_ends), cmocka_unit_test(test_times)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
