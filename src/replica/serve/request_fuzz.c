/* request_fuzz.c - arbitrary bytes as the request of a gate, and as the answer to one.
 * SPDX-License-Identifier: Apache-2.0
 *
 * What is taken, written down again, is what it was. */
#include "replica/host/host.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct request_head q, q2;
    struct reply_head p, p2;
    struct buf out = {0};
    if (request_decode(bytes_of(data, size), &q)) {
        request_encode(&q, &out);
        bool good = request_decode(buf_view(&out), &q2);
        ASSERT(good && q2.request_id == q.request_id && point_equal(&q2.at, &q.at) && q2.kind == q.kind);
        ASSERT(q2.table == q.table && q2.epoch == q.epoch && bytes_equal(q.op, q2.op));
    }
    buf_clear(&out);
    if (reply_decode(bytes_of(data, size), &p)) {
        reply_encode(&p, &out);
        bool good = reply_decode(buf_view(&out), &p2);
        ASSERT(good && p2.request_id == p.request_id && p2.status == p.status && bytes_equal(p.result, p2.result));
    }
    buf_deinit(&out);
    return 0;
}
