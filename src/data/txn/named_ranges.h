/* named_ranges.h - whether the first rule of table_locks.h has been applied to a range. table_locks.c defines it.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DATA_TXN_NAMED_RANGES_H
#define CAIRN_DATA_TXN_NAMED_RANGES_H

#include "data/data.h"

enum range_naming {
    RANGE_PASSED_OVER, /* an earlier statement has added it, or the transaction has its weak lock */
    RANGE_UNNAMED,     /* the running statement has added it, but has sent no read to its table */
    RANGE_NAMED,       /* one of that statement's reads has named it, to whichever partition */
};

enum range_naming table_watch_naming(const struct data_session *s, uint32_t table, struct bytes range_lo);

#endif
