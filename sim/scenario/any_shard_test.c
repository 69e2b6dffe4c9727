/* any_shard_test.c - counts what a read costs on a shard that does not own the store, and checks when such a read must stop.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "base/mem.h"
#include "document/value/document.h"
#include "model/txn/txn_op.h"
#include "replica/shared/shared_internal.h"
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/console.h"
#include "sim/world/heap.h"

enum { SHARDS = 16, CLIENTS = 20, ROWS = 20, ROUNDS = 30, CACHE_LINE_BYTES = 64 };

static struct {
    struct rig rig;
    struct console sql[CLIENTS], redis[CLIENTS], mongo[CLIENTS];
    unsigned inserted;
} now;

static struct node *node_of(unsigned server) { return now.rig.c->servers[server].node; }

static void start_consoles(struct console *consoles, unsigned count, unsigned network, const char *database)
{
    for (unsigned i = 0; i < count; i++) {
        char name[20];
        snprintf(name, sizeof name, "10.9.%u.%u", network, i + 1);
        console_init(&consoles[i], now.rig.w, name, sim_cluster_addresses(now.rig.c)[0]);
        consoles[i].database = database;
    }
    world_run(now.rig.w, NS_PER_MS);
}

static void start_cluster(uint64_t seed, unsigned nodes, unsigned shards)
{
    now.rig = (struct rig){.w = world_new(seed)};
    now.rig.c = sim_cluster_new(now.rig.w,
                                &(struct sim_cluster_options){.nodes = nodes, .shards = shards, .partitions = 1});
    world_run(now.rig.w, 8 * NS_PER_S);
    assert_true(sim_cluster_ready(now.rig.c));
    start_consoles(now.redis, nodes == 1 ? CLIENTS : 1, 0, NULL);
}

static int end_cluster(void **state)
{
    sim_cluster_free(now.rig.c);
    world_free(now.rig.w);
    return 0;
}

/* ---- a client of MongoDB, on a console's machine. Its reply is the number of documents found. ---- */

enum { OP_MSG = 2013, MONGO_HEAD_BYTES = 21 };

static void on_mongo_data(struct env_stream *s, void *ctx, struct bytes data)
{
    struct console *c = ctx;
    buf_put_bytes(&c->in, data);
    if (c->in.n < MONGO_HEAD_BYTES || c->in.n < get_u32(c->in.p)) return;
    struct bson reply = {BSON_DOCUMENT, bytes_of(c->in.p + MONGO_HEAD_BYTES, c->in.n - MONGO_HEAD_BYTES)};
    struct bson found = doc_path_get(reply, "cursor.firstBatch");
    assert_true(bson_is_true(bson_get(reply, "ok")));
    snprintf(c->replies[0], sizeof c->replies[0], "%d", found.type == BSON_ARRAY ? (int)bson_count(found) : -1);
    buf_clear(&c->in);
    c->got = 1;
    c->answered = true;
}

static void on_mongo_closed(struct env_stream *s, void *ctx, enum status st, const char *text) { fail(); }
static void on_mongo_connected(struct env_stream *s, void *ctx, enum status st) { assert_int_equal(st, ST_OK); }

/* `ask` is "insert ID" or "find ID"; or "range ID" or "aggregate ID", which find the same document by a scan. */
static void put_mongo_command(struct doc_builder *command, const char *ask)
{
    struct doc_context *context = command->context;
    int64_t number = strtol(strchr(ask, ' '), NULL, 10);
    struct doc_builder bounds = doc_begin(context, BSON_DOCUMENT), list = doc_begin(context, BSON_ARRAY);
    doc_put_integer(&bounds, "$gte", number);
    doc_put_integer(&bounds, "$lt", number + 1);
    struct bson range = doc_of(context, "_id", doc_end(&bounds)),
                id = doc_of(context, "_id", doc_integer(context, number));
    if (ask[0] == 'i') {
        doc_put(&list, "", id);
        doc_put_text(command, "insert", "documents");
        doc_put(command, "documents", doc_end(&list));
    } else if (ask[0] == 'a') {
        doc_put(&list, "", doc_of(context, "$match", range));
        doc_put(&list, "", doc_of(context, "$group", id));
        doc_put_text(command, "aggregate", "documents");
        doc_put(command, "pipeline", doc_end(&list));
        doc_put(command, "cursor", BSON_EMPTY);
    } else {
        doc_put_text(command, "find", "documents");
        doc_put(command, "filter", ask[0] == 'r' ? range : id);
    }
}

static void send_mongo_command(void *console)
{
    static const struct env_stream_events events = {.data = on_mongo_data, .closed = on_mongo_closed};
    struct console *c = console;
    struct doc_context context = {0};
    struct buf out = {0};
    struct doc_builder command = doc_begin(&context, BSON_DOCUMENT);
    put_mongo_command(&command, c->ask);
    doc_put_text(&command, "$db", "test");
    struct bytes body = doc_end(&command).data;
    const uint32_t head[] = {MONGO_HEAD_BYTES + (uint32_t)body.n, 1, 0, OP_MSG, 0};
    for (size_t i = 0; i < ARRAY_COUNT(head); i++) buf_put_u32(&out, head[i]);
    buf_put_u8(&out, 0);
    buf_put_bytes(&out, body);
    if (c->stream == NULL) c->stream = env_connect(c->loop, c->address, &events, c, on_mongo_connected);
    env_stream_write(c->stream, buf_view(&out));
    buf_deinit(&out);
    arena_deinit(&context.arena);
}

static void send_request(struct console *c, const char *format, unsigned row)
{
    char request[200];
    snprintf(request, sizeof request, format, row);
    if (c < now.mongo || c >= now.mongo + CLIENTS) {
        console_send(c, request, 1);
        return;
    }
    snprintf(c->ask, sizeof c->ask, "%s", request);
    c->answered = false;
    world_call(c->loop, send_mongo_command, c);
}

/* ---- messages ---- */

static int start_wide_node(void **state)
{
    start_cluster(1, 1, SHARDS);
    start_consoles(now.sql, CLIENTS, 1, "cairn");
    start_consoles(now.mongo, CLIENTS, 2, NULL);
    assert_string_equal(console_ask(now.sql,
                                    "CREATE TABLE t (id int PRIMARY KEY, kind int, n int); CREATE INDEX ON t (kind);"
                                    "INSERT INTO t SELECT n, n / 2, 0 FROM generate_series(0, 999) n; ANALYZE",
                                    1),
                        "ANALYZE");
    for (unsigned row = 0; row < ROWS; row++) {
        send_request(&now.redis[0], "SET key%u 1", row);
        send_request(&now.redis[1], "HSET hash%u a 1 b 2", row);
        send_request(now.mongo, "insert %u", row);
        assert_string_equal(console_wait(&now.redis[0]), "OK");
        assert_string_equal(console_wait(&now.redis[1]), "2");
        assert_string_equal(console_wait(now.mongo), "-1");
    }
    world_run(now.rig.w, 3 * NS_PER_S);
    return 0;
}

/* Every read that a router could not serve at once, including those by which writers lock their rows. */
static uint64_t submitted_reads(void)
{
    uint64_t reads = 0;
    for (unsigned i = 0; i < SHARDS; i++) {
        struct gate_stats stats;
        gate_stats(node_of(0)->shards[i].gate, &stats);
        reads += stats.reads;
    }
    return reads;
}

static uint64_t shared_reads(void)
{
    uint64_t reads = 0;
    world_run(now.rig.w, 100 * NS_PER_MS); /* the stores collect the counts */
    for (unsigned i = 0; i < SHARDS; i++) reads += node_of(0)->shards[i].hosts[0]->stats.reads_shared;
    return reads;
}

struct workload {
    struct console *clients;
    const char *read, *expected, *write; /* formats that take a row's number */
};

/* One client after the other begins a request, each a fraction of a commit's time later. Returns the number of reads. */
static unsigned run_rounds(struct workload w, bool writes)
{
    unsigned reads = 0;
    bool is_reading[CLIENTS] = {0};
    struct rng *rng = world_rng(now.rig.w);
    for (unsigned n = 0; n < (ROUNDS + 1) * CLIENTS; n++) {
        struct console *c = &w.clients[n % CLIENTS];
        if (n >= CLIENTS) assert_string_not_equal(console_wait(c), "no answer");
        if (is_reading[n % CLIENTS]) assert_string_equal(c->replies[0], w.expected);
        else if (n >= CLIENTS) assert_null(strstr(c->replies[0], "ERR"));
        if (n >= ROUNDS * CLIENTS) continue;
        is_reading[n % CLIENTS] = !writes || n % 10 != n / CLIENTS % 10;
        reads += is_reading[n % CLIENTS];
        bool inserts = !is_reading[n % CLIENTS] && w.clients == now.mongo;
        send_request(c, is_reading[n % CLIENTS] ? w.read : w.write,
                     inserts ? ROWS + now.inserted++ : (unsigned)rng_below(rng, ROWS));
        world_run(now.rig.w, 200 * NS_PER_US);
    }
    return reads;
}

static double messages_of_a_read(struct workload w, bool writes)
{
    uint64_t shared_before = shared_reads(), before = submitted_reads();
    unsigned reads = run_rounds(w, writes);
    uint64_t shared = shared_reads() - shared_before;
    printf("    %u requests, %u reads of another shard's store\n", reads, (unsigned)shared);
    assert_true(shared > reads * 3 / 4); /* so the clients are not simply on the leader's shard */
    return (double)(submitted_reads() - before) / reads;
}

static void check_messages(struct workload w)
{
    run_rounds(w, false); /* fills the caches */
    double alone = messages_of_a_read(w, false), beside_writes = w.write != NULL ? messages_of_a_read(w, true) : 0;
    printf("%.80s: %.3f messages\n", w.read, alone);
    if (w.write != NULL) printf("    beside writes: %.3f\n", beside_writes);
    assert_true(alone < 0.05);
    assert_true(beside_writes < 0.2);
}

#define UPDATE "UPDATE t SET n = n + 1 WHERE id = %u"

static void test_sql_reads_send_no_messages(void **state)
{
    check_messages((struct workload){now.sql, "SELECT n >= 0 FROM t WHERE id = %u", "t", UPDATE});
    check_messages((struct workload){now.sql, "SELECT count(n) FROM t WHERE kind = %u", "2", UPDATE});
    check_messages((struct workload){now.sql, "SELECT count(n) FROM t WHERE kind IN (%u, 200, 400)", "6", UPDATE});
    check_messages(
        (struct workload){now.sql, "SELECT count(n) FROM t WHERE id BETWEEN %1$u AND %1$u + 99", "100", UPDATE});
    check_messages((struct workload){now.sql, "SELECT count(b.n) FROM t a JOIN t b ON b.id = a.kind WHERE a.id = %u",
                                     "1", UPDATE});
}

static void test_document_reads_send_no_messages(void **state)
{
    check_messages((struct workload){now.mongo, "find %u", "1", "insert %u"});
    check_messages((struct workload){now.mongo, "range %u", "1", "insert %u"});
    check_messages((struct workload){now.mongo, "aggregate %u", "1", "insert %u"});
}

/* Such a snapshot is of the present time. While a write is in flight below it, the read has to wait at the leader. */
static void test_reads_at_a_later_snapshot_send_no_messages(void **state)
{
    check_messages((struct workload){
        now.sql, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT n FROM t WHERE id = %u; COMMIT", "COMMIT"});
}

static void test_redis_reads_send_no_messages(void **state)
{
    check_messages((struct workload){now.redis, "GET key%u", "1", "SET key%u 1"});
    check_messages((struct workload){now.redis, "HGETALL hash%u", "a 1 b 2", "HSET hash%u a 1"});
    check_messages((struct workload){now.redis, "GET key%u", "1", "SET key%u 1 EX 1000"});
    for (unsigned row = 0; row < ROWS; row++) {
        send_request(now.redis, "SET key%u 1", row);
        assert_string_equal(console_wait(now.redis), "OK");
    }
}

/* ---- reads that the test makes itself, on a chosen shard ---- */

struct place_of_key {
    unsigned server, shard;
    struct replica *replica;
};

static struct place_of_key leader_of_key(const char *key)
{
    struct point at = point_of_slot(key_slot(bytes_str(key)));
    for (unsigned i = 0; i < now.rig.c->count; i++) {
        for (unsigned k = 0; k < node_of(i)->shard_count; k++) {
            struct replica *r = host_replica_at(node_of(i)->shards[k].hosts[0], TABLE_DEFAULT, &at);
            if (r != NULL && replica_leads(r)) return (struct place_of_key){i, k, r};
        }
    }
    fail_msg("nobody leads the partition of %s", key);
    return (struct place_of_key){0};
}

/* With a snapshot it is a transaction's read. */
static struct request request_for(uint16_t opcode, const char *key, hlc_t snapshot)
{
    struct request r = {.kind = REQUEST_READ,
                        .table = TABLE_DEFAULT,
                        .at.slot = key_slot(bytes_str(key)),
                        .opcode = opcode,
                        .op_flags = OP_READ,
                        .consistency.after = snapshot};
    if (opcode == TXN_OP_READ) {
        txn_header_put(&(struct txn_header){.at = r.at, .owner = 1}, &r.body);
        buf_put_varint(&r.body, snapshot);
        buf_put_lp(&r.body, bytes_str(key));
    } else {
        kv_build_key(&r.body, bytes_str(key));
    }
    return r;
}

static bool reads_now(struct shard *s, uint16_t opcode, const char *key, hlc_t snapshot)
{
    struct buf result = {0};
    struct request r = request_for(opcode, key, snapshot);
    bool done = gate_read_now(s->gate, &r, &result);
    buf_deinit(&r.body);
    buf_deinit(&result);
    return done;
}

static struct shard *other_shard(struct place_of_key leader)
{
    return &node_of(leader.server)->shards[(leader.shard + 1) % node_of(leader.server)->shard_count];
}

static bool other_shard_reads(struct place_of_key leader, uint16_t opcode, const char *key, hlc_t snapshot)
{
    world_enter(now.rig.c->servers[leader.server].machine);
    bool done = reads_now(other_shard(leader), opcode, key, snapshot);
    world_leave(now.rig.w);
    return done;
}

struct sent_read {
    struct request request;
    struct shard *shard;
    const char *key;
    bool done;
};

static void on_sent_read(struct request *r)
{
    assert_int_equal(r->status, ST_OK);
    buf_deinit(&r->body);
    CONTAINER_OF(r, struct sent_read, request)->done = true;
}

static void submit_read(void *read)
{
    struct sent_read *q = read;
    q->request = request_for(KV_GET, q->key, 0);
    q->request.done = on_sent_read;
    gate_submit(q->shard->gate, &q->request);
}

/* Another shard asks the leader, which then gives a permit. */
static struct place_of_key share(const char *key)
{
    struct place_of_key leader = leader_of_key(key);
    for (unsigned tries = 0; !other_shard_reads(leader, KV_GET, key, 0); tries++) {
        struct sent_read q = {.shard = other_shard(leader), .key = key};
        assert_true(tries < 10);
        world_call(q.shard->loop, submit_read, &q);
        assert_true(world_run_while_not(now.rig.w, &q.done, NS_PER_S));
    }
    return leader;
}

static hlc_t wall_time_of(struct place_of_key leader) { return hlc_from_ms(env_wall_ms(node_of(leader.server)->env)); }

/* ---- written memory ---- */

struct heap_copy {
    struct buf bytes, extent;
    size_t at;
    struct map writers; /* a cache line → the shard that has written it */
    struct shard *shard;
    unsigned shared_lines;
};

/* The sanitizer poisons parts of fibers' stacks and of arenas, and would stop memcpy there. */
__attribute__((no_sanitize_address)) static void put_unchecked(struct buf *out, const void *p, size_t size)
{
    uint8_t *to = buf_extend(out, size);
    const uint8_t *from = p;
    size_t at = 0;
    for (; at + 8 <= size; at += 8) __builtin_memcpy(to + at, from + at, 8);
    for (; at < size; at++) to[at] = from[at];
}

static void copy_extent(void *copy, const void *p, size_t size)
{
    put_unchecked(&((struct heap_copy *)copy)->bytes, p, size);
}

static void compare_extent(void *copy, const void *p, size_t size)
{
    struct heap_copy *c = copy;
    buf_clear(&c->extent);
    put_unchecked(&c->extent, p, size);
    const uint8_t *is = c->extent.p;
    uint8_t *was = c->bytes.p + c->at;
    c->at += size;
    if (memcmp(was, is, size) == 0) return;
    for (size_t i = 0; i < size; i++) {
        const void *other = was[i] != is[i] ? map_set(&c->writers, ((uintptr_t)p + i) / CACHE_LINE_BYTES, c->shard)
                                            : NULL;
        c->shared_lines += other != NULL && other != c->shard;
    }
    memcpy(was, is, size);
}

/* Compares the node's whole heap before and after each shard has read. What a read allocates is left out, by taking it from malloc:
 * the simulator gives all shards the same free blocks, and a real process does not. */
static void test_readers_write_no_common_memory(void **state)
{
    struct heap_copy copy = {0};
    assert_string_equal(console_ask(now.redis, "HSET hash0 c 3\r\nSMEMBERS none\r\nHGETALL hash0", 3), "a 1 b 2 c 3");
    struct place_of_key leader = share("key0");
    struct shared_store *store = &node_of(0)->shared_reads->stores[leader.shard];
    world_run(now.rig.w, 100 * NS_PER_MS);
    hlc_t later = wall_time_of(leader) + hlc_from_ms(10);
    world_enter(now.rig.c->servers[0].machine);
    mem_hooks_set(NULL);
    heap_each_extent(heap_current(), copy_extent, &copy);
    for (unsigned i = 0; i < SHARDS; i++) {
        if (i == leader.shard) continue;
        copy.shard = &node_of(0)->shards[i];
        assert_true(reads_now(copy.shard, KV_GET, "key0", 0));
        assert_true(reads_now(copy.shard, KV_HLEN, "hash0", 0));
        assert_true(reads_now(copy.shard, KV_TYPE, "none", 0));
        assert_true(reads_now(copy.shard, TXN_OP_READ, "key0", later + i));
        for (uint64_t sample; spsc_ring_pop(&store->readers[i].samples, &sample);) mem_free((void *)(uintptr_t)sample);
        copy.at = 0;
        heap_each_extent(heap_current(), compare_extent, &copy);
    }
    size_t lines = copy.writers.count;
    printf("%zu cache lines of %zu were written, %u by two shards\n", lines, copy.bytes.n / CACHE_LINE_BYTES,
           copy.shared_lines);
    map_deinit(&copy.writers);
    buf_deinit(&copy.bytes);
    buf_deinit(&copy.extent);
    heap_install();
    world_leave(now.rig.w);
    assert_true(lines >= SHARDS - 1);
    assert_int_equal(copy.shared_lines, 0);
}

/* ---- load ---- */

static void test_the_leader_counts_what_others_read(void **state)
{
    enum { PER_S = 2000 };
    struct hot_rate hot[HOT_KEYS];
    struct replica_load load;
    world_run(now.rig.w, 60 * NS_PER_S); /* the earlier load fades */
    struct place_of_key leader = share("key7");
    uint64_t before = leader.replica->host->stats.reads_shared, reads = 0;
    for (unsigned ms = 0; ms < 20000; ms += 10) {
        for (unsigned i = 0; i < PER_S / 100; i++) reads += other_shard_reads(leader, KV_GET, "key7", 0);
        world_run(now.rig.w, 10 * NS_PER_MS);
    }
    world_run(now.rig.w, 100 * NS_PER_MS);
    assert_int_equal(reads, 20 * PER_S);
    assert_in_range(leader.replica->host->stats.reads_shared - before, reads, reads + 1);
    replica_load(leader.replica, &load);
    assert_in_range(load.rates.reads, PER_S * 8 / 10, PER_S * 12 / 10);
    assert_int_equal(load.heaviest[0].slot, key_slot(BYTES_LIT("key7")));
    assert_true(host_hot_keys(leader.replica->host, false, hot) >= 1);
    assert_memory_equal(hot[0].key.key, "key7", 4);
    assert_in_range(hot[0].per_s, PER_S * 8 / 10, PER_S * 12 / 10);
}

/* ---- through a follower ---- */

static struct replica *database_replica(unsigned server)
{
    struct replica *r;
    for (unsigned k = 0; k < node_of(server)->shard_count; k++)
        for (size_t at = 0; host_each_replica(node_of(server)->shards[k].hosts[0], &at, &r);)
            if (r->counters.keys >= 1000) return r;
    fail_msg("node %u has no replica of the database", server);
    return NULL;
}

/* Connections come to shards at random. */
static uint64_t clients_beside(unsigned server, const struct replica *r)
{
    struct list *connections = &node_of(server)->shards[r->host->options.store].connections.list;
    uint64_t count = 0;
    for (struct link *k = list_first(connections); k != NULL; k = list_next(connections, k)) count++;
    return count;
}

static uint64_t run_joins(struct replica *r)
{
    uint64_t before = r->host->stats.reads_near - r->host->stats.reads_shared;
    run_rounds((struct workload){now.sql, "SELECT b.n FROM t a JOIN t b ON b.id = a.kind WHERE a.id = %u", "0"}, false);
    world_run(now.rig.w, 100 * NS_PER_MS); /* the store collects the counts */
    return r->host->stats.reads_near - r->host->stats.reads_shared - before;
}

static bool other_shards_read_a_follower(uint64_t seed)
{
    start_cluster(seed, 3, 4);
    struct console *writer = now.mongo;
    start_consoles(writer, 1, 2, "cairn");
    assert_string_equal(console_ask(writer,
                                    "CREATE TABLE t (id int PRIMARY KEY, kind int, n int);"
                                    "INSERT INTO t SELECT n, n / 2, 0 FROM generate_series(0, 999) n; ANALYZE",
                                    1),
                        "ANALYZE");
    world_run(now.rig.w, 15 * NS_PER_S); /* the balancer has placed the leaders */
    unsigned server = replica_leads(database_replica(1)) ? 2 : 1;
    struct replica *follower = database_replica(server);
    start_consoles(now.sql, CLIENTS, 1, "cairn");
    for (unsigned i = 0; i < CLIENTS; i++) now.sql[i].address = sim_cluster_addresses(now.rig.c)[server];
    run_joins(follower); /* fills the caches */
    uint64_t before = follower->host->stats.reads_shared, own = run_joins(follower);
    uint64_t shared = follower->host->stats.reads_shared - before;
    printf("the follower's shard ran %u reads, and the other three %u\n", (unsigned)own, (unsigned)shared);
    assert_true(shared >= ROUNDS * CLIENTS);
    assert_in_range(own, 0, clients_beside(server, follower) * ROUNDS * 2); /* a join is two reads */

    follower->apply.fetching = true; /* as if its disk did not deliver a row */
    assert_string_equal(console_ask(writer, "UPDATE t SET n = 1 WHERE id = 1", 1), "UPDATE 1");
    bool good = true;
    for (unsigned i = 0; good && i < CLIENTS; i++)
        good = strcmp(console_ask(&now.sql[i], "SELECT b.n FROM t a JOIN t b ON b.id = a.kind WHERE a.id = 2", 1),
                      "1") == 0;
    end_cluster(NULL);
    return good;
}

/* ---- when reads must stop. Each of these returns whether all was well. ---- */

static struct place_of_key start_with_key(uint64_t seed, const char *set)
{
    start_cluster(seed, 3, 2);
    assert_string_equal(console_ask(now.redis, set, 1), "OK");
    return share("k");
}

static bool others_lead(struct place_of_key former)
{
    for (unsigned i = 0; i < now.rig.c->count; i++) {
        for (unsigned k = 0; i != former.server && k < node_of(i)->shard_count; k++) {
            struct replica *r = shard_replica(&node_of(i)->shards[k], former.replica->partition_id);
            if (r != NULL && replica_leads(r)) return true;
        }
    }
    return false;
}

/* Reads until another node leads. True: they had stopped by then. */
static bool reads_stop_in_time(struct place_of_key leader, uint64_t step_ns)
{
    for (uint64_t until_ns = world_now_ns(now.rig.w) + 10 * NS_PER_S; !others_lead(leader);) {
        assert_true(world_now_ns(now.rig.w) < until_ns);
        other_shard_reads(leader, KV_GET, "k", 0);
        world_run(now.rig.w, step_ns);
    }
    return !other_shard_reads(leader, KV_GET, "k", 0);
}

/* The leader's own shard does not run, so nothing but the reader's clock tells that the lease has ended. */
static bool reads_stop_with_the_lease(uint64_t seed)
{
    struct place_of_key leader = start_with_key(seed, "SET k 1");
    world_pause(now.rig.c->servers[leader.server].machine, 20 * NS_PER_S);
    bool good = reads_stop_in_time(leader, NS_PER_MS);
    end_cluster(NULL);
    return good;
}

static void hand_over(void *replica) { assert_true(replica_hand_over(replica)); }

static hlc_t time_of_next_write(void)
{
    assert_string_equal(console_ask(now.redis, "SET k 2", 1), "OK");
    return leader_of_key("k").replica->applied_ts;
}

/* The successor also has to start above the snapshot that was read. */
static bool reads_stop_at_a_transfer(uint64_t seed)
{
    struct place_of_key leader = start_with_key(seed, "SET k 1");
    hlc_t snapshot = wall_time_of(leader) + hlc_from_ms(60);
    assert_true(other_shard_reads(leader, TXN_OP_READ, "k", snapshot));
    for (unsigned steps = 0; raft_lease_until(leader.replica->raft) != 0; steps++) {
        assert_true(steps < 50000);
        world_call(node_of(leader.server)->shards[leader.shard].loop, hand_over, leader.replica); /* until it is done */
        world_run(now.rig.w, 20 * NS_PER_US);
    }
    world_run(now.rig.w, 20 * NS_PER_US);
    assert_true(replica_leads(leader.replica)); /* so the routers still know it as the leader */
    bool good = !other_shard_reads(leader, KV_GET, "k", 0) && reads_stop_in_time(leader, NS_PER_MS);
    good = good && raft_hlc_floor(leader_of_key("k").replica->raft) >= snapshot;
    end_cluster(NULL);
    return good;
}

static bool writes_come_after_a_snapshot(uint64_t seed)
{
    struct place_of_key leader = start_with_key(seed, "SET k 1");
    hlc_t snapshot = wall_time_of(leader) + hlc_from_ms(60);
    assert_false(other_shard_reads(leader, TXN_OP_READ, "k", snapshot + hlc_from_ms(10000))); /* beyond the limit */
    assert_true(other_shard_reads(leader, TXN_OP_READ, "k", snapshot));
    hlc_t written = time_of_next_write();
    end_cluster(NULL);
    return written > snapshot && written < snapshot + hlc_from_ms(1000);
}

static bool expired_keys_are_not_read(uint64_t seed)
{
    struct place_of_key leader = start_with_key(seed, "SET k 1 PX 900");
    world_run(now.rig.w, 400 * NS_PER_MS);
    assert_true(other_shard_reads(leader, KV_GET, "k", 0));
    world_run(now.rig.w, 300 * NS_PER_MS);
    world_pause(now.rig.c->servers[leader.server].machine, 20 * NS_PER_S); /* so the partition's time stands still */
    world_run(now.rig.w, 210 * NS_PER_MS);
    bool good = !other_shard_reads(leader, KV_GET, "k", 0);
    end_cluster(NULL);
    return good;
}

static void check(bool (*good)(uint64_t seed), const char *planted_bug)
{
    for (uint64_t seed = 1; seed <= 2; seed++) assert_true(good(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught(planted_bug, good, 1));
#endif
}

static void test_lost_lease(void **state) { check(reads_stop_with_the_lease, "shared_read_under_lost_lease"); }
static void test_transfer(void **state) { check(reads_stop_at_a_transfer, "shared_read_under_lost_lease"); }
static void test_successor(void **state) { check(reads_stop_at_a_transfer, "shared_snapshot_unclaimed"); }
static void test_snapshot(void **state) { check(writes_come_after_a_snapshot, "shared_snapshot_unclaimed"); }
static void test_follower(void **state) { check(other_shards_read_a_follower, "shared_read_behind_its_proof"); }
static void test_expiry(void **state) { check(expired_keys_are_not_read, "shared_read_of_expired_key"); }

int main(void)
{
    const struct CMUnitTest counts[] = {
        cmocka_unit_test(test_sql_reads_send_no_messages),
        cmocka_unit_test(test_document_reads_send_no_messages),
        cmocka_unit_test(test_reads_at_a_later_snapshot_send_no_messages),
        cmocka_unit_test(test_redis_reads_send_no_messages),
        cmocka_unit_test(test_readers_write_no_common_memory),
        cmocka_unit_test(test_the_leader_counts_what_others_read),
    };
    const struct CMUnitTest guarantees[] = {
        cmocka_unit_test(test_lost_lease), cmocka_unit_test(test_transfer), cmocka_unit_test(test_successor),
        cmocka_unit_test(test_snapshot),   cmocka_unit_test(test_expiry),   cmocka_unit_test(test_follower),
    };
    return cmocka_run_group_tests(counts, start_wide_node, end_cluster) +
           cmocka_run_group_tests(guarantees, NULL, NULL);
}
