/* backlog.h - committed entries that have left a store's log, and that another member of their group still lacks.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the log is read whole at a start, is indexed entry by entry, and copies what is needed forward, so it must stay small.
 *             The backlog may hold gigabytes: its files are written once, indexed by blocks, and not read until a member returns.
 *             For each replica it has one unbroken *span* of entries, which the log continues.
 * Format:     backlog_format.c. Files `backlog/NNNNNNNN.entries` in the store's directory.
 * Errors:     nothing here is needed for safety. What can't be written stays in the log. What can't be read is missing, and costs a
 *             snapshot.
 * Threading:  the store's shard. One worker writes, reads and removes the files, in order. */
#ifndef CAIRN_STORE_BACKLOG_H
#define CAIRN_STORE_BACKLOG_H

#include "store/log/backlog_format.h"
#include "store/log/log.h"

struct backlog;

/* Reads the indexes of the files. Blocking; for start-up. */
struct backlog *backlog_open(struct env_loop *loop, const char *store_dir, const uint8_t store_id[16], struct log *log);
/* Before log_close. Reads under way end with ST_STOPPED or their entries; a move under way ends without its callback. */
void backlog_close(struct backlog *b);

struct backlog_span {
    uint64_t replica_id, partition_id;
    const struct backlog_block *blocks; /* oldest first; at least one */
    size_t count;
    uint64_t bytes;
};
const struct backlog_span *backlog_span(const struct backlog *b, uint64_t replica_id);        /* NULL: none */
bool backlog_each_span(const struct backlog *b, size_t *at, const struct backlog_span **out); /* like map_each */
/* The replica's entries up to index are not needed. A file goes with its last needed block. */
void backlog_trim(struct backlog *b, uint64_t replica_id, uint64_t index);

struct backlog_move {
    uint64_t replica_id, partition_id;
    uint64_t through; /* applied, and flushed in the engine */
};
/* Copies these replicas' oldest entries from the log into a new file and, once that is durable, compacts the log. It may end early,
 * at a bound on the file's size. One move at a time. */
void backlog_move(struct backlog *b, const struct backlog_move *moves, size_t count,
                  void (*done)(void *ctx, enum status st), void *ctx);

/* As log_read, but it ends with the block that has q->lo. A block that can't be read gives ST_NOT_FOUND. */
void backlog_read(struct backlog *b, struct log_read *q);

struct backlog_stats {
    uint64_t bytes, blocks; /* of the files; that are needed */
    uint32_t oldest_file;   /* 0: there is none */
    bool is_moving;
};
struct backlog_stats backlog_stats(const struct backlog *b);

#endif
