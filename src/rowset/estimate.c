/* estimate.c - the size of a range, from a sample of its keys.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Leaders tell the lengths of values without sending them, so every key of the sampled blocks is weighed, and a few long values among
 * many short ones are found. */
#include "rowset/estimate.h"

#include "data/txn/value_sizes.h"
#include "rowset/estimate_ranges.h"
#include "rowset/sample.h"

/* Of keys alone, so many bytes are read faster in pages than by the hundreds of requests of a sample. */
enum { EXACT_KEY_BYTES_MAX = 4 << 20 };
enum { WEIGHED_BYTES_MAX = 64 << 10 };

struct sampling {
    struct data_session *session;
    struct estimated_keys keys;
    struct arena arena;
    struct data_range *spans;
    size_t span_count;
    struct buf near, far; /* the first and the last key of the last read */
    size_t met;           /* the keys of that read, also those without the suffix */
    bool is_cut;          /* that read has stopped at one of its bounds */
};

static void add_span(void *ctx, struct data_range span, uint64_t leader_node)
{
    struct sampling *sampling = ctx;
    sampling->spans = arena_grow(&sampling->arena, sampling->spans, sampling->span_count, sizeof span);
    span.lo.p = arena_copy(&sampling->arena, span.lo.p, span.lo.n);
    span.hi.p = arena_copy(&sampling->arena, span.hi.p, span.hi.n);
    sampling->spans[sampling->span_count++] = span;
}

static bool ends_with(struct bytes key, struct bytes suffix)
{
    return suffix.n == 0 || (key.n >= suffix.n && memcmp(key.p + key.n - suffix.n, suffix.p, suffix.n) == 0);
}

/* Reads from one end of the range, and stops with the key that reaches count_max, or with which it has received more than bytes_max. */
static enum status read_some(struct sampling *sampling, struct data_range range, unsigned flags, size_t count_max,
                             size_t bytes_max, struct range_size *out, struct error *err)
{
    bool asks_sizes = !(flags & DATA_KEYS_ONLY);
    flags |= (asks_sizes ? DATA_KEYS_ONLY : 0) | (txn_active(sampling->session) ? 0 : DATA_LATEST);
    struct data_cursor *cursor = data_scan(sampling->session, sampling->keys.table, range, flags,
                                           SAMPLE_BLOCK_KEYS + 1);
    const struct data_row *row = NULL;
    size_t left = 0, received = 0;
    if (asks_sizes) data_cursor_set_sizes(cursor);
    enum status st = data_yield(sampling->session, err);
    *out = (struct range_size){0};
    sampling->met = 0;
    buf_clear(&sampling->near);
    buf_clear(&sampling->far);
    for (; st == ST_OK && sampling->met < count_max && received <= bytes_max; row++, left--) {
        if (left == 0 && ((st = data_next(cursor, &row, &left, err)) != ST_OK || left == 0)) break;
        if (sampling->met++ == 0) buf_put_bytes(&sampling->near, row->key);
        buf_clear(&sampling->far);
        buf_put_bytes(&sampling->far, row->key);
        received += row->key.n + row->value.n;
        if (!ends_with(row->key, sampling->keys.suffix)) continue;
        out->count++;
        out->key_bytes += row->key.n;
        out->value_bytes += asks_sizes ? data_row_size(row) : row->value.n;
    }
    sampling->is_cut = sampling->met >= count_max || received > bytes_max;
    data_cursor_close(cursor);
    return st;
}

static enum status peek_keys(void *ctx, struct data_range range, bool reverse, struct sample_peek *out,
                             struct error *err)
{
    struct sampling *sampling = ctx;
    struct range_size read;
    enum status st = read_some(sampling, range, DATA_KEYS_ONLY | (reverse ? DATA_REVERSE : 0), SAMPLE_BLOCK_KEYS + 1,
                               SIZE_MAX, &read, err);
    *out = (struct sample_peek){sampling->met, read.count, buf_view(&sampling->near), buf_view(&sampling->far)};
    return st;
}

/* The mean size of an entry comes from the blocks. */
static enum status weigh(struct sampling *sampling, const struct sample *sample, struct range_size *out,
                         struct error *err)
{
    double rows = 0, key_bytes = 0, value_bytes = 0;
    for (size_t i = 0; i < sample->block_count; i++) {
        const struct sample_block *block = &sample->blocks[i];
        struct range_size read;
        enum status st = read_some(sampling, sample_block_range(&sampling->arena, block->first, block->last), 0,
                                   SIZE_MAX, WEIGHED_BYTES_MAX, &read, err);
        if (st != ST_OK) return st;
        if (read.count == 0) continue;
        rows += block->rows;
        key_bytes += block->rows * (double)read.key_bytes / (double)read.count;
        value_bytes += block->rows * (double)read.value_bytes / (double)read.count;
    }
    double scale = rows > 0 ? sample->rows / rows : 0;
    *out = (struct range_size){(uint64_t)(sample->rows + 0.5), (uint64_t)(key_bytes * scale),
                               (uint64_t)(value_bytes * scale)};
    return ST_OK;
}

enum status ranges_estimate(struct data_session *s, struct estimated_keys keys, uint64_t seed, struct range_size *out,
                            struct error *err)
{
    struct sampling sampling = {s, keys, .is_cut = true};
    enum status st = ST_OK;
    if (keys.range_count == 1) st = read_some(&sampling, keys.ranges[0], 0, SIZE_MAX, EXACT_KEY_BYTES_MAX, out, err);
    if (st == ST_OK && sampling.is_cut) {
        struct rng rng;
        struct sample sample;
        for (size_t i = 0; i < keys.range_count; i++) {
            size_t before = sampling.span_count;
            data_spans(data_of(s), keys.table, keys.ranges[i], add_span, &sampling);
            if (sampling.span_count == before) add_span(&sampling, keys.ranges[i], 0);
        }
        rng_init(&rng, seed);
        st = sample_range(sampling.spans, sampling.span_count, peek_keys, &sampling, &rng, &sampling.arena, &sample,
                          err);
        if (st == ST_OK) st = weigh(&sampling, &sample, out, err);
    }
    buf_deinit(&sampling.near);
    buf_deinit(&sampling.far);
    arena_deinit(&sampling.arena);
    return st;
}

enum status range_estimate(struct data_session *s, uint32_t table, struct data_range range, uint64_t seed,
                           struct range_size *out, struct error *err)
{
    return ranges_estimate(s, (struct estimated_keys){table, &range, 1}, seed, out, err);
}
