/* txn_read_test.c - reads at a snapshot give the right rows, and visit few history rows however many versions a key has.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/mem.h"
#include "model/txn/txn_test_util.h"

enum { KEYS = 100, ROUNDS = 200, VISITS_MAX = 10, NAME_BYTES = 128, LONG_KEY = 120 };

struct table {
    struct txn_bench bench;
    int key_bytes;
    unsigned values[KEYS]; /* 0: the key is absent */
    unsigned writes, scans;
    unsigned visits[KEYS]; /* of history rows, by the last read */
};

struct snapshot {
    hlc_t ts;
    unsigned values[KEYS];
};

static struct bytes key_of(const struct table *t, unsigned number, char space[NAME_BYTES])
{
    return bytes_of(space, (size_t)snprintf(space, NAME_BYTES, "%0*u", t->key_bytes, number));
}

static unsigned number_of(struct bytes key)
{
    unsigned number = 0;
    for (size_t i = 0; i < key.n; i++) number = 10 * number + key.p[i] - '0';
    assert_true(number < KEYS);
    return number;
}

static void write_key(struct table *t, unsigned number, enum txn_item_kind kind)
{
    char space[NAME_BYTES];
    t->values[number] = kind == ITEM_PUT ? ++t->writes : 0;
    struct txn_item item = {kind, key_of(t, number, space), bytes_of(&t->values[number], sizeof(unsigned))};
    assert_int_equal(txn_bench_commit(&t->bench, &item).verdict, VERDICT_OK);
}

static void update_all(struct table *t, unsigned rounds)
{
    for (unsigned i = 0; i < rounds * KEYS; i++) write_key(t, i % KEYS, ITEM_PUT);
}

static struct snapshot take_snapshot(const struct table *t)
{
    struct snapshot s = {t->bench.now};
    memcpy(s.values, t->values, sizeof s.values);
    return s;
}

/* ---- counting ---- */

static struct table *counted;
static enum status (*plain_scan)(void *, struct bytes, struct bytes, bool, bool (*)(void *, struct bytes, struct bytes),
                                 void *);

struct visitor {
    bool (*each)(void *ctx, struct bytes row, struct bytes value);
    void *ctx;
};

static bool count_row(void *ctx, struct bytes row, struct bytes value)
{
    const struct visitor *v = ctx;
    struct row_parts parts;
    struct buf key = {0};
    assert_true(row_parse(row, &parts));
    if (parts.space == SPACE_HISTORY) {
        parts.rest.n -= sizeof(hlc_t);
        counted->visits[number_of(row_key_of(&parts, &key))]++;
    }
    buf_deinit(&key);
    return v->each(v->ctx, row, value);
}

static enum status counting_scan(void *view, struct bytes lo, struct bytes hi, bool reverse,
                                 bool (*each)(void *ctx, struct bytes row, struct bytes value), void *ctx)
{
    counted->scans++;
    return plain_scan(view, lo, hi, reverse, count_row, &(struct visitor){each, ctx});
}

/* Returns how many history rows were visited since the last call. */
static unsigned assert_few_visits(struct table *t)
{
    unsigned sum = 0;
    for (unsigned i = 0; i < KEYS; i++) {
        assert_in_range(t->visits[i], 0, VISITS_MAX);
        sum += t->visits[i];
        t->visits[i] = 0;
    }
    return sum;
}

/* ---- reading ---- */

static unsigned assert_scan(struct table *t, const struct snapshot *s, unsigned first, unsigned end, bool reverse)
{
    char lo[NAME_BYTES], hi[NAME_BYTES];
    struct reader in = txn_bench_scan(&t->bench, s->ts, key_of(t, first, lo), key_of(t, end, hi), reverse);
    for (unsigned i = first; i < end; i++) {
        unsigned number = reverse ? first + end - 1 - i : i;
        if (s->values[number] == 0) continue;
        assert_int_equal(reader_u8(&in), 1);
        assert_int_equal(number_of(reader_lp(&in)), number);
        assert_true(reader_varint(&in) <= s->ts);
        assert_true(bytes_equal(reader_lp(&in), bytes_of(&s->values[number], sizeof(unsigned))));
    }
    assert_int_equal(reader_u8(&in), 0);
    assert_true(reader_done(&in));
    return assert_few_visits(t);
}

/* By one op. Returns how many scans of the view that took. */
static unsigned assert_keys(struct table *t, const struct snapshot *s, unsigned count)
{
    char space[NAME_BYTES];
    txn_bench_begin(&t->bench, 0, 0);
    buf_put_varint(&t->bench.body, s->ts);
    for (unsigned i = 0; i < count; i++) buf_put_lp(&t->bench.body, key_of(t, i, space));
    t->scans = 0;
    struct reader in = reader_of(txn_bench_end(&t->bench, TXN_OP_READ, OP_READ).rest);
    for (unsigned i = 0; i < count; i++) {
        struct txn_value read = txn_value_get(&in);
        assert_int_equal(read.found, s->values[i] != 0);
        assert_true(!read.found || bytes_equal(read.value, bytes_of(&s->values[i], sizeof(unsigned))));
    }
    assert_true(reader_done(&in));
    memset(t->visits, 0, sizeof t->visits);
    return t->scans;
}

static void assert_all_reads(struct table *t, const struct snapshot *s)
{
    char space[NAME_BYTES];
    for (int reverse = 0; reverse < 2; reverse++) {
        assert_scan(t, s, 0, KEYS, reverse);
        assert_scan(t, s, 17, 61, reverse);
    }
    for (unsigned i = 0; i < KEYS; i++) {
        struct txn_value read = txn_bench_read(&t->bench, s->ts, key_of(t, i, space));
        assert_int_equal(read.found, s->values[i] != 0);
        assert_true(!read.found || bytes_equal(read.value, bytes_of(&s->values[i], sizeof(unsigned))));
    }
    assert_few_visits(t);
    assert_keys(t, s, KEYS);
}

/* ---- tests ---- */

static void test_many_absent_keys_are_not_looked_up_one_by_one(void **state)
{
    struct table *t = *state;
    update_all(t, 1);
    for (unsigned i = 0; i < KEYS - 2; i++) write_key(t, i, ITEM_DELETE);
    struct snapshot s = take_snapshot(t);
    write_key(t, KEYS - 1, ITEM_DELETE);
    assert_in_range(assert_keys(t, &s, KEYS - 1), 1, KEYS / 2);
    write_key(t, KEYS - 2, ITEM_DELETE);
    assert_true(assert_keys(t, &s, KEYS - 1) >= KEYS - 1);
}

static void test_a_scan_beside_a_writer_reads_the_history_of_the_newer_rows_alone(void **state)
{
    struct table *t = *state;
    update_all(t, ROUNDS);
    struct snapshot s = take_snapshot(t);
    for (unsigned i = 3; i < KEYS; i += 20) write_key(t, i, ITEM_PUT);
    assert_int_equal(assert_scan(t, &s, 0, KEYS, false), 5);
    assert_int_equal(assert_scan(t, &s, 0, KEYS, true), 5);
}

static void test_an_old_snapshot_passes_over_later_versions_and_deleted_keys(void **state)
{
    struct table *t = *state;
    update_all(t, ROUNDS / 2);
    for (unsigned i = 0; i < KEYS; i += 7) write_key(t, i, ITEM_DELETE);
    struct snapshot s = take_snapshot(t);
    update_all(t, ROUNDS / 2);
    assert_all_reads(t, &s);
    for (unsigned i = 0; i < KEYS; i += 3) write_key(t, i, ITEM_DELETE);
    assert_all_reads(t, &s);
}

static void test_long_keys_are_looked_up_however_many_are_newer(void **state)
{
    struct table *t = *state;
    t->key_bytes = LONG_KEY;
    update_all(t, ROUNDS / 4);
    struct snapshot s = take_snapshot(t);
    update_all(t, ROUNDS / 4);
    assert_all_reads(t, &s);
}

static void test_validating_a_range_passes_over_old_versions(void **state)
{
    struct table *t = *state;
    char lo[NAME_BYTES], hi[NAME_BYTES];
    update_all(t, ROUNDS / 4);
    struct txn_item range = {ITEM_RANGE, key_of(t, 0, lo), key_of(t, 90, hi), t->bench.now};
    write_key(t, 95, ITEM_DELETE);
    assert_int_equal(txn_bench_commit(&t->bench, &range).verdict, VERDICT_OK);
    assert_true(assert_few_visits(t) != 0);
    write_key(t, 89, ITEM_DELETE);
    assert_int_equal(txn_bench_commit(&t->bench, &range).verdict, VERDICT_CONFLICT);
    assert_few_visits(t);
}

static void test_random_writes_are_read_rightly_at_every_snapshot(void **state)
{
    struct table *t = *state;
    struct snapshot snapshots[40];
    struct rng rng;
    rng_init(&rng, 1);
    for (size_t taken = 0; taken < ARRAY_COUNT(snapshots); taken++) {
        for (uint64_t writes = 1ULL << rng_below(&rng, 9); writes != 0; writes--) {
            bool deletes = taken % 8 < 4 && rng_below(&rng, 4) == 0;
            write_key(t, (unsigned)rng_below(&rng, 1 + rng_below(&rng, KEYS)), deletes ? ITEM_DELETE : ITEM_PUT);
        }
        snapshots[taken] = take_snapshot(t);
        for (size_t i = 0; i <= taken; i++) assert_all_reads(t, &snapshots[i]);
    }
}

/* The longer key's only version lies among those of its prefix, where a seek would pass over it. */
static void test_a_key_among_the_versions_of_its_prefix_is_found(void **state)
{
    struct txn_bench *b = &((struct table *)*state)->bench;
    uint8_t name[LONG_KEY + sizeof(hlc_t)];
    memset(name, 'k', sizeof name);
    put_be64(name + LONG_KEY, b->now + hlc_from_ms(20));
    struct bytes prefix = bytes_of(name, LONG_KEY), longer = bytes_of(name, sizeof name);
    b->view.base.scan = plain_scan;
    txn_bench_commit(b, &(struct txn_item){ITEM_PUT, longer, BYTES_LIT("longer")});
    for (int i = 0; i < 40; i++) txn_bench_commit(b, &(struct txn_item){ITEM_PUT, prefix, BYTES_LIT("prefix")});
    hlc_t ts = b->now;
    txn_bench_commit(b, &(struct txn_item){ITEM_DELETE, longer});
    for (int reverse = 0; reverse < 2; reverse++) {
        struct reader in = txn_bench_scan(b, ts, BYTES_LIT("a"), BYTES_LIT("z"), reverse);
        assert_non_null(memmem(in.p, reader_left(&in), "longer", strlen("longer")));
    }
}

static int set_up(void **state)
{
    struct table *t = *state = counted = mem_zalloc(sizeof *t);
    txn_bench_init(&t->bench);
    t->key_bytes = 6;
    plain_scan = t->bench.view.base.scan;
    t->bench.view.base.scan = counting_scan;
    return 0;
}

static int tear_down(void **state)
{
    txn_bench_deinit(&((struct table *)*state)->bench);
    mem_free(*state);
    return 0;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_scan_beside_a_writer_reads_the_history_of_the_newer_rows_alone),
        TEST(test_an_old_snapshot_passes_over_later_versions_and_deleted_keys),
        TEST(test_long_keys_are_looked_up_however_many_are_newer),
        TEST(test_many_absent_keys_are_not_looked_up_one_by_one),
        TEST(test_validating_a_range_passes_over_old_versions),
        TEST(test_random_writes_are_read_rightly_at_every_snapshot),
        TEST(test_a_key_among_the_versions_of_its_prefix_is_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
