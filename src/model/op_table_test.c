/* op_table_test.c - the columns of each op's row agree with one another, and with what its model does.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/cluster_version.h"
#include "model/kv/kv_test_util.h"
#include "model/op_table.h"

#define TRAITS_OF_WRITES                                                                                               \
    (OP_OWN_ENTRY | OP_MANY_VALUES | OP_ENDS_WITH_TIME | OP_CLEANS | OP_FINDS_KEYS | OP_HAS_ITEMS | OP_APPLIES_PIECE | \
     OP_MAY_BE_BULK)

static void expect(bool holds, unsigned opcode, const char *rule)
{
    if (!holds) fail_msg("opcode 0x%04x: %s", opcode, rule);
}

static void test_rows_are_consistent(void **state)
{
    for (uint16_t opcode = 0; opcode < OPCODE_END; opcode++) {
        const struct op_row *row = op_row(opcode);
        if (row->effect == EFFECT_UNKNOWN) continue;
        bool nests = row->keys >= KEYS_IF_THEN;
        expect(op_writes(opcode) || !op_has(opcode, TRAITS_OF_WRITES), opcode, "a read has a trait of writes");
        expect(op_writes(opcode) || row->timestamps == TIMESTAMPS_ONE, opcode, "a read takes no timestamps");
        expect(nests == (row->timestamps == TIMESTAMPS_SUB_OPS), opcode, "sub-ops take timestamps");
        expect(nests == (row->prefetch == PREFETCH_SUB_OPS), opcode, "the rows of sub-ops are fetched");
        expect((row->effect == EFFECT_BY_BODY) == (nests || op_has(opcode, OP_HAS_ITEMS)), opcode,
               "a full disk can judge only items and sub-ops");
        expect((row->shares == SHARES_BY_BODY) == (opcode == KV_SET || opcode == KV_IF_THEN), opcode,
               "kv_may_share knows only the bodies of SET and IF_THEN");
        expect(!op_has(opcode, OP_APPLIES_PIECE) || row->timestamps == TIMESTAMPS_PIECE, opcode,
               "a piece makes incarnations");
    }
}

/* An op with a row is run, here to refuse its empty body. Any other stops the replica. */
static void test_exactly_the_ops_with_a_row_run(void **state)
{
    struct kv_bench b;
    bench_init(&b, 0, SLOTS);
    for (uint16_t opcode = 0; opcode <= OPCODE_END; opcode++) {
        if ((opcode & 0xff00) == OPCODE_CATALOG) continue; /* it needs the catalog's rows */
        bool stops = strcmp(bench_run(&b, opcode, op_writes(opcode) ? 0 : OP_READ), "status version") == 0;
        expect(stops == (op_row(opcode)->effect == EFFECT_UNKNOWN), opcode, "the table and the model disagree");
    }
    assert_int_equal(op_row(UINT16_MAX)->effect, EFFECT_UNKNOWN);
    bench_deinit(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_rows_are_consistent),
        cmocka_unit_test(test_exactly_the_ops_with_a_row_run),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
