/* collection_estimate.c - the size of a collection's index, from a sample of its entries.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/collection_internal.h"
#include "rowset/sample.h"

enum { EXACT_BYTES_MAX = 256 << 10, WEIGHED_BLOCKS = 16, WEIGHED_BYTES_MAX = 64 << 10 };

struct sampling {
    struct collection *collection;
    struct data_range *spans;
    size_t span_count;
    struct sample_peek *peek;
    struct buf near, far;
};

static void add_span(void *ctx, struct data_range span, uint64_t leader_node)
{
    struct sampling *sampling = ctx;
    struct arena *arena = &sampling->collection->context->arena;
    sampling->spans = arena_grow(arena, sampling->spans, sampling->span_count, sizeof span);
    span.lo.p = arena_copy(arena, span.lo.p, span.lo.n);
    span.hi.p = arena_copy(arena, span.hi.p, span.hi.n);
    sampling->spans[sampling->span_count++] = span;
}

static bool peek_key(void *ctx, const struct data_row *row)
{
    struct sampling *sampling = ctx;
    if (sampling->peek->keys == 0) buf_put_bytes(&sampling->near, row->key);
    buf_clear(&sampling->far);
    buf_put_bytes(&sampling->far, row->key);
    return ++sampling->peek->keys <= SAMPLE_BLOCK_KEYS;
}

static enum status peek_keys(void *ctx, struct data_range range, bool reverse, struct sample_peek *out,
                             struct error *err)
{
    struct sampling *sampling = ctx;
    struct collection *collection = sampling->collection;
    *out = (struct sample_peek){0};
    sampling->peek = out;
    buf_clear(&sampling->near);
    stored_each(collection->context, collection->table, range, DATA_KEYS_ONLY | (reverse ? DATA_REVERSE : 0), peek_key,
                sampling);
    *out = (struct sample_peek){out->keys, out->keys, buf_view(&sampling->near), buf_view(&sampling->far)};
    return doc_status(collection->context, err);
}

static bool weigh_entry(void *ctx, const struct data_row *row)
{
    struct collection_size *block = ctx;
    block->count++;
    block->key_bytes += row->key.n;
    block->value_bytes += row->value.n;
    return block->key_bytes + block->value_bytes <= WEIGHED_BYTES_MAX;
}

/* The mean size of an entry comes from the beginnings of a few of the blocks. */
static struct collection_size weigh(struct collection *collection, const struct sample *sample)
{
    struct doc_context *context = collection->context;
    double rows = 0, key_bytes = 0, value_bytes = 0;
    for (size_t i = 0; i < sample->block_count; i += 1 + sample->block_count / WEIGHED_BLOCKS) {
        const struct sample_block *block = &sample->blocks[i];
        struct collection_size read = {0};
        stored_each(context, collection->table, sample_block_range(&context->arena, block->first, block->last), 0,
                    weigh_entry, &read);
        if (read.count == 0) continue;
        rows += block->rows;
        key_bytes += block->rows * (double)read.key_bytes / (double)read.count;
        value_bytes += block->rows * (double)read.value_bytes / (double)read.count;
    }
    double scale = rows > 0 ? sample->rows / rows : 0;
    return (struct collection_size){(uint64_t)(sample->rows + 0.5), (uint64_t)(key_bytes * scale),
                                    (uint64_t)(value_bytes * scale)};
}

struct collection_size collection_estimate(struct collection *collection, size_t position)
{
    struct doc_context *context = collection->context;
    struct collection_size size = collection_measure(collection, position, EXACT_BYTES_MAX);
    if (size.key_bytes + size.value_bytes <= EXACT_BYTES_MAX) return size;
    const struct collection_index *index = &collection->indexes[position];
    struct data_range all = stored_range(context, stored_key(context, index, INDEX_ENTRIES, BYTES_LIT("")));
    struct sampling sampling = {collection};
    data_spans(data_of(context->session), collection->table, all, add_span, &sampling);
    if (sampling.span_count == 0) add_span(&sampling, all, 0);
    struct rng rng;
    struct sample sample;
    struct error err;
    rng_init(&rng, index->id);
    enum status st = sample_range(sampling.spans, sampling.span_count, peek_keys, &sampling, &rng, &context->arena,
                                  &sample, &err);
    if (doc_ok(context) && doc_check_status(context, st, &err)) size = weigh(collection, &sample);
    buf_deinit(&sampling.near);
    buf_deinit(&sampling.far);
    return size;
}
