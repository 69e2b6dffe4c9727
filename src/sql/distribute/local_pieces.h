/* local_pieces.h - which parts of a table a query would scan on this node. See assignment.c.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a fiber. */
#ifndef CAIRN_SQL_DISTRIBUTE_LOCAL_PIECES_H
#define CAIRN_SQL_DISTRIBUTE_LOCAL_PIECES_H

#include "sql/catalog/txn/txn.h"

/* For a scan of the whole table through its segments. The ranges rise, and may reach beyond the table's keys. */
bool local_pieces_each(struct sql_txn *txn, const struct relation *table,
                       void (*each)(void *ctx, uint16_t shard, struct data_range range), void *ctx,
                       struct sql_error *err);

#endif
