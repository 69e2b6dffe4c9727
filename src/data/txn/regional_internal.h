/* regional_internal.h - what regional.c gives the other files of data/.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DATA_TXN_REGIONAL_INTERNAL_H
#define CAIRN_DATA_TXN_REGIONAL_INTERNAL_H

#include "data/data_internal.h"

struct stretch_of_table {
    uint32_t table;
    struct point lo, hi;
};

/* What a snapshot has found out from the partitions that its statement expects to read. */
struct regional_snapshot {
    hlc_t time;
    struct buf tables; /* uint32_t: those that were asked. Others are gaps as a whole */
    struct buf gaps;   /* struct stretch_of_table */
};

/* Whether the statement has expectations, and these tables have homes too. They are then expected as well. */
bool regional_may_snapshot(struct data_session *s, const uint32_t *tables, size_t count);
enum status regional_snapshot(struct data_session *s, struct regional_snapshot *out, struct error *err);

/* Whether a strong read without a lock goes to the nearest replica, at LEVEL_OF_GLOBAL_READ. */
bool txn_reads_nearby(const struct txn *t, const struct table_ref *table);
/* What a read below `strong` must have seen. A bounded read promises nothing of the session's past, and between regions it
 * would seldom find it nearby. */
hlc_t loose_read_floor(const struct data_session *s);

#endif
