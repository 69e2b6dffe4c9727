/* ctid.h - the value of the system column ctid.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   in PostgreSQL an update gives a row another ctid, and programs rely on that to change a row only if nobody else has. So a
 *            ctid names one version of a row: it is the row's key, and then its stamp (storage/rows/row_stamp.h) as a big-endian u32, or 0
 *            without one. A scan finds the row by the key, and its filter compares the whole value.
 * Threading: any; nothing here waits. */
#ifndef CAIRN_SQL_PLAN_CTID_H
#define CAIRN_SQL_PLAN_CTID_H

#include "sql/plan/plan.h"

extern const struct function ctid_functions[];

/* The ctid of the rows of a table's scan. Its first argument is their key. */
struct expr *ctid_of_scan(struct builder *builder, const struct plan *scan);
struct expr *ctid_without_stamp(struct builder *builder, struct expr *key);
struct bytes ctid_key(struct bytes ctid); /* any bytes are fine */

#endif
