/* budget.h - one bound on the memory that all client connections of a node hold.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    each connection reports what it holds. While the sum is above the limit, the largest holder of the node is evicted,
 *             on whichever shard it is. What a connection holds below BUDGET_STEP is not counted: small commands touch nothing here.
 * Ownership:  the budget owns one share for each shard. A holder is part of its connection, and reports 0 before that is freed.
 * Threading:  a share and its holders belong to one shard. Shards share a few atomic counters, and no lock.
 * Invariants: 1. used is the sum over all holders. 2. A share's `largest` is never below what its largest holder has.
 *             3. The sum stays above the limit only until a shard that was asked to shed has had its turn; even then no share
 *             alone stays above it. One large reply may come on top: see budget_holder. */
#ifndef CAIRN_WIRE_BUDGET_H
#define CAIRN_WIRE_BUDGET_H

#include <stddef.h>
#include <stdint.h>

#include "base/list.h"

#define BUDGET_STEP ((size_t)32 << 10) /* bytes are counted in whole steps, rounded down */

struct budget;
struct budget_share;

struct budget_holder {
    struct link link; /* in its share, while it is counted */
    size_t bytes;     /* as counted; written by the budget */
    /* Of those, about one message that its client can't ask for in parts. A stored row must be readable however far the limit has
     * fallen, so the largest holder is not evicted for a reply that takes more than half of the limit. */
    size_t reply_bytes;
    unsigned turn_class; /* the bit width of the size of its turn, or 0; written by the budget */
    /* It is counted no longer, and has to free what it holds, now or within the loop's turn; `why` is for its client. Called from inside
     * budget_hold, also that of another holder, so it must not free the connection. */
    void (*evict)(struct budget_holder *h, const char *why);
};

struct budget_stats {
    uint64_t bytes, evicted;
};

/* `ask` may be called on any shard, and has budget_shed called on the given one, soon. */
struct budget *budget_new(size_t limit, uint16_t shards, void (*ask)(void *ctx, uint16_t shard), void *ctx);
void budget_free(struct budget *b);
struct budget_share *budget_share(struct budget *b, uint16_t shard);
/* Any shard. A lower limit takes effect with the next budget_shed. */
void budget_set_limit(struct budget *b, size_t limit);

/* The holder has so many bytes now. If that is more than before, it or others may be evicted. s may be NULL: there is no bound. */
void budget_hold(struct budget_share *s, struct budget_holder *h, size_t bytes);
/* Evicts holders of this shard while the sum is above the limit and the largest is here; if it is elsewhere, asks that shard. */
void budget_shed(struct budget_share *s);

/* Holders that can wait for their memory take turns, so that they leave half of the limit to those that can't. One that would only
 * wait for larger turns may use that half, because a larger turn also lasts longer. s may be NULL in both. */
bool budget_has_turn_for(const struct budget_share *s, const struct budget_holder *h, size_t bytes);
void budget_set_turn(struct budget_share *s, struct budget_holder *h, size_t bytes); /* 0 ends its turn */

size_t budget_limit(const struct budget_share *s); /* s may be NULL */
size_t budget_used(const struct budget_share *s);  /* on all shards; s may be NULL */
void budget_stats(const struct budget_share *s, struct budget_stats *out);

#endif
