/* outdated.h - indexes whose sort keys another version of ICU has made.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   this node can neither find nor make an entry of such an index (docs/internals/collations.md).
 * Threading: pure. */
#ifndef CAIRN_SQL_STORAGE_OUTDATED_H
#define CAIRN_SQL_STORAGE_OUTDATED_H

#include "sql/storage/row.h"

bool index_has_other_icu(const struct index *index);

/* Fails with 55000 if it has. */
bool index_check_icu(const struct index *index, struct sql_error *err);

/* Whether a change of a row leaves its entry as it is under any version. In doubt, no. Either row may be NULL. */
bool index_entry_stays(const struct relation *table, const struct index *index, const struct table_row *old_row,
                       const struct table_row *new_row);

#endif
