/* txn_tuples_test.c - a read gets the fields that it names at every time, and touches no base for the short ones.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/mem.h"
#include "model/kv/kv_check.h"
#include "model/txn/txn_bulk.h"
#include "model/txn/txn_sorted.h"
#include "model/txn/txn_test_util.h"
#include "model/txn/txn_tuples.h"
#include "model/view/version_log.h"

enum { TITLE, BODY, COUNTER, APPENDIX, FIELDS, STEPS = 80 };

static const struct bytes KEY = {(const uint8_t *)"k", 1};

struct row {
    struct buf fields[FIELDS];
};

struct table {
    struct txn_bench bench;
    struct row row;
    struct buf stored;
    hlc_t version;
    struct rng rng;
};

enum way { BY_COMMIT, BY_PREPARE, BY_SORTED_PIECE, BY_EARLIER_RELEASE, WAYS };

/* A long field outside the set is NULL, if `set` is not NULL. */
static void encode(const struct row *row, const uint8_t *set, struct buf *out)
{
    buf_clear(out);
    buf_put_varint(out, FIELDS);
    for (size_t i = 0; i < FIELDS; i++) {
        bool is_null = set != NULL && (*set >> i & 1) == 0 && row->fields[i].n >= 128;
        buf_put_varint(out, is_null ? 0 : row->fields[i].n << 2 | 2);
        if (!is_null) buf_put_bytes(out, buf_view(&row->fields[i]));
    }
}

static void draw_field(struct table *t, size_t field, size_t kept, size_t added)
{
    t->row.fields[field].n = MIN(t->row.fields[field].n, kept);
    while (added-- != 0) buf_put_u8(&t->row.fields[field], (uint8_t)rng_next(&t->rng));
}

/* As a coordinator does, it sends a patch if it may and if that is short. */
static void write_row(struct table *t, enum way way, bool may_patch)
{
    struct txn_bench *b = &t->bench;
    struct buf value = {0}, patch = {0};
    uint32_t flags = TXN_FLAG_NO_FEED | (way != BY_EARLIER_RELEASE ? TXN_FLAG_TUPLES : 0u) |
                     (way == BY_SORTED_PIECE ? TXN_FLAG_BULK | TXN_FLAG_EXACT | TXN_FLAG_SORTED : 0u);
    bool prepares = way == BY_PREPARE || way == BY_SORTED_PIECE;
    encode(&t->row, NULL, &value);
    struct txn_item item = {ITEM_PUT, KEY, buf_view(&value)};
    if (may_patch && patch_make(buf_view(&t->stored), buf_view(&value), value.n / 2, &patch))
        item = (struct txn_item){ITEM_PATCH, KEY, buf_view(&patch), t->version};
    txn_bench_begin(b, flags | TXN_FLAG_OWN_ROW, 0);
    if (prepares) txn_address_put(&(struct txn_address){.table = 1, .rows = 1}, &b->body);
    else buf_put(&b->body, "\0\0\0", 3);
    txn_item_put(&item, &b->body);
    assert_int_equal(txn_bench_end(b, prepares ? TXN_OP_PREPARE : TXN_OP_COMMIT, 0).verdict, VERDICT_OK);
    t->version = b->now + prepares;
    if (prepares) {
        txn_bench_begin(b, flags & TXN_FLAG_BULK, t->version);
        assert_int_equal(txn_bench_end(b, TXN_OP_RESOLVE, 0).verdict, VERDICT_OK);
    }
    buf_deinit(&t->stored);
    buf_deinit(&patch);
    t->stored = value;
}

static struct bytes read_fields(struct table *t, uint16_t opcode, hlc_t ts, uint8_t set)
{
    struct txn_bench *b = &t->bench;
    txn_bench_begin(b, TXN_FLAG_TUPLES, 0);
    txn_read_options_put(&(struct txn_read_options){bytes_of(&set, 1)}, &b->body);
    buf_put_varint(&b->body, ts);
    if (opcode == TXN_OP_SCAN) buf_put_varint(&b->body, 10);
    buf_put_lp(&b->body, KEY);
    if (opcode == TXN_OP_SCAN) buf_put_lp(&b->body, BYTES_LIT(""));
    struct txn_answer answer = txn_bench_end(b, opcode, OP_READ);
    struct reader in = reader_of(answer.rest);
    assert_int_equal(answer.verdict, VERDICT_OK);
    if (opcode == TXN_OP_READ) return txn_value_get(&in).value;
    assert_int_not_equal(reader_u8(&in), 0);
    reader_lp(&in);
    reader_varint(&in);
    return reader_lp(&in);
}

static void assert_short_fields_cost_no_base(struct table *t)
{
    const uint8_t set = 1 << TITLE | 1 << COUNTER;
    struct buf expected = {0};
    encode(&t->row, &set, &expected);
    uint64_t gets = t->bench.view.gets, scans = t->bench.view.scans;
    assert_true(bytes_equal(read_fields(t, TXN_OP_READ, 0, set), buf_view(&expected)));
    assert_true(bytes_equal(read_fields(t, TXN_OP_SCAN, 0, set), buf_view(&expected)));
    assert_int_equal(t->bench.view.gets - gets, 1);
    assert_int_equal(t->bench.view.scans - scans, 1);
    gets = t->bench.view.gets;
    assert_true(bytes_equal(read_fields(t, TXN_OP_READ, 0, UINT8_MAX), buf_view(&t->stored)));
    assert_true(t->bench.view.gets - gets > 1); /* so the head does not have the long fields */
    buf_deinit(&expected);
}

static void change_at_random(struct table *t)
{
    switch (rng_below(&t->rng, 6)) {
    case 0: draw_field(t, TITLE, 0, rng_below(&t->rng, 100)); break;
    case 1: draw_field(t, BODY, SIZE_MAX, rng_below(&t->rng, 3000)); break;
    case 2: draw_field(t, BODY, 9000, 5000 + rng_below(&t->rng, 80000)); break;
    case 3: draw_field(t, APPENDIX, 0, rng_below(&t->rng, 2) * 3000); break;
    default: draw_field(t, COUNTER, 0, 1 + rng_below(&t->rng, 4));
    }
}

static void test_a_wide_row_stays_split_however_it_is_written(void **state)
{
    struct table *t = *state;
    for (size_t i = 0; i < STEPS; i++) {
        change_at_random(t);
        write_row(t, (enum way)rng_below(&t->rng, BY_EARLIER_RELEASE), rng_below(&t->rng, 8) != 0);
        assert_short_fields_cost_no_base(t);
    }
}

static void test_even_the_first_change_of_a_counter_writes_little(void **state)
{
    struct table *t = *state;
    write_row(t, BY_COMMIT, false);
    for (size_t i = 0; i < STEPS; i++) {
        uint64_t before = t->bench.view.put_bytes;
        draw_field(t, COUNTER, 0, 4);
        write_row(t, BY_COMMIT, true);
        assert_in_range(t->bench.view.put_bytes - before, 1, 300);
    }
}

static void test_a_row_of_an_earlier_release_is_split_by_its_first_change(void **state)
{
    struct table *t = *state;
    write_row(t, BY_EARLIER_RELEASE, false);
    assert_in_range(read_fields(t, TXN_OP_SCAN, 0, 0).n, 1, 100);
    draw_field(t, COUNTER, 0, 4);
    write_row(t, BY_COMMIT, true);
    assert_short_fields_cost_no_base(t);
}

static void test_a_row_that_is_written_whole_is_in_the_version_log(void **state)
{
    struct table *t = *state;
    struct row_parts parts;
    struct logged_version logged = {0};
    t->bench.view.counters.versions_since = 1;
    write_row(t, BY_COMMIT, false);
    for (const struct row_node *n = row_tree_first(&t->bench.view.rows); n != NULL; n = row_tree_next(n)) {
        struct reader in = reader_of(n->value);
        if (row_parse(n->key, &parts) && version_row(&parts, &(struct version_mark){0}))
            logged_version_get(&in, &logged);
    }
    assert_int_equal(logged.after.n, 1 + t->stored.n);
    assert_memory_equal(logged.after.p + 1, t->stored.p, t->stored.n);
    assert_short_fields_cost_no_base(t);
}

static void test_a_run_splits_its_rows(void **state)
{
    struct table *t = *state;
    struct bulk_writer run = {0};
    encode(&t->row, NULL, &t->stored);
    bulk_writer_add(&run, KEY, buf_view(&t->stored));
    bulk_writer_flush(&run);
    txn_bench_begin(&t->bench, TXN_FLAG_TUPLES, 0);
    buf_put_varint(&t->bench.body, UINT64_MAX);
    buf_put_varint(&t->bench.body, run.bytes);
    buf_put_bytes(&t->bench.body, buf_view(&run.blocks));
    assert_int_equal(txn_bench_end(&t->bench, TXN_OP_RUN, 0).verdict, VERDICT_OK);
    assert_short_fields_cost_no_base(t);
    bulk_writer_deinit(&run);
}

static void test_every_set_of_fields_is_read_at_every_time(void **state)
{
    struct table *t = *state;
    struct row rows[STEPS] = {0};
    hlc_t times[STEPS];
    struct buf whole = {0}, part = {0};
    struct error err;
    memory_view_inject(&t->bench.view, 20, 1);
    for (size_t i = 0; i < STEPS; i++) {
        change_at_random(t);
        write_row(t, (enum way)rng_below(&t->rng, WAYS), rng_below(&t->rng, 4) != 0);
        times[i] = t->bench.now;
        for (size_t f = 0; f < FIELDS; f++) buf_put_bytes(&rows[i].fields[f], buf_view(&t->row.fields[f]));
        size_t then = rng_below(&t->rng, i + 1);
        encode(&rows[then], NULL, &whole);
        for (unsigned k = 0; k < 2 << FIELDS; k++) {
            uint8_t set = (uint8_t)(k / 2);
            struct bytes got = read_fields(t, k % 2 != 0 ? TXN_OP_SCAN : TXN_OP_READ, times[then], set);
            encode(&rows[then], &set, &part);
            assert_true(bytes_equal(got, buf_view(&part)) || bytes_equal(got, buf_view(&whole)));
        }
    }
    memory_view_inject(&t->bench.view, 0, 0);
    if (kv_check(&t->bench.view.base, &err) != ST_OK) fail_msg("%s", err.text);
    for (size_t i = 0; i < (size_t)STEPS * FIELDS; i++) buf_deinit(&rows[i / FIELDS].fields[i % FIELDS]);
    buf_deinit(&whole);
    buf_deinit(&part);
}

static int set_up(void **state)
{
    struct table *t = *state = mem_zalloc(sizeof *t);
    txn_bench_init(&t->bench);
    rng_init(&t->rng, 1);
    draw_field(t, TITLE, 0, 20);
    draw_field(t, BODY, 0, 32 << 10);
    return 0;
}

static int tear_down(void **state)
{
    struct table *t = *state;
    txn_bench_deinit(&t->bench);
    for (size_t i = 0; i < FIELDS; i++) buf_deinit(&t->row.fields[i]);
    buf_deinit(&t->stored);
    mem_free(t);
    return 0;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_wide_row_stays_split_however_it_is_written),
        TEST(test_even_the_first_change_of_a_counter_writes_little),
        TEST(test_a_row_of_an_earlier_release_is_split_by_its_first_change),
        TEST(test_a_row_that_is_written_whole_is_in_the_version_log),
        TEST(test_a_run_splits_its_rows),
        TEST(test_every_set_of_fields_is_read_at_every_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
