/* kafka_client.h - a simulated client's connection to any node, on which it makes one of Kafka's calls at a time.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the client's fiber. */
#ifndef CAIRN_SIM_WORKLOAD_KAFKA_CLIENT_H
#define CAIRN_SIM_WORKLOAD_KAFKA_CLIENT_H

#include "base/hash.h"
#include "env/fiber.h"
#include "sim/cluster.h"
#include "wire/kafka/kafka_message.h"

#define KAFKA_PATIENCE_NS (12 * NS_PER_S)

/* The caller sets the first four fields, and zeroes the rest. */
struct kafka_client {
    struct world *world;
    struct sim_cluster *cluster;
    struct rng *rng;
    struct env_loop *loop;

    struct fiber *fiber;
    struct env_stream *stream;
    struct buf input;
    struct arena arena; /* of the response, until the next one comes */
    struct kafka_message response;
    uint64_t sent_ns;
};

/* Uses a random version from `first_version` on, and now and then a new connection. False: no response came. */
bool kafka_client_call(struct kafka_client *client, struct kafka_message *request, int first_version,
                       uint64_t patience_ns);
/* For a call on one partition. Returns what the response says of that, or NULL. */
const struct kafka_partition *kafka_client_call_on(struct kafka_client *client, struct kafka_message request,
                                                   struct bytes topic_name, struct kafka_partition partition,
                                                   int first_version, uint64_t patience_ns);
/* One attempt. A compacted topic is compacted as early as can be. */
bool kafka_client_create_topic(struct kafka_client *client, struct bytes name, int32_t partition_count,
                               bool is_compacted);
void kafka_client_disconnect(struct kafka_client *client);
void kafka_client_deinit(struct kafka_client *client);

#endif
