/* stage_test.c - what ops of an entry see of its rows, and of what lies below.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>

#include "base/hash.h"
#include "model/view/row_tree.h"
#include "replica/apply/stage.h"
#include "store/read_pool.h"
#include "store/test_env.h"
#include "table/place.h"

static enum status base_get(void *ctx, struct bytes row, struct bytes *out)
{
    const struct row_node *n = row_tree_find(ctx, row);
    if (n == NULL) return ST_NOT_FOUND;
    *out = n->value;
    return ST_OK;
}

static enum status base_scan(void *ctx, struct bytes lo, struct bytes hi, bool reverse,
                             bool (*each)(void *each_ctx, struct bytes row, struct bytes value), void *each_ctx)
{
    for (const struct row_node *n = row_tree_first(ctx); n != NULL; n = row_tree_next(n))
        if (bytes_compare(n->key, lo) >= 0 && bytes_compare(n->key, hi) < 0 && !each(each_ctx, n->key, n->value)) break;
    return ST_OK;
}

struct bench {
    struct row_tree below;
    struct stage stage;
    struct op_view view;
    struct buf row;
};

static void bench_init(struct bench *b)
{
    *b = (struct bench){0};
    stage_init(&b->stage, NULL);
    b->stage.base_get = b->stage.base_get_front = base_get;
    b->stage.base_scan = base_scan;
    b->stage.base_ctx = &b->below;
    stage_view(&b->stage, true, &b->view);
}

static void bench_deinit(struct bench *b)
{
    row_tree_deinit(&b->below);
    stage_deinit(&b->stage);
    buf_deinit(&b->row);
}

static struct bytes element(struct bench *b, uint64_t incarnation, const char *rest)
{
    buf_clear(&b->row);
    row_element(&b->row, 1, &(struct point){.slot = 7}, incarnation, bytes_str(rest));
    return buf_view(&b->row);
}

static bool count_each(void *ctx, struct bytes row, struct bytes value)
{
    ++*(size_t *)ctx;
    return true;
}

/* What an entry wrote early, before the process ended, is not there when it is applied again. */
static void test_left_from_the_first_time(void **state)
{
    struct bench b;
    struct bytes value;
    size_t seen = 0;
    bench_init(&b);
    row_tree_put(&b.below, element(&b, 99, "older"), BYTES_LIT("1"));
    row_tree_put(&b.below, element(&b, 100, "left"), BYTES_LIT("2"));
    row_tree_put(&b.below, element(&b, 101, "left"), BYTES_LIT("3"));
    b.stage.fresh = 100;
    assert_int_equal(b.view.get(b.view.ctx, element(&b, 99, "older"), &value), ST_OK);
    assert_int_equal(b.view.get(b.view.ctx, element(&b, 100, "left"), &value), ST_NOT_FOUND);
    assert_int_equal(b.view.get_front(b.view.ctx, element(&b, 101, "left"), &value), ST_NOT_FOUND);
    b.view.put(b.view.ctx, element(&b, 101, "left"), BYTES_LIT("new"));
    assert_int_equal(b.view.get(b.view.ctx, element(&b, 101, "left"), &value), ST_OK);
    assert_true(bytes_equal(value, BYTES_LIT("new")));
    assert_int_equal(b.view.scan(b.view.ctx, BYTES_LIT(""), BYTES_LIT("\xff"), false, count_each, &seen), ST_OK);
    assert_int_equal(seen, 2);
    stage_clear(&b.stage); /* reads see rows as they are */
    assert_int_equal(b.view.get(b.view.ctx, element(&b, 100, "left"), &value), ST_OK);
    bench_deinit(&b);
}

/* A transaction that sets bit after bit writes the same piece again and again: more than 4 GiB here. */
static void test_a_row_written_often(void **state)
{
    struct bench b;
    static uint8_t piece[65536];
    bench_init(&b);
    for (int i = 0; i < 70000; i++) b.view.put(b.view.ctx, element(&b, 5, "piece"), bytes_of(piece, sizeof piece));
    assert_true(stage_bytes(&b.stage) < 2 * sizeof piece);
    b.view.put(b.view.ctx, element(&b, 5, "piece"), BYTES_LIT("short"));
    struct bytes value;
    assert_int_equal(b.view.get(b.view.ctx, element(&b, 5, "piece"), &value), ST_OK);
    assert_true(bytes_equal(value, BYTES_LIT("short")));
    bench_deinit(&b);
}

/* ---- what stays in the row cache ---- */

enum { TABLE_ID = 16384, INDEX_ID };

static struct bytes head(struct bench *b, uint32_t storage_id, uint32_t number)
{
    uint8_t key[8];
    put_be32(key, storage_id);
    put_be32(key + 4, number);
    buf_clear(&b->row);
    row_head(&b->row, 2, (struct partitioner){ORDERED}, bytes_of(key, sizeof key));
    return buf_view(&b->row);
}

static uint64_t commit_and_count_rows(struct bench *b)
{
    struct rows_stats stats;
    stage_commit(&b->stage);
    assert_int_equal(rows_flush(b->stage.rows, NULL), ST_OK);
    rows_stats(b->stage.rows, &stats);
    return stats.count;
}

static void test_only_rows_that_are_read_by_key_stay_cached(void **state)
{
    enum { ROWS = 300 };
    struct test_env *t = test_env_new(1);
    struct read_pool *pool = read_pool_new(&t->env, 1);
    struct engine_options options = {.cache_bytes = 1 << 20, .write_buffer_bytes = 1 << 20};
    struct engine *engine;
    struct bench b = {0};
    struct bytes value;
    assert_int_equal(engine_open(&t->env, "/data/engine", &options, &engine, NULL), ST_OK);
    struct rows *rows = rows_new(&t->loop, engine, pool, 1 << 20, 1 << 20);
    stage_init(&b.stage, rows);
    stage_view(&b.stage, true, &b.view);
    for (uint32_t i = 0; i < ROWS; i++) {
        test_turn(t);
        assert_int_equal(b.view.get(b.view.ctx, head(&b, TABLE_ID, i), &value), ST_NOT_FOUND);
        b.view.put(b.view.ctx, head(&b, TABLE_ID, i), BYTES_LIT("row"));
        b.view.put(b.view.ctx, head(&b, INDEX_ID, i), BYTES_LIT("entry"));
    }
    assert_int_equal(commit_and_count_rows(&b), ROWS);
    b.view.del(b.view.ctx, head(&b, TABLE_ID, 0));
    assert_int_equal(commit_and_count_rows(&b), ROWS);
    for (uint32_t i = 1; i < ROWS; i++) b.view.del(b.view.ctx, head(&b, TABLE_ID, i));
    assert_int_equal(commit_and_count_rows(&b), 1);
    bench_deinit(&b);
    rows_free(rows);
    test_run_all(t);
    engine_close(engine);
    read_pool_free(pool);
    test_env_free(t);
}

static struct bytes numbered(struct bench *b, unsigned number)
{
    char rest[16];
    snprintf(rest, sizeof rest, "%04u", number);
    return element(b, 1, rest);
}

/* Scans sort the stage's rows by and by, and so meet any mix of sorted and unsorted ones. */
static void test_scans_between_writes(void **state)
{
    enum { ROWS = 1000 };
    struct bench b;
    struct rng rng;
    struct buf lo = {0};
    bench_init(&b);
    rng_init(&rng, 1);
    for (unsigned entry = 0; entry < 3; entry++) {
        bool exists[ROWS] = {0};
        for (unsigned step = 0; step < 300; step++) {
            for (uint64_t left = rng_below(&rng, step % 50 == 0 ? 100 : 3); left != 0; left--) {
                unsigned row = (unsigned)rng_below(&rng, ROWS);
                exists[row] = rng_chance(&rng, 70);
                if (exists[row]) b.view.put(b.view.ctx, numbered(&b, row), BYTES_LIT("v"));
                else b.view.del(b.view.ctx, numbered(&b, row));
            }
            unsigned first = (unsigned)rng_below(&rng, ROWS), end = first + (unsigned)rng_below(&rng, ROWS - first + 1);
            size_t expected = 0, found = 0;
            for (unsigned row = first; row < end; row++) expected += exists[row];
            buf_clear(&lo);
            buf_put_bytes(&lo, numbered(&b, first));
            assert_int_equal(b.view.scan(b.view.ctx, buf_view(&lo), numbered(&b, end), step % 2, count_each, &found),
                             ST_OK);
            assert_int_equal(found, expected);
        }
        assert_int_equal(b.stage.sorted.n / sizeof(uint32_t),
                         b.stage.count); /* a scan passes no row outside its range */
        stage_clear(&b.stage);
    }
    buf_deinit(&lo);
    bench_deinit(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_left_from_the_first_time), cmocka_unit_test(test_a_row_written_often),
        cmocka_unit_test(test_only_rows_that_are_read_by_key_stay_cached), cmocka_unit_test(test_scans_between_writes)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
