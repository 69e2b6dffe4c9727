/* multi_hints_test.c - which key is looked after next, and when it is done.
 * SPDX-License-Identifier: Apache-2.0 */
#include "router/multi/multi_hints.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void test_order(void **state)
{
    struct multi_hints h;
    hints_init(&h);
    assert_int_equal(hints_next_ns(&h), UINT64_MAX);
    hints_note(&h, 1, BYTES_LIT("a"), 100);
    hints_note(&h, 1, BYTES_LIT("b"), 200);
    assert_int_equal(hints_next_ns(&h), 100 + HINTS_AGAIN_NS);
    hints_note(&h, 1, BYTES_LIT("a"), 250); /* that puts nothing off */
    assert_null(hints_due(&h, 99 + HINTS_AGAIN_NS));
    const struct multi_hint *a = hints_due(&h, 100 + HINTS_AGAIN_NS);
    assert_true(a != NULL && bytes_equal(buf_view(&a->key), BYTES_LIT("a")));
    uint64_t id = a->id, number = a->number;
    assert_null(hints_due(&h, 100 + HINTS_AGAIN_NS)); /* it is looked after; b is not due */
    hints_note(&h, 1, BYTES_LIT("a"), 300);           /* something more is missing meanwhile */
    hints_done(&h, id, number);
    assert_int_equal(h.by_id.count, 2);
    hints_done(&h, id, number + 1);
    assert_int_equal(h.by_id.count, 1);
    assert_int_equal(h.done, 1);
    assert_null(hints_due(&h, 200 + HINTS_NS)); /* too old */
    assert_int_equal(h.dropped, 1);
    hints_deinit(&h);
}

static void test_bounds(void **state)
{
    struct multi_hints h;
    hints_init(&h);
    for (uint64_t i = 0; i < HINTS_MAX + 10; i++) hints_note(&h, 1, bytes_of(&i, sizeof i), 0);
    assert_int_equal(h.by_id.count, HINTS_MAX);
    assert_int_equal(h.dropped, 10);
    hints_deinit(&h);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_order), cmocka_unit_test(test_bounds)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
