/* key_privacy.h - which keys the pages for monitoring may show, and to whom.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   hot keys, locks and the boundaries of partitions name keys. The role `monitor` may see keys but no values, and
 *            the keys of internal tables are made of values: the indexed columns of rows and documents.
 * Threading: the shard. */
#ifndef CAIRN_DATA_ACCESS_KEY_PRIVACY_H
#define CAIRN_DATA_ACCESS_KEY_PRIVACY_H

#include "data/access/access.h"

struct catalog_table;

#define ACCESS_HIDDEN_KEY "(hidden)" /* stands in place of such a key */

/* NULL is a table that has been dropped, and may have been of any kind. */
bool access_keys_hold_values(const struct catalog_table *table);
bool access_sees_values(const struct access *access, struct principal principal);
/* A plain hash would confirm a guess of the key. This one is the same on all nodes too, so their rates can be added up. */
uint64_t access_disguise_hash(const struct access *access, uint64_t hash);

#endif
