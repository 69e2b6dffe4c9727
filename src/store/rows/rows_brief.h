/* rows_brief.h - more about the rows that the row cache keeps only until the engine has them (rows_put_brief).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: as rows.h. */
#ifndef CAIRN_STORE_ROWS_ROWS_BRIEF_H
#define CAIRN_STORE_ROWS_ROWS_BRIEF_H

#include "store/rows/rows.h"

void rows_delete_brief(struct rows *r, struct bytes key); /* as rows_delete, but the absence is not remembered */

/* False: the cache keeps no row of the key's group (tails.h), so nobody reads that group by keys. */
bool rows_may_keep_group_of(const struct rows *r, struct bytes key);

#endif
