/* encrypted_test.c - encrypted files: compared with a copy in memory, torn, reused and damaged.
 * SPDX-License-Identifier: Apache-2.0 */
#include "env/encrypted.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/hash.h"
#include "env/file_cipher.h"
#include "env/real_test_util.h"
#include "env/uncached.h"

enum { PAGE = CIPHER_PAGE_BYTES, HEADER = CIPHER_HEADER_BYTES, SECTOR = 512, LARGE = 5 << 20 };

static const struct cipher_key key = {{1, 2, 3}}, other_key = {{4}};
static const uint8_t zeros[2 * PAGE];

struct fixture {
    struct env *env;
    char dir[64], path[80];
    struct env_file *file, *raw; /* the same file, with and without the cipher */
    uint8_t *model, *got;
    struct rng rng;
};

static int set_up(void **state)
{
    struct fixture *f = *state = mem_zalloc(sizeof *f);
    f->env = env_real_new();
    f->model = mem_zalloc(LARGE);
    f->got = mem_alloc(LARGE);
    rng_init(&f->rng, 1);
    snprintf(f->dir, sizeof f->dir, "/tmp/cairn_encrypted_XXXXXX");
    assert_non_null(mkdtemp(f->dir));
    snprintf(f->path, sizeof f->path, "%s/file", f->dir);
    data_key_use(&key);
    assert_int_equal(env_file_open(f->env, f->path, ENV_CREATE, &f->file, NULL), ST_OK);
    assert_int_equal(env_file_open_plain(f->env, f->path, ENV_WRITE, &f->raw, NULL), ST_OK);
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    env_file_close(f->file);
    env_file_close(f->raw);
    data_key_use(NULL);
    int result = unlink(f->path) | rmdir(f->dir);
    env_real_free(f->env);
    mem_free(f->model);
    mem_free(f->got);
    mem_free(f);
    return result;
}

static void reopen(struct fixture *f)
{
    env_file_close(f->file);
    assert_int_equal(env_file_open(f->env, f->path, ENV_WRITE, &f->file, NULL), ST_OK);
}

/* Writes new bytes, by one of the three ways. */
static void write_new(struct fixture *f, size_t offset, size_t n)
{
    uint64_t way = rng_below(&f->rng, 3), first = rng_below(&f->rng, 256);
    uint8_t *p = f->model + offset;
    for (size_t i = 0; i < n; i++) p[i] = (uint8_t)(first + i % 251);
    enum status st = way == 0   ? env_file_write(f->file, offset, p, n, NULL)
                     : way == 1 ? env_file_write_uncached(f->file, offset, p, n, NULL)
                                : env_file_write_pages(f->file, offset, p, n, NULL);
    assert_int_equal(st, ST_OK);
}

static void assert_reads(struct fixture *f, size_t offset, size_t n)
{
    enum status st = rng_below(&f->rng, 2) == 0 ? env_file_read(f->file, offset, f->got, n, NULL)
                                                : env_file_read_uncached(f->file, offset, f->got, n, NULL);
    assert_int_equal(st, ST_OK);
    assert_true(memcmp(f->got, f->model + offset, n) == 0);
}

static void assert_file_is_model(struct fixture *f, size_t size)
{
    uint64_t found = 0;
    reopen(f);
    assert_int_equal(env_file_size(f->file, &found, NULL), ST_OK);
    assert_int_equal(found, size);
    assert_reads(f, 0, size);
    assert_reads(f, 1, size - 1);
    for (int i = 0; i < 200; i++) {
        size_t offset = rng_below(&f->rng, size);
        assert_reads(f, offset, rng_below(&f->rng, MIN(size - offset, (size_t)3 * PAGE) + 1));
    }
    assert_int_equal(env_file_read(f->file, size - 1, f->got, 2, NULL), ST_CORRUPT);
    assert_int_equal(env_file_read(f->raw, HEADER, f->got, size, NULL), ST_OK);
    assert_null(memmem(f->got, size, "ABCDEFGHIJKLMNOP", 16)); /* which write_new puts into every 251 bytes or so */
}

static void appends_of_any_size_are_read_back(void **state)
{
    struct fixture *f = *state;
    size_t end = 0;
    for (int i = 0; i < 100; i++) {
        size_t n = i == 50 ? 3 << 20 : rng_below(&f->rng, i % 2 == 0 ? 40 : 3 * PAGE);
        write_new(f, end, n);
        end += n;
    }
    assert_file_is_model(f, end);
}

static void no_key_stream_is_used_twice(void **state)
{
    struct fixture *f = *state;
    write_new(f, 0, 100);
    assert_int_equal(env_file_write(f->file, 99, "ab", 2, NULL), ST_INVALID);
    reopen(f);
    assert_int_equal(env_file_write(f->file, 99, "ab", 2, NULL), ST_INVALID);
    assert_int_equal(env_file_truncate(f->file, 50, NULL), ST_OK);
    assert_int_equal(env_file_write(f->file, 50, "ab", 2, NULL), ST_INVALID);
    assert_file_is_model(f, 50);
}

static void pages_are_overwritten_anywhere(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(env_file_begin_pages(f->file, NULL), ST_OK);
    assert_int_equal(env_file_zero_fill(f->file, 20 * PAGE, NULL), ST_OK);
    for (int i = 0; i < 30; i++) {
        size_t unit = i % 2 == 0 ? PAGE : 1;
        write_new(f, rng_below(&f->rng, 16 * PAGE) / unit * unit, rng_below(&f->rng, 3 * PAGE) / unit * unit);
    }
    assert_file_is_model(f, 20 * PAGE);
    write_new(f, 19 * PAGE + 5, LARGE - 19 * PAGE - 9); /* the file grows by whole pages */
    assert_file_is_model(f, LARGE);
    assert_int_equal(env_file_truncate(f->raw, HEADER + PAGE + SECTOR, NULL), ST_OK);
    assert_file_is_model(f, PAGE + SECTOR);
}

static void each_sector_of_a_torn_page_is_old_or_new(void **state)
{
    struct fixture *f = *state;
    uint8_t old_raw[SECTOR], old[SECTOR];
    assert_int_equal(env_file_begin_pages(f->file, NULL), ST_OK);
    write_new(f, 0, PAGE);
    memcpy(old, f->model + SECTOR, SECTOR);
    assert_int_equal(env_file_read(f->raw, HEADER + SECTOR, old_raw, SECTOR, NULL), ST_OK);
    write_new(f, 0, PAGE);
    assert_int_equal(env_file_write(f->raw, HEADER + SECTOR, old_raw, SECTOR, NULL), ST_OK);
    memcpy(f->model + SECTOR, old, SECTOR);
    assert_int_equal(env_file_write(f->raw, HEADER + 5 * SECTOR, zeros, SECTOR, NULL), ST_OK);
    memset(f->model + 5 * SECTOR, 0, SECTOR);
    assert_file_is_model(f, PAGE);
}

static void equal_pages_differ_by_place_and_by_reuse(void **state)
{
    struct fixture *f = *state;
    for (size_t life = 0; life < 2; life++) {
        assert_int_equal(env_file_begin_pages(f->file, NULL), ST_OK);
        assert_int_equal(env_file_write(f->file, 0, zeros, 2 * PAGE, NULL), ST_OK);
        assert_int_equal(env_file_read(f->raw, HEADER, f->got + life * 2 * PAGE, 2 * PAGE, NULL), ST_OK);
    }
    for (size_t page = 1; page < 4; page++) assert_memory_not_equal(f->got, f->got + page * PAGE, 16);
    write_new(f, 0, PAGE);
    assert_int_equal(env_file_clear(f->file, 3 * PAGE, NULL), ST_OK);
    memset(f->model, 0, PAGE);
    assert_file_is_model(f, 3 * PAGE);
}

static void a_lost_header_is_damage(void **state)
{
    struct fixture *f = *state;
    write_new(f, 0, 100);
    data_key_use(&other_key);
    reopen(f);
    assert_int_equal(env_file_read(f->file, 0, f->got, 1, NULL), ST_CORRUPT);
    data_key_use(&key);
    assert_int_equal(env_file_write(f->raw, 0, zeros, SECTOR, NULL), ST_OK);
    assert_file_is_model(f, 100); /* by the second copy */
    assert_int_equal(env_file_write(f->raw, 0, zeros, HEADER, NULL), ST_OK);
    reopen(f);
    assert_int_equal(env_file_read(f->file, 0, f->got, 1, NULL), ST_CORRUPT);
    assert_int_equal(env_file_write(f->file, 100, "a", 1, NULL), ST_CORRUPT);
    uint64_t size = 1;
    assert_int_equal(env_file_truncate(f->raw, 10, NULL), ST_OK);
    reopen(f);
    assert_int_equal(env_file_size(f->file, &size, NULL), ST_OK);
    assert_int_equal(size, 0);
}

static void only_the_wrapping_key_unwraps(void **state)
{
    uint8_t wrapped[WRAPPED_KEY_BYTES];
    struct cipher_key found = {{0}};
    cipher_key_wrap(&other_key, &key, wrapped);
    assert_false(cipher_key_unwrap(&key, wrapped, &found));
    assert_true(cipher_key_unwrap(&other_key, wrapped, &found));
    assert_memory_equal(&found, &key, sizeof key);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(appends_of_any_size_are_read_back, set_up, tear_down),
        cmocka_unit_test_setup_teardown(no_key_stream_is_used_twice, set_up, tear_down),
        cmocka_unit_test_setup_teardown(pages_are_overwritten_anywhere, set_up, tear_down),
        cmocka_unit_test_setup_teardown(each_sector_of_a_torn_page_is_old_or_new, set_up, tear_down),
        cmocka_unit_test_setup_teardown(equal_pages_differ_by_place_and_by_reuse, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_lost_header_is_damage, set_up, tear_down),
        cmocka_unit_test(only_the_wrapping_key_unwraps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
