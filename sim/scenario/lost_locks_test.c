/* lost_locks_test.c - what a failure at a bad moment does to a transaction: a lost lock, a late commit, a dropped decider.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/catalog/catalog.h"
#include "replica/txn/txn_leader.h"
#include "router/gate/gate.h"
#include "sim/scenario/data_test_util.h"
#include "sim/world/net.h"

/* Of the table "test", which has the locks, and of "other" and "third". */
static uint32_t tables[3];

static void open_tables(struct actor *a)
{
    tables[0] = a->table;
    OK(data_internal_table(a->s, "other", &tables[1], &a->err));
    OK(data_internal_table(a->s, "third", &tables[2], &a->err));
    for (size_t i = 0; i < ARRAY_COUNT(tables); i++) OK(data_put(a->s, tables[i], K("n"), K("0"), &a->err));
}

static void start(struct rig *g, uint64_t seed)
{
    struct actor opener = {0};
    data_rig_init(g, seed);
    actor_run(g, 0, &opener, open_tables);
    world_run(g->w, 20 * NS_PER_S);
}

/* NULL if the table has no leader. */
static struct replica *leading(struct rig *g, uint32_t table, unsigned *out_node)
{
    struct catalog_partition p = {0};
    assert_true(catalog_each_of(cluster_catalog(g->c), table, &(struct catalog_at){0}, &p));
    for (*out_node = 0; *out_node < 3; ++*out_node) {
        struct sim_server *s = &g->c->servers[*out_node];
        struct replica *r = world_running(s->machine) ? replica_on(s, p.id) : NULL;
        if (r != NULL && replica_leads(r)) return r;
    }
    return NULL;
}

static unsigned leader_node(struct rig *g, uint32_t table)
{
    unsigned node;
    assert_non_null(leading(g, table, &node));
    return node;
}

static struct sim_node *machine(struct rig *g, unsigned node) { return g->c->servers[node].machine; }

static char read_digit(struct actor *a, uint32_t table)
{
    struct bytes key = K("n");
    struct data_value v;
    OK(data_get(a->s, table, &key, 1, DATA_NO_LOCK, DATA_LATEST, &v, &a->err));
    ASSERT(v.found);
    return (char)v.value.p[0];
}

/* ---- a lock that guards another key ---- */

enum guard_kind { GUARD_KEY, GUARD_RANGE, GUARD_BORROWED, GUARD_KINDS };
static enum guard_kind guard_kind;
static struct data_session *lender;

static void take_guard(struct actor *a)
{
    if (guard_kind == GUARD_RANGE) OK(data_lock_range(a->s, a->table, (struct data_range){K("g"), K("h")}, 0, &a->err));
    else OK(lock_key(a, "guard", DATA_UPDATE, 0));
}

static void begin_guarded(struct actor *a)
{
    txn_begin(a->s, (struct txn_options){0});
    if (guard_kind == GUARD_BORROWED) {
        struct actor holder = {.s = lender = data_session_fork(a->s), .table = a->table};
        txn_begin(lender, (struct txn_options){0});
        take_guard(&holder);
        txn_rely_on_locks(a->s, lender);
    } else {
        take_guard(a);
    }
}

static void begin_increment(struct actor *a)
{
    begin_guarded(a);
    char raised = (char)(read_digit(a, tables[1]) + 1);
    OK(data_put(a->s, tables[1], K("n"), bytes_of(&raised, 1), &a->err));
}

static void commit_it(struct actor *a) { a->outcome = txn_commit(a->s, &a->err); }

static void increment(struct actor *a)
{
    begin_increment(a);
    OK(txn_commit(a->s, &a->err));
    if (guard_kind == GUARD_BORROWED) data_session_close(lender);
}

static void lock_again_and_commit(struct actor *a)
{
    if (guard_kind != GUARD_BORROWED) take_guard(a);
    commit_it(a);
}

static bool lost_lock_fails(uint64_t seed, bool leader_stays, void (*begin)(struct actor *a))
{
    struct rig g;
    struct actor first = {0}, second = {0};
    start(&g, seed);
    unsigned leader = leader_node(&g, tables[0]), home = (leader + leader_stays) % 3, other = (leader + 2) % 3;
    actor_run(&g, home, &first, begin);
    world_pause(machine(&g, home), 4 * NS_PER_S);
    actor_run(&g, other, &second, increment);
    actor_run(&g, home, &first, lock_again_and_commit);
    rig_deinit(&g);
    return first.outcome == ST_CONFLICT;
}

static bool lost_locks_fail(uint64_t seed)
{
    for (guard_kind = 0; guard_kind < GUARD_KINDS; guard_kind++)
        if (!lost_lock_fails(seed, false, begin_increment) || !lost_lock_fails(seed, true, begin_increment) ||
            !lost_lock_fails(seed, false, begin_guarded))
            return false;
    return true;
}

static void test_a_transaction_that_lost_a_lock_does_not_commit(void **state)
{
    assert_true(lost_locks_fail(1));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("txn_lost_lock_unnoticed", lost_locks_fail, 1));
    assert_true(caught("txn_lock_taken_again_counts", lost_locks_fail, 1));
#endif
}

static void begin_insert(struct actor *a)
{
    begin_guarded(a);
    OK(data_insert(a->s, tables[1], K("n"), K("1"), &a->err));
    OK(data_put(a->s, tables[0], K("n"), K("1"), &a->err)); /* so the lock's partition decides, and is asked last */
}

static void test_a_duplicate_after_a_lost_lock_is_a_conflict(void **state)
{
    struct rig g;
    struct actor undisturbed = {0};
    guard_kind = GUARD_KEY;
    assert_true(lost_lock_fails(1, false, begin_insert));
    start(&g, 1);
    actor_run(&g, 0, &undisturbed, begin_insert);
    actor_run(&g, 0, &undisturbed, commit_it);
    assert_int_equal(undisturbed.outcome, ST_EXISTS);
    rig_deinit(&g);
}

/* ---- commits that stop half way ---- */

/* Runs until the table's leader has applied a record. */
static void run_until_recorded(struct rig *g, uint32_t table)
{
    unsigned node;
    struct replica *r = leading(g, table, &node);
    for (uint64_t end = world_now_ns(g->w) + NS_PER_S; r->counters.transactions == 0; world_step(g->w))
        assert_true(world_now_ns(g->w) < end);
}

static void end_leadership_state(void *replica) { txn_leader_end(replica); }

/* The lock's partition is prepared, as the transaction writes there, but has begun to lock elsewhere since. */
static void begin_to_write_both(struct actor *a)
{
    struct bytes key = K("last");
    struct data_value v;
    begin_increment(a);
    put(a, "n", "1");
    OK(data_get(a->s, tables[1], &key, 1, DATA_UPDATE, 0, &v, &a->err));
}

static void try_guard(struct actor *a)
{
    data_set_lock_timeout(a->s, 100 * NS_PER_MS);
    txn_begin(a->s, (struct txn_options){0});
    a->outcome = guard_kind == GUARD_RANGE
                     ? data_lock_range(a->s, a->table, (struct data_range){K("g"), K("h")}, 0, &a->err)
                     : lock_key(a, "guard", DATA_UPDATE, 0);
}

/* The coordinator stands still after its PREPARE, and the leader loses its memory, as in a failover. */
static bool intents_keep_locks(uint64_t seed)
{
    bool kept = true;
    for (guard_kind = 0; guard_kind < GUARD_KINDS; guard_kind++) {
        struct rig g;
        struct actor first = {0}, second = {0};
        unsigned leader;
        start(&g, seed);
        struct replica *r = leading(&g, tables[0], &leader);
        actor_run(&g, (leader + 1) % 3, &first, begin_to_write_both);
        actor_start(&g, (leader + 1) % 3, &first, commit_it);
        run_until_recorded(&g, tables[0]);
        world_pause(machine(&g, (leader + 1) % 3), NS_PER_S);
        world_call(world_loop(machine(&g, leader), 0), end_leadership_state, r);
        actor_run(&g, leader, &second, try_guard);
        kept = kept && second.outcome == ST_LOCKED;
        rig_deinit(&g);
    }
    return kept;
}

static void test_a_confirmed_lock_holds_until_the_decision(void **state)
{
    assert_true(intents_keep_locks(2));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("txn_lock_intents_ignored", intents_keep_locks, 2));
#endif
}

static char digit_seen;
static void look(struct actor *a) { digit_seen = read_digit(a, tables[0]); }

static void write_one(struct actor *a) { a->outcome = data_put(a->s, tables[0], K("n"), K("1"), &a->err); }

/* The COMMIT waits in the network until its client has heard "unknown". */
static bool late_commit_is_refused(uint64_t seed)
{
    struct rig g;
    struct actor writer = {0}, reader = {0};
    start(&g, seed);
    unsigned leader = leader_node(&g, tables[0]), home = (leader + 1) % 3;
    actor_run(&g, home, &writer, look);
    for (unsigned i = 1; i < 3; i++) net_slow(machine(&g, home), machine(&g, (home + i) % 3), 12 * NS_PER_S, 0);
    actor_run(&g, home, &writer, write_one);
    assert_int_equal(writer.outcome, ST_OUTCOME_UNKNOWN);
    actor_run(&g, leader, &reader, look);
    assert_int_equal(digit_seen, '0');
    world_run(g.w, 20 * NS_PER_S);
    actor_run(&g, leader, &reader, look);
    rig_deinit(&g);
    return digit_seen == '0';
}

static void test_a_commit_cannot_land_after_it_was_looked_for(void **state)
{
    assert_true(late_commit_is_refused(3));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("txn_commit_without_deadline", late_commit_is_refused, 3));
#endif
}

/* The table that is locked last decides. */
static void write_two_tables(struct actor *a)
{
    struct bytes key = K("n");
    struct data_value v;
    txn_begin(a->s, (struct txn_options){0});
    OK(data_get(a->s, tables[2], &key, 1, DATA_UPDATE, 0, &v, &a->err));
    OK(data_put(a->s, tables[0], key, K("1"), &a->err));
    OK(data_put(a->s, tables[2], key, K("1"), &a->err));
    commit_it(a);
}

static void drop_decider(struct actor *a) { OK(data_internal_table_drop(a->s, "third", &a->err)); }

static bool drop_waits_for_decisions(uint64_t seed)
{
    struct rig g;
    struct actor writer = {0}, dropper = {0};
    start(&g, seed);
    unsigned decider = leader_node(&g, tables[2]), home = 0;
    while (home == decider || home == leader_node(&g, tables[0])) home++;
    actor_start(&g, home, &writer, write_two_tables);
    run_until_recorded(&g, tables[2]);
    server_crash(&g.c->servers[home], SIM_KILL);
    actor_run(&g, decider, &dropper, drop_decider);
    actor_run(&g, decider, &dropper, look);
    rig_deinit(&g);
    return digit_seen == '1';
}

static void test_a_drop_waits_for_its_decisions(void **state)
{
    assert_true(drop_waits_for_decisions(4));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("txn_drop_ignores_decisions", drop_waits_for_decisions, 4));
#endif
}

static void write_impatiently(struct actor *a)
{
    gate_set_timeout(data_gate(a->data), 300 * NS_PER_MS);
    write_two_tables(a);
}

/* The COMMIT is applied, but its answer comes after the coordinator has given up. */
static bool unknown_commit_is_whole(uint64_t seed)
{
    struct rig g;
    struct actor writer = {0}, reader = {0};
    start(&g, seed);
    unsigned decider = leader_node(&g, tables[2]), home = 0;
    while (home == decider || home == leader_node(&g, tables[0])) home++;
    actor_start(&g, home, &writer, write_impatiently);
    run_until_recorded(&g, tables[2]);
    for (unsigned i = 1; i < 3; i++) net_slow(machine(&g, (home + i) % 3), machine(&g, home), NS_PER_S, 0);
    actor_wait(&writer);
    assert_int_equal(writer.outcome, ST_OUTCOME_UNKNOWN);
    actor_run(&g, decider, &reader, look);
    rig_deinit(&g);
    return digit_seen == '1';
}

static void test_an_unknown_outcome_is_left_to_the_decider(void **state)
{
    assert_true(unknown_commit_is_whole(5));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("txn_unknown_commit_aborted", unknown_commit_is_whole, 5));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_transaction_that_lost_a_lock_does_not_commit),
        cmocka_unit_test(test_a_duplicate_after_a_lost_lock_is_a_conflict),
        cmocka_unit_test(test_a_confirmed_lock_holds_until_the_decision),
        cmocka_unit_test(test_a_commit_cannot_land_after_it_was_looked_for),
        cmocka_unit_test(test_a_drop_waits_for_its_decisions),
        cmocka_unit_test(test_an_unknown_outcome_is_left_to_the_decider),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
