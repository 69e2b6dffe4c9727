/* snapshot_cost_test.c - what a snapshot asks and whom it depends on: beside many partitions, and beside one without a majority.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "base/mutation.h"
#include "data/bulk/bulk.h"
#include "data/txn/cursors.h"
#include "data/txn/snapshot.h"
#include "sim/scenario/data_test_util.h"
#include "sim/world/net.h"

enum { MANY = 40, NODES = 3 };

static uint32_t table; /* its keys are single letters, and partitions begin at the borders that it was made with */
static enum txn_isolation isolation;
static struct data_layout layout;
static const char *key;

static void create_table(struct actor *a)
{
    OK(data_internal_table_create(a->s, "cut", &layout, &a->err));
    OK(data_internal_table_open(a->s, "cut", &table, &a->err));
}

/* The first partition has the keys below "b", the second "b", and so on. */
static void rig_with_table(struct rig *g, uint64_t seed, unsigned partitions, uint32_t replicas)
{
    struct buf borders = {0};
    for (unsigned i = 1; i < partitions; i++) buf_put_lp(&borders, bytes_of(&(uint8_t){(uint8_t)('a' + i)}, 1));
    layout = (struct data_layout){.borders = buf_view(&borders), .replicas = replicas};
    data_rig_init(g, seed);
    actor_run(g, 0, &(struct actor){0}, create_table);
    world_run(g->w, 10 * NS_PER_S);
    buf_deinit(&borders);
}

static void write_key(struct actor *a) { OK(data_put(a->s, table, K(key), K("1"), &a->err)); }

static void delete_key(struct actor *a) { OK(data_delete(a->s, table, K(key), &a->err)); }

static void take_snapshot(struct actor *a)
{
    txn_begin(a->s, (struct txn_options){.isolation = isolation});
    OK(txn_snapshot(a->s, &table, 1, &a->err));
}

/* The outcome is ST_NOT_FOUND if the key is absent. */
static void read_key(struct actor *a)
{
    struct bytes name = K(key);
    struct data_value value;
    a->outcome = data_get(a->s, table, &name, 1, DATA_NO_LOCK, 0, &value, &a->err);
    if (a->outcome == ST_OK && !value.found) a->outcome = ST_NOT_FOUND;
}

static void scan_key(struct actor *a)
{
    const char end[] = {(char)(key[0] + 1), 0};
    const struct data_row *rows;
    size_t count = 0;
    struct data_cursor *cursor = data_scan(a->s, table, (struct data_range){K(key), K(end)}, 0, 0);
    a->outcome = data_next(cursor, &rows, &count, &a->err);
    if (a->outcome == ST_OK && count == 0) a->outcome = ST_NOT_FOUND;
    data_cursor_close(cursor);
}

static void end_transaction(struct actor *a) { OK(txn_commit(a->s, &a->err)); }

static struct gate *gate_of(struct rig *g, unsigned node) { return g->c->servers[node].node->shards[0].gate; }

static unsigned leader_of_key(struct rig *g, const char *name)
{
    struct point at;
    place_of(gate_table(gate_of(g, 0), table)->is.by, K(name), &at);
    return leader_of(g, gate_partition_of(gate_of(g, 0), table, &at)->partition_id);
}

/* A key whose partition that node leads. */
static const char *key_led_by(struct rig *g, unsigned node)
{
    static const char *const names[] = {"a", "b", "c", "d", "e", "f"};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        if (leader_of_key(g, names[i]) == node) return names[i];
    fail();
    return NULL;
}

/* ---- counting ---- */

static uint64_t requests_sent(struct rig *g)
{
    struct gate_stats routed;
    struct data_stats direct;
    gate_stats(gate_of(g, 0), &routed);
    data_stats(g->c->servers[0].node->shards[0].data, &direct);
    return routed.reads + routed.reads_here + routed.writes + direct.time_messages + direct.pin_messages;
}

static void work_for_a_while(struct actor *a)
{
    for (unsigned i = 0; i < 20; i++) {
        take_snapshot(a);
        read_key(a);
        scan_key(a);
        write_key(a);
        if (i == 0) OK(data_sleep(a->s, 4 * NS_PER_S, &a->err)); /* it pins its snapshot */
        end_transaction(a);
    }
}

static void count_requests(unsigned partitions, uint64_t out[TXN_SERIALIZABLE + 1])
{
    struct rig g;
    struct actor client = {0};
    rig_with_table(&g, 1, partitions, 0);
    key = "a";
    for (unsigned level = TXN_READ_COMMITTED; level <= TXN_SERIALIZABLE; level++) {
        uint64_t before = requests_sent(&g);
        isolation = (enum txn_isolation)level;
        actor_run(&g, 0, &client, work_for_a_while);
        out[level] = requests_sent(&g) - before;
    }
    rig_deinit(&g);
}

static void test_other_partitions_add_few_requests(void **state)
{
    uint64_t alone[TXN_SERIALIZABLE + 1], beside[TXN_SERIALIZABLE + 1];
    count_requests(1, alone);
    count_requests(MANY, beside);
    for (unsigned level = TXN_READ_COMMITTED; level <= TXN_SERIALIZABLE; level++) {
        printf("level %u: %llu requests alone, %llu beside others\n", level, (unsigned long long)alone[level],
               (unsigned long long)beside[level]);
        assert_true(2 * beside[level] <= 3 * alone[level]);
    }
}

/* ---- a partition without a majority ---- */

static void test_a_partition_that_is_down_fails_only_its_readers(void **state)
{
    struct rig g;
    rig_with_table(&g, 2, 2 * NODES, 1);
    const char *lost = key_led_by(&g, 2), *kept = key_led_by(&g, 1);
    world_pause(g.c->servers[2].machine, 600 * NS_PER_S);
    for (unsigned level = TXN_READ_COMMITTED; level <= TXN_SERIALIZABLE; level++) {
        struct actor client = {0};
        isolation = (enum txn_isolation)level;
        key = kept;
        actor_run(&g, 0, &client, write_key);
        actor_run(&g, 0, &client, take_snapshot);
        actor_run(&g, 1, &(struct actor){0}, write_key); /* a newer version is passed over, as ever */
        actor_run(&g, 0, &client, read_key);
        assert_int_equal(client.outcome, ST_OK);
        actor_run(&g, 0, &client, scan_key);
        assert_int_equal(client.outcome, ST_OK);
        key = lost;
        actor_run(&g, 0, &client, read_key);
        assert_int_equal(client.outcome, ST_UNAVAILABLE);
    }
    rig_deinit(&g);
}

/* ---- clocks ---- */

static void set_clock_ahead(struct rig *g, unsigned node)
{
    world_clock_jump(g->c->servers[node].machine, 400);
    world_run(g->w, 20 * NS_PER_S);
}

/* A commit on a node with a fast clock, and a snapshot on another right after it. */
static enum status read_after_fast_commit(const char *planted, bool cut_off, void (*read)(struct actor *a))
{
    struct rig g;
    struct actor reader = {0};
    rig_with_table(&g, 3, 2 * NODES, 1);
    set_clock_ahead(&g, 2);
    key = key_led_by(&g, 2);
    isolation = TXN_READ_COMMITTED;
    if (cut_off) { /* until the reader's node no longer waits for it */
        actor_run(&g, 2, &(struct actor){0},
                  delete_key); /* or the commit would wait for the leader's first roll call */
        net_cut(g.c->servers[2].machine, g.c->servers[0].machine);
        actor_run(&g, 0, &reader, take_snapshot);
        actor_run(&g, 0, &reader, end_transaction);
        world_clock_jump(g.c->servers[2].machine, 90); /* past what it has told the third node */
    }
    actor_run(&g, 2, &(struct actor){0}, write_key);
    mutation_set(planted);
    actor_run(&g, 0, &reader, take_snapshot);
    if (cut_off) net_heal(g.c->servers[2].machine, g.c->servers[0].machine);
    actor_run(&g, 0, &reader, read);
    mutation_set(NULL);
    rig_deinit(&g);
    return reader.outcome;
}

static void test_a_snapshot_holds_the_commit_of_a_fast_clock(void **state)
{
    assert_int_equal(read_after_fast_commit(NULL, false, read_key), ST_OK);
#ifdef CAIRN_MUTATIONS
    assert_int_equal(read_after_fast_commit("snapshot_skips_other_nodes", false, read_key), ST_NOT_FOUND);
#endif
}

static void test_a_read_where_the_snapshot_did_not_ask_is_a_conflict(void **state)
{
    assert_int_equal(read_after_fast_commit(NULL, true, read_key), ST_CONFLICT);
    assert_int_equal(read_after_fast_commit(NULL, true, scan_key), ST_CONFLICT);
#ifdef CAIRN_MUTATIONS
    assert_int_equal(read_after_fast_commit("snapshot_skips_a_range", true, scan_key), ST_NOT_FOUND);
#endif
}

static void write_key_serializably(struct actor *a)
{
    txn_begin(a->s, (struct txn_options){.isolation = TXN_SERIALIZABLE});
    write_key(a);
    end_transaction(a);
}

static bool commits_are_in_order(const char *planted, unsigned first_node, void (*write)(struct actor *a))
{
    struct rig g;
    struct actor first = {0}, second = {0};
    rig_with_table(&g, 4, 2 * NODES, 1);
    set_clock_ahead(&g, 2);
    mutation_set(planted);
    key = key_led_by(&g, 2);
    actor_run(&g, first_node, &first, write);
    key = key_led_by(&g, 1);
    actor_run(&g, 1, &second, write);
    mutation_set(NULL);
    bool in_order = data_token(first.s) < data_token(second.s);
    rig_deinit(&g);
    return in_order;
}

/* So no timestamp lies between them the wrong way round, and no snapshot can hold the second alone. */
static void test_serializable_commits_are_stamped_in_the_order_of_real_time(void **state)
{
    assert_true(commits_are_in_order(NULL, 2, write_key_serializably));
#ifdef CAIRN_MUTATIONS
    assert_false(commits_are_in_order("serializable_commit_not_ordered", 2, write_key_serializably));
#endif
}

static void test_commits_through_one_node_are_stamped_in_order_at_any_level(void **state)
{
    assert_true(commits_are_in_order(NULL, 1, write_key));
#ifdef CAIRN_MUTATIONS
    assert_false(commits_are_in_order("commits_of_a_node_not_ordered", 1, write_key));
#endif
}

/* ---- a scan that is its statement's only read ---- */

static struct data_range scanned;
static unsigned rows_seen;
static void (*between_pages)(struct actor *a);

static void write_rows_of_key(struct actor *a)
{
    txn_begin(a->s, (struct txn_options){0});
    for (int last = '1'; last <= '4'; last++)
        OK(data_put(a->s, table, bytes_of((char[]){key[0], (char)last}, 2), K("1"), &a->err));
    end_transaction(a);
}

static void delete_last_row(struct actor *a)
{
    struct data_session *other = data_session_fork(a->s);
    OK(data_delete(other, table, bytes_of((char[]){key[0], '4'}, 2), &a->err));
    data_session_close(other);
}

/* Its transaction stays open. */
static void scan_alone(struct actor *a)
{
    const struct data_row *rows;
    size_t count = 1;
    txn_begin(a->s, (struct txn_options){0});
    struct data_cursor *cursor = data_scan(a->s, table, scanned, 0, 1);
    data_cursor_set_only_read(cursor);
    for (rows_seen = 0; count != 0; rows_seen += count) {
        OK(data_next(cursor, &rows, &count, &a->err));
        if (rows_seen == 0 && between_pages != NULL) between_pages(a);
    }
    data_cursor_close(cursor);
}

static void test_a_lone_scan_of_one_partition_asks_for_no_snapshot(void **state)
{
    struct rig g;
    struct actor reader = {0};
    rig_with_table(&g, 3, 2 * NODES, 1);
    set_clock_ahead(&g, 2);
    key = key_led_by(&g, 2);
    actor_run(&g, 2, &(struct actor){0}, write_rows_of_key);
    scanned = (struct data_range){K(key), bytes_of((char[]){(char)(key[0] + 1)}, 1)};
    between_pages = delete_last_row;
    actor_run(&g, 0, &reader, scan_alone);
    assert_int_equal(rows_seen, 4);
    assert_int_equal(txn_snapshot_time(reader.s), 0);
    actor_run(&g, 0, &reader, end_transaction);

    scanned = (struct data_range){0};
    between_pages = NULL;
    actor_run(&g, 0, &reader, scan_alone);
    assert_int_equal(rows_seen, 3);
    assert_int_not_equal(txn_snapshot_time(reader.s), 0);
    rig_deinit(&g);
}

static void split_rows_of_key(struct actor *a) { data_split_soon(a->data, table, bytes_of((char[]){key[0], '3'}, 2)); }

/* The reader's node has not heard of the split when the scan begins. */
static bool lone_scan_notices_split(const char *planted)
{
    struct rig g;
    struct actor reader = {0};
    rig_with_table(&g, 3, 2 * NODES, 1);
    key = key_led_by(&g, 2);
    scanned = (struct data_range){K(key), bytes_of((char[]){key[0], '9'}, 2)};
    actor_run(&g, 0, &reader, write_rows_of_key);
    for (unsigned node = 1; node < NODES; node++) net_cut_both(g.c->servers[node].machine, g.c->servers[0].machine);
    world_run(g.w, 2 * NS_PER_S);
    actor_run(&g, 2, &(struct actor){0}, split_rows_of_key);
    world_run(g.w, 5 * NS_PER_S);
    mutation_set(planted);
    actor_start(&g, 0, &reader, scan_alone);
    world_run(g.w, NS_PER_MS);
    net_heal_all(g.w);
    actor_wait(&reader);
    mutation_set(NULL);
    assert_int_equal(rows_seen, 4);
    bool noticed = txn_snapshot_time(reader.s) != 0;
    rig_deinit(&g);
    return noticed;
}

static void test_a_lone_scan_of_a_range_that_was_split_takes_a_snapshot(void **state)
{
    assert_true(lone_scan_notices_split(NULL));
#ifdef CAIRN_MUTATIONS
    assert_false(lone_scan_notices_split("first_page_vouches_for_split_range"));
#endif
}

/* ---- pins ---- */

static void snapshot_for_key(struct actor *a)
{
    txn_begin(a->s, (struct txn_options){0});
    txn_will_read(a->s, table, (struct data_range){K("a"), K("b")});
    OK(txn_snapshot(a->s, &table, 1, &a->err));
}

static void overwrite_for_a_minute(struct actor *a)
{
    for (unsigned i = 0; i < 60; i++) {
        OK(data_put(a->s, table, K("a"), K("2"), &a->err));
        OK(data_put(a->s, table, K("b"), K("2"), &a->err));
        OK(data_sleep(a->s, NS_PER_S, &a->err));
    }
}

static void test_a_pin_keeps_the_history_of_its_range_alone(void **state)
{
    struct rig g;
    struct actor reader = {0};
    rig_with_table(&g, 5, 2, 0);
    actor_run(&g, 0, &reader, snapshot_for_key);
    actor_run(&g, 1, &(struct actor){0}, overwrite_for_a_minute);
    key = "a";
    actor_run(&g, 0, &reader, read_key);
    assert_int_equal(reader.outcome, ST_NOT_FOUND);
    key = "b";
    actor_run(&g, 0, &reader, read_key);
    assert_int_equal(reader.outcome, ST_TOO_OLD);
    rig_deinit(&g);
}

/* ---- guards: the key "a" describes the range of `key` ---- */

static const char *other_key;

static void change_definition(struct actor *a)
{
    const char end[] = {(char)(key[0] + 1), 0};
    txn_begin(a->s, (struct txn_options){0});
    OK(data_put(a->s, table, K("a"), K("new"), &a->err));
    txn_changes_guarded_ranges(a->s, table, &(struct data_range){K(key), K(end)}, 1);
    a->outcome = txn_commit(a->s, &a->err);
}

static void test_a_change_of_guarded_keys_needs_only_its_ranges(void **state)
{
    struct rig g;
    struct actor changer = {0};
    rig_with_table(&g, 7, MANY, 1);
    unsigned home = leader_of_key(&g, "a"), down = home == 2 ? 1 : 2;
    key = key_led_by(&g, NODES - down);
    world_pause(g.c->servers[down].machine, 600 * NS_PER_S);
    world_run(g.w, 5 * NS_PER_S);
    uint64_t before = requests_sent(&g);
    actor_run(&g, 0, &changer, change_definition);
    assert_int_equal(changer.outcome, ST_OK);
    assert_in_range(requests_sent(&g) - before, 1, MANY / 2);
    rig_deinit(&g);
}

/* Its decider is the partition of the other key, which it has locked last. */
static void write_with_guard(struct actor *a)
{
    struct bytes name = K("a"), other = K(other_key);
    struct data_value value;
    OK(data_get(a->s, table, &name, 1, DATA_NO_LOCK, 0, &value, &a->err));
    txn_begin(a->s, (struct txn_options){0});
    data_guard(a->s, table, name, value.version, value.read_at);
    OK(data_get(a->s, table, &other, 1, DATA_UPDATE, 0, &value, &a->err));
    OK(data_put(a->s, table, other, K("1"), &a->err));
    write_key(a);
}

static void try_to_commit(struct actor *a) { a->outcome = txn_commit(a->s, &a->err); }

/* The change begins ever later, relative to the commit of a writer whose decider's loop stalls. */
static bool a_stale_writer_commits(const char *planted)
{
    struct rig g;
    bool found = false, both_committed = false;
    rig_with_table(&g, 6, 2 * NODES, 1);
    unsigned slow = (leader_of_key(&g, "a") + 1) % NODES;
    other_key = key_led_by(&g, slow);
    key = key_led_by(&g, (slow + 1) % NODES);
    mutation_set(planted);
    for (int lead_ms = -20; lead_ms <= 20; lead_ms += 10) {
        struct actor writer = {0}, changer = {0};
        unsigned node = (slow + 1) % NODES;
        actor_run(&g, node, &writer, write_with_guard);
        world_stall(world_loop(g.c->servers[slow].machine, 0), 150 * NS_PER_MS);
        actor_start(&g, node, lead_ms < 0 ? &changer : &writer, lead_ms < 0 ? change_definition : try_to_commit);
        world_run(g.w, (uint64_t)abs(lead_ms) * NS_PER_MS);
        actor_start(&g, node, lead_ms < 0 ? &writer : &changer, lead_ms < 0 ? try_to_commit : change_definition);
        actor_wait(&writer);
        actor_wait(&changer);
        assert_int_equal(changer.outcome, ST_OK);
        assert_true(writer.outcome == ST_OK || writer.outcome == ST_STALE);
        both_committed = both_committed || writer.outcome == ST_OK;
        found = found || (writer.outcome == ST_OK && data_token(writer.s) > data_token(changer.s));
        world_run(g.w, NS_PER_S);
    }
    mutation_set(NULL);
    assert_true(both_committed);
    rig_deinit(&g);
    return found;
}

static void test_no_writer_with_the_old_definition_commits_after_a_change(void **state)
{
    assert_false(a_stale_writer_commits(NULL));
#ifdef CAIRN_MUTATIONS
    assert_true(a_stale_writer_commits("prepare_ignores_guards"));
    assert_true(a_stale_writer_commits("guarded_change_overtakes_records"));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_other_partitions_add_few_requests),
        cmocka_unit_test(test_commits_through_one_node_are_stamped_in_order_at_any_level),
        cmocka_unit_test(test_a_partition_that_is_down_fails_only_its_readers),
        cmocka_unit_test(test_a_snapshot_holds_the_commit_of_a_fast_clock),
        cmocka_unit_test(test_a_read_where_the_snapshot_did_not_ask_is_a_conflict),
        cmocka_unit_test(test_serializable_commits_are_stamped_in_the_order_of_real_time),
        cmocka_unit_test(test_a_lone_scan_of_one_partition_asks_for_no_snapshot),
        cmocka_unit_test(test_a_lone_scan_of_a_range_that_was_split_takes_a_snapshot),
        cmocka_unit_test(test_a_pin_keeps_the_history_of_its_range_alone),
        cmocka_unit_test(test_a_change_of_guarded_keys_needs_only_its_ranges),
        cmocka_unit_test(test_no_writer_with_the_old_definition_commits_after_a_change),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
