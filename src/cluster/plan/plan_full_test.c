/* plan_full_test.c - when a table is full, and when no more.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/mem.h"
#include "cluster/plan/plan_full.h"
#include "cluster/plan/plan_test_util.h"
#include "table/place.h"

enum { TABLE = 7, PARTITIONS = 2 };

/* A table of two partitions, the second of which may have no leader. */
static void test_limits(void **state)
{
    static const struct {
        uint64_t keys_max, bytes_max, keys[PARTITIONS], bytes;
        bool second_led;
        uint8_t was, becomes;
    } rows[] = {
        {0, 0, {1000, 1000}, 1000, true, 0, 0},
        {100, 0, {50, 49}, 0, true, 0, 0},
        {100, 0, {50, 50}, 0, true, 0, FULL_KEYS},
        {100, 0, {101, 0}, 0, false, 0, FULL_KEYS}, /* what is known is enough */
        {100, 0, {50, 47}, 0, true, FULL_KEYS, FULL_KEYS},
        {100, 0, {50, 46}, 0, true, FULL_KEYS, 0},
        {100, 0, {50, 0}, 0, false, FULL_KEYS, FULL_KEYS}, /* nobody knows */
        {1, 0, {0, 0}, 0, true, FULL_KEYS, 0},
        {0, 0, {1000, 1000}, 0, true, FULL_KEYS | FULL_BYTES, 0}, /* the limits were taken away */
        {0, 4096, {9, 9}, 2048, true, 0, FULL_BYTES},
        {10, 4096, {9, 9}, 2047, true, 0, FULL_KEYS},
        {10, 4096, {9, 9}, 2048, true, FULL_KEYS, FULL_KEYS | FULL_BYTES},
    };
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        struct catalog *c = catalog_new();
        struct catalog_partition parts[PARTITIONS] = {0};
        struct plan_report reports[PARTITIONS] = {0};
        struct map map = {0};
        struct leads heard;
        struct plan_full out[2];
        leads_init(&heard, 0, false);
        c->table_count = 1;
        c->tables = mem_zalloc(sizeof *c->tables);
        c->tables[0] = (struct catalog_table){
            .id = TABLE,
            .rows = TABLE,
            .full = rows[i].was,
            .is = {.name = "t", .replicas = 3, .keys_max = rows[i].keys_max, .bytes_max = rows[i].bytes_max}};
        for (uint32_t k = 0; k < PARTITIONS; k++) {
            parts[k] = (struct catalog_partition){.id = k + 1,
                                                  .epoch = 1,
                                                  .table = TABLE,
                                                  .lo.slot = (uint16_t)(1000 * k),
                                                  .hi.slot = (uint16_t)(1000 * (k + 1)),
                                                  .count = 1,
                                                  .replicas = {{.replica_id = k + 1, .store = 1, .roles = RAFT_VOTER}}};
            reports[k] = (struct plan_report){.partition_id = k + 1,
                                              .term = 1,
                                              .leader = 1,
                                              .config = {.count = 1, .members = {{k + 1, 1, RAFT_VOTER}}},
                                              .hi = parts[k].hi,
                                              .keys = rows[i].keys[k],
                                              .bytes = rows[i].bytes};
            if (k == 0 || rows[i].second_led) map_set(&map, k + 1, &reports[k]);
        }
        put_partitions(c, parts, PARTITIONS);
        hear_all(&heard, &map);
        struct plan_input in = {.catalog = c, .reports = &heard};
        size_t n = plan_full(&in, out, ARRAY_COUNT(out));
        if (n != (rows[i].was != rows[i].becomes) ||
            (n == 1 && (out[0].table != TABLE || out[0].full != rows[i].becomes)))
            fail_msg("row %zu: %zu changes, to %u", i, n, n != 0 ? out[0].full : rows[i].was);
        leads_deinit(&heard);
        map_deinit(&map);
        catalog_unref(c);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_limits)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
