/* hiccup_test.c - stalled disks and pauses delay requests, and fail none while a majority lives.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/changes/wakeup.h"
#include "data/txn/advisory.h"
#include "model/catalog/catalog.h"
#include "router/gate/gate_patience.h"
#include "sim/scenario/data_test_util.h"
#include "sim/world/net.h"

enum { NODES_MAX = 3, STALL_S = 10, QUEUE_BYTES = 8192 };

static struct {
    struct rig g;
    uint64_t partition;
    unsigned leader;
    int64_t sum;
    uint8_t writers;
    bool is_about_to_wait;
} now;

static struct sim_node *machine(unsigned node) { return now.g.c->servers[node].machine; }
static unsigned follower(unsigned which) { return (now.leader + which) % now.g.c->count; }

static uint64_t term(void)
{
    struct raft_view view;
    raft_view(host_replica(host_of(&now.g, follower(1)), now.partition)->raft, &view);
    return view.term;
}

static void stall_all(unsigned seconds)
{
    for (unsigned i = 0; i < now.g.c->count; i++) sim_disk_stall(machine(i), seconds * NS_PER_S);
}

static void write_key(struct actor *a) { a->outcome = data_put(a->s, a->table, K("other"), K("1"), &a->err); }
static void count(struct actor *a) { a->outcome = data_sequence(a->s, a->table, K("sum"), 1, &now.sum, &a->err); }
static void commit(struct actor *a) { a->outcome = txn_commit(a->s, &a->err); }
static void find_update(struct actor *a) { HAS("row", "new"); }

static void update(struct actor *a)
{
    data_set_lock_timeout(a->s, NS_PER_S);
    txn_begin(a->s, (struct txn_options){0});
    OK(lock_key(a, "row", DATA_EXCLUSIVE, 0));
    put(a, "row", "new");
}

static void start_with(uint64_t seed, struct sim_cluster_options options)
{
    struct actor founder = {0};
    struct catalog_partition p;
    now.g = (struct rig){.w = world_new(seed)};
    options.shards = options.partitions = 1;
    now.g.c = sim_cluster_new(now.g.w, &options);
    world_run(now.g.w, 5 * NS_PER_S);
    actor_run(&now.g, 0, &founder, write_key);
    world_run(now.g.w, 10 * NS_PER_S);
    assert_true(catalog_each_of(cluster_catalog(now.g.c), founder.table, &(struct catalog_at){0}, &p));
    now.partition = p.id;
    now.leader = leader_of(&now.g, p.id);
}

static void start(uint64_t seed, unsigned nodes) { start_with(seed, (struct sim_cluster_options){.nodes = nodes}); }

static bool ends(bool good)
{
    rig_deinit(&now.g);
    return good;
}

/* The COMMIT is logged before its deadline and answered late; or, if it comes after `delay_ms`, it expires and is made again. */
static bool commits_through_stall(uint64_t seed, unsigned nodes, unsigned delay_ms)
{
    struct actor holder = {0}, counters[NODES_MAX] = {0};
    start(seed, nodes);
    uint64_t before = term();
    actor_run(&now.g, follower(seed % 2), &holder, update);
    stall_all(STALL_S);
    world_run(now.g.w, delay_ms * NS_PER_MS);
    actor_start(&now.g, follower(seed % 2), &holder, commit);
    for (unsigned i = 0; i < nodes; i++) actor_start(&now.g, i, &counters[i], count);
    uint64_t took_ms = delay_ms + actor_wait(&holder);
    bool good = holder.outcome == ST_OK && took_ms < (STALL_S + 1) * 1000ull && term() == before;
    for (unsigned i = 0; i < nodes; i++) {
        actor_wait(&counters[i]);
        good = good && counters[i].outcome == ST_OK;
    }
    if (!good) return ends(false);
    actor_run(&now.g, 0, &counters[0], find_update);
    actor_run(&now.g, 0, &counters[0], count);
    return ends(now.sum == nodes + 1);
}

static bool sole_voter_stays(uint64_t seed)
{
    return commits_through_stall(seed, 1, 0) && commits_through_stall(seed, 1, 3000);
}

static bool leader_stays_if_all_stall(uint64_t seed)
{
    return commits_through_stall(seed, 3, 0) && commits_through_stall(seed, 3, 3000);
}

static bool stalled_leader_hands_locks_over(uint64_t seed)
{
    struct actor holder = {0};
    start(seed, 3);
    actor_run(&now.g, follower(1), &holder, update);
    uint64_t before = term();
    sim_disk_stall(machine(now.leader), STALL_S * NS_PER_S);
    bool was_transferred = false;
    for (int i = 0; i < 20000; i++) {
        struct raft_view view;
        world_run(now.g.w, NS_PER_MS / 4);
        raft_view(host_replica(host_of(&now.g, now.leader), now.partition)->raft, &view);
        was_transferred |= view.transferring;
    }
    actor_run(&now.g, follower(1), &holder, commit);
    return ends(holder.outcome == ST_OK && term() > before && was_transferred);
}

static bool pause_of_all_changes_nothing(uint64_t seed)
{
    struct actor writer = {0};
    start(seed, 3);
    uint64_t before = term(), stalls = 0;
    stall_all(1); /* so that a sync and a request are under way */
    actor_start(&now.g, follower(1), &writer, count);
    world_run(now.g.w, 100 * NS_PER_MS);
    for (unsigned i = 0; i < 3; i++) world_pause(machine(i), STALL_S * NS_PER_S);
    actor_wait(&writer);
    world_run(now.g.w, 3 * NS_PER_S);
    for (unsigned i = 0; i < 3; i++) stalls += host_of(&now.g, i)->stats.stalls;
    return ends(writer.outcome == ST_OK && now.sum == 1 && term() == before && stalls == 0);
}

static void write_many(struct actor *a)
{
    txn_begin(a->s, (struct txn_options){0});
    for (char key[] = "a"; key[0] <= 'z'; key[0]++) put(a, key, "1");
    commit(a);
}

static uint64_t applied_on(unsigned node) { return host_replica(host_of(&now.g, node), now.partition)->applied; }

static uint64_t writes_sent_by(unsigned node)
{
    struct gate_stats stats;
    gate_stats(data_gate(now.g.c->servers[node].node->shards[0].data), &stats);
    return stats.writes;
}

/* Pauses the other nodes past a COMMIT's deadline once the leader has applied so many entries. Returns how many ops the commit took. */
static uint64_t count_ops_of_large_commit(uint64_t pause_after)
{
    struct actor writer = {0};
    now.leader = leader_of(&now.g, now.partition);
    uint64_t first = applied_on(now.leader), sent = writes_sent_by(follower(1));
    actor_start(&now.g, follower(1), &writer, write_many);
    while (applied_on(now.leader) - first < pause_after && !writer.done) world_run(now.g.w, 10 * NS_PER_US);
    for (unsigned i = 2; i <= 3 && !writer.done; i++) world_pause(machine(follower(i)), 4400 * NS_PER_MS);
    actor_wait(&writer);
    assert_int_equal(writer.outcome, ST_OK);
    world_run(now.g.w, 6 * NS_PER_S);
    return writes_sent_by(follower(1)) - sent;
}

static bool large_commit_prepares_once(uint64_t seed)
{
    start_with(seed, (struct sim_cluster_options){.nodes = 3, .large_transactions = true});
    uint64_t first = applied_on(now.leader), usual = count_ops_of_large_commit(UINT64_MAX), most = 0;
    for (uint64_t entry = applied_on(now.leader) - first; entry != 0; entry--) {
        uint64_t count = count_ops_of_large_commit(entry);
        most = MAX(most, count);
    }
    return ends(most == usual + 1);
}

static void kill_leader(void) { server_crash(&now.g.c->servers[now.leader], SIM_KILL); }

static void lock_with_timeout(struct actor *a)
{
    data_set_lock_timeout(a->s, NS_PER_S);
    txn_begin(a->s, (struct txn_options){0});
    a->outcome = lock_key(a, "row", DATA_EXCLUSIVE, 0);
}

/* The new leader has to log a roster before its first grant. */
static bool grace_is_no_lock_wait(uint64_t seed)
{
    struct actor locker = {0};
    start(seed, 3);
    kill_leader();
    world_run(now.g.w, 1500 * NS_PER_MS);
    for (unsigned i = 1; i < 3; i++) sim_disk_stall(machine(follower(i)), 3 * NS_PER_S);
    actor_run(&now.g, follower(1), &locker, lock_with_timeout);
    return ends(locker.outcome == ST_OK);
}

/* The other table decides, so the disks stall between the client's answer and the RESOLVE of "row". */
static void commit_before_a_stall(struct actor *a)
{
    struct bytes key = K("row");
    uint32_t other;
    OK(data_internal_table(a->s, "other", &other, &a->err));
    update(a);
    OK(data_get(a->s, other, &key, 1, DATA_EXCLUSIVE, 0, &(struct data_value){0}, &a->err));
    OK(data_put(a->s, other, key, K("new"), &a->err));
    OK(txn_commit(a->s, &a->err));
    stall_all(STALL_S);
}

static void read_with_timeout(struct actor *a)
{
    txn_begin(a->s, (struct txn_options){0});
    a->outcome = lock_key(a, "row", DATA_NO_LOCK, DATA_LATEST);
}

static bool outwaits_a_stalled_resolve(uint64_t seed, void (*act)(struct actor *a))
{
    struct actor client = {0};
    start(seed, 3);
    actor_run(&now.g, follower(seed % 2), &client, commit_before_a_stall);
    actor_start(&now.g, follower(seed % 2), &client, act);
    uint64_t took_ms = actor_wait(&client);
    return ends(client.outcome == ST_OK && took_ms > (STALL_S - 1) * 1000ull);
}

static bool resolve_is_no_lock_wait(uint64_t seed) { return outwaits_a_stalled_resolve(seed, lock_with_timeout); }
static bool resolve_is_no_intent_wait(uint64_t seed) { return outwaits_a_stalled_resolve(seed, read_with_timeout); }

static void test_a_rival_still_causes_a_lock_timeout(void **state)
{
    struct actor holder = {0}, locker = {0};
    start(1, 3);
    actor_run(&now.g, follower(1), &holder, update);
    stall_all(STALL_S);
    actor_start(&now.g, follower(2), &locker, lock_with_timeout);
    assert_in_range(actor_wait(&locker), 1000, 1400);
    assert_true(ends(locker.outcome == ST_LOCKED));
}

static void write_large_value(struct actor *a)
{
    static const uint8_t value[QUEUE_BYTES / 4];
    uint8_t key = now.writers++;
    txn_begin(a->s, (struct txn_options){0});
    OK(data_put(a->s, a->table, bytes_of(&key, 1), bytes_of(value, sizeof value), &a->err));
    commit(a);
}

/* The leader's queue has room for three of these commits. */
static bool commits_wait_for_room(uint64_t seed)
{
    struct actor writers[30] = {0};
    bool good = true;
    start(seed, 3);
    for (unsigned i = 0; i < 3; i++) host_of(&now.g, i)->limits.pending_bytes_max = QUEUE_BYTES;
    stall_all(STALL_S);
    for (unsigned i = 0; i < ARRAY_COUNT(writers); i++) actor_start(&now.g, i % 3, &writers[i], write_large_value);
    for (unsigned i = 0; i < ARRAY_COUNT(writers); i++) {
        actor_wait(&writers[i]);
        good = good && writers[i].outcome == ST_OK;
    }
    return ends(good);
}

static void note_lost(void *actor) { ((struct actor *)actor)->outcome = ST_CONFLICT; }

static void hold_advisory(struct actor *a)
{
    txn_begin(a->s, (struct txn_options){0});
    txn_watch_locks(a->s, note_lost, a);
    OK(data_lock_advisory(a->s, a->table, K("z"), DATA_EXCLUSIVE, 0, &a->err));
}

static void confirm_advisory(struct actor *a) { a->outcome = txn_confirm_advisory(a->s, &a->err); }

/* The others can't reach it for a while after it has woken, as when their attempts to connect have backed off. */
static bool woken_leader_keeps_its_clients_locks(uint64_t seed)
{
    struct actor holder = {0}, advisory = {0}, writer = {0};
    start(seed, 3);
    actor_run(&now.g, now.leader, &advisory, hold_advisory);
    actor_run(&now.g, now.leader, &holder, update);
    world_pause(machine(now.leader), STALL_S * NS_PER_S);
    for (unsigned i = 1; i < 3; i++) net_cut(machine(follower(i)), machine(now.leader));
    actor_start(&now.g, follower(1), &writer, write_key);
    uint64_t took_ms = actor_wait(&writer);
    world_run(now.g.w, (STALL_S + 3) * NS_PER_S - took_ms * NS_PER_MS);
    for (unsigned i = 1; i < 3; i++) net_heal(machine(follower(i)), machine(now.leader));
    actor_run(&now.g, now.leader, &holder, commit);
    actor_run(&now.g, now.leader, &advisory, confirm_advisory);
    return ends(holder.outcome == ST_OK && advisory.outcome == ST_OK);
}

static void await_write(struct actor *a)
{
    struct wakeup *wakeup = wakeup_new(a->data);
    OK(wakeup_on_next_write(wakeup, a->s, a->table, K("other"), &a->err));
    now.is_about_to_wait = true;
    OK(data_sleep(a->s, 5 * NS_PER_MS, &a->err));
    OK(wakeup_sleep(wakeup, a->s, 60 * NS_PER_S, &a->err));
    wakeup_free(wakeup);
}

static void start_reader(struct actor *reader)
{
    now.is_about_to_wait = false;
    actor_start(&now.g, follower(1), reader, await_write);
    while (!now.is_about_to_wait) world_run(now.g.w, NS_PER_MS);
}

/* Each round resets one of the leader's connections, and some round hits the one that carries the answer. */
static bool answer_outlasts_a_reset(uint64_t seed)
{
    struct actor reader = {0}, writer = {0};
    bool good = true;
    start(seed, 3);
    /* The writer's first run may need the link that is cut. TCP would back off while it waits, and delay the answer. */
    actor_run(&now.g, now.leader, &writer, write_key);
    for (unsigned round = 0; round < 30 && good; round++) {
        start_reader(&reader);
        world_run(now.g.w, NS_PER_S);
        net_cut(machine(now.leader), machine(follower(1)));
        actor_run(&now.g, now.leader, &writer, write_key);
        world_run(now.g.w, 20 * NS_PER_MS);
        net_reset_one(machine(now.leader));
        world_run(now.g.w, 20 * NS_PER_MS);
        net_heal(machine(now.leader), machine(follower(1)));
        good = writer.outcome == ST_OK && actor_wait(&reader) < 1500;
    }
    return ends(good);
}

/* Likewise for the reader's connections, one of which carries the await. */
static bool reader_outlasts_a_reset(uint64_t seed)
{
    struct actor reader = {0}, writer = {0};
    bool good = true;
    start(seed, 3);
    for (unsigned round = 0; round < 30 && good; round++) {
        start_reader(&reader);
        net_cut(machine(follower(1)), machine(now.leader));
        world_run(now.g.w, 20 * NS_PER_MS);
        net_reset_one(machine(follower(1)));
        world_run(now.g.w, 20 * NS_PER_MS);
        net_heal(machine(follower(1)), machine(now.leader));
        world_run(now.g.w, NS_PER_S);
        actor_run(&now.g, now.leader, &writer, write_key);
        good = writer.outcome == ST_OK && actor_wait(&reader) < 1000;
    }
    return ends(good);
}

static bool fails_after(unsigned node, void (*act)(struct actor *a), uint64_t seconds)
{
    struct actor writer = {0};
    actor_start(&now.g, node, &writer, act);
    uint64_t took_ms = actor_wait(&writer);
    return ends(writer.outcome != ST_OK && (took_ms + 500) / 1000 == seconds);
}

static unsigned start_and_cut_off(uint64_t seed)
{
    start(seed, 3);
    unsigned node = follower(seed % 2);
    for (unsigned i = 1; i < 3; i++) {
        net_cut(machine(node), machine((node + i) % 3));
        net_cut(machine((node + i) % 3), machine(node));
    }
    return node;
}

static bool cut_off_node_says_so(uint64_t seed) { return fails_after(start_and_cut_off(seed), write_key, 5); }

static bool write_after_a_cut_is_known_to_have_failed(uint64_t seed)
{
    struct actor writer = {0};
    unsigned node = start_and_cut_off(seed);
    world_run(now.g.w, (3 + seed) * NS_PER_S);
    actor_run(&now.g, node, &writer, write_key);
    return ends(writer.outcome == ST_UNAVAILABLE);
}

static void write_with_deadline(struct actor *a)
{
    data_set_deadline(a->s, 7 * NS_PER_S);
    write_key(a);
}

static void count_with_deadline(struct actor *a)
{
    data_set_deadline(a->s, 7 * NS_PER_S);
    count(a);
}

static void count_with_set_timeout(struct actor *a)
{
    gate_set_timeout(data_gate(a->data), 5 * NS_PER_S);
    count(a);
}

static void test_every_wait_has_its_bound(void **state)
{
    static const struct {
        void (*act)(struct actor *a);
        uint64_t seconds;
    } cases[] = {{write_key, GATE_PATIENCE_NS / NS_PER_S},
                 {write_with_deadline, GATE_PATIENCE_NS / NS_PER_S}, /* its commit was sent before the deadline */
                 {count_with_deadline, 7},
                 {count_with_set_timeout, 5}};
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        start(1, 3);
        stall_all(100);
        assert_true(fails_after(follower(1), cases[i].act, cases[i].seconds));
    }
}

static void check(bool (*holds)(uint64_t seed), const char *bug)
{
    for (uint64_t seed = 1; seed <= 4; seed++) assert_true(holds(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught(bug, holds, 1) || caught(bug, holds, 2));
#endif
}

static void test_a_sole_voter_stalls(void **state) { check(sole_voter_stays, "stalled_leader_always_leaves"); }
static void test_all_disks_stall(void **state) { check(leader_stays_if_all_stall, "stalled_leader_always_leaves"); }
static void test_the_leader_stalls(void **state)
{
    check(stalled_leader_hands_locks_over, "stalled_leader_drops_locks");
}
static void test_all_are_paused(void **state) { check(pause_of_all_changes_nothing, "election_after_pause"); }
static void test_a_node_is_cut_off(void **state) { check(cut_off_node_says_so, "patience_without_majority"); }
static void test_a_cut_off_node_sends_no_write(void **state)
{
    check(write_after_a_cut_is_known_to_have_failed, "write_sent_into_silence");
}

static void test_a_failover_meets_a_stall(void **state) { check(grace_is_no_lock_wait, "grace_counts_as_lock_wait"); }
static void test_a_reset_loses_an_await(void **state) { check(reader_outlasts_a_reset, "await_lost_with_connection"); }
static void test_a_reset_loses_an_answer(void **state)
{
    check(answer_outlasts_a_reset, "answer_lost_with_connection");
}
static void test_a_queue_is_full(void **state) { check(commits_wait_for_room, "full_queue_fails_commits"); }

static void test_a_resolve_stalls(void **state)
{
    check(resolve_is_no_lock_wait, "resolve_counts_as_lock_wait");
    check(resolve_is_no_intent_wait, "read_counts_as_lock_wait");
}

static void test_a_leader_wakes(void **state)
{
    check(woken_leader_keeps_its_clients_locks, "woken_holder_is_hurried");
}

static void test_a_large_commit_whose_last_op_expires(void **state)
{
    assert_true(large_commit_prepares_once(2));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("expired_commit_prepares_again", large_commit_prepares_once, 2));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_sole_voter_stalls),
                                       cmocka_unit_test(test_all_disks_stall),
                                       cmocka_unit_test(test_the_leader_stalls),
                                       cmocka_unit_test(test_all_are_paused),
                                       cmocka_unit_test(test_a_node_is_cut_off),
                                       cmocka_unit_test(test_every_wait_has_its_bound),
                                       cmocka_unit_test(test_a_cut_off_node_sends_no_write),
                                       cmocka_unit_test(test_a_large_commit_whose_last_op_expires),
                                       cmocka_unit_test(test_a_leader_wakes),
                                       cmocka_unit_test(test_a_failover_meets_a_stall),
                                       cmocka_unit_test(test_a_reset_loses_an_await),
                                       cmocka_unit_test(test_a_reset_loses_an_answer),
                                       cmocka_unit_test(test_a_queue_is_full),
                                       cmocka_unit_test(test_a_resolve_stalls),
                                       cmocka_unit_test(test_a_rival_still_causes_a_lock_timeout)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
