/* text_codecs_fuzz.c - any bytes survive hex and base64, and any text is parsed within the room that the headers ask for.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/base64.h"
#include "base/hex.h"
#include "base/mem.h"
#include "base/status.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_hex(struct bytes input)
{
    struct buf text = {0}, data = {0};
    hex_encode(input, &text);
    ASSERT(hex_decode_lower(buf_view(&text), &data) && bytes_equal(buf_view(&data), input));
    buf_clear(&text);
    buf_clear(&data);
    if (hex_decode_lower(input, &data)) {
        hex_encode(buf_view(&data), &text);
        ASSERT(bytes_equal(buf_view(&text), input));
    }
    buf_deinit(&text);
    buf_deinit(&data);
}

/* What the strict parser accepts, the lenient one reads alike. `expected` is NULL if the text may be anything. */
static void check_base64(struct bytes text, const struct bytes *expected)
{
    if (text.n == 0) return;
    size_t room = MAX(text.n / 4 * 3, 1), strict_size = 0, lenient_size = 0;
    uint8_t *strict = mem_alloc(room), *lenient = mem_alloc(room);
    bool is_strict = base64_parse(text, strict, &strict_size);
    bool is_lenient = base64_parse_lenient(text, lenient, &lenient_size);
    ASSERT(strict_size <= room && lenient_size <= room);
    if (is_strict) ASSERT(is_lenient && bytes_equal(bytes_of(strict, strict_size), bytes_of(lenient, lenient_size)));
    if (expected != NULL) ASSERT(is_strict && bytes_equal(bytes_of(strict, strict_size), *expected));
    mem_free(strict);
    mem_free(lenient);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = bytes_of(data, size);
    struct buf text = {0};
    check_hex(input);
    check_base64(input, NULL);
    base64_encode(input, &text);
    check_base64(buf_view(&text), &input);
    buf_deinit(&text);
    return 0;
}
