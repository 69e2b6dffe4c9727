/* catalog_map_test.c - partitions in shared pages, compared with an array; and copies stay as they were.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/hash.h"
#include "base/mem.h"
#include "model/catalog/catalog.h"

enum { TABLES = 3, PLACES = 400, STEPS = 6000, COPIES = 5 };

/* The dumb way: who begins at a place of a table, and where he ends. */
struct array {
    struct {
        uint64_t id, epoch;
        uint32_t hi;
    } at[TABLES][PLACES];
};

static void put(struct catalog *c, struct array *a, uint32_t table, uint32_t lo, uint32_t hi, uint64_t id,
                uint64_t epoch)
{
    struct catalog_partition p = {
        .id = id, .epoch = epoch, .table = table, .lo = point_of_slot(lo), .hi = point_of_slot(hi), .gained = id * 3};
    p.first_hi = p.hi;
    catalog_set_partition(c, &p);
    for (uint32_t i = lo; i < hi; i++) a->at[table][i].id = 0; /* those that began there were merged */
    a->at[table][lo].id = id;
    a->at[table][lo].epoch = epoch;
    a->at[table][lo].hi = hi;
}

static void check(const struct catalog *c, const struct array *a, uint64_t since)
{
    struct catalog_partition p;
    struct catalog_at all = {0}, newer = {0};
    size_t count = 0;
    for (uint32_t t = 0; t < TABLES; t++) {
        struct catalog_at of = {0};
        size_t of_table = 0;
        for (uint32_t i = 0; i < PLACES; i++) {
            uint64_t id = a->at[t][i].id, found, gained;
            if (id == 0) continue;
            assert_true(catalog_each(c, &all, &p) && p.id == id && p.lo.slot == i && p.hi.slot == a->at[t][i].hi);
            assert_true(catalog_each_of(c, t, &of, &p) && p.id == id);
            assert_true(catalog_partition(c, id, &p) && p.table == t && p.lo.slot == i);
            struct point last = point_of_slot(a->at[t][i].hi - 1), behind = point_of_slot(a->at[t][i].hi);
            assert_true(catalog_route(c, t, &last, &found, &gained) && found == id && gained == 3 * id);
            if (catalog_route(c, t, &behind, &found, &gained)) assert_int_not_equal(found, id);
            if (a->at[t][i].epoch > since) assert_true(catalog_each_since(c, since, &newer, &p) && p.id == id);
            of_table++;
        }
        assert_false(catalog_each_of(c, t, &of, &p));
        assert_int_equal(catalog_count_of(c, t), of_table);
        count += of_table;
    }
    assert_false(catalog_each(c, &all, &p));
    assert_false(catalog_each_since(c, since, &newer, &p));
    assert_int_equal(catalog_count(c), count);
    assert_int_equal(c->map.unplaced, count);
}

/* Partitions are made, change, are split, merged and dropped. */
static void test_as_an_array(void **state)
{
    struct rng r;
    struct catalog *copies[COPIES] = {0}, *c = catalog_new();
    struct array *a = mem_zalloc((COPIES + 1) * sizeof *a);
    uint64_t next_id = 1;
    rng_init(&r, 7);
    for (uint64_t step = 1; step <= STEPS; step++) {
        uint32_t t = (uint32_t)rng_below(&r, TABLES), i = (uint32_t)rng_below(&r, PLACES);
        while (i > 0 && a->at[t][i].id == 0) i--;
        uint64_t id = a->at[t][i].id;
        uint32_t hi = id != 0 ? a->at[t][i].hi : PLACES;
        unsigned what = (unsigned)rng_below(&r, 100);
        if (id == 0) {
            put(c, a, t, 0, PLACES, next_id++, step);
        } else if (what < 55 && hi - i > 1) { /* the new one may be heard of first */
            uint32_t at = i + 1 + (uint32_t)rng_below(&r, hi - i - 1);
            if (what % 2 != 0) put(c, a, t, at, hi, next_id++, step);
            put(c, a, t, i, at, id, step);
            if (what % 2 == 0) put(c, a, t, at, hi, next_id++, step);
        } else if (what < 75 && hi < PLACES) {
            put(c, a, t, i, a->at[t][hi].hi, id, step);
        } else if (what == 99 && rng_chance(&r, 10)) { /* dropped */
            for (uint32_t k = 0; k < PLACES; k++) {
                if (a->at[t][k].id != 0) catalog_map_remove(&c->map, a->at[t][k].id);
                a->at[t][k].id = 0;
            }
        } else {
            put(c, a, t, i, hi, id, step);
        }
        if (step % 100 != 0) continue;
        check(c, a, step - rng_below(&r, 200) % step);
        size_t k = rng_below(&r, COPIES);
        if (copies[k] != NULL) check(copies[k], &a[1 + k], 0);
        catalog_unref(copies[k]);
        copies[k] = catalog_copy(c);
        a[1 + k] = a[0];
    }
    for (size_t k = 0; k < COPIES; k++) catalog_unref(copies[k]);
    catalog_unref(c);
    mem_free(a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_as_an_array)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
