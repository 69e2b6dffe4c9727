/* follower_cost_test.c - counts what is left for the leader of a database when SQL's clients read through its followers, and the round
 * trips that they make.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/data_node.h"
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/pg_client.h"
#include "sim/world/net.h"

enum { NODES = 3, CLIENTS = 48, PAGES = 300, RUNS = 10, WAY_MS = 10 };
/* What a hundred pages would cost a leader that served all their reads: one request for each, and this many lookups. */
enum { PAGES_READS = 400, PAGES_LOOKUPS = 1000 };

static const char schema[] =
    "CREATE TABLE users (id int PRIMARY KEY, name text UNIQUE, visits int);"
    "CREATE TABLE posts (id int PRIMARY KEY, author int, likes int); CREATE INDEX ON posts (author);"
    "CREATE TABLE tags (post int, tag int, PRIMARY KEY (post, tag));"
    "INSERT INTO users SELECT n, 'user ' || n, 0 FROM generate_series(0, 99) n;"
    "INSERT INTO posts SELECT n, n % 100, 0 FROM generate_series(0, 499) n;"
    "INSERT INTO tags SELECT n / 3, n % 3 FROM generate_series(0, 1499) n; ANALYZE";

#define BY_KEY    "SELECT visits FROM users WHERE id = 7"
#define BY_NAME   "SELECT visits FROM users WHERE name = 'user 8'"
#define BY_AUTHOR "SELECT sum(likes) FROM posts WHERE author = 7"
#define BY_POST   "SELECT count(*) FROM tags WHERE post = 107"
#define ALL_FOUR  BY_KEY "; " BY_NAME "; " BY_AUTHOR "; " BY_POST
#define TRANSFER                                                                            \
    "BEGIN; " BY_NAME "; UPDATE users SET visits = visits + 1 WHERE id = 1; " BY_AUTHOR ";" \
    "UPDATE posts SET likes = likes + 1 WHERE id = 1; COMMIT"

/* The queries that a client sends for one page, up to a NULL. */
enum shape { ONE_STATEMENT, TRANSACTION, REPEATABLE_READ, AUTOCOMMIT, SHAPES };
static const char *const shape_names[SHAPES] = {"one statement", "transaction", "repeatable read", "autocommit"};
static const char *const pages[SHAPES][5] = {
    {"SELECT (" BY_KEY "), (" BY_NAME "), (" BY_AUTHOR "), (" BY_POST ")"},
    {"BEGIN; " ALL_FOUR "; COMMIT"},
    {"BEGIN ISOLATION LEVEL REPEATABLE READ; " ALL_FOUR "; COMMIT"},
    {BY_KEY, BY_NAME, BY_AUTHOR, BY_POST},
};

static struct {
    struct world *world;
    struct sim_cluster *cluster;
    struct sim_node *machine;
    struct rng rng;
    struct pg_client clients[CLIENTS];
    struct {
        const char *const *next; /* of its page; NULL: it has none */
        uint64_t sent_ns;
    } at[CLIENTS];
    const char *const *page;
    unsigned client_count, to_start, finished, write_percent;
    bool has_writer; /* the last client writes all the time, through the leader */
    uint64_t waited_ns;
} now;

static bool is_writer(const struct pg_client *pg) { return now.has_writer && pg == &now.clients[CLIENTS - 1]; }

static bool is_wanted(struct pg_client *pg)
{
    size_t i = (size_t)(pg - now.clients);
    return is_writer(pg) || now.at[i].next != NULL || (now.to_start != 0 && i < now.client_count);
}

static void choose(struct pg_client *pg)
{
    size_t i = (size_t)(pg - now.clients);
    now.at[i].sent_ns = world_now_ns(now.world);
    if (is_writer(pg) || (now.at[i].next == NULL && rng_below(&now.rng, 100) < now.write_percent)) {
        snprintf(pg->request, sizeof pg->request, "UPDATE posts SET likes = likes + 1 WHERE id = %d",
                 2 + (int)rng_below(&now.rng, 498));
        return;
    }
    if (now.at[i].next == NULL) {
        now.to_start--;
        now.at[i].next = now.page;
    }
    snprintf(pg->request, sizeof pg->request, "%s", *now.at[i].next);
}

static void on_row(struct pg_client *pg, struct bytes value) {}

static void on_succeeded(struct pg_client *pg)
{
    size_t i = (size_t)(pg - now.clients);
    if (now.at[i].next == NULL) return;
    now.waited_ns += world_now_ns(now.world) - now.at[i].sent_ns;
    if (*++now.at[i].next != NULL) return;
    now.at[i].next = NULL;
    now.finished++;
}

static void on_error(struct pg_client *pg, const char *sqlstate, const char *message)
{
    printf("%s %s, after: %s\n", sqlstate, message, pg->request);
    fflush(stdout);
    ASSERT(false);
}

static void clients_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    for (size_t i = 0; i < CLIENTS; i++) {
        now.clients[i] = (struct pg_client){now.cluster, &now.rng, 200,      is_wanted,
                                            choose,      on_row,   on_error, on_succeeded};
        pg_client_start(&now.clients[i], loops[0]);
    }
}

static void run(const char *const *page, unsigned clients, unsigned times)
{
    now.page = page;
    now.client_count = clients;
    now.to_start = times;
    now.finished = 0;
    now.waited_ns = 0;
    for (int i = 0; i < 60000 && now.finished < times; i++) world_run(now.world, NS_PER_MS);
    assert_int_equal(now.finished, times);
}

static struct shard *shard_of(unsigned node) { return &now.cluster->servers[node].node->shards[0]; }

static struct replica *database_replica(unsigned node)
{
    struct gate_map map;
    uint32_t table;
    assert_int_equal(data_internal_table_find(shard_of(0)->data, "sql.1", &table), ST_OK);
    gate_map(shard_of(0)->gate, table, &map);
    assert_int_equal(map.partition_count, 1);
    return host_replica(shard_of(node)->hosts[0], map.partitions->partition_id);
}

static unsigned leader(void)
{
    for (unsigned node = 0; node < NODES; node++)
        if (replica_leads(database_replica(node))) return node;
    fail();
    return 0;
}

/* The last client goes to the leader, and the others to the followers in turn. */
static void reconnect(void *ctx)
{
    unsigned first = *(const unsigned *)ctx;
    for (unsigned i = 0; i < CLIENTS; i++) {
        unsigned node = i == CLIENTS - 1 ? first : (first + 1 + i % 2) % NODES;
        now.clients[i].address = sim_cluster_addresses(now.cluster)[node];
        now.clients[i].rest_ms_max = 1;
        if (now.clients[i].stream != NULL) pg_client_disconnect(&now.clients[i]);
    }
}

static void start_cluster(void)
{
    memset(&now, 0, sizeof now);
    now.world = world_new(1);
    now.cluster = sim_cluster_new(now.world,
                                  &(struct sim_cluster_options){.nodes = NODES, .shards = 1, .partitions = 1});
    rng_init(&now.rng, 1);
    world_run(now.world, 5 * NS_PER_S);
    now.machine = world_node_new(now.world, "10.9.0.1");
    world_start(now.machine, 1, clients_main, NULL);
    run((const char *const[]){schema, NULL}, 1, 1);
    world_run(now.world, 15 * NS_PER_S); /* until the leaders are balanced */
    unsigned first = leader();
    world_call(world_loop(now.machine, 0), reconnect, &first);
    world_run(now.world, 250 * NS_PER_MS);
    run((const char *const[]){TRANSFER, NULL}, 2, 4); /* both followers have their permits to write */
    run(pages[AUTOCOMMIT], CLIENTS - 1, 2 * CLIENTS); /* all are connected, and all rows in memory */
    assert_int_equal(leader(), first);
}

/* ---- counting ---- */

/* For a hundred pages. */
struct cost {
    uint64_t requests;  /* reads and proofs that the leader has answered */
    uint64_t reads;     /* of these, those that touch rows */
    uint64_t lookups;   /* of keys and ranges in its row cache, also for writes */
    uint64_t all_reads; /* at any replica */
};

struct measures {
    struct cost pages[SHAPES][2];          /* without writes, and with a tenth */
    uint64_t point[2], page[2], writes[2]; /* tenths of round trips, without and beside a writer */
};
static struct measures measured;

static struct cost cost_so_far(unsigned leader_node)
{
    struct host *host = shard_of(leader_node)->hosts[0];
    struct rows_stats rows;
    rows_stats(host->rows, &rows);
    struct cost cost = {.requests = host->stats.reads_lease + host->stats.reads_index - host->stats.lock_requests,
                        .lookups = rows.hits + rows.misses + rows.scan_hits + rows.scan_misses};
    for (unsigned node = 0; node < NODES; node++) {
        struct data_stats stats;
        data_stats(shard_of(node)->data, &stats);
        cost.reads += stats.reads - stats.follower_reads;
        cost.all_reads += stats.reads;
    }
    return cost;
}

static struct cost cost_of(enum shape shape, unsigned write_percent)
{
    unsigned node = leader();
    struct cost from = cost_so_far(node);
    now.write_percent = write_percent;
    run(pages[shape], CLIENTS - 1, PAGES);
    now.write_percent = 0;
    struct cost to = cost_so_far(node);
    assert_int_equal(leader(), node);
    return (struct cost){(to.requests - from.requests) * 100 / PAGES, (to.reads - from.reads) * 100 / PAGES,
                         (to.lookups - from.lookups) * 100 / PAGES, (to.all_reads - from.all_reads) * 100 / PAGES};
}

static uint64_t tenths_of_round_trips(const char *query)
{
    run((const char *const[]){query, NULL}, 1, RUNS);
    return now.waited_ns * 10 / RUNS / (2 * NS_PER_MS * WAY_MS);
}

static void measure(struct measures *out)
{
    start_cluster();
    /* Only a busy node has several statements in one loop iteration. */
    struct sim_cpu_options *cpu = world_cpu_options(now.world), idle = *cpu;
    cpu->callback_ns_min = 10000;
    cpu->callback_ns_max = 30000;
    for (enum shape shape = 0; shape < SHAPES; shape++)
        for (unsigned writes = 0; writes < 2; writes++) out->pages[shape][writes] = cost_of(shape, 10 * writes);
    *cpu = idle;
    for (size_t i = 1; i < CLIENTS - 1; i++) now.clients[i].rest_ms_max = 1000;
    /* The first client's node is far from the others, so a busy leader commits without it, and keeps its entries back. */
    unsigned far = (leader() + 1) % NODES;
    for (unsigned i = 1; i < NODES; i++)
        net_set_distance(now.cluster->servers[far].machine, now.cluster->servers[(far + i) % NODES].machine,
                         WAY_MS * NS_PER_MS);
    for (unsigned writer = 0; writer < 2; writer++) {
        now.has_writer = writer;
        out->point[writer] = tenths_of_round_trips(BY_KEY);
        out->page[writer] = tenths_of_round_trips(pages[ONE_STATEMENT][0]);
        out->writes[writer] = tenths_of_round_trips(TRANSFER);
    }
    sim_cluster_free(now.cluster);
    world_free(now.world);
}

static int measure_and_print(void **state)
{
    measure(&measured);
    for (enum shape shape = 0; shape < SHAPES; shape++)
        for (unsigned writes = 0; writes < 2; writes++) {
            const struct cost *cost = &measured.pages[shape][writes];
            printf("100 pages, %s, %u %% writes: %d requests, %d reads, %d lookups\n", shape_names[shape], 10 * writes,
                   (int)cost->requests, (int)cost->reads, (int)cost->lookups);
        }
    for (unsigned i = 0; i < 2; i++)
        printf("tenths of round trips, %u writers: point read %d, page %d, writing %d\n", i, (int)measured.point[i],
               (int)measured.page[i], (int)measured.writes[i]);
    return 0;
}

static void test_the_leader_is_left_little_of_a_page(void **state)
{
    for (enum shape shape = 0; shape < SHAPES; shape++)
        for (unsigned writes = 0; writes < 2; writes++) {
            const struct cost *cost = &measured.pages[shape][writes];
            assert_true(cost->all_reads >= PAGES_READS - 10);
            assert_in_range(cost->reads, 0, PAGES_READS / 5);
            assert_in_range(cost->requests, 0, PAGES_READS * (shape == AUTOCOMMIT ? 6 : 3) / 10);
            assert_in_range(cost->lookups, 0, PAGES_LOOKUPS / (writes ? 2 : 10));
        }
}

/* Through the leader alone, a point read makes one, and the transfer seven. */
static void test_no_client_makes_more_round_trips(void **state)
{
    for (unsigned writer = 0; writer < 2; writer++) {
        assert_in_range(measured.point[writer], 10, 11);
        assert_in_range(measured.writes[writer], 10, 72);
    }
}

static void test_a_statement_makes_one_round_trip(void **state)
{
    for (unsigned writer = 0; writer < 2; writer++) assert_in_range(measured.page[writer], 10, 13);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_leader_is_left_little_of_a_page),
        cmocka_unit_test(test_no_client_makes_more_round_trips),
        cmocka_unit_test(test_a_statement_makes_one_round_trip),
    };
    return cmocka_run_group_tests(tests, measure_and_print, NULL);
}
