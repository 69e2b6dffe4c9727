/* bytes_test.c - how buffers grow, and what they keep.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/bytes.h"
#include "base/status.h"

/* Small ones double; of large ones at most an eighth is unused; the bytes stay. */
static void test_growth(void **state)
{
    struct buf b = {0};
    size_t moves = 0, cap = 0;
    for (size_t i = 0; i < 20u << 20; i++) {
        buf_put_u8(&b, (uint8_t)(i * 7));
        if (b.cap == cap) continue;
        cap = b.cap;
        moves++;
        assert_true(b.n <= 1u << 20 ? b.cap <= 2 * b.n + 64 : b.cap <= b.n + b.n / 8);
    }
    assert_true(moves < 60); /* so that growing costs a constant per byte */
    for (size_t i = 0; i < b.n; i++)
        if (b.p[i] != (uint8_t)(i * 7)) fail_msg("byte %zu", i);
    buf_deinit(&b);
    buf_reserve(&b, 300u << 20); /* not touched: costs no memory */
    assert_true(b.cap <= (300u << 20) / 8 * 9);
    buf_deinit(&b);
}

static void test_clear_keep(void **state)
{
    struct buf b = {0};
    buf_extend(&b, 100);
    buf_clear_keep(&b, 4096);
    assert_int_equal(b.n, 0);
    assert_non_null(b.p);
    buf_extend(&b, 5000);
    buf_clear_keep(&b, 4096);
    assert_int_equal(b.n, 0);
    assert_null(b.p);
    assert_int_equal(b.cap, 0);
    buf_deinit(&b);
}

/* Around every length at which the text fills the room that there was. */
static void test_printf(void **state)
{
    char text[300];
    memset(text, 'x', sizeof text);
    for (size_t before = 0; before < 70; before++) {
        for (int n = 0; n < (int)sizeof text; n++) {
            struct buf b = {0};
            memset(buf_extend(&b, before), 'b', before);
            buf_printf(&b, "%.*s%d", n, text, 7);
            assert_int_equal(b.n, before + (size_t)n + 1);
            assert_true(before == 0 || b.p[before - 1] == 'b');
            assert_memory_equal(b.p + before, text, n);
            assert_int_equal(b.p[b.n - 1], '7');
            buf_deinit(&b);
        }
    }
}

static void test_varint(void **state)
{
    for (unsigned shift = 0; shift < 64; shift++) {
        for (uint64_t v = (1ull << shift) - 1, i = 0; i < 3; v++, i++) {
            struct buf b = {0};
            buf_put_varint(&b, v);
            struct reader r = reader_of(buf_view(&b)), cut = reader_of(bytes_of(b.p, b.n - 1));
            assert_int_equal(reader_varint(&r), v);
            assert_true(reader_done(&r));
            reader_varint(&cut);
            assert_true(cut.failed);
            buf_deinit(&b);
        }
    }
}

static void test_decimal(void **state)
{
    char ours[21], theirs[21];
    for (uint64_t power = 1; power != 0; power = power <= UINT64_MAX / 10 ? power * 10 : 0) {
        const uint64_t values[] = {power - 1, power, power + 1, UINT64_MAX / power};
        for (size_t i = 0; i < ARRAY_COUNT(values); i++) {
            ours[u64_to_text(values[i], ours)] = '\0';
            snprintf(theirs, sizeof theirs, "%llu", (unsigned long long)values[i]);
            assert_string_equal(ours, theirs);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_growth), cmocka_unit_test(test_clear_keep),
                                       cmocka_unit_test(test_printf), cmocka_unit_test(test_varint),
                                       cmocka_unit_test(test_decimal)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
