/* dealt_test.c - a round-robin table whose partitions are split and merged: entries stay even, and a scan goes on.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "model/kv/stream/kv_build_stream.h"
#include "sim/scenario/console_test_util.h"

static const struct catalog_table *the_table(struct desk *d)
{
    return catalog_table_named(cluster_catalog(d->g.c), PROJECT_DEFAULT, BYTES_LIT("log"));
}

static uint64_t partition_at(struct desk *d, uint32_t slot)
{
    struct catalog_partition p;
    struct point at = point_of_slot(slot);
    assert_true(catalog_partition_of(cluster_catalog(d->g.c), the_table(d)->rows, &at, &p));
    return p.id;
}

static void settle(struct desk *d, size_t partitions)
{
    desk_run(d, 10);
    assert_int_equal(catalog_count_of(cluster_catalog(d->g.c), the_table(d)->rows), partitions);
}

static void begin(struct desk *d)
{
    desk_init(d, 1, 1);
    desk_expect(d, 0, "TABLE CREATE log partitioning round-robin partitions 2\r\nTABLE USE log", "OK");
    settle(d, 2);
}

/* Adds 480 entries, keeping 240. Each of the partitions that begin at these slots has to take the same number, and XTRIM has to
 * leave exactly the newest 240. */
static void assert_even(struct desk *d, const char *key, const uint32_t *slots, size_t count)
{
    enum { ENTRIES = 480, KEPT = 240 };
    unsigned taken[4] = {0};
    char command[100], oldest[48] = "";
    for (unsigned i = 0; i < ENTRIES; i++) {
        snprintf(command, sizeof command, "XADD %s MAXLEN %d * f v", key, KEPT);
        const char *id = console_ask(&d->at[0], command, 1);
        assert_non_null(strchr(id, '-'));
        if (i == ENTRIES - KEPT) snprintf(oldest, sizeof oldest, "%s", id);
        uint32_t place = strtoull(strchr(id, '-') + 1, NULL, 10) & KV_PLACE_MASK;
        for (size_t k = 0; k < count; k++)
            taken[k] += partition_at(d, dealt_slot(the_table(d)->is.by, place)) == partition_at(d, slots[k]);
    }
    for (size_t k = 0; k < count; k++) assert_int_equal(taken[k], ENTRIES / count);
    snprintf(command, sizeof command, "XTRIM %s MAXLEN %d\r\nXLEN %s", key, KEPT, key);
    desk_expect(d, 0, command, "240");
    snprintf(command, sizeof command, "XTRIM %s MINID %s\r\nXLEN %s", key, oldest, key);
    desk_expect(d, 0, command, "240");
}

static void test_even_after_splits_and_merges(void **state)
{
    struct desk d;
    begin(&d);
    assert_even(&d, "a", (uint32_t[]){0, 8192}, 2);
    assert_true(admin_split_at(d.g.c, partition_at(&d, 0), 2048)); /* 2, 6 and 8 places */
    settle(&d, 3);
    assert_even(&d, "b", (uint32_t[]){0, 2048, 8192}, 3);
    assert_true(admin_split_at(d.g.c, partition_at(&d, 0), 2000)); /* a partition without a place has no turn */
    settle(&d, 4);
    assert_even(&d, "c", (uint32_t[]){0, 2048, 8192}, 3);
    assert_true(admin_merge_at(d.g.c, partition_at(&d, 2048), true)); /* 2 and 14 */
    settle(&d, 3);
    assert_even(&d, "d", (uint32_t[]){0, 2048}, 2);
    rig_deinit(&d.g);
}

enum { LONG_KEPT = 200, LONG_ENTRIES = 1800 };

/* Three nodes add to a stream with MAXLEN while its partitions are split and merged. Its newest entries are always there, and it stays
 * short. */
static void test_maxlen_keeps_the_newest(void **state)
{
    static char ids[LONG_ENTRIES][48];
    struct desk d;
    char command[100];
    unsigned long lengths = 0, looks = 0;
    begin(&d);
    for (unsigned node = 1; node < NODES; node++) desk_expect(&d, node, "TABLE USE log", "OK");
    for (unsigned i = 0; i < LONG_ENTRIES; i++) {
        if (i == 400) {
            assert_true(admin_split_at(d.g.c, partition_at(&d, 0), 1024)); /* 1, 7 and 8 places */
            settle(&d, 3);
        } else if (i == 1100) {
            assert_true(admin_merge_at(d.g.c, partition_at(&d, 0), true));
            settle(&d, 2);
        }
        world_run(d.g.w, 2 * NS_PER_MS); /* so ids rise in the order of the XADDs */
        snprintf(command, sizeof command, "XADD s MAXLEN ~ %d * f v", LONG_KEPT);
        snprintf(ids[i], sizeof ids[i], "%s", console_ask(&d.at[i % NODES], command, 1));
        if (i < LONG_KEPT) continue;
        const char *oldest =
            ids[i + 1 - LONG_KEPT]; /* each entry is looked for at the last moment when it has to be there */
        snprintf(command, sizeof command, "XRANGE s %.40s + COUNT 1\r\nXLEN s", oldest);
        lengths += strtoul(console_ask(&d.at[0], command, 2), NULL, 10);
        looks++;
        snprintf(command, sizeof command, "%.40s f v", oldest);
        assert_string_equal(d.at[0].replies[0], command);
    }
    assert_in_range(lengths / looks, LONG_KEPT, LONG_KEPT + 300);
    rig_deinit(&d.g);
}

static void test_scan_across_a_split(void **state)
{
    enum { KEYS = 30 };
    struct desk d;
    unsigned seen[KEYS] = {0}, pages = 0;
    unsigned long long cursor = 0;
    char command[100], *rest;
    begin(&d);
    for (unsigned k = 0; k < KEYS; k++) {
        snprintf(command, sizeof command, "XADD k%u * f v", k);
        for (unsigned i = 0; i <= k; i++) desk_expect(&d, 0, command, "1");
    }
    do {
        if (++pages == 3) {
            assert_true(admin_split_at(d.g.c, partition_at(&d, 0), 3000));
            settle(&d, 3);
        }
        snprintf(command, sizeof command, "SCAN %llu COUNT 3", cursor);
        cursor = strtoull(console_ask(&d.at[0], command, 1), &rest, 10);
        while ((rest = strchr(rest, 'k')) != NULL) seen[strtoul(rest + 1, &rest, 10)]++;
    } while (cursor != 0);
    assert_true(pages > 3);
    for (unsigned k = 0; k < KEYS; k++) assert_int_equal(seen[k], 1);
    rig_deinit(&d.g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_even_after_splits_and_merges),
                                       cmocka_unit_test(test_maxlen_keeps_the_newest),
                                       cmocka_unit_test(test_scan_across_a_split)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
