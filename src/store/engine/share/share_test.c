/* share_test.c - the copy of a table has exactly its snapshot's rows, whatever the engine's files are like, and takes little space.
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
#include <unistd.h>

#include "base/hash.h"
#include "base/tier_test_util.h"
#include "env/real.h"
#include "store/engine/engine.h"
#include "store/engine/engine_rocks_extra.h"
#include "store/engine/ingest_parts.h"

enum { ROWS = 20000, STAMP_AT = 2, TABLES_MAX = 64 };

static struct env *env;
static struct engine *engine;
static struct error err;
static struct rng rng;
static char root[40], dir[60];

#define OK(call)                                       \
    do {                                               \
        if ((call) != ST_OK) fail_msg("%s", err.text); \
    } while (0)

static enum status reopen(void)
{
    struct engine_options options = {
        .cache_bytes = 8 << 20, .write_buffer_bytes = 16 << 20, .compacts_deletions = true};
    engine_close(engine);
    engine = NULL;
    return engine_open(env, dir, &options, &engine, &err);
}

static int set_up(void **state)
{
    snprintf(root, sizeof root, "/tmp/share_test_XXXXXX");
    assert_non_null(mkdtemp(root));
    snprintf(dir, sizeof dir, "%s/engine", root);
    env = env_real_new();
    engine = NULL;
    rng_init(&rng, 1);
    OK(reopen());
    return 0;
}

static int remove_one(const char *path, const struct stat *info, int kind, struct FTW *at) { return remove(path); }

static int tear_down(void **state)
{
    engine_close(engine);
    env_real_free(env);
    return nftw(root, remove_one, 16, FTW_DEPTH | FTW_PHYS);
}

/* ---- rows ---- */

/* The key of an odd row begins with that of the row before. */
static struct bytes key_of(uint32_t table, uint64_t row)
{
    static uint8_t keys[8][9];
    static unsigned next;
    uint8_t *key = keys[next++ % ARRAY_COUNT(keys)];
    put_be32(key, table);
    put_be32(key + 4, (uint32_t)row / 2);
    key[8] = row % 1000 == 1 ? 1 : 'x'; /* RocksDB then shares a part of the previous key's tag */
    return bytes_of(key, 8 + row % 2);
}

/* Half of it compresses. */
static struct bytes random_value(void)
{
    static uint8_t value[70000];
    size_t size = rng_below(&rng, 4000) == 0 ? sizeof value : 16 + rng_below(&rng, 300);
    memset(value, 0, size);
    for (size_t at = 0; at < size / 2; at += 8) put_u64(value + at, rng_next(&rng));
    return bytes_of(value, size);
}

static void write_and_free(struct engine_batch *batch)
{
    enum status st;
    while ((st = engine_write(engine, batch, &err)) == ST_BUSY) usleep(1000);
    OK(st);
    engine_batch_free(batch);
}

static void put_rows(uint32_t table, uint64_t from, uint64_t to, uint64_t step)
{
    struct engine_batch *batch = engine_batch_new();
    for (uint64_t row = from; row < to; row += step) engine_batch_put(batch, key_of(table, row), random_value());
    engine_batch_put(batch, BYTES_LIT("\xff\xff applied"), random_value());
    write_and_free(batch);
}

static void delete_rows(uint32_t table, uint64_t from, uint64_t to, uint64_t step)
{
    struct engine_batch *batch = engine_batch_new();
    if (step == 1) engine_batch_delete_range(batch, key_of(table, from), key_of(table, to));
    for (uint64_t row = from; step != 1 && row < to; row += step) engine_batch_delete(batch, key_of(table, row));
    write_and_free(batch);
}

static void ingest_rows(uint32_t table, uint64_t from, uint64_t to, uint64_t step)
{
    struct engine_ingest *ingest;
    OK(engine_ingest_new(engine, &ingest, &err));
    if (rng_below(&rng, 2) == 0) OK(engine_ingest_clear(ingest, key_of(table, from), key_of(table, to), &err));
    for (uint64_t row = from; row < to; row += step)
        OK(engine_ingest_add(ingest, key_of(table, row), random_value(), &err));
    OK(engine_ingest_finish(ingest, &err));
}

static uint64_t much_room(void *ctx) { return UINT64_MAX; }
static void compact(void) { OK(engine_compact(engine, &(struct engine_compaction){.room = much_room}, &err)); }
static void drop(uint32_t table) { OK(engine_drop_range(engine, key_of(table, 0), key_of(table + 1, 0), &err)); }

/* ---- copies ---- */

struct copying {
    struct engine_ingest *ingest; /* NULL: the rows are only hashed */
    struct row_rewrite rewrite;
    uint64_t odd_every; /* not 0: about one row in so many is left out, and another is changed */
    uint64_t hash;
    struct buf key, value;
};

static bool copy_row(void *ctx, struct bytes key, struct bytes value)
{
    struct copying *c = ctx;
    uint64_t lot = c->odd_every != 0 ? hash64(key, 0) % c->odd_every : 2;
    if (lot == 0) return true;
    buf_clear(&c->key);
    buf_clear(&c->value);
    buf_put_bytes(&c->key, key);
    buf_put_bytes(&c->value, value);
    put_be32(c->key.p, c->rewrite.table);
    if (c->rewrite.stamp != 0) put_u64(c->value.p + STAMP_AT, c->rewrite.stamp);
    if (lot == 1) c->value.p[value.n - 1]++;
    if (c->ingest != NULL) OK(engine_ingest_add(c->ingest, buf_view(&c->key), buf_view(&c->value), &err));
    else c->hash = engine_checksum_row(c->hash, buf_view(&c->key), buf_view(&c->value));
    return true;
}

/* Returns the hash that the copy must have, by RocksDB's own iterator. It releases the snapshot. */
static uint64_t copy_snapshot(struct engine_snapshot *snapshot, uint32_t from, struct copying c)
{
    struct engine_ingest *ingest;
    OK(engine_flush(engine, &err));
    OK(engine_ingest_new(engine, &ingest, &err));
    for (uint64_t row = 0, end; row < ROWS; row = end + (c.odd_every != 0 ? rng_below(&rng, 200) : 0)) {
        end = row + 1 + rng_below(&rng, ROWS / 3);
        struct engine_range range = {key_of(from, row), key_of(from, end)};
        c.ingest = ingest;
        OK(engine_ingest_scan(ingest, &(struct engine_sharing){snapshot, c.rewrite, key_of(from + 1, 0)}, range,
                              copy_row, &c, &err));
        c.ingest = NULL;
        struct engine_iter *it = engine_iter_new(engine, snapshot, range.lo, range.hi, ENGINE_DISK);
        for (engine_iter_first(it); engine_iter_valid(it); engine_iter_next(it))
            copy_row(&c, engine_iter_key(it), engine_iter_value(it));
        OK(engine_iter_status(it, &err));
        engine_iter_free(it);
    }
    if (c.hash != 0) OK(engine_ingest_finish_unflushed(ingest, &err));
    else engine_ingest_abort(ingest);
    engine_snapshot_release(engine, snapshot);
    buf_deinit(&c.key);
    buf_deinit(&c.value);
    return c.hash;
}

static uint64_t copy_table(uint32_t from, uint32_t to)
{
    return copy_snapshot(engine_snapshot_take_loose(engine), from,
                         (struct copying){.rewrite = {to, STAMP_AT, 1000 + to}});
}

/* As the receiver of a snapshot does, in two parts. A stamp rises every so many rows. Returns the hash that the copy must have. */
static uint64_t receive_table(uint32_t from, struct copying c, uint64_t rows_a_stamp, struct similar_tables similar)
{
    struct engine_ingest *ingest;
    uint32_t to = c.rewrite.table;
    uint64_t rows = 0;
    OK(engine_ingest_new(engine, &ingest, &err));
    for (uint64_t row = 0, end; row < ROWS; row = end) {
        end = row + ROWS / 2;
        struct ingest_part part = {
            {key_of(to, row), key_of(to, end)}, similar, c.rewrite.stamp != 0 ? STAMP_AT : 0, .has_family = true};
        OK(engine_ingest_begin_part(ingest, &part, &err));
        struct engine_iter *it = engine_iter_new(engine, NULL, key_of(from, row), key_of(from, end), ENGINE_DISK);
        for (engine_iter_first(it); engine_iter_valid(it); engine_iter_next(it)) {
            c.rewrite.stamp += c.rewrite.stamp != 0 && ++rows % rows_a_stamp == 0;
            c.ingest = ingest;
            copy_row(&c, engine_iter_key(it), engine_iter_value(it));
            c.ingest = NULL;
            copy_row(&c, engine_iter_key(it), engine_iter_value(it));
        }
        OK(engine_iter_status(it, &err));
        engine_iter_free(it);
    }
    OK(engine_ingest_add(ingest, BYTES_LIT("\xff\xff applied"), random_value(), &err));
    OK(engine_ingest_clear(ingest, key_of(to, 0), key_of(to + 1, 0), &err));
    OK(engine_ingest_finish(ingest, &err));
    buf_deinit(&c.key);
    buf_deinit(&c.value);
    return c.hash;
}

static enum status scan_hash(uint32_t table, uint64_t *out)
{
    uint64_t rows;
    return engine_checksum(engine, NULL, key_of(table, 0), key_of(table + 1, 0), NULL, NULL, out, &rows, &err);
}

static uint64_t hash_of(uint32_t table)
{
    uint64_t hash = 0;
    OK(scan_hash(table, &hash));
    return hash;
}

/* These go through the filter. */
static uint64_t hash_by_gets(uint32_t table)
{
    uint64_t hash = 0;
    for (uint64_t row = 0; row < ROWS; row++) {
        struct engine_value value;
        enum status st = engine_get(engine, key_of(table, row), ENGINE_PAGE_CACHE, &value, &err);
        OK(st == ST_NOT_READY ? engine_get(engine, key_of(table, row), ENGINE_DISK, &value, &err) : st);
        hash = engine_checksum_row(hash, key_of(table, row), value.bytes);
        engine_value_release(&value);
    }
    return hash;
}

/* ---- files ---- */

static char found[200]; /* the first that count_files has found */

static size_t count_files(const char *pattern)
{
    glob_t all = {0};
    snprintf(found, sizeof found, "%s/%s", dir, pattern);
    size_t count = glob(found, 0, NULL, &all) == 0 ? all.gl_pathc : 0;
    if (count != 0) snprintf(found, sizeof found, "%s", all.gl_pathv[0]);
    globfree(&all);
    return count;
}

static uint64_t disk_bytes(void)
{
    struct engine_stats stats;
    for (engine_stats(engine, &stats); stats.compaction_due || stats.compactions_running != 0;
         engine_stats(engine, &stats))
        usleep(1000);
    return stats.disk_bytes;
}

static void flip_byte(const char *pattern, long at)
{
    assert_true(count_files(pattern) != 0);
    FILE *file = fopen(found, "r+");
    assert_non_null(file);
    assert_int_equal(fseek(file, at, at < 0 ? SEEK_END : SEEK_SET), 0);
    int byte = fgetc(file);
    assert_int_equal(fseek(file, -1, SEEK_CUR), 0);
    fputc(byte ^ 1, file);
    assert_int_equal(fclose(file), 0);
}

/* ---- tests ---- */

static void test_copies_take_little_space_and_outlive_their_sources(void **state)
{
    put_rows(1, 0, ROWS, 1);
    put_rows(9, 0, 10, 1); /* so the compacted file reaches over the copies */
    compact();
    uint64_t original = disk_bytes();
    struct engine_snapshot *of_a_scrub = engine_snapshot_take_of(engine, 1);
    uint64_t hash = copy_table(1, 2);
    engine_snapshot_release(engine, of_a_scrub);
    assert_int_equal(hash_by_gets(2), hash);
    hash = copy_table(2, 3);
    assert_in_range(disk_bytes(), original, original * 125 / 100);
    assert_in_range(engine_range_bytes(engine, key_of(3, 0), key_of(4, 0)), original * 9 / 10, original * 11 / 10);
    assert_in_range(engine_range_bytes(engine, key_of(3, 0), key_of(3, ROWS / 2)), original * 4 / 10,
                    original * 6 / 10);
    drop(1);
    drop(2);
    OK(reopen());
    OK(engine_verify(engine, &err));
    assert_int_equal(hash_by_gets(3), hash);
    assert_in_range(disk_bytes(), original * 9 / 10, original * 12 / 10);
    drop(3);
    assert_in_range(disk_bytes(), 0, original / 50);
    OK(reopen());
    assert_int_equal(count_files("*.sst.*"), 0);
}

static void test_the_compactions_of_other_tables_leave_a_copy_alone(void **state)
{
    if (rocks_version() >= 802) skip(); /* only in an engine of hundreds of MiB: see flush_and_reap */
    put_rows(2, 0, ROWS, 1);
    copy_table(2, 3);
    uint64_t shared = disk_bytes();
    for (int round = 0; round < 30; round++) {
        put_rows(1, 0, 500, 1);
        put_rows(4, 0, 500, 1);
        if (round % 14 == 0) delete_rows(1, 0, 100, 1);
        if (round == 15) delete_rows(4, 0, ROWS, 1);
        if (round == 16) drop(4);
        OK(engine_flush(engine, &err));
        assert_true(disk_bytes() != 0);
    }
    assert_int_equal(count_files("*.map"), 1);
    assert_in_range(disk_bytes(), 0, shared * 3 / 2);
}

static void test_a_written_copy_outlasts_the_drop_of_its_neighbours(void **state)
{
    if (rocks_version() >= 802) skip(); /* as above */
    put_rows(2, 0, ROWS, 1);
    copy_table(2, 4);
    for (uint32_t neighbour = 3; neighbour <= 5; neighbour += 2) {
        put_rows(neighbour, 0, 10, 1);
        put_rows(4, 0, ROWS, ROWS / 4);
        OK(engine_flush(engine, &err));
        drop(neighbour);
        assert_true(disk_bytes() != 0);
        assert_int_equal(count_files("*.map"), 1);
    }
}

static void test_copies_outlast_drops_in_quick_succession(void **state)
{
    if (rocks_version() >= 802) skip(); /* as above */
    put_rows(20, 0, ROWS, 1);
    for (uint32_t copy = 21; copy <= 26; copy++) copy_table(20, copy);
    for (uint32_t copy = 21; copy <= 26; copy++) {
        put_rows(copy, 5, 6, 1);
        delete_rows(copy, 2 * ROWS, 3 * ROWS, 1);
    }
    for (uint32_t table = 1; table <= 8; table++) {
        put_rows(table, 0, 10, 1);
        drop(table);
    }
    assert_true(disk_bytes() != 0);
    assert_int_equal(count_files("*.map"), 6);
}

static void test_received_rows_share_with_any_similar_table(void **state)
{
    put_rows(1, 0, ROWS, 1);
    put_rows(2, 0, ROWS, 1);
    put_rows(9, 0, 10, 1);
    compact();
    uint64_t originals = disk_bytes();
    struct engine_snapshot *unrelated = engine_snapshot_take_loose(engine);
    receive_table(2, (struct copying){.rewrite = {3, STAMP_AT, 7}}, ROWS / 5, (struct similar_tables){{1, 2}, 2, 1});
    uint64_t hash = receive_table(3, (struct copying){.rewrite = {4, STAMP_AT, 70}}, ROWS / 3,
                                  (struct similar_tables){{3}, 1});
    engine_snapshot_release(engine, unrelated);
    assert_in_range(disk_bytes(), originals, originals * 115 / 100);
    drop(2);
    drop(3);
    OK(reopen());
    OK(engine_verify(engine, &err));
    assert_int_equal(hash_by_gets(4), hash);

    size_t files = count_files("*.sst");
    hash = receive_table(1, (struct copying){.rewrite = {5, STAMP_AT, 7}}, 100, (struct similar_tables){{1}, 1});
    assert_int_equal(hash_of(5), hash);
    assert_in_range(count_files("*.sst"), 1, files + 25);
}

static void test_parts_replace_no_rows(void **state)
{
    struct engine_ingest *ingest;
    put_rows(1, 0, 10, 1);
    OK(engine_ingest_new(engine, &ingest, &err));
    OK(engine_ingest_begin_part(ingest, &(struct ingest_part){{key_of(1, 0), key_of(1, ROWS)}}, &err));
    OK(engine_ingest_add(ingest, key_of(1, 0), random_value(), &err));
    assert_int_equal(engine_ingest_clear(ingest, key_of(1, 0), key_of(1, ROWS), &err), ST_BUSY);
    engine_ingest_abort(ingest);
    assert_int_equal(count_files("ingest-*"), 0);
}

static void test_a_small_table_keeps_no_large_file(void **state)
{
    put_rows(1, 0, ROWS, 1);
    put_rows(2, 0, ROWS / 20, 1);
    uint64_t hash = copy_table(2, 3);
    assert_int_equal(hash_of(3), hash);
    assert_int_equal(count_files("*.sst.*"), 0);
}

static void test_a_checkpoint_has_the_companions(void **state)
{
    ingest_rows(1, 0, ROWS, 1);
    uint64_t hash = copy_table(1, 2);
    snprintf(dir, sizeof dir, "%s/checkpoint", root);
    OK(engine_checkpoint(engine, dir, &err));
    drop(1);
    drop(2);
    assert_int_equal(count_files("*.map"), 1);
    char stray[100];
    snprintf(stray, sizeof stray, "%s/999999.sst.map", dir);
    assert_int_equal(link(found, stray), 0);
    OK(reopen());
    assert_int_equal(count_files("*.map"), 1);
    assert_int_equal(hash_of(2), hash);
}

static enum status reopen_and_scan(uint32_t table)
{
    uint64_t hash;
    enum status st = reopen();
    return st == ST_OK ? scan_hash(table, &hash) : st;
}

static void test_damage_is_noticed(void **state)
{
    static const struct {
        const char *file;
        long at;
    } places[] = {{"*.sst.1", 500000}, {"*.map", 10}, {"*.map", -20}, {"*.map", -1}};
    ingest_rows(1, 0, ROWS, 1);
    copy_table(1, 2);
    for (size_t i = 0; i < ARRAY_COUNT(places); i++) {
        flip_byte(places[i].file, places[i].at);
        assert_int_equal(reopen_and_scan(2), ST_CORRUPT);
        flip_byte(places[i].file, places[i].at);
        OK(reopen_and_scan(2));
    }

    struct copying c = {.rewrite = {3}};
    struct engine_snapshot *snapshot = engine_snapshot_take_loose(engine);
    flip_byte("*.sst.1", 500000);
    OK(engine_ingest_new(engine, &c.ingest, &err));
    assert_int_equal(engine_ingest_scan(c.ingest, &(struct engine_sharing){snapshot, c.rewrite, key_of(2, 0)},
                                        (struct engine_range){key_of(1, 0), key_of(1, ROWS)}, copy_row, &c, &err),
                     ST_CORRUPT);
    engine_ingest_abort(c.ingest);
    engine_snapshot_release(engine, snapshot);
    buf_deinit(&c.key);
    buf_deinit(&c.value);
    assert_int_equal(count_files("ingest-*"), 0);

    assert_int_equal(count_files("*.sst.1"), 1);
    assert_int_equal(unlink(found), 0);
    assert_int_equal(reopen(), ST_CORRUPT);
}

static void change_at_random(uint32_t table)
{
    static void (*const changes[])(uint32_t, uint64_t, uint64_t, uint64_t) = {put_rows, put_rows, delete_rows,
                                                                              ingest_rows};
    static const uint64_t steps[] = {1, 1, 3, 150};
    for (uint64_t left = rng_below(&rng, 5); left != 0; left--) {
        uint64_t from = rng_below(&rng, ROWS), length = 1 + rng_below(&rng, MIN(ROWS - from, ROWS / 4)),
                 step = steps[rng_below(&rng, ARRAY_COUNT(steps))];
        changes[rng_below(&rng, ARRAY_COUNT(changes))](table, from, from + length, step);
        if (rng_below(&rng, 3) == 0) OK(engine_flush(engine, &err));
    }
}

static void test_copies_equal_their_snapshots(void **state)
{
    uint64_t hashes[TABLES_MAX];
    uint32_t count = (uint32_t)by_tier(24, TABLES_MAX), with_maps = 0;
    rng_init(&rng, *(uint64_t *)*state);
    put_rows(0, 0, ROWS, 1);
    for (uint32_t to = 1; to < count; to++) {
        uint32_t from = (uint32_t)rng_below(&rng, to);
        struct engine_snapshot *older = engine_snapshot_take_loose(
            engine); /* so files have several versions of a row */
        change_at_random(from);
        struct engine_snapshot *snapshot = engine_snapshot_take_of(engine, from);
        change_at_random(from);
        hashes[from] = hash_of(from);
        if (to % 11 == 0) compact();
        struct copying c = {.rewrite = {to, STAMP_AT, rng_below(&rng, 3)}, .odd_every = to % 2 * 500};
        if (to % 3 == 0) {
            struct similar_tables similar = {{(uint32_t)rng_below(&rng, to), from}, 2};
            hashes[to] = receive_table(from, c, 1 + rng_below(&rng, ROWS), similar);
            engine_snapshot_release(engine, snapshot);
        } else {
            hashes[to] = copy_snapshot(snapshot, from, c);
        }
        engine_snapshot_release(engine, older);
        assert_int_equal(hash_of(to), hashes[to]);
        with_maps += count_files("*.map") != 0;
    }
    OK(engine_flush(engine, &err));
    OK(reopen());
    for (uint32_t table = 0; table < count; table++) assert_int_equal(hash_of(table), hashes[table]);
    assert_true(with_maps > count / 4);
}

/* The optional argument is a seed. */
int main(int argc, char **argv)
{
    uint64_t seed = 1;
    if (argc > 1 && !bytes_to_u64(bytes_str(argv[1]), &seed)) return 2;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_copies_take_little_space_and_outlive_their_sources, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_the_compactions_of_other_tables_leave_a_copy_alone, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_received_rows_share_with_any_similar_table, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_written_copy_outlasts_the_drop_of_its_neighbours, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_copies_outlast_drops_in_quick_succession, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_parts_replace_no_rows, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_small_table_keeps_no_large_file, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_checkpoint_has_the_companions, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_damage_is_noticed, set_up, tear_down),
        cmocka_unit_test_prestate_setup_teardown(test_copies_equal_their_snapshots, set_up, tear_down, &seed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
