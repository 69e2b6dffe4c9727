/* follower_reads_test.c - a transaction that reads at its node's follower sees what it would see at the leader.
 * With CAIRN_MUTATIONS, each planted bug must be found.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mutation.h"
#include "data/data_internal.h"
#include "data/txn/cursors.h"
#include "sim/scenario/data_test_util.h"
#include "sim/world/net.h"

enum { OWNER = 77, ATTEMPT = 78 };

static struct {
    struct rig rig;
    struct actor reader, writer;
    unsigned leader, follower, other; /* nodes; the reader is on the second, and the writer on the third */
    uint32_t table;
    enum txn_isolation isolation;
    hlc_t prepared_at, commit_ts;
    char seen[16];
} now;

static void read_by(void (*act)(struct actor *a)) { actor_run(&now.rig, now.follower, &now.reader, act); }
static void write_by(void (*act)(struct actor *a)) { actor_run(&now.rig, now.other, &now.writer, act); }
static struct sim_node *machine(unsigned node) { return now.rig.c->servers[node].machine; }
static bool has_seen(const char *text) { return strcmp(now.seen, text) == 0; }

static uint64_t partition_id(void)
{
    struct gate_map map;
    gate_map(now.rig.c->servers[0].node->shards[0].gate, now.table, &map);
    assert_int_equal(map.partition_count, 1);
    return map.partitions->partition_id;
}

static struct data_stats reader_stats(void)
{
    struct data_stats stats;
    data_stats(now.rig.c->servers[now.follower].node->shards[0].data, &stats);
    return stats;
}

static void create(struct actor *a)
{
    struct data_layout everywhere = {.replicas = (uint8_t)now.rig.c->count};
    OK(data_internal_table_create(a->s, "everywhere", &everywhere, &a->err));
    OK(data_internal_table_open(a->s, "everywhere", &now.table, &a->err));
    OK(data_put(a->s, now.table, K("key"), K("old"), &a->err));
    OK(data_put(a->s, now.table, K("definition"), K("old"), &a->err));
}

static void set_up(unsigned nodes, const char *planted)
{
    memset(&now, 0, sizeof now);
    now.rig.w = world_new(1);
    now.rig.c = sim_cluster_new(now.rig.w, &(struct sim_cluster_options){.nodes = nodes, .shards = 1, .partitions = 1});
    world_run(now.rig.w, 8 * NS_PER_S);
    actor_run(&now.rig, 0, &(struct actor){0}, create);
    world_run(now.rig.w, 5 * NS_PER_S);
    now.leader = leader_of(&now.rig, partition_id());
    now.follower = (now.leader + 1) % nodes;
    now.other = (now.leader + 2) % nodes;
    mutation_set(planted);
}

static bool ends(bool is_right)
{
    mutation_set(NULL);
    rig_deinit(&now.rig);
    return is_right;
}

static void check(bool (*is_right)(const char *planted), const char *planted)
{
    assert_true(is_right(NULL));
    if (mutations_compiled) assert_false(is_right(planted));
}

static void put_new(struct actor *a) { OK(data_put(a->s, now.table, K("key"), K("new"), &a->err)); }
static void put_other(struct actor *a) { OK(data_put(a->s, now.table, K("other"), K("new"), &a->err)); }
static void begin(struct actor *a) { txn_begin(a->s, (struct txn_options){now.isolation}); }

static void note_value(enum status st, struct bytes value)
{
    snprintf(now.seen, sizeof now.seen, "%.*s", st == ST_OK ? (int)value.n : 0,
             st == ST_OK ? (const char *)value.p : "");
}

static void get_key(struct actor *a)
{
    struct bytes key = K("key");
    struct data_value value = {0};
    a->outcome = data_get(a->s, now.table, &key, 1, DATA_NO_LOCK, 0, &value, &a->err);
    note_value(a->outcome, value.value);
}

static void get_in_transaction(struct actor *a)
{
    begin(a);
    get_key(a);
    txn_abort(a->s);
}

/* It names no time. */
static void scan_alone(struct actor *a)
{
    const struct data_row *rows = NULL;
    size_t count = 0;
    struct data_cursor *cursor = data_scan(a->s, now.table, (struct data_range){K("key"), K("kez")}, 0, 0);
    data_cursor_set_only_read(cursor);
    a->outcome = data_next(cursor, &rows, &count, &a->err);
    ASSERT(a->outcome != ST_OK || count == 1);
    note_value(a->outcome, count != 0 ? rows->value : (struct bytes){0});
    data_cursor_close(cursor);
}

/* ---- what was acknowledged through another node ---- */

static char written[16];
static void put_written(struct actor *a) { OK(data_put(a->s, now.table, K("key"), K(written), &a->err)); }

static void test_a_follower_serves_what_was_just_acknowledged(void **state)
{
    enum { WRITES = 40 };
    set_up(3, NULL);
    uint64_t served = reader_stats().follower_reads;
    for (unsigned i = 0; i < WRITES; i++) {
        snprintf(written, sizeof written, "%u", i);
        now.isolation = (enum txn_isolation[]){TXN_READ_COMMITTED, TXN_REPEATABLE_READ, TXN_SERIALIZABLE}[i % 4 % 3];
        write_by(put_written);
        read_by(i % 4 == 3 ? scan_alone : get_in_transaction);
        assert_string_equal(now.seen, written);
    }
    assert_true(reader_stats().follower_reads >= served + WRITES * 9 / 10);
    ends(true);
}

static void put_and_commit(struct actor *a)
{
    put_other(a);
    a->outcome = txn_commit(a->s, &a->err);
}

static void test_serializable_validates_what_a_follower_has_read(void **state)
{
    set_up(3, NULL);
    now.isolation = TXN_SERIALIZABLE;
    uint64_t served = reader_stats().follower_reads;
    read_by(begin);
    read_by(get_key);
    assert_true(reader_stats().follower_reads > served);
    write_by(put_new);
    read_by(put_and_commit);
    assert_int_equal(now.reader.outcome, ST_CONFLICT);
    ends(true);
}

/* ---- a follower that is behind ---- */

static void set_apply_stopped(void *is_stopped)
{
    struct replica *r = host_replica(host_of(&now.rig, now.follower), partition_id());
    r->apply.fetching = is_stopped != NULL; /* as if its disk did not deliver a row */
    host_wake(r);
}

static void stop_apply(bool is_stopped)
{
    world_call(world_loop(machine(now.follower), 0), set_apply_stopped, is_stopped ? &now : NULL);
    world_run(now.rig.w, NS_PER_MS);
}

static bool lagging_follower_passes_reads_on(const char *planted)
{
    enum { READS = 60 };
    set_up(3, planted);
    stop_apply(true);
    write_by(put_new);
    uint64_t proofs = reader_stats().read_proofs, began_ns = world_now_ns(now.rig.w);
    for (unsigned i = 0; i < READS; i++) {
        read_by(get_in_transaction);
        if (!has_seen("new")) return ends(false);
    }
    assert_in_range(world_now_ns(now.rig.w) - began_ns, 0, READS * 5 * NS_PER_MS);
    assert_in_range(reader_stats().read_proofs - proofs, 1, READS / 4);
    stop_apply(false);
    world_run(now.rig.w, 4 * NS_PER_S);
    uint64_t served = reader_stats().follower_reads;
    for (unsigned i = 0; i < READS; i++) read_by(get_in_transaction);
    assert_true(reader_stats().follower_reads >= served + READS);
    return ends(true);
}

static void test_a_follower_that_is_behind_is_not_waited_for(void **state)
{
    check(lagging_follower_passes_reads_on, "follower_behind_its_proof");
}

static struct list no_turns;

/* The replica counts as woken, but never gets its turn. */
static void withhold_turns(void *ctx)
{
    struct replica *r = host_replica(host_of(&now.rig, now.follower), partition_id());
    list_init(&no_turns);
    if (link_linked(&r->busy)) link_remove(&r->busy);
    list_push_back(&no_turns, &r->busy);
}

static void test_a_follower_that_does_not_answer_is_given_up(void **state)
{
    set_up(3, NULL);
    world_call(world_loop(machine(now.follower), 0), withhold_turns, NULL);
    write_by(put_new);
    for (unsigned i = 0; i < 2; i++) {
        actor_start(&now.rig, now.follower, &now.reader, get_in_transaction);
        assert_in_range(actor_wait(&now.reader), i == 0 ? 2000 : 0, i == 0 ? 2100 : 10);
        assert_string_equal(now.seen, "new");
    }
    ends(true);
}

/* ---- guards ---- */

static void guard_definition(struct actor *a)
{
    struct bytes key = K("definition");
    struct data_value value;
    begin(a);
    OK(data_get(a->s, now.table, &key, 1, DATA_NO_LOCK, 0, &value, &a->err));
    data_guard(a->s, now.table, key, value.version, value.read_at);
}

static void change_definition(struct actor *a)
{
    txn_begin(a->s, (struct txn_options){0});
    OK(data_put(a->s, now.table, K("definition"), K("new"), &a->err));
    txn_changes_guarded(a->s, now.table);
    OK(txn_commit(a->s, &a->err));
}

static void get_in_next_statement(struct actor *a)
{
    txn_statement(a->s);
    get_key(a);
    txn_abort(a->s);
}

static bool next_statement_meets_changed_guard(const char *planted)
{
    set_up(3, planted);
    now.isolation = TXN_REPEATABLE_READ;
    read_by(guard_definition);
    stop_apply(true);
    write_by(change_definition);
    read_by(get_in_next_statement);
    return ends(now.reader.outcome == ST_STALE);
}

static void test_a_statement_notices_a_change_after_its_snapshot(void **state)
{
    check(next_statement_meets_changed_guard, "proof_outlives_statement");
}

/* ---- intents ---- */

/* The steps of a commit are sent by hand, as by a coordinator whose decider is elsewhere. */
static void init_step(struct actor *a, uint16_t opcode, hlc_t above, struct call *out)
{
    struct table_ref table;
    OK(table_ref_of(a->data, now.table, &table, &a->err));
    struct point at = table_point(&table, K("key"));
    struct txn_address to = table_address(&table, &at);
    call_init(out, &to, opcode, (struct txn_header){.owner = OWNER, .attempt = ATTEMPT, .above = above});
}

static hlc_t run_step(struct actor *a, struct call *c)
{
    calls_run(a->data, c, 1);
    ASSERT(c->status == ST_OK && c->answer.verdict == VERDICT_OK);
    hlc_t number = c->answer.number;
    call_deinit(c);
    return number;
}

static void prepare(struct actor *a)
{
    struct call c;
    init_step(a, TXN_OP_PREPARE, 0, &c);
    txn_address_put(&(struct txn_address){a->table, a->table, c.request.at}, &c.request.body);
    txn_item_put(&(struct txn_item){ITEM_PUT, K("key"), K("new")}, &c.request.body);
    now.prepared_at = run_step(a, &c);
}

static void resolve(struct actor *a)
{
    struct call c;
    init_step(a, TXN_OP_RESOLVE, now.commit_ts, &c);
    run_step(a, &c);
}

static bool read_waits_for_intent(void (*read)(struct actor *a), const char *planted)
{
    set_up(3, planted);
    now.isolation = TXN_REPEATABLE_READ;
    write_by(prepare);
    uint64_t proofs = reader_stats().read_proofs;
    actor_start(&now.rig, now.follower, &now.reader, read);
    world_run(now.rig.w, 100 * NS_PER_MS);
    assert_true(reader_stats().read_proofs > proofs);
    now.commit_ts = now.prepared_at + 1;
    write_by(resolve);
    actor_wait(&now.reader);
    return ends(has_seen("new"));
}

static bool snapshot_waits_for_intent(const char *planted)
{
    return read_waits_for_intent(get_in_transaction, planted);
}
static bool scan_waits_for_intent(const char *planted) { return read_waits_for_intent(scan_alone, planted); }

static void test_no_intent_is_passed(void **state)
{
    check(snapshot_waits_for_intent, "follower_passes_intent");
    check(scan_waits_for_intent, "follower_passes_intent");
}

/* The decider's clock is ahead. The follower gets the proof and the RESOLVE at once, so it never meets the intent. */
static bool commit_above_proof_is_seen(const char *planted)
{
    set_up(3, planted);
    read_by(scan_alone);
    write_by(prepare);
    net_cut(machine(now.leader), machine(now.follower));
    write_by(put_other);
    actor_start(&now.rig, now.follower, &now.reader, scan_alone);
    world_run(now.rig.w, 5 * NS_PER_MS);
    now.commit_ts = now.prepared_at + hlc_from_ms(100);
    write_by(resolve);
    write_by(put_other);
    world_run(now.rig.w, 20 * NS_PER_MS);
    world_pause(machine(now.follower), 400 * NS_PER_MS);
    net_heal_all(now.rig.w);
    actor_wait(&now.reader);
    return ends(has_seen("new"));
}

static void test_a_read_without_a_time_sees_a_commit_that_is_stamped_above_its_proof(void **state)
{
    check(commit_above_proof_is_seen, "proof_ignores_records");
}

/* ---- a leader that has been replaced ---- */

/* The news that a router has of leaders may be old. */
static void name_old_leader(void *ctx)
{
    const uint64_t *partition = ctx;
    gate_leader(data_gate(now.reader.data), *partition, host_of(&now.rig, now.leader)->self, 1000, true);
}

static bool old_leader_gives_no_proof(const char *planted)
{
    enum { NODES = 5 };
    set_up(NODES, planted);
    read_by(scan_alone);
    write_by(put_other);
    for (unsigned i = 2; i < NODES; i++) {
        net_cut_both(machine(now.leader), machine((now.leader + i) % NODES));
        net_cut_both(machine(now.follower), machine((now.leader + i) % NODES));
    }
    world_run(now.rig.w, 5 * NS_PER_S);
    write_by(put_new);
    uint64_t partition = partition_id(); /* not in the follower's process, which must not touch another node's map */
    world_call(world_loop(machine(now.follower), 0), name_old_leader, &partition);
    uint64_t proofs = reader_stats().read_proofs;
    read_by(scan_alone);
    assert_true(reader_stats().read_proofs > proofs);
    return ends(now.reader.outcome == ST_UNAVAILABLE);
}

static void test_nothing_is_read_under_a_lost_lease(void **state)
{
    check(old_leader_gives_no_proof, "proof_under_lost_lease");
}

/* ---- a reader that gives up ---- */

static void get_with_deadline(struct actor *a)
{
    data_set_deadline(a->s, 20 * NS_PER_MS);
    get_in_transaction(a);
    data_set_deadline(a->s, 0);
}

static void test_a_deadline_ends_the_wait_for_a_proof(void **state)
{
    set_up(3, NULL);
    read_by(get_in_transaction);
    net_cut(machine(now.leader), machine(now.follower));
    read_by(get_with_deadline);
    assert_int_equal(now.reader.outcome, ST_TIMEOUT);
    net_heal_all(now.rig.w);
    read_by(get_in_transaction);
    assert_string_equal(now.seen, "old");
    ends(true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_follower_serves_what_was_just_acknowledged),
        cmocka_unit_test(test_serializable_validates_what_a_follower_has_read),
        cmocka_unit_test(test_a_follower_that_is_behind_is_not_waited_for),
        cmocka_unit_test(test_a_follower_that_does_not_answer_is_given_up),
        cmocka_unit_test(test_a_statement_notices_a_change_after_its_snapshot),
        cmocka_unit_test(test_no_intent_is_passed),
        cmocka_unit_test(test_a_read_without_a_time_sees_a_commit_that_is_stamped_above_its_proof),
        cmocka_unit_test(test_nothing_is_read_under_a_lost_lease),
        cmocka_unit_test(test_a_deadline_ends_the_wait_for_a_proof),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
