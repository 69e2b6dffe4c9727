/* resp_interest.h - which other nodes may have subscribers of a channel, so that a message goes only to those.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a front end that publishes keeps a filter of each node's subscriptions, under a lease. A front end that gets a
 *             new subscription first revokes the leases that it has granted, so no message is withheld from a subscriber.
 * Bounds:     under 1 KiB for each other node, and only in front ends that have published.
 * Threading:  the front end's shard. */
#ifndef CAIRN_WIRE_RESP_RESP_INTEREST_H
#define CAIRN_WIRE_RESP_RESP_INTEREST_H

#include "wire/resp/resp_internal.h"

enum { FILTER_PREFIX_MAX = 24, FILTER_CHANNEL_BYTES = 512, FILTER_PREFIX_BYTES = 128 };

/* Two Bloom filters with one hash each: of channels, and of the literal beginnings of patterns. It is sent between nodes. */
struct channel_filter {
    uint8_t channels[FILTER_CHANNEL_BYTES], prefixes[FILTER_PREFIX_BYTES];
};
void filter_add_channel(struct channel_filter *filter, struct bytes channel);
void filter_add_pattern(struct channel_filter *filter, struct bytes pattern);

/* ---- publishing ---- */

/* The bits of a filter that a channel's subscribers may have set. */
struct channel_bits {
    uint16_t channel, prefixes[FILTER_PREFIX_MAX + 1], prefix_count;
};
/* Also notes that this front end publishes, so that it keeps its leases for a while. */
struct channel_bits resp_interest_of_channel(struct resp_door *d, struct bytes channel);

enum interest {
    INTEREST_NONE,
    INTEREST_UNLIKELY, /* it had no subscriber, and has fallen silent since: send the message, but do not wait */
    INTEREST_POSSIBLE,
};
enum interest resp_interest_of_node(struct resp_door *d, uint64_t node, const struct channel_bits *bits);

/* ---- subscribing ---- */

/* Whether another node may be withholding messages from this front end. */
bool resp_interest_is_leased(struct resp_door *d);
/* Calls `done` when none is any more, within a second, perhaps before this returns. It must subscribe at once. */
void resp_interest_revoke(struct resp_door *d, void (*done)(void *ctx), void *ctx);

struct resp_interest *resp_interest_new(struct resp_door *d);
void resp_interest_free(struct resp_interest *interest);

#endif
