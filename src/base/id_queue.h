/* id_queue.h - a first-in, first-out queue of 64-bit ids, each at most once: a backlog that is worked off in bounded steps.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership:  the caller owns the struct; all zero is empty. An empty queue holds no memory.
 * Threading:  one owner. */
#ifndef CAIRN_BASE_ID_QUEUE_H
#define CAIRN_BASE_ID_QUEUE_H

#include "base/bytes.h"
#include "base/map.h"

struct id_queue {
    struct map members;
    struct buf ids; /* the last members.count of them are queued */
};

void id_queue_deinit(struct id_queue *q);
void id_queue_push(struct id_queue *q, uint64_t id); /* an id that is queued keeps its place */
uint64_t id_queue_pop(struct id_queue *q);           /* it must not be empty */
static inline size_t id_queue_count(const struct id_queue *q) { return q->members.count; }

#endif
