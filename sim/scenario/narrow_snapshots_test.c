/* narrow_snapshots_test.c - snapshots that ask only the partitions of their tables, or nobody: what they cost, and what they hold.
 * With CAIRN_MUTATIONS, each planted bug must be found.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mutation.h"
#include "data/bulk/bulk.h"
#include "data/txn/first_read.h"
#include "data/txn/snapshot.h"
#include "sim/scenario/data_test_util.h"
#include "sim/world/disk.h"
#include "sim/world/net.h"

/* A key, in a partition with one replica. */
struct place {
    uint32_t table;
    const char *key;
    unsigned node;
};
static struct place near, far; /* in the two partitions of one table, on two nodes */
static struct place apart;     /* in a table of one partition */
static unsigned client_node, idle_node;
static const struct place *subject;
static enum txn_isolation isolation;
static uint64_t version_read;

static void create_tables(struct actor *a)
{
    struct data_layout halves = {.borders = BYTES_LIT("\1m"), .replicas = 1};
    OK(data_internal_table_create(a->s, "halves", &halves, &a->err));
    OK(data_internal_table_open(a->s, "halves", &near.table, &a->err));
    OK(data_internal_table_create(a->s, "whole", &(struct data_layout){.replicas = 1}, &a->err));
    OK(data_internal_table_open(a->s, "whole", &apart.table, &a->err));
    far.table = near.table;
}

static struct gate *gate_of(struct rig *g, unsigned node) { return g->c->servers[node].node->shards[0].gate; }
static struct sim_node *machine_of(struct rig *g, unsigned node) { return g->c->servers[node].machine; }

static void locate(struct rig *g, struct place *place, const char *key)
{
    struct point at;
    place_of(gate_table(gate_of(g, 0), place->table)->is.by, K(key), &at);
    place->key = key;
    place->node = leader_of(g, gate_partition_of(gate_of(g, 0), place->table, &at)->partition_id);
}

static unsigned node_without_data(unsigned from)
{
    while (from == near.node || from == far.node || from == apart.node) from++;
    return from;
}

static void rig_with_tables(struct rig *g, unsigned nodes)
{
    *g = (struct rig){.w = world_new(1)};
    g->c = sim_cluster_new(g->w, &(struct sim_cluster_options){.nodes = nodes, .shards = 1, .partitions = 4});
    world_run(g->w, 10 * NS_PER_S);
    assert_true(sim_cluster_ready(g->c));
    actor_run(g, 0, &(struct actor){0}, create_tables);
    world_run(g->w, 20 * NS_PER_S);
    locate(g, &near, "a");
    locate(g, &far, "x");
    locate(g, &apart, "a");
    assert_true(near.node != far.node && apart.node != near.node && apart.node != far.node);
    client_node = node_without_data(0);
    idle_node = node_without_data(client_node + 1);
    assert_true(idle_node < nodes);
}

static enum status read_place(struct actor *a, const struct place *place)
{
    struct bytes name = K(place->key);
    struct data_value value = {0};
    enum status st = data_get(a->s, place->table, &name, 1, DATA_NO_LOCK, 0, &value, &a->err);
    version_read = value.version;
    return st == ST_OK && !value.found ? ST_NOT_FOUND : st;
}

static void write_subject(struct actor *a) { OK(data_put(a->s, subject->table, K(subject->key), K("1"), &a->err)); }

static void write_place(struct rig *g, const struct place *place)
{
    subject = place;
    actor_run(g, place->node, &(struct actor){0}, write_subject);
}

static void read_subject_and_end(struct actor *a)
{
    a->outcome = read_place(a, subject);
    txn_abort(a->s);
}

/* As the read of an index does, before that of its row. */
static void read_first(struct actor *a)
{
    txn_begin(a->s, (struct txn_options){TXN_READ_COMMITTED});
    if (!txn_allow_restart(a->s, 1)) OK(txn_snapshot(a->s, &near.table, 1, &a->err));
    a->outcome = read_place(a, &near);
}

static void take_scoped_snapshot(struct actor *a)
{
    txn_begin(a->s, (struct txn_options){.isolation = isolation});
    txn_scope_snapshot(a->s, &subject->table, 1);
    OK(txn_snapshot(a->s, &subject->table, 1, &a->err));
}

static struct data_stats stats_of_client(struct rig *g)
{
    struct data_stats stats;
    data_stats(g->c->servers[client_node].node->shards[0].data, &stats);
    return stats;
}

/* ---- counts ---- */

static uint64_t requests_sent(struct rig *g)
{
    struct gate_stats routed;
    gate_stats(gate_of(g, client_node), &routed);
    return routed.reads + routed.reads_here + stats_of_client(g).time_messages;
}

/* A wait for the paused node would last for at least one tick of a round. */
static uint64_t requests_of(struct rig *g, void (*begin)(struct actor *a), const struct place *then_read)
{
    struct actor client = {0};
    uint64_t before = requests_sent(g);
    subject = then_read;
    actor_start(g, client_node, &client, begin);
    assert_true(actor_wait(&client) < 100);
    actor_run(g, client_node, &client, read_subject_and_end);
    assert_int_equal(client.outcome, ST_OK);
    return requests_sent(g) - before;
}

static void test_reads_ask_no_node_without_their_data(void **state)
{
    static const unsigned sizes[] = {5, 16};
    for (size_t i = 0; i < ARRAY_COUNT(sizes); i++) {
        struct rig g;
        rig_with_tables(&g, sizes[i]);
        write_place(&g, &far);
        write_place(&g, &apart);
        world_run(g.w, NS_PER_S);
        world_pause(machine_of(&g, idle_node), 600 * NS_PER_S);
        assert_int_equal(requests_of(&g, read_first, &far), 2);
        for (isolation = TXN_READ_COMMITTED; isolation <= TXN_SERIALIZABLE; isolation++) {
            assert_int_equal(requests_of(&g, take_scoped_snapshot, &apart), 2);
            assert_int_equal(requests_of(&g, take_scoped_snapshot, &far), 3);
        }
        rig_deinit(&g);
    }
}

static void test_a_hot_row_does_not_make_restarts_usual(void **state)
{
    enum { STATEMENTS = 320 };
    struct rig g;
    struct actor reader = {0};
    unsigned conflicts = 0;
    rig_with_tables(&g, 5);
    write_place(&g, &far);
    for (unsigned i = 0; i < STATEMENTS; i++) {
        actor_run(&g, client_node, &reader, read_first);
        write_place(&g, &far);
        actor_run(&g, client_node, &reader, read_subject_and_end);
        conflicts += reader.outcome == ST_CONFLICT;
    }
    assert_in_range(conflicts, 5, 5 + STATEMENTS / 16);
    assert_int_equal(stats_of_client(&g).snapshot_restarts, conflicts);
    rig_deinit(&g);
}

/* ---- a clock that is ahead ---- */

static void rig_with_fast_clock(struct rig *g, const struct place *fast)
{
    rig_with_tables(g, 5);
    world_clock_jump(machine_of(g, fast->node), 400);
    world_run(g->w, 20 * NS_PER_S);
}

/* Begins a transaction after a commit on the fast node, and reads that commit's key. */
static enum status read_after_fast_commit(const char *planted, const struct place *fast, void (*begin)(struct actor *a),
                                          const struct place *scope)
{
    struct rig g;
    struct actor reader = {0};
    rig_with_fast_clock(&g, fast);
    write_place(&g, fast);
    mutation_set(planted);
    isolation = TXN_REPEATABLE_READ;
    subject = scope;
    actor_run(&g, client_node, &reader, begin);
    subject = fast;
    actor_run(&g, client_node, &reader, read_subject_and_end);
    mutation_set(NULL);
    rig_deinit(&g);
    return reader.outcome;
}

static void test_a_tentative_snapshot_misses_no_acknowledged_commit(void **state)
{
    assert_int_equal(read_after_fast_commit(NULL, &far, read_first, NULL), ST_CONFLICT);
    assert_int_equal(read_after_fast_commit(NULL, &apart, read_first, NULL), ST_CONFLICT);
    if (!mutations_compiled) return;
    assert_int_equal(read_after_fast_commit("first_read_vouches_for_its_table", &far, read_first, NULL), ST_NOT_FOUND);
    assert_int_equal(read_after_fast_commit("tentative_snapshot_has_no_gaps", &apart, read_first, NULL), ST_NOT_FOUND);
}

static void test_a_scoped_snapshot_misses_no_acknowledged_commit(void **state)
{
    assert_int_equal(read_after_fast_commit(NULL, &far, take_scoped_snapshot, &far), ST_OK);
    assert_int_equal(read_after_fast_commit(NULL, &apart, take_scoped_snapshot, &far), ST_CONFLICT);
    if (!mutations_compiled) return;
    assert_int_equal(read_after_fast_commit("leader_times_miss_entries", &far, take_scoped_snapshot, &far),
                     ST_NOT_FOUND);
}

static bool snapshot_holds_a_later_commit(const char *planted)
{
    struct rig g;
    struct actor reader = {0};
    rig_with_fast_clock(&g, &far);
    write_place(&g, &far);
    mutation_set(planted);
    isolation = TXN_REPEATABLE_READ;
    actor_run(&g, client_node, &reader, take_scoped_snapshot);
    write_place(&g, &near);
    actor_run(&g, client_node, &reader, read_subject_and_end);
    mutation_set(NULL);
    rig_deinit(&g);
    return reader.outcome == ST_OK;
}

static void test_a_scoped_snapshot_holds_no_later_commit(void **state)
{
    assert_false(snapshot_holds_a_later_commit(NULL));
    if (mutations_compiled) assert_true(snapshot_holds_a_later_commit("txn_leaders_not_raised"));
}

/* ---- a snapshot that moves back ---- */

static void begin_without_token(struct actor *a)
{
    txn_begin(a->s, (struct txn_options){TXN_READ_COMMITTED});
    ASSERT(txn_allow_restart(a->s, 1));
    txn_read_no_earlier(a->s, 0);
}

static void read_far_then_near(struct actor *a)
{
    begin_without_token(a);
    a->outcome = read_place(a, &far);
    uint64_t version = version_read;
    EXPECT(ST_NOT_FOUND, read_place(a, &near));
    version_read = version;
}

static void scan_far_then_read_near(struct actor *a)
{
    const struct data_row *rows;
    size_t count;
    begin_without_token(a);
    struct data_cursor *cursor = data_scan(a->s, far.table, (struct data_range){K("m")}, 0, 0);
    OK(data_next(cursor, &rows, &count, &a->err));
    ASSERT(count == 1);
    uint64_t version = rows->version;
    data_cursor_close(cursor);
    EXPECT(ST_NOT_FOUND, read_place(a, &near));
    version_read = version;
}

static void write_near_and_apart(struct actor *a)
{
    txn_begin(a->s, (struct txn_options){0});
    OK(data_put(a->s, apart.table, K(apart.key), K("1"), &a->err));
    OK(data_put(a->s, near.table, K(near.key), K("1"), &a->err));
    OK(txn_commit(a->s, &a->err));
}

/* The first read's clock is ahead, so the commit is stamped below its time, but after the second read. */
static enum status read_half_of_a_commit(const char *planted)
{
    struct rig g;
    struct actor reader = {0};
    rig_with_fast_clock(&g, &far);
    write_place(&g,
                &(struct place){apart.table, "b", apart.node}); /* or the commit would wait for the first roll calls */
    write_place(&g, &(struct place){near.table, "b", near.node});
    mutation_set(planted);
    actor_run(&g, client_node, &reader, read_far_then_near);
    actor_run(&g, idle_node, &(struct actor){0}, write_near_and_apart);
    subject = &apart;
    actor_run(&g, client_node, &reader, read_subject_and_end);
    mutation_set(NULL);
    rig_deinit(&g);
    return reader.outcome;
}

static void test_a_read_at_an_earlier_time_moves_the_snapshot_back(void **state)
{
    assert_int_equal(read_half_of_a_commit(NULL), ST_CONFLICT);
    if (mutations_compiled) assert_int_equal(read_half_of_a_commit("snapshot_stays_after_earlier_read"), ST_OK);
}

static bool snapshot_keeps_what_was_read(const char *planted, void (*read)(struct actor *a))
{
    struct rig g;
    struct actor reader = {0};
    rig_with_fast_clock(&g, &far);
    write_place(&g, &far);
    mutation_set(planted);
    actor_run(&g, client_node, &reader, read);
    mutation_set(NULL);
    bool keeps = version_read != 0 && version_read <= txn_snapshot_time(reader.s);
    rig_deinit(&g);
    return keeps;
}

static void test_a_snapshot_does_not_move_below_what_it_has_shown(void **state)
{
    assert_true(snapshot_keeps_what_was_read(NULL, read_far_then_near));
    assert_true(snapshot_keeps_what_was_read(NULL, scan_far_then_read_near));
    if (!mutations_compiled) return;
    assert_false(snapshot_keeps_what_was_read("snapshot_moves_below_value", read_far_then_near));
    assert_false(snapshot_keeps_what_was_read("snapshot_moves_below_scan", scan_far_then_read_near));
}

static void test_a_lookup_does_not_wait_for_a_write_in_flight(void **state)
{
    struct rig g;
    struct actor reader = {0}, writer = {0};
    rig_with_tables(&g, 5);
    subject = &(struct place){near.table, "b", near.node};
    actor_run(&g, near.node, &writer, write_subject);
    sim_disk_stall(machine_of(&g, near.node), 200 * NS_PER_MS);
    actor_start(&g, near.node, &writer, write_subject);
    world_run(g.w, 20 * NS_PER_MS);
    actor_run(&g, client_node, &reader, read_far_then_near);
    assert_false(writer.done);
    actor_wait(&writer);
    rig_deinit(&g);
}

/* ---- a record that another table has decided ---- */

/* The key that is locked last decides. */
static void write_both_tables(struct actor *a)
{
    struct data_value ignored;
    struct bytes name = K(apart.key);
    txn_begin(a->s, (struct txn_options){0});
    OK(data_put(a->s, near.table, K(near.key), K("1"), &a->err));
    OK(data_get(a->s, apart.table, &name, 1, DATA_UPDATE, 0, &ignored, &a->err));
    OK(data_put(a->s, apart.table, name, K("1"), &a->err));
}

static void commit(struct actor *a) { OK(txn_commit(a->s, &a->err)); }

/* The commit is acknowledged with a timestamp of the fast clock, but `near` has not heard of that. */
static void rig_with_unresolved_commit(struct rig *g)
{
    struct actor writer = {0};
    rig_with_fast_clock(g, &apart);
    write_place(g, &(struct place){near.table, "b", near.node}); /* or the commit would wait for the first roll call */
    actor_run(g, idle_node, &writer, write_both_tables);
    world_stall(world_loop(machine_of(g, apart.node), 0), 150 * NS_PER_MS);
    actor_start(g, idle_node, &writer, commit);
    world_run(g->w, 100 * NS_PER_MS);
    net_cut_both(machine_of(g, idle_node), machine_of(g, near.node));
    actor_wait(&writer);
}

static enum status read_unresolved_commit(const char *planted)
{
    struct rig g;
    struct actor reader = {0};
    rig_with_unresolved_commit(&g);
    mutation_set(planted);
    isolation = TXN_REPEATABLE_READ;
    subject = &near;
    actor_run(&g, client_node, &reader, take_scoped_snapshot);
    actor_run(&g, client_node, &reader, read_subject_and_end);
    mutation_set(NULL);
    rig_deinit(&g);
    return reader.outcome;
}

static void test_a_scoped_snapshot_holds_what_another_table_has_decided(void **state)
{
    assert_int_equal(read_unresolved_commit(NULL), ST_OK);
    if (mutations_compiled) assert_int_equal(read_unresolved_commit("leader_times_pass_records"), ST_NOT_FOUND);
}

static bool first_read_is_in_its_snapshot(const char *planted)
{
    struct rig g;
    struct actor reader = {0};
    rig_with_unresolved_commit(&g);
    mutation_set(planted);
    actor_start(&g, client_node, &reader, read_first);
    world_run(g.w, 10 * NS_PER_MS);
    net_heal_all(g.w);
    actor_wait(&reader);
    mutation_set(NULL);
    assert_int_equal(reader.outcome, ST_OK);
    bool is_in = version_read <= txn_snapshot_time(reader.s);
    rig_deinit(&g);
    return is_in;
}

static void test_a_first_read_waits_for_what_another_table_has_decided(void **state)
{
    assert_true(first_read_is_in_its_snapshot(NULL));
    if (mutations_compiled) assert_false(first_read_is_in_its_snapshot("first_read_below_its_values"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_reads_ask_no_node_without_their_data),
        cmocka_unit_test(test_a_hot_row_does_not_make_restarts_usual),
        cmocka_unit_test(test_a_tentative_snapshot_misses_no_acknowledged_commit),
        cmocka_unit_test(test_a_scoped_snapshot_misses_no_acknowledged_commit),
        cmocka_unit_test(test_a_scoped_snapshot_holds_no_later_commit),
        cmocka_unit_test(test_a_read_at_an_earlier_time_moves_the_snapshot_back),
        cmocka_unit_test(test_a_snapshot_does_not_move_below_what_it_has_shown),
        cmocka_unit_test(test_a_lookup_does_not_wait_for_a_write_in_flight),
        cmocka_unit_test(test_a_scoped_snapshot_holds_what_another_table_has_decided),
        cmocka_unit_test(test_a_first_read_waits_for_what_another_table_has_decided),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
