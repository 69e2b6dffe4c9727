/* catalog_split_test.c - splits and merges in the catalog: wanted, withdrawn, ended; each slot in one partition at every epoch.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/mem.h"
#include "model/catalog/catalog_test_util.h"
#include "model/result.h"
#include "model/view/memory_view.h"
#include "table/place.h"

struct test {
    struct memory_view rows;
    struct catalog *copy; /* as another node has it: brought up to date by deltas only */
    hlc_t ts;
};

static bool load_row(void *ctx, struct bytes row, struct bytes value)
{
    return catalog_load_row(ctx, row, value) == ST_OK;
}

static struct catalog *load(struct test *t)
{
    struct catalog *c = catalog_new();
    struct buf lo = {0}, hi = {0};
    catalog_row_range(&lo, &hi);
    struct op_view *v = &t->rows.base;
    assert_int_equal(v->scan(v->ctx, buf_view(&lo), buf_view(&hi), false, load_row, c), ST_OK);
    buf_deinit(&lo);
    buf_deinit(&hi);
    return c;
}

static uint64_t at(const struct catalog *c, const struct point *point)
{
    struct catalog_partition p;
    assert_true(catalog_partition_of(c, TABLE_DEFAULT, point, &p));
    return p.id;
}

/* Each slot of the default table is in one partition, here and in the copy. */
static void check_slots(struct test *t)
{
    struct catalog *c = load(t);
    struct buf delta = {0};
    catalog_encode(c, t->copy->epoch, &delta);
    assert_int_equal(catalog_merge(t->copy, buf_view(&delta)), ST_OK);
    assert_int_equal(catalog_count(t->copy), catalog_count(c));
    uint32_t next = 0;
    struct catalog_partition p, q;
    for (struct catalog_at a = {0}, b = {0}; catalog_each_of(c, TABLE_DEFAULT, &a, &p); next = p.hi.slot) {
        assert_true(catalog_each_of(t->copy, TABLE_DEFAULT, &b, &q));
        assert_int_equal(p.lo.slot, next);
        assert_int_equal(q.id, p.id);
        assert_int_equal(q.hi.slot, p.hi.slot);
    }
    assert_int_equal(next, SLOTS);
    buf_deinit(&delta);
    catalog_unref(c);
}

/* The result: the new epoch, or 0 with the error's first word in *out_error. */
static uint64_t run(struct test *t, uint16_t opcode, struct buf *body, char out_error[16])
{
    struct buf out = {0};
    struct op op = {.semantics = OP_SEMANTICS, .opcode = opcode, .body = buf_view(body)};
    struct result result;
    assert_int_equal(memory_view_run(&t->rows, &op, t->ts += 1024, &out), ST_OK);
    struct reader in = reader_of(buf_view(&out));
    assert_true(result_next(&in, &result));
    out_error[0] = 0;
    for (size_t i = 0; result.tag == 'e' && i < 15 && i < result.bytes.n && result.bytes.p[i] != ' '; i++) {
        out_error[i] = (char)result.bytes.p[i];
        out_error[i + 1] = 0;
    }
    uint64_t epoch = result.tag == 'i' ? (uint64_t)result.number : 0;
    buf_deinit(&out);
    buf_deinit(body);
    check_slots(t);
    return epoch;
}

static uint64_t split(struct test *t, uint64_t expected, uint64_t id, uint32_t slot, char out_error[16])
{
    struct buf body = {0};
    catalog_op_split(&body, expected, id, &(struct point){.slot = (uint16_t)slot}, false);
    return run(t, CATALOG_SPLIT, &body, out_error);
}

static uint64_t end(struct test *t, uint64_t expected, uint64_t id, bool happened, char out_error[16])
{
    struct buf body = {0};
    catalog_op_split_end(&body, expected, id, happened);
    return run(t, CATALOG_SPLIT_END, &body, out_error);
}

static int setup(void **state)
{
    struct test *t = mem_zalloc(sizeof *t);
    static const uint8_t id[16] = {1};
    struct lineage lineage = {0};
    struct buf body = {0};
    char error[16];
    memory_view_init(&t->rows, TABLE_CATALOG, 0, SLOTS);
    t->copy = catalog_new();
    t->ts = hlc_from_ms(1700000000000);
    lineage_grow(&lineage, 7);
    catalog_op_init(&body, id, id, "n1:7000", 1, &lineage, &(struct catalog_site){.capacity = 1}, 2, 3, 0);
    assert_int_equal(run(t, CATALOG_INIT, &body, error), 1);
    *state = t;
    return 0;
}

static int teardown(void **state)
{
    struct test *t = *state;
    memory_view_deinit(&t->rows);
    catalog_unref(t->copy);
    mem_free(t);
    return 0;
}

static void test_split(void **state)
{
    struct test *t = *state;
    char error[16];
    uint64_t epoch = split(t, 1, 2, 1000, error);
    assert_int_equal(epoch, 2);
    struct catalog_partition q = partition_of(t->copy, 2), *p = &q;
    struct catalog_partition child;
    assert_true(catalog_split_child(p, &child));
    assert_int_equal(child.lo.slot, 1000);
    assert_int_equal(child.hi.slot, 8192);
    assert_int_equal(child.replicas[0].store, p->replicas[0].store);
    assert_false(child.replicas[0].initial); /* its group does not begin with an empty log */
    assert_true(catalog_may_have_replica(t->copy, child.id, child.replicas[0].replica_id));
    uint64_t child_id = child.id;

    assert_int_equal(end(t, epoch - 1, 2, true, error), 0);
    assert_string_equal(error, "STALE");
    epoch = end(t, epoch, 2, true, error);
    assert_int_equal(epoch, 3);
    assert_int_equal(partition_of(t->copy, 2).hi.slot, 1000);
    assert_int_equal(partition_of(t->copy, 2).first_hi.slot, 8192); /* what its log begins with */
    assert_int_equal(partition_of(t->copy, child_id).lo.slot, 1000);
    assert_int_equal(partition_of(t->copy, child_id).parent, 2);
    assert_int_equal(at(t->copy, &(struct point){.slot = 999}), 2);
    assert_int_equal(at(t->copy, &(struct point){.slot = 1000}), child_id);

    /* The child is split, and its parent once more. */
    assert_int_equal(split(t, 3, child_id, 5000, error), 4);
    assert_int_equal(split(t, 3, 2, 10, error), 5);
    assert_int_equal(end(t, 5, 2, true, error), 6);
    assert_int_equal(end(t, 4, child_id, true, error), 7);
    assert_int_equal(catalog_count(t->copy), 6);
}

static void test_withdrawn(void **state)
{
    struct test *t = *state;
    char error[16];
    assert_int_equal(split(t, 1, 2, 1000, error), 2);
    assert_int_equal(end(t, 2, 2, false, error), 0); /* nobody has withdrawn it */
    struct catalog_split s = partition_of(t->copy, 2).split;
    assert_int_equal(split(t, 2, 2, 0, error), 3);
    assert_int_equal(partition_of(t->copy, 2).split.epoch,
                     3); /* newer than the plan: it ends what was logged for that */
    assert_int_equal(end(t, 3, 2, false, error), 4);
    assert_int_equal(partition_of(t->copy, 2).hi.slot, 8192);
    assert_false(catalog_may_have_replica(t->copy, s.child_id, s.first_replica_id));
    assert_true(catalog_may_have_replica(t->copy, 2, t->copy->next_replica)); /* a later catalog's */
}

static void test_refused(void **state)
{
    struct test *t = *state;
    char error[16];
    static const struct {
        uint64_t expected, id;
        uint32_t slot;
        const char *error;
    } cases[] = {
        {1, 9, 5, "NOTFOUND"},  {2, 2, 5, "STALE"},      {1, 2, 0, "NOTFOUND"}, {1, 2, 8192, "DENIED"},
        {1, 3, 8192, "DENIED"}, {1, 3, 16384, "DENIED"}, {1, 1, 5, "DENIED"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        assert_int_equal(split(t, cases[i].expected, cases[i].id, cases[i].slot, error), 0);
        assert_string_equal(error, cases[i].error);
    }
    assert_int_equal(split(t, 1, 2, 1000, error), 2);
    assert_int_equal(split(t, 2, 2, 2000, error), 0);
    assert_string_equal(error, "EXISTS");
    /* While it is under way the members stay. */
    struct catalog_partition p = partition_of(t->copy, 2);
    struct buf body = {0};
    p.replicas[p.count++] = (struct catalog_replica){.store = store_addr(2, 0), .roles = RAFT_VOTER};
    catalog_op_partition(&body, p.epoch, &p);
    assert_int_equal(run(t, CATALOG_PARTITION, &body, error), 0);
    assert_string_equal(error, "STALE");
}

/* ---- merges ---- */

static uint64_t merge(struct test *t, uint64_t expected, uint64_t id, enum catalog_merge_step step, char out_error[16])
{
    struct buf body = {0};
    catalog_op_merge(&body, expected, id, step);
    return run(t, CATALOG_MERGE, &body, out_error);
}

/* The partition gets the copy of an op that is as expected of it, on another store. */
static uint64_t move(struct test *t, uint64_t id, store_addr_t store, char out_error[16])
{
    struct catalog_partition p = partition_of(t->copy, id);
    struct buf body = {0};
    p.replicas[0] = (struct catalog_replica){.store = store, .roles = RAFT_VOTER};
    catalog_op_partition(&body, p.epoch, &p);
    return run(t, CATALOG_PARTITION, &body, out_error);
}

static void test_merge(void **state)
{
    struct test *t = *state;
    char error[16];
    assert_int_equal(move(t, 3, store_addr(1, 1), error), 2);
    assert_int_equal(merge(t, 1, 2, MERGE_WANT, error), 3);
    assert_int_equal(partition_of(t->copy, 2).merge.with, 3);
    assert_int_equal(partition_of(t->copy, 3).merge.with, 2);
    assert_true(partition_of(t->copy, 2).merge.takes && !partition_of(t->copy, 3).merge.takes);
    assert_int_equal(merge(t, 3, 2, MERGE_BEGIN, error), 0); /* their copies are on different stores */
    assert_string_equal(error, "STALE");
    assert_int_equal(move(t, 3, store_addr(1, 0), error), 4);
    assert_int_equal(merge(t, 3, 2, MERGE_BEGIN, error), 5);
    assert_int_equal(partition_of(t->copy, 3).merge.epoch, 5);
    assert_int_equal(move(t, 3, store_addr(1, 1), error), 0); /* from now on the members of both stay */
    assert_int_equal(move(t, 2, store_addr(1, 1), error), 0);
    assert_int_equal(split(t, 5, 2, 1000, error), 0);
    assert_string_equal(error, "EXISTS");
    assert_int_equal(merge(t, 5, 2, MERGE_HAPPENED, error), 6);
    assert_false(catalog_has(t->copy, 3));
    assert_true(catalog_partition_gone(t->copy, 3));
    struct catalog_partition q = partition_of(t->copy, 2), *p = &q;
    assert_int_equal(p->hi.slot, SLOTS);
    assert_int_equal(p->gained, 5);
    assert_int_equal(p->merge.with, 0);
    assert_false(p->replicas[0].initial); /* its log from the beginning is for nobody new */
    assert_int_equal(catalog_gone(t->copy), 1);
}

/* A catalog from before a merge gets one delta of the merge and of a split at the same slot. */
static void test_merge_and_split_at_once(void **state)
{
    struct test *t = *state;
    char error[16];
    struct catalog *old = catalog_copy(t->copy);
    struct buf delta = {0};
    assert_int_equal(merge(t, 1, 2, MERGE_WANT, error), 2);
    assert_int_equal(merge(t, 2, 2, MERGE_BEGIN, error), 3);
    assert_int_equal(merge(t, 3, 2, MERGE_HAPPENED, error), 4);
    assert_int_equal(split(t, 4, 2, 8192, error), 5);
    assert_int_equal(end(t, 5, 2, true, error), 6);
    catalog_encode(t->copy, old->epoch, &delta);
    assert_int_equal(catalog_merge(old, buf_view(&delta)), ST_OK);
    assert_int_equal(catalog_count(old), 3);
    assert_false(catalog_has(old, 3));
    assert_int_equal(at(old, &(struct point){.slot = 8192}), 4);
    buf_deinit(&delta);
    catalog_unref(old);
}

static void test_merge_withdrawn(void **state)
{
    struct test *t = *state;
    char error[16];
    assert_int_equal(merge(t, 1, 2, MERGE_WANT, error), 2);
    assert_int_equal(merge(t, 2, 2, MERGE_WITHDRAW, error), 3); /* nothing has begun */
    assert_int_equal(partition_of(t->copy, 3).merge.with, 0);
    assert_int_equal(merge(t, 3, 2, MERGE_WANT, error), 4);
    assert_int_equal(merge(t, 4, 2, MERGE_BEGIN, error), 5);
    assert_int_equal(merge(t, 5, 2, MERGE_NEVER, error), 0); /* nobody has withdrawn it */
    assert_int_equal(merge(t, 5, 2, MERGE_WITHDRAW, error), 6);
    assert_int_equal(partition_of(t->copy, 3).merge.withdrawn, 6);
    assert_int_equal(merge(t, 6, 2, MERGE_NEVER, error), 7);
    assert_int_equal(partition_of(t->copy, 3).epoch, 7); /* newer than the plan by which it may be closed */
    assert_int_equal(partition_of(t->copy, 3).merge.with, 0);
    assert_int_equal(merge(t, 7, 2, MERGE_WANT, error), 8);
    assert_int_equal(merge(t, 8, 2, MERGE_BEGIN, error), 9);
    assert_int_equal(merge(t, 9, 2, MERGE_WITHDRAW, error), 10);
    assert_int_equal(merge(t, 10, 2, MERGE_HAPPENED, error), 11); /* withdrawn too late */
    assert_int_equal(partition_of(t->copy, 2).gained, 9);
}

static void test_merge_refused(void **state)
{
    struct test *t = *state;
    char error[16];
    static const struct {
        uint64_t expected, id;
        enum catalog_merge_step step;
        const char *error;
    } cases[] = {
        {1, 9, MERGE_WANT, "NOTFOUND"},  {2, 2, MERGE_WANT, "STALE"},        {1, 3, MERGE_WANT, "DENIED"},
        {1, 1, MERGE_WANT, "DENIED"},    {1, 2, MERGE_BEGIN, "NOTFOUND"},    {1, 2, MERGE_WITHDRAW, "NOTFOUND"},
        {1, 2, MERGE_NEVER, "NOTFOUND"}, {1, 2, MERGE_HAPPENED, "NOTFOUND"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        assert_int_equal(merge(t, cases[i].expected, cases[i].id, cases[i].step, error), 0);
        assert_string_equal(error, cases[i].error);
    }
    assert_int_equal(split(t, 1, 3, 9000, error), 2);
    assert_int_equal(merge(t, 1, 2, MERGE_WANT, error), 0); /* the one behind it is being split */
    assert_string_equal(error, "DENIED");
    assert_int_equal(end(t, 2, 3, true, error), 3);
    assert_int_equal(merge(t, 1, 2, MERGE_WANT, error), 4);
    assert_int_equal(merge(t, 4, 3, MERGE_WANT, error), 0); /* it is to be taken over itself */
    assert_string_equal(error, "EXISTS");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test_setup_teardown(test_split, setup, teardown),
                                       cmocka_unit_test_setup_teardown(test_withdrawn, setup, teardown),
                                       cmocka_unit_test_setup_teardown(test_refused, setup, teardown),
                                       cmocka_unit_test_setup_teardown(test_merge, setup, teardown),
                                       cmocka_unit_test_setup_teardown(test_merge_and_split_at_once, setup, teardown),
                                       cmocka_unit_test_setup_teardown(test_merge_withdrawn, setup, teardown),
                                       cmocka_unit_test_setup_teardown(test_merge_refused, setup, teardown)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
