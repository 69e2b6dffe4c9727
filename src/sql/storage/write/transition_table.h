/* transition_table.h - the old or the new rows of a statement, as its AFTER triggers read them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: counted, because a cursor that a trigger has opened may go on reading after the statement.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_STORAGE_WRITE_TRANSITION_TABLE_H
#define CAIRN_SQL_STORAGE_WRITE_TRANSITION_TABLE_H

#include "sql/catalog/txn/txn.h"

struct transition_table;

/* The first row makes *rows. */
bool transition_table_add(struct sql_txn *txn, struct transition_table **rows, const struct relation *table,
                          const struct value *row, struct sql_error *err);
void transition_table_unref(struct transition_table *rows); /* NULL is fine */
/* For the `produce` of a virtual relation. NULL is a table without rows. */
void transition_table_produce(struct transition_table *rows, struct virtual_rows *out);

/* The values of a row in their columns' types, as the events of triggers hold them too. A NULL row is nothing. */
void trigger_row_encode(const struct relation *table, const struct value *row, struct buf *out);
bool trigger_row_decode(const struct relation *table, struct reader *in, struct arena *arena, struct value **out);

#endif
