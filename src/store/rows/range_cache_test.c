/* range_cache_test.c - the cache of scanned ranges, against an array of all rows.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/status.h"
#include "env/latch.h"
#include "store/rows/range_cache.h"

enum { KEYS = 600, VALUE_MAX = 2100 };

/* Key i is the two bytes of i / 2, and for an odd i a zero byte more: so some keys have nothing between them. */
struct key {
    uint8_t bytes[3];
    size_t n;
};

struct table {
    struct range_cache *cache;
    struct key keys[KEYS + 1];
    size_t sizes[KEYS]; /* of the values, plus one; 0: absent */
    uint8_t fillers[KEYS];
    unsigned misses;
};

static struct bytes key_of(const struct table *t, unsigned i) { return bytes_of(t->keys[i].bytes, t->keys[i].n); }

static struct bytes value_of(const struct table *t, unsigned i)
{
    static uint8_t value[VALUE_MAX];
    memset(value, t->fillers[i], t->sizes[i] - 1);
    return bytes_of(value, t->sizes[i] - 1);
}

static struct table *table_new(uint64_t bytes_max)
{
    struct table *t = mem_zalloc(sizeof *t);
    t->cache = range_cache_new(bytes_max);
    for (unsigned i = 0; i <= KEYS; i++) {
        put_be16(t->keys[i].bytes, (uint16_t)(i / 2));
        t->keys[i].n = 2 + i % 2;
    }
    return t;
}

static void table_free(struct table *t)
{
    range_cache_free(t->cache);
    mem_free(t);
}

static void put(struct table *t, unsigned i, size_t size)
{
    t->sizes[i] = size + 1;
    t->fillers[i]++;
    struct bytes value = value_of(t, i);
    range_cache_write(t->cache, key_of(t, i), &value);
}

static void erase(struct table *t, unsigned i)
{
    t->sizes[i] = 0;
    range_cache_write(t->cache, key_of(t, i), NULL);
}

struct scan {
    const struct table *table;
    unsigned lo, hi; /* the keys that it has not passed */
    bool reverse;
    unsigned rows_left;
};

static bool next_row(struct scan *s, unsigned *out)
{
    while (s->lo < s->hi) {
        *out = s->reverse ? --s->hi : s->lo++;
        if (s->table->sizes[*out] != 0) return true;
    }
    return false;
}

static bool check_row(void *ctx, struct bytes key, struct bytes value)
{
    struct scan *s = ctx;
    unsigned i = 0;
    assert_true(s->rows_left != 0 && next_row(s, &i));
    assert_true(bytes_equal(key, key_of(s->table, i)));
    assert_true(bytes_equal(value, value_of(s->table, i)));
    return --s->rows_left != 0;
}

static bool is_within(struct key_range range, struct bytes key)
{
    return bytes_compare(range.lo, key) <= 0 && bytes_compare(key, range.hi) < 0;
}

/* As rows_scan does it, with the array for an engine. */
static void scan(struct table *t, unsigned lo, unsigned hi, bool reverse, unsigned rows)
{
    struct scan s = {t, lo, hi, reverse, rows}, engine = s;
    struct key_range rest = {key_of(t, lo), key_of(t, hi)};
    unsigned i;
    if (!range_cache_scan(t->cache, &rest, reverse, check_row, &s)) {
        bool stopped = false;
        t->misses++;
        while (!stopped && next_row(&engine, &i)) {
            if (!is_within(rest, key_of(t, i))) continue;
            range_cache_fill_row(t->cache, key_of(t, i), value_of(t, i));
            if (s.rows_left != 0) check_row(&s, key_of(t, i), value_of(t, i));
            stopped = s.rows_left == 0 && !range_cache_reads_ahead(t->cache);
        }
        range_cache_fill_end(t->cache, !stopped);
    }
    assert_true(s.rows_left == 0 || !next_row(&s, &i));
}

static void random_step(struct table *t, struct rng *rng)
{
    unsigned i = (unsigned)rng_below(rng, KEYS);
    unsigned end = (unsigned)rng_between(rng, i + 1, rng_chance(rng, 4) ? KEYS : MIN(i + 30, KEYS));
    switch (rng_below(rng, 8)) {
    case 0:
    case 1:
    case 2: put(t, i, rng_chance(rng, 200) ? VALUE_MAX : rng_below(rng, rng_chance(rng, 4) ? 1500 : 40)); break;
    case 3: erase(t, i); break;
    case 4:
        if (rng_chance(rng, 30)) range_cache_age(t->cache, false);
        if (!rng_chance(rng, 20)) break;
        for (unsigned k = i; k < end; k++) t->sizes[k] = rng_below(rng, 20);
        if (end == i + 1) range_cache_forget_row(t->cache, key_of(t, i));
        else
            range_cache_forget(t->cache, (struct key_range){key_of(t, i), end < KEYS ? key_of(t, end) : BYTES_LIT("")});
        break;
    default: scan(t, i, end, rng_chance(rng, 2), rng_chance(rng, 2) ? KEYS : 1 + (unsigned)rng_below(rng, 20));
    }
}

static void scans_agree_with_the_array(void **state)
{
    for (uint64_t seed = 1; seed <= 12; seed++) {
        uint64_t bytes_max = seed % 3 == 0 ? 20000 : 4 << 20;
        struct table *t = table_new(bytes_max);
        struct rng rng;
        rng_init(&rng, seed);
        for (unsigned n = 0; n < 8000; n++) {
            random_step(t, &rng);
            assert_true(range_cache_bytes(t->cache) <= bytes_max);
        }
        if (seed % 3 != 0) assert_in_range(t->misses, 1, 1500); /* of 3,000 scans */
        table_free(t);
    }
}

static void a_range_that_is_written_stays_cached(void **state)
{
    struct table *t = table_new(4 << 20);
    scan(t, 0, KEYS, false, KEYS);
    for (unsigned i = 0; i < KEYS; i++) {
        put(t, i * 7 % KEYS, 300);
        scan(t, 0, KEYS, i % 2 == 0, KEYS);
    }
    assert_int_equal(t->misses, 1);
    table_free(t);
}

static void the_head_of_a_queue_seldom_needs_the_engine(void **state)
{
    struct table *t = table_new(4 << 20);
    for (unsigned i = 0; i < KEYS; i++) put(t, i, 300);
    for (unsigned i = 0; i < KEYS; i++) {
        scan(t, 0, KEYS, false, 2);
        erase(t, i);
        assert_true(range_cache_bytes(t->cache) < 40000);
    }
    assert_true(t->misses < KEYS / 20);
    table_free(t);
}

static void what_nobody_reads_is_dropped(void **state)
{
    struct table *t = table_new(4 << 20);
    scan(t, 0, KEYS, false, KEYS);
    for (unsigned i = 0; i < KEYS; i++) put(t, i, 300);
    assert_true(range_cache_bytes(t->cache) < 20000);
    scan(t, 0, KEYS, false, KEYS);
    for (unsigned period = 0; period < 10; period++) {
        scan(t, 0, 2, false, KEYS);
        assert_false(range_cache_age(t->cache, false));
    }
    assert_int_equal(t->misses, 2);
    assert_in_range(range_cache_bytes(t->cache) - range_cache_idle_bytes(t->cache), 1, 20000);
    uint64_t idle_bytes = range_cache_idle_bytes(t->cache);
    struct latch *latch = latch_new(2);
    range_cache_share(t->cache, latch); /* a store begins to share whenever another shard first asks */
    for (uint64_t span = 1; span < 10000; span += 2) range_cache_mark_peeked(t->cache, span);
    assert_in_range(range_cache_idle_bytes(t->cache), 1, idle_bytes - 1);
    idle_bytes = range_cache_idle_bytes(t->cache);
    for (unsigned i = KEYS / 4; i < KEYS / 2; i++) put(t, i, 300);
    assert_in_range(range_cache_idle_bytes(t->cache), 1, idle_bytes - 1);
    assert_false(range_cache_drop_idle(t->cache));
    assert_int_equal(range_cache_idle_bytes(t->cache), 0);
    table_free(t);
    latch_free(latch);
}

static void a_span_that_is_only_written_is_dropped(void **state)
{
    struct table *t = table_new(4 << 20);
    scan(t, 0, 10, false, KEYS);
    scan(t, 100, 110, false, KEYS);
    for (unsigned i = 0; i < 40; i++) {
        put(t, 1, 10);
        put(t, 101, 10);
        if (i % 20 == 0) scan(t, 0, 10, false, KEYS);
    }
    for (unsigned i = 0; i < 100; i++) put(t, i % 10, 10);
    scan(t, 0, 10, false, KEYS);
    assert_int_equal(t->misses, 2);
    scan(t, 100, 110, false, KEYS);
    assert_int_equal(t->misses, 3);
    table_free(t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(scans_agree_with_the_array),
        cmocka_unit_test(a_range_that_is_written_stays_cached),
        cmocka_unit_test(the_head_of_a_queue_seldom_needs_the_engine),
        cmocka_unit_test(what_nobody_reads_is_dropped),
        cmocka_unit_test(a_span_that_is_only_written_is_dropped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
