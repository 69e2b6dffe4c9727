/* models_test.c - MongoDB, CQL and DynamoDB under faults and one wrong clock: indexes equal their rows, and nothing expires
 * early. In the end everything expires, and no row or index entry may be left. With CAIRN_MUTATIONS, each planted bug must be
 * found.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/tier_test_util.h"
#include "data/clock.h"
#include "document/collection.h"
#include "env/clock_guard.h"
#include "model/catalog/catalog.h"
#include "sim/scenario/data_test_util.h"
#include "sim/workload/models.h"
#include "sql/catalog/schema.h"

enum { NODES = 3, DAY_MS = 24 * 3600 * 1000, HUNT_SEEDS = 120 };

enum clock_fault {
    CLOCK_AHEAD,        /* each node's in turn, among other faults */
    CLOCK_BEHIND_ALONE, /* while a third node is down, so that nobody can outvote it */
    CLOCK_CREEPS,       /* ahead, by steps that are too small to be distrusted */
    CLOCK_CREEPS_BACK,  /* by such steps, while a third node is down */
    CLOCK_FAULT_COUNT
};

static struct sim_models models;
static size_t keys_left;
static uint64_t seed_count;

static void run_for(struct rig *g, unsigned seconds)
{
    for (unsigned i = 0; i < seconds && models.finding[0] == 0; i++) world_run(g->w, NS_PER_S);
}

static void set_clock(struct rig *g, unsigned node, int64_t error_ms)
{
    struct sim_node *machine = g->c->servers[node].machine;
    world_clock_jump(machine, error_ms - world_clock_error_ms(machine));
}

/* So that rows and index entries lie apart, and several nodes sweep. */
static void split_internal_tables(struct rig *g)
{
    const struct catalog *catalog = cluster_catalog(g->c);
    struct catalog_partition partition;
    for (size_t i = catalog->table_count - 2; i < catalog->table_count; i++)
        if (catalog_each_of(catalog, catalog->tables[i].id, &(struct catalog_at){0}, &partition))
            admin_split_middle(g->c, partition.id);
}

static void stop_third_node(struct rig *g, unsigned wrong)
{
    struct sim_server *third = &g->c->servers[(wrong + 1) % NODES];
    server_crash(third, SIM_KILL);
    server_restart_later(third, 25 * NS_PER_S);
    run_for(g, 5);
}

static void creep(struct rig *g, unsigned node, int64_t step_ms)
{
    for (int64_t step = 1; step <= 200 && models.finding[0] == 0; step++) {
        set_clock(g, node, step_ms * step);
        world_run(g->w, step <= 3 && step_ms > 0 ? 4 * NS_PER_S : 100 * NS_PER_MS);
    }
}

static uint64_t guarded_ms;

static void read_guarded_clock(struct actor *a)
{
    guarded_ms = data_wall_ms(a->data);
    data_session_close(a->s);
    a->s = NULL;
}

/* Timestamps follow this time, and so does SQL's now(), by which the views of CQL tables hide rows. */
static void check_guarded_clock(struct rig *g, unsigned wrong)
{
    struct actor first = {0}, second = {0};
    actor_run(g, wrong, &first, read_guarded_clock);
    uint64_t wrong_ms = guarded_ms;
    actor_run(g, (wrong + 2) % NODES, &second, read_guarded_clock);
    int64_t error_ms = (int64_t)(wrong_ms - guarded_ms);
    if ((error_ms > 2 * CLOCK_BOUND_MS || error_ms < -2 * CLOCK_BOUND_MS) && models.finding[0] == 0)
        snprintf(models.finding, sizeof models.finding, "a guarded clock is %d ms off", (int)error_ms);
}

static void disturb(struct rig *g, enum clock_fault fault, unsigned wrong)
{
    if (fault == CLOCK_AHEAD) {
        sim_cluster_disturb(g->c, true);
        for (unsigned node = 0; node < NODES; node++) {
            set_clock(g, node, DAY_MS);
            run_for(g, 12);
            set_clock(g, node, 0);
        }
    } else if (fault == CLOCK_BEHIND_ALONE) {
        stop_third_node(g, wrong);
        set_clock(g, wrong, -DAY_MS);
        run_for(g, 17);
        check_guarded_clock(g, wrong);
        run_for(g, 8);
    } else if (fault == CLOCK_CREEPS_BACK) {
        models.slack_s = 25; /* the time of what it leads stands still, for keys too, until the third node is back */
        stop_third_node(g, wrong);
        creep(g, wrong, -300);
        run_for(g, 5);
    } else {
        /* Until the node is fenced, what it leads may expire early by its clock's lead. */
        creep(g, wrong, 300);
        check_guarded_clock(g, wrong);
        run_for(g, 5);
    }
}

static void count_keys_in(struct actor *a, uint32_t table, struct data_range range)
{
    struct data_cursor *cursor = data_scan(a->s, table, range, DATA_KEYS_ONLY, 0);
    const struct data_row *rows;
    for (size_t count = 1; count != 0; keys_left += count) {
        if (data_next(cursor, &rows, &count, &a->err) == ST_OK) continue;
        keys_left++; /* not known to be empty */
        break;
    }
    data_cursor_close(cursor);
}

static void count_keys(struct actor *a)
{
    uint8_t first_storage_id[4];
    uint32_t documents, database;
    put_be32(first_storage_id, OID_FIRST_USER);
    OK(data_internal_table_find(a->data, DOCUMENT_TABLE, &documents));
    OK(data_internal_table_find(a->data, "sql.1", &database));
    keys_left = 0;
    count_keys_in(a, documents, (struct data_range){BYTES_LIT("i"), BYTES_LIT("j")});
    count_keys_in(a, database, (struct data_range){.lo = bytes_of(first_storage_id, sizeof first_storage_id)});
    data_session_close(a->s);
    a->s = NULL;
}

static void let_everything_expire(struct rig *g)
{
    struct actor counter = {0};
    for (unsigned node = 0; node < NODES; node++) set_clock(g, node, 2 * MODEL_TTL_S_MAX * INT64_C(1000));
    keys_left = 1;
    for (int round = 0; round < 6 && keys_left != 0; round++) {
        run_for(g, 15);
        actor_run(g, 0, &counter, count_keys);
    }
    if (keys_left != 0)
        snprintf(models.finding, sizeof models.finding, "%zu rows or index entries are left", keys_left);
}

static bool holds(uint64_t seed)
{
    const uint32_t faults = 1u << FAULT_KILL | 1u << FAULT_CUT_BOTH | 1u << FAULT_ISOLATE | 1u << FAULT_RESET |
                            1u << FAULT_PAUSE | 1u << FAULT_STOP | 1u << FAULT_FRAME_DROP | 1u << FAULT_FRAME_DELAY |
                            1u << FAULT_SPLIT | 1u << FAULT_MERGE;
    struct sim_cluster_options options = {
        .nodes = NODES, .shards = 1 + seed % 2, .partitions = 1, .fault_every_ns = 4 * NS_PER_S, .faults = faults};
    struct rig g = {.w = world_new(seed)};
    g.c = sim_cluster_new(g.w, &options);
    for (unsigned node = 0; node < NODES; node++) set_clock(&g, node, 0);
    world_run(g.w, 5 * NS_PER_S);
    sim_models_start(&models, g.w, g.c, seed);
    for (int i = 0; i < 60 && !sim_models_defined(&models); i++) run_for(&g, 1);
    assert_true(sim_models_defined(&models));
    run_for(&g, 3);
    split_internal_tables(&g);
    disturb(&g, (enum clock_fault)(seed % CLOCK_FAULT_COUNT), seed / CLOCK_FAULT_COUNT % NODES);
    models.stopping = true;
    sim_cluster_heal(g.c);
    run_for(&g, 10);
    if (models.finding[0] == 0) let_everything_expire(&g);
    if (sim_cluster_finding(g.c) != NULL)
        snprintf(models.finding, sizeof models.finding, "%s", sim_cluster_finding(g.c));
    printf("seed %d: %d, %d and %d checks. %s\n", (int)seed, (int)models.checks[MODEL_MONGO],
           (int)models.checks[MODEL_CQL], (int)models.checks[MODEL_DYNAMO], models.finding);
    fflush(stdout);
    sim_cluster_free(g.c);
    world_free(g.w);
    return models.finding[0] == 0;
}

static void test_nothing_expires_early_and_everything_in_the_end(void **state)
{
    for (uint64_t seed = 1; seed <= seed_count; seed++) {
        assert_true(holds(seed));
        for (enum model model = 0; model < MODEL_COUNT; model++)
            assert_true(models.writes[model] > 20 && models.checks[model] > 50);
    }
}

#ifdef CAIRN_MUTATIONS
static void test_planted_bugs_are_found(void **state)
{
    static const struct {
        const char *name;
        enum clock_fault fault; /* that shows it */
    } bugs[] = {{"expiry_by_raw_clock", CLOCK_AHEAD},
                {"lone_step_back_trusted", CLOCK_BEHIND_ALONE},
                {"ttl_counted_from_own_clock", CLOCK_CREEPS_BACK},
                {"fenced_clock_hides_rows", CLOCK_CREEPS},
                {"sql_index_entry_left", CLOCK_CREEPS},
                {"renewed_row_expires", CLOCK_CREEPS}};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        bool found = false;
        printf("planted: %s\n", bugs[i].name);
        mutation_set(bugs[i].name);
        for (uint64_t seed = CLOCK_FAULT_COUNT + bugs[i].fault; seed <= HUNT_SEEDS && !found; seed += CLOCK_FAULT_COUNT)
            found = !holds(seed);
        mutation_set(NULL);
        assert_true(found);
    }
}
#endif

/* The optional argument is the number of seeds. */
int main(int argc, char **argv)
{
    seed_count = by_tier(2, CLOCK_FAULT_COUNT);
    if (argc > 1 && !bytes_to_u64(bytes_str(argv[1]), &seed_count)) return 2;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_nothing_expires_early_and_everything_in_the_end),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
