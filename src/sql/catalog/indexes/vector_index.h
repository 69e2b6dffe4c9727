/* vector_index.h - the indexes of the methods hnsw and ivfflat.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Searches derive all that they need from the rows (src/scalar/nearest/README.md). An index that was made before
 * cluster version 5 is also inverted. Writers maintain its entries, and no search reads them. */
#ifndef CAIRN_SQL_CATALOG_INDEXES_VECTOR_INDEX_H
#define CAIRN_SQL_CATALOG_INDEXES_VECTOR_INDEX_H

#include "sql/catalog/schema.h"

static inline bool index_is_of_vectors(const struct index *index)
{
    return index->method == INDEX_HNSW || index->method == INDEX_IVFFLAT;
}
static inline bool index_has_no_entries(const struct index *index)
{
    return index_is_of_vectors(index) && !index->inverted;
}

#endif
