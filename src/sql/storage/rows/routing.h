/* routing.h - finds the partitions that the scans and changes of a table with PARTITION BY go to.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   storage comes here for such a table, so the planner and the executor treat it as any other.
 *            A row's key begins with the storage id of its partition.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_STORAGE_ROWS_ROUTING_H
#define CAIRN_SQL_STORAGE_ROWS_ROUTING_H

#include "sql/catalog/partitions/inheritance.h"
#include "sql/storage/table.h"

const struct relation *table_of_key(struct sql_txn *txn, struct bytes key); /* or NULL */

/* A locked row has the columns of the table that holds it. This gives those of `named`, which may be an ancestor of that table. */
bool row_as_seen_in(struct sql_txn *txn, const struct relation *named, const struct table_row *row, struct arena *arena,
                    struct value **out, struct sql_error *err);

struct routed_scan;
bool routed_scan_open(struct sql_txn *txn, const struct table_scan_options *options, struct routed_scan **out,
                      struct sql_error *err);
bool routed_scan_next(struct routed_scan *scan, const struct table_row **out_rows, size_t *out_count,
                      struct sql_error *err);
void routed_scan_close(struct routed_scan *scan); /* NULL is fine */

/* The partition, at the lowest level, that a row of the table belongs in. It is error 23514 if there is none. */
bool partition_route(struct sql_txn *txn, const struct relation *table, const struct value *row, struct buf *scratch,
                     const struct relation **out, struct sql_error *err);

/* For the writer of any table. What a partition may hold depends on the definitions above it. */
void partition_guard_ancestors(struct sql_txn *txn, const struct relation *table);
bool partition_check_row(struct sql_txn *txn, const struct relation *table, const struct value *row, bool existing,
                         struct buf *scratch, struct sql_error *err);
uint32_t partition_root_oid(struct sql_txn *txn, const struct relation *table); /* its own, if it is no partition */

#endif
