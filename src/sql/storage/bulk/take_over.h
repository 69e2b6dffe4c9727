/* take_over.h - moves the rows of a default partition into the new partition that they now belong in.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the parent's rows stay the same, so no trigger fires and no foreign key acts. A stream sees deletes and inserts.
 * Threading: the fiber of DDL that has locked both tables. */
#ifndef CAIRN_SQL_STORAGE_BULK_TAKE_OVER_H
#define CAIRN_SQL_STORAGE_BULK_TAKE_OVER_H

#include "sql/storage/table.h"

/* The default partition's writers wait meanwhile. */
enum { TAKEN_OVER_ROWS_MAX = 100000 };

/* `to` is attached to the parent of `from`, which has partition_every. With more rows to move, it is error 54000. */
bool partition_take_over(struct sql_txn *txn, const struct relation *from, const struct relation *to,
                         struct sql_error *err);

#endif
