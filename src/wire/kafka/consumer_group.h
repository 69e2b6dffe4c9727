/* consumer_group.h - the membership of a consumer group, by Kafka's consumer protocol (KIP-848).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    decides. Each partition has a target, which an assignor chooses whenever the members or their topics change, and an
 *             owner. Heartbeats move each partition to its target, while the other partitions go on being read.
 * Ownership:  as in group.h, of whose stored value this is a part.
 * Threading:  pure.
 * Invariants: a partition gets a new owner only after the last one has confirmed that it has let go, or has been removed.
 *             Each change to a member's assignment gives that member a new epoch, which no member has had.
 *
 *   free ── its target's heartbeat ──► owned ── the owner's heartbeat, if the target is another ──► being revoked
 *    ▲──────────────────── the owner reports partitions without it, leaves, or is removed ────────────────┘ */
#ifndef CAIRN_WIRE_KAFKA_CONSUMER_GROUP_H
#define CAIRN_WIRE_KAFKA_CONSUMER_GROUP_H

#include "wire/kafka/assignor.h"
#include "wire/kafka/kafka_message.h"

enum { GROUP_PARTITIONS_MAX = 65536, MEMBER_NAME_BYTES_MAX = 255, SUBSCRIBED_NAMES_MAX = 10000 };

/* What a heartbeat may have in place of an epoch. A static member that pauses keeps its partitions until its session ends. */
enum { CONSUMER_JOINS = 0, CONSUMER_LEAVES = -1, CONSUMER_PAUSES = -2 };

struct consumer_subscription {
    struct bytes names;   /* each: lp name */
    struct bytes pattern; /* empty: none */
};

struct consumer {
    struct bytes id, instance_id, rack, client_id, host;
    struct consumer_subscription subscription;
    struct bytes
        topic_ids; /* those that its subscription stood for when they were last looked up; each u64, ascending */
    enum assignor assignor;
    int32_t epoch, previous_epoch;
    uint32_t session_timeout_ms, rebalance_timeout_ms;
    uint64_t seen_ms;      /* it may lag by a third of the session's timeout, so that few heartbeats cause a write */
    uint64_t revoke_by_ms; /* 0 unless partitions of it are being revoked */
    bool is_paused;

    struct bytes classic_protocol; /* not empty: it uses the classic protocol (mixed_group.h), and the rest applies */
    uint64_t asked_ms;             /* when its latest JoinGroup arrived */
    bool is_unreported;            /* it comes from a classic group, and has not yet said which partitions it keeps */
};

struct consumer_partition {
    uint16_t target, owner; /* indexes of members, or NO_MEMBER */
    int32_t owned_since;    /* the epoch that its owner got with it */
    bool is_being_revoked;
};

/* A topic that some member subscribes to, or still owns a partition of. */
struct consumer_topic {
    uint64_t id;
    struct bytes name;
    uint32_t partition_count;
    struct consumer_partition *partitions;
};

struct consumer_group {
    struct arena *arena;
    uint64_t now_ms;
    int32_t epoch; /* rises with each new target assignment, and with each new epoch of a member */
    struct consumer *members;
    size_t member_count;
    struct consumer_topic *topics; /* by ascending id */
    size_t topic_count;
};

struct consumer_group *consumer_group_new(struct arena *arena, int32_t epoch, uint64_t now_ms);
/* Members whose time is up at now_ms are removed. */
bool consumer_group_decode(struct arena *arena, struct bytes stored, bool is_mixed, uint64_t now_ms,
                           struct consumer_group *out);
bool consumer_group_is_mixed(const struct consumer_group *group); /* it has a classic member, and so another format */
void consumer_group_encode(const struct consumer_group *group, struct buf *out);

const char *consumer_group_state_name(const struct consumer_group *group);
enum assignor consumer_group_assignor(const struct consumer_group *group); /* the one that most members prefer */
bool consumer_group_has_topic(const struct consumer_group *group, struct bytes name);
/* The members as ConsumerGroupDescribe shows them: an array of kafka_member. */
struct kafka_array consumer_group_describe(const struct consumer_group *group);

/* ---- heartbeats ---- */

struct consumer_heartbeat {
    const struct kafka_message *request; /* it has passed consumer_heartbeat_check, and has a member's id */
    struct bytes host;
    uint32_t session_timeout_ms;
    bool has_topics; /* if consumer_group_needs_topics */
    const struct consumer_topic
        *topics; /* that the sender subscribes to and may read, without `partitions`; by ascending id */
    size_t topic_count;
    bool may_convert; /* the group, if it has classic members */
};

struct consumer_answer {
    const char *why; /* of an error; may be NULL */
    int32_t epoch;
    struct kafka_array topics; /* its assignment */
    bool awaits_partitions;    /* that others have yet to let go of */
};

/* Sorts them by their ids and drops repetitions. Returns how many are left. */
size_t consumer_topics_sort(struct consumer_topic *topics, size_t count);
/* What can be said without the group. */
enum kafka_error consumer_heartbeat_check(const struct kafka_message *request, const char **out_why);
/* Whether the caller is to look up the topics of the sender's subscription, which it then gets. The group may be NULL. */
bool consumer_group_needs_topics(const struct consumer_group *group, struct arena *arena,
                                 const struct kafka_message *request, struct consumer_subscription *out);
/* A heartbeat that fails changes nothing. */
enum kafka_error consumer_group_heartbeat(struct consumer_group *group, const struct consumer_heartbeat *heartbeat,
                                          struct consumer_answer *out);

/* ---- members of the classic protocol ---- */

/* Adds a member of the classic group that this one replaces. Its epoch is the group's. */
void consumer_group_adopt(struct consumer_group *group, struct consumer member);
enum kafka_error consumer_group_find_classic(const struct consumer_group *group, struct bytes id,
                                             struct bytes instance_id, struct consumer **out);
/* The request is that of a consumer that joins. Its `assignor` is the protocol, and its `topics` are what the member keeps, by name. */
enum kafka_error consumer_group_join_classic(struct consumer_group *group, const struct consumer_heartbeat *heartbeat,
                                             bool is_new, uint64_t asked_ms, const struct consumer **out);
/* Returns whether the member is to join again. */
bool consumer_group_hear_classic(struct consumer_group *group, struct consumer *member,
                                 const struct consumer_heartbeat *heartbeat);
void consumer_group_remove(struct consumer_group *group, const struct consumer *member);
struct kafka_array consumer_group_assignment(const struct consumer_group *group,
                                             const struct consumer *member); /* of kafka_topic */

/* ---- offsets ---- */

/* For OffsetCommit and TxnOffsetCommit, whose topics must have their ids. Partitions that have an error are left out. */
enum kafka_error consumer_group_check_commit(const struct consumer_group *group, const struct kafka_message *request);
enum kafka_error consumer_group_check_fetch(const struct consumer_group *group, struct bytes member_id, int32_t epoch);

#endif
