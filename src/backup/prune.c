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
#include "backup/block_list.h"
#include "backup/segment.h"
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

static enum status walk_range(struct pruning *p, const struct manifest_range *range)
{
    struct block_list_cursor cursor = {p->run, range, note_needed, p};
    struct block_ref block;
    enum status st = ST_OK;
    while (st == ST_OK && block_list_has_more(&cursor))
        if ((st = block_list_next_ref(&cursor, &block, &p->run->err)) == ST_OK) note_needed(p, &block);
    block_list_cursor_deinit(&cursor);
    return st;
}

static enum status find_needed(struct pruning *p)
{
    enum status st = ST_OK;
    buf_clear(&p->needed);
    for (size_t at = 0; st == ST_OK && at < p->kept.n; at += BACKUP_NAME_BYTES) {
        struct backup_manifest manifest;
        st = backup_open(p->run, name_at(&p->kept, at), &manifest);
        for (size_t i = 0; st == ST_OK && i < manifest.range_count; i++) st = walk_range(p, &manifest.ranges[i]);
        if (st == ST_OK) st = walk_range(p, &manifest.chunks);
        backup_manifest_deinit(&manifest);
    }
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
    struct bytes left = buf_view(&names);
    for (const char *name; st == ST_OK && !run->failed && (name = repository_next_name(&left)) != NULL;) {
        size_t length = strcspn(name, ".");
        if (!hex_parse(bytes_of(name, length), hash, sizeof hash)) continue;
        if (name[length] != 0 || !is_needed(p, hash))
            st = storage->ops->remove(storage, (struct storage_name){BLOCKS, name}, &run->err);
    }
    buf_deinit(&names);
    return st;
}

static enum status choose_digits(struct pruning *p)
{
    uint64_t blocks = 0;
    enum status st = ST_OK;
    for (size_t at = 0; st == ST_OK && at < p->kept.n; at += BACKUP_NAME_BYTES) {
        struct backup_manifest manifest;
        st = backup_open(p->run, name_at(&p->kept, at), &manifest);
        for (size_t i = 0; i < manifest.range_count; i++) blocks += manifest.ranges[i].blocks;
        blocks += manifest.chunks.blocks;
        backup_manifest_deinit(&manifest);
    }
    while (p->digits < DIGITS_MAX && blocks >> 4 * p->digits > p->run->options.limits.prune_blocks) p->digits++;
    return st;
}

static enum status remove_manifests(struct pruning *p)
{
    struct storage *storage = p->run->options.storage;
    enum status st = ST_OK;
    for (size_t at = 0; st == ST_OK && at < p->doomed.n; at += BACKUP_NAME_BYTES)
        st = storage->ops->remove(storage, (struct storage_name){MANIFESTS, name_at(&p->doomed, at)}, &p->run->err);
    return st == ST_OK ? storage->ops->sync(storage, MANIFESTS, &p->run->err) : st;
}

enum status repository_prune(struct backup_run *run, uint64_t keep, const char *just_made)
{
    struct pruning p = {run};
    struct buf names = {0};
    run_begin_stage(run, "removing old backups", 0);
    enum status st = backup_list(run, &names);
    for (size_t at = 0; at < names.n; at += BACKUP_NAME_BYTES) {
        bool stays = (names.n - at) / BACKUP_NAME_BYTES <= keep || strcmp(name_at(&names, at), just_made) == 0;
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
