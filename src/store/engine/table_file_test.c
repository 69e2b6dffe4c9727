/* table_file_test.c - RocksDB reads back what table_file.c writes, and dead files go only when nobody can tell.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <ftw.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "base/mem.h"
#include "env/real.h"
#include "store/engine/engine.h"

static struct env *env;
static struct engine *engine;
static char dir[40];

static void reopen(void)
{
    struct engine_options options = {
        .cache_bytes = 32 << 20, .write_buffer_bytes = 1 << 20, .compacts_deletions = true};
    struct error err = {0};
    engine_close(engine);
    if (engine_open(env, dir, &options, &engine, &err) != ST_OK) fail_msg("%s", err.text);
}

static int set_up(void **state)
{
    snprintf(dir, sizeof dir, "/tmp/table_file_test_XXXXXX");
    assert_non_null(mkdtemp(dir));
    env = env_real_new();
    engine = NULL;
    reopen();
    return 0;
}

static int remove_one(const char *path, const struct stat *info, int kind, struct FTW *at) { return remove(path); }

static int tear_down(void **state)
{
    engine_close(engine);
    env_real_free(env);
    return nftw(dir, remove_one, 16, FTW_DEPTH | FTW_PHYS);
}

/* ---- reading back ---- */

struct rows {
    struct buf text;
    struct bytes *keys;
    size_t count;
};

static int by_bytes(const void *a, const void *b)
{
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

/* Few different bytes, so that keys share prefixes and are prefixes of each other. Half of them are negative as a char. */
static struct rows random_keys(struct rng *rng, uint8_t first, size_t count, size_t length_max)
{
    static const uint8_t alphabet[] = {0x00, 0x01, 0x80, 0xff};
    struct rows r = {.keys = mem_alloc(count * sizeof *r.keys)};
    buf_reserve(&r.text, count * (length_max + 1));
    for (size_t i = 0; i < count; i++) {
        size_t length = 1 + rng_next(rng) % length_max;
        uint8_t *key = buf_extend(&r.text, length);
        key[0] = first;
        for (size_t k = 1; k < length; k++) key[k] = alphabet[rng_next(rng) % sizeof alphabet];
        r.keys[i] = bytes_of(key, length);
    }
    qsort(r.keys, count, sizeof *r.keys, by_bytes);
    for (size_t i = 0; i < count; i++)
        if (i == 0 || !bytes_equal(r.keys[r.count - 1], r.keys[i])) r.keys[r.count++] = r.keys[i];
    return r;
}

static void rows_deinit(struct rows *r)
{
    buf_deinit(&r->text);
    mem_free(r->keys);
}

/* Empty ones, ones that compress and ones that do not, and a few that are larger than a block. */
static struct bytes value_of(struct bytes key)
{
    static uint8_t value[20000];
    struct rng rng;
    rng_init(&rng, hash64(key, 1));
    size_t size = rng_next(&rng) % (rng_next(&rng) % 500 == 0 ? sizeof value : 60);
    for (size_t i = 0; i < size; i++) value[i] = key.n > 1 && key.p[1] == 0 ? (uint8_t)rng_next(&rng) : 'v';
    return bytes_of(value, size);
}

static void ingest(const struct rows *r)
{
    struct engine_ingest *g;
    struct error err = {0};
    assert_int_equal(engine_ingest_new(engine, &g, &err), ST_OK);
    for (size_t i = 0; i < r->count; i++)
        assert_int_equal(engine_ingest_add(g, r->keys[i], value_of(r->keys[i]), &err), ST_OK);
    if (engine_ingest_finish_unflushed(g, &err) != ST_OK) fail_msg("%s", err.text);
}

static void assert_at(struct engine_iter *it, struct bytes key)
{
    assert_true(engine_iter_valid(it));
    assert_true(bytes_equal(engine_iter_key(it), key));
    assert_true(bytes_equal(engine_iter_value(it), value_of(key)));
}

static void assert_rows(const struct rows *r, const struct engine_snapshot *snapshot)
{
    uint8_t lo = r->keys[0].p[0], hi = lo + 1;
    struct engine_iter *it = engine_iter_new(engine, snapshot, bytes_of(&lo, 1), bytes_of(&hi, 1), ENGINE_DISK);
    engine_iter_first(it);
    for (size_t i = 0; i < r->count; i++, engine_iter_next(it)) assert_at(it, r->keys[i]);
    assert_false(engine_iter_valid(it));
    engine_iter_last(it);
    for (size_t i = r->count; i-- > 0; engine_iter_prev(it)) assert_at(it, r->keys[i]);
    assert_false(engine_iter_valid(it));
    assert_int_equal(engine_iter_status(it, NULL), ST_OK);
    engine_iter_free(it);
}

static void assert_each_is_found(const struct rows *r)
{
    struct buf after = {0};
    struct engine_iter *it = engine_iter_new(engine, NULL, BYTES_LIT(""), BYTES_LIT(""), ENGINE_DISK);
    for (size_t i = 0; i < r->count; i++) {
        struct engine_value v;
        assert_int_equal(engine_get(engine, r->keys[i], ENGINE_DISK, &v, NULL), ST_OK);
        assert_true(bytes_equal(v.bytes, value_of(r->keys[i])));
        engine_value_release(&v);
        if (i + 1 == r->count) break;
        buf_clear(&after);
        buf_put_bytes(&after, r->keys[i]);
        buf_put_u8(&after, 0);
        engine_iter_seek(it, buf_view(&after));
        assert_at(it, r->keys[i + 1]);
    }
    engine_iter_free(it);
    buf_deinit(&after);
}

static void random_rows_are_read_back(void **state)
{
    static const size_t shapes[][2] = {{1, 1}, {2, 5}, {17, 9}, {4000, 12}, {40000, 24}, {300, 9000}};
    struct rng rng;
    struct error err = {0};
    rng_init(&rng, 1);
    for (size_t i = 0; i < ARRAY_COUNT(shapes); i++) {
        struct rows r = random_keys(&rng, (uint8_t)('a' + i), shapes[i][0], shapes[i][1]);
        /* A snapshot has RocksDB write a sequence number into the file. */
        struct engine_snapshot *before = i % 2 != 0 ? engine_snapshot_take(engine) : NULL;
        ingest(&r);
        if (before != NULL) engine_snapshot_release(engine, before);
        reopen();
        assert_rows(&r, NULL);
        assert_each_is_found(&r);
        rows_deinit(&r);
    }
    if (engine_verify(engine, &err) != ST_OK) fail_msg("%s", err.text);
}

/* A read from memory is "not ready" if it needs a block that no read has needed before. Here the filters are in memory after the first
 * pass, and a block of rows only if a filter has let its key through. */
static void the_filter_spares_most_reads(void **state)
{
    enum { ROWS = 8000 };
    static uint8_t value[3000];
    struct engine_ingest *g;
    struct engine_value v;
    char key[16];
    unsigned not_spared = 0;
    assert_int_equal(engine_ingest_new(engine, &g, NULL), ST_OK);
    for (int i = 0; i < ROWS; i++) {
        snprintf(key, sizeof key, "%06d", i);
        assert_int_equal(engine_ingest_add(g, bytes_str(key), bytes_of(value, sizeof value), NULL), ST_OK);
    }
    assert_int_equal(engine_ingest_finish(g, NULL), ST_OK);
    for (int i = 0; i < ROWS; i++) {
        snprintf(key, sizeof key, "%06d absent", i);
        if (i % 1000 == 0) assert_int_equal(engine_get(engine, bytes_str(key), ENGINE_DISK, &v, NULL), ST_NOT_FOUND);
    }
    for (int i = 0; i < ROWS; i++) {
        snprintf(key, sizeof key, "%06d absent", i);
        not_spared += engine_get(engine, bytes_str(key), ENGINE_MEMORY, &v, NULL) != ST_NOT_FOUND;
    }
    assert_in_range(not_spared, 1, ROWS / 30);
}

/* ---- dead files ---- */

enum { FILES = 4 };

static void load_files(struct rows *files)
{
    struct rng rng;
    rng_init(&rng, 2);
    for (int i = 0; i < FILES; i++) {
        files[i] = random_keys(&rng, (uint8_t)('a' + i), 1500, 3000);
        ingest(&files[i]);
    }
}

static void write_batch(const char *deleted_from, const char *deleted_to, const struct bytes *key)
{
    struct engine_batch *b = engine_batch_new();
    engine_batch_delete_range(b, bytes_str(deleted_from), bytes_str(deleted_to));
    if (key != NULL) engine_batch_put(b, *key, value_of(*key));
    assert_int_equal(engine_write(engine, b, NULL), ST_OK);
    engine_batch_free(b);
}

static uint64_t row_count(void)
{
    uint64_t hash, rows;
    assert_int_equal(engine_checksum(engine, NULL, BYTES_LIT(""), BYTES_LIT(""), NULL, NULL, &hash, &rows, NULL),
                     ST_OK);
    return rows;
}

/* Overwrites some rows of the second file that was ingested, so that any compaction of it fails. */
static void spoil_second_file(void)
{
    char pattern[64];
    glob_t files;
    snprintf(pattern, sizeof pattern, "%s/*.sst", dir);
    assert_int_equal(glob(pattern, 0, NULL, &files), 0);
    assert_int_equal(files.gl_pathc, FILES);
    FILE *f = fopen(files.gl_pathv[1], "r+");
    assert_non_null(f);
    assert_int_equal(fseek(f, 100000, SEEK_SET), 0);
    assert_true(fputs("not what was written", f) >= 0);
    assert_int_equal(fclose(f), 0);
    globfree(&files);
}

static void dead_files_go_unread(void **state)
{
    struct rows files[FILES];
    struct error err = {0};
    load_files(files);
    spoil_second_file();
    write_batch("b", "d", &files[2].keys[700]); /* the third file's range gets a row again */
    assert_int_equal(engine_flush(engine, NULL), ST_OK);
    reopen();
    assert_int_equal(row_count(), files[0].count + 1 + files[3].count);
    assert_rows(&files[0], NULL);
    assert_rows(&files[3], NULL);
    if (engine_verify(engine, &err) != ST_OK) fail_msg("%s", err.text);
    for (int i = 0; i < FILES; i++) rows_deinit(&files[i]);
}

static uint64_t any_room(void *ctx) { return UINT64_MAX; }

static void a_snapshot_keeps_dead_files(void **state)
{
    struct rows files[FILES];
    load_files(files);
    struct engine_snapshot *before = engine_snapshot_take_loose(engine);
    write_batch("a", "z", NULL);
    assert_int_equal(engine_flush(engine, NULL), ST_OK);
    assert_int_equal(row_count(), 0);
    assert_int_equal(engine_compact(engine, &(struct engine_compaction){.room = any_room}, NULL), ST_OK);
    for (int i = 0; i < FILES; i++) assert_rows(&files[i], before);
    engine_snapshot_release(engine, before);
    for (int i = 0; i < FILES; i++) rows_deinit(&files[i]);
}

/* Their indexes begin within four bytes of each other, which RocksDB's block cache does not tell apart. */
static void test_files_of_nearly_one_size_are_verified(void **state)
{
    struct error err = {0};
    struct rng rng;
    uint8_t value[300];
    rng_init(&rng, 1);
    for (size_t i = 0; i < sizeof value; i++) value[i] = (uint8_t)rng_next(&rng);
    for (uint8_t key = 1; key <= 8; key++) {
        struct engine_ingest *ingest;
        assert_int_equal(engine_ingest_new(engine, &ingest, &err), ST_OK);
        assert_int_equal(engine_ingest_add(ingest, bytes_of(&key, 1), bytes_of(value, sizeof value - key), &err),
                         ST_OK);
        assert_int_equal(engine_ingest_finish(ingest, &err), ST_OK);
    }
    if (engine_verify(engine, &err) != ST_OK) fail_msg("%s", err.text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_files_of_nearly_one_size_are_verified, set_up, tear_down),
        cmocka_unit_test_setup_teardown(random_rows_are_read_back, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_filter_spares_most_reads, set_up, tear_down),
        cmocka_unit_test_setup_teardown(dead_files_go_unread, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_snapshot_keeps_dead_files, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
