/* lookup_count.h - how often definitions were looked up, which shows work that grows with the schema. view.c implements it.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_CATALOG_LOOKUP_COUNT_H
#define CAIRN_SQL_CATALOG_LOOKUP_COUNT_H

#include <stdint.h>

uint64_t schema_lookups_made(void); /* by all sessions of this shard */

#endif
