/* prune.c - removes old backups, and the blocks that no backup needs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * To bound its memory it works in passes, each on the blocks whose names begin with the same hexadecimal digits. It remembers only
 * the first eight bytes of a needed hash: a collision keeps a block that could go.
 *
 * Removing old backups takes one pass for each million blocks, by the first digits of their names. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "backup/backup_internal.h"
#include "backup/repository/block_list.h"
#include "backup/repository/seen_trees.h"
#include "backup/repository/segment.h"
#include "base/hex.h"
#include "blob/digest.h"

enum { DIGITS_MAX = 4 };

struct pruning {
    struct backup_run *run;
    struct buf kept, doomed; /* names of backups */
    unsigned digits;
    uint64_t pass;     /* the value of those digits */
    struct buf needed; /* uint64_t */
};

static const char *name_at(const struct buf *names, size_t offset) { return (const char *)names->p + offset; }

static int compare_names(const void *a, const void *b) { return strcmp(a, b); }

static int compare_numbers(const void *a, const void *b)
{
    uint64_t left = *(const uint64_t *)a, right = *(const uint64_t *)b;
    return (left > right) - (left < right);
}

static void note_needed(void *ctx, const struct block_ref *block)
{
    struct pruning *p = ctx;
    uint64_t front = get_be64(block->hash);
    if (p->digits == 0 || front >> (64 - 4 * p->digits) == p->pass) buf_put(&p->needed, &front, sizeof front);
}

static enum status walk_range(struct pruning *p, const struct seen_trees *seen, const struct manifest_range *range)
{
    struct block_list_cursor cursor = {p->run, range, note_needed, p};
    struct block_ref block;
    enum status st = ST_OK;
    if (range_is_layer(range)) note_needed(p, &range->replaced);
    if (seen_trees_have(seen, range)) return ST_OK;
    while (st == ST_OK && block_list_has_more(&cursor))
        if ((st = block_list_next_ref(&cursor, &block, &p->run->err)) == ST_OK) note_needed(p, &block);
    block_list_cursor_deinit(&cursor);
    return st;
}

static enum status find_needed(struct pruning *p)
{
    enum status st = ST_OK;
    struct seen_trees seen = {0};
    buf_clear(&p->needed);
    for (size_t at = 0; st == ST_OK && at < p->kept.n; at += BACKUP_NAME_BYTES) {
        struct backup_manifest manifest;
        st = backup_open(p->run, name_at(&p->kept, at), &manifest);
        for (size_t i = 0; st == ST_OK && i < manifest.range_count; i++) st = walk_range(p, &seen, &manifest.ranges[i]);
        if (st == ST_OK) st = walk_range(p, &seen, &manifest.chunks);
        seen_trees_take(&seen, &manifest);
    }
    seen_trees_deinit(&seen);
    if (p->needed.n != 0) qsort(p->needed.p, p->needed.n / sizeof(uint64_t), sizeof(uint64_t), compare_numbers);
    return st;
}

static bool is_needed(const struct pruning *p, const uint8_t *hash)
{
    uint64_t front = get_be64(hash);
    return p->needed.n != 0 && bsearch(&front, p->needed.p, p->needed.n / sizeof front, sizeof front, compare_numbers);
}

/* Also what an interrupted write has left. A file that is not named like a block is not ours, and stays. */
static enum status remove_other_blocks(struct pruning *p)
{
    struct backup_run *run = p->run;
    struct storage *storage = run->options.storage;
    struct buf names = {0};
    uint8_t hash[BLOCK_HASH_BYTES];
    char prefix[24] = "";
    if (p->digits != 0) snprintf(prefix, sizeof prefix, "%0*" PRIx64, (int)MIN(p->digits, DIGITS_MAX), p->pass);
    enum status st = storage->ops->list(storage, (struct storage_name){BLOCKS, prefix}, &names, &run->err);
    struct storage_removal removal = {storage, BLOCKS, run_stop(run)};
    struct bytes left = buf_view(&names);
    for (const char *name; st == ST_OK && !run_must_stop(run) && (name = repository_next_name(&left)) != NULL;) {
        size_t length = strcspn(name, ".");
        if (!hex_parse(bytes_of(name, length), hash, sizeof hash)) continue;
        if (name[length] != 0 || !is_needed(p, hash)) st = storage_removal_add(&removal, name, &run->err);
    }
    buf_deinit(&names);
    return storage_removal_end(&removal, st, &run->err);
}

static enum status choose_digits(struct pruning *p)
{
    struct seen_trees seen = {0};
    uint64_t blocks = 0;
    enum status st = ST_OK;
    for (size_t at = 0; st == ST_OK && at < p->kept.n; at += BACKUP_NAME_BYTES) {
        struct backup_manifest manifest;
        st = backup_open(p->run, name_at(&p->kept, at), &manifest);
        blocks += seen_trees_count_other_blocks(&seen, &manifest);
        seen_trees_take(&seen, &manifest);
    }
    seen_trees_deinit(&seen);
    while (p->digits < DIGITS_MAX && blocks >> 4 * p->digits > p->run->options.limits.prune_blocks) p->digits++;
    return st;
}

static enum status remove_manifests(struct pruning *p)
{
    struct storage *storage = p->run->options.storage;
    struct storage_removal removal = {storage, MANIFESTS, run_stop(p->run)};
    enum status st = ST_OK;
    for (size_t at = 0; st == ST_OK && at < p->doomed.n; at += BACKUP_NAME_BYTES)
        st = storage_removal_add(&removal, name_at(&p->doomed, at), &p->run->err);
    st = storage_removal_end(&removal, st, &p->run->err);
    return st == ST_OK ? storage->ops->sync(storage, MANIFESTS, &p->run->err) : st;
}

enum status repository_prune(struct backup_run *run, const struct buf *kept)
{
    struct pruning p = {run};
    struct buf names = {0};
    ASSERT(kept->n != 0);
    run_begin_stage(run, "removing old backups", 0);
    enum status st = backup_list(run, &names);
    for (size_t at = 0; at < names.n; at += BACKUP_NAME_BYTES) {
        /* One that is newer than all of `kept` was not known when those were chosen. */
        bool stays = strcmp(name_at(&names, at), name_at(kept, kept->n - BACKUP_NAME_BYTES)) > 0 ||
                     bsearch(name_at(&names, at), kept->p, kept->n / BACKUP_NAME_BYTES, BACKUP_NAME_BYTES,
                             compare_names);
        buf_put(stays ? &p.kept : &p.doomed, name_at(&names, at), BACKUP_NAME_BYTES);
    }
    if (st == ST_OK) st = choose_digits(&p);
    for (; st == ST_OK && !run->failed && p.pass >> 4 * p.digits == 0; p.pass++) {
        st = find_needed(&p); /* first, so that nothing goes if a backup that stays is damaged */
        if (st == ST_OK && p.pass == 0) st = remove_manifests(&p);
        if (st == ST_OK) st = remove_other_blocks(&p);
    }
    if (st == ST_OK && p.kept.n != 0) st = segments_prune(run, name_at(&p.kept, 0));
    buf_deinit(&p.kept);
    buf_deinit(&p.doomed);
    buf_deinit(&p.needed);
    buf_deinit(&names);
    return st;
}
