/* sample_test.c - how close a sample comes to the count and to the quantiles of keys that are spread in various ways.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <math.h>

#include "rowset/sample.h"
#include "scalar/value/value.h"

/* Keys are computed from their rank, so a table costs no memory. */
struct table {
    const char *name;
    void (*key)(uint64_t rank, struct buf *out);
    uint64_t rows;
    double error_max; /* of the count, as a fraction; also of each quantile */
    size_t peeks;
    struct buf probe, near, far;
};

static void put_integer(uint64_t n, struct buf *out) { value_encode_key(TYPE_INT8, value_int((int64_t)n), 0, out); }

static void serial(uint64_t rank, struct buf *out) { put_integer(rank + 1, out); }
static void far_outlier(uint64_t rank, struct buf *out)
{
    put_integer(rank == 0 ? 0 : rank + (UINT64_C(1) << 60), out);
}
static void ever_sparser(uint64_t rank, struct buf *out) { put_integer(rank * rank, out); }
static void decimal_text(uint64_t rank, struct buf *out) { buf_printf(out, "user%09llu", (unsigned long long)rank); }

static void random_bytes(uint64_t rank, struct buf *out)
{
    buf_put_be64(out, (rank << 40) + (rank * UINT64_C(0x9e3779b97f4a7c15) >> 24));
}

/* Tenant t has 2t + 1 rows. */
static void growing_tenants(uint64_t rank, struct buf *out)
{
    uint64_t tenant = (uint64_t)sqrt((double)rank);
    put_integer(tenant, out);
    put_integer(rank - tenant * tenant, out);
}

/* Of 101 tenants, the one in the middle has all but 10,000 rows of 5 million. */
static void one_large_tenant(uint64_t rank, struct buf *out)
{
    put_integer(rank < 5000 ? rank / 100 : rank < 4995000 ? 50 : 51 + (rank - 4995000) / 100, out);
    put_integer(rank, out);
}

/* Each key is a prefix of the next, so a halving takes off one key. */
static void ever_longer(uint64_t rank, struct buf *out) { memset(buf_extend(out, rank + 1), 'a', rank + 1); }

static struct bytes key_at(const struct table *table, uint64_t rank, struct buf *out)
{
    buf_clear(out);
    table->key(rank, out);
    return buf_view(out);
}

static uint64_t keys_below(struct table *table, struct bytes key)
{
    uint64_t low = 0, high = table->rows;
    while (low < high) {
        uint64_t middle = (low + high) / 2;
        if (bytes_compare(key_at(table, middle, &table->probe), key) < 0) low = middle + 1;
        else high = middle;
    }
    return low;
}

static enum status peek(void *ctx, struct data_range range, bool reverse, struct sample_peek *out, struct error *err)
{
    struct table *table = ctx;
    uint64_t from = keys_below(table, range.lo), to = range.hi.n != 0 ? keys_below(table, range.hi) : table->rows;
    table->peeks++;
    out->keys = out->rows = MIN(to - from, SAMPLE_BLOCK_KEYS + 1);
    if (out->keys == 0) return ST_OK;
    out->near = key_at(table, reverse ? to - 1 : from, &table->near);
    out->far = key_at(table, reverse ? to - out->keys : from + out->keys - 1, &table->far);
    return ST_OK;
}

static void check_sample(struct table table, size_t partitions, uint64_t seed)
{
    struct arena arena = {0};
    struct data_range *spans = ARENA_ARRAY(&arena, struct data_range, partitions);
    for (size_t i = 1; i < partitions; i++) {
        struct bytes border = key_at(&table, table.rows * i / partitions, &table.probe);
        spans[i - 1].hi = spans[i].lo = bytes_of(arena_copy(&arena, border.p, border.n), border.n);
    }
    struct rng rng;
    struct sample sample;
    struct error err;
    rng_init(&rng, seed);
    assert_int_equal(sample_range(spans, partitions, peek, &table, &rng, &arena, &sample, &err), ST_OK);
    assert_true(table.peeks <= SAMPLE_PEEKS_MAX + 2 * SAMPLE_BLOCKS && sample.block_count <= SAMPLE_BLOCKS);
    double rows = MAX((double)table.rows, 1), count_error = fabs(sample.rows - (double)table.rows) / rows;
    double below = 0, quantile_error = 0;
    for (size_t i = 0; i < sample.block_count; i++) {
        double rank = (double)keys_below(&table, sample.blocks[i].first);
        quantile_error = fmax(quantile_error, fabs(below / sample.rows - rank / rows));
        below += sample.blocks[i].rows;
    }
    if (count_error > table.error_max || quantile_error > table.error_max)
        fail_msg("%s in %zu partitions, seed %d: the count is off by %.3f, a quantile by %.3f\n", table.name,
                 partitions, (int)seed, count_error, quantile_error);
    buf_deinit(&table.probe);
    buf_deinit(&table.near);
    buf_deinit(&table.far);
    arena_deinit(&arena);
}

static void small_ranges_are_counted_exactly(void **state)
{
    static const uint64_t sizes[] = {0, 1, SAMPLE_BLOCK_KEYS, SAMPLE_BLOCK_KEYS + 1, 8000};
    for (size_t i = 0; i < ARRAY_COUNT(sizes); i++) check_sample((struct table){"serial", serial, sizes[i]}, 1, 1);
    check_sample((struct table){"serial", serial, 3000}, 20, 1);
}

static void large_ranges_are_estimated(void **state)
{
    static const struct table tables[] = {
        {"serial", serial, 50000000, 0.1},
        {"serial", serial, 100000, 0.1},
        {"an outlier", far_outlier, 1000000, 0.1},
        {"ever sparser", ever_sparser, 10000000, 0.1},
        {"decimal text", decimal_text, 7000000, 0.1},
        {"random", random_bytes, 10000000, 0.1},
        {"growing tenants", growing_tenants, 4000000, 0.1},
        {"one large tenant", one_large_tenant, 5000000, 0.1},
    };
    for (size_t i = 0; i < ARRAY_COUNT(tables); i++)
        for (uint64_t seed = 0; seed < 6; seed++) check_sample(tables[i], (size_t[]){1, 13, 500}[seed % 3], seed);
}

static void the_work_is_bounded_whatever_the_keys(void **state)
{
    check_sample((struct table){"ever longer", ever_longer, 8000, 1}, 1, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(small_ranges_are_counted_exactly),
        cmocka_unit_test(large_ranges_are_estimated),
        cmocka_unit_test(the_work_is_bounded_whatever_the_keys),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
