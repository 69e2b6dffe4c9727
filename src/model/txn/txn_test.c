/* txn_test.c - key-value ops in a partition that has a prepared transaction.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/mem.h"
#include "model/kv/kv_build.h"
#include "model/result.h"
#include "model/txn/txn.h"
#include "model/txn/txn_transfer.h"
#include "model/view/memory_view.h"

struct partition {
    struct memory_view view;
    hlc_t now;
    struct buf body, result;
};

/* Runs an op with p->body, and clears that. */
static enum status run(struct partition *p, uint16_t opcode, uint8_t flags)
{
    struct op op = {.semantics = OP_SEMANTICS, .opcode = opcode, .flags = flags, .body = buf_view(&p->body)};
    buf_clear(&p->result);
    p->now += hlc_from_ms(1);
    enum status st = memory_view_run(&p->view, &op, p->now, &p->result);
    buf_clear(&p->body);
    return st;
}

static void run_step(struct partition *p, uint16_t opcode)
{
    struct txn_answer answer;
    assert_int_equal(run(p, opcode, 0), ST_OK);
    assert_true(txn_answer_get(buf_view(&p->result), &answer));
    assert_int_equal(answer.verdict, VERDICT_OK);
}

/* The key does not exist yet. */
static void prepare_insert(struct partition *p, const char *key)
{
    txn_header_put(&(struct txn_header){.owner = 2, .attempt = 1}, &p->body);
    txn_address_put(&(struct txn_address){.table = 1, .rows = 1}, &p->body);
    txn_item_put(&(struct txn_item){ITEM_INSERT, bytes_str(key), BYTES_LIT("new")}, &p->body);
    run_step(p, TXN_OP_PREPARE);
}

static void resolve_as_committed(struct partition *p)
{
    txn_header_put(&(struct txn_header){.owner = 2, .attempt = 1, .above = p->now}, &p->body);
    run_step(p, TXN_OP_RESOLVE);
}

static enum status get(struct partition *p, const char *key)
{
    kv_build_key(&p->body, bytes_str(key));
    return run(p, KV_GET, OP_READ);
}

static enum status get_both(struct partition *p, const char *first, const char *second)
{
    kv_build_keys(&p->body, (struct bytes[]){bytes_str(first), bytes_str(second)}, 2);
    return run(p, KV_MGET, OP_READ);
}

static enum status flush(struct partition *p)
{
    kv_build_flush(&p->body, 0, 100, (struct bytes){0});
    return run(p, KV_FLUSH, 0);
}

/* The other key may have been written after the transaction was acknowledged. */
static void test_a_read_of_several_keys_waits_for_a_transaction_prepared_after_it_came(void **state)
{
    struct partition *p = *state;
    p->view.base.intents_up_to = p->now;
    prepare_insert(p, "a");
    assert_int_equal(get(p, "a"), ST_OK);
    assert_int_equal(get_both(p, "b", "a"), ST_LOCKED);
    assert_int_equal(get_both(p, "b", "c"), ST_OK);
    p->view.base.intents_up_to = p->now;
    assert_int_equal(get(p, "a"), ST_LOCKED);
    resolve_as_committed(p);
    assert_int_equal(get_both(p, "b", "a"), ST_OK);
}

static void test_a_flush_waits_for_keys_that_are_yet_to_be_created(void **state)
{
    struct partition *p = *state;
    prepare_insert(p, "a");
    assert_int_equal(flush(p), ST_LOCKED);
    resolve_as_committed(p);
    assert_int_equal(p->view.counters.keys, 1);
    assert_int_equal(flush(p), ST_OK);
    assert_int_equal(p->view.counters.keys, 0);
}

static void import_string(struct partition *p, const char *key, const char *value)
{
    txn_header_put(&(struct txn_header){.owner = 1}, &p->body);
    buf_put_varint(&p->body, 1); /* the salt */
    buf_put_u8(&p->body, IMPORT_KEYS);
    key_record_put_string(bytes_str(key), bytes_str(value), &p->body);
    run_step(p, TXN_OP_IMPORT);
}

static void assert_value(struct partition *p, const char *key, const char *expected)
{
    struct result result;
    assert_int_equal(get(p, key), ST_OK);
    struct reader in = reader_of(buf_view(&p->result));
    assert_true(result_next(&in, &result));
    assert_true(bytes_equal(result.bytes, bytes_str(expected)));
}

/* A table whose keys have all expired counts as empty, although they are removed only later. */
static void test_an_import_replaces_a_key_only_if_it_has_expired(void **state)
{
    struct partition *p = *state;
    kv_build_set(&p->body, BYTES_LIT("a"), 0, (struct kv_when){KV_WHEN_RELATIVE, 1000}, BYTES_LIT("first"));
    assert_int_equal(run(p, KV_SET, 0), ST_OK);
    import_string(p, "a", "second");
    assert_value(p, "a", "first");
    p->now += hlc_from_ms(1000);
    import_string(p, "a", "third");
    assert_value(p, "a", "third");
    assert_int_equal(p->view.counters.keys, 1);
}

static int set_up(void **state)
{
    struct partition *p = *state = mem_zalloc(sizeof *p);
    memory_view_init(&p->view, 1, 0, SLOTS);
    p->now = hlc_from_ms(1000000);
    return 0;
}

static int tear_down(void **state)
{
    struct partition *p = *state;
    memory_view_deinit(&p->view);
    buf_deinit(&p->body);
    buf_deinit(&p->result);
    mem_free(p);
    return 0;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_read_of_several_keys_waits_for_a_transaction_prepared_after_it_came),
        TEST(test_a_flush_waits_for_keys_that_are_yet_to_be_created),
        TEST(test_an_import_replaces_a_key_only_if_it_has_expired),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
