/* cql_test.c - CQL under faults: a read at ONE sees every write at ALL, also on the last node that lives, and writes that race
 * end as their timestamps say, also in a materialized view. With CAIRN_MUTATIONS, each planted bug must be found.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdarg.h>

#include "base/tier_test_util.h"
#include "model/catalog/catalog.h"
#include "sim/scenario/rig_test_util.h"
#include "sim/world/net.h"
#include "wire/cql/cql_frame.h"

enum { NODES = 3, CLIENTS = 4, QUORUM = 4, HUNT_SEEDS = 40, NO_ROW = -1 };
#define PATIENCE_NS (8 * NS_PER_S)

/* One request at a time. A failed one ends the connection. */
struct client {
    struct env_stream *stream;
    unsigned node, level;
    char text[400], error[200];
    bool waiting, greeted, ok;
    uint64_t sent_ns;
    int rows, first; /* of a result with one column of integers */
    uint8_t input[2048];
    size_t input_bytes;
};

static struct {
    struct rig rig;
    struct sim_node *machine;
    struct rng rng;
    struct client clients[CLIENTS];
    int written, acknowledged; /* values at ALL */
    unsigned checks;
    char finding[700];
} run;

static uint64_t seed_count;

static uint64_t now_ns(void) { return world_now_ns(run.rig.w); }
static unsigned any_node(void) { return (unsigned)rng_below(&run.rng, NODES); }

#define FIND(...) (run.finding[0] == 0 ? snprintf(run.finding, sizeof run.finding, __VA_ARGS__) : 0)

/* ---- clients ---- */

static void disconnect(struct client *client)
{
    if (client->stream != NULL) env_stream_close(client->stream);
    client->stream = NULL;
    client->greeted = client->waiting = false;
}

static void send_next_frame(struct client *client)
{
    struct buf frame = {0};
    cql_frame_begin(&frame, 0, client->greeted ? OPCODE_QUERY : OPCODE_STARTUP);
    frame.p[0] = CQL_PROTOCOL;
    if (client->greeted) cql_put_value(bytes_str(client->text), &frame);
    buf_put_be16(&frame, client->greeted ? (uint16_t)client->level : 0); /* or the number of options */
    if (client->greeted) buf_put_u8(&frame, 0);
    cql_frame_end(&frame);
    client->input_bytes = 0;
    env_stream_write(client->stream, buf_view(&frame));
    buf_deinit(&frame);
}

static void read_result(struct client *client)
{
    struct reader in = reader_of(bytes_of(client->input + CQL_HEADER_BYTES, client->input_bytes - CQL_HEADER_BYTES));
    client->ok = true;
    client->waiting = false;
    if (reader_be32(&in) != RESULT_ROWS) return;
    reader_bytes(&in, 8);                                            /* the flags and the number of columns */
    for (int i = 0; i < 3; i++) reader_bytes(&in, reader_be16(&in)); /* the keyspace, the table and the column */
    reader_be16(&in);                                                /* its type */
    client->rows = (int)reader_be32(&in);
    client->first = client->rows > 0 && reader_be32(&in) == 4 ? (int)reader_be32(&in) : NO_ROW;
    ASSERT(!in.failed);
}

static void on_data(struct env_stream *stream, void *ctx, struct bytes data)
{
    struct client *client = ctx;
    ASSERT(client->input_bytes + data.n <= sizeof client->input);
    memcpy(client->input + client->input_bytes, data.p, data.n);
    client->input_bytes += data.n;
    if (client->input_bytes < CQL_HEADER_BYTES || client->input_bytes < CQL_HEADER_BYTES + get_be32(client->input + 5))
        return;
    if (client->input[4] == OPCODE_ERROR) {
        const uint8_t *message = client->input + CQL_HEADER_BYTES + 4;
        snprintf(client->error, sizeof client->error, "%.*s", get_be16(message), (const char *)message + 2);
        disconnect(client);
    } else if (client->greeted) {
        read_result(client);
    } else {
        client->greeted = true;
        send_next_frame(client);
    }
}

static void on_closed(struct env_stream *stream, void *ctx, enum status st, const char *text) { disconnect(ctx); }

static void on_connected(struct env_stream *stream, void *ctx, enum status st)
{
    if (st != ST_OK) disconnect(ctx);
}

static void send_to(struct client *client, unsigned node)
{
    static const struct env_stream_events events = {.data = on_data, .closed = on_closed};
    world_enter(run.machine);
    if (node != client->node || client->waiting) disconnect(client);
    if (client->stream == NULL)
        client->stream = env_connect(world_loop(run.machine, 0), sim_cluster_addresses(run.rig.c)[node], &events,
                                     client, on_connected);
    client->node = node;
    client->waiting = true;
    client->ok = false;
    client->sent_ns = now_ns();
    send_next_frame(client);
    world_leave(run.rig.w);
}

static __attribute__((format(printf, 3, 4))) struct client *prepare(size_t which, unsigned level, const char *format,
                                                                    ...)
{
    struct client *client = &run.clients[which];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(client->text, sizeof client->text, format, arguments);
    va_end(arguments);
    client->level = level;
    client->ok = false;
    return client;
}

static bool is_idle(const struct client *client)
{
    return !client->waiting || now_ns() > client->sent_ns + PATIENCE_NS;
}

/* Repeats the clients' requests, side by side, until each has succeeded. `node` is NODES for any. */
static bool complete(struct client *clients, size_t count, unsigned node)
{
    uint64_t until_ns = now_ns() + 120 * NS_PER_S, next_ns[CLIENTS];
    for (size_t i = 0; i < count; i++) next_ns[i] = now_ns() + (count > 1 ? rng_below(&run.rng, 8 * NS_PER_MS) : 0);
    while (now_ns() < until_ns && run.finding[0] == 0) {
        size_t done = 0;
        for (size_t i = 0; i < count; i++) {
            done += clients[i].ok;
            if (clients[i].ok || !is_idle(&clients[i]) || now_ns() < next_ns[i]) continue;
            send_to(&clients[i], node < NODES ? node : any_node());
            next_ns[i] = now_ns() + 20 * NS_PER_MS;
        }
        if (done == count) return true;
        world_run(run.rig.w, NS_PER_MS / 4);
    }
    FIND("no answer to %s. The last error: %s", clients->text, clients->error);
    return false;
}

/* ---- levels ---- */

/* An abandoned write may still commit, so the value is also the timestamp. */
static struct client *prepare_write(void)
{
    int value = ++run.written;
    return prepare(0, CONSISTENCY_ALL, "UPDATE k.cells USING TIMESTAMP %d SET v = %d WHERE p = 0 AND c = 0", value,
                   value);
}

static void write_at_all(void)
{
    if (complete(prepare_write(), 1, NODES)) run.acknowledged = run.written;
}

static void read_at_one(unsigned node)
{
    struct client *reader = prepare(1, CONSISTENCY_ONE, "SELECT v FROM k.cells WHERE p = 0");
    if (complete(reader, 1, node) && reader->first != run.acknowledged)
        FIND("node %u gives %d after %d was written at ALL", node, reader->first, run.acknowledged);
    prepare(1, CONSISTENCY_ONE, "SELECT c FROM k.cells WHERE v = %d", run.acknowledged);
    if (complete(reader, 1, node) && reader->rows == 0) FIND("the index of node %u lacks a write at ALL", node);
    run.checks++;
}

static void recover(void)
{
    sim_cluster_heal(run.rig.c);
    world_run(run.rig.w, 8 * NS_PER_S);
}

/* The survivor stops hearing the others ever later in a write, until one succeeds. So it knows only what that has waited for. */
static void write_while_cut_off(unsigned survivor)
{
    struct sim_server *servers = run.rig.c->servers;
    unsigned writer = (survivor + 1) % NODES, other = (survivor + 2) % NODES;
    for (unsigned from = 0; from < NODES; from++)
        for (unsigned to = 0; to < NODES; to++)
            if (to != from) net_slow(servers[from].machine, servers[to].machine, 10 * NS_PER_MS, 0);
    for (uint64_t after_ns = 0; after_ns < NS_PER_S; after_ns += 10 * NS_PER_MS) {
        net_heal_all(run.rig.w);
        complete(prepare_write(), 1, writer);
        send_to(prepare_write(), writer);
        world_run(run.rig.w, after_ns);
        net_cut(servers[writer].machine, servers[survivor].machine);
        net_cut(servers[other].machine, servers[survivor].machine);
        world_run(run.rig.w, 200 * NS_PER_MS);
        run.acknowledged = run.written;
        if (run.clients[0].ok) return;
    }
    FIND("no write at ALL has succeeded");
}

static void read_on_survivor(unsigned survivor)
{
    write_while_cut_off(survivor);
    for (unsigned node = 0; node < NODES; node++)
        if (node != survivor) server_crash(&run.rig.c->servers[node], SIM_KILL);
    read_at_one(survivor);
    recover();
}

/* The metadata partition may have a leader before the rows' has. */
static void read_during_restart(void)
{
    write_at_all();
    for (unsigned node = 0; node < NODES; node++) {
        server_crash(&run.rig.c->servers[node], SIM_KILL);
        server_restart_later(&run.rig.c->servers[node], NS_PER_MS);
    }
    struct client *readers = run.clients;
    for (uint64_t until_ns = now_ns() + 4 * NS_PER_S; now_ns() < until_ns; world_run(run.rig.w, 20 * NS_PER_MS)) {
        for (unsigned node = 0; node < NODES; node++) {
            if (readers[node].ok && now_ns() - readers[node].sent_ns <= 20 * NS_PER_MS &&
                strncmp(readers[node].text, "SELECT v", 8) == 0 && readers[node].first != run.acknowledged)
                FIND("node %u gives %d after a restart, not %d", node, readers[node].first, run.acknowledged);
            send_to(prepare(node, CONSISTENCY_ONE, "SELECT v FROM k.cells WHERE p = 0"), node);
        }
    }
    world_enter(run.machine);
    for (unsigned node = 0; node < NODES; node++) disconnect(&readers[node]);
    world_leave(run.rig.w);
    recover();
}

/* ---- timestamps ---- */

/* In whatever order these commit, and however often, one row is left. */
static void race_in_partition(int p)
{
    static const char update[] = "UPDATE k.cells USING TIMESTAMP";
    prepare(0, QUORUM, "%s 10 SET v = -10 WHERE p = %d AND c IN (1, 2)", update, p);
    prepare(1, QUORUM, "%s 20 SET v = -20 WHERE p = %d AND c = 3", update, p);
    prepare(2, QUORUM, "DELETE FROM k.cells USING TIMESTAMP 20 WHERE p = %d AND c > 1", p);
    prepare(3, QUORUM, "%s 15 SET v = -15 WHERE p = %d AND c IN (1, 4)", update, p);
    if (!complete(run.clients, CLIENTS, NODES)) return;
    static const char *const tables[] = {"cells", "ordered"};
    for (size_t i = 0; i < ARRAY_COUNT(tables); i++) {
        struct client *reader = prepare(0, QUORUM, "SELECT v FROM k.%s WHERE p = %d", tables[i], p);
        if (complete(reader, 1, NODES) && (reader->rows != 1 || reader->first != -15))
            FIND("partition %d of %s has %d rows, the first with %d", p, tables[i], reader->rows, reader->first);
    }
    run.checks++;
}

/* ---- a run ---- */

static void do_nothing(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count) {}

static void define_schema(void)
{
    static const char *const schema[] = {
        "CREATE KEYSPACE IF NOT EXISTS k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
        "CREATE TABLE IF NOT EXISTS k.cells (p int, c int, v int, PRIMARY KEY (p, c))",
        "CREATE INDEX IF NOT EXISTS by_v ON k.cells (v)",
        ("CREATE MATERIALIZED VIEW IF NOT EXISTS k.ordered AS SELECT * FROM k.cells "
         "WHERE v IS NOT NULL AND c IS NOT NULL PRIMARY KEY (p, v, c)")};
    for (size_t i = 0; i < ARRAY_COUNT(schema); i++) complete(prepare(0, QUORUM, "%s", schema[i]), 1, 0);
}

/* So that definitions, rows and index entries lie apart. */
static void split_database(void)
{
    for (int round = 0; round < 4; round++) {
        const struct catalog *catalog = cluster_catalog(run.rig.c);
        struct catalog_partition partition;
        struct catalog_at at = {0};
        uint64_t last = 0;
        while (catalog_each_of(catalog, catalog->tables[catalog->table_count - 1].id, &at, &partition))
            if (last == 0 || round % 2 == 0) last = partition.id;
        admin_split_middle(run.rig.c, last);
        world_run(run.rig.w, 2 * NS_PER_S);
    }
}

static bool holds(uint64_t seed)
{
    const uint32_t faults = 1u << FAULT_KILL | 1u << FAULT_CUT_BOTH | 1u << FAULT_ISOLATE | 1u << FAULT_RESET |
                            1u << FAULT_PAUSE | 1u << FAULT_FRAME_DROP | 1u << FAULT_FRAME_DELAY | 1u << FAULT_SPLIT |
                            1u << FAULT_MERGE;
    struct sim_cluster_options options = {.nodes = NODES,
                                          .shards = 1 + seed % 2,
                                          .partitions = 1,
                                          .fault_every_ns = 2 * NS_PER_S,
                                          .faults = faults,
                                          .replace_after_ns = 3600 * NS_PER_S};
    memset(&run, 0, sizeof run);
    run.rig.w = world_new(seed);
    run.rig.c = sim_cluster_new(run.rig.w, &options);
    run.machine = world_node_new(run.rig.w, "10.9.0.1");
    rng_init(&run.rng, seed);
    world_start(run.machine, 1, do_nothing, NULL);
    world_run(run.rig.w, 5 * NS_PER_S);
    define_schema();
    read_on_survivor(1 + (unsigned)seed % 2); /* it has not read the definitions yet */
    int p = 1;
    while (p < 20) race_in_partition(p++);
    split_database();
    for (unsigned node = 0; node < NODES; node++) read_on_survivor(node);
    read_during_restart();
    sim_cluster_disturb(run.rig.c, true);
    for (uint64_t until_ns = now_ns() + 20 * NS_PER_S; now_ns() < until_ns && run.finding[0] == 0;) {
        write_at_all();
        world_run(run.rig.w, rng_below(&run.rng, 300 * NS_PER_MS));
        read_at_one(NODES);
        race_in_partition(p++);
    }
    if (sim_cluster_finding(run.rig.c) != NULL) FIND("%s", sim_cluster_finding(run.rig.c));
    printf("seed %d: %u checks. %s\n", (int)seed, run.checks, run.finding);
    fflush(stdout);
    sim_cluster_free(run.rig.c);
    world_free(run.rig.w);
    return run.finding[0] == 0;
}

static void test_levels_and_timestamps_hold(void **state)
{
    for (uint64_t seed = 1; seed <= seed_count; seed++) assert_true(holds(seed));
}

#ifdef CAIRN_MUTATIONS
static void test_planted_bugs_are_found(void **state)
{
    static const char *const bugs[] = {"all_replicas_only_on_disk", "restarted_replica_answers_early",
                                       "cql_last_arrival_wins", "cql_writer_passes_range_deletion",
                                       "cql_view_keeps_former_row"};
    int missed = 0;
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        bool found = false;
        printf("planted: %s\n", bugs[i]);
        mutation_set(bugs[i]);
        for (uint64_t seed = 1; seed <= HUNT_SEEDS && !found; seed++) found = !holds(seed);
        mutation_set(NULL);
        missed += !found;
    }
    assert_int_equal(missed, 0);
}
#endif

/* The optional argument is the number of seeds. */
int main(int argc, char **argv)
{
    seed_count = by_tier(1, 2);
    if (argc > 1 && !bytes_to_u64(bytes_str(argv[1]), &seed_count)) return 2;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_levels_and_timestamps_hold),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
