/* write_results_test.c - which results of an entry are kept, and how much memory they take meanwhile.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/large.h"
#include "model/kv_test_util.h"
#include "replica/write_results.h"

#define VALUE (4 * LARGE_MIN)
#define LIMIT (4 * VALUE)

struct bed {
    struct kv_bench b;
    struct quota building, results;
    struct write_results w;
    struct buf out;
};

static void begin(struct bed *t, bool awaited)
{
    *t = (struct bed){.building.limit = LIMIT, .results.limit = LIMIT};
    t->w = (struct write_results){.building = &t->building, .results = &t->results, .awaited = awaited};
    bench_init(&t->b, 0, SLOTS);
    bench_set_long(&t->b, "k", VALUE);
}

static void end(struct bed *t)
{
    write_results_deinit(&t->w);
    assert_int_equal(t->building.used + t->results.used, 0);
    buf_deinit(&t->out);
    bench_deinit(&t->b);
}

/* The tag of the result; 0: refused. */
static int run(struct bed *t)
{
    struct op op = {.semantics = OP_SEMANTICS, .opcode = KV_GET, .body = BYTES_LIT("k")};
    struct op_view view = t->b.m.base;
    size_t at = t->out.n;
    enum status st = write_results_run(&t->w, &op, &view, &t->out);
    assert_int_equal(st, t->out.n == at ? ST_OVERLOADED : ST_OK);
    return st == ST_OK ? t->out.p[at] : 0;
}

static void test_a_leader_keeps_what_fits(void **state)
{
    struct bed t;
    begin(&t, true);
    for (size_t i = 0; i < 100; i++) assert_int_equal(run(&t), i < LIMIT / VALUE ? 'b' : 'Z');
    assert_int_equal(t.building.used, VALUE);
    write_results_built(&t.w, &t.out);
    assert_int_equal(t.building.used, 0);
    assert_in_range(t.out.n, LIMIT, LIMIT + 200);
    end(&t);
}

static void test_a_follower_keeps_nothing(void **state)
{
    struct bed t;
    begin(&t, false);
    for (size_t i = 0; i < 100; i++) assert_int_equal(run(&t), 'Z');
    assert_true(t.out.cap < 3 * VALUE);
    write_results_built(&t.w, &t.out);
    assert_true(t.out.cap < LARGE_MIN);
    assert_int_equal(t.results.used, 0);
    end(&t);
}

/* Beside small holders it is run, but not beside another of its size. */
static void test_a_result_beyond_the_quota(void **state)
{
    struct bed t;
    size_t others = 0;
    begin(&t, true);
    t.building.limit = VALUE / 2;
    quota_add(&t.building, &others, t.building.limit / 2);
    assert_int_equal(run(&t), 0);
    write_results_built(&t.w, &t.out);
    assert_false(write_results_reserve(&t.w));
    quota_release(&t.building, &others);
    quota_add(&t.building, &others, t.building.limit / 4);
    assert_true(write_results_reserve(&t.w));
    assert_int_equal(run(&t), 'b');
    quota_release(&t.building, &others);
    end(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_leader_keeps_what_fits),
                                       cmocka_unit_test(test_a_follower_keeps_nothing),
                                       cmocka_unit_test(test_a_result_beyond_the_quota)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
