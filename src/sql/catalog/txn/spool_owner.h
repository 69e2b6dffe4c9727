/* spool_owner.h - how much of a spool (rowset/record_spool.h) a statement keeps in memory.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_CATALOG_TXN_SPOOL_OWNER_H
#define CAIRN_SQL_CATALOG_TXN_SPOOL_OWNER_H

#include "rowset/record_spool.h"
#include "sql/catalog/txn/runtime.h"

/* A spool is only read in sequence, so it gains little from more memory, and a statement may have several. */
static inline struct spool_owner runtime_spool_owner(const struct sql_runtime *runtime)
{
    enum { SPOOL_MEMORY_BYTES_MAX = 4 << 20 };
    return (struct spool_owner){runtime->data,
                                MIN(runtime_memory_bytes_max(runtime) / 8, (size_t)SPOOL_MEMORY_BYTES_MAX)};
}

#endif
