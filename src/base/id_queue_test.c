/* id_queue_test.c - order, duplicates and memory of an id queue.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/id_queue.h"

static void test_round_robin(void **state)
{
    enum { IDS = 37 };
    struct id_queue q = {0};
    for (uint64_t id = 0; id < IDS; id++) id_queue_push(&q, id);
    for (uint64_t i = 0; i < 100 * (uint64_t)IDS; i++) {
        id_queue_push(&q, 7 * i % IDS); /* queued already */
        assert_int_equal(id_queue_pop(&q), i % IDS);
        id_queue_push(&q, i % IDS);
        assert_in_range(q.ids.n / 8, IDS, 2 * IDS);
    }
    for (uint64_t id = 0; id < IDS; id++) assert_int_equal(id_queue_pop(&q), id);
    assert_int_equal(id_queue_count(&q), 0);
    assert_null(q.ids.p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_round_robin)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
