/* catalog_test.c - tables in the catalog: made, altered, dropped; copies brought up to date; who founds a partition.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mutation.h"
#include "model/catalog/catalog.h"
#include "model/catalog/catalog_loss.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "model/catalog/catalog_project.h"
#include "model/result_text_test_util.h"
#include "model/view/memory_view.h"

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

static void bed_init(struct bed *b)
{
    struct lineage lineage = {0};
    *b = (struct bed){.ts = hlc_from_ms(1000)};
    memory_view_init(&b->m, TABLE_CATALOG, 0, SLOTS);
    memory_view_inject(&b->m, 5, 1);
    lineage_grow(&lineage, 1);
    catalog_op_init(&b->body, (const uint8_t[16]){1}, (const uint8_t[16]){2}, "n1:1", 1, &lineage,
                    &(struct catalog_site){.capacity = CATALOG_CAPACITY}, 4, 3, 7000);
    assert_string_equal(run(b, CATALOG_INIT), "1");
}

static void bed_deinit(struct bed *b)
{
    memory_view_deinit(&b->m);
    buf_deinit(&b->body);
    buf_deinit(&b->result);
    buf_deinit(&b->text);
}

static struct catalog *load(struct bed *b)
{
    struct catalog *c = catalog_new();
    for (const struct row_node *n = row_tree_first(&b->m.rows); n != NULL; n = row_tree_next(n))
        assert_int_equal(catalog_load_row(c, n->key, n->value), ST_OK);
    return c;
}

static const char *create(struct bed *b, const char *name, uint32_t partitions, uint8_t database)
{
    struct table_definition d;
    definition_init(&d);
    assert_int_equal(definition_name(&d, bytes_str(name), NULL), ST_OK);
    d.partitions = partitions;
    d.database = database;
    catalog_op_table_create(&b->body, &d, NULL, 0);
    return run(b, CATALOG_TABLE_CREATE);
}

static const char *drop(struct bed *b, const char *name, uint64_t epoch)
{
    catalog_op_table_drop(&b->body, bytes_str(name), epoch);
    return run(b, CATALOG_TABLE_DROP);
}

static const char *alter(struct bed *b, const char *name, uint64_t epoch, uint8_t replicas)
{
    struct table_definition d;
    definition_init(&d);
    assert_int_equal(definition_name(&d, bytes_str(name), NULL), ST_OK);
    d.replicas = replicas;
    catalog_op_table_alter(&b->body, bytes_str(name), epoch, 1u << TABLE_OPTION_REPLICAS, &d);
    return run(b, CATALOG_TABLE_ALTER);
}

static const char *create_in_project(struct bed *b, uint32_t project, unsigned number)
{
    struct table_definition d;
    definition_init(&d);
    snprintf(d.name, sizeof d.name, "t%u", number);
    d.partitions = 1;
    d.extra[TABLE_EXTRA_PROJECT] = project;
    catalog_op_table_create(&b->body, &d, NULL, 0);
    return run(b, CATALOG_TABLE_CREATE);
}

static void test_a_project_has_limited_tables(void **state)
{
    struct bed b;
    bed_init(&b);
    for (unsigned i = 0; i < PROJECT_TABLES_MAX; i++) assert_int_not_equal(create_in_project(&b, 1, i)[0], '-');
    assert_non_null(strstr(create_in_project(&b, 1, PROJECT_TABLES_MAX), "-DENIED a project has at most 512"));
    assert_int_not_equal(create_in_project(&b, 2, 0)[0], '-');
    assert_int_not_equal(create_in_project(&b, PROJECT_DEFAULT, 0)[0], '-');
    drop(&b, "t0~1", 0);
    assert_int_not_equal(create_in_project(&b, 1, PROJECT_TABLES_MAX)[0], '-');
    bed_deinit(&b);
}

static void test_tables(void **state)
{
    struct bed b;
    bed_init(&b);
    assert_string_equal(create(&b, "orders", 3, TABLE_NO_DATABASE), "2");
    assert_string_equal(create(&b, "orders", 3, TABLE_NO_DATABASE), "-EXISTS table 'orders' already exists");
    assert_string_equal(create(&b, "db5", 0, 5), "3"); /* as many partitions and copies as the default table */
    assert_string_equal(create(&b, "five", 0, 5), "-EXISTS table 'db5' has the number 5 for SELECT already");
    struct catalog *c = load(&b);
    const struct catalog_table *t = catalog_table_named(c, PROJECT_DEFAULT, BYTES_LIT("db5"));
    assert_int_equal(t->is.partitions, 4);
    assert_int_equal(t->is.replicas, 3);
    assert_int_equal(catalog_table_named(c, PROJECT_DEFAULT, BYTES_LIT("default"))->is.retention_ms, 7000);
    assert_int_equal(catalog_count_of(c, 2), 3);
    struct catalog_partition p;
    uint32_t next = 0;
    for (struct catalog_at at = {0}; catalog_each_of(c, 2, &at, &p); next = p.hi.slot)
        assert_int_equal(p.lo.slot, next);
    assert_int_equal(next, SLOTS);
    catalog_unref(c);

    /* Two operators who saw the same table: the second one hears of the first. */
    assert_string_equal(alter(&b, "orders", 2, 5), "4");
    assert_string_equal(alter(&b, "orders", 2, 1),
                        "-STALE table 'orders' was changed: it is at epoch 4, not 2. Look at it again");
    assert_string_equal(drop(&b, "orders", 2),
                        "-STALE table 'orders' was changed: it is at epoch 4, not 2. Look at it again");
    assert_string_equal(alter(&b, "nobody", 0, 1), "-NOTFOUND there is no table 'nobody'");
    assert_string_equal(drop(&b, "default", 0), "-DENIED the default table can't be dropped: FLUSHDB empties it");
    assert_string_equal(drop(&b, "orders", 4), "5");
    assert_string_equal(drop(&b, "orders", 0), "-NOTFOUND there is no table 'orders'");
    c = load(&b);
    assert_true(catalog_table_gone(c, 2));
    assert_false(catalog_table_gone(c, 3));
    assert_false(catalog_table_gone(c, 4)); /* not there yet */
    assert_int_equal(catalog_count_of(c, 2), 0);
    catalog_unref(c);
    assert_string_equal(create(&b, "orders", 1, TABLE_NO_DATABASE), "4"); /* an id is never given again */
    bed_deinit(&b);
}

static const char *create_at(struct bed *b, const char *name, const char *base, uint32_t partitions, uint8_t kind)
{
    struct table_definition d;
    definition_init(&d);
    assert_int_equal(definition_name(&d, bytes_str(name), NULL), ST_OK);
    snprintf(d.colocated, sizeof d.colocated, "%s", base);
    d.partitions = partitions;
    d.by = (struct partitioner){kind, kind == HASH_FIRST ? 2 : 0};
    catalog_op_table_create(&b->body, &d, NULL, 0);
    return run(b, CATALOG_TABLE_CREATE);
}

static void test_colocated(void **state)
{
    struct bed b;
    bed_init(&b);
    assert_string_equal(create(&b, "orders", 3, TABLE_NO_DATABASE), "2");
    assert_string_equal(create_at(&b, "lines", "orders", 0, HASH_TAG), "3");
    assert_string_equal(create_at(&b, "x", "nobody", 0, HASH_TAG),
                        "-NOTFOUND there is no table 'nobody' to colocate it with");
    assert_string_equal(create_at(&b, "x", "lines", 0, HASH_TAG),
                        "-DENIED table 'lines' is where 'orders' is: colocate with that");
    assert_string_equal(create_at(&b, "x", "orders", 4, HASH_TAG),
                        "-DENIED table 'orders' has 3 partitions: omit partitions, or give the same number");
    assert_string_equal(
        create_at(&b, "x", "orders", 0, HASH_FIRST),
        "-DENIED table 'orders' hashes tag of a key, not first:2: colocated tables have to be the same");
    assert_string_equal(alter(&b, "lines", 0, 5),
                        "-DENIED table 'lines' has as many replicas as 'orders': alter that one");
    assert_string_equal(alter(&b, "orders", 0, 5), "4");
    struct catalog *c = load(&b);
    assert_int_equal(catalog_table(c, 3)->is.replicas, 5);
    assert_int_equal(catalog_table(c, 3)->is.partitions, 3);
    catalog_unref(c);
    assert_string_equal(drop(&b, "orders", 0), "-DENIED table 'lines' is colocated with 'orders': drop that one first");
    assert_string_equal(drop(&b, "lines", 0), "5");
    assert_string_equal(drop(&b, "orders", 0), "6");
    catalog_op_split(&b.body, 1, 2, &(struct point){.slot = 100}, false);
    assert_string_equal(run(&b, CATALOG_SPLIT), "7");
    assert_string_equal(create_at(&b, "lines", "default", 0, HASH_TAG), "4"); /* it gets the new border later */
    bed_deinit(&b);
}

static void expect_same(const struct catalog *a, const struct catalog *b)
{
    struct buf x = {0}, y = {0};
    catalog_encode(a, 0, &x);
    catalog_encode(b, 0, &y);
    assert_true(bytes_equal(buf_view(&x), buf_view(&y)));
    buf_deinit(&x);
    buf_deinit(&y);
}

/* Copies of every age, also older than the drops that are remembered. */
static void test_copies_lose_dropped_tables(void **state)
{
    enum { ROUNDS = CATALOG_DROPPED_MAX + 10 };
    struct bed b;
    struct catalog *copies[2 * ROUNDS];
    size_t n = 0;
    bed_init(&b);
    for (unsigned i = 0; i < ROUNDS; i++) {
        create(&b, i % 2 == 0 ? "even" : "odd", 1 + i % 3, TABLE_NO_DATABASE);
        copies[n++] = load(&b);
        if (i == 0) continue; /* two at a time */
        drop(&b, i % 2 == 0 ? "odd" : "even", 0);
        copies[n++] = load(&b);
    }
    struct catalog *newest = load(&b);
    assert_int_equal(newest->table_count, 2);
    assert_true(newest->forgotten != 0);
    for (size_t i = 0; i < n; i++) {
        struct buf delta = {0};
        catalog_encode(newest, copies[i]->epoch, &delta);
        assert_int_equal(catalog_merge(copies[i], buf_view(&delta)), ST_OK);
        expect_same(copies[i], newest);
        catalog_unref(copies[i]);
        buf_deinit(&delta);
    }
    catalog_unref(newest);
    bed_deinit(&b);
}

/* One that a later build has written changes nothing. */
static void test_deltas_of_other_formats(void **state)
{
    enum { FORMAT = 6 };
    struct bed b;
    bed_init(&b);
    struct catalog *copy = load(&b), *was = load(&b);
    create(&b, "t", 1, TABLE_NO_DATABASE);
    struct catalog *newest = load(&b);
    struct buf delta = {0};
    catalog_encode(newest, copy->epoch, &delta);
    for (unsigned format = 0; format < 256; format++) {
        if (format == FORMAT) continue;
        delta.p[0] = (uint8_t)format;
        assert_int_equal(catalog_merge(copy, buf_view(&delta)), ST_VERSION);
        expect_same(copy, was);
    }
    delta.p[0] = FORMAT;
    assert_int_equal(catalog_merge(copy, buf_view(&delta)), ST_OK);
    expect_same(copy, newest);
    buf_deinit(&delta);
    catalog_unref(copy);
    catalog_unref(was);
    catalog_unref(newest);
    bed_deinit(&b);
}

/* A partition of five whose first members leave one by one: a late one must not take those left for all there were. */
static const char *repartition(struct bed *b, const char *name, uint8_t kind, uint32_t partitions)
{
    struct table_definition d;
    definition_init(&d);
    assert_int_equal(definition_name(&d, bytes_str(name), NULL), ST_OK);
    d.by.kind = kind;
    d.partitions = partitions;
    catalog_op_repartition(&b->body, bytes_str(name), 0, false, &d, NULL, 0);
    return run(b, CATALOG_REPARTITION);
}

static const char *step(struct bed *b, uint32_t successor, enum repartition how, uint64_t by)
{
    catalog_op_repartition_step(&b->body, successor, how, by);
    return run(b, CATALOG_REPARTITION_STEP);
}

/* A copy of each age follows what happens, and has the same as one that is loaded. */
static void check_copies(struct bed *b, struct catalog **copies, size_t count)
{
    struct buf delta = {0}, want = {0}, is = {0};
    struct catalog *c = load(b);
    catalog_encode(c, 0, &want);
    for (size_t i = 0; i < count; i++) {
        struct catalog *copy = catalog_copy(copies[i]);
        buf_clear(&delta);
        buf_clear(&is);
        catalog_encode(c, copy->epoch, &delta);
        assert_int_equal(catalog_merge(copy, buf_view(&delta)), ST_OK);
        catalog_encode(copy, 0, &is);
        assert_true(bytes_equal(buf_view(&is), buf_view(&want)));
        catalog_unref(copy);
    }
    catalog_unref(c);
    buf_deinit(&delta);
    buf_deinit(&want);
    buf_deinit(&is);
}

static const char *colocate(struct bed *b, const char *name, const char *base)
{
    struct table_definition d;
    uint32_t given = 0;
    definition_init(&d);
    assert_int_equal(definition_name(&d, bytes_str(name), NULL), ST_OK);
    assert_int_equal(definition_set(&d, BYTES_LIT("colocate-with"), bytes_str(base), &given, NULL), ST_OK);
    catalog_op_table_alter(&b->body, bytes_str(name), 0, given, &d);
    return run(b, CATALOG_TABLE_ALTER);
}

static void test_detach(void **state)
{
    static const char bound[] = "-DENIED table 'lines' lies where 'orders' does: alter its colocate-with to none first";
    struct bed b;
    bed_init(&b);
    assert_string_equal(create(&b, "orders", 3, TABLE_NO_DATABASE), "2");
    assert_string_equal(create_at(&b, "lines", "orders", 0, HASH_TAG), "3");
    assert_string_equal(repartition(&b, "lines", HASH_TAG, 2), bound);
    assert_string_equal(repartition(&b, "orders", ORDERED, 0), bound);
    assert_string_equal(colocate(&b, "lines", "default"),
                        "-DENIED a table is colocated when it is made: colocate-with can only be altered to none");
    assert_string_equal(colocate(&b, "lines", "none"), "4");
    assert_string_equal(alter(&b, "lines", 0, 5), "5");
    assert_string_equal(repartition(&b, "lines", ORDERED, 0), "6");
    assert_string_equal(drop(&b, "orders", 0), "7");
    bed_deinit(&b);
}

/* It is the number below which a table is not merged, once it is detached. */
static void test_colocated_take_the_new_count(void **state)
{
    struct bed b;
    bed_init(&b);
    assert_string_equal(create(&b, "orders", 3, TABLE_NO_DATABASE), "2");
    assert_string_equal(create_at(&b, "lines", "orders", 0, HASH_TAG), "3");
    assert_string_equal(repartition(&b, "orders", HASH_TAG, 7), "4"); /* successor: 4 */
    struct catalog *before = load(&b);
    assert_string_equal(step(&b, 4, REPARTITION_DONE, 0), "5");
    struct catalog *after = load(&b);
    assert_int_equal(catalog_table_named(after, PROJECT_DEFAULT, BYTES_LIT("lines"))->is.partitions, 7);
    check_copies(&b, &before, 1);
    catalog_unref(before);
    catalog_unref(after);
    bed_deinit(&b);
}

static void test_repartition(void **state)
{
    struct bed b;
    size_t count = 0;
    struct catalog *copies[8];
    bed_init(&b);
    create(&b, "orders", 3, TABLE_NO_DATABASE); /* 2 */
    copies[count++] = load(&b);
    assert_string_equal(repartition(&b, "default", ORDERED, 0),
                        "-DENIED the default table is hashed by tag: clients of Redis Cluster find its keys by that");
    assert_string_equal(repartition(&b, "orders", ORDERED, 0), "3"); /* successor: 3 */
    copies[count++] = load(&b);
    assert_string_equal(drop(&b, "orders", 0),
                        "-DENIED table 'orders' is being repartitioned: wait until that has ended, or give it up");
    assert_string_equal(step(&b, 3, REPARTITION_NONE, 7), "-DENIED this repartitioning goes on");
    assert_string_equal(step(&b, 3, REPARTITION_FILLING, 7), "4");
    copies[count++] = load(&b);
    assert_string_equal(step(&b, 3, REPARTITION_FILLING, 6), "-STALE somebody else drives this repartitioning now");
    assert_string_equal(step(&b, 3, REPARTITION_DONE, 6), "-STALE somebody else drives this repartitioning now");
#ifdef CAIRN_MUTATIONS
    mutation_set("repartition_by_two");
    assert_string_equal(step(&b, 3, REPARTITION_FILLING, 6), "4"); /* and so the lines above would fail */
    mutation_set(NULL);
#endif
    assert_string_equal(step(&b, 3, REPARTITION_DONE, 7), "5");
    assert_string_equal(step(&b, 3, REPARTITION_DONE, 7), "5"); /* once more does no harm */
    copies[count++] = load(&b);
    const struct catalog *c = copies[count - 1];
    const struct catalog_table *t = catalog_table_named(c, PROJECT_DEFAULT, BYTES_LIT("orders"));
    assert_int_equal(t->id, 2);
    assert_int_equal(t->rows, 3);
    assert_int_equal(t->is.by.kind, ORDERED);
    assert_int_equal(t->is.partitions, 1);
    assert_ptr_equal(catalog_table_of_rows(c, 3), t);
    assert_int_equal(catalog_table_of_rows(c, 2)->id, 3);
    check_copies(&b, copies, count);
    assert_string_equal(step(&b, 3, REPARTITION_FILLING, 8), "-DENIED this repartitioning is done already");
    assert_string_equal(step(&b, 3, REPARTITION_NONE, 8), "6");
    copies[count++] = load(&b);
    assert_int_equal(catalog_count_of(copies[count - 1], 2), 0);
    assert_int_equal(catalog_count_of(copies[count - 1], 3), 1);
    assert_string_equal(repartition(&b, "orders", HASH_TAG, 2), "7"); /* successor: 4 */
    catalog_op_table_drop(&b.body, BYTES_LIT("orders"), 0);
    assert_string_equal(run(&b, CATALOG_REPARTITION_CANCEL), "8");
    assert_string_equal(step(&b, 4, REPARTITION_DONE, 9), "-DENIED this repartitioning was given up");
    assert_string_equal(step(&b, 4, REPARTITION_SETTLED, 9), "-DENIED this repartitioning was given up");
    assert_string_equal(step(&b, 4, REPARTITION_NONE, 9), "9");
    assert_string_equal(drop(&b, "orders", 0), "10");
    check_copies(&b, copies, count);
    while (count > 0) catalog_unref(copies[--count]);
    bed_deinit(&b);
}

static const char *alter_replication(struct bed *b, const char *replication, const char *replicas)
{
    struct table_definition d;
    uint32_t given = 0;
    definition_init(&d);
    assert_int_equal(definition_name(&d, BYTES_LIT("orders"), NULL), ST_OK);
    assert_int_equal(definition_set(&d, BYTES_LIT("replication"), bytes_str(replication), &given, NULL), ST_OK);
    assert_int_equal(definition_set(&d, BYTES_LIT("replicas"), bytes_str(replicas), &given, NULL), ST_OK);
    if (d.by.kind != EVERYWHERE)
        assert_int_equal(definition_set(&d, BYTES_LIT("conflicts"), BYTES_LIT("none"), &given, NULL), ST_OK);
    catalog_op_table_alter(&b->body, BYTES_LIT("orders"), 0, given, &d);
    return run(b, CATALOG_TABLE_ALTER);
}

static void assert_orders(struct bed *b, const char *replication, uint32_t partitions, const char *refused)
{
    char text[80];
    struct catalog *c = load(b);
    const struct catalog_table *t = catalog_table_named(c, PROJECT_DEFAULT, BYTES_LIT("orders"));
    definition_show(&t->is, TABLE_OPTION_REPLICATION, text, sizeof text);
    assert_string_equal(text, replication);
    assert_int_equal(t->is.partitions, partitions);
    assert_int_equal(catalog_count_of(c, t->rows), partitions);
    assert_int_equal(t->is.database, 5);
    assert_string_equal(t->refused, refused);
    catalog_unref(c);
}

/* To a multi table and back: other partitions, and other defaults. */
static void test_other_replication(void **state)
{
    struct bed b;
    bed_init(&b);
    create(&b, "orders", 3, 5); /* 2 */
    assert_string_equal(alter_replication(&b, "multi", "3"),
                        "-DENIED a multi table with 3 replicas needs as many nodes, and there are 1");
    assert_string_equal(alter_replication(&b, "multi", "1"), "3"); /* successor: 3 */
    assert_string_equal(step(&b, 3, REPARTITION_FILLING, 7), "4");
    catalog_op_repartition_refuse(&b.body, 3, 6, BYTES_LIT("too late"));
    assert_string_equal(run(&b, CATALOG_REPARTITION_STEP), "-STALE somebody else drives this repartitioning now");
    catalog_op_repartition_refuse(&b.body, 3, 7, BYTES_LIT("key x is a stream"));
    assert_string_equal(run(&b, CATALOG_REPARTITION_STEP), "5");
    assert_string_equal(step(&b, 3, REPARTITION_NONE, 7), "6");
    assert_orders(&b, "raft", 3, "key x is a stream");
    assert_string_equal(alter_replication(&b, "multi", "1"), "7"); /* successor: 4 */
    assert_orders(&b, "raft", 3, "");
    assert_string_equal(step(&b, 4, REPARTITION_FILLING, 8), "8");
    assert_string_equal(step(&b, 4, REPARTITION_DONE, 8), "9");
    assert_orders(&b, "multi", 4, "");
    assert_string_equal(alter_replication(&b, "raft", "1"),
                        "-DENIED table 'orders' was repartitioned a moment ago: try again in a minute");
    assert_string_equal(step(&b, 4, REPARTITION_NONE, 8), "10");
    assert_string_equal(
        repartition(&b, "orders", ORDERED, 0),
        "-DENIED a multi table is partitioned by the hash of the tag: only the number of its partitions can be changed");
    assert_string_equal(alter_replication(&b, "primary:sync", "1"), "11"); /* successor: 5 */
    assert_string_equal(step(&b, 5, REPARTITION_FILLING, 9), "12");
    assert_string_equal(step(&b, 5, REPARTITION_SETTLED, 9), "-DENIED this repartitioning goes on");
    assert_string_equal(step(&b, 5, REPARTITION_DONE, 9), "13");
    assert_string_equal(step(&b, 5, REPARTITION_SETTLED, 10), "14"); /* by whoever drives it by then */
    assert_string_equal(step(&b, 5, REPARTITION_SETTLED, 11), "14");
    assert_string_equal(step(&b, 5, REPARTITION_DONE, 9), "14"); /* a late one: they do not change places again */
    assert_orders(&b, "primary:sync", 4, "");
    bed_deinit(&b);
}

static const char *assign_on(struct bed *b, const char *table, uint64_t epoch, bool assigned, const char *on,
                             const char *names)
{
    struct buf list = {0};
    uint32_t count = 0;
    for (; *names != 0; count++) {
        size_t n = strcspn(names, " ");
        buf_put_lp(&list, bytes_of(names, n));
        names += n + (names[n] == ' ');
    }
    catalog_op_assign(&b->body, bytes_str(table), epoch, assigned, on, count, buf_view(&list));
    buf_deinit(&list);
    return run(b, CATALOG_ASSIGN);
}

static const char *assign(struct bed *b, const char *table, uint64_t epoch, bool assigned, const char *names)
{
    return assign_on(b, table, epoch, assigned, "", names);
}

static void test_tenants(void **state)
{
    struct bed b;
    struct table_definition d;
    struct catalog *copies[12];
    size_t count = 0, first, end;
    bed_init(&b);
    create(&b, "orders", 3, TABLE_NO_DATABASE); /* 2 */
    definition_init(&d);
    assert_int_equal(definition_name(&d, BYTES_LIT("shops"), NULL), ST_OK);
    d.by = (struct partitioner){DIRECTORY_UNTIL, ':'};
    d.partitions = 1;
    catalog_op_table_create(&b.body, &d, NULL, 0);
    assert_string_equal(run(&b, CATALOG_TABLE_CREATE), "3");
    copies[count++] = load(&b);
    assert_string_equal(assign(&b, "nobody", 0, true, "acme"), "-NOTFOUND there is no table 'nobody'");
    assert_string_equal(assign(&b, "orders", 0, true, "acme"),
                        "-DENIED table 'orders' has no directory of tenants: its partitioning is not directory");
    assert_string_equal(assign(&b, "shops", 0, true, "acme zeta beta"), "4");
    copies[count++] = load(&b);
    assert_string_equal(assign(&b, "shops", 3, true, "x"),
                        "-STALE table 'shops' was changed: it is at epoch 4, not 3. Look at it again");

    /* All or none. */
    assert_string_equal(assign(&b, "shops", 0, true, "x acme"),
                        "-EXISTS tenant \\x22acme\\x22 has partitions of its own already: nothing was changed");
    assert_string_equal(assign(&b, "shops", 0, true, "x x"),
                        "-EXISTS tenant \\x22x\\x22 is named twice: nothing was changed");
    assert_string_equal(assign(&b, "shops", 0, false, "beta x"),
                        "-NOTFOUND tenant \\x22x\\x22 has no partitions of its own: nothing was changed");
    assert_string_equal(
        assign(&b, "shops", 0, true, "x a:b"),
        "-INVALID tenant \\x22a:b\\x22 has the delimiter ':' in it: name the part of its keys before that");
    assert_string_equal(assign(&b, "shops", 0, true, ""), "-ERR malformed catalog op");
    check_copies(&b, copies, count);

    assert_string_equal(assign(&b, "shops", 4, false, "beta"), "5");
    copies[count++] = load(&b);
    const struct catalog *c = copies[count - 1];
    const struct catalog_table *t = catalog_table_named(c, PROJECT_DEFAULT, BYTES_LIT("shops"));
    assert_true(catalog_tenant_border(c, t, &(struct point){SLOT_ORDERED, 5, "acme:"}));
    assert_true(catalog_tenant_border(c, t, &(struct point){SLOT_ORDERED, 5, "acme;"}));
    assert_false(catalog_tenant_border(c, t, &(struct point){SLOT_ORDERED, 6, "acme:1"}));
    assert_false(catalog_tenant_border(c, t, &(struct point){SLOT_ORDERED, 5, "beta:"}));
    assert_false(catalog_tenant_border(c, t, &(struct point){SLOT_ORDERED, 5, "beta;"}));
    assert_string_equal(repartition(&b, "shops", HASH_TAG, 2),
                        "-DENIED table 'shops' has tenants with partitions of their own: take them away first (cairn "
                        "table unassign)");
    assert_string_equal(assign(&b, "shops", 0, true, "beta"), "6");
    copies[count++] = load(&b);
    assert_string_equal(assign(&b, "shops", 0, false, "acme beta zeta"), "7");
    copies[count++] = load(&b);
    assert_string_equal(repartition(&b, "shops", HASH_TAG, 2), "8");
    assert_string_equal(assign(&b, "shops", 0, true, "acme"),
                        "-DENIED table 'shops' is being repartitioned: wait until that has ended, or give it up");
    assert_string_equal(step(&b, 4, REPARTITION_DONE, 0), "9");
    assert_string_equal(step(&b, 4, REPARTITION_NONE, 0), "10");
    check_copies(&b, copies, count);
    assert_string_equal(drop(&b, "shops", 0), "11");
    check_copies(&b, copies, count);
    struct catalog *last = load(&b);
    catalog_tenants_of(last, 3, &first, &end);
    assert_int_equal(first, end);
    catalog_unref(last);
    while (count > 0) catalog_unref(copies[--count]);
    bed_deinit(&b);
}

static void create_numbered_shops(struct bed *b, const char *table)
{
    struct table_definition d;
    definition_init(&d);
    assert_int_equal(definition_name(&d, bytes_str(table), NULL), ST_OK);
    d.by = (struct partitioner){DIRECTORY_FIRST, 6};
    d.partitions = 1;
    catalog_op_table_create(&b->body, &d, NULL, 0);
    assert_int_not_equal(run(b, CATALOG_TABLE_CREATE)[0], '-');
}

static void assign_numbered(struct bed *b, bool assigned, unsigned first, unsigned count)
{
    struct buf names = {0};
    char name[16];
    for (unsigned k = 0; k < count; k++) {
        snprintf(name, sizeof name, "%06u", first + k);
        buf_put_lp(&names, bytes_str(name));
    }
    catalog_op_assign(&b->body, BYTES_LIT("shops"), 0, assigned, "", count, buf_view(&names));
    assert_int_not_equal(run(b, CATALOG_ASSIGN)[0], '-');
    buf_deinit(&names);
}

/* The limit is for all tables together, and counts only those that are assigned now. */
static void test_tenants_at_the_limit(void **state)
{
    static const char *const refusal =
        "-DENIED with these, 24577 tenants had partitions of their own: there may be 24576";
    struct bed b;
    bed_init(&b);
    create_numbered_shops(&b, "shops");
    create_numbered_shops(&b, "stalls");
    for (unsigned n = 0; n < CATALOG_TENANTS_MAX - 1; n += CATALOG_ASSIGN_MAX)
        assign_numbered(&b, true, n, MIN(CATALOG_ASSIGN_MAX, CATALOG_TENANTS_MAX - 1 - n));
    assert_string_equal(assign(&b, "shops", 0, true, "first1 second"), refusal);
    assert_int_not_equal(assign(&b, "shops", 0, true, "first1")[0], '-'); /* nothing of the refused change is there */
    assert_string_equal(assign(&b, "stalls", 0, true, "second"), refusal);
    assign_numbered(&b, false, 0, 1);
    assert_int_not_equal(assign(&b, "stalls", 0, true, "second")[0], '-');
    assert_string_equal(assign(&b, "shops", 0, true, "000000"), refusal);
    bed_deinit(&b);
}

/* Who comes and goes leaves no more behind than there may be tenants. */
static void test_tenants_come_and_go(void **state)
{
    struct bed b;
    struct catalog *copies[4];
    bed_init(&b);
    create_numbered_shops(&b, "shops");
    unsigned rounds = CATALOG_TENANTS_MAX / CATALOG_ASSIGN_MAX + 3;
    for (unsigned i = 0; i < rounds; i++) {
        assign_numbered(&b, true, i * CATALOG_ASSIGN_MAX, CATALOG_ASSIGN_MAX);
        assign_numbered(&b, false, i * CATALOG_ASSIGN_MAX, CATALOG_ASSIGN_MAX);
        if (i == 1) copies[0] = load(&b);
        if (i + 3 == rounds) copies[1] = load(&b);
    }
    struct catalog *last = load(&b);
    assert_in_range(last->tenants->count, CATALOG_ASSIGN_MAX, CATALOG_TENANTS_MAX);
    catalog_unref(last);
    check_copies(&b, copies, 2);
    catalog_unref(copies[0]);
    catalog_unref(copies[1]);
    bed_deinit(&b);
}

static void test_first_members(void **state)
{
    struct catalog_partition p = {.id = 9, .hi.slot = SLOTS, .count = 5};
    struct raft_config first;
    for (unsigned i = 0; i < 5; i++)
        p.replicas[i] = (struct catalog_replica){.replica_id = 10 + i, .store = store_addr(1 + i, 0), RAFT_VOTER, 5};
    assert_true(catalog_first_config(&p, 14, &first));
    assert_int_equal(first.count, 5);
    p.replicas[0] = (struct catalog_replica){.replica_id = 20, .store = store_addr(6, 0), .roles = RAFT_VOTER};
    assert_false(catalog_first_config(&p, 14, &first));
    assert_false(catalog_first_config(&p, 20, &first));
}

static const char *join(struct bed *b, uint8_t who, const char *address, const char *zone, uint32_t capacity)
{
    struct lineage lineage = {0};
    struct catalog_site site = {.region = "eu", .capacity = capacity};
    uint8_t uuid[16] = {who};
    snprintf(site.zone, sizeof site.zone, "%s", zone);
    lineage_grow(&lineage, who);
    catalog_op_join(&b->body, uuid, address, 1, &lineage, &site);
    return run(b, CATALOG_JOIN);
}

/* People say where tenants live: in a place that there is, and that has room for all copies. */
static void test_tenants_in_places(void **state)
{
    struct bed b;
    struct table_definition d;
    bed_init(&b);
    definition_init(&d);
    assert_int_equal(definition_name(&d, BYTES_LIT("shops"), NULL), ST_OK);
    d.by = (struct partitioner){DIRECTORY_UNTIL, ':'};
    d.partitions = 1;
    d.replicas = 2;
    catalog_op_table_create(&b.body, &d, NULL, 0);
    assert_int_not_equal(run(&b, CATALOG_TABLE_CREATE)[0], '-');
    assert_int_not_equal(join(&b, 4, "n2:1", "east", 100)[0], '-');
    assert_int_not_equal(join(&b, 5, "n3:1", "east", 100)[0], '-');
    assert_int_not_equal(join(&b, 6, "n4:1", "west", 100)[0], '-');
    static const struct {
        const char *on, *answer;
    } cases[] = {
        {"east", "-INVALID 'east' is not a valid place: use zone:NAME, region:NAME, nodes:ID,ID or any"},
        {"zone:north", "-NOTFOUND zone:north: there is no such node, or it is leaving: see cairn node list"},
        {"nodes:2,9", "-NOTFOUND nodes:2,9: there is no node '9', or it is leaving: see cairn node list"},
        {"nodes:1,2,1", "-INVALID nodes:1,2,1 names a node twice: each replica needs a node of its own"},
        {"zone:west", "-DENIED zone:west: that is 1 node, and table 'shops' has 2 replicas of each partition"},
        {"zone:east", NULL},
        {"zone:east", NULL}, /* again */
        {"nodes:1,2,4", NULL},
        {"region:eu", NULL},
        {"any", NULL},
        {"", "-EXISTS tenant \\x22acme\\x22 has partitions of its own already: nothing was changed"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        const char *answer = assign_on(&b, "shops", 0, true, cases[i].on, "acme");
        if (cases[i].answer != NULL) {
            assert_string_equal(answer, cases[i].answer);
            continue;
        }
        assert_int_not_equal(answer[0], '-');
        struct catalog *c = load(&b);
        assert_int_equal(c->tenants->count, 1);
        assert_string_equal(c->tenants->items[0].on, strcmp(cases[i].on, "any") == 0 ? "" : cases[i].on);
        catalog_unref(c);
    }
    bed_deinit(&b);
}

static const char *node_state(struct bed *b, uint64_t epoch, uint64_t id, uint8_t state)
{
    catalog_op_node_state(&b->body, epoch, id, state);
    return run(b, CATALOG_NODE_STATE);
}

static void test_nodes(void **state)
{
    struct bed b;
    bed_init(&b);
    assert_string_equal(join(&b, 12, "n2:1", "a", 100), "2");
    assert_string_equal(join(&b, 13, "n3:1", "b", 100), "3");
    assert_string_equal(join(&b, 13, "n3:1", "c", 250), "3"); /* started again, with other settings */
    struct catalog *c = load(&b);
    assert_true(catalog_same_site(&catalog_node(c, 3)->site, &(struct catalog_site){"c", "eu", 250}));
    assert_int_equal(c->epoch, 4);
    catalog_unref(c);

    /* Two operators decided on the same nodes: the second one's reasons may not hold any more. */
    assert_string_equal(node_state(&b, 4, 2, NODE_DRAINING), "5");
    assert_string_equal(node_state(&b, 4, 3, NODE_REMOVED),
                        "-STALE somebody else changed node 2 in the meantime: look at cairn node list, and ask again");
    assert_string_equal(node_state(&b, 4, 2, NODE_REMOVED),
                        "-STALE somebody else changed node 2 in the meantime: look at cairn node list, and ask again");
    assert_string_equal(node_state(&b, 4, 2, NODE_DRAINING),
                        "5"); /* it is already: the first answer may have been lost */
    assert_string_equal(node_state(&b, 5, 2, NODE_UP), "6");
    assert_string_equal(node_state(&b, 6, 2, NODE_REMOVED), "7");
    assert_string_equal(node_state(&b, 7, 2, NODE_UP), "-DENIED node 2 was removed: that is permanent");
    assert_string_equal(node_state(&b, 7, 9, NODE_UP), "-NOTFOUND there is no node 9");
    assert_string_equal(node_state(&b, 7, 3, 9), "-ERR malformed catalog op");
#ifdef CAIRN_MUTATIONS
    mutation_set("node_states_race");
    assert_string_equal(node_state(&b, 4, 3, NODE_DRAINING), "8"); /* and so the lines above would fail */
    mutation_set(NULL);
#endif
    bed_deinit(&b);
}

/* Term `term` begins after entry 10 * term, stamped 100 * term; earlier leaders may have stamped 50 more. */
static void begin_term(struct bed *b, uint64_t partition_id, uint64_t term, enum succession succession)
{
    catalog_op_term(&b->body, &(struct catalog_term){.partition_id = partition_id,
                                                     .term = term,
                                                     .previous_index = 10 * term,
                                                     .previous_term = term - 1,
                                                     .previous_ts = 100 * term,
                                                     .floor = 100 * term + 50,
                                                     .succession = (uint8_t)succession});
    run(b, CATALOG_TERM);
}

static void end_term(struct bed *b, uint64_t partition_id, uint64_t term, uint64_t acknowledged)
{
    catalog_op_term_end(&b->body, &(struct catalog_term_end){partition_id, term, acknowledged, LOSS_EXACT});
    run(b, CATALOG_TERM_END);
}

static void assert_losses(struct bed *b, const char *wanted)
{
    struct catalog *c = load(b);
    struct catalog_loss l;
    struct buf text = {0};
    for (uint64_t number = 0; catalog_each_loss(c, &number, &l);) {
        buf_printf(&text, "%u..", (unsigned)l.from);
        if (catalog_loss_confirmed(&l)) buf_printf(&text, "%u", (unsigned)l.to);
        buf_printf(&text, "%s ", l.state == LOSS_OPEN ? "?" : "");
    }
    buf_put_u8(&text, 0);
    assert_string_equal((const char *)text.p, wanted);
    buf_deinit(&text);
    catalog_unref(c);
}

static bool is_hit(struct bed *b, hlc_t oldest, hlc_t newest, uint64_t losses_known)
{
    struct catalog *c = load(b);
    bool hit = catalog_loss_hits(c, &(struct exposure){oldest, newest, losses_known});
    catalog_unref(c);
    return hit;
}

static void test_losses(void **state)
{
    struct bed b;
    bed_init(&b);
    begin_term(&b, 2, 1, SUCCESSION_FIRST);
    begin_term(&b, 2, 2, SUCCESSION_WHOLE);
    assert_losses(&b, "");
    begin_term(&b, 2, 3, SUCCESSION_FAILOVER);
    begin_term(&b, 2, 3, SUCCESSION_FAILOVER); /* repeated */
    begin_term(&b, 2, 4, SUCCESSION_FAILOVER);
    assert_losses(&b, "31..? 41..? ");
    end_term(&b, 2, 2, 33);
    assert_true(is_hit(&b, 401, 401, 0));
    end_term(&b, 2, 3, 40); /* its successor had it all */
    assert_false(is_hit(&b, 401, 401, 0));
    assert_losses(&b, "31..33 ");

    end_term(&b, 2, 4, 50); /* the former leader is heard first */
    begin_term(&b, 2, 5, SUCCESSION_FAILOVER);
    end_term(&b, 2, 5, 62);
    begin_term(&b, 2, 6, SUCCESSION_FAILOVER);
    assert_losses(&b, "31..33 61..62 ");
    begin_term(&b, 2, 8, SUCCESSION_WHOLE); /* term 7 never registered */
    end_term(&b, 2, 7, 0);
    assert_losses(&b, "31..33 61..62 61..? ");
    assert_true(is_hit(&b, 701, 701, 0));

    assert_false(is_hit(&b, 200, 300, 0));
    assert_true(is_hit(&b, 350, 350, 0));
    assert_false(is_hit(&b, 351, 600, 0));
    assert_true(is_hit(&b, 200, 360, 0)); /* it has gone on elsewhere */
    assert_false(is_hit(&b, 200, 360, 1));

    /* What is no longer kept may have hit anything. */
    for (uint64_t i = 0; i < CATALOG_LOSSES_KEPT; i++) begin_term(&b, 2, 9 + i, SUCCESSION_FAILOVER);
    assert_true(is_hit(&b, 1, 1, 3));
    assert_false(is_hit(&b, 1, 1, 4));
    assert_false(is_hit(&b, 0, 0, 0));
    bed_deinit(&b);
}

static void publish(struct bed *b, uint64_t term, uint64_t acknowledged)
{
    catalog_op_term_end(&b->body, &(struct catalog_term_end){2, term, acknowledged, LOSS_OPEN});
    run(b, CATALOG_TERM_END);
}

static void test_lower_bounds_of_losses(void **state)
{
    struct bed b;
    bed_init(&b);
    begin_term(&b, 2, 1, SUCCESSION_FIRST);
    begin_term(&b, 2, 2, SUCCESSION_FAILOVER);
    publish(&b, 1, 20); /* the next leader has that: it proves nothing either way */
    assert_losses(&b, "21..? ");
    publish(&b, 1, 23);
    publish(&b, 1, 22);
    assert_losses(&b, "21..23? ");
    end_term(&b, 2, 1, 25);
    publish(&b, 1, 23);
    assert_losses(&b, "21..25 ");

    publish(&b, 2, 32); /* each before the next term is registered */
    begin_term(&b, 2, 3, SUCCESSION_FAILOVER);
    publish(&b, 3, 42);
    end_term(&b, 2, 3, 44);
    publish(&b, 3, 42);
    begin_term(&b, 2, 4, SUCCESSION_FAILOVER);
    assert_losses(&b, "21..25 31..32? 41..44 ");
    bed_deinit(&b);
}

static void test_terms_go_with_their_partitions(void **state)
{
    struct bed b;
    struct buf delta = {0};
    bed_init(&b);
    create(&b, "t", 1, TABLE_NO_DATABASE);
    struct catalog *copy = load(&b);
    const uint64_t id = copy->next_partition - 1;
    catalog_unref(copy);
    begin_term(&b, 2, 1, SUCCESSION_FIRST);
    begin_term(&b, id, 1, SUCCESSION_FIRST);
    begin_term(&b, id, 2, SUCCESSION_FAILOVER);
    copy = load(&b);
    assert_int_equal(catalog_registered_term(copy, id), 2);
    drop(&b, "t", 0);

    begin_term(&b, id, 3, SUCCESSION_FAILOVER); /* late */
    assert_losses(&b, "21..? ");
    end_term(&b, id, 1, 22);
    end_term(&b, id, 2, 33);
    assert_losses(&b, "21..22 ");
    struct catalog *c = load(&b);
    assert_int_equal(c->setting_count, copy->setting_count - 1);
    assert_int_equal(catalog_registered_term(c, id), 0);
    assert_int_equal(catalog_registered_term(c, 2), 1);
    catalog_encode(c, copy->epoch, &delta);
    assert_int_equal(catalog_merge(copy, buf_view(&delta)), ST_OK);
    expect_same(copy, c);
    catalog_unref(copy);
    catalog_unref(c);
    buf_deinit(&delta);
    bed_deinit(&b);
}

static const char *salt(struct bed *b, const char *key)
{
    catalog_op_salt(&b->body, BYTES_LIT("default"), 0, bytes_str(key), (struct partitioner){SALTED_COUNTERS, 2});
    return run(b, CATALOG_SALT);
}

static bool salt_steps_at(struct bed *b, uint32_t parts, uint64_t epoch, enum salt_state to)
{
    catalog_op_salt_step(&b->body, parts, epoch, to, bytes_str(to == SALT_GIVEN_UP ? "why" : ""));
    return strstr(run(b, CATALOG_SALT_STEP), "STALE") == NULL;
}

static bool salt_steps(struct bed *b, uint32_t parts, enum salt_state to) { return salt_steps_at(b, parts, 1, to); }

/* The partition of the key "k" begins anew. Returns the epoch. */
static uint64_t lose_salted_key(struct bed *b, struct salt *out)
{
    struct catalog *c = load(b);
    struct catalog_partition p;
    struct point at = point_of_slot(key_slot(BYTES_LIT("k")));
    assert_true(catalog_partition_of(c, TABLE_DEFAULT, &at, &p));
    catalog_unref(c);
    catalog_op_recover(&b->body, "test", NULL, 0, &(struct catalog_choice){.partition_id = p.id}, 1);
    run(b, CATALOG_RECOVER);
    c = load(b);
    uint64_t epoch = c->epoch;
    *out = catalog_table(c, 2)->salt;
    catalog_unref(c);
    return epoch;
}

/* What a salter did before a recovery may be undone: the parts stay until the key has a new seal, and has taken their value. */
static void test_salt_repairs(void **state)
{
    struct bed b;
    struct salt first, second;
    bed_init(&b);
    salt(&b, "k");
    assert_true(salt_steps(&b, 2, SALT_SPREADING) && salt_steps(&b, 2, SALT_SALTED));
    uint64_t earlier = lose_salted_key(&b, &first), epoch = lose_salted_key(&b, &second);
    assert_int_equal(second.repairs, SALT_RESEAL);
    assert_true(first.seal > 2 && second.seal > first.seal);
    catalog_op_unsalt(&b.body, BYTES_LIT("default"), 0, BYTES_LIT("k"));
    run(&b, CATALOG_UNSALT);
    assert_false(salt_steps_at(&b, 2, epoch, SALT_NONE) || salt_steps_at(&b, 2, earlier, SALT_FOLDING));
    assert_true(salt_steps_at(&b, 2, epoch, SALT_FOLDING));
    assert_false(salt_steps_at(&b, 2, earlier, SALT_NONE));
    assert_true(salt_steps_at(&b, 2, epoch, SALT_NONE));
    bed_deinit(&b);
}

/* A salter that is late can't take a key back to an earlier state, nor drop parts that have its value. */
static void test_salt_states(void **state)
{
    struct bed b;
    bed_init(&b);
    salt(&b, "k");
    assert_false(salt_steps(&b, 2, SALT_SALTED));
    assert_true(salt_steps(&b, 2, SALT_SPREADING));
    assert_false(salt_steps(&b, 2, SALT_NONE));
    assert_true(salt_steps(&b, 2, SALT_SALTED));
    assert_false(salt_steps(&b, 2, SALT_GIVEN_UP) || salt_steps(&b, 2, SALT_NONE) || salt_steps(&b, 2, SALT_SPREADING));
    catalog_op_unsalt(&b.body, BYTES_LIT("default"), 0, BYTES_LIT("k"));
    run(&b, CATALOG_UNSALT);
    assert_false(salt_steps(&b, 2, SALT_SALTED));
    assert_non_null(strstr(salt(&b, "k"), "EXISTS the key is being unsalted"));
    assert_true(salt_steps(&b, 2, SALT_NONE));
    for (char key[2] = "a"; key[0] < 'a' + (int)SALTED_KEYS_MAX; key[0]++) assert_null(strstr(salt(&b, key), " "));
    assert_non_null(strstr(salt(&b, "z"), "has 16 salted keys"));
    struct catalog *c = load(&b);
    assert_int_equal(c->table_count, 1 + SALTED_KEYS_MAX);
    assert_int_equal(
        catalog_parts_of(c, catalog_table_named(c, PROJECT_DEFAULT, BYTES_LIT("default")), BYTES_LIT("b"))->id, 4);
    catalog_unref(c);
    bed_deinit(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_tables),
        cmocka_unit_test(test_a_project_has_limited_tables),
        cmocka_unit_test(test_salt_states),
        cmocka_unit_test(test_salt_repairs),
        cmocka_unit_test(test_nodes),
        cmocka_unit_test(test_colocated),
        cmocka_unit_test(test_detach),
        cmocka_unit_test(test_colocated_take_the_new_count),
        cmocka_unit_test(test_copies_lose_dropped_tables),
        cmocka_unit_test(test_deltas_of_other_formats),
        cmocka_unit_test(test_repartition),
        cmocka_unit_test(test_other_replication),
        cmocka_unit_test(test_first_members),
        cmocka_unit_test(test_tenants_in_places),
        cmocka_unit_test(test_tenants),
        cmocka_unit_test(test_tenants_at_the_limit),
        cmocka_unit_test(test_tenants_come_and_go),
        cmocka_unit_test(test_losses),
        cmocka_unit_test(test_lower_bounds_of_losses),
        cmocka_unit_test(test_terms_go_with_their_partitions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
