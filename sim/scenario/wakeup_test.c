/* wakeup_test.c - readers of every protocol wait on every node. Counts the round trips from a commit to its readers, and the requests
 * of idle readers; and looks for lost wake-ups, which show as a delay of seconds.
 * SPDX-License-Identifier: Apache-2.0 */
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

static void on_data(struct env_stream *stream, void *ctx, struct bytes data)
{
    struct client *client = ctx;
    buf_put_bytes(&client->input, data);
    if (client->is_busy) fiber_wake(client->fiber);
}

static void on_closed(struct env_stream *stream, void *ctx, enum status st, const char *text)
{
    ASSERT(now.cluster->servers[((struct client *)ctx)->node].node == NULL);
}
static void on_connected(struct env_stream *stream, void *ctx, enum status st) { ASSERT(st == ST_OK); }

/* Takes the buffer. */
static void send_bytes(struct client *client, struct buf *out)
{
    static const struct env_stream_events events = {.data = on_data, .closed = on_closed};
    if (client->stream == NULL)
        client->stream = env_connect(now.loop, sim_cluster_addresses(now.cluster)[client->node], &events, client,
                                     on_connected);
    env_stream_write(client->stream, buf_view(out));
    buf_deinit(out);
}

static const uint8_t *peek(struct client *client, size_t size)
{
    while (client->input.n < size) fiber_suspend();
    return client->input.p;
}

/* Notes the events in it, whatever the protocol is. */
static struct bytes take_frame(struct client *client, size_t size)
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

static void pg_send(struct client *client, char type, struct bytes body)
{
    struct buf out = {0};
    if (type != 0) buf_put_u8(&out, (uint8_t)type);
    buf_put_be32(&out, (uint32_t)body.n + 5);
    buf_put_bytes(&out, body);
    buf_put_u8(&out, 0);
    send_bytes(client, &out);
}

static void pg_await_ready(struct client *client)
{
    for (struct bytes frame; (frame = take_frame(client, 1 + get_be32(peek(client, 5) + 1))).p[0] != 'Z';) {
        if (frame.p[0] == 'E') fwrite(frame.p, 1, frame.n, stderr);
        ASSERT(frame.p[0] != 'E');
    }
}

#define STARTUP "\0\3\0\0user\0cairn\0database\0cairn\0"

static void query(struct client *client, const char *text)
{
    if (client->stream == NULL) {
        pg_send(client, 0, BYTES_LIT(STARTUP));
        pg_await_ready(client);
    }
    pg_send(client, 'Q', bytes_str(text));
    pg_await_ready(client);
}

static void read_notifications(struct client *client)
{
    query(client, "LISTEN news");
    pg_await_ready(client);
}

static void read_slot(struct client *client)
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

static void read_view(struct client *client)
{
    for (;; fiber_sleep(50 * NS_PER_MS))
        if (client->seen_ns[now.event_count - 1] == 0) query(client, "SELECT * FROM v");
}

/* ---- Kafka ---- */

static void read_topic(struct client *client)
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

static struct bson reply_of(const struct client *client)
{
    return (struct bson){BSON_DOCUMENT, bytes_of(client->frame.p + BODY_AT, client->frame.n - BODY_AT)};
}

/* The fields are JSON, with single quotes. */
static void command(struct client *client, const char *fields)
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

static void follow_cursor(struct client *client, const char *opening)
{
    char text[100];
    command(client, opening);
    snprintf(text, sizeof text, "'getMore': %" PRIu64 ", 'collection': 'c'",
             get_u64(bson_get(bson_get(reply_of(client), "cursor"), "id").data.p));
    for (;;) command(client, text);
}

#define WATCH "'aggregate': 'c', 'pipeline': [{'$changeStream': {}}], 'cursor': {}"

static void read_changes(struct client *client) { follow_cursor(client, WATCH); }

static void read_tail(struct client *client)
{
    follow_cursor(client, "'find': 'c', 'tailable': true, 'awaitData': true");
}

/* ---- Redis and HTTP, whose answers are short ---- */

static struct bytes exchange(struct client *client, struct buf *out)
{
    send_bytes(client, out);
    peek(client, 1);
    fiber_sleep(2 * NS_PER_MS);
    return take_frame(client, client->input.n);
}

static void redis(struct client *client, const char *text)
{
    struct buf out = {0};
    buf_printf(&out, "%s\r\n", text);
    struct bytes reply = exchange(client, &out);
    ASSERT(reply.p[0] != '-');
}

static void read_streams(struct client *client)
{
    char text[100], last_id[32] = "0";
    for (;;) {
        snprintf(text, sizeof text, "XREAD COUNT 1 BLOCK 0 STREAMS a b c d e f g news 0 0 0 0 0 0 0 %s", last_id);
        redis(client, text);
        buf_put_u8(&client->frame, 0);
        int found = sscanf((const char *)client->frame.p, "*1 *2 $4 news *1 *2 %*s %31s", last_id);
        ASSERT(found == 1);
    }
}

static void post(struct client *client, const char *path, const char *body)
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
static void set_up(struct client *client)
{
    now.kind->send(client, now.kind->setup);
    for (int i = 0; now.kind == &wide_watch && i < 16; i++)
        command(client, "'insert': 'c', 'documents': [{}, {}, {}, {}]");
    if (now.kind->read == read_slot)
        query(client, "SELECT pg_create_logical_replication_slot('s' || n, 'pgoutput') FROM generate_series(0, 2) n");
}

static void write_event(struct client *client)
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

static void client_main(void *ctx)
{
    struct client *client = ctx;
    client->fiber = fiber_current();
    client->act(client);
    client->is_busy = false;
}

static void spawn(void *client) { fiber_start(now.fibers, client_main, client); }

static void start(struct client *client, void (*act)(struct client *client))
{
    client->act = act;
    client->is_busy = true;
    world_call(world_loop(now.machine, 0), spawn, client);
}

static void pass_ms(uint64_t ms) { world_run(now.world, ms * NS_PER_MS); }

static void await_client(const struct client *client)
{
    for (int i = 0; i < 3000 && client->is_busy; i++) pass_ms(10);
    assert_false(client->is_busy);
}

static void await_writers(void)
{
    for (unsigned i = 0; i < NODES; i++) await_client(&now.writers[i]);
}

static void run(struct client *client, void (*act)(struct client *client))
{
    start(client, act);
    await_client(client);
}

static void send_query(struct client *client) { query(client, client->text); }

static void run_sql(unsigned node, const char *text)
{
    now.administrators[node].text = text;
    run(&now.administrators[node], send_query);
}

/* The answer comes as the last event. */
static bool is_true(unsigned node, const char *condition)
{
    char text[300];
    snprintf(text, sizeof text, "SELECT 'event 99' WHERE (%s)", condition);
    now.administrators[node].seen_ns[EVENTS_MAX - 1] = 0;
    run_sql(node, text);
    return now.administrators[node].seen_ns[EVENTS_MAX - 1] != 0;
}

static void machine_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    now.loop = loops[0];
    now.fibers = fiber_pool_new(now.loop);
}

static struct shard *shard_of(unsigned node) { return &now.cluster->servers[node].node->shards[0]; }

static struct gate_map map_of(const char *name)
{
    struct gate_map map;
    uint32_t table;
    assert_int_equal(data_internal_table_find(shard_of(0)->data, name, &table), ST_OK);
    gate_map(shard_of(0)->gate, table, &map);
    return map;
}

/* Halves each partition, from the last to the first. */
static void split_table(const char *name)
{
    for (size_t count = map_of(name).partition_count, at = count; at-- != 0; count++) {
        while (!admin_split_middle(now.cluster, map_of(name).partitions[at].partition_id)) pass_ms(20);
        for (int i = 0; i < 1000 && map_of(name).partition_count == count; i++) pass_ms(20);
        assert_int_equal(map_of(name).partition_count, count + 1);
    }
}

static void start_cluster(const struct kind *kind)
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

static void start_readers(void)
{
    for (unsigned i = 0; i < NODES; i++) start(&now.readers[i], now.kind->read);
    pass_ms(3000);
}

static void stop_cluster(void)
{
    assert_null(sim_cluster_finding(now.cluster));
    sim_cluster_free(now.cluster);
    world_free(now.world);
}

/* Writes through some nodes, `gap_ms` apart. Returns the longest time from an acknowledgement to a reader, or LOST_MS if that is less. */
static uint64_t delay_ms(unsigned first_node, unsigned count, uint64_t gap_ms)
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

/* Of the writer that is told first, which is the one on the leader's node. Each counts with the median of three events, since one
 * may meet a slow disk, or a reader that is just renewing its wait. */
static uint64_t delay_at_rest_ms(uint64_t gap_ms)
{
    uint64_t longest = 0;
    for (unsigned node = 0; node < NODES; node++) {
        uint64_t a = delay_ms(node, 1, gap_ms), b = delay_ms(node, 1, gap_ms), c = delay_ms(node, 1, gap_ms);
        assert_true(a < LOST_MS && b < LOST_MS && c < LOST_MS);
        longest = MAX(longest, MAX(MIN(a, b), MIN(MAX(a, b), c)));
    }
    return longest;
}

static int64_t requests_so_far(void)
{
    uint64_t sum = 0;
    for (unsigned node = 0; node < NODES; node++) {
        struct gate_stats stats;
        gate_stats(shard_of(node)->gate, &stats);
        sum += stats.reads + stats.reads_here + stats.writes + stats.retries;
    }
    return (int64_t)sum;
}

/* In a second. */
static double idle_requests(unsigned seconds)
{
    int64_t before = requests_so_far();
    pass_ms(1000ull * seconds);
    return (double)(requests_so_far() - before) / seconds;
}

/* ---- counts ---- */

static void test_three_round_trips_and_one_request_a_second(void **state)
{
    const struct kind *const kinds[] = {&fetch,   &slot,       &notify,    &watch,     &tail,
                                        &streams, &wide_fetch, &wide_slot, &wide_watch};
    for (size_t i = 0; i < ARRAY_COUNT(kinds); i++) {
        start_cluster(kinds[i]);
        double without_readers = idle_requests(IDLE_S);
        start_readers();
        double requests = (idle_requests(kinds[i]->split_table != NULL ? 2 * IDLE_S + 5 : IDLE_S) - without_readers) /
                          NODES;
        uint64_t delay = delay_at_rest_ms(0);
        printf("%s: %.1f round trips, %.2f requests a second\n", kinds[i]->name, (double)delay / ROUND_TRIP_MS,
               requests);
        assert_in_range(delay, WAY_MS, 3 * ROUND_TRIP_MS);
        assert_true(requests <= 1);
        stop_cluster();
    }
}

static void submit_topology(struct client *client) { post(client, "/api/jobs", now.kind->job); }

static void start_job(void)
{
    if (now.kind == &topology) run(&now.browser, submit_topology);
    else run_sql(0, now.kind->job);
    pass_ms(now.kind == &slow_view ? 2 * RESTS_MS : RESTS_MS);
}

/* It is the cluster's first job, so the count includes all that the nodes do to look for tasks. */
static void test_an_idle_job_sends_one_request_a_second(void **state)
{
    const struct {
        const struct kind *kind;
        unsigned seconds; /* in which it ends a rest, and renews its lease */
    } jobs[] = {{&table_view, 100}, {&wide_view, 220}, {&slow_view, 120}, {&topic_view, 100}, {&topology, 100}};
    for (size_t i = 0; i < ARRAY_COUNT(jobs); i++) {
        start_cluster(jobs[i].kind);
        double without_jobs = idle_requests(IDLE_S);
        start_job();
        double requests = idle_requests(jobs[i].seconds) - without_jobs;
        start_readers();
        uint64_t delay = delay_ms(0, 1, 0);
        printf("%s: %" PRIu64 " ms, %.2f requests a second\n", now.kind->name, delay, requests);
        assert_true(requests <= 1);
        assert_true(delay < LOST_MS);
        stop_cluster();
    }
}

static void test_a_view_at_rest_does_not_wait_for_its_interval(void **state)
{
    start_cluster(&view);
    start_readers();
    assert_true(delay_at_rest_ms(1450) < 500);
    stop_cluster();
}

/* ---- lost wake-ups ---- */

static void hand_over_partitions(void *shard)
{
    struct replica *replica;
    for (size_t i = 0; host_each_replica(((struct shard *)shard)->hosts[0], &i, &replica);)
        if (replica->table != TABLE_CATALOG) replica_hand_over(replica);
}

/* Commits fall between reads and awaits, into changes of leaders, and after a split. */
static bool loses_a_wakeup(const struct kind *kind)
{
    bool is_lost = false;
    start_cluster(kind);
    start_readers();
    for (unsigned round = 0; round < 18 && !is_lost; round++) {
        if (round == 6 && kind->send == query && kind->read != read_topic) split_table("sql.1");
        if (round % 4 == 3)
            world_call(world_loop(now.cluster->servers[round % NODES].machine, 0), hand_over_partitions,
                       shard_of(round % NODES));
        is_lost = delay_ms(round, NODES, round * 37 % (6 * ROUND_TRIP_MS)) == LOST_MS;
    }
    printf("%s: %s\n", kind->name, is_lost ? "a wake-up was lost" : "no wake-up was lost");
    stop_cluster();
    return is_lost;
}

static void test_no_wakeup_is_lost(void **state)
{
    const struct kind *const kinds[] = {&fetch, &slot, &held_slot, &notify, &wide_fetch, &streams};
    for (size_t i = 0; i < ARRAY_COUNT(kinds); i++) assert_false(loses_a_wakeup(kinds[i]));
}

/* The answers to long awaits are lost, as the connections break that carry them. */
static bool outlives_lost_answers(void)
{
    bool is_seen = true;
    start_cluster(&wide_fetch);
    start_readers();
    for (unsigned node = 0; node < NODES; node++) {
        struct sim_node *deaf = now.cluster->servers[node].machine;
        for (unsigned i = 1; i < NODES; i++) net_cut(now.cluster->servers[(node + i) % NODES].machine, deaf);
        start(&now.writers[(node + 1) % NODES], write_event);
        pass_ms(300);
        for (unsigned i = 1; i < NODES; i++) net_reset(now.cluster->servers[(node + i) % NODES].machine, deaf);
        net_heal_all(now.world);
        await_writers();
        pass_ms(6500);
        is_seen = is_seen && now.readers[node].seen_ns[now.event_count - 1] != 0;
    }
    stop_cluster();
    return is_seen;
}

static void test_long_awaits_outlive_lost_answers(void **state) { assert_true(outlives_lost_answers()); }

/* One of the nodes leads the partition of the events. */
static void test_a_failover_does_not_delay_a_wide_reader(void **state)
{
    for (unsigned dead = 0; dead < NODES; dead++) {
        start_cluster(&wide_fetch);
        start_readers();
        server_crash(&now.cluster->servers[dead], SIM_POWER_LOSS);
        run(&now.writers[(dead + 1) % NODES], write_event);
        pass_ms(2000); /* the fetch also reads the other partitions, whose elections may end later */
        for (unsigned i = 1; i < NODES; i++)
            assert_int_not_equal(now.readers[(dead + i) % NODES].seen_ns[FIRST_EVENT], 0);
        stop_cluster();
    }
}

/* ---- what a resting view still does ---- */

static bool shows_a_short_lag(void)
{
    run_sql(1, "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SELECT FROM t");
    return is_true(1, "SELECT lag < '2 s' AND complete_until > now() FROM cairn.continuous_views");
}

static bool follows_truncate(void)
{
    run_sql(0, "TRUNCATE t");
    pass_ms(1000);
    return is_true(1, "SELECT count(*) = 0 FROM v");
}

static void cancel_job(struct client *client) { post(client, "/api/jobs/1/cancel", ""); }

static bool stops_within_a_second(void)
{
    run(&now.browser, cancel_job);
    pass_ms(1000);
    run(now.writers, write_event);
    pass_ms(2000);
    return is_true(1, "SELECT count(*) = 1 FROM v");
}

/* Or its next epoch would compare the whole table. */
static bool keeps_its_feed(void)
{
    uint64_t now_ms = data_wall_ms(shard_of(0)->data);
    run_sql(0, "CREATE TABLE other AS SELECT 0 AS n");
    for (int i = 0; i < 8; i++) {
        run_sql(0, "UPDATE other SET n = n + 1");
        pass_ms(5000);
    }
    const struct replica *replica = replica_on(now.cluster->servers, map_of("sql.1").partitions->partition_id);
    bool is_kept = hlc_ms(replica->counters.watermark) < now_ms + RESTS_MS;
    pass_ms(70000);
    return is_kept && hlc_ms(replica->counters.watermark) > now_ms + RESTS_MS;
}

/* Each node in turn stops for so long. */
static bool outlives_nodes(uint64_t down_ms)
{
    for (unsigned dead = 0; dead < NODES; dead++) {
        unsigned other = (dead + 1) % NODES;
        server_crash(&now.cluster->servers[dead], SIM_KILL);
        server_restart_later(&now.cluster->servers[dead], down_ms * NS_PER_MS);
        pass_ms(5000);
        now.administrators[dead].stream = now.writers[dead].stream = NULL;
        run(&now.writers[other], write_event);
        pass_ms(1500);
        if (!is_true(other, "(SELECT count(*) FROM v) = (SELECT count(*) FROM t WHERE id > 0)")) return false;
        pass_ms(down_ms + RESTS_MS);
    }
    return true;
}

static bool outlives_a_death(void) { return outlives_nodes(8000); }
static bool outlives_a_restart(void) { return outlives_nodes(100); }

static const struct {
    bool (*is_met)(void);
    const char *bug;
} duties[] = {{shows_a_short_lag, "rest_ignores_readers"},    {follows_truncate, "rest_ignores_schema"},
              {stops_within_a_second, "rest_ignores_cancel"}, {keeps_its_feed, "await_pins_nothing"},
              {outlives_a_death, "rest_outlives_its_node"},   {outlives_a_restart, "rest_outlives_a_restart"}};

static bool resting_view_meets(size_t duty)
{
    start_cluster(&table_view);
    run(now.writers, write_event);
    start_job();
    pass_ms(RESTS_MS);
    bool is_met = duties[duty].is_met();
    printf("%s: %s\n", duties[duty].bug, is_met ? "not seen" : "seen");
    stop_cluster();
    return is_met;
}

static void test_a_resting_view_does_what_the_manual_says(void **state)
{
    for (size_t i = 0; i < ARRAY_COUNT(duties); i++) assert_true(resting_view_meets(i));
}

/* ---- what an idle cluster must leave alone ---- */

static void test_retention_does_not_fail_a_serializable_reader(void **state)
{
    start_cluster(&fetch);
    run_sql(0, TABLE);
    run(now.writers, write_event);
    run_sql(
        0, "BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT INTO t SELECT 1, body FROM read_topic('news') AS n (body text)");
    pass_ms(5000);
    run_sql(0, "COMMIT");
    assert_true(is_true(0, "SELECT body = 'event 10' FROM t WHERE id = 1"));
    stop_cluster();
}

static void require_active_slots(struct client *client)
{
    query(client, "DO 'BEGIN ASSERT (SELECT bool_and(active) FROM pg_replication_slots); END'");
}

/* The leaders change at various times between two renewals. */
static void test_an_idle_slot_keeps_its_lock(void **state)
{
    start_cluster(&slot);
    start_readers();
    for (unsigned round = 0; round < 18; round++) {
        if (round == 9) split_table("sql.1");
        world_call(world_loop(now.cluster->servers[round % NODES].machine, 0), hand_over_partitions,
                   shard_of(round % NODES));
        for (unsigned i = 0; i < 30; i++) {
            start(now.writers, require_active_slots);
            pass_ms(100 + round);
            await_writers();
        }
    }
    stop_cluster();
}

#ifdef CAIRN_MUTATIONS
static void test_planted_bugs_are_found(void **state)
{
    const struct {
        const char *name;
        const struct kind *kind;
    } bugs[] = {{"wakeup_lost_on_its_way", &fetch},
                {"wakeup_lost_in_split", &slot},
                {"wakeup_lost_in_resolve", &held_slot},
                {"wakeup_lists_past_an_intent", &notify}};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        mutation_set(bugs[i].name);
        bool is_found = loses_a_wakeup(bugs[i].kind);
        mutation_set(NULL);
        assert_true(is_found);
    }
    for (size_t i = 0; i < ARRAY_COUNT(duties); i++) {
        mutation_set(duties[i].bug);
        assert_false(resting_view_meets(i));
    }
    mutation_set("lost_await_not_sent_again");
    assert_false(outlives_lost_answers());
    mutation_set(NULL);
}
#endif

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_three_round_trips_and_one_request_a_second),
        cmocka_unit_test(test_a_view_at_rest_does_not_wait_for_its_interval),
        cmocka_unit_test(test_no_wakeup_is_lost),
        cmocka_unit_test(test_an_idle_job_sends_one_request_a_second),
        cmocka_unit_test(test_long_awaits_outlive_lost_answers),
        cmocka_unit_test(test_a_failover_does_not_delay_a_wide_reader),
        cmocka_unit_test(test_a_resting_view_does_what_the_manual_says),
        cmocka_unit_test(test_retention_does_not_fail_a_serializable_reader),
        cmocka_unit_test(test_an_idle_slot_keeps_its_lock),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
