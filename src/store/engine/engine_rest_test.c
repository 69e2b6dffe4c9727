/* engine_rest_test.c - when RocksDB's flushes and compactions rest. Rests are counted, not slept.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <ftw.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/hash.h"
#include "env/real.h"
#include "store/engine/engine.h"

enum { BUFFER_BYTES = 16 << 20, FILE_BYTES = 512 << 10, ROW_BYTES = 1024, FILES_COMPACTED = 12, FILES_HURRIED = 18 };

static struct engine *engine;
static atomic_uint rests, pieces; /* pieces: of flushes */
static atomic_bool allowed, held;

static void count_rest(struct env *env, unsigned factor)
{
    atomic_fetch_add(&rests, 1);
    while (atomic_load(&held)) usleep(1000);
}

static bool may_rest(void *ctx)
{
    atomic_fetch_add(&pieces, 1);
    return atomic_load(&allowed);
}

/* Rows that do not compress, from the same first key on each time: files overlap. */
static void write_rows(uint64_t bytes)
{
    struct rng rng;
    uint64_t value[ROW_BYTES / 8];
    struct engine_batch *b = engine_batch_new();
    rng_init(&rng, bytes);
    for (uint64_t i = 0; i < bytes / ROW_BYTES; i++) {
        for (size_t k = 0; k < ARRAY_COUNT(value); k++) value[k] = rng_next(&rng);
        engine_batch_put(b, bytes_of(&i, sizeof i), bytes_of(value, sizeof value));
    }
    assert_int_equal(engine_write(engine, b, NULL), ST_OK);
    engine_batch_free(b);
}

static void flush(void *arg) { ASSERT(engine_flush(engine, NULL) == ST_OK); }

static void make_files(unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        write_rows(FILE_BYTES);
        flush(NULL);
    }
}

static void await_rest(void)
{
    for (unsigned ms = 0; atomic_load(&rests) == 0; ms++) {
        assert_true(ms < 60000);
        usleep(1000);
    }
}

static void await_compactions(void)
{
    struct engine_stats stats;
    for (engine_stats(engine, &stats); stats.compactions_running != 0; engine_stats(engine, &stats)) usleep(1000);
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *ftw) { return remove(path); }

static void with_engine(void (*body)(void))
{
    char dir[] = "/tmp/engine_rest_test_XXXXXX";
    assert_non_null(mkdtemp(dir));
    struct env *env = env_real_new();
    struct env_ops ops = *env->ops;
    ops.rest = count_rest;
    env->ops = &ops;
    struct engine_options options = {
        .cache_bytes = 1 << 20, .write_buffer_bytes = BUFFER_BYTES, .flush_may_rest = may_rest};
    assert_int_equal(engine_open(env, dir, &options, &engine, NULL), ST_OK);
    rests = 0;
    allowed = held = false;
    body();
    engine_close(engine);
    env_real_free(env);
    nftw(dir, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

static void flushes(void)
{
    make_files(1);
    assert_int_equal(rests, 0);
    allowed = true;
    make_files(1);
    assert_true(rests >= 8);

    /* While it takes its first rest the next memtable fills. */
    rests = 0;
    held = true;
    write_rows(FILE_BYTES);
    struct env_thread *flusher = env_real_thread_new("flusher", flush, NULL);
    await_rest();
    write_rows(BUFFER_BYTES / 2);
    held = false;
    env_real_thread_join(flusher);
    assert_int_equal(rests, 1);
}

static void finish_ingest(void *ingest) { ASSERT(engine_ingest_finish(ingest, NULL) == ST_OK); }

/* An ingest flushes twice: while writes go on, and then, while they are refused, what they wrote meanwhile. */
static void ingests(void)
{
    struct engine_ingest *ingest;
    uint64_t key = 1;
    allowed = true;
    make_files(1);
    unsigned of_one_flush = rests;

    assert_int_equal(engine_ingest_new(engine, &ingest, NULL), ST_OK);
    assert_int_equal(engine_ingest_add(ingest, bytes_of(&key, sizeof key), BYTES_LIT("new"), NULL), ST_OK);
    rests = pieces = 0;
    held = true;
    write_rows(FILE_BYTES);
    struct env_thread *ingester = env_real_thread_new("ingester", finish_ingest, ingest);
    await_rest();
    write_rows(FILE_BYTES); /* too few for a flush to be behind */
    held = false;
    env_real_thread_join(ingester);
    assert_true(pieces >= of_one_flush + 8);
    assert_int_equal(rests, of_one_flush);
}

static void compactions(void)
{
    held = true;
    make_files(FILES_COMPACTED);
    await_rest();
    make_files(FILES_HURRIED - FILES_COMPACTED);
    held = false;
    await_compactions();
    assert_int_equal(rests, 1);
}

static void flushes_rest_if_allowed_and_not_behind(void **state) { with_engine(flushes); }
static void flushes_do_not_rest_while_an_ingest_refuses_writes(void **state) { with_engine(ingests); }
static void compactions_rest_until_files_pile_up(void **state) { with_engine(compactions); }

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(flushes_rest_if_allowed_and_not_behind),
                                       cmocka_unit_test(flushes_do_not_rest_while_an_ingest_refuses_writes),
                                       cmocka_unit_test(compactions_rest_until_files_pile_up)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
