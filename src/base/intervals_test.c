/* intervals_test.c - the interval tree against a plain array.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/hash.h"
#include "base/intervals.h"
#include "base/status.h"

struct bound {
    uint8_t p[3];
    size_t n;
};

struct item {
    struct bound lo, hi;
    struct interval *in; /* NULL: it is not in the set */
    bool offered;
};

static struct bytes view(const struct bound *b) { return bytes_of(b->p, b->n); }

/* Of few letters, so that many are equal or begin alike. */
static void draw(struct rng *rng, struct item *x)
{
    do {
        struct bound *both[] = {&x->lo, &x->hi};
        for (size_t i = 0; i < ARRAY_COUNT(both); i++) {
            both[i]->n = rng_below(rng, sizeof both[i]->p + 1);
            for (size_t k = 0; k < both[i]->n; k++) both[i]->p[k] = (uint8_t)rng_below(rng, 4);
        }
    } while (bytes_compare(view(&x->lo), view(&x->hi)) >= 0);
}

static bool note(void *ctx, void *item)
{
    struct item *x = item, **last = ctx;
    assert_false(x->offered);
    assert_true(*last == NULL || bytes_compare(view(&(*last)->lo), view(&x->lo)) <= 0);
    x->offered = true;
    *last = x;
    return false;
}

static bool is(void *wanted, void *item) { return item == wanted; }

static void test_finds_what_overlaps(void **state)
{
    struct item items[40] = {0}, query;
    struct intervals s = {0};
    struct rng rng;
    rng_init(&rng, 1);
    for (int round = 0; round < 20000; round++) {
        struct item *x = &items[rng_below(&rng, ARRAY_COUNT(items))], *last = NULL;
        intervals_remove(&s, x->in);
        draw(&rng, x);
        x->in = x->in == NULL ? intervals_add(&s, view(&x->lo), view(&x->hi), x) : NULL;
        draw(&rng, &query);
        assert_null(intervals_find(&s, view(&query.lo), view(&query.hi), note, &last));
        for (x = items; x < items + ARRAY_COUNT(items); x++) {
            bool overlaps = x->in != NULL && bytes_compare(view(&x->lo), view(&query.hi)) < 0 &&
                            bytes_compare(view(&query.lo), view(&x->hi)) < 0;
            assert_int_equal(x->offered, overlaps);
            assert_ptr_equal(intervals_find(&s, view(&query.lo), view(&query.hi), is, x), overlaps ? x : NULL);
            x->offered = false;
        }
    }
    for (size_t i = 0; i < ARRAY_COUNT(items); i++) intervals_remove(&s, items[i].in);
    assert_null(s.root);
}

/* A tree that was not balanced would be a list, and overflow the stack. */
static void test_many_in_their_order(void **state)
{
    enum { COUNT = 500000 };
    static struct interval *all[COUNT];
    struct intervals s = {0};
    struct buf b = {0};
    for (uint64_t i = 0; i <= COUNT; i++) buf_put_be64(&b, i);
    for (size_t i = 0; i < COUNT; i++)
        all[i] = intervals_add(&s, bytes_of(b.p + 8 * i, 8), bytes_of(b.p + 8 * i + 8, 8), &all[i]);
    for (size_t i = 0; i < COUNT; i++)
        assert_ptr_equal(intervals_find(&s, bytes_of(b.p + 8 * i, 8), bytes_of(b.p + 8 * i + 8, 8), is, &all[i]),
                         &all[i]);
    for (size_t i = 0; i < COUNT; i++) intervals_remove(&s, all[i]);
    buf_deinit(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_finds_what_overlaps),
                                       cmocka_unit_test(test_many_in_their_order)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
