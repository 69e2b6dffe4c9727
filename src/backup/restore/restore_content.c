/* restore_content.c - walks the lists of a backup's chunks and blocks, and has them written into the cluster by tasks.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/repository/block_list.h"
#include "backup/repository/row_set.h"
#include "backup/restore/restore_internal.h"
#include "backup/task/task.h"
#include "base/buf_array.h"
#include "base/mem.h"

enum { BLOBS_PER_REQUEST = 1000, LANES_PER_RANGE = 3 };

/* ---- chunks ---- */

struct chunk_batch {
    struct restore *restore;
    struct chunk_block *chunks; /* with the ids and layouts that they get */
    size_t count;
};

static enum status each_chunk_batch(struct restore *r, enum status (*each)(struct chunk_batch *batch))
{
    size_t count_max = r->run->options.limits.batch_chunks;
    struct chunk_batch batch = {r, mem_alloc(count_max * sizeof *batch.chunks)};
    struct block_list_cursor cursor = {r->run, &r->manifest->chunks};
    enum status st = ST_OK;
    while (st == ST_OK && block_list_has_more(&cursor)) {
        struct chunk_block chunk;
        st = block_list_next_chunk(&cursor, &chunk, &r->run->err);
        if (st == ST_OK && restore_has_chunk(r, &chunk)) {
            chunk.id.blob = restored_blob(&r->rules, chunk.id.blob);
            chunk.layout = restored_layout(&r->rules, chunk.layout);
            batch.chunks[batch.count++] = chunk;
        }
        if (st != ST_OK || (batch.count < count_max && block_list_has_more(&cursor))) continue;
        st = each(&batch);
        batch.count = 0;
    }
    block_list_cursor_deinit(&cursor);
    mem_free(batch.chunks);
    return st;
}

static enum status write_chunk(void *ctx, size_t index, struct error *err)
{
    struct chunk_batch *batch = ctx;
    struct task_call call = {TASK_RESTORE_CHUNK};
    chunk_block_put(&batch->chunks[index], &call.body);
    enum status st = dispatch_task(batch->restore->run, &call, err);
    batch->restore->run->progress.done++;
    task_call_deinit(&call);
    return st;
}

static enum status write_batch(struct chunk_batch *batch)
{
    struct backup_run *run = batch->restore->run;
    run->progress.total = MAX(run->progress.total, run->progress.done + batch->count);
    return run_parallel(run, batch->count, write_chunk, batch);
}

static enum status adopt_batch(struct chunk_batch *batch)
{
    struct backup_run *run = batch->restore->run;
    struct buf body = {0};
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < batch->count; i++) {
        const struct chunk_id *id = &batch->chunks[i].id;
        if (id->index == 0) buf_put(&body, &id->blob, sizeof id->blob);
        if (body.n == BLOBS_PER_REQUEST * sizeof id->blob || (i + 1 == batch->count && body.n != 0))
            st = run_call(run, "adopt", &body, NULL, &run->err);
    }
    return st;
}

/* Blobs are adopted before the rows that refer to them are written: an interruption between the two then wastes space, and loses
 * nothing. Those of a single project are adopted together with their rows. */
enum status restore_chunks(struct restore *r)
{
    enum restore_scope scope = r->options->scope;
    if (scope != RESTORE_ALL && !chooses_files(scope)) return ST_OK;
    run_begin_stage(r->run, "restoring files", scope == RESTORE_ALL ? r->manifest->chunks.blocks : 0);
    enum status st = each_chunk_batch(r, write_batch);
    return st == ST_OK && scope != RESTORE_PROJECT ? each_chunk_batch(r, adopt_batch) : st;
}

/* ---- tables ---- */

/* The blocks of a range that no task has taken yet. */
struct range_feed {
    struct block_list_cursor cursor;
    struct table_block next; /* if has_next: taken from the cursor already */
    bool has_next;
    struct turns turns;
};

struct range_feeds {
    struct restore *restore;
    struct range_feed *feeds;
    size_t count;
};

static enum status look_ahead(struct range_feed *feed, struct error *err)
{
    if (feed->has_next || !block_list_has_more(&feed->cursor)) return ST_OK;
    enum status st = block_list_next_block(&feed->cursor, &feed->next, err);
    feed->has_next = st == ST_OK;
    if (!block_list_has_more(&feed->cursor)) block_list_cursor_deinit(&feed->cursor);
    return st;
}

/* Takes a task's worth. A value that is translated must be in one task. */
static enum status take_blocks(struct range_feed *feed, bool whole_keys, struct buf *out, struct error *err)
{
    uint64_t bytes_max = dispatch_task_bytes(feed->cursor.run), bytes = 0;
    enum status st;
    while ((st = look_ahead(feed, err)) == ST_OK && feed->has_next) {
        bool full = bytes >= bytes_max || out->n >= TASK_BLOCKS_MAX * sizeof feed->next;
        if (full && !(whole_keys && feed->next.continues)) break;
        buf_put(out, &feed->next, sizeof feed->next);
        bytes += feed->next.block.size;
        feed->has_next = false;
    }
    return st;
}

/* Returns the kind of the range's tasks. */
static enum task_kind put_header(const struct restore *r, const struct manifest_range *range,
                                 const struct import_target *target, struct buf *out)
{
    struct buf sets = {0}, encoded = {0};
    replacing_sets(r->manifest, (size_t)(range - r->manifest->ranges), &sets);
    enum task_kind kind = sets.n != 0 ? TASK_RESTORE_OTHERS : TASK_RESTORE_RANGE;
    for (size_t i = 0; i < BUF_COUNT(sets, struct block_ref); i++)
        block_ref_put(&BUF_ITEMS(sets, struct block_ref)[i], &encoded);
    if (kind == TASK_RESTORE_OTHERS) buf_put_lp(out, buf_view(&encoded));
    import_target_put(target, out);
    buf_deinit(&sets);
    buf_deinit(&encoded);
    return kind;
}

/* The records of a key must arrive in order, so a lane whose blocks end within a key keeps its turn until the key is complete. */
static enum status drain_feed(const struct restore *r, struct range_feed *feed, const struct import_target *target,
                              struct error *err)
{
    struct backup_run *run = r->run;
    const struct manifest_range *range = feed->cursor.range;
    struct buf header = {0}, blocks = {0};
    struct task_call call = {put_header(r, range, target, &header), .table = target->table, .at = &range->lo};
    bool has_turn = false;
    enum status st;
    do {
        buf_clear(&blocks);
        if (!has_turn) turn_take(&feed->turns);
        st = run->failed ? ST_OK : take_blocks(feed, needs_translation(target), &blocks, err);
        has_turn = feed->has_next && feed->next.continues;
        if (!has_turn) turn_give(&feed->turns);
        if (st == ST_OK)
            st = dispatch_blocks(run, &call, buf_view(&header), (void *)blocks.p, blocks.n / sizeof feed->next, err);
    } while (st == ST_OK && blocks.n != 0);
    if (st != ST_OK) { /* before another lane can write the rest of the key */
        error_prefix(err, st, "table '%s': ", r->tables[range->table].name);
        run_fail(run, st, err);
    }
    if (has_turn) turn_give(&feed->turns);
    buf_deinit(&header);
    buf_deinit(&blocks);
    task_call_deinit(&call);
    return st;
}

/* Each range gets one lane first. Lanes that are left over then join the ranges that are not finished. */
static enum status restore_range(void *ctx, size_t index, struct error *err)
{
    const struct range_feeds *all = ctx;
    const struct restore *r = all->restore;
    struct range_feed *feed = &all->feeds[index % all->count];
    uint32_t table = feed->cursor.range->table;
    if (!feed->has_next && !block_list_has_more(&feed->cursor)) return ST_OK;
    struct import_target target = restore_target(r, table);
    return drain_feed(r, feed, &target, err);
}

static enum status restore_trees(struct restore *r, bool are_layers)
{
    const struct backup_manifest *manifest = r->manifest;
    struct range_feeds all = {r, mem_zalloc((manifest->range_count + 1) * sizeof *all.feeds)};
    for (size_t i = 0; i < manifest->range_count; i++) {
        const struct manifest_range *range = &manifest->ranges[i];
        if (r->tables[range->table].chosen && range_is_layer(range) == are_layers)
            all.feeds[all.count++].cursor = (struct block_list_cursor){r->run, range};
    }
    enum status st = run_parallel(r->run, all.count * LANES_PER_RANGE, restore_range, &all);
    for (size_t i = 0; i < all.count; i++) block_list_cursor_deinit(&all.feeds[i].cursor);
    mem_free(all.feeds);
    return st;
}

/* Layers come last. Their keys are scattered, so the runs of the first trees would no longer fall into gaps. */
enum status restore_ranges(struct restore *r)
{
    uint64_t blocks = 0;
    for (size_t i = 0; i < r->manifest->range_count; i++)
        if (r->tables[r->manifest->ranges[i].table].chosen) blocks += r->manifest->ranges[i].blocks;
    run_begin_stage(r->run, "restoring tables", blocks);
    enum status st = restore_trees(r, false);
    return st == ST_OK ? restore_trees(r, true) : st;
}
