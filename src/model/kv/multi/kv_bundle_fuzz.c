/* kv_bundle_fuzz.c - any bytes as a bundle, and as ops on it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The input is a bundle with its length (u16), then ops, each with its length. A bundle is refused or serves; what an op makes of it
 * serves, too, and a read changes nothing but what has expired. */
#include "model/kv/kv_build.h"
#include "model/kv/multi/kv_bundle.h"
#include "model/result.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct reader r = reader_of(bytes_of(data, size));
    struct buf bundle = {0}, next = {0}, result = {0};
    hlc_t now = hlc_from_ms(1000000);
    size_t first = reader_u16(&r);
    buf_put_bytes(&bundle, reader_bytes(&r, MIN(first, reader_left(&r))));
    for (int count = 0; count < 32 && reader_left(&r) != 0; count++) {
        size_t n = reader_u16(&r);
        struct op op;
        bool changed;
        if (!op_decode(reader_bytes(&r, MIN(n, reader_left(&r))), &op) || (op.opcode & 0xff00) != OPCODE_KV) continue;
        buf_clear(&next);
        buf_clear(&result);
        now += hlc_from_ms(100);
        enum status st = kv_bundle_run(buf_view(&bundle), &op, now, &next, &result, &changed);
        ASSERT(st != ST_OK || result_check(buf_view(&result)));
        ASSERT(changed || next.n == 0);
        if (!changed) continue;
        struct buf swap = bundle;
        bundle = next;
        next = swap;
    }
    buf_deinit(&bundle);
    buf_deinit(&next);
    buf_deinit(&result);
    return 0;
}
