/* btree_test.c - the B+ tree against a sorted array.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdlib.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/status.h"
#include "store/engine/btree.h"

enum { ITEMS = 30000, KEY_MAX = 64 }; /* three levels of inner nodes when they come in order */

struct item {
    uint8_t key[KEY_MAX];
    size_t n;
    bool inserted;
};

struct bed {
    struct btree tree;
    struct item items[ITEMS]; /* sorted, without duplicates */
    size_t count;
    struct buf blocks; /* pointers, to be freed */
    size_t bytes, comparisons;
};

static int order(const void *a, const void *b)
{
    const struct item *x = a, *y = b;
    return bytes_compare(bytes_of(x->key, x->n), bytes_of(y->key, y->n));
}

static int compare(void *ctx, const void *a, const void *b)
{
    ((struct bed *)ctx)->comparisons++;
    return order(a, b);
}

/* Misaligned, and without a spare byte behind it. */
static void *allocate(void *ctx, size_t size)
{
    struct bed *b = ctx;
    size_t skew = b->blocks.n / sizeof(char *) % 8;
    char *p = mem_alloc(skew + size);
    buf_put(&b->blocks, &p, sizeof p);
    b->bytes += size;
    return p + skew;
}

static struct btree_key key_of(const struct item *x) { return (struct btree_key){x, x->key, x->n}; }
static struct btree_key key_of_item(void *ctx, const void *item) { return key_of(item); }

static struct bed *empty_bed(void)
{
    struct bed *b = mem_zalloc(sizeof *b);
    b->tree = (struct btree){.key_of = key_of_item, .compare = compare, .allocate = allocate, .ctx = b};
    return b;
}

/* Keys of few different bytes, zero among them: many are prefixes of others, or equal to them once padded. With `stride`, only
 * one byte in so many varies, so that nodes skip long stretches and windows are often equal. */
static struct bed *bed_new(struct rng *rng, size_t shared, size_t stride)
{
    static const uint8_t alphabet[] = {0, 1, 0x80, 0xff};
    struct bed *b = empty_bed();
    for (struct item *x = b->items; x < b->items + ITEMS; x++) {
        x->n = shared + rng_below(rng, KEY_MAX - shared + 1);
        for (size_t i = shared; i < x->n; i += stride) x->key[i] = alphabet[rng_below(rng, sizeof alphabet)];
    }
    qsort(b->items, ITEMS, sizeof *b->items, order);
    for (size_t i = 0; i < ITEMS; i++)
        if (b->count == 0 || order(&b->items[b->count - 1], &b->items[i]) != 0) b->items[b->count++] = b->items[i];
    return b;
}

static void bed_free(struct bed *b)
{
    for (size_t i = 0; i < b->blocks.n / sizeof(char *); i++) mem_free(((char **)b->blocks.p)[i]);
    buf_deinit(&b->blocks);
    mem_free(b);
}

/* What is read from item `at` (-1 or count: without a key) is the inserted items next to it, none left out. */
static void check_read(const struct bed *b, ptrdiff_t at, enum btree_from from)
{
    const void *got[BTREE_FANOUT];
    ptrdiff_t end = (ptrdiff_t)b->count, step = from == BTREE_AT_OR_ABOVE || from == BTREE_ABOVE ? 1 : -1;
    bool keyed = at >= 0 && at < end;
    struct btree_key key = keyed ? key_of(&b->items[at]) : (struct btree_key){0};
    size_t count = btree_read(&b->tree, keyed ? &key : NULL, from, got), seen = 0;
    if (from == BTREE_ABOVE || from == BTREE_BELOW) at += step;
    for (; at >= 0 && at < end && seen < MAX(count, (size_t)1); at += step) {
        if (!b->items[at].inserted) continue;
        assert_int_not_equal(count, 0);
        assert_ptr_equal(got[step > 0 ? seen : count - 1 - seen], &b->items[at]);
        seen++;
    }
    assert_int_equal(seen, count);
}

static void check_all(const struct bed *b, size_t stride)
{
    check_read(b, -1, BTREE_ABOVE);
    check_read(b, (ptrdiff_t)b->count, BTREE_BELOW);
    for (size_t i = 0; i < b->count; i += stride)
        for (enum btree_from from = BTREE_AT_OR_ABOVE; from <= BTREE_BELOW; from++) check_read(b, (ptrdiff_t)i, from);
}

enum arrival { RISING, FALLING, SHUFFLED };

static void fill_and_check(enum arrival arrival, size_t shared, size_t stride)
{
    struct rng rng;
    rng_init(&rng, arrival * 100 + shared);
    struct bed *b = bed_new(&rng, shared, stride);
    size_t *turns = mem_alloc(b->count * sizeof *turns);
    for (size_t i = 0; i < b->count; i++) {
        size_t other = arrival == SHUFFLED ? rng_below(&rng, i + 1) : i;
        if (other != i) turns[i] = turns[other];
        turns[other] = arrival == FALLING ? b->count - 1 - i : i;
    }
    for (size_t i = 0; i < b->count; i++) {
        if (i <= BTREE_FANOUT + 1) check_all(b, 3001);
        if (i == b->count / 2) check_all(b, arrival == SHUFFLED ? 1 : 101); /* keys that are not there, too */
        b->items[turns[i]].inserted = true;
        btree_insert(&b->tree, key_of(&b->items[turns[i]]));
    }
    check_all(b, 1);
    assert_true(b->tree.height >= 2);
    assert_in_range(b->bytes / b->count, 25, 56);
    mem_free(turns);
    bed_free(b);
}

static void test_any_order_of_arrival(void **state)
{
    for (enum arrival a = RISING; a <= SHUFFLED; a++) fill_and_check(a, 0, 1);
}

static void test_keys_with_long_common_parts(void **state)
{
    for (enum arrival a = RISING; a <= SHUFFLED; a++) {
        fill_and_check(a, 16, 1);
        fill_and_check(a, 3, 6);
    }
}

/* Each row has a rising key, and entries in three indexes: at random places, and at the ends of few lists and of many. */
static void test_a_put_of_sql_makes_under_two_full_comparisons(void **state)
{
    static const uint64_t values[] = {1, UINT32_MAX, 10, 500};
    struct bed *b = empty_bed();
    struct rng rng;
    rng_init(&rng, 1);
    for (size_t i = 0; i < ITEMS; i++) {
        struct item *x = &b->items[i];
        size_t storage = i % ARRAY_COUNT(values);
        x->key[12] = (uint8_t)storage;
        put_be64(x->key + 13, rng_below(&rng, values[storage]));
        put_be64(x->key + 21, i / ARRAY_COUNT(values));
        x->n = 31;
        btree_insert(&b->tree, key_of(x));
    }
    assert_in_range(b->comparisons, 0, 2 * ITEMS);
    bed_free(b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_any_order_of_arrival),
                                       cmocka_unit_test(test_keys_with_long_common_parts),
                                       cmocka_unit_test(test_a_put_of_sql_makes_under_two_full_comparisons)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
