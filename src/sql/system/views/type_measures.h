/* type_measures.h - lengths and precisions of types, as the SQL standard counts them.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SYSTEM_VIEWS_TYPE_MEASURES_H
#define CAIRN_SQL_SYSTEM_VIEWS_TYPE_MEASURES_H

#include "sql/system/system_internal.h"

/* Sets those of character_maximum_length, numeric_precision and their neighbours that the type has. */
void row_type_measures(struct system_scan *scan, uint32_t type, int32_t modifier);

#endif
