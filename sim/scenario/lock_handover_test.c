/* lock_handover_test.c - planned changes of a partition keep its locks, and so fail no READ COMMITTED transaction.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "data/data_internal.h"
#include "data/txn/advisory.h"
#include "data/txn/reclaim.h"
#include "data/txn/savepoint_locks.h"
#include "model/catalog/catalog.h"
#include "sim/scenario/data_test_util.h"
#include "sim/scenario/propose_test_util.h"
#include "sim/world/net.h"

enum { NODES = 4, CLIENT_NODE = 0, WORKERS = 6 };
static const char *const keys[] = {"a", "b", "y", "z"};

/* ---- the changes. Each returns once it has happened ---- */

static struct catalog_partition partition_at(struct rig *g, uint32_t table, size_t position)
{
    struct catalog_partition p = {0};
    for (struct catalog_at at = {0}; catalog_each_of(cluster_catalog(g->c), table, &at, &p);)
        if (position-- == 0) return p;
    return (struct catalog_partition){0};
}

static struct replica *leader_if_any(struct rig *g, uint64_t partition_id, unsigned *out_node)
{
    for (*out_node = 0; *out_node < NODES; ++*out_node) {
        struct replica *r = g->c->servers[*out_node].node ? host_replica(host_of(g, *out_node), partition_id) : NULL;
        if (r != NULL && replica_leads(r)) return r;
    }
    return NULL;
}

static struct replica *leader(struct rig *g, uint64_t partition_id, unsigned *out_node)
{
    for (int i = 0; i < 1000 && leader_if_any(g, partition_id, out_node) == NULL; i++) world_run(g->w, NS_PER_MS);
    assert_non_null(leader_if_any(g, partition_id, out_node));
    return leader_if_any(g, partition_id, out_node);
}

enum new_plan { OTHER_LEADER, LEADER_MOVES, LEADER_MOVES_WHILE_IT_LEADS };

static void propose_plan(struct rig *g, uint32_t table, uint64_t old, enum new_plan plan)
{
    struct catalog_partition p = partition_at(g, table, 0);
    uint64_t unused_nodes = 0;
    struct buf body = {0};
    for (unsigned i = 0; i < NODES; i++) unused_nodes += g->c->servers[i].node_id;
    for (size_t i = 0; i < p.count; i++) {
        uint64_t node_id = store_addr_node(p.replicas[i].store);
        unused_nodes -= node_id; /* leaves the id of the one node that has no replica */
        if (p.replicas[i].replica_id != old && node_id != g->c->servers[CLIENT_NODE].node_id)
            p.preferred = p.replicas[i].replica_id;
        if (p.replicas[i].replica_id == old && plan != OTHER_LEADER) p.replicas[i].roles = 0;
    }
    if (plan == LEADER_MOVES_WHILE_IT_LEADS) p.preferred = 0;
    if (plan != OTHER_LEADER)
        p.replicas[p.count++] = (struct catalog_replica){.store = store_addr(unused_nodes, 0), .roles = RAFT_VOTER};
    catalog_op_partition(&body, p.epoch, &p);
    propose(g->c, &g->c->servers[CLIENT_NODE], CATALOG_PARTITION, &body);
}

/* The planner may take a plan back before it is followed. */
static void replan(struct rig *g, uint32_t table, enum new_plan plan)
{
    unsigned node;
    uint64_t id = partition_at(g, table, 0).id, old = leader(g, id, &node)->replica_id;
    for (int i = 0; i < 3000 && leader(g, id, &node)->replica_id == old; i++) {
        struct catalog_partition p = partition_at(g, table, 0);
        if (p.count == 3 && (i == 0 || p.preferred == old)) propose_plan(g, table, old, plan);
        world_run(g->w, 10 * NS_PER_MS);
    }
    assert_int_not_equal(leader(g, id, &node)->replica_id, old);
}

static void transfer(struct rig *g, uint32_t table) { replan(g, table, OTHER_LEADER); }
static void move_leader(struct rig *g, uint32_t table) { replan(g, table, LEADER_MOVES); }

static void split(struct rig *g, uint32_t table)
{
    for (int i = 0; i < 60 && partition_at(g, table, 1).id == 0; i++) {
        admin_split_middle(g->c, partition_at(g, table, 0).id);
        world_run(g->w, NS_PER_S);
    }
    assert_int_not_equal(partition_at(g, table, 1).id, 0);
}

static void merge(struct rig *g, uint32_t table)
{
    for (int i = 0; i < 60 && partition_at(g, table, 1).id != 0; i++) {
        admin_merge_at(g->c, partition_at(g, table, 0).id, true);
        world_run(g->w, NS_PER_S);
    }
    assert_int_equal(partition_at(g, table, 1).id, 0);
}

static void stop_node(void *server) { node_stop(((struct sim_server *)server)->node); }

static void stop_leader(struct rig *g, uint32_t table)
{
    unsigned node;
    transfer(g, table); /* away from the clients' node */
    leader(g, partition_at(g, table, 0).id, &node);
    world_call(world_loop(g->c->servers[node].machine, 0), stop_node, &g->c->servers[node]);
    world_run(g->w, NS_PER_S);
}

static void (*const changes[])(struct rig *g, uint32_t table) = {transfer, split,       transfer,
                                                                 merge,    move_leader, stop_leader};

static void fill(struct actor *a)
{
    txn_begin(a->s, (struct txn_options){0});
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++) put(a, keys[i], "0");
    OK(txn_commit(a->s, &a->err));
}

static uint32_t start(struct rig *g, uint64_t seed)
{
    struct actor filler = {0};
    *g = (struct rig){.w = world_new(seed)};
    g->c = sim_cluster_new(g->w, &(struct sim_cluster_options){.nodes = NODES, .shards = 1, .partitions = 1});
    world_run(g->w, 5 * NS_PER_S);
    actor_run(g, CLIENT_NODE, &filler, fill);
    world_run(g->w, 20 * NS_PER_S);
    return filler.table;
}

/* ---- one long transaction ---- */

static void lock_both_ends(struct actor *a)
{
    txn_begin(a->s, (struct txn_options){0});
    OK(lock_key(a, "a", DATA_UPDATE, 0));
    OK(lock_key(a, "z", DATA_SHARE, 0));
    OK(data_lock_range(a->s, a->table, (struct data_range){K("x"), K("yy")}, 0, &a->err));
}

/* More than a hand-over lists. */
static void lock_both_ends_and_many(struct actor *a)
{
    char key[16];
    lock_both_ends(a);
    for (unsigned i = 0; i < 600; i++) {
        snprintf(key, sizeof key, "%c%u", i % 2 != 0 ? 'a' : 'z', i);
        OK(lock_key(a, key, DATA_UPDATE, 0));
    }
}

/* Only the hand-over keeps these, as their coordinator has forgotten them. */
static void lock_both_ends_unreclaimed(struct actor *a)
{
    lock_both_ends(a);
    reclaim_free(a->s->txn);
}

static void confirm_and_abort(struct actor *a)
{
    OK(txn_confirm_locks(a->s, &a->err));
    txn_abort(a->s);
}

static void finds_them_locked(struct actor *a)
{
    EXPECT(ST_LOCKED, lock_key(a, "a", DATA_SHARE, DATA_NOWAIT));
    EXPECT(ST_LOCKED, lock_key(a, "y", DATA_SHARE, DATA_NOWAIT));
    EXPECT(ST_LOCKED, lock_key(a, "z", DATA_UPDATE, DATA_NOWAIT));
    OK(lock_key(a, "z", DATA_SHARE, DATA_NOWAIT));
    OK(lock_key(a, "b", DATA_UPDATE, DATA_NOWAIT));
}

static void lock_all(struct actor *a)
{
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++) OK(lock_key(a, keys[i], DATA_EXCLUSIVE, 0));
}

static bool outlast_each_change(uint64_t seed, void (*lock)(struct actor *a))
{
    struct rig g;
    struct actor holder = {0}, other = {0};
    uint32_t table = start(&g, seed);
    for (size_t i = 0; i < ARRAY_COUNT(changes); i++) {
        actor_run(&g, CLIENT_NODE, &holder, lock);
        changes[i](&g, table);
        actor_run(&g, CLIENT_NODE, &other, finds_them_locked);
        world_run(g.w, 5 * NS_PER_S); /* longer than a lease */
        actor_run(&g, CLIENT_NODE, &other, finds_them_locked);
        actor_run(&g, CLIENT_NODE, &holder, confirm_and_abort);
        actor_start(&g, CLIENT_NODE, &other, lock_all);
        assert_in_range(actor_wait(&other), 0, 500);
    }
    rig_deinit(&g);
    return true;
}

static bool locks_outlast_each_change(uint64_t seed) { return outlast_each_change(seed, lock_both_ends_unreclaimed); }

static void test_locks_outlast_each_change_and_end_with_their_transaction(void **state)
{
    assert_true(locks_outlast_each_change(1));
    assert_true(outlast_each_change(1, lock_both_ends_and_many));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("txn_locks_not_handed_over", locks_outlast_each_change, 1));
#endif
}

/* Returns the node of a replica other than `old` that has been elected, or NODES. */
static unsigned successor_of(struct rig *g, uint64_t partition_id, uint64_t old)
{
    for (unsigned node = 0; node < NODES; node++) {
        const struct replica *r = host_replica(host_of(g, node), partition_id);
        if (r != NULL && r->replica_id != old && r->led_term != 0) return node;
    }
    return NODES;
}

/* A node that stops first drains its clients, which gives a new leader time to apply. */
static void stop_node_without_drain(void *server)
{
    host_hand_over_all(((struct sim_server *)server)->node->shards[0].hosts[0]);
    stop_node(server);
}

static bool locks_outlast_a_leader_that_stops_at_once(uint64_t seed)
{
    struct rig g;
    struct actor holder = {0}, other = {0};
    unsigned node;
    uint32_t table = start(&g, seed);
    uint64_t id = partition_at(&g, table, 0).id, old = leader(&g, id, &node)->replica_id;
    actor_run(&g, CLIENT_NODE, &holder, lock_both_ends_unreclaimed);
    propose_plan(&g, table, old, OTHER_LEADER);
    for (int i = 0; i < 500000 && (node = successor_of(&g, id, old)) == NODES; i++) world_run(g.w, 20 * NS_PER_US);
    assert_in_range(node, CLIENT_NODE + 1, NODES - 1);
    world_call(world_loop(g.c->servers[node].machine, 0), stop_node_without_drain, &g.c->servers[node]);
    world_run(g.w, NS_PER_S);
    actor_run(&g, CLIENT_NODE, &other, finds_them_locked);
    actor_run(&g, CLIENT_NODE, &holder, confirm_and_abort);
    rig_deinit(&g);
    return true;
}

static void test_locks_outlast_a_leader_that_stops_at_once(void **state)
{
    for (uint64_t seed = 1; seed <= 3; seed++) assert_true(locks_outlast_a_leader_that_stops_at_once(seed));
#ifdef CAIRN_MUTATIONS
    uint64_t seed = 1;
    while (seed <= 12 && !caught("unapplied_locks_not_awaited", locks_outlast_a_leader_that_stops_at_once, seed))
        seed++;
    assert_in_range(seed, 1, 12);
#endif
}

/* ---- a savepoint ---- */

static struct lock_mark savepoint;

static void lock_more_under_a_savepoint(struct actor *a)
{
    lock_both_ends(a);
    savepoint = txn_mark_locks(a->s);
    OK(lock_key(a, "z", DATA_EXCLUSIVE, 0));
    OK(data_lock_range(a->s, a->table, (struct data_range){K("b"), K("c")}, 0, &a->err));
}

static void roll_back(struct actor *a) { txn_release_locks(a->s, &savepoint); }

static void test_a_rollback_releases_locks_that_were_handed_over(void **state)
{
    struct rig g;
    struct actor holder = {0}, other = {0};
    uint32_t table = start(&g, 1);
    for (size_t i = 0; i < ARRAY_COUNT(changes); i++) {
        actor_run(&g, CLIENT_NODE, &holder, lock_more_under_a_savepoint);
        changes[i](&g, table);
        actor_run(&g, CLIENT_NODE, &holder, roll_back);
        actor_run(&g, CLIENT_NODE, &other, finds_them_locked);
        actor_run(&g, CLIENT_NODE, &holder, confirm_and_abort);
    }
    rig_deinit(&g);
}

/* ---- a queue that lines up anew ---- */

static void lock_first(struct actor *a)
{
    txn_begin(a->s, (struct txn_options){0});
    OK(lock_key(a, "a", DATA_KEY_SHARE, 0));
}

static void release_first(struct actor *a) { txn_abort(a->s); }

static unsigned waiter_count, refused_waiters;

/* Those that only the queue holds up hear the probes of the waiters ahead of them. */
static void wait_in_line(struct actor *a)
{
    txn_begin(a->s, (struct txn_options){0});
    refused_waiters += lock_key(a, "a", waiter_count++ % 3 == 0 ? DATA_EXCLUSIVE : DATA_UPDATE, 0) != ST_OK;
    txn_abort(a->s);
}

static bool waiters_outlast_each_change(uint64_t seed)
{
    struct rig g;
    struct actor holder = {0}, waiters[WORKERS] = {0};
    uint32_t table = start(&g, seed);
    waiter_count = refused_waiters = 0;
    actor_run(&g, CLIENT_NODE, &holder, lock_first);
    for (size_t i = 0; i < WORKERS; i++) {
        actor_start(&g, CLIENT_NODE, &waiters[i], wait_in_line);
        world_run(g.w, 170 * NS_PER_MS);
    }
    for (size_t i = 0; i < ARRAY_COUNT(changes); i++) {
        world_run(g.w, 2 * NS_PER_S);
        changes[i](&g, table);
    }
    actor_run(&g, CLIENT_NODE, &holder, release_first);
    for (size_t i = 0; i < WORKERS; i++) actor_wait(&waiters[i]);
    rig_deinit(&g);
    return refused_waiters == 0;
}

static void test_a_queue_in_a_new_order_is_no_deadlock(void **state)
{
    for (uint64_t seed = 1; seed <= 4; seed++) assert_true(waiters_outlast_each_change(seed));
#ifdef CAIRN_MUTATIONS
    uint64_t seed = 1;
    while (seed <= 20 && !caught("deadlock_not_confirmed", waiters_outlast_each_change, seed)) seed++;
    assert_in_range(seed, 1, 20);
#endif
}

/* ---- many short ones, on the same rows ---- */

static struct {
    bool ending;
    unsigned commits;
    uint64_t longest_ns;
} load;

static void increment(struct actor *a, const char *key)
{
    char text[24];
    snprintf(text, sizeof text, "%ld", strtol(value_of(a, key, DATA_UPDATE, 0), NULL, 10) + 1);
    put(a, key, text);
}

static void work(struct actor *a)
{
    while (!load.ending) {
        uint64_t began_ns = world_now_ns(a->rig->w);
        txn_begin(a->s, (struct txn_options){0});
        increment(a, "a");
        OK(data_sleep(a->s, 10 * NS_PER_MS, &a->err));
        increment(a, "z");
        OK(txn_commit(a->s, &a->err));
        load.commits++;
        load.longest_ns = MAX(load.longest_ns, world_now_ns(a->rig->w) - began_ns);
    }
}

static void check_sums(struct actor *a)
{
    char text[24];
    snprintf(text, sizeof text, "%u", load.commits);
    HAS("a", text);
    HAS("z", text);
}

static void test_no_transaction_fails_or_waits_for_a_lease(void **state)
{
    struct rig g;
    struct actor workers[WORKERS] = {0};
    uint32_t table = start(&g, 2);
    for (size_t i = 0; i < WORKERS; i++) actor_start(&g, CLIENT_NODE, &workers[i], work);
    for (size_t i = 0; i < ARRAY_COUNT(changes); i++) {
        unsigned before = load.commits;
        changes[i](&g, table);
        world_run(g.w, 3 * NS_PER_S);
        assert_true(load.commits > before + 50);
    }
    load.ending = true;
    for (size_t i = 0; i < WORKERS; i++) actor_wait(&workers[i]);
    assert_in_range(load.longest_ns / NS_PER_MS, 0, 1500);
    actor_run(&g, CLIENT_NODE, &workers[0], check_sums);
    rig_deinit(&g);
}

/* ---- advisory locks ---- */

static struct {
    uint64_t told_ns, granted_ns; /* the holder of its loss; the lock to its rival */
} advisory;

static void note_lost(void *ctx) { advisory.told_ns = world_now_ns(((struct actor *)ctx)->rig->w); }

static void hold_advisory(struct actor *a)
{
    txn_begin(a->s, (struct txn_options){0});
    txn_watch_locks(a->s, note_lost, a);
    OK(data_lock_advisory(a->s, a->table, K("z"), DATA_EXCLUSIVE, 0, &a->err));
}

static void take_advisory(struct actor *a)
{
    txn_begin(a->s, (struct txn_options){0});
    OK(data_lock_advisory(a->s, a->table, K("z"), DATA_EXCLUSIVE, 0, &a->err));
    advisory.granted_ns = world_now_ns(a->rig->w);
    txn_abort(a->s);
}

/* The holder's node is cut off. With `leads` it is the leader too, so the lock is lost in a failover. */
static bool the_holder_is_told_first(bool leads)
{
    struct rig g;
    struct actor holder = {0}, rival = {0};
    unsigned node;
    uint32_t table = start(&g, 3);
    leader(&g, partition_at(&g, table, 0).id, &node);
    if (!leads) node = (node + 1) % NODES;
    advisory.told_ns = UINT64_MAX;
    actor_run(&g, node, &holder, hold_advisory);
    actor_start(&g, (node + 1) % NODES, &rival, take_advisory);
    world_run(g.w, 10 * NS_PER_S);
    assert_true(!rival.done && advisory.told_ns == UINT64_MAX);
    for (unsigned i = 0; i < NODES; i++) {
        if (i != node) net_cut(g.c->servers[i].machine, g.c->servers[node].machine);
        if (i != node) net_cut(g.c->servers[node].machine, g.c->servers[i].machine);
    }
    actor_wait(&rival);
    bool first = advisory.told_ns < advisory.granted_ns;
    rig_deinit(&g);
    return first;
}

static void test_the_holder_of_an_advisory_lock_is_told_before_another_gets_it(void **state)
{
    assert_true(the_holder_is_told_first(false));
    assert_true(the_holder_is_told_first(true));
#ifdef CAIRN_MUTATIONS
    mutation_set("advisory_lock_kept_unconfirmed");
    assert_false(the_holder_is_told_first(false));
    mutation_set("advisory_lock_granted_at_once");
    assert_false(the_holder_is_told_first(true));
    mutation_set(NULL);
#endif
}

static void take_other_advisory_locks(struct actor *a)
{
    while (!load.ending) {
        uint64_t began_ns = world_now_ns(a->rig->w);
        txn_begin(a->s, (struct txn_options){0});
        OK(data_lock_advisory(a->s, a->table, K("a"), DATA_EXCLUSIVE, 0, &a->err));
        OK(data_lock_advisory(a->s, a->table, K("zz"), DATA_EXCLUSIVE, 0, &a->err));
        txn_abort(a->s);
        load.longest_ns = MAX(load.longest_ns, world_now_ns(a->rig->w) - began_ns);
        OK(data_sleep(a->s, 50 * NS_PER_MS, &a->err));
    }
}

static void test_planned_changes_neither_end_nor_stall_advisory_locks(void **state)
{
    struct rig g;
    struct actor holder = {0}, taker = {0};
    uint32_t table = start(&g, 4);
    load.ending = false;
    load.longest_ns = advisory.told_ns = 0;
    actor_run(&g, CLIENT_NODE, &holder, hold_advisory);
    actor_start(&g, CLIENT_NODE, &taker, take_other_advisory_locks);
    for (size_t i = 0; i < ARRAY_COUNT(changes); i++) {
        changes[i](&g, table);
        world_run(g.w, 3 * NS_PER_S);
    }
    load.ending = true;
    actor_wait(&taker);
    assert_int_equal(advisory.told_ns, 0);
    assert_in_range(load.longest_ns / NS_PER_MS, 0, 1500);
    rig_deinit(&g);
}

/* ---- all disks stall in the middle of a change ---- */

static bool is_being_removed(const struct replica *r, const struct raft_view *view)
{
    const struct raft_member *self = raft_config_find(view->config, r->replica_id);
    return view->role == RAFT_LEADER && (self == NULL || !(self->roles & RAFT_VOTER));
}

static bool is_candidate(const struct replica *r, const struct raft_view *view) { return view->role == RAFT_CANDIDATE; }

static void stall_when(struct rig *g, uint32_t table, enum new_plan plan,
                       bool (*is_moment)(const struct replica *r, const struct raft_view *view))
{
    unsigned node;
    uint64_t id = partition_at(g, table, 0).id, end_ns = world_now_ns(g->w) + 10 * NS_PER_S;
    uint64_t old = leader(g, id, &node)->replica_id, steps = 0;
    for (bool has_come = false; !has_come; steps++) {
        struct catalog_partition p = partition_at(g, table, 0);
        if (steps % 1000 == 0 && p.count == 3 && (steps == 0 || p.preferred == old)) propose_plan(g, table, old, plan);
        world_run(g->w, 10 * NS_PER_US);
        assert_true(world_now_ns(g->w) < end_ns);
        for (unsigned i = 0; i < NODES; i++) {
            const struct replica *r = host_replica(host_of(g, i), id);
            struct raft_view view;
            if (r != NULL) raft_view(r->raft, &view);
            has_come = has_come || (r != NULL && is_moment(r, &view));
        }
    }
    for (unsigned i = 0; i < NODES; i++) sim_disk_stall(g->c->servers[i].machine, 10 * NS_PER_S);
}

static bool advisory_lock_outlasts_a_stalled_move(uint64_t seed)
{
    struct rig g;
    struct actor holder = {0};
    uint32_t table = start(&g, seed);
    advisory.told_ns = 0;
    actor_run(&g, CLIENT_NODE, &holder, hold_advisory);
    stall_when(&g, table, LEADER_MOVES_WHILE_IT_LEADS, is_being_removed);
    world_run(g.w, 15 * NS_PER_S);
    rig_deinit(&g);
    return advisory.told_ns == 0;
}

static void write_one(struct actor *a) { a->outcome = data_put(a->s, a->table, K("m"), K("1"), &a->err); }

static bool writes_outwait_a_stalled_election(uint64_t seed)
{
    struct rig g;
    struct actor writers[NODES] = {0};
    bool good = true;
    stall_when(&g, start(&g, seed), OTHER_LEADER, is_candidate);
    for (unsigned i = 0; i < NODES; i++) actor_start(&g, i, &writers[i], write_one);
    for (unsigned i = 0; i < NODES; i++) {
        actor_wait(&writers[i]);
        good = good && writers[i].outcome == ST_OK;
    }
    rig_deinit(&g);
    return good;
}

static void test_a_change_that_meets_stalled_disks_is_only_a_delay(void **state)
{
    for (uint64_t seed = 1; seed <= 2; seed++) {
        assert_true(advisory_lock_outlasts_a_stalled_move(seed));
        assert_true(writes_outwait_a_stalled_election(seed));
    }
#ifdef CAIRN_MUTATIONS
    assert_true(caught("leaving_leader_confirms_nothing", advisory_lock_outlasts_a_stalled_move, 1));
    assert_true(caught("stalled_election_not_awaited", writes_outwait_a_stalled_election, 1));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_locks_outlast_each_change_and_end_with_their_transaction),
        cmocka_unit_test(test_locks_outlast_a_leader_that_stops_at_once),
        cmocka_unit_test(test_a_rollback_releases_locks_that_were_handed_over),
        cmocka_unit_test(test_a_queue_in_a_new_order_is_no_deadlock),
        cmocka_unit_test(test_no_transaction_fails_or_waits_for_a_lease),
        cmocka_unit_test(test_the_holder_of_an_advisory_lock_is_told_before_another_gets_it),
        cmocka_unit_test(test_planned_changes_neither_end_nor_stall_advisory_locks),
        cmocka_unit_test(test_a_change_that_meets_stalled_disks_is_only_a_delay),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
