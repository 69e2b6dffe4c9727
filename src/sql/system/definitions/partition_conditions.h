/* partition_conditions.h - the keys of PARTITION BY, and the condition that the rows of a partition meet, as SQL.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SYSTEM_DEFINITIONS_PARTITION_CONDITIONS_H
#define CAIRN_SQL_SYSTEM_DEFINITIONS_PARTITION_CONDITIONS_H

#include "sql/system/system_internal.h"

struct index_key partition_key_as_index_key(const struct relation *table, size_t index);
const char *partition_key_text(struct sql_context *context, const struct relation *table, size_t index);
const char *partition_bound_text(struct sql_context *context,
                                 const struct relation *partition); /* FOR VALUES …, or DEFAULT */
bool partition_condition(struct call *call, const struct value *args,
                         struct value *out); /* pg_get_partition_constraintdef */

#endif
