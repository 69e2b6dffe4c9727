/* charset_fuzz.c - any bytes in any encoding: what they decode to is UTF-8, and survives being encoded and decoded again.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "scalar/value/charset.h"
#include "scalar/value/value.h"

static void check(int charset, struct bytes raw)
{
    struct sql_error err;
    struct buf text = {0}, encoded = {0}, again = {0};
    charset_decode(charset, raw, &text, &err); /* it appends what comes before a fault */
    ASSERT(sql_check_utf8(buf_view(&text), &err));
    buf_put_bytes(&encoded, buf_view(&text));
    if (charset_encode_from(charset, &encoded, 0, &err))
        ASSERT(charset_decode(charset, buf_view(&encoded), &again, &err) &&
               bytes_equal(buf_view(&again), buf_view(&text)));
    buf_deinit(&text);
    buf_deinit(&encoded);
    buf_deinit(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct sql_error err;
    charset_find(bytes_of(data, size));
    for (int charset = 0; charset < CHARSET_COUNT; charset++)
        if (charset_converts(charset) && charset_check_available(charset, &err)) check(charset, bytes_of(data, size));
    return 0;
}
