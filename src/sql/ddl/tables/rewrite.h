/* rewrite.h - a rewrite of a table that spares some of its indexes. ddl_internal.h has the whole one.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_DDL_TABLES_REWRITE_H
#define CAIRN_SQL_DDL_TABLES_REWRITE_H

#include "sql/ddl/ddl_internal.h"

/* As table_rewrite. `kept` is NULL, or tells for each index whether its entries stay. An entry names its row by the primary key, and
 * not by the storage. So it stays right if that key and the index's columns keep their values and their encoding. */
bool table_rewrite_but_indexes(struct ddl *ddl, struct relation *table, const struct row_expression *const *computed,
                               const bool *kept);

#endif
