/* control_copy_test.c - the catalog's copy on disk: appended to, torn, damaged.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>
#include <unistd.h>

#include "cluster/control/control_copy.h"
#include "env/real_test_util.h"
#include "model/catalog/catalog_test_util.h"

enum { SAVES = 6 };

static char dir[64], file[80];

static int setup(void **state)
{
    snprintf(dir, sizeof dir, "/tmp/cairn_copy_test_XXXXXX");
    if (mkdtemp(dir) == NULL) return -1;
    snprintf(file, sizeof file, "%s/catalog", dir);
    *state = env_real_new();
    return 0;
}

static int teardown(void **state)
{
    env_real_free(*state);
    unlink(file);
    return rmdir(dir);
}

/* Each epoch has a partition more. */
static struct catalog *make(uint64_t epoch)
{
    struct catalog *c = catalog_new();
    struct catalog_partition p[SAVES] = {0};
    c->epoch = epoch;
    for (uint32_t i = 0; i < epoch; i++)
        p[i] = (struct catalog_partition){
            .id = i + 1, .epoch = i + 1, .table = 1, .lo = point_of_slot(i), .hi = point_of_slot(i + 1)};
    put_partitions(c, p, epoch);
    return c;
}

/* The epoch that is read; 0: it is said to be damaged. */
static uint64_t load(struct env *env)
{
    struct catalog *c;
    struct error err = {0};
    enum status st = control_load(env, dir, &c, &err);
    if (st == ST_CORRUPT) {
        assert_non_null(strstr(err.text, "--join"));
        return 0;
    }
    assert_int_equal(st, ST_OK);
    uint64_t epoch = c->epoch;
    assert_int_equal(catalog_count(c), epoch);
    catalog_unref(c);
    return epoch;
}

/* Saves them all, and tells where the file ended after each. */
static void save_all(struct env *env, uint64_t ends[SAVES + 1])
{
    struct control_copy k = {0};
    struct error err = {0};
    for (uint64_t epoch = 1; epoch <= SAVES; epoch++) {
        struct catalog *c = make(epoch);
        assert_int_equal(control_copy_save(&k, env, dir, c, &err), ST_OK);
        catalog_unref(c);
        ends[epoch] = k.size;
        assert_int_equal(load(env), epoch);
    }
    assert_true(ends[1] < ends[2]); /* it was appended */
    control_copy_close(&k);
}

static struct buf read_file(struct env *env)
{
    struct buf b = {0};
    struct env_file *f;
    struct error err = {0};
    uint64_t size;
    assert_int_equal(env_file_open(env, file, ENV_READ, &f, &err), ST_OK);
    assert_int_equal(env_file_size(f, &size, &err), ST_OK);
    assert_int_equal(env_file_read(f, 0, buf_extend(&b, size), size, &err), ST_OK);
    env_file_close(f);
    return b;
}

static void write_file(struct env *env, struct bytes b)
{
    struct env_file *f;
    struct error err = {0};
    unlink(file);
    assert_int_equal(env_file_open(env, file, ENV_CREATE, &f, &err), ST_OK);
    assert_int_equal(env_file_write(f, 0, b.p, b.n, &err), ST_OK);
    env_file_close(f);
}

/* A crash while the last catalog was written leaves any part of it: then the one before counts. */
static void test_torn(void **state)
{
    uint64_t ends[SAVES + 1];
    save_all(*state, ends);
    struct buf b = read_file(*state);
    assert_int_equal(b.n, ends[SAVES]);
    for (size_t n = ends[SAVES - 1]; n < b.n; n++) {
        write_file(*state, bytes_of(b.p, n));
        assert_int_equal(load(*state), n + 8 < b.n ? SAVES - 1 : SAVES); /* only the seal is missing */
    }
    buf_deinit(&b);
}

/* What was on the disk, and is not as it was, is never taken for torn. */
static void test_damaged(void **state)
{
    uint64_t ends[SAVES + 1];
    save_all(*state, ends);
    struct buf b = read_file(*state);
    for (size_t i = 8; i + 8 < b.n; i++) {
        b.p[i] ^= 0x10;
        write_file(*state, buf_view(&b));
        assert_int_equal(load(*state), 0);
        b.p[i] ^= 0x10;
    }
    buf_deinit(&b);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {TEST(test_torn), TEST(test_damaged)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
