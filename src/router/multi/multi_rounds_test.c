/* multi_rounds_test.c - what is done for multi tables now and then: comparing replicas (multi_compare.h) and forgetting deletions
 * (multi_forget.h).
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "env/fake_env_test_util.h"
#include "router/gate/fake_gate_test_util.h"
#include "router/multi/multi_compare.h"
#include "router/multi/multi_forget.h"
#include "router/multi/multi_hints.h"
#include "router/multi/multi_page.h"

enum { REPLICAS = 3 };
#define ROUND_NS (10 * NS_PER_S)

struct bed {
    struct fake_env env;
    struct gate gate;
    uint32_t table;
};

static void change_catalog(struct gate *g, uint16_t opcode, struct buf *body)
{
    const struct op op = {.semantics = OP_SEMANTICS, .opcode = opcode, .body = buf_view(body)};
    buf_clear(&g->result);
    assert_int_equal(memory_view_run(&g->meta, &op, g->ts += 1024, &g->result), ST_OK);
    fake_catalog(g);
    buf_deinit(body);
}

static void begin(struct bed *b)
{
    struct table_definition d;
    struct buf body = {0};
    uint32_t given = 0;
    fake_env_init(&b->env);
    fake_gate_init(&b->gate, &b->env.loop, 1);
    for (unsigned id = 2; id <= REPLICAS; id++) {
        struct lineage lineage = {0};
        lineage_grow(&lineage, id);
        catalog_op_join(&body, (const uint8_t[16]){(uint8_t)id}, id == 2 ? "10.0.0.2:1" : "10.0.0.3:1", 1, &lineage,
                        &(struct catalog_site){.capacity = 1});
        change_catalog(&b->gate, CATALOG_JOIN, &body);
    }
    definition_init(&d);
    assert_int_equal(definition_name(&d, BYTES_LIT("m"), NULL), ST_OK);
    assert_int_equal(definition_set(&d, BYTES_LIT("replication"), BYTES_LIT("multi"), &given, NULL), ST_OK);
    assert_int_equal(definition_set(&d, BYTES_LIT("replicas"), BYTES_LIT("3"), &given, NULL), ST_OK);
    assert_int_equal(definition_check(&d, NULL), ST_OK);
    catalog_op_table_create(&body, &d, NULL, 0);
    change_catalog(&b->gate, CATALOG_TABLE_CREATE, &body);
    const struct catalog_table *t = gate_table_named(&b->gate, PROJECT_DEFAULT, BYTES_LIT("m"));
    assert_non_null(t);
    b->table = t->id;
}

static void rounds(struct bed *b, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        fake_sleep(&b->env, ROUND_NS);
        fake_gate_answer_all(&b->gate);
    }
}

/* A replica that was lost and has what the others have is said to count, each time that it was lost. */
static void test_lost_twice(void **state)
{
    struct bed b;
    begin(&b);
    struct multi *m = multi_new(&b.gate);
    struct multi_compare *c = multi_compare_new(&b.gate, m, ROUND_NS);
    b.gate.joins = true;
    for (int i = 0; i < 3; i++) {
        const struct catalog_partition lost = {
            .id = gate_partition_of(&b.gate, b.table, &(struct point){0})->partition_id,
            .recovered.epoch = gate_epoch(&b.gate)};
        assert_true(catalog_joins(b.gate.catalog, &lost));
        rounds(&b, 8);
        assert_false(catalog_joins(b.gate.catalog, &lost));
    }
    multi_compare_stop(c);
    multi_stop(m);
    fake_gate_answer_all(&b.gate);
    multi_compare_free(c);
    multi_free(m);
    fake_gate_deinit(&b.gate);
}

/* Seconds until all replicas are asked again. */
static unsigned rests(struct bed *b)
{
    unsigned seconds = 0;
    for (; b->gate.waiting_count == 0 && seconds < 1000; seconds++) fake_sleep(&b->env, NS_PER_S);
    assert_int_equal(b->gate.waiting_count, REPLICAS);
    return seconds;
}

/* Looking for deleted keys goes through all that there are: the longer that takes, the longer it rests. */
static void test_rests(void **state)
{
    struct bed b;
    begin(&b);
    struct multi_forget *f = multi_forget_new(&b.gate, ROUND_NS);
    (void)rests(&b);
    fake_gate_answer_all(&b.gate);
    assert_in_range(rests(&b), 10, 20);
    fake_sleep(&b.env, 2 * NS_PER_S); /* until they answer */
    fake_gate_answer_all(&b.gate);
    assert_in_range(rests(&b), 40, 50);
    multi_forget_stop(f);
    fake_gate_answer_all(&b.gate);
    multi_forget_free(f);
    fake_gate_deinit(&b.gate);
}

/* ---- a replica that misses something ---- */

/* Answers all requests; those with this opcode do not reach the last replica. */
static void answer_but(struct bed *b, uint16_t opcode)
{
    while (b->gate.waiting_count != 0) {
        const struct request *r = CONTAINER_OF(list_first(&b->gate.waiting), struct request, link);
        bool lost = r->opcode == opcode && r->at.slot == (REPLICAS - 1) * SLOTS / REPLICAS;
        fake_gate_answer(&b->gate, 0, lost ? ST_UNAVAILABLE : ST_OK, !lost);
    }
}

/* Writes or deletes two keys, through a coordinator that then ends with its hints. */
static void write_two(struct bed *b, bool deletes, uint16_t lost)
{
    const struct crdt_change change = {.kind = CRDT_VALUE, .removes = deletes};
    struct multi *m = multi_new(&b->gate);
    for (const char *key = "ab"; *key != 0; key++)
        multi_write(m, b->table, bytes_of(key, 1), &(struct kv_merge_write){.changes = &change, .count = 1},
                    &(struct quorum){QUORUM_MAJORITY, 0}, 0, NULL, NULL);
    answer_but(b, lost);
    multi_free(m);
}

/* The keys that a replica has. */
static uint64_t count(struct bed *b, unsigned replica, enum kv_page_of which)
{
    const struct multi_set set = multi_set_nth(&b->gate, gate_table(&b->gate, b->table), 0);
    struct request r = multi_set_request(&set, replica, REQUEST_READ, KV_MERGE_PAGE, NULL);
    struct page page;
    kv_build_merge_page(&r.body, 0, PAGE_END, which, 100);
    buf_clear(&b->gate.result);
    assert_true(gate_read_now(&b->gate, &r, &b->gate.result));
    assert_true(page_open(&page, buf_view(&b->gate.result)));
    buf_deinit(&r.body);
    return page.rows_left + (page.row.at != PAGE_END);
}

/* Deleted keys remain on one replica in two ways: it misses the deletion, or it misses the purge. One round of anti-entropy mends
 * either, though its coordinator knows no fence and no hint comes due. */
static void test_deleted_keys_go(void **state)
{
    const uint64_t round_ns = HINTS_AGAIN_NS / 10;
    struct bed b;
    begin(&b);
    write_two(&b, false, 0);
    write_two(&b, true, KV_MERGE);
    struct multi *m = multi_new(&b.gate);
    struct multi_compare *c = multi_compare_new(&b.gate, m, round_ns);
    assert_int_equal(count(&b, 2, KV_PAGE_SHOWN), 2);
    fake_sleep(&b.env, round_ns);
    fake_gate_answer_all(&b.gate);
    assert_int_equal(count(&b, 2, KV_PAGE_SHOWN), 0);

    struct multi_forget *f = multi_forget_new(&b.gate, round_ns / 2);
    fake_sleep(&b.env, round_ns / 2);
    answer_but(&b, KV_MERGE_FORGET);
    assert_int_equal(count(&b, 0, KV_PAGE_ALL), 0);
    assert_int_equal(count(&b, 2, KV_PAGE_DELETED), 2);
    for (int i = 0; i < 2; i++) { /* the tombstones go back to the others; all purge them */
        fake_sleep(&b.env, round_ns / 2);
        fake_gate_answer_all(&b.gate);
    }
    for (unsigned i = 0; i < REPLICAS; i++) assert_int_equal(count(&b, i, KV_PAGE_ALL), 0);
    multi_forget_free(f);
    multi_compare_free(c);
    multi_free(m);
    fake_gate_deinit(&b.gate);
}

static void test_read_repairs_past_a_fence(void **state)
{
    struct bed b;
    begin(&b);
    write_two(&b, false, KV_MERGE);
    struct multi *m = multi_new(&b.gate);
    multi_read(m, b.table, BYTES_LIT("a"), &(struct quorum){QUORUM_MAJORITY, 0}, NULL, NULL);
    fake_gate_answer_all(&b.gate);
    assert_int_equal(count(&b, 2, KV_PAGE_SHOWN), 1);
    multi_free(m);
    fake_gate_deinit(&b.gate);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_lost_twice), cmocka_unit_test(test_rests),
                                       cmocka_unit_test(test_deleted_keys_go),
                                       cmocka_unit_test(test_read_repairs_past_a_fence)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
