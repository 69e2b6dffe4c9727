/* join_list_test.c - nodes that all start with one --join list: any of them loses its disk, and operators keep running `cairn init`.
 * SPDX-License-Identifier: Apache-2.0
 *
 * After every event of the world, a checker looks at all nodes: their disks never hold two clusters, and no member is retired while
 * a partition still names it. */
#include "base/tier_test_util.h"
#include "model/catalog/catalog_replaced.h"
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/console.h"
#include "sim/world/disk.h"
#include "sim/world/net.h"

enum { NODES = 3, OPERATORS = 2 };

static const char addresses[NODES][32] = {"n1:7000", "n2:7000", "n3:7000"};

struct machine {
    struct sim_node *machine;
    struct node *node; /* NULL: it does not run */
    unsigned index;
    bool without_list;
    bool is_member; /* its disk is, of this cluster: */
    uint8_t cluster_id[16];
    uint64_t checked_epoch;
};

struct initiator {
    struct env_loop *loop;
    struct env_timer timer;
};

static struct run {
    struct world *world;
    struct machine machines[NODES];
    struct initiator initiators[OPERATORS];
    unsigned shards, founded;
    uint64_t init_every_ns; /* on average, for each operator */
    bool inits_paused;
    uint8_t replicas;
    char finding[500];
} run;

static struct rng *rng(void) { return world_rng(run.world); }

/* ---- nodes ---- */

static void on_failed(void *ctx, enum status st, const char *text)
{
    const struct machine *m = ctx;
    if (run.finding[0] == 0) snprintf(run.finding, sizeof run.finding, "%s ended: %s", addresses[m->index], text);
}

static void node_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    struct machine *m = ctx;
    struct node_options options;
    struct error err = {0};
    node_options_default(&options);
    options.dir = "/data";
    options.listen = addresses[m->index];
    options.join = m->without_list ? NULL : "n1:7000,n2:7000,n3:7000";
    options.partitions = 2;
    options.replicas = run.replicas;
    options.failed = on_failed;
    options.ctx = m;
    enum status st = node_start(env, loops, (uint16_t)loop_count, &options, &m->node, &err);
    if (st != ST_OK) on_failed(m, st, err.text);
}

static void start(struct machine *m)
{
    if (!world_running(m->machine)) world_start(m->machine, run.shards, node_main, m);
}

static void crash(struct machine *m, enum sim_crash kind)
{
    m->node = NULL;
    if (world_running(m->machine)) world_crash(m->machine, kind);
}

static void wipe(struct machine *m)
{
    crash(m, SIM_POWER_LOSS);
    sim_disk_replace(m->machine);
    m->is_member = false;
    m->checked_epoch = 0;
}

static const struct catalog *catalog_at(const struct machine *m)
{
    return m->node != NULL ? m->node->shards[0].catalog : NULL;
}

/* ---- operators ---- */

static void init_later(struct initiator *i) { env_timer_start(&i->timer, 1 + rng_below(rng(), 2 * run.init_every_ns)); }

static void init_answered(void *ctx, int status, struct bytes body, const char *why_not)
{
    run.founded += status == 200;
    init_later(ctx);
}

static void send_init(struct env_timer *timer)
{
    struct initiator *i = CONTAINER_OF(timer, struct initiator, timer);
    if (run.inits_paused) init_later(i);
    else
        http_call(i->loop, addresses[rng_below(rng(), NODES)], "POST", "/api/init", (struct bytes){0}, 4096, NS_PER_S,
                  init_answered, i);
}

static void initiator_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    struct initiator *i = ctx;
    i->loop = loops[0];
    env_timer_init(i->loop, &i->timer, send_init);
    init_later(i);
}

/* ---- the checker ---- */

static void check_retired(struct machine *m)
{
    const struct catalog *c = catalog_at(m);
    struct catalog_partition p;
    if (c == NULL || c->epoch == m->checked_epoch) return;
    m->checked_epoch = c->epoch;
    for (struct catalog_at at = {0}; catalog_each(c, &at, &p);)
        for (size_t k = 0; k < p.count; k++)
            if (catalog_node(c, store_addr_node(p.replicas[k].store))->state == NODE_REMOVED)
                snprintf(run.finding, sizeof run.finding, "a member was retired before its replicas were rebuilt");
}

/* A node saves its identity before it makes its control, so from then on its disk belongs to that cluster. */
static void check(void)
{
    const struct machine *first = NULL;
    for (struct machine *m = run.machines; m < run.machines + NODES; m++) {
        if (m->node != NULL && m->node->control != NULL) {
            m->is_member = true;
            memcpy(m->cluster_id, m->node->identity.cluster_id, sizeof m->cluster_id);
        }
        check_retired(m);
        if (!m->is_member || m->without_list) continue;
        if (first == NULL) first = m;
        if (memcmp(first->cluster_id, m->cluster_id, sizeof m->cluster_id) != 0)
            snprintf(run.finding, sizeof run.finding, "%s and %s are in two clusters", addresses[first->index],
                     addresses[m->index]);
    }
}

static void ring(void *rung) { *(bool *)rung = true; }

static void run_for(uint64_t ns)
{
    static bool rung;
    rung = false;
    world_at(run.world, world_now_ns(run.world) + ns, ring, &rung);
    while (!rung && world_step(run.world)) check();
}

/* The three nodes are the only members, and each has a vote in every partition. */
static bool is_whole(void)
{
    for (const struct machine *m = run.machines; m < run.machines + NODES; m++) {
        const struct catalog *c = catalog_at(m);
        struct catalog_partition p;
        size_t members = 0;
        if (c == NULL || !m->node->ready_told) return false;
        for (size_t i = 0; i < c->node_count; i++) members += c->nodes[i].state != NODE_REMOVED;
        if (members != NODES) return false;
        for (struct catalog_at at = {0}; catalog_each(c, &at, &p);) {
            struct replica *r = shard_replica(&m->node->shards[0], p.id);
            struct replica_info info;
            if (r == NULL || p.count != NODES) return false;
            replica_info(r, &info);
            if (!info.raft.config_committed || info.raft.config->count != NODES) return false;
            for (size_t k = 0; k < NODES; k++)
                if (info.raft.config->members[k].roles != RAFT_VOTER) return false;
        }
    }
    return true;
}

static void become_whole(void)
{
    for (unsigned i = 0; i < 600 && !is_whole() && run.finding[0] == 0; i++) run_for(200 * NS_PER_MS);
    if (!is_whole() && run.finding[0] == 0)
        snprintf(run.finding, sizeof run.finding, "the cluster does not become whole");
}

static void begin(uint64_t seed, uint64_t init_every_ns)
{
    static const char *const hosts[] = {"n1", "n2", "n3", "o1", "o2"};
    run = (struct run){world_new(seed), .shards = 1 + seed % 2, .init_every_ns = init_every_ns, .replicas = 3};
    for (unsigned i = 0; i < NODES; i++)
        run.machines[i] = (struct machine){world_node_new(run.world, hosts[i]), .index = i};
    for (unsigned i = 0; i < OPERATORS; i++)
        world_start(world_node_new(run.world, hosts[NODES + i]), 1, initiator_main, &run.initiators[i]);
}

static bool end(void)
{
    if (run.finding[0] != 0) printf("seed %llu: %s\n", (unsigned long long)world_seed(run.world), run.finding);
    world_free(run.world);
    return run.finding[0] == 0;
}

static void start_in_any_order(void)
{
    for (unsigned i = 0, first = (unsigned)rng_below(rng(), NODES); i < NODES; i++) {
        start(&run.machines[(first + i) % NODES]);
        run_for(rng_below(rng(), NS_PER_S));
    }
}

/* ---- runs ---- */

static void disturb(struct machine *m, struct machine *other)
{
    switch (rng_below(rng(), 8)) {
    case 0: crash(m, rng_chance(rng(), 2) ? SIM_KILL : SIM_POWER_LOSS); break;
    case 1: net_cut(m->machine, other->machine); break;
    case 2: net_slow(m->machine, other->machine, rng_below(rng(), 300 * NS_PER_MS), 0); break;
    case 3: net_heal_all(run.world); break;
    case 4:
        if (world_running(m->machine)) world_pause(m->machine, rng_below(rng(), 500 * NS_PER_MS));
        break;
    default: wipe(m); start(m);
    }
}

/* Disks are lost so often that clusters are founded again and again, and most do not live long. */
static bool storm(uint64_t seed)
{
    begin(seed, 5 * NS_PER_MS << seed % 5);
    for (unsigned i = 0; i < 60 && run.finding[0] == 0; i++) {
        unsigned victim = (unsigned)rng_below(rng(), NODES);
        for (unsigned k = 0; k < NODES; k++)
            if (!rng_chance(rng(), 4)) start(&run.machines[k]);
        run_for(rng_below(rng(), rng_chance(rng(), 4) ? 2 * NS_PER_S : 100 * NS_PER_MS));
        disturb(&run.machines[victim], &run.machines[(victim + 1 + rng_below(rng(), NODES - 1)) % NODES]);
    }
    return end();
}

/* A crash at any moment of the founding, or of the others' joining, only delays the one cluster. */
static bool crashes_while_founding(uint64_t seed)
{
    begin(seed, 50 * NS_PER_MS);
    start_in_any_order();
    for (unsigned i = 0; i < 8; i++) {
        struct machine *m = &run.machines[rng_below(rng(), NODES)];
        for (unsigned k = 0; k < NODES; k++)
            if (i < 3 && run.machines[k].is_member) m = &run.machines[k];
        crash(m, rng_chance(rng(), 2) ? SIM_KILL : SIM_POWER_LOSS);
        start(m);
        run_for(rng_below(rng(), 2 * NS_PER_MS << i));
    }
    become_whole();
    return end();
}

/* The founder admits a node, and loses its disk while that answer is on its way. The next init is faster than the answer. */
static bool late_admission(uint64_t seed)
{
    unsigned first = 0;
    begin(seed, 100 * NS_PER_MS);
    for (unsigned i = 0; i < NODES; i++) start(&run.machines[i]);
    for (; !run.machines[first].is_member; first = (first + 1) % NODES) run_for(100 * NS_PER_US);
    struct machine *founder = &run.machines[first], *admitted = &run.machines[(first + 1) % NODES];
    run.inits_paused = true;
    net_cut(run.machines[(first + 2) % NODES].machine, founder->machine);
    net_slow(founder->machine, admitted->machine, 2 * NS_PER_S, 0);
    while (catalog_at(founder) == NULL || catalog_at(founder)->node_count < 2) run_for(NS_PER_MS);
    run_for(20 * NS_PER_MS);
    wipe(founder);
    net_slow(founder->machine, admitted->machine, 0, 0);
    net_heal_all(run.world);
    start(founder);
    run.inits_paused = false;
    run_for(10 * NS_PER_S);
    return end();
}

/* Clients work all the while. Sometimes the new disk is lost too, or a node crashes, before the rebuilding is done. */
static bool each_disk_in_turn(uint64_t seed)
{
    static const unsigned count = NODES;
    struct history history = {0};
    struct history_sum sum = {0};
    begin(seed, NS_PER_S);
    run.replicas = seed % 3 == 0 ? 5 : 3; /* with five, every member is wanted, and the replaced one must not count */
    start_in_any_order();
    become_whole();
    struct sim_clients *clients = sim_clients_new(run.world,
                                                  &(struct sim_clients_options){3, addresses, &count, 100 * NS_PER_MS,
                                                                                8 * NS_PER_S, .objects = 4,
                                                                                .ops_per_object = 40},
                                                  &history);
    for (unsigned i = 0; i < NODES && run.finding[0] == 0; i++) {
        struct machine *m = &run.machines[(seed + i) % NODES];
        run_for(NS_PER_S);
        do {
            wipe(m);
            run_for(rng_below(rng(), 2 * NS_PER_S));
            start(m);
            run_for(rng_below(rng(), 2 * NS_PER_S));
        } while (rng_chance(rng(), 4));
        struct machine *other = &run.machines[rng_below(rng(), NODES)];
        if (rng_chance(rng(), 2)) crash(other, SIM_KILL);
        start(other);
        become_whole();
    }
    sim_clients_finish(clients);
    for (unsigned i = 0; i < 300 && !sim_clients_finished(clients); i++) run_for(100 * NS_PER_MS);
    bool good = run.founded <= 1 && sim_clients_finished(clients) && sim_clients_counters(clients)->ok > 50 &&
                sim_clients_finding(clients) == NULL && history_check(&history, &sum, stdout);
    history_deinit(&history);
    return end() && good;
}

/* With one replica, the old member has data that exists nowhere else. It is never retired, and the data is back with its disk. */
static void rename_directory(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    const char *const *names = ctx;
    struct error err = {0};
    assert_int_equal(env_rename(env, names[0], names[1], &err), ST_OK);
}

static void move_directory(struct machine *m, const char *from, const char *to)
{
    const char *names[] = {from, to};
    crash(m, SIM_KILL);
    world_start(m->machine, 1, rename_directory, (void *)names);
    run_for(NS_PER_S);
    crash(m, SIM_KILL);
}

static bool missing_mount(uint64_t seed)
{
    struct console console;
    struct catalog_partition p;
    begin(seed, NS_PER_S);
    run.replicas = 1;
    console_init(&console, run.world, "c1", addresses[0]);
    start_in_any_order();
    run_for(20 * NS_PER_S);
    assert_string_equal(console_ask(&console, "SET a 1", 1), "OK");
    struct point at = point_of_slot(key_slot(BYTES_LIT("a")));
    assert_true(catalog_partition_of(catalog_at(&run.machines[0]), TABLE_DEFAULT, &at, &p));
    uint64_t holder = store_addr_node(p.replicas[0].store);
    struct machine *m = run.machines;
    while (m->node->identity.node_id != holder) m++;
    move_directory(m, "/data", "/unmounted");
    start(m);
    run_for(30 * NS_PER_S);
    bool kept = catalog_at(m) != NULL && catalog_node_is_replaced(catalog_at(m), catalog_node(catalog_at(m), holder));
    move_directory(m, "/data", "/stand-in");
    move_directory(m, "/unmounted", "/data");
    start(m);
    run_for(15 * NS_PER_S);
    console.reconnects = true;
    bool back = strcmp(console_ask(&console, "GET a", 1), "1") == 0 && catalog_at(m) != NULL &&
                strcmp(catalog_node(catalog_at(m), holder)->address, addresses[m->index]) == 0;
    return end() && kept && back;
}

/* A member loses its disk and is started without its list. The others keep their cluster, and it serves nothing, also after a restart. */
static bool lone_founder(uint64_t seed)
{
    struct console console;
    bool refuses = true;
    begin(seed, NS_PER_S);
    struct machine *m = &run.machines[seed % NODES];
    console_init(&console, run.world, "c1", addresses[m->index]);
    start_in_any_order();
    become_whole();
    wipe(m);
    run_for(rng_below(rng(), 40 * NS_PER_S));
    m->without_list = true;
    for (unsigned i = 0; i < 2; i++) {
        start(m);
        run_for(10 * NS_PER_S);
        console.reconnects = true;
        refuses = refuses && strstr(console_ask(&console, "SET a 1", 1), "has founded a new cluster") != NULL;
        crash(m, SIM_POWER_LOSS);
    }
    wipe(m);
    m->without_list = false;
    start(m);
    become_whole();
    return end() && refuses;
}

static void for_seeds(bool (*good)(uint64_t seed), uint64_t seeds)
{
    for (uint64_t seed = 1; seed <= seeds; seed++)
        if (!good(seed)) fail_msg("seed %llu", (unsigned long long)seed);
}

static void test_never_a_second_cluster(void **state) { for_seeds(storm, by_tier(10, 300)); }
static void test_crashes_while_founding(void **state) { for_seeds(crashes_while_founding, by_tier(6, 200)); }
static void test_a_late_admission(void **state) { for_seeds(late_admission, by_tier(2, 20)); }
static void test_each_disk_in_turn(void **state) { for_seeds(each_disk_in_turn, by_tier(3, 60)); }
static void test_a_missing_mount(void **state) { for_seeds(missing_mount, by_tier(1, 10)); }
static void test_a_lone_founder(void **state) { for_seeds(lone_founder, by_tier(1, 10)); }

static void test_planted_bugs(void **state)
{
#ifdef CAIRN_MUTATIONS
    static const struct {
        const char *name;
        bool (*good)(uint64_t seed);
    } bugs[] = {{"listed_node_founds", each_disk_in_turn},
                {"inits_overlap", storm},
                {"init_skips_silent_nodes", storm},
                {"retired_before_rebuilt", missing_mount},
                {"admission_outlives_its_cluster", late_admission}};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        uint64_t seed = 1;
        while (seed <= 100 && !caught(bugs[i].name, bugs[i].good, seed)) seed++;
        printf("%s: seed %llu\n", bugs[i].name, (unsigned long long)seed);
        if (seed > 100) fail_msg("%s is not caught", bugs[i].name);
    }
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_never_a_second_cluster),
                                       cmocka_unit_test(test_crashes_while_founding),
                                       cmocka_unit_test(test_a_late_admission),
                                       cmocka_unit_test(test_each_disk_in_turn),
                                       cmocka_unit_test(test_a_missing_mount),
                                       cmocka_unit_test(test_a_lone_founder),
                                       cmocka_unit_test(test_planted_bugs)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
