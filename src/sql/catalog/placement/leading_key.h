/* leading_key.h - the first column of a primary key, by whose values a table can be divided.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   rows are stored in the order of their primary key, so those with one value of its first column lie together. Equal
 *            values have the same bytes in the keys of all tables that qualify here.
 * Threading: pure. */
#ifndef CAIRN_SQL_CATALOG_PLACEMENT_LEADING_KEY_H
#define CAIRN_SQL_CATALOG_PLACEMENT_LEADING_KEY_H

#include "sql/catalog/schema.h"

enum { STORAGE_ID_BYTES = 4 }; /* a row's key begins with them */

/* The column's position, or -1 if the table does not qualify. */
int leading_key_column(const struct relation *table);
/* Shortens a key in the table's range so that no rows with one value lie on both sides of it. That keeps the order of keys. */
struct bytes leading_key_boundary(const struct relation *table, struct bytes key);

#endif
