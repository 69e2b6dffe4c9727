/* engine_shrink_test.c - the space of dead rows comes back, however they have died, and takes little room meanwhile.
 * SPDX-License-Identifier: Apache-2.0 */
#include "store/engine/engine_shrink.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <dirent.h>
#include <fcntl.h>
#include <ftw.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/tier_test_util.h"
#include "env/real.h"

enum { ROW_BYTES = 1600, ROWS_A_MIB = (1 << 20) / ROW_BYTES, RUN_MIB = 16, HEADS = 1, HISTORY = 3, OWN_ROWS = 0xff };

static struct env *env;
static struct engine *engine;
static char dir[64];
static uint32_t row_count;
static unsigned rooms_left; /* calls of `room` that allow the work */

static uint64_t file_bytes(void)
{
    DIR *listing = opendir(dir);
    struct stat facts;
    uint64_t bytes = 0;
    for (struct dirent *entry; (entry = readdir(listing)) != NULL;)
        if (strstr(entry->d_name, ".sst") != NULL && fstatat(dirfd(listing), entry->d_name, &facts, 0) == 0)
            bytes += (uint64_t)facts.st_size;
    closedir(listing);
    return bytes;
}

struct key {
    uint8_t bytes[17]; /* as in a store, the keys of a table begin with the same 13 */
};
#define KEY(space, row) bytes_of((struct key[]){key_of(space, row)}, sizeof(struct key))

static struct key key_of(uint8_t space, uint32_t row)
{
    struct key key = {{space}};
    put_be32(key.bytes + 13, row);
    return key;
}

/* It does not compress, and is valid until the next call. */
static struct bytes value_of(uint32_t row)
{
    static uint64_t value[ROW_BYTES / 8];
    struct rng rng;
    rng_init(&rng, row);
    for (size_t i = 0; i < ARRAY_COUNT(value); i++) value[i] = rng_next(&rng);
    return bytes_of(value, sizeof value);
}

static void settle(void)
{
    struct engine_stats stats;
    assert_int_equal(engine_flush(engine, NULL), ST_OK);
    for (engine_stats(engine, &stats); stats.compactions_running != 0 || stats.compaction_due;
         engine_stats(engine, &stats))
        usleep(1000);
}

/* As in a store, each flush also has a row at the end of all keys. */
static void write_batch(struct engine_batch *b)
{
    engine_batch_put(b, KEY(OWN_ROWS, 0), BYTES_LIT("applied"));
    while (engine_write(engine, b, NULL) == ST_BUSY) usleep(1000);
    engine_batch_free(b);
}

static void load(uint8_t space, uint32_t rows)
{
    for (uint32_t row = 0; row < rows;) {
        struct engine_ingest *run;
        assert_int_equal(engine_ingest_new(engine, &run, NULL), ST_OK);
        for (uint32_t end = MIN(rows, row + RUN_MIB * ROWS_A_MIB); row < end; row++)
            assert_int_equal(engine_ingest_add(run, KEY(space, row), value_of(row), NULL), ST_OK);
        assert_int_equal(engine_ingest_finish(run, NULL), ST_OK);
    }
}

static bool has_clients(void *unused) { return false; } /* so nothing rests */

static void begin(unsigned mib)
{
    struct engine_options options = {
        .cache_bytes = 8 << 20, .write_buffer_bytes = 40 << 20, .compacts_deletions = true, .has_clients = has_clients};
    strcpy(dir, "/tmp/cairn-shrink-XXXXXX");
    assert_non_null(mkdtemp(dir));
    assert_int_equal(engine_open(env, dir, &options, &engine, NULL), ST_OK);
    row_count = mib * ROWS_A_MIB;
    rooms_left = UINT32_MAX;
    load(HEADS, row_count);
    settle();
}

static int remove_entry(const char *path, const struct stat *facts, int kind, struct FTW *at) { return remove(path); }

static void end(void)
{
    engine_close(engine);
    nftw(dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
}

static uint64_t room(void *unused) { return rooms_left != 0 && --rooms_left != 0 ? UINT64_MAX : 0; }

static uint64_t shrink(enum engine_shrinking how)
{
    uint64_t freed_bytes = 0;
    enum status st;
    while ((st = engine_shrink(engine, &(struct engine_compaction){.room = room}, how, &freed_bytes, NULL)) ==
           ST_BUSY) {
    }
    assert_int_equal(st, ST_OK);
    return freed_bytes;
}

enum death { DELETED, EMPTIED };

static void kill_rows(uint32_t one_in, enum death death)
{
    struct engine_batch *b = engine_batch_new();
    for (uint32_t row = 0; row < row_count; row += one_in) {
        if (death == DELETED) engine_batch_delete(b, KEY(HEADS, row));
        else engine_batch_put(b, KEY(HEADS, row), BYTES_LIT(""));
    }
    write_batch(b);
}

static void check_rows(const struct engine_snapshot *snapshot, uint32_t dead_one_in, enum death death)
{
    struct engine_iter *it = engine_iter_new(engine, snapshot, KEY(HEADS, 0), KEY(HEADS + 1, 0), ENGINE_DISK);
    engine_iter_first(it);
    for (uint32_t row = 0; row < row_count; row++) {
        bool is_dead = dead_one_in != 0 && row % dead_one_in == 0;
        if (is_dead && death == DELETED) continue;
        assert_true(engine_iter_valid(it) && bytes_equal(engine_iter_key(it), KEY(HEADS, row)));
        assert_true(bytes_equal(engine_iter_value(it), is_dead ? BYTES_LIT("") : value_of(row)));
        engine_iter_next(it);
    }
    assert_false(engine_iter_valid(it));
    engine_iter_free(it);
}

static void a_third_comes_back_at_any_size(void **unused)
{
    for (unsigned mib = 16; mib <= 64; mib *= 4)
        for (enum death death = DELETED; death <= EMPTIED; death++) {
            begin(mib);
            uint64_t before = file_bytes();
            assert_int_equal(shrink(SHRINK_ALL), 0);
            kill_rows(3, death);
            settle();
            assert_true(file_bytes() >= before);
            assert_in_range(shrink(SHRINK_WASTEFUL), before * 30 / 100, before * 36 / 100);
            assert_in_range(file_bytes(), before * 64 / 100, before * 70 / 100);
            assert_int_equal(shrink(SHRINK_ALL), 0);
            check_rows(NULL, 3, death);
            end();
        }
}

static void a_twentieth_comes_back_only_on_request(void **unused)
{
    begin(32);
    uint64_t before = file_bytes();
    kill_rows(20, DELETED);
    assert_int_equal(shrink(SHRINK_WASTEFUL), 0);
    assert_in_range(shrink(SHRINK_ALL), before * 4 / 100, before * 6 / 100);
    check_rows(NULL, 20, DELETED);
    end();
}

static void an_older_snapshot_keeps_its_rows(void **unused)
{
    uint64_t freed_bytes = 0;
    begin(16);
    struct engine_snapshot *snapshot = engine_snapshot_take(engine);
    kill_rows(3, DELETED);
    rooms_left = 4;
    assert_int_equal(engine_shrink(engine, &(struct engine_compaction){.room = room}, SHRINK_ALL, &freed_bytes, NULL),
                     ST_DISK_FULL);
    assert_int_equal(freed_bytes, 0);
    check_rows(snapshot, 0, DELETED);
    engine_snapshot_release(engine, snapshot);
    rooms_left = UINT32_MAX;
    assert_true(shrink(SHRINK_ALL) > 5 << 20);
    end();
}

/* ---- marks ---- */

static uint64_t files_in_level0(void)
{
    struct engine_stats stats;
    settle();
    engine_stats(engine, &stats);
    return stats.level0_files;
}

/* Each round leaves a file of tombstones that are neighbours there, but a fifth of the table's rows. */
static void tombstones_are_compacted_once_scans_meet_mostly_dead_rows(void **unused)
{
    enum { ROWS = 200000, ROUNDS = 5 };
    struct engine_ingest *run;
    begin(0);
    assert_int_equal(engine_ingest_new(engine, &run, NULL), ST_OK);
    for (uint32_t row = 0; row < ROWS; row++)
        assert_int_equal(engine_ingest_add(run, KEY(HEADS, row), BYTES_LIT("row"), NULL), ST_OK);
    assert_int_equal(engine_ingest_finish(run, NULL), ST_OK);
    for (uint32_t round = 0; round < 4; round++) {
        struct engine_batch *b = engine_batch_new();
        for (uint32_t row = round; row < ROWS; row += ROUNDS) engine_batch_delete(b, KEY(HEADS, row));
        write_batch(b);
        assert_int_equal(files_in_level0(), round < 3 ? round + 1 : 0);
    }
    end();
}

static void only_a_large_dropped_range_starts_a_compaction(void **unused)
{
    begin(32);
    for (uint32_t i = 0; i < 3; i++) {
        uint32_t first = i * 2 * ROWS_A_MIB;
        assert_int_equal(engine_drop_range(engine, KEY(HEADS, first), KEY(HEADS, first + ROWS_A_MIB), NULL), ST_OK);
        assert_int_equal(files_in_level0(), i + 1);
    }
    assert_int_equal(engine_drop_range(engine, KEY(HEADS, 0), KEY(HEADS, 12 * ROWS_A_MIB), NULL), ST_OK);
    assert_int_equal(files_in_level0(), 0);
    assert_in_range(file_bytes(), 0, 22 << 20);
    end();
}

/* ---- appends ---- */

static uint64_t written_bytes(void)
{
    char line[64];
    FILE *counts = fopen("/proc/self/io", "r");
    while (fgets(line, sizeof line, counts) != NULL && strncmp(line, "wchar: ", 7) != 0) {
    }
    fclose(counts);
    return strtoull(line + 7, NULL, 10);
}

/* They are flushed, and merged into the base level, where some wait for the next flushes. From there they only move. */
static void appended_rows_do_not_have_their_neighbours_rewritten(void **unused)
{
    enum { FLUSH_MIB = 12, FLUSHES = 48, TOPIC = 2 };
    if (by_tier(true, false)) return; /* a smaller engine has one level */
    begin(128);
    for (uint32_t flush = 0; flush < 12; flush++) {
        struct engine_batch *b = engine_batch_new();
        for (uint32_t row = flush; row < 96 * ROWS_A_MIB; row += 12)
            engine_batch_put(b, KEY(HISTORY, row), value_of(row));
        engine_batch_put(b, KEY(TOPIC, 0), value_of(0));
        write_batch(b);
        settle();
    }
    uint64_t before = written_bytes();
    for (uint32_t flush = 0, row = 0; flush < FLUSHES; flush++) {
        struct engine_batch *b = engine_batch_new();
        for (uint32_t i = 0; i < FLUSH_MIB * ROWS_A_MIB; i++, row++)
            engine_batch_put(b, KEY(TOPIC, row), value_of(row));
        write_batch(b);
        settle();
    }
    uint64_t written_mib = (written_bytes() - before) >> 20;
    printf("%d MiB were appended, and %llu written\n", FLUSHES * FLUSH_MIB, (unsigned long long)written_mib);
    assert_in_range(written_mib, 0, FLUSHES * FLUSH_MIB * 28 / 10);
    end();
}

/* ---- the peak ---- */

static atomic_bool is_watched;
static uint64_t peak_bytes;

static void *watch(void *unused)
{
    for (peak_bytes = 0; is_watched; usleep(2000)) peak_bytes = MAX(peak_bytes, file_bytes());
    return NULL;
}

static void delete_two_far_ranges(void)
{
    struct engine_batch *b = engine_batch_new();
    engine_batch_delete_range(b, KEY(HEADS, 0), KEY(HEADS, row_count / 20));
    engine_batch_delete_range(b, KEY(HISTORY, 0), KEY(HISTORY + 1, 0));
    write_batch(b);
}

static void delete_a_scattered_third(void) { kill_rows(3, DELETED); }

static void a_compaction_takes_under_three_tenths(void **unused)
{
    static void (*const deletions[])(void) = {delete_two_far_ranges, delete_a_scattered_third};
    pthread_t watcher;
    if (by_tier(true, false)) return; /* a smaller engine has no compaction that could be too large */
    begin(400);
    load(HISTORY, row_count / 20);
    for (size_t i = 0; i < ARRAY_COUNT(deletions); i++) {
        settle();
        uint64_t before = file_bytes();
        is_watched = true;
        assert_int_equal(pthread_create(&watcher, NULL, watch, NULL), 0);
        deletions[i]();
        settle();
        shrink(SHRINK_WASTEFUL);
        is_watched = false;
        pthread_join(watcher, NULL);
        printf("%llu MiB, then at most %llu, and in the end %llu\n", (unsigned long long)before >> 20,
               (unsigned long long)peak_bytes >> 20, (unsigned long long)file_bytes() >> 20);
        assert_in_range(peak_bytes, 0, before * 13 / 10);
        assert_in_range(file_bytes(), 0, before * (i == 0 ? 93 : 70) / 100);
    }
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_third_comes_back_at_any_size),
        cmocka_unit_test(a_twentieth_comes_back_only_on_request),
        cmocka_unit_test(an_older_snapshot_keeps_its_rows),
        cmocka_unit_test(tombstones_are_compacted_once_scans_meet_mostly_dead_rows),
        cmocka_unit_test(only_a_large_dropped_range_starts_a_compaction),
        cmocka_unit_test(appended_rows_do_not_have_their_neighbours_rewritten),
        cmocka_unit_test(a_compaction_takes_under_three_tenths),
    };
    env = env_real_new();
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    env_real_free(env);
    return failed;
}
