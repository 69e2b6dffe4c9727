/* progress.h - how far long loads and index builds have come, for every node to see.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a statement that has been adding rows for a second keeps a row of its database up to date, outside its transaction,
 *            and deletes it when it ends. A row that a failed node has left is deleted by the next reader.
 * Threading: one shard. */
#ifndef CAIRN_SQL_STORAGE_BULK_PROGRESS_H
#define CAIRN_SQL_STORAGE_BULK_PROGRESS_H

#include "sql/catalog/txn/txn.h"

/* These are stored. */
enum progress_command {
    PROGRESS_INSERT,
    PROGRESS_COPY,
    PROGRESS_FILL,
    PROGRESS_REWRITE,
    PROGRESS_INDEX,
    PROGRESS_COMMANDS
};

struct progress_report {
    uint32_t process_id, table_oid, index_oid;
    enum progress_command command;
    bool has_read_all;
    bool online; /* the work takes many transactions. Not stored */
    uint64_t rows_read, bytes_read;
    uint64_t keys_stored; /* rows and index entries in acknowledged bulk runs */
};

/* `index` may be NULL. The statement's earlier work, if any, has ended. */
void progress_begin(struct sql_txn *txn, enum progress_command command, const struct relation *table,
                    const struct index *index);
void progress_count_rows(struct sql_txn *txn, uint64_t rows);
void progress_count_bytes(struct sql_txn *txn, uint64_t bytes);
void progress_end(struct sql_txn *txn); /* does not block */
void progress_end_statement(
    struct sql_txn *txn); /* unless the work goes on: it is online, or waits for this statement */

/* The work under way in the session's database. */
bool progress_list(struct sql_txn *txn, struct arena *arena, struct progress_report **out, size_t *out_count,
                   struct sql_error *err);

#endif
