/* create_tables.c - copies each table as it was at a backup's moment, range by range: not at all, by its changes, or whole.
 * SPDX-License-Identifier: Apache-2.0
 *
 * 1. The memos give a table the ranges of its earlier copies. Each is brought up to date if its partitions can tell what has changed.
 * 2. What is left is cut at the boundaries of the partitions, and read whole. */
#include "backup/create/memos.h"
#include "backup/repository/block_list.h"
#include "backup/repository/listed_blocks.h"
#include "backup/task/task.h"
#include "base/buf_array.h"
#include "base/cluster_version.h"
#include "base/mem.h"
#include "base/mutation.h"

struct copied_range {
    struct range_copy copy; /* without trees: it has yet to be read whole */
    bool is_done, is_counted;
    uint64_t counted_keys; /* by the partitions that begin in it */
};

struct table_copy {
    struct backup_run *run;
    struct memos *memos;
    const struct backup_manifest *previous;
    enum put_mode mode;
    bool lists_changes; /* the cluster's version does */
    struct buf ranges;  /* struct copied_range: they cover all tables, in their order */
    struct buf *starts; /* for each table, struct point: where its partitions begin, and then its end */
};

/* ---- ranges and partitions ---- */

static void list_partitions(const struct inventory_table *table, struct buf *out_starts)
{
    struct point at, end;
    place_all(table->definition.by, &at, &end);
    for (struct reader in = reader_of(table->boundaries); !point_equal(&at, &end);
         at = reader_left(&in) != 0 ? point_get(&in) : end)
        buf_put(out_starts, &at, sizeof at);
    buf_put(out_starts, &end, sizeof end);
}

/* The start of the partition that has a point; its end follows. */
static const struct point *partition_at(const struct table_copy *c, const struct inventory_table *table,
                                        const struct point *at)
{
    const struct buf *all = &c->starts[table - c->run->cluster.tables];
    const struct point *starts = BUF_ITEMS(*all, const struct point);
    size_t first = 0, end = BUF_COUNT(*all, struct point) - 1;
    while (first + 1 < end) {
        size_t middle = first + (end - first) / 2;
        if (point_compare(&starts[middle], at) <= 0) first = middle;
        else end = middle;
    }
    return &starts[first];
}

/* Moves `part` on to what the range has in its next partition. Begin with a zeroed one. */
static bool next_part(const struct table_copy *c, const struct table_range *range, struct table_range *part)
{
    struct point lo = part->table != NULL ? part->until : range->lo;
    if (point_equal(&lo, &range->until)) return false;
    const struct point *end = partition_at(c, range->table, &lo) + 1;
    *part = (struct table_range){range->table, lo, point_compare(end, &range->until) < 0 ? *end : range->until};
    return true;
}

static bool begins_partition(const struct table_copy *c, const struct table_range *range)
{
    return point_equal(partition_at(c, range->table, &range->lo), &range->lo);
}

static void list_earlier_ranges(struct table_copy *c, const struct inventory_table *table)
{
    struct point at, end;
    for (place_all(table->definition.by, &at, &end); point_compare(&at, &end) < 0;) {
        struct copied_range next = {0};
        if (!memos_find_range(c->memos, table, &at, &next.copy))
            next.copy.range = (struct table_range){table, at, partition_at(c, table, &at)[1]};
        buf_put(&c->ranges, &next, sizeof next);
        at = next.copy.range.until;
    }
}

/* Neighbours in one partition become one range. */
static void cut_ranges_to_read(struct table_copy *c)
{
    struct buf cut = {0};
    for (size_t i = 0; i < BUF_COUNT(c->ranges, struct copied_range); i++) {
        const struct copied_range *range = &BUF_ITEMS(c->ranges, struct copied_range)[i];
        if (range->is_done) buf_put(&cut, range, sizeof *range);
        for (struct table_range part = {0}; !range->is_done && next_part(c, &range->copy.range, &part);) {
            struct copied_range *before = begins_partition(c, &part)
                                              ? NULL
                                              : (struct copied_range *)(void *)(cut.p + cut.n) - 1;
            if (before != NULL && !before->is_done) before->copy.range.until = part.until;
            else buf_put(&cut, &(struct copied_range){{part}}, sizeof *range);
        }
    }
    buf_deinit(&c->ranges);
    c->ranges = cut;
}

/* ---- asking the partitions ---- */

struct range_state {
    hlc_t stamp;       /* or STAMP_UNKNOWN */
    uint64_t keys_max; /* of all its partitions */
    bool knows_changes;
    struct row_set changes;
};

static enum status ask_partition(struct table_copy *c, const struct table_range *part, const struct range_copy *earlier,
                                 struct buf *out_answer, struct error *err)
{
    struct buf body = {0}, question = {0};
    if (c->lists_changes) {
        buf_put_u8(&question, STAMP_ASKS_CHANGES);
        buf_put_varint(&question, earlier->moment);
        buf_put_varint(&question, earlier->stamp);
    }
    buf_put_varint(&body, part->table->id);
    buf_put_varint(&body, part->table->rows);
    buf_put_varint(&body, c->run->cluster.moment);
    buf_put_varint(&body, true); /* keys only, and one byte of them */
    buf_put_varint(&body, 1);
    point_put(&part->until, &body);
    export_position_put(&(struct export_position){part->lo, .element = buf_view(&question)}, &body);
    buf_deinit(&question);
    enum status st = run_call(c->run, "stamp", &body, out_answer, err);
    return st == ST_OK ? ST_OK : error_prefix(err, st, "table '%s': ", part->table->definition.name);
}

/* Before cluster version 7 a partition tells only its stamp, and only if that is not above the moment. */
static enum status take_answer(struct table_copy *c, struct copied_range *range, const struct table_range *part,
                               struct reader in, struct range_state *state, struct error *err)
{
    const struct range_copy *earlier = &range->copy;
    hlc_t stamp = reader_varint(&in);
    bool is_whole = point_equal(&part->lo, &earlier->range.lo) && point_equal(&part->until, &earlier->range.until);
    if (!in.failed && is_whole) state->stamp = stamp;
    if (!c->lists_changes) {
        state->knows_changes = state->stamp == earlier->stamp && earlier->stamp <= earlier->moment;
        return ST_OK;
    }
    uint64_t keys = reader_varint(&in);
    state->keys_max += keys;
    range->is_counted = range->is_counted && !in.failed;
    if (begins_partition(c, part)) range->counted_keys += keys;
    state->knows_changes = reader_u8(&in) != 0 && state->knows_changes;
    return state->knows_changes ? changes_add(c->run, part, reader_bytes(&in, reader_left(&in)), &state->changes, err)
                                : ST_OK;
}

/* What has happened since the moment of the range's copy. The caller deinits the changes. */
static enum status ask_state(struct table_copy *c, struct copied_range *range, struct range_state *out,
                             struct error *err)
{
    struct buf answer = {0};
    enum status st = ST_OK;
    bool is_multi = range->copy.range.table->definition.by.kind == EVERYWHERE, can_ask = c->lists_changes || !is_multi;
    *out = (struct range_state){STAMP_UNKNOWN, .knows_changes = can_ask};
    range->is_counted = c->lists_changes && !is_multi; /* whose replicas count other keys than they export */
    range->counted_keys = 0;
    for (struct table_range part = {0}; st == ST_OK && can_ask && next_part(c, &range->copy.range, &part);) {
        st = ask_partition(c, &part, &range->copy, &answer, err);
        if (st == ST_OK) st = take_answer(c, range, &part, reader_of(buf_view(&answer)), out, err);
    }
    buf_deinit(&answer);
    return st == ST_OK && out->knows_changes ? row_set_sort(c->run, &out->changes, NULL, err) : st;
}

static void finish_range(struct table_copy *c, struct copied_range *range, hlc_t stamp)
{
    range->copy.moment = c->run->cluster.moment;
    range->copy.stamp = stamp;
    range->is_done = true;
    memos_add_range(c->memos, &range->copy);
    c->run->progress.done++;
}

/* ---- bringing a copy up to date ---- */

static void count_unread(struct backup_run *run, const struct manifest_range *trees, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        run->progress.keys += trees[i].keys;
        run->progress.bytes += trees[i].bytes;
        run->progress.unread_bytes += trees[i].bytes;
    }
}

/* False: the range has to be read whole. That also reports the cause, if a layer has failed for one that concerns all reads.
 * A large range keeps a key that has expired until an op removes it. It would be restored as expired. */
static bool add_changes(struct table_copy *c, struct range_copy *copy, struct range_state *state)
{
    struct backup_run *run = c->run;
    struct error ignored;
    bool has_changed = state->changes.spans.n != 0, has_expired = copy->expiry_ms <= hlc_ms(run->cluster.moment);
    bool may_add = c->lists_changes && is_worth_layers(run, copy) &&
                   layer_is_worthwhile(copy, &state->changes, state->keys_max);
    if (!state->knows_changes || ((has_changed || has_expired) && !may_add) || !storage_has_copy(run, copy))
        return false;
    if (has_changed && (layer_add(run, copy, &state->changes, &ignored) != ST_OK || run->failed)) return false;
    count_unread(run, copy->trees, copy->tree_count - has_changed);
    return true;
}

/* A small range that is no partition is read again, so that it can join its neighbours. */
static bool is_worth_updating(const struct table_copy *c, const struct range_copy *copy)
{
    const struct point *partition = partition_at(c, copy->range.table, &copy->range.lo);
    bool is_partition = point_equal(partition, &copy->range.lo) && point_equal(partition + 1, &copy->range.until);
    return copy->moment < c->run->cluster.moment && !layers_are_old(copy, c->run->cluster.moment) &&
           (is_partition || is_worth_layers(c->run, copy));
}

static enum status update_range(void *ctx, size_t number, struct error *err)
{
    struct table_copy *c = ctx;
    struct copied_range *range = &BUF_ITEMS(c->ranges, struct copied_range)[number];
    struct range_copy *copy = &range->copy;
    struct range_state state = {0};
    enum status st = ST_OK;
    if (copy->tree_count == 0) return ST_OK;
    if (copy->moment == c->run->cluster.moment && storage_has_copy(c->run, copy)) {
        count_unread(c->run, copy->trees, copy->tree_count);
        finish_range(c, range, copy->stamp);
    } else if (is_worth_updating(c, copy)) {
        st = ask_state(c, range, &state, err);
        if (st == ST_OK && add_changes(c, copy, &state)) finish_range(c, range, state.stamp);
    }
    if (!range->is_done) range_copy_deinit(copy);
    row_set_deinit(&state.changes);
    return st;
}

/* ---- reading a range whole ---- */

/* The previous backup's range that began at the same point. NULL: there is none, or the tasks can't use a forecast. */
static const struct manifest_range *range_to_forecast(const struct table_copy *c, const struct table_range *range)
{
    if (c->run->listed_blocks.n == 0 || c->run->task_node_count == 0) return NULL;
    for (size_t i = 0; i < c->previous->range_count; i++) {
        const struct manifest_range *before = &c->previous->ranges[i];
        if (c->previous->inventory.tables[before->table].id == range->table->id && point_equal(&before->lo, &range->lo))
            return before;
    }
    return NULL;
}

static enum status read_range(struct table_copy *c, struct range_copy *out, struct error *err)
{
    const struct table_range *range = &out->range;
    struct manifest_range tree = {0};
    struct point at = range->lo;
    struct task_call call = {TASK_COPY_RANGE, .table = range->table->id, .at = &at};
    struct block_list_writer index = {c->run, &tree};
    struct forecast forecast = {{c->run, range_to_forecast(c, range)}};
    struct buf start = {0};
    enum status st = ST_OK;
    out->expiry_ms = UINT64_MAX;
    export_position_put(&(struct export_position){range->lo}, &start);
    for (struct copy_cursor cursor = {buf_view(&start)}; st == ST_OK && cursor.position.n != 0 && !c->run->failed;) {
        struct reader position = reader_of(cursor.position);
        struct bytes blocks;
        at = point_get(&position);
        copy_request_put(c->mode, range->table, c->run->cluster.moment, &range->until, &cursor, &call.body);
        forecast_put(&forecast, &call.body);
        st = dispatch_task(c->run, &call, err);
        if (st == ST_OK) st = copy_answer_take(&call, &blocks, &cursor, &out->expiry_ms, err);
        if (st != ST_OK) break;
        forecast_advance(&forecast, blocks);
        if (!(MUTATION("backup_skips_moved_task") && call.repeats != 0))
            st = block_list_add_blocks(&index, blocks, err);
    }
    if (st == ST_OK && !c->run->failed) st = block_list_finish(&index, err);
    range_copy_add_tree(out, &tree);
    block_list_writer_deinit(&index);
    forecast_deinit(&forecast);
    task_call_deinit(&call);
    buf_deinit(&start);
    return st;
}

static enum status copy_whole_range(void *ctx, size_t number, struct error *err)
{
    struct table_copy *c = ctx;
    struct copied_range *range = &BUF_ITEMS(c->ranges, struct copied_range)[number];
    struct range_state state;
    if (range->is_done) return ST_OK;
    range->copy.stamp = STAMP_UNKNOWN;
    enum status st = ask_state(c, range, &state, err);
    if (st == ST_OK) st = read_range(c, &range->copy, err);
    if (st == ST_OK && !c->run->failed) finish_range(c, range, state.stamp);
    row_set_deinit(&state.changes);
    return st;
}

/* ---- the whole ---- */

/* Only the earlier blocks could tell which keys a layer replaces. So a table with layers is taken to have as many keys as its
 * partitions have counted, or else as many as its first trees. */
static void count_replaced_keys(const struct copied_range *ranges, size_t count)
{
    struct manifest_range *last_layer = NULL;
    uint64_t listed = 0, first = 0, counted = 0;
    bool is_counted = true;
    for (const struct copied_range *range = ranges; range < ranges + count; range++) {
        const struct range_copy *copy = &range->copy;
        listed += ranges_count_keys(copy->trees, copy->tree_count);
        first += ranges_count_keys(copy->trees, MIN(copy->tree_count, 1));
        counted += range->counted_keys;
        is_counted = is_counted && range->is_counted;
        if (copy->tree_count > 1) last_layer = &copy->trees[copy->tree_count - 1];
    }
    if (last_layer != NULL) last_layer->replaced_keys = listed - MIN(listed, is_counted ? counted : first);
}

static void move_trees(struct table_copy *c, struct backup_manifest *out)
{
    struct copied_range *ranges = BUF_ITEMS(c->ranges, struct copied_range);
    size_t count = BUF_COUNT(c->ranges, struct copied_range);
    struct buf trees = {0};
    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && ranges[end].copy.range.table == ranges[first].copy.range.table) end++;
        count_replaced_keys(ranges + first, end - first);
    }
    for (size_t i = 0; i < count; i++) {
        const struct range_copy *copy = &ranges[i].copy;
        for (size_t k = 0; k < copy->tree_count; k++) {
            copy->trees[k].table = (uint32_t)(copy->range.table - c->run->cluster.tables);
            copy->trees[k].lo = copy->range.lo;
            buf_put(&trees, &copy->trees[k], sizeof *copy->trees);
        }
        mem_free(copy->trees);
    }
    out->ranges = BUF_ITEMS(trees, struct manifest_range);
    out->range_count = BUF_COUNT(trees, struct manifest_range);
}

enum status copy_tables(struct memos *memos, const struct backup_manifest *previous, enum put_mode mode,
                        uint32_t cluster_version, struct backup_manifest *out)
{
    struct backup_run *run = memos->run;
    struct table_copy c = {run, memos, previous, mode, cluster_version >= FEATURE_RANGE_STAMPS};
    c.starts = mem_zalloc((run->cluster.table_count + 1) * sizeof *c.starts);
    for (size_t i = 0; i < run->cluster.table_count; i++) {
        list_partitions(&run->cluster.tables[i], &c.starts[i]);
        list_earlier_ranges(&c, &run->cluster.tables[i]);
    }
    run_begin_stage(run, "copying tables", BUF_COUNT(c.ranges, struct copied_range));
    enum status st = run_parallel(run, run->progress.total, update_range, &c);
    if (st == ST_OK) cut_ranges_to_read(&c);
    run->progress.total = BUF_COUNT(c.ranges, struct copied_range);
    if (st == ST_OK) st = run_parallel(run, run->progress.total, copy_whole_range, &c);
    move_trees(&c, out);
    run->progress.keys = ranges_count_keys(out->ranges, out->range_count);
    for (size_t i = 0; i < run->cluster.table_count; i++) buf_deinit(&c.starts[i]);
    mem_free(c.starts);
    buf_deinit(&c.ranges);
    return st;
}
