/* write_results_test.c - which results of an entry are kept, and how much memory they take meanwhile.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/large.h"
#include "model/kv/kv_test_util.h"
#include "model/kv/stream/kv_build_stream.h"
#include "replica/apply/write_results.h"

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

static void put_nothing(void *ctx, struct bytes row, struct bytes value) {}
static void del_nothing(void *ctx, struct bytes row) {}

/* Runs what is in the bench's body twice: it waits while others have the quota, and then takes of it. */
static void expect_counted(struct bed *t, uint16_t opcode)
{
    size_t others = 0;
    struct op op = {.semantics = OP_SEMANTICS, .opcode = opcode, .body = buf_view(&t->b.body)};
    struct op_view view = t->b.m.base;
    view.ts = t->b.ts;
    quota_add(&t->building, &others, LIMIT);
    view.put = put_nothing;
    view.del = del_nothing;
    assert_int_equal(write_results_run(&t->w, &op, &view, &t->out), ST_OVERLOADED);
    write_results_built(&t->w, &t->out);
    quota_release(&t->building, &others);
    assert_true(write_results_reserve(&t->w));
    assert_int_equal(write_results_run(&t->w, &op, &view, &t->out), ST_OK);
    assert_int_equal(t->building.used, VALUE);
    assert_true(t->out.n > VALUE);
    write_results_built(&t->w, &t->out);
    bench_run(&t->b, opcode, 0); /* and for good */
}

static void test_entries_of_streams(void **state)
{
    static const uint8_t value[VALUE];
    const struct bytes key = BYTES_LIT("s"), group = BYTES_LIT("g"), pair[] = {BYTES_LIT("f"), bytes_of(value, VALUE)};
    const struct kv_id id = {1, 1};
    struct bed t;
    begin(&t, true);
    kv_build_xadd(&t.b.body, key, 0, KV_ID_GIVEN, id, &(struct kv_trim){0}, pair, 1);
    bench_run(&t.b, KV_XADD, 0);
    kv_build_xgroup(&t.b.body, key, group, 0, (struct kv_id){0}, 0);
    bench_run(&t.b, KV_XGROUP_CREATE, 0);
    kv_build_xread(&t.b.body, 0, 10, group, BYTES_LIT("ada"), &(struct kv_read_key){key, KV_FROM_NEW}, 1);
    expect_counted(&t, KV_XREADGROUP);
    kv_build_xread(&t.b.body, 0, 10, group, BYTES_LIT("ada"), &(struct kv_read_key){key, KV_FROM_ID}, 1);
    expect_counted(&t, KV_XREADGROUP);
    kv_build_xclaim(&t.b.body, key, group, BYTES_LIT("ben"), &(struct kv_claim){.deliveries = -1}, &id, 1);
    expect_counted(&t, KV_XCLAIM);
    kv_build_xautoclaim(&t.b.body, key, group, BYTES_LIT("ada"), 0, 0, (struct kv_id){0}, 10);
    expect_counted(&t, KV_XAUTOCLAIM);
    end(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_leader_keeps_what_fits), cmocka_unit_test(test_a_follower_keeps_nothing),
        cmocka_unit_test(test_a_result_beyond_the_quota), cmocka_unit_test(test_entries_of_streams)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
