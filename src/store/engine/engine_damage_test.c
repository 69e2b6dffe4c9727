/* engine_damage_test.c - a flipped bit in any of RocksDB's files is an error of every scan that needs the block.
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
#include <unistd.h>

#include "base/hash.h"
#include "env/real.h"
#include "store/engine/engine.h"

enum { FILES = 3, FILE_ROWS = 100, VALUE_BYTES = 1000 };

static struct env *env;
static char dir[] = "/tmp/engine_damage_test_XXXXXX";

static struct engine *open_engine(void)
{
    struct engine_options options = {.cache_bytes = 8 << 20, .write_buffer_bytes = 1 << 20};
    struct error err = {0};
    struct engine *e;
    if (engine_open(env, dir, &options, &e, &err) != ST_OK) fail_msg("%s", err.text);
    return e;
}

/* Ingested files that do not overlap lie side by side in the lowest level. A range tombstone lies above them. */
static void fill(void)
{
    struct engine *e = open_engine();
    struct error err = {0};
    struct rng rng;
    uint8_t value[VALUE_BYTES];
    char key[16];
    rng_init(&rng, 1);
    for (int file = 0; file < FILES; file++) {
        struct engine_ingest *ingest;
        assert_int_equal(engine_ingest_new(e, &ingest, &err), ST_OK);
        for (int i = 0; i < FILE_ROWS; i++) {
            snprintf(key, sizeof key, "k%d-%03d", file, i);
            for (size_t k = 0; k < sizeof value; k++) value[k] = (uint8_t)rng_next(&rng);
            assert_int_equal(engine_ingest_add(ingest, bytes_str(key), bytes_of(value, sizeof value), &err), ST_OK);
        }
        assert_int_equal(engine_ingest_finish(ingest, &err), ST_OK);
    }
    assert_int_equal(engine_drop_range(e, BYTES_LIT("k1-020"), BYTES_LIT("k1-021"), &err), ST_OK);
    engine_close(e);
}

static void flip(const char *path, off_t at)
{
    uint8_t byte;
    int fd = open(path, O_RDWR);
    assert_int_equal(pread(fd, &byte, 1, at), 1);
    byte ^= 1;
    assert_int_equal(pwrite(fd, &byte, 1, at), 1);
    close(fd);
}

static enum status scan(struct engine *e, enum engine_read mode, bool reverse, unsigned *out_rows)
{
    struct engine_iter *it = engine_iter_new(e, NULL, (struct bytes){0}, (struct bytes){0}, mode);
    *out_rows = 0;
    if (reverse) engine_iter_last(it);
    else engine_iter_first(it);
    for (; engine_iter_valid(it); ++*out_rows)
        if (reverse) engine_iter_prev(it);
        else engine_iter_next(it);
    enum status st = engine_iter_status(it, NULL);
    engine_iter_free(it);
    return st;
}

static void expect_all(enum status wanted, const char *what, off_t at)
{
    struct engine *e = open_engine();
    struct error err = {0};
    for (int way = 0; way < 4; way++) {
        unsigned rows;
        enum status st = scan(e, way & 1 ? ENGINE_SCAN : ENGINE_DISK, way & 2, &rows);
        if (st != wanted) fail_msg("%s at %ld, way %d: %s after %u rows", what, (long)at, way, status_name(st), rows);
        if (st == ST_OK) assert_int_equal(rows, FILES * FILE_ROWS - 1);
    }
    assert_int_equal(engine_damage(e) != NULL, wanted == ST_CORRUPT);
    assert_int_equal(engine_verify(e, &err), wanted);
    engine_close(e);
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *ftw) { return remove(path); }

static void test_first_middle_and_last_block_of_each_file(void **state)
{
    static const off_t places[] = {100, FILE_ROWS / 2 * VALUE_BYTES, FILE_ROWS * VALUE_BYTES};
    char pattern[64];
    glob_t files;
    env = env_real_new();
    assert_non_null(mkdtemp(dir));
    fill();
    expect_all(ST_OK, "sound", 0);
    snprintf(pattern, sizeof pattern, "%s/*.sst", dir);
    assert_int_equal(glob(pattern, 0, NULL, &files), 0);
    assert_int_equal(files.gl_pathc, FILES + 1); /* the last has the tombstone */
    for (size_t file = 0; file < FILES; file++) {
        for (size_t i = 0; i < ARRAY_COUNT(places); i++) {
            flip(files.gl_pathv[file], places[i]);
            expect_all(ST_CORRUPT, files.gl_pathv[file], places[i]);
            flip(files.gl_pathv[file], places[i]);
        }
    }
    globfree(&files);
    env_real_free(env);
    nftw(dir, remove_one, 16, FTW_DEPTH | FTW_PHYS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_first_middle_and_last_block_of_each_file)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
