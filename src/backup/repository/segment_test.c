/* segment_test.c - which second has a commit, and which seconds a gap takes away, from both sides of each bound.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "backup/repository/segment.h"

static void a_second_has_the_commits_up_to_its_beginning(void **state)
{
    assert_int_equal(second_with(second_begins(9) + 1), 10);
    assert_int_equal(second_with(second_begins(10)), 10);
    assert_int_equal(second_with(second_begins(10) + 1), 11);
}

static void a_gap_has_neither_of_its_ends(void **state)
{
    hlc_t time = second_begins(10);
    assert_true(gap_covers(&(struct table_gap){.after = time - 1, .until = time + 1}, 10));
    assert_false(gap_covers(&(struct table_gap){.after = time, .until = GAP_OPEN}, 10));
    assert_false(gap_covers(&(struct table_gap){.after = 0, .until = time}, 10));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_second_has_the_commits_up_to_its_beginning),
                                       cmocka_unit_test(a_gap_has_neither_of_its_ends)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
