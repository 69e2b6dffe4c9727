/* rows_passed.h - lets one store pass a row that it has read to another, which then need not read it (replica/apply/old_rows.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: as rows.h. */
#ifndef CAIRN_STORE_ROWS_ROWS_PASSED_H
#define CAIRN_STORE_ROWS_ROWS_PASSED_H

#include "store/rows/rows.h"

/* As rows_get, but only for a cached row that came from the engine, and has been neither written nor passed on since. Any other is
 * ST_NOT_READY. It reads nothing. */
enum status rows_pass_on(struct rows *r, struct bytes key, struct bytes *out);

/* Caches the row as a read would, unless the cache has it. The caller vouches that a read would give this value (NULL: none) now. */
void rows_take_passed(struct rows *r, struct bytes key, const struct bytes *value);

#endif
