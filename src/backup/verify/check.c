/* check.c - reads the blocks of a backup, and checks them against their hashes.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>

#include "backup/repository/block_list.h"
#include "backup/repository/segment.h"
#include "backup/task/task.h"
#include "backup/verify/findings.h"
#include "base/buf_array.h"

/* What a verification has found. It goes on after damage, so that one backup can repair all of it. */
struct damage {
    struct error first;
    uint64_t blocks;
    bool hides_blocks;       /* a node of an index is among them */
    struct error unreported; /* why a report could not be written */
};

/* One stream of all chosen blocks, from which fibers take a task's worth in turn. */
struct block_check {
    struct backup_run *run;
    const struct backup_manifest *manifest;
    struct block_choice choice;
    struct damage *damage; /* NULL: the first damage ends the check */
    struct block_list_cursor cursor;
    bool owes_set;     /* the cursor is of a layer, whose set of keys comes first */
    size_t next_range; /* range_count stands for the chunks */
    struct turns turns;
};

static bool has_table(const struct block_check *c, uint32_t table)
{
    return c->choice.has_table == NULL || c->choice.has_table(c->choice.ctx, table);
}

/* False at the end. */
static bool find_more(struct block_check *c)
{
    const struct backup_manifest *manifest = c->manifest;
    while (c->cursor.range == NULL || !(c->owes_set || block_list_has_more(&c->cursor))) {
        if (c->next_range > manifest->range_count) return false;
        size_t next = c->next_range++;
        if (next < manifest->range_count && !has_table(c, manifest->ranges[next].table)) continue;
        const struct manifest_range *range = next < manifest->range_count ? &manifest->ranges[next] : &manifest->chunks;
        block_list_cursor_deinit(&c->cursor);
        c->cursor = (struct block_list_cursor){c->run, range};
        c->owes_set = range_is_layer(range);
    }
    return true;
}

static void note_damage(struct damage *damage, const struct error *err)
{
    if (damage->first.status == ST_OK) damage->first = *err;
}

static enum status take_blocks(struct block_check *c, struct buf *out, struct error *err)
{
    uint64_t bytes_max = dispatch_task_bytes(c->run), bytes = 0;
    enum status st = ST_OK;
    while (st == ST_OK && bytes < bytes_max && out->n < TASK_BLOCKS_MAX * sizeof(struct table_block) && find_more(c)) {
        struct table_block block = {0};
        struct chunk_block chunk = {0};
        bool is_chunk = c->cursor.range == &c->manifest->chunks;
        if (c->owes_set) block.block = c->cursor.range->replaced;
        else
            st = is_chunk ? block_list_next_chunk(&c->cursor, &chunk, err)
                          : block_list_next_block(&c->cursor, &block, err);
        c->owes_set = false;
        if (st == ST_CORRUPT && c->damage != NULL) { /* a node of the index: on to the next range */
            note_damage(c->damage, err);
            c->damage->blocks++;
            c->damage->hides_blocks = true;
            block_list_cursor_deinit(&c->cursor);
            c->cursor = (struct block_list_cursor){0};
            st = ST_OK;
            continue;
        }
        if (is_chunk && c->choice.has_chunk != NULL && !c->choice.has_chunk(c->choice.ctx, &chunk)) {
            c->run->progress.total--;
            continue;
        }
        if (is_chunk) block.block = chunk.block;
        buf_put(out, &block, sizeof block);
        bytes += block.block.size;
    }
    return st;
}

/* A task stops at its first damaged block. This reads the task's blocks again, and reports each that is damaged. */
static enum status find_damaged(struct block_check *c, const struct buf *blocks, struct error *err)
{
    struct damage *damage = c->damage;
    note_damage(damage, err);
    for (size_t i = 0; i < BUF_COUNT(*blocks, struct table_block) && !c->run->failed; i++) {
        const struct block_ref *block = &BUF_ITEMS(*blocks, struct table_block)[i].block;
        enum status st = repository_check_block(c->run, block, err);
        if (st != ST_OK && st != ST_CORRUPT && st != ST_NOT_FOUND) return st;
        damage->blocks += st != ST_OK;
        if (st == ST_CORRUPT && damage->unreported.status == ST_OK)
            (void)repair_report(c->run, block, &damage->unreported);
    }
    return ST_OK;
}

static enum status check_until_done(void *ctx, size_t lane, struct error *err)
{
    struct block_check *c = ctx;
    struct task_call call = {TASK_CHECK};
    struct buf blocks = {0};
    enum status st;
    do {
        buf_clear(&blocks);
        turn_take(&c->turns);
        st = c->run->failed ? ST_OK : take_blocks(c, &blocks, err);
        turn_give(&c->turns);
        if (st == ST_OK)
            st = dispatch_blocks(c->run, &call, (struct bytes){0}, (void *)blocks.p,
                                 blocks.n / sizeof(struct table_block), err);
        if (st == ST_CORRUPT && c->damage != NULL) st = find_damaged(c, &blocks, err);
    } while (st == ST_OK && blocks.n != 0);
    buf_deinit(&blocks);
    task_call_deinit(&call);
    return st;
}

static enum status run_check(struct block_check c)
{
    struct backup_run *run = c.run;
    const struct backup_manifest *manifest = c.manifest;
    uint64_t total = manifest->chunks.blocks;
    for (size_t i = 0; i < manifest->range_count; i++)
        if (has_table(&c, manifest->ranges[i].table))
            total += manifest->ranges[i].blocks + range_is_layer(&manifest->ranges[i]);
    run_begin_stage(run, "checking", total);
    enum status st = run_parallel(run, run_lanes(run), check_until_done, &c);
    block_list_cursor_deinit(&c.cursor);
    return st;
}

enum status check_blocks(struct backup_run *run, const struct backup_manifest *manifest, struct block_choice choice)
{
    return run_check((struct block_check){run, manifest, choice});
}

enum status backup_verify(struct backup_run *run, const struct backup_manifest *manifest)
{
    struct damage damage = {0};
    enum status st = run_check((struct block_check){run, manifest, .damage = &damage});
    run->progress.stage = NULL;
    if (damage.first.status == ST_OK) return st;
    if (st != ST_OK) run_note(run, "not every block was checked: %s", run->err.text);
    if (damage.hides_blocks && damage.unreported.status == ST_OK) (void)repair_report_index(run, &damage.unreported);
    if (damage.blocks == 0)
        return error_set(&run->err, ST_CORRUPT, "%s, but was whole when it was read again", damage.first.text);
    if (damage.unreported.status != ST_OK) run_note(run, "the damage can't be recorded: %s", damage.unreported.text);
    return error_set(&run->err, ST_CORRUPT, "%s. Damaged or missing blocks: %" PRIu64 ". %s", damage.first.text,
                     damage.blocks,
                     damage.unreported.status == ST_OK ? "Make a backup now, which writes them again"
                                                       : "Make a backup with --full now");
}

/* ---- the archive ---- */

struct segment_check {
    struct backup_run *run;
    struct findings *findings;
    struct error damage; /* the first in the archive */
    struct segment segment;
    struct block_home home;
};

/* Replaces the content of `out`. */
static enum status read_archived(struct segment_check *c, const struct block_ref *block, struct buf *out,
                                 struct error *err)
{
    buf_clear(out);
    c->run->progress.bytes += block->size;
    return repository_read_block_in(c->run, &c->home, block, buf_extend(out, block->size), err);
}

static enum status check_archived_chunks(struct segment_check *c, struct bytes changes, struct error *err)
{
    struct key_change change;
    struct buf content = {0};
    enum status st = ST_OK;
    for (struct reader in = reader_of(changes); key_change_get(&in, &change);) {
        struct reader chunks = reader_of(change.content);
        reader_bytes(&chunks, sizeof(struct blob_id));
        while (st == ST_OK && change.kind == CHANGE_BLOB && reader_left(&chunks) != 0) {
            struct chunk_block chunk = chunk_block_get(&chunks);
            if (!chunks.failed) st = read_archived(c, &chunk.block, &content, err);
        }
    }
    buf_deinit(&content);
    return st;
}

/* Notes the error if it is damage. A sealed segment that has lost its beginning looks like one with another key. */
static bool note_if_damage(struct segment_check *c, enum status st, const struct error *err)
{
    if (st != ST_CORRUPT && st != ST_NOT_FOUND && st != ST_DENIED) return false;
    if (c->damage.status == ST_OK) error_set(&c->damage, st, "%s", err->text);
    return true;
}

static enum status check_archived_block(void *ctx, size_t index, struct error *err)
{
    struct segment_check *c = ctx;
    const struct segment_block *block = &BUF_ITEMS(c->segment.blocks, struct segment_block)[index];
    struct change_batch batch;
    struct buf content = {0};
    enum status st = read_archived(c, &block->block, &content, err);
    for (struct reader in = reader_of(buf_view(&content)); st == ST_OK && change_batch_get(&in, &batch);)
        st = check_archived_chunks(c, batch.changes, err);
    buf_deinit(&content);
    if (st != ST_CORRUPT) return st;
    (void)note_if_damage(c, st, err);
    findings_add_loss(c->findings, block->first_second * 1000 - 1, block->last_second * 1000 - 1);
    return ST_OK;
}

/* A gap is no damage, but a whole restore fails within it. The status names the tables that are still not followed. */
static void note_gaps(struct segment_check *c)
{
    for (size_t i = 0; i < BUF_COUNT(c->segment.gaps, struct table_gap); i++) {
        const struct table_gap *gap = &BUF_ITEMS(c->segment.gaps, struct table_gap)[i];
        if (gap->until == GAP_OPEN && gap->cause == GAP_UNFOLLOWED) continue;
        hlc_t last = gap->until == GAP_OPEN ? c->segment.to : gap->until - 1;
        findings_add_seconds(c->findings, hlc_ms(gap->after) / 1000 + 1, hlc_ms(last) / 1000);
    }
}

/* The last segment may grow up to this time. */
static uint64_t latest_end_ms(const struct backup_run *run, uint64_t from_ms)
{
    return from_ms + 1000 * ((uint64_t)run->options.limits.segment_seconds + ROUND_SECONDS_MAX);
}

static enum status check_segment(struct segment_check *c, bool is_last)
{
    struct backup_run *run = c->run;
    struct inventory inventory = {0};
    uint64_t from_ms = hlc_ms(c->segment.from);
    c->home = segment_home(c->segment.from);
    note_gaps(c);
    enum status st = segment_read_inventory(run, &c->segment, &inventory);
    inventory_deinit(&inventory);
    if (st == ST_CORRUPT) { /* only the segment's own seconds need it */
        (void)note_if_damage(c, st, &run->err);
        findings_add_seconds(c->findings, from_ms / 1000 + 1,
                             (is_last ? latest_end_ms(run, from_ms) : hlc_ms(c->segment.to)) / 1000);
    } else if (st != ST_OK) {
        return st;
    }
    return run_parallel(run, BUF_COUNT(c->segment.blocks, struct segment_block), check_archived_block, c);
}

/* What lies before the segment may also be the time before the first chain, or between two. */
static void check_continuity(struct segment_check *c, const char *name, const struct buf *backups)
{
    hlc_t reached = c->findings->archive_end;
    c->findings->archive_end = MAX(reached, c->segment.to);
    if (c->segment.from <= reached) return;
    findings_add_loss(c->findings, hlc_ms(reached), hlc_ms(c->segment.from - 1));
    /* Old segments are removed in any order, so an interruption may leave holes before the oldest backup. */
    bool is_needed = backups->n == 0 || strcmp(name, backup_name_at(backups, 0)) > 0;
    if (is_needed && c->segment.from != c->segment.chain_began && c->damage.status == ST_OK)
        error_set(&c->damage, ST_CORRUPT, "the archive is damaged: the segment before " SEGMENTS "/%s is missing",
                  name);
}

enum status check_archive(struct backup_run *run, struct findings *findings, bool *out_is_complete)
{
    struct buf names = {0}, backups = {0};
    struct segment_check c = {run, findings};
    buf_clear(&findings->flaws);
    findings->archive_end = 0;
    enum status st = backup_list(run, &backups);
    if (st == ST_OK) st = segment_list(run, &names);
    size_t count = names.n / BACKUP_NAME_BYTES;
    run_begin_stage(run, "checking the archive", count);
    for (size_t i = 0; st == ST_OK && i < count; i++, run->progress.done++) {
        const char *name = backup_name_at(&names, i);
        st = segment_read(run, name, &c.segment);
        if (st == ST_OK) {
            check_continuity(&c, name, &backups);
            st = check_segment(&c, i + 1 == count);
        } else if (note_if_damage(&c, st, &run->err)) { /* a restore reads it even if another segment overlaps it */
            uint64_t from_ms = ms_of_name(name);
            findings_add_loss(findings, from_ms,
                              i + 1 < count ? ms_of_name(backup_name_at(&names, i + 1)) : latest_end_ms(run, from_ms));
            st = ST_OK;
        }
        segment_deinit(&c.segment);
    }
    run->progress.stage = NULL;
    buf_deinit(&names);
    buf_deinit(&backups);
    *out_is_complete = st == ST_OK;
    return c.damage.status != ST_OK ? error_set(&run->err, c.damage.status, "%s", c.damage.text) : st;
}

enum status backup_verify_archive(struct backup_run *run)
{
    struct findings findings = {0};
    bool is_complete;
    enum status st = check_archive(run, &findings, &is_complete);
    findings_deinit(&findings);
    return st;
}
