/* entry_cache.h - keeps the index entries that were read, for many searches among entries that nobody adds to.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a search in memory costs neither a round trip nor a look at the transaction's spilled writes.
 * Invariants: it reads only within the group of entries that is asked for, so the caller may lock each group as it comes to it.
 * Memory:     it forgets everything where an operator of a query would spill. */
#ifndef CAIRN_SQL_STORAGE_SCAN_ENTRY_CACHE_H
#define CAIRN_SQL_STORAGE_SCAN_ENTRY_CACHE_H

#include "rowset/memory.h"
#include "sql/storage/rows/row.h"

/* Zero is empty. */
struct entry_cache {
    struct arena arena;
    struct bytes_map groups; /* by their first keys */
    struct exec_memory memory;
    size_t bytes, counted;
};

/* Groups are the same or apart. */
struct entry_group {
    struct sql_txn *txn;
    uint32_t table;
    unsigned flags; /* data_read_flags */
    struct data_range range;
};

/* Some of the first entries of a range within the group, valid until the next call. It gives none only if there are none. */
bool entry_cache_read(struct entry_cache *cache, const struct entry_group *group, struct data_range range,
                      const struct data_row **out_entries, size_t *out_count, struct sql_error *err);
void entry_cache_clear(struct entry_cache *cache);

#endif
