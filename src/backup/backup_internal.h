/* backup_internal.h - what the files of the backup client share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Functions that several fibers call at once take an error of their own. */
#ifndef CAIRN_BACKUP_BACKUP_INTERNAL_H
#define CAIRN_BACKUP_BACKUP_INTERNAL_H

#include "backup/backup.h"
#include "model/txn/txn_transfer.h"

#define FILES_TABLE "_files"

/* ---- run.c ---- */

/* Sends a request of protocol.h, and empties `body`. `out` is replaced by the answer, and may be NULL.
 * ST_STALE: what it asks for no longer exists. */
enum status run_call(struct backup_run *run, const char *verb, struct buf *body, struct buf *out, struct error *err);
/* Likewise; the answer is an inventory, which replaces run->cluster. */
enum status run_call_inventory(struct backup_run *run, const char *verb, struct buf *body);

/* Calls step for each index below count, in options.parallel fibers, until one fails. */
enum status run_parallel(struct backup_run *run, const char *stage, size_t count,
                         enum status (*step)(void *ctx, size_t index, struct error *err), void *ctx);
/* Counts bytes as progress, and waits as long as the rate limit says. */
void run_count_bytes(struct backup_run *run, uint64_t bytes);
void run_note(struct backup_run *run, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Reads a range of a table, page by page. */
struct table_reader {
    const struct inventory_table *table;
    hlc_t moment;
    bool keys_only;
    struct point until;
    struct buf position; /* empty at the end */
    struct buf page;
};
/* The records are valid until the next call, and may be none. */
enum status table_reader_next(struct backup_run *run, struct table_reader *reader, struct bytes *out_records,
                              struct error *err);
void table_reader_deinit(struct table_reader *reader);

/* ---- repository.c ---- */

struct block_set {
    struct buf hashes; /* sorted */
};
enum status repository_blocks(struct backup_run *run, struct block_set *out);
bool block_set_has(const struct block_set *set, const struct block_ref *block);

/* Stores the content unless `known` has it. */
enum status repository_put_block(struct backup_run *run, const struct block_set *known, struct bytes content,
                                 struct block_ref *out, struct error *err);
/* Appends the content. ST_CORRUPT if it is missing or does not fit its hash. */
enum status repository_get_block(struct backup_run *run, const struct block_ref *block, struct buf *out,
                                 struct error *err);
enum status repository_check_blocks(struct backup_run *run, const struct block_ref *blocks, size_t count);
/* Makes the backup exist, once its blocks are durable. */
enum status repository_put_manifest(struct backup_run *run, const struct backup_manifest *manifest);
/* Removes all but the newest `keep` backups and the one named, and the blocks that no backup needs. No backup may be under way. */
enum status repository_prune(struct backup_run *run, uint64_t keep, const char *just_made);

#endif
