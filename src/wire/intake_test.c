/* intake_test.c - when input is read past a pause, what the front end then gets, and the bound.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "env/fake_env_test_util.h"
#include "wire/intake.h"

enum { LIMIT = 4 << 20, STEP_MS = 10 };

/* A paused front end with unsent output, whose client has sent `sent`. */
struct bed {
    struct fake_env env;
    struct fake_stream *stream;
    struct budget *budget;
    struct intake *intake;
    struct buf sent, got;
    unsigned drains, ends;
};

static void on_data(struct env_stream *stream, void *ctx, struct bytes data)
{
    struct bed *b = ctx;
    assert_true(b->ends == 0 && !intake_is_paused(b->intake) && data.n <= 65536);
    buf_put_bytes(&b->got, data);
}

static void on_drained(struct env_stream *stream, void *ctx) { ((struct bed *)ctx)->drains++; }

static void on_closed(struct env_stream *stream, void *ctx, enum status st, const char *text)
{
    ((struct bed *)ctx)->ends++;
}

static void bed_init(struct bed *b, size_t input_bytes)
{
    static const struct env_stream_events events = {.data = on_data, .drained = on_drained, .closed = on_closed};
    *b = (struct bed){.budget = budget_new(LIMIT, 1, NULL, NULL)};
    fake_env_init(&b->env);
    b->stream = fake_stream_new(&b->env);
    b->intake = intake_new(&b->stream->stream, budget_share(b->budget, 0), &events, b);
    while (b->sent.n < input_bytes) buf_put_u64(&b->sent, b->sent.n);
    b->stream->room = 0;
    env_stream_write(&b->stream->stream, bytes_of(b->sent.p, 1000));
    intake_set_paused(b->intake, true);
    fake_receive(b->stream, buf_view(&b->sent));
}

static void bed_deinit(struct bed *b)
{
    intake_free(b->intake);
    env_stream_close(&b->stream->stream);
    fake_stream_free(b->stream);
    budget_free(b->budget);
    buf_deinit(&b->sent);
    buf_deinit(&b->got);
}

static void run(struct bed *b, uint64_t ns)
{
    for (uint64_t i = 0; i < ns / NS_PER_MS; i += STEP_MS) {
        fake_sleep(&b->env, STEP_MS * NS_PER_MS);
        if (!b->stream->paused) fake_receive(b->stream, BYTES_LIT(""));
    }
}

static void assert_all_comes(struct bed *b)
{
    intake_set_paused(b->intake, false);
    run(b, NS_PER_S);
    assert_true(bytes_equal(buf_view(&b->got), buf_view(&b->sent)));
    assert_int_equal(budget_used(budget_share(b->budget, 0)), 0);
}

static void test_a_client_that_reads_gets_no_backlog(void **state)
{
    struct bed b;
    bed_init(&b, LIMIT);
    for (int i = 0; i < 200; i++) { /* in the second half, only the front end is slow */
        fake_drain(b.stream, 10);
        run(&b, STEP_MS * NS_PER_MS);
    }
    assert_int_equal(intake_backlog_bytes(b.intake), 0);
    assert_all_comes(&b);
    bed_deinit(&b);
}

static void test_the_end_comes_after_the_backlog(void **state)
{
    struct bed b;
    bed_init(&b, LIMIT / 2 + 8);
    run(&b, 2 * INTAKE_PATIENCE_NS);
    assert_int_equal(intake_backlog_bytes(b.intake), b.sent.n);
    fake_end(b.stream, ST_OK);
    buf_clear(&b.stream->queued); /* without an event, as after the end of a real stream's input */
    run(&b, NS_PER_S);
    assert_true(b.drains != 0 && b.ends == 0);
    assert_all_comes(&b);
    assert_int_equal(b.ends, 1);
    bed_deinit(&b);
}

static void test_a_slow_reader_waits_at_the_bound(void **state)
{
    struct bed b;
    bed_init(&b, LIMIT);
    for (int i = 0; i < 5; i++) {
        run(&b, INTAKE_PATIENCE_NS / 2);
        fake_sleep(&b.env, INTAKE_PATIENCE_NS); /* the node is paused */
        fake_drain(b.stream, 1);
    }
    assert_int_equal(intake_backlog_bytes(b.intake), LIMIT / 4 * 3);
    assert_all_comes(&b);
    bed_deinit(&b);
}

static void test_overflow(void **state)
{
    for (int is_evicted = 0; is_evicted <= 1; is_evicted++) {
        struct bed b;
        bed_init(&b, LIMIT);
        run(&b, NS_PER_S);
        assert_int_not_equal(b.stream->inbox.n, 0);
        if (is_evicted) budget_set_limit(b.budget, LIMIT / 2);
        budget_shed(budget_share(b.budget, 0));
        run(&b, is_evicted ? NS_PER_S : INTAKE_PATIENCE_NS);
        assert_int_equal(b.stream->inbox.n + intake_backlog_bytes(b.intake), 0);
        intake_set_paused(b.intake, false);
        fake_drain(b.stream, SIZE_MAX);
        for (int i = 0; i < 20; i++) {
            fake_receive(b.stream, BYTES_LIT("after the gap"));
            run(&b, NS_PER_S / 10);
        }
        assert_null(intake_overflow(b.intake));
        fake_end(b.stream, ST_OK);
        run(&b, NS_PER_S);
        assert_non_null(intake_overflow(b.intake));
        assert_true(b.got.n == 0 && b.ends == 0 && b.drains > 1);
        bed_deinit(&b);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_client_that_reads_gets_no_backlog),
                                       cmocka_unit_test(test_the_end_comes_after_the_backlog),
                                       cmocka_unit_test(test_a_slow_reader_waits_at_the_bound),
                                       cmocka_unit_test(test_overflow)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
