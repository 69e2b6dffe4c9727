/* resp_peers.h - questions to the Redis front ends of all shards, on this node or in the whole cluster.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    subscriptions, cached scripts and statistics live in the front end of each shard. A question visits them all, and
 *             their answers are joined end to end, in no particular order.
 *             It reaches only those of the asker's project. One about a channel leaves out the nodes without subscribers (resp_interest.h).
 * Delivery:   at most once. Nodes that are down are not waited for, and the others for at most PEERS_WAIT_NS.
 * Format:     MESH_REDIS: question u8 (0: this is an answer) | number u64 (0: no answer is wanted) | body
 * Threading:  the front end's shard. */
#ifndef CAIRN_WIRE_RESP_RESP_PEERS_H
#define CAIRN_WIRE_RESP_RESP_PEERS_H

#include "wire/resp/resp_internal.h"

#define PEERS_WAIT_NS NS_PER_S

/* The numbers are sent between nodes: add new ones at the end. */
enum peers_question {
    PEERS_PUBLISH = 1,
    PEERS_RECEIVERS,
    PEERS_TOPICS,
    PEERS_SUBSCRIBERS,
    PEERS_SCRIPT_STORE,
    PEERS_SCRIPT_FETCH,
    PEERS_SCRIPT_EXISTS,
    PEERS_SCRIPT_FLUSH,
    PEERS_SCRIPT_KILL,
    PEERS_MONITOR_WANTED,
    PEERS_FLUSH_HOLD,
    PEERS_NUMBERED,    /* from cluster version 7, in place of PEERS_PUBLISH: see resp_sequence.c */
    PEERS_CONFIRMED,   /* likewise */
    PEERS_FILTER,      /* likewise: see resp_interest.c */
    PEERS_REVOKE,      /* likewise */
    PEERS_CLUSTER_END, /* those below stay on the node */
    PEERS_MISSED,
    PEERS_STATS,
    PEERS_STATS_RESET,
    PEERS_SLOWLOG,
    PEERS_SLOWLOG_RESET,
    PEERS_SLOWLOG_SETTINGS,
    PEERS_TRACKED_KEYS_MAX,
    PEERS_QUESTIONS,
};

/* What one front end does for a question. The body may be any bytes. */
#define PEERS_ANSWER(name) void name(struct resp_door *d, struct reader *body, struct buf *out)
PEERS_ANSWER(pubsub_answer_publish);
PEERS_ANSWER(pubsub_answer_missed);
PEERS_ANSWER(pubsub_answer_receivers);
PEERS_ANSWER(pubsub_answer_topics);
PEERS_ANSWER(pubsub_answer_subscribers);
PEERS_ANSWER(interest_answer_filter);
PEERS_ANSWER(interest_answer_revoke);
PEERS_ANSWER(script_answer_store);
PEERS_ANSWER(script_answer_fetch);
PEERS_ANSWER(script_answer_exists);
PEERS_ANSWER(script_answer_flush);
PEERS_ANSWER(script_answer_kill);
PEERS_ANSWER(stats_answer_monitor_wanted);
PEERS_ANSWER(flush_answer_hold);
PEERS_ANSWER(stats_answer);
PEERS_ANSWER(stats_answer_reset);
PEERS_ANSWER(stats_answer_slowlog);
PEERS_ANSWER(stats_answer_slowlog_reset);
PEERS_ANSWER(stats_answer_slowlog_settings);
PEERS_ANSWER(tracking_answer_keys_max);

/* `done` runs once, perhaps before this returns. If it is NULL no answers are asked for. */
void resp_peers_ask(struct resp_door *d, enum peers_question question, struct bytes body,
                    void (*done)(void *ctx, struct bytes answers), void *ctx);
/* The same from a fiber, which waits. The answers are appended to out. */
void resp_peers_ask_waiting(struct resp_door *d, enum peers_question question, struct bytes body, struct buf *out);

/* Asks the front ends of one other node. `done` runs once, later: without answers if none came within wait_ns. */
void resp_peers_ask_node(struct resp_door *d, uint64_t node, enum peers_question question, struct bytes body,
                         uint64_t wait_ns, void (*done)(void *ctx, struct bytes answers), void *ctx);

/* Sends to one front end, and wants no answer. It may be lost. */
void resp_peers_tell(struct resp_door *d, uint64_t node, uint16_t shard, enum peers_question question,
                     struct bytes body);

/* Runs the command that is being executed, a barrier, as one question. `reply` gets the question's body again. */
typedef void (*peers_reply)(struct resp_conn *c, struct bytes body, struct bytes answers, struct buf *out);
void resp_peers_command(struct resp_conn *c, enum peers_question question, struct bytes body, peers_reply reply);

/* Replies for answers that are one u64 each, and for empty ones. */
uint64_t peers_sum(struct bytes answers);
void peers_reply_sum(struct resp_conn *c, struct bytes body, struct bytes answers, struct buf *out);
void peers_reply_ok(struct resp_conn *c, struct bytes body, struct bytes answers, struct buf *out);

/* Stops waiting for other nodes. */
void resp_peers_stop(struct resp_door *d);

#endif
