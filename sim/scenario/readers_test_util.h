/* readers_test_util.h - three nodes, each with a writer and with a reader that waits for its events, in any protocol.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SIM_READERS_TEST_UTIL_H
#define CAIRN_SIM_READERS_TEST_UTIL_H

#include <inttypes.h>

#include "data/clock.h"
#include "data/data_node.h"
#include "document/value/extended_json.h"
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/kafka_client.h"
#include "sim/world/net.h"

enum { NODES = 3, WAY_MS = 10, ROUND_TRIP_MS = 2 * WAY_MS, EVENTS_MAX = 100, IDLE_S = 60, LOST_MS = 700 };
enum { SPLIT_PARTITIONS = 8, TOPIC_PARTITIONS = 64, RESTS_MS = 6000 };

struct client {
    unsigned node;
    void (*act)(struct client *client);
    const char *text; /* for `act` */
    bool is_busy;
    struct fiber *fiber;
    struct env_stream *stream;
    struct buf input, frame;
    uint64_t seen_ns[EVENTS_MAX];
};

struct kind {
    const char *name;
    void (*send)(struct client *client, const char *text);
    const char *setup, *write; /* in `write`, each ## stands for the event's number */
    void (*read)(struct client *client);
    const char *split_table; /* has SPLIT_PARTITIONS partitions; or NULL */
    const char *job;         /* a statement or a topology, which fills the relation v */
};

static struct {
    struct world *world;
    struct sim_cluster *cluster;
    struct sim_node *machine;
    struct env_loop *loop;
    struct fiber_pool *fibers;
    const struct kind *kind;
    struct client readers[NODES], writers[NODES], administrators[NODES], browser;
    size_t event_count;
    uint64_t acknowledged_ns[EVENTS_MAX];
} now;

/* ---- connections ---- */

static inline void on_data(struct env_stream *stream, void *ctx, struct bytes data)
{
    struct client *client = ctx;
    buf_put_bytes(&client->input, data);
    if (client->is_busy) fiber_wake(client->fiber);
}

static inline void on_closed(struct env_stream *stream, void *ctx, enum status st, const char *text)
{
    ASSERT(now.cluster->servers[((struct client *)ctx)->node].node == NULL);
}
static inline void on_connected(struct env_stream *stream, void *ctx, enum status st) { ASSERT(st == ST_OK); }

/* Takes the buffer. */
static inline void send_bytes(struct client *client, struct buf *out)
{
    static const struct env_stream_events events = {.data = on_data, .closed = on_closed};
    if (client->stream == NULL)
        client->stream = env_connect(now.loop, sim_cluster_addresses(now.cluster)[client->node], &events, client,
                                     on_connected);
    env_stream_write(client->stream, buf_view(out));
    buf_deinit(out);
}

static inline const uint8_t *peek(struct client *client, size_t size)
{
    while (client->input.n < size) fiber_suspend();
    return client->input.p;
}

/* Notes the events in it, whatever the protocol is. */
static inline struct bytes take_frame(struct client *client, size_t size)
{
    buf_clear(&client->frame);
    buf_put(&client->frame, peek(client, size), size);
    buf_consume(&client->input, size);
    for (size_t at = 0; at + 8 <= size; at++) {
        uint64_t number;
        const uint8_t *text = client->frame.p + at;
        if (memcmp(text, "event ", 6) == 0 && bytes_to_u64(bytes_of(text + 6, 2), &number) &&
            client->seen_ns[number] == 0)
            client->seen_ns[number] = world_now_ns(now.world);
    }
    return buf_view(&client->frame);
}

/* ---- PostgreSQL ---- */

static inline void pg_send(struct client *client, char type, struct bytes body)
{
    struct buf out = {0};
    if (type != 0) buf_put_u8(&out, (uint8_t)type);
    buf_put_be32(&out, (uint32_t)body.n + 5);
    buf_put_bytes(&out, body);
    buf_put_u8(&out, 0);
    send_bytes(client, &out);
}

static inline void pg_await_ready(struct client *client)
{
    for (struct bytes frame; (frame = take_frame(client, 1 + get_be32(peek(client, 5) + 1))).p[0] != 'Z';) {
        if (frame.p[0] == 'E') fwrite(frame.p, 1, frame.n, stderr);
        ASSERT(frame.p[0] != 'E');
    }
}

#define STARTUP "\0\3\0\0user\0cairn\0database\0cairn\0"

static inline void query(struct client *client, const char *text)
{
    if (client->stream == NULL) {
        pg_send(client, 0, BYTES_LIT(STARTUP));
        pg_await_ready(client);
    }
    pg_send(client, 'Q', bytes_str(text));
    pg_await_ready(client);
}

static inline void read_notifications(struct client *client)
{
    query(client, "LISTEN news");
    pg_await_ready(client);
}

static inline void read_slot(struct client *client)
{
    char text[120];
    pg_send(client, 0, BYTES_LIT(STARTUP "replication\0database\0"));
    pg_await_ready(client);
    snprintf(text, sizeof text, "START_REPLICATION SLOT s%u LOGICAL 0/0 (proto_version '1', publication_names 'p')",
             client->node);
    pg_send(client, 'Q', bytes_str(text));
    for (;;) { /* it confirms the LSN of each keepalive, so the slot's position is saved now and then */
        uint8_t feedback[33] = {'r'};
        struct bytes frame = take_frame(client, 1 + get_be32(peek(client, 5) + 1));
        ASSERT(frame.p[0] != 'E');
        if (frame.p[0] != 'd' || frame.p[5] != 'k') continue;
        memcpy(feedback + 9, frame.p + 6, 8);
        pg_send(client, 'd', bytes_of(feedback, sizeof feedback));
    }
}

static inline void read_view(struct client *client)
{
    for (;; fiber_sleep(50 * NS_PER_MS))
        if (client->seen_ns[now.event_count - 1] == 0) query(client, "SELECT * FROM v");
}

/* ---- Kafka ---- */

static inline void read_topic(struct client *client)
{
    struct kafka_partition asked[TOPIC_PARTITIONS];
    size_t count = now.kind->split_table != NULL ? TOPIC_PARTITIONS : 1;
    for (size_t i = 0; i < count; i++) asked[i] = (struct kafka_partition){.index = (int32_t)i, .max_bytes = 1 << 20};
    struct kafka_topic topic = {BYTES_LIT("news"), .partitions = {asked, count}};
    for (struct arena arena = {0};; arena_reset(&arena)) {
        struct kafka_message response = {KAFKA_FETCH, 4};
        struct buf out = {0};
        kafka_request_encode(&(struct kafka_message){KAFKA_FETCH, 4, .wait_ms = 500, .min_bytes = 1,
                                                     .max_bytes = 1 << 20, .reads_committed = client->node != 0,
                                                     .topics = {&topic, 1}},
                             &out);
        send_bytes(client, &out);
        struct bytes frame = take_frame(client, 4 + get_be32(peek(client, 4)));
        bool is_whole = kafka_response_decode(&arena, bytes_of(frame.p + 4, frame.n - 4), &response);
        ASSERT(is_whole);
        const struct kafka_partition *answer = ((struct kafka_topic *)response.topics.items)->partitions.items;
        for (size_t i = 0; i < count; i++) {
            ASSERT(answer[i].error == KAFKA_OK && answer[i].log_end >= asked[i].offset);
            asked[i].offset = answer[i].log_end;
        }
    }
}

/* ---- MongoDB ---- */

enum { OP_MSG = 2013, BODY_AT = 21 };

static inline struct bson reply_of(const struct client *client)
{
    return (struct bson){BSON_DOCUMENT, bytes_of(client->frame.p + BODY_AT, client->frame.n - BODY_AT)};
}

/* The fields are JSON, with single quotes. */
static inline void command(struct client *client, const char *fields)
{
    struct doc_context context = {0};
    struct buf out = {0};
    char text[200];
    snprintf(text, sizeof text, "{%s, '$db': 'd'}", fields);
    for (char *quote = text; (quote = strchr(quote, '\'')) != NULL;) *quote = '"';
    struct bson body = extended_json_parse(&context, bytes_str(text), true);
    const uint32_t header[] = {BODY_AT + (uint32_t)body.data.n, 1, 0, OP_MSG, 0};
    buf_put(&out, header, sizeof header);
    buf_put_u8(&out, 0);
    buf_put_bytes(&out, body.data);
    arena_deinit(&context.arena);
    send_bytes(client, &out);
    take_frame(client, get_u32(peek(client, 4)));
    ASSERT(bson_is_true(bson_get(reply_of(client), "ok")));
}

static inline void follow_cursor(struct client *client, const char *opening)
{
    char text[100];
    command(client, opening);
    snprintf(text, sizeof text, "'getMore': %" PRIu64 ", 'collection': 'c'",
             get_u64(bson_get(bson_get(reply_of(client), "cursor"), "id").data.p));
    for (;;) command(client, text);
}

#define WATCH "'aggregate': 'c', 'pipeline': [{'$changeStream': {}}], 'cursor': {}"

static inline void read_changes(struct client *client) { follow_cursor(client, WATCH); }

static inline void read_tail(struct client *client)
{
    follow_cursor(client, "'find': 'c', 'tailable': true, 'awaitData': true");
}

/* ---- Redis and HTTP, whose answers are short ---- */

static inline struct bytes exchange(struct client *client, struct buf *out)
{
    send_bytes(client, out);
    peek(client, 1);
    fiber_sleep(2 * NS_PER_MS);
    return take_frame(client, client->input.n);
}

static inline void redis(struct client *client, const char *text)
{
    struct buf out = {0};
    buf_printf(&out, "%s\r\n", text);
    struct bytes reply = exchange(client, &out);
    ASSERT(reply.p[0] != '-');
}

/* The answer may come in pieces. It has one entry, and so 13 lines. */
static inline void read_streams(struct client *client)
{
    char last_id[32] = "0";
    for (;;) {
        struct buf out = {0};
        size_t size = 0;
        buf_printf(&out, "XREAD COUNT 1 BLOCK 0 STREAMS a b c d e f g news 0 0 0 0 0 0 0 %s\r\n", last_id);
        send_bytes(client, &out);
        ASSERT(peek(client, 1)[0] != '-');
        for (unsigned lines = 0; lines < 13; size++) lines += peek(client, size + 1)[size] == '\n';
        take_frame(client, size);
        buf_put_u8(&client->frame, 0);
        int found = sscanf((const char *)client->frame.p, "*1 *2 $4 news *1 *2 %*s %31s", last_id);
        ASSERT(found == 1);
    }
}

static inline void post(struct client *client, const char *path, const char *body)
{
    struct buf out = {0};
    buf_printf(&out, "POST %s HTTP/1.1\r\nHost: %s\r\nContent-Type: application/json\r\nContent-Length: %zu\r\n\r\n%s",
               path, sim_cluster_addresses(now.cluster)[client->node], strlen(body), body);
    struct bytes reply = exchange(client, &out);
    ASSERT(reply.n > 12 && memcmp(reply.p, "HTTP/1.1 200", 12) == 0);
    env_stream_close(client->stream);
    client->stream = NULL;
}

/* ---- the kinds of reader ---- */

#define TABLE              "CREATE TABLE t (id int PRIMARY KEY, body text); INSERT INTO t SELECT -n FROM generate_series(1, 300) n;"
#define INSERT             "INSERT INTO t VALUES (##, 'event ##');"
#define PUBLISH            "CREATE PUBLICATION p FOR TABLE t"
#define TOPIC              "SELECT cairn.create_topic('news', 1);"
#define PRODUCE            "SELECT cairn.produce('news', 'k', '{\"body\": \"event ##\"}')"
#define DOCUMENT           "'insert': 'c', 'documents': [{'body': 'event ##'}]"
#define ENTRY              "XADD news * body \"event ##\""
#define VIEW_WITH(options) "CREATE MATERIALIZED VIEW v WITH (continuous" options ") AS SELECT body FROM "
#define VIEW               VIEW_WITH(", checkpoint_interval = '1 s'")

static const struct kind fetch = {"fetch", query, TOPIC, PRODUCE, read_topic};
static const struct kind slot = {"slot", query, TABLE PUBLISH, INSERT, read_slot};
static const struct kind notify = {"LISTEN", query, TABLE, INSERT "NOTIFY news, 'event ##'", read_notifications};
static const struct kind watch = {"watch", command, "'create': 'c'", DOCUMENT, read_changes};
static const struct kind tail = {"tail", command, "'create': 'c', 'capped': true, 'size': 99999", DOCUMENT, read_tail};
static const struct kind view = {"view", query, TABLE VIEW "t WHERE id > 0", INSERT, read_view};
/* After a split, the left partition prepares these commits, and then has no row to show for them. */
static const struct kind held_slot = {
    "slot, held back", query, TABLE PUBLISH,
    "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT FROM t WHERE id = -300;" INSERT "COMMIT", read_slot};

static const struct kind wide_fetch = {"fetch, split", query,      "SELECT cairn.create_topic('news', 64)",
                                       PRODUCE,        read_topic, "topics"};
static const struct kind wide_slot = {"slot, split", query, TABLE PUBLISH, INSERT, read_slot, "sql.1"};
static const struct kind wide_watch = {"watch, split", command, "'create': 'c'", DOCUMENT, read_changes, "documents"};
static const struct kind streams = {"XREAD of 8 slots", redis, "PING", ENTRY, read_streams};

static const struct kind table_view = {
    "view of a table", query, TABLE, INSERT, read_view, .job = VIEW_WITH("") "t WHERE id > 0"};
static const struct kind wide_view = {"view, split", query, TABLE, INSERT, read_view, "sql.1", VIEW "t WHERE id > 0"};
static const struct kind slow_view = {
    "view with a sink, every 3 s",
    query,
    TABLE TOPIC,
    INSERT,
    read_view,
    .job = VIEW_WITH(", topic = 'news', checkpoint_interval = '3 s'") "t WHERE id > 0"};
static const struct kind topic_view = {"view of a topic", query,     TOPIC,
                                       PRODUCE,           read_view, .job = VIEW "read_topic('news') AS t (body text)"};
static const struct kind topology = {
    "topology",
    redis,
    "PING",
    ENTRY,
    read_view,
    .job = "{\"type\": \"topology\", \"topology\": {\"name\": \"copy\", \"stages\": ["
           "{\"name\": \"in\", \"stream\": \"news\"}, {\"name\": \"save\", \"input\": \"in\","
           "\"columns\": {\"body\": \"text\"}, \"sql\": \"INSERT INTO v SELECT body FROM input\"}]}}"};

/* ---- driving ---- */

enum { FIRST_EVENT = 10 }; /* so that all have two digits */

/* The cluster measures what a slot keeps, whether that has a reader or not. */
static inline void set_up(struct client *client)
{
    now.kind->send(client, now.kind->setup);
    for (int i = 0; now.kind == &wide_watch && i < 16; i++)
        command(client, "'insert': 'c', 'documents': [{}, {}, {}, {}]");
    if (now.kind->read == read_slot)
        query(client, "SELECT pg_create_logical_replication_slot('s' || n, 'pgoutput') FROM generate_series(0, 2) n");
}

static inline void write_event(struct client *client)
{
    char text[200];
    size_t number = now.event_count++;
    ASSERT(number < EVENTS_MAX);
    snprintf(text, sizeof text, "%s", now.kind->write);
    for (char *digits = text; (digits = strstr(digits, "##")) != NULL;) {
        digits[0] = (char)('0' + number / 10);
        digits[1] = (char)('0' + number % 10);
    }
    now.kind->send(client, text);
    now.acknowledged_ns[number] = world_now_ns(now.world);
}

static inline void client_main(void *ctx)
{
    struct client *client = ctx;
    client->fiber = fiber_current();
    client->act(client);
    client->is_busy = false;
}

static inline void spawn(void *client) { fiber_start(now.fibers, client_main, client); }

static inline void start(struct client *client, void (*act)(struct client *client))
{
    client->act = act;
    client->is_busy = true;
    world_call(world_loop(now.machine, 0), spawn, client);
}

static inline void pass_ms(uint64_t ms) { world_run(now.world, ms * NS_PER_MS); }

static inline void await_client(const struct client *client)
{
    for (int i = 0; i < 3000 && client->is_busy; i++) pass_ms(10);
    assert_false(client->is_busy);
}

static inline void await_writers(void)
{
    for (unsigned i = 0; i < NODES; i++) await_client(&now.writers[i]);
}

static inline void run(struct client *client, void (*act)(struct client *client))
{
    start(client, act);
    await_client(client);
}

static inline void send_query(struct client *client) { query(client, client->text); }

static inline void run_sql(unsigned node, const char *text)
{
    now.administrators[node].text = text;
    run(&now.administrators[node], send_query);
}

/* The answer comes as the last event. */
static inline bool is_true(unsigned node, const char *condition)
{
    char text[300];
    snprintf(text, sizeof text, "SELECT 'event 99' WHERE (%s)", condition);
    now.administrators[node].seen_ns[EVENTS_MAX - 1] = 0;
    run_sql(node, text);
    return now.administrators[node].seen_ns[EVENTS_MAX - 1] != 0;
}

static inline void machine_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    now.loop = loops[0];
    now.fibers = fiber_pool_new(now.loop);
}

static inline struct shard *shard_of(unsigned node) { return &now.cluster->servers[node].node->shards[0]; }

static inline struct gate_map map_of(const char *name)
{
    struct gate_map map;
    uint32_t table;
    assert_int_equal(data_internal_table_find(shard_of(0)->data, name, &table), ST_OK);
    gate_map(shard_of(0)->gate, table, &map);
    return map;
}

/* Halves each partition, from the last to the first. Of topics, the first has only their definitions. */
static inline void split_table(const char *name)
{
    size_t first = strcmp(name, "topics") == 0;
    for (size_t count = map_of(name).partition_count, at = count; at-- != first; count++) {
        while (!admin_split_middle(now.cluster, map_of(name).partitions[at].partition_id)) pass_ms(20);
        for (int i = 0; i < 1000 && map_of(name).partition_count == count; i++) pass_ms(20);
        assert_int_equal(map_of(name).partition_count, count + 1);
    }
}

static inline void start_cluster(const struct kind *kind)
{
    memset(&now, 0, sizeof now);
    now.kind = kind;
    now.event_count = FIRST_EVENT;
    now.world = world_new(1);
    now.cluster = sim_cluster_new(now.world, &(struct sim_cluster_options){.nodes = NODES,
                                                                           .shards = 1,
                                                                           .partitions = 1,
                                                                           .merge_after_ns = 3600 * NS_PER_S,
                                                                           .without_undo = kind->job != NULL});
    now.machine = world_node_new(now.world, "10.9.0.1");
    world_start(now.machine, 1, machine_main, NULL);
    pass_ms(5000);
    start(now.writers, set_up);
    await_writers();
    if (kind == &topology) run_sql(0, "CREATE TABLE v (body text)");
    if (kind == &wide_fetch) pass_ms(10000); /* until its partitions are spread over the nodes */
    while (kind->split_table != NULL && map_of(kind->split_table).partition_count < SPLIT_PARTITIONS) {
        pass_ms(1000);
        split_table(kind->split_table);
    }
    for (unsigned i = 0; i < NODES; i++) {
        now.administrators[i].node = now.readers[i].node = now.writers[i].node = i;
        net_set_distance(now.cluster->servers[i].machine, now.cluster->servers[(i + 1) % NODES].machine,
                         WAY_MS * NS_PER_MS);
    }
    pass_ms(15000); /* until the leaders are balanced */
}

static inline void start_readers(void)
{
    for (unsigned i = 0; i < NODES; i++) start(&now.readers[i], now.kind->read);
    pass_ms(3000);
}

static inline void stop_cluster(void)
{
    assert_null(sim_cluster_finding(now.cluster));
    sim_cluster_free(now.cluster);
    world_free(now.world);
}

/* Writes through some nodes, `gap_ms` apart. Returns the longest time from an acknowledgement to a reader, or LOST_MS if that is less. */
static inline uint64_t delay_ms(unsigned first_node, unsigned count, uint64_t gap_ms)
{
    size_t first = now.event_count;
    uint64_t longest_ns = 0;
    for (unsigned i = 0; i < count; i++) {
        start(&now.writers[(first_node + i) % NODES], write_event);
        pass_ms(gap_ms);
    }
    await_writers();
    pass_ms(LOST_MS);
    for (size_t number = first; number < now.event_count; number++) {
        for (unsigned i = 0; i < NODES; i++) {
            uint64_t seen_ns = now.readers[i].seen_ns[number];
            if (seen_ns == 0) return LOST_MS;
            longest_ns = MAX(longest_ns, seen_ns - MIN(seen_ns, now.acknowledged_ns[number]));
        }
    }
    return MIN(longest_ns / NS_PER_MS, (uint64_t)LOST_MS);
}

#endif
