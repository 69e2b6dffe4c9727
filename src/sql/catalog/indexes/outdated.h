/* outdated.h - indexes whose sort keys another version of ICU has made.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   this node can neither find nor make an entry of such an index (src/sql/bind/README.md).
 * Threading: pure. */
#ifndef CAIRN_SQL_CATALOG_INDEXES_OUTDATED_H
#define CAIRN_SQL_CATALOG_INDEXES_OUTDATED_H

#include "scalar/value/error.h"
#include "sql/catalog/schema.h"

bool index_has_other_icu(const struct index *index);

/* Fails with 55000 if it has. */
bool index_check_icu(const struct index *index, struct sql_error *err);

#endif
