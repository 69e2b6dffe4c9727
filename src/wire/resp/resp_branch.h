/* resp_branch.h - what keeps the clients of a branch away from the keys of its parent.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the shard's loop. */
#ifndef CAIRN_WIRE_RESP_RESP_BRANCH_H
#define CAIRN_WIRE_RESP_RESP_BRANCH_H

#include "model/catalog/catalog.h"

/* `name` is that of the table which SELECT would create. sql/branch/table_part.c makes the hidden tables. */
static inline bool resp_number_awaits_branch(const struct catalog *catalog, unsigned number, const char *name)
{
    for (size_t i = 0; catalog != NULL && i < catalog->table_count; i++) {
        const struct table_definition *is = &catalog->tables[i].is;
        if (is->extra[TABLE_EXTRA_HIDDEN] != 0 && (is->database == number || strcmp(is->name, name) == 0)) return true;
    }
    return false;
}

/* Whether a branch has a table with this number or name, hidden or not. The number may be TABLE_NO_DATABASE. */
static inline bool resp_names_branch(const struct catalog *catalog, unsigned number, const char *name)
{
    for (size_t i = 0; catalog != NULL && i < catalog->table_count; i++) {
        const struct table_definition *is = &catalog->tables[i].is;
        bool has_number = number != TABLE_NO_DATABASE && is->database == number;
        if (is->extra[TABLE_EXTRA_BRANCH] != 0 && (has_number || strcmp(is->name, name) == 0)) return true;
    }
    return false;
}

/* A branch stands for a server of its own, and so do all the tables outside branches (0). FLUSHALL empties one such server. */
static inline bool resp_table_is_in_branch(const struct catalog_table *table, uint64_t branch)
{
    return table->is.extra[TABLE_EXTRA_BRANCH] == branch;
}

#endif
