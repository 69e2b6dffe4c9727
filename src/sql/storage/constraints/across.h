/* across.h - unique keys of a table by region that lack the region's column.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    each partition has only its own entries, so a new key is looked for in all the others.
 * Invariants: whoever adds such a key locks it in every partition, in their order, and its commit validates that it is absent.
 *             Whoever looks for a row does so without a lock, at home first, and locks only what it has found.
 * Threading:  the session's fiber. */
#ifndef CAIRN_SQL_STORAGE_CONSTRAINTS_ACROSS_H
#define CAIRN_SQL_STORAGE_CONSTRAINTS_ACROSS_H

#include "sql/catalog/placement/regional.h"
#include "sql/storage/table.h"

/* Called before a writer changes a row of a partition. */
void across_note_writer(struct sql_txn *txn, const struct relation *table);
bool across_has_key(const struct sql_txn *txn, struct bytes key); /* whether it is such a key, of a noted table */
bool across_is_random(const struct relation *parent, const struct index *index, const struct column *random_column);
/* Spares the pending keys from `first` on that have this column of the parent. */
void across_spare_random(struct sql_txn *txn, size_t first, const struct column *random_column);
bool across_check_pending(struct sql_txn *txn, struct sql_error *err);

/* The same key in a partition's index. It is empty if the partition lacks the index. */
struct bytes across_key(struct arena *arena, const struct relation *partition, const struct index *of_parent,
                        struct bytes key);
/* For each key, which may begin with any storage id, gives the partition that has it, or NULL. flags: data_read_flags. */
bool across_find(struct sql_txn *txn, const struct relation *parent, const struct index *index,
                 const struct bytes *keys, size_t count, unsigned flags, const struct relation **out,
                 struct sql_error *err);
/* The same at the snapshot, in all partitions but one. */
bool across_find_elsewhere(struct sql_txn *txn, const struct relation *parent, const struct index *index,
                           const struct relation *partition, const struct bytes *keys, size_t count,
                           const struct relation **out, struct sql_error *err);
/* For DDL that has filled or attached a partition's index: checks its rows against the other partitions, which it locks. */
bool across_check_rows(struct sql_txn *txn, const struct relation *parent, const struct index *index,
                       const struct relation *partition, struct sql_error *err);

/* ---- writer.c ---- */

/* Every row that it inserts into its table by region has a new random UUID in this column, so a key with it is not looked for. */
void writer_set_random_column(struct table_writer *writer, const struct column *column);

#endif
