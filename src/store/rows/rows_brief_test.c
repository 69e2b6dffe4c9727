/* rows_brief_test.c - brief rows among others, and ranges that are forgotten without a sweep, with the keys of an ordered table.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "store/rows/rows_brief.h"
#include "store/rows/rows_internal.h"
#include "store/test_env.h"

enum { SPACES = 2, GROUPS_A_SPACE = 3, KEYS_A_GROUP = 4, KEYS = SPACES * GROUPS_A_SPACE * KEYS_A_GROUP };

struct bed {
    struct test_env *t;
    struct read_pool *pool;
    struct engine *engine;
    struct rows *rows;
    uint8_t keys[KEYS + 1][TAIL_GROUP_BYTES + 1];
    uint32_t values[KEYS]; /* 0: absent */
};

static struct bytes key_at(const struct bed *b, unsigned i) { return bytes_of(b->keys[i], sizeof b->keys[i]); }

static void open_bed(struct bed *b, uint64_t seed, uint64_t bytes_max)
{
    struct engine_options options = {.cache_bytes = 1 << 20, .write_buffer_bytes = 1 << 20, .seed = seed};
    *b = (struct bed){.t = test_env_new(seed)};
    b->pool = read_pool_new(&b->t->env, 1);
    assert_int_equal(engine_open(&b->t->env, "/data/engine", &options, &b->engine, NULL), ST_OK);
    b->rows = rows_new(&b->t->loop, b->engine, b->pool, bytes_max, bytes_max);
    for (unsigned i = 0; i <= KEYS; i++) {
        b->keys[i][4] = 0x40;
        b->keys[i][HISTORY_SPACE_AT] = (uint8_t)(i / KEYS_A_GROUP / GROUPS_A_SPACE);
        b->keys[i][TAIL_GROUP_BYTES - 1] = (uint8_t)(i / KEYS_A_GROUP);
        b->keys[i][TAIL_GROUP_BYTES] = (uint8_t)i;
    }
}

static void close_bed(struct bed *b)
{
    rows_free(b->rows);
    test_run_all(b->t);
    engine_close(b->engine);
    read_pool_free(b->pool);
    test_env_free(b->t);
}

static void flush(struct bed *b)
{
    while (rows_flush(b->rows, NULL) != ST_OK) continue;
}

static void ignore(void *unused) {}

static void check_row(struct bed *b, unsigned i)
{
    struct bytes value;
    enum status st;
    while ((st = rows_get(b->rows, key_at(b, i), &value)) == ST_NOT_READY) {
        assert_int_equal(rows_fetch(b->rows, key_at(b, i), ignore, NULL), ST_OK);
        test_run_all(b->t);
    }
    assert_int_equal(st, b->values[i] != 0 ? ST_OK : ST_NOT_FOUND);
    if (st == ST_OK) assert_true(bytes_equal(value, bytes_of(&b->values[i], sizeof *b->values)));
}

static void random_step(struct bed *b, struct rng *rng, uint32_t number)
{
    unsigned i = (unsigned)rng_below(rng, KEYS), end = (unsigned)rng_between(rng, i + 1, MIN(i + 8, KEYS));
    bool is_brief = !rng_chance(rng, 4);
    switch (rng_below(rng, 8)) {
    case 0:
    case 1:
    case 2:
        b->values[i] = number;
        (is_brief ? rows_put_brief : rows_put)(b->rows, key_at(b, i), bytes_of(&number, sizeof number));
        break;
    case 3:
        b->values[i] = 0;
        (is_brief ? rows_delete_brief : rows_delete)(b->rows, key_at(b, i));
        break;
    case 4:
        memset(b->values + i, 0, (end - i) * sizeof *b->values);
        rows_delete_range(b->rows, key_at(b, i), key_at(b, end));
        break;
    case 5:
        if (rng_chance(rng, 2)) flush(b);
        else test_run_all(b->t);
        break;
    case 6:
        if (rng_chance(rng, 4) && rows_get(b->rows, key_at(b, i), &(struct bytes){0}) == ST_NOT_READY)
            assert_int_equal(rows_fetch(b->rows, key_at(b, i), ignore, NULL), ST_OK);
        break;
    default: check_row(b, i);
    }
}

static void rows_agree_with_an_array(void **state)
{
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct bed b;
        struct rng rng;
        open_bed(&b, seed, seed % 2 == 0 ? 600 : 1 << 20);
        rng_init(&rng, seed);
        for (uint32_t number = 1; number < 10000; number++) random_step(&b, &rng, number);
        for (unsigned i = 0; i < KEYS; i++) rows_delete_brief(b.rows, key_at(&b, i));
        flush(&b);
        test_run_all(b.t);
        assert_int_equal(b.rows->stats.count, 0);
        for (size_t i = 0; i < ARRAY_COUNT(b.rows->prefixes.rows); i++) assert_int_equal(b.rows->prefixes.rows[i], 0);
        close_bed(&b);
    }
}

static void only_a_range_with_cached_rows_is_swept(void **state)
{
    struct bed b;
    open_bed(&b, 1, 1 << 20);
    rows_put(b.rows, key_at(&b, 1), BYTES_LIT("row"));
    for (unsigned i = KEYS_A_GROUP; i < KEYS; i++) rows_put_brief(b.rows, key_at(&b, i), BYTES_LIT("brief"));
    flush(&b);
    rows_forget(b.rows, key_at(&b, KEYS_A_GROUP), key_at(&b, 2 * KEYS_A_GROUP - 1)); /* another group */
    rows_delete_range(b.rows, key_at(&b, KEYS / SPACES), key_at(&b, KEYS - 1));      /* another space */
    assert_int_equal(b.rows->sweeps_n, 0);
    rows_delete_range(b.rows, key_at(&b, 0), key_at(&b, 2));
    assert_int_equal(b.rows->sweeps_n, 1);
    check_row(&b, 1);
    close_bed(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(rows_agree_with_an_array),
                                       cmocka_unit_test(only_a_range_with_cached_rows_is_swept)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
