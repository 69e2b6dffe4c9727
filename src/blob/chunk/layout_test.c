/* layout_test.c - any K fragments give back every piece; the names of layouts.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/hash.h"
#include "blob/chunk/layout.h"

static void test_any_k_fragments_decode(void **state)
{
    static const struct layout layouts[] = {{2, 1}, {4, 2}, {6, 3}, {10, 4}, {16, 8}};
    enum { FRAGMENT_BYTES = 192 };
    uint8_t stripe[LAYOUT_SLOTS_MAX * FRAGMENT_BYTES], out[FRAGMENT_BYTES];
    struct rng rng;
    rng_init(&rng, 1);
    for (size_t round = 0; round < 1000; round++) {
        struct layout l = layouts[round % ARRAY_COUNT(layouts)];
        uint8_t slots[LAYOUT_SLOTS_MAX] = {0}, *pieces[LAYOUT_SLOTS_MAX];
        size_t offset = rng_below(&rng, FRAGMENT_BYTES), size = 1 + rng_below(&rng, FRAGMENT_BYTES - offset);
        size_t wanted = rng_below(&rng, l.data);
        for (size_t i = 0; i < sizeof stripe; i++) stripe[i] = (uint8_t)rng_next(&rng);
        layout_encode(l, stripe, FRAGMENT_BYTES);
        for (size_t i = 0; i < layout_slots(l); i++) {
            size_t other = rng_below(&rng, i + 1);
            slots[i] = slots[other];
            slots[other] = (uint8_t)i;
        }
        for (size_t i = 0; i < l.data; i++) pieces[i] = stripe + (size_t)slots[i] * FRAGMENT_BYTES + offset;
        layout_decode(l, slots, pieces, size, wanted, out);
        assert_memory_equal(out, stripe + wanted * FRAGMENT_BYTES + offset, size);
    }
}

static void test_names(void **state)
{
    static const char *const good[] = {"replicas 1", "replicas 9", "erasure 2+1", "erasure 16+8"};
    static const char *const bad[] = {"",
                                      "replicas",
                                      "replicas 0",
                                      "replicas 10",
                                      "replicas 3x",
                                      "erasure 1+2",
                                      "erasure 4+0",
                                      "erasure 17+1",
                                      "erasure 4+9",
                                      "erasure 4"};
    struct layout l;
    char text[LAYOUT_TEXT_MAX];
    for (size_t i = 0; i < ARRAY_COUNT(good); i++) {
        assert_int_equal(layout_parse(good[i], &l, NULL), ST_OK);
        layout_format(l, text);
        assert_string_equal(text, good[i]);
    }
    for (size_t i = 0; i < ARRAY_COUNT(bad); i++) assert_int_equal(layout_parse(bad[i], &l, NULL), ST_INVALID);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_any_k_fragments_decode), cmocka_unit_test(test_names)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
