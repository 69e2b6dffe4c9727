/* estimate.c - the size of a range, from a sample of its keys.
 * SPDX-License-Identifier: Apache-2.0 */
#include "rowset/estimate.h"

#include "rowset/sample.h"

enum { EXACT_BYTES_MAX = 256 << 10, WEIGHED_BLOCKS = 16, WEIGHED_BYTES_MAX = 64 << 10 };

struct sampling {
    struct data_session *session;
    uint32_t table;
    struct arena arena;
    struct data_range *spans;
    size_t span_count;
    struct buf near, far; /* the first and the last key of the last read */
};

static void add_span(void *ctx, struct data_range span, uint64_t leader_node)
{
    struct sampling *sampling = ctx;
    sampling->spans = arena_grow(&sampling->arena, sampling->spans, sampling->span_count, sizeof span);
    span.lo.p = arena_copy(&sampling->arena, span.lo.p, span.lo.n);
    span.hi.p = arena_copy(&sampling->arena, span.hi.p, span.hi.n);
    sampling->spans[sampling->span_count++] = span;
}

static uint64_t bytes_in(struct range_size size) { return size.key_bytes + size.value_bytes; }

/* Reads from one end of the range, and stops with the key that reaches count_max or exceeds bytes_max. */
static enum status read_some(struct sampling *sampling, struct data_range range, unsigned flags, size_t count_max,
                             size_t bytes_max, struct range_size *out, struct error *err)
{
    struct data_cursor *cursor = data_scan(sampling->session, sampling->table, range, flags, SAMPLE_BLOCK_KEYS + 1);
    const struct data_row *row = NULL;
    size_t left = 0;
    enum status st = data_yield(sampling->session, err);
    *out = (struct range_size){0};
    buf_clear(&sampling->near);
    buf_clear(&sampling->far);
    for (; st == ST_OK && out->count < count_max && bytes_in(*out) <= bytes_max; row++, left--) {
        if (left == 0 && ((st = data_next(cursor, &row, &left, err)) != ST_OK || left == 0)) break;
        if (out->count++ == 0) buf_put_bytes(&sampling->near, row->key);
        buf_clear(&sampling->far);
        buf_put_bytes(&sampling->far, row->key);
        out->key_bytes += row->key.n;
        out->value_bytes += row->value.n;
    }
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
    *out = (struct sample_peek){read.count, read.count, buf_view(&sampling->near), buf_view(&sampling->far)};
    return st;
}

/* The mean size of an entry comes from the beginnings of a few of the blocks. */
static enum status weigh(struct sampling *sampling, const struct sample *sample, struct range_size *out,
                         struct error *err)
{
    double rows = 0, key_bytes = 0, value_bytes = 0;
    for (size_t i = 0; i < sample->block_count; i += 1 + sample->block_count / WEIGHED_BLOCKS) {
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

enum status range_estimate(struct data_session *s, uint32_t table, struct data_range range, uint64_t seed,
                           struct range_size *out, struct error *err)
{
    struct sampling sampling = {s, table};
    enum status st = read_some(&sampling, range, 0, SIZE_MAX, EXACT_BYTES_MAX, out, err);
    if (st == ST_OK && bytes_in(*out) > EXACT_BYTES_MAX) {
        struct rng rng;
        struct sample sample;
        data_spans(data_of(s), table, range, add_span, &sampling);
        if (sampling.span_count == 0) add_span(&sampling, range, 0);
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
