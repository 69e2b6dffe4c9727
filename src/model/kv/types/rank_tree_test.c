/* rank_tree_test.c - large lists and sorted sets: what an op costs, and that nothing is left of them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Replies are compared with Redis in wire/resp/redis_compare_test.c, but its collections have only two levels. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/mem.h"
#include "model/kv/kv_check.h"
#include "model/kv/types/kv_type.h"
#include "model/view/memory_view.h"

#define ITEMS           60000u
#define BATCH           1000u
#define ROWS_PER_OP_MAX 16u /* the head, a member, and two paths of five nodes */

static struct memory_view view;
static struct op_view plain; /* the view's own functions */
static uint64_t rows_read, rows_written;
static hlc_t now = 1;
static struct buf body, result;

static enum status counting_get(void *ctx, struct bytes row, struct bytes *out)
{
    rows_read++;
    return plain.get(ctx, row, out);
}

static void counting_put(void *ctx, struct bytes row, struct bytes value)
{
    rows_written++;
    plain.put(ctx, row, value);
}

static int set_up(void **state)
{
    memory_view_init(&view, 1, 0, SLOTS);
    plain = view.base;
    view.base.get = counting_get;
    view.base.put = counting_put;
    return 0;
}

static int tear_down(void **state)
{
    memory_view_deinit(&view);
    buf_deinit(&body);
    buf_deinit(&result);
    return 0;
}

/* Runs the op whose body has been built, and returns the head of its result. */
static struct result run(uint16_t opcode)
{
    struct result head;
    buf_clear(&result);
    rows_read = rows_written = 0;
    struct op op = {.semantics = OP_SEMANTICS, .opcode = opcode, .body = buf_view(&body)};
    assert_int_equal(memory_view_run(&view, &op, ++now, &result), ST_OK);
    buf_clear(&body);
    struct reader r = reader_of(buf_view(&result));
    assert_true(result_next(&r, &head));
    assert_int_not_equal(head.tag, 'e');
    return head;
}

static struct result run_cheaply(uint16_t opcode)
{
    struct result head = run(opcode);
    assert_in_range(rows_read, 1, ROWS_PER_OP_MAX);
    assert_in_range(rows_written, 0, ROWS_PER_OP_MAX);
    return head;
}

static void assert_whole(int64_t keys)
{
    struct error err = {0};
    view.base.ts = now;
    if (kv_check(&view.base, &err) != ST_OK) fail_msg("%s", err.text);
    assert_int_equal(view.base.counters->keys, keys);
}

static void test_list_against_an_array(void **state)
{
    uint32_t *model = mem_alloc(2 * ITEMS * sizeof *model), length = 0, next = ITEMS;
    struct rng rng;
    rng_init(&rng, 1);
    while (length < ITEMS) {
        kv_build_key_u8(&body, BYTES_LIT("l"), KV_END_LAST);
        buf_put_u8(&body, false);
        buf_put_varint(&body, BATCH);
        for (uint32_t i = 0; i < BATCH; i++, length++) {
            model[length] = length;
            buf_put_lp(&body, bytes_of(&length, sizeof length));
        }
        assert_int_equal(run(KV_LPUSH).number, length);
    }
    for (unsigned step = 1; length != 0; step++) {
        uint32_t at = (uint32_t)rng_below(&rng, length), left = (uint32_t)rng_below(&rng, 90),
                 right = (uint32_t)rng_below(&rng, 9);
        kv_build_key_i64(&body, BYTES_LIT("l"), at);
        assert_memory_equal(run_cheaply(KV_LINDEX).bytes.p, &model[at], sizeof *model);
        model[at] = next++;
        kv_build_key_i64(&body, BYTES_LIT("l"), at);
        buf_put(&body, &model[at], sizeof *model);
        run_cheaply(KV_LSET);
        kv_build_range(&body, BYTES_LIT("l"), left, -1 - (int64_t)right);
        run(KV_LTRIM);
        length -= MIN(length, left + right);
        memmove(model, model + left, length * sizeof *model);
        if (step % 200 == 0) assert_whole(length != 0);
    }
    assert_whole(0); /* which also finds rows without a key */
    mem_free(model);
}

/* A permutation of 0 … ITEMS - 1. */
static uint32_t shuffled(uint32_t i) { return (uint32_t)((uint64_t)i * 7919 % ITEMS); }

static void test_ranks(void **state)
{
    for (uint32_t i = 0; i < ITEMS;) {
        kv_build_key_u8(&body, BYTES_LIT("z"), 0);
        buf_put_varint(&body, BATCH);
        for (uint32_t end = i + BATCH; i < end; i++) {
            buf_put_u64(&body, kv_score_encode(shuffled(i) - 100.5));
            buf_put_lp(&body, bytes_of(&i, sizeof i));
        }
        assert_int_equal(run(KV_ZADD).number, BATCH);
    }
    assert_whole(1);
    for (uint32_t i = 0; i < ITEMS; i += 97) {
        kv_build_key_u8(&body, BYTES_LIT("z"), false);
        buf_put(&body, &i, sizeof i);
        assert_int_equal(run_cheaply(KV_ZRANK).number, shuffled(i));
    }
    for (uint32_t i = 0; i < ITEMS;) {
        buf_put_lp(&body, BYTES_LIT("z"));
        buf_put_varint(&body, BATCH);
        for (uint32_t end = i + BATCH; i < end; i++) buf_put_lp(&body, bytes_of(&i, sizeof i));
        assert_int_equal(run(KV_ZREM).number, BATCH);
        if (i % (20 * BATCH) == 0) assert_whole(i != ITEMS);
    }
    assert_int_equal(view.base.counters->garbage, 0);
}

/* Builds a push or a pop, mostly on the list or on the sorted set, and returns its opcode. */
static uint16_t build_change(struct rng *rng, bool sorted, bool grows, struct buf *out)
{
    struct bytes key = sorted != (rng_below(rng, 60) == 0) ? BYTES_LIT("z") : BYTES_LIT("l");
    uint8_t value[200] = {0}, end = rng_below(rng, 2) ? KV_END_FIRST : KV_END_LAST;
    uint64_t count = 1 + rng_below(rng, 12);
    if (rng_below(rng, 10) < (grows ? 1u : 7u)) {
        kv_build_keys(out, &key, 1);
        buf_put_u8(out, end);
        buf_put_u8(out, KV_POP_MANY);
        buf_put_u64(out, rng_below(rng, 150) == 0 ? ITEMS : count);
        return sorted ? KV_ZPOP : KV_LPOP;
    }
    uint16_t opcode = !sorted ? KV_LPUSH : rng_below(rng, 5) == 0 ? KV_ZREM : KV_ZADD;
    buf_put_lp(out, key);
    if (!sorted) buf_put_u8(out, end);
    if (opcode != KV_ZREM) buf_put_u8(out, 0);
    buf_put_varint(out, count);
    for (; count != 0; count--) {
        uint64_t number = rng_below(rng, 3000);
        put_u64(value, number);
        if (opcode == KV_ZADD) buf_put_u64(out, kv_score_encode((double)rng_below(rng, 50)));
        buf_put_lp(out, bytes_of(value, 8 + number % (sizeof value - 8)));
    }
    return opcode;
}

/* A read after each change ends its series. Without those, the same number of reads come last. */
static void run_changes(struct memory_view *m, unsigned round, bool apart)
{
    struct rng rng;
    struct buf one = {0};
    rng_init(&rng, round);
    size_t count = 1 + rng_below(&rng, 200);
    buf_clear(&body);
    kv_build_multi(&body, NULL, 0, 2 * count);
    for (size_t i = 0; i < 2 * count; i++) {
        bool changes = apart ? i % 2 == 0 : i < count;
        buf_clear(&one);
        uint16_t opcode = changes ? build_change(&rng, round % 2, round % 20 < 10, &one) : KV_GET;
        kv_build_multi_op(&body, opcode, changes ? 0 : OP_READ, changes ? buf_view(&one) : BYTES_LIT("none"));
    }
    struct op op = {.semantics = OP_SEMANTICS, .opcode = KV_MULTI, .body = buf_view(&body)};
    buf_clear(&result);
    assert_int_equal(memory_view_run(m, &op, now, &result), ST_OK);
    buf_deinit(&one);
}

static void test_a_series_writes_the_same_rows(void **state)
{
    struct memory_view apart;
    memory_view_init(&apart, 1, 0, SLOTS);
    memory_view_inject(&view, 100, 1);
    for (unsigned round = 0; round < 100; round++, now += 1000) {
        run_changes(&apart, round, true);
        size_t answered = result.n;
        run_changes(&view, round, false);
        assert_int_equal(result.n, answered);
        assert_int_equal(memory_view_hash(&view), memory_view_hash(&apart));
    }
    assert_true(view.counters.garbage > 0 && view.not_ready_count > 0);
    memory_view_inject(&view, 0, 0);
    assert_whole(apart.counters.keys);
    memory_view_deinit(&apart);
}

static void test_a_series_writes_a_node_once(void **state)
{
    enum { PUSHES = 16 };
    struct buf push = {0};
    kv_build_key_u8(&push, BYTES_LIT("l"), KV_END_LAST);
    buf_put_u8(&push, false);
    kv_build_keys(&push, (struct bytes[]){BYTES_LIT("value")}, 1);
    kv_build_multi(&body, NULL, 0, PUSHES);
    for (unsigned i = 0; i < PUSHES; i++) kv_build_multi_op(&body, KV_LPUSH, 0, buf_view(&push));
    struct op op = {.semantics = OP_SEMANTICS, .opcode = KV_MULTI, .body = buf_view(&body)};
    rows_written = 0;
    view.base.ts = now;
    assert_int_equal(op_run(&op, &view.base, &result), ST_OK);
    assert_int_equal(rows_written, PUSHES + 1); /* each push writes the head */
    buf_deinit(&push);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_list_against_an_array, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_ranks, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_series_writes_the_same_rows, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_series_writes_a_node_once, set_up, tear_down)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
