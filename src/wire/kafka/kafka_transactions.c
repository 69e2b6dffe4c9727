/* kafka_transactions.c - InitProducerId, and the calls that extend, end and list producers' transactions.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/clock.h"
#include "wire/kafka/kafka_internal.h"

#define STILL_WAITING_NS NS_PER_S

enum { FILTERS_MAX = 1000 };

static const char *const state_names[] = {[TRANSACTION_EMPTY] = "Empty",
                                          [TRANSACTION_OPEN] = "Ongoing",
                                          [TRANSACTION_COMMITTED] = "CompleteCommit",
                                          [TRANSACTION_ABORTED] = "CompleteAbort",
                                          /* Kafka has these too, so a client may ask for them. */
                                          "PrepareCommit",
                                          "PrepareAbort",
                                          "PrepareEpochFence",
                                          "Dead"};

struct transaction_call kafka_transaction_call(struct kafka_request *request)
{
    const struct kafka_message *message = &request->message;
    return (struct transaction_call){request->session,
                                     message->transactional_id,
                                     {message->producer_id, message->producer_epoch},
                                     kafka_connection_number(request)};
}

int16_t kafka_transaction_error(enum status st)
{
    switch (st) {
    case ST_UNSUPPORTED: /* clients try again after most other codes */
    case ST_READ_ONLY:
    case ST_DENIED: return KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    case ST_INVALID: return KAFKA_INVALID_REQUEST;
    case ST_QUOTA:
    case ST_TOO_LARGE: return KAFKA_POLICY_VIOLATION;
    default: return kafka_group_error(st);
    }
}

int16_t kafka_verdict_error(const struct kafka_message *message, enum transaction_verdict verdict)
{
    static const int16_t errors[] = {[VERDICT_DONE] = KAFKA_OK,
                                     [VERDICT_FENCED] = KAFKA_INVALID_PRODUCER_EPOCH,
                                     [VERDICT_UNKNOWN_PRODUCER] = KAFKA_INVALID_PRODUCER_ID_MAPPING,
                                     [VERDICT_WRONG_STATE] = KAFKA_INVALID_TXN_STATE,
                                     [VERDICT_SEND_AGAIN] = KAFKA_COORDINATOR_LOAD_IN_PROGRESS};
    bool knows_fenced = message->call != KAFKA_TXN_OFFSET_COMMIT &&
                        message->version >= (message->call == KAFKA_INIT_PRODUCER_ID ? 4 : 2);
    if (verdict == VERDICT_FENCED && knows_fenced) return KAFKA_PRODUCER_FENCED;
    /* Not all clients of the first versions repeat this call for a coordinator that is loading. They do for a topic that it lacks. */
    if (verdict == VERDICT_SEND_AGAIN && message->call == KAFKA_TXN_OFFSET_COMMIT && message->version < 2)
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    return errors[verdict];
}

static void answer(struct kafka_request *request, const struct transaction_call *call, enum status st)
{
    if (st != ST_OK) request->message.error = kafka_transaction_error(st);
    else request->message.error = kafka_verdict_error(&request->message, call->verdict);
}

void kafka_init_producer_id(struct kafka_request *request)
{
    struct kafka_message *message = &request->message;
    struct transaction_call call = kafka_transaction_call(request);
    if (message->version < 3 || call.id.p == NULL) call.producer = (struct producer_epoch){-1};
    if (call.id.p == NULL)
        message->error = kafka_group_error(topic_new_producer(request->session, &call.producer.id, &request->err));
    else if (message->transaction_timeout_ms <= 0 || message->transaction_timeout_ms > TRANSACTION_TIMEOUT_MAX_MS)
        message->error = KAFKA_INVALID_TRANSACTION_TIMEOUT;
    else answer(request, &call, transaction_init(&call, (uint32_t)message->transaction_timeout_ms, &request->err));
    if (message->error != KAFKA_OK) call.producer = (struct producer_epoch){-1, -1};
    message->producer_id = call.producer.id;
    message->producer_epoch = call.producer.epoch;
}

/* As in Kafka, all are added or none. */
void kafka_add_partitions_to_txn(struct kafka_request *request)
{
    struct kafka_message *message = &request->message;
    struct transaction_call call = kafka_transaction_call(request);
    struct kafka_array parts = {0};
    KAFKA_EACH (kafka_topic, asked, message->topics) {
        const struct topic *topic = kafka_open_topic(request, asked, MAY_WRITE, KAFKA_COORDINATOR_NOT_AVAILABLE);
        KAFKA_EACH (kafka_partition, partition, asked->partitions) {
            if (topic != NULL && (uint32_t)partition->index < topic->partition_count) {
                struct transaction_part part = {asked->name, topic->id, partition->index};
                *KAFKA_ADD(transaction_part, &request->arena, parts) = part;
                continue;
            }
            if (topic != NULL) partition->error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
            message->error = KAFKA_OPERATION_NOT_ATTEMPTED;
        }
    }
    if (message->error == KAFKA_OK && parts.count != 0 && kafka_go_on(request))
        answer(request, &call, transaction_add(&call, parts.items, parts.count, &request->err));
    KAFKA_EACH (kafka_topic, asked, message->topics)
        KAFKA_EACH (kafka_partition, partition, asked->partitions)
            if (partition->error == KAFKA_OK) partition->error = message->error;
}

void kafka_add_offsets_to_txn(struct kafka_request *request)
{
    struct transaction_call call = kafka_transaction_call(request);
    struct transaction_part group = {request->message.group_id, .partition = PART_IS_GROUP};
    request->message.error = kafka_authorize_group(request, group.name, MAY_READ);
    if (request->message.error == KAFKA_OK) answer(request, &call, transaction_add(&call, &group, 1, &request->err));
}

/* A client closes a connection on which it has given up a request, so the close follows a late request at once. */
static bool is_still_waiting(struct kafka_request *request)
{
    struct env *env = request->server->env;
    for (uint64_t until_ns = env_now_ns(env) + STILL_WAITING_NS, now_ns; (now_ns = env_now_ns(env)) < until_ns;)
        if (!kafka_sleep(request, until_ns - now_ns)) return false;
    return kafka_sleep(request, NS_PER_MS); /* reads what has come while the node stood still */
}

/* Not all clients of the first versions send this call again (topic/transaction.c). The node does it for one that evidently still
 * waits. It counts only if the producer has not been heard on another connection meanwhile. */
void kafka_end_txn(struct kafka_request *request)
{
    struct transaction_call call = kafka_transaction_call(request);
    bool client_repeats = request->message.version >= 2 || request->login->is_flexible;
    enum status st = transaction_end(&call, request->message.commits, &request->err);
    if (st == ST_OK && call.verdict == VERDICT_SEND_AGAIN && !client_repeats && is_still_waiting(request))
        st = transaction_end(&call, request->message.commits, &request->err);
    answer(request, &call, st);
}

/* ---- administration ---- */

static struct kafka_transaction summarize(struct bytes id, const struct transaction_row *row)
{
    return (struct kafka_transaction){.id = id,
                                      .state = bytes_str(state_names[row->state]),
                                      .producer_id = row->producer.id,
                                      .producer_epoch = row->producer.epoch,
                                      .timeout_ms = (int32_t)row->timeout_ms,
                                      .began_ms = row->state == TRANSACTION_OPEN ? (int64_t)row->since_ms : -1};
}

static void list_partitions(struct kafka_request *request, struct bytes parts, struct kafka_transaction *out)
{
    struct transaction_part part;
    struct kafka_topic *topic = NULL;
    for (struct reader in = reader_of(parts); transaction_part_next(&in, &part) && kafka_go_on(request);) {
        if (part.partition == PART_IS_GROUP ||
            topic_authorize(request->session, part.name, MAY_READ, &request->err) != ST_OK)
            continue;
        if (topic == NULL || !bytes_equal(topic->name, part.name))
            topic = KAFKA_ADD(kafka_topic, &request->arena, out->topics);
        topic->name = part.name;
        KAFKA_ADD(kafka_partition, &request->arena, topic->partitions)->index = part.partition;
    }
}

void kafka_describe_transactions(struct kafka_request *request)
{
    KAFKA_EACH (kafka_transaction, asked, request->message.transactions) {
        struct transaction_row row;
        if (!kafka_go_on(request)) return;
        enum status st = transaction_describe(request->session, asked->id, &request->arena, &row, &request->err);
        asked->error = kafka_transaction_error(st);
        if (st == ST_NOT_FOUND) asked->error = KAFKA_TRANSACTIONAL_ID_NOT_FOUND;
        if (st != ST_OK) continue;
        *asked = summarize(asked->id, &row);
        list_partitions(request, row.parts, asked);
    }
}

/* As with groups, clients add up the lists of all brokers. */
static bool list_transaction(void *ctx, struct bytes id, const struct transaction_row *row)
{
    struct kafka_request *request = ctx;
    struct kafka_message *message = &request->message;
    bool has_state = message->names.count == 0, has_producer = message->producer_ids.count == 0;
    int64_t open_ms = row->state == TRANSACTION_OPEN ? (int64_t)(data_wall_ms(request->server->data) - row->since_ms)
                                                     : 0;
    bool has_duration = message->version == 0 || message->duration_ms < 0 || open_ms > message->duration_ms;
    KAFKA_EACH (kafka_name, state, message->names)
        has_state = has_state || bytes_equal(state->name, bytes_str(state_names[row->state]));
    KAFKA_EACH (kafka_offset, producer, message->producer_ids)
        has_producer = has_producer || producer->value == row->producer.id;
    if (has_state && has_producer && has_duration && kafka_coordinates(request, id)) {
        struct kafka_transaction listed = summarize(kafka_copy(request, id), row);
        *KAFKA_ADD(kafka_transaction, &request->arena, message->transactions) = listed;
    }
    return kafka_go_on(request);
}

void kafka_list_transactions(struct kafka_request *request)
{
    struct kafka_message *message = &request->message;
    struct kafka_array unknown_states = {0};
    kafka_describe_cluster(request);
    if (message->names.count + message->producer_ids.count > FILTERS_MAX) message->error = KAFKA_INVALID_REQUEST;
    else
        message->error = kafka_transaction_error(
            transaction_each(request->session, list_transaction, request, &request->err));
    KAFKA_EACH (kafka_name, state, message->names) {
        size_t i = 0;
        while (i < ARRAY_COUNT(state_names) && !bytes_equal(state->name, bytes_str(state_names[i]))) i++;
        if (i == ARRAY_COUNT(state_names)) *KAFKA_ADD(kafka_name, &request->arena, unknown_states) = *state;
    }
    message->names = unknown_states;
}
