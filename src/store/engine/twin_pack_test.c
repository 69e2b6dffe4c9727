/* twin_pack_test.c - what is packed comes back the same.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/hash.h"
#include "base/mem.h"
#include "store/engine/twin_pack.h"

/* Returns the size of the packed value. */
static size_t there_and_back(struct bytes value)
{
    struct buf packed = {0};
    uint8_t *back = mem_alloc(value.n);
    twin_pack(value, &packed);
    size_t n = packed.n;
    assert_int_equal(twin_unpacked_size(buf_view(&packed)), value.n);
    twin_unpack(buf_view(&packed), back);
    assert_true(bytes_equal(bytes_of(back, value.n), value));
    if (value.n < n) assert_true(bytes_equal(bytes_of(packed.p, value.n), value));
    buf_deinit(&packed);
    mem_free(back);
    return n;
}

/* From no bytes to more runs than the format has room for. */
static void test_random_runs(void **state)
{
    struct rng rng;
    struct buf value = {0};
    rng_init(&rng, 1);
    for (unsigned i = 0; i < 1000; i++) {
        size_t n = rng_between(&rng, 1, rng_chance(&rng, 3) ? 3 : 1200);
        there_and_back(buf_view(&value));
        memset(buf_extend(&value, n), (int)rng_below(&rng, 8), n);
    }
    buf_deinit(&value);
}

static void test_filler_is_left_out(void **state)
{
    static const uint8_t piece[64 << 10] = "a number";
    assert_in_range(there_and_back(bytes_of(piece, sizeof piece)), 8, 300);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_random_runs), cmocka_unit_test(test_filler_is_left_out)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
