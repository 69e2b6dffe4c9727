/* resp_branch.h - the numbers for SELECT that belong to a branch which is being created or reset.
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

#endif
