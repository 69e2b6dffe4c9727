/* data_api_test.c - what the data API promises, one case at a time, on three simulated nodes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/catalog/catalog.h"
#include "sim/scenario/data_test_util.h"

static void begin(struct actor *a, enum txn_isolation isolation)
{
    txn_begin(a->s, (struct txn_options){.isolation = isolation});
}

static void commit(struct actor *a) { a->outcome = txn_commit(a->s, &a->err); }
static void nothing(struct actor *a) {}

/* "key=value key=value ", of all that a cursor returns. */
static const char *drain(struct actor *a, struct data_cursor *c)
{
    static char text[400];
    const struct data_row *rows;
    size_t count, n = 0;
    text[0] = 0;
    do {
        OK(data_next(c, &rows, &count, &a->err));
        for (size_t i = 0; i < count; i++)
            n += (size_t)snprintf(text + n, sizeof text - n, "%.*s=%.*s ", (int)rows[i].key.n, rows[i].key.p,
                                  (int)rows[i].value.n, rows[i].value.p);
    } while (count != 0);
    data_cursor_close(c);
    return text;
}
#define SCANS(flags, text) \
    ASSERT(strcmp(drain(a, data_scan(a->s, a->table, (struct data_range){0}, flags, 2)), text) == 0)

static void fill(struct actor *a)
{
    begin(a, TXN_READ_COMMITTED);
    put(a, "a", "1");
    put(a, "b", "2");
    put(a, "y", "3");
    put(a, "z", "4");
    OK(txn_commit(a->s, &a->err));
}

static size_t partition_count(struct rig *g, uint32_t table, uint64_t *out_first_id)
{
    struct catalog_partition p;
    size_t count = 0;
    for (struct catalog_at at = {0}; catalog_each_of(cluster_catalog(g->c), table, &at, &p);)
        if (count++ == 0) *out_first_id = p.id;
    return count;
}

/* a and b lie in one partition, y and z in another. */
static void start(struct rig *g, uint64_t seed)
{
    struct actor a = {0};
    uint64_t id = 0;
    data_rig_init(g, seed);
    actor_run(g, 0, &a, fill);
    for (int i = 0; i < 100 && partition_count(g, a.table, &id) == 1; i++) {
        admin_split_middle(g->c, id);
        world_run(g->w, NS_PER_S);
    }
    assert_int_equal(partition_count(g, a.table, &id), 2);
    world_run(g->w, 20 * NS_PER_S); /* until the leaders are balanced */
}

static uint64_t records(struct rig *g)
{
    uint64_t count = 0;
    struct replica *r;
    for (unsigned node = 0; node < g->c->count; node++)
        for (size_t i = 0; g->c->servers[node].node != NULL && host_each_replica(host_of(g, node), &i, &r);)
            count += r->counters.transactions;
    return count;
}

static void finish(struct rig *g)
{
    world_run(g->w, 15 * NS_PER_S);
    assert_int_equal(records(g), 0);
    assert_true(sim_cluster_agrees(g->c, stdout));
    rig_deinit(g);
}

/* ---- one session ---- */

static void own_writes_and_savepoints(struct actor *a)
{
    begin(a, TXN_READ_COMMITTED);
    put(a, "c", "5");
    OK(data_delete(a->s, a->table, K("y"), &a->err));
    struct data_cursor *early = data_scan(a->s, a->table, (struct data_range){0}, 0, 0);
    uint64_t savepoint = txn_savepoint(a->s);
    put(a, "a", "6");
    put(a, "c", "7");
    ASSERT(strcmp(drain(a, early), "a=1 b=2 c=5 z=4 ") == 0);
    SCANS(0, "a=6 b=2 c=7 z=4 ");
    SCANS(DATA_REVERSE, "z=4 c=7 b=2 a=6 ");
    EXPECT(ST_EXISTS, data_insert(a->s, a->table, K("c"), K("8"), &a->err));
    txn_rollback_to(a->s, savepoint);
    HAS("a", "1");
    HAS("c", "5");
    HAS("y", "-");
    OK(txn_commit(a->s, &a->err));
    SCANS(0, "a=1 b=2 c=5 z=4 ");

    begin(a, TXN_READ_COMMITTED);
    put(a, "a", "9");
    OK(data_insert(a->s, a->table, K("z"), K("9"), &a->err));
    EXPECT(ST_EXISTS, txn_commit(a->s, &a->err));
    ASSERT(bytes_equal(txn_failed_key(a->s), K("z")));
    SCANS(DATA_REVERSE, "z=4 c=5 b=2 a=1 ");

    int64_t sum = 0;
    OK(data_sequence(a->s, a->table, K("n"), 32, &sum, &a->err));
    OK(data_sequence(a->s, a->table, K("n"), 32, &sum, &a->err));
    ASSERT(sum == 64);
    OK(data_delete_range(a->s, a->table, (struct data_range){K("b"), K("z")}, &a->err));
    SCANS(0, "a=1 z=4 ");
}

static void test_a_transaction_sees_its_own_writes(void **state)
{
    struct rig g;
    start(&g, 1);
    actor_run(&g, 1, &(struct actor){0}, own_writes_and_savepoints);
    finish(&g);
}

/* The number of keys that are kept shifts the border between the pieces. */
static void insert_and_delete_in_pieces(struct actor *a)
{
    char key[16];
    for (unsigned kept = 0; kept < 2; kept++) {
        begin(a, TXN_READ_COMMITTED);
        if (kept != 0) put(a, "b", "2");
        for (unsigned i = 0; i < 1500; i++) {
            snprintf(key, sizeof key, "b%04u", i);
            OK(data_insert(a->s, a->table, K(key), K("gone"), &a->err));
            OK(data_delete(a->s, a->table, K(key), &a->err));
        }
        OK(txn_commit(a->s, &a->err));
        SCANS(0, "a=1 b=2 y=3 z=4 ");
    }
}

static void test_a_key_that_is_inserted_and_deleted_stays_away(void **state)
{
    struct rig g;
    start(&g, 1);
    actor_run(&g, 1, &(struct actor){0}, insert_and_delete_in_pieces);
    finish(&g);
}

static void write_much(struct actor *a)
{
    enum { ROWS = 30000 };
    static char value[1000], long_value[200000];
    const struct data_row *rows;
    size_t count, seen = 0;
    char key[16];
    struct bytes long_key = K("long");
    struct data_value got;
    struct data_stats stats;
    memset(long_value, 'x', sizeof long_value);
    begin(a, TXN_READ_COMMITTED);
    for (unsigned i = 0; i < ROWS; i++) {
        snprintf(key, sizeof key, "%c%05u", i % 2 ? 'c' : 'z', i * 7919u % ROWS);
        OK(data_insert(a->s, a->table, K(key), bytes_of(value, sizeof value), &a->err));
    }
    OK(data_put(a->s, a->table, long_key, bytes_of(long_value, sizeof long_value), &a->err));
    EXPECT(ST_EXISTS, data_insert(a->s, a->table, K("z00000"), K(""), &a->err));
    OK(txn_commit(a->s, &a->err));
    struct data_cursor *c = data_scan(a->s, a->table, (struct data_range){0}, 0, 0);
    do {
        OK(data_next(c, &rows, &count, &a->err));
        seen += count;
    } while (count != 0);
    data_cursor_close(c);
    ASSERT(seen == ROWS + 5);
    OK(data_get(a->s, a->table, &long_key, 1, DATA_NO_LOCK, 0, &got, &a->err));
    ASSERT(bytes_equal(got.value, bytes_of(long_value, sizeof long_value)));
    data_stats(a->data, &stats);
    ASSERT(stats.spilled_bytes > 10u << 20);
}

static void test_a_large_transaction_spills_and_commits_in_pieces(void **state)
{
    struct rig g;
    start(&g, 2);
    actor_run(&g, 2, &(struct actor){0}, write_much);
    finish(&g);
}

/* ---- snapshots ---- */

static void read_a_repeatably(struct actor *a)
{
    begin(a, TXN_REPEATABLE_READ);
    HAS("a", "1");
}

static void change_everything(struct actor *a)
{
    begin(a, TXN_READ_COMMITTED);
    put(a, "a", "5");
    put(a, "m", "6");
    OK(data_delete(a->s, a->table, K("y"), &a->err));
    OK(txn_commit(a->s, &a->err));
}

static void sees_the_old_state(struct actor *a)
{
    HAS("y", "3");
    HAS("m", "-");
    SCANS(0, "a=1 b=2 y=3 z=4 ");
    SCANS(DATA_REVERSE, "z=4 y=3 b=2 a=1 ");
    SCANS(DATA_LATEST, "a=5 b=2 m=6 z=4 ");
    OK(lock_key(a, "b", DATA_UPDATE, 0));
    EXPECT(ST_CONFLICT, lock_key(a, "a", DATA_UPDATE, 0));
    EXPECT(ST_CONFLICT, lock_key(a, "y", DATA_UPDATE, 0));
    hlc_t snapshot = txn_snapshot_time(a->s);
    txn_abort(a->s);
    OK(data_sleep(a->s, 30 * NS_PER_S, &a->err));
    txn_begin(a->s, (struct txn_options){.as_of = snapshot});
    EXPECT(ST_TOO_OLD, lock_key(a, "a", DATA_NO_LOCK, 0));
    txn_abort(a->s);
}

static void test_a_snapshot_is_pinned_for_as_long_as_it_is_read(void **state)
{
    struct rig g;
    struct actor reader = {0};
    start(&g, 3);
    actor_run(&g, 0, &reader, read_a_repeatably);
    actor_run(&g, 1, &(struct actor){0}, change_everything);
    world_run(g.w, 60 * NS_PER_S); /* four times the retention */
    actor_run(&g, 0, &reader, sees_the_old_state);
    finish(&g);
}

/* ---- locks ---- */

static void lock_a(struct actor *a)
{
    if (!txn_active(a->s)) begin(a, TXN_READ_COMMITTED);
    a->outcome = lock_key(a, "a", DATA_UPDATE, 0);
    if (a->outcome != ST_OK) txn_abort(a->s);
}

static void lock_z(struct actor *a)
{
    if (!txn_active(a->s)) begin(a, TXN_READ_COMMITTED);
    a->outcome = lock_key(a, "z", DATA_UPDATE, 0);
    if (a->outcome != ST_OK) txn_abort(a->s);
}

static void count_lock(void *counts, const struct data_lock_info *lock) { ((unsigned *)counts)[lock->granted]++; }

static void meets_the_lock(struct actor *a)
{
    unsigned counts[2] = {0};
    begin(a, TXN_READ_COMMITTED);
    OK(data_each_lock(a->s, count_lock, counts, &a->err));
    ASSERT(counts[false] == 0 && counts[true] == 1);
    EXPECT(ST_LOCKED, lock_key(a, "a", DATA_SHARE, DATA_NOWAIT));
    ASSERT(strcmp(value_of(a, "a", DATA_UPDATE, DATA_SKIP_LOCKED), "skipped") == 0);
    EXPECT(ST_LOCKED, data_lock_range(a->s, a->table, (struct data_range){0}, DATA_NOWAIT, &a->err));
    OK(lock_key(a, "a", DATA_KEY_SHARE, DATA_NOWAIT));
    data_set_lock_timeout(a->s, 3 * NS_PER_S);
    EXPECT(ST_LOCKED, lock_key(a, "a", DATA_UPDATE, 0));
    data_set_lock_timeout(a->s, 0);
    txn_abort(a->s);
}

static void write_a_and_commit(struct actor *a)
{
    put(a, "a", "7");
    put(a, "z", "7");
    OK(txn_commit(a->s, &a->err));
}

static void has_the_new_value(struct actor *a)
{
    ASSERT(strcmp(value_of(a, "a", DATA_UPDATE, 0), "7") == 0);
    put(a, "a", "8");
    OK(txn_commit(a->s, &a->err));
}

static void test_a_lock_makes_others_wait(void **state)
{
    struct rig g;
    struct actor holder = {0}, waiter = {0};
    start(&g, 4);
    actor_run(&g, 0, &holder, lock_a);
    actor_run(&g, 1, &waiter, meets_the_lock);
    actor_start(&g, 1, &waiter, lock_a);
    world_run(g.w, 10 * NS_PER_S);
    assert_false(waiter.done);
    actor_run(&g, 0, &holder, write_a_and_commit);
    assert_in_range(actor_wait(&waiter), 0, 50);
    actor_run(&g, 1, &waiter, has_the_new_value);
    finish(&g);
}

static void test_one_member_of_a_deadlock_is_aborted(void **state)
{
    struct rig g;
    struct actor one = {0}, other = {0};
    start(&g, 5);
    actor_run(&g, 0, &one, lock_a);
    actor_run(&g, 1, &other, lock_z);
    actor_start(&g, 0, &one, lock_z);
    actor_start(&g, 1, &other, lock_a);
    assert_in_range(actor_wait(&one) + actor_wait(&other), 0, 2000);
    assert_int_equal(MIN(one.outcome, other.outcome), ST_OK);
    assert_int_equal(MAX(one.outcome, other.outcome), ST_DEADLOCK);
    rig_deinit(&g);
}

static void test_the_locks_of_a_dead_coordinator_are_freed(void **state)
{
    for (unsigned node = 0; node < 3; node++) {
        struct rig g;
        struct actor waiter = {0};
        start(&g, 6);
        actor_run(&g, node, &(struct actor){0}, lock_a);
        actor_run(&g, (node + 1) % 3, &waiter, nothing);
        server_crash(&g.c->servers[node], SIM_KILL);
        actor_start(&g, (node + 1) % 3, &waiter, lock_a);
        assert_in_range(actor_wait(&waiter), 0, 2300);
        assert_int_equal(waiter.outcome, ST_OK);
        rig_deinit(&g);
    }
}

/* ---- guards ---- */

/* The partition of z is prepared before that of a, the decider, meets the lock on a. */
static void write_both_blindly(struct actor *a)
{
    begin(a, TXN_READ_COMMITTED);
    put(a, "a", "7");
    put(a, "z", "7");
    commit(a);
}

static void run_until_prepared(struct rig *g)
{
    for (int i = 0; i < 100000 && records(g) == 0; i++) world_run(g->w, 10 * NS_PER_US);
    assert_int_not_equal(records(g), 0);
}

static void test_a_retry_leaves_no_record_of_its_last_attempt(void **state)
{
    struct rig g;
    struct actor holder = {0}, writer = {0};
    start(&g, 8);
    actor_run(&g, 0, &holder, lock_a);
    actor_start(&g, 1, &writer, write_both_blindly);
    run_until_prepared(&g);
    world_run(g.w, NS_PER_S);
    assert_false(writer.done);
    assert_int_equal(records(&g), 0);
    actor_run(&g, 0, &holder, commit);
    assert_in_range(actor_wait(&writer), 0, 500);
    assert_int_equal(writer.outcome, ST_OK);
    finish(&g);
}

static void overwrite_z(struct actor *a)
{
    HAS("z", "4");
    put(a, "z", "5");
}

/* Another attempt would wait for that record for ever. */
static void test_a_commit_that_cannot_remove_its_record_makes_no_other_attempt(void **state)
{
    struct rig g;
    struct actor holder = {0}, writer = {0};
    start(&g, 9);
    actor_run(&g, 0, &holder, lock_a);
    actor_start(&g, 1, &writer, write_both_blindly);
    run_until_prepared(&g);
    for (unsigned node = 0; node < g.c->count; node++) sim_disk_stall(g.c->servers[node].machine, 70 * NS_PER_S);
    actor_wait(&writer);
    assert_int_equal(writer.outcome, ST_UNAVAILABLE);
    assert_string_equal(writer.err.text, "a partition of the transaction did not answer in time");
    world_run(g.w, 50 * NS_PER_S);
    actor_run(&g, 1, &writer, overwrite_z);
    finish(&g);
}

static void write_under_guard(struct actor *a)
{
    struct bytes key = K("b");
    struct data_value v;
    begin(a, TXN_READ_COMMITTED);
    OK(data_get(a->s, a->table, &key, 1, DATA_NO_LOCK, DATA_LATEST, &v, &a->err));
    data_guard(a->s, a->table, key, v.version, v.read_at);
    put(a, "z", "guarded");
}

static void change_guarded(struct actor *a, const char *key)
{
    begin(a, TXN_READ_COMMITTED);
    put(a, key, "changed");
    txn_changes_guarded(a->s, a->table);
    OK(txn_commit(a->s, &a->err));
    /* The key's version is the commit timestamp. The session's token may be later, if this node has logged a RESOLVE. */
    hlc_t noted = data_guarded_changed(a->data, a->table);
    struct bytes name = K(key);
    struct data_value written;
    OK(data_get(a->s, a->table, &name, 1, DATA_NO_LOCK, 0, &written, &a->err));
    ASSERT(noted == written.version);
}
static void change_another_guarded_key(struct actor *a) { change_guarded(a, "a"); }
static void change_the_guarded_key(struct actor *a) { change_guarded(a, "b"); }

static void test_a_commit_fails_only_if_its_own_guard_has_changed(void **state)
{
    struct rig g;
    struct actor writer = {0}, changer = {0};
    start(&g, 7);
    actor_run(&g, 0, &writer, write_under_guard);
    actor_run(&g, 1, &changer, change_another_guarded_key);
    actor_run(&g, 0, &writer, commit);
    assert_int_equal(writer.outcome, ST_OK);
    actor_run(&g, 0, &writer, write_under_guard);
    actor_run(&g, 1, &changer, change_the_guarded_key);
    actor_run(&g, 0, &writer, commit);
    assert_int_equal(writer.outcome, ST_STALE);
    finish(&g);
}

/* ---- the end of a decision ---- */

enum { CROSSING_COMMITS = 200 };
static bool keeps_committing;

static void commit_across(struct actor *a)
{
    char key[16];
    for (int i = 0; i < CROSSING_COMMITS || keeps_committing; i++) {
        begin(a, TXN_READ_COMMITTED);
        for (const char *initial = "az"; *initial != 0; initial++) {
            snprintf(key, sizeof key, "%c%d", *initial, i);
            put(a, key, "1");
        }
        OK(txn_commit(a->s, &a->err));
    }
}

static uint64_t ops_applied(struct rig *g) { return host_of(g, 0)->stats.ops_applied; }

static void test_a_forget_rides_on_the_next_commit(void **state)
{
    struct rig g;
    start(&g, 11);
    uint64_t before = ops_applied(&g);
    actor_run(&g, 0, &(struct actor){0}, commit_across);
    world_run(g.w, 500 * NS_PER_MS); /* too short for a leader to take the last decision for abandoned */
    assert_int_equal(records(&g), 0);
    assert_in_range(ops_applied(&g) - before, 3 * CROSSING_COMMITS, 3 * CROSSING_COMMITS + CROSSING_COMMITS / 10);
    finish(&g);
}

/* The leader holds back the next commit until its records are gone, and so also the FORGETs that ride on that commit. */
static void test_a_decider_is_split_while_commits_go_on(void **state)
{
    struct rig g;
    struct actor a = {0};
    uint64_t first = 0;
    start(&g, 12);
    keeps_committing = true;
    actor_start(&g, 0, &a, commit_across);
    world_run(g.w, 100 * NS_PER_MS);
    partition_count(&g, a.table, &first);
    admin_split_middle(g.c, first);
    world_run(g.w, 5 * NS_PER_S);
    assert_int_equal(partition_count(&g, a.table, &first), 3);
    keeps_committing = false;
    actor_wait(&a);
    finish(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_transaction_sees_its_own_writes),
        cmocka_unit_test(test_a_key_that_is_inserted_and_deleted_stays_away),
        cmocka_unit_test(test_a_large_transaction_spills_and_commits_in_pieces),
        cmocka_unit_test(test_a_snapshot_is_pinned_for_as_long_as_it_is_read),
        cmocka_unit_test(test_a_lock_makes_others_wait),
        cmocka_unit_test(test_one_member_of_a_deadlock_is_aborted),
        cmocka_unit_test(test_the_locks_of_a_dead_coordinator_are_freed),
        cmocka_unit_test(test_a_retry_leaves_no_record_of_its_last_attempt),
        cmocka_unit_test(test_a_commit_that_cannot_remove_its_record_makes_no_other_attempt),
        cmocka_unit_test(test_a_commit_fails_only_if_its_own_guard_has_changed),
        cmocka_unit_test(test_a_forget_rides_on_the_next_commit),
        cmocka_unit_test(test_a_decider_is_split_while_commits_go_on),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
