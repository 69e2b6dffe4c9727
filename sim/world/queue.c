/* queue.c - what will happen, ordered by virtual time.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/world/queue.h"

#include "base/mem.h"

#define WAYS 4

void queue_init(struct queue *q, struct heap *heap) { *q = (struct queue){.heap = heap}; }

/* As one number, so that nothing branches: which of two comes first can't be predicted. */
static inline bool before(const struct queue_entry *a, const struct queue_entry *b)
{
    return ((unsigned __int128)a->time_ns << 64 | a->seq) < ((unsigned __int128)b->time_ns << 64 | b->seq);
}

static void place(struct queue_part *q, uint32_t i, struct queue_entry e)
{
    q->entries[i] = e;
    e.ev->place = i;
}

static void sift_up(struct queue_part *q, uint32_t i, struct queue_entry e)
{
    while (i > 0) {
        uint32_t parent = (i - 1) / WAYS;
        if (!before(&e, &q->entries[parent])) break;
        place(q, i, q->entries[parent]);
        i = parent;
    }
    place(q, i, e);
}

static void sift_down(struct queue_part *q, uint32_t i, struct queue_entry e)
{
    for (;;) {
        uint32_t first = i * WAYS + 1;
        if (first >= q->count) break;
        uint32_t end = MIN(first + WAYS, q->count);
        const struct queue_entry *least = &q->entries[first];
        for (uint32_t k = first + 1; k < end; k++) least = before(&q->entries[k], least) ? &q->entries[k] : least;
        if (!before(least, &e)) break;
        place(q, i, *least);
        i = (uint32_t)(least - q->entries);
    }
    place(q, i, e);
}

static void settle(struct queue_part *q, uint32_t i, struct queue_entry e)
{
    if (i > 0 && before(&e, &q->entries[(i - 1) / WAYS])) sift_up(q, i, e);
    else sift_down(q, i, e);
}

void queue_push(struct queue *q, struct event *ev, uint64_t time_ns)
{
    queue_remove(q, ev);
    ev->time_ns = time_ns;
    ev->far = time_ns > q->popped_ns + QUEUE_NEAR_NS;
    struct queue_part *p = &q->parts[ev->far];
    if (p->count == p->cap) {
        p->cap = p->cap != 0 ? p->cap * 2 : 256;
        size_t bytes = p->cap * sizeof *p->entries;
        p->entries = p->entries != NULL ? mem_realloc(p->entries, bytes) : heap_alloc(q->heap, bytes);
    }
    sift_up(p, p->count++, (struct queue_entry){time_ns, q->seq++, ev});
}

void queue_remove(struct queue *q, struct event *ev)
{
    if (!event_queued(ev)) return;
    struct queue_part *p = &q->parts[ev->far];
    uint32_t i = ev->place;
    ASSERT(i < p->count && p->entries[i].ev == ev);
    ev->place = EVENT_IDLE;
    struct queue_entry last = p->entries[--p->count];
    if (last.ev != ev) settle(p, i, last);
}

/* NULL if there is none. */
static const struct queue_entry *earliest(const struct queue *q)
{
    const struct queue_part *near = &q->parts[false], *far = &q->parts[true];
    if (near->count == 0) return far->count != 0 ? far->entries : NULL;
    return far->count != 0 && before(far->entries, near->entries) ? far->entries : near->entries;
}

uint64_t queue_next_ns(const struct queue *q)
{
    const struct queue_entry *e = earliest(q);
    return e != NULL ? e->time_ns : UINT64_MAX;
}

struct event *queue_pop(struct queue *q)
{
    const struct queue_entry *e = earliest(q);
    if (e == NULL) return NULL;
    struct event *ev = e->ev;
    q->popped_ns = e->time_ns;
    queue_remove(q, ev);
    return ev;
}
