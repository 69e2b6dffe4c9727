/* writer_internal.h - what row_change.c, writer.c and the files of ON CONFLICT share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_STORAGE_WRITE_WRITER_INTERNAL_H
#define CAIRN_SQL_STORAGE_WRITE_WRITER_INTERNAL_H

#include "sql/storage/storage_internal.h"
#include "sql/storage/write/row_change.h"

/* The writer of a table with PARTITION BY stores nothing. It opens one for each partition that gets a row. */
struct table_writer {
    struct sql_txn *txn;
    const struct relation *table;
    const struct table_expressions *expressions; /* NULL for a view */
    struct map partitions;                       /* writers, by the oid of their tables */
    unsigned skipped_steps;                      /* enum row_step: by the caller, or as the table has no such rule */
    unsigned changes;                            /* so far; it may wrap around */
    bool rewriting;                              /* see writer_set_rewriting */
    bool only_copies;                            /* the rows that the table has, so streams are not told */
    bool marks_expiry;                           /* see journaling_mark_expiry */
    uint64_t first_added_at;                     /* the journal_position of its first new row; or 0 */
    const struct column *random_column;          /* see across.h */
    unsigned begun_events;                       /* enum trigger_type: those that table_writer_begin has had */
    unsigned checked_actions;                    /* enum published_action: those that publications allow */
    uint64_t key_change_group;                   /* see following_note */
    const struct index *awaited_index;           /* the last for which a probe has called locking_await_many_freed */
    struct conflict_batch *conflicts;            /* or NULL */
    struct arena values;                         /* of the last table_insert or table_update */
    struct entry_scratch scratch;                /* for one step */
    struct buf row_key, row;
    uint32_t stamp; /* row_stamp.h */
    int64_t net_rows;
    uint64_t changed_rows;
    uint32_t oid;                        /* of the table, which may be gone when the writer is closed */
    uint64_t inserted, updated, deleted; /* rows that have yet to be added to the table's usage */
};

/* ---- writer.c ---- */

/* `partition` may be NULL, if it has been dropped. */
bool writer_of_partition(struct table_writer *parent, const struct relation *partition, struct table_writer **out,
                         struct sql_error *err);
bool writer_check_published(struct table_writer *writer, const struct row_change *change, struct sql_error *err);
/* Fails if a routine has altered the table since the writer was opened. */
bool writer_check_definition(struct table_writer *writer, struct sql_error *err);
/* A routine may have ended the statement's load, which gives the table another definition. */
bool writer_follow_load(struct table_writer *writer, struct sql_error *err);
/* Adds the row and its index entries to the pending writes, and leaves the new row's key in writer->row_key. */
bool writer_store(struct table_writer *writer, const struct row_change *change, bool moves_out, struct sql_error *err);

/* ---- conflicts.c ---- */

/* Runs change->probe for a row that `holder` would store. `writer` is the statement's, and may be the same. If nothing is found,
 * the row's keys are locked, so that it will not collide there. */
bool conflict_find(struct table_writer *writer, struct table_writer *holder, struct row_change *change, bool *out_found,
                   struct sql_error *err);
/* Puts a new row's entry into writer->scratch.key. */
bool conflict_make_entry(struct table_writer *writer, const struct index *index, const struct value *row,
                         bool *out_unique, struct sql_error *err);
/* Fails if the key is newer than a snapshot that the transaction must keep. */
bool conflict_check_in_snapshot(struct sql_txn *txn, const struct data_value *stored, struct sql_error *err);

/* ---- conflict_batch.c ---- */

/* A key that the current batch has found to exist, or NULL. For DO UPDATE it is an index entry, whose row the batch has locked. The
 * answer is void if the statement has written the key since. */
const struct data_value *conflict_batch_find(const struct table_writer *writer, struct bytes key);
void conflict_batch_free(struct conflict_batch *batch);

#endif
