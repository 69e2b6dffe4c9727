/* splitter.c - ranges of equal size, each on a node that stores its first byte.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/files/splitter.h"

#include "format/parquet/parquet.h"

enum { SPLITS_MAX = 1000000, LOCATED_BYTES_MIN = 1 << 20 };

/* A split goes to one of the nodes that store its first byte. The choice is the same each time, which the cache needs. */
static void place_splits(void *ctx, const struct content_block *block)
{
    struct splitter *splitter = ctx;
    while (splitter->placed_count < splitter->count &&
           splitter->starts[splitter->placed_count] < block->offset + block->length) {
        size_t i = splitter->placed_count++;
        if (block->node_count == 0) continue;
        uint64_t nodes[LAYOUT_SLOTS_MAX];
        for (size_t k = 0; k < block->node_count; k++) { /* by id, so that the splits take turns on any set of nodes */
            size_t rank = 0;
            for (size_t other = 0; other < block->node_count; other++)
                rank += block->nodes[other] < block->nodes[k] || (block->nodes[other] == block->nodes[k] && other < k);
            nodes[rank] = block->nodes[k];
        }
        splitter->splits[i].node_id = nodes[i % block->node_count];
    }
}

/* A Parquet row group belongs to the split in which it begins. Splits without one must not take their turn on the nodes:
 * if groups are three splits long, one of three nodes would get them all. */
static bool find_splits_with_rows(struct splitter *splitter, struct input_reader *reader, bool *has_rows)
{
    struct arena arena = {0};
    struct sql_context context = *splitter->context;
    struct parquet_file file;
    uint64_t size = reader->input->size;
    context.arena = &arena;
    bool ok = parquet_open(&context, (struct parquet_source){input_read, reader, size}, &file) ||
              input_blame(reader->input, 0, context.error);
    for (size_t i = 0; ok && i < file.group_count; i++)
        if (file.groups[i].offset < size) has_rows[file.groups[i].offset / splitter->split_bytes] = true;
    arena_deinit(&arena);
    return ok;
}

/* `reader` is NULL for a file that is not worth opening here. */
static bool add_splits(struct splitter *splitter, const struct input *input, struct input_reader *reader,
                       split_encoder *encode, const void *ctx)
{
    struct sql_context *context = splitter->context;
    uint64_t split_bytes = splitter->split_bytes;
    uint64_t count = input->size / split_bytes + (input->size % split_bytes != 0);
    if (count > SPLITS_MAX - splitter->count)
        return sql_fail(context->error, "54000", "the files make more than %d splits: give a larger split_size",
                        SPLITS_MAX);
    bool *has_rows = NULL;
    if (reader != NULL && splitter->footers_left != 0 && count > 1) {
        splitter->footers_left--;
        has_rows = ARENA_ARRAY(context->arena, bool, count);
        if (!find_splits_with_rows(splitter, reader, has_rows)) return false;
    }
    for (uint64_t i = 0; i < count; i++) {
        if (has_rows != NULL && !has_rows[i]) continue;
        uint64_t start = i * split_bytes;
        struct bytes split = encode(ctx, start, start + MIN(split_bytes, input->size - start), context->arena);
        splitter->splits = arena_grow(context->arena, splitter->splits, splitter->count, sizeof *splitter->splits);
        splitter->starts = arena_grow(context->arena, splitter->starts, splitter->count, sizeof *splitter->starts);
        splitter->starts[splitter->count] = start;
        splitter->splits[splitter->count++].bytes = split;
        if (!arena_check(context->arena, 0, context->error) || !sql_work(context, split.n)) return false;
    }
    return true;
}

bool splitter_add(struct splitter *splitter, const struct input *input, split_encoder *encode, const void *ctx)
{
    struct sql_error *err = splitter->context->error;
    struct blob_client *client = &splitter->client->files;
    if (input->size < LOCATED_BYTES_MIN || name_is_outside(input->name))
        return files_permit_read(splitter->client, input->name, err) && add_splits(splitter, input, NULL, encode, ctx);
    struct input_reader reader;
    splitter->placed_count = splitter->count;
    bool ok = input_open(&reader, splitter->client, input, err) && add_splits(splitter, input, &reader, encode, ctx) &&
              files_ok(client, content_blocks(client, reader.file.extents, 0, input->size, place_splits, splitter),
                       err);
    file_deinit(&reader.file);
    return ok;
}
