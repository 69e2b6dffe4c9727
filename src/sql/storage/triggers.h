/* triggers.h - fires a table's triggers, and sets a statement aside while others run inside it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's fiber. See docs/internals/routines.md. */
#ifndef CAIRN_SQL_STORAGE_TRIGGERS_H
#define CAIRN_SQL_STORAGE_TRIGGERS_H

#include "data/txn/snapshot.h"
#include "sql/catalog/routine.h"
#include "sql/storage/storage.h"

struct suspended_statement {
    struct storage_session storage;
    struct txn_suspension data;
};

/* With may_write, the statements that follow see what this one has done so far, and it will not see what they do.
 * Otherwise they read as it does. */
bool storage_suspend(struct sql_txn *txn, bool may_write, struct suspended_statement *out, struct sql_error *err);
void storage_resume(struct sql_txn *txn, const struct suspended_statement *suspended);

bool triggers_watch_inserts(const struct sql_txn *txn, const struct relation *table); /* one may fire for an INSERT */
/* The statement will do this to the table, if only to no row: its statement triggers fire, once. `assigned` marks the
 * columns that an UPDATE names; if it is NULL, UPDATE OF goes by the values that change. */
bool triggers_begin(struct sql_txn *txn, const struct relation *table, unsigned event, const bool *assigned,
                    struct sql_error *err);
/* The statement's changes of a table with PARTITION BY reach this partition, whose row triggers are to fire. */
void triggers_route(struct sql_txn *txn, const struct relation *parent, const struct relation *partition);
/* Fires the BEFORE ROW triggers. They may change new_row, with values in the arena. Either row may be NULL. */
bool triggers_before_row(struct sql_txn *txn, const struct relation *table, const struct value *old_row,
                         struct value *new_row, struct arena *arena, bool *out_kept, struct sql_error *err);
/* Notes a change for the AFTER triggers. */
bool triggers_note_row(struct sql_txn *txn, const struct relation *table, const struct value *old_row,
                       const struct value *new_row, struct sql_error *err);
bool triggers_finish_statement(struct sql_txn *txn, struct sql_error *err); /* fires those, or defers them */
void triggers_discard_statement(struct storage_session *storage);
bool triggers_fire_deferred(struct sql_txn *txn, bool committing, struct sql_error *err); /* those that are due */
bool triggers_are_deferred(struct sql_txn *txn, uint32_t table_oid);

/* For a caller that must know the row as the BEFORE triggers leave it. The writer's next change then fires none. */
bool table_fire_before(struct table_writer *writer, const struct table_row *old, struct value *values,
                       struct arena *arena, bool *out_kept, struct sql_error *err);
void table_forget_fired(struct table_writer *writer); /* the change that they were fired for does not come */
uint64_t table_writer_rows_skipped(const struct table_writer *writer); /* by triggers that the writer fired itself */
/* By SET CONSTRAINTS (foreign.c). */
bool storage_is_deferred(const struct sql_txn *txn, uint32_t oid, bool deferrable, bool initially_deferred);

#endif
