/* catalog_version_test.c - the op that raises the cluster version, and the encodings that depend on it.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "model/catalog/catalog_version.h"
#include "model/result.h"
#include "model/view/memory_view.h"

struct meta {
    struct memory_view rows;
    struct buf body, result;
    struct lineage starts[3]; /* by node id */
    hlc_t ts;
};

/* Applies the op in meta->body. Returns its integer result, or -1 for an error. */
static int64_t apply(struct meta *meta, uint16_t opcode)
{
    struct op op = {.semantics = OP_SEMANTICS, .opcode = opcode, .body = buf_view(&meta->body)};
    struct result result;
    buf_clear(&meta->result);
    assert_int_equal(memory_view_run(&meta->rows, &op, ++meta->ts, &meta->result), ST_OK);
    buf_clear(&meta->body);
    struct reader reader = reader_of(buf_view(&meta->result));
    assert_true(result_next(&reader, &result));
    return result.tag == 'i' ? result.number : -1;
}

static void start_node(struct meta *meta, uint8_t id)
{
    const uint8_t uuid[16] = {id};
    const struct catalog_site site = {.capacity = 1};
    lineage_grow(&meta->starts[id], 100 + meta->ts);
    if (meta->ts == 0) catalog_op_init(&meta->body, uuid, uuid, "n1:1", 1, &meta->starts[id], &site, 1, 1, 0);
    else catalog_op_join(&meta->body, uuid, id == 1 ? "n1:1" : "n2:1", 1, &meta->starts[id], &site);
    assert_int_equal(apply(meta, meta->ts == 0 ? CATALOG_INIT : CATALOG_JOIN), id);
}

static void announce(struct meta *meta, uint8_t id)
{
    catalog_op_announce_version(&meta->body, id, lineage_now(&meta->starts[id]), CLUSTER_VERSION_2);
    assert_true(apply(meta, CATALOG_SETTING) > 0);
}

static int64_t raise_version(struct meta *meta, uint32_t version)
{
    catalog_op_raise_version(&meta->body, version);
    return apply(meta, CATALOG_RAISE_VERSION);
}

static void remove_node(struct meta *meta, uint8_t id)
{
    catalog_op_node_state(&meta->body, UINT64_MAX, id, NODE_REMOVED);
    assert_true(apply(meta, CATALOG_NODE_STATE) > 0);
}

/* Two nodes at cluster version 1; the first holds all replicas. */
static int set_up(void **state)
{
    static struct meta meta;
    meta = (struct meta){0};
    memory_view_init(&meta.rows, TABLE_CATALOG, 0, SLOTS);
    start_node(&meta, 1);
    start_node(&meta, 2);
    *state = &meta;
    return 0;
}

static int tear_down(void **state)
{
    struct meta *meta = *state;
    memory_view_deinit(&meta->rows);
    buf_deinit(&meta->body);
    buf_deinit(&meta->result);
    return 0;
}

static void test_the_op_checks_the_latest_start_of_every_node(void **state)
{
    struct meta *meta = *state;
    announce(meta, 1);
    assert_int_equal(raise_version(meta, CLUSTER_VERSION_2), -1);
    announce(meta, 2);
    start_node(meta, 2); /* between the proposal and its entry, possibly with an older binary */
    assert_int_equal(raise_version(meta, CLUSTER_VERSION_2), -1);
    announce(meta, 2);
    assert_int_equal(raise_version(meta, CLUSTER_VERSION_2 + 1), -1);
    assert_int_equal(raise_version(meta, CLUSTER_VERSION_2), CLUSTER_VERSION_2);
    assert_int_equal(raise_version(meta, CLUSTER_VERSION_1), CLUSTER_VERSION_2);
}

static void test_a_removed_node_without_replicas_does_not_count(void **state)
{
    announce(*state, 1);
    remove_node(*state, 2);
    assert_int_equal(raise_version(*state, CLUSTER_VERSION_2), CLUSTER_VERSION_2);
}

static void test_a_removed_node_with_replicas_counts(void **state)
{
    announce(*state, 2);
    remove_node(*state, 1);
    assert_int_equal(raise_version(*state, CLUSTER_VERSION_2), -1);
}

static void test_extra_table_options_are_encoded_only_when_set(void **state)
{
    struct table_definition plain, decoded;
    struct buf without = {0}, with = {0};
    definition_init(&plain);
    assert_int_equal(definition_name(&plain, BYTES_LIT("t"), NULL), ST_OK);
    struct table_definition extended = plain;
    extended.extra[TABLE_EXTRA_COUNT - 1] = 1;
    definition_encode(&plain, &without);
    definition_encode(&extended, &with);
    assert_int_equal(without.n, 63); /* as in the first release */

    struct reader reader = reader_of(buf_view(&with));
    assert_true(definition_decode(&reader, &decoded) && reader_done(&reader));
    assert_memory_equal(decoded.extra, extended.extra, sizeof decoded.extra);
    with.p[with.n - 2] = TABLE_EXTRA_COUNT; /* an option of a later binary */
    reader = reader_of(buf_view(&with));
    assert_false(definition_decode(&reader, &decoded));
    buf_deinit(&without);
    buf_deinit(&with);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_the_op_checks_the_latest_start_of_every_node, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_removed_node_without_replicas_does_not_count, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_removed_node_with_replicas_counts, set_up, tear_down),
        cmocka_unit_test(test_extra_table_options_are_encoded_only_when_set)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
