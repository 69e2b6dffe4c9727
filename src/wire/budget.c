/* budget.c - one bound on the memory that all client connections of a node hold.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A share's `largest` rises with its holders, but falls only when the share sheds: so nothing is searched while the sum is within
 * the limit. A shard that is asked because of a stale figure corrects it, and asks the next one. */
#include "wire/budget.h"

#include <stdatomic.h>
#include <stdio.h>

#include "base/bytes.h"
#include "base/mem.h"
#include "base/status.h"
#include "base/units.h"
#include "wire/admission.h"

struct budget_share {
    struct budget *budget;
    struct list holders;
    struct budget_stats stats;
    struct admission_queue admission;
    _Atomic size_t largest; /* written by its shard, read by all */
    _Atomic bool asked;     /* a request to shed is on its way */
};

struct budget {
    _Atomic size_t used, limit;
    _Atomic unsigned turns[SIZE_WIDTH + 1]; /* how many there are of each class */
    struct admission_counts admission;
    void (*ask)(void *ctx, uint16_t shard);
    void *ctx;
    uint16_t count;
    struct budget_share shares[];
};

struct budget *budget_new(size_t limit, uint16_t shards, void (*ask)(void *ctx, uint16_t shard), void *ctx)
{
    ASSERT(shards == 1 || ask != NULL);
    struct budget *b = mem_zalloc(sizeof *b + shards * sizeof b->shares[0]);
    b->limit = limit;
    b->ask = ask;
    b->ctx = ctx;
    b->count = shards;
    for (uint16_t i = 0; i < shards; i++) {
        b->shares[i].budget = b;
        list_init(&b->shares[i].holders);
        b->shares[i].admission.node = &b->admission;
        list_init(&b->shares[i].admission.waiters);
    }
    return b;
}

void budget_free(struct budget *b)
{
    ASSERT(b == NULL || b->used == 0);
    mem_free(b);
}

struct budget_share *budget_share(struct budget *b, uint16_t shard)
{
    ASSERT(shard < b->count);
    return &b->shares[shard];
}

struct admission_queue *budget_admission_queue(struct budget_share *s) { return &s->admission; }
void budget_set_limit(struct budget *b, size_t limit) { b->limit = limit; }
size_t budget_limit(const struct budget_share *s) { return s != NULL ? s->budget->limit : SIZE_MAX; }
size_t budget_used(const struct budget_share *s) { return s != NULL ? s->budget->used : 0; }
void budget_stats(const struct budget_share *s, struct budget_stats *out) { *out = s->stats; }

static void count(struct budget_share *s, struct budget_holder *h, size_t bytes)
{
    if (h->bytes == 0) list_push_back(&s->holders, &h->link);
    if (bytes == 0) link_remove(&h->link);
    if (bytes > s->largest) s->largest = bytes; /* first: a shard that sees the new sum also sees who caused it */
    s->stats.bytes += bytes - h->bytes;
    s->budget->used += bytes - h->bytes;
    h->bytes = bytes;
}

/* NULL: the share has no holders. */
static struct budget_holder *find_largest(struct budget_share *s)
{
    struct budget_holder *largest = NULL;
    for (struct link *k = list_first(&s->holders); k != NULL; k = list_next(&s->holders, k)) {
        struct budget_holder *h = CONTAINER_OF(k, struct budget_holder, link);
        if (largest == NULL || h->bytes > largest->bytes) largest = h;
    }
    s->largest = largest != NULL ? largest->bytes : 0;
    return largest;
}

/* The share that seems to have the largest holder; of equals, s. */
static struct budget_share *find_share(struct budget_share *s)
{
    struct budget *b = s->budget;
    size_t most = s->largest;
    for (uint16_t i = 0; i < b->count; i++) {
        size_t largest = b->shares[i].largest;
        if (largest <= most) continue;
        most = largest;
        s = &b->shares[i];
    }
    return s;
}

static void evict(struct budget_share *s, struct budget_holder *h)
{
    char limit[32], why[160];
    format_size(s->budget->limit, limit, sizeof limit);
    snprintf(why, sizeof why,
             "clients hold more than client-memory (%s), and this connection held the most (%zu bytes)", limit,
             h->bytes);
    count(s, h, 0);
    s->stats.evicted++;
    h->evict(h, why);
}

static void shed(struct budget_share *s)
{
    struct budget *b = s->budget;
    while (b->used > b->limit) {
        struct budget_holder *h = find_largest(s);
        struct budget_share *first = find_share(s);
        /* A share that is above the limit on its own loses its largest holder whatever the others do: it need not wait for them. */
        if (h != NULL && (first == s || s->stats.bytes > b->limit)) {
            if (h->reply_bytes > b->limit / 2 && b->used <= b->limit + MIN(h->reply_bytes, h->bytes)) return;
            evict(s, h);
            continue;
        }
        if (first != s && !atomic_exchange(&first->asked, true)) b->ask(b->ctx, (uint16_t)(first - b->shares));
        return;
    }
}

void budget_shed(struct budget_share *s)
{
    s->asked = false;
    shed(s);
}

void budget_hold(struct budget_share *s, struct budget_holder *h, size_t bytes)
{
    bytes -= bytes % BUDGET_STEP;
    if (s == NULL || bytes == h->bytes) return;
    bool grows = bytes > h->bytes;
    count(s, h, bytes);
    if (grows) shed(s);
}

/* ---- turns ---- */

static unsigned class_of(size_t bytes) { return bytes == 0 ? 0 : SIZE_WIDTH - (unsigned)__builtin_clzl(bytes); }

bool budget_has_turn_for(const struct budget_share *s, const struct budget_holder *h, size_t bytes)
{
    size_t others = budget_used(s) - h->bytes, limit = budget_limit(s);
    if (s == NULL || others == 0 || others + bytes <= limit / 2) return true;
    for (unsigned class = class_of(bytes); class != 0; class --)
        if (s->budget->turns[class] != 0) return false;
    return others + bytes <= limit;
}

void budget_set_turn(struct budget_share *s, struct budget_holder *h, size_t bytes)
{
    unsigned class = class_of(bytes);
    if (s == NULL || class == h->turn_class) return;
    if (h->turn_class != 0) s->budget->turns[h->turn_class]--;
    if (class != 0) s->budget->turns[class]++;
    h->turn_class = class;
}
