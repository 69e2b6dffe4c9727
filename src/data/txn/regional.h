/* regional.h - transactions that stay in their region.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a READ COMMITTED statement that says what it will read gets its snapshot from those partitions alone, where
 *            otherwise all nodes are asked.
 * Threading: the session's fiber. Nothing here blocks. */
#ifndef CAIRN_DATA_TXN_REGIONAL_H
#define CAIRN_DATA_TXN_REGIONAL_H

#include "data/data.h"
#include "table/home.h"

const char *data_own_region(const struct data *d); /* "": the node has none. Borrowed until the fiber next waits */
struct home data_table_home(const struct data *d, uint32_t table); /* with what it inherits */

/* The current statement expects to read this range, of a table that has a home. It may read elsewhere too. There, a key that has
 * changed since the snapshot is ST_CONFLICT. */
void txn_expect_read(struct data_session *s, uint32_t table, struct data_range range);
/* The current statement can be repeated after a conflict, so its snapshot risks one rather than wait for a distant commit. */
void txn_expect_repeat(struct data_session *s);

/* The commit waits as one does that writes a global table (table/global.h). */
void txn_outwait_leases(struct data_session *s);

#endif
