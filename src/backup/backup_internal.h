/* backup_internal.h - what the files of the backup client, and the tasks that it hands out, share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Functions that several fibers call at once take an error of their own. */
#ifndef CAIRN_BACKUP_BACKUP_INTERNAL_H
#define CAIRN_BACKUP_BACKUP_INTERNAL_H

#include "backup/backup.h"
#include "model/catalog/catalog_backup.h"
#include "model/txn/txn_transfer.h"

#define FILES_TABLE     "_files"
#define BLOCKS          "blocks"
#define WITNESS_PREFIX  "witness-"
#define MANIFESTS       "manifests"
#define PAUSE_NS_MIN    (20 * NS_PER_MS) /* before a request is repeated */
#define PAUSE_NS_MAX    NS_PER_S

#define UNFOLLOWED_TEXT "it is a multi-master or round-robin table, or has primary replication or a salted key"

/* Even an empty cluster has these rows of the table of files: the nodes' reports, and its own cold store. */
static inline bool describes_cluster(struct bytes key)
{
    return key.n != 0 && (key.p[0] == ROW_REPORT || key.p[0] == ROW_COLD_PLACE);
}

/* Where chunks lie means nothing in another cluster, so these rows of the table of files are followed and not copied. */
static inline bool describes_chunks(struct bytes key)
{
    uint8_t kind = key.n != 0 ? key.p[0] : 0;
    return kind == ROW_CHUNK || kind == ROW_TICKET || kind == ROW_CONVERSION || describes_cluster(key);
}

/* ---- run.c ---- */

/* On a node, a run calls the node's own handlers in place of sending requests. */
struct run_host {
    int (*serve)(struct run_host *host, const char *verb, struct bytes message, struct buf *out, struct error *err);
    struct http_stop stop;
    struct buf notes; /* for the client, each lp; unless the run's options take notes */
};
static inline struct http_stop run_stop(const struct backup_run *run)
{
    return run->host != NULL ? run->host->stop : (struct http_stop){0};
}
/* Makes the run fail if its host wants it to stop. Returns whether the run has failed, for any reason. */
bool run_must_stop(struct backup_run *run);

uint64_t run_now_ns(const struct backup_run *run);
/* Sends a request of protocol.h, and empties `body`. `out` is replaced by the answer, and may be NULL.
 * ST_STALE: what it asks for no longer exists. */
enum status run_call(struct backup_run *run, const char *verb, struct buf *body, struct buf *out, struct error *err);
/* Likewise; the answer is an inventory, which replaces run->cluster. */
enum status run_call_inventory(struct backup_run *run, const char *verb, struct buf *body);
/* ST_UNSUPPORTED for a cluster so old that its own binary could not read what this one writes. */
enum status run_ask_version(struct backup_run *run, uint32_t *out);
enum status run_take_inventory(struct backup_run *run, struct bytes encoded);
/* One attempt at one node. `message` begins with the cluster's id. ST_UNAVAILABLE: it may be repeated. */
enum status run_call_node(struct backup_run *run, const char *address, const char *verb, struct bytes message,
                          struct buf *out, struct error *err);

struct steps {
    size_t count;
    unsigned fibers;
    enum status (*step)(void *ctx, size_t index, struct error *err);
    void *ctx;
};
/* Calls step for each index below count, in several fibers, until one fails or the run does. */
enum status run_steps(struct backup_run *run, struct steps steps, struct error *err);
/* Likewise in as many fibers as tasks may be under way. A step that fails makes the run fail. */
enum status run_parallel(struct backup_run *run, size_t count,
                         enum status (*step)(void *ctx, size_t index, struct error *err), void *ctx);
/* Makes the other fibers stop. The first failure is the one that is reported. */
void run_fail(struct backup_run *run, enum status st, const struct error *err);
unsigned run_lanes(const struct backup_run *run); /* how many tasks may be under way */
void run_begin_stage(struct backup_run *run, const char *stage, uint64_t total);
/* Counts bytes as progress, and waits as long as the rate limit says. */
void run_count_bytes(struct backup_run *run, uint64_t bytes);
void run_note(struct backup_run *run, const char *format, ...) __attribute__((format(printf, 2, 3)));
void run_note_each(struct backup_run *run, struct bytes texts); /* each has its terminating zero */

/* Lets fibers use something in turn, in the order in which they ask. A zeroed one is free. */
struct turns {
    struct turn_waiter *first;
    bool taken;
};
void turn_take(struct turns *turns);
void turn_give(struct turns *turns);

/* Reads a range of a table, page by page. */
struct table_reader {
    const struct inventory_table *table;
    hlc_t moment;
    bool keys_only;
    struct point until;
    struct buf position; /* empty at the end */
    struct buf page;
    uint64_t page_bytes; /* 0: the default */
};
/* Reads an ordered table from one key to another, inclusive. It may also give neighbours. */
struct table_reader table_reader_between(const struct inventory_table *table, hlc_t moment, struct bytes first,
                                         struct bytes last);
/* The records are valid until the next call, and may be none. */
enum status table_reader_next(struct backup_run *run, struct table_reader *reader, struct bytes *out_records,
                              struct error *err);
void table_reader_deinit(struct table_reader *reader);

/* ---- repository.c ---- */

enum put_mode { PUT_IF_ABSENT, PUT_ALWAYS };
bool repository_has_block(struct backup_run *run, const struct block_ref *block);
/* Adds what it writes to *stored_bytes. */
enum status repository_put_block(struct backup_run *run, enum put_mode mode, struct bytes content,
                                 struct block_ref *out, uint64_t *stored_bytes, struct error *err);
/* Appends the content. ST_CORRUPT if it is missing or does not fit its hash. */
enum status repository_get_block(struct backup_run *run, const struct block_ref *block, struct buf *out,
                                 struct error *err);
/* Likewise into room for block->size bytes. */
enum status repository_read_block(struct backup_run *run, const struct block_ref *block, uint8_t *out,
                                  struct error *err);
/* Reads the block only to check it. ST_NOT_FOUND: it is missing. ST_CORRUPT: it is there, and does not fit its hash. */
enum status repository_check_block(struct backup_run *run, const struct block_ref *block, struct error *err);

/* Blocks that lie elsewhere than in BLOCKS, with a prefix before their names. */
struct block_home {
    const char *folder;
    char prefix[BACKUP_NAME_BYTES + 1];
};
enum { BLOCK_NAME_BYTES = BACKUP_NAME_BYTES + 2 * BLOCK_HASH_BYTES + 1 };
enum status repository_put_block_in(struct backup_run *run, const struct block_home *home, struct bytes content,
                                    struct block_ref *out, struct error *err);
/* Has the store copy the block. False: it has not. */
bool repository_copy_block(struct backup_run *run, const struct block_home *from, const struct block_home *to,
                           const struct block_ref *block);
enum status repository_read_block_in(struct backup_run *run, const struct block_home *home,
                                     const struct block_ref *block, uint8_t *out, struct error *err);

/* Manifests and segments are named by times. Appends the names, oldest first, each in BACKUP_NAME_BYTES. */
enum status repository_list_times(struct backup_run *run, struct storage_name prefix,
                                  bool (*is_wanted)(const char *name), struct buf *out_names);
static inline const char *backup_name_at(const struct buf *names, size_t index)
{
    return (const char *)names->p + index * BACKUP_NAME_BYTES;
}
/* What follows the time with which a name begins; NULL if it begins with none. */
const char *repository_after_time(const char *name);
/* ST_DENIED: the run's key is not the object's. */
enum status repository_get_object(struct backup_run *run, struct storage_name name, struct buf *out);
/* Writes an object durably, after the blocks in a folder are. Deinits `content`. */
enum status repository_publish(struct backup_run *run, const char *block_folder, struct storage_name name,
                               struct buf *content);
/* The newest backup that is not damaged; it stays empty if there is none. ST_EXISTS: as repository_check_owner. */
enum status repository_read_previous(struct backup_run *run, struct backup_manifest *out);
/* ST_EXISTS unless what was found in the place is of run->cluster. */
enum status repository_check_owner(struct backup_run *run, const struct inventory *found);
/* Makes the backup exist, once its blocks are durable. */
enum status repository_put_manifest(struct backup_run *run, const struct backup_manifest *manifest);
/* Takes the first of the names that a storage has listed. NULL at the end. */
const char *repository_next_name(struct bytes *names);

/* ---- prune.c ---- */

/* Removes all backups but those in `kept`, which is a part of what backup_list gives; and the blocks and segments that no backup
 * needs. No backup may be under way. */
enum status repository_prune(struct backup_run *run, const struct buf *kept);

/* ---- record.c: tells the cluster what the place holds ---- */

/* These backups, which are a part of what backup_list gives, and the seconds that the archive reaches from them. */
struct backup_window window_of_backups(struct backup_run *run, const struct buf *names);
enum status record_window(struct backup_run *run, const struct buf *names, struct error *err);
enum status record_tables(struct backup_run *run); /* those of the backup that the run has made */
void record_old_versions(struct backup_run *run);  /* measures them first, and tells the user if nothing deletes them */
enum status record_chain(struct backup_run *run, struct backup_chain chain);
/* The newest backup in the place that the cluster's schedule relies on as verified; 0: there is none. */
enum status record_ask_verified(struct backup_run *run, uint64_t *out_ms);
/* `cause` is NULL after a success. */
void record_attempt(struct backup_run *run, enum backup_activity activity, const char *cause);

/* ---- check.c ---- */

/* Reads the blocks of those ranges and chunks that the callbacks choose, and checks them against their hashes. NULL chooses all. */
struct block_choice {
    bool (*has_table)(const void *ctx, uint32_t table);
    bool (*has_chunk)(const void *ctx, const struct chunk_block *chunk);
    const void *ctx;
};
enum status check_blocks(struct backup_run *run, const struct backup_manifest *manifest, struct block_choice choice);

/* ---- repair.c ---- */

/* Records in the storage that the block is damaged. */
enum status repair_report(struct backup_run *run, const struct block_ref *block, struct error *err);
/* Likewise that a node of an index is, so that some blocks could not be checked. */
enum status repair_report_index(struct backup_run *run, struct error *err);
enum status repair_list_reports(struct backup_run *run, struct buf *out_names, struct error *err);
bool repair_parse_report(const char *name, struct block_ref *out);
/* Removes the reported blocks that are still damaged. The caller must have the cluster's hold. False: some may be left, so the
 * backup must rely on no block that the storage has. */
bool repair_reported_blocks(struct backup_run *run);
void repair_after_full_backup(struct backup_run *run);

/* ---- create_tables.c, create_chunks.c ---- */

struct memos;
/* Copies the tables as they were at the moment of run->cluster, and gives `out` its ranges, also after an error. */
enum status copy_tables(struct memos *memos, const struct backup_manifest *previous, enum put_mode mode,
                        uint32_t cluster_version, struct backup_manifest *out);
/* Copies the chunks that files had at the moment of run->cluster, and lists them in `out`. */
enum status copy_chunks(struct memos *memos, const struct manifest_range *previous, enum put_mode mode,
                        struct backup_manifest *out);

#endif
