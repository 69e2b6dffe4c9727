/* one_snapshot_test.c - SQL reads all models at one moment, under all faults.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A step is one commit. It reads a key and raises it by 1, and adds a row, a record, a key, a document and a file, and moves an
 * offset. So every snapshot must show the same number in all of them. Auditors compare the numbers at each isolation level, and above
 * READ COMMITTED in separate statements. If two steps that have read the same key both commit, the key falls behind the rows.
 *
 * Under odd seeds the key-value table keeps its past. Under even ones, an audit that meets a newer key must fail instead. */
#include "base/tier_test_util.h"
#include "blob/files/files.h"
#include "data/bulk/transfer.h"
#include "router/admin/table_change.h"
#include "sim/scenario/data_test_util.h"
#include "sim/workload/pg_client.h"
#include "topic/topic.h"

enum { WRITERS = 3, CLIENTS = 7, SEEDS = 4, HUNT_SEEDS = 10 };

#define SCHEMA                                                                                               \
    "CREATE TABLE steps (id bigint PRIMARY KEY);"                                                            \
    "CREATE FUNCTION step(id bigint) RETURNS void LANGUAGE plpgsql AS $$ "                                   \
    "DECLARE n int := coalesce(cairn.get_key('default', 'steps')::int, 0); BEGIN "                           \
    "INSERT INTO steps VALUES (id);"                                                                         \
    "PERFORM cairn.set_key('default', 'steps', n + 1), cairn.set_key('default', 'step:' || id, n),"          \
    " cairn.produce('steps', id, n), cairn.insert_document('walk', 'steps', jsonb_build_object('_id', id))," \
    " cairn.put_file('/steps/' || id, n);"                                                                   \
    "n := cairn.committed_offset('walkers', 'steps', 0);"                                                    \
    "PERFORM cairn.commit_offset('walkers', 'steps', 0, n, n + 1); END $$;"                                  \
    "SELECT step(0)"

static const struct model {
    const char *name, *count;
    bool is_listing; /* it keeps the snapshot only above READ COMMITTED */
} models[] = {
    {"the key", "SELECT cairn.get_key('default', 'steps')::int"},
    {"the records", "SELECT count(*) FROM read_topic('steps') AS r (_value text)"},
    {"the offset", "SELECT cairn.committed_offset('walkers', 'steps', 0)"},
    {"the documents", "SELECT count(*) FROM cairn.documents('walk', 'steps')"},
    {"the files", "SELECT count(*) FROM read_text('/steps')"},
    {"the listed keys", "SELECT count(*) FROM cairn.entries('default', 'step:*')", true},
};
enum { MODELS = ARRAY_COUNT(models) };

static const char *const levels[] = {"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"};

struct client {
    struct pg_client pg;
    size_t model; /* that its request audits */
};

static struct workload {
    struct rig rig;
    struct rng rng;
    struct client clients[CLIENTS];
    enum { PREPARING, RUNNING } stage;
    size_t last_id, steps, audits[MODELS];
    char finding[200], last_error[200];
} run;

static struct client *client_of(struct pg_client *pg) { return CONTAINER_OF(pg, struct client, pg); }
static bool writes(struct pg_client *pg) { return client_of(pg) < run.clients + WRITERS; }
static bool is_wanted(struct pg_client *pg) { return run.stage == RUNNING || client_of(pg) == run.clients; }

static void choose_audit(struct pg_client *pg, size_t level)
{
    const struct model *model = &models[client_of(pg)->model = rng_below(&run.rng, MODELS)];
    if (level == 0 && model->is_listing) level = 1;
    snprintf(pg->request, sizeof pg->request,
             "BEGIN ISOLATION LEVEL %s; DO $$ BEGIN PERFORM pg_sleep(0.0%d); END $$;"
             "SELECT 'the rows differ from %s' FROM steps HAVING count(*) IS DISTINCT FROM (%s); COMMIT",
             levels[level], (int)rng_below(&run.rng, 10), model->name, model->count);
}

static void choose(struct pg_client *pg)
{
    size_t level = rng_below(&run.rng, ARRAY_COUNT(levels));
    if (run.stage == PREPARING) snprintf(pg->request, sizeof pg->request, "%s", SCHEMA);
    else if (!writes(pg)) choose_audit(pg, level);
    else
        snprintf(pg->request, sizeof pg->request, "BEGIN ISOLATION LEVEL %s; SELECT step(%zu); COMMIT", levels[level],
                 ++run.last_id);
}

static void on_row(struct pg_client *pg, struct bytes value)
{
    if (!writes(pg) && run.finding[0] == 0)
        snprintf(run.finding, sizeof run.finding, "%.*s", (int)value.n, (const char *)value.p);
}

static void on_error(struct pg_client *pg, const char *sqlstate, const char *message)
{
    snprintf(run.last_error, sizeof run.last_error, "%s %s", sqlstate, message);
}

static void on_succeeded(struct pg_client *pg)
{
    ++*(writes(pg) ? &run.steps : &run.audits[client_of(pg)->model]);
    run.stage = RUNNING;
}

static void clients_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    for (size_t i = 0; i < CLIENTS; i++) {
        run.clients[i] = (struct client){{run.rig.c, &run.rng, 300, is_wanted, choose, on_row, on_error, on_succeeded}};
        pg_client_start(&run.clients[i].pg, loops[0]);
    }
}

static void create_topic_and_bucket(struct actor *a)
{
    struct blob_client files = {a->rig->c->servers[0].node->shards[0].blobs, a->s};
    OK(topic_create(a->s, K("steps"), &(struct topic){.partition_count = 2}, &a->err));
    OK(bucket_create(&files, "steps", &(struct bucket){LAYOUT_DEFAULT}));
    data_session_close(a->s);
}

static void keep_history_of_keys(struct actor *a)
{
    struct table_change change = {TABLE_ALTER, gate_table(data_gate(a->data), TABLE_DEFAULT)->is,
                                  1u << TABLE_OPTION_RETENTION};
    change.definition.retention_ms = 60000;
    OK(data_change_table(a->s, &change, &a->err));
    data_session_close(a->s);
}

static size_t fewest_audits(void)
{
    size_t fewest = SIZE_MAX;
    for (size_t i = 0; i < MODELS; i++) fewest = MIN(fewest, run.audits[i]);
    return fewest;
}

static void run_seed(uint64_t seed)
{
    struct sim_cluster_options options = {.nodes = 3,
                                          .shards = 1 + seed / 2 % 2,
                                          .partitions = 2,
                                          .fault_every_ns = 2 * NS_PER_S,
                                          .faults = UINT32_MAX >> (32 - FAULT_COUNT),
                                          .split_keys = seed % 3 == 1 ? 100 : 0};
    char why[200];
    memset(&run, 0, sizeof run);
    struct world *world = run.rig.w = world_new(seed);
    struct sim_cluster *cluster = run.rig.c = sim_cluster_new(world, &options);
    rng_init(&run.rng, seed);
    world_run(world, 5 * NS_PER_S);
    actor_run(&run.rig, 0, &(struct actor){0}, create_topic_and_bucket);
    if (seed % 2 == 1) actor_run(&run.rig, 0, &(struct actor){0}, keep_history_of_keys);
    world_start(world_node_new(world, "10.9.0.1"), 1, clients_main, NULL);
    for (int i = 0; i < 100 && run.stage == PREPARING; i++) world_run(world, NS_PER_S);
    if (run.stage == PREPARING) fail_msg("the schema is not created: %s", run.last_error);
    world_run(world, 3 * NS_PER_S);
    sim_cluster_disturb(cluster, true);
    world_run(world, 20 * NS_PER_S);
    sim_cluster_heal(cluster);
    for (int i = 0; i < 300 && !sim_cluster_whole(cluster, why, sizeof why); i++) world_run(world, NS_PER_S);
    printf("seed %d: %zu steps, and at least %zu audits of each model. ", (int)seed, run.steps, fewest_audits());
    memset(run.audits, 0, sizeof run.audits);
    for (int i = 0; i < 100 && fewest_audits() == 0; i++) world_run(world, NS_PER_S);
    printf("%s\n", run.finding);
    assert_true(run.finding[0] != 0 || (run.steps > 10 && fewest_audits() != 0));
    assert_null(sim_cluster_finding(cluster));
    sim_cluster_free(cluster);
    world_free(world);
}

static uint64_t seed_count;

static void test_all_models_show_one_moment(void **state)
{
    for (uint64_t seed = 1; seed <= seed_count; seed++) {
        run_seed(seed);
        assert_string_equal(run.finding, "");
    }
}

#ifdef CAIRN_MUTATIONS
static void test_planted_bugs_are_found(void **state)
{
    static const char *const bugs[][2] = {{"topic_read_passes_its_snapshot", "the rows differ from the records"},
                                          {"key_read_passes_its_snapshot", "the rows differ from the key"},
                                          {"read_key_not_validated", "the rows differ from the key"}};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        mutation_set(bugs[i][0]);
        run.finding[0] = 0;
        for (uint64_t seed = 1; seed <= HUNT_SEEDS && strcmp(run.finding, bugs[i][1]) != 0; seed++) run_seed(seed);
        mutation_set(NULL);
        assert_string_equal(run.finding, bugs[i][1]);
    }
}
#endif

/* The optional argument is the number of seeds. */
int main(int argc, char **argv)
{
    seed_count = by_tier(2, SEEDS);
    if (argc > 1 && !bytes_to_u64(bytes_str(argv[1]), &seed_count)) return 2;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_all_models_show_one_moment),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
