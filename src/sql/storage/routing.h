/* routing.h - passes the scans, locks and changes of a table with PARTITION BY on to its partitions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   table.h's calls come here for such a table, so the planner and the executor treat it as any other.
 *            A row's key begins with the storage id of its partition.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_STORAGE_ROUTING_H
#define CAIRN_SQL_STORAGE_ROUTING_H

#include "sql/catalog/partitions.h"
#include "sql/storage/table.h"

const struct relation *table_of_key(struct sql_txn *txn, struct bytes key); /* or NULL */

struct routed_scan;
bool routed_scan_open(struct sql_txn *txn, const struct table_scan_options *options, struct routed_scan **out,
                      struct sql_error *err);
bool routed_scan_next(struct routed_scan *scan, const struct table_row **out_rows, size_t *out_count,
                      struct sql_error *err);
void routed_scan_close(struct routed_scan *scan); /* NULL is fine */

bool routed_lock_rows(struct sql_txn *txn, struct table_row *rows, size_t count, enum row_lock_mode mode,
                      enum row_lock_wait wait, struct arena *arena, enum row_lock_outcome *outcomes,
                      struct sql_error *err);

/* Where a row goes that an update takes out of its partition. */
struct row_move {
    const struct relation *to; /* NULL: it does not move */
    const struct value *values;
};
/* As table_delete, but for the foreign keys of the tables that are above both partitions, it is an update. */
bool table_move_out(struct table_writer *writer, const struct table_row *old, struct row_move move,
                    struct sql_error *err);

struct router;
struct router *router_new(struct sql_txn *txn, const struct relation *parent);
void router_set_rewriting(struct router *router); /* see writer_set_rewriting */
void router_free(struct router *router);          /* NULL is fine */
/* `old` is NULL for an insert, and `values` for a delete. An update may move the row to another partition. */
bool router_fire_before(struct router *router, const struct table_row *old, struct value *values, struct arena *arena,
                        bool *out_kept, struct sql_error *err);
bool router_change(struct router *router, const struct table_row *old, struct value *values, struct sql_error *err);
bool router_find_conflict(struct router *router, struct value *values, const struct index *const *arbiters,
                          size_t arbiter_count, bool for_update, struct arena *arena, struct table_row *out,
                          struct sql_error *err);
bool router_finish(struct router *router, struct sql_error *err);

/* For the writer of any table. What a partition may hold depends on the definitions above it. */
void partition_guard_ancestors(struct sql_txn *txn, const struct relation *table);
bool partition_check_row(struct sql_txn *txn, const struct relation *table, const struct value *row,
                         struct buf *scratch, struct sql_error *err);
uint32_t partition_root_oid(struct sql_txn *txn, const struct relation *table); /* its own, if it is no partition */

#endif
