/* lock_modes_test.c - the modes of tables' locks, against the table in PostgreSQL's manual.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "model/txn/lock_modes.h"

static void test_conflicts_are_those_of_postgresql(void **state)
{
    static const char *const manual[] = {".......X", "......XX", "....XXXX", "...XXXXX",
                                         "..XX.XXX", "..XXXXXX", ".XXXXXXX", "XXXXXXXX"};
    for (enum lock_mode a = TABLE_ACCESS_SHARE; a < LOCK_MODES; a++)
        for (enum lock_mode b = TABLE_ACCESS_SHARE; b < LOCK_MODES; b++)
            assert_int_equal(lock_modes_conflict(a, b), manual[a - TABLE_ACCESS_SHARE][b - TABLE_ACCESS_SHARE] == 'X');
}

static void test_a_join_conflicts_as_both_do(void **state)
{
    for (enum lock_mode a = TABLE_ACCESS_SHARE; a < LOCK_MODES; a++)
        for (enum lock_mode b = TABLE_ACCESS_SHARE; b < LOCK_MODES; b++)
            for (enum lock_mode other = TABLE_ACCESS_SHARE; other < LOCK_MODES; other++)
                assert_int_equal(lock_modes_conflict(table_lock_join(a, b), other),
                                 lock_modes_conflict(a, other) || lock_modes_conflict(b, other));
}

static void test_modes_of_rows_can_stand_in(void **state)
{
    for (enum lock_mode a = TABLE_ACCESS_SHARE; a < LOCK_MODES; a++)
        for (enum lock_mode b = TABLE_ACCESS_SHARE; b < LOCK_MODES; b++)
            assert_true(!lock_modes_conflict(a, b) || lock_modes_conflict(lock_row_mode(a), lock_row_mode(b)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_conflicts_are_those_of_postgresql),
                                       cmocka_unit_test(test_a_join_conflicts_as_both_do),
                                       cmocka_unit_test(test_modes_of_rows_can_stand_in)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
