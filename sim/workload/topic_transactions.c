/* topic_transactions.c - see topic_transactions.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A record's value is the number of its transaction, which also commits that number as the offset of its producer's own group. */
#include "sim/workload/topic_transactions.h"

#include <stdio.h>

#include "base/mem.h"
#include "sim/workload/kafka_client.h"
#include "topic/record_batch.h"

#define TOPIC BYTES_LIT("ledger")

enum { PRODUCERS = 4, TIMEOUT_MS = 3000, RECORDS_MAX = 4, NO_ANSWER = -2 };

/* A request that the network holds back, with the connection that its client has given up. */
struct held_request {
    struct kafka_client *connection;
    struct kafka_message request;
    struct kafka_partition partition;
    bool exists;
};

struct client {
    struct sim_ledger *ledger;
    unsigned number;
    struct kafka_client connections[2], *kafka;
    struct held_request held;

    char id[16];
    struct kafka_message identity, former; /* with the producer's id and epoch */
    int32_t sequences[SIM_LEDGER_PARTITIONS];
    uint32_t current, last_committed;
};

static uint64_t below(const struct client *client, uint64_t bound) { return rng_below(&client->ledger->rng, bound); }

static void report(struct sim_ledger *ledger, const char *what, int64_t number)
{
    if (ledger->finding[0] == 0)
        snprintf(ledger->finding, sizeof ledger->finding, "%s (%lld, after %.1f s)", what, (long long)number,
                 (double)world_now_ns(ledger->world) / NS_PER_S);
}

static void judge(struct sim_ledger *ledger, uint32_t number)
{
    const struct sim_transaction *t = &ledger->transactions[number];
    if (t->was_read && t->was_passed_over) report(ledger, "a torn transaction", number);
    if (t->was_read && !t->may_commit) report(ledger, "an aborted read", number);
    if (t->is_committed && t->was_passed_over) report(ledger, "a lost write", number);
}

static void observe(struct sim_ledger *ledger, uint32_t number, bool is_visible)
{
    ASSERT(number <= ledger->begun);
    if (number == 0) return;
    if (is_visible) ledger->transactions[number].was_read = true;
    else ledger->transactions[number].was_passed_over = true;
    judge(ledger, number);
}

/* ---- a producer's requests ---- */

/* Returns the error code. */
static int try_request(struct kafka_client *kafka, struct kafka_message request, struct kafka_partition partition,
                       uint64_t patience_ns, int64_t *out_offset)
{
    int call = request.call, first_version = call == KAFKA_OFFSET_FETCH ? 7 : call == KAFKA_PRODUCE ? 3 : 0;
    if (call == KAFKA_INIT_PRODUCER_ID || call == KAFKA_ADD_OFFSETS_TO_TXN || call == KAFKA_END_TXN)
        return kafka_client_call(kafka, &request, 0, patience_ns) ? kafka->response.error : NO_ANSWER;
    const struct kafka_partition *answer = kafka_client_call_on(kafka, request, TOPIC, partition, first_version,
                                                                patience_ns);
    if (answer != NULL && out_offset != NULL) *out_offset = answer->offset;
    return answer != NULL ? answer->error : NO_ANSWER;
}

/* False: the producer needs a new epoch. */
static bool insist(struct client *client, int16_t call, struct kafka_partition partition, int64_t *out_offset)
{
    struct kafka_message request = client->identity;
    request.call = call;
    if ((call == KAFKA_END_TXN || call == KAFKA_TXN_OFFSET_COMMIT) && !client->held.exists && below(client, 4) == 0) {
        struct kafka_client *fresh = client->held.connection;
        client->held = (struct held_request){client->kafka, request, partition, true};
        client->kafka = fresh;
    }
    while (!client->ledger->stops) {
        uint64_t patience_ns = below(client, 10) == 0 ? below(client, 5 * NS_PER_MS) : KAFKA_PATIENCE_NS;
        int error = try_request(client->kafka, request, partition, patience_ns, out_offset);
        if (call == KAFKA_TXN_OFFSET_COMMIT && error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION) continue;
        switch (error) {
        case KAFKA_OK: return true;
        case NO_ANSWER:
        case KAFKA_NOT_LEADER:
        case KAFKA_REQUEST_TIMED_OUT:
        case KAFKA_COORDINATOR_LOAD_IN_PROGRESS:
        case KAFKA_COORDINATOR_NOT_AVAILABLE:
        case KAFKA_NOT_COORDINATOR:
        case KAFKA_UNSTABLE_OFFSET_COMMIT: continue;
        case KAFKA_INVALID_PRODUCER_EPOCH:
        case KAFKA_INVALID_PRODUCER_ID_MAPPING:
        case KAFKA_PRODUCER_FENCED: break;
        case KAFKA_INVALID_TXN_STATE:
            report(client->ledger, "a stray request has ended a transaction", client->current);
            break;
        default: report(client->ledger, "a request was refused", error);
        }
        break;
    }
    return false;
}

#define CLOSE_DELAY_NS (200 * NS_PER_MS)

static void release_held(struct client *client, int16_t call)
{
    struct held_request *held = &client->held;
    if (!held->exists || held->request.call != call || held->partition.offset == client->current) return;
    /* The client has given it up, and so has closed its connection. That follows the request closely. */
    try_request(held->connection, held->request, held->partition,
                call == KAFKA_END_TXN ? CLOSE_DELAY_NS : KAFKA_PATIENCE_NS, NULL);
    kafka_client_disconnect(held->connection);
    held->exists = false;
    client->ledger->late_requests++;
}

/* ---- producers ---- */

static void take_epoch(struct client *client)
{
    struct kafka_message *identity = &client->identity;
    client->former = *identity;
    if (below(client, 2) == 0) identity->producer_id = -1;
    while (!insist(client, KAFKA_INIT_PRODUCER_ID, (struct kafka_partition){0}, NULL) && !client->ledger->stops)
        identity->producer_id = -1;
    identity->producer_id = client->kafka->response.producer_id;
    identity->producer_epoch = client->kafka->response.producer_epoch;
    memset(client->sequences, 0, sizeof client->sequences);
}

static bool write_record(struct client *client, uint32_t key)
{
    int32_t index = (int32_t)below(client, SIM_LEDGER_PARTITIONS);
    struct record_batch batch = {.producer_id = client->identity.producer_id,
                                 .producer_epoch = client->identity.producer_epoch,
                                 .first_sequence = client->sequences[index]++,
                                 .count = 1,
                                 .is_transactional = true};
    struct topic_record record = {.key = bytes_of(&key, sizeof key),
                                  .value = bytes_of(&client->current, sizeof client->current)};
    struct buf records = {0}, encoded = {0};
    int64_t offset = -1;
    topic_record_encode(&record, &batch, &records);
    batch.records = buf_view(&records);
    record_batch_encode(&batch, &encoded);
    struct kafka_partition partition = {index, .records = buf_view(&encoded)};
    bool ok = insist(client, KAFKA_ADD_PARTITIONS_TO_TXN, partition, NULL) &&
              insist(client, KAFKA_PRODUCE, partition, &offset);
    if (ok) {
        ASSERT(offset >= 0 && offset < SIM_LEDGER_OFFSETS_MAX);
        if (client->ledger->writers[index][offset] != 0) report(client->ledger, "an offset was given twice", offset);
        client->ledger->writers[index][offset] = client->current;
    }
    buf_deinit(&records);
    buf_deinit(&encoded);
    return ok;
}

/* One that will not commit has the keys of one that has, which compaction must not take for replaced. */
static bool fill_transaction(struct client *client, bool commits)
{
    client->current = ++client->ledger->begun;
    struct kafka_partition position = {.offset = client->current};
    uint32_t first_key = RECORDS_MAX * (commits ? client->current : client->last_committed);
    for (uint32_t i = 0, count = 1 + (uint32_t)below(client, RECORDS_MAX); i < count; i++) {
        if (!write_record(client, first_key + i)) return false;
        release_held(client, KAFKA_END_TXN);
    }
    client->former.call = KAFKA_END_TXN;
    if (below(client, 4) == 0 &&
        try_request(client->kafka, client->former, position, KAFKA_PATIENCE_NS, NULL) == KAFKA_OK)
        report(client->ledger, "a fenced producer has ended a transaction", client->current);
    bool ok = insist(client, KAFKA_ADD_OFFSETS_TO_TXN, position, NULL) &&
              insist(client, KAFKA_TXN_OFFSET_COMMIT, position, NULL);
    release_held(client, KAFKA_TXN_OFFSET_COMMIT);
    return ok;
}

static bool run_transaction(struct client *client)
{
    enum { RESTARTS, STALLS, FIRST_ABORT, FIRST_COMMIT = 7, FATES = 16 };
    struct sim_ledger *ledger = client->ledger;
    uint64_t fate = below(client, FATES);
    bool commits = client->identity.commits = fate >= FIRST_COMMIT || fate == STALLS;
    if (!fill_transaction(client, commits) || fate == RESTARTS) return false;
    if (fate == STALLS) fiber_sleep(below(client, 2ull * TIMEOUT_MS) * NS_PER_MS);
    ledger->transactions[client->current].may_commit = commits;
    if (!insist(client, KAFKA_END_TXN, (struct kafka_partition){.offset = client->current}, NULL)) return false;
    ledger->transactions[client->current].is_committed = commits;
    ledger->committed += commits;
    judge(ledger, client->current);
    return true;
}

static void check_offset(struct client *client)
{
    int64_t offset = -1;
    if (!insist(client, KAFKA_OFFSET_FETCH, (struct kafka_partition){0}, &offset)) return;
    if (offset == client->current) client->last_committed = client->current;
    observe(client->ledger, client->current, offset == client->current);
    if (MAX(offset, 0) != client->last_committed) report(client->ledger, "a wrong offset is committed", offset);
}

static void produce(struct client *client)
{
    struct sim_ledger *ledger = client->ledger;
    snprintf(client->id, sizeof client->id, "writer%u", client->number % PRODUCERS);
    client->identity = (struct kafka_message){.transactional_id = bytes_str(client->id),
                                              .group_id = bytes_str(client->id),
                                              .producer_id = -1,
                                              .transaction_timeout_ms = TIMEOUT_MS,
                                              .acks = -1,
                                              .generation = -1,
                                              .wants_stable_offsets = true};
    take_epoch(client);
    while (!ledger->stops_producing && ledger->begun + 2 * PRODUCERS < SIM_TRANSACTIONS_MAX) {
        if (!run_transaction(client)) take_epoch(client);
        check_offset(client);
    }
    fill_transaction(client, false);
    check_offset(client);
    ledger->producers_left--;
}

/* ---- consumers ---- */

/* As Kafka's consumers do it. An entry is used up by its producer's next marker of an abort. */
static bool is_dropped(const struct kafka_partition *answer, const struct record_batch *batch)
{
    bool is_aborted = false;
    KAFKA_EACH (kafka_aborted, aborted, answer->aborted) {
        if (aborted->producer_id != batch->producer_id || aborted->first_offset > batch->last_offset) continue;
        is_aborted = true;
        if (record_batch_is_abort(batch)) aborted->producer_id = -1;
    }
    return is_aborted || batch->is_marker;
}

static void take_batches(struct sim_ledger *ledger, const struct kafka_partition *answer, int64_t *position)
{
    const uint32_t *writers = ledger->writers[answer->index];
    for (struct reader in = reader_of(answer->records); reader_left(&in) >= BATCH_HEADER_BYTES;) {
        struct record_batch batch;
        struct record_cursor cursor = {0};
        struct topic_record record;
        enum status st = record_batch_check(reader_bytes(&in, 12 + get_be32(in.p + 8)), false, &batch, NULL);
        if (st == ST_OK) st = record_cursor_open(&cursor, &batch, NULL);
        bool has_record = st == ST_OK && record_cursor_next(&cursor, &record);
        ASSERT(has_record && record.offset >= *position && record.offset < SIM_LEDGER_OFFSETS_MAX);
        while (*position < record.offset) observe(ledger, writers[(*position)++], false);
        bool is_visible = !is_dropped(answer, &batch);
        uint32_t writer = is_visible ? get_u32(record.value.p) : writers[*position];
        observe(ledger, writer, is_visible);
        if (writer != writers[(*position)++]) report(ledger, "a record is not where it was acknowledged", writer);
    }
}

static void consume(struct client *client, int32_t index)
{
    struct sim_ledger *ledger = client->ledger;
    struct kafka_message request = {KAFKA_FETCH, .reads_committed = true, .wait_ms = 100, .min_bytes = 1,
                                    .max_bytes = INT32_MAX};
    bool is_last_pass = false;
    for (int64_t position = 0; !ledger->stops;) {
        if (!is_last_pass && (ledger->producers_left == 0 || below(client, 40) == 0)) position = 0;
        is_last_pass = ledger->producers_left == 0;
        struct kafka_partition asked = {index, .max_bytes = (int32_t)below(client, 4000), .offset = position};
        const struct kafka_partition *answer = kafka_client_call_on(client->kafka, request, TOPIC, asked, 4,
                                                                    KAFKA_PATIENCE_NS);
        if (answer == NULL || answer->error == KAFKA_NOT_LEADER) continue;
        if (answer->error != KAFKA_OK) report(ledger, "a fetch was refused", answer->error);
        take_batches(ledger, answer, &position);
        if (!is_last_pass || position != answer->log_end) continue;
        while (position < SIM_LEDGER_OFFSETS_MAX) observe(ledger, ledger->writers[index][position++], false);
        return;
    }
}

/* ---- the clients' machine ---- */

static void run_client(void *ctx)
{
    struct client *client = ctx;
    struct sim_ledger *ledger = client->ledger;
    client->kafka = &client->connections[0];
    client->held.connection = &client->connections[1];
    while (!ledger->stops &&
           !kafka_client_create_topic(client->kafka, TOPIC, SIM_LEDGER_PARTITIONS, ledger->is_compacted))
        continue;
    if (client->number < PRODUCERS) produce(client);
    else consume(client, (int32_t)(client->number - PRODUCERS));
    kafka_client_deinit(&client->connections[0]);
    kafka_client_deinit(&client->connections[1]);
    ledger->clients_left--;
    mem_free(client);
}

static void clients_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    struct sim_ledger *ledger = ctx;
    struct fiber_pool *pool = fiber_pool_new(loops[0]);
    struct kafka_client kafka = {ledger->world, ledger->cluster, &ledger->rng, loops[0]};
    for (unsigned i = 0; i < PRODUCERS + SIM_LEDGER_PARTITIONS; i++)
        fiber_start(pool, run_client, mem_copy(&(struct client){ledger, i, {kafka, kafka}}, sizeof(struct client)));
}

void sim_ledger_start(struct sim_ledger *ledger, struct world *world, struct sim_cluster *cluster, uint64_t seed)
{
    memset(ledger, 0, sizeof *ledger);
    ledger->world = world;
    ledger->cluster = cluster;
    ledger->is_compacted = seed / 2 % 2 == 0;
    ledger->producers_left = PRODUCERS;
    ledger->clients_left = PRODUCERS + SIM_LEDGER_PARTITIONS;
    rng_init(&ledger->rng, seed);
    world_start(world_node_new(world, "10.9.0.2"), 1, clients_main, ledger);
}
