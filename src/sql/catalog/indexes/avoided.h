/* avoided.h - the list of the setting cairn.avoid_indexes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   it has names as in SQL, without schemas, and with commas between them. So it covers an index in each tenant's schema.
 * Threading: pure. */
#ifndef CAIRN_SQL_CATALOG_INDEXES_AVOIDED_H
#define CAIRN_SQL_CATALOG_INDEXES_AVOIDED_H

#include "sql/catalog/schema.h"

bool avoided_index_next(const char **list, char out_name[NAME_BYTES_MAX + 1]); /* false at the end */
bool index_is_avoided(const char *list, const struct index *index);            /* the list may be NULL */

#endif
