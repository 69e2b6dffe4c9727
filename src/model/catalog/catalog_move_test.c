/* catalog_move_test.c - moves that are held and cancelled, and majorities that are given up.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/catalog/catalog_test_util.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "model/result_text_test_util.h"
#include "model/view/memory_view.h"
#include "table/place.h"

enum { V = RAFT_VOTER };

struct bed {
    struct memory_view m;
    hlc_t ts;
    struct buf body, result, text;
};

static const char *run(struct bed *b, uint16_t opcode)
{
    struct op op = {.semantics = OP_SEMANTICS, .opcode = opcode, .body = buf_view(&b->body)};
    buf_clear(&b->result);
    buf_clear(&b->text);
    assert_int_equal(memory_view_run(&b->m, &op, b->ts += 1024, &b->result), ST_OK);
    buf_clear(&b->body);
    struct reader r = reader_of(buf_view(&b->result));
    assert_true(result_text(&b->text, &r));
    buf_put_u8(&b->text, 0);
    return (const char *)b->text.p;
}

static struct catalog *load(struct bed *b)
{
    struct catalog *c = catalog_new();
    for (const struct row_node *n = row_tree_first(&b->m.rows); n != NULL; n = row_tree_next(n))
        assert_int_equal(catalog_load_row(c, n->key, n->value), ST_OK);
    return c;
}

static struct catalog_partition partition(struct bed *b, uint64_t id)
{
    struct catalog *c = load(b);
    struct catalog_partition p = partition_of(c, id);
    catalog_unref(c);
    return p;
}

static const char *change(struct bed *b, const struct catalog_partition *p)
{
    catalog_op_partition(&b->body, p->epoch, p);
    return run(b, CATALOG_PARTITION);
}

static const char *want(struct bed *b, uint64_t id, enum catalog_move what)
{
    catalog_op_move(&b->body, partition(b, id).epoch, id, what);
    return run(b, CATALOG_MOVE);
}

/* Nodes 1 to 4; partition 2 has copies on the first three. */
static void bed_init(struct bed *b)
{
    struct lineage lineage = {0};
    *b = (struct bed){.ts = hlc_from_ms(1000)};
    memory_view_init(&b->m, TABLE_CATALOG, 0, SLOTS);
    memory_view_inject(&b->m, 5, 1);
    lineage_grow(&lineage, 1);
    catalog_op_init(&b->body, (const uint8_t[16]){1}, (const uint8_t[16]){1}, "n1:1", 1, &lineage,
                    &(struct catalog_site){.capacity = 1}, 2, 3, 0);
    run(b, CATALOG_INIT);
    for (uint8_t i = 2; i <= 4; i++) {
        char address[8];
        snprintf(address, sizeof address, "n%u:1", i);
        catalog_op_join(&b->body, (const uint8_t[16]){i}, address, 1, &lineage, &(struct catalog_site){.capacity = 1});
        run(b, CATALOG_JOIN);
    }
    struct catalog_partition p = partition(b, 2);
    for (uint64_t i = 2; i <= 3; i++)
        p.replicas[p.count++] = (struct catalog_replica){.store = store_addr(i, 0), .roles = V};
    change(b, &p);
}

static void bed_deinit(struct bed *b)
{
    memory_view_deinit(&b->m);
    buf_deinit(&b->body);
    buf_deinit(&b->result);
    buf_deinit(&b->text);
}

/* The copy on node 3 is to go to node 4. */
static void begin_move(struct bed *b)
{
    struct catalog_partition p = partition(b, 2);
    p.replicas[2].roles = 0;
    p.replicas[p.count++] = (struct catalog_replica){.store = store_addr(4, 0), .roles = V};
    assert_true(change(b, &p)[0] != '-');
}

static void test_cancel(void **state)
{
    struct bed b;
    bed_init(&b);
    begin_move(&b);
    assert_true(want(&b, 2, MOVE_HOLD)[0] != '-');
    assert_true(partition(&b, 2).held);
    assert_true(want(&b, 2, MOVE_CANCEL)[0] != '-');
    struct catalog_partition p = partition(&b, 2);
    assert_int_equal(p.count, 4);
    assert_int_equal(p.replicas[2].roles, V);
    assert_int_equal(p.replicas[3].roles, 0);
    assert_true(p.held);
    assert_string_equal(want(&b, 2, MOVE_CANCEL), "-NOTFOUND the members of partition 2 are not being changed");
    assert_true(want(&b, 2, MOVE_RELEASE)[0] != '-');
    assert_false(partition(&b, 2).held);

    /* The old copy is no member any more: it is being freed. */
    p = partition(&b, 2);
    p.count = 3;
    change(&b, &p);
    begin_move(&b);
    p = partition(&b, 2);
    p.replicas[2].left = true;
    change(&b, &p);
    assert_string_equal(want(&b, 2, MOVE_CANCEL),
                        "-DENIED the replica that partition 2 had before is being freed already");
    assert_int_equal(partition(&b, 2).replicas[2].roles, 0);
    bed_deinit(&b);
}

static void test_recover(void **state)
{
    struct bed b;
    static const uint64_t lost[] = {2, 3}, unknown[] = {2, 9};
    struct catalog_choice choices[] = {{2, 2, 77, 5000, 0}, {3, 0, 0, 0, 0}};
    bed_init(&b);
    begin_move(&b);
    struct catalog *old = load(&b);
    uint64_t chosen = partition_of(old, 2).replicas[0].replica_id;
    choices[0].replica_id = chosen;

    /* Nothing is changed by half. */
    catalog_op_recover(&b.body, "x", unknown, 2, choices, 2);
    assert_int_equal(run(&b, CATALOG_RECOVER)[0], '-');
    choices[1].partition_id = 99;
    catalog_op_recover(&b.body, "x", lost, 2, choices, 2);
    assert_int_equal(run(&b, CATALOG_RECOVER)[0], '-');
    struct catalog *same = load(&b);
    assert_int_equal(same->epoch, old->epoch);
    assert_int_equal(catalog_node(same, 2)->state, NODE_UP);
    catalog_unref(same);

    choices[1].partition_id = 3;
    catalog_op_recover(&b.body, "who and when", lost, 2, choices, 2);
    assert_int_not_equal(run(&b, CATALOG_RECOVER)[0], '-');
    struct catalog *c = load(&b);
    struct catalog_partition q = partition_of(c, 2), *p = &q, empty = partition_of(c, 3);
    assert_true(c->epoch > old->epoch + 1000 && c->next_replica > old->next_replica + 1000);
    assert_int_equal(catalog_node(c, 2)->state, NODE_REMOVED);
    assert_int_equal(catalog_node(c, 4)->state, NODE_UP);
    for (size_t i = 0; i < p->count; i++)
        assert_int_equal(p->replicas[i].roles, p->replicas[i].replica_id == chosen ? V : 0);
    assert_int_equal(p->recovered.epoch, c->epoch);
    assert_int_equal(p->recovered.replica_id, chosen);
    assert_int_equal(p->recovered.index, 77);
    assert_true(p->recovered.floor > chosen && p->recovered.floor <= c->next_replica);
    assert_int_equal(empty.count, 0);
    assert_string_equal(c->settings[0].value, "who and when");

    /* Whoever comes back is told so; whatever copy of the catalog there is becomes this one. */
    struct lineage lineage = {0};
    for (int i = 0; i < 50; i++) lineage_grow(&lineage, 7);
    assert_true(lineage_fenced(lineage_compare(&lineage, catalog_node(c, 2)->incarnation)));
    catalog_op_join(&b.body, (const uint8_t[16]){2}, "n2:1", 1, &lineage, &(struct catalog_site){.capacity = 1});
    assert_int_equal(memcmp(run(&b, CATALOG_JOIN), "-DENIED", 7), 0);
    struct buf delta = {0}, x = {0}, y = {0};
    old->epoch += 1000; /* of changes that only the lost ones had */
    struct catalog_partition other = partition_of(old, 2);
    other.hi.slot--;
    catalog_set_partition(old, &other);
    catalog_encode(c, old->epoch, &delta);
    assert_int_equal(catalog_merge(old, buf_view(&delta)), ST_OK);
    catalog_encode(c, 0, &x);
    catalog_encode(old, 0, &y);
    assert_true(bytes_equal(buf_view(&x), buf_view(&y)));
    buf_deinit(&delta);
    buf_deinit(&x);
    buf_deinit(&y);
    catalog_unref(c);
    catalog_unref(old);
    bed_deinit(&b);
}

/* Partition 3 has no copy, and that of 2 has its keys. */
static void test_takes_back(void **state)
{
    struct bed b;
    bed_init(&b);
    struct catalog *old = load(&b);
    struct catalog_partition left = partition_of(old, 2), right = partition_of(old, 3);
    struct catalog_choice choices[] = {{2, left.replicas[0].replica_id, 77, 5000, 0}, {3, 0, 0, 0, 2}};
    catalog_op_recover(&b.body, "x", NULL, 0, choices + 1, 1); /* without the one that takes it */
    assert_int_equal(run(&b, CATALOG_RECOVER)[0], '-');
    choices[1].into = 3;
    catalog_op_recover(&b.body, "x", NULL, 0, choices, 2);
    assert_int_equal(run(&b, CATALOG_RECOVER)[0], '-');
    choices[1].into = 2;
    catalog_op_recover(&b.body, "x", NULL, 0, choices, 2);
    assert_int_not_equal(run(&b, CATALOG_RECOVER)[0], '-');
    struct catalog *c = load(&b);
    struct catalog_partition p = partition_of(c, 2);
    assert_true(point_equal(&p.lo, &left.lo) && point_equal(&p.hi, &right.hi));
    assert_false(catalog_has(c, 3));
    assert_int_equal(p.gained, c->epoch);
    catalog_unref(c);
    catalog_unref(old);
    bed_deinit(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_cancel), cmocka_unit_test(test_recover),
                                       cmocka_unit_test(test_takes_back)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
