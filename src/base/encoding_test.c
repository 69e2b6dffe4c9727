/* encoding_test.c - the validator agrees with ICU's converter, and a file's mark decides its encoding.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <unicode/ustring.h>

#include "base/encoding.h"
#include "base/hash.h"
#include "base/utf8.h"

static bool icu_accepts(const uint8_t *p, size_t size)
{
    UChar units[64];
    UErrorCode status = U_ZERO_ERROR;
    u_strFromUTF8(units, ARRAY_COUNT(units), NULL, (const char *)p, (int32_t)size, &status);
    return U_SUCCESS(status);
}

/* Bytes at the edges of UTF-8's ranges, at every place of a word. */
static void test_validator(void **state)
{
    static const uint8_t edges[] = {0,    0x7f, 0x80, 0x8f, 0x90, 0x9f, 0xa0, 0xbf, 0xc0,
                                    0xc1, 0xc2, 0xdf, 0xe0, 0xed, 0xef, 0xf0, 0xf4, 0xf5};
    static const char *const characters[] = {"a", " ", "é", "я", "€", "😀"};
    struct buf text = {0};
    struct rng rng;
    rng_init(&rng, 1);
    for (int round = 0; round < 100000; round++) {
        buf_clear(&text);
        for (size_t size = 1 + rng_below(&rng, 40); text.n < size;)
            buf_put_bytes(&text, bytes_str(characters[rng_below(&rng, 1 + round % ARRAY_COUNT(characters))]));
        for (size_t at = rng_below(&rng, text.n), left = rng_below(&rng, 5); left != 0 && at < text.n; left--)
            text.p[at++] = edges[rng_below(&rng, sizeof edges)];
        size_t valid = text.n;
        while (!icu_accepts(text.p, valid)) valid--;
        assert_int_equal(utf8_valid_bytes(buf_view(&text)), valid);
        assert_int_equal(utf8_valid_bytes_before_zero(buf_view(&text)), strnlen((const char *)text.p, valid));
    }
    buf_deinit(&text);
}

static void test_files(void **state)
{
    const struct {
        struct bytes content;
        const char *result; /* the text, or the start of the error */
    } cases[] = {
        {BYTES_LIT(""), ""},
        {BYTES_LIT("é\r\n"), "é\r\n"},
        {BYTES_LIT("\xef\xbb\xbfé"), "é"},
        {BYTES_LIT("\xff\xfe"), ""},
        {BYTES_LIT("\xff\xfe\xe9\0\x3d\xd8\0\xde"), "é😀"},
        {BYTES_LIT("\xfe\xff\0\xe9"), "é"},
        {BYTES_LIT("\xff\xfe\0\0\xe9\0\0\0"), "é"},
        {BYTES_LIT("+/v8-"), "+/v8-"},
        {BYTES_LIT("\xff\xfe\n\0\x3d\xd8z\0"), "line 2: the text is not valid UTF-16LE"},
        {BYTES_LIT("\xff\xfez"), "line 1: the text is not valid UTF-16LE"},
        {BYTES_LIT("\n\n\xe9z"), "line 3: byte 0xe9 is not text in UTF-8"},
        {BYTES_LIT("z\0\n\0"), "line 1: byte 0x00 is not text in UTF-8"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct buf text = {0};
        struct error err;
        if (encoding_decode_file(cases[i].content, &text, &err) == ST_OK &&
            encoding_check_text(buf_view(&text), &err) == ST_OK) {
            assert_string_equal((const char *)text.p, cases[i].result);
        } else {
            assert_memory_equal(cases[i].result, "line", 4);
            assert_memory_equal(err.text, cases[i].result, strlen(cases[i].result));
        }
        buf_deinit(&text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_validator), cmocka_unit_test(test_files)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
