/* growth_test.c - SQL transactions on a table group cost the busiest node less as nodes are added.
 * test-sanitizer: no, as it would take a minute or more
 * test-tier: ci
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each node has the client of one shop. A transaction reads and writes three tables of its shop, and one in ten also writes a row
 * of another shop. Once leaders have gone to their clients, the test counts each node's messages to other nodes and the syncs of
 * its log, with all that the node does in the background. `growth_test NODES …` prints the table for other sizes. */
#include <stdlib.h>

#include "sim/scenario/rig_test_util.h"
#include "sim/workload/pg_client.h"

enum { NODES_MAX = 96, WARM_UP_S = 35, MEASURED_S = 5 };

static struct {
    struct world *world;
    struct sim_cluster *cluster;
    struct rng rng;
    struct pg_client clients[NODES_MAX];
    unsigned nodes;
    const char *statement; /* for the first client, once; NULL: all clients sell */
    bool is_sent;
    uint64_t succeeded, failed;
} now;

static bool is_wanted(struct pg_client *pg) { return now.statement == NULL || (pg == now.clients && !now.is_sent); }

static void choose(struct pg_client *pg)
{
    unsigned shop = (unsigned)(pg - now.clients);
    unsigned supplier = rng_chance(&now.rng, 10) ? (unsigned)rng_below(&now.rng, now.nodes) : shop;
    now.is_sent = true;
    if (now.statement != NULL) snprintf(pg->request, sizeof pg->request, "%s", now.statement);
    else
        snprintf(
            pg->request, sizeof pg->request,
            "BEGIN; SELECT sum(quantity) FROM stock WHERE shop = %u; UPDATE shop SET sold = sold + 1 WHERE id = %u;"
            "UPDATE stock SET quantity = quantity - 1 WHERE shop = %u AND item = %u; INSERT INTO sale VALUES (%u); COMMIT",
            shop, shop, supplier, (unsigned)rng_below(&now.rng, 4), shop);
}

static void on_row(struct pg_client *pg, struct bytes value)
{
    bool is_of_sale = strncmp(pg->request, "BEGIN", 5) == 0; /* one may still be under way */
    if (!is_of_sale) fail_msg("%.*s", (int)value.n, (const char *)value.p);
}

static void on_succeeded(struct pg_client *pg) { now.succeeded++; }

static void on_error(struct pg_client *pg, const char *sqlstate, const char *message)
{
    printf("%s %s, after: %s\n", sqlstate, message, pg->request);
    now.failed++;
}

static void clients_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    for (size_t i = 0; i < now.nodes; i++) {
        now.clients[i] = (struct pg_client){now.cluster, &now.rng, 150,      is_wanted,
                                            choose,      on_row,   on_error, on_succeeded};
        now.clients[i].address = sim_cluster_addresses(now.cluster)[i];
        pg_client_start(&now.clients[i], loops[0]);
    }
}

static void run(const char *statement)
{
    now.statement = statement;
    now.is_sent = true;
    world_run(now.world, NS_PER_S / 2); /* what is under way ends */
    now.is_sent = false;
    now.succeeded = 0;
    for (int i = 0; i < 600 && now.succeeded == 0; i++) world_run(now.world, 100 * NS_PER_MS);
    assert_int_equal(now.succeeded, 1);
}

struct cost {
    double messages, syncs;
};

static struct cost cost_so_far(unsigned node)
{
    struct shard *shard = &now.cluster->servers[node].node->shards[0];
    struct mesh_peer_stats peer;
    struct log_stats log;
    log_stats(shard->hosts[0]->log, &log);
    struct cost cost = {.syncs = (double)log.batches};
    for (size_t at = 0; mesh_each_peer(shard->mesh, &at, &peer);) cost.messages += (double)peer.sent_frames;
    return cost;
}

static void load(void)
{
    char text[600];
    snprintf(text, sizeof text,
             "CREATE TABLE shop (id int PRIMARY KEY, sold int) WITH (partitioning = 'group', partitions = %u); COMMIT;"
             "CREATE TABLE stock (shop int, item int, quantity int, PRIMARY KEY (shop, item)) "
             "  WITH (key = 'shop', colocate_with = 'shop');"
             "CREATE TABLE sale (shop int) WITH (key = 'shop', colocate_with = 'shop'); COMMIT;"
             "INSERT INTO shop SELECT generate_series(0, %u), 0;"
             "INSERT INTO stock SELECT id, item, 0 FROM shop, generate_series(0, 3) item",
             8 * now.nodes, now.nodes - 1);
    now.statement = "";
    now.is_sent = true;
    world_start(world_node_new(now.world, "10.9.0.1"), 1, clients_main, NULL);
    run(text);
}

/* The busiest node's, for each transaction of the cluster. */
static struct cost measure(unsigned nodes)
{
    struct cost before[NODES_MAX], most = {0};
    ASSERT(nodes >= 3 && nodes <= NODES_MAX);
    now.world = world_new(1);
    now.nodes = nodes;
    now.cluster = sim_cluster_new(now.world,
                                  &(struct sim_cluster_options){.nodes = nodes, .shards = 1, .partitions = 1});
    rng_init(&now.rng, 1);
    world_run(now.world, 10 * NS_PER_S);
    load();
    now.statement = NULL;
    world_run(now.world, WARM_UP_S * NS_PER_S);
    now.succeeded = 0;
    for (unsigned i = 0; i < nodes; i++) before[i] = cost_so_far(i);
    world_run(now.world, MEASURED_S * NS_PER_S);
    for (unsigned i = 0; i < nodes; i++) {
        most.messages = MAX(most.messages, (cost_so_far(i).messages - before[i].messages) / (double)now.succeeded);
        most.syncs = MAX(most.syncs, (cost_so_far(i).syncs - before[i].syncs) / (double)now.succeeded);
    }
    printf("| %u | %u | %.2f | %.3f |\n", nodes, (unsigned)(now.succeeded / MEASURED_S), most.messages, most.syncs);
    fflush(stdout);
    run("SELECT 'the tables disagree' WHERE (SELECT sum(sold) FROM shop) <> (SELECT count(*) FROM sale) "
        "OR (SELECT -sum(quantity) FROM stock) <> (SELECT count(*) FROM sale)");
    assert_int_equal(now.failed, 0);
    sim_cluster_free(now.cluster);
    world_free(now.world);
    return most;
}

/* With few nodes, the busiest one's cost depends much on where the shops happen to lie. Twenty leave a clear margin. */
static void test_the_busiest_node_does_less_for_a_transaction(void **state)
{
    struct cost few = measure(3), many = measure(20);
    assert_true(many.messages < few.messages * 0.55);
    assert_true(many.syncs < few.syncs * 0.55);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_busiest_node_does_less_for_a_transaction)};
    if (argc == 1) return cmocka_run_group_tests(tests, NULL, NULL);
    printf("| Nodes | Transactions a second | Messages | Syncs |\n");
    for (int i = 1; i < argc; i++) measure((unsigned)strtoul(argv[i], NULL, 10));
    return 0;
}
