/* kafka_produce.c - Produce.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A request checks its batches and queues each in the ordered lane of its partition (data/batcher.h), which all
 * connections of the shard share.
 *
 * The event loop copies the batches in a commit's rows several times, and large commits that are under way together are applied in one iteration.
 * So while the shard has clients of other protocols, large commits are kept small and take turns. */
#include "base/mem.h"
#include "data/batcher.h"
#include "data/clock.h"
#include "data/memory_pressure.h"
#include "data/shares.h"
#include "topic/attached.h"
#include "topic/gathering.h"
#include "topic/message_set.h"
#include "wire/kafka/kafka_internal.h"

enum { COMMIT_BATCHES_MAX = 512, COMMIT_BYTES_MAX = 2 << 20, ALL_ACKS = -1 };

#define LARGE_BYTES        (256u << 10)
#define OTHERS_STAY_NS     (100 * NS_PER_MS) /* so long after their last request, other clients count as present */
#define TURN_WAIT_NS_MAX   (100 * NS_PER_MS) /* a partition without a leader must not hold up the others */
#define TURN_WAIT_PAUSE_NS NS_PER_MS

/* It lives in its request's arena, and holds that request. */
struct queued_batch {
    struct kafka_request *request;
    const struct topic *topic;
    struct kafka_partition *partition;
    struct topic_append append;
};

/* A producer that gets no responses learns of an error by losing its connection. */
static void refuse(struct kafka_request *request, struct kafka_partition *partition, int error, const char *why)
{
    partition->error = (int16_t)error;
    partition->error_text = kafka_copy(request, bytes_str(why));
    if (request->message.acks == 0) request->reply = REPLY_CLOSE;
}

/* ---- appending ---- */

static void answer(struct queued_batch *queued, enum status st, const struct error *err)
{
    struct kafka_partition *partition = queued->partition;
    if (st != ST_OK) {
        refuse(queued->request, partition, kafka_topic_error(st, KAFKA_NOT_LEADER), err->text);
    } else if (queued->append.outcome == APPEND_OUT_OF_ORDER) {
        refuse(queued->request, partition, KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER, "the batch is not the producer's next");
    } else if (queued->append.outcome == APPEND_OLD_EPOCH) {
        refuse(queued->request, partition, KAFKA_INVALID_PRODUCER_EPOCH, "the producer has a newer epoch");
    } else if (queued->append.outcome == APPEND_NO_TRANSACTION) {
        refuse(queued->request, partition, KAFKA_INVALID_TXN_STATE, "the partition is no part of an open transaction");
    } else {
        partition->offset = queued->append.first_offset;
        partition->time_ms = queued->append.append_time_ms;
        partition->log_start = queued->append.log_start;
    }
    topic_append_end(&queued->append, st);
    kafka_release(queued->request);
}

static bool has_other_clients(struct kafka_server *server)
{
    uint64_t now = env_now_ns(server->env), others = share_request_count(server->data) - server->own_requests;
    if (others != server->other_requests) server->others_stay_until_ns = now + OTHERS_STAY_NS;
    server->other_requests = others;
    return now < server->others_stay_until_ns;
}

/* The first pause lets a partition that is waiting go before the one that has just had its turn. */
static void wait_for_turn(struct kafka_server *server)
{
    uint64_t deadline_ns = env_now_ns(server->env) + TURN_WAIT_NS_MAX;
    do fiber_sleep(TURN_WAIT_PAUSE_NS);
    while (server->large_commits != 0 && env_now_ns(server->env) < deadline_ns);
}

/* Each request has checked its own grant. */
static void commit_some(struct data *data, void **members, size_t count, bool is_overdue)
{
    const struct queued_batch *last = members[count - 1];
    struct kafka_server *server = last->request->server;
    bool takes_turns = has_other_clients(server->of_default);
    struct topic_append *appends[COMMIT_BATCHES_MAX];
    struct data_session *session = data_session_open(data, PRINCIPAL_NODE);
    struct topic_log log = {session, last->topic, (uint32_t)last->partition->index};
    struct error err;
    size_t bytes = 0;
    for (size_t i = 0; i < count; i++) {
        appends[i] = &((struct queued_batch *)members[i])->append;
        bytes += topic_append_weight(appends[i]);
    }
    bool is_large = bytes >= LARGE_BYTES;
    if (is_large && takes_turns) wait_for_turn(server->of_default);
    server->of_default->large_commits += is_large;
    enum status st = topic_log_append_gathered(&server->gatherings, &log, appends, count, &err);
    server->of_default->large_commits -= is_large;
    for (size_t i = 0; i < count; i++) answer(members[i], st, &err);
    data_session_close(session);
}

static void enqueue(struct queued_batch *queued)
{
    static const struct batch_rules rules = {commit_some, .members_max = COMMIT_BATCHES_MAX};
    struct kafka_server *server = queued->request->server;
    struct batch_lane lane = {&rules, {queued->topic->id, (uint64_t)queued->partition->index}};
    size_t weight_max = has_other_clients(server->of_default) ? LARGE_BYTES : COMMIT_BYTES_MAX;
    kafka_hold(queued->request);
    topic_append_stage(&queued->append, server->data, queued->topic, queued->request->large_frame);
    struct batch *begun = batch_join(server->data, lane, queued, topic_append_weight(&queued->append), weight_max);
    if (begun != NULL) data_spawn(server->data, batch_run, begun);
}

/* ---- checking batches ---- */

struct batch_check {
    struct queued_batch *queued;
    struct buf converted; /* from an old format */
    enum status status;
    struct error err;
};

static void check_records(void *ctx)
{
    struct batch_check *check = ctx;
    struct bytes records = check->queued->partition->records;
    bool needs_keys = topic_setting_has(&check->queued->topic->settings, TOPIC_CLEANUP_POLICY, "compact");
    if (message_set_is_one(records)) {
        check->status = message_set_to_batch(records, &check->converted, &check->err);
        records = buf_view(&check->converted);
    }
    if (check->status == ST_OK)
        check->status = record_batch_check(records, needs_keys, &check->queued->append.batch, &check->err);
}

static void check_batch(struct queued_batch *queued)
{
    struct kafka_request *request = queued->request;
    struct record_batch *batch = &queued->append.batch;
    struct batch_check check = {queued};
    enum status st = ST_OK;
    if (record_batch_parse(queued->partition->records, batch) && record_batch_is_light(batch)) check_records(&check);
    else st = data_offload(request->session, check_records, &check, &check.err);
    if (st != ST_OK || check.status != ST_OK) {
        int error = st != ST_OK                    ? KAFKA_NOT_LEADER
                    : check.status == ST_TOO_LARGE ? KAFKA_MESSAGE_TOO_LARGE
                    : check.status == ST_INVALID   ? KAFKA_INVALID_RECORD
                                                   : KAFKA_CORRUPT_MESSAGE;
        refuse(request, queued->partition, error, check.err.text);
    } else if (batch->is_marker) {
        refuse(request, queued->partition, KAFKA_INVALID_RECORD, "a producer can't write a control batch");
    } else if (batch->is_transactional && (batch->producer_id < 0 || request->message.transactional_id.p == NULL)) {
        refuse(request, queued->partition, KAFKA_INVALID_RECORD,
               "a transactional batch needs a producer's id and a transactional.id");
    } else if (topic_settings_check_times(&queued->topic->settings, batch->min_time_ms, batch->max_time_ms,
                                          data_wall_ms(request->server->data), &check.err) != ST_OK) {
        refuse(request, queued->partition, KAFKA_INVALID_TIMESTAMP, check.err.text);
    } else if (check.converted.n != 0) {
        batch->records = kafka_copy(request, batch->records);
    }
    buf_deinit(&check.converted);
}

/* Returns what to append, or NULL. */
static struct queued_batch *prepare(struct kafka_request *request, const struct topic *topic,
                                    struct kafka_partition *partition)
{
    const struct kafka_message *message = &request->message;
    if (message->transactional_id.p != NULL &&
        transaction_authorize(request->session, message->transactional_id, &request->err) != ST_OK) {
        bool may_pass = request->err.status == ST_UNAVAILABLE;
        refuse(request, partition, may_pass ? KAFKA_NOT_LEADER : KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
               request->err.text);
    } else if (message->acks < ALL_ACKS || message->acks > 1) {
        refuse(request, partition, KAFKA_INVALID_REQUIRED_ACKS, "acks must be 0, 1 or -1");
    } else if ((uint32_t)partition->index >= topic->partition_count) {
        refuse(request, partition, KAFKA_UNKNOWN_TOPIC_OR_PARTITION, "the topic has no such partition");
    } else if ((int64_t)partition->records.n > topic_setting_number(&topic->settings, TOPIC_MAX_MESSAGE_BYTES)) {
        refuse(request, partition, KAFKA_MESSAGE_TOO_LARGE, "the batch is larger than the topic's max.message.bytes");
    } else if (partition->records.n > data_largest_value(request->server->data)) {
        refuse(request, partition, KAFKA_MESSAGE_TOO_LARGE, "the batch is larger than the nodes' memory-limit allows");
    } else if (message->acks == ALL_ACKS && topic_setting_number(&topic->settings, TOPIC_MIN_INSYNC_REPLICAS) > 1 &&
               topic_replica_count(request->server->data, topic->table) == 1) {
        refuse(request, partition, KAFKA_NOT_ENOUGH_REPLICAS, "there are fewer replicas than min.insync.replicas");
    } else if (share_check_storage(request->server->data, request->connection->principal, 0, &request->err) != ST_OK) {
        refuse(request, partition, kafka_topic_error(request->err.status, KAFKA_NOT_LEADER), request->err.text);
    } else {
        struct queued_batch *queued = ARENA_NEW(&request->arena, struct queued_batch);
        *queued = (struct queued_batch){.request = request, .topic = topic, .partition = partition};
        queued->append.transactional_id = message->transactional_id;
        check_batch(queued);
        if (partition->error == KAFKA_OK) return queued;
    }
    return NULL;
}

void kafka_produce(struct kafka_request *request)
{
    if (request->message.acks == 0) request->reply = REPLY_NOTHING;
    KAFKA_EACH (kafka_topic, asked, request->message.topics) {
        const struct topic *topic = kafka_open_topic(request, asked, MAY_WRITE, KAFKA_NOT_LEADER);
        KAFKA_EACH (kafka_partition, partition, asked->partitions) {
            partition->offset = partition->time_ms = partition->log_start = -1;
            if (topic == NULL) refuse(request, partition, asked->error, request->err.text);
            struct queued_batch *queued = topic != NULL ? prepare(request, topic, partition) : NULL;
            if (!kafka_go_on(request)) return;
            if (queued != NULL) enqueue(queued);
        }
    }
}
