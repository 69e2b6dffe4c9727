/* pins.c - the ranges whose history long readers still need, as their coordinators have told a shard.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/txn/pins.h"

#include "base/buf_array.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "env/env.h"

#define LEASE_NS      (2 * NS_PER_S)
#define EARNED_NS_MAX (300 * NS_PER_S)
#define EARNED_SHARE  8u /* of the time for which the oldest pin has been renewed */

struct sender {
    hlc_t oldest;
    uint64_t oldest_since_ns, until_ns;
    struct buf pins; /* struct pin */
};

/* rows u32 | lo point | hi point | ts u64 */
void pin_put(const struct pin *pin, struct buf *out)
{
    buf_put_u32(out, pin->rows);
    point_put(&pin->lo, out);
    point_put(&pin->hi, out);
    buf_put_u64(out, pin->ts);
}

static bool pin_get(struct reader *in, struct pin *out)
{
    if (reader_left(in) == 0) return false;
    out->rows = reader_u32(in);
    out->lo = point_get(in);
    out->hi = point_get(in);
    out->ts = reader_u64(in);
    return !in->failed;
}

void pins_take(struct pins *pins, uint64_t node_id, uint16_t shard, struct bytes message, uint64_t now_ns)
{
    struct sender *sender = map_get(&pins->senders, node_id << 16 | shard);
    struct pin pin;
    if (sender == NULL) map_set(&pins->senders, node_id << 16 | shard, sender = mem_zalloc(sizeof *sender));
    hlc_t oldest = UINT64_MAX;
    buf_clear(&sender->pins);
    for (struct reader in = reader_of(message); pin_get(&in, &pin);) {
        buf_put(&sender->pins, &pin, sizeof pin);
        oldest = MIN(oldest, pin.ts);
    }
    if (oldest != sender->oldest || now_ns >= sender->until_ns) sender->oldest_since_ns = now_ns;
    sender->oldest = oldest;
    uint64_t earned_ns = MIN((now_ns - sender->oldest_since_ns) / EARNED_SHARE, EARNED_NS_MAX);
    sender->until_ns = now_ns + LEASE_NS + (MUTATION("pin_lapses_in_a_pause") ? 0 : earned_ns);
}

void pins_each(const struct pins *pins, uint64_t now_ns, void (*each)(void *ctx, const struct pin *pin), void *ctx)
{
    uint64_t id;
    void *value;
    for (size_t at = 0; map_each(&pins->senders, &at, &id, &value);) {
        const struct sender *sender = value;
        for (size_t i = 0; now_ns < sender->until_ns && i < BUF_COUNT(sender->pins, struct pin); i++)
            each(ctx, &BUF_ITEMS(sender->pins, struct pin)[i]);
    }
}

hlc_t pins_oldest(const struct pins *pins, uint32_t rows, const struct point *lo, const struct point *hi,
                  uint64_t now_ns)
{
    hlc_t oldest = UINT64_MAX;
    uint64_t id;
    void *value;
    for (size_t at = 0; map_each(&pins->senders, &at, &id, &value);) {
        const struct sender *sender = value;
        for (size_t i = 0; now_ns < sender->until_ns && i < BUF_COUNT(sender->pins, struct pin); i++) {
            const struct pin *pin = &BUF_ITEMS(sender->pins, struct pin)[i];
            if (pin->rows == rows && point_compare(&pin->lo, hi) < 0 && point_compare(lo, &pin->hi) < 0)
                oldest = MIN(oldest, pin->ts);
        }
    }
    return oldest;
}

void pins_deinit(struct pins *pins)
{
    uint64_t id;
    void *value;
    for (size_t at = 0; map_each(&pins->senders, &at, &id, &value);) {
        buf_deinit(&((struct sender *)value)->pins);
        mem_free(value);
    }
    map_deinit(&pins->senders);
}
