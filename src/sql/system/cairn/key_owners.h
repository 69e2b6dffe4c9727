/* key_owners.h - what the record keeps of a key: as much as names its table, index, collection or topic, and no value.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SYSTEM_CAIRN_KEY_OWNERS_H
#define CAIRN_SQL_SYSTEM_CAIRN_KEY_OWNERS_H

#include "base/bytes.h"

struct sql_context;

/* Pure. `table` is the name of a table of the cluster. The result may be empty. */
struct bytes key_owner_prefix(const char *table, struct bytes key);
bool key_is_of_definitions(const char *table, struct bytes key); /* or of counters, in a SQL database */
/* May block. Such as "table public.orders"; empty if the session can't tell, as for another database. */
struct bytes key_owner_name(struct sql_context *context, struct bytes table, struct bytes prefix);

#endif
