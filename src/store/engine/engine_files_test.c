/* engine_files_test.c - bulk runs end up in large files, and the engine's descriptors are bounded however many files it has.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <fcntl.h>
#include <ftw.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "env/real.h"
#include "store/engine/engine.h"

enum { ROWS_PER_RUN = 50, KEY_BYTES = 15, DESCRIPTORS_MAX = 90, WAITS_MAX = 600 };

static struct env *env;
static struct engine *engine;
static char dir[64];
static struct rlimit original_limit;

static void reopen(void)
{
    struct engine_options options = {.cache_bytes = 8 << 20, .write_buffer_bytes = 1 << 20};
    engine_close(engine);
    assert_int_equal(engine_open(env, dir, &options, &engine, NULL), ST_OK);
}

static int set_up(void **state)
{
    env = env_real_new();
    engine = NULL;
    snprintf(dir, sizeof dir, "/tmp/engine_files_test_XXXXXX");
    assert_non_null(mkdtemp(dir));
    reopen();
    return getrlimit(RLIMIT_NOFILE, &original_limit);
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *ftw) { return remove(path); }

static int tear_down(void **state)
{
    engine_close(engine);
    env_real_free(env);
    return setrlimit(RLIMIT_NOFILE, &original_limit) | nftw(dir, remove_one, 16, FTW_DEPTH | FTW_PHYS);
}

static struct bytes key_of(uint32_t table, uint64_t row, uint8_t room[KEY_BYTES])
{
    memset(room, 1, KEY_BYTES);
    put_be32(room, table);
    put_be64(room + 7, row);
    return bytes_of(room, KEY_BYTES);
}

/* Each row's value is its key. */
static void ingest_run(uint32_t table, uint64_t run)
{
    struct engine_ingest *file;
    uint8_t room[KEY_BYTES];
    assert_int_equal(engine_ingest_new(engine, &file, NULL), ST_OK);
    for (uint64_t row = run * ROWS_PER_RUN; row < (run + 1) * ROWS_PER_RUN; row++)
        assert_int_equal(engine_ingest_add(file, key_of(table, row, room), key_of(table, row, room), NULL), ST_OK);
    assert_int_equal(engine_ingest_finish_unflushed(file, NULL), ST_OK);
}

/* A read that may not wait is either right, or left to a worker. */
static void check_runs(uint32_t table, uint64_t runs)
{
    for (uint64_t row = 0; row < runs * ROWS_PER_RUN; row++) {
        uint8_t room[KEY_BYTES];
        struct bytes key = key_of(table, row, room);
        struct engine_value value;
        enum status st = engine_get(engine, key, ENGINE_PAGE_CACHE, &value, NULL);
        if (st == ST_NOT_READY) st = engine_get(engine, key, ENGINE_DISK, &value, NULL);
        assert_int_equal(st, ST_OK);
        assert_true(bytes_equal(value.bytes, key));
        engine_value_release(&value);
    }
}

static uint64_t count_files(void)
{
    struct engine_stats stats;
    engine_stats(engine, &stats);
    return stats.files;
}

static void wait_for_files(uint64_t count)
{
    for (unsigned waits = 0; count_files() > count && waits < WAITS_MAX; waits++) usleep(50000);
    assert_int_equal(count_files(), count);
}

static void runs_are_merged_within_their_table(void **state)
{
    static const uint64_t runs[] = {10, 100};
    for (uint32_t table = 0; table < ARRAY_COUNT(runs); table++)
        for (uint64_t run = 0; run < runs[table]; run++) ingest_run(table + 1, run);
    wait_for_files(ARRAY_COUNT(runs));
    for (uint32_t table = 0; table < ARRAY_COUNT(runs); table++) check_runs(table + 1, runs[table]);
}

static void linked_files_stay_and_others_are_merged_after_a_start(void **state)
{
    char pattern[96], name[128];
    glob_t tables;
    for (uint64_t run = 0; run < 8; run++) ingest_run(1, run);
    engine_close(engine);
    engine = NULL;
    snprintf(pattern, sizeof pattern, "%s/*.sst", dir);
    assert_int_equal(glob(pattern, 0, NULL, &tables), 0);
    for (size_t i = 0; i < tables.gl_pathc; i++) {
        snprintf(name, sizeof name, "%s/link%zu", dir, i);
        assert_int_equal(link(tables.gl_pathv[i], name), 0);
    }
    reopen();
    for (uint64_t run = 0; run < 8; run++) ingest_run(2, run);
    reopen();
    wait_for_files(tables.gl_pathc + 1);
    for (size_t i = 0; i < tables.gl_pathc; i++) assert_int_equal(access(tables.gl_pathv[i], F_OK), 0);
    globfree(&tables);
}

static unsigned count_descriptors(void)
{
    unsigned count = 0;
    for (int descriptor = 0; descriptor < DESCRIPTORS_MAX; descriptor++) count += fcntl(descriptor, F_GETFD) != -1;
    return count;
}

/* Each file is of another table, so none is merged. */
static void descriptors_are_bounded(void **state)
{
    unsigned before = count_descriptors();
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){DESCRIPTORS_MAX, original_limit.rlim_max}), 0);
    for (uint32_t table = 1, tables = DESCRIPTORS_MAX / 2; tables <= 2 * DESCRIPTORS_MAX; tables *= 4) {
        for (; table <= tables; table++) ingest_run(table, 0);
        reopen();
        assert_int_equal(count_files(), tables);
        for (uint32_t each = 1; each <= tables; each++) check_runs(each, 1);
        assert_in_range(count_descriptors(), before, before + DESCRIPTORS_MAX / 3);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(runs_are_merged_within_their_table, set_up, tear_down),
        cmocka_unit_test_setup_teardown(linked_files_stay_and_others_are_merged_after_a_start, set_up, tear_down),
        cmocka_unit_test_setup_teardown(descriptors_are_bounded, set_up, tear_down)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
