/* layers.c - stores the changed keys of a range as a layer over an earlier copy, and decides when to read it whole instead.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A layer is a set of rows, and the records that those rows have at the backup's moment. A deleted key is in the set, and has no
 * record. So layers are merged without reading their records: their sets are united, and those rows are read from the cluster.
 *
 * The layers of a range have at most about half as much as its first tree. So a restore reads about one and a half times the data
 * at worst, and a whole read comes only after changes of that size, or once the layers are old. */
#include "backup/create/range_copy.h"
#include "backup/repository/block_list.h"
#include "backup/task/task.h"
#include "base/buf_array.h"

#define LAYERS_AGE_MS_MAX (7 * 24 * 3600 * UINT64_C(1000))
enum { TASK_SPANS_MAX = 16384 };

enum status changes_add(struct backup_run *run, const struct table_range *part, struct bytes spans,
                        struct row_set *changes, struct error *err)
{
    struct buf lo = {0}, hi = {0};
    struct row_set listed = {0};
    if (spans.n == 0) return ST_OK;
    if (place_ordered(part->table->definition.by)) {
        row_range_of_space(&lo, &hi, 0, &part->lo, &part->until, SPACE_HEAD);
    } else {
        row_prefix(&lo, 0, &part->lo, SPACE_HEAD);
        row_prefix(&hi, 0, &part->until, 0);
    }
    struct row_span within = {bytes_of(lo.p + ROW_TABLE_BYTES, lo.n - ROW_TABLE_BYTES),
                              bytes_of(hi.p + ROW_TABLE_BYTES, hi.n - ROW_TABLE_BYTES)};
    buf_put_bytes(&listed.encoded, spans);
    enum status st = row_set_sort(run, &listed, &within, err);
    buf_put_bytes(&changes->encoded, buf_view(&listed.encoded));
    row_set_deinit(&listed);
    buf_deinit(&lo);
    buf_deinit(&hi);
    return st;
}

/* ---- deciding ---- */

bool layers_are_old(const struct range_copy *copy, hlc_t moment)
{
    return copy->layered_ms != 0 && hlc_ms(moment) > copy->layered_ms + LAYERS_AGE_MS_MAX;
}

bool is_worth_layers(const struct backup_run *run, const struct range_copy *copy)
{
    return copy->trees[0].bytes >= run->options.limits.block_bytes;
}

/* A changed key is taken to be of the average size. One that is far larger makes the next backup read the range whole. */
bool layer_is_worthwhile(const struct range_copy *copy, const struct row_set *changes, uint64_t keys_max)
{
    const struct manifest_range *first = &copy->trees[0];
    uint64_t bytes = BUF_COUNT(changes->spans, struct row_span) * (first->bytes / MAX(first->keys, UINT64_C(1)));
    uint64_t set_bytes = changes->encoded.n;
    for (const struct manifest_range *layer = first + 1; layer < first + copy->tree_count; layer++) {
        bytes += layer->bytes;
        set_bytes += layer->replaced.size;
    }
    return bytes <= first->bytes / 2 && set_bytes <= CHANGED_SPANS_BYTES_MAX && keys_max >= first->keys / 2;
}

/* At the bound, the new layer takes in the newest one, and each older one that is no larger than those together. So a change is
 * stored again only when its layer at least doubles. */
static size_t count_layers_to_merge(const struct backup_run *run, const struct range_copy *copy,
                                    const struct row_set *rows)
{
    size_t layers = copy->tree_count - 1, merged = 0;
    uint64_t set_bytes = rows->encoded.n;
    if (layers < run->options.limits.layers) return 0;
    while (merged < layers && (merged == 0 || copy->trees[layers - merged].replaced.size <= set_bytes))
        set_bytes += copy->trees[layers - merged++].replaced.size;
    return merged;
}

static enum status merge_layers(struct backup_run *run, struct range_copy *copy, struct row_set *rows,
                                struct error *err)
{
    struct buf sets = {0};
    for (size_t left = count_layers_to_merge(run, copy, rows); left != 0; left--) {
        struct manifest_range *layer = &copy->trees[--copy->tree_count];
        buf_put(&sets, &layer->replaced, sizeof layer->replaced);
        buf_deinit(&layer->root);
    }
    enum status st = row_set_read(run, BUF_ITEMS(sets, struct block_ref), BUF_COUNT(sets, struct block_ref), rows, err);
    buf_deinit(&sets);
    return st;
}

/* ---- copying ---- */

static enum status copy_rows(struct backup_run *run, const struct table_range *range, const struct row_set *rows,
                             struct manifest_range *layer, uint64_t *expiry_ms, struct error *err)
{
    const struct row_span *spans = BUF_ITEMS(rows->spans, const struct row_span);
    size_t left = BUF_COUNT(rows->spans, struct row_span);
    struct task_call call = {TASK_COPY_ROWS, .table = range->table->id, .at = &range->lo};
    struct block_list_writer index = {run, layer};
    enum status st = ST_OK;
    for (struct copy_cursor cursor = {0}; st == ST_OK && left != 0 && !run->failed;) {
        size_t count = MIN(left, (size_t)TASK_SPANS_MAX);
        copy_request_put(PUT_IF_ABSENT, range->table, run->cluster.moment, &range->until, &cursor, &call.body);
        point_put(&range->lo, &call.body);
        buf_put_varint(&call.body, range->table->definition.by.kind);
        buf_put_varint(&call.body, range->table->definition.by.argument);
        buf_put_u8(&call.body, count == left);
        for (size_t i = 0; i < count; i++) row_span_put(&spans[i], &call.body);
        if ((st = dispatch_task(run, &call, err)) != ST_OK) break;
        uint64_t done = reader_varint(&call.result);
        struct bytes blocks;
        st = done <= count ? copy_answer_take(&call, &blocks, &cursor, expiry_ms, err) : dispatch_cut_short(err);
        if (st != ST_OK) break;
        st = block_list_add_blocks(&index, blocks, err);
        spans += done;
        left -= done;
    }
    if (st == ST_OK && !run->failed) st = block_list_finish(&index, err);
    block_list_writer_deinit(&index);
    task_call_deinit(&call);
    return st;
}

enum status layer_add(struct backup_run *run, struct range_copy *copy, struct row_set *changes, struct error *err)
{
    struct manifest_range layer = {0};
    enum status st = merge_layers(run, copy, changes, err);
    if (st == ST_OK) st = copy_rows(run, &copy->range, changes, &layer, &copy->expiry_ms, err);
    if (st == ST_OK) /* always, as an index node: a damaged one would spoil the whole range */
        st = repository_put_block(run, PUT_ALWAYS, buf_view(&changes->encoded), &layer.replaced,
                                  &run->progress.stored_bytes, err);
    range_copy_add_tree(copy, &layer);
    if (copy->layered_ms == 0) copy->layered_ms = hlc_ms(run->cluster.moment);
    return st;
}
