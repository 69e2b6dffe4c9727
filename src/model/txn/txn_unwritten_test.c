/* txn_unwritten_test.c - reads beside a large commit give the answers that they would give once it is written, and never wait for it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Two partitions get the same random commit. One writes it at once, and the other piece by piece. After each step, both are asked the same
 * questions. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/mutation.h"
#include "base/patch.h"
#include "model/kv/kv_build.h"
#include "model/result.h"
#include "model/txn/txn.h"
#include "model/txn/txn_read_at.h"
#include "model/txn/txn_test_util.h"
#include "model/txn/txn_written.h"

enum { KEYS = 120, LONG_BYTES = 70000, SEEDS = 6 };

static const uint64_t LARGE = TXN_FLAG_BULK | TXN_FLAG_EXACT | TXN_FLAG_INDEXED;

static struct {
    struct txn_bench written, pending;
    struct rng rng;
    bool is_ordered;
    uint64_t flags; /* of each PREPARE */
    hlc_t commit_ts;
    unsigned differences;
} twins;

static struct bytes key_of(unsigned number, char space[16])
{
    snprintf(space, 16, "k%06u", number);
    return bytes_str(space);
}

static struct bytes value_of(unsigned number, char tag)
{
    static char value[LONG_BYTES];
    snprintf(value, 16, "%c%06u", tag, number);
    return bytes_of(value, number % 23 == 5 ? sizeof value : 40);
}

static void begin_op(struct txn_bench *b, uint64_t flags, hlc_t above)
{
    bool is_step = (flags & (TXN_FLAG_BULK | TXN_FLAG_OUTCOME_ONLY)) != 0;
    txn_header_put(
        &(struct txn_header){.at = b->view.lo, .owner = 2, .attempt = is_step, .above = above, .flags = flags},
        &b->body);
}

static void prepare(struct txn_bench *b, uint64_t flags, struct bytes items)
{
    begin_op(b, LARGE | flags, 0);
    txn_address_put(&(struct txn_address){.table = 1, .rows = 1}, &b->body);
    buf_put_bytes(&b->body, items);
    assert_int_equal(txn_bench_end(b, TXN_OP_PREPARE, 0).verdict, VERDICT_OK);
}

/* Returns how many pieces are left. */
static uint64_t resolve(struct txn_bench *b, uint64_t flags, hlc_t commit_ts)
{
    begin_op(b, flags, commit_ts);
    return txn_bench_end(b, TXN_OP_RESOLVE, 0).number;
}

static enum status try_read(struct txn_bench *b, uint16_t opcode, struct bytes body)
{
    struct op op = {.semantics = OP_SEMANTICS, .opcode = opcode, .flags = OP_READ, .body = body};
    buf_clear(&b->result);
    return memory_view_run(&b->view, &op, b->now + 1000, &b->result);
}

/* ---- the commit ---- */

static bool is_hash(unsigned number) { return !twins.is_ordered && number % 7 == 1; }

static void set_field(struct txn_bench *b, struct bytes key, const char *field)
{
    kv_build_hset(&b->body, key, (struct bytes[]){bytes_str(field), key}, 1);
    txn_bench_run(b, KV_HSET, 0);
}

static void fill(struct txn_bench *b)
{
    char space[16];
    txn_bench_init(b);
    if (!twins.is_ordered) {
        memory_view_init(&b->view, 1, 0, SLOTS);
        b->view.counters.retention_ms = 3600000;
    }
    for (unsigned i = 0; i < KEYS; i++) {
        struct bytes key = key_of(i, space);
        if (i % 5 != 0 && is_hash(i)) set_field(b, key, "old");
        else if (i % 5 != 0) txn_bench_commit(b, &(struct txn_item){ITEM_PUT, key, value_of(i, 'o')});
    }
}

/* As a coordinator does, it runs the command elsewhere, and sends the rows. */
static void put_hash(struct bytes key, bool replaces, struct buf *out)
{
    struct txn_bench other;
    struct buf value = {0};
    txn_bench_init(&other);
    memory_view_init(&other.view, 1, 0, SLOTS);
    if (!replaces) set_field(&other, key, "old");
    set_field(&other, key, "new");
    begin_op(&other, TXN_FLAG_HEADS, 0);
    buf_put_varint(&other.body, 0);
    buf_put_lp(&other.body, key);
    struct reader in = reader_of(txn_bench_end(&other, TXN_OP_READ, OP_READ).rest);
    buf_put_lp(&value, txn_value_get(&in).value);
    buf_put_bytes(&value, txn_elements_get(&in).rows);
    txn_item_put(&(struct txn_item){ITEM_HEAD, key, buf_view(&value), replaces}, out);
    buf_deinit(&value);
    txn_bench_deinit(&other);
}

static void put_patch(unsigned number, struct bytes key, struct buf *out)
{
    struct buf patch = {0};
    struct txn_value old = txn_bench_read(&twins.written, 0, key);
    assert_true(patch_make(old.value, value_of(number, 'p'), 1000, &patch));
    txn_item_put(&(struct txn_item){ITEM_PATCH, key, buf_view(&patch), old.version}, out);
    buf_deinit(&patch);
}

static void put_random_write(unsigned number, struct buf *out)
{
    char space[16];
    struct bytes key = key_of(number, space);
    bool exists = number % 5 != 0;
    uint64_t choice = rng_below(&twins.rng, 6);
    if (choice == 0) return;
    if (choice == 1 && !exists) txn_item_put(&(struct txn_item){ITEM_INSERT, key, value_of(number, 'i')}, out);
    if (choice <= 2) txn_item_put(&(struct txn_item){ITEM_DELETE, key}, out);
    else if (is_hash(number)) put_hash(key, !exists || choice == 3, out);
    else if (choice == 3 && exists) put_patch(number, key, out);
    else txn_item_put(&(struct txn_item){ITEM_PUT, key, value_of(number, 'n')}, out);
}

/* Pieces come in any order. In an ordered table some overlap, and in a hashed one nearly all. */
static void stage_random_pieces(void)
{
    enum { PIECES = 6, STRETCH = KEYS / PIECES };
    struct buf pieces[PIECES + 1] = {0};
    size_t first = rng_below(&twins.rng, ARRAY_COUNT(pieces));
    bool overlaps = rng_chance(&twins.rng, 2);
    for (unsigned i = 0; i < KEYS; i++) put_random_write(i, &pieces[overlaps && i % 9 == 4 ? PIECES : i / STRETCH]);
    twins.pending.now = twins.written.now;
    for (size_t i = 0; i < ARRAY_COUNT(pieces); i++) {
        struct buf *piece = &pieces[(first + 3 * i) % ARRAY_COUNT(pieces)];
        uint64_t flags = twins.flags | TXN_FLAG_STAGED, parts = i % 3 == 1 ? TXN_FLAG_PARTS : 0;
        /* A sorted piece leaves other rows of history if it is in parts. */
        prepare(&twins.written, flags & TXN_FLAG_SORTED ? flags | parts : flags, buf_view(piece));
        prepare(&twins.pending, flags | parts, buf_view(piece));
        buf_deinit(piece);
    }
}

/* ---- the questions ---- */

/* The version of an absent key is only a bound. */
static void put_comparable(uint16_t opcode, struct bytes result, struct buf *out)
{
    struct txn_answer answer = {.rest = result};
    if (txn_is_op(opcode)) assert_true(txn_answer_get(result, &answer));
    buf_put_u8(out, (uint8_t)answer.verdict);
    if (opcode != TXN_OP_READ) buf_put_bytes(out, answer.rest);
    for (struct reader in = reader_of(answer.rest); opcode == TXN_OP_READ && reader_left(&in) != 0;) {
        struct txn_value v = txn_value_get(&in);
        buf_put_varint(out, v.found ? v.version : 0);
        buf_put_lp(out, v.value);
    }
}

/* The op's body is in twins.written.body. */
static void compare(uint16_t opcode)
{
    struct txn_bench *benches[] = {&twins.written, &twins.pending};
    struct buf answers[2] = {0};
    twins.written.now = twins.pending.now = MAX(twins.written.now, twins.pending.now);
    for (size_t i = 0; i < 2; i++) {
        enum status st = try_read(benches[i], opcode, buf_view(&twins.written.body));
        if (st == ST_OK) put_comparable(opcode, buf_view(&benches[i]->result), &answers[i]);
        else twins.differences++;
    }
    twins.differences += !bytes_equal(buf_view(&answers[0]), buf_view(&answers[1]));
    buf_deinit(&answers[0]);
    buf_deinit(&answers[1]);
    buf_clear(&twins.written.body);
}

static void compare_scan(hlc_t ts, unsigned first, unsigned end, uint64_t flags)
{
    struct buf *body = &twins.written.body;
    char space[16];
    begin_op(&twins.written, flags, 0);
    buf_put_varint(body, ts);
    buf_put_varint(body, 1 + rng_below(&twins.rng, rng_chance(&twins.rng, 2) ? 5 : KEYS));
    buf_put_lp(body, key_of(first, space));
    buf_put_lp(body, key_of(end, space));
    compare(TXN_OP_SCAN);
}

static void compare_key(hlc_t ts, unsigned number)
{
    struct buf *body = &twins.written.body;
    char space[16];
    struct bytes key = key_of(number, space);
    for (uint64_t uncertain = 0; uncertain <= (ts != 0 && number % 5 != 0); uncertain++) {
        begin_op(&twins.written, uncertain ? TXN_FLAG_UNCERTAIN : 0, 0);
        buf_put_varint(body, ts);
        buf_put_lp(body, key);
        compare(TXN_OP_READ);
    }
    uint16_t opcode = is_hash(number) ? KV_HGETALL : KV_GET;
    if (ts != 0) {
        begin_op(&twins.written, 0, 0);
        txn_read_at_put(ts, opcode, BYTES_LIT(""), body);
    }
    if (is_hash(number)) kv_build_key_u8(body, key, 3);
    else kv_build_key(body, key);
    compare(ts != 0 ? TXN_OP_READ_AT : opcode);
}

static void compare_elements(unsigned number)
{
    struct buf *body = &twins.written.body;
    char space[16];
    begin_op(&twins.written, 0, 0);
    buf_put_varint(body, twins.commit_ts);
    buf_put_varint(body, 10);
    buf_put_lp(body, key_of(number, space));
    buf_put(body, "\0\0", 2); /* all of them */
    compare(TXN_OP_ELEMENTS);
}

static void compare_reads(hlc_t ts)
{
    for (unsigned i = 0; i < KEYS; i++) {
        unsigned end = i + 1 + (unsigned)rng_below(&twins.rng, KEYS - i);
        compare_key(ts, i);
        if (is_hash(i) && ts == 0) compare_elements(i);
        if (twins.is_ordered) compare_scan(ts, i, end, i % 2 ? TXN_FLAG_REVERSE : 0);
    }
    buf_put_u8(&twins.written.body, '*');
    compare(KV_KEYS);
    compare(KV_DBSIZE);
}

static unsigned count_differences(uint64_t seed)
{
    twins.is_ordered = seed % 3 != 0;
    twins.flags = twins.is_ordered ? TXN_FLAG_NO_FEED | (seed % 2 ? TXN_FLAG_SORTED | TXN_FLAG_STACKS : 0) : 0;
    if (seed % 6 == 1) twins.flags |= TXN_FLAG_FEW_INTENTS; /* so a piece takes many steps */
    twins.differences = 0;
    rng_init(&twins.rng, seed);
    fill(&twins.written);
    fill(&twins.pending);
    stage_random_pieces();
    twins.commit_ts = twins.written.now + 1;
    while (resolve(&twins.written, TXN_FLAG_BULK, twins.commit_ts) != 0) continue;
    for (uint64_t flags = TXN_FLAG_OUTCOME_ONLY, left = 1; left != 0; flags = TXN_FLAG_BULK) {
        left = resolve(&twins.pending, flags, twins.commit_ts);
        memory_view_inject(&twins.pending.view, seed % 4 == 0 ? 20 : 0, seed);
        compare_reads(twins.commit_ts - 1);
        compare_reads(twins.commit_ts);
        compare_reads(0);
    }
    assert_int_equal(twins.pending.view.rows.count, twins.written.view.rows.count);
    assert_int_equal(twins.pending.view.counters.transactions, 0);
    txn_bench_deinit(&twins.written);
    txn_bench_deinit(&twins.pending);
    return twins.differences;
}

static void test_reads_find_what_they_would_find_once_the_commit_is_written(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) assert_int_equal(count_differences(seed), 0);
}

static void test_planted_bugs_are_caught(void **state)
{
#ifdef CAIRN_MUTATIONS
    static const char *const bugs[] = {"unwritten_pieces_not_read", "unlisted_piece_not_read",
                                       "window_passes_next_piece", "unwritten_commit_no_conflict"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        uint64_t seed = 1;
        mutation_set(bugs[i]);
        while (seed <= SEEDS && count_differences(seed) == 0) seed++;
        mutation_set(NULL);
        if (seed > SEEDS) fail_msg("%s was not caught", bugs[i]);
    }
#else
    skip();
#endif
}

/* ---- who waits, and what a read costs ---- */

enum { PIECE_KEYS = 100 };

static void stage_puts(struct txn_bench *b, unsigned pieces)
{
    char space[16];
    for (unsigned piece = 0; piece < pieces; piece++) {
        struct buf items = {0};
        for (unsigned i = 0; i < PIECE_KEYS; i++)
            txn_item_put(&(struct txn_item){ITEM_PUT, key_of(piece * PIECE_KEYS + i, space), BYTES_LIT("new")}, &items);
        prepare(b, TXN_FLAG_STAGED, buf_view(&items));
        buf_deinit(&items);
    }
}

static enum status try_key(struct txn_bench *b, uint16_t opcode)
{
    char space[16];
    buf_clear(&b->body);
    begin_op(b, 0, 0);
    if (opcode == TXN_OP_LOCK) txn_waiter_put(&(struct txn_waiter){0}, &b->body);
    if (opcode == TXN_OP_LOCK) buf_put_varint(&b->body, LOCK_UPDATE);
    buf_put_varint(&b->body, 0);
    buf_put_lp(&b->body, key_of(1, space));
    enum status st = try_read(b, opcode, buf_view(&b->body));
    buf_clear(&b->body);
    return st;
}

static enum txn_verdict ask_for_written_keys(struct txn_bench *b, hlc_t ts)
{
    begin_op(b, 0, 0);
    txn_written_put(&(struct txn_written){.read_ts = ts}, &b->body);
    return txn_bench_end(b, TXN_OP_WRITTEN, OP_READ).verdict;
}

static void test_a_reader_waits_only_for_the_decision_and_a_locker_for_the_write(void **state)
{
    struct txn_bench b;
    txn_bench_init(&b);
    stage_puts(&b, 2);
    assert_int_equal(try_key(&b, TXN_OP_READ), ST_OK);
    assert_int_equal(try_key(&b, TXN_OP_LOCK), ST_LOCKED);
    assert_int_equal(ask_for_written_keys(&b, b.now), VERDICT_OK);
    prepare(&b, 0, BYTES_LIT(""));
    assert_int_equal(try_key(&b, TXN_OP_READ), ST_LOCKED);
    prepare(&b, TXN_FLAG_STAGED, BYTES_LIT("")); /* as a late copy would */
    assert_int_equal(try_key(&b, TXN_OP_READ), ST_LOCKED);
    hlc_t commit_ts = b.now + 1;
    assert_int_equal(resolve(&b, TXN_FLAG_OUTCOME_ONLY, commit_ts), 2);
    assert_int_equal(try_key(&b, TXN_OP_READ), ST_OK);
    assert_int_equal(try_key(&b, TXN_OP_LOCK), ST_LOCKED);
    assert_int_equal(ask_for_written_keys(&b, commit_ts - 1), VERDICT_CONFLICT);
    assert_int_equal(resolve(&b, TXN_FLAG_BULK, commit_ts), 1);
    assert_int_equal(try_key(&b, TXN_OP_LOCK), ST_OK);
    txn_bench_deinit(&b);
}

struct cost {
    uint64_t gets, scans, bytes;
};

static struct cost cost_of_short_reads(unsigned pieces)
{
    struct txn_bench b;
    char lo[16], hi[16];
    unsigned middle = pieces / 2 * PIECE_KEYS;
    txn_bench_init(&b);
    stage_puts(&b, pieces);
    resolve(&b, TXN_FLAG_OUTCOME_ONLY, b.now + 1);
    b.view.gets = b.view.scans = b.view.got_bytes = 0;
    assert_true(txn_bench_read(&b, 0, key_of(middle, lo)).found);
    txn_bench_scan(&b, 0, key_of(middle - 5, lo), key_of(middle + 5, hi), false);
    txn_bench_scan(&b, 0, key_of(middle - 5, lo), key_of(middle + 5, hi), true);
    struct cost cost = {b.view.gets, b.view.scans, b.view.got_bytes};
    txn_bench_deinit(&b);
    return cost;
}

static void test_a_read_costs_the_same_beside_a_commit_of_any_size(void **state)
{
    struct cost small = cost_of_short_reads(4), large = cost_of_short_reads(120);
    assert_int_equal(large.gets, small.gets);
    assert_int_equal(large.scans, small.scans);
    assert_int_equal(large.bytes, small.bytes);
}

static void ignore_row(void *ctx, struct bytes lo, struct bytes hi, bool more) {}

static size_t count_coming_items(struct txn_bench *b, uint32_t earlier)
{
    struct txn_item item;
    size_t count = 0;
    begin_op(b, TXN_FLAG_BULK, 1);
    struct op op = {.semantics = OP_SEMANTICS, .opcode = TXN_OP_RESOLVE, .body = buf_view(&b->body)};
    struct reader in = reader_of(txn_step_items(&op, &b->view.base, earlier, ignore_row, NULL));
    while (txn_item_get(&in, &item)) count++;
    buf_clear(&b->body);
    return count;
}

/* Returns how many rows a leader would fetch, if it looked three steps ahead. */
static size_t delete_wide_rows(unsigned rows)
{
    enum { ROW_BYTES = 6000, AHEAD = 3 };
    static const char value[ROW_BYTES];
    struct txn_bench b;
    struct buf items = {0};
    char space[16];
    size_t fetched = 0;
    txn_bench_init(&b);
    for (unsigned i = 0; i < rows; i++) {
        txn_bench_commit(&b, &(struct txn_item){ITEM_PUT, key_of(i, space), bytes_of(value, sizeof value)});
        txn_item_put(&(struct txn_item){ITEM_DELETE, key_of(i, space)}, &items);
    }
    prepare(&b, TXN_FLAG_STAGED | TXN_FLAG_SORTED | TXN_FLAG_NO_FEED, buf_view(&items));
    hlc_t commit_ts = b.now + 1;
    resolve(&b, TXN_FLAG_BULK, commit_ts);
    for (uint32_t earlier = 0; earlier < AHEAD; earlier++) fetched += count_coming_items(&b, earlier);
    while (b.view.counters.transactions != 0) {
        size_t announced = count_coming_items(&b, 0), before = (size_t)b.view.counters.keys;
        fetched += count_coming_items(&b, AHEAD);
        resolve(&b, TXN_FLAG_BULK, commit_ts);
        assert_int_equal(before - (size_t)b.view.counters.keys, announced);
        assert_true(announced * ROW_BYTES <= 1u << 20);
    }
    assert_int_equal(b.view.counters.keys, 0);
    buf_deinit(&items);
    txn_bench_deinit(&b);
    return fetched;
}

static void test_each_row_of_a_wide_piece_is_fetched_once(void **state)
{
    assert_int_equal(delete_wide_rows(8000) - delete_wide_rows(2000), 6000);
}

static void test_an_abort_leaves_no_map(void **state)
{
    struct txn_bench b;
    txn_bench_init(&b);
    stage_puts(&b, 3);
    stage_puts(&b, 2); /* these overlap */
    while (resolve(&b, TXN_FLAG_BULK, 0) != 0) continue;
    assert_int_equal(b.view.rows.count, 0);
    txn_bench_deinit(&b);
}

static bool note_longest(void *longest, struct bytes row, struct bytes value)
{
    *(size_t *)longest = MAX(*(size_t *)longest, value.n);
    return true;
}

static void stage_large_value(struct txn_bench *b, struct bytes value)
{
    struct buf items = {0};
    size_t longest = 0;
    txn_item_put(&(struct txn_item){ITEM_PUT, BYTES_LIT("k"), value}, &items);
    prepare(b, TXN_FLAG_STAGED | TXN_FLAG_SORTED | TXN_FLAG_NO_FEED | TXN_FLAG_PARTS, buf_view(&items));
    assert_int_equal(
        b->view.base.scan(b->view.base.ctx, BYTES_LIT(""), BYTES_LIT("\xff"), false, note_longest, &longest), ST_OK);
    assert_int_equal(longest, 64 << 10);
    buf_deinit(&items);
}

static void test_a_large_value_is_prepared_in_short_rows_and_leaves_none(void **state)
{
    static const uint8_t value[(1 << 20) + 1];
    struct txn_bench b, direct;
    txn_bench_init(&b);
    txn_bench_init(&direct);
    stage_large_value(&b, bytes_of(value, sizeof value));
    assert_int_equal(resolve(&b, TXN_FLAG_BULK, 0), 0);
    assert_int_equal(b.view.rows.count, 0);

    stage_large_value(&b, bytes_of(value, sizeof value));
    assert_int_equal(resolve(&b, TXN_FLAG_BULK, b.now), 0);
    txn_bench_commit(&direct, &(struct txn_item){ITEM_PUT, BYTES_LIT("k"), bytes_of(value, sizeof value)});
    assert_int_equal(b.view.rows.count, direct.view.rows.count);
    txn_bench_deinit(&b);
    txn_bench_deinit(&direct);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_reads_find_what_they_would_find_once_the_commit_is_written),
        cmocka_unit_test(test_planted_bugs_are_caught),
        cmocka_unit_test(test_a_reader_waits_only_for_the_decision_and_a_locker_for_the_write),
        cmocka_unit_test(test_a_read_costs_the_same_beside_a_commit_of_any_size),
        cmocka_unit_test(test_each_row_of_a_wide_piece_is_fetched_once),
        cmocka_unit_test(test_an_abort_leaves_no_map),
        cmocka_unit_test(test_a_large_value_is_prepared_in_short_rows_and_leaves_none),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
