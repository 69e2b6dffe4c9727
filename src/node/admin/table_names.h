/* table_names.h - the names of all projects' tables, as the cluster's administrator sees them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    outside the default project, a table is NAME~PROJECT. A project that is not open may share its name with another, so
 *             its id stands in place of its name.
 * Threading:  the shard. */
#ifndef CAIRN_NODE_ADMIN_TABLE_NAMES_H
#define CAIRN_NODE_ADMIN_TABLE_NAMES_H

#include "base/json.h"
#include "node/node_internal.h"

void put_qualified_name(struct json *j, const char *key, const struct shard *s, const struct catalog_table *table);
const struct catalog_table *table_of_qualified_name(const struct shard *s, const char *name); /* NULL: there is none */

#endif
