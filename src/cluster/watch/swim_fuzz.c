/* swim_fuzz.c - arbitrary bytes as messages between detectors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The bytes are messages, each behind a length of two bytes, that come a tenth of a second apart. Whatever they claim: what is
 * malformed changes nothing, what is sent is no longer than it may be, and the invariants hold. */
#include "base/status.h"
#include "cluster/watch/swim.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void on_send(void *ctx, uint64_t node_id, struct bytes message)
{
    ASSERT(node_id != 1 && message.n <= SWIM_MESSAGE_MAX);
}

static void on_changed(void *ctx, uint64_t node_id, const struct swim_health *now)
{
    char why[40];
    swim_reason(now, why, sizeof why);
    ASSERT(node_id >= 1 && node_id <= 4);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const uint64_t nodes[] = {1, 2, 3, 4};
    struct swim_options options = {
        .self = 1, .incarnation = 5, .period_ns = 500 * NS_PER_MS, .seed = 1, .send = on_send, .changed = on_changed};
    uint64_t now = NS_PER_S;
    struct swim *s = swim_new(&options, now);
    swim_members(s, now, nodes, ARRAY_COUNT(nodes));
    for (struct reader r = reader_of(bytes_of(data, size)); reader_left(&r) > 2;) {
        struct bytes message = reader_bytes(&r, MIN(reader_u16(&r), reader_left(&r)));
        if (now >= swim_next_ns(s)) swim_tick(s, now, now / NS_PER_MS);
        swim_step(s, now, now / NS_PER_MS, message.n > 27 ? message.p[27] : 2, message);
        swim_check(s);
        now += 100 * NS_PER_MS;
    }
    swim_free(s);
    return 0;
}
