/* id_queue.c - a first-in, first-out queue of 64-bit ids, each at most once.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/id_queue.h"

#include "base/status.h"

void id_queue_deinit(struct id_queue *q)
{
    map_deinit(&q->members);
    buf_deinit(&q->ids);
    *q = (struct id_queue){0};
}

void id_queue_push(struct id_queue *q, uint64_t id)
{
    if (map_set(&q->members, id, q) == NULL) buf_put_u64(&q->ids, id);
}

uint64_t id_queue_pop(struct id_queue *q)
{
    size_t queued_bytes = 8 * id_queue_count(q);
    ASSERT(queued_bytes != 0);
    if (q->ids.n >= 2 * queued_bytes) {
        memcpy(q->ids.p, q->ids.p + q->ids.n - queued_bytes, queued_bytes);
        q->ids.n = queued_bytes;
    }
    uint64_t id = get_u64(q->ids.p + q->ids.n - queued_bytes);
    map_remove(&q->members, id);
    if (id_queue_count(q) == 0) id_queue_deinit(q);
    return id;
}
