/* skipping.h - lets a scan of an index jump over the entries that a later key rules out, as in `a < 5 AND b = 1`.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a *group* is the entries that agree in all keys before the limited one. Within a group, those that may be wanted lie
 *             together. A jump costs a round trip, so it is made only from a page that lies wholly in one group.
 * Invariants: no entry that is jumped over is within the scan's limits. So SERIALIZABLE need not validate those stretches. */
#ifndef CAIRN_SQL_STORAGE_SCAN_SKIPPING_H
#define CAIRN_SQL_STORAGE_SCAN_SKIPPING_H

#include "data/data.h"
#include "sql/storage/table.h"

/* For an index whose stored keys are a storage id and then its own. NULL if no later key is limited. */
struct skipping;
const struct skipping *skipping_of(const struct table_scan_options *options, struct arena *arena);
/* Call it with each page of the cursor. */
void skip_after_page(const struct skipping *skipping, struct data_cursor *cursor, const struct data_row *page,
                     size_t count);

#endif
