/* kafka_test.c - Kafka's producers and a consumer group under faults, while nodes join and the topic's rows are split apart.
 * With CAIRN_MUTATIONS, each planted bug must be found.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/catalog/catalog.h"
#include "sim/scenario/rig_test_util.h"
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

static bool holds(uint64_t seed)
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
    sim_topics_start(&topics, g.w, g.c, seed);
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
    fflush(stdout);
    topics.stops = true;
    while (topics.clients_left != 0) world_run(g.w, NS_PER_S);
    sim_cluster_free(g.c);
    world_free(g.w);
    return finding == NULL;
}

static void test_no_gap_loss_or_duplicate_and_one_owner(void **state)
{
    for (uint64_t seed = 1; seed <= seed_count; seed++) {
        assert_true(holds(seed));
        assert_true(topics.partitions[0].acknowledged > 50 && topics.resent_batches > 5 && topics.generation > 1);
    }
}

#ifdef CAIRN_MUTATIONS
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
}
#endif

/* The optional argument is the number of seeds. */
int main(int argc, char **argv)
{
    if (argc > 1 && !bytes_to_u64(bytes_str(argv[1]), &seed_count)) return 2;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_gap_loss_or_duplicate_and_one_owner),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
