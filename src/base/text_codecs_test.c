/* text_codecs_test.c - what hex.h and base64.h write, accept and refuse.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/base64.h"
#include "base/hex.h"
#include "base/status.h"

static void test_encoding(void **state)
{
    static const struct {
        const char *data, *hex, *base64;
    } cases[] = {
        {"", "", ""},
        {"c", "63", "Yw=="},
        {"ca", "6361", "Y2E="},
        {"cai", "636169", "Y2Fp"},
        {"cairn", "636169726e", "Y2Fpcm4="},
        {"\xfb\xef\xff\x01", "fbefff01", "++//AQ=="},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        char text[16];
        struct bytes data = bytes_str(cases[i].data);
        hex_format(data, text);
        assert_string_equal(text, cases[i].hex);
        assert_int_equal(base64_format(data, text), base64_length(data.n));
        assert_string_equal(text, cases[i].base64);
    }
}

static void test_each_digit(void **state)
{
    static const char hex[] = "0123456789abcdef0123456789ABCDEF";
    static const char base64[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    for (int c = 0; c <= UINT8_MAX; c++) {
        const char *in_hex = memchr(hex, c, sizeof hex - 1), *in_base64 = memchr(base64, c, sizeof base64 - 1);
        assert_int_equal(hex_digit_value(c), in_hex != NULL ? (in_hex - hex) % 16 : -1);
        assert_int_equal(base64_digit_value((uint8_t)c), in_base64 != NULL ? in_base64 - base64 : -1);
    }
}

static void test_hex_input(void **state)
{
    uint8_t data[2];
    assert_true(hex_parse(BYTES_LIT("fA0b"), data, 2));
    assert_memory_equal(data, "\xfa\x0b", 2);
    assert_false(hex_parse(BYTES_LIT("fa0"), data, 1));
    assert_false(hex_parse(BYTES_LIT("fa"), data, 2));
    assert_false(hex_parse(BYTES_LIT("fg"), data, 1));

    struct buf out = {0};
    assert_true(hex_decode_lower(BYTES_LIT("fa"), &out));
    assert_false(hex_decode_lower(BYTES_LIT("fA"), &out));
    assert_false(hex_decode_lower(BYTES_LIT("faf"), &out));
    assert_true(bytes_equal(buf_view(&out), BYTES_LIT("\xfa")));
    buf_deinit(&out);
}

static void expect_parsed(bool (*parse)(struct bytes, uint8_t *, size_t *), const char *text, const char *expected_hex)
{
    uint8_t data[16];
    char hex[2 * sizeof data + 1] = "refused";
    size_t size;
    if (parse(bytes_str(text), data, &size)) hex_format(bytes_of(data, size), hex);
    assert_string_equal(hex, expected_hex);
}

static void test_base64_input(void **state)
{
    static const struct {
        const char *text, *strict, *lenient;
    } cases[] = {
        {"", "", "refused"},
        {"Y2Fpcm4=", "636169726e", "636169726e"},
        {"Yw==", "63", "63"},
        {"Yx==", "63", "63"}, /* the bits that are left over are ignored */
        {"Yw", "refused", "refused"},
        {"Y2F_", "refused", "refused"},
        {"Y2\nF", "refused", "refused"},
        {"Y===", "refused", "60"},
        {"Yw==Y2Fp", "refused", "630000636169"},
        {"  Y2Fp\r\n", "refused", "636169"},
        {"Y2Fp\r\n", "refused", "refused"},
        {"    ", "refused", "refused"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        expect_parsed(base64_parse, cases[i].text, cases[i].strict);
        expect_parsed(base64_parse_lenient, cases[i].text, cases[i].lenient);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_encoding), cmocka_unit_test(test_each_digit),
                                       cmocka_unit_test(test_hex_input), cmocka_unit_test(test_base64_input)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
