/* replication_catalogs.h - the functions behind the catalogs of publications and replication slots.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SYSTEM_CATALOGS_REPLICATION_CATALOGS_H
#define CAIRN_SQL_SYSTEM_CATALOGS_REPLICATION_CATALOGS_H

#include "sql/system/system_internal.h"

bool publication_tables_next(struct call *call, const struct value *args, struct set_state *state, struct value *row);
bool replication_slots_next(struct call *call, const struct value *args, struct set_state *state, struct value *row);
extern const struct function_column publication_table_columns[], replication_slot_columns[];
bool replica_identity_index(struct call *call, const struct value *args, struct value *out);
bool relation_is_publishable(struct call *call, const struct value *args, struct value *out);

#endif
