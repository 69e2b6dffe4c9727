/* topics.c - see topics.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/workload/topics.h"

#include <stdio.h>

#include "base/mem.h"
#include "sim/workload/kafka_client.h"
#include "topic/record_batch.h"

#define NAME BYTES_LIT("events") /* of the topic and the group */

enum { SESSION_MS = 4000, CLOCK_SLACK_MS = 1000, BATCH_RECORDS_MAX = 5, RECORD_BYTES = 100 };

struct client {
    struct sim_topics *topics;
    unsigned number;
    struct kafka_client kafka;

    char member_id[128];
    int32_t generation;
    int64_t positions[SIM_TOPIC_PARTITIONS]; /* negative: the partition is another's */
};

static void report(const struct client *client, const char *what, int partition, int64_t number)
{
    struct sim_topics *topics = client->topics;
    if (topics->finding[0] == 0)
        snprintf(topics->finding, sizeof topics->finding, "%s (partition %d, %lld, after %.1f s)", what, partition,
                 (long long)number, (double)world_now_ns(topics->world) / NS_PER_S);
}

static uint64_t below(const struct client *client, uint64_t bound) { return rng_below(&client->topics->rng, bound); }

static const struct kafka_partition *call_on(struct client *client, struct kafka_message request,
                                             struct kafka_partition partition, int first_version, uint64_t patience_ns)
{
    return kafka_client_call_on(&client->kafka, request, NAME, partition, first_version, patience_ns);
}

static void observe(const struct client *client, int index, int64_t offset, uint32_t record)
{
    struct sim_topic_partition *partition = &client->topics->partitions[index];
    if (offset < 0 || offset >= (int64_t)ARRAY_COUNT(partition->records) || record >= ARRAY_COUNT(partition->offsets)) {
        report(client, "a record that nobody sent", index, offset);
        return;
    }
    if (partition->records[offset] != 0 && partition->records[offset] != record + 1)
        report(client, "an offset has held two records", index, offset);
    if (partition->offsets[record] != 0 && partition->offsets[record] != offset + 1)
        report(client, "a record has two offsets", index, offset);
    partition->records[offset] = record + 1;
    partition->offsets[record] = (uint32_t)offset + 1;
}

/* ---- producers ---- */

static void send_batch(struct client *client, int index, struct record_batch batch)
{
    uint32_t first_record = client->number * SIM_RECORDS_MAX + (uint32_t)batch.first_sequence;
    struct buf records = {0}, encoded = {0};
    for (int32_t i = 0; i < batch.count; i++) {
        uint8_t value[RECORD_BYTES] = {0};
        put_u32(value, first_record + (uint32_t)i);
        topic_record_encode(&(struct topic_record){i, .key = NAME, .value = bytes_of(value, sizeof value)}, &batch,
                            &records);
    }
    batch.last_offset = batch.count - 1;
    batch.records = buf_view(&records);
    record_batch_encode(&batch, &encoded);
    for (; !client->topics->stops; client->topics->resent_batches++) {
        uint64_t patience_ns = below(client, 4) == 0 ? below(client, 5 * NS_PER_MS) : KAFKA_PATIENCE_NS;
        const struct kafka_partition *answer = call_on(client, (struct kafka_message){KAFKA_PRODUCE, .acks = -1},
                                                       (struct kafka_partition){index, .records = buf_view(&encoded)},
                                                       3, patience_ns);
        if (answer == NULL || answer->error == KAFKA_NOT_LEADER || answer->error == KAFKA_REQUEST_TIMED_OUT) continue;
        if (answer->error != KAFKA_OK) report(client, "a batch was refused", index, answer->error);
        for (int32_t i = 0; i < batch.count; i++)
            observe(client, index, answer->offset + i, first_record + (uint32_t)i);
        client->topics->partitions[index].acknowledged += batch.count;
        break;
    }
    buf_deinit(&records);
    buf_deinit(&encoded);
}

static void produce(struct client *client)
{
    int32_t sequences[SIM_TOPIC_PARTITIONS] = {0};
    int64_t id = -1;
    while (id < 0 && !client->topics->stops)
        if (kafka_client_call(&client->kafka, &(struct kafka_message){KAFKA_INIT_PRODUCER_ID}, 0, KAFKA_PATIENCE_NS))
            id = client->kafka.response.producer_id;
    while (!client->topics->stops_producing) {
        int index = (int)below(client, SIM_TOPIC_PARTITIONS);
        int32_t count = 1 + (int32_t)below(client, BATCH_RECORDS_MAX);
        if (sequences[index] + count > SIM_RECORDS_MAX) break;
        send_batch(client, index,
                   (struct record_batch){.producer_id = id, .first_sequence = sequences[index], .count = count});
        sequences[index] += count;
    }
    client->topics->producers_left--;
}

/* ---- consumers ---- */

static struct kafka_message as_member(const struct client *client, int16_t call_number)
{
    return (struct kafka_message){call_number, .group_id = NAME, .member_id = bytes_str(client->member_id),
                                  .generation = client->generation};
}

static void own_until(const struct client *client, uint64_t until_ns)
{
    for (int index = 0; index < SIM_TOPIC_PARTITIONS; index++) {
        struct sim_topic_partition *partition = &client->topics->partitions[index];
        if (partition->owner == client->number && partition->generation == client->generation)
            partition->owned_until_ns = until_ns;
    }
}

/* After a response that says that the generation goes on. */
static void renew(const struct client *client)
{
    own_until(client, client->kafka.sent_ns + (SESSION_MS - CLOCK_SLACK_MS) * NS_PER_MS);
}

static void take_partition(struct client *client, int index)
{
    struct sim_topics *topics = client->topics;
    struct sim_topic_partition *partition = &topics->partitions[index];
    if (client->generation < partition->generation) return; /* the response was slow */
    if (partition->owner != client->number && client->generation == partition->generation)
        report(client, "a partition has two owners in one generation", index, client->generation);
    else if (partition->owner != client->number && partition->owned_until_ns > world_now_ns(topics->world))
        report(client, "a partition was taken from an owner that had not let go", index, client->generation);
    partition->generation = client->generation;
    partition->owner = client->number;
}

/* An assignment is one byte, with a bit for each partition. Returns it, or -1. */
static int join(struct client *client)
{
    struct kafka_protocol protocol = {BYTES_LIT("random"), BYTES_LIT("")};
    struct kafka_message request = as_member(client, KAFKA_JOIN_GROUP);
    const struct kafka_message *response = &client->kafka.response;
    request.session_timeout_ms = request.rebalance_timeout_ms = SESSION_MS;
    request.protocol_type = BYTES_LIT("simulated");
    request.protocols = (struct kafka_array){&protocol, 1};
    if (!kafka_client_call(&client->kafka, &request, 0, KAFKA_PATIENCE_NS)) return -1;
    if (response->error == KAFKA_UNKNOWN_MEMBER_ID) client->member_id[0] = 0;
    if (response->error != KAFKA_OK) return -1;
    snprintf(client->member_id, sizeof client->member_id, "%.*s", (int)response->member_id.n,
             (const char *)response->member_id.p);
    client->generation = response->generation;
    client->topics->generation = MAX(client->topics->generation, client->generation);
    request = as_member(client, KAFKA_SYNC_GROUP);
    request.members = response->members;
    uint8_t *bits = arena_zalloc(&client->kafka.arena, 1 + request.members.count), *own = bits;
    for (int index = 0; index < SIM_TOPIC_PARTITIONS && request.members.count != 0; index++)
        bits[below(client, request.members.count)] |= (uint8_t)(1 << index);
    KAFKA_EACH (kafka_member, member, request.members) member->assignment = bytes_of(own++, 1);
    if (!kafka_client_call(&client->kafka, &request, 0, KAFKA_PATIENCE_NS) || response->error != KAFKA_OK) return -1;
    if (response->assignment.n == 1) return response->assignment.p[0];
    report(client, "a member has no assignment", -1, client->generation);
    return -1;
}

static bool resume(struct client *client, int index)
{
    int64_t committed = client->topics->partitions[index].committed;
    const struct kafka_partition *answer = call_on(client, as_member(client, KAFKA_OFFSET_FETCH),
                                                   (struct kafka_partition){index}, 0, KAFKA_PATIENCE_NS);
    if (answer == NULL || answer->error != KAFKA_OK) return false;
    client->positions[index] = MAX(answer->offset, 0);
    if (committed != 0 && answer->offset < 0) report(client, "a committed offset is lost", index, committed);
    return true;
}

static void fetch(struct client *client, int index)
{
    struct sim_topic_partition *partition = &client->topics->partitions[index];
    int64_t *position = &client->positions[index], acknowledged = partition->acknowledged;
    const struct kafka_partition *answer = call_on(
        client, (struct kafka_message){KAFKA_FETCH, .wait_ms = 100, .min_bytes = 1, .max_bytes = INT32_MAX},
        (struct kafka_partition){index, .max_bytes = (int32_t)below(client, 30000), .offset = *position}, 4,
        KAFKA_PATIENCE_NS);
    if (answer == NULL || answer->error == KAFKA_NOT_LEADER) return;
    if (answer->error != KAFKA_OK) report(client, "a fetch was refused", index, answer->error);
    if (answer->log_end < acknowledged) report(client, "acknowledged records are missing", index, answer->log_end);
    for (struct reader in = reader_of(answer->records); reader_left(&in) >= BATCH_HEADER_BYTES;) {
        struct record_batch batch;
        struct record_cursor cursor = {0};
        struct topic_record record;
        enum status st = record_batch_check(reader_bytes(&in, 12 + get_be32(in.p + 8)), false, &batch, NULL);
        if (st == ST_OK) st = record_cursor_open(&cursor, &batch, NULL);
        ASSERT(st == ST_OK);
        while (record_cursor_next(&cursor, &record)) {
            if (record.offset != (*position)++) report(client, "a fetch has a gap", index, record.offset);
            observe(client, index, record.offset, get_u32(record.value.p));
        }
    }
    partition->fetched = MAX(partition->fetched, *position);
}

static void commit(struct client *client, int index)
{
    struct sim_topic_partition *partition = &client->topics->partitions[index];
    bool has_ended = client->generation < client->topics->generation;
    const struct kafka_partition *answer = call_on(client, as_member(client, KAFKA_OFFSET_COMMIT),
                                                   (struct kafka_partition){index, .offset = client->positions[index]},
                                                   1, KAFKA_PATIENCE_NS);
    if (answer == NULL || answer->error != KAFKA_OK) return;
    if (has_ended) report(client, "an offset was committed for a generation that had ended", index, client->generation);
    partition->committed = MAX(partition->committed, client->positions[index]);
}

static void consume_generation(struct client *client, unsigned bits)
{
    struct sim_topics *topics = client->topics;
    for (int index = 0; index < SIM_TOPIC_PARTITIONS; index++) {
        client->positions[index] = -1;
        if (bits >> index & 1) take_partition(client, index);
    }
    renew(client);
    while (!topics->stops) {
        uint64_t fate = topics->stops_producing ? UINT64_MAX : below(client, 150);
        if (fate == 0) fiber_sleep(2 * SESSION_MS * NS_PER_MS);
        for (int index = 0; index < SIM_TOPIC_PARTITIONS; index++) {
            if (!(bits >> index & 1) || (client->positions[index] < 0 && !resume(client, index))) continue;
            fetch(client, index);
            commit(client, index);
        }
        struct kafka_message request = as_member(client, fate == 1 ? KAFKA_LEAVE_GROUP : KAFKA_HEARTBEAT);
        request.members = (struct kafka_array){&(struct kafka_member){request.member_id}, 1};
        if (fate == 1) own_until(client, 0);
        bool was_answered = fate != 2 && kafka_client_call(&client->kafka, &request, 0, KAFKA_PATIENCE_NS);
        if (fate == 1 || fate == 2) { /* it leaves, or vanishes, and comes back as another */
            client->member_id[0] = 0;
            return;
        }
        if (!was_answered || client->kafka.response.error == KAFKA_COORDINATOR_NOT_AVAILABLE) continue;
        if (client->kafka.response.error != KAFKA_OK) return;
        renew(client);
    }
}

static void consume(struct client *client)
{
    while (!client->topics->stops) {
        own_until(client, 0);
        int bits = join(client);
        if (bits >= 0) consume_generation(client, (unsigned)bits);
    }
}

/* ---- the clients' machine ---- */

static void run_client(void *ctx)
{
    struct client *client = ctx;
    while (!client->topics->stops &&
           !kafka_client_create_topic(&client->kafka, NAME, SIM_TOPIC_PARTITIONS, client->topics->is_compacted))
        continue;
    if (client->number < SIM_CONSUMERS) {
        if (!client->topics->is_compacted) consume(client);
    } else {
        client->number -= SIM_CONSUMERS;
        while (client->topics->waits) fiber_sleep(100 * NS_PER_MS);
        produce(client);
    }
    kafka_client_deinit(&client->kafka);
    client->topics->clients_left--;
    mem_free(client);
}

static void clients_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    struct sim_topics *topics = ctx;
    struct kafka_client kafka = {topics->world, topics->cluster, &topics->rng, loops[0]};
    struct fiber_pool *pool = fiber_pool_new(loops[0]);
    for (unsigned i = 0; i < SIM_CONSUMERS + SIM_PRODUCERS; i++)
        fiber_start(pool, run_client, mem_copy(&(struct client){ctx, i, kafka}, sizeof(struct client)));
}

void sim_topics_start(struct sim_topics *topics, struct world *world, struct sim_cluster *cluster, uint64_t seed)
{
    memset(topics, 0, sizeof *topics);
    topics->world = world;
    topics->cluster = cluster;
    topics->producers_left = SIM_PRODUCERS;
    topics->clients_left = SIM_PRODUCERS + SIM_CONSUMERS;
    rng_init(&topics->rng, seed);
    world_start(world_node_new(world, "10.9.0.2"), 1, clients_main, topics);
}

bool sim_topics_drained(const struct sim_topics *topics)
{
    for (const struct sim_topic_partition *at = topics->partitions; at < topics->partitions + SIM_TOPIC_PARTITIONS;
         at++)
        if (at->fetched != at->acknowledged || at->committed != at->acknowledged) return false;
    return topics->producers_left == 0;
}
