/* kafka_layout.c - see kafka_layout.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The versions of Produce and Fetch end before topics are named by ids. Leaders have no epochs, and no client is throttled. */
#include "wire/kafka/kafka_layout.h"

/* clang-format off */
#define FIELD(type, member)                                                                                \
    .kind = _Generic(((struct type *)NULL)->member, bool: FIELD_BOOL, struct bytes: FIELD_BYTES,           \
                     struct kafka_array: FIELD_ARRAY, default: FIELD_INTEGER),                             \
    .offset = offsetof(struct type, member), .size = sizeof(((struct type *)NULL)->member)
#define MESSAGE(member)   FIELD(kafka_message, member)
#define TOPIC(member)     FIELD(kafka_topic, member)
#define PARTITION(member) FIELD(kafka_partition, member)
#define CONFIG(member)    FIELD(kafka_config, member)
#define GROUP(member)     FIELD(kafka_group, member)
#define MEMBER(member)    FIELD(kafka_member, member)
#define BROKER(member)    FIELD(kafka_broker, member)
#define TXN(member)       FIELD(kafka_transaction, member)

#define FIELDS(...)          (const struct kafka_field[]){__VA_ARGS__, {FIELD_END}}
#define OF(type, ...)        .item_bytes = sizeof(struct type), .fields = FIELDS(__VA_ARGS__)
#define OF_BARE(type, member) .is_bare = true, OF(type, {FIELD(type, member)})
#define TOPICS(...)          MESSAGE(topics), OF(kafka_topic, {TOPIC(name)}, __VA_ARGS__)
#define PARTITIONS(...)      TOPIC(partitions), OF(kafka_partition, {PARTITION(index)}, __VA_ARGS__)
#define PARTITION_NUMBERS    TOPIC(partitions), OF_BARE(kafka_partition, index)
#define ASSIGNED(...)        OF(kafka_topic, __VA_ARGS__, {TOPIC(partition_numbers), OF_BARE(kafka_number, value)})
#define STRUCT(...)          .kind = FIELD_STRUCT, .fields = FIELDS(__VA_ARGS__)
#define IF_PRESENT(flag)     .nullable = true, .offset = offsetof(struct kafka_message, flag)
#define RESOURCES(...)       MESSAGE(topics), OF(kafka_topic, {TOPIC(resource_type)}, {TOPIC(name)}, __VA_ARGS__)

#define NULLABLE .nullable = true
#define BLOB     .is_blob = true
#define CONSTANT(bytes, value) .kind = FIELD_CONSTANT, .size = (bytes), .constant = (value)
#define THROTTLE_TIME   CONSTANT(4, 0)
#define TIMEOUT         CONSTANT(4, 0)
#define REPLICA_ID      CONSTANT(4, -1)
#define LEADER_EPOCH    CONSTANT(4, -1)
#define ISOLATION_LEVEL MESSAGE(reads_committed)
#define FALSE_FLAG      CONSTANT(1, 0)
#define NULL_STRING     .kind = FIELD_NULL_STRING, NULLABLE
#define EMPTY_ARRAY     .kind = FIELD_EMPTY_ARRAY

#define PRODUCER      {MESSAGE(producer_id)}, {MESSAGE(producer_epoch)}
#define NEVER_COMPACT INT16_MAX
#define BROKERS(rack_since)                                                                                \
    MESSAGE(brokers), OF(kafka_broker, {BROKER(id)}, {BROKER(host)}, {BROKER(port)}, {NULL_STRING, .since = (rack_since)})
#define TOPIC_NAME(nullable_since)                                                                         \
    {TOPIC(name), .before = (nullable_since)}, {TOPIC(name), NULLABLE, .since = (nullable_since)}
#define COMMITTED_OFFSETS                                                                                  \
    OF(kafka_topic, {TOPIC(name)},                                                                         \
       {PARTITIONS({PARTITION(offset)}, {LEADER_EPOCH, .since = 5}, {PARTITION(metadata)}, {PARTITION(error)})})
#define ALTERED_RESOURCES                                                                                  \
    FIELDS({THROTTLE_TIME}, {MESSAGE(topics),                                                              \
           OF(kafka_topic, {TOPIC(error)}, {TOPIC(error_text), NULLABLE}, {TOPIC(resource_type)}, {TOPIC(name)})})

/* It stands apart, because clang-tidy's time multiplies with each level of nested initializers. */
static const struct kafka_field synonym[] = {{CONFIG(name)}, {CONFIG(value), NULLABLE}, {CONFIG(source)}, {FIELD_END}};

const struct kafka_layout kafka_layouts[KAFKA_CALL_COUNT] = {
    [KAFKA_PRODUCE] = {11, 9,
        FIELDS({MESSAGE(transactional_id), NULLABLE, .since = 3}, {MESSAGE(acks)}, {TIMEOUT},
               {TOPICS({PARTITIONS({PARTITION(records), BLOB})})}),
        FIELDS({TOPICS({PARTITIONS({PARTITION(error)}, {PARTITION(offset)}, {PARTITION(time_ms), .since = 2},
                                   {PARTITION(log_start), .since = 5}, {EMPTY_ARRAY, .since = 8},
                                   {PARTITION(error_text), NULLABLE, .since = 8})})},
               {THROTTLE_TIME, .since = 1})},
    [KAFKA_FETCH] = {12, 12,
        FIELDS({REPLICA_ID}, {MESSAGE(wait_ms)}, {MESSAGE(min_bytes)}, {MESSAGE(max_bytes), .since = 3},
               {ISOLATION_LEVEL, .since = 4}, {MESSAGE(session_id), .since = 7},
               {CONSTANT(4, -1), .since = 7}, /* the session's epoch */
               {TOPICS({PARTITIONS({LEADER_EPOCH, .since = 9}, {PARTITION(offset)}, {LEADER_EPOCH, .since = 12},
                                   {PARTITION(log_start), .since = 5}, {PARTITION(max_bytes)})})},
               {MESSAGE(unused), OF(kafka_topic, {TOPIC(name)}, {PARTITION_NUMBERS}), .since = 7},
               {MESSAGE(host), .since = 11}), /* the client's rack */
        FIELDS({THROTTLE_TIME, .since = 1}, {MESSAGE(error), .since = 7}, {MESSAGE(session_id), .since = 7},
               {TOPICS({PARTITIONS({PARTITION(error)}, {PARTITION(log_end)}, {PARTITION(stable_end), .since = 4},
                                   {PARTITION(log_start), .since = 5},
                                   {PARTITION(aborted), .since = 4, OF(kafka_aborted, {FIELD(kafka_aborted, producer_id)},
                                                                       {FIELD(kafka_aborted, first_offset)})},
                                   {REPLICA_ID, .since = 11}, {PARTITION(records), BLOB})})})},
    [KAFKA_LIST_OFFSETS] = {7, 6,
        FIELDS({REPLICA_ID}, {ISOLATION_LEVEL, .since = 2},
               {TOPICS({PARTITIONS({LEADER_EPOCH, .since = 4}, {PARTITION(time_ms)},
                                   {PARTITION(max_offsets), .before = 1})})}),
        FIELDS({THROTTLE_TIME, .since = 2},
               {TOPICS({PARTITIONS({PARTITION(error)}, {PARTITION(offsets), OF_BARE(kafka_offset, value), .before = 1},
                                   {PARTITION(time_ms), .since = 1}, {PARTITION(offset), .since = 1},
                                   {LEADER_EPOCH, .since = 4})})})},
    [KAFKA_METADATA] = {12, 9,
        FIELDS({MESSAGE(topics), OF(kafka_topic, {TOPIC(id), .since = 10}, TOPIC_NAME(10))},
               {MESSAGE(creates_topics), .since = 4}, {MESSAGE(wants_cluster_operations), .since = 8, .before = 11},
               {MESSAGE(wants_operations), .since = 8}),
        FIELDS({THROTTLE_TIME, .since = 3}, {BROKERS(1)}, {MESSAGE(cluster_id), NULLABLE, .since = 2},
               {MESSAGE(node_id), .since = 1},
               {MESSAGE(topics), OF(kafka_topic, {TOPIC(error)}, TOPIC_NAME(12), {TOPIC(id), .since = 10},
                   {FALSE_FLAG, .since = 1},
                   {TOPIC(partitions), OF(kafka_partition, {PARTITION(error)}, {PARTITION(index)}, {PARTITION(leader)},
                       {LEADER_EPOCH, .since = 7}, {PARTITION(replicas), OF_BARE(kafka_number, value)},
                       {PARTITION(live_replicas), OF_BARE(kafka_number, value)}, {EMPTY_ARRAY, .since = 5})},
                   {TOPIC(operations), .since = 8})},
               {MESSAGE(operations), .since = 8, .before = 11})},
    [KAFKA_OFFSET_COMMIT] = {9, 8,
        FIELDS({MESSAGE(group_id)}, {MESSAGE(generation), .since = 1}, {MESSAGE(member_id), .since = 1},
               {MESSAGE(instance_id), NULLABLE, .since = 7},
               {CONSTANT(8, -1), .since = 2, .before = 5}, /* how long to keep them */
               {TOPICS({PARTITIONS({PARTITION(offset)}, {LEADER_EPOCH, .since = 6},
                                   {PARTITION(time_ms), .since = 1, .before = 2}, {PARTITION(metadata)})})}),
        FIELDS({THROTTLE_TIME, .since = 3}, {TOPICS({PARTITIONS({PARTITION(error)})})})},
    [KAFKA_OFFSET_FETCH] = {9, 6,
        FIELDS({MESSAGE(group_id), .before = 8}, {TOPICS({PARTITION_NUMBERS}), .before = 8},
               {MESSAGE(groups), .since = 8, OF(kafka_group, {GROUP(id)},
                   {GROUP(member_id), NULLABLE, .since = 9}, {GROUP(epoch), .since = 9},
                   {GROUP(topics), OF(kafka_topic, {TOPIC(name)}, {PARTITION_NUMBERS})})},
               {MESSAGE(wants_stable_offsets), .since = 7}),
        FIELDS({THROTTLE_TIME, .since = 3}, {MESSAGE(topics), COMMITTED_OFFSETS, .before = 8},
               {MESSAGE(error), .since = 2, .before = 8},
               {MESSAGE(groups), .since = 8,
                   OF(kafka_group, {GROUP(id)}, {GROUP(topics), COMMITTED_OFFSETS}, {GROUP(error)})})},
    [KAFKA_FIND_COORDINATOR] = {4, 3,
        FIELDS({MESSAGE(group_id), .before = 4}, {MESSAGE(key_type), .since = 1},
               {MESSAGE(groups), OF_BARE(kafka_group, id), .since = 4}),
        FIELDS({THROTTLE_TIME, .since = 1}, {MESSAGE(error), .before = 4},
               {MESSAGE(error_text), NULLABLE, .since = 1, .before = 4}, {MESSAGE(node_id), .before = 4},
               {MESSAGE(host), .before = 4}, {MESSAGE(port), .before = 4},
               {MESSAGE(groups), .since = 4, OF(kafka_group, {GROUP(id)}, {GROUP(coordinator)}, {GROUP(host)},
                                                {GROUP(port)}, {GROUP(error)}, {GROUP(error_text), NULLABLE})})},
    [KAFKA_JOIN_GROUP] = {9, 6,
        FIELDS({MESSAGE(group_id)}, {MESSAGE(session_timeout_ms)}, {MESSAGE(rebalance_timeout_ms), .since = 1},
               {MESSAGE(member_id)}, {MESSAGE(instance_id), NULLABLE, .since = 5}, {MESSAGE(protocol_type)},
               {MESSAGE(protocols),
                   OF(kafka_protocol, {FIELD(kafka_protocol, name)}, {FIELD(kafka_protocol, metadata), BLOB})},
               {NULL_STRING, .since = 8}), /* a reason */
        FIELDS({THROTTLE_TIME, .since = 2}, {MESSAGE(error)}, {MESSAGE(generation)}, {MESSAGE(protocol_type), .since = 7},
               {MESSAGE(protocol)}, {MESSAGE(leader_id)}, {FALSE_FLAG, .since = 9}, {MESSAGE(member_id)},
               {MESSAGE(members),
                   OF(kafka_member, {MEMBER(id)}, {MEMBER(instance_id), NULLABLE, .since = 5}, {MEMBER(metadata), BLOB})})},
    [KAFKA_HEARTBEAT] = {4, 4,
        FIELDS({MESSAGE(group_id)}, {MESSAGE(generation)}, {MESSAGE(member_id)},
               {MESSAGE(instance_id), NULLABLE, .since = 3}),
        FIELDS({THROTTLE_TIME, .since = 1}, {MESSAGE(error)})},
    [KAFKA_LEAVE_GROUP] = {5, 4,
        FIELDS({MESSAGE(group_id)}, {MESSAGE(member_id), .before = 3},
               {MESSAGE(members), .since = 3,
                   OF(kafka_member, {MEMBER(id)}, {MEMBER(instance_id), NULLABLE}, {NULL_STRING, .since = 5})}),
        FIELDS({THROTTLE_TIME, .since = 1}, {MESSAGE(error)},
               {MESSAGE(members), .since = 3,
                   OF(kafka_member, {MEMBER(id)}, {MEMBER(instance_id), NULLABLE}, {MEMBER(error)})})},
    [KAFKA_SYNC_GROUP] = {5, 4,
        FIELDS({MESSAGE(group_id)}, {MESSAGE(generation)}, {MESSAGE(member_id)},
               {MESSAGE(instance_id), NULLABLE, .since = 3}, {MESSAGE(protocol_type), NULLABLE, .since = 5},
               {MESSAGE(protocol), NULLABLE, .since = 5},
               {MESSAGE(members), OF(kafka_member, {MEMBER(id)}, {MEMBER(assignment), BLOB})}),
        FIELDS({THROTTLE_TIME, .since = 1}, {MESSAGE(error)}, {MESSAGE(protocol_type), NULLABLE, .since = 5},
               {MESSAGE(protocol), NULLABLE, .since = 5}, {MESSAGE(assignment), BLOB})},
    [KAFKA_DESCRIBE_GROUPS] = {5, 5,
        FIELDS({MESSAGE(groups), OF_BARE(kafka_group, id)}, {MESSAGE(wants_operations), .since = 3}),
        FIELDS({THROTTLE_TIME, .since = 1},
               {MESSAGE(groups), OF(kafka_group, {GROUP(error)}, {GROUP(id)}, {GROUP(state)}, {GROUP(protocol_type)},
                   {GROUP(protocol)},
                   {GROUP(members), OF(kafka_member, {MEMBER(id)}, {MEMBER(instance_id), NULLABLE, .since = 4},
                       {MEMBER(client_id)}, {MEMBER(host)}, {MEMBER(metadata), BLOB}, {MEMBER(assignment), BLOB})},
                   {GROUP(operations), .since = 3})})},
    [KAFKA_LIST_GROUPS] = {5, 3,
        FIELDS({MESSAGE(names), OF_BARE(kafka_name, name), .since = 4},
               {MESSAGE(group_types), OF_BARE(kafka_name, name), .since = 5}),
        FIELDS({THROTTLE_TIME, .since = 1}, {MESSAGE(error)},
               {MESSAGE(groups), OF(kafka_group, {GROUP(id)}, {GROUP(protocol_type)}, {GROUP(state), .since = 4},
                                    {GROUP(type), .since = 5})})},
    [KAFKA_SASL_HANDSHAKE] = {1, NEVER_COMPACT,
        FIELDS({MESSAGE(mechanism)}),
        FIELDS({MESSAGE(error)}, {MESSAGE(names), OF_BARE(kafka_name, name)})},
    [KAFKA_API_VERSIONS] = {4, 3,
        FIELDS({NULL_STRING, .since = 3}, {NULL_STRING, .since = 3}), /* the client's software and its version */
        FIELDS({MESSAGE(error)},
               {MESSAGE(versions), OF(kafka_versions, {FIELD(kafka_versions, call)}, {FIELD(kafka_versions, first)},
                                      {FIELD(kafka_versions, last)})},
               {THROTTLE_TIME, .since = 1})},
    [KAFKA_CREATE_TOPICS] = {7, 5,
        FIELDS({TOPICS({TOPIC(partition_count)}, {TOPIC(replica_count)},
                       {PARTITIONS({PARTITION(replicas), OF_BARE(kafka_number, value)})},
                       {TOPIC(configs), OF(kafka_config, {CONFIG(name)}, {CONFIG(value), NULLABLE})})},
               {TIMEOUT}, {MESSAGE(validates_only), .since = 1}),
        FIELDS({THROTTLE_TIME, .since = 2},
               {TOPICS({TOPIC(id), .since = 7}, {TOPIC(error)}, {TOPIC(error_text), NULLABLE, .since = 1},
                       {TOPIC(partition_count), .since = 5}, {TOPIC(replica_count), .since = 5},
                       {TOPIC(configs), .since = 5, OF(kafka_config, {CONFIG(name)}, {CONFIG(value), NULLABLE},
                           {CONFIG(is_read_only)}, {CONFIG(source)}, {FALSE_FLAG})})})},
    [KAFKA_DELETE_TOPICS] = {6, 4,
        FIELDS({MESSAGE(topics), OF_BARE(kafka_topic, name), .before = 6},
               {MESSAGE(topics), OF(kafka_topic, {TOPIC(name), NULLABLE}, {TOPIC(id)}), .since = 6}, {TIMEOUT}),
        FIELDS({THROTTLE_TIME, .since = 1},
               {MESSAGE(topics), OF(kafka_topic, TOPIC_NAME(6), {TOPIC(id), .since = 6}, {TOPIC(error)},
                                    {TOPIC(error_text), NULLABLE, .since = 5})})},
    [KAFKA_DELETE_RECORDS] = {2, 2,
        FIELDS({TOPICS({PARTITIONS({PARTITION(offset)})})}, {TIMEOUT}),
        FIELDS({THROTTLE_TIME}, {TOPICS({PARTITIONS({PARTITION(log_start)}, {PARTITION(error)})})})},
    [KAFKA_INIT_PRODUCER_ID] = {4, 2,
        FIELDS({MESSAGE(transactional_id), NULLABLE}, {MESSAGE(transaction_timeout_ms)},
               {MESSAGE(producer_id), .since = 3}, {MESSAGE(producer_epoch), .since = 3}),
        FIELDS({THROTTLE_TIME}, {MESSAGE(error)}, PRODUCER)},
    [KAFKA_ADD_PARTITIONS_TO_TXN] = {3, 3,
        FIELDS({MESSAGE(transactional_id)}, PRODUCER, {TOPICS({PARTITION_NUMBERS})}),
        FIELDS({THROTTLE_TIME}, {TOPICS({PARTITIONS({PARTITION(error)})})})},
    [KAFKA_ADD_OFFSETS_TO_TXN] = {3, 3,
        FIELDS({MESSAGE(transactional_id)}, PRODUCER, {MESSAGE(group_id)}),
        FIELDS({THROTTLE_TIME}, {MESSAGE(error)})},
    [KAFKA_END_TXN] = {3, 3,
        FIELDS({MESSAGE(transactional_id)}, PRODUCER, {MESSAGE(commits)}),
        FIELDS({THROTTLE_TIME}, {MESSAGE(error)})},
    [KAFKA_TXN_OFFSET_COMMIT] = {3, 3,
        FIELDS({MESSAGE(transactional_id)}, {MESSAGE(group_id)}, PRODUCER, {MESSAGE(generation), .since = 3},
               {MESSAGE(member_id), .since = 3}, {MESSAGE(instance_id), NULLABLE, .since = 3},
               {TOPICS({PARTITIONS({PARTITION(offset)}, {LEADER_EPOCH, .since = 2}, {PARTITION(metadata)})})}),
        FIELDS({THROTTLE_TIME}, {TOPICS({PARTITIONS({PARTITION(error)})})})},
    [KAFKA_DESCRIBE_CONFIGS] = {4, 4,
        FIELDS({RESOURCES({TOPIC(config_names), OF_BARE(kafka_name, name)})}, {MESSAGE(wants_synonyms), .since = 1},
               {FALSE_FLAG, .since = 3}),
        FIELDS({THROTTLE_TIME},
               {MESSAGE(topics), OF(kafka_topic, {TOPIC(error)}, {TOPIC(error_text), NULLABLE}, {TOPIC(resource_type)},
                   {TOPIC(name)},
                   {TOPIC(configs), OF(kafka_config, {CONFIG(name)}, {CONFIG(value), NULLABLE}, {CONFIG(is_read_only)},
                       {CONFIG(is_default), .before = 1}, {CONFIG(source), .since = 1}, {FALSE_FLAG},
                       {CONFIG(synonyms), .item_bytes = sizeof(struct kafka_config), .fields = synonym, .since = 1},
                       {CONFIG(type), .since = 3}, {NULL_STRING, .since = 3})})})},
    [KAFKA_ALTER_CONFIGS] = {2, 2,
        FIELDS({RESOURCES({TOPIC(configs), OF(kafka_config, {CONFIG(name)}, {CONFIG(value), NULLABLE})})},
               {MESSAGE(validates_only)}),
        ALTERED_RESOURCES},
    [KAFKA_DESCRIBE_LOG_DIRS] = {4, 2,
        FIELDS({TOPICS({PARTITION_NUMBERS})}),
        FIELDS({THROTTLE_TIME}, {MESSAGE(error), .since = 3},
               {MESSAGE(log_dirs), OF(kafka_log_dir, {FIELD(kafka_log_dir, error)}, {FIELD(kafka_log_dir, path)},
                   {FIELD(kafka_log_dir, topics), OF(kafka_topic, {TOPIC(name)},
                       {PARTITIONS({PARTITION(stored_bytes)}, {CONSTANT(8, 0)}, {FALSE_FLAG})})}, /* no lag, no move */
                   {CONSTANT(8, -1), .since = 4}, {CONSTANT(8, -1), .since = 4})})}, /* the disk's size and room: not told */
    [KAFKA_SASL_AUTHENTICATE] = {2, 2,
        FIELDS({MESSAGE(token), BLOB}),
        FIELDS({MESSAGE(error)}, {MESSAGE(error_text), NULLABLE}, {MESSAGE(token), BLOB},
               {CONSTANT(8, 0), .since = 1})}, /* a login does not expire */
    [KAFKA_CREATE_PARTITIONS] = {3, 2,
        FIELDS({TOPICS({TOPIC(partition_count)},
                       {TOPIC(partitions), OF(kafka_partition, {PARTITION(replicas), OF_BARE(kafka_number, value)})})},
               {TIMEOUT}, {MESSAGE(validates_only)}),
        FIELDS({THROTTLE_TIME}, {TOPICS({TOPIC(error)}, {TOPIC(error_text), NULLABLE})})},
    [KAFKA_DELETE_GROUPS] = {2, 2,
        FIELDS({MESSAGE(groups), OF_BARE(kafka_group, id)}),
        FIELDS({THROTTLE_TIME}, {MESSAGE(groups), OF(kafka_group, {GROUP(id)}, {GROUP(error)})})},
    [KAFKA_INCREMENTAL_ALTER_CONFIGS] = {1, 1,
        FIELDS({RESOURCES({TOPIC(configs),
                              OF(kafka_config, {CONFIG(name)}, {CONFIG(operation)}, {CONFIG(value), NULLABLE})})},
               {MESSAGE(validates_only)}),
        ALTERED_RESOURCES},
    [KAFKA_OFFSET_DELETE] = {0, NEVER_COMPACT,
        FIELDS({MESSAGE(group_id)}, {TOPICS({PARTITION_NUMBERS})}),
        FIELDS({MESSAGE(error)}, {THROTTLE_TIME}, {TOPICS({PARTITIONS({PARTITION(error)})})})},
    [KAFKA_DESCRIBE_CLUSTER] = {0, 0,
        FIELDS({MESSAGE(wants_cluster_operations)}),
        FIELDS({THROTTLE_TIME}, {MESSAGE(error)}, {MESSAGE(error_text), NULLABLE}, {MESSAGE(cluster_id)},
               {MESSAGE(node_id)}, {BROKERS(0)}, {MESSAGE(operations)})},
    [KAFKA_DESCRIBE_TRANSACTIONS] = {0, 0,
        FIELDS({MESSAGE(transactions), OF_BARE(kafka_transaction, id)}),
        FIELDS({THROTTLE_TIME},
               {MESSAGE(transactions), OF(kafka_transaction, {TXN(error)}, {TXN(id)}, {TXN(state)}, {TXN(timeout_ms)},
                   {TXN(began_ms)}, {TXN(producer_id)}, {TXN(producer_epoch)},
                   {TXN(topics), OF(kafka_topic, {TOPIC(name)}, {PARTITION_NUMBERS})})})},
    [KAFKA_LIST_TRANSACTIONS] = {1, 0,
        FIELDS({MESSAGE(names), OF_BARE(kafka_name, name)}, {MESSAGE(producer_ids), OF_BARE(kafka_offset, value)},
               {MESSAGE(duration_ms), .since = 1}),
        FIELDS({THROTTLE_TIME}, {MESSAGE(error)}, {MESSAGE(names), OF_BARE(kafka_name, name)},
               {MESSAGE(transactions), OF(kafka_transaction, {TXN(id)}, {TXN(producer_id)}, {TXN(state)})})},
    [KAFKA_CONSUMER_GROUP_HEARTBEAT] = {1, 0,
        FIELDS({MESSAGE(group_id)}, {MESSAGE(member_id)}, {MESSAGE(generation)}, {MESSAGE(instance_id), NULLABLE},
               {MESSAGE(rack), NULLABLE}, {MESSAGE(rebalance_timeout_ms)}, {MESSAGE(names), OF_BARE(kafka_name, name)},
               {MESSAGE(pattern), NULLABLE, .since = 1}, {MESSAGE(assignor), NULLABLE},
               {MESSAGE(topics), ASSIGNED({TOPIC(id)})}),
        FIELDS({THROTTLE_TIME}, {MESSAGE(error)}, {MESSAGE(error_text), NULLABLE}, {MESSAGE(member_id), NULLABLE},
               {MESSAGE(generation)}, {MESSAGE(heartbeat_interval_ms)},
               {STRUCT({MESSAGE(topics), ASSIGNED({TOPIC(id)})}), IF_PRESENT(has_assignment)})},
    [KAFKA_CONSUMER_GROUP_DESCRIBE] = {1, 0,
        FIELDS({MESSAGE(groups), OF_BARE(kafka_group, id)}, {MESSAGE(wants_operations)}),
        FIELDS({THROTTLE_TIME},
               {MESSAGE(groups), OF(kafka_group, {GROUP(error)}, {GROUP(error_text), NULLABLE}, {GROUP(id)}, {GROUP(state)},
                   {GROUP(epoch)}, {GROUP(epoch)}, /* the target assignment never lags behind the group */
                   {GROUP(protocol)},
                   {GROUP(members), OF(kafka_member, {MEMBER(id)}, {MEMBER(instance_id), NULLABLE}, {MEMBER(rack), NULLABLE},
                       {MEMBER(epoch)}, {MEMBER(client_id)}, {MEMBER(host)}, {MEMBER(names), OF_BARE(kafka_name, name)},
                       {MEMBER(pattern), NULLABLE}, {STRUCT({MEMBER(topics), ASSIGNED({TOPIC(id)}, {TOPIC(name)})})},
                       {STRUCT({MEMBER(target_topics), ASSIGNED({TOPIC(id)}, {TOPIC(name)})})},
                       {MEMBER(type), .since = 1})},
                   {GROUP(operations)})})},
};
/* clang-format on */
