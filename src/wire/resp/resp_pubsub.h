/* resp_pubsub.h - subscriptions, and the delivery of published messages.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a front end knows the subscriptions of its own connections. A message visits those that may have a subscriber
 *             (resp_interest.h), so one that is published after SUBSCRIBE has answered finds the subscriber, wherever the two are connected.
 *             A subscriber that may have missed a message is disconnected (resp_sequence.h).
 * Bounds:     a subscriber with more than config.subscriber_bytes_max unsent is disconnected. Subscriptions count as its memory.
 * Threading:  the front end's shard. */
#ifndef CAIRN_WIRE_RESP_RESP_PUBSUB_H
#define CAIRN_WIRE_RESP_RESP_PUBSUB_H

#include "wire/resp/resp_internal.h"

/* The numbers are sent between nodes. */
enum topic_kind { TOPIC_CHANNEL, TOPIC_PATTERN, TOPIC_SHARD_CHANNEL, TOPIC_MONITOR, TOPIC_KINDS };

/* The body of PEERS_PUBLISH and PEERS_RECEIVERS. */
void resp_pubsub_message(struct buf *body, enum topic_kind kind, struct bytes channel, struct bytes message);
/* Publishes without waiting for it. */
void resp_pubsub_post(struct resp_door *d, enum topic_kind kind, struct bytes channel, struct bytes message);
/* An event of the server, for the subscribers of this front end, with a text for each. Patterns that begin with a wildcard are
 * left out, because applications use them for their own messages. */
void resp_pubsub_announce(struct resp_door *d, struct bytes channel,
                          void (*describe)(void *ctx, const struct resp_conn *c, struct buf *out), void *ctx);

struct channel_filter;
/* Adds the front end's subscriptions. False: it has too many. */
bool resp_pubsub_fill_filter(struct resp_door *d, struct channel_filter *filter);

size_t resp_pubsub_count(const struct resp_conn *c, enum topic_kind kind);
size_t resp_pubsub_topics(const struct resp_door *d, enum topic_kind kind);
bool resp_pubsub_subscribed(const struct resp_conn *c); /* to a channel, pattern or shard channel */
/* A subscriber that speaks RESP2 may use only a few commands. True: this is none of them, and the error is written. */
bool resp_pubsub_refuses(struct resp_conn *c, const struct command *command);
/* Disconnects the clients that were subscribed at that time, as they may have missed a message. */
void resp_pubsub_disconnect(struct resp_door *d, uint64_t sent_ns);
void resp_pubsub_drop(struct resp_conn *c); /* ends all its subscriptions */
void resp_pubsub_free(struct resp_door *d);

#endif
