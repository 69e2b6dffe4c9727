/* txn_test.c - a partition that has prepared transactions.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/mem.h"
#include "model/kv/kv_build.h"
#include "model/op_table.h"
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

/* ---- large transactions ---- */

enum { LARGE = TXN_FLAG_BULK | TXN_FLAG_EXACT | TXN_FLAG_OWN_ROW };

static struct txn_header header_of(const struct partition *p, uint64_t attempt, uint32_t flags)
{
    return (struct txn_header){.at = p->view.lo, .owner = 2, .attempt = attempt, .flags = flags};
}

static struct bytes numbered(unsigned number, char space[16])
{
    snprintf(space, 16, "k%06u", number);
    return bytes_str(space);
}

static void prepare_keys(struct partition *p, uint64_t attempt, uint32_t flags, enum txn_item_kind kind, unsigned first,
                         unsigned step, unsigned count)
{
    char space[16];
    struct txn_header header = header_of(p, attempt, flags);
    txn_header_put(&header, &p->body);
    txn_address_put(&(struct txn_address){.table = 1, .rows = 1}, &p->body);
    for (unsigned i = 0; i < count; i++)
        txn_item_put(&(struct txn_item){kind, numbered(first + i * step, space), BYTES_LIT("value")}, &p->body);
    run_step(p, TXN_OP_PREPARE);
}

static void resolve(struct partition *p, uint64_t attempt, hlc_t commit_ts)
{
    struct txn_header header = header_of(p, attempt, TXN_FLAG_BULK);
    header.above = commit_ts;
    txn_header_put(&header, &p->body);
    run_step(p, TXN_OP_RESOLVE);
}

static bool is_blocked(struct partition *p, unsigned number)
{
    char space[16];
    kv_build_key(&p->body, numbered(number, space));
    return run(p, KV_GET, OP_READ) == ST_LOCKED;
}

static bool scan_is_blocked(struct partition *p, unsigned first, unsigned end)
{
    char space[16];
    struct txn_header header = header_of(p, 0, 0);
    txn_header_put(&header, &p->body);
    buf_put_varint(&p->body, 0);
    buf_put_varint(&p->body, 100);
    buf_put_lp(&p->body, numbered(first, space));
    buf_put_lp(&p->body, numbered(end, space));
    return run(p, TXN_OP_SCAN, OP_READ) == ST_LOCKED;
}

static struct partition *ordered(void **state)
{
    struct partition *p = *state;
    memory_view_deinit(&p->view);
    memory_view_init_by(&p->view, 1, (struct partitioner){.kind = ORDERED});
    return p;
}

static void test_a_large_transaction_blocks_only_the_keys_that_it_has_yet_to_write(void **state)
{
    struct partition *p = ordered(state);
    static const unsigned firsts[] = {1000, 3000, 2000}; /* pieces need not arrive in order */
    for (size_t i = 0; i < ARRAY_COUNT(firsts); i++) prepare_keys(p, 1, LARGE, ITEM_INSERT, firsts[i], 4, 250);
    hlc_t commit_ts = p->now;
    for (size_t resolved = 0; resolved < ARRAY_COUNT(firsts); resolved++) {
        for (unsigned key = 990; key < 4010; key++) {
            bool waits = false;
            for (size_t i = resolved; i < ARRAY_COUNT(firsts); i++) waits |= key / 1000 * 1000 == firsts[i];
            assert_int_equal(is_blocked(p, key), waits && key % 4 == 0);
            assert_int_equal(scan_is_blocked(p, key, key + 1), waits && key % 4 == 0);
        }
        assert_false(scan_is_blocked(p, 1997, 2000));
        assert_true(scan_is_blocked(p, 1997, 2001));
        resolve(p, 1, commit_ts);
    }
    assert_int_equal(p->view.counters.keys, 750);
    assert_int_equal(p->view.rows.count, 750);
}

static void test_pieces_that_overlap_keep_their_intents_and_an_abort_leaves_nothing(void **state)
{
    struct partition *p = ordered(state);
    for (unsigned i = 0; i < 100; i++) prepare_keys(p, 1, LARGE, ITEM_INSERT, 100 * i, 10, 10);
    prepare_keys(p, 1, LARGE, ITEM_INSERT, 5, 10, 100);
    for (unsigned key = 0; key < 1000; key += 5) assert_true(is_blocked(p, key));
    resolve(p, 1, 0);
    assert_false(is_blocked(p, 9990));
    resolve(p, 1, 0);
    assert_int_equal(p->view.counters.transactions, 0);
    assert_int_equal(p->view.rows.count, 0);
}

static void test_a_large_piece_finds_the_one_key_that_exists(void **state)
{
    struct partition *p = ordered(state);
    prepare_keys(p, 1, LARGE, ITEM_INSERT, 0, 2, 5000);
    resolve(p, 1, p->now);
    for (unsigned step = 2; step < 200; step *= 3) { /* dense and sparse, so by scans and by look-ups */
        char space[16];
        struct txn_answer answer;
        struct txn_header header = header_of(p, 2, LARGE);
        txn_header_put(&header, &p->body);
        txn_address_put(&(struct txn_address){.table = 1, .rows = 1}, &p->body);
        for (unsigned i = 0; i < 50; i++)
            txn_item_put(&(struct txn_item){ITEM_INSERT, numbered(i * step + (i != 40), space)}, &p->body);
        assert_int_equal(run(p, TXN_OP_PREPARE, 0), ST_OK);
        assert_true(txn_answer_get(buf_view(&p->result), &answer));
        assert_int_equal(answer.verdict, VERDICT_EXISTS);
        assert_true(bytes_equal(answer.rest, numbered(40 * step, space)));
    }
}

/* The first three records share a row, as those of cluster version 2 do. */
static void test_a_step_rewrites_only_its_own_record(void **state)
{
    enum { RECORDS = 50 };
    struct partition *p = ordered(state);
    for (unsigned i = 0; i < RECORDS; i++) {
        uint64_t before = p->view.put_bytes;
        prepare_keys(p, 1 + i, i < 3 ? 0 : TXN_FLAG_OWN_ROW, ITEM_INSERT, i, 1, 1);
        assert_true(i < 3 || p->view.put_bytes - before < 300);
    }
    bool resolved[RECORDS] = {0};
    for (unsigned i = 0; i < RECORDS; i++) {
        resolve(p, 1 + i * 7 % RECORDS, p->now);
        resolved[i * 7 % RECORDS] = true;
        for (unsigned key = 0; key < RECORDS; key++) assert_int_equal(is_blocked(p, key), !resolved[key]);
    }
    assert_int_equal(p->view.rows.count, RECORDS);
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

/* Cluster version 6 reads the same varint, and keeps its low word. */
static void test_the_second_word_of_flags_takes_no_room_while_it_is_zero(void **state)
{
    struct buf none = {0}, first = {0}, second = {0};
    struct txn_header read;
    uint64_t both = TXN_FLAG_NOWAIT | UINT64_C(1) << 63;
    txn_header_put(&(struct txn_header){.owner = 1}, &none);
    txn_header_put(&(struct txn_header){.owner = 1, .flags = TXN_FLAG_NOWAIT}, &first);
    txn_header_put(&(struct txn_header){.owner = 1, .flags = both}, &second);
    assert_int_equal(first.n, none.n);
    assert_int_equal(first.p[first.n - 1], 0x20);
    struct reader in = reader_of(buf_view(&second));
    assert_true(txn_header_get(&in, &read) && reader_done(&in));
    assert_int_equal(read.flags, both);
    buf_deinit(&none);
    buf_deinit(&first);
    buf_deinit(&second);
}

static void test_an_op_with_an_unknown_flag_is_refused_and_changes_nothing(void **state)
{
    struct partition *p = *state;
    struct txn_answer answer;
    for (uint16_t opcode = OPCODE_TXN; opcode < OPCODE_END; opcode++) {
        for (unsigned bit = 32; bit < 64 && op_row(opcode)->effect != EFFECT_UNKNOWN; bit++) {
            if (txn_flags_of(opcode) & UINT64_C(1) << bit) continue;
            txn_header_put(&(struct txn_header){.owner = 2, .attempt = 1, .flags = UINT64_C(1) << bit}, &p->body);
            txn_address_put(&(struct txn_address){.table = 1, .rows = 1}, &p->body);
            txn_item_put(&(struct txn_item){ITEM_INSERT, BYTES_LIT("a"), BYTES_LIT("new")}, &p->body);
            assert_int_equal(run(p, opcode, op_writes(opcode) ? 0 : OP_READ), ST_OK);
            assert_true(txn_answer_get(buf_view(&p->result), &answer));
            assert_int_equal(answer.verdict, VERDICT_REFUSED);
            assert_true(bytes_equal(answer.rest, BYTES_LIT("the operation has a flag that this node does not know")));
        }
    }
    assert_int_equal(get(p, "a"), ST_OK); /* no intent is in the way */
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_read_of_several_keys_waits_for_a_transaction_prepared_after_it_came),
        TEST(test_a_flush_waits_for_keys_that_are_yet_to_be_created),
        TEST(test_an_import_replaces_a_key_only_if_it_has_expired),
        TEST(test_a_large_transaction_blocks_only_the_keys_that_it_has_yet_to_write),
        TEST(test_pieces_that_overlap_keep_their_intents_and_an_abort_leaves_nothing),
        TEST(test_a_large_piece_finds_the_one_key_that_exists),
        TEST(test_a_step_rewrites_only_its_own_record),
        TEST(test_the_second_word_of_flags_takes_no_room_while_it_is_zero),
        TEST(test_an_op_with_an_unknown_flag_is_refused_and_changes_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
