/* row_stamp.h - the number that a row has from its writer, and shows as xmin.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a transaction draws a stamp at random, and another at each savepoint, where PostgreSQL's would get another id. That takes
 *            no message, and RETURNING knows it before the commit. Stamps have no order.
 * Format:    a zero byte and the stamp u32 stand before the row. A row from before 0.5.0 has no stamp. It begins with a zero byte
 *            only if it has no columns, and then that is all of it.
 * Threading: the session's shard. */
#ifndef CAIRN_SQL_STORAGE_ROWS_ROW_STAMP_H
#define CAIRN_SQL_STORAGE_ROWS_ROW_STAMP_H

#include "scalar/value/value.h"

enum { NO_STAMP = 0, ROW_STAMP_BYTES = 5 };
#define FIRST_STAMP 0x80000000u /* so its value tells a stamp from the id of a transaction, which counts from 3 */

struct table_writer;

uint32_t row_stamp_current(struct sql_txn *txn);
uint32_t table_writer_stamp(const struct table_writer *writer); /* of all rows that it writes */

static inline struct value row_stamp_value(uint32_t stamp)
{
    return stamp != NO_STAMP ? value_int(stamp) : value_null();
}

/* Before row_encode. */
static inline void row_stamp_put(uint32_t stamp, struct buf *out)
{
    if (stamp == NO_STAMP) return;
    buf_put_u8(out, 0);
    buf_put_u32(out, stamp);
}

static inline uint32_t row_stamp_of(struct bytes stored)
{
    return stored.n > ROW_STAMP_BYTES && stored.p[0] == 0 ? get_u32(stored.p + 1) : NO_STAMP;
}

static inline struct bytes row_without_stamp(struct bytes stored)
{
    return row_stamp_of(stored) != NO_STAMP ? bytes_of(stored.p + ROW_STAMP_BYTES, stored.n - ROW_STAMP_BYTES) : stored;
}

#endif
