/* foreign_internal.h - what the files on foreign keys share. foreign.c explains the rules.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_STORAGE_CONSTRAINTS_FOREIGN_INTERNAL_H
#define CAIRN_SQL_STORAGE_CONSTRAINTS_FOREIGN_INTERNAL_H

#include "sql/catalog/partitions/partition_columns.h"
#include "sql/storage/storage_internal.h"

enum { FOREIGN_BATCH_KEYS = 1024 };

enum note_kind {
    NOTE_CHILD_ADDED,
    NOTE_PARENT_DELETED,
    NOTE_PARENT_UPDATED,
    NOTE_PARENT_GONE /* its action has run */
};

/* A foreign key, with both its tables. */
struct reference {
    const struct constraint *constraint;
    const struct relation *child, *parent;
    size_t count;
    bool nulls_are_equal; /* UNIQUE NULLS NOT DISTINCT */
    int parent_columns[INDEX_KEYS_MAX];
    uint32_t parent_types[INDEX_KEYS_MAX];
};

struct noted_key {
    struct value *values, *new_values;
    struct bytes parent_key; /* in the parent's unique index */
    struct bytes first_row;  /* that the check of a unique constraint has seen with it */
};

/* Different keys of one reference. */
struct batch {
    struct sql_txn *txn;
    struct reference reference;
    enum note_kind kind;
    bool validates; /* it checks old rows for DDL, which ignores the snapshot */
    struct arena arena;
    struct noted_key keys[FOREIGN_BATCH_KEYS];
    size_t count;
    struct bytes_map by_key;
    struct buf key;    /* scratch */
    bool search_again; /* a row that the search has found was changed meanwhile */
    bool *assigned;    /* while an action updates children: the columns that it sets */
};

/* ---- foreign.c ---- */

/* False if the parent or one of its columns is gone. */
bool foreign_reference_of(struct sql_txn *txn, const struct relation *child, const struct constraint *constraint,
                          struct reference *out);
enum foreign_action foreign_action_of(const struct constraint *constraint, enum note_kind kind);
bool foreign_put_note(struct sql_txn *txn, struct record_spool *notes, const struct reference *reference,
                      enum note_kind kind, const struct value *key, const struct value *new_key, struct sql_error *err);
bool foreign_note_child(struct sql_txn *txn, const struct reference *reference, const struct value *row,
                        struct record_spool *notes, struct sql_error *err);
/* Clears the spool, also if it fails. `validates` is as in struct batch. */
bool foreign_run_notes(struct sql_txn *txn, struct record_spool *notes, bool validates, struct sql_error *err);
/* *out is NULL if the row refers to none of the batch's keys. */
bool foreign_key_of_child(struct batch *batch, const struct value *row, struct arena *scratch,
                          const struct noted_key **out, struct sql_error *err);

/* ---- foreign_children.c ---- */

/* Runs the action on the children of the batch's keys, which are locked. Without an action, any child is a violation. */
bool foreign_visit_children(struct batch *batch, struct sql_error *err);

/* Where `table` has a column of `named`, which is that table or one above it. */
static inline int column_in(const struct relation *table, const struct relation *named, int position)
{
    return table->oid == named->oid ? position : partition_column(table, position);
}

#endif
