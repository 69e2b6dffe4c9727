/* covering.h - which columns can be read from an index's entries, without their rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An entry of a secondary index holds its keys and its row's primary key. Both are in the key encoding, which keeps
 * the whole value of only some types. It may also hold INCLUDE columns, of any type. */
#ifndef CAIRN_SQL_CATALOG_INDEXES_COVERING_H
#define CAIRN_SQL_CATALOG_INDEXES_COVERING_H

#include "sql/catalog/schema.h"

static inline bool index_holds_values(const struct index *index)
{
    return index->stores_included && !index->primary && !index->inverted;
}
bool index_key_gives_column(const struct index_key *key);
bool index_gives_column(const struct relation *table, const struct index *index, size_t column);
/* `wanted` has a flag for each column of the table. False for the primary key, and if `index` is NULL. */
bool index_covers(const struct relation *table, const struct index *index, const bool *wanted);

#endif
