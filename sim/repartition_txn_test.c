/* repartition_txn_test.c - transactions that are begun before their table changes its strategy, and executed after.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/console_test_util.h"

static void begin(struct desk *d)
{
    desk_init(d, 1, 1);
    desk_expect(d, 0, "TABLE CREATE t\r\nTABLE USE t", "OK");
}

static void to_range(struct desk *d)
{
    desk_expect(d, 1, "TABLE REPARTITION t PARTITIONING range TOGETHER until:}", "OK");
    desk_run(d, 10);
    assert_true(place_ordered(catalog_table_named(cluster_catalog(d->g.c), BYTES_LIT("t"))->is.by));
}

static void test_keys_that_stay_together(void **state)
{
    struct desk d;
    begin(&d);
    desk_expect(&d, 0, "MULTI\r\nINCR {k}a", "QUEUED");
    to_range(&d);
    desk_expect(&d, 0, "INCR {k}b\r\nEXEC", "1 1");
    rig_deinit(&d.g);
}

static void test_keys_that_come_apart(void **state)
{
    struct desk d;
    begin(&d);
    desk_expect(&d, 0, "MULTI\r\nINCR a{k}", "QUEUED");
    desk_expect(&d, 0, "INCR b{k}", "QUEUED");
    to_range(&d);
    desk_expect(&d, 0, "EXEC", "CROSSSLOT");
    desk_expect(&d, 0, "DBSIZE", "0");
    rig_deinit(&d.g);
}

/* The first WATCH says which partitions the versions are of. */
static void test_watch_before_and_after(void **state)
{
    struct desk d;
    begin(&d);
    desk_expect(&d, 0, "WATCH {k}a", "OK");
    to_range(&d);
    desk_expect(&d, 0, "WATCH {k}b", "OK");
    desk_expect(&d, 0, "MULTI\r\nINCR {k}a", "QUEUED");
    desk_expect(&d, 0, "EXEC\r\nEXISTS {k}a", "0");
    assert_null(strstr(d.at[0].replies[0], "CROSSSLOT"));
    rig_deinit(&d.g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_keys_that_stay_together),
                                       cmocka_unit_test(test_keys_that_come_apart),
                                       cmocka_unit_test(test_watch_before_and_after)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
