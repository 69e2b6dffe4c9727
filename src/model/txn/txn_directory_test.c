/* txn_directory_test.c - what the ops of a commit cost beside other records, and what those records block.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "model/txn/txn_directory.h"
#include "model/txn/txn_follow.h"
#include "model/txn/txn_test_util.h"

#define INDEXED TXN_FLAG_INDEXED

static struct bytes numbered(unsigned number, char space[16])
{
    snprintf(space, 16, "k%07u", number);
    return bytes_str(space);
}

static void begin(struct txn_bench *b, uint64_t attempt, uint64_t flags, hlc_t above)
{
    struct txn_header header = {b->view.lo,          .owner = 2,     .attempt = attempt,
                                .priority = attempt, .above = above, .flags = flags};
    txn_header_put(&header, &b->body);
}

static void begin_prepare(struct txn_bench *b, uint64_t attempt, uint64_t flags)
{
    begin(b, attempt, flags | TXN_FLAG_NO_FEED, 0);
    txn_address_put(&(struct txn_address){.table = 1, .rows = 1}, &b->body);
}

static void put_inserts(struct txn_bench *b, unsigned first, unsigned step, unsigned count)
{
    char space[16];
    for (unsigned i = 0; i < count; i++)
        txn_item_put(&(struct txn_item){ITEM_INSERT, numbered(first + i * step, space), BYTES_LIT("value")}, &b->body);
}

static void put_lent_lock(struct txn_bench *b, unsigned key, enum lock_mode mode)
{
    char space[16];
    uint8_t held[TXN_HELD_BYTES_MAX];
    txn_item_put(&(struct txn_item){ITEM_LOCKED_KEY, numbered(key, space), txn_held_put(mode, 1, held), 77}, &b->body);
}

static void succeed(struct txn_bench *b, uint16_t opcode)
{
    assert_int_equal(txn_bench_end(b, opcode, 0).verdict, VERDICT_OK);
}

static void prepare(struct txn_bench *b, uint64_t attempt, uint64_t flags, unsigned first, unsigned step,
                    unsigned count)
{
    begin_prepare(b, attempt, flags);
    put_inserts(b, first, step, count);
    succeed(b, TXN_OP_PREPARE);
}

static void resolve(struct txn_bench *b, uint64_t attempt, hlc_t commit_ts)
{
    begin(b, attempt, 0, commit_ts);
    succeed(b, TXN_OP_RESOLVE);
}

/* Commits one key as the decider of two partitions. */
static void decide(struct txn_bench *b, uint64_t attempt, unsigned key)
{
    struct buf other = {0};
    begin(b, attempt, INDEXED | TXN_FLAG_NO_FEED, 0);
    txn_address_put(&(struct txn_address){.table = 2, .rows = 2}, &other);
    buf_put(&b->body, "\0\0", 2); /* no record, no deadline */
    buf_put_lp(&b->body, buf_view(&other));
    put_inserts(b, key, 1, 1);
    succeed(b, TXN_OP_COMMIT);
    buf_deinit(&other);
}

static bool read_waits(struct txn_bench *b, uint16_t opcode)
{
    struct op op = {.semantics = OP_SEMANTICS, .opcode = opcode, .flags = OP_READ, .body = buf_view(&b->body)};
    buf_clear(&b->result);
    enum status st = memory_view_run(&b->view, &op, b->now, &b->result);
    buf_clear(&b->body);
    assert_true(st == ST_OK || st == ST_LOCKED);
    return st == ST_LOCKED;
}

static bool key_waits(struct txn_bench *b, unsigned key, hlc_t snapshot)
{
    char space[16];
    begin(b, 0, 0, 0);
    buf_put_varint(&b->body, snapshot);
    buf_put_lp(&b->body, numbered(key, space));
    return read_waits(b, TXN_OP_READ);
}

static bool lock_waits(struct txn_bench *b, unsigned key, enum lock_mode mode)
{
    char space[16];
    begin(b, 0, TXN_FLAG_CONFIRMS, 0);
    txn_waiter_put(&(struct txn_waiter){0}, &b->body);
    buf_put_varint(&b->body, mode);
    buf_put_varint(&b->body, 0);
    buf_put_lp(&b->body, numbered(key, space));
    return read_waits(b, TXN_OP_LOCK);
}

static bool scan_waits(struct txn_bench *b, unsigned first, unsigned end, hlc_t snapshot)
{
    char space[16];
    begin(b, 0, 0, 0);
    buf_put_varint(&b->body, snapshot);
    buf_put_varint(&b->body, 100);
    buf_put_lp(&b->body, numbered(first, space));
    buf_put_lp(&b->body, numbered(end, space));
    return read_waits(b, TXN_OP_SCAN);
}

enum step { PREPARE, LOCK, READ, SCAN, RESOLVE, COMMIT, STEPS };
struct cost {
    uint64_t rows, bytes;
};

static struct cost take_cost(struct txn_bench *b)
{
    struct cost cost = {b->view.gets + b->view.scans, b->view.got_bytes};
    b->view.gets = b->view.scans = b->view.got_bytes = 0;
    return cost;
}

/* The most that each op reads, over attempts and keys that land in all buckets and leaves. */
static void measure(unsigned others, struct cost most[STEPS])
{
    struct txn_bench b;
    txn_bench_init(&b);
    for (unsigned i = 0; i < others; i++) prepare(&b, 1 + i, INDEXED, i * 10, 5000, 4);
    for (unsigned i = 0; i < 400; i++) {
        struct cost costs[STEPS];
        unsigned key = 1 + i * 50;
        take_cost(&b);
        prepare(&b, 1000 + i, INDEXED, key, 1, 1);
        costs[PREPARE] = take_cost(&b);
        assert_false(lock_waits(&b, key + 1, LOCK_UPDATE));
        costs[LOCK] = take_cost(&b);
        assert_false(key_waits(&b, key + 1, 0));
        costs[READ] = take_cost(&b);
        assert_false(scan_waits(&b, key + 1, key + 2, 0));
        costs[SCAN] = take_cost(&b);
        resolve(&b, 1000 + i, b.now);
        costs[RESOLVE] = take_cost(&b);
        decide(&b, 2000 + i, key + 3);
        costs[COMMIT] = take_cost(&b);
        begin(&b, 2000 + i, 0, 0);
        succeed(&b, TXN_OP_FORGET);
        for (enum step s = 0; s < STEPS; s++)
            most[s] = (struct cost){MAX(most[s].rows, costs[s].rows), MAX(most[s].bytes, costs[s].bytes)};
    }
    assert_int_equal(b.view.counters.transactions, others);
    txn_bench_deinit(&b);
}

/* A leaf and a bucket are fuller beside many records, but a leaf is split at 4 KiB. The 500 records take 100 KiB. */
static void test_an_op_reads_as_many_rows_beside_500_records_as_beside_one(void **state)
{
    struct cost one[STEPS] = {{0}}, many[STEPS] = {{0}};
    measure(1, one);
    measure(500, many);
    for (enum step s = 0; s < STEPS; s++) {
        assert_int_equal(many[s].rows, one[s].rows);
        assert_in_range(many[s].bytes, 1, one[s].bytes + (s == PREPARE ? 11 << 10 : 6 << 10));
    }
}

static void test_a_piece_of_many_members_blocks_only_its_own_keys(void **state)
{
    enum { RECORDS = 6, KEYS = 1000, STEP = 2 * RECORDS + 2 };
    struct txn_bench b;
    txn_bench_init(&b);
    memory_view_inject(&b.view, 500, 1); /* so ops are undone half way, and run again */
    for (unsigned r = 0; r < RECORDS; r++) {
        begin_prepare(&b, 1 + r, INDEXED);
        put_inserts(&b, 2 * r, STEP, KEYS);
        for (unsigned i = 100; i != 0; i--) put_lent_lock(&b, i * STEP - 1, LOCK_KEY_SHARE); /* all have these */
        succeed(&b, TXN_OP_PREPARE);
    }
    for (unsigned resolved = 0; resolved <= RECORDS; resolved++) {
        for (unsigned key = 0; key < KEYS * STEP; key += 3) {
            bool is_written = key % 2 == 0 && key % STEP / 2 >= resolved && key % STEP / 2 < RECORDS;
            bool is_locked = key % STEP == STEP - 1 && key < 100 * STEP && resolved < RECORDS;
            assert_int_equal(key_waits(&b, key, 0), is_written);
            assert_int_equal(scan_waits(&b, key, key + 1, 0), is_written);
            assert_int_equal(lock_waits(&b, key, LOCK_EXCLUSIVE), is_written || is_locked);
        }
        resolve(&b, 1 + resolved, 0);
    }
    assert_int_equal(b.view.rows.count, 0);
    txn_bench_deinit(&b);
}

/* The bytes that a piece of scattered keys reads and writes, from its PREPARE to its RESOLVE, beside 18 others of its size. */
static uint64_t bytes_of_a_piece(unsigned keys)
{
    struct txn_bench b;
    txn_bench_init(&b);
    for (unsigned i = 0; i < 18; i++) prepare(&b, 1 + i, INDEXED, i, 20, keys);
    uint64_t before = b.view.got_bytes + b.view.put_bytes;
    prepare(&b, 99, INDEXED, 19, 20, keys);
    resolve(&b, 99, b.now);
    uint64_t bytes = b.view.got_bytes + b.view.put_bytes - before;
    txn_bench_deinit(&b);
    return bytes;
}

static void test_a_piece_costs_in_proportion_to_its_keys(void **state)
{
    assert_in_range(bytes_of_a_piece(1000), 1, 21 * bytes_of_a_piece(50));
}

static void test_a_snapshot_waits_only_for_what_was_prepared_by_then(void **state)
{
    struct txn_bench b;
    txn_bench_init(&b);
    prepare(&b, 1, INDEXED, 10, 1, 1);
    hlc_t snapshot = b.now;
    prepare(&b, 2, INDEXED, 20, 1, 1);
    assert_true(key_waits(&b, 10, snapshot) && scan_waits(&b, 0, 15, snapshot));
    assert_false(key_waits(&b, 20, snapshot) || scan_waits(&b, 15, 30, snapshot));
    assert_true(key_waits(&b, 20, b.now) && scan_waits(&b, 15, 30, b.now));
    txn_bench_deinit(&b);
}

/* Whether a read of the index entry brings its row along. */
static bool follows_entry(struct txn_bench *b, struct bytes entry)
{
    begin(b, 0, TXN_FLAG_FOLLOWS, 0);
    txn_follow_put(&(struct txn_follow){.prefix = BYTES_LIT("k")}, &b->body);
    buf_put_varint(&b->body, b->now);
    buf_put_lp(&b->body, entry);
    hlc_t snapshot = b->now;
    struct txn_answer answer = txn_bench_end(b, TXN_OP_READ, OP_READ);
    assert_int_equal(answer.verdict, VERDICT_OK);
    assert_int_equal(answer.number, snapshot);
    return get_u32(answer.rest.p + answer.rest.n - 4) != 0;
}

static void test_an_index_entry_brings_its_row_unless_that_has_an_intent(void **state)
{
    struct txn_bench b;
    char space[16];
    txn_bench_init(&b);
    txn_bench_commit(&b, &(struct txn_item){ITEM_PUT, BYTES_LIT("entry"), BYTES_LIT("0000001")});
    txn_bench_commit(&b, &(struct txn_item){ITEM_PUT, numbered(1, space), BYTES_LIT("old")});
    prepare(&b, 1, INDEXED, 0, 2, 2);
    assert_true(follows_entry(&b, BYTES_LIT("entry")));
    begin_prepare(&b, 2, INDEXED);
    txn_item_put(&(struct txn_item){ITEM_PUT, numbered(1, space), BYTES_LIT("new")}, &b.body);
    succeed(&b, TXN_OP_PREPARE);
    assert_false(follows_entry(&b, BYTES_LIT("entry")));
    txn_bench_deinit(&b);
}

static void test_a_piece_that_finds_the_tree_full_widens_its_intents(void **state)
{
    struct txn_bench b;
    txn_bench_init(&b);
    prepare(&b, 1, INDEXED | TXN_FLAG_FEW_INTENTS, 0, 2, 5);
    prepare(&b, 1, INDEXED | TXN_FLAG_FEW_INTENTS, 100, 2, 50);
    for (unsigned key = 0; key < 200; key++)
        assert_int_equal(key_waits(&b, key, 0), key < 100 ? key < 10 && key % 2 == 0 : key < 199);
    resolve(&b, 1, 0);
    assert_int_equal(b.view.rows.count, 0);
    txn_bench_deinit(&b);
}

static void test_records_of_both_cluster_versions_lie_side_by_side(void **state)
{
    struct txn_bench b;
    txn_bench_init(&b);
    for (unsigned i = 0; i < 20; i++) prepare(&b, 1 + i, i % 2 == 0 ? INDEXED : TXN_FLAG_OWN_ROW, i, 1, 1);
    for (unsigned i = 0; i < 20; i++) prepare(&b, 1 + i, i % 4 < 2 ? INDEXED : TXN_FLAG_OWN_ROW, 100 + i, 1, 1);
    assert_int_equal(b.view.counters.transactions, 20);
    for (unsigned i = 0; i < 20; i++) {
        begin_prepare(&b, 99, INDEXED);
        put_inserts(&b, i % 3 == 0 ? i : 100 + i, 1, 1);
        struct txn_answer answer = txn_bench_end(&b, TXN_OP_PREPARE, 0);
        assert_int_equal(answer.verdict, VERDICT_BLOCKED);
        assert_int_equal(answer.number, 1 + i);
        for (int piece = 0; piece < 2; piece++) resolve(&b, 1 + i, b.now);
        assert_false(key_waits(&b, i, 0) || key_waits(&b, 100 + i, 0));
    }
    assert_int_equal(b.view.counters.keys, 40);
    assert_int_equal(b.view.counters.transactions, 0);
    txn_bench_deinit(&b);
}

static void test_a_refused_op_still_drops_the_decisions_that_it_carries(void **state)
{
    struct txn_bench b;
    struct buf attempts = {0};
    txn_bench_init(&b);
    for (unsigned i = 1; i <= 3; i++) decide(&b, i, i);
    prepare(&b, 4, INDEXED, 4, 1, 1);
    for (uint64_t i = 2; i <= 5; i++) buf_put_u64(&attempts, i); /* 4 is undecided, and 5 unknown */
    txn_header_put(&(struct txn_header){b.view.lo, .owner = 2, .attempt = 9, .flags = INDEXED | TXN_FLAG_FORGETS,
                                        .forgets = buf_view(&attempts)},
                   &b.body);
    txn_address_put(&(struct txn_address){.table = 1, .rows = 1}, &b.body);
    put_inserts(&b, 1, 1, 1);
    assert_int_equal(txn_bench_end(&b, TXN_OP_PREPARE, 0).verdict, VERDICT_EXISTS);
    assert_int_equal(b.view.counters.transactions, 2);
    assert_true(key_waits(&b, 4, 0));
    buf_deinit(&attempts);
    txn_bench_deinit(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_op_reads_as_many_rows_beside_500_records_as_beside_one),
        cmocka_unit_test(test_a_piece_of_many_members_blocks_only_its_own_keys),
        cmocka_unit_test(test_a_piece_costs_in_proportion_to_its_keys),
        cmocka_unit_test(test_a_snapshot_waits_only_for_what_was_prepared_by_then),
        cmocka_unit_test(test_an_index_entry_brings_its_row_unless_that_has_an_intent),
        cmocka_unit_test(test_a_piece_that_finds_the_tree_full_widens_its_intents),
        cmocka_unit_test(test_records_of_both_cluster_versions_lie_side_by_side),
        cmocka_unit_test(test_a_refused_op_still_drops_the_decisions_that_it_carries),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
