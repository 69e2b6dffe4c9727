/* replay.c - which times the archive reaches, and the backup and the segments that lead to one of them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/replay/replay.h"

#include <stdio.h>

#include "backup/task/task.h"
#include "backup/verify/findings.h"
#include "base/buf_array.h"
#include "base/mem.h"

enum { INVENTORY_LATE_SECONDS = 3 }; /* beyond which the user is told */

/* How many of the names are of times before this one's millisecond. */
static size_t count_before(const struct buf *names, hlc_t time)
{
    char name[BACKUP_NAME_BYTES];
    size_t count = 0;
    backup_name(time, name);
    while (count < names->n / BACKUP_NAME_BYTES && strcmp(backup_name_at(names, count), name) < 0) count++;
    return count;
}

/* ---- what can be restored ---- */

/* A chain is of use from its first backup on. */
static enum status add_span(struct backup_run *run, const struct buf *backups, const struct segment *last,
                            hlc_t first_from, struct buf *out_spans)
{
    for (size_t i = count_before(backups, first_from); i < backups->n / BACKUP_NAME_BYTES; i++) {
        struct backup_manifest backup;
        enum status st = backup_open(run, backup_name_at(backups, i), &backup);
        hlc_t moment = backup.inventory.moment;
        backup_manifest_deinit(&backup);
        if (st != ST_OK && st != ST_CORRUPT) return st;
        if (moment < first_from) continue;
        struct archived_span span = {second_with(moment), hlc_ms(last->to) / 1000};
        if (span.first_second <= span.last_second) buf_put(out_spans, &span, sizeof span);
        break;
    }
    return ST_OK;
}

static bool can_skip(bool skips_damage, enum status st)
{
    return skips_damage && (st == ST_CORRUPT || st == ST_DENIED);
}

static enum status find_spans(struct backup_run *run, bool skips_damage, struct buf *out_spans)
{
    struct buf backups = {0}, segments = {0};
    enum status st = backup_list(run, &backups);
    if (st == ST_OK) st = segment_list(run, &segments);
    for (size_t left = segments.n / BACKUP_NAME_BYTES; st == ST_OK && left != 0;) {
        struct segment last, first = {0};
        size_t end = left;
        st = segment_read_furthest(run, &segments, end, NULL, &last);
        if (can_skip(skips_damage, st)) {
            st = ST_OK;
            left--;
            continue;
        }
        if (st == ST_OK) left = count_before(&segments, last.chain_began);
        for (size_t i = left; st == ST_OK && first.from == 0; i++) {
            st = segment_read(run, backup_name_at(&segments, i), &first);
            if (can_skip(skips_damage, st) && i + 1 < end) st = ST_OK;
        }
        if (st == ST_OK) st = add_span(run, &backups, &last, first.from, out_spans);
        segment_deinit(&last);
        segment_deinit(&first);
    }
    buf_deinit(&backups);
    buf_deinit(&segments);
    return st;
}

enum status backup_archived_spans(struct backup_run *run, struct buf *out_spans)
{
    return find_spans(run, false, out_spans);
}

enum status replay_readable_spans(struct backup_run *run, struct buf *out_spans)
{
    return find_spans(run, true, out_spans);
}

enum status replay_find_newest(struct backup_run *run, struct newest_moment *out)
{
    struct buf spans = {0}, names = {0};
    *out = (struct newest_moment){0};
    enum status st = backup_list(run, &names);
    if (names.n != 0)
        snprintf(out->backup, sizeof out->backup, "%s", backup_name_at(&names, names.n / BACKUP_NAME_BYTES - 1));
    if (st == ST_OK) st = backup_archived_spans(run, &spans);
    if (spans.n != 0) out->second = BUF_ITEMS(spans, struct archived_span)[0].last_second;
    buf_deinit(&spans);
    buf_deinit(&names);
    return st;
}

static enum status refuse_time(struct replay *replay)
{
    struct backup_run *run = replay->run;
    struct buf spans = {0}, text = {0};
    char first[BACKUP_NAME_BYTES], last[BACKUP_NAME_BYTES];
    enum status st = backup_archived_spans(run, &spans);
    for (size_t i = 0; i < BUF_COUNT(spans, struct archived_span); i++) {
        const struct archived_span *span = &BUF_ITEMS(spans, struct archived_span)[i];
        buf_printf(&text, "%s %s to %s", i == 0 ? "it has" : ", and", backup_time_text(span->first_second, first),
                   backup_time_text(span->last_second, last));
    }
    buf_printf(&text, "%s%c", spans.n == 0 ? "`cairn backup archive` has not completed any second there" : "", 0);
    if (st == ST_OK)
        st = error_set(&run->err, ST_NOT_FOUND, "the archive in %s does not reach %s: %s",
                       run->options.storage->location, backup_time_text(replay->second, first), (const char *)text.p);
    buf_deinit(&spans);
    buf_deinit(&text);
    return st;
}

/* ---- opening ---- */

static enum status open_base(struct replay *replay, const char *wanted)
{
    struct backup_run *run = replay->run;
    struct buf names = {0};
    hlc_t time = second_begins(replay->second);
    enum status st = backup_list(run, &names);
    size_t earlier = count_before(&names, time);
    if (st == ST_OK && wanted == NULL && earlier == 0) st = refuse_time(replay);
    if (st == ST_OK)
        st = backup_open(run, wanted != NULL ? wanted : backup_name_at(&names, earlier - 1), &replay->base);
    buf_deinit(&names);
    if (st != ST_OK || replay->base.inventory.moment <= time) return st;
    return error_set(&run->err, ST_INVALID, "the backup is of a later time than --at");
}

static enum status refuse_hole(struct replay *replay, hlc_t reached, const struct segment *next)
{
    char from[BACKUP_NAME_BYTES], to[BACKUP_NAME_BYTES];
    if (next->chain_began > reached) return refuse_time(replay);
    return error_set(&replay->run->err, ST_CORRUPT, "the archive is damaged: what follows %s is missing, up to %s",
                     backup_time_text(hlc_ms(reached) / 1000, from), backup_time_text(hlc_ms(next->from) / 1000, to));
}

static enum status find_segments(struct replay *replay)
{
    struct buf names = {0};
    hlc_t reached = replay->base.inventory.moment, time = second_begins(replay->second);
    enum status st = segment_list(replay->run, &names);
    size_t earlier = count_before(&names, reached), next = 0, count = names.n / BACKUP_NAME_BYTES;
    struct segment first = {0};
    if (st == ST_OK && earlier != 0) st = segment_read_furthest(replay->run, &names, earlier, &next, &first);
    segment_deinit(&first);
    for (; st == ST_OK && (reached < time || replay->segments.n == 0); next++) {
        struct replayed_segment part = {.first_second = second_with(reached + 1)};
        st = next < count ? segment_read(replay->run, backup_name_at(&names, next), &part.segment)
                          : refuse_time(replay);
        if (st == ST_OK && part.segment.from > reached) st = refuse_hole(replay, reached, &part.segment);
        if (st != ST_OK || part.segment.to < reached) {
            segment_deinit(&part.segment);
            continue;
        }
        reached = MIN(part.segment.to, time);
        part.last_second = hlc_ms(reached) / 1000;
        part.home = segment_home(part.segment.from);
        buf_put(&replay->segments, &part, sizeof part);
    }
    buf_deinit(&names);
    return st;
}

static const struct segment *last_segment(const struct replay *replay)
{
    size_t count = BUF_COUNT(replay->segments, struct replayed_segment);
    return &BUF_ITEMS(replay->segments, struct replayed_segment)[count - 1].segment;
}

static enum status open_inventory(struct replay *replay)
{
    const struct segment *last = last_segment(replay);
    struct inventory *inventory = &replay->manifest.inventory;
    char seen[BACKUP_NAME_BYTES];
    enum status st = segment_read_inventory(replay->run, last, inventory);
    if (st != ST_OK) return st;
    if (memcmp(inventory->cluster_id, replay->base.inventory.cluster_id, CLUSTER_ID_BYTES) != 0)
        return error_set(&replay->run->err, ST_INVALID, "the backup and the archive are of different clusters");
    inventory->moment = second_begins(replay->second);
    replay->replayed = mem_zalloc(inventory->table_count + 1);
    if (last->inventory_seen > second_begins(replay->second + INVENTORY_LATE_SECONDS))
        run_note(replay->run, "archiving was behind then: the users and the list of key-value tables are those of %s",
                 backup_time_text(hlc_ms(last->inventory_seen) / 1000, seen));
    return ST_OK;
}

enum status replay_open(struct backup_run *run, const struct restore_time *time, struct replay *out)
{
    ASSERT(time->second != 0);
    *out = (struct replay){run, time->second, time->takes_unarchived};
    enum status st = open_base(out, time->backup);
    if (st == ST_OK) st = find_segments(out);
    if (st == ST_OK) st = open_inventory(out);
    if (st == ST_OK) replay_storage_open(out, time->scratch);
    return st;
}

void replay_close(struct replay *replay)
{
    replay_storage_close(replay);
    for (size_t i = 0; i < BUF_COUNT(replay->segments, struct replayed_segment); i++)
        segment_deinit(&BUF_ITEMS(replay->segments, struct replayed_segment)[i].segment);
    buf_deinit(&replay->segments);
    backup_manifest_deinit(&replay->base);
    backup_manifest_deinit(&replay->manifest);
    mem_free(replay->replayed);
}

/* ---- gaps ---- */

const struct table_gap *replay_next_gap(const struct replay *replay, size_t *at)
{
    const struct buf *gaps = &last_segment(replay)->gaps;
    while (*at < BUF_COUNT(*gaps, struct table_gap)) {
        const struct table_gap *gap = &BUF_ITEMS(*gaps, struct table_gap)[(*at)++];
        if (gap_covers(gap, replay->second)) return gap;
    }
    return NULL;
}

enum status replay_refuse_gap(struct replay *replay, const struct table_gap *gap)
{
    static const char *const causes[] = {[GAP_UNFOLLOWED] = UNFOLLOWED_TEXT,
                                         [GAP_DROPPED] = "it was dropped about then, with its last changes",
                                         [GAP_LOST] = "it was being repartitioned, restored or dropped"};
    char after[BACKUP_NAME_BYTES], until[BACKUP_NAME_BYTES];
    char project[32] = "";
    if (gap->project != PROJECT_DEFAULT) snprintf(project, sizeof project, " of project %u", gap->project);
    bool ends = gap->until != GAP_OPEN;
    return error_set(
        &replay->run->err, ST_UNSUPPORTED,
        "table '%s'%s was not archived after %s%s%s: %s. Choose another time with --at, or name a backup%s", gap->name,
        project, backup_time_text(hlc_ms(gap->after) / 1000, after), ends ? " and before " : "",
        ends ? backup_time_text(hlc_ms(gap->until) / 1000, until) : "", causes[gap->cause],
        gap->name[0] != TABLE_INTERNAL_MARK && gap->project == PROJECT_DEFAULT ? ", or leave it out with --except"
                                                                               : "");
}

/* ---- reading ---- */

struct read_ahead {
    struct replay *replay;
    const struct replayed_segment *part;
    const struct segment_block *blocks;
    struct buf contents[TASK_BLOCKS_AT_ONCE];
};

static enum status read_block(void *ctx, size_t index, struct error *err)
{
    struct read_ahead *ahead = ctx;
    const struct segment_block *block = &ahead->blocks[index];
    buf_clear(&ahead->contents[index]);
    if (block->last_second < ahead->part->first_second || block->first_second > ahead->part->last_second) return ST_OK;
    return repository_read_block_in(ahead->replay->run, &ahead->part->home, &block->block,
                                    buf_extend(&ahead->contents[index], block->block.size), err);
}

enum status replay_each_batch(struct replay *replay,
                              enum status (*each)(void *ctx, const struct change_batch *batch,
                                                  const struct block_home *home),
                              void *ctx)
{
    struct backup_run *run = replay->run;
    struct read_ahead ahead = {replay, BUF_ITEMS(replay->segments, struct replayed_segment)};
    struct change_batch batch;
    enum status st = ST_OK;
    run_begin_stage(run, "reading the archive", BUF_COUNT(replay->segments, struct replayed_segment));
    for (; st == ST_OK && run->progress.done < run->progress.total; run->progress.done++, ahead.part++) {
        const struct replayed_segment *part = ahead.part;
        size_t count = BUF_COUNT(part->segment.blocks, struct segment_block);
        for (size_t i = 0; st == ST_OK && i < count; i++) {
            if (i % TASK_BLOCKS_AT_ONCE == 0) {
                size_t some = MIN(count - i, (size_t)TASK_BLOCKS_AT_ONCE);
                ahead.blocks = BUF_ITEMS(part->segment.blocks, struct segment_block) + i;
                st = run_steps(run, (struct steps){some, TASK_BLOCKS_AT_ONCE, read_block, &ahead}, &run->err);
            }
            struct reader in = reader_of(buf_view(&ahead.contents[i % TASK_BLOCKS_AT_ONCE]));
            while (st == ST_OK && change_batch_get(&in, &batch))
                if (batch.second >= part->first_second && batch.second <= part->last_second)
                    st = each(ctx, &batch, &part->home);
            if (in.failed) st = error_set(&run->err, ST_CORRUPT, "the archive is damaged: a block can't be decoded");
        }
    }
    for (size_t i = 0; i < TASK_BLOCKS_AT_ONCE; i++) buf_deinit(&ahead.contents[i]);
    return st;
}
