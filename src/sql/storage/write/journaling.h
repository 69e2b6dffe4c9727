/* journaling.h - what SQL puts into a transaction's journal (data/changes/journal.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Format:    an entry's detail begins with enum journaled_kind (u8). This is permanent. The rest, with big-endian numbers:
 *              ROW         enum row_flags (u8), the table's oid and storage id (u32 each), its layout (u64)
 *              TRUNCATION  enum truncation_options (u8), and the tables' oids (u32 each)
 *              MESSAGE     whether it is transactional (u8), its prefix (lp), and its content
 *              DROPPED     a table's last definition (object_encode). It precedes all other entries
 * Threading: the transaction's fiber. */
#ifndef CAIRN_SQL_STORAGE_WRITE_JOURNALING_H
#define CAIRN_SQL_STORAGE_WRITE_JOURNALING_H

#include "sql/storage/rows/row.h"

enum journaled_kind { JOURNALED_ROW, JOURNALED_TRUNCATION, JOURNALED_MESSAGE, JOURNALED_DROPPED };

/* Cairn checks uniqueness when a statement ends, so a row may take a value that a later row gives up. A reader that checks each
 * change needs that later row out of the way first. The later row therefore has two entries. */
enum row_flags {
    ROW_GETS_OTHER_KEY = 1,
    ROW_MAKES_WAY = 2,    /* a deletion that did not happen, ahead of the change that takes the value */
    ROW_HAS_MADE_WAY = 4, /* the row's real change. To a reader that has applied the deletion, there is no old row */
    ROW_HAS_EXPIRED = 8,  /* a deletion by a time to live */
};

enum truncation_options { TRUNCATION_CASCADES = 1, TRUNCATION_RESTARTS_IDENTITY = 2 }; /* as in pgoutput */

struct logical_message {
    bool transactional;
    struct bytes prefix, content;
};
enum { LOGICAL_MESSAGE_BYTES_MAX = 64 << 20 };

struct row_change;
struct table_writer;

/* The writer's deletions get ROW_HAS_EXPIRED. */
void journaling_mark_expiry(struct table_writer *writer);
/* After the writer has stored the change. `taken_at` is as index_keep leaves it. */
bool journaling_note_row(struct table_writer *writer, const struct row_change *change, uint64_t taken_at,
                         struct sql_error *err);
bool journaling_note_truncation(struct sql_txn *txn, const uint32_t *oids, size_t count, unsigned options,
                                struct sql_error *err);
/* Before an object is dropped. No commit will store what this transaction has made of a table, but a stream needs it for the rows. */
bool journaling_note_drop(struct sql_txn *txn, const struct relation *object, struct sql_error *err);
/* One that is not transactional commits at once, and only then *out_time is set. */
bool journaling_emit(struct sql_txn *txn, const struct logical_message *message, hlc_t *out_time,
                     struct sql_error *err);

/* A hash that is the same for two definitions that encode their rows alike. */
uint64_t table_layout(const struct relation *table);
bool index_is_of_exclusion(const struct relation *table, const struct index *index);
/* Whether two rows differ in a column that the index's keys or its predicate use. */
bool index_inputs_differ(const struct relation *table, const struct table_expressions *expressions,
                         const struct index *index, const struct value *before, const struct value *after);

#endif
