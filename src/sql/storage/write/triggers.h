/* triggers.h - fires a table's triggers, and sets a statement aside while others run inside it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's fiber. See src/sql/procedure/README.md. */
#ifndef CAIRN_SQL_STORAGE_WRITE_TRIGGERS_H
#define CAIRN_SQL_STORAGE_WRITE_TRIGGERS_H

#include "data/txn/snapshot.h"
#include "sql/catalog/objects/routine.h"
#include "sql/storage/storage.h"

struct suspended_statement {
    struct storage_session storage;
    struct txn_suspension data;
    uint64_t last_write; /* its txn_savepoint */
};

/* With may_write, the statements that follow see what this one has done so far, and it will not see what they do.
 * Otherwise they read as it does. */
bool storage_suspend(struct sql_txn *txn, bool may_write, struct suspended_statement *out, struct sql_error *err);
void storage_resume(struct sql_txn *txn, const struct suspended_statement *suspended);

bool triggers_watch_inserts(const struct sql_txn *txn, const struct relation *table); /* one may fire for an INSERT */
bool triggers_fire_before_row(const struct relation *table, unsigned event); /* it has such a one, perhaps disabled */
/* The statement will do these to the table, if only to no row: its statement triggers fire, once. `assigned` marks the
 * columns that an UPDATE names; if it is NULL, UPDATE OF goes by the values that change. */
bool triggers_begin(struct sql_txn *txn, const struct relation *table, unsigned events, const bool *assigned,
                    struct sql_error *err);
/* Whether a partition has a BEFORE INSERT row trigger from its parent. */
bool triggers_inherit_before_insert(const struct sql_txn *txn, const struct relation *partition);
/* Fires the BEFORE ROW triggers. They may change new_row, which is call.new_row, with values in the arena. */
bool triggers_before_row(struct sql_txn *txn, struct trigger_call call, struct value *new_row, struct arena *arena,
                         bool *out_kept, struct sql_error *err);
/* Notes a change for the AFTER triggers and their transition tables. */
bool triggers_note_row(struct sql_txn *txn, struct trigger_call call, struct sql_error *err);
/* For the transition tables alone: the row lies in a partition or an heir of the table. */
bool triggers_keep_row(struct sql_txn *txn, struct trigger_call call, struct sql_error *err);
bool triggers_finish_statement(struct sql_txn *txn, struct sql_error *err); /* fires those, or defers them */
void triggers_discard_statement(struct storage_session *storage);
bool triggers_fire_deferred(struct sql_txn *txn, bool committing, struct sql_error *err); /* those that are due */
/* For a rollback to when storage->deferred_triggers had so many bytes. */
void triggers_cut_deferred(struct storage_session *storage, uint64_t position);
bool triggers_are_deferred(struct sql_txn *txn, uint32_t table_oid);

/* By SET CONSTRAINTS (foreign.c). */
bool storage_is_deferred(const struct sql_txn *txn, uint32_t oid, bool deferrable, bool initially_deferred);

#endif
