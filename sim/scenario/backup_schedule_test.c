/* backup_schedule_test.c - under faults the nodes take turns at a schedule of backups, and the cluster names only moments that
 * can be restored.
 * SPDX-License-Identifier: Apache-2.0
 *
 * test-tier: full
 *
 * A schedule makes a backup every few seconds, retains it for hardly longer, and verifies seldom. The checks are:
 *
 *   record     the backups and the seconds that the catalog names are in the storage, and so is the verified backup, with the
 *              archive from there on. The archive has no break.
 *   one node   the storage has no two writers for longer than it takes a node that is cut off to stop.
 *   progress   after the faults, and after the node that runs the schedule is lost, cut off, or can't reach the storage,
 *              another one goes on.
 *   the end    once the schedule is removed, nobody writes, and the archive's hold is gone.
 *
 * `backup_schedule_test FIRST LAST [BUG]` runs the given seeds. */
#include <inttypes.h>
#include <stdlib.h>

#include "backup/repository/segment.h"
#include "backup/schedule/policy.h"
#include "backup/schedule/runner.h"
#include "base/buf_array.h"
#include "base/hash.h"
#include "sim/scenario/rig_test_util.h"
#include "sim/world/net.h"
#include "sim/world/world_internal.h"

#define PLACE      "/shared"
#define OVERLAP_NS (25 * NS_PER_S)
#define F(name)    (1u << FAULT_##name)
enum { OBJECTS_MAX = 8192, SEEDS = 4, STORM_SECONDS = 60, PROGRESS_SECONDS = 150, CUT_SECONDS = 60 };

static const uint32_t faults = F(KILL) | F(POWER) | F(CUT_BOTH) | F(CUT_ONE_WAY) | F(ISOLATE) | F(RESET) |
                               F(SLOW_LINK) | F(PAUSE) | F(STALL_LOOP) | F(DISK_SLOW) | F(STOP) | F(FRAME_DROP) |
                               F(FRAME_REPEAT) | F(FRAME_DELAY);

static struct scenario {
    struct world *world;
    struct sim_cluster *cluster;
    struct backup_options options;
    struct rng rng;
    void (*act)(void);
    bool finished, storage_fails;
    const struct sim_node *slow_remover; /* its removals take long, so that it is still at them when it is cut off */
    bool is_removing;
    const struct sim_node *without_storage;
    uint64_t written_ns; /* the last change of the storage */
    struct writer {
        const struct sim_node *machine;
        uint64_t first_ns, last_ns; /* of its changes since it last paused for long */
    } writers[SIM_DISTURB_MAX];
    unsigned removed_backups, checks;
    char finding[500];
} now;

#define FIND(...) (now.finding[0] == 0 ? (void)snprintf(now.finding, sizeof now.finding, __VA_ARGS__) : (void)0)

/* ---- the storage, in the harness's memory ---- */

static struct object {
    char folder[16], name[BLOCK_NAME_BYTES];
    void *data; /* NULL: unused */
    size_t size;
} objects[OBJECTS_MAX], *objects_end = objects;

/* The nodes reach the objects slowly and not always. The checker reaches them at once, so it sees one moment. */
static struct storage of_nodes, of_checker;

static const struct sim_node *calling_machine(void) { return now.world->context.process->node; }

static struct object *find_object(struct storage_name name)
{
    struct object *unused = NULL;
    for (struct object *o = objects; o < objects_end; o++) {
        if (o->data == NULL && unused == NULL) unused = o;
        if (o->data != NULL && strcmp(o->name, name.name) == 0 && strcmp(o->folder, name.folder) == 0) return o;
    }
    ASSERT(unused != NULL || objects_end < objects + OBJECTS_MAX);
    return unused != NULL ? unused : objects_end++;
}

/* Any node may store a block or try the place, but only the one that runs the schedule does anything else. */
static void note_writer(void)
{
    uint64_t at_ns = now.written_ns = world_now_ns(now.world);
    struct writer *writer = now.writers;
    while (writer->machine != NULL && writer->machine != calling_machine()) writer++;
    if (writer->machine == NULL || at_ns - writer->last_ns > 5 * NS_PER_S) writer->first_ns = at_ns;
    writer->machine = calling_machine();
    writer->last_ns = at_ns;
    for (const struct writer *other = now.writers; other->machine != NULL; other++)
        if (other != writer && other->last_ns > MAX(other->first_ns, writer->first_ns) + OVERLAP_NS)
            FIND("two nodes keep running the schedule");
}

static bool fails(const struct storage *s)
{
    if (s == &of_checker) return false;
    fiber_sleep(rng_below(&now.rng, 10 * NS_PER_MS));
    return calling_machine() == now.without_storage || (now.storage_fails && rng_chance(&now.rng, 100));
}

static enum status memory_put(struct storage *s, struct storage_name name, struct bytes data, struct error *err)
{
    if (fails(s)) return error_set(err, ST_IO, "the storage fails");
    if (strcmp(name.folder, BLOCKS) != 0) note_writer();
    struct object *o = find_object(name);
    free(o->data);
    *o = (struct object){.data = malloc(data.n), .size = data.n};
    ASSERT(o->data != NULL);
    memcpy(o->data, data.p, data.n);
    snprintf(o->folder, sizeof o->folder, "%s", name.folder);
    snprintf(o->name, sizeof o->name, "%s", name.name);
    return ST_OK;
}

static enum status memory_get(struct storage *s, struct storage_name name, struct buf *out, struct error *err)
{
    if (fails(s)) return error_set(err, ST_IO, "the storage fails");
    const struct object *o = find_object(name);
    if (o->data == NULL) return error_set(err, ST_NOT_FOUND, "no such object");
    buf_put(out, o->data, o->size);
    return ST_OK;
}

static enum status memory_remove(struct storage *s, struct storage_name name, struct error *err)
{
    bool is_block = strcmp(name.folder, BLOCKS) == 0;
    if (is_block && strspn(name.name, "0") > 8 && calling_machine() == now.slow_remover) {
        now.is_removing = true;
        fiber_sleep(NS_PER_S / 2);
    }
    if (fails(s)) return error_set(err, ST_IO, "the storage fails");
    if (strncmp(name.name, WITNESS_PREFIX, strlen(WITNESS_PREFIX)) != 0) note_writer();
    struct object *o = find_object(name);
    now.removed_backups += o->data != NULL && strcmp(name.folder, MANIFESTS) == 0;
    free(o->data);
    o->data = NULL;
    return ST_OK;
}

static bool memory_has(struct storage *s, struct storage_name name)
{
    return !fails(s) && find_object(name)->data != NULL;
}

static enum status memory_list(struct storage *s, struct storage_name prefix, struct buf *out, struct error *err)
{
    if (fails(s)) return error_set(err, ST_IO, "the storage fails");
    for (const struct object *o = objects; o < objects_end; o++)
        if (o->data != NULL && strcmp(o->folder, prefix.folder) == 0 &&
            strncmp(o->name, prefix.name, strlen(prefix.name)) == 0)
            buf_put(out, o->name, strlen(o->name) + 1);
    return ST_OK;
}

static enum status memory_sync(struct storage *s, const char *folder, struct error *err) { return ST_OK; }

static void memory_close(struct storage *s) {}

static const struct storage_ops memory_ops = {.put = memory_put,
                                              .get = memory_get,
                                              .remove = memory_remove,
                                              .has = memory_has,
                                              .list = memory_list,
                                              .sync = memory_sync,
                                              .close = memory_close};
static struct storage of_nodes = {&memory_ops, "memory"}, of_checker = {&memory_ops, "memory"};

/* ---- the checker, which runs in a client ---- */

static struct backup_record newest_record(void)
{
    struct backup_record record;
    catalog_backup_record(cluster_catalog(now.cluster), &record);
    return record;
}

static bool has_backup(uint64_t ms)
{
    char name[BACKUP_NAME_BYTES];
    backup_name(hlc_from_ms(ms), name);
    return find_object((struct storage_name){MANIFESTS, name})->data != NULL;
}

/* A catalog may be stale, and name what has gone since. So the storage is looked at first, and then held against a catalog that has
 * caught up. That may name what has come since, which the earlier catalog does not. */
static void check_record(void)
{
    struct backup_record before = newest_record(), after;
    struct backup_run run = {now.options};
    struct buf spans = {0};
    struct sim_server *server = &now.cluster->servers[rng_below(&now.rng, now.cluster->count)];
    uint64_t verified_ms = before.verified.whole_backup_ms;
    if (before.window.backups == 0) return;
    bool has_oldest = has_backup(before.window.oldest_ms), has_verified = verified_ms == 0 || has_backup(verified_ms);
    bool has_newest = has_backup(before.window.newest_ms);
    if (backup_archived_spans(&run, &spans) != ST_OK) FIND("%s", run.err.text);
    if (BUF_COUNT(spans, struct archived_span) > 1) FIND("the archive has a break");
    struct archived_span real = spans.n != 0 ? BUF_ITEMS(spans, struct archived_span)[0] : (struct archived_span){0};
    struct backup_span named = before.window.spans[0];
    buf_deinit(&spans);

    run.options.address = server->address;
    run.options.patience_ns = 0;
    enum status st = run_call_inventory(&run, "inventory", &(struct buf){0});
    backup_run_deinit(&run);
    if (st != ST_OK || server->node == NULL || server->node->shards[0].catalog == NULL) return;
    catalog_backup_record(server->node->shards[0].catalog, &after);
    now.checks++;
    if (after.damage.found_ms != 0) FIND("the cluster has found damage: %s", after.damage.cause);
    if (after.verified.whole_backup_ms == verified_ms && !has_verified) FIND("the verified backup was removed");
    if (after.window.oldest_ms != before.window.oldest_ms) return;
    if (!has_oldest || (!has_newest && after.window.newest_ms == before.window.newest_ms))
        FIND("the cluster names a backup that is gone");
    if (named.first_second != 0 && (named.first_second < real.first_second || named.last_second > real.last_second))
        FIND("the cluster names seconds that the archive lacks");
    if (verified_ms >= before.chain.began_ms && real.first_second > verified_ms / 1000 + 1 &&
        after.verified.whole_backup_ms == verified_ms)
        FIND("the archive after the verified backup was removed");
}

static void check_for(unsigned seconds)
{
    for (uint64_t until_ns = world_now_ns(now.world) + seconds * NS_PER_S;
         world_now_ns(now.world) < until_ns && now.finding[0] == 0; fiber_sleep(NS_PER_S / 2))
        check_record();
}

static void await_progress(void)
{
    uint64_t since_ms = env_wall_ms(env_loop_env(now.options.loop)) + 2000;
    for (uint64_t until_ns = world_now_ns(now.world) + PROGRESS_SECONDS * NS_PER_S; now.finding[0] == 0; check_for(1)) {
        struct backup_record record = newest_record();
        if (record.window.newest_ms > since_ms && record.window.spans[0].last_second * 1000 > since_ms) return;
        if (world_now_ns(now.world) > until_ns)
            FIND("the schedule does not go on: %s", record.failures[ACTIVITY_BACKUP].cause);
    }
}

static void set_schedule(void)
{
    struct backup_run run = {now.options};
    struct backup_schedule schedule = {
        .every_ms = 4000, .verify_every_ms = 30000, .retain_ms = 5000, .archives = 1, .parallel = 2, .texts = {PLACE}};
    if (backup_set_schedule(&run, &schedule) != ST_OK) FIND("%s", run.err.text);
    backup_run_deinit(&run);
}

static void check_storm(void) { check_for(STORM_SECONDS); }

static void check_cut(void) { check_for(CUT_SECONDS); }

static void verify_and_remove(void)
{
    struct backup_run run = {now.options};
    bool existed = false;
    if (backup_remove_schedule(&run, &existed) != ST_OK || !existed) FIND("not removed: %s", run.err.text);
    uint64_t removed_ns = world_now_ns(now.world);
    check_for(15);
    if (now.written_ns > removed_ns + 5 * NS_PER_S) FIND("a node writes after the schedule was removed");
    if (newest_record().has_hold) FIND("the archive's hold is left");
    if (backup_verify_place(&run, NULL, NULL, NULL) != ST_OK) FIND("%s", run.err.text);
    backup_run_deinit(&run);
}

/* ---- worlds ---- */

static void act_and_finish(void *unused)
{
    now.act();
    now.finished = true;
}

static void start_client(void *unused, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    const struct sim_server *server = now.cluster->servers;
    while (server->node == NULL && server + 1 < now.cluster->servers + now.cluster->count) server++;
    now.options = (struct backup_options){loops[0],
                                          fiber_pool_new(loops[0]),
                                          env_worker_new(env, "checker", 1),
                                          &of_checker,
                                          server->address,
                                          .parallel = 1,
                                          .patience_ns = 30 * NS_PER_S,
                                          .limits = BACKUP_LIMITS,
                                          .place = {PLACE}};
    fiber_start(now.options.fibers, act_and_finish, NULL);
}

static void run_client(struct sim_node *machine, void (*act)(void))
{
    if (now.finding[0] != 0) return;
    now.act = act;
    now.finished = false;
    world_start(machine, 1, start_client, NULL);
    for (unsigned steps = 0; !now.finished && steps < 6000; steps++) world_run(now.world, NS_PER_S / 10);
    if (!now.finished) FIND("the client does not finish");
    if (sim_cluster_finding(now.cluster) != NULL) FIND("%s", sim_cluster_finding(now.cluster));
    world_crash(machine, SIM_KILL);
}

static struct sim_server *find_runner(void)
{
    uint64_t node = schedule_runner_node(cluster_catalog(now.cluster));
    for (struct sim_server *s = now.cluster->servers; s < now.cluster->servers + now.cluster->count; s++)
        if (s->node_id == node) return s;
    FIND("no node runs the schedule");
    return now.cluster->servers;
}

/* The node still reaches the storage, where it has minutes of blocks to remove. */
static void cut_off_runner(struct sim_node *client)
{
    struct sim_server *runner = find_runner();
    for (unsigned i = 0; i < 400; i++) {
        char name[BLOCK_NAME_BYTES];
        snprintf(name, sizeof name, "%064x", i);
        struct object *o = find_object((struct storage_name){BLOCKS, name});
        *o = (struct object){BLOCKS, .data = calloc(1, 1), .size = 1};
        memcpy(o->name, name, sizeof name);
    }
    now.slow_remover = runner->machine;
    for (unsigned seconds = 0; !now.is_removing && seconds < PROGRESS_SECONDS; seconds++)
        world_run(now.world, NS_PER_S);
    if (!now.is_removing) FIND("needless blocks are not removed");
    for (struct sim_server *s = now.cluster->servers; s < now.cluster->servers + now.cluster->count; s++)
        if (s != runner) net_cut_both(s->machine, runner->machine);
    run_client(client, check_cut);
    run_client(client, await_progress);
    net_heal_all(now.world);
    now.slow_remover = NULL;
    run_client(client, await_progress);
}

static bool run_seed(uint64_t seed)
{
    struct history history = {0};
    now = (struct scenario){.world = world_new(seed)};
    rng_init(&now.rng, seed);
    now.cluster = sim_cluster_new(now.world, &(struct sim_cluster_options){.nodes = seed % 2 != 0 ? 3 : 5,
                                                                           .shards = 1,
                                                                           .partitions = 2,
                                                                           .fault_every_ns = 3 * NS_PER_S,
                                                                           .faults = faults});
    snprintf(now.cluster->base.backup_places, sizeof now.cluster->base.backup_places, PLACE);
    now.cluster->base.backup_storage = &of_nodes;
    struct sim_clients_options clients = {.count = 2,
                                          .addresses = sim_cluster_addresses(now.cluster),
                                          .address_count = sim_cluster_address_count(now.cluster),
                                          .think_ns = 300 * NS_PER_MS,
                                          .timeout_ns = 8 * NS_PER_S,
                                          .objects = 8,
                                          .ops_per_object = 50};
    sim_clients_new(now.world, &clients, &history);
    struct sim_node *client = world_node_new(now.world, "checker");
    world_run(now.world, 8 * NS_PER_S);

    run_client(client, set_schedule);
    run_client(client, await_progress);
    now.storage_fails = true;
    sim_cluster_disturb(now.cluster, true);
    run_client(client, check_storm);
    sim_cluster_heal(now.cluster);
    now.storage_fails = false;
    world_run(now.world, 20 * NS_PER_S);
    run_client(client, await_progress);
    if (now.finding[0] == 0) cut_off_runner(client);
    if (now.finding[0] == 0) now.without_storage = find_runner()->machine;
    run_client(client, await_progress);
    now.without_storage = NULL;
    if (now.finding[0] == 0) server_crash(find_runner(), SIM_KILL);
    run_client(client, await_progress);
    run_client(client, verify_and_remove);
    if (now.removed_backups < 5 || now.checks < 50) FIND("too little has happened");

    printf("seed %" PRIu64 ": %u checks, %u backups removed: %s\n", seed, now.checks, now.removed_backups,
           now.finding[0] != 0 ? now.finding : "good");
    fflush(stdout);
    history_deinit(&history);
    world_free(now.world);
    for (struct object *o = objects; o < objects_end; o++) free(o->data);
    memset(objects, 0, sizeof objects);
    objects_end = objects;
    return now.finding[0] == 0;
}

#ifdef __SANITIZE_ADDRESS__
enum { CLEAN_SEEDS = 1 };
#else
enum { CLEAN_SEEDS = SEEDS };
#endif

static void nodes_take_turns(void **state)
{
    for (uint64_t seed = 1; seed <= CLEAN_SEEDS; seed++) assert_true(run_seed(seed));
}

static void planted_bugs_are_caught(void **state)
{
#ifdef CAIRN_MUTATIONS
    static const char *const bugs[] = {"schedule_is_never_taken_over", "schedule_outlives_lease",
                                       "schedule_stays_on_ailing_node", "retention_removes_verified"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        uint64_t seed = 1;
        while (seed <= SEEDS && !caught(bugs[i], run_seed, seed)) seed++;
        if (seed > SEEDS) fail_msg("%s was not caught", bugs[i]);
        print_message("%s: caught with seed %" PRIu64 "\n", bugs[i], seed);
    }
#else
    skip();
#endif
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(nodes_take_turns), cmocka_unit_test(planted_bugs_are_caught)};
    if (argc == 1) return cmocka_run_group_tests(tests, NULL, NULL);
    bool good = true;
    if (argc == 4) mutation_set(argv[--argc]);
    for (uint64_t seed = strtoull(argv[1], NULL, 10); seed <= strtoull(argv[argc - 1], NULL, 10); seed++)
        good = run_seed(seed) && good;
    return good ? 0 : 1;
}
