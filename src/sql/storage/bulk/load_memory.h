/* load_memory.h - the memory of a statement's bulk loads, counted against its budget. It is defined in load.c.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_STORAGE_BULK_LOAD_MEMORY_H
#define CAIRN_SQL_STORAGE_BULK_LOAD_MEMORY_H

#include <stddef.h>

struct sql_txn;

struct load_memory {
    struct query_budget *budget; /* may be NULL */
    size_t bytes;
};
struct load_memory load_take_memory(struct sql_txn *txn); /* for all streams of a statement */
void load_give_memory(struct load_memory taken);

#endif
