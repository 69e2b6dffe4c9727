/* txn_watermark_test.c - what the watermark allows and refuses, one tick below each bound and at it.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "model/kv/kv_build.h"
#include "model/txn/txn_erase.h"
#include "model/txn/txn_test_util.h"

#define KEY BYTES_LIT("key")

/* Returns the time of the commit. */
static hlc_t write_value(struct txn_bench *b, const char *value)
{
    assert_int_equal(txn_bench_commit(b, &(struct txn_item){ITEM_PUT, KEY, bytes_str(value)}).verdict, VERDICT_OK);
    return txn_bench_read(b, b->now, KEY).version;
}

static void raise_watermark(struct txn_bench *b, hlc_t to)
{
    kv_build_retention(&b->body, b->view.counters.retention_ms, to);
    txn_bench_run(b, KV_RETENTION, 0);
    assert_int_equal(b->view.counters.watermark, to);
}

/* Asks to drop each history row, and returns how many are left. */
static unsigned sweep(struct txn_bench *b)
{
    struct bytes rows[8];
    unsigned count = 0;
    for (unsigned round = 0; round < 2; round++) {
        struct row_parts parts;
        if (round == 1) {
            kv_build_keys(&b->body, rows, count);
            txn_bench_run(b, KV_HISTORY_DROP, 0);
        }
        count = 0;
        for (const struct row_node *row = row_tree_first(&b->view.rows); row != NULL; row = row_tree_next(row))
            if (row_parse(row->key, &parts) && parts.space == SPACE_HISTORY) rows[count++] = row->key;
    }
    return count;
}

static enum txn_verdict verdict_of_read(struct txn_bench *b, uint16_t opcode, hlc_t ts)
{
    txn_bench_begin(b, 0, 0);
    buf_put_varint(&b->body, ts);
    if (opcode == TXN_OP_SCAN) buf_put_varint(&b->body, 10);
    buf_put_lp(&b->body, KEY);
    if (opcode == TXN_OP_SCAN) buf_put_lp(&b->body, BYTES_LIT("z"));
    return txn_bench_end(b, opcode, OP_READ).verdict;
}

static void a_value_stays_for_as_long_as_it_can_be_read(void **state)
{
    struct txn_bench b;
    txn_bench_init(&b);
    write_value(&b, "old");
    hlc_t replaced = write_value(&b, "new");

    raise_watermark(&b, replaced - 1);
    assert_int_equal(sweep(&b), 1);
    assert_true(bytes_equal(txn_bench_read(&b, replaced - 1, KEY).value, BYTES_LIT("old")));
    assert_int_equal(verdict_of_read(&b, TXN_OP_SCAN, replaced - 1), VERDICT_OK);

    raise_watermark(&b, replaced);
    assert_int_equal(sweep(&b), 0);
    assert_int_equal(verdict_of_read(&b, TXN_OP_READ, replaced - 1), VERDICT_TOO_OLD);
    assert_int_equal(verdict_of_read(&b, TXN_OP_SCAN, replaced - 1), VERDICT_TOO_OLD);
    assert_true(bytes_equal(txn_bench_read(&b, replaced, KEY).value, BYTES_LIT("new")));
    txn_bench_deinit(&b);
}

static unsigned deleted_ranges;
static void delete_range(void *ctx, struct bytes lo, struct bytes hi) { deleted_ranges++; }

static enum txn_verdict verdict_of_erase(struct txn_bench *b, hlc_t retired)
{
    txn_bench_begin(b, 0, retired);
    buf_put_varint(&b->body, 10);
    buf_put_lp(&b->body, KEY);
    buf_put(&b->body, "\0\0", 2);       /* no end, and no suffix */
    struct op_view view = b->view.base; /* that of txn_bench_run deletes no ranges, and so refuses this op */
    struct txn_answer answer;
    view.del_range = delete_range;
    view.ts = b->now += hlc_from_ms(1);
    buf_clear(&b->result);
    assert_int_equal(op_run(&(struct op){OP_SEMANTICS, TXN_OP_ERASE, .body = buf_view(&b->body)}, &view, &b->result),
                     ST_OK);
    assert_true(txn_answer_get(buf_view(&b->result), &answer));
    buf_clear(&b->body);
    return answer.verdict;
}

static void dropped_rows_stay_for_as_long_as_they_can_be_read(void **state)
{
    struct txn_bench b;
    txn_bench_init(&b);
    hlc_t retired = write_value(&b, "kept") + 2;

    raise_watermark(&b, retired - 1);
    assert_int_equal(verdict_of_erase(&b, retired), VERDICT_BLOCKED);
    assert_int_equal(deleted_ranges, 0);

    raise_watermark(&b, retired);
    assert_int_equal(verdict_of_erase(&b, retired), VERDICT_OK);
    assert_int_not_equal(deleted_ranges, 0);
    txn_bench_deinit(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_value_stays_for_as_long_as_it_can_be_read),
                                       cmocka_unit_test(dropped_rows_stay_for_as_long_as_they_can_be_read)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
