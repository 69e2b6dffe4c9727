/* kafka_test.c - Kafka's producers and a consumer group under faults, while nodes join and the topic's rows are split apart.
 * Then the same producers on a compacted topic, whose every record a continuous view must count. Then transactions.
 * With CAIRN_MUTATIONS, each planted bug must be found.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/catalog/catalog.h"
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/pg_client.h"
#include "sim/workload/topic_transactions.h"
#include "sim/workload/topics.h"

enum { HUNT_SEEDS = 40 };

static struct sim_topics topics;
#ifdef CAIRN_MUTATIONS
static uint64_t seed_count = 20; /* that build is for the full tier */
#else
static uint64_t seed_count = 1;
#endif

static void run_for(struct rig *g, unsigned seconds)
{
    for (unsigned i = 0; i < seconds && topics.finding[0] == 0; i++) world_run(g->w, NS_PER_S);
}

/* So that some commits span several Raft groups. The table of the topics is the newest. */
static void split_all(struct rig *g)
{
    const struct catalog *catalog = cluster_catalog(g->c);
    struct catalog_partition partition;
    struct catalog_at at = {0};
    while (catalog != NULL && catalog_each_of(catalog, catalog->tables[catalog->table_count - 1].id, &at, &partition))
        admin_split_middle(g->c, partition.id);
}

static struct rig start_nodes(uint64_t seed)
{
    const uint32_t faults = 1u << FAULT_KILL | 1u << FAULT_POWER | 1u << FAULT_POWER_ALL | 1u << FAULT_CUT_BOTH |
                            1u << FAULT_CUT_ONE_WAY | 1u << FAULT_ISOLATE | 1u << FAULT_RESET | 1u << FAULT_PAUSE |
                            1u << FAULT_DISK_STALL | 1u << FAULT_SYNC_ERROR | 1u << FAULT_STOP | 1u << FAULT_ADD_NODE |
                            1u << FAULT_FRAME_DROP | 1u << FAULT_FRAME_REPEAT | 1u << FAULT_FRAME_DELAY |
                            1u << FAULT_SPLIT | 1u << FAULT_MERGE;
    struct sim_cluster_options options = {
        .nodes = 3, .shards = 1 + seed % 2, .partitions = 1, .fault_every_ns = 4 * NS_PER_S, .faults = faults};
    struct rig g = {.w = world_new(seed)};
    g.c = sim_cluster_new(g.w, &options);
    world_run(g.w, 5 * NS_PER_S);
    return g;
}

static struct rig start_cluster(uint64_t seed)
{
    struct rig g = start_nodes(seed);
    sim_topics_start(&topics, g.w, g.c, seed);
    return g;
}

static void stop_cluster(struct rig *g)
{
    fflush(stdout);
    topics.stops = true;
    while (topics.clients_left != 0) world_run(g->w, NS_PER_S);
    sim_cluster_free(g->c);
    world_free(g->w);
}

static bool holds(uint64_t seed)
{
    struct rig g = start_cluster(seed);
    for (int round = 0; round < 3; round++) {
        run_for(&g, 4);
        split_all(&g);
    }
    sim_cluster_disturb(g.c, true);
    run_for(&g, 45);
    sim_cluster_heal(g.c);
    topics.stops_producing = true;
    for (int i = 0; i < 120 && !sim_topics_drained(&topics); i++) run_for(&g, 1);
    const char *finding = topics.finding[0] != 0         ? topics.finding
                          : !sim_topics_drained(&topics) ? "the group has not consumed exactly what was acknowledged"
                                                         : sim_cluster_finding(g.c);
    printf("seed %d: %d records in partition 0, %d batches sent again, %d generations. %s\n", (int)seed,
           (int)topics.partitions[0].acknowledged, (int)topics.resent_batches, topics.generation,
           finding != NULL ? finding : "");
    stop_cluster(&g);
    return finding == NULL;
}

static void test_no_gap_loss_or_duplicate_and_one_owner(void **state)
{
    for (uint64_t seed = 1; seed <= seed_count; seed++) {
        assert_true(holds(seed));
        assert_true(topics.partitions[0].acknowledged > 50 && topics.resent_batches > 5 && topics.generation > 1);
    }
}

/* ---- a view of a compacted topic ---- */

#define COUNT_RECORDS "SELECT count(*) FROM read_topic('events') AS t (_offset bigint)"

static struct pg_client viewer;
static int64_t viewed; /* the view's count once only the last records are left; or -1 */

static bool viewer_is_wanted(struct pg_client *pg) { return topics.waits || topics.producers_left == 0; }

static void choose_query(struct pg_client *pg)
{
    if (topics.waits)
        snprintf(pg->request, sizeof pg->request, "CREATE MATERIALIZED VIEW seen WITH (continuous) AS " COUNT_RECORDS);
    else
        snprintf(pg->request, sizeof pg->request, "SELECT * FROM seen WHERE (" COUNT_RECORDS ") = %d",
                 SIM_TOPIC_PARTITIONS);
}

static void on_count(struct pg_client *pg, struct bytes value) { assert_true(bytes_to_i64(value, &viewed)); }
static void on_error(struct pg_client *pg, const char *sqlstate, const char *message) {} /* it asks again */
static void on_success(struct pg_client *pg) { topics.waits = false; }

static void viewer_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    viewer = (struct pg_client){topics.cluster, &topics.rng, 500,      viewer_is_wanted,
                                choose_query,   on_count,    on_error, on_success};
    pg_client_start(&viewer, loops[0]);
}

static bool view_misses_nothing(uint64_t seed)
{
    struct rig g = start_cluster(seed);
    int64_t acknowledged = 0;
    topics.is_compacted = topics.waits = true;
    viewed = -1;
    world_start(world_node_new(g.w, "10.9.0.1"), 1, viewer_main, NULL);
    for (int i = 0; i < 60 && topics.waits; i++) run_for(&g, 1);
    assert_false(topics.waits);
    run_for(&g, 3);
    sim_cluster_disturb(g.c, true);
    run_for(&g, 25);
    sim_cluster_heal(g.c);
    topics.stops_producing = true;
    for (int i = 0; i < 120 && topics.producers_left != 0; i++) run_for(&g, 1);
    for (int i = 0; i < SIM_TOPIC_PARTITIONS; i++) acknowledged += topics.partitions[i].acknowledged;
    for (int i = 0; i < 120 && viewed != acknowledged; i++) run_for(&g, 1);
    const char *finding = sim_cluster_finding(g.c) != NULL ? sim_cluster_finding(g.c) : topics.finding;
    bool is_right = viewed == acknowledged && *finding == 0;
    printf("seed %d: the view has counted %d of %d records. %s\n", (int)seed, (int)viewed, (int)acknowledged, finding);
    stop_cluster(&g);
    return is_right;
}

static void test_compaction_waits_for_a_view(void **state)
{
    for (uint64_t seed = 1; seed <= seed_count; seed++) assert_true(view_misses_nothing(seed));
}

/* ---- transactions ---- */

static struct sim_ledger ledger;

static void run_ledger_for(struct rig *g, unsigned seconds)
{
    for (unsigned i = 0; i < seconds && ledger.finding[0] == 0 && ledger.clients_left != 0; i++)
        world_run(g->w, NS_PER_S);
}

static bool transactions_hold(uint64_t seed)
{
    struct rig g = start_nodes(seed);
    sim_ledger_start(&ledger, g.w, g.c, seed);
    for (int round = 0; round < 3; round++) {
        run_ledger_for(&g, 4);
        split_all(&g);
    }
    sim_cluster_disturb(g.c, true);
    run_ledger_for(&g, 35);
    sim_cluster_heal(g.c);
    ledger.stops_producing = true;
    run_ledger_for(&g, 120);
    const char *finding = ledger.finding[0] != 0     ? ledger.finding
                          : ledger.clients_left != 0 ? "an abandoned transaction still blocks its readers"
                                                     : sim_cluster_finding(g.c);
    printf("seed %d: %u of %u transactions committed, %u late requests. %s\n", (int)seed, ledger.committed,
           ledger.begun, ledger.late_requests, finding != NULL ? finding : "");
    fflush(stdout);
    ledger.stops = true;
    while (ledger.clients_left != 0) world_run(g.w, NS_PER_S);
    sim_cluster_free(g.c);
    world_free(g.w);
    return finding == NULL;
}

static void test_transactions_are_atomic(void **state)
{
    for (uint64_t seed = 1; seed <= seed_count; seed++) {
        assert_true(transactions_hold(seed));
        assert_true(ledger.committed > 5 && ledger.late_requests != 0);
    }
}

#ifdef CAIRN_MUTATIONS
static void test_planted_bugs_of_transactions_are_found(void **state)
{
    static const char *const bugs[] = {"fetch_passes_stable_end",
                                       "overlapping_abort_missed",
                                       "abort_covers_earlier_commits",
                                       "fence_commits_last_partition",
                                       "late_end_counts",
                                       "late_offsets_count",
                                       "fenced_producer_goes_on",
                                       "offsets_pass_their_transaction",
                                       "transaction_never_expires"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        bool found = false;
        printf("planted: %s\n", bugs[i]);
        mutation_set(bugs[i]);
        for (uint64_t seed = 1; seed <= HUNT_SEEDS && !found; seed++) found = !transactions_hold(seed);
        mutation_set(NULL);
        assert_true(found);
    }
}

static void test_planted_bugs_are_found(void **state)
{
    static const char *const bugs[] = {"retried_batch_appended_twice", "topic_head_not_locked",
                                       "generation_begins_without_a_member", "former_member_commits"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        bool found = false;
        printf("planted: %s\n", bugs[i]);
        mutation_set(bugs[i]);
        for (uint64_t seed = 1; seed <= HUNT_SEEDS && !found; seed++) found = !holds(seed);
        mutation_set(NULL);
        assert_true(found);
    }
    mutation_set("compaction_ignores_holds");
    assert_false(view_misses_nothing(1));
    mutation_set(NULL);
}
#endif

/* The optional arguments are the number of seeds, and a pattern for the names of tests. */
int main(int argc, char **argv)
{
    if (argc > 1 && !bytes_to_u64(bytes_str(argv[1]), &seed_count)) return 2;
    if (argc > 2) cmocka_set_test_filter(argv[2]);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_gap_loss_or_duplicate_and_one_owner),
        cmocka_unit_test(test_compaction_waits_for_a_view),
        cmocka_unit_test(test_transactions_are_atomic),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_of_transactions_are_found),
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
