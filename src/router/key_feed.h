/* key_feed.h - reports the keys of a table that change from now on, or that it may have missed some.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    keeps one KV_WRITTEN waiting at the leader of each partition. Unlike changes.h it needs no history, and gives no order.
 * Invariants: a change that a leader applies after key_feed_new is followed by `changed` with its key, or by `lost`. That takes one
 *             message, and under any fault at most KEY_FEED_SILENCE_NS and a tick.
 * Threading:  the gate's shard. No callback runs inside key_feed_new, and none may free the feed. */
#ifndef CAIRN_ROUTER_KEY_FEED_H
#define CAIRN_ROUTER_KEY_FEED_H

#include "model/kv/kv_written.h"
#include "router/gate/gate.h"

#define KEY_FEED_SILENCE_NS (4500 * NS_PER_MS)

struct key_feed_options {
    struct gate *gate;
    uint32_t table;
    void (*changed)(void *ctx, struct written_key key);
    void (*lost)(void *ctx); /* also for each partition's first answer */
    void *ctx;
};

/* Whether the table exists, and each of its keys has one leader. `table` may be NULL. */
bool key_feed_suits(const struct catalog_table *table);

struct key_feed *key_feed_new(const struct key_feed_options *options);
void key_feed_free(struct key_feed *feed);
void key_feed_tick(struct key_feed *feed); /* about ten times a second */
/* True from the call of `lost` on by which all partitions have answered, or some were silent for too long. */
bool key_feed_has_started(const struct key_feed *feed);

#endif
