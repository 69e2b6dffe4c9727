/* mixed_group.h - members of the classic protocol in a group of the consumer protocol, so that a group can change over while it runs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    translates. To consumer_group.h, a classic member is one whose assignment changes only when it joins again, which
 *             REBALANCE_IN_PROGRESS asks it to do. Its generation is its epoch, it never leads, and its SyncGroup gets what it owns.
 * Ownership:  as in group.h.
 * Threading:  pure. */
#ifndef CAIRN_WIRE_KAFKA_MIXED_GROUP_H
#define CAIRN_WIRE_KAFKA_MIXED_GROUP_H

#include "base/cluster_version.h"
#include "wire/kafka/group.h"

enum { FEATURE_MIXED_GROUPS = CLUSTER_VERSION_7 };

/* The members of a classic group, as a group of the consumer protocol. NULL, and a reason, if the cluster can't assign for them. */
struct consumer_group *mixed_group_convert(const struct group *group, const char **out_why);

/* The topics that the sender of a JoinGroup or a Heartbeat subscribes to, each as lp name. The caller looks them up. */
struct bytes mixed_group_names(const struct consumer_group *group, const struct kafka_message *request);

struct found_topics {
    const struct consumer_topic *topics; /* as in consumer_heartbeat */
    size_t count;
};

/* The answer is due at once. *out is the member. */
enum kafka_error mixed_group_join(struct consumer_group *group, const struct kafka_message *request,
                                  const struct group_joiner *joiner, struct found_topics found,
                                  const struct consumer **out);
/* Likewise. It sets the protocol and the assignment of `out`. */
enum kafka_error mixed_group_sync(const struct consumer_group *group, const struct kafka_message *request,
                                  struct kafka_message *out);
enum kafka_error mixed_group_heartbeat(struct consumer_group *group, const struct kafka_message *request,
                                       struct found_topics found);

/* A subscription of kafka_name and an assignment of kafka_topic, in the encoding of classic consumers. */
struct bytes classic_subscription_encode(struct arena *arena, struct kafka_array names);
struct bytes classic_assignment_encode(struct arena *arena, struct kafka_array topics);

#endif
