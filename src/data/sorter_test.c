/* sorter_test.c - the order that a sort gives with any number of runs and passes, and what it makes of a damaged file.
 * test-retry: no, it checks invariants or a model
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/sorter.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/hash.h"
#include "env/fiber.h"
#include "env/real_test_util.h"

enum { KEYS = 50, RECORDS_OF_KEY_MAX = 3, BLOCK_BYTES = 500, PADDING_BYTES = 40 };

struct rig {
    struct world world;
    struct spill_place place;
    void (*run)(struct rig *rig);
};

/* A value begins with the record's number. Every fifth run is empty. Returns how many records there are. */
static uint32_t write_runs(struct sorter *s, size_t run_count)
{
    struct rng rng;
    uint32_t count = 0;
    rng_init(&rng, run_count);
    for (size_t r = 0; r < run_count; r++) {
        struct buf *run = sorter_begin_run(s, false);
        for (uint8_t key = 0; key < KEYS && r % 5 != 4; key++) {
            for (uint64_t left = rng_below(&rng, RECORDS_OF_KEY_MAX + 1); left != 0; left--) {
                uint8_t value[PADDING_BYTES] = {0};
                put_u32(value, count++);
                sorted_pair_put(run, bytes_of(&key, 1), bytes_of(value, sizeof value));
                if (sorter_end_record(s) && r % 2 == 0) ASSERT(sorter_write(s));
            }
        }
        ASSERT(sorter_end_run(s));
    }
    return count;
}

static size_t prepare(struct sorter *s, size_t runs_max)
{
    size_t total = 0, copied;
    for (bool ready = false; !ready; total += copied) ASSERT(sorter_prepare(s, runs_max, &copied, &ready));
    ASSERT(sorter_run_count(s) <= runs_max);
    return total;
}

/* Keys rise, and so do the numbers of equal keys. So no record comes twice, and the count shows that none is lost. */
static void expect_stable_order(struct sorter *s, uint32_t count)
{
    int64_t last = -1;
    for (const void *head;; count--) {
        ASSERT(merger_next(&s->merger, &head));
        const struct sorted_pair *pair = head;
        if (pair == NULL) break;
        ASSERT(pair->key.n == 1 && pair->value.n == PADDING_BYTES);
        int64_t place = (int64_t)pair->key.p[0] << 32 | get_u32(pair->value.p);
        ASSERT(place > last);
        last = place;
    }
    ASSERT(count == 0);
}

static void sort_in_all_ways(struct rig *rig)
{
    for (size_t runs_max = 2; runs_max <= 5; runs_max++) {
        struct sorter s = {rig->place, pairs_by_key, BLOCK_BYTES, .compress = runs_max % 2 == 0};
        for (size_t run_count = 0; run_count <= 12; run_count++) {
            uint32_t count = write_runs(&s, run_count);
            if (count != 0) ASSERT((s.file.bytes < (uint64_t)count * PADDING_BYTES) == s.compress);
            size_t copied = prepare(&s, runs_max);
            if (run_count <= runs_max) ASSERT(copied == 0);
            if (run_count == runs_max + 1) ASSERT(copied < count); /* only two of the runs */
            expect_stable_order(&s, count);
            sorter_clear(&s);
        }
    }
}

static void read_damage(struct rig *rig)
{
    for (int compress = 0; compress < 2; compress++) {
        struct sorter s = {rig->place, pairs_by_key, BLOCK_BYTES, compress};
        struct error err;
        const void *head = &s;
        write_runs(&s, 3);
        ASSERT(env_file_write(s.file.file, s.file.bytes / 2, "damage", 6, &err) == ST_OK);
        prepare(&s, 3);
        while (merger_next(&s.merger, &head)) ASSERT(head != NULL);
        ASSERT(s.error.status == ST_CORRUPT);
        sorter_clear(&s);
    }
}

static void run_and_stop(void *ctx)
{
    struct rig *rig = ctx;
    rig->run(rig);
    env_real_loop_stop(rig->world.loop);
}

static void in_fiber(void (*run)(struct rig *rig))
{
    char dir[] = "/tmp/cairn-sorter-XXXXXX";
    assert_non_null(mkdtemp(dir));
    struct rig rig = {world_new(), .run = run};
    struct fiber_pool *pool = fiber_pool_new(rig.world.loop);
    rig.place = (struct spill_place){rig.world.env, env_worker_new(rig.world.env, "spill", 1), dir};
    fiber_start(pool, run_and_stop, &rig);
    env_real_loop_run(rig.world.loop);
    assert_int_equal(fiber_pool_running(pool), 0);
    env_worker_free(rig.place.worker);
    fiber_pool_free(pool);
    world_free(&rig.world);
    assert_int_equal(rmdir(dir), 0); /* it is empty */
}

static void test_the_sort_is_stable(void **state) { in_fiber(sort_in_all_ways); }
static void test_damage_is_an_error(void **state) { in_fiber(read_damage); }

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_sort_is_stable),
                                       cmocka_unit_test(test_damage_is_an_error)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
