/* resp_memory_test.c - whatever a connection holds counts against the budget; who is closed, and what it is told.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "wire/resp/resp_bed_test_util.h"

#define MIB       ((size_t)1 << 20)
#define OVER      "clients hold more than client-memory ("
#define REFUSED   "-OOM not executed, and the connection is closed: " OVER
#define UNKNOWN   "-UNKNOWN the connection is closed, and its replies are lost: " OVER
#define SET_BIG   "*3\r\n$3\r\nSET\r\n$3\r\nbig\r\n"
#define NOT_GOING "-ERR Protocol error: no more of an unfinished command came for 60 seconds\r\n"

struct crowd {
    struct bed bed;
    struct budget *budget;
    size_t limit;
    struct fake_stream *clients[16];
    size_t count;
};

static void crowd_init(struct crowd *c, size_t limit)
{
    *c = (struct crowd){.budget = budget_new(limit, 1, NULL, NULL), .limit = limit};
    bed_init(&c->bed, 1);
    c->bed.config.budget = budget_share(c->budget, 0);
    bed_open(&c->bed);
}

static void crowd_deinit(struct crowd *c)
{
    bed_close(&c->bed);
    budget_free(c->budget);
    for (size_t i = 0; i < c->count; i++) fake_stream_free(c->clients[i]);
}

static struct fake_stream *join(struct crowd *c) { return c->clients[c->count++] = client_new(&c->bed); }

static struct budget_stats stats_of(const struct crowd *c)
{
    struct budget_stats stats;
    budget_stats(c->bed.config.budget, &stats);
    assert_true(stats.bytes <= c->limit);
    return stats;
}

/* `before`, then an argument of `size` bytes of which `sent` come. */
static void say_large(struct fake_stream *s, const char *before, size_t size, size_t sent)
{
    struct buf in = {0};
    buf_printf(&in, "%s$%zu\r\n", before, size);
    memset(buf_extend(&in, sent), 'v', sent);
    if (sent == size) buf_printf(&in, "\r\n");
    fake_receive(s, buf_view(&in));
    buf_deinit(&in);
}

static void store_big(struct crowd *c, size_t size)
{
    struct fake_stream *s = join(c);
    say_large(s, SET_BIG, size, size);
    settle_all(&c->bed);
    assert_said(s, "+OK\r\n");
}

static void assert_closed_with(struct fake_stream *s, const char *error)
{
    fake_settle(s->fake);
    assert_true(s->closed);
    assert_true(s->sent.n > strlen(error) && s->sent.n < 300);
    assert_memory_equal(s->sent.p, error, strlen(error));
}

static void test_unfinished_commands(void **state)
{
    struct crowd c;
    crowd_init(&c, 4 * MIB);
    struct fake_stream *small = join(&c), *largest = join(&c), *other = join(&c), *last = join(&c);
    say_large(small, SET_BIG, 100, 50);
    say_large(largest, SET_BIG, 2 * MIB, 2 * MIB - 1);
    say_large(other, SET_BIG, MIB, MIB - 1);
    assert_int_equal(stats_of(&c).evicted, 0);
    say_large(last, SET_BIG, MIB + MIB / 2, MIB + MIB / 2 - 1);
    assert_closed_with(largest, REFUSED);
    assert_int_equal(stats_of(&c).evicted, 1);
    ask_all(&c.bed, other, "v\r\n", "+OK\r\n");
    ask_all(&c.bed, last, "v\r\n", "+OK\r\n");
    assert_false(small->closed);
    assert_int_equal(stats_of(&c).bytes, 0);
    crowd_deinit(&c);
}

/* What stays with a connection after its input is gone: a MULTI queue, a command under way, a barrier. */
static void test_what_commands_keep(void **state)
{
    const struct {
        const char *first, *each, *error;
    } rows[] = {{"multi\r\n", SET_BIG, REFUSED},
                {"", SET_BIG, UNKNOWN},
                {"", "*5\r\n$4\r\nMSET\r\n$1\r\na\r\n$1\r\n1\r\n$1\r\nb\r\n", UNKNOWN}};
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        struct crowd c;
        crowd_init(&c, 5 * MIB);
        for (size_t k = 0; k < 8; k++) {
            struct fake_stream *s = join(&c);
            size_t size = k == 0 ? 2 * MIB : MIB / 2;
            say(s, rows[i].first);
            say_large(s, rows[i].each, size, size);
            fake_settle(&c.bed.env);
            buf_clear(&s->sent);
            if (c.clients[0]->closed) break;
        }
        assert_closed_with(c.clients[0], rows[i].error);
        assert_int_equal(stats_of(&c).evicted, 1);
        crowd_deinit(&c);
    }
}

/* Replies are bounded within one turn of the loop, too. Who has a part of one gets no error in the middle of it. */
static void test_unread_replies(void **state)
{
    struct crowd c;
    crowd_init(&c, 8 * MIB);
    store_big(&c, MIB);
    struct fake_stream *begun = join(&c);
    begun->room = 1000;
    say(begun, "mget big big big big big\r\n");
    fake_settle(&c.bed.env);
    size_t first = c.count, held = 0;
    for (size_t i = 0; i < 10; i++) {
        struct fake_stream *s = join(&c);
        s->room = 1000;
        say(s, "mget big big big\r\n");
    }
    for (size_t i = 0; i < c.count; i++) held += conn_of(c.clients[i])->out.cap;
    assert_true(held <= 8 * MIB);
    assert_closed_with(c.clients[first], UNKNOWN);
    assert_true(begun->closed);
    assert_null(memchr(begun->queued.p, '-', begun->queued.n));
    struct fake_stream *s = c.clients[c.count - 1];
    for (int i = 0; i < 100; i++, fake_settle(&c.bed.env)) fake_drain(s, MIB);
    assert_int_equal(s->sent.n, 4 + 3 * (MIB + 12));
    crowd_deinit(&c);
}

/* Answers `count` pipelined reads of the large value, the last one first, without a turn in between. */
static void answer_backwards(struct crowd *c, struct fake_stream *s, size_t count)
{
    c->bed.gate.read_now = false;
    for (size_t i = 0; i < count; i++) say(s, "get big\r\n");
    for (size_t i = count; i > 0; i--) fake_gate_answer(&c->bed.gate, i - 1, ST_OK, true);
}

static void test_a_deep_pipeline_passes(void **state)
{
    struct crowd c;
    crowd_init(&c, 4 * MIB);
    store_big(&c, MIB);
    struct fake_stream *s = join(&c);
    answer_backwards(&c, s, 10);
    for (int i = 0; i < 20; i++) settle_all(&c.bed);
    assert_int_equal(s->sent.n, 10 * (MIB + 12));
    assert_int_equal(stats_of(&c).evicted, 0);
    crowd_deinit(&c);
}

/* Between its eviction and its turn nothing counts a connection, so it must keep no replies: neither those it had nor later ones. */
static void test_the_evicted_keep_no_replies(void **state)
{
    struct crowd c;
    crowd_init(&c, 64 * MIB);
    store_big(&c, MIB);
    struct fake_stream *s = join(&c);
    c.bed.gate.read_now = false;
    for (int i = 0; i < 3; i++) say(s, "get big\r\n");
    fake_gate_answer(&c.bed.gate, 1, ST_OK, true);
    budget_set_limit(c.budget, MIB / 2);
    budget_shed(c.bed.config.budget);
    fake_gate_answer(&c.bed.gate, 0, ST_OK, true);
    struct resp_conn *conn = conn_of(s);
    size_t held = conn->out.cap;
    for (struct link *k = list_first(&conn->pending); k != NULL; k = list_next(&conn->pending, k))
        held += CONTAINER_OF(k, struct resp_cmd, link)->reply.cap;
    assert_true(held < BUDGET_STEP);
    settle_all(&c.bed);
    assert_closed_with(s, UNKNOWN);
    crowd_deinit(&c);
}

/* A reply from several slots counts while it is put together, and is given up as soon as there is no room for it. */
static void test_gathered_replies(void **state)
{
    struct crowd c;
    struct buf mget = {0};
    crowd_init(&c, 4 * MIB);
    struct fake_stream *s = join(&c);
    buf_printf(&mget, "mget");
    for (int i = 0; i < 20; i++) {
        char set[64];
        snprintf(set, sizeof set, "*3\r\n$3\r\nSET\r\n$1\r\n%c\r\n", 'a' + i);
        say_large(s, set, MIB, MIB);
        ask_all(&c.bed, s, "", "+OK\r\n");
        buf_printf(&mget, " %c", 'a' + i);
    }
    buf_printf(&mget, "\r\n");
    fake_receive(s, buf_view(&mget));
    assert_true(c.bed.gate.read_now_served <= 5);
    assert_closed_with(s, UNKNOWN);
    buf_deinit(&mget);
    crowd_deinit(&c);
}

/* With four times its size, which a node allows whatever client-memory says. */
static void test_the_largest_value_passes(void **state)
{
    struct crowd c;
    size_t size = 6 * MIB;
    crowd_init(&c, 4 * size);
    store_big(&c, size);
    struct fake_stream *s = c.clients[0];
    say(s, "multi\r\n");
    say_large(s, SET_BIG, size, size);
    ask_all(&c.bed, s, "exec\r\n", "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n");
    say(s, "get big\r\n");
    fake_settle(&c.bed.env);
    assert_int_equal(s->sent.n, size + 12);
    assert_int_equal(stats_of(&c).bytes, 0);
    resp_door_tick(c.bed.door);
    assert_int_equal(c.bed.door->scratch.cap, 0);
    crowd_deinit(&c);
}

static void test_stalled_sender(void **state)
{
    struct crowd c;
    crowd_init(&c, 4 * MIB);
    struct fake_stream *stalled = join(&c), *slow = join(&c), *idle = join(&c), *waiting = join(&c);
    say_large(stalled, "ping\r\n" SET_BIG, MIB, MIB / 2);
    say_large(slow, SET_BIG, 3, 0);
    say(waiting, "mset a 1 b 2\r\n" SET_BIG); /* the node does not get to the rest: not the client's fault */
    c.bed.env.now_ns += 600 * NS_PER_S;       /* nor is it that the node was stopped */
    fake_advance_seconds(&c.bed, 50);
    assert_said(stalled, "+PONG\r\n");
    for (int i = 0; i < 3; i++) {
        say(slow, "v");
        fake_advance_seconds(&c.bed, 55);
        assert_true(stalled->closed);
    }
    assert_said(stalled, NOT_GOING);
    assert_int_equal(stats_of(&c).bytes, 0);
    ask_all(&c.bed, slow, "\r\n", "+OK\r\n");
    ask(idle, "ping\r\n", "+PONG\r\n");
    ask_all(&c.bed, waiting, "$1\r\nv\r\n", "+OK\r\n+OK\r\n");
    assert_int_equal(c.bed.door->stats.stalled_closed, 1);
    crowd_deinit(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_unfinished_commands),      cmocka_unit_test(test_what_commands_keep),
        cmocka_unit_test(test_unread_replies),           cmocka_unit_test(test_gathered_replies),
        cmocka_unit_test(test_the_largest_value_passes), cmocka_unit_test(test_stalled_sender),
        cmocka_unit_test(test_a_deep_pipeline_passes),   cmocka_unit_test(test_the_evicted_keep_no_replies),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
