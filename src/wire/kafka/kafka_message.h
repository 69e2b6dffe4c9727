/* kafka_message.h - the requests and responses of Kafka's protocol, in every version that is offered.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   one set of structs serves all calls, and a table for each call (kafka_layout.c) says which members travel. Most
 *            responses repeat the shape of their request, so a handler fills in the request and sends it back.
 * Ownership: a decoded message borrows from its frame and its arena.
 * Threading: pure. */
#ifndef CAIRN_WIRE_KAFKA_KAFKA_MESSAGE_H
#define CAIRN_WIRE_KAFKA_KAFKA_MESSAGE_H

#include "base/arena.h"

enum { KAFKA_FRAME_BYTES_MAX = 32 << 20, KAFKA_ITEMS_MAX = 100000 /* in all arrays of a request */ };

enum kafka_call {
    KAFKA_PRODUCE = 0,
    KAFKA_FETCH = 1,
    KAFKA_LIST_OFFSETS = 2,
    KAFKA_METADATA = 3,
    KAFKA_OFFSET_COMMIT = 8,
    KAFKA_OFFSET_FETCH = 9,
    KAFKA_FIND_COORDINATOR = 10,
    KAFKA_JOIN_GROUP = 11,
    KAFKA_HEARTBEAT = 12,
    KAFKA_LEAVE_GROUP = 13,
    KAFKA_SYNC_GROUP = 14,
    KAFKA_DESCRIBE_GROUPS = 15,
    KAFKA_LIST_GROUPS = 16,
    KAFKA_SASL_HANDSHAKE = 17,
    KAFKA_API_VERSIONS = 18,
    KAFKA_CREATE_TOPICS = 19,
    KAFKA_DELETE_TOPICS = 20,
    KAFKA_DELETE_RECORDS = 21,
    KAFKA_INIT_PRODUCER_ID = 22,
    KAFKA_ADD_PARTITIONS_TO_TXN = 24,
    KAFKA_ADD_OFFSETS_TO_TXN = 25,
    KAFKA_END_TXN = 26,
    KAFKA_TXN_OFFSET_COMMIT = 28,
    KAFKA_DESCRIBE_CONFIGS = 32,
    KAFKA_ALTER_CONFIGS = 33,
    KAFKA_DESCRIBE_LOG_DIRS = 35,
    KAFKA_SASL_AUTHENTICATE = 36,
    KAFKA_CREATE_PARTITIONS = 37,
    KAFKA_DELETE_GROUPS = 42,
    KAFKA_INCREMENTAL_ALTER_CONFIGS = 44,
    KAFKA_OFFSET_DELETE = 47,
    KAFKA_DESCRIBE_CLUSTER = 60,
    KAFKA_DESCRIBE_TRANSACTIONS = 65,
    KAFKA_LIST_TRANSACTIONS = 66,
    KAFKA_CONSUMER_GROUP_HEARTBEAT = 68,
    KAFKA_CONSUMER_GROUP_DESCRIBE = 69,
    KAFKA_CALL_COUNT
};

enum kafka_error {
    KAFKA_UNKNOWN_SERVER_ERROR = -1,
    KAFKA_OK = 0,
    KAFKA_OFFSET_OUT_OF_RANGE = 1,
    KAFKA_CORRUPT_MESSAGE = 2,
    KAFKA_UNKNOWN_TOPIC_OR_PARTITION = 3,
    KAFKA_LEADER_NOT_AVAILABLE = 5,
    KAFKA_NOT_LEADER = 6,
    KAFKA_REQUEST_TIMED_OUT = 7,
    KAFKA_MESSAGE_TOO_LARGE = 10,
    KAFKA_OFFSET_METADATA_TOO_LARGE = 12,
    KAFKA_COORDINATOR_LOAD_IN_PROGRESS = 14,
    KAFKA_COORDINATOR_NOT_AVAILABLE = 15,
    KAFKA_NOT_COORDINATOR = 16,
    KAFKA_INVALID_TOPIC = 17,
    KAFKA_NOT_ENOUGH_REPLICAS = 19,
    KAFKA_INVALID_REQUIRED_ACKS = 21,
    KAFKA_ILLEGAL_GENERATION = 22,
    KAFKA_INCONSISTENT_GROUP_PROTOCOL = 23,
    KAFKA_INVALID_GROUP_ID = 24,
    KAFKA_UNKNOWN_MEMBER_ID = 25,
    KAFKA_INVALID_SESSION_TIMEOUT = 26,
    KAFKA_REBALANCE_IN_PROGRESS = 27,
    KAFKA_TOPIC_AUTHORIZATION_FAILED = 29,
    KAFKA_GROUP_AUTHORIZATION_FAILED = 30,
    KAFKA_INVALID_TIMESTAMP = 32,
    KAFKA_UNSUPPORTED_SASL_MECHANISM = 33,
    KAFKA_ILLEGAL_SASL_STATE = 34,
    KAFKA_UNSUPPORTED_VERSION = 35,
    KAFKA_TOPIC_ALREADY_EXISTS = 36,
    KAFKA_INVALID_PARTITIONS = 37,
    KAFKA_INVALID_REPLICATION_FACTOR = 38,
    KAFKA_INVALID_REPLICA_ASSIGNMENT = 39,
    KAFKA_INVALID_CONFIG = 40,
    KAFKA_INVALID_REQUEST = 42,
    KAFKA_POLICY_VIOLATION = 44,
    KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER = 45,
    KAFKA_INVALID_PRODUCER_EPOCH = 47,
    KAFKA_INVALID_TXN_STATE = 48,
    KAFKA_INVALID_PRODUCER_ID_MAPPING = 49,
    KAFKA_INVALID_TRANSACTION_TIMEOUT = 50,
    KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED = 53,
    KAFKA_OPERATION_NOT_ATTEMPTED = 55,
    KAFKA_SASL_AUTHENTICATION_FAILED = 58,
    KAFKA_NON_EMPTY_GROUP = 68,
    KAFKA_GROUP_ID_NOT_FOUND = 69,
    KAFKA_FETCH_SESSION_ID_NOT_FOUND = 70,
    KAFKA_GROUP_MAX_SIZE_REACHED = 81,
    KAFKA_FENCED_INSTANCE_ID = 82,
    KAFKA_GROUP_SUBSCRIBED_TO_TOPIC = 86,
    KAFKA_INVALID_RECORD = 87,
    KAFKA_UNSTABLE_OFFSET_COMMIT = 88,
    KAFKA_PRODUCER_FENCED = 90,
    KAFKA_UNKNOWN_TOPIC_ID = 100,
    KAFKA_TRANSACTIONAL_ID_NOT_FOUND = 105,
    KAFKA_FENCED_MEMBER_EPOCH = 110,
    KAFKA_UNRELEASED_INSTANCE_ID = 111,
    KAFKA_UNSUPPORTED_ASSIGNOR = 112,
    KAFKA_STALE_MEMBER_EPOCH = 113,
    KAFKA_INVALID_REGULAR_EXPRESSION = 128
};

/* In all of these structs, bytes whose p is NULL are a null where the protocol has one, and empty elsewhere. */
struct kafka_array {
    void *items;
    uint32_t count;
    bool is_null; /* only requests have null arrays */
};

#define KAFKA_EACH(type, item, array)          \
    for (struct type * (item) = (array).items; \
         (item) != NULL && (item) < (struct type *)(array).items + (array).count; (item)++)
/* Appends a zeroed item to an array that has only ever grown in this way. Earlier items may move. */
#define KAFKA_ADD(type, arena, array) ((struct type *)kafka_array_add(arena, &(array), sizeof(struct type)))
void *kafka_array_add(struct arena *arena, struct kafka_array *array, size_t item_bytes);

struct kafka_number {
    int32_t value;
};

struct kafka_offset {
    int64_t value;
};

struct kafka_name {
    struct bytes name;
};

struct kafka_versions {
    int16_t call, first, last;
};

struct kafka_broker {
    int32_t id, port;
    struct bytes host;
};

/* A consumer drops the producer's batches from this offset up to its next marker. */
struct kafka_aborted {
    int64_t producer_id, first_offset;
    int64_t marker_offset; /* does not travel */
};

struct kafka_partition {
    int32_t index, leader, max_bytes, max_offsets;
    int16_t error;
    int64_t offset, time_ms, log_start, log_end, stable_end, stored_bytes;
    struct bytes records, metadata, error_text;
    struct kafka_array replicas, live_replicas; /* kafka_number */
    struct kafka_array offsets;                 /* kafka_offset */
    struct kafka_array aborted;                 /* kafka_aborted */
};

struct kafka_config {
    struct bytes name, value;
    int8_t operation, source, type;
    bool is_default, is_read_only;
    struct kafka_array synonyms; /* struct kafka_config */
};

/* It travels as one integer of 128 bits. Zero is no id. */
struct kafka_uuid {
    uint64_t low, high;
};

static inline struct kafka_uuid kafka_topic_uuid(uint64_t topic_id)
{
    return (struct kafka_uuid){.low = ~topic_id, .high = topic_id};
}

/* Also any other resource that has a configuration. */
struct kafka_topic {
    struct bytes name, error_text;
    int16_t error, replica_count;
    int8_t resource_type;
    int32_t partition_count, operations;
    struct kafka_uuid id;
    struct kafka_array partitions, configs;
    struct kafka_array config_names;      /* kafka_name */
    struct kafka_array partition_numbers; /* kafka_number: of an assignment */
};

struct kafka_log_dir {
    struct bytes path;
    int16_t error;
    struct kafka_array topics;
};

struct kafka_protocol {
    struct bytes name, metadata;
};

struct kafka_member {
    struct bytes id, instance_id, client_id, host, metadata, assignment;
    int16_t error;

    int32_t epoch; /* the rest is for the consumer protocol */
    struct bytes rack, pattern;
    struct kafka_array names; /* kafka_name: the topics that it subscribes to */
    struct kafka_array topics, target_topics;
    int8_t type; /* 0: it uses the classic protocol; 1: the consumer protocol */
};

struct kafka_group {
    struct bytes id, state, protocol_type, protocol, error_text;
    int16_t error;
    int32_t coordinator, port, operations;
    struct bytes host;
    struct kafka_array members, topics;
    struct bytes type, member_id;
    int32_t epoch; /* the group's; in OffsetFetch, the member's */
};

struct kafka_transaction {
    struct bytes id, state;
    int64_t producer_id, began_ms;
    int32_t timeout_ms;
    int16_t producer_epoch, error;
    struct kafka_array topics;
};

struct kafka_message {
    int16_t call, version;
    int32_t correlation_id;
    struct bytes client_id;

    int16_t error;
    struct bytes error_text;
    struct kafka_array topics, groups, members, protocols, brokers, log_dirs;
    struct kafka_array names; /* kafka_name: states of groups or transactions, a subscription, or SASL's mechanisms */
    struct kafka_array versions; /* kafka_versions */
    struct kafka_array unused;   /* kafka_topic: what a fetch session is to forget */

    struct bytes cluster_id, host;
    int32_t node_id, port;
    bool creates_topics, validates_only;
    bool wants_synonyms;
    bool wants_operations,
        wants_cluster_operations; /* that the client may do: with its topics or groups; with the cluster */
    int32_t operations;
    int8_t key_type;

    struct bytes transactional_id;
    int64_t producer_id, duration_ms;
    int16_t producer_epoch;
    int32_t transaction_timeout_ms;
    bool commits, reads_committed, wants_stable_offsets;
    struct kafka_array transactions;
    struct kafka_array producer_ids; /* kafka_offset */

    int16_t acks;
    int32_t wait_ms, min_bytes, max_bytes, session_id;

    struct bytes group_id, member_id, instance_id, leader_id, protocol_type, protocol, assignment;
    int32_t generation; /* in the consumer protocol, the member's epoch */
    int32_t session_timeout_ms, rebalance_timeout_ms, heartbeat_interval_ms;
    struct bytes rack, pattern, assignor;
    bool has_assignment;
    struct kafka_array group_types; /* kafka_name */

    struct bytes mechanism, token;
};

/* False if the call is not offered. Its versions begin with 0. */
bool kafka_last_version(int call, int16_t *out_version);

/* A frame is given without its size. Returns false if it is damaged, or its call or version is not offered; the numbers of
 * its header are set all the same. */
bool kafka_request_decode(struct arena *arena, struct bytes frame, struct kafka_message *out);
/* Appends a frame, with its size. */
void kafka_response_encode(const struct kafka_message *message, struct buf *out);

/* The client's side. The caller has set the call and the version of the response. */
void kafka_request_encode(const struct kafka_message *message, struct buf *out);
bool kafka_response_decode(struct arena *arena, struct bytes frame, struct kafka_message *out);

#endif
