/* store_moves_test.c - replicas move between the stores of a node; such work ends without traffic; who takes over has applied its log.
 * test-sanitizer: no, as it would take a minute or more
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/tier_test_util.h"
#include "cluster/control/move.h"
#include "data/bulk/table_copy.h"
#include "model/catalog/catalog_stores.h"
#include "node/recover/checkpoint.h"
#include "sim/check/idle.h"
#include "sim/scenario/data_test_util.h"
#include "sim/scenario/propose_test_util.h"
#include "sim/scenario/thread_use_test_util.h"
#include "sim/store_moves.h"
#include "table/clone_family.h"

enum { STORES = 4, PARTS = 8, STEP_MS = 100 };
#define DATABASE    "sql.77"
#define TABLE_GROUP "sql.77.90"

static struct {
    struct rig rig;
    struct actor admin, client;
    const char *name;
    uint32_t table;
    struct rng rng;
    bool stopping;
    uint64_t pause_ms, commits;
    uint64_t busy_us; /* a second, for each partition of the table */
} now;

/* ---- looking at the table ---- */

static size_t partitions(void) { return catalog_count_of(cluster_catalog(now.rig.c), now.table); }

/* Valid until the next call. */
static struct catalog_partition *partition(size_t number)
{
    static struct catalog_partition p;
    struct catalog_at at = {0};
    for (size_t i = 0; i <= number; i++) assert_true(catalog_each_of(cluster_catalog(now.rig.c), now.table, &at, &p));
    return &p;
}

static struct sim_server *server_of(store_addr_t store)
{
    struct sim_server *s = now.rig.c->servers;
    while (s->node_id != store_addr_node(store)) s++;
    return s;
}

static struct replica *replica_of(const struct catalog_partition *p, size_t i)
{
    return replica_on_store(server_of(p->replicas[i].store), store_addr_store(p->replicas[i].store), p->id);
}

/* An index of p->replicas; p->count: nobody leads. */
static size_t leader_in(const struct catalog_partition *p)
{
    size_t i = 0;
    while (i < p->count && (replica_of(p, i) == NULL || !replica_leads(replica_of(p, i)))) i++;
    return i;
}

static unsigned most_on_a_store(void)
{
    unsigned on[8][STORES] = {{0}}, most = 0;
    for (size_t i = 0; i < partitions(); i++) {
        const struct catalog_partition *p = partition(i);
        for (const struct catalog_replica *m = p->replicas; m < p->replicas + p->count; m++) {
            unsigned count = ++on[store_addr_node(m->store)][store_addr_store(m->store)];
            most = MAX(most, count);
        }
    }
    return most;
}

/* ---- time ---- */

/* Simulated work takes almost no time, so the leaders are charged for it here. */
static void step(void)
{
    char why[200];
    for (size_t i = 0; now.busy_us != 0 && i < partitions(); i++) {
        const struct catalog_partition *p = partition(i);
        uint64_t busy_ns = now.busy_us * STEP_MS;
        if (leader_in(p) != p->count)
            replica_of(p, leader_in(p))->load.counts.busy_ns += rng_between(&now.rng, busy_ns / 2, busy_ns * 3 / 2);
    }
    world_run(now.rig.w, STEP_MS * NS_PER_MS);
    sim_repairs_have_ended(now.rig.c, why, sizeof why);
}

static void run_for(unsigned seconds)
{
    for (unsigned i = 0; i < seconds * 1000 / STEP_MS; i++) step();
}

static bool is_whole(void)
{
    char why[200];
    return sim_repairs_have_ended(now.rig.c, why, sizeof why) && sim_cluster_whole(now.rig.c, why, sizeof why);
}

static bool within(unsigned seconds, bool (*holds)(void))
{
    for (unsigned i = 0; i < seconds * 1000 / STEP_MS && !holds(); i++) step();
    return holds();
}

/* ---- the cluster and its client ---- */

static void create(struct actor *a) { OK(data_internal_table(a->s, now.name, &now.table, &a->err)); }

static void begin(uint64_t seed, unsigned nodes, unsigned shards, const char *name)
{
    struct node_options defaults;
    node_options_default(&defaults);
    memset(&now, 0, sizeof now);
    now.name = name;
    now.pause_ms = 30;
    rng_init(&now.rng, seed);
    now.rig.w = world_new(seed);
    now.rig.c = sim_cluster_new(
        now.rig.w, &(struct sim_cluster_options){.nodes = nodes, .shards = shards, .stores = STORES, .partitions = 1});
    now.rig.c->base.databases = defaults.databases;
    now.rig.c->base.split_keys = defaults.split_keys;
    now.rig.c->base.split_load = defaults.split_load;
    now.rig.c->base.merge_after_ns = 20 * NS_PER_S;
    thread_use_begin(now.rig.c);
    run_for(8);
    assert_true(sim_cluster_ready(now.rig.c));
    actor_run(&now.rig, 0, &now.admin, create);
    run_for(4);
    assert_true(within(20, is_whole));
}

/* It holds a lock for a moment, and is not retried: no move may cost it that lock. */
static void work(struct actor *a)
{
    for (; !now.stopping; now.commits++) {
        char key[8];
        struct data_value value;
        snprintf(key, sizeof key, "%c%03u", 'a' + (int)(now.commits % PARTS), (unsigned)rng_below(&now.rng, 1000));
        struct bytes name = K(key);
        txn_begin(a->s, (struct txn_options){TXN_READ_COMMITTED});
        OK(data_get(a->s, now.table, &name, 1, DATA_UPDATE, 0, &value, &a->err));
        OK(data_sleep(a->s, now.pause_ms * NS_PER_MS, &a->err));
        OK(data_put(a->s, now.table, name, K("v"), &a->err));
        OK(txn_commit(a->s, &a->err));
    }
}

static void start_client(void) { actor_start(&now.rig, 0, &now.client, work); }

static void stop_client(void)
{
    now.stopping = true;
    if (now.client.rig != NULL) actor_wait(&now.client);
    now.stopping = false;
}

static bool end(bool good)
{
    stop_client();
    const char *finding = sim_cluster_finding(now.rig.c);
    if (finding != NULL) print_message("%s\n", finding);
    good = good && finding == NULL && sim_cluster_agrees(now.rig.c, stdout);
    rig_deinit(&now.rig);
    return good;
}

static void change(uint16_t opcode, struct buf *body)
{
    assert_int_equal(propose(now.rig.c, &now.rig.c->servers[0], opcode, body), 'i');
}

static void split_last(char at)
{
    struct buf body = {0};
    struct point point;
    const struct catalog_partition *p = partition(partitions() - 1);
    place_of(catalog_table(cluster_catalog(now.rig.c), now.table)->is.by, bytes_of(&at, 1), &point);
    catalog_op_split(&body, p->epoch, p->id, &point, true);
    change(CATALOG_SPLIT, &body);
    assert_true(within(20, is_whole));
}

static void want(const struct catalog_partition *p)
{
    struct buf body = {0};
    catalog_op_partition(&body, p->epoch, p);
    change(CATALOG_PARTITION, &body);
}

static void move_to_next_store(size_t number, size_t replica)
{
    struct catalog_partition *p = partition(number);
    sim_store_move(p, replica, (store_addr_store(p->replicas[replica].store) + 1) % STORES);
    want(p);
}

static void set_moves_held(const char *value)
{
    struct buf body = {0};
    catalog_op_setting(&body, MOVES_HELD, value);
    change(CATALOG_SETTING, &body);
}

/* ---- the planner ---- */

static void eight_busy_partitions_spread(uint64_t seed, unsigned nodes, unsigned shards)
{
    uint64_t leaders[PARTS];
    begin(seed, nodes, shards, DATABASE);
    set_moves_held("yes");
    for (int i = 1; i < PARTS; i++) split_last((char)('a' + i));
    assert_int_equal(most_on_a_store(), PARTS);
    set_moves_held("no");
    now.busy_us = 100000;
    now.pause_ms = 100;
    start_client();
    run_for(100);
    uint64_t replicas = cluster_catalog(now.rig.c)->next_replica;
    assert_in_range(most_on_a_store(), 1, 3);
    for (size_t i = 0; i < PARTS; i++) leaders[i] = partition(i)->preferred;
    run_for(by_tier(100, 300));
    for (size_t i = 0; i < PARTS; i++) assert_int_equal(partition(i)->preferred, leaders[i]);
    assert_int_equal(cluster_catalog(now.rig.c)->next_replica, replicas);
    stop_client(); /* beside a writer, a follower may be an entry behind */
    run_for(1);
    assert_true(end(is_whole()));
}

static void test_eight_on_one_node(void **state) { eight_busy_partitions_spread(1, 1, STORES); }
static void test_eight_on_five_nodes(void **state) { eight_busy_partitions_spread(5, 5, 1); }

static void test_eight_on_three_nodes(void **state)
{
    for (uint64_t seed = 4; seed <= by_tier(4, 7); seed++) eight_busy_partitions_spread(seed, 3, 2);
}

static bool is_spread(void) { return partitions() == 2 && most_on_a_store() == 1; }
static bool is_one_partition(void) { return partitions() == 1; }

static void one_partition_spreads(const char *name)
{
    begin(1, 1, 2, name);
    now.busy_us = 500000;
    now.pause_ms = 10;
    thread_use.leaders_permille = 950;
    start_client();
    assert_true(within(100, is_spread));
    thread_use.leaders_permille = 500;
    run_for(40); /* twice merge-after */
    assert_true(is_spread());
    stop_client();
    now.busy_us = thread_use.leaders_permille = 0;
    assert_true(end(within(120, is_one_partition)));
}

static void test_saturated_database_spreads(void **state) { one_partition_spreads(DATABASE); }
static void test_saturated_table_group_spreads(void **state) { one_partition_spreads(TABLE_GROUP); }

/* ---- one move ---- */

static bool leader_moves_under_locks(uint64_t seed)
{
    bool good = true;
    begin(seed, seed % 2 == 0 ? 1 : 3, 2, DATABASE);
    start_client();
    run_for(20); /* the leader comes to the client's node */
    now.pause_ms = 2;
    for (unsigned i = 0; i < STORES && good; i++) {
        size_t leader = leader_in(partition(0));
        store_addr_t from = partition(0)->replicas[leader].store;
        move_to_next_store(0, leader);
        good = within(20, is_whole);
        store_addr_t to = partition(0)->replicas[leader_in(partition(0))].store;
        good = good && to != from && store_addr_node(to) == store_addr_node(from);
    }
    return end(good);
}

static void test_leader_stays_on_its_node(void **state)
{
    assert_true(leader_moves_under_locks(1));
    assert_true(leader_moves_under_locks(2));
}

static bool has_replica_beside_the_client(void) { return replica_on_store(now.rig.c->servers, 0, partition(0)->id); }

static bool client_beside_the_learner_is_served(uint64_t seed)
{
    begin(seed, 1, STORES, DATABASE);
    if (has_replica_beside_the_client()) move_to_next_store(0, 0);
    assert_true(within(20, is_whole));
    start_client();
    set_moves_held("yes");
    struct catalog_partition *p = partition(0);
    sim_store_move(p, 0, 0);
    want(p);
    assert_true(within(5, has_replica_beside_the_client));
    uint64_t before = now.commits;
    run_for(3);
    bool served = now.commits > before + 30;
    set_moves_held("no");
    return end(served && within(20, is_whole));
}

static void test_client_beside_the_learner(void **state) { assert_true(client_beside_the_learner_is_served(1)); }

/* Moves the leader's replica, and stops the world when the new one has reached the step. Returns the new one's store. */
static store_addr_t move_leader_until(enum move_step wanted)
{
    enum move_step reached = MOVE_WAITS;
    size_t leader = leader_in(partition(0)), count = partition(0)->count;
    struct replica *r = replica_of(partition(0), leader);
    move_to_next_store(0, leader);
    struct catalog_replica added = partition(0)->replicas[count];
    for (unsigned i = 0; i < 1000000 && reached != wanted; i++) {
        struct raft_view view;
        struct replica_copy copy;
        world_step(now.rig.w);
        raft_view(r->raft, &view);
        reached = move_step(&added, view.config, replica_copying(r, added.replica_id, &copy));
        assert_int_not_equal(reached, MOVE_IN_PLACE);
    }
    assert_int_equal(reached, wanted);
    return added.store;
}

static void lock_for_a_second(struct actor *a)
{
    struct bytes name = K("held");
    struct data_value value;
    txn_begin(a->s, (struct txn_options){TXN_READ_COMMITTED});
    OK(data_get(a->s, now.table, &name, 1, DATA_UPDATE, 0, &value, &a->err));
    OK(data_sleep(a->s, NS_PER_S, &a->err));
    OK(data_put(a->s, now.table, name, K("v"), &a->err));
    a->outcome = txn_commit(a->s, &a->err);
}

/* The old leader has logged its locks by then. */
static bool lock_during_the_swap_holds(uint64_t seed)
{
    begin(seed, 3, 1, DATABASE);
    actor_run(&now.rig, 0, &now.admin, lock_for_a_second);
    move_leader_until(MOVE_SWITCHES);
    actor_run(&now.rig, 0, &now.admin, lock_for_a_second);
    return end(now.admin.outcome == ST_OK && within(20, is_whole));
}

static void test_lock_during_the_swap(void **state) { assert_true(lock_during_the_swap_holds(1)); }

static void test_power_lost_at_each_step(void **state)
{
    for (unsigned nodes = 1; nodes <= 3; nodes += 2)
        for (enum move_step at = MOVE_COPIES; at <= MOVE_SWITCHES; at++) {
            begin(at, nodes, 2, DATABASE);
            now.pause_ms = 1;
            start_client();
            run_for(1);
            stop_client();
            store_addr_t added = move_leader_until(at);
            for (unsigned i = 0; i < nodes; i++) server_crash(&now.rig.c->servers[i], SIM_POWER_LOSS);
            for (unsigned i = 0; i < nodes; i++) server_start(&now.rig.c->servers[i]);
            run_for(5);
            assert_true(within(30, is_whole));
            assert_true(end(partition(0)->replicas[nodes - 1].store == added));
        }
}

static void note_checkpoint(void *status, enum status st, const char *dir, const char *text)
{
    *(enum status *)status = st;
}

static void begin_checkpoint(void *status) { checkpoint_begin(now.rig.c->servers[0].node, note_checkpoint, status); }

static enum status make_checkpoint(void)
{
    enum status st = ST_NOT_READY;
    world_call(world_loop(now.rig.c->servers[0].machine, 0), begin_checkpoint, &st);
    for (unsigned i = 0; i < 100 && st == ST_NOT_READY; i++) step();
    return st;
}

/* Its catalog would name the replica that has just stopped getting the log. */
static void test_checkpoint_at_the_swap_is_refused(void **state)
{
    begin(1, 1, 2, DATABASE);
    move_leader_until(MOVE_SWITCHES);
    assert_int_equal(make_checkpoint(), ST_BUSY);
    assert_true(within(20, is_whole));
    set_moves_held("yes");
    move_to_next_store(0, 0);
    run_for(2);
    assert_int_equal(make_checkpoint(), ST_OK);
    assert_true(end(true));
}

static void clone_table(struct actor *a)
{
    struct table_definition definition = catalog_table(cluster_catalog(now.rig.c), now.table)->is;
    snprintf(definition.name, sizeof definition.name, "_sql.78");
    definition.extra[TABLE_EXTRA_COPIED_AT] = 1;
    definition.extra[TABLE_EXTRA_BESIDE] = now.table;
    definition.extra[TABLE_EXTRA_FAMILY] = now.table;
    OK(data_create_like(a->s, now.table, definition, &now.table, &a->err));
}

static void test_catalog_keeps_the_family_of_a_clone(void **state)
{
    struct catalog_partition source;
    begin(1, 3, 1, DATABASE);
    catalog_partition_copy(&source, partition(0));
    actor_run(&now.rig, 0, &now.admin, clone_table);
    const struct catalog_table *clone = catalog_table(cluster_catalog(now.rig.c), now.table);
    assert_int_equal(clone_family(&clone->is, clone->id), source.table);
    assert_int_equal(clone->is.extra[TABLE_EXTRA_BESIDE], 0);
    assert_true(end(clone->id != source.table && catalog_side_by_side(&source, partition(0))));
}

/* ---- without traffic ---- */

static void fence(void *replica) { replica_fence(replica, "the test says so"); }

static void fill(struct actor *a)
{
    char key[16];
    uint8_t value[4000];
    for (unsigned i = 0; i < 100; i++) {
        snprintf(key, sizeof key, "%c%u", 'a' + i % PARTS, i);
        for (size_t k = 0; k < sizeof value; k++) value[k] = (uint8_t)rng_next(&now.rng);
        txn_begin(a->s, (struct txn_options){0});
        OK(data_put(a->s, now.table, K(key), bytes_of(value, sizeof value), &a->err));
        OK(txn_commit(a->s, &a->err));
    }
}

/* The rate makes each copy wait for ticks. */
static void begin_idle(uint64_t seed)
{
    struct buf body = {0};
    begin(seed, 3, 1, TABLE_GROUP);
    for (unsigned i = 0; i < 3; i++)
        for (size_t k = 0; k < STORES; k++) {
            struct host_limits *limits = &now.rig.c->servers[i].node->shards[0].hosts[k]->limits;
            limits->snapshot_chunk_bytes = 8192;
            limits->sweep_ns = limits->scrub_ns = 0;
        }
    actor_run(&now.rig, 0, &now.admin, fill);
    catalog_op_setting(&body, MOVE_RATE, "100000");
    change(CATALOG_SETTING, &body);
    run_for(200); /* until the load is forgotten, and the rows are flushed */
}

static bool idle_repair_ends(uint64_t seed)
{
    begin_idle(seed);
    struct catalog_partition *p = partition(0);
    size_t follower = (leader_in(p) + 1) % p->count;
    world_call(world_loop(server_of(p->replicas[follower].store)->machine, 0), fence, replica_of(p, follower));
    step();
    assert_false(is_whole());
    return end(within(20, is_whole));
}

static void test_repair_ends_without_traffic(void **state) { assert_true(idle_repair_ends(1)); }

static void test_move_and_merge_end_without_traffic(void **state)
{
    struct buf body = {0};
    begin_idle(1);
    split_last('e');
    for (size_t i = 0; i < 3; i++) {
        move_to_next_store(1, 0);
        assert_true(within(20, is_whole));
    }
    run_for(60);
    catalog_op_merge(&body, partition(0)->epoch, partition(0)->id, MERGE_WANT);
    change(CATALOG_MERGE, &body);
    assert_true(end(within(40, is_one_partition) && within(10, is_whole)));
}

/* ---- the next leader ---- */

/* As if it waited for a row from the disk. */
static void stop_applying(void *replica) { ((struct replica *)replica)->apply.fetching = true; }

static void apply_again(void *replica)
{
    ((struct replica *)replica)->apply.fetching = false;
    host_wake(replica);
}

static bool transfer_waits_for_apply(uint64_t seed)
{
    begin(seed, 3, 1, "test");
    start_client();
    run_for(1);
    struct catalog_partition *p = partition(0);
    size_t leader = leader_in(p), next = (leader + 1) % p->count;
    struct replica *r = replica_of(p, next);
    struct env_loop *loop = world_loop(server_of(p->replicas[next].store)->machine, 0);
    set_moves_held("yes"); /* or the planner would choose the leader */
    world_call(loop, stop_applying, r);
    run_for(2);
    p = partition(0);
    p->preferred = r->replica_id;
    want(p);
    run_for(4);
    bool waited = leader_in(partition(0)) == leader;
    world_call(loop, apply_again, r);
    run_for(2);
    return end(waited && replica_leads(r));
}

static void test_transfer_waits_for_apply(void **state) { assert_true(transfer_waits_for_apply(1)); }

static void test_planted_bugs_are_found(void **state)
{
#ifdef CAIRN_MUTATIONS
    assert_true(caught("node_counted_twice", leader_moves_under_locks, 1));
    assert_true(caught("any_store_of_the_node", client_beside_the_learner_is_served, 1));
    assert_true(caught("repair_wakes_nobody", idle_repair_ends, 1));
    assert_true(caught("successor_has_not_applied", transfer_waits_for_apply, 1));
#endif
}

int main(int argc, char **argv)
{
    if (argc > 1) cmocka_set_test_filter(argv[1]); /* a pattern of the tests' names */
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_eight_on_one_node),
        cmocka_unit_test(test_eight_on_three_nodes),
        cmocka_unit_test(test_eight_on_five_nodes),
        cmocka_unit_test(test_saturated_database_spreads),
        cmocka_unit_test(test_saturated_table_group_spreads),
        cmocka_unit_test(test_leader_stays_on_its_node),
        cmocka_unit_test(test_client_beside_the_learner),
        cmocka_unit_test(test_lock_during_the_swap),
        cmocka_unit_test(test_power_lost_at_each_step),
        cmocka_unit_test(test_checkpoint_at_the_swap_is_refused),
        cmocka_unit_test(test_catalog_keeps_the_family_of_a_clone),
        cmocka_unit_test(test_repair_ends_without_traffic),
        cmocka_unit_test(test_move_and_merge_end_without_traffic),
        cmocka_unit_test(test_transfer_waits_for_apply),
        cmocka_unit_test(test_planted_bugs_are_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
