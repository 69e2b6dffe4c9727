/* repair.c - how a block that `verify` found damaged comes to be written again.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A backup writes only the blocks that the storage lacks. So `verify` leaves a *report* for each damaged block, the object
 * blocks/damaged-HASH-SIZE, and the next backup removes the block before it copies anything. That backup, or the first later one that
 * needs the block, writes it again, which also mends the older backups that share it.
 *
 * `verify` does not remove the block itself. It has no hold, so a backup may be relying on the block, or may just have replaced it.
 * And a report is only a hint: the block is read once more, and stays if it is whole, so one bad read destroys nothing.
 *
 * A damaged node of an index hides the blocks that it lists, which may be damaged too. Its report asks for a full backup. */
#include <inttypes.h>
#include <stdio.h>

#include "backup/backup_internal.h"
#include "backup/protocol.h"
#include "base/hex.h"

#define REPORT_PREFIX "damaged-"
#define HIDDEN_REPORT REPORT_PREFIX "index"
enum { HASH_DIGITS = 2 * BLOCK_HASH_BYTES };

static void format_hash(const struct block_ref *block, char out[HASH_DIGITS + 1])
{
    hex_format(bytes_of(block->hash, BLOCK_HASH_BYTES), out);
}

static enum status put_report(struct backup_run *run, const char *name, struct error *err)
{
    struct storage *storage = run->options.storage;
    enum status st = storage->ops->put(storage, (struct storage_name){BLOCKS, name},
                                       BYTES_LIT("This is damaged. The next backup writes it again.\n"), err);
    return st == ST_OK ? storage->ops->sync(storage, BLOCKS, err) : st;
}

enum status repair_report(struct backup_run *run, const struct block_ref *block, struct error *err)
{
    char hash[HASH_DIGITS + 1], name[BLOCK_NAME_BYTES];
    format_hash(block, hash);
    snprintf(name, sizeof name, REPORT_PREFIX "%s-%" PRIu32, hash, block->size);
    return put_report(run, name, err);
}

enum status repair_report_index(struct backup_run *run, struct error *err)
{
    return put_report(run, HIDDEN_REPORT, err);
}

void repair_after_full_backup(struct backup_run *run)
{
    struct storage *storage = run->options.storage;
    (void)storage->ops->remove(storage, (struct storage_name){BLOCKS, HIDDEN_REPORT}, NULL);
}

enum status repair_list_reports(struct backup_run *run, struct buf *out_names, struct error *err)
{
    struct storage *storage = run->options.storage;
    return storage->ops->list(storage, (struct storage_name){BLOCKS, REPORT_PREFIX}, out_names, err);
}

bool repair_parse_report(const char *name, struct block_ref *out)
{
    uint64_t size;
    if (strncmp(name, REPORT_PREFIX, strlen(REPORT_PREFIX)) != 0) return false;
    const char *hash = name + strlen(REPORT_PREFIX);
    if (strcspn(hash, "-") != HASH_DIGITS || hash[HASH_DIGITS] != '-' ||
        !hex_parse(bytes_of(hash, HASH_DIGITS), out->hash, BLOCK_HASH_BYTES) ||
        !bytes_to_u64(bytes_str(hash + HASH_DIGITS + 1), &size) || size == 0 || size > BACKUP_MESSAGE_MAX)
        return false;
    out->size = (uint32_t)size;
    return true;
}

/* Adds 1 to *removed if the block was damaged. */
static enum status remove_if_damaged(struct backup_run *run, const struct block_ref *block, uint64_t *removed,
                                     struct error *err)
{
    struct storage *storage = run->options.storage;
    char hash[HASH_DIGITS + 1];
    enum status st = repository_check_block(run, block, err);
    if (st != ST_CORRUPT) return st == ST_NOT_FOUND ? ST_OK : st;
    format_hash(block, hash);
    st = storage->ops->remove(storage, (struct storage_name){BLOCKS, hash}, err);
    *removed += st == ST_OK;
    return st == ST_OK ? storage->ops->sync(storage, BLOCKS, err) : st; /* before its report goes */
}

bool repair_reported_blocks(struct backup_run *run)
{
    struct storage *storage = run->options.storage;
    struct storage_removal reports = {storage, BLOCKS};
    struct buf names = {0};
    struct error err = {0};
    uint64_t removed = 0;
    bool some_are_hidden = false;
    enum status st = repair_list_reports(run, &names, &err);
    struct bytes left = buf_view(&names);
    for (const char *name; st == ST_OK && !run_must_stop(run) && (name = repository_next_name(&left)) != NULL;) {
        struct block_ref block;
        some_are_hidden = some_are_hidden || strcmp(name, HIDDEN_REPORT) == 0;
        if (!repair_parse_report(name, &block)) continue;
        st = remove_if_damaged(run, &block, &removed, &err);
        if (st == ST_OK) (void)storage_removal_add(&reports, name, NULL); /* one that stays costs a read */
    }
    (void)storage_removal_end(&reports, ST_OK, NULL);
    buf_deinit(&names);
    if (removed != 0)
        run_note(run,
                 "%" PRIu64 " damaged block%s removed, and will be written again if the cluster still has the data",
                 removed, removed == 1 ? " was" : "s were");
    if (st != ST_OK) run_note(run, "damaged blocks can't be removed, so every block is written again: %s", err.text);
    else if (some_are_hidden) run_note(run, "a list of blocks was found damaged, so every block is written again");
    return st == ST_OK && !some_are_hidden;
}
