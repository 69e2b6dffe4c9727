/* plan_tenant_test.c - tenants that are assigned get partitions of their own, in few rounds, and keep them.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/hash.h"
#include "base/mem.h"
#include "cluster/control/leads.h"
#include "cluster/plan/plan_merge.h"
#include "table/tenant.h"

enum { TABLE = 2, TENANTS = 200 };

static const struct partitioner by = {DIRECTORY_UNTIL, ':'};

struct test {
    struct catalog *catalog;
    struct leads heard;
    struct plan_input in;
};

static enum plan_health health(void *ctx, uint64_t node_id) { return PLAN_ALIVE; }

static int by_name(const void *a, const void *b)
{
    return point_compare(&((const struct catalog_tenant *)a)->lo, &((const struct catalog_tenant *)b)->lo);
}

/* The partition is as the catalog says, and its leader reports that. */
static void put(struct test *t, const struct catalog_partition *p)
{
    struct plan_report r = {.partition_id = p->id, .leader = store_addr(1, 0), .hi = p->hi};
    catalog_wanted(p, &r.config);
    leads_put(&t->heard, &r);
    struct catalog_partition made = *p;
    made.first_hi = p->hi;
    catalog_set_partition(t->catalog, &made);
}

static void assign(struct test *t, const char *name, bool assigned)
{
    struct catalog_tenant tenant = {.epoch = 5, .table = TABLE, .assigned = assigned};
    assert_int_equal(tenant_named(by, bytes_str(name), &tenant.lo, NULL), ST_OK);
    struct catalog_tenants *all = t->catalog->tenants;
    size_t i = 0;
    while (i < all->count && !point_equal(&all->items[i].lo, &tenant.lo)) i++;
    all->count += i == all->count;
    all->items[i] = tenant;
    qsort(all->items, all->count, sizeof *all->items, by_name);
    mem_free(t->catalog->places); /* as whoever changes them does */
    t->catalog->places = NULL;
}

static int setup(void **state)
{
    struct test *t = mem_zalloc(sizeof *t);
    struct catalog_table table = {.id = TABLE, .rows = TABLE, .is = {.name = "t", .partitions = 1, .replicas = 1}};
    struct catalog_partition p = {.id = 1, .epoch = 1, .table = TABLE, .count = 1};
    table.is.by = by;
    place_all(by, &p.lo, &p.hi);
    p.replicas[0] = (struct catalog_replica){.replica_id = 1, .store = store_addr(1, 0), .roles = RAFT_VOTER};
    leads_init(&t->heard, 1, false);
    t->catalog = catalog_new();
    t->catalog->next_partition = 2;
    t->catalog->tables = mem_copy(&table, sizeof table);
    t->catalog->table_count = 1;
    t->catalog->tenants->items = mem_zalloc(TENANTS * sizeof *t->catalog->tenants->items);
    t->catalog->tenants->cap = TENANTS;
    put(t, &p);
    t->in = (struct plan_input){.catalog = t->catalog, .reports = &t->heard, .health = health, .ctx = t};
    *state = t;
    return 0;
}

static int teardown(void **state)
{
    struct test *t = *state;
    leads_deinit(&t->heard);
    catalog_unref(t->catalog);
    mem_free(t);
    return 0;
}

/* Every split that is planned happens. Returns how many rounds it took until none was. */
static unsigned split_all(struct test *t)
{
    struct plan_step steps[64];
    for (unsigned rounds = 0;; rounds++) {
        size_t n = plan_tenants(&t->in, steps, ARRAY_COUNT(steps));
        if (n == 0) return rounds;
        for (size_t i = 0; i < n; i++) {
            struct catalog_partition left, right;
            assert_true(catalog_partition(t->catalog, steps[i].partition_id, &left));
            right = left;
            right.id = t->catalog->next_partition++;
            left.hi = right.lo = steps[i].at;
            put(t, &left);
            put(t, &right);
        }
    }
}

static void test_splits(void **state)
{
    struct test *t = *state;
    struct rng rng;
    char name[16];
    rng_init(&rng, 7);
    for (unsigned i = 0; i < TENANTS; i++) {
        snprintf(name, sizeof name, "t%llu", (unsigned long long)rng_below(&rng, 100000));
        assign(t, name, !rng_chance(&rng, 10));
    }
    catalog_index(t->catalog); /* it has to follow what is split */
    unsigned rounds = split_all(t);
    assert_in_range(rounds, 1, 25); /* 400 borders, at most 32 at once */
    size_t own = 0;
    for (size_t i = 0; i < t->catalog->tenants->count; i++) {
        const struct catalog_tenant *tenant = &t->catalog->tenants->items[i];
        size_t n = catalog_tenant_partitions(t->catalog, tenant);
        assert_int_equal(n, tenant->assigned);
        own += n;
    }
    assert_in_range(catalog_count(t->catalog), own + 1, 2 * own + 1);

    /* By its index the catalog finds what it finds without, and so does a copy. */
    struct catalog *copy = catalog_copy(t->catalog);
    size_t by_index = 0;
    for (unsigned i = 0; i < 5000; i++) {
        struct point at;
        struct catalog_partition p;
        uint64_t id, gained;
        snprintf(name, sizeof name, "t%llu:x", (unsigned long long)rng_below(&rng, 100000));
        if (rng_chance(&rng, 2)) at = t->catalog->tenants->items[rng_below(&rng, t->catalog->tenants->count)].lo;
        else place_of(by, bytes_str(name), &at);
        by_index += catalog_tenant_route(copy, TABLE, &at, &id, &gained);
        assert_true(catalog_route(copy, TABLE, &at, &id, &gained) && catalog_partition_of(copy, TABLE, &at, &p));
        assert_int_equal(id, p.id);
    }
    assert_in_range(by_index, 2000, 3000);
    catalog_unref(copy);

    /* None of them is merged with another, small as they are; once a tenant is unassigned, it may be. */
    struct plan_pair pairs[4];
    struct plan_bounds bounds = {.keys = 1000};
    assert_int_equal(plan_merges(&t->in, &bounds, pairs, ARRAY_COUNT(pairs)), 0);
    for (size_t i = 0; i < t->catalog->tenants->count; i++) t->catalog->tenants->items[i].assigned = i != 5 && i != 6;
    split_all(t);
    assert_in_range(plan_merges(&t->in, &bounds, pairs, ARRAY_COUNT(pairs)), 1, 3);
}

/* A tenant that was split inside keeps that; its partitions are its own together. */
static void test_large_tenant(void **state)
{
    struct test *t = *state;
    struct plan_step step;
    struct catalog_partition left, right;
    uint64_t id, gained;
    assert_true(catalog_nth(t->catalog, 0, &left));
    right = left;
    left.hi = right.lo = (struct point){SLOT_ORDERED, 6, "acme:m"};
    right.id = t->catalog->next_partition++;
    put(t, &left);
    put(t, &right);
    assign(t, "acme", true);
    catalog_index(t->catalog);
    assert_int_equal(split_all(t), 1);
    assert_int_equal(catalog_count(t->catalog), 4);
    assert_int_equal(catalog_tenant_partitions(t->catalog, &t->catalog->tenants->items[0]), 2);
    assert_false(catalog_tenant_route(t->catalog, TABLE, &left.hi, &id, &gained)); /* the map knows */

    /* Whatever is being done goes first. */
    assert_true(catalog_nth(t->catalog, 1, &left));
    left.split = (struct catalog_split){.at = {SLOT_ORDERED, 6, "acme:c"}, .child_id = 9};
    put(t, &left);
    assign(t, "acme", false);
    assign(t, "b", true);
    assert_true(catalog_nth(t->catalog, 3, &right));
    right.merge.with = 9;
    put(t, &right);
    assert_int_equal(plan_tenants(&t->in, &step, 1), 0);
    right.merge.with = 0;
    put(t, &right);
    assert_int_equal(plan_tenants(&t->in, &step, 1), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test_setup_teardown(test_splits, setup, teardown),
                                       cmocka_unit_test_setup_teardown(test_large_tenant, setup, teardown)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
