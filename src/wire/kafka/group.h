/* group.h - a consumer group, and its membership by Kafka's classic protocol. consumer_group.h has the consumer protocol.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    decides. A group is one stored value; each call decodes it, lets time pass, takes a step and stores the result if
 *             that differs. So any node can serve any member, and no timer runs for a group.
 * Ownership:  a group borrows from its stored value, its arena and the messages of its steps.
 * Threading:  pure.
 * Invariants: a generation begins only when every member has joined again or has been removed. It has one assignment.
 *             The first member of the consumer protocol turns the group into one of that protocol (mixed_group.h), until it is empty.
 *
 *   EMPTY ── group_join ──► JOINING ── all have joined, or time is up ──► ASSIGNING ── the leader's group_sync ──► STABLE
 *                              ▲──────────────── a member comes, goes or changes ─────┴────────────────────────────────┘ */
#ifndef CAIRN_WIRE_KAFKA_GROUP_H
#define CAIRN_WIRE_KAFKA_GROUP_H

#include "wire/kafka/consumer_group.h"

enum { GROUP_PROTOCOLS_MAX = 16, GROUP_BYTES_MAX = 4 << 20 };

/* These numbers are stored, except the first: such a group has no row. */
enum group_state { GROUP_ABSENT, GROUP_EMPTY, GROUP_JOINING, GROUP_ASSIGNING, GROUP_STABLE };

struct group_member {
    struct bytes id, instance_id, client_id, host;
    struct bytes protocols; /* by preference, each: lp name, lp metadata */
    struct bytes assignment;
    uint32_t session_timeout_ms, rebalance_timeout_ms;
    uint64_t seen_ms;  /* it may lag by a third of the session's timeout, so that few heartbeats cause a write */
    uint64_t asked_ms; /* when its latest JoinGroup arrived */
    bool has_joined;   /* while JOINING */
};

struct group {
    struct arena *arena;
    uint64_t now_ms;
    enum group_state state;
    int32_t generation;
    uint64_t deadline_ms; /* of JOINING and ASSIGNING */
    struct bytes protocol_type, protocol, leader_id;
    struct group_member *members;
    size_t member_count;
    struct consumer_group *consumers; /* not NULL: it uses the consumer protocol, and the classic state is EMPTY */
};

/* An empty value is an absent group. Members whose time is up at now_ms are removed. */
bool group_decode(struct arena *arena, struct bytes stored, uint64_t now_ms, struct group *out);
void group_encode(const struct group *group, struct buf *out);

const char *group_state_name(const struct group *group);
bool group_has_members(const struct group *group);   /* of either protocol */
bool group_has_consumers(const struct group *group); /* if so, a classic member's calls go to mixed_group.h */
struct group_member *group_find(const struct group *group, struct bytes member_id);
/* For the protocol of the generation; p is NULL if the member lacks that one. */
struct bytes group_metadata(const struct group *group, const struct group_member *member);
/* True also if the members are not consumers, whose subscriptions can't be read. */
bool group_subscribes_to(const struct group *group, struct bytes topic);

struct group_joiner {
    struct bytes new_id; /* for a member that has none */
    struct bytes host;
    uint64_t asked_ms; /* when the request arrived */
};

enum kafka_error group_check_joiner(const struct kafka_message *request); /* what can be said without the group */
/* Its answer is due once the generation has reached *out_generation. */
enum kafka_error group_join(struct group *group, const struct kafka_message *request, const struct group_joiner *joiner,
                            int32_t *out_generation);
/* Its answer is due once the state is no longer ASSIGNING; until then, repeat it. */
enum kafka_error group_sync(struct group *group, const struct kafka_message *request);
enum kafka_error group_heartbeat(struct group *group, const struct kafka_message *request);
enum kafka_error group_leave(struct group *group, struct bytes member_id, struct bytes instance_id);
/* ConsumerGroupHeartbeat, as consumer_group_heartbeat. */
enum kafka_error group_consumer_heartbeat(struct group *group, const struct consumer_heartbeat *heartbeat,
                                          struct consumer_answer *out);
/* Whether the sender may commit offsets. One without a generation may while the group has no members, or in a
 * transaction, which its producer's epoch fences. The request's topics must have their ids. */
enum kafka_error group_commit(struct group *group, const struct kafka_message *request);

#endif
