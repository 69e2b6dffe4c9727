/* kv_stream_test.c - streams: ids from the log's time, what ops cost, and what is done in parts. What each command answers is in
 * wire/resp/testdata/data_command/streams.txt.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/mutation.h"
#include "model/kv/kv_test_util.h"
#include "model/kv/stream/kv_build_stream.h"

static const struct kv_trim no_trim = {.mode = KV_TRIM_NONE};

static const char *add(struct kv_bench *b, uint8_t how, struct kv_id id, const struct kv_trim *trim)
{
    struct bytes pair[2] = {BYTES_LIT("f"), BYTES_LIT("v")};
    kv_build_xadd(&b->body, bytes_str("s"), 0, how, id, trim, pair, 1);
    return bench_run(b, KV_XADD, 0);
}

static void add_many(struct kv_bench *b, uint64_t n)
{
    for (uint64_t i = 1; i <= n; i++) add(b, KV_ID_GIVEN, (struct kv_id){i, 0}, &no_trim);
}

static void check(struct kv_bench *b)
{
    struct error err = {0};
    b->m.base.ts = b->ts;
    if (kv_check(&b->m.base, &err) != ST_OK) fail_msg("%s", err.text);
}

/* Ids come from the log's time, and rise when it stands still or goes back. */
static void test_ids_rise(void **state)
{
    struct kv_bench b;
    bench_init(&b, 0, SLOTS);
    bench_to_ms(&b, 5000);
    assert_string_equal(add(&b, KV_ID_AUTO, (struct kv_id){0}, &no_trim), "\"5000-0\"");
    assert_string_equal(add(&b, KV_ID_AUTO, (struct kv_id){0}, &no_trim), "\"5000-1\"");
    bench_to_ms(&b, 5003);
    assert_string_equal(add(&b, KV_ID_AUTO, (struct kv_id){0}, &no_trim), "\"5003-0\"");
    assert_string_equal(add(&b, KV_ID_GIVEN, (struct kv_id){9000, UINT64_MAX}, &no_trim),
                        "\"9000-18446744073709551615\"");
    assert_string_equal(add(&b, KV_ID_AUTO, (struct kv_id){0}, &no_trim), "\"9001-0\"");
    check(&b);
    bench_deinit(&b);
}

/* An XADD writes its entry and the head, whatever the stream's length; with a trim, and takes one away. */
static void test_costs(void **state)
{
    struct kv_bench b;
    struct kv_trim trim = {.mode = KV_TRIM_MAXLEN, .at = {1000, 0}, .rows_max = 100};
    bench_init(&b, 0, SLOTS);
    add_many(&b, 1000);
    size_t rows = b.m.rows.count;
    b.m.puts = b.m.dels = 0;
    add(&b, KV_ID_GIVEN, (struct kv_id){2000, 0}, &trim);
    assert_int_equal(b.m.puts, 2);
    assert_int_equal(b.m.dels, 1);
    assert_int_equal(b.m.rows.count, rows);
    b.m.puts = b.m.dels = 0;
    bench_del(&b, "s");
    assert_int_equal(b.m.puts, 1); /* garbage */
    assert_int_equal(b.m.dels, 1);
    check(&b);
    bench_deinit(&b);
}

/* However much there is to delete, one op deletes so much; within a MULTI it is all or nothing, so all. */
static void test_parts(void **state)
{
    struct kv_bench b;
    struct kv_trim trim = {.mode = KV_TRIM_MAXLEN, .at = {3, 0}, .rows_max = 40};
    struct buf ops = {0}, one = {0};
    bench_init(&b, 0, SLOTS);
    add_many(&b, 200);
    kv_build_xtrim(&b.body, bytes_str("s"), &trim);
    assert_string_equal(bench_run(&b, KV_XTRIM, 0), "[40]");
    trim.mode |= KV_TRIM_ABOUT;
    kv_build_xtrim(&b.body, bytes_str("s"), &trim);
    assert_string_equal(bench_run(&b, KV_XTRIM, 0), "40");
    trim.mode = KV_TRIM_MAXLEN;
    kv_build_xtrim(&one, bytes_str("s"), &trim);
    kv_build_multi_op(&ops, KV_XTRIM, 0, buf_view(&one));
    kv_build_multi(&b.body, NULL, 0, 1);
    buf_put_bytes(&b.body, buf_view(&ops));
    assert_string_equal(bench_run(&b, KV_MULTI, 0), "[117]");
    buf_deinit(&ops);
    buf_deinit(&one);
    check(&b);
    bench_deinit(&b);
}

static const char *read_group(struct kv_bench *b, const char *consumer, uint64_t count)
{
    struct kv_read_key from = {.key = BYTES_LIT("s"), .from = KV_FROM_NEW};
    kv_build_xread(&b->body, 0, count, BYTES_LIT("g"), bytes_str(consumer), &from, 1);
    return bench_run(b, KV_XREADGROUP, 0);
}

static const char *end_group(struct kv_bench *b, const char *consumer, uint32_t rows_max)
{
    kv_build_two(&b->body, BYTES_LIT("s"), BYTES_LIT("g"));
    if (consumer != NULL) buf_put_lp(&b->body, bytes_str(consumer));
    buf_put_u32(&b->body, rows_max);
    return bench_run(b, consumer != NULL ? KV_XGROUP_DEL_CONSUMER : KV_XGROUP_DESTROY, 0);
}

static void test_groups_end_in_parts(void **state)
{
    struct kv_bench b;
    bench_init(&b, 0, SLOTS);
    add_many(&b, 100);
    kv_build_xgroup(&b.body, BYTES_LIT("s"), BYTES_LIT("g"), 0, (struct kv_id){0}, -1);
    assert_string_equal(bench_run(&b, KV_XGROUP_CREATE, 0), "OK");
    read_group(&b, "alice", 30);
    read_group(&b, "bob", 25);
    read_group(&b, "carol", 5);
    check(&b);
    assert_string_equal(end_group(&b, "alice", 20), "[20]");
    check(&b);
    assert_string_equal(end_group(&b, "alice", 20), "10");
    check(&b);
    unsigned parts = 0;
    while (strcmp(end_group(&b, NULL, 10), "[0]") == 0) {
        check(&b);
        assert_true(++parts < 10);
    }
    assert_int_equal(parts, 3);
    assert_string_equal(end_group(&b, NULL, 10), "0");
    assert_int_equal(b.m.rows.count, 101); /* the head and the entries */
    check(&b);
    bench_deinit(&b);
}

/* What is pending can't be lost by a reply that was, nor by its consumer's end: another claims it. */
static bool pending_holds(void)
{
    struct kv_bench b;
    bench_init(&b, 0, SLOTS);
    add_many(&b, 3);
    kv_build_xgroup(&b.body, BYTES_LIT("s"), BYTES_LIT("g"), 0, (struct kv_id){0}, -1);
    bench_run(&b, KV_XGROUP_CREATE, 0);
    read_group(&b, "alice", 2);
    kv_build_xautoclaim(&b.body, BYTES_LIT("s"), BYTES_LIT("g"), BYTES_LIT("bob"), 0, KV_CLAIM_JUSTID,
                        (struct kv_id){0}, 10);
    bool ok = strcmp(bench_run(&b, KV_XAUTOCLAIM, 0), "[\"0-0\" [\"1-0\" \"2-0\"] []]") == 0;
    bench_deinit(&b);
    return ok;
}

static void test_pending(void **state)
{
    assert_true(pending_holds());
#ifdef CAIRN_MUTATIONS
    mutation_set("delivered_not_pending");
    assert_false(pending_holds());
    mutation_set(NULL);
#endif
}

/* Who names no COUNT gets much, but not all of a stream of any length at once. */
static void test_reading_is_bounded(void **state)
{
    struct kv_bench b;
    bench_init(&b, 0, SLOTS);
    add_many(&b, KV_STREAM_ROWS_MAX + 10);
    kv_build_xgroup(&b.body, BYTES_LIT("s"), BYTES_LIT("g"), 0, (struct kv_id){0}, -1);
    bench_run(&b, KV_XGROUP_CREATE, 0);
    read_group(&b, "alice", 0);
    kv_build_two(&b.body, BYTES_LIT("s"), BYTES_LIT("g"));
    assert_string_equal(bench_run(&b, KV_XPENDING, OP_READ), "[4096 \"1-0\" \"4096-0\" [[\"alice\" \"4096\"]]]");
    read_group(&b, "alice", 0);
    kv_build_two(&b.body, BYTES_LIT("s"), BYTES_LIT("g"));
    assert_string_equal(bench_run(&b, KV_XPENDING, OP_READ), "[4106 \"1-0\" \"4106-0\" [[\"alice\" \"4106\"]]]");
    bench_deinit(&b);
}

static void add_large(struct kv_bench *b, uint64_t n, size_t size)
{
    struct buf value = {0};
    memset(buf_extend(&value, size), 'x', size);
    struct bytes pair[2] = {BYTES_LIT("f"), buf_view(&value)};
    for (uint64_t i = 1; i <= n; i++) {
        kv_build_xadd(&b->body, bytes_str("s"), 0, KV_ID_GIVEN, (struct kv_id){i, 0}, &no_trim, pair, 1);
        bench_run(b, KV_XADD, 0);
    }
    buf_deinit(&value);
}

static bool pending_is(struct kv_bench *b, const char *expected)
{
    kv_build_two(&b->body, BYTES_LIT("s"), BYTES_LIT("g"));
    return strcmp(bench_run(b, KV_XPENDING, OP_READ), expected) == 0;
}

/* Large entries: as many as fit are given, the others with the next read. Nothing is pending that was not answered. */
static void test_giving_is_bounded(void **state)
{
    struct kv_bench b;
    bench_init(&b, 0, SLOTS);
    add_large(&b, 20, 1 << 20);
    kv_build_xgroup(&b.body, BYTES_LIT("s"), BYTES_LIT("g"), 0, (struct kv_id){0}, -1);
    bench_run(&b, KV_XGROUP_CREATE, 0);
    read_group(&b, "alice", 0);
    assert_true(pending_is(&b, "[16 \"1-0\" \"16-0\" [[\"alice\" \"16\"]]]"));
    read_group(&b, "alice", 0);
    assert_true(pending_is(&b, "[20 \"1-0\" \"20-0\" [[\"alice\" \"20\"]]]"));
    kv_build_xautoclaim(&b.body, BYTES_LIT("s"), BYTES_LIT("g"), BYTES_LIT("bob"), 0, 0, (struct kv_id){0}, 100);
    assert_memory_equal(bench_run(&b, KV_XAUTOCLAIM, 0), "[\"17-0\" [", 9);
    assert_true(pending_is(&b, "[20 \"1-0\" \"20-0\" [[\"alice\" \"4\"] [\"bob\" \"16\"]]]"));
    check(&b);
    bench_deinit(&b);
}

/* XINFO gives no values and does not ask before it answers. */
static void test_descriptions_in_a_transaction_are_bounded(void **state)
{
    struct kv_bench b;
    struct buf ops = {0};
    bench_init(&b, 0, SLOTS);
    add_large(&b, 1, 10);
    for (char name[] = "a"; name[0] < 'f'; name[0]++) {
        kv_build_xgroup(&b.body, BYTES_LIT("s"), bytes_str(name), 0, (struct kv_id){0}, -1);
        bench_run(&b, KV_XGROUP_CREATE, 0);
    }
    unsigned n = bench_fill_answer(&b, &ops, 1000);
    for (unsigned i = 0; i < 10; i++) kv_build_multi_op(&ops, KV_XINFO_GROUPS, OP_READ, BYTES_LIT("s"));
    kv_build_multi(&b.body, NULL, 0, n + 10);
    buf_put_bytes(&b.body, buf_view(&ops));
    const char *answer = strstr(bench_run(&b, KV_MULTI, 0), "last-delivered-id");
    assert_non_null(answer);
    assert_non_null(strstr(answer, "the reply would be larger than 576 MiB"));
    buf_deinit(&ops);
    bench_deinit(&b);
}

/* A transaction's answer is bounded, too: what no longer fits is not given, and so not pending. */
static void test_giving_in_a_transaction_is_bounded(void **state)
{
    struct kv_bench b;
    struct buf ops = {0}, one = {0};
    struct kv_read_key from[2] = {{.key = BYTES_LIT("s"), .from = KV_FROM_NEW},
                                  {.key = BYTES_LIT("{s}t"), .from = KV_FROM_NEW}};
    bench_init(&b, 0, SLOTS);
    add_large(&b, 5, 1 << 20);
    kv_build_xgroup(&b.body, BYTES_LIT("s"), BYTES_LIT("g"), 0, (struct kv_id){0}, -1);
    bench_run(&b, KV_XGROUP_CREATE, 0);
    kv_build_copy(&b.body, BYTES_LIT("s"), BYTES_LIT("{s}t"), false);
    assert_string_equal(bench_run(&b, KV_COPY, 0), "1");
    unsigned n = bench_fill_answer(&b, &ops, 300);
    kv_build_xread(&one, 0, 0, BYTES_LIT("g"), BYTES_LIT("alice"), from, 2);
    kv_build_multi_op(&ops, KV_XREADGROUP, 0, buf_view(&one));
    buf_clear(&one);
    kv_build_xautoclaim(&one, BYTES_LIT("s"), BYTES_LIT("g"), BYTES_LIT("bob"), 0, 0, (struct kv_id){0}, 100);
    kv_build_multi_op(&ops, KV_XAUTOCLAIM, 0, buf_view(&one));
    kv_build_multi(&b.body, NULL, 0, n + 2);
    buf_put_bytes(&b.body, buf_view(&ops));
    assert_non_null(strstr(bench_run(&b, KV_MULTI, 0), "the reply would be larger than 576 MiB"));
    assert_true(pending_is(&b, "[5 \"1-0\" \"5-0\" [[\"alice\" \"5\"]]]"));
    kv_build_two(&b.body, BYTES_LIT("{s}t"), BYTES_LIT("g"));
    assert_string_equal(bench_run(&b, KV_XPENDING, OP_READ), "[0 nil nil nil-array]");
    check(&b);
    buf_deinit(&ops);
    buf_deinit(&one);
    bench_deinit(&b);
}

/* A long read has no place in a shard's turn, and says so; nor has a long trim that must be done at once. */
static void test_long_ones_ask(void **state)
{
    struct kv_bench b;
    struct kv_trim trim = {.mode = KV_TRIM_MAXLEN, .at = {3, 0}, .rows_max = 40};
    struct buf one = {0};
    uint64_t budget = 500 * OP_ROW_COST;
    bench_init(&b, 0, SLOTS);
    add_many(&b, 1000);
    b.m.base.budget = &budget;
    kv_build_xrange(&b.body, BYTES_LIT("s"), false, (struct kv_id){0}, KV_ID_MAX, 400);
    bench_run(&b, KV_XRANGE, OP_READ);
    assert_int_equal(b.status, ST_OK);
    budget = 500 * OP_ROW_COST;
    kv_build_xrange(&b.body, BYTES_LIT("s"), false, (struct kv_id){0}, KV_ID_MAX, UINT64_MAX);
    assert_string_equal(bench_run(&b, KV_XRANGE, OP_READ), "status too_large");
    budget = 500 * OP_ROW_COST;
    kv_build_xtrim(&one, bytes_str("s"), &trim);
    kv_build_multi(&b.body, NULL, 0, 1);
    kv_build_multi_op(&b.body, KV_XTRIM, 0, buf_view(&one));
    assert_string_equal(bench_run(&b, KV_MULTI, 0), "status too_large");
    buf_deinit(&one);
    check(&b);
    bench_deinit(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_ids_rise),
                                       cmocka_unit_test(test_costs),
                                       cmocka_unit_test(test_parts),
                                       cmocka_unit_test(test_groups_end_in_parts),
                                       cmocka_unit_test(test_pending),
                                       cmocka_unit_test(test_reading_is_bounded),
                                       cmocka_unit_test(test_giving_is_bounded),
                                       cmocka_unit_test(test_descriptions_in_a_transaction_are_bounded),
                                       cmocka_unit_test(test_giving_in_a_transaction_is_bounded),
                                       cmocka_unit_test(test_long_ones_ask)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
