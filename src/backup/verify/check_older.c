/* check_older.c - finds those of a place's older backups that can't be restored.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Reading all backups could take as many times longer than reading one as there are backups. So each verification reads every
 * manifest and every distinct tree's index nodes, and looks all blocks up in a listing, which finds what is missing. Of the blocks that the newest backup
 * lacks it reads some *shares*, which their hashes define, and the next verification goes on with the next share. Backups share
 * their blocks, so once the verified one is damaged, all shares are read.
 *
 * Nothing but that turn is remembered. A block that was found damaged has a report (repair.c), and is read each time until a backup
 * removes the report. By then the block is whole or missing. If a report can't be written, the turn stays.
 *
 * The listing is only a hint: a block that it lacks is read before it counts as missing. To bound its memory the check works in
 * passes, as prune.c does, and knows a block by the first eight bytes of its hash. A collision spares a block its check. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "backup/repository/block_list.h"
#include "backup/repository/seen_trees.h"
#include "backup/task/task.h"
#include "backup/verify/findings.h"
#include "base/buf_array.h"
#include "base/hex.h"

enum { SHARES = 8, READS_MIN = 64, DIGITS_MAX = 4 };

struct listed_block {
    uint64_t front; /* of its hash */
    bool is_reported, is_read;
};

struct older_check {
    struct backup_run *run;
    const struct buf *names;
    struct findings *findings;
    size_t undamaged; /* the names from this index on are of backups in which no damage was found */
    unsigned digits;
    uint64_t pass;     /* the value of those digits */
    struct buf listed; /* struct listed_block, sorted */
    uint64_t newest_blocks;
    unsigned shares;     /* that are read; 0: not chosen yet */
    struct buf batch;    /* struct block_ref: to be read */
    struct error damage; /* of the backup that is being checked */
    bool lacks_report;
    struct seen_trees whole; /* of the last backup in which this pass has found no damage */
};

static int compare_fronts(const void *a, const void *b)
{
    uint64_t left = ((const struct listed_block *)a)->front, right = ((const struct listed_block *)b)->front;
    return (left > right) - (left < right);
}

static bool is_in_pass(const struct older_check *c, const struct block_ref *block)
{
    return c->digits == 0 || get_be64(block->hash) >> (64 - 4 * c->digits) == c->pass;
}

static struct listed_block *find_listed(const struct older_check *c, const struct block_ref *block)
{
    struct listed_block wanted = {get_be64(block->hash)};
    if (c->listed.n == 0) return NULL;
    return bsearch(&wanted, c->listed.p, BUF_COUNT(c->listed, struct listed_block), sizeof wanted, compare_fronts);
}

/* The reports are listed first, because a backup removes a damaged block before its report. */
static enum status list_blocks(struct older_check *c)
{
    struct storage *storage = c->run->options.storage;
    struct buf reports = {0}, names = {0};
    struct block_ref block;
    char prefix[24] = "";
    if (c->digits != 0) snprintf(prefix, sizeof prefix, "%0*" PRIx64, (int)MIN(c->digits, DIGITS_MAX), c->pass);
    enum status st = repair_list_reports(c->run, &reports, &c->run->err);
    if (st == ST_OK) st = storage->ops->list(storage, (struct storage_name){BLOCKS, prefix}, &names, &c->run->err);
    buf_clear(&c->listed);
    struct bytes left = buf_view(&names);
    for (const char *name; (name = repository_next_name(&left)) != NULL;)
        if (hex_parse(bytes_str(name), block.hash, sizeof block.hash))
            buf_put(&c->listed, &(struct listed_block){get_be64(block.hash)}, sizeof(struct listed_block));
    if (c->listed.n != 0)
        qsort(c->listed.p, BUF_COUNT(c->listed, struct listed_block), sizeof(struct listed_block), compare_fronts);
    left = buf_view(&reports);
    for (const char *name; (name = repository_next_name(&left)) != NULL;) {
        struct listed_block *listed = repair_parse_report(name, &block) ? find_listed(c, &block) : NULL;
        if (listed != NULL) listed->is_reported = true;
    }
    buf_deinit(&reports);
    buf_deinit(&names);
    return st;
}

/* About as many blocks are read as the newest backup has. Hashes are even, so the first pass stands for all. */
static void choose_shares(struct older_check *c)
{
    uint64_t unread = 0, reads = MAX(c->newest_blocks, (uint64_t)READS_MIN);
    for (size_t i = 0; i < BUF_COUNT(c->listed, struct listed_block); i++)
        unread += !BUF_ITEMS(c->listed, struct listed_block)[i].is_read;
    unread <<= 4 * c->digits;
    c->shares = unread <= reads ? SHARES : (unsigned)MAX(SHARES * reads / unread, UINT64_C(1));
}

static bool has_turn(const struct older_check *c, const struct block_ref *block)
{
    return (block->hash[BLOCK_HASH_BYTES - 1] - c->findings->turn) % SHARES < c->shares;
}

static enum status read_block(void *ctx, size_t index, struct error *err)
{
    struct older_check *c = ctx;
    const struct block_ref *block = &BUF_ITEMS(c->batch, struct block_ref)[index];
    enum status st = repository_check_block(c->run, block, err);
    run_count_bytes(c->run, block->size);
    if (st == ST_OK) { /* only now, so that another backup which shares a damaged block reads it too */
        struct listed_block *listed = find_listed(c, block);
        if (listed != NULL) listed->is_read = true;
    }
    if (st != ST_CORRUPT && st != ST_NOT_FOUND) return st;
    if (c->damage.status == ST_OK) error_set(&c->damage, ST_CORRUPT, "%s", err->text);
    if (st == ST_CORRUPT && repair_report(c->run, block, err) != ST_OK) c->lacks_report = true;
    return ST_OK;
}

static enum status read_batch(struct older_check *c)
{
    struct steps steps = {BUF_COUNT(c->batch, struct block_ref), TASK_BLOCKS_AT_ONCE, read_block, c};
    enum status st = steps.count != 0 ? run_steps(c->run, steps, &c->run->err) : ST_OK;
    buf_clear(&c->batch);
    return st;
}

/* The cursor reads the nodes of an index itself. */
static void note_read(void *ctx, const struct block_ref *block)
{
    struct listed_block *listed = find_listed(ctx, block);
    if (listed != NULL) listed->is_read = true;
}

static enum status check_block(struct older_check *c, const struct block_ref *block, bool is_newest)
{
    if (!is_in_pass(c, block)) return ST_OK;
    const struct listed_block *listed = find_listed(c, block);
    if (is_newest) note_read(c, block);
    else if (listed == NULL || (!listed->is_read && (listed->is_reported || has_turn(c, block))))
        buf_put(&c->batch, block, sizeof *block);
    return BUF_COUNT(c->batch, struct block_ref) == TASK_BLOCKS_MAX ? read_batch(c) : ST_OK;
}

static enum status check_range(struct older_check *c, const struct manifest_range *range, bool is_newest)
{
    struct block_list_cursor cursor = {c->run, range, note_read, c};
    struct block_ref block;
    enum status st = range_is_layer(range) ? check_block(c, &range->replaced, is_newest) : ST_OK;
    if (seen_trees_have(&c->whole, range)) return st;
    while (st == ST_OK && c->damage.status == ST_OK && block_list_has_more(&cursor)) {
        st = run_must_stop(c->run) ? ST_STOPPED : block_list_next_ref(&cursor, &block, &c->run->err);
        if (st == ST_OK) st = check_block(c, &block, is_newest);
    }
    block_list_cursor_deinit(&cursor);
    return st;
}

/* Retention removes a manifest before its blocks. So a backup that still has its manifest has not lost a block to retention. */
static enum status judge_damage(struct older_check *c, size_t index)
{
    const char *name = backup_name_at(c->names, index);
    struct storage *storage = c->run->options.storage;
    struct buf content = {0};
    enum status st = storage->ops->get(storage, (struct storage_name){MANIFESTS, name}, &content, &c->run->err);
    buf_deinit(&content);
    if (st != ST_OK) return st == ST_NOT_FOUND ? ST_OK : st;
    findings_add_backup(c->findings, ms_of_name(name));
    if (index < c->undamaged) return ST_OK;
    c->undamaged = index + 1;
    error_set(&c->findings->cause, ST_CORRUPT, "the older backup %s can't be restored: %s", name, c->damage.text);
    return ST_OK;
}

static enum status check_backup(struct older_check *c, size_t index, bool is_newest)
{
    struct backup_manifest manifest;
    if (findings_have_backup(c->findings, ms_of_name(backup_name_at(c->names, index)))) return ST_OK;
    c->damage = (struct error){0};
    buf_clear(&c->batch);
    enum status st = backup_open(c->run, backup_name_at(c->names, index), &manifest);
    if (is_newest) c->newest_blocks = backup_manifest_blocks(&manifest);
    for (size_t i = 0; st == ST_OK && i < manifest.range_count; i++)
        st = check_range(c, &manifest.ranges[i], is_newest);
    if (st == ST_OK) st = check_range(c, &manifest.chunks, is_newest);
    if (st == ST_OK) st = read_batch(c);
    if (st == ST_OK && c->damage.status == ST_OK) seen_trees_take(&c->whole, &manifest);
    backup_manifest_deinit(&manifest);
    if (st == ST_NOT_FOUND) return ST_OK; /* it was removed meanwhile */
    /* A sealed manifest that has lost its beginning looks like one with another key. */
    if (st == ST_CORRUPT || st == ST_DENIED || st == ST_VERSION) c->damage = c->run->err;
    else if (st != ST_OK || c->damage.status == ST_OK) return st;
    return judge_damage(c, index);
}

/* It can only be guessed from the manifests how many blocks different trees share, so this assumes that they share none. */
static enum status choose_digits(struct older_check *c)
{
    struct seen_trees seen = {0};
    enum status st = ST_OK;
    uint64_t blocks = 0;
    for (size_t i = 0; st == ST_OK && i < c->names->n / BACKUP_NAME_BYTES; i++) {
        struct backup_manifest manifest;
        st = backup_open(c->run, backup_name_at(c->names, i), &manifest);
        blocks += seen_trees_count_other_blocks(&seen, &manifest);
        seen_trees_take(&seen, &manifest);
        if (st == ST_NOT_FOUND || st == ST_CORRUPT || st == ST_DENIED || st == ST_VERSION) st = ST_OK;
    }
    seen_trees_deinit(&seen);
    while (c->digits < DIGITS_MAX && blocks >> 4 * c->digits > c->run->options.limits.prune_blocks) c->digits++;
    return st;
}

enum status check_older_backups(struct backup_run *run, const char *verified, struct findings *findings)
{
    struct buf names = {0};
    struct older_check c = {run, &names, findings, .shares = verified == NULL ? SHARES : 0};
    enum status st = backup_list(run, &names);
    size_t older = names.n / BACKUP_NAME_BYTES;
    if (verified != NULL) {
        while (older != 0 && strcmp(backup_name_at(&names, older - 1), verified) >= 0) older--;
        names.n = older * BACKUP_NAME_BYTES;
        snprintf((char *)buf_extend(&names, BACKUP_NAME_BYTES), BACKUP_NAME_BYTES, "%s", verified);
    }
    run_begin_stage(run, "checking older backups", 0);
    if (st == ST_OK && older != 0) st = choose_digits(&c);
    for (; st == ST_OK && older != 0 && c.pass >> 4 * c.digits == 0; c.pass++) {
        st = list_blocks(&c);
        if (st == ST_OK && verified != NULL) st = check_backup(&c, older, true);
        if (c.shares == 0) choose_shares(&c);
        for (size_t i = older; st == ST_OK && i != 0; i--) st = check_backup(&c, i - 1, false);
        seen_trees_deinit(&c.whole);
    }
    for (size_t i = 0; i < older && !findings->has_whole_backup; i++)
        findings->has_whole_backup = !findings_have_backup(findings, ms_of_name(backup_name_at(&names, i)));
    if (!c.lacks_report) findings->turn = (findings->turn + c.shares) % SHARES;
    run->progress.stage = NULL;
    buf_deinit(&names);
    buf_deinit(&c.listed);
    buf_deinit(&c.batch);
    return st;
}
