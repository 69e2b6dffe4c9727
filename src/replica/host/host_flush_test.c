/* host_flush_test.c - the size of RocksDB's memtable fits the size at which a store flushes. When it does: sim/flush_test.c.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>

#include "env/real.h"
#include "replica/host/host.h"
#include "store/engine/engine.h"

enum { VALUE_BYTES = 1000, FLUSHES = 2 };

static unsigned files;

static int count_and_remove(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
    files += strstr(path + ftw->base, ".sst") != NULL;
    return remove(path);
}

static void write_rows(struct engine *e, uint64_t bytes, uint64_t *next)
{
    static const uint8_t value[VALUE_BYTES];
    struct engine_batch *b = engine_batch_new();
    for (uint64_t i = 0; i < bytes / VALUE_BYTES; i++, ++*next)
        engine_batch_put(b, bytes_of(next, sizeof *next), bytes_of(value, sizeof value));
    assert_int_equal(engine_write(e, b, NULL), ST_OK);
    engine_batch_free(b);
}

/* A flush begins some writes after it is due. Had the engine made one by itself before, it would leave a second, small file. */
static void test_one_file_a_flush(void **state)
{
    char dir[] = "/tmp/host_flush_test_XXXXXX";
    struct host_limits limits;
    struct engine *e;
    uint64_t next = 0;
    host_limits_default(&limits);
    assert_non_null(mkdtemp(dir));
    struct env *env = env_real_new();
    struct engine_options options = {.cache_bytes = 1 << 20, .write_buffer_bytes = host_write_buffer_bytes(&limits)};
    assert_int_equal(engine_open(env, dir, &options, &e, NULL), ST_OK);
    for (unsigned i = 0; i < FLUSHES; i++) {
        uint64_t first = next;
        while (engine_unflushed_bytes(e) < limits.flush_bytes && (next - first) * VALUE_BYTES < limits.flush_bytes)
            write_rows(e, limits.write_bytes, &next);
        for (unsigned late = 0; late < 3; late++) write_rows(e, limits.write_bytes, &next);
        assert_int_equal(engine_flush(e, NULL), ST_OK);
    }
    engine_close(e);
    env_real_free(env);
    nftw(dir, count_and_remove, 16, FTW_DEPTH | FTW_PHYS);
    assert_int_equal(files, FLUSHES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_one_file_a_flush)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
