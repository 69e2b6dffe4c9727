/* progress.h - how far long loads, index builds and other passes over many rows have come, for every node to see.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a statement that has been going through rows for a second keeps a row of its database up to date, outside its transaction,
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
    PROGRESS_VALIDATE,
    PROGRESS_UPDATE,
    PROGRESS_DELETE,
    PROGRESS_MERGE,
    PROGRESS_COMMANDS
};

struct progress_report {
    uint32_t process_id, table_oid, index_oid;
    enum progress_command command;
    bool has_read_all, is_committing;
    bool online; /* the work takes many transactions. Not stored */
    uint64_t rows_read, bytes_read;
    uint64_t keys_stored; /* rows and index entries in acknowledged bulk runs */
    uint64_t rows_total;  /* what rows_read is expected to reach; 0: unknown */
};

/* `index` may be NULL. The statement's earlier work, if any, has ended. */
void progress_begin(struct sql_txn *txn, enum progress_command command, const struct relation *table,
                    const struct index *index);
/* Either of these gives the total. A table's rows are counted from a sample, and only once the work has taken a second. */
void progress_expect_rows(struct sql_txn *txn, double rows);
void progress_expect_table(struct sql_txn *txn, const struct relation *source);
void progress_count_rows(struct sql_txn *txn, uint64_t rows);
void progress_count_bytes(struct sql_txn *txn, uint64_t bytes);
void progress_end(struct sql_txn *txn); /* does not block */
/* Neither ends work that goes on: it is online, or waits for this statement. After a statement that has succeeded and commits by
 * itself, the report stays until the transaction ends. */
void progress_end_statement(struct sql_txn *txn);
void progress_finish_statement(struct sql_txn *txn);

/* The work under way in the session's database. */
bool progress_list(struct sql_txn *txn, struct arena *arena, struct progress_report **out, size_t *out_count,
                   struct sql_error *err);

#endif
