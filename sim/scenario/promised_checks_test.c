/* promised_checks_test.c - a partition that a commit only checks logs nothing, and no rival gets in under its promise.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The table "test" has a lock, which guards a counter in another table. The two have different leaders. */
#include "data/data_internal.h"
#include "model/catalog/catalog.h"
#include "sim/scenario/data_test_util.h"

#define leader_of txn_leader_of /* the rig has a function of that name */
#include "replica/txn/txn_leader_internal.h"

enum { NODES = 3, SPARE_TABLES = 4, SKEW_MS = 200, UNCLAIMED_KEY = 299 };

static struct {
    struct rig rig;
    uint32_t locks, counters, spare[SPARE_TABLES];
    unsigned locks_node, counters_node, third_node; /* by what they lead at first */
    struct actor holder, rival;
    hlc_t promised_until;
    char seen; /* by the last read of the counter */
    bool has_lock;
} now;

static struct replica *replica_of(uint32_t table, unsigned node)
{
    struct catalog_partition p = {0};
    struct sim_server *s = &now.rig.c->servers[node];
    assert_true(catalog_each_of(cluster_catalog(now.rig.c), table, &(struct catalog_at){0}, &p));
    return world_running(s->machine) && s->node != NULL ? replica_on(s, p.id) : NULL;
}

/* NODES: it has no leader. */
static unsigned leader_node(uint32_t table)
{
    unsigned node = 0;
    while (node < NODES && (replica_of(table, node) == NULL || !replica_leads(replica_of(table, node)))) node++;
    return node;
}

static struct sim_node *machine(unsigned node) { return now.rig.c->servers[node].machine; }
static struct replica *locks_leader(void) { return replica_of(now.locks, now.locks_node); }

#define RUN_UNTIL(condition)                                                                          \
    for (uint64_t end = world_now_ns(now.rig.w) + 20 * NS_PER_S; !(condition); world_step(now.rig.w)) \
    assert_true(world_now_ns(now.rig.w) < end)

static void open_tables(struct actor *a)
{
    now.locks = a->table;
    put(a, "guard", "0");
    put(a, "definition", "0");
    for (unsigned i = 0; i < SPARE_TABLES; i++) {
        OK(data_internal_table(a->s, (char[]){'t', (char)('0' + i), 0}, &now.spare[i], &a->err));
        OK(data_put(a->s, now.spare[i], K("n"), K("0"), &a->err));
    }
}

/* So that no roster is owed, which would be logged ahead of what a test stages. */
static void warm_leaders(struct actor *a)
{
    put(a, "guard", "0");
    OK(data_put(a->s, now.counters, K("n"), K("0"), &a->err));
}

static void start(uint64_t seed)
{
    struct actor opener = {0};
    memset(&now, 0, sizeof now);
    data_rig_init(&now.rig, seed);
    actor_run(&now.rig, 0, &opener, open_tables);
    world_run(now.rig.w, 20 * NS_PER_S);
    now.locks_node = leader_node(now.locks);
    for (unsigned i = 0; i < SPARE_TABLES; i++)
        if (leader_node(now.spare[i]) != now.locks_node) now.counters = now.spare[i];
    assert_int_not_equal(now.counters, 0);
    now.counters_node = leader_node(now.counters);
    now.third_node = NODES - now.locks_node - now.counters_node;
    actor_run(&now.rig, 0, &opener, warm_leaders);
    world_run(now.rig.w, 50 * NS_PER_MS);
}

/* A frozen follower hears nothing of its group, while its store goes on supporting the leader. */
static void freeze(uint32_t table, unsigned node, bool is_frozen)
{
    if (replica_of(table, node) != NULL) replica_of(table, node)->stopped = is_frozen;
}

static void freeze_followers(uint32_t table, unsigned leader, bool is_frozen)
{
    for (unsigned i = 1; i < NODES; i++) freeze(table, (leader + i) % NODES, is_frozen);
}

static bool has_entry_in_flight(const struct replica *r)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    return view.last_index > r->applied;
}

static void put_counter(struct actor *a, char digit)
{
    OK(data_put(a->s, now.counters, K("n"), bytes_of(&digit, 1), &a->err));
}

static void read_counter(struct actor *a)
{
    struct bytes key = K("n");
    struct data_value v;
    OK(data_get(a->s, now.counters, &key, 1, DATA_NO_LOCK, DATA_LATEST, &v, &a->err));
    now.seen = (char)v.value.p[0];
}

static void begin_increment(struct actor *a)
{
    txn_begin(a->s, (struct txn_options){0});
    OK(lock_key(a, "guard", DATA_UPDATE, 0));
    now.has_lock = true;
    read_counter(a);
    put_counter(a, (char)(now.seen + 1));
}

static void commit_it(struct actor *a) { a->outcome = txn_commit(a->s, &a->err); }

static void increment(struct actor *a)
{
    begin_increment(a);
    OK(txn_commit(a->s, &a->err));
}

static bool has_open_promise(void)
{
    return leader_of(locks_leader()) != NULL && !list_empty(&leader_of(locks_leader())->promises.open);
}

/* The holder's CONFIRM has been answered, and that answer is on its way. */
static void commit_until_promised(unsigned node, void (*begin)(struct actor *a))
{
    actor_run(&now.rig, node, &now.holder, begin);
    actor_start(&now.rig, node, &now.holder, commit_it);
    RUN_UNTIL(has_open_promise());
    now.promised_until = leader_of(locks_leader())->promises.until;
    now.has_lock = false;
}

static bool end(bool is_good)
{
    rig_deinit(&now.rig);
    return is_good;
}

static void expect(bool (*good)(uint64_t seed), const char *bug)
{
    if (!good(1)) fail_msg("it fails without %s", bug);
#ifdef CAIRN_MUTATIONS
    if (!caught(bug, good, 1)) fail_msg("%s was not caught", bug);
#endif
}

/* ---- the ordinary way ---- */

static void test_rivals_follow_each_other_without_an_entry_or_a_jump_of_the_clock(void **state)
{
    start(1);
    actor_run(&now.rig, now.third_node, &now.holder, increment);
    uint64_t applied = locks_leader()->applied;
    for (unsigned i = 0; i < 8; i++) {
        actor_run(&now.rig, i % NODES, &(struct actor){0}, increment);
        assert_int_equal(now.seen, '1' + i);
    }
    world_run(now.rig.w, 20 * NS_PER_MS);
    assert_int_equal(locks_leader()->applied, applied);
    assert_false(has_open_promise());
    assert_true(leader_of(locks_leader())->promises.floor < now.holder.s->committed_at);
    end(true);
}

static void write_guard(struct actor *a) { put(a, "guard", "1"); }

/* The leader of the lock hears of the decider's fast clock only by the RELEASE. */
static bool rival_commits_above_the_holder(uint64_t seed)
{
    start(seed);
    freeze(now.counters, now.locks_node, true);
    world_clock_jump(machine(now.counters_node), SKEW_MS);
    actor_run(&now.rig, now.third_node, &now.holder, increment);
    actor_run(&now.rig, now.locks_node, &now.rival, write_guard);
    return end(now.rival.s->committed_at > now.holder.s->committed_at);
}

static void write_beside(struct actor *a) { put(a, "beside", "1"); }

/* What the lock's leader has stamped may include the commit of the lock's last holder. */
static bool holder_commits_above_its_checks(uint64_t seed)
{
    start(seed);
    actor_run(&now.rig, now.counters_node, &now.holder, begin_increment);
    freeze(now.locks, now.counters_node, true);
    world_clock_jump(machine(now.locks_node), SKEW_MS);
    actor_run(&now.rig, now.locks_node, &now.rival, write_beside);
    actor_run(&now.rig, now.counters_node, &now.holder, commit_it);
    return end(now.holder.outcome == ST_OK && now.holder.s->committed_at > now.rival.s->committed_at);
}

static void test_timestamps_follow_the_order_of_the_lock(void **state)
{
    expect(rival_commits_above_the_holder, "release_forgets_commit_time");
    expect(holder_commits_above_its_checks, "commit_not_above_promises");
}

/* ---- a COMMIT that is sent too late ---- */

static void test_a_missed_deadline_falls_back_on_a_prepare(void **state)
{
    start(1);
    commit_until_promised(now.third_node, begin_increment);
    uint64_t applied = locks_leader()->applied;
    world_pause(machine(now.third_node), NS_PER_S);
    actor_wait(&now.holder);
    assert_int_equal(now.holder.outcome, ST_OK);
    assert_true(now.holder.s->committed_at > now.promised_until);
    assert_true(locks_leader()->applied > applied);
    actor_run(&now.rig, now.locks_node, &now.rival, read_counter);
    assert_int_equal(now.seen, '1');
    end(true);
}

static bool late_commit_fails(uint64_t seed)
{
    start(seed);
    commit_until_promised(now.third_node, begin_increment);
    world_pause(machine(now.third_node), 3 * NS_PER_S);
    actor_run(&now.rig, now.locks_node, &now.rival, increment);
    actor_wait(&now.holder);
    return end(now.holder.outcome == ST_CONFLICT);
}

static void test_a_commit_does_not_outlast_its_promise(void **state)
{
    expect(late_commit_fails, "commit_outlasts_promise");
}

/* ---- a COMMIT that is stamped in time, and applied after its lock has gone to a rival ---- */

static void stall_commit_from(unsigned node, void (*begin)(struct actor *a))
{
    struct replica *decider = replica_of(now.counters, now.counters_node);
    freeze_followers(now.counters, now.counters_node, true);
    commit_until_promised(node, begin);
    RUN_UNTIL(has_entry_in_flight(decider));
}

static bool rival_sees_the_commit(void)
{
    actor_start(&now.rig, now.counters_node, &now.rival, begin_increment);
    RUN_UNTIL(now.has_lock);
    world_run(now.rig.w, 100 * NS_PER_MS);
    freeze_followers(now.counters, now.counters_node, false);
    actor_wait(&now.rival);
    return end(now.seen == '1');
}

static bool rival_waits_after_a_revocation(uint64_t seed)
{
    start(seed);
    stall_commit_from(now.third_node, begin_increment);
    server_crash(&now.rig.c->servers[now.third_node], SIM_KILL);
    return rival_sees_the_commit();
}

static bool rival_waits_after_an_election(uint64_t seed)
{
    start(seed);
    stall_commit_from(now.locks_node, begin_increment);
    server_crash(&now.rig.c->servers[now.locks_node], SIM_KILL);
    return rival_sees_the_commit();
}

static void begin_impatiently(struct actor *a)
{
    gate_set_timeout(data_gate(a->data), 300 * NS_PER_MS);
    begin_increment(a);
}

static bool rival_waits_after_an_unknown_outcome(uint64_t seed)
{
    start(seed);
    stall_commit_from(now.third_node, begin_impatiently);
    actor_wait(&now.holder);
    assert_int_equal(now.holder.outcome, ST_OUTCOME_UNKNOWN);
    return rival_sees_the_commit();
}

static void test_a_rival_sees_a_commit_that_was_on_its_way(void **state)
{
    expect(rival_waits_after_a_revocation, "revoked_promise_forgotten");
    expect(rival_waits_after_a_revocation, "rival_reads_below_floor");
    expect(rival_waits_after_an_election, "floor_forgets_earlier_leaders");
    expect(rival_waits_after_an_unknown_outcome, "doubt_released_as_abort");
}

static void share_key(struct actor *a)
{
    txn_begin(a->s, (struct txn_options){0});
    OK(lock_key(a, "guard", DATA_KEY_SHARE, DATA_KEYS_ONLY));
}

static bool bundled_grants_have_the_floor(uint64_t seed)
{
    struct actor sharers[8] = {0};
    bool all_have = true;
    start(seed);
    for (size_t i = 0; i < ARRAY_COUNT(sharers); i++) actor_start(&now.rig, now.third_node, &sharers[i], share_key);
    for (size_t i = 0; i < ARRAY_COUNT(sharers); i++) actor_wait(&sharers[i]);
    hlc_t floor = leader_of(locks_leader())->promises.floor;
    for (size_t i = 0; i < ARRAY_COUNT(sharers); i++) all_have = all_have && sharers[i].s->floor == floor;
    return end(all_have && floor != 0);
}

static void test_a_grant_in_a_bundle_names_the_floor(void **state)
{
    expect(bundled_grants_have_the_floor, "bundle_lacks_floor");
}

/* ---- other leaders ---- */

static bool next_leader_starts_above_the_promise(void)
{
    RUN_UNTIL(leader_node(now.locks) != NODES && leader_node(now.locks) != now.locks_node);
    return end(raft_hlc_floor(replica_of(now.locks, leader_node(now.locks))->raft) >= now.promised_until);
}

static bool election_keeps_the_promise(uint64_t seed)
{
    start(seed);
    commit_until_promised(now.third_node, begin_increment);
    server_crash(&now.rig.c->servers[now.locks_node], SIM_KILL);
    return next_leader_starts_above_the_promise();
}

static void transfer_at_once(void *successor)
{
    struct error err;
    struct replica *r = locks_leader();
    ASSERT(raft_transfer(r->raft, host_now(r->host), ((struct replica *)successor)->replica_id, &err) == ST_OK);
    host_wake(r);
}

/* A leader that steps down tells its successor which times it has used. */
static bool stepping_down_keeps_the_promise(uint64_t seed)
{
    start(seed);
    commit_until_promised(now.third_node, begin_increment);
    world_pause(machine(now.third_node), NS_PER_S);
    world_call(world_loop(machine(now.locks_node), 0), transfer_at_once, replica_of(now.locks, now.counters_node));
    return next_leader_starts_above_the_promise();
}

static void try_hand_over(void *out_clock)
{
    if (txn_leader_hand_over(locks_leader())) *(hlc_t *)out_clock = locks_leader()->host->clock.last;
}

/* Every transfer, split and merge begins so, and the next leader starts above this one's clock. */
static bool hand_over_outwaits_the_promise(uint64_t seed)
{
    start(seed);
    commit_until_promised(now.third_node, begin_increment);
    world_pause(machine(now.third_node), NS_PER_S);
    hlc_t clock = 0;
    for (unsigned i = 0; i < 100 && clock == 0; i++) {
        world_call(world_loop(machine(now.locks_node), 0), try_hand_over, &clock);
        world_run(now.rig.w, 10 * NS_PER_MS);
    }
    return end(clock >= now.promised_until);
}

static void test_later_leaders_start_above_a_promise(void **state)
{
    expect(election_keeps_the_promise, "promise_passes_the_limit");
    expect(stepping_down_keeps_the_promise, "promise_not_reserved");
    expect(hand_over_outwaits_the_promise, "hand_over_passes_promises");
}

/* ---- what no lock keeps out ---- */

static void begin_under_guard(struct actor *a)
{
    struct bytes key = K("definition");
    struct data_value v;
    OK(data_get(a->s, now.locks, &key, 1, DATA_NO_LOCK, DATA_LATEST, &v, &a->err));
    txn_begin(a->s, (struct txn_options){0});
    data_guard(a->s, now.locks, key, v.version, v.read_at);
    put_counter(a, '1');
}

static void write_definition(struct actor *a) { put(a, "definition", "1"); }

static void change_other_guarded_key(struct actor *a)
{
    txn_begin(a->s, (struct txn_options){0});
    put(a, "another definition", "1");
    txn_changes_guarded(a->s, now.locks);
    OK(txn_commit(a->s, &a->err));
}

static bool change_follows(uint64_t seed, void (*change)(struct actor *a))
{
    start(seed);
    commit_until_promised(now.third_node, begin_under_guard);
    world_pause(machine(now.third_node), 100 * NS_PER_MS);
    actor_run(&now.rig, now.locks_node, &now.rival, change);
    actor_wait(&now.holder);
    assert_int_equal(now.holder.outcome, ST_OK);
    return end(now.holder.s->committed_at < now.rival.s->committed_at);
}

static bool write_of_its_key_follows(uint64_t seed) { return change_follows(seed, write_definition); }
static bool guarded_change_follows(uint64_t seed) { return change_follows(seed, change_other_guarded_key); }

static void test_a_change_of_guarded_keys_waits_for_promises(void **state)
{
    expect(write_of_its_key_follows, "guarded_change_passes_promise");
    expect(guarded_change_follows, "guarded_change_passes_promise");
}

static void write_many_keys(struct actor *a)
{
    char key[8];
    txn_begin(a->s, (struct txn_options){0});
    for (unsigned i = 0; i <= UNCLAIMED_KEY; i++) {
        snprintf(key, sizeof key, "a%03u", i);
        put(a, i == UNCLAIMED_KEY ? "guard" : key, "1");
    }
    OK(txn_commit(a->s, &a->err));
}

/* A commit claims only its first keys, so the holder gets the lock of one that is about to change. */
static bool unclaimed_write_is_noticed(uint64_t seed)
{
    start(seed);
    freeze_followers(now.locks, now.locks_node, true);
    actor_start(&now.rig, now.locks_node, &now.rival, write_many_keys);
    RUN_UNTIL(has_entry_in_flight(locks_leader()));
    actor_run(&now.rig, now.third_node, &now.holder, begin_increment);
    actor_start(&now.rig, now.third_node, &now.holder, commit_it);
    world_run(now.rig.w, 100 * NS_PER_MS);
    freeze_followers(now.locks, now.locks_node, false);
    actor_wait(&now.holder);
    actor_wait(&now.rival);
    return end(now.holder.outcome == ST_CONFLICT);
}

static void test_no_promise_passes_a_write_that_is_on_its_way(void **state)
{
    expect(unclaimed_write_is_noticed, "promise_ignores_ops_in_flight");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_rivals_follow_each_other_without_an_entry_or_a_jump_of_the_clock),
        cmocka_unit_test(test_timestamps_follow_the_order_of_the_lock),
        cmocka_unit_test(test_a_missed_deadline_falls_back_on_a_prepare),
        cmocka_unit_test(test_a_commit_does_not_outlast_its_promise),
        cmocka_unit_test(test_a_rival_sees_a_commit_that_was_on_its_way),
        cmocka_unit_test(test_a_grant_in_a_bundle_names_the_floor),
        cmocka_unit_test(test_later_leaders_start_above_a_promise),
        cmocka_unit_test(test_a_change_of_guarded_keys_waits_for_promises),
        cmocka_unit_test(test_no_promise_passes_a_write_that_is_on_its_way),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
