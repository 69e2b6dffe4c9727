/* read_ahead_test.c - reading ahead spares misses, stays within its bounds, and changes no answer.
 * SPDX-License-Identifier: Apache-2.0 */
#include "store/rows/read_ahead.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "base/hash.h"
#include "store/read_pool.h"
#include "store/rows/rows_shared.h"
#include "store/test_env.h"

enum { READER = 1, KEYS = 20000, WINDOW = 4, SMALL = 40, LARGE = 3000, CACHE_BYTES = 64 << 20 };

static struct {
    struct test_env *env;
    struct engine *engine;
    struct read_pool *pool;
    struct rows *rows;
    struct latch *latch;
    struct rng rng;
    uint8_t keys[KEYS + 1][4];
    size_t sizes[KEYS]; /* of the values; 0: absent */
    uint32_t versions[KEYS];
    unsigned end; /* of the keys that may be read */
    unsigned steps, wrong_answers;
} now;

static struct bytes key_of(unsigned i) { return bytes_of(now.keys[i], sizeof now.keys[i]); }

static struct bytes value_of(unsigned i)
{
    static uint8_t value[LARGE];
    put_be32(value, i);
    put_be32(value + 4, now.versions[i]);
    return bytes_of(value, now.sizes[i]);
}

static struct bytes new_value(unsigned i, size_t size)
{
    now.sizes[i] = size;
    now.versions[i]++;
    return value_of(i);
}

static void flush(void) { assert_int_equal(rows_flush(now.rows, NULL), ST_OK); }
static unsigned any_key(void) { return (unsigned)rng_below(&now.rng, now.end - WINDOW); }

static void ingest(unsigned lo, unsigned hi)
{
    struct engine_batch *batch = engine_batch_new();
    flush();
    for (unsigned i = lo; i < hi; i++) engine_batch_put(batch, key_of(i), new_value(i, SMALL));
    assert_int_equal(engine_write(now.engine, batch, NULL), ST_OK);
    engine_batch_free(batch);
    rows_forget(now.rows, key_of(lo), key_of(hi));
}

static int set_up(void **state)
{
    struct engine_options options = {.cache_bytes = CACHE_BYTES, .write_buffer_bytes = CACHE_BYTES};
    memset(&now, 0, sizeof now);
    rng_init(&now.rng, 1);
    now.end = KEYS;
    now.env = test_env_new(1);
    now.pool = read_pool_new(&now.env->env, 1);
    assert_int_equal(engine_open(&now.env->env, "/data/engine", &options, &now.engine, NULL), ST_OK);
    now.rows = rows_new(&now.env->loop, now.engine, now.pool, CACHE_BYTES, CACHE_BYTES);
    now.latch = latch_new(2);
    rows_share(now.rows, now.latch);
    latch_start(now.latch, &now.env->loop);
    for (unsigned i = 0; i <= KEYS; i++) put_be32(now.keys[i], i);
    ingest(0, KEYS);
    return 0;
}

static int tear_down(void **state)
{
    latch_stop(now.latch);
    rows_free(now.rows);
    test_run_all(now.env);
    engine_close(now.engine);
    read_pool_free(now.pool);
    latch_free(now.latch);
    test_env_free(now.env);
    assert_int_equal(now.wrong_answers, 0);
    return 0;
}

static void check(unsigned i, enum status st, struct bytes value)
{
    now.wrong_answers += now.sizes[i] == 0 ? st != ST_NOT_FOUND : st != ST_OK || !bytes_equal(value, value_of(i));
}

static bool check_scanned(void *ctx, struct bytes key, struct bytes value)
{
    check(get_be32(key.p), ST_OK, value);
    --*(int *)ctx;
    return true;
}

static void owner_reads(unsigned i, bool as_range)
{
    read_ahead_begin_read(now.rows);
    if (as_range) {
        int left = 0;
        for (unsigned k = i; k < i + WINDOW; k++) left += now.sizes[k] != 0;
        assert_int_equal(rows_scan(now.rows, key_of(i), key_of(i + WINDOW), i % 2 == 0, check_scanned, &left), ST_OK);
        now.wrong_answers += left != 0;
    } else {
        struct bytes value = {0};
        enum status st = rows_get(now.rows, key_of(i), &value);
        check(i, st, value);
    }
    if (read_ahead_end_read(now.rows)) now.steps += read_ahead_after_miss(now.rows, key_of(0), key_of(now.end));
    test_tasks(now.env);
}

static bool reader_finds(unsigned i)
{
    struct bytes value = {0};
    latch_open(now.latch);
    assert_true(latch_enter(now.latch, READER));
    enum status st = rows_peek(now.rows, READER, key_of(i), true, &value);
    if (st != ST_NOT_READY) check(i, st, value);
    latch_leave(now.latch, READER);
    return st != ST_NOT_READY;
}

static void warm_one_half(bool as_range)
{
    struct rows_stats stats;
    unsigned found = 0;
    now.end = KEYS / 2;
    for (unsigned n = 0; n < now.end / 2; n++) owner_reads(any_key(), as_range);
    rows_stats(now.rows, &stats);
    assert_in_range(stats.misses + stats.scan_misses, 1, now.end / 10);
    for (unsigned i = 0; i < now.end; i++) found += reader_finds(i);
    assert_in_range(found, now.end / 10 * 9, now.end);
    for (unsigned i = now.end; i < KEYS; i++) assert_false(reader_finds(i));
}

static void test_few_gets_miss(void **state) { warm_one_half(false); }
static void test_few_scans_miss(void **state) { warm_one_half(true); }

static void test_a_store_whose_workers_read_is_not_idle(void **state)
{
    struct rows_stats before, after;
    for (unsigned i = 0; i < KEYS; i += KEYS / 40) owner_reads(i, false);
    rows_stats(now.rows, &before);
    for (unsigned turn = 0; turn < 10; turn++) {
        rows_worker_has_read(now.rows);
        test_turn(now.env);
    }
    rows_stats(now.rows, &after);
    assert_int_equal(after.scan_misses, before.scan_misses);
    test_turn(now.env);
    rows_stats(now.rows, &after);
    assert_true(after.scan_misses > before.scan_misses);
}

static void test_an_idle_store_reads_on_and_keeps_what_it_has_read(void **state)
{
    struct rows_stats before, after;
    for (unsigned i = 0; i < KEYS; i += KEYS / 40) owner_reads(i, false);
    assert_int_equal(now.steps, 0);
    test_run_all(now.env); /* until all ranges are idle */
    rows_stats(now.rows, &before);
    for (unsigned n = 0; n < 1000; n++) owner_reads(any_key(), n % 2 == 0);
    rows_stats(now.rows, &after);
    assert_int_equal(after.misses + after.scan_misses, before.misses + before.scan_misses);
}

static void test_one_miss_reads_little(void **state)
{
    owner_reads(0, false);
    test_run_all(now.env);
    assert_true(reader_finds(100));
    assert_false(reader_finds(KEYS / 4));
}

static void test_not_beside_many_writes(void **state)
{
    for (unsigned n = 0; n < 1000; n++) {
        owner_reads(any_key(), false);
        for (unsigned i = 0; i < 2; i++) rows_put(now.rows, key_of(i), new_value(i, SMALL));
    }
    assert_int_equal(now.steps, 0);
}

static void test_it_stops_where_memory_is_short(void **state)
{
    enum { FEW_BYTES = 6 << 20 };
    struct rows_stats stats;
    while (rows_set_limits(now.rows, FEW_BYTES, FEW_BYTES)) continue;
    for (unsigned n = 0; n < 1000; n++) owner_reads(any_key(), false);
    rows_stats(now.rows, &stats);
    assert_true(now.steps != 0);
    assert_in_range(stats.bytes, 1, FEW_BYTES / 5);
}

static void change(unsigned i, unsigned end)
{
    uint64_t kind = rng_below(&now.rng, 6);
    struct bytes value = new_value(i, kind == 0 ? 0 : rng_chance(&now.rng, 100) ? LARGE : SMALL);
    switch (kind) {
    case 0: rows_delete(now.rows, key_of(i)); break;
    case 1: rows_put(now.rows, key_of(i), value); break;
    case 2: rows_put_brief(now.rows, key_of(i), value); break;
    case 3:
        flush();
        rows_write_past(now.rows, key_of(i), &value);
        break;
    case 4:
        for (unsigned k = i; k < end; k++) now.sizes[k] = 0;
        rows_delete_range(now.rows, key_of(i), key_of(end));
        break;
    default: ingest(i, end);
    }
}

static void read_beside_changes(void)
{
    for (unsigned n = 0; n < 1500; n++) {
        unsigned i = any_key(), length = 1 + (unsigned)rng_below(&now.rng, 200);
        change(i, MIN(i + length, now.end));
        reader_finds(i);
        if (n % 100 == 0) test_run_all(now.env);
        for (unsigned k = 0; k < 20; k++) {
            owner_reads(any_key(), k % 4 == 0);
            reader_finds(any_key());
        }
    }
}

static void test_answers_follow_every_kind_of_change(void **state)
{
    read_beside_changes();
    assert_in_range(now.steps, 50, UINT32_MAX);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_few_gets_miss),
        TEST(test_few_scans_miss),
        TEST(test_a_store_whose_workers_read_is_not_idle),
        TEST(test_an_idle_store_reads_on_and_keeps_what_it_has_read),
        TEST(test_one_miss_reads_little),
        TEST(test_not_beside_many_writes),
        TEST(test_it_stops_where_memory_is_short),
        TEST(test_answers_follow_every_kind_of_change),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
