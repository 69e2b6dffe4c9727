/* reclaimed_locks_test.c - a lock outlasts pauses and elections, unless a rival has taken it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The holder's node has no replica of the locks' partition, so that it can stand still while leaders fail. */
#include "data/data_internal.h"
#include "data/txn/advisory.h"
#include "data/txn/free_locks.h"
#include "data/txn/savepoint_locks.h"
#include "model/catalog/catalog.h"
#include "model/txn/packed_locks.h"
#include "sim/scenario/data_test_util.h"

enum { NODES = 5, BATCH = 100 };

static struct rig rig;
static struct actor holder, rival;
static unsigned holder_node, rival_node;
static uint64_t partition_id;

static struct sim_server *leader(void)
{
    for (unsigned waited_ms = 0;; waited_ms++) {
        for (struct sim_server *s = rig.c->servers; s < rig.c->servers + NODES; s++) {
            const struct replica *r = world_running(s->machine) ? replica_on(s, partition_id) : NULL;
            if (r != NULL && replica_leads(r)) return s;
        }
        assert_in_range(waited_ms, 0, 10000);
        world_run(rig.w, NS_PER_MS);
    }
}

static void write_other_key(struct actor *a) { put(a, "other", "1"); }

static void begin(uint64_t seed)
{
    struct actor founder = {0};
    struct catalog_partition p = {0};
    rig = (struct rig){.w = world_new(seed)};
    rig.c = sim_cluster_new(rig.w, &(struct sim_cluster_options){.nodes = NODES, .shards = 1, .partitions = 1});
    rig.c->base.limits.flush_ns = 200 * NS_PER_MS; /* so that a restart does not apply the last entries again */
    world_run(rig.w, 5 * NS_PER_S);
    actor_run(&rig, 0, &founder, write_other_key);
    world_run(rig.w, 15 * NS_PER_S);
    assert_true(catalog_each_of(cluster_catalog(rig.c), founder.table, &(struct catalog_at){0}, &p));
    partition_id = p.id;
    holder = rival = (struct actor){0};
    for (holder_node = 0; replica_on(&rig.c->servers[holder_node], p.id) != NULL;) holder_node++;
    for (rival_node = holder_node + 1; replica_on(&rig.c->servers[rival_node], p.id) != NULL;) rival_node++;
    assert_in_range(rival_node, 1, NODES - 1);
}

static void as_holder(void (*act)(struct actor *a)) { actor_run(&rig, holder_node, &holder, act); }
static void as_rival(void (*act)(struct actor *a)) { actor_run(&rig, rival_node, &rival, act); }
static void pause_holder(uint64_t seconds) { world_pause(rig.c->servers[holder_node].machine, seconds * NS_PER_S); }

static void restart(struct sim_server *server)
{
    server_crash(server, SIM_KILL);
    server_restart_later(server, 2 * NS_PER_S);
}

static void replace_leader(void)
{
    restart(leader());
    world_run(rig.w, 4 * NS_PER_S);
}

/* It does not come back, and so its successor stays. */
static void lose_leader(void) { server_crash(leader(), SIM_KILL); }

/* Every replica keeps its roster. */
static void depose_leader(void)
{
    world_pause(leader()->machine, 2 * NS_PER_S);
    world_run(rig.w, 3 * NS_PER_S);
}

static void restart_followers(void)
{
    for (struct sim_server *s = rig.c->servers; s < rig.c->servers + NODES; s++) {
        if (s == leader() || replica_on(s, partition_id) == NULL) continue;
        world_run(rig.w, NS_PER_S);
        restart(s);
        world_run(rig.w, 4 * NS_PER_S);
    }
}

static void commit_it(struct actor *a)
{
    put(a, "guarded", "1");
    a->outcome = txn_commit(a->s, &a->err);
}

static enum status commit_and_end(void)
{
    as_holder(commit_it);
    rig_deinit(&rig);
    return holder.outcome;
}

static void hold_guards(struct actor *a)
{
    txn_begin(a->s, (struct txn_options){0});
    OK(lock_key(a, "guard", DATA_SHARE, 0));
    OK(data_lock_range(a->s, a->table, (struct data_range){K("r"), K("s")}, 0, &a->err));
}

static void find_guards_locked(struct actor *a)
{
    EXPECT(ST_LOCKED, lock_key(a, "guard", DATA_UPDATE, DATA_NOWAIT));
    EXPECT(ST_LOCKED, lock_key(a, "rr", DATA_SHARE, DATA_NOWAIT));
}

static void share_guard(struct actor *a) { OK(lock_key(a, "guard", DATA_SHARE, DATA_NOWAIT)); }
static void take_guard(struct actor *a) { OK(lock_key(a, "guard", DATA_UPDATE, 0)); }
static void write_in_range(struct actor *a) { put(a, "rr", "1"); }

/* ---- nobody takes the lock ---- */

static void test_locks_outlast_one_leader_after_the_other(void **state)
{
    begin(1);
    as_holder(hold_guards);
    for (int i = 0; i < 3; i++) {
        restart(leader());
        as_rival(find_guards_locked); /* it asks before there is a new leader */
        world_run(rig.w, 4 * NS_PER_S);
    }
    as_rival(write_other_key);
    restart_followers();
    replace_leader();
    assert_int_equal(commit_and_end(), ST_OK);
}

static void test_a_silent_holder_keeps_what_nobody_wants(void **state)
{
    for (int elections = 0; elections < 2; elections++) {
        begin(2);
        as_holder(hold_guards);
        pause_holder(10);
        if (elections != 0) lose_leader();
        world_run(rig.w, 3 * NS_PER_S);
        as_rival(share_guard);
        as_rival(write_other_key);
        assert_int_equal(commit_and_end(), ST_OK);
    }
}

static struct lock_mark savepoint;

static void lock_under_savepoints(struct actor *a)
{
    hold_guards(a);
    savepoint = txn_mark_locks(a->s);
    OK(lock_key(a, "other", DATA_EXCLUSIVE, 0));
    txn_release_locks(a->s, &savepoint);
    savepoint = txn_mark_locks(a->s);
    OK(lock_key(a, "guard", DATA_EXCLUSIVE, 0));
}

static void roll_back(struct actor *a) { txn_release_locks(a->s, &savepoint); }

static void test_reclaimed_locks_keep_their_savepoints(void **state)
{
    begin(3);
    as_holder(lock_under_savepoints);
    replace_leader();
    as_rival(write_other_key);
    as_holder(roll_back);
    as_rival(share_guard);
    as_rival(find_guards_locked);
    assert_int_equal(commit_and_end(), ST_OK);
}

/* ---- a rival has had it, and is gone ---- */

static void take_guard_without_waiting(struct actor *a) { OK(lock_key(a, "guard", DATA_UPDATE, DATA_NOWAIT)); }

static void take_guard_if_free(struct actor *a)
{
    struct bytes key = K("guard");
    struct data_value value;
    txn_begin(a->s, (struct txn_options){0});
    OK(data_get_first_free(a->s, a->table, &key, 1, DATA_UPDATE, 0, &(struct data_choice){.wanted = 1}, &value,
                           &a->err));
    ASSERT(!value.skipped);
    OK(txn_commit(a->s, &a->err));
}

static void (*const thefts[])(struct actor *a) = {take_guard, write_in_range, take_guard_without_waiting,
                                                  take_guard_if_free};

static bool theft_outlasts_an_election(uint64_t seed)
{
    begin(seed);
    as_holder(hold_guards);
    pause_holder(8);
    world_run(rig.w, 3 * NS_PER_S);
    as_rival(thefts[seed % ARRAY_COUNT(thefts)]);
    replace_leader();
    return commit_and_end() == ST_CONFLICT;
}

static bool theft_outlasts_restarts(uint64_t seed)
{
    begin(seed);
    as_holder(hold_guards);
    pause_holder(20);
    as_rival(take_guard);
    as_rival(write_other_key);
    restart_followers();
    replace_leader();
    return commit_and_end() == ST_CONFLICT;
}

static void take_guard_after_election(uint64_t seed, void (*elect)(void))
{
    begin(seed);
    as_holder(hold_guards);
    pause_holder(10);
    elect();
    as_rival(thefts[seed % ARRAY_COUNT(thefts)]);
}

static bool latecomer_is_refused(uint64_t seed)
{
    take_guard_after_election(seed, lose_leader);
    return commit_and_end() == ST_CONFLICT;
}

static bool loss_outlasts_a_second_election(uint64_t seed)
{
    take_guard_after_election(seed, depose_leader);
    depose_leader();
    return commit_and_end() == ST_CONFLICT;
}

/* The deposed leader is the preferred one, and gets its partition back by a transfer. */
static enum status latecomer_commits_after_transfer(uint64_t seed, void (*between)(struct actor *a))
{
    begin(seed);
    const struct sim_server *first = leader();
    as_holder(hold_guards);
    pause_holder(15);
    world_pause(first->machine, 3 * NS_PER_S);
    as_rival(between);
    world_run(rig.w, 10 * NS_PER_S);
    assert_ptr_equal(leader(), first);
    as_rival(write_other_key);
    return commit_and_end();
}

static bool loss_outlasts_a_transfer(uint64_t seed)
{
    return latecomer_commits_after_transfer(seed, take_guard) == ST_CONFLICT;
}

static void test_a_transfer_passes_latecomers_on(void **state)
{
    assert_int_equal(latecomer_commits_after_transfer(4, share_guard), ST_OK);
    assert_true(loss_outlasts_a_transfer(4));
}

static void test_a_lock_that_a_rival_has_had_is_not_reclaimed(void **state)
{
    for (uint64_t seed = 1; seed <= ARRAY_COUNT(thefts); seed++) assert_true(theft_outlasts_an_election(seed));
    assert_true(theft_outlasts_restarts(4));
    assert_true(latecomer_is_refused(4) && latecomer_is_refused(1));
    assert_true(loss_outlasts_a_second_election(4));
}

/* ---- many locks ---- */

static unsigned key_count;

/* The holder has the even numbers. */
static struct bytes numbered_key(unsigned number, uint8_t space[32])
{
    memset(space, 0, 32);
    put_be32(space, number);
    return bytes_of(space, 32);
}

static void hold_many(struct actor *a)
{
    uint8_t space[BATCH][32];
    struct bytes keys[BATCH];
    struct data_value values[BATCH];
    txn_begin(a->s, (struct txn_options){0});
    for (unsigned first = 0; first < key_count; first += BATCH) {
        for (unsigned i = 0; i < BATCH; i++) keys[i] = numbered_key(2 * (first + i), space[i]);
        OK(data_get(a->s, a->table, keys, BATCH, DATA_UPDATE, 0, values, &a->err));
    }
}

static unsigned free_keys[2]; /* among the last 200 even and odd ones */

static void count_free_keys(struct actor *a)
{
    uint8_t space[32];
    struct data_value ignored;
    for (unsigned number = 2 * key_count - 400; number < 2 * key_count; number++) {
        struct bytes key = numbered_key(number, space);
        free_keys[number % 2] += data_get(a->s, a->table, &key, 1, DATA_UPDATE, DATA_NOWAIT, &ignored, &a->err) ==
                                 ST_OK;
    }
}

static bool many_locks_outlast_their_leader(unsigned count)
{
    key_count = count;
    free_keys[0] = free_keys[1] = 0;
    as_holder(hold_many);
    as_rival(count_free_keys);
    restart(leader());
    as_rival(count_free_keys);
    as_rival(write_in_range);
    return commit_and_end() == ST_OK && free_keys[0] == 0;
}

static bool packed_locks_are_exact(uint64_t seed)
{
    begin(seed);
    return many_locks_outlast_their_leader(1000) && free_keys[1] == 400;
}

static void test_a_large_transaction_keeps_every_lock(void **state)
{
    assert_true(packed_locks_are_exact(5));
    begin(5);
    for (unsigned i = 0; i < NODES; i++)
        host_of(&rig, i)->locks.packed_bytes = rig.c->servers[i].node->shards[0].data->shard->packed_lock_bytes =
            PACKED_BUDGET_BYTES;
    assert_true(many_locks_outlast_their_leader(3000));
    assert_in_range(free_keys[1], 0, 100);
}

/* ---- more locks than a hand-over lists ---- */

enum { UNLISTED_KEYS = 1000 };

static enum status lock_numbered(struct actor *a, unsigned number, unsigned flags)
{
    char key[16];
    snprintf(key, sizeof key, "n%05u", number);
    return lock_key(a, key, DATA_UPDATE, flags);
}

static void hold_unlisted(struct actor *a)
{
    txn_begin(a->s, (struct txn_options){0});
    for (unsigned i = 0; i < UNLISTED_KEYS; i++) OK(lock_numbered(a, i, 0));
}

static void try_unlisted(struct actor *a) { a->outcome = lock_numbered(a, UNLISTED_KEYS / 2, DATA_NOWAIT); }
static void hand_over(void *server) { replica_hand_over(replica_on(server, partition_id)); }

static bool transfer_waits_for_a_busy_node(uint64_t seed)
{
    begin(seed);
    as_holder(hold_unlisted);
    struct sim_server *old = leader();
    world_pause(rig.c->servers[holder_node].machine, 1500 * NS_PER_MS);
    for (int i = 0; leader() == old; i++) {
        assert_in_range(i, 0, 50);
        world_call(world_loop(old->machine, 0), hand_over, old);
        world_run(rig.w, 10 * NS_PER_MS);
    }
    as_rival(try_unlisted);
    return commit_and_end() == ST_OK && rival.outcome == ST_LOCKED;
}

static void test_a_transfer_waits_for_a_busy_node(void **state)
{
    assert_true(transfer_waits_for_a_busy_node(1));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("transfer_passes_a_busy_node", transfer_waits_for_a_busy_node, 1));
#endif
}

/* ---- advisory locks ---- */

static bool was_told;
static void note_lost(void *ctx) { was_told = true; }

static void take_advisory(struct actor *a)
{
    txn_begin(a->s, (struct txn_options){0});
    if (a == &holder) txn_watch_locks(a->s, note_lost, NULL);
    OK(data_lock_advisory(a->s, a->table, K("z"), DATA_EXCLUSIVE, 0, &a->err));
}

static void confirm_advisory(struct actor *a) { a->outcome = txn_confirm_advisory(a->s, &a->err); }

static bool woken_holder_learns_the_truth(uint64_t seed)
{
    begin(seed);
    was_told = false;
    as_holder(take_advisory);
    replace_leader();
    pause_holder(6);
    as_holder(confirm_advisory);
    bool has_kept_it = holder.outcome == ST_OK && !was_told;
    pause_holder(6);
    as_rival(take_advisory);
    as_holder(confirm_advisory);
    rig_deinit(&rig);
    return has_kept_it && holder.outcome == ST_CONFLICT && was_told;
}

static void test_a_holder_that_wakes_asks_for_its_advisory_lock(void **state)
{
    assert_true(woken_holder_learns_the_truth(6));
}

static void test_planted_bugs_are_caught(void **state)
{
#ifdef CAIRN_MUTATIONS
    assert_true(caught("reclaim_after_theft", theft_outlasts_an_election, 4));
    assert_true(caught("missed_roster_ignored", theft_outlasts_restarts, 4));
    assert_true(caught("latecomer_ignores_grants", latecomer_is_refused, 4));
    assert_true(caught("reclaim_across_two_elections", loss_outlasts_a_second_election, 4));
    assert_true(caught("grants_not_handed_over", loss_outlasts_a_transfer, 4));
    assert_true(caught("lock_lost_in_spill", packed_locks_are_exact, 5));
    assert_true(caught("woken_holder_does_not_ask", woken_holder_learns_the_truth, 6));
#else
    skip();
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_locks_outlast_one_leader_after_the_other),
        cmocka_unit_test(test_a_silent_holder_keeps_what_nobody_wants),
        cmocka_unit_test(test_reclaimed_locks_keep_their_savepoints),
        cmocka_unit_test(test_a_lock_that_a_rival_has_had_is_not_reclaimed),
        cmocka_unit_test(test_a_transfer_passes_latecomers_on),
        cmocka_unit_test(test_a_large_transaction_keeps_every_lock),
        cmocka_unit_test(test_a_transfer_waits_for_a_busy_node),
        cmocka_unit_test(test_a_holder_that_wakes_asks_for_its_advisory_lock),
        cmocka_unit_test(test_planted_bugs_are_caught),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
