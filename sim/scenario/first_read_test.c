/* first_read_test.c - a read that takes its statement's snapshot, and brings the rows of its index entries along, sees one moment.
 * With CAIRN_MUTATIONS, each planted bug must be found.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mutation.h"
#include "data/bulk/bulk.h"
#include "data/data_internal.h"
#include "data/txn/followed.h"
#include "model/catalog/catalog.h"
#include "sim/scenario/data_test_util.h"

static const struct txn_follow follow = {{(const uint8_t *)"row ", 4}};
static bool is_right;

static void fill(struct actor *a)
{
    put(a, "entry 1", "a");
    put(a, "entry 2", "b");
    put(a, "entry 3", "c");
    put(a, "row a", "old");
    put(a, "row b", "old");
    put(a, "row c", "old");
}

static void change_row(struct actor *a) { put(a, "row b", "new"); }
static bool has(struct actor *a, const char *key, const char *text)
{
    return !strcmp(value_of(a, key, DATA_NO_LOCK, 0), text);
}

static uint64_t requests(struct actor *a)
{
    struct gate_stats stats;
    gate_stats(data_gate(a->data), &stats);
    return stats.reads + stats.reads_here;
}

/* ---- rows that come along ---- */

static void begin_with_snapshot(struct actor *a)
{
    txn_begin(a->s, (struct txn_options){TXN_READ_COMMITTED});
    HAS("entry 1", "a");
    put(a, "row c", "own");
}

static void scan_entries(struct actor *a)
{
    const struct data_row *rows;
    size_t count;
    struct data_cursor *cursor = data_scan(a->s, a->table, (struct data_range){K("entry"), K("f")}, 0, 0);
    txn_follow_next_read(a->s, &follow);
    OK(data_next(cursor, &rows, &count, &a->err));
    ASSERT(count == 3);
    data_cursor_close(cursor);
    uint64_t before = requests(a);
    is_right = has(a, "row a", "old") && requests(a) == before && has(a, "row b", "old") && has(a, "row c", "own");
    txn_statement(a->s);
    is_right = is_right && has(a, "row b", "new");
    txn_abort(a->s);
}

static bool rows_are_of_the_snapshot(const char *planted)
{
    struct rig g;
    struct actor reader = {0}, writer = {0};
    data_rig_init(&g, 1);
    actor_run(&g, 1, &writer, fill);
    actor_run(&g, 0, &reader, begin_with_snapshot);
    actor_run(&g, 1, &writer, change_row);
    mutation_set(planted);
    actor_run(&g, 0, &reader, scan_entries);
    mutation_set(NULL);
    rig_deinit(&g);
    return is_right;
}

static void test_followed_rows_are_those_of_the_snapshot(void **state)
{
    assert_true(rows_are_of_the_snapshot(NULL));
    if (mutations_compiled) assert_false(rows_are_of_the_snapshot("followed_row_newer_than_snapshot"));
}

/* ---- a row whose commit is decided, but not yet written ---- */

static uint32_t deciding_table;

static void open_deciding_table(struct actor *a) { OK(data_internal_table(a->s, "decides", &deciding_table, &a->err)); }

static void change_row_across(struct actor *a)
{
    struct bytes key = K("last");
    struct data_value v;
    txn_begin(a->s, (struct txn_options){TXN_READ_COMMITTED});
    change_row(a);
    OK(data_get(a->s, deciding_table, &key, 1, DATA_UPDATE, 0, &v, &a->err));
    OK(data_put(a->s, deciding_table, key, K("new"), &a->err));
    OK(txn_commit(a->s, &a->err));
}

static void read_both_tables(struct actor *a)
{
    const struct data_row *rows;
    struct bytes key = K("last");
    struct data_value v;
    size_t count;
    txn_begin(a->s, (struct txn_options){TXN_REPEATABLE_READ});
    OK(data_get(a->s, deciding_table, &key, 1, DATA_NO_LOCK, 0, &v, &a->err));
    ASSERT(v.found);
    struct data_cursor *cursor = data_scan(a->s, a->table, (struct data_range){K("entry"), K("f")}, 0, 0);
    txn_follow_next_read(a->s, &follow);
    OK(data_next(cursor, &rows, &count, &a->err));
    data_cursor_close(cursor);
    is_right = has(a, "row b", "new");
    txn_abort(a->s);
}

static uint64_t partition_of_table(struct rig *g, uint32_t table)
{
    struct catalog_partition p = {0};
    assert_true(catalog_each_of(cluster_catalog(g->c), table, &(struct catalog_at){0}, &p));
    return p.id;
}

/* The writer's node dies before it has heard of the decision, so its intent stays until the leader recovers it. */
static bool row_waits_for_its_intent(const char *planted)
{
    struct rig g;
    struct actor filler = {0}, writer = {0};
    data_rig_init(&g, 1);
    actor_run(&g, 0, &filler, fill);
    actor_run(&g, 0, &filler, open_deciding_table);
    world_run(g.w, 20 * NS_PER_S); /* until the leaders are balanced */
    uint64_t decider = partition_of_table(&g, deciding_table);
    unsigned deciding_node = leader_of(&g, decider), writing_node = 0;
    while (writing_node == deciding_node || writing_node == leader_of(&g, partition_of_table(&g, filler.table)))
        writing_node++;
    actor_start(&g, writing_node, &writer, change_row_across);
    const struct replica *r = replica_on(&g.c->servers[deciding_node], decider);
    for (uint64_t end = world_now_ns(g.w) + NS_PER_S; r->counters.transactions == 0; world_step(g.w))
        assert_true(world_now_ns(g.w) < end);
    world_crash(g.c->servers[writing_node].machine, SIM_KILL);
    mutation_set(planted);
    actor_run(&g, deciding_node, &(struct actor){0}, read_both_tables);
    mutation_set(NULL);
    rig_deinit(&g);
    return is_right;
}

static void test_a_followed_row_does_not_pass_its_intent(void **state)
{
    assert_true(row_waits_for_its_intent(NULL));
    if (mutations_compiled) assert_false(row_waits_for_its_intent("followed_row_passes_intent"));
}

/* ---- a split that the reader has not heard of ---- */

static void create_on_one_node(struct actor *a)
{
    OK(data_internal_table_create(a->s, "alone", &(struct data_layout){.replicas = 1}, &a->err));
    OK(data_internal_table_open(a->s, "alone", &a->table, &a->err));
    fill(a);
}

static void use_table(struct actor *a) { OK(data_internal_table_find(a->data, "alone", &a->table)); }

static void split_off_rows(struct actor *a)
{
    use_table(a);
    data_split_soon(a->data, a->table, K("row"));
}

/* The op is sent by hand, as a node whose catalog lags would. */
static void ask_first_partition(struct actor *a)
{
    struct table_ref table;
    struct call c;
    use_table(a);
    OK(table_ref_of(a->data, a->table, &table, &a->err));
    struct point at = table_point(&table, K("entry 2"));
    struct txn_address to = table_address(&table, &at);
    call_init(&c, &to, TXN_OP_READ, (struct txn_header){.owner = 1, .flags = TXN_FLAG_TAKES_SNAPSHOT});
    buf_put_varint(&c.request.body, 0);
    buf_put_lp(&c.request.body, K("entry 2"));
    calls_run(a->data, &c, 1);
    ASSERT(c.status == ST_OK);
    is_right = c.answer.verdict == VERDICT_MOVED;
    call_deinit(&c);
}

static bool split_table_gives_no_snapshot(const char *planted)
{
    struct rig g;
    struct actor reader = {0}, writer = {0};
    data_rig_init(&g, 1);
    actor_run(&g, 1, &writer, create_on_one_node);
    world_run(g.w, NS_PER_S);
    actor_run(&g, 0, &reader, ask_first_partition);
    assert_false(is_right);
    actor_run(&g, 1, &writer, split_off_rows);
    world_run(g.w, 5 * NS_PER_S);
    mutation_set(planted);
    actor_run(&g, 0, &reader, ask_first_partition);
    mutation_set(NULL);
    rig_deinit(&g);
    return is_right;
}

static void test_only_a_partition_with_the_whole_table_gives_a_snapshot(void **state)
{
    assert_true(split_table_gives_no_snapshot(NULL));
    if (mutations_compiled) assert_false(split_table_gives_no_snapshot("snapshot_of_a_split_table"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_followed_rows_are_those_of_the_snapshot),
        cmocka_unit_test(test_a_followed_row_does_not_pass_its_intent),
        cmocka_unit_test(test_only_a_partition_with_the_whole_table_gives_a_snapshot),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
